//! One Job and its pod: creating, waiting, running the agent, and deleting.

use super::super::agent::LAUNCHER;
use super::super::{CancelReason, CancelToken};
use super::layout::Layout;
use super::log::LogReader;
use super::{AGENT_CONTAINER, ClusterError, INIT_CONTAINER, POLL, PROGRAM};
use active_checks::{lacks_image, status_summary};
use kubeclient::{Client, Container, RequestError, escape, path_of};
use object::{GroupVersionResource, ObjectExt, Value, value};
use std::io::{Read, Write, empty, sink};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
/// The timeout of a command of the agent, such as a transfer or a clone.
const EXEC_TIMEOUT: Duration = Duration::from_mins(60);
/// How long a command of the agent may continue after the run is canceled.
const CANCEL_GRACE: Duration = Duration::from_secs(3);
/// How long a rejection may last. A new namespace gets its ServiceAccount with a delay.
const REJECTION_GRACE: Duration = Duration::from_secs(3);
/// How long the Job may have no pod if the reason cannot be read.
const UNEXPLAINED_TIMEOUT: Duration = Duration::from_secs(60);

/// The client of one sandbox, shared by all threads that use it.
pub(super) struct Api {
    pub client: Client,
    pub namespace: String,
    pub runtime: Handle,
}

impl Api {
    pub(super) fn path(&self, resource: &str, name: Option<&str>) -> String {
        let group = if resource == "jobs" { "batch" } else { "" };
        path_of(&GroupVersionResource::new(group, "v1", resource), &self.namespace, name)
    }

    /// Waits for a request until [`EXEC_TIMEOUT`], or until shortly after `cancel` fires.
    pub(super) fn request<T>(
        &self,
        action: &str,
        cancel: &CancelToken,
        request: impl Future<Output = Result<T, RequestError>>,
    ) -> Result<T, ClusterError> {
        let canceled = async {
            while interruption(cancel).is_none() {
                tokio::time::sleep(POLL).await;
            }
            tokio::time::sleep(CANCEL_GRACE).await;
        };
        self.runtime.block_on(async {
            tokio::select! {
                result = request => result.map_err(ClusterError::request(action)),
                () = canceled => Err(ClusterError::Canceled),
                () = tokio::time::sleep(EXEC_TIMEOUT) => Err(ClusterError::Unresponsive),
            }
        })
    }

    pub(super) fn create(&self, resource: &str, object: &Value) -> Result<Value, ClusterError> {
        // This is not canceled, because the object could then be neither used nor deleted.
        let created = self.runtime.block_on(self.client.create(&self.path(resource, None), object));
        created.map_err(ClusterError::request(format!(
            "create {} {}/{}",
            object.kind(),
            self.namespace,
            object.name()
        )))
    }

    pub(super) fn delete(&self, resource: &str, object: &Value) {
        let path = self.path(resource, Some(object.name()));
        // If this fails, the pod exits when the heartbeat stops, and the Job's TTL removes it a minute later.
        if let Err(error) = self.runtime.block_on(self.client.delete_by_uid(&path, object)) {
            tracing::debug!(path, %error, "could not delete");
        }
    }

    /// Returns the reason and message of the latest warning about an object.
    fn warning(&self, object: &Value, cancel: &CancelToken) -> Result<Option<Value>, ClusterError> {
        let selector = escape(&format!("involvedObject.uid={},type=Warning", object.uid()));
        let path = format!("{}?fieldSelector={selector}", self.path("events", None));
        let events = self.request("list events", cancel, self.client.list(&path))?;
        Ok(events.into_iter().max_by_key(|event| event["lastTimestamp"].str().to_owned()))
    }
}

/// Returns why waiting must end. A worker that `failFast` cancels still gets its pod, and then skips its steps.
pub(super) fn interruption(cancel: &CancelToken) -> Option<CancelReason> {
    cancel.reason().filter(|reason| *reason != CancelReason::FailedFast)
}

/// A Job that is deleted when this value is dropped.
pub(super) struct Job {
    pub api: Arc<Api>,
    pub object: Value,
}

