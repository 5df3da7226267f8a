//! The selectors in manifests that match nothing, where there is no earlier revision to compare with.

use super::built_in::template_of;
use super::graph::belongs_to;
use super::{By, Edge, Graph, Need, Resolution};
use object::{ObjectExt, Selector, Value};
use report::{Evidence, Finding, Gap, GapKind, ObjectRef};
use rules::manifests::CHECK;
use view::View;

#[derive(Default)]
pub(crate) struct UnmatchedSelectors {
    /// Those for which the input has an object that they were probably meant for.
    pub(crate) findings: Vec<Finding>,
    /// Those that only a cluster can settle.
    pub(crate) gaps: Vec<Gap>,
}

pub(crate) fn unmatched_selectors(view: &View, is_manifest: &dyn Fn(&Value) -> bool) -> UnmatchedSelectors {
    // What the input lacks leads to no finding here, so it does not make the check partial.
    let view = view.recording();
    let objects: Vec<&Value> = view.snapshot().iter().map(|(_, object)| object).collect();
    let graph = Graph::of(objects.iter().copied());
    let mut unmatched = UnmatchedSelectors::default();

    for object in objects.iter().filter(|object| is_manifest(object)) {
        // With the pods of a cluster, `service-health` judges these.
        let is_checked = matches!(object.kind(), "NetworkPolicy" | "Service")
            && rules::has_all_pods_and_templates(&view, object.namespace());
        if is_checked {
            continue;
        }

        let edges = Edge::all_of(object);
        match edges.iter().find_map(|edge| judge(&graph, object, edge)) {
            Some(finding) => unmatched.findings.push(finding),
            None => unmatched.gaps.extend(edges.iter().find_map(|edge| not_verified(&graph, object, edge))),
        }
    }
    unmatched
}

/// The selected objects may be created elsewhere, and a pod may get a label or a container at run time.
fn not_verified(graph: &Graph<'_>, object: &Value, edge: &Edge<'_>) -> Option<Gap> {
    if edge.target.name().is_some() || edge.need == Need::Optional {
        return None;
    }

    let reason = match (graph.resolve(edge), edge.part) {
        (Resolution::Missing, None) => format!("the input has no {}", edge.target),
        (Resolution::LacksPart(target), Some(part)) => {
            format!("{} does not declare {part}", ObjectRef::of(target))
        }
        _ => return None,
    };

    let object = ObjectRef::of(object);
    Some(Gap::new(GapKind::NotVerified, format!("the selector of {object}"), reason).about(object))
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
    if has_other_pods && !belongs_to(object, meant) {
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
    if belongs_to(object, meant) {
        let labels =
            Selector::from_map(template_of(meant).map_or(meant.labels(), |template| template.labels()));
        finding
            .remedy
            .insert(0, format!("to select {}, use its namespace and labels: {labels}", ObjectRef::of(meant)));
    }

    finding.stages = CHECK.stages.iter().map(|stage| stage.as_str().to_owned()).collect();
    Some(finding)
}
