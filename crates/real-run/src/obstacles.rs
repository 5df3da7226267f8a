//! What a scenario can have that real binaries cannot do, or that would exceed the bounds of a real run.

use crate::plan::API_SERVER;
use crate::storage::BACKGROUND_KINDS;
use crate::webhooks;
use controlplane::{Capacity, Component, Fault, Hold, Rate, etcd};
use report::duration::approximate;
use scenario::{FaultKind, FigureKind, LoadFigure, RunRule, Scenario, Settings, has_kind};
use std::time::Duration;

const LENGTH_MAX: Duration = Duration::from_hours(1);
const PROCESSES_MAX: usize = 10;
const NODES_MAX: usize = 500;
const CLIENTS_MAX: usize = 2_000;
const REQUESTS_PER_SECOND_MAX: f64 = 1_000.0;
const BACKGROUND_OBJECTS_MAX: u64 = 20_000;
const BACKGROUND_BYTES_MAX: u64 = 100 << 20;
/// A flag with one of these in its name could point a program at something outside the run.
const ADDRESS_FLAGS: [&str; 3] = ["kubeconfig", "master", "api-server"];
const COMPONENT_ADDRESS_FLAGS: [&str; 8] =
    ["address", "cloud", "config", "dir", "file", "path", "-port", "server"];

/// Why a scenario cannot run on real binaries.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("fault {name} ({kind}) {reason}")]
    Fault { name: String, kind: &'static str, reason: &'static str },
    #[error(
        "the scenario switches on the bug {0} in the simulated controllers; pass a build that has it with --binaries"
    )]
    WrittenBug(String),
    #[error("the scenario needs {0}")]
    Needs(&'static str),
    #[error("the scenario has {amount} {what}, but the limit is {limit}; scale it down with --param")]
    TooMuch { what: &'static str, amount: String, limit: String },
    #[error("background objects of {0} cannot be created")]
    Background(String),
    #[error("property {property} limits {figure}, which is not measured on real binaries")]
    NotMeasured { property: String, figure: String },
    #[error("{0} has no native binary; pass one with --binary {0}=PATH")]
    NoBinary(String),
    #[error("{process} has the argument {flag}, which could point it outside the local control plane")]
    Argument { process: String, flag: String },
    #[error("{program} {version} does not have the feature gate {gate}")]
    Gate { gate: String, program: &'static str, version: String },
    #[error(
        "kube-apiserver does not serve {kind} in {api_version}; pass binaries of the scenario's kubernetesVersion"
    )]
    NotServed { kind: String, api_version: String },
}

/// Returns the first obstacle that does not depend on the binaries.
pub(crate) fn find(scenario: &Scenario, settings: &Settings) -> Option<Obstacle> {
    let topology = &scenario.topology;
    let has_operator = !topology.places.is_empty();
    let has_webhooks = scenario.objects.iter().any(webhooks::has_webhook)
        || webhooks::KINDS.iter().any(|kind| has_kind(scenario, kind));

    let needs = [
        (topology.stand_ins, "stand-ins, which exist only in the simulator"),
        (!topology.pod_programs.is_empty(), "programs that play pods, which a native operator cannot reach"),
        (!scenario.clock_advances.is_empty(), "advanceClock, but real binaries use the real clock"),
        (topology.stale_retry.is_some(), "topology.staleRetry, which only simulated controllers have"),
        (
            topology.costs.is_some() && topology.capacity.is_none(),
            "estimated processing times instead of a real load",
        ),
        (has_webhooks && !has_operator, "webhooks that no program serves"),
        (has_kind(scenario, "HorizontalPodAutoscaler"), "the metrics API, which a real control plane lacks"),
        (topology.clients.iter().any(|clients| clients.protobuf), "protobuf, but real runs use JSON"),
    ];
    let needs = needs.into_iter().find_map(|(is_needed, what)| is_needed.then_some(Obstacle::Needs(what)));

    needs
        .or_else(|| faults(scenario, settings))
        .or_else(|| size(scenario))
        .or_else(|| topology.capacity.as_ref().and_then(capacity))
        .or_else(|| measurements(scenario))
}

fn is_server(process: &str) -> bool {
    process == etcd::NAME || process.starts_with(API_SERVER)
}

/// Returns whether a fault acts between an API server and etcd. A proxy costs CPU time, so other scenarios have none.
pub(crate) fn needs_etcd_proxy(scenario: &Scenario) -> bool {
    scenario.faults.iter().flat_map(scenario::FaultPlan::kinds).any(|kind| match &kind {
        FaultKind::Api(Fault::LagCache { .. })
        | FaultKind::Hold(_, Hold::Cache)
        | FaultKind::SlowEtcd { .. } => true,
        FaultKind::Isolate { process } => is_server(process),
        // A signal pauses the real process.
        FaultKind::Pause { .. } => false,
        _ => kind.processes().contains(&etcd::NAME),
    })
}

fn faults(scenario: &Scenario, settings: &Settings) -> Option<Obstacle> {
    let is_native = |process: &str| {
        is_server(process)
            || Component::of(process).is_some()
            || scenario.topology.places.contains_key(process)
    };

    let reason = |kind: &FaultKind| match kind {
        FaultKind::RestoreEtcd { .. } => Some("would have to replace etcd's data"),
        FaultKind::JumpClock { process, .. } | FaultKind::DriftClock { process, .. }
            if is_native(process) =>
        {
            Some("would have to change this machine's clock")
        }
        _ => None,
    };

    let plans = scenario.faults.iter().filter(|plan| !settings.without.contains(&plan.name));
    let mut kinds = plans.flat_map(|plan| plan.kinds().into_iter().map(move |kind| (plan, kind)));
    kinds.find_map(|(plan, kind)| {
        Some(Obstacle::Fault { name: plan.name.clone(), kind: kind.name(), reason: reason(&kind)? })
    })
}