impl Job {
    /// Waits until the pod's init container runs. An exceeded quota is an error only after `quota_grace`.
    pub(super) fn await_pod(
        &self,
        timeout: Duration,
        quota_grace: Duration,
        cancel: &CancelToken,
    ) -> Result<Value, ClusterError> {
        let api = &self.api;
        let started = Instant::now();
        let selector = escape(&format!("job-name={}", self.object.name()));
        let pods = format!("{}?labelSelector={selector}", api.path("pods", None));

        while interruption(cancel).is_none() {
            let namespace = api.namespace.clone();
            let waited = started.elapsed();
            let is_late = waited > timeout;

            if let Some(pod) = api.request("list pods", cancel, api.client.list(&pods))?.pop() {
                let init = container_status(&pod, INIT_CONTAINER);
                if !init["state"]["running"].is_null() && !pod["status"]["podIP"].is_null() {
                    return Ok(pod);
                }

                if let Some(status) = failure(init) {
                    // The init container has the workflow's mounts and security context, which may be at fault.
                    return Err(if init["state"]["waiting"]["reason"] == "CreateContainerConfigError" {
                        ClusterError::PodNotRunning { namespace, status }
                    } else {
                        ClusterError::AgentUnavailable { namespace, status }
                    });
                }

                if pod.is_finished() || is_late {
                    let warning = api.warning(&pod, cancel).ok().flatten().unwrap_or_default();
                    let status = match (status_summary(&pod), warning["message"].as_str()) {
                        (status, Some(message)) if !status.contains(message) => {
                            format!("{status}; {}: {message}", warning["reason"].str())
                        }
                        (status, _) => status,
                    };
                    return Err(ClusterError::PodNotRunning { namespace, status });
                }
            } else if waited > REJECTION_GRACE || is_late {
                match api.warning(&self.object, cancel) {
                    Ok(Some(event)) => {
                        let message =
                            event["message"].str().trim_start_matches("Error creating: ").to_owned();
                        // A quota may have room again when other pods end, so that rejection gets a grace period.
                        if is_late || waited > quota_grace || !message.contains("exceeded quota") {
                            return Err(ClusterError::Rejected { namespace, message });
                        }
                    }
                    Ok(None) if is_late => return Err(ClusterError::NoPod { namespace }),
                    Err(_) if is_late || waited > UNEXPLAINED_TIMEOUT.max(quota_grace) => {
                        let account = &self.object["spec"]["template"]["spec"]["serviceAccountName"];
                        let account = account.as_str().map(str::to_owned);
                        return Err(ClusterError::NoPodOrEvents { namespace, account });
                    }
                    _ => {}
                }
            }

            std::thread::sleep(POLL);
        }

        Err(ClusterError::Canceled)
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        self.api.delete("jobs", &self.object);
    }
}

/// Returns the status of a container or init container.
pub(super) fn container_status<'a>(pod: &'a Value, name: &str) -> &'a Value {
    let lists = ["initContainerStatuses", "containerStatuses"].map(|list| pod["status"][list].items());
    lists.into_iter().flatten().find(|status| status["name"] == name).unwrap_or(&Value::Null)
}

/// Describes why a container has terminated or cannot start.
pub(super) fn failure(status: &Value) -> Option<String> {
    let waiting = &status["state"]["waiting"];
    let terminated = &status["state"]["terminated"];
    let is_stuck = waiting["reason"].str().ends_with("Error")
        || lacks_image(&value!({"status": {"containerStatuses": [status.clone()]}}));
    let state = if is_stuck { waiting } else { terminated.as_map().map(|_| terminated)? };
    Some(
        format!("{}: {}", state["reason"].str(), state["message"].str().trim())
            .trim_end_matches(": ")
            .to_owned(),
    )
}

/// Runs commands of the [`agent`](super::super::agent) in a pod.
#[derive(Clone)]
pub(super) struct Agent {
    api: Arc<Api>,
    pod: String,
    /// Whether the init container has been told to exit.
    is_released: Arc<AtomicBool>,
}

impl Agent {
    pub(super) fn container<'a>(&'a self, name: &'a str) -> Container<'a> {
        Container { namespace: &self.api.namespace, pod: &self.pod, name }
    }

    pub(super) fn is_released(&self) -> bool {
        self.is_released.load(Ordering::Relaxed)
    }

    /// Runs a command in the container that has the Seaworthy image.
    pub(super) fn run(
        &self,
        args: &[&str],
        input: &mut dyn Read,
        output: &mut dyn Write,
        cancel: &CancelToken,
    ) -> Result<(), ClusterError> {
        let container = self.container(if self.is_released() { AGENT_CONTAINER } else { INIT_CONTAINER });
        let command = [&[PROGRAM, "workflow", "inside"], args].concat();
        let exec = self.api.client.exec(container, &command, input, output);
        self.api.request("run a command in the workflow's pod", cancel, exec)
    }

