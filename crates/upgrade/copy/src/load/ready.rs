//! Waits until the workloads of a copy are as ready as they were in the cluster that was copied.

use super::{POLL, Progress, collection_path, objects};
use crate::codes;
use kubeclient::{Client, RequestError, escape};
use object::{GroupResource, ObjectExt, Selector, Value};
use report::{Finding, ObjectRef, Outcome};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};
use view::{Replicas, View, Workload};

/// How long to wait for a workload that was not ready in the copy either, and may only have been starting.
const NOT_READY_IN_COPY_WAIT: Duration = Duration::from_secs(30);

/// The readiness of the loaded workloads.
#[derive(Clone, Debug, Default)]
pub struct Readiness {
    /// How many workloads were loaded.
    pub workloads: usize,
    /// One finding for each that is not ready.
    pub findings: Vec<Finding>,
    /// One message for each list request that failed.
    pub errors: Vec<String>,
}

/// The objects of the target cluster, by resource and namespace.
type Lists<'a> = BTreeMap<(&'a GroupResource, &'a str), Result<Value, RequestError>>;

pub(super) async fn wait(
    client: &Client,
    copy: &View,
    timeout: Duration,
    progress: Progress<'_>,
) -> Readiness {
    let is_workload = |(resource, object): &(&GroupResource, &Value)| {
        // A built-in controller represents the objects that it owns. An operator's pods represent their
        // custom resource.
        let is_owned = object.controller_of().is_some_and(|owner| super::ADOPTERS.contains(&owner.kind));
        Workload::of(object).is_some_and(|workload| !workload.kind.is_batch())
            && !is_owned
            && !object.is_deleting()
            && objects::skipped(copy, resource, object).is_none()
    };
    let workloads: Vec<(&GroupResource, &Value)> = copy.snapshot().iter().filter(is_workload).collect();

    let started = Instant::now();
    let mut lists = Lists::new();
    let mut waiting = workloads.clone();
    let poll = async || {
        lists.clear();
        for &(resource, workload) in &waiting {
            if let std::collections::btree_map::Entry::Vacant(entry) =
                lists.entry((resource, workload.namespace()))
            {
                entry.insert(list(client, &collection_path(resource, workload)).await);
            }
        }

        waiting.retain(|&(resource, original)| match find(&lists, resource, original) {
            Some(live) => !is_ready(live) || has_lost_all_nodes(original, live),
            // An operator may replace its pod by one with another name.
            None => {
                original.kind() != "Pod"
                    || original.controller_of().is_none()
                    || lists[&(resource, original.namespace())].is_err()
            }
        });

        progress(&format!(
            "waiting for workloads: {} of {} ready",
            workloads.len() - waiting.len(),
            workloads.len()
        ));

        let is_awaited = |&(resource, original): &(&GroupResource, &Value)| {
            is_worse(original, find(&lists, resource, original))
        };
        let has_waited_enough =
            started.elapsed() >= NOT_READY_IN_COPY_WAIT && !waiting.iter().any(is_awaited);
        if waiting.is_empty() || has_waited_enough {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(waiting.len())
        }
    };

    if let Err(not_ready) = kubeclient::wait(timeout, POLL, poll).await {
        tracing::debug!(not_ready, "timed out waiting for workloads");
    }

    let errors = lists.iter().filter_map(|((resource, namespace), list)| {
        Some(format!("{resource} in namespace {namespace} could not be listed: {}", list.as_ref().err()?))
    });
    let mut readiness =
        Readiness { workloads: workloads.len(), findings: Vec::new(), errors: errors.collect() };

    let mut pods: BTreeMap<&str, Value> = BTreeMap::new();
    for (resource, original) in
        waiting.into_iter().filter(|(resource, original)| lists[&(*resource, original.namespace())].is_ok())
    {
        let namespace = original.namespace();
        if !pods.contains_key(namespace) {
            let path = format!("/api/v1/namespaces/{}/pods", escape(namespace));
            pods.insert(namespace, list(client, &path).await.unwrap_or_default());
        }
        readiness.findings.push(finding(
            original,
            find(&lists, resource, original),
            pods[namespace]["items"].items(),
        ));
    }

    readiness
}

