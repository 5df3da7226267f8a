//! Events about an object, which are often the only record of a cause.

use object::{ObjectExt, Time, Value};
use report::{Evidence, ObjectRef};

use crate::context::CheckContext;

/// Generic messages. Another Event of the same object has the cause.
const EMPTY_WORDS: [&str; 6] = [
    "timed out waiting for the condition",
    "context deadline exceeded",
    "Back-off",
    "Error: ErrImagePull",
    "Error: ImagePullBackOff",
    "Error syncing pod",
];

/// Returns the most informative Event about an object; of equals, the newest.
pub(crate) fn telling<'a>(
    context: &CheckContext<'a>,
    object: &Value,
    is_meant: impl Fn(&Value) -> bool,
) -> Option<&'a Value> {
    let facts = context.indexes();
    // Files may lack uids.
    let is_about = |event: &&Value| {
        let uid = about_whom(event)["uid"].str();
        uid == object.uid() || uid.is_empty() || object.uid().is_empty()
    };
    let about = facts.events_naming(object).iter().copied().filter(is_about);
    about.filter(|event| is_meant(event)).max_by_key(|event| (names_a_cause(said(event)), happened(event)))
}

pub(crate) fn is_warning(event: &Value) -> bool {
    event["type"] == "Warning"
}

/// Container runtimes write this before the cause.
const CAUSE: &str = "desc = ";

pub(crate) fn names_a_cause(text: &str) -> bool {
    let is_empty = |words: &str| text.ends_with(words) || text.starts_with(words) && !text.contains(CAUSE);
    !text.is_empty() && !EMPTY_WORDS.iter().any(|words| is_empty(words))
}

/// Returns the object reference of an Event.
pub(crate) fn about_whom(event: &Value) -> &Value {
    if event["regarding"].is_null() { &event["involvedObject"] } else { &event["regarding"] }
}

/// Returns the message of an Event of either API.
pub(crate) fn said(event: &Value) -> &str {
    let text = if event["message"].str().is_empty() { &event["note"] } else { &event["message"] };
    text.str().trim()
}

pub(crate) fn evidence(event: &Value) -> Evidence {
    let pointer = if event["message"].str().is_empty() { "/note" } else { "/message" };
    Evidence::new(pointer, said(event)).on(ObjectRef::of(event))
}

fn happened(event: &Value) -> Option<Time> {
    let series = &event["series"]["lastObservedTime"];
    let times = [series, &event["lastTimestamp"], &event["deprecatedLastTimestamp"], &event["eventTime"]];
    times.into_iter().find_map(Value::as_time).or_else(|| event["metadata"]["creationTimestamp"].as_time())
}
