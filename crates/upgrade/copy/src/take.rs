//! Takes a copy of a live cluster: all its objects, and the configuration of its kubelets.

use futures_util::{StreamExt, stream};
use kubeclient::{Client, ClientConfig, RequestError, escape};
use object::{ObjectExt, json};
use source::{Loaded, Options, Record, SourceError, UnreadList};
use std::collections::BTreeMap;

/// The maximum number of concurrent kubelet requests.
const CONCURRENCY: usize = 6;
/// The subresource that RBAC must allow for reading a kubelet's configuration.
const PROXY: &str = "nodes/proxy";

/// Reads the objects of a cluster in their stored form, and its kubelets' configurations if RBAC allows it.
///
/// Lists that could not be read are noted in the view and the record, and are not an error.
pub async fn take(config: &ClientConfig, options: &Options<'_>) -> Result<Loaded, SourceError> {
    let client = Client::open(config).await?;
    let mut loaded =
        source::read_cluster(&client, &Options { stored_form: true, deprecated_apis: true, ..*options })
            .await?;
    let nodes: Vec<String> = loaded.view.list("nodes").map(|node| node.name().to_owned()).collect();
    let settings = settings(&client, &nodes).await;
    if let Some(record) = &mut loaded.record {
        complete_record(record, &loaded.view, settings);
    }
    Ok(loaded)
}

/// Each distinct kubelet configuration with the nodes that have it, or the 403 error.
type Settings = Result<BTreeMap<String, Vec<String>>, RequestError>;

async fn settings(client: &Client, nodes: &[String]) -> Settings {
    let ask = async |node: &String| {
        let path = format!("/api/v1/nodes/{}/proxy/configz", escape(node));
        let answer = client.get(&path).await;
        answer.map(|answer| (node.clone(), json::to_string(&answer["kubeletconfig"])))
    };
    // If the first request is forbidden, all are.
    let Some((first, others)) = nodes.split_first() else { return Ok(BTreeMap::new()) };
    let first = ask(first).await;
    if let Err(error) = &first
        && error.code() == Some(403)
    {
        return Err(error.clone());
    }
    let others: Vec<_> = stream::iter(others).map(ask).buffered(CONCURRENCY).collect().await;
    let mut settings: BTreeMap<String, Vec<String>> = BTreeMap::new();
    // Unreachable nodes are skipped. Their status already shows the problem.
    for (node, config) in [first].into_iter().chain(others).flatten() {
        settings.entry(config).or_default().push(node);
    }
    Ok(settings)
}

fn complete_record(record: &mut Record, view: &view::View, settings: Settings) {
    record.unread =
        view.unread().iter().filter(|unread| !unread.is_not_given).map(UnreadList::from).collect();
    match settings {
        Ok(settings) => record.kubelets = settings,
        Err(error) => {
            let reason = error.to_string();
            tracing::debug!(reason, "kubelet configurations could not be read");
            record.unread.push(UnreadList { resource: PROXY.to_owned(), reason, ..UnreadList::default() });
        }
    }
}

/// Returns the metadata of a copy. For plain manifests, it is derived from the view.
pub fn record_of(loaded: &Loaded) -> Record {
    let not_covered = || Record {
        format: source::RECORD_FORMAT,
        taken: loaded.view.now().rfc3339(),
        kubernetes_version: loaded.view.kubernetes_version().unwrap_or_default().to_owned(),
        secrets: true,
        unread: loaded.view.unread().iter().map(UnreadList::from).collect(),
        ..Record::default()
    };

    let mut record = loaded.record.clone().unwrap_or_else(not_covered);
    record.namespace = loaded.view.namespace().map(str::to_owned);
    record
}
