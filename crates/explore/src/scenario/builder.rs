//! Scenarios that programs build. Their contents are data: nothing is written as text, parsed again or substituted.

use super::rewrite::span;
use super::{API_VERSION, ScenarioError, ScenarioFile};
use object::{Value, value};
use schema::KubernetesVersion;
use std::time::Duration;
use steps::Step;

/// Builds a [`ScenarioFile`].
#[derive(Clone, Debug)]
#[must_use]
pub struct ScenarioBuilder {
    sections: Value,
    steps: Vec<Step>,
}

impl ScenarioBuilder {
    /// Begins a scenario in which nothing happens.
    pub fn new(name: &str, title: &str) -> Self {
        Self::from_sections(value!({
            "apiVersion": API_VERSION, "kind": "Scenario", "metadata": {"name": name, "title": title},
        }))
    }

    /// Begins with the sections of a scenario that has no parameters and includes no files.
    pub fn from_sections(sections: Value) -> Self {
        Self { sections, steps: Vec::new() }
    }

    /// Sets the Kubernetes version.
    pub fn version(self, version: KubernetesVersion) -> Self {
        self.set(&["kubernetesVersion"], version.to_string().into())
    }

    /// Sets how long the run lasts.
    pub fn run_length(self, length: Duration) -> Self {
        self.set(&["deadlines", "runLength"], span(length))
    }

    /// Sets when all faults end.
    pub fn faults_stop(self, at: Duration) -> Self {
        self.set(&["deadlines", "faultsStop"], span(at))
    }

    /// Adds a property with its default parameters.
    pub fn property(mut self, rule: &str) -> Self {
        self.sections.push(&["properties"], value!({"rule": rule}));
        self
    }

    /// Adds steps; they come after those of [`Self::plan`].
    pub fn steps(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        self.steps.extend(steps);
        self
    }

    /// Adds the fault that a node's machine is down for a while.
    pub fn machine_down(mut self, node: &str, at: Duration, lasting: Duration) -> Self {
        let crash = value!({"process": format!("kubelet-{node}"), "machine": true});
        self.sections
            .push(&["faults"], value!({"name": node, "at": span(at), "for": span(lasting), "crash": crash}));
        self
    }

    /// Sets steps and faults in the form that upgrade plans have them.
    pub fn plan(self, steps: &Value, faults: &Value) -> Self {
        self.set(&["steps"], steps.clone()).set(&["faults"], faults.clone())
    }

    /// Validates the scenario.
    ///
    /// # Errors
    /// [`ScenarioError`] if a file with these contents would be rejected.
    pub fn build(self) -> Result<ScenarioFile, ScenarioError> {
        ScenarioFile::built(self.sections, self.steps)
    }

    fn set(mut self, path: &[&str], value: Value) -> Self {
        self.sections.set(path, value);
        self
    }
}
