//! The findings about references. Where a check has reported the same problem, its code and identity are kept.

use super::{History, Unresolved};
use crate::codes;
use crate::new_manifests::results::Results;
use crate::references::{By, Need, Part};
use object::ObjectExt;
use report::{Evidence, Finding, Impact, ObjectRef, Outcome};
use view::Workload;

pub(super) fn report(unresolved: &Unresolved<'_>, outcome: Outcome, results: &mut Results) {
    let referrer = ObjectRef::of(unresolved.referrer);
    let is_failure = outcome == Outcome::Fail;
    if is_failure
        && unresolved.edge.need == Need::Required
        && !unresolved.lingers
        && Workload::of(unresolved.referrer).is_some()
    {
        results.explained.insert(referrer.clone());
        results.unstartable.insert(referrer.clone());
    }

    let of_checks = results.findings.iter_mut().filter(|finding| is_same_problem(finding, unresolved));
    if let Some(known) = of_checks.max_by_key(|finding| finding.outcome) {
        if known.outcome < outcome {
            known.outcome = outcome;
            known.impact = known.impact.or(Some(Impact::AtRisk));
        }
        return;
    }

    let mut new = finding(unresolved, outcome);
    let Some(known) = results.findings.iter_mut().find(|known| known.identity == new.identity) else {
        return results.findings.push(new);
    };

    // The objects that miss one target share the finding of the one that needs it most.
    if known.outcome < outcome {
        std::mem::swap(known, &mut new);
    }
    for object in new.affected {
        if !known.affected.contains(&object) {
            known.affected.push(object);
        }
    }
}

fn is_same_problem(finding: &Finding, unresolved: &Unresolved<'_>) -> bool {
    use rules::codes::{
        POLICY_SELECTS_NOTHING, ROUTE_PORT_UNSERVED, SERVICE_PORT_UNDECLARED, SERVICE_PORT_UNSERVED,
        SERVICE_SELECTS_NOTHING,
    };

    let edge = &unresolved.edge;
    let referrer = ObjectRef::of(unresolved.referrer);
    let mut objects = finding.affected.iter().chain(&finding.owner).chain([&finding.object]);
    if finding.code == codes::ARRIVAL_BREAKS_REFERENCE || !objects.any(|object| *object == referrer) {
        return false;
    }

    let Some(name) = edge.target.name() else {
        let codes = match edge.part {
            Some(_) => &[ROUTE_PORT_UNSERVED, SERVICE_PORT_UNDECLARED, SERVICE_PORT_UNSERVED][..],
            None => &[POLICY_SELECTS_NOTHING, SERVICE_SELECTS_NOTHING][..],
        };
        return codes.iter().any(|code| finding.code == *code);
    };

    let is_target = |object: &ObjectRef| object.kind == edge.target.kind && object.name == name;
    let names_it = |evidence: &Evidence| {
        evidence.object.as_ref().is_some_and(is_target)
            || evidence.observed == name && edge.pointer.starts_with(&evidence.path)
    };
    finding.code == codes::ARRIVAL_HOOK_FAILED
        || finding.evidence.iter().any(names_it)
        || finding.affected.iter().any(is_target)
}

fn finding(unresolved: &Unresolved<'_>, outcome: Outcome) -> Finding {
    let Unresolved { referrer, edge, .. } = unresolved;
    let referrer = ObjectRef::of(referrer);
    let target = edge.target.to_string();
    let part = edge.part.as_ref().map(Part::to_string).unwrap_or_default();

    // Equal selectors in a Service and a PDB are separate fields to correct.
    let selecting = if edge.target.name().is_none() { referrer.to_string() } else { String::new() };

    let why = match edge.need {
        _ if unresolved.lingers => "the target stays in this cluster, but a new installation would lack it",
        Need::Optional => "the object may work without the target, but no longer gets anything from it",
        Need::Serves if edge.part.is_some() => "whatever uses this key or port stops working",
        Need::Serves => "the object has no effect without its target",
        Need::Required if Workload::of(unresolved.referrer).is_some() => "new pods cannot start without it",
        Need::Required => "the object does not work without its target",
    };

    let mut finding =
        Finding::new(codes::ARRIVAL_BREAKS_REFERENCE, outcome, referrer.clone(), title(unresolved))
            .about([selecting.as_str(), target.as_str(), part.as_str()])
            .affecting([referrer])
            .at_field(&edge.pointer)
            .evidence(Evidence::new(&edge.pointer, if part.is_empty() { target } else { part }))
            .because(why)
            .remedy(remedy(unresolved));
    finding.impact = Some(Impact::AtRisk);
    finding
}

