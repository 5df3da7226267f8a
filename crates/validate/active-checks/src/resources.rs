//! Creates the objects of one run, waits for them, and removes them.

use crate::error::ActiveCheckError;
use crate::pod::{CONTAINER, CanaryPod, into_template};
use crate::{Options, Progress};
use host::clock;
use kubeclient::pods::{self, PodError, PodRunner, Until, container_status, lacks_image};
use kubeclient::{Client, Container, MERGE_PATCH, RequestError, Target, escape, path_of, wait};
use object::{CollectMap, GroupVersionResource, ObjectExt, Time, Value, value};
use ring::rand::{SecureRandom, SystemRandom};
use std::cell::{Cell, OnceCell};
use std::collections::BTreeMap;
use std::ops::ControlFlow::{Break, Continue};
use std::time::Duration;
use steps::temporary_pod::{RunAs, TemporaryPod, allow_unlabeled_nodes, is_linux};
use tokio::time::sleep;
use view::externally_managed::{PROBE_POD_LABEL, TEST_HEARTBEAT, TEST_NAMESPACE_PREFIX};

/// The label on every created object. Its value is the id of the run.
pub const LABEL: &str = "canary.seaworthy.dev/run";

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// A run without a heartbeat for this long is considered dead.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(15);
/// A heartbeat has the time of another machine, so only one that is older than this is certainly stale.
const CLOCK_SKEW_MAX: Duration = Duration::from_hours(24);
/// How long OpenShift may take to assign UIDs to a new namespace.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(120);

/// A group, a version and a resource name.
type Resource = (&'static str, &'static str, &'static str);

pub(crate) const NAMESPACES: Resource = ("", "v1", "namespaces");
pub(crate) const PODS: Resource = ("", "v1", "pods");
pub(crate) const NODES: Resource = ("", "v1", "nodes");
pub(crate) const SERVICES: Resource = ("", "v1", "services");
pub(crate) const CLAIMS: Resource = ("", "v1", "persistentvolumeclaims");
pub(crate) const VOLUMES: Resource = ("", "v1", "persistentvolumes");
pub(crate) const CLASSES: Resource = ("storage.k8s.io", "v1", "storageclasses");
pub(crate) const DEPLOYMENTS: Resource = ("apps", "v1", "deployments");
pub(crate) const SECRETS: Resource = ("", "v1", "secrets");
pub(crate) const JOBS: Resource = ("batch", "v1", "jobs");
pub(crate) const POLICIES: Resource = ("networking.k8s.io", "v1", "networkpolicies");

/// The objects that one run has created in the cluster.
pub(crate) struct TestResources<'a> {
    client: &'a Client,
    options: Options<'a>,
    run_id: String,
    pub namespace: String,
    /// The IDs for pods in that namespace.
    run_as: Cell<RunAs>,
    created: Cell<usize>,
    /// The nodes, as they were when the run began.
    nodes: OnceCell<Vec<Value>>,
}

fn path((group, version, resource): Resource, namespace: &str, name: Option<&str>) -> String {
    path_of(&GroupVersionResource::new(group, version, resource), namespace, name)
}

fn repelling_taints(node: &Value) -> impl Iterator<Item = &Value> {
    node["spec"]["taints"].items().iter().filter(|taint| taint["effect"] != "PreferNoSchedule")
}

fn namespace_of(run_id: &str) -> String {
    format!("{TEST_NAMESPACE_PREFIX}{run_id}")
}

impl<'a> TestResources<'a> {
    pub(crate) fn new(client: &'a Client, options: Options<'a>) -> Self {
        let mut random = [0; 4];
        SystemRandom::new().fill(&mut random).expect("the operating system gives random bytes");
        let run_id: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
        let namespace = namespace_of(&run_id);
        Self {
            client,
            options,
            run_id,
            namespace,
            run_as: Cell::default(),
            created: Cell::new(0),
            nodes: OnceCell::new(),
        }
    }

    /// Returns the value of [`LABEL`] for this run.
    pub(crate) fn run_id(&self) -> &str {
        &self.run_id
    }

    /// Returns the time after which a pod or Job ends if this process is killed.
    pub(crate) fn lifetime(&self) -> Duration {
        self.options.step_timeout.saturating_mul(4)
    }

