//! Twins: one scenario, seed and plan of faults, run by models and by programs, and how the two differ.

use crate::format::{MODEL, ScenarioFile, Settings};
use crate::run::{RecordOptions, RunError, RunResult, run};
use controlplane::Component;
use rules::likeness;
use serde::Serialize;
use std::collections::BTreeMap;

/// What became of one seed.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Twins {
    /// The seed.
    pub seed: u64,
    /// How the final states differ, a line each; nothing if they are alike.
    pub differences: Vec<String>,
    /// The properties that came out differently.
    pub verdicts: Vec<String>,
    /// Who wrote what how often.
    pub writes: Vec<WritesOfBoth>,
    /// The run by models.
    #[serde(skip)]
    pub model: RunResult,
    /// The run by programs.
    #[serde(skip)]
    pub guest: RunResult,
}

/// How often a process wrote a resource, in either run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WritesOfBoth {
    /// The process.
    pub process: String,
    /// The resource.
    pub resource: String,
    /// By the model.
    pub model: u64,
    /// By the program.
    pub guest: u64,
}

impl Twins {
    /// Tells whether both came to the same end.
    pub fn are_alike(&self) -> bool {
        self.differences.is_empty() && self.verdicts.is_empty()
    }
}

/// Runs a seed twice: as the settings say, and with models of all components of Kubernetes.
///
/// # Errors
/// As [`run()`].
pub(crate) fn twins(file: &ScenarioFile, settings: &Settings, seed: u64) -> Result<Twins, RunError> {
    let mut plain = settings.clone();
    // By their full names, since the short ones mean the same.
    plain.components = file.resolve(settings)?.topology.components;
    for (name, what) in plain.components.iter_mut().filter(|(name, _)| Component::of(name).is_some()) {
        MODEL.clone_into(what);
        plain.programs.set(name, None);
    }
    let model = run(file, &plain, seed, &RecordOptions::default())?;
    let guest = run(file, settings, seed, &RecordOptions::default())?;
    let differences = likeness::differences(&model.state, &guest.state, ["model", "guest"]);
    let (model, guest) = (model.result, guest.result);
    let verdicts = model.verdicts.iter().zip(&guest.verdicts).filter(|(a, b)| a.outcome != b.outcome);
    let verdicts = verdicts
        .map(|(a, b)| format!("{}: model {:?}, guest {:?}", a.property, a.outcome, b.outcome))
        .collect();
    let writes = writes(&model, &guest);
    Ok(Twins { seed, differences, verdicts, writes, model, guest })
}

/// Puts the writes of both side by side. A model says which of its controllers wrote; a program is one writer.
fn writes(model: &RunResult, guest: &RunResult) -> Vec<WritesOfBoth> {
    let mut both: BTreeMap<(String, String), [u64; 2]> = BTreeMap::new();
    for (side, result) in [model, guest].into_iter().enumerate() {
        for writes in &result.writes {
            let process = writes.user_agent.split('/').next().unwrap_or_default().to_owned();
            both.entry((process, writes.resource.clone())).or_default()[side] += writes.count;
        }
    }
    let list = both.into_iter();
    list.map(|((process, resource), [model, guest])| WritesOfBoth { process, resource, model, guest })
        .collect()
}
