//! The cluster runner: one Job per sandbox, and one ephemeral container per step.
//!
//! Ephemeral containers let each step run its own image and command, in an order that is known only at run
//! time. They cannot have resource limits, so the limits of the pod's first container apply to all of them.

mod error;
mod objects;

pub use error::ClusterError;

use super::output::from_exit_code;
use super::sandbox::{ContainerTask, ExitOutcome, Runner, Sandbox, SandboxFiles, SandboxSpec};
use super::{CancelReason, CancelToken, DEFAULT_IMAGE, SandboxError, parse_duration, random_hex};
use active_checks::{lacks_image, status_summary};
use api::rbac::{PolicyRule, Role};
use kubeclient::{Client, ClientConfig, Container, STRATEGIC_MERGE_PATCH, escape, path_of};
use object::{GroupVersionResource, ObjectExt, Value, value};
use objects::{container, job, job_name, mounts};
use std::io::{Read, Write};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::time::sleep;

/// The label on every created object. Its value identifies the run.
pub const LABEL: &str = "workflow.seaworthy.dev/run";

/// The name prefix of the volumes that the runner adds.
const VOLUME_PREFIX: &str = "seaworthy-";
const SERVICE_ACCOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The container that runs the agent.
const AGENT_CONTAINER: &str = "seaworthy";
/// The path of the binary in the Seaworthy image.
const PROGRAM: &str = "/usr/bin/seaworthy";
/// Directories that a volume must not hide, because images need their contents.
const SYSTEM_DIRECTORIES: [&str; 9] =
    ["", "/etc", "/usr", "/usr/bin", "/bin", "/sbin", "/lib", "/lib64", "/var"];
const POLL: Duration = Duration::from_millis(200);
/// How long a pod or an ephemeral container may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a killed container may take to terminate.
const KILL_TIMEOUT: Duration = Duration::from_secs(20);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
/// The Job's `activeDeadlineSeconds` if the workflow sets none: one day.
const DEFAULT_DEADLINE_SECONDS: i64 = 86_400;

/// Runs steps in a cluster. Its methods block on `runtime`, so they must not be called from inside it.
pub struct ClusterRunner {
    pub client_config: ClientConfig,
    /// The namespace of the Jobs, unless a workflow sets `job.namespace`.
    pub namespace: String,
    /// The Seaworthy image, which runs the agent.
    pub image: String,
    pub runtime: Handle,
}

impl ClusterRunner {
    /// Returns the Role that the runner needs in a namespace.
    pub fn role(namespace: &str) -> Role {
        let rules = [
            PolicyRule::new("batch", &["jobs"], &["create", "delete"]),
            PolicyRule::new("", &["pods"], &["get", "list"]),
            PolicyRule::new("", &["pods/log"], &["get"]),
            PolicyRule::new("", &["pods/exec"], &["get", "create"]),
            PolicyRule::new("", &["pods/ephemeralcontainers"], &["patch"]),
            PolicyRule::new("", &["secrets"], &["create", "get"]),
        ];
        Role::new("seaworthy-workflow", namespace, rules)
    }
}

impl Runner for ClusterRunner {
    fn open(&self, pod: &SandboxSpec) -> Result<Arc<dyn Sandbox>, SandboxError> {
        let mut mounts = mounts(pod);
        let is_mounted = |directory: &&str| mounts.iter().any(|mount| mount["mountPath"] == **directory);
        if let Some(directory) = SYSTEM_DIRECTORIES.into_iter().find(is_mounted) {
            return Err(ClusterError::SystemDirectory { directory }.into());
        }
        let namespace = pod.settings["job"]["namespace"].as_str().unwrap_or(&self.namespace).to_owned();
        let client = self.runtime.block_on(Client::open(&self.client_config));
        let client = client.map_err(|error| ClusterError::Open(Box::new(error)))?;
        let api = Arc::new(NamespacedClient { client, namespace, runtime: self.runtime.clone() });
        let run_id = random_hex::<4>();
        let job = JobGuard::create(&api, &job(pod, &job_name(&pod.name, &run_id), &run_id, &self.image))?;
        let timeout =
            pod.settings["timeouts"]["initialization"].as_str().filter(|timeout| !timeout.is_empty());
        let running = job.await_pod(timeout.map(parse_duration).transpose()?.unwrap_or(START_TIMEOUT))?;
        let agent = Agent { api, pod: running.name().to_owned() };
        let heartbeat = agent.start_heartbeat();
        // Admission mounts the ServiceAccount token only into the containers that a pod is created with.
        let containers = running["spec"]["containers"].items().iter();
        let admitted = containers.flat_map(|container| container["volumeMounts"].items());
        mounts.extend(admitted.filter(|mount| mount["mountPath"] == SERVICE_ACCOUNT_PATH).cloned());
        let address = running["status"]["podIP"].str().to_owned();
        Ok(Arc::new(PodSandbox { job, agent, address, mounts, count: AtomicUsize::new(0), heartbeat }))
    }
}

