//! Forwards a write, works out what it has changed, and applies the faults at writes.

use super::faults::{AfterWrite, WriteFault};
use super::handler::Accepted;
use super::responses::{Fetched, failure, fetch};
use super::{Signal, State};
use crate::listener::Body;
use apiserver::StatusError;
use explore::external::Exchange;
use http::{Response, StatusCode};
use kubeclient::{Client, JSON_PATCH};
use object::{ObjectExt, Value, value};
use std::io;
use std::time::{Duration, Instant};

/// Longer than the default of the API server's `--request-timeout`, which is one minute.
const WRITE_TIMEOUT: Duration = Duration::from_secs(75);
/// The field manager of the change that causes a conflict.
const CONFLICT_MANAGER: &str = "seaworthy-conflict";

pub(super) async fn forward(accepted: &Accepted) -> io::Result<Response<Body>> {
    let Accepted { shared, call, .. } = accepted;
    let is_touched = match accepted.fault {
        Some(WriteFault::Refuse(409)) => touch(&shared.upstream, &call.object_path()).await,
        Some(WriteFault::Refuse(code)) => {
            accepted.note_fired();
            return Ok(failure(&StatusError::new(code, "", "etcdserver: leader changed")));
        }
        Some(WriteFault::Afterwards) | None => false,
    };

    let fetched = tokio::time::timeout(WRITE_TIMEOUT, fetch(&shared.upstream, &call.request)).await??;
    let status = fetched.response.status();
    if is_touched && status == StatusCode::CONFLICT {
        accepted.note_fired();
    }
    if let Some(position) =
        accepted.position.filter(|_| status.is_client_error() && call.exchange.name.is_empty())
    {
        shared.state().record.exchanges[position].name = fetched.object["details"]["name"].str().to_owned();
    }
    if !status.is_success() || call.exchange.is_dry_run {
        return Ok(fetched.response);
    }

    match record_success(accepted, &fetched) {
        Some(AfterWrite::LoseResponse) => {
            return Ok(failure(&StatusError::timeout(
                "request did not complete within the allotted timeout",
                0,
            )));
        }
        Some(AfterWrite::Crash) => shared.signal(Signal::Crash),
        None => {}
    }
    Ok(fetched.response)
}

/// Records a write that was performed, and returns the fault that follows it.
fn record_success(accepted: &Accepted, fetched: &Fetched) -> Option<AfterWrite> {
    let position = accepted.position?;
    let object = &fetched.object;
    let mut state = accepted.shared.state();
    let State { record, injector } = &mut *state;

    let exchange = &mut record.exchanges[position];
    exchange.object = Some(object.clone());
    if exchange.name.is_empty() {
        exchange.name = object.name().to_owned();
    }

    // A server-side apply or an update can create an object too. A review has no UID.
    exchange.has_created = fetched.response.status() == StatusCode::CREATED
        && exchange.subresource.is_empty()
        && !object.uid().is_empty();
    exchange.has_changed = exchange.has_created || has_changed(exchange, object, accepted.revision_before);

    let manager = accepted.call.field_manager();
    accepted.shared.signal(Signal::Wrote { exchange: Box::new(exchange.clone()), manager });
    if exchange.is_change() {
        record.process(accepted.process).last_change = Some(Instant::now());
    }

    let resource = &accepted.call.exchange.resource;
    record.note_revision(resource, object);
    injector.note_write(position, object.revision().max(accepted.revision_before));

    if accepted.fault != Some(WriteFault::Afterwards) {
        return None;
    }
    let fault = injector.after_write()?;
    record.exchanges[position].is_faulted = true;
    if matches!(fault, AfterWrite::Crash) {
        record.revoke_operator();
    }
    Some(fault)
}

/// Tells a change from a no-op, whose response has a revision that was known before.
fn has_changed(write: &Exchange, response: &Value, revision_before: u64) -> bool {
    // This is the response to an eviction, a binding and most deletions.
    if response.kind() == "Status" {
        return true;
    }
    if write.verb == "deletecollection" {
        return !response["items"].items().is_empty();
    }

    // The response to a write that removes an object may be its last stored state.
    let metadata = &response["metadata"];
    let is_removed = (write.is_deletion() || response.is_deleting())
        && metadata["finalizers"].items().is_empty()
        && metadata["deletionGracePeriodSeconds"].int() == 0;
    is_removed || response.revision() > revision_before
}

/// Gives an object a new resourceVersion, and returns whether that worked.
///
/// A real conflict comes with a watch event, on which a correct operator may rely instead of retrying. So the proxy adds
/// and removes an entry of `managedFields`, which no controller copies, and leaves the rejection to the API server.
async fn touch(upstream: &Client, path: &str) -> bool {
    let Ok(object) = upstream.get(path).await else { return false };
    let entry = value!({
        "manager": CONFLICT_MANAGER,
        "operation": "Update",
        "apiVersion": object.api_version(),
        "fieldsType": "FieldsV1",
        "fieldsV1": {"f:metadata": {"f:annotations": {"f:seaworthy-conflict": {}}}}
    });
    let addition = value!([{"op": "add", "path": "/metadata/managedFields/-", "value": entry}]);
    let Ok(touched) = upstream.patch(path, JSON_PATCH, &addition).await else { return false };

    let entries = touched["metadata"]["managedFields"].items();
    let Some(index) = entries.iter().position(|entry| entry["manager"] == CONFLICT_MANAGER) else {
        return false;
    };
    let pointer = format!("/metadata/managedFields/{index}");
    let manager = format!("{pointer}/manager");
    let removal = value!([{"op": "test", "path": manager, "value": CONFLICT_MANAGER}, {"op": "remove", "path": pointer}]);

    // An entry that stays behind owns no field that exists.
    let _ = upstream.patch(path, JSON_PATCH, &removal).await;
    true
}
