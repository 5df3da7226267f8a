//! Runs the workload controllers until they have nothing left to do.
//!
//! Silence alone does not prove that: on a busy machine, the controllers may not have started yet. So each controller gets
//! canaries, workloads without pods. Work queues are first in, first out, so a controller that has processed a new
//! canary has also processed the objects that were queued earlier.
//!
//! There are no kubelets. This module marks new pods as ready and removes terminating pods, so that a rollout completes.

use crate::api::{Api, CANARY_NAMESPACE, Response};
use crate::error::{ControlPlaneError, Result, quote};
use crate::processes::{POLL, Process};
use crate::version::Version;
use futures_util::future::{Either, select, try_join_all};
use object::{ObjectExt, Value, json, value};
use std::cell::Cell;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const SETTLE_TIMEOUT: Duration = Duration::from_secs(600);
/// Longer than the one second for which the Job controller collects changes.
const QUIET_PERIOD: Duration = Duration::from_millis(1500);
/// The time at which new pods became ready. It is in the past, so that `minReadySeconds` does not delay a rollout.
const READY_SINCE: &str = "2020-01-01T00:00:00Z";
const PODS: &str = "/api/v1/pods";
/// What the controllers write, except Events and PVCs.
const WATCHED: [&str; 8] = [
    PODS,
    "/api/v1/replicationcontrollers",
    "/apis/apps/v1/controllerrevisions",
    "/apis/apps/v1/daemonsets",
    "/apis/apps/v1/deployments",
    "/apis/apps/v1/replicasets",
    "/apis/apps/v1/statefulsets",
    "/apis/batch/v1/jobs",
];

/// Returns a canary for each controller, with the path of its collection. The CronJob controller writes no status for an idle
/// CronJob, so it has none.
fn canaries() -> [(String, Value); 6] {
    let apps = |kind: &str| {
        let spec = value!({"replicas": 0, "selector": {"matchLabels": {"canary": kind}}});
        canary("apps/v1", kind, spec)
    };
    [
        apps("DaemonSet"),
        apps("Deployment"),
        apps("ReplicaSet"),
        apps("StatefulSet"),
        canary("v1", "ReplicationController", value!({"replicas": 0})),
        canary("batch/v1", "Job", value!({"suspend": true})),
    ]
}

fn canary(api_version: &str, kind: &str, spec: Value) -> (String, Value) {
    let template = value!({
        "metadata": {"labels": {"canary": kind}},
        "spec": {
            "containers": [{"name": "canary", "image": "canary"}],
            "nodeSelector": {"seaworthy.dev/canary": "true"},
            "restartPolicy": if kind == "Job" { "Never" } else { "Always" },
        },
    });
    let root = if api_version == "v1" { "api" } else { "apis" };
    let path = format!("/{root}/{api_version}/namespaces/{CANARY_NAMESPACE}/{}s", kind.to_lowercase());
    let metadata = value!({"generateName": "canary-", "namespace": CANARY_NAMESPACE});
    let spec = spec.with(&["template"], template);
    (path, value!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}))
}

pub(crate) async fn create_canary_namespace(api: &Api) -> Result<()> {
    let namespace = value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": CANARY_NAMESPACE}});
    api.client.create("/api/v1/namespaces", &namespace).await?;
    Ok(())
}

/// Starts the controllers, waits until they have settled, and stops them.
pub(crate) async fn settle(
    api: &Api,
    version: Version,
    start: impl FnOnce() -> Result<Process>,
) -> Result<()> {
    let changes = Cell::new(0);
    let mut watches = Vec::new();
    for path in WATCHED {
        let list = api.client.get(&format!("{path}?limit=1")).await?;
        watches.push(watch(api, path, list["metadata"]["resourceVersion"].str().to_owned(), &changes));
    }
    let mut process = start()?;
    let until_quiet = async {
        // The first canaries may be part of the controllers' initial list, which has no order.
        wait_for_canaries(api, &mut process).await?;
        loop {
            let before = changes.get();
            wait_for_canaries(api, &mut process).await?;
            sleep(QUIET_PERIOD).await;
            wait_for_canaries(api, &mut process).await?;
            if changes.get() == before {
                return Ok(());
            }
        }
    };
    match timeout(SETTLE_TIMEOUT, select(pin!(until_quiet), pin!(try_join_all(watches)))).await {
        Ok(Either::Left((result, _))) => result,
        Ok(Either::Right((result, _))) => result.map(drop),
        Err(_) => Err(ControlPlaneError::NotSettled { version, limit: SETTLE_TIMEOUT }),
    }
}

/// Creates new canaries, and waits until their controllers have written a status.
async fn wait_for_canaries(api: &Api, controllers: &mut Process) -> Result<()> {
    let mut paths = Vec::new();
    for (collection, canary) in canaries() {
        paths.push(format!("{collection}/{}", api.client.create(&collection, &canary).await?.name()));
    }
    let has_status =
        |canary: Value| canary["status"]["observedGeneration"].int() > 0 || !canary.conditions().is_empty();
    for path in &paths {
        controllers.wait_until(async || api.client.get(path).await.is_ok_and(has_status)).await?;
    }
    controllers.check()
}

/// Counts the changes of one resource, and does the kubelets' part for pods. It returns only with an error.
async fn watch(api: &Api, path: &'static str, mut version: String, changes: &Cell<u64>) -> Result<()> {
    loop {
        // The API server closes a watch that is read too slowly.
        let mut body = api.client.watch(&format!("{path}?watch=true&resourceVersion={version}")).await?;
        let mut pending = Vec::new();
        while let Some(bytes) = body.next().await {
            pending.extend_from_slice(&bytes);
            while let Some(end) = pending.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = pending.drain(..=end).collect();
                let event = json::parse(&line).unwrap_or_default();
                let object = &event["object"];
                if !matches!(event["type"].str(), "ADDED" | "MODIFIED" | "DELETED") {
                    return Err(ControlPlaneError::WatchEnded {
                        path,
                        message: quote(object["message"].str()),
                    });
                }
                version = object["metadata"]["resourceVersion"].str().to_owned();
                changes.set(changes.get() + u64::from(object.namespace() != CANARY_NAMESPACE));
                if path == PODS {
                    act_as_kubelet(api, event["type"].str(), object).await?;
                }
            }
        }
        sleep(POLL).await;
    }
}

/// Pods of the copy keep their status, so a rollout that is stuck in the cluster stays stuck.
async fn act_as_kubelet(api: &Api, event: &str, pod: &Value) -> Result<()> {
    // A StatefulSet reuses names, so each request is for one UID.
    let response = match event {
        "ADDED" => {
            let ready = value!({"type": "Ready", "status": "True", "lastTransitionTime": READY_SINCE});
            let status = value!({"phase": "Running", "conditions": [ready]});
            api.patch(pod, "/status", &value!({"metadata": {"uid": pod.uid()}, "status": status})).await?
        }
        "MODIFIED" if pod.is_deleting() => {
            api.patch(pod, "", &value!({"metadata": {"uid": pod.uid(), "finalizers": Value::Null}})).await?;
            api.delete(pod, &value!({"gracePeriodSeconds": 0, "preconditions": {"uid": pod.uid()}})).await?
        }
        _ => return Ok(()),
    };
    if let Response::Rejected { message, .. } = response {
        tracing::debug!(pod = pod.full_name(), message, "the pod was already deleted or replaced");
    }
    Ok(())
}
