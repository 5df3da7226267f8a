//! Creates temporary pods, waits for them and deletes them. `steps::temporary_pod` builds them.

mod status;
#[cfg(test)]
mod tests;

pub use status::{container_status, failure, is_running_normally, lacks_image, status_summary};

use crate::{Client, JSON, Method, Request, RequestError, Retry, Target, escape};
use object::{ObjectExt, Time, Value, value};
use std::ops::ControlFlow::{self, Break, Continue};
use std::time::Duration;
use tokio::time::Instant;

/// Pods are rejected until the controller has created the ServiceAccount of a new namespace.
const UNTIL_ACCOUNT_EXISTS: Retry = Retry::transient(10).when(|error| {
    matches!(error, RequestError::Status { message, .. } if message.contains("error looking up service account"))
});
const DELETE_RETRY: Retry = Retry::transient(4);
/// An API server that has just started denies requests for up to this long, until it has loaded the roles.
pub const API_STARTUP_TIME: Duration = Duration::from_secs(15);

/// The state that ends a wait. It names a container, because an injected sidecar may start earlier and never exit.
#[derive(Clone, Copy, Debug)]
pub enum Until<'a> {
    /// The container is running, or has already exited.
    Started(&'a str),
    /// The pod is Ready and has an IP address.
    Ready,
    /// The container has exited, with any code.
    Exited(&'a str),
}

impl Until<'_> {
    fn is_reached(self, pod: &Value) -> bool {
        let has_state = |name: &str, state: &str| container_status(pod, name)["state"].get(state).is_some();

        match self {
            Self::Started(name) => has_state(name, "running") || has_state(name, "terminated"),
            Self::Ready => pod.is_ready() && !pod["status"]["podIP"].is_null(),
            Self::Exited(name) => has_state(name, "terminated"),
        }
    }
}

/// Why a pod did not reach a state. `pod` is its last state.
#[derive(Debug, thiserror::Error)]
pub enum PodError {
    /// The pod has ended, or one of its containers cannot start.
    #[error("{}", status_summary(.pod))]
    Failed { pod: Value },
    #[error("{}", status_summary(.pod))]
    TimedOut { pod: Value },
    #[error("no pod was created")]
    NotCreated,
    #[error("the pod was deleted")]
    Deleted,
    #[error("cannot read the pod: {0}")]
    Unreadable(#[source] Box<RequestError>),
}

/// Runs temporary pods in one cluster.
#[derive(Clone, Copy)]
pub struct PodRunner<'a> {
    client: &'a Client,
    timeout: Duration,
    waits_for_retries: bool,
}

impl<'a> PodRunner<'a> {
    /// `timeout` limits each wait.
    pub fn new(client: &'a Client, timeout: Duration) -> Self {
        Self { client, timeout, waits_for_retries: false }
    }

    /// Lets the kubelet retry a container that cannot start. Use it once the image is known to work.
    pub fn waiting_for_retries(self) -> Self {
        Self { waits_for_retries: true, ..self }
    }

    /// Waits until a pod has reached a state, and returns it.
    pub async fn wait(&self, target: &Target, until: Until<'_>) -> Result<Value, PodError> {
        let mut has_existed = matches!(target, Target::Named { .. });
        let mut denied_since = None;

        let waited = target.wait(self.client, self.timeout, |read| match read {
            Ok(Some(pod)) => {
                has_existed = true;
                denied_since = None;
                self.evaluate(pod, until)
            }
            Ok(None) if has_existed => Break(Err(PodError::Deleted)),
            Ok(None) => Continue(PodError::NotCreated),
            Err(error) => {
                let is_final = !error.is_transient()
                    && denied_since.get_or_insert_with(Instant::now).elapsed() > API_STARTUP_TIME;
                let error = PodError::Unreadable(Box::new(error));
                if is_final { Break(Err(error)) } else { Continue(error) }
            }
        });
        waited.await.flatten()
    }

    fn evaluate(&self, pod: Value, until: Until<'_>) -> ControlFlow<Result<Value, PodError>, PodError> {
        // The kubelet gives a reason, such as `OutOfcpu`, only to a pod that it has rejected or stopped.
        let was_stopped = pod.is_finished() && !pod["status"]["reason"].is_empty();
        let is_stuck = !self.waits_for_retries && status::container_statuses(&pod).any(status::cannot_start);

        if pod.is_deleting() {
            // Its command may exit with 0 on SIGTERM, without having done its work.
            Break(Err(PodError::Deleted))
        } else if until.is_reached(&pod) && !was_stopped {
            Break(Ok(pod))
        } else if pod.is_finished() || is_stuck {
            Break(Err(PodError::Failed { pod }))
        } else {
            Continue(PodError::TimedOut { pod })
        }
    }

