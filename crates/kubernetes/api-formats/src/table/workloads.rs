//! Table rows of workload controllers.
//!
//! Upstream, as for this whole directory: `pkg/printers/internalversion/printers.go`.

use super::cells::{Cells, cells, condition, joined, labels, selector, text_or};
use crate::age::{age, between, since};
use object::{Time, Value};

fn name(object: &Value) -> &str {
    object["metadata"]["name"].str()
}

/// Returns the names and the images of a template's containers.
fn containers(template: &Value) -> [String; 2] {
    let containers = &template["spec"]["containers"];
    [joined(containers, "name"), joined(containers, "image")]
}

fn ready_of_desired(object: &Value) -> String {
    format!("{}/{}", object["status"]["readyReplicas"].int(), object["spec"]["replicas"].int())
}

pub(super) fn deployment(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let status = &object["status"];
    let [names, images] = containers(&spec["template"]);
    cells![
        name(object),
        ready_of_desired(object),
        status["updatedReplicas"].int(),
        status["availableReplicas"].int(),
        age(object, now),
        names,
        images,
        // Unlike other kinds, this one has no placeholder for an empty selector.
        object::Selector::from_label_selector(&spec["selector"])
            .map_or_else(|_| "<invalid>".to_owned(), |selector| selector.to_string()),
    ]
}

/// Returns the cells of a ReplicaSet, or with `selected_by` of a ReplicationController.
fn replicas(object: &Value, now: Time, selected_by: String) -> Cells {
    let spec = &object["spec"];
    let status = &object["status"];
    let [names, images] = containers(&spec["template"]);
    cells![
        name(object),
        spec["replicas"].int(),
        status["replicas"].int(),
        status["readyReplicas"].int(),
        age(object, now),
        names,
        images,
        selected_by,
    ]
}

pub(super) fn replica_set(object: &Value, now: Time) -> Cells {
    replicas(object, now, selector(&object["spec"]["selector"]))
}

pub(super) fn replication_controller(object: &Value, now: Time) -> Cells {
    replicas(object, now, labels(&object["spec"]["selector"]))
}

pub(super) fn stateful_set(object: &Value, now: Time) -> Cells {
    let [names, images] = containers(&object["spec"]["template"]);
    cells![name(object), ready_of_desired(object), age(object, now), names, images]
}

pub(super) fn daemon_set(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let status = &object["status"];
    let [names, images] = containers(&spec["template"]);
    cells![
        name(object),
        status["desiredNumberScheduled"].int(),
        status["currentNumberScheduled"].int(),
        status["numberReady"].int(),
        status["updatedNumberScheduled"].int(),
        status["numberAvailable"].int(),
        labels(&spec["template"]["spec"]["nodeSelector"]),
        age(object, now),
        names,
        images,
        selector(&spec["selector"]),
    ]
}

pub(super) fn job(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let status = &object["status"];
    let succeeded = status["succeeded"].int();
    let completions = match (spec["completions"].as_i64(), spec["parallelism"].int()) {
        (Some(completions), _) => format!("{succeeded}/{completions}"),
        (None, parallelism) if parallelism > 1 => format!("{succeeded}/1 of {parallelism}"),
        (None, _) => format!("{succeeded}/1"),
    };
    let duration = status["startTime"]
        .as_time()
        .map(|start| between(start, status["completionTime"].as_time().unwrap_or(now)));
    let [names, images] = containers(&spec["template"]);
    cells![
        name(object),
        job_status(object),
        completions,
        duration.unwrap_or_default(),
        age(object, now),
        names,
        images,
        selector(&spec["selector"]),
    ]
}

fn job_status(job: &Value) -> &'static str {
    let is = |name: &str| condition(job, name).is_some_and(|condition| condition["status"] == "True");
    let states = [
        ("Complete", is("Complete")),
        ("Failed", is("Failed")),
        ("Terminating", !job["metadata"]["deletionTimestamp"].is_null()),
        ("Suspended", is("Suspended")),
        ("FailureTarget", is("FailureTarget")),
        ("SuccessCriteriaMet", is("SuccessCriteriaMet")),
    ];
    states.into_iter().find(|(_, holds)| *holds).map_or("Running", |(state, _)| state)
}

pub(super) fn cron_job(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let status = &object["status"];
    let job = &spec["jobTemplate"]["spec"];
    let last = &status["lastScheduleTime"];
    let [names, images] = containers(&job["template"]);
    let suspend = match spec["suspend"].as_bool() {
        Some(true) => "True",
        Some(false) => "False",
        None => "<unset>",
    };
    cells![
        name(object),
        spec["schedule"].str(),
        text_or(&spec["timeZone"], "<none>"),
        suspend,
        status["active"].items().len(),
        if last.is_null() { "<none>".to_owned() } else { since(last, now) },
        age(object, now),
        names,
        images,
        selector(&job["selector"]),
    ]
}

pub(super) fn controller_revision(object: &Value, now: Time) -> Cells {
    let owners = object["metadata"]["ownerReferences"].items();
    let controller = owners.iter().find(|owner| owner["controller"].bool());
    let controller = controller.map_or_else(
        || "<none>".to_owned(),
        |owner| {
            let group = owner["apiVersion"].str().split_once('/').map_or("", |(group, _)| group);
            let separator = if group.is_empty() { "" } else { "." };
            let kind = format!("{}{separator}{group}", owner["kind"].str()).to_lowercase();
            format!("{kind}/{}", owner["name"].str())
        },
    );
    cells![name(object), controller, object["revision"].int(), age(object, now)]
}

pub(super) fn scale(object: &Value, now: Time) -> Cells {
    cells![
        name(object),
        object["spec"]["replicas"].int(),
        object["status"]["replicas"].int(),
        age(object, now)
    ]
}

pub(super) fn disruption_budget(object: &Value, now: Time) -> Cells {
    let limit = |field: &str| match &object["spec"][field] {
        Value::Null => "N/A".to_owned(),
        Value::Str(text) => text.to_string(),
        number => number.int().to_string(),
    };
    cells![
        name(object),
        limit("minAvailable"),
        limit("maxUnavailable"),
        object["status"]["disruptionsAllowed"].int(),
        age(object, now),
    ]
}
