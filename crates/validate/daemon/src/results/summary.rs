//! Reduces a report to what the overview needs, so that the server does not keep whole reports in memory.

use super::{Reach, SIMULATION, Status, TestResult, stages_of};
use crate::queue::Run;
use object::Time;
use report::claims::{self, Claim};
use report::{CheckResult, Decision, Finding, Outcome, ProbeRecord, ProbeStatus, Report, Source};
use rules::{Layer, Stage};
use std::collections::{BTreeMap, BTreeSet};

/// Less urgent findings are shown with only what the database has.
const FINDINGS_MAX: usize = 2_000;

/// What one run has tested.
pub(crate) struct Summary {
    pub run: Run,
    pub source: Source,
    /// The line on its gaps, if it has any.
    pub gaps: Option<String>,
    /// Its results other than findings.
    pub(super) results: Vec<TestResult>,
    /// Its findings by identity.
    pub(super) findings: BTreeMap<String, Finding>,
}

impl Summary {
    pub(crate) fn new(run: Run, report: Option<&Report>) -> Self {
        let mut summary = Self {
            run,
            source: Source::default(),
            gaps: None,
            results: Vec::new(),
            findings: BTreeMap::new(),
        };
        let Some(report) = report else {
            summary.gaps = Some("the run left no report, or its files were deleted".to_owned());
            return summary;
        };

        summary.source = report.source.clone();
        summary.gaps = match &report.coverage {
            Some(coverage) if coverage.gaps.is_empty() && coverage.unread_sources.is_empty() => None,
            Some(coverage) => Some(coverage.summary.clone()),
            None => omission(report),
        };

        for finding in report.ranked().into_iter().take(FINDINGS_MAX) {
            summary.findings.entry(finding.identity.clone()).or_insert_with(|| finding.clone());
        }

        if ["trial", "rehearse"].contains(&summary.run.command.as_str()) {
            summary.add_simulation(report);
        } else {
            for check in report.checks() {
                summary.add_check(check);
                summary.add_unseen_volumes(report, check);
            }
        }

        if let Some(omission) = omission(report) {
            let passes = summary.results.iter_mut().filter(|result| result.status == Status::Passed);
            for result in passes.filter(|result| result.reach == Reach::Covered) {
                result.status = Status::Partial;
                result.detail = omission.clone();
            }
        }
        summary
    }

    /// Returns a result of this run that has shown nothing yet.
    pub(super) fn untested(&self, check: &str, layer: &str, stages: Vec<Stage>) -> TestResult {
        TestResult {
            task: self.run.task.clone(),
            check: check.to_owned(),
            layer: super::row_of(layer),
            stages,
            status: Status::NotTested,
            subject: check.to_owned(),
            detail: String::new(),
            reach: Reach::Covered,
            time: self.run.ended.unwrap_or_default(),
            link: format!("/runs/{}", self.run.id),
        }
    }

    fn add_check(&mut self, check: &CheckResult) {
        let base =
            self.untested(&check.name, &check.layer, stages_of(&self.run.command, &check.stages.join(" ")));

        for record in &check.probes {
            self.results.push(of_probe(&base, check, record));
        }

        let recent = check.findings.iter().filter(|finding| finding.too_new && finding.counts());
        let recent =
            recent.map(|finding| &finding.object).chain(check.too_new.iter().map(|state| &state.object));
        for object in recent.chain(&check.unsettled) {
            self.results.push(TestResult {
                subject: object.to_string(),
                detail: "it is not healthy, but it is too early to call that a failure".to_owned(),
                reach: Reach::of_namespace(&object.namespace),
                ..base.clone()
            });
        }

        // A check with probes has passed only as far as they have.
        if check.probes.is_empty() || !check.errors.is_empty() {
            self.results.push(of_check(base, check));
        }
    }

    /// A volume that is bound and mounted may still be full or read-only, which only usage and logs show.
    fn add_unseen_volumes(&mut self, report: &Report, check: &CheckResult) {
        let has_volumes =
            check.looked_at.iter().any(|read| read.resource == "persistentvolumeclaims" && read.count > 0);
        if check.layer != Layer::Storage.as_str() || !has_volumes {
            return;
        }

        let stages = stages_of(&self.run.command, &check.stages.join(" "));
        for source in report.coverage.iter().flat_map(|coverage| &coverage.unread_sources) {
            let base = self.untested(&check.name, &check.layer, stages.clone());
            self.results.push(TestResult {
                subject: "full or read-only volumes".to_owned(),
                detail: format!("not read: {} ({})", source.subject, source.hint),
                ..base
            });
        }
    }