    /// Runs a command in a step's container, and returns its output.
    pub(super) fn run_in(
        &self,
        container: &str,
        args: &[&str],
        mut input: &[u8],
        cancel: &CancelToken,
    ) -> Result<Vec<u8>, ClusterError> {
        let command = [&[LAUNCHER], args].concat();
        let mut output = Vec::new();
        let exec = self.api.client.exec(self.container(container), &command, &mut input, &mut output);
        self.api.request("run a command in the step's container", cancel, exec)?;
        Ok(output)
    }
}

/// The pod of a Job. It stays alive until this value is dropped.
pub(super) struct Pod {
    pub job: Job,
    pub layout: Layout,
    /// The pod as it was when its init container started.
    pub object: Value,
    pub agent: Agent,
    /// The position in the log of each container of the layout.
    pub logs: Vec<Mutex<LogReader>>,
    heartbeat: CancelToken,
}

impl Pod {
    pub(super) fn new(job: Job, layout: Layout, object: Value) -> Self {
        let agent =
            Agent { api: job.api.clone(), pod: object.name().to_owned(), is_released: Arc::default() };
        let heartbeat = CancelToken::new(CancelReason::Done, None);
        let beating = agent.clone();
        let until = heartbeat.clone();
        std::thread::spawn(move || {
            while until.sleep(HEARTBEAT_INTERVAL).is_none() {
                let limit = until.child(CancelReason::TimedOut, Some(HEARTBEAT_INTERVAL));
                // The pod tolerates several missed heartbeats.
                if let Err(error) = beating.run(&["beat"], &mut empty(), &mut sink(), &limit) {
                    tracing::debug!(pod = beating.pod, %error, "heartbeat failed");
                }
            }
        });
        let logs = layout.containers.iter().map(|_| Mutex::default()).collect();
        Self { job, layout, object, agent, logs, heartbeat }
    }

    /// Returns the current state of the pod.
    pub(super) fn get(&self, cancel: &CancelToken) -> Result<Value, ClusterError> {
        let api = &self.job.api;
        api.request(
            "get the workflow's pod",
            cancel,
            api.client.get(&api.path("pods", Some(self.object.name()))),
        )
    }

    /// Lets the init container exit, and waits until every container has started or failed. Returns the pod.
    pub(super) fn release(&self, timeout: Duration, cancel: &CancelToken) -> Result<Value, ClusterError> {
        let mut sent = Ok(());
        if !self.agent.is_released() {
            sent = self.agent.run(&["release"], &mut empty(), &mut sink(), cancel);
            self.agent.is_released.store(true, Ordering::Relaxed);
        }
        let names = (0..self.layout.containers.len()).map(|at| self.layout.name(at));
        let names: Vec<String> = names.chain([AGENT_CONTAINER.to_owned()]).collect();
        let started = Instant::now();
        while interruption(cancel).is_none() {
            let pod = self.get(cancel)?;
            let is_starting = |name: &String| {
                let status = container_status(&pod, name);
                status["state"]["running"].is_null()
                    && status["lastState"].is_empty()
                    && failure(status).is_none()
            };
            let Some(starting) = names.iter().find(|name| is_starting(name)) else { return Ok(pod) };
            // The exit of the init container may have killed the command that caused it.
            let is_held = !container_status(&pod, INIT_CONTAINER)["state"]["running"].is_null();
            if is_held && started.elapsed() > UNEXPLAINED_TIMEOUT {
                std::mem::replace(&mut sent, Ok(()))?;
            }
            if pod.is_finished() || started.elapsed() > timeout {
                let status = failure(container_status(&pod, INIT_CONTAINER)).filter(|_| pod.is_finished());
                let status =
                    status.unwrap_or_else(|| format!("container {starting}: {}", status_summary(&pod)));
                return Err(ClusterError::PodNotRunning {
                    namespace: self.job.api.namespace.clone(),
                    status,
                });
            }
            std::thread::sleep(POLL);
        }
        Err(ClusterError::Canceled)
    }
}

impl Drop for Pod {
    fn drop(&mut self) {
        self.heartbeat.cancel();
    }
}
