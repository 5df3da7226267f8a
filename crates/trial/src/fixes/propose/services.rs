//! Services whose selector or `targetPort` is wrong.

use super::{Proposal, Proposer};
use crate::fixes::edit::{Edit, Operation};
use object::{ObjectExt, Pointer, Selector, Value};
use report::{Finding, ObjectRef};
use std::collections::BTreeSet;
use view::PodSpec;

/// The most candidates that a reason names.
const NAMED_MAX: usize = 3;

impl<'a> Proposer<'a> {
    /// Returns the Service that a finding is about.
    pub(super) fn named_service(&self, finding: &Finding) -> Option<&'a Value> {
        let named = [&finding.object].into_iter().chain(&finding.affected).find(|it| it.kind == "Service")?;
        self.view.get("services", &named.namespace, &named.name)
    }

    /// Corrects a selector that matches nothing, or else the port names that the selected pods lack.
    pub(super) fn restore_endpoints(&self, service: &'a Value) -> Proposal {
        if self.backends(&ObjectRef::of(service)).is_empty() {
            return self.correct_selector(service);
        }

        let pods = self.pods_behind(service);
        let mut edits = Vec::new();
        for (at, port) in service["spec"]["ports"].items().iter().enumerate() {
            let is_declared = |pod: &&Value| declared(pod).any(|own| own["name"] == port["targetPort"]);
            if port["targetPort"].as_str().is_some() && !pods.is_empty() && !pods.iter().any(is_declared) {
                let mut edit = self.correct_port(service, at)?;
                edit.restores_traffic = true;
                edits.push(edit);
            }
        }
        Ok(vec![edits])
    }

    /// Corrects the port at which the evidence of `SERVICE_PORT_UNDECLARED` points.
    pub(super) fn correct_port_number(&self, finding: &Finding) -> Proposal {
        let Some(service) = self.named_service(finding) else { return Ok(Vec::new()) };

        let is_meant = |at: &usize| finding.evidence.iter().any(|evidence| evidence.path == target_port(*at));
        let Some(at) = (0..service["spec"]["ports"].items().len()).find(is_meant) else {
            return Ok(Vec::new());
        };

        let decision = "the container may listen on the present targetPort without declaring it";
        Ok(vec![vec![self.correct_port(service, at)?.needing_decision(decision)]])
    }

    fn pods_behind(&self, service: &Value) -> Vec<&'a Value> {
        self.selected(service.namespace(), &Selector::from_map(&service["spec"]["selector"]))
    }

    /// Points a port at the only container port to which no other port of the Service leads.
    fn correct_port(&self, service: &Value, at: usize) -> Result<Edit, String> {
        let ports = service["spec"]["ports"].items();
        let port = &ports[at];
        let pods = self.pods_behind(service);

        let is_free = |own: &&Value| {
            let leads_there =
                |other: &Value| [&own["name"], &own["containerPort"]].contains(&&other["targetPort"]);
            own["protocol"] == port["protocol"] && !ports.iter().any(leads_there)
        };
        let free = pods.iter().flat_map(|pod| declared(pod)).filter(is_free);
        let candidates: BTreeSet<(i64, &str)> =
            free.map(|own| (own["containerPort"].int(), own["name"].str())).collect();

        let numbers = candidates.iter().map(|(number, _)| number);
        let (number, name) = match Vec::from_iter(&candidates)[..] {
            [] => return Err("the pods declare no other port".to_owned()),
            [(_, name)]
                if rules::is_auxiliary_port(name) && !rules::is_auxiliary_port(port["name"].str()) =>
            {
                return Err(format!("the only other port of the pods, {name}, is not for their clients"));
            }
            [only] => *only,
            _ => {
                return Err(format!(
                    "several ports may be meant: {}",
                    report::abbreviate(numbers, NAMED_MAX)
                ));
            }
        };

        let by_name = port["targetPort"].as_str().is_some() && !name.is_empty();
        let shown = if by_name { name.to_owned() } else { number.to_string() };
        let target = if by_name { Value::from(name) } else { Value::from(number) };

        // Two ports may have the same number if their protocols differ, and then they have names.
        let keys = ["name", "port"].into_iter().filter(|key| !port[*key].is_null());
        let mut operations: Vec<Operation> =
            keys.map(|key| Operation::Guard(format!("/spec/ports/{at}/{key}"))).collect();
        operations.push(Operation::Set(target_port(at), target));

        let title = format!("set the targetPort of port {} to {shown}", port["port"].int());
        Ok(Edit::new(service, title, operations).affecting(self.workloads_of(&pods)))
    }

    /// Changes the one label in which a selector differs from the pods of exactly one workload.
    fn correct_selector(&self, service: &'a Value) -> Proposal {
        let selector = &service["spec"]["selector"];
        let mut similar = self.selected(service.namespace(), &Selector::everything());
        similar.retain(|pod| rules::mismatched_label(self.view, service, pod).is_some());

        let Some(pod) = similar.first() else { return Ok(Vec::new()) };
        let Some(key) = rules::mismatched_label(self.view, service, pod) else { return Ok(Vec::new()) };

        // The label has another value, or its value has another key, or the pods lack both.
        let is_moved = |other: &str, value: &Value| *value == selector[key] && selector[other].is_null();
        let moved = pod.labels().entries().find(|(other, value)| is_moved(other.as_str(), value));
        let replacement = pod.label(key).map(|_| key).or(moved.map(|(other, _)| other.as_str()));

        let mut corrected = selector.clone();
        corrected.remove(&[key]);
        let mut operations = vec![Operation::Guard(selector_label(key))];
        operations.extend((replacement != Some(key)).then(|| Operation::Remove(selector_label(key))));
        if let Some(other) = replacement {
            corrected.set(&[other], &pod.labels()[other]);
            operations.push(Operation::Set(selector_label(other), pod.labels()[other].clone()));
        }
        if corrected.is_empty() {
            return Ok(Vec::new());
        }

        let selected = self.selected(service.namespace(), &Selector::from_map(&corrected));
        let workloads = self.workloads_of(&[&similar[..], &selected[..]].concat());
        let [workload] = &workloads[..] else {
            return Err(format!(
                "several workloads may be meant: {}",
                report::abbreviate(&workloads, NAMED_MAX)
            ));
        };

        let mut edit = Edit::new(service, format!("select the pods of {workload}"), operations);
        edit.affects = vec![workload.clone()];
        edit.restores_traffic = true;

        // A Service for a role or a version that no pod has now, such as a standby or a canary, is no typo.
        let is_typo = replacement.is_some() && self.services_of(pod).is_empty();
        edit.decision =
            (!is_typo).then(|| "the Service may be meant for pods that do not run now".to_owned());
        Ok(vec![vec![edit]])
    }
}

/// Returns the ports of a pod's containers and sidecars.
fn declared(pod: &Value) -> impl Iterator<Item = &Value> {
    PodSpec::of_pod(pod).long_running_containers().flat_map(|container| container["ports"].items())
}

fn target_port(at: usize) -> String {
    format!("/spec/ports/{at}/targetPort")
}

fn selector_label(key: &str) -> String {
    Pointer::from_tokens(["spec", "selector", key]).to_string()
}
