//! Builds the cluster configuration of a scenario.

use super::RecordOptions;
use crate::format::{Scenario, Settings};
use controlplane::{Cluster, ClusterConfig, ClusterError, StandIns};
use object::{ObjectExt, Time};
use sim::Instant;
use std::sync::Arc;
use std::time::Duration;
use steps::Action;

pub(super) fn cluster_config(
    scenario: &Scenario,
    settings: &Settings,
    seed: u64,
    record: &RecordOptions,
) -> ClusterConfig {
    let topology = &scenario.topology;
    // A forked run starts with the seed of the run whose past it shares.
    let mut sim = sim::Config::with_seed(settings.past.map_or(seed, |past| past.seed));
    sim.overrides = settings.overrides.clone();
    sim.strategy = topology.strategy;
    sim.keep_trace = record.trace;
    sim.limits.trace_entries_max = record.trace_entries_max;
    if let Some(real) = settings.programs.real_servers() {
        start_at(&mut sim, real.now());
        // The real servers add their own latency.
        sim.network.link = sim::LinkConfig::latency(Duration::ZERO, Duration::ZERO);
    } else if let Some(start) = scenario.start_time {
        start_at(&mut sim, start);
    }

    let mut config = ClusterConfig::new(scenario.version, sim);
    let mut kinds = scenario.faults.iter().flat_map(|plan| plan.kinds());
    config.spare_apiserver = kinds.any(|kind| kind.processes().contains(&controlplane::SPARE_SERVER));

    config.costs = topology.costs;
    config.bugs = topology.bugs.iter().cloned().collect();
    config.without_controllers = topology.without_controllers.clone();
    config.nodes_rest = (topology.nodes_rest || topology.fast_paths) && settings.programs.is_empty();

    config.gates = scenario.gates.clone();
    config.apiservers = topology.apiservers;
    config.controller_managers = topology.controller_managers;
    config.leader_elect = topology.leader_elect;
    config.schedulers = topology.schedulers;
    config.kubelets = topology.kubelets;
    config.nodes = topology.nodes.clone();
    config.provisioner = topology.provisioner;
    config.attacher = topology.attacher;
    config.force_detach = topology.force_detach;
    (config.etcd.write_min, config.etcd.write_max) = topology.etcd_write;

    config.objects = scenario.objects.clone();
    config.mutants = controlplane::Mutants { stale_syncs_wait: topology.stale_retry, ..topology.mutants };
    config.controllers = topology.controllers.clone();
    if !has_kind(scenario, "ReplicationController") {
        config.without_controllers.push(controlplane::controllers::REPLICATION.to_owned());
    }

    config.programs = settings.programs.clone();
    for (name, containers) in &topology.pod_programs {
        config.programs.play_pods(name, containers.clone());
    }
    // Operators use server-side apply, which needs managed fields.
    config.api.tracks_managed_fields = config.programs.others().next().is_some();
    config
}

/// Learns stand-ins from the objects of a scenario that asks for them.
pub(super) fn stand_ins(scenario: &Scenario, config: &mut ClusterConfig) -> Option<Arc<StandIns>> {
    scenario.topology.stand_ins.then(|| {
        let now = Time::from_nanos(config.sim.epoch_unix_ns);
        let stand_ins = StandIns::learn_from_objects(&mut config.objects, now);
        stand_ins.configure(config);
        config.storage.installed.push(crate::initial_state::ASSUMED_DRIVER.to_owned());
        Arc::new(stand_ins)
    })
}

/// Starts a run at the wall-clock time of an existing cluster.
pub(super) fn start_at(sim: &mut sim::Config, now: Time) {
    sim.epoch_unix_ns = now.as_nanos();
    // UIDs derive from the seed, so a cluster that resulted from a run must not reuse that seed.
    sim.seed = sim.seed.wrapping_add((now.as_nanos() as u64) << 8);
}

/// Limits the capacity of the control plane, and starts the load and the clients.
pub(super) fn start_load(scenario: &Scenario, cluster: &Cluster) -> Result<(), ClusterError> {
    let topology = &scenario.topology;
    if let Some(capacity) = &topology.capacity {
        cluster.limit_capacity(capacity.clone());
        for (process, place) in &topology.places {
            let (namespace, name) =
                place.account.as_ref().map_or(("default", &**process), |it| (&it.0, &it.1));
            cluster.world.run_as(process, controlplane::service_account(namespace, name));
        }
    }
    if let Some(traffic) = &topology.load {
        traffic.start(cluster.sim.control(), controlplane::LOAD_AGENT);
    }
    let streams_lists = scenario.feature_gates().enabled("WatchListClient");
    topology.clients.iter().try_for_each(|clients| cluster.start_clients(clients, streams_lists))?;
    topology.apiserver_of.iter().try_for_each(|(process, server)| cluster.pin(process, server))
}

/// Returns whether objects of a kind exist initially or are created by a step.
pub fn has_kind(scenario: &Scenario, kind: &str) -> bool {
    let created = scenario.steps.iter().flat_map(|step| match &step.action {
        Action::Create(objects) | Action::Apply(objects) => objects.as_slice(),
        _ => &[],
    });
    let sent = scenario.steps.iter().filter_map(|step| match &step.action {
        Action::Send(request) => request.body.as_ref(),
        _ => None,
    });
    scenario
        .objects
        .iter()
        .chain(created.map(|(_, object)| object))
        .chain(sent)
        .any(|object| object.kind() == kind)
}

/// Starts the resizer if the scenario asks for it.
pub(super) fn start_resizer(scenario: &Scenario, cluster: &Cluster) {
    if scenario.topology.volume_expansion {
        cluster.start_resizer();
    }
}

/// Schedules the advances of the clock, and creates the processes in pods that faults name before the pods exist.
pub(super) fn prepare_programs(cluster: &Cluster, scenario: &Scenario) {
    for (at, by) in scenario.clock_advances.iter().copied() {
        let world = cluster.world.clone();
        cluster.sim.at(Instant::START + at, move |control| world.clock.advance(control, by));
    }

    for kind in scenario.faults.iter().flat_map(|plan| plan.kinds()) {
        for name in kind.processes() {
            cluster.world.create_pod_process(cluster.sim.control(), name);
        }
    }
}

/// Applies container behaviours, immediately or at their scheduled time.
pub(super) fn set_behaviours(cluster: &Cluster, scenario: &Scenario) {
    let merges = scenario.topology.merge_behaviours;
    for rule in &scenario.behaviours {
        let world = cluster.world.clone();
        let target = rule.target.clone();
        let behaviour = rule.behaviour.clone();
        let begin = move || world.behave(target.clone(), behaviour.clone(), merges);
        if rule.at.is_zero() { begin() } else { cluster.sim.at(Instant::START + rule.at, move |_| begin()) }
    }
}
