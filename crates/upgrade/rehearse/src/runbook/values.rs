//! Fills the templates of `commands.yaml` with names and versions from the cluster.

use super::commands::{COMMANDS, Condition, Procedure, Template};
use crate::plan::duration_text;
use crate::{Plan, Release};
use object::{ObjectExt, Value};
use redact::shell_word;
use report::runbook::{Instruction, Step};
use rules::NodePlatforms;
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// The name of the value that repeats a command for each workload.
const EACH_WORKLOAD: &str = "eachWorkload";

#[derive(Clone)]
enum Replacement {
    /// Each word is quoted in a command. A template that uses an empty list is left out.
    Words(Vec<String>),
    /// A shell variable that the user sets.
    Variable { name: String, meaning: String },
}

/// The values of one step.
#[derive(Clone)]
pub(super) struct Values {
    by_name: BTreeMap<String, Replacement>,
    conditions: Vec<Condition>,
    /// The arguments of kubectl that select each workload.
    workloads: Vec<[String; 3]>,
}

/// The variables that were used, with their meanings.
pub(super) type Variables = BTreeMap<String, String>;

impl Values {
    pub(super) fn of_cluster(view: &View, context: Option<&str>, restores_etcd: bool) -> Self {
        let conditions = restores_etcd.then_some(Condition::RestoresEtcd).into_iter().collect();
        let mut values = Self { by_name: BTreeMap::new(), conditions, workloads: Vec::new() };
        for variable in &COMMANDS.variables {
            let name = variable.name.clone();
            let meaning = variable.meaning.clone();
            values.by_name.insert(name.clone(), Replacement::Variable { name, meaning });
            let labels = view.list("nodes").filter_map(|node| {
                node.label(&variable.node_label).or_else(|| node.annotation(&variable.node_annotation))
            });
            values.set_or_variable(&variable.name, only(labels), &variable.name);
        }
        values.set_or_variable("CONTEXT", context, "CONTEXT");

        let control_plane = || view.list("nodes").filter(|node| NodePlatforms::is_control_plane(node));
        values.set_or_variable("controlPlaneAddress", control_plane().find_map(address), "CONTROL_PLANE_IP");

        let nodes: Vec<&str> = control_plane().map(ObjectExt::name).collect();
        let (first, others) = nodes
            .split_first()
            .unwrap_or((&"the first control plane node", &["the other control plane nodes"]));
        values.set("firstControlPlaneNode", [first]);
        values.set("otherControlPlaneNodes", others);
        values.set_or_variable("firstControlPlaneName", nodes.first().copied(), "NODE");
        values
    }

    fn set(&mut self, name: &str, words: impl IntoIterator<Item = impl ToString>) {
        let words = words.into_iter().map(|word| word.to_string()).collect();
        self.by_name.insert(name.to_owned(), Replacement::Words(words));
    }

    /// Sets a value, unless it is unknown or a command would take it for an option.
    fn set_or_variable(&mut self, name: &str, value: Option<&str>, variable: &str) {
        match value.filter(|value| !value.is_empty() && !value.starts_with('-')) {
            Some(value) => self.set(name, [value]),
            None => drop(self.by_name.insert(name.to_owned(), self.by_name[variable].clone())),
        }
    }

    /// Sets a full version. Without a patch number, it is a variable such as `VERSION_1_34`.
    fn set_version(&mut self, name: &str, release: Release, purpose: &str) {
        let minor = release.minor.to_string();
        let key = name.to_owned();
        let replacement = match release.patch {
            Some(_) => Replacement::Words(vec![release.to_string()]),
            None => Replacement::Variable {
                name: format!("VERSION_{}", minor.replace('.', "_")),
                meaning: format!("the full version of Kubernetes {minor} {purpose}, in the form {minor}.2"),
            },
        };
        self.by_name.insert(key, replacement);
    }

    pub(super) fn with_versions(&self, from: Release, to: Release) -> Self {
        let mut values = self.clone();
        values.conditions.push(if from.minor == to.minor {
            Condition::PatchUpgrade
        } else {
            Condition::MinorUpgrade
        });
        values.set("release", [to]);
        values.set("minor", [to.minor]);
        values.set("oldMinor", [from.minor]);
        values.set("nodeMinor", [from.minor]);
        values.set_version("version", to, "to install");
        values.set_version("oldVersion", from, "to roll back to");
        values.set_version("nodeVersion", from, "to roll back to");
        values
    }

    /// Selects the instructions for a minor upgrade with or without emulation.
    pub(super) fn set_emulation(&mut self, is_emulated: bool) {
        if self.conditions.contains(&Condition::MinorUpgrade) {
            self.conditions.push(if is_emulated { Condition::Emulated } else { Condition::NotEmulated });
        }
    }

    /// Makes a rollback return to the version that the kubelets have now, if they all have the same.
    pub(super) fn keep_kubelet_version(&mut self, nodes: &[&Value]) {
        let version = only(nodes.iter().map(|node| node["status"]["nodeInfo"]["kubeletVersion"].str()));
        let Some((version, release)) = version.and_then(|text| Some((text, Release::parse(text).ok()?)))
        else {
            return;
        };
        self.set("nodeVersion", [version.trim_start_matches('v')]);
        self.set("nodeMinor", [release.minor]);
    }

