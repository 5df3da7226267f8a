//! Names in a scenario that must stand for something. A run would tell of them late, and in other words.

use super::model::Topology;
use document::{Node, Read};
use object::{ObjectExt, Value};
use steps::{Action, Step, Surroundings};

/// Refuses expressions about a kind that there is not.
pub(super) fn check_kinds(root: &Node<'_>, around: &Surroundings<'_>) -> Read<()> {
    let kinds: Vec<&str> =
        around.schema.resources().iter().chain(around.customs).map(|it| &*it.kind).collect();
    for (section, field) in [("properties", "parameters"), ("figures", "value")] {
        for (index, item) in root.value[section].items().iter().enumerate() {
            let kind = item[field]["kind"].str();
            if !item[field]["expression"].is_null() && !kinds.contains(&kind) {
                let hint = match document::nearest(kind, &kinds) {
                    Some(meant) => format!("did you mean {meant:?}?"),
                    None => "a custom one needs its definition, under crds or objects".to_owned(),
                };
                let pointer = format!("/{section}/{index}/{field}/kind");
                return Err(root.document.error(&pointer, format!("there is no kind {kind:?}; {hint}")));
            }
        }
    }
    Ok(())
}

/// Refuses programs whose service account nobody makes: a Deployment would get no pod.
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
                "{process} runs as {namespace}/{name}, and there is no such ServiceAccount; add it and its roles under objects"
            );
            return Err(root.document.error("/topology/components", message));
        }
    }
    Ok(())
}
