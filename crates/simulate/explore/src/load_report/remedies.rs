//! Suggests how to relieve an overloaded control plane, from the requests that cost it the most.

use scenario::{FigureKind, PropertySpec, RequestSummary, RunResult, RunRule, Scenario};

/// A kind of request is named as a cause if it has this share of the CPU time. At most this many are.
const CPU_SHARE_MIN: f64 = 0.2;
const CAUSES_MAX: usize = 2;
/// Retries are named if they are this share of a client's requests.
const RETRY_SHARE_MIN: f64 = 0.25;

/// Returns whether a property limits the load itself, and not what the controllers do.
fn is_about_load(scenario: &Scenario, property: &PropertySpec) -> bool {
    match &property.of_run {
        Some(RunRule::LeavesOverload | RunRule::MeetsLatencySlos) => true,
        Some(RunRule::FigureAtMost(name, _)) => scenario
            .figures
            .iter()
            .any(|figure| figure.name == *name && matches!(figure.of, FigureKind::Load(_))),
        Some(RunRule::Faultless(_) | RunRule::SameAsBefore(_) | RunRule::ControllerHealthy(_)) | None => {
            false
        }
    }
}

/// Returns what to change after a run has violated one of `properties`. It is empty unless the run was overloaded.
pub fn overload_remedies(scenario: &Scenario, properties: &[PropertySpec], run: &RunResult) -> Vec<String> {
    let Some(load) = &run.load else { return Vec::new() };
    let is_violated =
        |property: &&PropertySpec| run.verdict(&property.name).is_some_and(|it| it.violation.is_some());
    let is_overload = |property: &PropertySpec| !load.loops.is_empty() || is_about_load(scenario, property);
    if !properties.iter().filter(is_violated).any(is_overload) {
        return Vec::new();
    }

    let all_cpu: f64 = load.requests.iter().map(|row| row.cpu_seconds).sum();
    let is_cause =
        |row: &&RequestSummary| row.cpu_seconds > 0.0 && row.cpu_seconds >= CPU_SHARE_MIN * all_cpu;
    let causes: Vec<&RequestSummary> = load.requests.iter().filter(is_cause).take(CAUSES_MAX).collect();
    let mut remedies: Vec<String> =
        causes.iter().map(|row| make_cheaper(row, 100.0 * row.cpu_seconds / all_cpu)).collect();

    if let Some(row) = causes.iter().find(|row| row.requests > 0) {
        remedies.extend(limit_client(scenario, row));
    }
    if !load.oom_kills_at_seconds.is_empty() {
        remedies.push("raise the API server's memory limit (topology.costs.apiserver.memory)".to_owned());
    }
    if load.etcd_full_at_seconds.is_some() {
        remedies.push("write fewer or smaller objects, or raise etcd's --quota-backend-bytes (topology.costs.etcd.quota)".to_owned());
    }

    remedies.push("test more cores or API servers (topology.costs.cores, topology.apiservers)".to_owned());
    remedies
}

fn make_cheaper(row: &RequestSummary, percent: f64) -> String {
    let RequestSummary { client, resource, .. } = row;

    // The work of a watch cache is not a request of any client.
    let advice = match (row.verb, row.requests) {
        ("list", 0) => {
            format!("store fewer or smaller {resource}, which every restarted API server must read")
        }
        (_, 0) => format!("change {resource} less often, or let their watchers select one node or namespace"),
        ("list", _) => {
            format!("let {client} list {resource} less often or with a narrower selector, or use an informer")
        }
        ("watch", _) => format!("let {client} watch fewer {resource}, and start its replicas gradually"),
        ("get", _) => format!("let {client} read {resource} from an informer's cache"),
        _ => format!("let {client} write {resource} less often, and skip writes that change nothing"),
    };
    format!("{advice} ({percent:.0}% of the CPU time)")
}

/// Suggests how to keep a client from taking the capacity of the others.
fn limit_client(scenario: &Scenario, row: &RequestSummary) -> Vec<String> {
    let client = &row.client;
    let has_priorities =
        scenario.topology.capacity.as_ref().is_some_and(|it| it.server.priority_and_fairness);
    let retries_itself = scenario.topology.clients.iter().any(|it| it.name == *client && it.app_retries > 0);

    let isolate = match &*row.priority_level {
        _ if !has_priorities => {
            "enable API Priority and Fairness, so that one client cannot take every seat".to_owned()
        }
        "exempt" => {
            format!("take {client} out of system:masters, which API Priority and Fairness does not limit")
        }
        level => {
            format!("move {client} from {level} to a small priority level of its own, with a FlowSchema")
        }
    };
    let back_off = (retries_itself && row.retries as f64 >= RETRY_SHARE_MIN * row.requests as f64)
        .then(|| format!("let {client} back off exponentially before it repeats a failed request"));

    back_off.into_iter().chain([isolate]).collect()
}
