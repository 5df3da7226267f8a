//! Probes the routes of `check --probe`, and compares them with the previous run.

use super::{Routes, target};
use crate::memory::doubtful_status;
use crate::{ProbeFinding, ProbeResult, SpecError, Target, codes};
use object::Time;
use report::{CheckResult, ObjectRef, Outcome, ProbeRecord, ProbeStatus};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often a failed route is requested again.
const RETRIES: u32 = 3;

const LOST_ROUTE_REMEDY: [&str; 2] = [
    "read the log of the ingress controller, which drops a route if it rejects an annotation or a reference",
    "check that the latest release still serves the path, and remove the route if it is no longer needed",
];

impl Routes {
    /// Probes every route from this process, each within `limit`, and adds the results to `check`.
    ///
    /// A failed route is requested again for about `patience`, because an ingress controller may still send a request to a pod
    /// that has just stopped. `earlier` has the records of the previous run.
    pub async fn probe(
        &self,
        limit: Duration,
        patience: Duration,
        earlier: &[ProbeRecord],
        now: Time,
        check: &mut CheckResult,
    ) -> Result<(), SpecError> {
        let targets = self.probes.iter().map(|route| target(&route.spec));
        let mut targets: Vec<Target> = targets.collect::<Result<_, _>>()?;
        Target::number_duplicates(&mut targets);

        let mut records = self.records(earlier);
        let results = request_all(&targets, &records, limit, patience).await;

        let mut chapter = crate::chapter(&targets, &results);
        self.attribute(&mut chapter);

        for (at, record) in records.iter_mut().enumerate() {
            if regression(&targets[at], &results[at], record).is_some() {
                for finding in chapter.checks[at]
                    .findings
                    .iter_mut()
                    .filter(|finding| finding.code == codes::SERVER_ANSWER)
                {
                    finding.remedy = LOST_ROUTE_REMEDY.map(str::to_owned).to_vec();
                }
            }

            record.probed_at = Some(now.rfc3339());
            set_status(record, &targets[at], &results[at]);
        }
        self.add_untested(&mut records, earlier);

        check.probes = records;
        for CheckResult { name, findings, errors, .. } in chapter.checks {
            check.findings.extend(findings);
            check.errors.extend(errors.iter().map(|error| format!("{name}: {error}")));
        }
        Ok(())
    }

    /// Returns a record for each probe, with the status with which it last worked.
    fn records(&self, earlier: &[ProbeRecord]) -> Vec<ProbeRecord> {
        // A route that two Gateways serve has two records with the same URL, which are paired in order.
        let mut statuses: BTreeMap<(&ObjectRef, String), Vec<Option<u16>>> = BTreeMap::new();
        for record in earlier.iter().rev() {
            statuses
                .entry((&record.object, redact::free_text(&record.url)))
                .or_default()
                .push(record.last_good_status);
        }

        let mut records = Vec::new();
        for route in &self.probes {
            let url = route.stable_url();
            let known = statuses.get_mut(&(&route.object, redact::free_text(&url)));

            records.push(ProbeRecord {
                object: route.object.clone(),
                server: route.services.first().cloned(),
                last_good_status: known.and_then(Vec::pop).flatten(),
                url,
                ..ProbeRecord::default()
            });
        }
        records
    }

    /// Adds the routes that were not probed. One that has lost its address, or could not be read, keeps its last good status.
    fn add_untested(&self, records: &mut Vec<ProbeRecord>, earlier: &[ProbeRecord]) {
        for route in &self.unverified {
            let untested = ProbeRecord { reason: route.reason.clone(), ..ProbeRecord::default() };
            let count = records.len();

            for old in earlier.iter().filter(|old| route.is_error && old.last_good_status.is_some()) {
                let is_meant = route.object.as_ref().is_none_or(|object| *object == old.object);
                if is_meant && !records.iter().any(|new| new.object == old.object && new.url == old.url) {
                    let ProbeRecord { object, server, url, last_good_status, .. } = old.clone();
                    records.push(ProbeRecord { object, server, url, last_good_status, ..untested.clone() });
                }
            }

            if let Some(object) = route.object.clone().filter(|_| records.len() == count) {
                records.push(ProbeRecord { object, ..untested });
            }
        }
    }
}

async fn request_all(
    targets: &[Target],
    records: &[ProbeRecord],
    limit: Duration,
    patience: Duration,
) -> Vec<ProbeResult> {
    let mut results = vec![ProbeResult::default(); targets.len()];
    let mut pending: Vec<usize> = (0..targets.len()).collect();
    let mut deadline = None;

    for attempt in 0..=RETRIES {
        let requested: Vec<Target> = pending.iter().map(|at| targets[*at].clone()).collect();
        for (&at, mut result) in pending.iter().zip(crate::probe_all(&requested, limit).await) {
            if let Some(title) = regression(&targets[at], &result, &records[at]) {
                result.add_finding(codes::SERVER_ANSWER, title);
            }
            results[at] = result;
        }

        pending.retain(|at| failure(&results[*at]).is_some());
        let now = Instant::now();
        if pending.is_empty() || attempt == RETRIES || now > *deadline.get_or_insert(now + patience) {
            break;
        }
        sleep(patience / RETRIES).await;
    }
    results
}

fn failure(result: &ProbeResult) -> Option<&ProbeFinding> {
    result.findings.iter().find(|found| found.outcome == Outcome::Fail)
}

/// Describes a status such as 404, which would pass if the route had not worked before.
fn regression(target: &Target, result: &ProbeResult, record: &ProbeRecord) -> Option<String> {
    let status = doubtful_status(target, result)?;
    Some(format!(
        "the server returned HTTP {status}, but HTTP {} in an earlier run",
        record.last_good_status?
    ))
}

fn set_status(record: &mut ProbeRecord, target: &Target, result: &ProbeResult) {
    if let Some(found) = failure(result) {
        record.status = ProbeStatus::Failed;
        record.reason = found.title.clone();
    } else if let Some(reason) = result.unknown.first() {
        record.reason = reason.clone();
    } else if let Some(status) = doubtful_status(target, result) {
        record.reason = format!("HTTP {status} can come from the application or from the ingress controller");
    } else {
        record.status = ProbeStatus::Passed;
        record.last_good_status = result.http_status;
    }
}
