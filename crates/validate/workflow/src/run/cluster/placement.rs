//! Decides in which pod and container a step runs, and replaces the pod if it has no container for the step.

use super::super::sandbox::{ContainerTask, SandboxSpec};
use super::super::{CancelToken, random_hex};
use super::api::Api;
use super::layout::{Common, Layout, StepContainer, content_mounts, is_known, parent};
use super::pod::{Job, Pod};
use super::{ClusterError, START_TIMEOUT, objects};
use kubeclient::MERGE_PATCH;
use kubeclient::pods::{container_status, failure};
use object::{ObjectExt, Value, json, value};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Seek, empty, sink};
use std::sync::Arc;
use std::time::Duration;
use steps::temporary_pod::RunAs;

/// How long a pod with the containers of later steps waits for a quota, before a smaller pod is tried.
const QUOTA_GRACE: Duration = Duration::from_secs(8);
const CLAIMS: &str = "persistentvolumeclaims";

/// The objects of one sandbox. They are deleted when this value is dropped.
pub(super) struct Placement {
    api: Arc<Api>,
    spec: SandboxSpec,
    image: String,
    run_as: RunAs,
    start_timeout: Duration,
    /// `None` after a pod failed to start.
    pub pod: Option<Arc<Pod>>,
    /// The Job of a pod that failed to start. It owns the PVCs until there is another Job.
    failed_job: Option<Job>,
    /// The files of the previous pod, until they are in a new one.
    snapshot: Option<File>,
    claims: Vec<Value>,
    /// The paths of content outside the volumes. The path of a directory ends with `/`.
    content: BTreeSet<String>,
    /// Whether files were written since [`Self::content`] was read.
    pub has_new_files: bool,
    /// For an image and a directory, whether the image has files there.
    occupied: BTreeMap<(String, String), bool>,
    /// Whether a pod also gets the containers of later steps.
    looks_ahead: bool,
    /// Whether other pods rely on the pod's IP address.
    pub is_pinned: bool,
}

impl Placement {
    /// Starts the pod for the first expected steps.
    pub(super) fn new(
        api: Arc<Api>,
        spec: SandboxSpec,
        image: String,
        start_timeout: Duration,
    ) -> Result<Self, ClusterError> {
        let run_as = api.run_as(&spec.cancel);
        let mut placement = Self {
            api,
            spec,
            image,
            run_as,
            start_timeout,
            pod: None,
            failed_job: None,
            snapshot: None,
            claims: Vec::new(),
            content: BTreeSet::new(),
            has_new_files: false,
            occupied: BTreeMap::new(),
            looks_ahead: true,
            is_pinned: false,
        };
        let first = placement.spec.expected.first().filter(|task| is_known(task));
        let layout = match first.and_then(|task| placement.needs(task)) {
            Some((common, container)) => placement.layout(common, container),
            None => placement.plain_layout(),
        };
        placement.replace(layout)?;
        Ok(placement)
    }

    fn cancel(&self) -> &CancelToken {
        &self.spec.cancel
    }

    /// Returns a pod with the sandbox's files.
    pub(super) fn any_pod(&mut self) -> Result<Arc<Pod>, ClusterError> {
        self.pod.clone().map_or_else(|| self.replace(self.plain_layout()), Ok)
    }

    /// Returns the pod and the position of the container for a task. An entrypoint has not been started yet.
    pub(super) fn place(&mut self, task: &ContainerTask) -> Result<(Arc<Pod>, usize), ClusterError> {
        self.read_content()?;
        if self.needs(task).is_none() {
            self.inspect_image(task)?;
        }
        let (common, container) = self.needs(task).ok_or(ClusterError::Unresponsive)?;
        self.provide(common, container)
    }

    /// Creates the entrypoint's Secret and starts its container.
    pub(super) fn start_entrypoint(&self, pod: &Pod, task: &ContainerTask) -> Result<(), ClusterError> {
        self.api.create("secrets", &objects::secret(&pod.job.object, task), self.cancel())?;
        let object = pod.release(self.container_timeout(), self.cancel())?;
        let status = container_status(&object, &pod.layout.name(0));
        match failure(status).filter(|_| status["state"]["terminated"].is_null()) {
            Some(status) => Err(ClusterError::ContainerNotRunning { status }),
            None => Ok(()),
        }
    }

    pub(super) fn restarts(&self, pod: &Pod) -> bool {
        objects::restarts(&self.spec, &pod.layout)
    }

