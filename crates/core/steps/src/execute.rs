//! Executes the action of a step.

use crate::check::check;
use crate::drain::drain;
use crate::restart::restart;
use crate::{Action, Client, Condition, Diagnosis, Step, StepError, Target};
use api::{ApiError, PatchType, Request};
use object::{GroupVersionResource, Key, Map, ObjectExt, Value, value};
use std::cell::Cell;
use std::time::Duration;

/// The field manager for server-side apply.
const MANAGER: &str = "seaworthy";
/// The delay before a request is retried.
const RETRY: Duration = Duration::from_secs(1);
/// The polling interval of a wait without a watch.
pub(crate) const POLL: Duration = Duration::from_millis(500);

/// Executes an action, and retries transient failures for up to `retry_timeout`. `count` is the number of
/// earlier repetitions.
pub async fn execute(
    client: &impl Client,
    action: &Action,
    retry_timeout: Duration,
    count: u64,
) -> Result<(), StepError> {
    let (target, request) = match action {
        Action::Create(objects) => {
            for (resource, object) in objects {
                create(client, resource, object, retry_timeout).await?;
            }
            return Ok(());
        }
        Action::Apply(objects) => {
            for (resource, object) in objects {
                apply(client, resource, object, retry_timeout).await?;
            }
            return Ok(());
        }
        Action::Send(request) => {
            let sent =
                retry(client, retry_timeout, async || client.request(Request::clone(request)).await).await;
            return sent.map_err(|error| StepError::Send(Box::new(error)));
        }
        Action::WaitFor { target, condition, timeout, diagnosis } => {
            return wait_for(client, target, condition, *timeout, diagnosis).await;
        }
        Action::DryRun { object, rejection } => {
            return dry_run(client, object, rejection.as_deref(), retry_timeout).await;
        }
        Action::Sleep(duration) => {
            client.sleep(*duration).await;
            return Ok(());
        }
        Action::SetCondition { target, condition } => {
            return set_condition(client, target, condition, retry_timeout).await;
        }
        Action::Restart { target, timeout } => return restart(client, target, *timeout, retry_timeout).await,
        Action::Drain { node, timeout } => return drain(client, node, *timeout).await,
        Action::Check { rules, parameters, timeout } => {
            return check(client, rules, parameters, *timeout).await;
        }
        Action::Run(command) => return Ok(client.run_command(command, &[]).await.map(|_| ())?),
        Action::Fault(name) => return Ok(client.begin_fault(name).await?),
        Action::Patch { target, subresource, merge } => {
            (target, merge_patch(target, subresource, substitute_count(merge, count)))
        }
        Action::Scale { target, replicas } => {
            (target, merge_patch(target, "", value!({"spec": {"replicas": *replicas}})))
        }
        Action::Evict(target) => (target, eviction(&target.resource, &target.namespace, &target.name)),
        Action::Delete { target, propagation, grace_s } => {
            let Target { resource, namespace, name } = target;
            let request = Request::delete(resource, namespace, name).with(|options| {
                options.grace_period_seconds = *grace_s;
                options.propagation_policy = propagation.map(Into::into);
            });
            (target, request)
        }
        Action::DeleteAll { target, selector, grace_s } => {
            let request = Request::delete_collection(&target.resource, &target.namespace);
            let request = request.with(|options| {
                options.label_selector = selector.as_str().into();
                options.grace_period_seconds = *grace_s;
            });
            (target, request)
        }
    };

    // An object that is already gone counts as deleted.
    let is_delete = matches!(action, Action::Delete { .. } | Action::Evict(_));
    let send = async || match client.request(request.clone()).await {
        Err(error) if is_delete && error.is_not_found() => Ok(Value::Null),
        other => other,
    };
    retry(client, retry_timeout, send).await.map_err(|error| StepError::request(target, error))
}

