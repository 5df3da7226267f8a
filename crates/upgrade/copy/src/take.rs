//! Taking a copy: every list of a live cluster, and what its kubelets are set to.

use futures_util::{StreamExt, stream};
use http::Method;
use object::json;
use source::{Access, Connection, Loaded, Options, Record, SourceError, UnreadList, escape};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// How many kubelets are asked at the same time.
const ASKED_AT_ONCE: usize = 6;
/// What the right to ask a kubelet is for.
const PROXY: &str = "nodes/proxy";

/// Reads the objects of a cluster as they are stored, and the settings of its kubelets where the right is there.
///
/// # Errors
/// When the cluster cannot be reached. What could not be read is in the view and in the record.
pub fn take(access: &Access, options: &Options<'_>) -> Result<Loaded, SourceError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime =
        runtime.map_err(|reason| SourceError::Unreadable { path: PathBuf::from("network"), reason })?;
    runtime.block_on(async {
        let connection = Connection::open(access).await?;
        let mut loaded = connection.read(&Options { stored_form: true, ..*options }).await?;
        let nodes: Vec<String> =
            loaded.view.list("nodes").map(|node| node["metadata"]["name"].str().to_owned()).collect();
        let asked = settings(&connection, &nodes).await;
        if let Some(record) = &mut loaded.record {
            keep(record, &loaded.view, asked);
        }
        Ok(loaded)
    })
}

/// The settings of kubelets, each with the nodes that have it, and why others did not tell theirs.
type Settings = Result<BTreeMap<String, Vec<String>>, String>;

async fn settings(connection: &Connection, nodes: &[String]) -> Settings {
    let ask = async |node: &String| {
        let path = format!("/api/v1/nodes/{}/proxy/configz", escape(node));
        let answer = connection.send(Method::GET, &path, None).await;
        answer.map(|answer| (node.clone(), json::to_string(&answer["kubeletconfig"])))
    };
    // Who may not ask one may ask none.
    let Some((first, others)) = nodes.split_first() else { return Ok(BTreeMap::new()) };
    let first = ask(first).await;
    if let Err(refusal) = &first
        && refusal.code == 403
    {
        return Err(refusal.reason.clone());
    }
    let others: Vec<_> = stream::iter(others).map(ask).buffered(ASKED_AT_ONCE).collect().await;
    let mut settings: BTreeMap<String, Vec<String>> = BTreeMap::new();
    // A node that is silent tells nothing, which its status says already.
    for (node, config) in [first].into_iter().chain(others).flatten() {
        settings.entry(config).or_default().push(node);
    }
    Ok(settings)
}

fn keep(record: &mut Record, view: &view::View, settings: Settings) {
    record.unread =
        view.unread().iter().filter(|unread| !unread.is_not_given).map(UnreadList::from).collect();
    match settings {
        Ok(settings) => record.kubelets = settings,
        Err(reason) => {
            record.unread.push(UnreadList { resource: PROXY.to_owned(), reason, ..UnreadList::default() });
        }
    }
}
