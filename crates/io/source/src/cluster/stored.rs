//! A list as a stream of its objects, as they are stored (KEP-3157). A plain list has fields that the API server fills in.

use super::server::{BYTES_PER_ANSWER_MAX, Refusal, Server};
use http_body_util::BodyExt;
use object::{ObjectExt, Value, json};
use std::collections::BTreeMap;
use tokio::time::timeout;

/// What asks for it.
const ASKED: &str = "watch=true&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan&resourceVersion=";
/// The annotation of the bookmark that comes when all that there was has been sent.
const ALL_SENT: &str = "k8s.io/initial-events-end";

/// Reads the list of a path; gives the objects and its revision, or nothing where the server does not stream it.
///
/// # Errors
/// When the stream breaks off, or nothing comes any more, as from a server that never heard of this.
pub(super) async fn stream(server: &Server, path: &str) -> Result<Option<(Vec<Value>, String)>, Refusal> {
    let separator = if path.contains('?') { '&' } else { '?' };
    let Some((_sender, answer)) = server.open(&format!("{path}{separator}{ASKED}")).await? else {
        return Ok(None);
    };
    let (mut body, mut listed, mut rest, mut read) = (answer.into_body(), Listed::default(), Vec::new(), 0);
    while let Some(frame) = timeout(server.request_timeout, body.frame()).await.map_err(|_| server.late())? {
        let frame = frame.map_err(|error| Refusal::silence(error.to_string()))?;
        let Ok(data) = frame.into_data() else { continue };
        read += data.len();
        if read > BYTES_PER_ANSWER_MAX {
            return Err(Refusal::silence(format!("the stream is longer than {BYTES_PER_ANSWER_MAX} bytes")));
        }
        rest.extend_from_slice(&data);
        let whole = rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        for line in rest[..whole].split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            let event = json::parse(line).map_err(|error| Refusal::silence(error.to_string()))?;
            if let Some(revision) = listed.take(&event)? {
                return Ok(Some((listed.0.into_values().collect(), revision)));
            }
        }
        rest.drain(..whole);
    }
    Err(Refusal::silence("the stream broke off"))
}

/// The objects so far, by namespace and name.
#[derive(Default)]
struct Listed(BTreeMap<(String, String), Value>);

impl Listed {
    /// Takes in an event; gives the revision when all have come. What changes meanwhile comes along, too.
    fn take(&mut self, event: &Value) -> Result<Option<String>, Refusal> {
        let object = &event["object"];
        let key = || (object.namespace().to_owned(), object.name().to_owned());
        match event["type"].str() {
            "ADDED" | "MODIFIED" => drop(self.0.insert(key(), object.clone())),
            "DELETED" => drop(self.0.remove(&key())),
            "BOOKMARK" if object["metadata"]["annotations"][ALL_SENT] == "true" => {
                return Ok(Some(object["metadata"]["resourceVersion"].str().to_owned()));
            }
            "BOOKMARK" => {}
            _ => return Err(Refusal::silence(object["message"].str())),
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn what_changes_while_a_list_comes_is_as_it_is_in_the_end() {
        let event = |kind: &str, name: &str, data: i64| value!({"type": kind, "object": {"metadata": {"name": name}, "data": data}});
        let mut listed = Listed::default();
        for event in [
            event("ADDED", "a", 1),
            event("ADDED", "b", 1),
            event("MODIFIED", "a", 2),
            event("DELETED", "b", 1),
        ] {
            assert_eq!(listed.take(&event).ok(), Some(None));
        }
        let end = value!({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "7", "annotations": {ALL_SENT: "true"}}}});
        assert_eq!(listed.take(&end).ok(), Some(Some("7".to_owned())));
        assert_eq!(listed.0.into_values().map(|object| object["data"].int()).collect::<Vec<_>>(), [2]);
        assert!(
            Listed::default().take(&value!({"type": "ERROR", "object": {"message": "too old"}})).is_err()
        );
    }
}
