//! Table rows of the Dynamic Resource Allocation kinds.

use super::cells::{Cells, cells, condition};
use crate::age::{age, since};
use object::{Time, Value};

fn name(object: &Value) -> &str {
    object["metadata"]["name"].str()
}

pub(super) fn claim(object: &Value, now: Time) -> Cells {
    let deleted = !object["metadata"]["deletionTimestamp"].is_null();
    let status = &object["status"];
    let mut states = Vec::new();
    if deleted {
        states.push("deleted");
    }
    if !status["allocation"].is_null() {
        states.push("allocated");
        if !status["reservedFor"].is_empty() {
            states.push("reserved");
        }
    } else if !deleted {
        states.push("pending");
    }
    cells![name(object), states.join(","), age(object, now)]
}

pub(super) fn slice(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    cells![
        name(object),
        spec["nodeName"].str(),
        spec["driver"].str(),
        spec["pool"]["name"].str(),
        age(object, now)
    ]
}

pub(super) fn taint_rule(object: &Value, now: Time) -> Cells {
    let taint = &object["spec"]["taint"];
    let added = &taint["timeAdded"];
    cells![
        name(object),
        taint["key"].str(),
        taint["value"].str(),
        taint["effect"].str(),
        if added.is_null() { String::new() } else { since(added, now) },
        age(object, now),
    ]
}

pub(super) fn pool_status_request(object: &Value, now: Time) -> Cells {
    let status = &object["status"];
    let is = |name: &str| condition(object, name).filter(|condition| condition["status"] == "True");
    let complete = is("Complete");
    let failed = is("Failed");
    let pools = status["pools"].items();
    let count = status["poolCount"].int();
    let state = match (complete, failed) {
        (Some(_), _) if count > pools.len() as i64 => format!("Complete ({}/{count} pools)", pools.len()),
        (Some(_), _) => "Complete".to_owned(),
        (None, Some(_)) => "Failed".to_owned(),
        (None, None) => "Pending".to_owned(),
    };
    let counted = !status.is_null() && (complete.is_some() || failed.is_none());
    let sum = |count: &dyn Fn(&Value) -> i64| {
        if counted { pools.iter().map(count).sum::<i64>().to_string() } else { "-".to_owned() }
    };
    cells![
        name(object),
        object["spec"]["driver"].str(),
        sum(&|pool| pool["totalDevices"].int()),
        sum(&|pool| pool["availableDevices"].int()),
        sum(&|pool| pool["allocatedDevices"].int()),
        sum(&|pool| pool["unavailableDevices"].int()),
        sum(&|pool| i64::from(!pool["validationError"].is_null())),
        count,
        state,
        complete
            .map_or_else(|| "<none>".to_owned(), |condition| since(&condition["lastTransitionTime"], now)),
    ]
}
