//! Runs the same scenario, seed and faults with models and with real programs, and compares the results.

use crate::format::{MODEL, ScenarioFile, Settings};
use crate::run::{RecordOptions, RunError, RunResult, describe_outcome, run};
use controlplane::Component;
use rules::equivalence;
use serde::Serialize;
use std::collections::BTreeMap;

/// The two runs of one seed.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TwinRuns {
    pub seed: u64,
    /// The differences between the final states, one per line.
    pub differences: Vec<String>,
    /// The properties whose verdicts differ.
    pub verdicts: Vec<String>,
    pub writes: Vec<WriteCounts>,
    #[serde(skip)]
    pub model: RunResult,
    #[serde(skip)]
    pub guest: RunResult,
}

/// How often a process wrote a resource in each run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WriteCounts {
    pub process: String,
    pub resource: String,
    pub model: u64,
    pub guest: u64,
}

impl TwinRuns {
    /// Returns whether both runs had the same outcome.
    pub fn are_alike(&self) -> bool {
        self.differences.is_empty() && self.verdicts.is_empty()
    }
}

/// Runs a seed twice: with the given settings, and with models of all Kubernetes components.
pub(crate) fn twins(file: &ScenarioFile, settings: &Settings, seed: u64) -> Result<TwinRuns, RunError> {
    let mut plain = settings.clone();
    // Use the full names, because the short ones are aliases.
    plain.components = file.resolve(settings)?.topology.components;
    for (name, what) in plain.components.iter_mut().filter(|(name, _)| Component::of(name).is_some()) {
        MODEL.clone_into(what);
        plain.programs.set(name, None);
    }
    let model = run(file, &plain, seed, &RecordOptions::default())?;
    let guest = run(file, settings, seed, &RecordOptions::default())?;
    let differences = equivalence::differences(&model.state, &guest.state, ["simulated", "real"]);
    let model = model.result;
    let guest = guest.result;
    let verdicts = model.verdicts.iter().zip(&guest.verdicts).filter(|(a, b)| a.outcome != b.outcome);
    let verdicts = verdicts
        .map(|(a, b)| {
            let [simulated, real] = [a.outcome, b.outcome].map(describe_outcome);
            format!("{}: {simulated} with simulated controllers, {real} with real controllers", a.property)
        })
        .collect();
    let writes = writes(&model, &guest);
    Ok(TwinRuns { seed, differences, verdicts, writes, model, guest })
}

/// Pairs the write counts of both runs. A model reports each controller separately, while a program is a
/// single writer.
fn writes(model: &RunResult, guest: &RunResult) -> Vec<WriteCounts> {
    let mut both: BTreeMap<(String, String), [u64; 2]> = BTreeMap::new();
    for (side, result) in [model, guest].into_iter().enumerate() {
        for writes in &result.writes {
            let process = writes.user_agent.split('/').next().unwrap_or_default().to_owned();
            both.entry((process, writes.resource.clone())).or_default()[side] += writes.count;
        }
    }
    let list = both.into_iter();
    list.map(|((process, resource), [model, guest])| WriteCounts { process, resource, model, guest })
        .collect()
}