    pub(super) fn with_pool(&self, label: Option<&str>, pool: &str) -> Self {
        let mut values = self.clone();
        values.set("poolLabel", label);
        values.set_or_variable("pool", Some(pool), "POOL");
        values
    }

    pub(super) fn set_nodes(&mut self, view: &View, plan: &Plan, nodes: &[&Value]) {
        // A node that is cordoned on purpose stays cordoned.
        let schedulable = || nodes.iter().filter(|node| node["spec"]["unschedulable"] != true);
        let argument = |node: &&Value| format!("node/{}", node.name());
        self.set("nodes", nodes.iter().map(|node| node.name()));
        let addresses: Option<Vec<&str>> = nodes.iter().map(|node| address(node)).collect();
        self.set_or_variable("nodeAddresses", addresses.map(|all| all.join(",")).as_deref(), "NODE_IPS");
        self.set("nodeArguments", nodes.iter().map(argument));
        self.set("nodesToUncordon", schedulable().map(|node| node.name()));
        self.set("uncordonArguments", schedulable().map(argument));

        let pods = || nodes.iter().flat_map(|node| view.pods_on_node(node.name()));
        let has_empty_dir =
            |pod: &Value| pod["spec"]["volumes"].items().iter().any(|volume| !volume["emptyDir"].is_null());
        // Earlier drains move pods with emptyDir volumes to these nodes, but no pods without a controller.
        let deletes_data = view.list("pods").any(|pod| has_empty_dir(pod) && steps::is_evicted_by_drain(pod));
        let deletes_pods = pods().any(|pod| steps::is_evicted_by_drain(pod) && pod.controller_of().is_none());
        let timeout = duration_text(plan.drain_timeout);
        let mut options = vec!["--ignore-daemonsets", "--timeout", &timeout];
        options.extend((deletes_data && !plan.stops_for_empty_dir_data).then_some("--delete-emptydir-data"));
        options.extend((deletes_pods && !plan.stops_for_unmanaged_pods).then_some("--force"));
        self.set("drainOptions", options);

        let workloads: BTreeSet<_> = pods().map(|pod| rules::workload_of(view, pod)).collect();
        let workloads =
            workloads.into_iter().filter(|of| matches!(of.kind.as_str(), "Deployment" | "StatefulSet"));
        let arguments = |of: report::ObjectRef| {
            [format!("{}/{}", of.kind.to_lowercase(), of.name), "-n".to_owned(), of.namespace]
        };
        self.workloads = workloads.map(arguments).collect();
    }

    /// Appends the instructions of a procedure to a step.
    pub(super) fn fill(&self, step: &mut Step, procedure: &Procedure, used: &mut Variables) {
        let mut all = |templates: &[Template]| -> Vec<Instruction> {
            templates.iter().filter_map(|template| self.instruction(template, used)).collect()
        };
        step.warnings.extend(all(&procedure.warnings).into_iter().map(|warning| warning.text));
        step.irreversible.extend(all(&procedure.irreversible).into_iter().map(|effect| effect.text));
        step.actions.extend(all(&procedure.actions));
        step.checks.extend(all(&procedure.checks));
        step.stop.extend(all(&procedure.stop));
        step.rollback.extend(all(&procedure.rollback));
    }

    fn instruction(&self, template: &Template, used: &mut Variables) -> Option<Instruction> {
        if template.when.is_some_and(|condition| !self.conditions.contains(&condition)) {
            return None;
        }
        let text = substitute(&template.text, |name| match &self.by_name[name] {
            Replacement::Words(words) => (!words.is_empty()).then(|| words.join(", ")),
            Replacement::Variable { name, .. } => Some(format!("${name}")),
        })?;
        let quoted = |words: &[String]| {
            (!words.is_empty())
                .then(|| words.iter().map(|word| shell_word(word)).collect::<Vec<_>>().join(" "))
        };
        let mut commands = Vec::new();
        for command in &template.commands {
            let repetitions = if command.contains(EACH_WORKLOAD) { self.workloads.len() } else { 1 };
            commands.extend((0..repetitions).filter_map(|at| {
                substitute(command, |name| match (name, self.by_name.get(name)) {
                    (EACH_WORKLOAD, _) => quoted(&self.workloads[at]),
                    (_, Some(Replacement::Words(words))) => quoted(words),
                    (_, Some(Replacement::Variable { name, meaning })) => {
                        used.entry(name.clone()).or_insert_with(|| meaning.clone());
                        // The shell refuses to run the command while the variable is empty.
                        Some(format!("\"${{{name}:?}}\""))
                    }
                    (_, None) => panic!("built-in data is invalid: the value {name} is unknown"),
                })
            }));
        }
        Some(Instruction { text, commands })
    }
}

fn address(node: &Value) -> Option<&str> {
    let addresses = node["status"]["addresses"].items();
    addresses.iter().find(|address| address["type"] == "InternalIP")?["address"].as_str()
}

/// Replaces each `{{name}}`. Returns `None` if a value is `None`.
fn substitute(template: &str, mut value: impl FnMut(&str) -> Option<String>) -> Option<String> {
    let mut parts = template.split("{{");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once("}}").expect("the built-in data closes each name");
        text += &(value(name)? + rest);
    }
    Some(text)
}

/// Returns the text that all items have.
fn only<'a>(mut texts: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let first = texts.next()?;
    texts.all(|text| text == first).then_some(first)
}
