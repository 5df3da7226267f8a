//! The cluster runner: steps run in the ordinary containers of a Job's pod.
//!
//! A pod has an init container, which copies the [`agent`](super::agent) into a volume, a container that keeps
//! the files accessible, and a container for each image and set of resources that the steps are expected to need.
//! In a step's container, the agent waits for commands. Their order may therefore depend on conditions and retries.
//!
//! The containers of a pod cannot change. If a step needs another container, such as one for another user or for
//! its image's own entrypoint, the sandbox copies its files to the pod of a new Job.

mod api;
mod error;
mod layout;
mod log;
mod objects;
mod placement;
mod pod;
mod quota;
mod records;
mod step;

pub use error::ClusterError;
pub(super) use layout::ENTRYPOINT_CONTAINER;
pub use records::{JOB_RECORDS_VARIABLE, remove_abandoned_jobs};

use self::api::{Api, Outages};
use super::agent::LIMITS;
use super::sandbox::{ContainerTask, ExitOutcome, Runner, Sandbox, SandboxFiles, SandboxSpec};
use super::{CancelReason, CancelToken, SandboxError, parse_duration};
use ::api::rbac::{PolicyRule, Role};
use kubeclient::{Client, ClientConfig};
use object::{Value, value};
use placement::Placement;
use pod::Pod;
use records::Records;
use std::collections::BTreeSet;
use std::io::{Read, Write, empty, sink};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use step::RunningStep;
use tokio::runtime::Handle;

/// The label on every created object. Its value identifies the run.
pub const LABEL: &str = "workflow.seaworthy.dev/run";

/// The containers that run the Seaworthy image.
const INIT_CONTAINER: &str = "seaworthy-init";
const AGENT_CONTAINER: &str = "seaworthy";
/// The path of the binary in the Seaworthy image.
const PROGRAM: &str = "/usr/bin/seaworthy";
const POLL: Duration = Duration::from_millis(200);
/// How long a pod or its containers may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(300);
/// How much longer a pod waits for a heartbeat than the runner waits for the API server.
const HEARTBEAT_MARGIN: Duration = Duration::from_secs(60);
/// How much longer than its own timeout a readiness probe may take, to start the agent.
const PROBE_OVERHEAD: Duration = Duration::from_secs(30);

/// Runs steps in a cluster. Its methods block on `runtime`, so they must not be called from inside it.
pub struct ClusterRunner {
    pub client_config: ClientConfig,
    /// The namespace of the Jobs, unless a workflow sets `job.namespace`.
    pub namespace: String,
    /// The Seaworthy image, which runs the agent.
    pub image: String,
    /// The image of steps that name none.
    pub step_image: String,
    /// The ServiceAccount of pods that name none.
    pub service_account: Option<String>,
    /// The names of Secrets that are added to each pod's `imagePullSecrets`.
    pub pull_secrets: Vec<String>,
    /// The directory that [`JOB_RECORDS_VARIABLE`] names.
    pub job_records: Option<PathBuf>,
    pub runtime: Handle,
    /// Start with the default.
    pub opened: Mutex<OpenedSandboxes>,
}

/// What the earlier sandboxes of a run pass on to later ones.
#[derive(Debug, Default)]
pub struct OpenedSandboxes {
    /// The namespaces that have no Jobs of earlier runs.
    namespaces: BTreeSet<String>,
    /// A service or a worker must outlast an outage as long as the step that has started it.
    patience: Duration,
}

impl ClusterRunner {
    /// Returns the Role that the runner needs in a namespace.
    pub fn role(namespace: &str) -> Role {
        let rules = [
            PolicyRule::new("batch", &["jobs"], &["create", "delete"]),
            PolicyRule::new("", &["pods"], &["get", "list", "watch"]),
            PolicyRule::new("", &["pods/log"], &["get"]),
            PolicyRule::new("", &["pods/exec"], &["get", "create"]),
            PolicyRule::new("", &["secrets"], &["create"]),
            PolicyRule::new("", &["secrets"], &["get"]),
            PolicyRule::new("", &["configmaps"], &["get"]),
            PolicyRule::new("", &["events"], &["list"]),
            PolicyRule::new("", &["persistentvolumeclaims"], &["create", "patch", "delete"]),
            // In a Role, this covers only its own Namespace, which has the UIDs that OpenShift allows.
            PolicyRule::new("", &["namespaces"], &["get"]),
        ];
        Role::new("seaworthy-workflow", namespace, rules)
    }
}