    /// Deletes an object if it exists, and returns whether it was gone in time. A pod has then released its volumes.
    pub async fn delete(&self, collection: &str, name: &str) -> Result<bool, RequestError> {
        if !begin_deletion(self.client, &format!("{collection}/{}", escape(name)), DELETE_RETRY).await? {
            return Ok(true);
        }

        let target = Target::Named { collection: collection.to_owned(), name: name.to_owned() };
        let gone = target.wait(self.client, self.timeout, |read| match read {
            Ok(None) => Break(()),
            _ => Continue(()),
        });
        Ok(gone.await.is_ok())
    }

    /// Deletes those pods with a label of Seaworthy that `is_own` accepts or that a killed run has left.
    pub async fn delete_leftovers(
        &self,
        namespace: &str,
        label: &str,
        is_own: impl Fn(&Value) -> bool,
    ) -> Result<(), RequestError> {
        for pod in self.client.list(&labeled(namespace, label).list_path()).await? {
            // With this machine's clock, the pods of a concurrent run could look old.
            let is_abandoned = self.client.server_time().is_some_and(|now| is_past_deadline(&pod, now));
            let is_temporary = pod.label(label).is_some() && pod.name().starts_with("seaworthy-");

            if is_temporary && (is_abandoned || is_own(&pod)) {
                let path = format!("{}/{}", collection(namespace), escape(pod.name()));
                self.client.delete_by_uid(&path, &pod).await?;
            }
        }
        Ok(())
    }
}

/// Creates a pod, a Job, or an object that they need.
pub async fn create(client: &Client, collection: &str, object: &Value) -> Result<Value, RequestError> {
    let request = Request::new(Method::POST, collection).body(JSON, object);
    client.request(request.idempotent().retry(UNTIL_ACCOUNT_EXISTS)).await
}

/// Deletes an object and its dependents without waiting for them, and returns whether it existed.
pub async fn begin_deletion(client: &Client, path: &str, retry: Retry) -> Result<bool, RequestError> {
    // By default, the pods of a Job would be orphaned.
    let request = Request::new(Method::DELETE, path).body(JSON, &value!({"propagationPolicy": "Background"}));

    match client.request(request.idempotent().retry(retry)).await {
        Err(error) if error.code() == Some(404) => Ok(false),
        deleted => deleted.map(|_| true),
    }
}

/// Returns whether a pod has outlived its `activeDeadlineSeconds`, so that no run can still be using it.
fn is_past_deadline(pod: &Value, now: Time) -> bool {
    let started = pod["status"]["startTime"].as_time().or(pod["metadata"]["creationTimestamp"].as_time());
    let deadline = pod["spec"]["activeDeadlineSeconds"].as_i64();

    started
        .zip(deadline)
        .is_some_and(|(started, seconds)| now.since(started).as_secs() > seconds.unsigned_abs())
}

/// Returns the path of a namespace's pods.
pub fn collection(namespace: &str) -> String {
    format!("/api/v1/namespaces/{}/pods", escape(namespace))
}

/// Selects a pod by its name.
pub fn named(namespace: &str, name: &str) -> Target {
    Target::Named { collection: collection(namespace), name: name.to_owned() }
}

/// Selects pods with a label selector.
pub fn labeled(namespace: &str, selector: &str) -> Target {
    Target::Labeled { collection: collection(namespace), selector: selector.to_owned() }
}

/// Returns the Namespace for a pod, or `None` if it does not exist or RBAC allows neither `get` nor `list`.
pub async fn read_namespace(client: &Client, name: &str) -> Result<Option<Value>, RequestError> {
    let target = Target::Named { collection: "/api/v1/namespaces".to_owned(), name: name.to_owned() };
    match target.read(client).await {
        Err(error) if error.code() == Some(403) => {}
        result => return result,
    }

    match client.list(&target.list_path()).await {
        Err(error) if error.code() == Some(403) => Ok(None),
        listed => Ok(listed?.into_iter().find(|namespace| namespace.name() == name)),
    }
}

/// Returns the latest warning Event of a pod or Job. Only Events say why a mount fails or a Job has no pod.
pub async fn last_warning(client: &Client, object: &Value) -> Result<Option<Value>, RequestError> {
    let selector = escape(&format!("involvedObject.uid={},type=Warning", object.uid()));
    let path = format!("/api/v1/namespaces/{}/events?fieldSelector={selector}", escape(object.namespace()));

    Ok(client.list(&path).await?.into_iter().max_by_key(|event| event["lastTimestamp"].as_time()))
}