    pub(crate) fn runner(&self) -> PodRunner<'a> {
        PodRunner::new(self.client, self.options.step_timeout)
    }

    // ----- objects -----

    /// Lists objects. An empty `namespace` means all namespaces.
    pub(crate) async fn list(
        &self,
        resource: Resource,
        namespace: &str,
    ) -> Result<Vec<Value>, ActiveCheckError> {
        let listed = self.client.list(&path(resource, namespace, None)).await;
        listed.map_err(|error| ActiveCheckError::List { resource: resource.2, source: error.into() })
    }

    /// Creates an object with the label of this run.
    pub(crate) async fn create(
        &self,
        resource: Resource,
        namespace: &str,
        mut object: Value,
    ) -> Result<Value, ActiveCheckError> {
        object.set(&["metadata", "labels", LABEL], self.run_id.as_str());
        let created = pods::create(self.client, &path(resource, namespace, None), &object).await;
        self.created.set(self.created.get() + usize::from(created.is_ok()));
        created.map_err(|error| ActiveCheckError::Create {
            kind: object.kind().to_owned(),
            name: object.name().to_owned(),
            source: error.into(),
        })
    }

    /// Creates an object in the namespace of this run.
    pub(crate) async fn create_in_namespace(
        &self,
        resource: Resource,
        object: Value,
    ) -> Result<Value, ActiveCheckError> {
        self.create(resource, &self.namespace, object).await
    }

    /// Applies a merge patch to an object of this run.
    pub(crate) async fn patch(
        &self,
        resource: Resource,
        namespace: &str,
        name: &str,
        patch: &Value,
    ) -> Result<Value, ActiveCheckError> {
        let patched = self.client.patch(&path(resource, namespace, Some(name)), MERGE_PATCH, patch).await;
        patched.map_err(|error| ActiveCheckError::Patch { name: name.to_owned(), source: error.into() })
    }

    /// Deletes an object by UID, so that another object with the same name is safe.
    pub(crate) async fn delete(&self, resource: Resource, object: &Value) -> Result<(), RequestError> {
        self.client.delete_by_uid(&path(resource, object.namespace(), Some(object.name())), object).await
    }

    /// Waits until an object meets `condition`, and returns it. After the step timeout and `extra`, the error is its last state.
    pub(crate) async fn wait_for(
        &self,
        (resource, namespace, name): (Resource, &str, &str),
        extra: Duration,
        condition: impl Fn(&Value) -> bool,
    ) -> Result<Value, Value> {
        let target = Target::Named { collection: path(resource, namespace, None), name: name.to_owned() };
        let mut last = Value::Null;
        let waited = target.wait(self.client, self.options.step_timeout.saturating_add(extra), |read| {
            match read {
                Ok(Some(object)) if condition(&object) => return Break(object),
                Ok(Some(object)) => last = object,
                Ok(None) | Err(_) => {}
            }
            Continue(())
        });
        waited.await.map_err(|()| last)
    }

    // ----- pods -----

    /// Returns the IDs that OpenShift has assigned to a namespace, if that can be read.
    pub(crate) async fn assigned_ids(&self, namespace: &str) -> Option<RunAs> {
        RunAs::assigned_to(&pods::read_namespace(self.client, namespace).await.ok()??)
    }

    /// Returns the names of the nodes that cannot run test pods, because they do not run Linux.
    pub(crate) fn non_linux_nodes(&self) -> Vec<&str> {
        self.nodes().filter(|node| !is_linux(node)).map(ObjectExt::name).collect()
    }

    fn nodes(&self) -> impl Iterator<Item = &Value> {
        self.nodes.get().into_iter().flatten()
    }

    fn build(&self, pod: &CanaryPod<'_>, settings: TemporaryPod) -> Value {
        let mut pod = settings.build(pod.object(self.options.image));
        allow_unlabeled_nodes(&mut pod, self.nodes());
        pod
    }

    async fn create_pod(&self, namespace: &str, pod: &CanaryPod<'_>) -> Result<Target, ActiveCheckError> {
        let run_as = if namespace == self.namespace {
            self.run_as.get()
        } else {
            self.assigned_ids(namespace).await.unwrap_or_default()
        };
        let writes_volumes = pod.claims.iter().any(|(_, is_read_only)| !is_read_only);
        let settings = TemporaryPod {
            run_as,
            writes_volumes,
            lifetime: Some(self.lifetime()),
            ..TemporaryPod::default()
        };

        let target = pods::named(namespace, pod.name);
        let node = self.nodes().find(|node| Some(node.name()) == pod.node);
        let mut pod = self.build(pod, settings);

        // A pod for one node tolerates only the taints of that node, because policies often forbid a toleration of all.
        let tolerate = |taint: &Value| value!({"key": taint["key"].str(), "operator": "Exists", "effect": taint["effect"].str()});
        pod.set_or_omit(
            &["spec", "tolerations"],
            node.into_iter().flat_map(repelling_taints).map(tolerate).collect::<Value>(),
        );

        self.create(PODS, namespace, pod).await?;
        Ok(target)
    }

    /// Returns a pod as the template of a Deployment in the namespace of this run.
    pub(crate) fn template(&self, pod: &CanaryPod<'_>) -> Value {
        let pod = self.build(pod, TemporaryPod { run_as: self.run_as.get(), ..TemporaryPod::default() });
        into_template(pod).with(&["spec", "restartPolicy"], "Always")
    }

    /// Starts a long-running pod and waits until it is ready and has an IP address.
    pub(crate) async fn start_server(&self, pod: &CanaryPod<'_>) -> Result<Value, ActiveCheckError> {
        let target = self.create_pod(&self.namespace, pod).await?;
        Ok(self.runner().waiting_for_retries().wait(&target, Until::Ready).await?)
    }

    /// Runs a pod to completion and returns its log.
    pub(crate) async fn run_pod(
        &self,
        namespace: &str,
        pod: &CanaryPod<'_>,
    ) -> Result<String, ActiveCheckError> {
        let target = self.create_pod(namespace, pod).await?;
        self.runner().waiting_for_retries().wait(&target, Until::Exited(CONTAINER)).await?;
        self.log(namespace, pod.name).await
    }

    pub(crate) async fn log(&self, namespace: &str, pod: &str) -> Result<String, ActiveCheckError> {
        let container = Container { namespace, pod, name: CONTAINER };
        self.client.log(container).await.map_err(|error| ActiveCheckError::ReadLog(error.into()))
    }

    // ----- setup and cleanup -----

    /// Creates the namespace, and verifies that the nodes can pull and run the image.
    pub(crate) async fn set_up(&self) -> Result<(), ActiveCheckError> {
        let namespace = value!({
            "apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": self.namespace.as_str(), "annotations": {TEST_HEARTBEAT: clock::now().rfc3339()}},
        });
        self.create(NAMESPACES, "", namespace).await?;

        // OpenShift assigns IDs to every namespace, but only after its creation.
        if self.assigned_ids("default").await.is_some() {
            let assigned = async || self.assigned_ids(&self.namespace).await.map_or(Continue(()), Break);
            self.run_as.set(wait(ASSIGNMENT_TIMEOUT, POLL_INTERVAL, assigned).await.unwrap_or_default());
        }

        // If all nodes are tainted, the scheduler would find none for the first pod.
        let nodes = self.list(NODES, "").await.unwrap_or_default();
        let usable = self.nodes.get_or_init(|| nodes).iter().filter(|node| node.is_ready() && is_linux(node));
        let least_tainted = usable.min_by_key(|node| repelling_taints(node).count());
        let node = least_tainted.filter(|node| repelling_taints(node).next().is_some()).map(ObjectExt::name);

        let first = CanaryPod { node, ..CanaryPod::new("first", &["ask"]) };
        let target = self.create_pod(&self.namespace, &first).await?;

        let image = self.options.image.to_owned();
        match self.runner().wait(&target, Until::Exited(CONTAINER)).await {
            Ok(pod) if container_status(&pod, CONTAINER)["state"]["terminated"]["exitCode"].int() == 0 => {
                Ok(())
            }
            Err(PodError::Failed { pod }) if lacks_image(&pod) => {
                Err(ActiveCheckError::ImagePull { image, pod })
            }
            Ok(pod) | Err(PodError::Failed { pod }) => Err(ActiveCheckError::ImageFails { image, pod }),
            Err(PodError::TimedOut { pod }) => Err(ActiveCheckError::FirstPodTimeout { pod }),
            Err(error) => Err(error.into()),
        }
    }

    /// Updates the heartbeat forever, so that other runs do not remove this run's objects.
    pub(crate) async fn send_heartbeats(&self) {
        loop {
            sleep(HEARTBEAT_INTERVAL).await;
            let patch = value!({"metadata": {"annotations": {TEST_HEARTBEAT: clock::now().rfc3339()}}});
            // The next heartbeat makes up for a lost one.
            drop(self.patch(NAMESPACES, "", &self.namespace, &patch).await);
        }
    }

    /// Removes the objects of earlier runs that were killed.
    pub(crate) async fn remove_abandoned_runs(&self, progress: Progress<'_>) -> Result<(), ActiveCheckError> {
        let run_id = |object: &Value| object.label(LABEL).unwrap_or_default().to_owned();
        let heartbeat =
            |namespace: &Value| namespace["metadata"]["annotations"][TEST_HEARTBEAT].str().to_owned();
        let namespaces = self.list_labelled(NAMESPACES, LABEL).await?;
        let mut earlier: BTreeMap<String, String> =
            namespaces.iter().map(|namespace| (run_id(namespace), heartbeat(namespace))).collect_map();

        // Pods in other namespaces may outlive the run's namespace. Pods with an owner belong to a remote job, which
        // deletes itself, and `check --probe` looks after its own pods.
        let pods = self.list_labelled(PODS, LABEL).await?;
        for pod in
            pods.iter().filter(|pod| pod.owners().next().is_none() && pod.label(PROBE_POD_LABEL).is_none())
        {
            earlier.entry(run_id(pod)).or_default();
        }

        let is_recent =
            |last: &String| clock::now().since(Time::parse(last).unwrap_or_default()) < CLOCK_SKEW_MAX;
        if earlier.values().any(is_recent) {
            progress("found test objects of another run; waiting to see whether that run is still active");
            sleep(HEARTBEAT_TIMEOUT).await;
        }

        for (run_id, last) in earlier {
            let name = namespace_of(&run_id);
            let target = Target::Named { collection: path(NAMESPACES, "", None), name: name.clone() };
            let current = target
                .read(self.client)
                .await
                .map_err(|error| ActiveCheckError::ListLeftovers(error.into()))?;
            if current.is_some_and(|current| heartbeat(&current) != last) {
                progress(&format!("skipping namespace {name}, because another run is still using it"));
                continue;
            }
            progress(&format!("deleting leftover test objects of an earlier run in namespace {name}"));
            self.remove(&run_id, &name).await?;
        }
        Ok(())
    }

    /// Removes all objects of this run, and returns a summary for the report.
    pub(crate) async fn clean_up(&self) -> Result<String, ActiveCheckError> {
        self.remove(&self.run_id, &self.namespace).await?;
        let created = report::plural(self.created.get(), "test object");
        Ok(format!("Created and deleted {created} with the label {LABEL}={}.", self.run_id))
    }

    /// Sets a PersistentVolume's reclaim policy to `Delete`. Deleting the object directly would leak the disk.
    pub(crate) async fn release_volume(&self, volume: &Value) -> Result<(), RequestError> {
        if volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete" {
            return Ok(());
        }
        let patch = value!({"spec": {"persistentVolumeReclaimPolicy": "Delete"}});
        self.client.patch(&path(VOLUMES, "", Some(volume.name())), MERGE_PATCH, &patch).await.map(drop)
    }

    /// Deletes the objects of a run and waits until they are gone.
    async fn remove(&self, run_id: &str, namespace: &str) -> Result<(), ActiveCheckError> {
        let waited = wait(CLEANUP_TIMEOUT, POLL_INTERVAL, async || {
            match self.delete_remaining(run_id, namespace).await {
                Ok(remaining) if !remaining.is_empty() => Continue(remaining),
                done => Break(done.map(drop)),
            }
        });
        waited
            .await
            .map_err(|remaining| ActiveCheckError::CleanupTimeout { timeout: CLEANUP_TIMEOUT, remaining })?
    }

    /// Requests the deletion of a run's remaining objects, and returns their names.
    async fn delete_remaining(&self, run_id: &str, namespace: &str) -> Result<Vec<String>, ActiveCheckError> {
        let mut names = Vec::new();
        for (resource, object) in self.remaining(run_id, namespace).await? {
            names.push(format!("{} {}", resource.2, object.full_name()));
            let deleted = if resource == VOLUMES {
                self.release_volume(&object).await
            } else if object.is_deleting() {
                Ok(())
            } else {
                self.delete(resource, &object).await
            };
            deleted.map_err(|error| ActiveCheckError::Remove {
                name: object.full_name(),
                source: error.into(),
            })?;
        }
        tracing::debug!(run_id, remaining = names.len(), "cleaning up test resources");
        Ok(names)
    }

    /// Lists a run's remaining objects. Deleting the namespace removes its contents, but not the pods that read PVCs in
    /// other namespaces, nor PersistentVolumes with the policy `Retain`.
    async fn remaining(
        &self,
        run_id: &str,
        namespace: &str,
    ) -> Result<Vec<(Resource, Value)>, ActiveCheckError> {
        let mut remaining = Vec::new();
        for resource in [NAMESPACES, PODS] {
            let labelled = self.list_labelled(resource, &format!("{LABEL}={run_id}")).await?;
            let own = labelled.into_iter().filter(|object| object.label(LABEL) == Some(run_id));
            remaining.extend(own.map(|object| (resource, object)));
        }
        let volumes = self.list(VOLUMES, "").await?;
        let was_ours = |volume: &Value| volume["spec"]["claimRef"]["namespace"] == namespace;
        remaining.extend(volumes.into_iter().filter(was_ours).map(|volume| (VOLUMES, volume)));
        Ok(remaining)
    }

    /// Lists the objects with [`LABEL`] that match a selector, in all namespaces.
    async fn list_labelled(
        &self,
        resource: Resource,
        selector: &str,
    ) -> Result<Vec<Value>, ActiveCheckError> {
        let listed = self
            .client
            .list(&format!("{}?labelSelector={}", path(resource, "", None), escape(selector)))
            .await;
        let mut objects = listed.map_err(|error| ActiveCheckError::ListLeftovers(error.into()))?;
        // A server that ignores selectors would otherwise get all of its objects deleted.
        objects.retain(|object| object.label(LABEL).is_some());
        Ok(objects)
    }
}