impl Runner for ClusterRunner {
    fn open(&self, spec: &SandboxSpec) -> Result<Arc<dyn Sandbox>, SandboxError> {
        let mut spec = SandboxSpec { step_image: self.step_image.clone(), ..spec.clone() };
        let settings = &mut spec.settings;
        if let Some(volume) =
            settings["pod"]["volumes"].items().iter().map(Value::to_string).find(|text| text.contains("{{"))
        {
            return Err(ClusterError::UnresolvedVolume { volume }.into());
        }
        if settings["pod"]["serviceAccountName"].str().is_empty() && self.service_account.is_some() {
            settings.set(&["pod", "serviceAccountName"], self.service_account.clone());
        }
        for name in &self.pull_secrets {
            settings.push(&["pod", "imagePullSecrets"], value!({"name": name.as_str()}));
        }
        let timeout = settings["timeouts"]["initialization"].as_str().filter(|timeout| !timeout.is_empty());
        let timeout = timeout.map(parse_duration).transpose()?.unwrap_or(START_TIMEOUT);
        let namespace = settings["job"]["namespace"].as_str().unwrap_or(&self.namespace).to_owned();
        let client = self.runtime.block_on(Client::open(&self.client_config));
        let client = client.map_err(|error| ClusterError::Open(Box::new(error)))?;

        let mut opened = self.opened.lock().unwrap_or_else(PoisonError::into_inner);
        opened.patience = opened.patience.max(spec.patience);
        spec.patience = opened.patience;

        // A server's cluster is known to exist, so its runs wait from the first request.
        let may_be_wrong = opened.namespaces.is_empty() && self.job_records.is_none();
        let outages = if may_be_wrong { Outages::before_first_response() } else { Outages::default() };
        let api = Arc::new(Api {
            client,
            namespace,
            runtime: self.runtime.clone(),
            patience: spec.patience,
            records: self.job_records.clone().map_or(Records::User, Records::Server),
            outages: Mutex::new(outages),
        });
        if !opened.namespaces.contains(&api.namespace) {
            api.records.clear_namespace(&api, &spec.cancel)?;
            opened.namespaces.insert(api.namespace.clone());
        }
        drop(opened);

        let cancel = spec.cancel.clone();
        let is_service = spec.is_service;
        let placement = Mutex::new(Placement::new(api, spec, self.image.clone(), timeout)?);
        Ok(Arc::new(PodSandbox {
            placement,
            cancel,
            is_service,
            current: AtomicUsize::new(0),
            has_started: AtomicBool::new(false),
        }))
    }
}

/// The pod of a workflow, worker or service.
struct PodSandbox {
    placement: Mutex<Placement>,
    /// Ends the whole sandbox, not only a step.
    cancel: CancelToken,
    is_service: bool,
    /// The position of the latest step's container in the pod's layout.
    current: AtomicUsize,
    has_started: AtomicBool,
}

impl PodSandbox {
    fn placement(&self) -> MutexGuard<'_, Placement> {
        self.placement.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn pod(&self) -> Result<Arc<Pod>, ClusterError> {
        self.placement().any_pod()
    }

    fn agent(&self, args: &[&str], input: &mut dyn Read, output: &mut dyn Write) -> Result<(), SandboxError> {
        Ok(self.pod()?.agent.run(args, input, output, &self.cancel)?)
    }

    /// Returns the pod, in order to write files to it.
    fn pod_for_writing(&self) -> Result<Arc<Pod>, ClusterError> {
        self.placement().has_new_files = true;
        self.pod()
    }

    fn run_step(
        &self,
        task: &ContainerTask,
        on_line: &(dyn Fn(&str) + Sync),
        cancel: &CancelToken,
    ) -> Result<ExitOutcome, ClusterError> {
        let (pod, at, restarts) = {
            let _paused = cancel.pause_below(&self.cancel);
            let mut placement = self.placement();
            let (pod, at) = placement.place(task)?;
            placement.is_pinned = self.is_service;
            if pod.layout.containers[at].entrypoint_args.is_some() {
                placement.start_entrypoint(&pod, task)?;
            }
            let restarts = placement.restarts(&pod);
            (pod, at, restarts)
        };
        self.current.store(at, Ordering::Relaxed);
        self.has_started.store(true, Ordering::Relaxed);
        RunningStep { pod: &pod, at, task, on_line, restarts, sandbox_cancel: &self.cancel }.run(cancel)
    }
}

impl Sandbox for PodSandbox {
    fn await_cluster(&self, cancel: &CancelToken) {
        let pod = self.placement().pod.clone();
        // The next request reports any error.
        drop(pod.map(|pod| pod.get(cancel)));
    }

