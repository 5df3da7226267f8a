//! Events about an object, which are often the only record of a cause.

use object::{ObjectExt, Time, Value};
use report::{Evidence, ObjectRef};

use crate::age::created_at;
use crate::context::CheckContext;
use crate::indexes::involved_object;

/// Generic messages. Another Event of the same object has the cause.
const GENERIC_MESSAGES: [&str; 6] = [
    "timed out waiting for the condition",
    "context deadline exceeded",
    "Back-off",
    "Error: ErrImagePull",
    "Error: ImagePullBackOff",
    "Error syncing pod",
];

/// Returns the most informative Event about an object; of equals, the newest.
pub(crate) fn most_informative<'a>(
    context: &CheckContext<'a>,
    object: &Value,
    filter: impl Fn(&Value) -> bool,
) -> Option<&'a Value> {
    let indexes = context.indexes();
    // Files may lack uids.
    let is_about = |event: &&Value| {
        let uid = involved_object(event)["uid"].str();
        uid == object.uid() || uid.is_empty() || object.uid().is_empty()
    };
    let about = indexes.events_naming(object).iter().copied().filter(is_about);
    about.filter(|event| filter(event)).max_by_key(|event| (names_a_cause(message(event)), happened(event)))
}

pub(crate) fn is_warning(event: &Value) -> bool {
    event["type"] == "Warning"
}

/// Container runtimes write this before the cause.
const CAUSE: &str = "desc = ";

pub(crate) fn names_a_cause(text: &str) -> bool {
    let is_generic = |words: &str| text.ends_with(words) || text.starts_with(words) && !text.contains(CAUSE);
    !text.is_empty() && !GENERIC_MESSAGES.iter().any(|words| is_generic(words))
}

/// Returns the message of an Event of either API.
pub(crate) fn message(event: &Value) -> &str {
    let text = if event["message"].str().is_empty() { &event["note"] } else { &event["message"] };
    text.str().trim()
}

pub(crate) fn evidence(event: &Value) -> Evidence {
    let pointer = if event["message"].str().is_empty() { "/note" } else { "/message" };
    Evidence::new(pointer, message(event)).on(ObjectRef::of(event))
}

/// Returns when an Event last occurred.
pub(crate) fn happened(event: &Value) -> Option<Time> {
    let series = &event["series"]["lastObservedTime"];
    let times = [series, &event["lastTimestamp"], &event["deprecatedLastTimestamp"], &event["eventTime"]];
    times.into_iter().find_map(Value::as_time).or_else(|| created_at(event))
}
