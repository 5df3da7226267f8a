//! What events say of an object: often the only place where the cause stands.

use object::{ObjectExt, Time, Value};
use report::{Evidence, ObjectRef};

use crate::look::Look;

/// Texts that only say that something else went wrong: another event of the same object tells what.
const EMPTY_WORDS: [&str; 6] = [
    "timed out waiting for the condition",
    "context deadline exceeded",
    "Back-off",
    "Error: ErrImagePull",
    "Error: ImagePullBackOff",
    "Error syncing pod",
];

/// Gives the event about an object that tells most, of several the newest.
pub(crate) fn telling<'a>(
    look: &Look<'a>,
    object: &Value,
    is_meant: impl Fn(&Value) -> bool,
) -> Option<&'a Value> {
    let facts = look.facts();
    // Files may lack uids.
    let is_about = |event: &&Value| {
        let uid = about_whom(event)["uid"].str();
        uid == object.uid() || uid.is_empty() || object.uid().is_empty()
    };
    let about = facts.events_naming(object).iter().copied().filter(is_about);
    about.filter(|event| is_meant(event)).max_by_key(|event| (names_a_cause(said(event)), happened(event)))
}

/// Tells whether an event is a warning, of whatever reason.
pub(crate) fn is_warning(event: &Value) -> bool {
    event["type"] == "Warning"
}

/// What runtimes write before the cause.
const CAUSE: &str = "desc = ";

/// Tells whether a text names a cause.
pub(crate) fn names_a_cause(text: &str) -> bool {
    let is_empty = |words: &str| text.ends_with(words) || text.starts_with(words) && !text.contains(CAUSE);
    !text.is_empty() && !EMPTY_WORDS.iter().any(|words| is_empty(words))
}

/// Gives the reference to the object that an event is about.
pub(crate) fn about_whom(event: &Value) -> &Value {
    if event["regarding"].is_null() { &event["involvedObject"] } else { &event["regarding"] }
}

/// Gives what an event says, in either of the forms in which a cluster serves it.
pub(crate) fn said(event: &Value) -> &str {
    let text = if event["message"].str().is_empty() { &event["note"] } else { &event["message"] };
    text.str().trim()
}

/// Gives an event as evidence.
pub(crate) fn evidence(event: &Value) -> Evidence {
    let pointer = if event["message"].str().is_empty() { "/note" } else { "/message" };
    Evidence::new(pointer, said(event)).on(ObjectRef::of(event))
}

fn happened(event: &Value) -> Option<Time> {
    let series = &event["series"]["lastObservedTime"];
    let times = [series, &event["lastTimestamp"], &event["deprecatedLastTimestamp"], &event["eventTime"]];
    times.into_iter().find_map(Value::as_time).or_else(|| event["metadata"]["creationTimestamp"].as_time())
}
