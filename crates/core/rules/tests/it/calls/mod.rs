//! The call graph: which addresses are found, how each call is judged, and what an outage affects.

mod addresses;
mod impact;
mod judgement;

use object::Value;

use crate::objects::{object, with};

/// Returns a Deployment whose only container has the given fields.
fn deployment(name: &str, container: &str) -> Value {
    let template = format!(
        "{{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: app, {container}}}]}}}}"
    );
    object("apps/v1", "Deployment", name, &[("spec.template", &template)])
}

/// Returns a Deployment with one variable.
fn caller(name: &str, address: &str) -> Value {
    deployment(name, &format!("env: [{{name: SERVER_URL, value: '{address}'}}]"))
}

fn service(name: &str, port: u16) -> Value {
    object(
        "v1",
        "Service",
        name,
        &[("spec", &format!("{{selector: {{app: {name}}}, ports: [{{port: {port}}}]}}"))],
    )
}

fn in_namespace(object: &Value, namespace: &str) -> Value {
    with(object, &[("metadata.namespace", namespace)])
}
