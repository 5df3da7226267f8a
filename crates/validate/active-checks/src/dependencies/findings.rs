//! The check `call-probes`: one finding for each server and problem, however many workloads call it.

use super::plan::Plan;
use super::records::Records;
use super::runner::Visited;
use report::{
    CheckResult, Code, Evidence, Finding, Impact, Note, ObjectRef, Outcome, ProbeProblem, ProbeRecord,
    ProbeStatus, Protection, ResourceCount, abbreviate, first_items,
};
use rules::Layer;
use rules::calls::IGNORE_CALLS;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const NAME: &str = "call-probes";

/// The findings that `check` derives from the objects alone, and that a failed probe confirms.
const SUSPICIONS: [Code; 5] = [
    rules::codes::CALL_BLOCKED,
    rules::codes::CALL_NO_ENDPOINTS,
    rules::codes::CALL_NO_LOCAL_ENDPOINT,
    rules::codes::CALL_PORT_MISSING,
    rules::codes::CALL_SERVICE_MISSING,
];
/// The problems of a connection that does not arrive. Behind a sidecar, it is accepted first.
pub(super) const NOT_ARRIVING: [Code; 4] = [
    probe::codes::SERVER_ANSWER,
    probe::codes::SERVER_NAME_UNKNOWN,
    probe::codes::SERVER_SILENT,
    probe::codes::SERVER_UNREACHABLE,
];

/// A finding names this many callers in its title, and describes this many in its evidence and consequences.
const NAMED_MAX: usize = 3;
const DESCRIBED_MAX: usize = 5;

/// A problem, as one probe has seen it.
struct Sighting<'r> {
    record: &'r ProbeRecord,
    server: &'r ObjectRef,
    port: u16,
    code: Code,
    problem: &'r ProbeProblem,
}

/// Builds the check. A failure that a finding in `health` has predicted confirms that finding instead.
pub(super) fn check(plan: &Plan<'_>, visited: Visited<'_>, health: &mut [CheckResult]) -> CheckResult {
    let mut check = super::new_check(
        NAME,
        Layer::Dependencies,
        "every workload can use the servers that it is configured to call",
    );
    let Records { calls, gaps } = Records::of(plan, &visited, health);

    let mut by_cause: BTreeMap<String, Vec<Sighting<'_>>> = BTreeMap::new();
    for record in &calls {
        let (Some(server), Some(port)) = (&record.server, record.port) else { continue };

        if is_working(record) {
            let text = format!("{} reaches {}{}", record.object, record.url, age(plan, record));
            check.notes.push(Note::about([record.object.clone()], text));
            rules::causes::record_working_port(health, server, port);
        }

        for problem in &record.problems {
            // The previous report may be that of a later version.
            let code = Code::parse(&problem.code).unwrap_or(probe::codes::SERVER_ANSWER);
            let sighting = Sighting { record, server, port, code, problem };

            let is_lost = NOT_ARRIVING.contains(&code) && problem.impact != Impact::Degraded;
            let mut suspected = health.iter_mut().flat_map(|check| &mut check.findings);
            match suspected.find(|finding| is_lost && is_suspicion_of(finding, record)) {
                Some(finding) => confirm(plan, finding, &sighting),
                None => by_cause
                    .entry(format!("{} of {}", problem.code, backend(plan, server)))
                    .or_default()
                    .push(sighting),
            }
        }
    }
    health.iter_mut().for_each(CheckResult::judge);

    for (cause, sightings) in &by_cause {
        let mut by_address: BTreeMap<(&ObjectRef, u16), Vec<&Sighting<'_>>> = BTreeMap::new();
        for sighting in sightings {
            by_address.entry((sighting.server, sighting.port)).or_default().push(sighting);
        }

        for own in by_address.values() {
            let mut finding = finding(plan, own, sightings, &calls);
            finding.shared_cause = Some(cause.clone());
            check.findings.push(finding);
        }
    }

    check.looked_at = callers_by_resource(plan, &calls);
    check.errors = errors(plan, &visited);
    check.probes = calls;
    check.gaps = gaps;

    if check.looked_at.is_empty() && check.errors.is_empty() {
        check.skipped = Some("no call can be probed".to_owned());
    }
    check.judge();
    check
}

fn errors(plan: &Plan<'_>, visited: &Visited<'_>) -> Vec<String> {
    let mut callers: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for miss in visited.missed.iter().filter(|miss| miss.is_error) {
        callers.entry(&miss.reason).or_default().push(plan.visits[miss.visit].caller.workload.to_string());
    }

    let mut errors = plan.errors.clone();
    for (reason, workloads) in callers {
        errors.push(format!("cannot probe from {}: {reason}", abbreviate(&workloads, NAMED_MAX)));
    }
    errors.extend(visited.cleanup_error.clone());
    errors
}

fn is_working(record: &ProbeRecord) -> bool {
    record.status == ProbeStatus::Passed && record.problems.is_empty()
}

/// Returns a remark for a result that an earlier run has found.
fn age(plan: &Plan<'_>, record: &ProbeRecord) -> String {
    let earlier = record.probed_at.as_ref().filter(|time| **time != plan.view.now().rfc3339());
    earlier.map(|time| format!(" (probed at {time})")).unwrap_or_default()
}