async fn create(
    client: &impl Client,
    resource: &GroupVersionResource,
    object: &Value,
    retry_timeout: Duration,
) -> Result<(), StepError> {
    let in_doubt = Cell::new(false);
    let send = async || match client.request(Request::create(resource, object.clone())).await {
        // An earlier attempt created it, but its response was lost.
        Err(error) if error.is_already_exists() && in_doubt.get() => Ok(Value::Null),
        Err(error) => {
            in_doubt.set(in_doubt.get() || error.is_outcome_unknown());
            Err(error)
        }
        other => other,
    };
    let created = retry(client, retry_timeout, send).await;
    created.map_err(|error| StepError::request(&target_of(resource, object), error))
}

async fn apply(
    client: &impl Client,
    resource: &GroupVersionResource,
    object: &Value,
    retry_timeout: Duration,
) -> Result<(), StepError> {
    let request =
        Request::patch(resource, object.namespace(), object.name(), PatchType::Apply, object.clone());
    let request = request.with(|options| {
        options.field_manager = MANAGER.into();
        options.force = Some(true);
    });

    let applied = retry(client, retry_timeout, async || client.request(request.clone()).await).await;
    applied.map_err(|error| StepError::request(&target_of(resource, object), error))
}

async fn set_condition(
    client: &impl Client,
    target: &Target,
    condition: &Value,
    retry_timeout: Duration,
) -> Result<(), StepError> {
    let send = async || {
        let object = client.request(Request::get(&target.resource, &target.namespace, &target.name)).await?;
        let existing = object["status"]["conditions"].items();
        let others = existing.iter().filter(|other| other["type"] != condition["type"]);
        let conditions: Value = others.chain([condition]).cloned().collect();

        // A merge patch replaces the whole list, so it must fail if the list has changed meanwhile.
        let version = &object["metadata"]["resourceVersion"];
        let merge = value!({"metadata": {"resourceVersion": version}, "status": {"conditions": conditions}});
        client.request(merge_patch(target, "status", merge)).await
    };
    retry(client, retry_timeout, send).await.map_err(|error| StepError::request(target, error))
}

pub(crate) fn merge_patch(target: &Target, subresource: &str, merge: Value) -> Request {
    let Target { resource, namespace, name } = target;
    Request::patch(resource, namespace, name, PatchType::Merge, merge).with_subresource(subresource)
}

fn target_of(resource: &GroupVersionResource, object: &Value) -> Target {
    let namespace = object.namespace().to_owned();
    let name = object.name().to_owned();
    Target { resource: resource.clone(), namespace, name }
}

/// Returns the Eviction request for a pod.
pub(crate) fn eviction(pods: &GroupVersionResource, namespace: &str, name: &str) -> Request {
    let body = value!({
        "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name, "namespace": namespace},
    });
    Request::create(pods, body).named(name).with_subresource("eviction")
}

/// Retries a request after transient failures, for up to `retry_timeout`.
pub(crate) async fn retry(
    client: &impl Client,
    retry_timeout: Duration,
    send: impl AsyncFn() -> Result<Value, ApiError>,
) -> Result<(), ApiError> {
    let end = client.elapsed() + retry_timeout;
    loop {
        match send().await {
            Err(error) if is_transient(&error) && client.elapsed() < end => client.sleep(RETRY).await,
            answer => return answer.map(|_| ()),
        }
    }
}

fn is_transient(error: &ApiError) -> bool {
    match error {
        ApiError::Refused | ApiError::Disconnected | ApiError::TimedOut => true,
        ApiError::Status { code, .. } => *code == 429 || *code >= 500 || error.is_conflict(),
    }
}

fn at<'a>(object: &'a Value, path: &[String]) -> &'a Value {
    path.iter().fold(object, |node, step| &node[step.as_str()])
}

/// Stores the current value of each field that a `waitFor` step with `changes: true` watches. Call it before
/// the first step.
pub async fn record_initial_values(client: &impl Client, steps: &mut [Step]) -> Result<(), StepError> {
    for step in steps {
        let Action::WaitFor { target, condition: Condition::Changes(path, before), .. } = &mut step.action
        else {
            continue;
        };
        match client.request(Request::get(&target.resource, &target.namespace, &target.name)).await {
            Ok(object) => *before = at(&object, path).clone(),
            Err(error) if error.is_not_found() => {}
            Err(error) => return Err(StepError::request(target, error)),
        }
    }
    Ok(())
}

