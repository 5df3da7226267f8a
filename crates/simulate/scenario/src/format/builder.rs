//! Builds scenarios in code. Their contents are treated as data: `${…}` is not substituted.

use super::rewrite::{scenario_text, span};
use super::{API_VERSION, ScenarioError, ScenarioFile};
use controlplane::behaviour::ANY_COMMAND;
use object::{Time, Value, value};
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
    /// Starts an empty scenario.
    pub fn new(name: &str, title: &str) -> Self {
        let mut sections =
            value!({"apiVersion": API_VERSION, "kind": "Scenario", "metadata": {"name": name}});
        sections.set_or_omit(&["metadata", "title"], title);
        Self { sections, steps: Vec::new() }
    }

    pub fn version(self, version: KubernetesVersion) -> Self {
        self.set(&["kubernetesVersion"], version.to_string().into())
    }

    /// Bases the scenario on a copied cluster, with its objects, its clock and stand-ins.
    pub fn copy_of(self, objects: Vec<Value>, now: Time, without_controllers: &[&str]) -> Self {
        self.objects(objects)
            .set(&["startTime"], now.into())
            .set(&["topology", "nodesRest"], true.into())
            .set(&["topology", "standIns"], true.into())
            .set(
                &["topology", "withoutControllers"],
                without_controllers.iter().copied().map(Value::from).collect(),
            )
    }

    /// Makes pulls of an image succeed, whatever its name suggests.
    pub fn pullable_image(mut self, image: &str) -> Self {
        self.sections.push(&["behaviours"], value!({"pods": {"image": image}, "imageMissing": false}));
        self.set(&["topology", "mergeBehaviours"], true.into())
    }

    /// Sets `topology.fastPaths`.
    pub fn fast_paths(self) -> Self {
        self.set(&["topology", "fastPaths"], true.into())
    }

    /// Lets volumes expand, and makes every command and HTTP request in a pod succeed unless a later rule says
    /// otherwise.
    pub fn for_operator(self) -> Self {
        let succeeds = value!({"exec": [{"command": ANY_COMMAND}], "http": [{"path": "/", "output": "{}"}]});
        self.set(&["topology", "mergeBehaviours"], true.into())
            .set(&["topology", "volumeExpansion"], true.into())
            .set(&["behaviours"], vec![succeeds].into())
    }

    /// Sets the number of nodes.
    pub fn nodes(self, count: u32) -> Self {
        self.set(&["topology", "nodes"], count.into())
    }

    /// Adds a program, in the syntax of scenario files.
    pub fn component(self, name: &str, component: Value) -> Self {
        self.set(&["topology", "components", name], component)
    }

    /// Adds a program that plays the containers with a name.
    pub fn pod_program(self, name: &str, program: &str, container: &str) -> Self {
        self.component(name, value!({"program": program, "pods": {"container": container}}))
    }

    /// Sets the objects that exist from the start.
    pub fn objects(self, objects: Vec<Value>) -> Self {
        self.set(&["objects"], objects.into())
    }

    /// Sets the CRDs that exist from the start.
    pub fn crds(self, crds: Vec<Value>) -> Self {
        self.set(&["crds"], crds.into())
    }

    /// Sets a section, in the syntax of scenario files.
    pub fn section(self, name: &str, section: Value) -> Self {
        self.set(&[name], section)
    }

    /// Sets how long properties may take to hold after the faults have ended.
    pub fn liveness(self, within: Duration) -> Self {
        self.set(&["deadlines", "liveness"], span(within))
    }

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

    /// Adds the user's rules, so that properties and `check` steps can name their codes.
    pub fn rules(mut self, rules: &rules::RuleSet) -> Self {
        super::user_rules::append(&mut self.sections, rules, false);
        self
    }

    /// Adds steps; they come after those of [`Self::plan`].
    pub fn steps(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        self.steps.extend(steps);
        self
    }

    /// Adds a fault that takes a node's machine down for a while.
    pub fn machine_down(mut self, node: &str, at: Duration, lasting: Duration) -> Self {
        let crash = value!({"process": format!("kubelet-{node}"), "machine": true});
        self.sections
            .push(&["faults"], value!({"name": node, "at": span(at), "for": span(lasting), "crash": crash}));
        self
    }

    /// Sets steps and faults, in the syntax of upgrade plans.
    pub fn plan(self, steps: &Value, faults: &Value) -> Self {
        self.set(&["steps"], steps.clone()).set(&["faults"], faults.clone())
    }

    pub fn has_steps(&self) -> bool {
        !self.steps.is_empty() || !self.sections["steps"].is_empty()
    }

    /// Returns the scenario as a file, with `${` escaped.
    ///
    /// # Panics
    /// If it has typed steps, which have no text.
    pub fn to_text(&self) -> String {
        assert!(self.steps.is_empty(), "typed steps cannot be written to a file");
        scenario_text(&self.sections)
    }

    /// Validates the scenario by the same rules as a file.
    pub fn build(self) -> Result<ScenarioFile, ScenarioError> {
        ScenarioFile::built(self.sections, self.steps)
    }

    fn set(mut self, path: &[&str], value: Value) -> Self {
        self.sections.set(path, value);
        self
    }
}