/// Names the workloads behind a server, which may have both a normal and a headless Service.
fn backend(plan: &Plan<'_>, server: &ObjectRef) -> String {
    let service = (server.kind == "Service")
        .then(|| plan.view.get("services", &server.namespace, &server.name))
        .flatten();
    let behind =
        plan.graph.callers().iter().filter(|other| service.is_some_and(|service| other.is_behind(service)));
    let names: Vec<String> = behind.map(|other| other.workload.to_string()).collect();

    if names.is_empty() { server.to_string() } else { names.join(", ") }
}

/// Returns whether a finding predicts that a call does not arrive.
pub(super) fn is_suspicion_of(finding: &Finding, record: &ProbeRecord) -> bool {
    SUSPICIONS.iter().any(|code| finding.code == *code)
        && (finding.object == record.object || finding.affected.contains(&record.object))
        && record.server.as_ref().is_some_and(|server| finding.affected.contains(server))
}

fn confirm(plan: &Plan<'_>, finding: &mut Finding, sighting: &Sighting<'_>) {
    let Sighting { record, problem, .. } = sighting;
    finding.evidence.push(Evidence::new("probe", format!("{}{}", problem.title, age(plan, record))));

    if problem.impact == Impact::Outage {
        finding.outcome = Outcome::Fail;
        finding.impact = Some(Impact::Outage);

        // This replaces what the warning has said may happen.
        finding.paths.clear();
        finding.consequences = vec![consequence(plan, sighting, finding)];
    }
}

/// Returns the finding for one address. `of_backend` also has the sightings at the server's other addresses.
fn finding(
    plan: &Plan<'_>,
    sightings: &[&Sighting<'_>],
    of_backend: &[Sighting<'_>],
    calls: &[ProbeRecord],
) -> Finding {
    let worst = sightings.iter().min_by_key(|sighting| sighting.problem.impact).expect("a problem was seen");
    let Sighting { server, port, code, problem, .. } = **worst;
    let callers = || sightings.iter().map(|sighting| &sighting.record.object);

    // Each caller has its own credentials, so one's rejection says nothing about another's.
    let alike =
        sightings.iter().filter(|it| code != probe::codes::SERVER_LOGIN || it.problem.title == problem.title);
    let names = abbreviate(alike.map(|sighting| sighting.record.object.full_name()), NAMED_MAX);

    let mut finding = code
        .finding(server.clone(), format!("{} (from {names} to port {port})", problem.title))
        .about([server.to_string().as_str(), &format!("port {port}")])
        .affecting([server].into_iter().chain(callers()).cloned());
    finding.outcome = if problem.impact == Impact::AtRisk { Outcome::Warn } else { Outcome::Fail };
    finding.impact = Some(problem.impact);

    // A notification has only one of a server's findings, so each outage names all callers.
    if problem.impact == Impact::Outage {
        let broken = of_backend.iter().filter(|sighting| sighting.problem.impact == Impact::Outage);

        let mut sentences = Vec::new();
        for sighting in broken {
            let sentence = consequence(plan, sighting, &mut finding);
            let own = &sighting.problem.title;
            sentences.push(if *own == problem.title { sentence } else { format!("{sentence} ({own})") });
        }
        finding.consequences = first_items(sentences, DESCRIBED_MAX);
    }

    for Sighting { record, problem: own, .. } in sightings.iter().take(DESCRIBED_MAX) {
        // Callers can get different errors, for example about different databases.
        let error = if own.title == problem.title { String::new() } else { format!(": {}", own.title) };
        let observed = format!("{}{error}{}", record.url, age(plan, record));
        finding.evidence.push(Evidence::new(&record.origin, observed).on(record.object.clone()));
    }

    // If another caller gets through, the server is probably not at fault.
    let works = |other: &&ProbeRecord| {
        other.server.as_ref() == Some(server) && other.port == Some(port) && is_working(other)
    };
    if let Some(other) = calls.iter().find(works) {
        finding
            .evidence
            .push(Evidence::new("probe", format!("passed{}", age(plan, other))).on(other.object.clone()));
    }

    // The flags of `seaworthy probe` do not apply here.
    finding.remedy.retain(|step| !step.contains(" --"));
    finding.last_resort(
        Protection::Check,
        format!("if a workload does not use the address, list it in the annotation {IGNORE_CALLS}"),
    )
}

/// Describes what a failed call breaks, and adds the paths that lead to it.
fn consequence(plan: &Plan<'_>, sighting: &Sighting<'_>, finding: &mut Finding) -> String {
    let caller = &sighting.record.object;
    let server = sighting.server;

    let affected = plan.graph.affected_by_workload(caller);
    if affected.paths.is_empty() && finding.paths.len() < DESCRIBED_MAX {
        finding.paths.push(vec![caller.to_string(), server.to_string()]);
    }
    affected.add_paths(finding, &[server.to_string()]);

    let others = affected.names(&caller.namespace).map(|names| format!(", which affects {names}"));
    format!("{caller} cannot use {server}{}", others.unwrap_or_default())
}

fn callers_by_resource(plan: &Plan<'_>, calls: &[ProbeRecord]) -> Vec<ResourceCount> {
    let mut callers: BTreeMap<String, BTreeSet<&ObjectRef>> = BTreeMap::new();
    for caller in calls.iter().filter(|call| call.probed_at.is_some()).map(|call| &call.object) {
        let group = caller.api_version.rsplit_once('/').map_or("", |(group, _)| group);
        callers.entry(plan.view.resource_of(group, &caller.kind).to_string()).or_default().insert(caller);
    }

    callers
        .into_iter()
        .map(|(resource, callers)| ResourceCount::new(resource, callers.len()).judged())
        .collect()
}