/// The client of one sandbox, shared by all threads that use it.
struct NamespacedClient {
    client: Client,
    namespace: String,
    runtime: Handle,
}

impl NamespacedClient {
    fn path(&self, resource: &str, name: Option<&str>) -> String {
        let group = if resource == "jobs" { "batch" } else { "" };
        path_of(&GroupVersionResource::new(group, "v1", resource), &self.namespace, name)
    }
}

/// A Job that is deleted when this guard is dropped.
struct JobGuard {
    api: Arc<NamespacedClient>,
    object: Value,
}

impl JobGuard {
    fn create(api: &Arc<NamespacedClient>, job: &Value) -> Result<Self, ClusterError> {
        let created = api.runtime.block_on(api.client.create(&api.path("jobs", None), job));
        let object = created.map_err(|error| ClusterError::CreateJob {
            namespace: api.namespace.clone(),
            name: job.name().to_owned(),
            source: Box::new(error),
        })?;
        tracing::debug!(namespace = api.namespace, job = object.name(), "created Job");
        Ok(Self { api: api.clone(), object })
    }

    /// Waits until the Job's pod is running and has an IP address.
    fn await_pod(&self, timeout: Duration) -> Result<Value, ClusterError> {
        let api = &self.api;
        let selector = escape(&format!("job-name={}", self.object.name()));
        let pods = format!("{}?labelSelector={selector}", api.path("pods", None));
        let not_running = |pod: Option<Value>| {
            let namespace = api.namespace.clone();
            match pod {
                None => ClusterError::NoPod { namespace },
                Some(pod) if lacks_image(&pod) => {
                    ClusterError::ImageUnavailable { namespace, status: status_summary(&pod) }
                }
                Some(pod) => ClusterError::PodNotRunning { namespace, status: status_summary(&pod) },
            }
        };
        let check = async || match api.client.list(&pods).await.map(|pods| pods.into_iter().next()) {
            Err(error) => ControlFlow::Break(Err(ClusterError::ListPods(Box::new(error)))),
            Ok(Some(pod)) if pod.phase() == "Running" && !pod["status"]["podIP"].is_null() => {
                ControlFlow::Break(Ok(pod))
            }
            Ok(Some(pod)) if pod.is_finished() || lacks_image(&pod) => {
                ControlFlow::Break(Err(not_running(Some(pod))))
            }
            Ok(pod) => ControlFlow::Continue(pod),
        };
        api.runtime
            .block_on(kubeclient::wait(timeout, POLL, check))
            .unwrap_or_else(|pod| Err(not_running(pod)))
    }
}

impl Drop for JobGuard {
    fn drop(&mut self) {
        let api = &self.api;
        let path = api.path("jobs", Some(self.object.name()));
        // If this fails, the pod exits when the heartbeat stops, and the Job's TTL removes it a minute later.
        if let Err(error) = api.runtime.block_on(api.client.delete_by_uid(&path, &self.object)) {
            tracing::debug!(namespace = api.namespace, job = self.object.name(), %error, "could not delete Job");
        }
    }
}

/// Runs commands of the [`agent`](super::agent) in the pod's first container.
#[derive(Clone)]
struct Agent {
    api: Arc<NamespacedClient>,
    pod: String,
}

impl Agent {
    fn container<'a>(&'a self, name: &'a str) -> Container<'a> {
        Container { namespace: &self.api.namespace, pod: &self.pod, name }
    }

