//! Validation that needs the simulated cluster to be set up.

use super::{PreparedRun, RecordOptions, RunError};
use crate::format::{FaultKind, MODEL, Scenario, ScenarioFile, Settings, unknown};
use sim::Control;
use std::rc::Rc;
use std::sync::Arc;

/// Checks that a run can start, before its programs are loaded, which can be slow.
pub fn check(file: &ScenarioFile, settings: &Settings) -> Result<(), RunError> {
    let scenario = Rc::new(file.resolve(settings)?);
    let mut settings = settings.clone();
    for process in scenario.topology.components.iter().filter(|(_, what)| *what != MODEL) {
        settings.programs.set(process.0, Some(Arc::new(controlplane::Placeholder)));
    }
    let stage = PreparedRun::set(file, &scenario, None, &settings, 1, &RecordOptions::default())?;
    // Other seeds draw other faults.
    let faults =
        scenario.faults.iter().flat_map(|plan| plan.kinds().into_iter().map(|kind| (&plan.name, kind)));
    check_names(file, &scenario, &settings, faults, stage.cluster.sim.control())
}

/// Checks that the names in faults and settings exist.
pub(super) fn check_names<'a>(
    file: &ScenarioFile,
    scenario: &Scenario,
    settings: &Settings,
    faults: impl Iterator<Item = (&'a String, FaultKind)>,
    control: &Control,
) -> Result<(), RunError> {
    let names: Vec<Rc<str>> = control.processes().into_iter().map(|process| control.name(process)).collect();
    let known: Vec<&str> = names.iter().map(|name| &**name).collect();
    for (name, kind) in faults {
        if let Some(wrong) = kind.processes().into_iter().find(|name| !known.contains(name)) {
            let message = unknown("process", wrong, &known);
            return Err(RunError::Process { file: file.file().to_owned(), fault: name.clone(), message });
        }
    }
    let plans: Vec<&str> = scenario.faults.iter().map(|plan| plan.name.as_str()).collect();
    let is_known =
        |name: &str| plans.contains(&name.split('/').next().unwrap_or_default()) || plans.contains(&name);
    match settings.without.iter().find(|name| !is_known(name)) {
        Some(name) => {
            Err(RunError::Without { file: file.file().to_owned(), message: unknown("fault", name, &plans) })
        }
        None => Ok(()),
    }
}

/// Checks that the processes named in triggers exist.
pub(super) fn check_triggers(
    file: &ScenarioFile,
    scenario: &Scenario,
    control: &Control,
) -> Result<(), RunError> {
    let mut named =
        scenario.faults.iter().flat_map(|plan| plan.triggers.processes().map(move |name| (plan, name)));
    let Some((plan, wrong)) = named.find(|(_, name)| control.find(name).is_none()) else { return Ok(()) };
    let names: Vec<Rc<str>> = control.processes().into_iter().map(|process| control.name(process)).collect();
    let message = unknown("process", wrong, &names.iter().map(|name| &**name).collect::<Vec<_>>());
    Err(RunError::Process { file: file.file().to_owned(), fault: plan.name.clone(), message })
}
