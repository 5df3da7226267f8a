//! The selectors in manifests that match nothing, where there is no earlier revision to compare with.

use super::built_in::template_of;
use super::{By, Edge, Graph, Need};
use object::{ObjectExt, Selector, Value};
use report::{Evidence, Finding, ObjectRef};
use rules::manifests::CHECK;
use view::View;

/// Reports each such selector for which the input has an object that it was probably meant for.
pub(crate) fn unmatched_selectors(view: &View, is_manifest: &dyn Fn(&Value) -> bool) -> Vec<Finding> {
    // What the input lacks leads to no finding here, so it is no gap either.
    let view = view.recording();
    let objects: Vec<&Value> = view.snapshot().iter().map(|(_, object)| object).collect();
    let graph = Graph::of(objects.iter().copied());
    let mut findings = Vec::new();

    for object in objects.iter().filter(|object| is_manifest(object)) {
        // With the pods of a cluster, `service-health` judges these.
        let is_checked = matches!(object.kind(), "NetworkPolicy" | "Service")
            && view.readable_in("pods", object.namespace()).is_ok();

        if !is_checked {
            let mut edges = Edge::all_of(object).into_iter();
            findings.extend(edges.find_map(|edge| judge(&graph, object, &edge)));
        }
    }
    findings
}

fn judge(graph: &Graph<'_>, object: &Value, edge: &Edge<'_>) -> Option<Finding> {
    let target = &edge.target;
    let By::Labels(selector) = &target.by else { return None };
    if edge.part.is_some() || edge.need == Need::Optional || graph.find(target).is_some() {
        return None;
    }

    // An operator or the platform may run pods beside those of the input.
    let meant = graph.similar(target, object)?;
    let has_other_pods = target.namespace == "kube-system" || !graph.operated_in(target.namespace).is_empty();
    if has_other_pods && meant.name() != object.name() {
        return None;
    }

    // The command that applies a manifest without a namespace may give it any.
    let namespaces = [meant.namespace(), target.namespace];
    if !target.may_be_in(meant.namespace()) && namespaces.contains(&"default") {
        return None;
    }

    let noun = if target.kind == "Pod" { "pod template" } else { &*target.kind };
    let title = format!("the selector {selector} matches no {noun} in the input");

    let rule = CHECK.rule(rules::codes::MANIFEST_SELECTS_NOTHING.as_str()).expect("a rule of the check");
    let mut finding = rule
        .finding(ObjectRef::of(object), title)
        .at_field(&edge.pointer)
        .evidence(Evidence::new(&edge.pointer, selector.to_string()))
        .remedy("correct the selector, or delete the object if it is no longer needed");
    if meant.name() == object.name() {
        let labels =
            Selector::from_map(template_of(meant).map_or(meant.labels(), |template| template.labels()));
        finding
            .remedy
            .insert(0, format!("to select {}, use its namespace and labels: {labels}", ObjectRef::of(meant)));
    }

    finding.stages = CHECK.stages.iter().map(|stage| stage.as_str().to_owned()).collect();
    Some(finding)
}
