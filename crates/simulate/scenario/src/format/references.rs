//! Checks references within a scenario, so that a wrong name is reported before the run and with a clear
//! message.

use super::figure::CAPACITY_FIGURES;
use super::{FigureKind, FigureSpec, PropertySpec, RunRule, Topology};
use document::{Node, Read};
use object::{ObjectExt, Value};
use rules::property::Formula;
use steps::{Action, Step, StepContext};

/// Rejects expressions, events and masks that name an unknown kind.
pub(super) fn check_kinds(root: &Node<'_>, context: &StepContext<'_>) -> Read<()> {
    let kinds: Vec<&str> =
        context.schema.resources().iter().chain(context.custom_resources).map(|it| &*it.kind).collect();
    let mut pointers = Vec::new();
    for (section, field) in [
        ("properties", "parameters"),
        ("figures", "value"),
        ("faults", "when"),
        ("faults", "until"),
        ("faults", "changeField"),
        ("faults", "addFinalizer"),
    ] {
        for (index, item) in root.value[section].items().iter().enumerate() {
            let is_named = section == "faults" || !item[field]["expression"].is_null();
            pointers.extend(is_named.then(|| format!("/{section}/{index}/{field}/kind")));
            let masks = 0..item[field]["masks"].items().len();
            pointers.extend(masks.map(|mask| format!("/{section}/{index}/{field}/masks/{mask}/kind")));
        }
    }
    for pointer in pointers {
        let Some(kind) = root.value.pointer(&pointer).map(Value::str).filter(|kind| !kinds.contains(kind))
        else {
            continue;
        };
        let hint = match document::nearest(kind, &kinds) {
            Some(meant) => format!("did you mean {meant:?}?"),
            None => "for a custom resource, add its CRD under crds or objects".to_owned(),
        };
        return Err(root.document.error(&pointer, format!("unknown kind {kind:?}; {hint}")));
    }
    Ok(())
}

/// Rejects properties and figures that would have nothing to measure.
pub(super) fn check_measures(
    root: &Node<'_>,
    topology: &Topology,
    properties: &[PropertySpec],
    figures: &[FigureSpec],
) -> Read<()> {
    const NO_COSTS: &str =
        "queues are simulated only with processing costs; add `costs: {}` under `topology`";
    let names: Vec<&str> = figures.iter().map(|figure| &*figure.name).collect();
    for (index, property) in properties.iter().enumerate() {
        let message = match &property.of_run {
            Some(RunRule::LeavesOverload) if topology.costs.is_none() => NO_COSTS.to_owned(),
            Some(RunRule::MeetsLatencySlos) if topology.capacity.is_none() => {
                "this rule needs the capacity model; add `costs: {apiserver: {}}` under `topology`".to_owned()
            }
            Some(RunRule::FigureAtMost(name, _)) if !names.contains(&&**name) => {
                document::unknown("figure", name, &names)
            }
            _ => continue,
        };
        return Err(root.document.error(&format!("/properties/{index}"), message));
    }
    let needs_capacity =
        |figure: &FigureSpec| CAPACITY_FIGURES.iter().any(|(_, it)| figure.of == FigureKind::Load(*it));
    if let Some(index) = figures.iter().position(needs_capacity).filter(|_| topology.capacity.is_none()) {
        let message =
            "this measurement needs the capacity model; add `costs: {apiserver: {}}` under `topology`";
        return Err(root.document.error(&format!("/figures/{index}"), message));
    }
    match figures
        .iter()
        .position(|figure| matches!(figure.of, FigureKind::Load(_)) && topology.costs.is_none())
    {
        Some(index) => Err(root.document.error(&format!("/figures/{index}"), NO_COSTS)),
        None => Ok(()),
    }
}

/// Rejects an expression that misreads a field. An absent field counts as false, so its result would never change.
pub(super) fn check_expressions(
    root: &Node<'_>,
    topology: &Topology,
    properties: &[PropertySpec],
    figures: &[FigureSpec],
    crds: &[Value],
    context: &StepContext<'_>,
) -> Read<()> {
    let may_have_others =
        topology.components.values().any(|program| !program.contains(controlplane::KUBERNETES));
    let kinds = rules::ScenarioKinds { schema: context.schema, crds, may_have_others };
    let check = |kind: &str, expression: &str, pointer: &str| -> Read<()> {
        let Ok(formula) = Formula::new(expression) else { return Ok(()) };
        formula.check_fields(kind, &kinds).map_err(|error| root.document.error(pointer, error.to_string()))
    };

    for (index, property) in properties.iter().enumerate() {
        if property.rule == "holds" {
            let pointer = format!("/properties/{index}/parameters/expression");
            check(property.parameters["kind"].str(), property.parameters["expression"].str(), &pointer)?;
        }
    }

    for (index, figure) in figures.iter().enumerate() {
        if let FigureKind::Value(of, expression) = &figure.of {
            check(&of.kind, expression, &format!("/figures/{index}/value/expression"))?;
        }
    }
    Ok(())
}

/// Rejects programs whose ServiceAccount is never created, because their Deployment would get no pod.
pub(super) fn check_accounts(
    root: &Node<'_>,
    topology: &Topology,
    objects: &[Value],
    steps: &[Step],
) -> Read<()> {
    let created = steps.iter().flat_map(|step| match &step.action {
        Action::Create(objects) | Action::Apply(objects) => objects.as_slice(),
        _ => &[],
    });
    let all = objects.iter().chain(created.map(|(_, object)| object));
    let accounts: Vec<String> =
        all.filter(|it| it.kind() == "ServiceAccount").map(ObjectExt::full_name).collect();
    for (process, place) in &topology.places {
        let Some((namespace, name)) = &place.account else { continue };
        if name != "default" && !accounts.contains(&format!("{namespace}/{name}")) {
            let message = format!(
                "ServiceAccount {namespace}/{name} of {process} not found; add it and its RBAC roles under `objects`"
            );
            return Err(root.document.error("/topology/components", message));
        }
    }
    Ok(())
}
