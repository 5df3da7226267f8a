//! Streaming lists (KEP-3157). They return objects as they are stored, whereas the API server fills in some fields of a
//! plain list. A copy needs the stored form, because a missing field can crash a controller (kubernetes#138735).

use kubeclient::{Client, RESPONSE_BYTES_MAX};
use object::{ObjectExt, Value, json};
use std::collections::BTreeMap;
use tokio::time::timeout;

const QUERY: &str = "watch=true&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan&resourceVersion=";
/// The annotation of the bookmark that follows the initial events.
const INITIAL_EVENTS_END: &str = "k8s.io/initial-events-end";

/// The stream failed, stalled or was malformed. Callers fall back to a plain list, which reports any lasting error.
#[derive(Debug)]
pub(super) struct Incomplete;

/// Returns the objects and the resourceVersion of a collection, or `None` if the server rejects streaming lists. A server
/// that ignores the query never sends the final bookmark, and so causes [`Incomplete`].
pub(super) async fn read(
    client: &Client,
    path: &str,
    kind: &str,
) -> Result<Option<(Vec<Value>, String)>, Incomplete> {
    let separator = if path.contains('?') { '&' } else { '?' };
    let Some(mut body) =
        client.try_stream(&format!("{path}{separator}{QUERY}")).await.map_err(|_| Incomplete)?
    else {
        return Ok(None);
    };
    let mut listed = Collection::default();
    let mut rest = Vec::new();
    let mut read = 0;
    while let Ok(Some(data)) = timeout(client.request_timeout(), body.next()).await {
        read += data.len();
        if read > RESPONSE_BYTES_MAX {
            break;
        }
        rest.extend_from_slice(&data);
        let whole = rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        for line in rest[..whole].split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            let event = json::parse(line).map_err(|_| Incomplete)?;
            if event["type"] != "BOOKMARK" && event["object"].kind() != kind {
                return Err(Incomplete);
            }
            if let Some(revision) = listed.apply(&event)? {
                return Ok(Some((listed.0.into_values().collect(), revision)));
            }
        }
        rest.drain(..whole);
    }
    Err(Incomplete)
}

/// The objects so far, by namespace and name.
#[derive(Default)]
struct Collection(BTreeMap<(String, String), Value>);

impl Collection {
    /// Applies an event. Returns the resourceVersion at the final bookmark, before which objects may also change.
    fn apply(&mut self, event: &Value) -> Result<Option<String>, Incomplete> {
        let object = &event["object"];
        let key = || (object.namespace().to_owned(), object.name().to_owned());
        match event["type"].str() {
            "ADDED" | "MODIFIED" => drop(self.0.insert(key(), object.clone())),
            "DELETED" => drop(self.0.remove(&key())),
            "BOOKMARK" if object["metadata"]["annotations"][INITIAL_EVENTS_END] == "true" => {
                return Ok(Some(object["metadata"]["resourceVersion"].str().to_owned()));
            }
            "BOOKMARK" => {}
            _ => return Err(Incomplete),
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn changes_during_a_streaming_list_are_applied() {
        let event = |kind: &str, name: &str, data: i64| value!({"type": kind, "object": {"metadata": {"name": name}, "data": data}});
        let mut listed = Collection::default();
        for event in [
            event("ADDED", "a", 1),
            event("ADDED", "b", 1),
            event("MODIFIED", "a", 2),
            event("DELETED", "b", 1),
        ] {
            assert_eq!(listed.apply(&event).ok(), Some(None));
        }
        let end = value!({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "7", "annotations": {INITIAL_EVENTS_END: "true"}}}});
        assert_eq!(listed.apply(&end).ok(), Some(Some("7".to_owned())));
        assert_eq!(listed.0.into_values().map(|object| object["data"].int()).collect::<Vec<_>>(), [2]);
        assert!(
            Collection::default()
                .apply(&value!({"type": "ERROR", "object": {"message": "too old"}}))
                .is_err()
        );
    }
}
