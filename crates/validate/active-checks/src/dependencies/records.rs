//! Gives each call a record that says whether it passed, failed or was not tested.

use super::findings::{NOT_ARRIVING, is_suspicion_of};
use super::memory::{Memory, is_same_call};
use super::plan::{Plan, Probe, server_name};
use super::pod::has_sidecars;
use super::runner::Visited;
use object::{ObjectExt, OrderBy};
use probe::caller::CallResult;
use probe::codes::{SERVER_LOGIN, SERVER_NAME_UNKNOWN};
use report::{CheckResult, Gap, GapKind, Impact, ObjectRef, Outcome, ProbeProblem, ProbeRecord, ProbeStatus};
use rules::calls::{Call, Origin, Server};
use std::collections::BTreeSet;
use view::View;

const NO_SESSION: &str = "the login works, but the workload may not read the password's key: the server shows no session from its newest pod";
const ONLY_PROXY: &str =
    "the proxy of a service mesh may have accepted the TCP connection instead of the server";

/// Records, and the gaps of those that were not tested.
#[derive(Clone, Default)]
pub(super) struct Records {
    pub calls: Vec<ProbeRecord>,
    pub gaps: Vec<Gap>,
}

impl Records {
    /// Returns the records of all calls. `health` has what `check` suspects from the objects alone.
    pub(super) fn of(plan: &Plan<'_>, visited: &Visited<'_>, health: &[CheckResult]) -> Self {
        let mut records = plan.without_pod.clone();
        records.gaps.extend(plan.untested_nodes());

        for (probe, result) in &visited.results {
            let mut record = records.evaluate(plan, probe, result, visited, health);
            count_rejection(&mut record, probe, &plan.memory);
            records.calls.push(record);
        }
        for (call, reason) in &visited.unprobed {
            records.skip_call(call, reason);
        }
        for miss in &visited.missed {
            let visit = &plan.visits[miss.visit];
            let kind = if miss.is_error { GapKind::Unreadable } else { GapKind::NotVerified };
            records.skip_caller(&visit.caller.workload, &visit.probes, kind, &miss.reason, &plan.memory);
        }

        records.gaps.extend(unverified_certificates(&records.calls));
        records.calls.order_by(|a, b| (&a.object, &a.server, a.port).cmp(&(&b.object, &b.server, b.port)));
        records
    }

    pub(super) fn skip_call(&mut self, call: &Call<'_>, reason: &str) {
        self.gaps.push(Gap::new(GapKind::Excluded, format!("probe of {}", server_name(call)), reason));
        self.calls.push(ProbeRecord { reason: reason.to_owned(), ..of_call(call) });
    }