fn title(unresolved: &Unresolved<'_>) -> String {
    let target = &unresolved.edge.target;
    let kind = &target.kind;

    if let Some((part, holder)) = unresolved.edge.part.zip(unresolved.incomplete) {
        let holder = ObjectRef::of(holder);
        let lacks = match unresolved.history {
            History::TargetChanged(_) => "would no longer have",
            _ => "does not have",
        };
        return format!("refers to {part}, which {holder} {lacks}");
    }

    match (&target.by, unresolved.history) {
        (By::Labels(selector), History::TargetChanged(former) | History::Redirected(former)) => {
            format!(
                "its selector {selector} would match no {kind}; before, it matched {}",
                ObjectRef::of(former)
            )
        }
        (By::Labels(selector), _) => format!("its selector {selector} matches no {kind} in the input"),
        (By::Name(name), _) if target.has_invalid_name() => {
            format!("refers to {kind} {name:?}, which is not a valid name")
        }
        (_, History::TargetChanged(former)) if former.kind() != *kind => {
            format!("refers to {target}, which {} would no longer create", ObjectRef::of(former))
        }
        (_, History::TargetChanged(_)) => format!("refers to {target}, which the change removes"),
        (_, History::Redirected(former)) => {
            format!(
                "would refer to {target}, which is not in the input, instead of {}",
                ObjectRef::of(former)
            )
        }
        (_, History::Optional) => {
            format!("would require {target}, which was optional and is not in the input")
        }
        (_, History::Elsewhere | History::New) => {
            format!("would refer to {target}, which is not in the input")
        }
    }
}

fn remedy(unresolved: &Unresolved<'_>) -> String {
    let edge = &unresolved.edge;

    if let Some(producer) = unresolved.producer {
        format!("check that {} creates the {}", ObjectRef::of(producer), edge.target)
    } else if let Some((part, holder)) = edge.part.zip(unresolved.incomplete) {
        format!("correct the reference, or add {part} to {}", ObjectRef::of(holder))
    } else if edge.target.name().is_none() {
        "make the selector and the labels match, or delete the object if it is no longer needed".to_owned()
    } else if let Some(similar) = unresolved.similar {
        format!("if {} is meant, correct the reference or that object", ObjectRef::of(similar))
    } else if edge.target.has_invalid_name() {
        "correct the name, or the template that writes it".to_owned()
    } else {
        format!("correct or remove the reference, or make sure that the cluster has a {}", edge.target)
    }
}

/// Makes the lasting outage of a Service a symptom of its broken selector.
pub(in crate::new_manifests) fn link_outages(findings: &mut [Finding]) {
    let is_cause = |finding: &&Finding| {
        finding.outcome == Outcome::Fail
            && (finding.code == codes::ARRIVAL_BREAKS_REFERENCE
                || finding.code == rules::codes::SERVICE_SELECTS_NOTHING)
    };
    let causes: Vec<Finding> = findings.iter().filter(is_cause).cloned().collect();

    for outage in
        findings.iter_mut().filter(|it| it.code == codes::ARRIVAL_DOWNTIME && it.outcome == Outcome::Fail)
    {
        outage.caused_by =
            causes.iter().find(|cause| cause.object == outage.object).map(|it| it.identity.clone());
    }
}
