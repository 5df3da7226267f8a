//! One Job and its pod: creating, waiting, running the agent, and deleting.

use super::super::agent::LAUNCHER;
use super::super::{CancelReason, CancelToken};
use super::api::{self, Api};
use super::layout::Layout;
use super::log::LogReader;
use super::records::Record;
use super::{AGENT_CONTAINER, ClusterError, INIT_CONTAINER, PROGRAM, quota};
use kubeclient::pods::{self, container_status, failure, status_summary};
use kubeclient::{Container, Target};
use object::{ObjectExt, Value};
use std::io::{Read, Write, empty, sink};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
/// How long a rejection may last. A new namespace gets its ServiceAccount with a delay.
const REJECTION_GRACE: Duration = Duration::from_secs(3);
/// How long the Job may have no pod if the reason cannot be read.
const UNEXPLAINED_TIMEOUT: Duration = Duration::from_secs(60);

/// A Job that is deleted when this value is dropped.
pub(super) struct Job {
    pub api: Arc<Api>,
    pub object: Value,
    record: Option<Record>,
    /// The token of the sandbox.
    cancel: CancelToken,
}

impl Job {
    pub(super) fn create(api: &Arc<Api>, object: &Value, cancel: &CancelToken) -> Result<Self, ClusterError> {
        let record = api.records.add(api, object.name()).map_err(ClusterError::Record)?;

        match api.create("jobs", object, cancel) {
            Ok(object) => Ok(Self { api: api.clone(), object, record, cancel: cancel.clone() }),
            Err(error) => {
                // After any other failure the Job may exist, so its record stays.
                let is_rejected = matches!(&error, ClusterError::Request { source, .. } if matches!(source.code(), Some(400..=404 | 422)));
                record.iter().filter(|_| is_rejected).for_each(Record::remove);
                Err(error)
            }
        }
    }

    /// Waits until the pod's init container runs. A quota that other pods use up is an error only after `quota_grace`.
    pub(super) fn await_pod(
        &self,
        timeout: Duration,
        quota_grace: Duration,
        has_siblings: bool,
        cancel: &CancelToken,
    ) -> Result<Value, ClusterError> {
        let api = &self.api;
        let pods = api::pods_of(&api.namespace, self.object.name());
        let mut is_announced = false;

        api.wait(&pods, timeout, cancel, |waited| {
            let namespace = api.namespace.clone();
            let is_late = waited > timeout;

            if let Some(pod) = api.request("list pods", cancel, async || pods.read(&api.client).await)? {
                let init = container_status(&pod, INIT_CONTAINER);
                if !init["state"]["running"].is_null() && !pod["status"]["podIP"].is_null() {
                    return Ok(Some(pod));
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
                        if is_late || waited > quota_grace || !quota::may_admit_later(&message) {
                            return Err(ClusterError::Rejected { namespace, message });
                        }
                        if !std::mem::replace(&mut is_announced, true) {
                            tracing::warn!(
                                "waiting for other pods in namespace {namespace} to end: {message}"
                            );
                        }
                    }
                    Ok(None) if is_late => return Err(ClusterError::NoPod { namespace }),
                    Err(_) if is_late || waited > UNEXPLAINED_TIMEOUT && !has_siblings => {
                        let account = &self.object["spec"]["template"]["spec"]["serviceAccountName"];
                        let account = account.as_str().map(str::to_owned);
                        return Err(ClusterError::NoPodOrEvents { namespace, account });
                    }
                    _ => {}
                }
            }

            Ok(None)
        })
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        let is_deleted = self.api.delete("jobs", self.object.name(), &self.cancel);

        // A canceled step runs until the kubelet has stopped it, and the next run must wait for that.
        let is_canceled =
            matches!(self.cancel.reason(), Some(CancelReason::Canceled | CancelReason::TimedOut));
        if is_deleted && !is_canceled {
            self.record.iter().for_each(Record::remove);
        }
    }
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
        let exec = async || self.api.client.exec(container, &command, input, output).await;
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
        let exec =
            async || self.api.client.exec(self.container(container), &command, &mut input, &mut output).await;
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

    pub(super) fn target(&self) -> Target {
        pods::named(&self.job.api.namespace, self.object.name())
    }

    /// Returns the current state of the pod.
    pub(super) fn get(&self, cancel: &CancelToken) -> Result<Value, ClusterError> {
        let api = &self.job.api;
        let path = api.path("pods", Some(self.object.name()));
        api.request("get the workflow's pod", cancel, async || api.client.get(&path).await)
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

        let api = &self.job.api;
        api.wait(&self.target(), timeout, cancel, |waited| {
            let pod = self.get(cancel)?;
            let is_starting = |name: &String| {
                let status = container_status(&pod, name);
                status["state"]["running"].is_null()
                    && status["lastState"].is_empty()
                    && failure(status).is_none()
            };
            let Some(starting) = names.iter().find(|name| is_starting(name)) else { return Ok(Some(pod)) };
            // The exit of the init container may have killed the command that caused it.
            let is_held = !container_status(&pod, INIT_CONTAINER)["state"]["running"].is_null();
            if is_held && waited > UNEXPLAINED_TIMEOUT {
                std::mem::replace(&mut sent, Ok(()))?;
            }
            if pod.is_finished() || waited > timeout {
                let status = failure(container_status(&pod, INIT_CONTAINER)).filter(|_| pod.is_finished());
                let status =
                    status.unwrap_or_else(|| format!("container {starting}: {}", status_summary(&pod)));
                return Err(ClusterError::PodNotRunning { namespace: api.namespace.clone(), status });
            }

            Ok(None)
        })
    }
}

impl Drop for Pod {
    fn drop(&mut self) {
        self.heartbeat.cancel();
    }
}