    fn container_timeout(&self) -> Duration {
        self.start_timeout.max(START_TIMEOUT)
    }

    fn read_content(&mut self) -> Result<(), ClusterError> {
        if let Some(pod) = self.pod.as_ref().filter(|_| self.has_new_files) {
            let mut list = Vec::new();
            pod.agent.run(&["content"], &mut empty(), &mut list, &self.spec.cancel)?;
            let paths = list.split(|byte| *byte == b'\n').filter_map(|line| json::parse(line).ok());
            self.content.extend(paths.map(|path| path.str().to_owned()));
            let directories: Vec<String> =
                self.content.iter().filter(|path| path.ends_with('/')).cloned().collect();
            self.content.retain(|path| {
                !directories.iter().any(|directory| path != directory && path.starts_with(directory))
            });
            self.has_new_files = false;
        }
        Ok(())
    }

    /// Returns what a task needs of a pod, or `None` if its image must be inspected first.
    fn needs(&self, task: &ContainerTask) -> Option<(Common, StepContainer)> {
        let container = StepContainer::of(&self.spec, task, Vec::new());
        let is_occupied =
            |directory: &str| self.occupied.get(&(container.image.clone(), directory.to_owned())).copied();
        let content = content_mounts(&self.content, is_occupied)?;
        Some((Common::of(&self.spec, task), StepContainer { content, ..container }))
    }

    /// Finds out in which of the content's directories the task's image has files.
    fn inspect_image(&mut self, task: &ContainerTask) -> Result<(), ClusterError> {
        let script = ContainerTask { shell: Some(String::new()), ..task.clone() };
        let container = StepContainer::of(&self.spec, &script, Vec::new());
        let image = container.image.clone();
        let (pod, at) = self.provide(Common::of(&self.spec, task), container)?;
        let directories: BTreeSet<&str> = self.content.iter().filter_map(|path| parent(path)).collect();
        let args: Vec<&str> = ["occupied"].into_iter().chain(directories.iter().copied()).collect();
        let answers = pod.agent.run_in(&pod.layout.name(at), &args, &[], &self.spec.cancel)?;
        for (directory, answer) in
            directories.into_iter().zip(json::parse(&answers).unwrap_or_default().items())
        {
            self.occupied.insert((image.clone(), directory.to_owned()), answer.bool());
        }
        Ok(())
    }

    fn plain_layout(&self) -> Layout {
        // A ResourceQuota may require resources, and the agent names those of the step containers.
        let container = self.spec.settings["container"]["resources"].clone();
        let task = ContainerTask {
            container: value!({"image": self.image.as_str(), "imagePullPolicy": "IfNotPresent", "resources": container}),
            shell: Some(String::new()),
            ..ContainerTask::default()
        };
        let mut container = StepContainer::of(&self.spec, &task, Vec::new());
        if !is_known(&task) {
            container.resources = Value::Null;
        }
        Layout::new(Common::of(&self.spec, &task), container, std::iter::empty())
    }

    fn layout(&self, common: Common, container: StepContainer) -> Layout {
        let expected = self.spec.expected.iter().filter(|task| self.looks_ahead && is_known(task));
        Layout::new(common, container, expected.filter_map(|task| self.needs(task)))
    }

    /// Returns a pod that has the container, which is running unless it is an entrypoint.
    fn provide(
        &mut self,
        common: Common,
        container: StepContainer,
    ) -> Result<(Arc<Pod>, usize), ClusterError> {
        let is_entrypoint = container.entrypoint_args.is_some();
        if let Some(pod) = self.pod.clone().filter(|pod| pod.layout.common == common)
            && let Some(at) = pod.layout.containers.iter().position(|own| *own == container)
        {
            // Releasing a pod starts its entrypoint, so only the entrypoint's own step may do that.
            let awaits_entrypoint =
                !pod.agent.is_released() && pod.layout.containers[0].entrypoint_args.is_some();
            let is_usable = if is_entrypoint {
                awaits_entrypoint
            } else {
                !awaits_entrypoint && self.is_running(&pod, at)?
            };
            if is_usable {
                return Ok((pod, at));
            }
        }
        // The second pod has no containers of later steps.
        for _ in 0..2 {
            let pod = self.replace(self.layout(common.clone(), container.clone()))?;
            if is_entrypoint || self.is_running(&pod, 0)? {
                return Ok((pod, 0));
            }
        }
        Err(ClusterError::Unresponsive)
    }