    async fn exec(
        &self,
        args: &[&str],
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<(), ClusterError> {
        let command = [&[PROGRAM, "workflow", "inside"], args].concat();
        let result = self.api.client.exec(self.container(AGENT_CONTAINER), &command, input, output).await;
        result.map_err(|error| ClusterError::Exec(Box::new(error)))
    }

    fn command(
        &self,
        args: &[&str],
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<(), SandboxError> {
        Ok(self.api.runtime.block_on(self.exec(args, input, output))?)
    }

    /// Keeps the pod alive until the returned token is canceled.
    fn start_heartbeat(&self) -> CancelToken {
        let token = CancelToken::new(CancelReason::Done, None);
        let (agent, until) = (self.clone(), token.clone());
        std::thread::spawn(move || {
            while until.sleep(HEARTBEAT_INTERVAL).is_none() {
                // The pod tolerates several missed heartbeats.
                if let Err(error) = agent.command(&["beat"], &mut std::io::empty(), &mut std::io::sink()) {
                    tracing::debug!(pod = agent.pod, %error, "heartbeat failed");
                }
            }
        });
        token
    }
}

/// The pod of a Job.
struct PodSandbox {
    job: JobGuard,
    agent: Agent,
    address: String,
    mounts: Vec<Value>,
    /// The number of steps started so far.
    count: AtomicUsize,
    heartbeat: CancelToken,
}

impl PodSandbox {
    async fn run_step(
        &self,
        task: &ContainerTask,
        on_line: &(dyn Fn(&str) + Sync),
        cancel: &CancelToken,
    ) -> Result<ExitOutcome, ClusterError> {
        let name = format!("step-{}", self.count.fetch_add(1, Ordering::Relaxed));
        let api = &self.job.api;
        let (container, secret) = container(&self.job.object, &self.mounts, task, &name);
        let created = api.client.create(&api.path("secrets", None), &secret).await;
        created.map_err(|error| ClusterError::CreateSecret(Box::new(error)))?;
        let pod = api.path("pods", Some(&self.agent.pod));
        let patch = value!({"spec": {"ephemeralContainers": [container]}});
        let added =
            api.client.patch(&format!("{pod}/ephemeralcontainers"), STRATEGIC_MERGE_PATCH, &patch).await;
        added.map_err(|error| ClusterError::AddContainer(Box::new(error)))?;
        let started = Instant::now();
        let mut reader = LogReader { on_line, second: String::new(), in_second: 0, rest: Vec::new() };
        let mut ending = None;
        loop {
            let object = api.client.get(&pod).await.map_err(|error| ClusterError::GetPod(Box::new(error)))?;
            let status = object["status"]["ephemeralContainerStatuses"]
                .items()
                .iter()
                .find(|status| status["name"] == *name);
            let status = status.cloned().unwrap_or_default();
            let state = &status["state"];
            if state["terminated"].as_map().is_some() {
                // Read the last lines of its log.
                self.follow(&name, &mut reader, cancel, &mut Some((CancelReason::Done, Instant::now())))
                    .await?;
                return Ok(ending.map_or_else(
                    || outcome(&state["terminated"], task),
                    |(reason, _)| ExitOutcome::Stopped(reason),
                ));
            }
            if object.is_finished() {
                let is_late = object["status"]["reason"] == "DeadlineExceeded";
                let reason = format!("terminated together with its pod: {}", status_summary(&object));
                return Ok(if is_late {
                    ExitOutcome::Stopped(CancelReason::TimedOut)
                } else {
                    ExitOutcome::Killed(reason)
                });
            }
            if state["running"].as_map().is_some() {
                self.follow(&name, &mut reader, cancel, &mut ending).await?;
            } else {
                let as_pod = value!({"status": {"containerStatuses": [status.clone()], "phase": "Pending"}});
                let reason = state["waiting"]["reason"].str();
                if lacks_image(&as_pod) || reason.ends_with("Error") || started.elapsed() > START_TIMEOUT {
                    return Ok(ExitOutcome::Error(format!(
                        "the step's container did not start: {}",
                        status_summary(&as_pod)
                    )));
                }
                if let Some(reason) = cancel.reason() {
                    return Ok(ExitOutcome::Stopped(reason));
                }
            }
            if ending.is_some_and(|(_, since): (_, Instant)| since.elapsed() > KILL_TIMEOUT) {
                return Err(ClusterError::KillFailed);
            }
            sleep(POLL).await;
        }
    }

    /// Streams a container's log until it ends. On cancellation, kills the container's processes.
    async fn follow(
        &self,
        name: &str,
        reader: &mut LogReader<'_>,
        cancel: &CancelToken,
        ending: &mut Option<(CancelReason, Instant)>,
    ) -> Result<(), ClusterError> {
        let log = self.job.api.client.follow(self.agent.container(name), &reader.second).await;
        let Some(mut log) = log.map_err(|error| ClusterError::ReadLog(Box::new(error)))? else {
            return Ok(());
        };
        let mut skips = std::mem::take(&mut reader.in_second);
        loop {
            tokio::select! {
                bytes = log.next() => match bytes {
                    Some(bytes) => reader.push(&bytes, &mut skips),
                    None => return Ok(()),
                },
                () = sleep(POLL) => {}
            }
            match (&ending, cancel.reason()) {
                (Some((_, since)), _) if since.elapsed() > KILL_TIMEOUT => return Ok(()),
                (None, Some(reason)) => {
                    *ending = Some((reason, Instant::now()));
                    self.agent.exec(&["end"], &mut std::io::empty(), &mut std::io::sink()).await?;
                }
                _ => {}
            }
        }
    }
}

/// Splits a log stream into lines. `sinceTime` has a resolution of one second, so after a reconnect the lines
/// of that second are repeated and must be skipped.
struct LogReader<'a> {
    on_line: &'a (dyn Fn(&str) + Sync),
    /// The timestamp of the last line, truncated to seconds. `in_second` counts the lines with that
    /// timestamp.
    second: String,
    in_second: usize,
    rest: Vec<u8>,
}

impl LogReader<'_> {
    fn push(&mut self, bytes: &[u8], skips: &mut usize) {
        self.rest.extend_from_slice(bytes);
        while let Some(end) = self.rest.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = self.rest.drain(..=end).collect();
            let line = String::from_utf8_lossy(&line);
            let (time, text) = line.trim_end_matches(['\n', '\r']).split_once(' ').unwrap_or((&line, ""));
            let second = time.split('.').next().unwrap_or_default().trim_end_matches('Z').to_owned() + "Z";
            if second == self.second {
                self.in_second += 1;
            } else {
                (self.second, self.in_second) = (second, 1);
            }
            if self.in_second > *skips {
                *skips = 0;
                (self.on_line)(text);
            }
        }
    }
}

