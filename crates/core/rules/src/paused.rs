//! The conventions by which users pause, suspend or stop a custom resource.

use object::{ObjectExt, Value};

use crate::words::{STOPPED, Tone, ends_with, has_word, is_about_whole, is_in, tone, words};

/// Fields of the spec that stop an object, with the value that does so.
const SWITCHES: &[(&[&str], bool)] = &[
    (&["disabled", "hibernate", "hibernated", "pause", "paused", "shutdown", "stop", "stopped"], true),
    (&["suspend", "suspended"], true),
    (&["active", "enabled", "running"], false),
];

/// Fields of the spec that name the desired state.
const DESIRED_STATES: &[&str] =
    &["desiredPhase", "desiredState", "managementState", "powerState", "runStrategy", "state"];
/// Desired states that mean the same as [`STOPPED`]. In a status, they may be an error.
const UNWANTED: &[&str] = &["inactive", "off", "removed", "unmanaged"];

/// Fields of the spec with the desired number of pods.
const SIZES: &[&str] = &["instances", "replicaCount", "replicas"];

/// Words in the name of an annotation that pauses an object.
const PAUSES: &[&str] =
    &["hibernate", "hibernated", "hibernation", "pause", "paused", "stop", "stopped", "suspend", "suspended"];
const RECONCILIATION: &[&str] = &["reconcile", "reconciliation"];
const OFF: &[&str] = &["disabled", "false", "no", "off"];

/// Returns whether an object is paused, suspended, stopped, hibernated or scaled to zero.
pub(crate) fn is_paused(object: &Value) -> bool {
    let spec = &object["spec"];
    let status = &object["status"];
    let is_switched = |(key, value): (&object::Key, &Value)| {
        value.as_bool().is_some_and(|flag| {
            SWITCHES.iter().any(|(keys, stops)| flag == *stops && is_in(key.as_str(), keys))
        })
    };
    let is_stopped = |text: &Value| ends_with(text.str(), STOPPED) && tone(text.str()) == Tone::Neutral;
    let is_stopped_condition = |condition: &Value| {
        // `BackupSuspended` and `AutoscalingDisabled` are about a part of the object.
        let name = condition["type"].str().rsplit('/').next().unwrap_or_default();
        condition["status"] == "True"
            && (is_about_whole(name, STOPPED, object.kind())
                || has_word(name, RECONCILIATION) && ends_with(name, STOPPED))
            && tone(condition["reason"].str()) != Tone::Failed
    };
    let wants_stop = |part: &Value| {
        DESIRED_STATES.iter().any(|field| is_stopped(&part[*field]) || is_in(part[*field].str(), UNWANTED))
    };
    let mut marks = ["annotations", "labels"].into_iter().flat_map(|part| object["metadata"][part].entries());

    spec.entries().any(is_switched)
        || spec["runPolicy"]["suspend"].bool()
        || [spec, &spec["job"], &spec["lifecycle"]].into_iter().any(wants_stop)
        || SIZES.iter().any(|field| spec[*field].as_i64() == Some(0))
        || marks.any(|(key, value)| is_pausing_annotation(key.as_str(), value.str()))
        || ["paused", "suspended"].iter().any(|field| status[*field].bool())
        || object.conditions().iter().any(is_stopped_condition)
        || ["phase", "state", "status"].iter().any(|field| is_stopped(&status[*field]))
}

/// Recognizes `example.com/paused: "true"`, `example.com/pause-reconciliation: ""`, `example.com/managed: "false"` and
/// `example.com/reconcile: disabled`, as an annotation or a label.
fn is_pausing_annotation(key: &str, value: &str) -> bool {
    let name = key.rsplit('/').next().unwrap_or_default();
    if is_in(value, OFF) {
        let is_about_reconciliation = |word| is_in(word, RECONCILIATION) || is_in(word, &["loop"]);
        return name == "managed"
            || has_word(name, RECONCILIATION) && words(name).all(is_about_reconciliation);
    }
    if name == "skip-reconcile" {
        return true;
    }

    let is_about_whole_object =
        |word| is_in(word, PAUSES) || is_in(word, RECONCILIATION) || is_in(word, &["replicas"]);
    has_word(name, PAUSES) && words(name).all(is_about_whole_object)
        || ends_with(name, &["paused", "stopped"])
}
