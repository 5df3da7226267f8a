//! Sets up a scenario for a caller that advances time and evaluates the result itself.

use super::inject::Injector;
use super::workload::Faults;
use super::{
    RecordOptions, RunError, check_names, cluster_config, set_behaviours, start_load, start_resizer,
    start_users,
};
use crate::format::{FaultKind, ScenarioFile, Settings};
use crate::plan;
use controlplane::{Cluster, ClusterConfig, StandIns};
use std::rc::Rc;
use std::sync::Arc;

/// Creates the cluster of a scenario and schedules its steps and faults. Nothing runs until the kernel does.
///
/// `change` can override the cluster configuration, and may return stand-ins for objects that it adds. API
/// faults may name clients that do not exist yet, because they can connect from outside; see
/// [`controlplane::Gateway`].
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
    start_resizer(&scenario, &cluster);
    if let Some(stand_ins) = stand_ins {
        cluster.start_stand_ins(stand_ins);
    }
    let waiting = Faults::default();
    start_users(&mut cluster, &scenario.steps, &waiting, &super::Users::default());
    set_behaviours(&cluster, &scenario);
    let control = cluster.sim.control().clone();
    start_load(&scenario, &cluster).map_err(in_file)?;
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
