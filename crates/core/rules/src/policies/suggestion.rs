//! The rule of a NetworkPolicy that would allow a connection.

use object::{Value, yaml};

use super::labels::{NAMESPACE_NAME, is_added};
use super::network_policy::Connection;

/// The usual labels that say which workload a pod belongs to, with or without the prefix `app.kubernetes.io/`.
const IDENTIFYING: [&str; 7] = ["app", "k8s-app", "name", "instance", "component", "tier", "role"];
/// Parts of the keys of labels that change with each release.
const CHANGING: [&str; 7] = ["version", "revision", "chart", "hash", "checksum", "commit", "build"];

/// Returns the rule as one line of YAML.
pub(super) fn rule(connection: &Connection<'_>) -> String {
    let peer = connection.peer;
    let mut selectors = format!("podSelector: {}", pod_selector(peer.labels));
    if peer.namespace != connection.subject.namespace {
        let name = scalar(peer.namespace);
        selectors = format!("namespaceSelector: {{matchLabels: {{{NAMESPACE_NAME}: {name}}}}}, {selectors}");
    }

    let peers = connection.direction.peers_field();
    let port = format!("protocol: {}, port: {}", connection.protocol, connection.port);

    format!("{{{peers}: [{{{selectors}}}], ports: [{{{port}}}]}}")
}

/// Selects a pod by labels that the pods of the next rollout will also have.
fn pod_selector(labels: &Value) -> String {
    let is_stable = |key: &str| !is_added(key) && !CHANGING.iter().any(|part| key.contains(part));
    let is_identifying = |key: &str| IDENTIFYING.contains(&key.trim_start_matches("app.kubernetes.io/"));

    let mut labels: Vec<_> = labels.entries().map(|(key, value)| (key.as_str(), value.str())).collect();
    labels.retain(|(key, _)| is_stable(key));
    if labels.iter().any(|(key, _)| is_identifying(key)) {
        labels.retain(|(key, _)| is_identifying(key));
    }

    let terms: Vec<_> =
        labels.iter().map(|(key, value)| format!("{}: {}", scalar(key), scalar(value))).collect();
    if terms.is_empty() { "{}".to_owned() } else { format!("{{matchLabels: {{{}}}}}", terms.join(", ")) }
}

/// Quotes a text that YAML would read as a number or a boolean.
fn scalar(text: &str) -> String {
    yaml::to_string(&text.into()).trim_end().to_owned()
}