/// Converts a container's `terminated` state.
fn outcome(terminated: &Value, task: &ContainerTask) -> ExitOutcome {
    let message = terminated["message"].str();
    match terminated["reason"].str() {
        "OOMKilled" => ExitOutcome::Killed("OOMKilled; raise container.resources.limits.memory".to_owned()),
        "StartError" | "ContainerCannotRun"
            if message.contains("not found") || message.contains("no such file") =>
        {
            let image = task.container["image"].as_str().unwrap_or(DEFAULT_IMAGE);
            let first = task.command.as_ref().and_then(|words| words.first().cloned());
            ExitOutcome::MissingPrograms(vec![format!(
                "{} (in image {image})",
                first.unwrap_or_else(|| "/bin/sh".to_owned())
            )])
        }
        "StartError" | "ContainerCannotRun" => {
            ExitOutcome::Error(format!("the step's container did not start: {message}"))
        }
        _ => from_exit_code(terminated["exitCode"].as_i64().unwrap_or(-1) as i32),
    }
}

impl Sandbox for PodSandbox {
    fn run(
        &self,
        task: &ContainerTask,
        on_line: &(dyn Fn(&str) + Sync),
        cancel: &CancelToken,
    ) -> ExitOutcome {
        let outcome = self.job.api.runtime.block_on(self.run_step(task, on_line, cancel));
        outcome.unwrap_or_else(|error| ExitOutcome::Error(error.to_string()))
    }

    fn address(&self) -> String {
        self.address.clone()
    }

    fn is_reachable(&self, url: &str, limit: Duration, _: &Handle) -> bool {
        let seconds = limit.as_secs().max(1).to_string();
        self.agent.command(&["answers", url, &seconds], &mut std::io::empty(), &mut std::io::sink()).is_ok()
    }

    fn has_volumes(&self) -> bool {
        true
    }

    fn files(&self) -> &dyn SandboxFiles {
        &self.agent
    }
}

impl SandboxFiles for Agent {
    fn write(&self, path: &str, mut content: &[u8], mode: u32) -> Result<(), SandboxError> {
        self.command(&["write", path, &format!("{mode:o}")], &mut content, &mut std::io::sink())
    }

    fn put(&self, directory: &str, tar: &mut dyn Read) -> Result<(), SandboxError> {
        self.command(&["put", directory], tar, &mut std::io::sink())
    }

    fn outputs(&self) -> Result<Vec<(String, Vec<u8>)>, SandboxError> {
        let mut packed = Vec::new();
        self.command(&["outputs"], &mut std::io::empty(), &mut packed)?;
        super::content::unpack(&packed)
    }

    fn get(&self, directory: &str, patterns: &[String], tar: &mut dyn Write) -> Result<(), SandboxError> {
        let words: Vec<&str> =
            ["get", directory].into_iter().chain(patterns.iter().map(String::as_str)).collect();
        self.command(&words, &mut std::io::empty(), tar)
    }
}

impl Drop for PodSandbox {
    fn drop(&mut self) {
        self.heartbeat.cancel();
    }
}