    /// Starts the pod's containers if necessary, and returns whether one can be used.
    fn is_running(&mut self, pod: &Pod, at: usize) -> Result<bool, ClusterError> {
        let is_new = !pod.agent.is_released();
        let object = pod.release(self.container_timeout(), self.cancel())?;
        let status = |at: usize| container_status(&object, &pod.layout.name(at));
        if let Some(status) = failure(status(at)) {
            return if is_new { Err(ClusterError::ContainerNotRunning { status }) } else { Ok(false) };
        }
        // A pod with a container that cannot start never finishes, so its Job would outlive a killed Seaworthy.
        let is_stuck = (0..pod.layout.containers.len()).any(|at| !status(at)["state"]["waiting"].is_null());
        self.looks_ahead &= !is_stuck;
        Ok(!is_stuck)
    }

    /// Starts a new pod with the files of the current one.
    fn replace(&mut self, mut layout: Layout) -> Result<Arc<Pod>, ClusterError> {
        if self.is_pinned {
            return Err(ClusterError::ServiceEnded);
        }
        if let Some(pod) = &self.pod {
            // The open file outlives its directory.
            let directory = host::files::temporary_directory("volumes").map_err(ClusterError::Snapshot)?;
            let mut file =
                File::create_new(directory.path().join("volumes.tar")).map_err(ClusterError::Snapshot)?;
            pod.agent.run(&["save"], &mut empty(), &mut file, &self.spec.cancel)?;
            self.snapshot = Some(file);
        }
        let pod = loop {
            match self.start(&layout) {
                // A LimitRange or a quota may accept one container per pod, or an agent with the step's resources.
                Err(ClusterError::Rejected { .. }) if layout.containers.len() > 1 => {
                    layout.containers.truncate(1);
                    self.looks_ahead = false;
                }
                Err(ClusterError::Rejected { message, .. })
                    if message.contains("per Container") && !layout.copies_resources =>
                {
                    layout.copies_resources = true;
                }
                result => break Arc::new(result?),
            }
        };
        self.pod = Some(pod.clone());
        Ok(pod)
    }

    fn start(&mut self, layout: &Layout) -> Result<Pod, ClusterError> {
        let job = objects::job(&self.spec, layout, &random_hex::<4>(), &self.image, self.run_as);
        let job = Job::create(&self.api, &job, self.cancel())?;
        self.own_claims(&job.object)?;
        (self.pod, self.failed_job) = (None, None);
        let is_first = self.snapshot.is_none();
        let timeout = if is_first { self.start_timeout } else { self.container_timeout() };
        let quota_grace = match (layout.containers.len(), is_first) {
            (1, _) => timeout,
            (_, true) => QUOTA_GRACE,
            (_, false) => QUOTA_GRACE * 4,
        };
        let object = match job.await_pod(timeout, quota_grace, self.spec.has_siblings, self.cancel()) {
            Ok(object) => object,
            Err(error) => {
                self.failed_job = (!self.claims.is_empty()).then_some(job);
                return Err(error);
            }
        };
        let pod = Pod::new(job, layout.clone(), object);
        if let Some(file) = &mut self.snapshot {
            file.rewind().map_err(ClusterError::Snapshot)?;
            pod.agent.run(&["restore"], file, &mut sink(), &self.spec.cancel)?;
        }
        self.snapshot = None;
        Ok(pod)
    }

    /// Creates the PVCs, or hands them to a new Job, so that they are deleted even if Seaworthy is killed.
    fn own_claims(&mut self, job: &Value) -> Result<(), ClusterError> {
        let api = &self.api;
        for (name, spec) in &self.spec.claims {
            let metadata = objects::owned_by(job, name);
            if self.claims.iter().any(|claim| claim.name() == name) {
                let path = api.path(CLAIMS, Some(name));
                let patch = value!({"metadata": metadata});
                api.request(&format!("patch PVC {name}"), &self.spec.cancel, async || {
                    api.client.patch(&path, MERGE_PATCH, &patch).await
                })?;
            } else {
                let claim = value!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec.clone()});
                self.claims.push(api.create(CLAIMS, &claim, &self.spec.cancel)?);
            }
        }
        Ok(())
    }
}

impl Drop for Placement {
    fn drop(&mut self) {
        (self.pod, self.failed_job) = (None, None);
        for claim in &self.claims {
            self.api.delete(CLAIMS, claim.name(), &self.spec.cancel);
        }
    }
}