    fn add_simulation(&mut self, report: &Report) {
        let base = self.untested("decision", SIMULATION, vec![Stage::PostUpgrade]);

        let warnings = report.findings().filter(|finding| finding.outcome == Outcome::Warn);
        let warnings: BTreeSet<&str> = warnings.map(|finding| finding.identity.as_str()).collect();

        for chapter in &report.chapters {
            for claim in chapter.claims.iter().flat_map(|claims| claims.iter()) {
                self.results.push(of_claim(&base, &chapter.title, claim, &warnings));
            }
        }

        let status = match report.decision {
            Some(Decision::Go) => Status::Passed,
            _ if report.verdict.exit_code == 1 => Status::Failed,
            _ => Status::NotTested,
        };
        self.results.push(TestResult {
            status,
            detail: self.run.summary.clone(),
            reach: Reach::None,
            ..base
        });
    }
}

/// Returns what a run has missed without any of its checks knowing, such as the Helm releases in unread Secrets.
fn omission(report: &Report) -> Option<String> {
    if !report.problems.is_empty() {
        return Some("the run did not complete".to_owned());
    }

    // The checks of a command that records its coverage name what they lacked.
    let unread = report.unread.iter().filter(|unread| !unread.not_given && report.coverage.is_none());
    let resources: BTreeSet<&String> = unread.map(|unread| &unread.resource).collect();
    (!resources.is_empty()).then(|| format!("could not read {}", report::abbreviate(resources, 5)))
}

/// Returns the result of a check for the objects on which it has no finding.
fn of_check(mut result: TestResult, check: &CheckResult) -> TestResult {
    // Active checks and probes of servers read no objects, so they say nothing about a namespace.
    let reads_objects = check.partial || !check.looked_at.is_empty();
    if !reads_objects && check.errors.is_empty() {
        result.reach = Reach::None;
    }

    if let Some(error) = check.errors.first() {
        result.detail = error.clone();
    } else if let Some(reason) = &check.skipped {
        result.status = Status::Skipped;
        result.detail = reason.clone();
    } else if reads_objects && check.looked_at.iter().all(|read| read.count == 0) {
        result.status = Status::Skipped;
        result.detail = "no objects to check".to_owned();
    } else if !check.unknown.is_empty() {
        result.status = Status::Partial;
        result.detail = format!("not all {} were read", check.unknown.join(", "));
    } else {
        result.status = Status::Passed;
        result.detail = check.description.clone();
    }

    if result.status == Status::Passed && !check.not_given.is_empty() {
        let resources = check.not_given.iter().map(|missing| &missing.resource);
        result.detail += &format!(" (without reading {})", report::abbreviate(resources, 5));
    }
    result
}

fn of_probe(base: &TestResult, check: &CheckResult, record: &ProbeRecord) -> TestResult {
    let status = match record.status {
        ProbeStatus::Passed if record.reason.is_empty() => Status::Passed,
        ProbeStatus::Passed => Status::Partial,
        ProbeStatus::Failed if check.outcome == Outcome::Fail => Status::Failed,
        // Its finding is a warning, or was waived.
        ProbeStatus::Failed => Status::Warning,
        ProbeStatus::NotTested => Status::NotTested,
    };

    let target = if record.url.is_empty() { &record.origin } else { &record.url };
    let objects = [&record.object].into_iter().chain(&record.server);
    let probed_at = record.probed_at.as_deref().and_then(|time| Time::parse(time).ok());

    TestResult {
        status,
        subject: format!("{} → {target}", record.object),
        detail: record.reason.clone(),
        reach: Reach::Namespaces(objects.map(|object| object.namespace.clone()).collect()),
        time: probed_at.map_or(base.time, |time| time.unix_seconds()),
        ..base.clone()
    }
}

/// `warnings` has the identities of the findings that do not prevent a Go, such as the downtime of a single replica.
fn of_claim(base: &TestResult, event: &str, claim: &Claim, warnings: &BTreeSet<&str>) -> TestResult {
    let mut findings = claim.evidence().iter().filter_map(|evidence| evidence.identity.as_deref());
    let has_failure = findings.any(|identity| !warnings.contains(identity));

    let status = match claim.status() {
        claims::Status::Holds | claims::Status::Assumed => Status::Passed,
        claims::Status::Accepted => Status::Skipped,
        claims::Status::Unknown => Status::NotTested,
        claims::Status::Violated if has_failure => Status::Failed,
        claims::Status::Violated => Status::Warning,
    };

    let detail = match claim.evidence().first() {
        _ if status == Status::Skipped => "accepted by the configuration",
        Some(evidence) if status != Status::NotTested => evidence.text.as_str(),
        _ => "it depends on something that was not read or not run",
    };

    TestResult {
        status,
        check: event.to_owned(),
        subject: claim.object.to_string(),
        detail: detail.to_owned(),
        reach: Reach::of_namespace(&claim.object.namespace),
        ..base.clone()
    }
}