    /// Records a caller that gets no pod. Its earlier problems remain, because nothing shows that they are over.
    pub(super) fn skip_caller(
        &mut self,
        caller: &ObjectRef,
        probes: &[Probe<'_>],
        kind: GapKind,
        reason: &str,
        memory: &Memory<'_>,
    ) {
        self.gaps.push(Gap::new(kind, format!("probes from {caller}"), reason));

        let mut calls = memory.problems_of(caller);
        for record in probes.iter().map(of_probe) {
            if !calls.iter().any(|kept| is_same_call(kept, &record)) {
                calls.push(ProbeRecord { reason: reason.to_owned(), ..record });
            }
        }

        // Its addresses are in Secrets that only the pod would have read.
        if calls.is_empty() {
            calls.push(ProbeRecord {
                object: caller.clone(),
                reason: reason.to_owned(),
                ..ProbeRecord::default()
            });
        }
        self.calls.extend(calls);
    }

    /// Repeats the results of the previous run.
    pub(super) fn keep(&mut self, earlier: Vec<&ProbeRecord>) {
        for record in earlier {
            if self.calls.iter().any(|known| is_same_call(known, record)) {
                continue;
            }

            if record.status == ProbeStatus::NotTested {
                self.gaps.push(Gap::new(
                    GapKind::NotVerified,
                    format!("probes from {}", record.object),
                    &record.reason,
                ));
            }
            self.calls.push(record.clone());
        }
    }

    fn evaluate(
        &mut self,
        plan: &Plan<'_>,
        probe: &Probe<'_>,
        result: &CallResult,
        visited: &Visited<'_>,
        health: &[CheckResult],
    ) -> ProbeRecord {
        let call = &probe.call;
        let mut record = ProbeRecord { probed_at: Some(plan.view.now().rfc3339()), ..of_probe(probe) };

        record.rejected_logins = result.has_logged_in.then_some(0);

        match result.untested.as_deref().or_else(|| proxy_doubt(plan, probe, result)) {
            Some(reason) => {
                let subject = format!("part of the probe of {}", server_name(call));
                self.gaps.push(Gap::new(
                    GapKind::NotVerified,
                    subject,
                    format!("from {}: {reason}", record.object),
                ));
                record.reason = reason.to_owned();
            }
            None if result
                .clients
                .as_ref()
                .is_some_and(|clients| !has_session(plan.view, &record.object, clients)) =>
            {
                record.status = ProbeStatus::Passed;
                record.reason = NO_SESSION.to_owned();
            }
            None => record.status = ProbeStatus::Passed,
        }

        for found in &result.findings {
            let fails = found.outcome == Outcome::Fail;
            let is_lost = fails && result.is_down && NOT_ARRIVING.contains(&found.code);
            let is_predicted = is_lost
                && health
                    .iter()
                    .flat_map(|check| &check.findings)
                    .any(|finding| is_suspicion_of(finding, &record));

            // A Service that does not exist is often an optional component, which only `check` can rule out. It has not seen
            // an address in a Secret, so that one is still worth a warning.
            let is_absent =
                matches!(call.server, Server::Missing { .. }) && found.code == SERVER_NAME_UNKNOWN;
            if is_absent && !is_predicted && (plan.settings.is_partial || probe.shown_host() != redact::MASK)
            {
                record.status = ProbeStatus::NotTested;
                record.reason = "the cluster has no such Service, which may be optional".to_owned();
                self.gaps.push(Gap::new(
                    GapKind::NotVerified,
                    format!("probe of {}", server_name(call)),
                    &record.reason,
                ));
                continue;
            }

            let may_be_unused = is_lost
                && !is_predicted
                && (is_absent && !call.is_of_store()
                    || may_be_for_others(probe, &visited.results, &plan.without_pod.calls));
            let impact = if !fails || !call.is_needed || may_be_unused {
                Impact::AtRisk
            } else if result.is_down {
                Impact::Outage
            } else {
                Impact::Degraded
            };
            record.problems.push(ProbeProblem {
                code: found.code.as_str().to_owned(),
                impact,
                title: found.title.clone(),
            });

            if fails {
                record.status = ProbeStatus::Failed;
                record.reason = found.title.clone();
            }
        }
        record
    }
}

/// Returns why an accepted connection does not show that the server works, if a service mesh may be in between.
pub(super) fn proxy_doubt(plan: &Plan<'_>, probe: &Probe<'_>, result: &CallResult) -> Option<&'static str> {
    let has_only_connected = probe.callee.scheme == "tcp" && !result.is_down;

    (has_only_connected && may_reach_proxy(plan, &probe.call)).then_some(ONLY_PROXY)
}

/// Returns whether either end of a call may have a proxy that accepts every connection.
fn may_reach_proxy(plan: &Plan<'_>, call: &Call<'_>) -> bool {
    let mut in_mesh = plan.visits.iter().filter(|visit| visit.template.may_be_in_mesh);

    in_mesh.any(|visit| visit.caller.workload == call.caller.workload)
        || matches!(call.server, Server::Service(service) if has_sidecars(plan.view, service))
}