fn too_much<T: PartialOrd + ToString + Copy>(what: &'static str, amount: T, limit: T) -> Option<Obstacle> {
    (amount > limit).then(|| Obstacle::TooMuch { what, amount: amount.to_string(), limit: limit.to_string() })
}

fn size(scenario: &Scenario) -> Option<Obstacle> {
    let topology = &scenario.topology;
    let length = scenario.deadlines.run_length;
    if length > LENGTH_MAX {
        return Some(Obstacle::TooMuch {
            what: "to run",
            amount: approximate(length),
            limit: approximate(LENGTH_MAX),
        });
    }

    let clients = topology.clients.iter().map(|clients| match clients.pace.rate {
        _ if clients.verb == apiserver::Verb::Watch => 0.0,
        Rate::Every(period) => clients.pace.replicas as f64 / period.as_secs_f64(),
        Rate::PerSecond(rate) => rate,
    });
    let faults = scenario.faults.iter().flat_map(scenario::FaultPlan::kinds);
    let loads =
        faults.filter_map(|kind| if let FaultKind::Load(traffic) = kind { Some(traffic) } else { None });
    let loads = loads.chain(topology.load.clone()).map(|traffic| f64::from(traffic.per_second));

    let processes =
        topology.apiservers + topology.controller_managers + topology.schedulers + topology.places.len();
    too_much("native processes", processes, PROCESSES_MAX)
        .or_else(|| too_much("nodes", topology.nodes.len(), NODES_MAX))
        .or_else(|| {
            too_much("clients", topology.clients.iter().map(|it| it.pace.replicas).sum(), CLIENTS_MAX)
        })
        .or_else(|| {
            too_much(
                "requests per second",
                clients.chain(loads).sum::<f64>().round(),
                REQUESTS_PER_SECOND_MAX,
            )
        })
}

fn capacity(capacity: &Capacity) -> Option<Obstacle> {
    if capacity.etcd.defragment_every.is_some() {
        return Some(Obstacle::Needs("scheduled defragmentations of etcd"));
    }
    if capacity.server.memory.is_some() && !cfg!(target_os = "linux") {
        return Some(Obstacle::Needs("a memory limit, which requires Linux"));
    }

    let background = || capacity.objects.iter().filter(|(_, population)| population.background > 0);
    if let Some((resource, _)) =
        background().find(|(resource, _)| BACKGROUND_KINDS.iter().all(|it| it.0 != *resource))
    {
        return Some(Obstacle::Background(resource.clone()));
    }

    let bytes: u64 =
        background().map(|(_, population)| population.background * population.size.unwrap_or(0)).sum();
    too_much("background objects", background().map(|(_, it)| it.background).sum(), BACKGROUND_OBJECTS_MAX)
        .or_else(|| too_much("MiB of background objects", bytes >> 20, BACKGROUND_BYTES_MAX >> 20))
}

/// Returns whether a real run has a value for a figure.
pub(crate) fn is_measured(scenario: &Scenario, figure: &str) -> bool {
    scenario.figures.iter().filter(|spec| spec.name == figure).all(|spec| match spec.of {
        FigureKind::Load(LoadFigure::EtcdSize | LoadFigure::Length(_)) => false,
        // Only the metrics of controller managers and schedulers are read, not those of API servers or operators.
        FigureKind::Counter(_) => scenario.topology.capacity.is_none() && scenario.topology.places.is_empty(),
        _ => true,
    })
}

fn measurements(scenario: &Scenario) -> Option<Obstacle> {
    scenario.properties.iter().find_map(|property| match &property.of_run {
        Some(RunRule::FigureAtMost(figure, _)) if !is_measured(scenario, figure) => {
            Some(Obstacle::NotMeasured { property: property.name.clone(), figure: figure.clone() })
        }
        _ => None,
    })
}

/// Checks the arguments that a scenario gives to a process.
pub(crate) fn arguments(process: &str, arguments: &[String]) -> Option<Obstacle> {
    let of_component = if Component::of(process).is_some() { &COMPONENT_ADDRESS_FLAGS[..] } else { &[] };
    let mut flags = arguments.iter().filter(|it| it.starts_with('-')).filter_map(|it| it.split('=').next());

    let flag = flags.find(|flag| ADDRESS_FLAGS.iter().chain(of_component).any(|word| flag.contains(word)))?;
    Some(Obstacle::Argument { process: process.to_owned(), flag: flag.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use scenario::ScenarioFile;

    fn obstacle(topology: &str) -> Option<Obstacle> {
        let text = format!(
            "apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {{name: count}}\ntopology: {topology}\n\
             figures: [{{name: errors, counter: errors_total}}]\n\
             properties: [{{rule: figure-at-most, parameters: {{figure: errors, max: 0}}}}]"
        );
        let file = ScenarioFile::parse("count.yaml", &text, &scenario::no_files).unwrap();

        find(&file.resolve(&Settings::default()).unwrap(), &Settings::default())
    }

    #[test]
    fn a_limit_on_the_counter_of_an_operator_cannot_pass_unmeasured() {
        let with_operator = obstacle("{components: {operator: 'guest:operator.wasm'}}");

        assert!(matches!(with_operator, Some(Obstacle::NotMeasured { .. })), "{with_operator:?}");
        assert!(obstacle("{nodes: 1}").is_none());
    }
}
