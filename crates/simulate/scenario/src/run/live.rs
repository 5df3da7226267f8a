//! A scenario for somebody else to drive: its cluster, what is done to it and what goes wrong. When time passes, and
//! what is made of it, is not decided here.

use super::inject::Injector;
use super::workload::Faults;
use super::{RecordOptions, RunError, check_names, cluster_config, set_behaviours, start_load, start_users};
use crate::format::{FaultKind, ScenarioFile, Settings};
use crate::plan;
use controlplane::{Cluster, ClusterConfig, StandIns};
use std::rc::Rc;
use std::sync::Arc;

/// Makes the cluster of a scenario file, with its steps and faults on the clock; nothing runs until the kernel does.
///
/// `change` has the last word on how the cluster is made, and may return stand-ins for objects that it adds. Faults at the API may name clients that do not exist yet: they
/// may come from outside, see [`controlplane::Gateway`].
///
/// # Errors
/// As [`crate::run()`].
pub fn set_up(
    file: &ScenarioFile,
    settings: &Settings,
    seed: u64,
    change: impl FnOnce(&mut ClusterConfig) -> Option<Arc<StandIns>>,
) -> Result<Cluster, RunError> {
    let scenario = file.resolve(settings)?;
    let mut config = cluster_config(&scenario, settings, seed, &RecordOptions::default());
    let stand_ins = change(&mut config).or_else(|| super::config::stand_ins(&scenario, &mut config));
    let in_file = |why| RunError::Cluster { file: file.file().to_owned(), why };
    let mut cluster = Cluster::new(config).map_err(in_file)?;
    if let Some(stand_ins) = stand_ins {
        cluster.start_stand_ins(stand_ins);
    }
    let waiting = Faults::default();
    start_users(&mut cluster, &scenario.steps, &waiting);
    set_behaviours(&cluster, &scenario.behaviours);
    let control = cluster.sim.control().clone();
    start_load(&scenario, &control);
    let choose = |site: &'static str, entity: &str, n: u64| control.choose(site, entity, n);
    let faults = plan::draw(&scenario.faults, &settings.without, scenario.deadlines.faults_stop, &choose);
    let below_the_api =
        faults.iter().filter(|fault| !matches!(fault.kind, FaultKind::Api(_) | FaultKind::Hold(..)));
    let below_the_api = below_the_api.map(|fault| (&fault.name, fault.kind.clone()));
    check_names(file, &scenario, settings, below_the_api, &control)?;
    let injector = Injector::schedule(&control, &cluster.world, faults, Rc::new(|_| {}));
    let _ = waiting.set((injector, control));
    Ok(cluster)
}