/// Returns a gap for each caller or route whose probe has passed without verifying the server's certificate.
pub(super) fn unverified_certificates(records: &[ProbeRecord]) -> Vec<Gap> {
    let mut objects = BTreeSet::new();
    for record in records {
        let is_encrypted = record.url.starts_with("https://") || record.url.starts_with("grpcs://");
        if is_encrypted && record.status == ProbeStatus::Passed {
            objects.insert(&record.object);
        }
    }

    let mut gaps = Vec::new();
    for object in objects {
        let subject = format!("server certificates for {object}");
        let reason =
            "the probe does not know which CAs the clients trust; use `seaworthy probe URL --ca FILE`";
        gaps.push(Gap::new(GapKind::NotVerified, subject, reason).about(object.clone()));
    }
    gaps
}

/// Returns whether the newest pod of a workload is among a server's clients. An older pod may have another configuration.
pub(super) fn has_session(view: &View, workload: &ObjectRef, clients: &[String]) -> bool {
    let pods = view.list_in("pods", &workload.namespace);
    let own = pods.filter(|pod| !pod.is_finished() && rules::workload_of(view, pod) == *workload);
    let Some(newest) = own.max_by_key(|pod| pod["metadata"]["creationTimestamp"].as_time()) else {
        return false;
    };

    // A node's address is not the pod's alone.
    !newest["spec"]["hostNetwork"].bool()
        && clients.iter().any(|client| client == newest["status"]["podIP"].str())
}

/// Counts a rejected login, or repeats the last one if the probe has not tried again.
fn count_rejection(record: &mut ProbeRecord, probe: &Probe<'_>, memory: &Memory<'_>) {
    let rejection =
        |record: &ProbeRecord| record.problems.iter().find(|problem| problem.code == SERVER_LOGIN).cloned();
    let earlier = memory.earlier(record);
    let count = earlier.and_then(|earlier| earlier.rejected_logins);

    if rejection(record).is_some() {
        record.rejected_logins = Some(count.unwrap_or(0).saturating_add(1));
    } else if let Some(earlier) = earlier.filter(|_| probe.callee.skips_login)
        && let Some(problem) = rejection(earlier)
    {
        record.status = ProbeStatus::Failed;
        record.reason = problem.title.clone();
        record.problems.push(problem);
        record.probed_at = earlier.probed_at.clone();
        record.rejected_logins = count;
    }
}

/// Returns the record of a probe that has not run.
pub(super) fn of_probe(probe: &Probe<'_>) -> ProbeRecord {
    ProbeRecord { port: Some(probe.callee.port), url: probe.url(), ..of_call(&probe.call) }
}

fn of_call(call: &Call<'_>) -> ProbeRecord {
    let service = call.service().filter(|_| call.server_name() != redact::MASK);

    ProbeRecord {
        object: call.caller.workload.clone(),
        server: Some(service.unwrap_or_else(|| ObjectRef::new("", "Server", "", &server_name(call)))),
        port: call.address.effective_port(),
        origin: call.origin.to_string(),
        ..ProbeRecord::default()
    }
}

/// Returns whether the address is in a ConfigMap or Secret that the caller gets whole, as does a workload that can use it.
fn may_be_for_others(probe: &Probe<'_>, results: &[(Probe<'_>, CallResult)], kept: &[ProbeRecord]) -> bool {
    let Call { container, origin, .. } = &probe.call;
    let is_imported = match origin {
        Origin::Variable { name, .. } => {
            container["env"].items().iter().all(|own| own["name"] != name.as_str())
        }
        other => matches!(other, Origin::File { .. }),
    };

    let own = of_probe(probe);
    let is_sharing = |other: &ProbeRecord| {
        other.object.namespace == own.object.namespace
            && (&other.origin, &other.server, other.port) == (&own.origin, &own.server, own.port)
    };

    let works_now = |(other, result): &(Probe<'_>, CallResult)| {
        !result.is_down && other.has_address_of(probe) && is_sharing(&of_probe(other))
    };
    let has_worked = |other: &ProbeRecord| {
        other.probed_at.is_some() && other.status != ProbeStatus::Failed && is_sharing(other)
    };
    is_imported && (results.iter().any(works_now) || kept.iter().any(has_worked))
}