    fn prepare(&self, task: &ContainerTask, cancel: &CancelToken) -> Result<(), SandboxError> {
        let _paused = cancel.pause_below(&self.cancel);
        match self.placement().place(task) {
            Ok((_, at)) => self.current.store(at, Ordering::Relaxed),
            // `run` reports the step as stopped.
            Err(ClusterError::Canceled) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    fn run(
        &self,
        task: &ContainerTask,
        on_line: &(dyn Fn(&str) + Sync),
        cancel: &CancelToken,
    ) -> ExitOutcome {
        if let Some(reason) = cancel.reason() {
            return ExitOutcome::Stopped(reason);
        }
        self.run_step(task, on_line, cancel).unwrap_or_else(|error| match self.cancel.reason() {
            Some(reason) => ExitOutcome::Stopped(reason),
            None => ExitOutcome::Error(error.to_string()),
        })
    }

    fn describe(&self) -> Result<Value, SandboxError> {
        let pod = self.pod()?;
        let name = pod.layout.name(self.current.load(Ordering::Relaxed).min(pod.layout.containers.len() - 1));
        let mut packed = Vec::new();
        // The entries of a downward API volume are symlinks into this directory.
        self.get(&format!("{LIMITS}/..data/{name}"), &["*".to_owned()], &mut packed)?;
        let container = pod.object["spec"]["containers"]
            .items()
            .iter()
            .find(|container| container["name"] == name.as_str());
        let mut resources = container.map(|container| container["resources"].clone()).unwrap_or_default();
        for (resource, limit) in super::content::unpack(&packed)? {
            let unit = if resource == "cpu" { "m" } else { "" };
            resources
                .set(&["limits", resource.as_str()], format!("{}{unit}", String::from_utf8_lossy(&limit)));
        }
        Ok(pod.object.clone().with(&["resources"], resources))
    }

    fn has_started(&self) -> bool {
        self.has_started.load(Ordering::Relaxed)
    }

    fn address(&self) -> String {
        let placement = self.placement();
        placement.pod.as_ref().map(|pod| pod.object["status"]["podIP"].str().to_owned()).unwrap_or_default()
    }

    fn is_reachable(&self, url: &str, limit: Duration, _: &Handle) -> bool {
        let seconds = limit.as_secs().max(1).to_string();
        self.agent(&["answers", url, &seconds], &mut empty(), &mut sink()).is_ok()
    }

    fn passes_probe(&self, task: &ContainerTask, limit: Duration) -> bool {
        let seconds = limit.as_secs().max(1).to_string();
        let request = step::request(task, "");
        let cancel = self.cancel.child(CancelReason::TimedOut, Some(limit + PROBE_OVERHEAD));
        let probed = self.pod().and_then(|pod| {
            let name = pod.layout.name(self.current.load(Ordering::Relaxed));
            pod.agent.run_in(&name, &["probe", &seconds], request.as_bytes(), &cancel)
        });
        probed.is_ok()
    }

    fn run_agent(
        &self,
        args: &[&str],
        mut input: &[u8],
        cancel: &CancelToken,
    ) -> Option<Result<Vec<u8>, SandboxError>> {
        let mut output = Vec::new();
        let ran = self.pod_for_writing().and_then(|pod| pod.agent.run(args, &mut input, &mut output, cancel));
        Some(ran.map(|()| output).map_err(SandboxError::from))
    }

    fn has_volumes(&self) -> bool {
        true
    }

    fn files(&self) -> &dyn SandboxFiles {
        self
    }
}

impl SandboxFiles for PodSandbox {
    fn write(&self, path: &str, mut content: &[u8], mode: u32) -> Result<(), SandboxError> {
        let args = ["write", path, &format!("{mode:o}")];
        Ok(self.pod_for_writing()?.agent.run(&args, &mut content, &mut sink(), &self.cancel)?)
    }

    fn put(&self, directory: &str, tar: &mut dyn Read) -> Result<(), SandboxError> {
        Ok(self.pod_for_writing()?.agent.run(&["put", directory], tar, &mut sink(), &self.cancel)?)
    }

    fn outputs(&self) -> Result<Vec<(String, Vec<u8>)>, SandboxError> {
        // No later step needs them, and the pod may be gone.
        if self.cancel.reason().is_some() {
            return Ok(Vec::new());
        }
        let mut packed = Vec::new();
        self.agent(&["outputs"], &mut empty(), &mut packed)?;
        super::content::unpack(&packed)
    }

    fn get(&self, directory: &str, patterns: &[String], tar: &mut dyn Write) -> Result<(), SandboxError> {
        let words: Vec<&str> =
            ["get", directory].into_iter().chain(patterns.iter().map(String::as_str)).collect();
        self.agent(&words, &mut empty(), tar)
    }
}