/// Sends a dry-run create. With `rejection`, it must fail with a message that contains this text.
async fn dry_run(
    client: &impl Client,
    (resource, object): &(GroupVersionResource, Value),
    rejection: Option<&str>,
    retry_timeout: Duration,
) -> Result<(), StepError> {
    let request =
        Request::create(resource, object.clone()).with(|options| options.dry_run = vec!["All".into()]);
    let result = retry(client, retry_timeout, async || client.request(request.clone()).await).await;
    let target = Box::new(target_of(resource, object));
    match (result, rejection) {
        (Ok(()), None) => Ok(()),
        (Ok(()), Some(expected_text)) => {
            Err(StepError::NotRejected { target, expected: expected_text.to_owned() })
        }
        (Err(ApiError::Status { message, .. }), Some(expected_text)) if message.contains(expected_text) => {
            Ok(())
        }
        (Err(error), None) => Err(StepError::Request { target, source: Box::new(error) }),
        (Err(error), Some(expected_text)) => Err(StepError::WrongRejection {
            target,
            expected: expected_text.to_owned(),
            source: Box::new(error),
        }),
    }
}

async fn wait_for(
    client: &impl Client,
    target: &Target,
    condition: &Condition,
    timeout: Duration,
    diagnosis: &Diagnosis,
) -> Result<(), StepError> {
    let deadline = client.elapsed() + timeout;
    let mut next_change = client.watch(target);

    loop {
        let found = client.request(Request::get(&target.resource, &target.namespace, &target.name)).await;
        if holds(condition, found.as_ref()) {
            return Ok(());
        }

        let details = || found.as_ref().map(|object| diagnosis.details(object)).unwrap_or_default();
        if let Some(state) = found.as_ref().ok().and_then(|object| diagnosis.final_state(object)) {
            return Err(StepError::FinalState {
                target: Box::new(target.clone()),
                state,
                details: details(),
            });
        }
        if client.elapsed() >= deadline {
            return Err(StepError::WaitTimedOut {
                details: details(),
                target: Box::new(target.clone()),
                condition: Box::new(condition.clone()),
                timeout,
                last_error: found.err().map(Box::new),
            });
        }

        next_change(deadline.saturating_sub(client.elapsed())).await;
    }
}

/// Returns whether a condition holds for the result of reading its object.
fn holds(condition: &Condition, found: Result<&Value, &ApiError>) -> bool {
    match (found, condition) {
        (Ok(_), Condition::Exists) => true,
        (Err(error), Condition::Gone) => error.is_not_found(),
        (Ok(object), Condition::True(kind)) => object.is_condition_true(kind),
        (Ok(object), Condition::Field(path, wanted)) => at(object, path) == wanted,
        (Ok(object), Condition::Selects(query, wanted)) => {
            let values = query.path.all(object);
            !values.is_empty() && values.iter().all(|value| value == wanted)
        }
        (Ok(object), Condition::AtLeast(path, minimum)) => at(object, path).as_i64() >= Some(*minimum),
        (Ok(object), Condition::Changes(path, before)) => {
            let now = at(object, path);
            !now.is_null() && now != before
        }
        _ => false,
    }
}

/// Replaces `$(count)` in the strings of a patch.
fn substitute_count(patch: &Value, count: u64) -> Value {
    match patch {
        Value::Str(text) if text.contains("$(count)") => {
            Value::from(text.replace("$(count)", &count.to_string()))
        }
        Value::List(list) => list.iter().map(|item| substitute_count(item, count)).collect(),
        Value::Map(map) => {
            let pairs = map.iter().map(|(key, value)| (key.clone(), substitute_count(value, count)));
            Value::Map(Map::from_pairs(pairs.collect::<Vec<(Key, Value)>>()))
        }
        other => other.clone(),
    }
}
