//! Recognizes two reports about one cluster.

use report::Source;

/// How the UID of `kube-system` ends in every simulated cluster. Those of version 0.1.0 share the whole UID.
const SIMULATED_UID: &str = "-0000-4000-8000-000000000000";

/// Returns the kubeconfig context, unless the report is from a pod or about files.
pub(super) fn context(source: &Source) -> Option<&str> {
    live(source).map(|(context, _)| context).filter(|context| *context != "in-cluster")
}

/// Returns the context and the server of a live cluster.
fn live(source: &Source) -> Option<(&str, &str)> {
    let (context, rest) = source.name.rsplit_once(" (").filter(|_| source.kind == "context")?;
    Some((context, rest.split_once(')')?.0))
}

/// Returns a text that two sources share only if they are the same cluster.
pub(super) fn key(source: &Source) -> Option<String> {
    match (&source.cluster_id, live(source)) {
        (Some(id), Some((_, server))) if id.contains(SIMULATED_UID) => Some(format!("{id} {server}")),
        (Some(id), _) => Some(id.clone()),
        // Pods of different clusters reach their API servers at the same address.
        (None, Some(_)) => context(source).map(|_| source.name.clone()),
        (None, None) => Some(format!("{} {}", source.name, source.objects?)),
    }
}