/// Lists objects, and gives each its kind, which the items of a built-in List lack.
pub(super) async fn list(client: &Client, path: &str) -> Result<Value, RequestError> {
    let mut list = kubeclient::expect_list(client.get(path).await?)?;
    let kind = Value::from(list.kind().trim_end_matches("List"));
    list.slot(&["items"])
        .items_mut()
        .unwrap_or_default()
        .iter_mut()
        .for_each(|item| item.set(&["kind"], &kind));
    Ok(list)
}

fn find<'a>(lists: &'a Lists<'a>, resource: &'a GroupResource, object: &'a Value) -> Option<&'a Value> {
    let list = lists.get(&(resource, object.namespace()))?.as_ref().ok()?;
    list["items"].items().iter().find(|item| item.name() == object.name())
}

fn is_ready(object: &Value) -> bool {
    Workload::of(object).is_some_and(Workload::is_ready)
}

/// Returns whether a DaemonSet had pods, and matches no node of the target cluster.
fn has_lost_all_nodes(was: &Value, now: &Value) -> bool {
    was.kind() == "DaemonSet"
        && Replicas::of(was).ready > 0
        && Replicas::of(now).desired == 0
        && is_ready(now)
}

/// Returns whether a workload that is not ready is also less ready than in the copy.
fn is_worse(was: &Value, now: Option<&Value>) -> bool {
    let ready = now.map_or(0, |now| Replicas::of(now).ready);
    was["status"].is_empty() || is_ready(was) || ready < Replicas::of(was).ready
}

fn finding(was: &Value, now: Option<&Value>, pods: &[Value]) -> Finding {
    let selector = match was.kind() {
        "ReplicationController" => Some(Selector::from_map(&was["spec"]["selector"])),
        _ => Selector::from_label_selector(&was["spec"]["selector"]).ok(),
    };
    let is_own = |pod: &&Value| match was.kind() {
        "Pod" => pod.name() == was.name(),
        _ => selector.as_ref().is_some_and(|selector| selector.matches(pod.labels())),
    };
    let reason = pods.iter().filter(is_own).find(|pod| !pod.is_ready()).map(not_ready_reason);
    let mut title = match now.map(|now| (now, Replicas::of(now))) {
        None => "does not exist in the target cluster".to_owned(),
        Some((now, _)) if has_lost_all_nodes(was, now) => "matches no node of the target cluster".to_owned(),
        Some((_, Replicas { ready, desired, .. })) => {
            // A new DaemonSet has not counted its nodes yet.
            let wanted = desired.max(1);
            format!(
                "{ready}/{wanted} pods are ready; {}",
                reason.as_deref().unwrap_or("the other pods have not been created")
            )
        }
    };
    let outcome = if is_worse(was, now) { Outcome::Fail } else { Outcome::Warn };
    if outcome == Outcome::Warn {
        title.push_str("; the workload was also not ready in the source cluster");
    }
    let namespace = redact::shell_word(was.namespace());
    let name = redact::name_argument(was.name());
    Finding::new(codes::COPY_WORKLOAD_NOT_READY, outcome, ObjectRef::of(was), title)
        .because("a rehearsal on the target cluster does not test a workload that is not running there")
        .remedy(format!("kubectl -n {namespace} describe {} {name}", was.kind().to_lowercase()))
}

fn not_ready_reason(pod: &Value) -> String {
    let mut statuses = ["initContainerStatuses", "containerStatuses"]
        .into_iter()
        .flat_map(|field| pod["status"][field].items());
    let waiting = statuses.find_map(|status| status["state"]["waiting"]["reason"].as_str());
    let scheduled = pod.condition("PodScheduled");
    let cause = match waiting {
        Some(reason) => reason,
        None if scheduled["status"] == "False" => scheduled["message"].str(),
        None => pod.phase(),
    };
    format!("Pod {}: {cause}", pod.name())
}
