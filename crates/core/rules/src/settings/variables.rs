//! Environment variables that a container defines twice. The API server accepts them, and the last one wins.

use std::collections::BTreeMap;

use object::{ObjectExt, Value};
use report::Evidence;

use crate::codes;
use crate::context::CheckContext;
use crate::format::cause;
use crate::workload::{DesiredState, Template};

pub(super) fn of_template(context: &mut CheckContext<'_>, template: &Template<'_>) {
    if template.wants != DesiredState::Ended {
        judge(context, template.workload, template.spec, template.pointer());
    }
}

pub(super) fn of_pod(context: &mut CheckContext<'_>, pod: &Value) {
    if !pod.is_finished() {
        judge(context, pod, &pod["spec"], "");
    }
}

fn judge(context: &mut CheckContext<'_>, object: &Value, spec: &Value, pointer: &str) {
    for list in ["initContainers", "containers"] {
        for (index, container) in spec[list].items().iter().enumerate() {
            let container_name = container["name"].str();

            for (name, (at, earlier, last)) in hidden(container["env"].items()) {
                let [earlier, last] = [earlier, last].map(shown);
                let title = format!(
                    "container {container_name:?} defines the environment variable {name} twice: {last} hides the \
                     earlier {earlier}"
                );

                let finding = context
                    .finding(codes::VARIABLE_DEFINED_TWICE, object, title)
                    .about([object.kind(), object.namespace(), object.name(), container_name, name])
                    .evidence(Evidence::new(format!("{pointer}/spec/{list}/{index}/env/{at}/name"), name));
                context.report(finding);
            }
        }
    }
}

/// Returns, by name, the index of each definition that hides another value, the hidden definition, and its own.
fn hidden(variables: &[Value]) -> BTreeMap<&str, (usize, &Value, &Value)> {
    let mut latest = BTreeMap::new();
    let mut hidden = BTreeMap::new();

    for (at, variable) in variables.iter().enumerate() {
        let name = variable["name"].str();
        let Some(earlier) = latest.insert(name, variable) else { continue };

        // `$(NAME)` extends the earlier value, and an optional reference falls back to it.
        let extends = variable["value"].str().contains(&format!("$({name})"));
        let falls_back = variable["valueFrom"].entries().any(|(_, source)| source["optional"].bool());
        if earlier != variable && !extends && !falls_back {
            hidden.insert(name, (at, earlier, variable));
        }
    }
    hidden
}

fn shown(variable: &Value) -> String {
    match variable["valueFrom"].entries().next() {
        Some((source, _)) => source.as_str().to_owned(),
        None => redact::format_field(variable, &[], variable, |shown| {
            format!("{:?}", cause(shown["value"].str()))
        }),
    }
}
