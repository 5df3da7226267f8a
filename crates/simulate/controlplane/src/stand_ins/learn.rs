//! Which stand-ins a dump needs.

use super::duties::JOB_FINALIZER;
use super::{
    NamespaceStandIns, NodeImages, ObservedImages, Purpose, Roles, StandIn, StandIns, workload_name,
};
use crate::behaviour::{Behaviour, Behaviours, ContainerSelector, RULES_MAX};
use crate::hashed::Set;
use crate::machinery::{ObjectKey, is_pod_active};
use object::{ObjectExt, Selector, Text, Time, Value, value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use view::View;
use view::by_labels::BySelector;
use view::externally_managed::{OnCordon, is_fargate_node, is_per_node_pod, is_virtual_node, on_cordon};

/// A Lease is held if it was renewed within its duration plus this time before the newest one; a dump takes time to write.
const LEASE_SLACK: Duration = Duration::from_secs(300);
/// A pod that is not Ready this long after its readiness probe began is not just starting.
const STARTING_MAX: Duration = Duration::from_secs(120);
const FARGATE_SCHEDULER: &str = "fargate-scheduler";
const API_SERVICES: &str = "apiservices.apiregistration.k8s.io";
const DRIVERS: &str = "csidrivers.storage.k8s.io";
const BUDGETS: &str = "poddisruptionbudgets.policy";

impl StandIns {
    /// Learns the stand-ins from a dump. `objects` are those of the copy; a stand-in that needs no process changes them here.
    pub fn learn(dump: &View, objects: &mut Vec<Value>) -> Self {
        let node_images = Arc::new(NodeImages::learn(objects));
        let trial = Self { purpose: Purpose::Trial, node_images, ..Self::default() };

        let mut stand_ins = trial.with_images_and_nodes(dump, objects).learned(dump, objects);
        stand_ins.learn_operators(dump, objects);
        stand_ins.learn_policies(dump);
        stand_ins
    }

    /// Learns the stand-ins of a copy that is written to a scenario file. A saved search can only be continued if the same
    /// dump gives the same file.
    pub fn learn_for_scenario(dump: &View, objects: &mut Vec<Value>) -> Self {
        Self::default().with_images_and_nodes(dump, objects).learned(dump, objects)
    }

    /// Learns the stand-ins from the objects of a scenario.
    ///
    /// Saved run keys must replay, so image pulls and pod garbage collection work as in any other scenario.
    pub fn learn_from_objects(objects: &mut Vec<Value>, now: Time) -> Self {
        Self::default().learned(&view_of(objects, now), objects)
    }

    /// Learns the stand-ins of a copy that real clients use. Its admission configuration and finalizers stay as they are.
    pub fn learn_for_clients(objects: &mut Vec<Value>, now: Time) -> Self {
        let dump = view_of(objects, now);
        let served = Self { purpose: Purpose::Served, ..Self::default() };
        served.with_images_and_nodes(&dump, objects).learned(&dump, objects)
    }

    /// Learns which images can be pulled, and which nodes the dump omits.
    fn with_images_and_nodes(mut self, dump: &View, objects: &[Value]) -> Self {
        self.images = Some(Arc::new(ObservedImages::learn(objects, self.is_served())));
        if dump.readable("nodes").is_err() {
            self.unlisted_nodes = unlisted_nodes(objects);
        }
        self
    }

    fn learned(self, dump: &View, objects: &mut Vec<Value>) -> Self {
        let mut stand_ins = self;
        stand_ins.assumes_service_accounts =
            dump.listed("serviceaccounts").is_err() || dump.count("serviceaccounts") == 0;
        let (custom, built_in): (Vec<&Value>, Vec<&Value>) =
            objects.iter().partition(|object| is_custom(object));
        let simulated: Set<&str> = built_in.iter().map(|object| object.uid()).collect();
        let owners = custom.iter().filter(|object| dump.owned_by(object.uid()).next().is_some());
        stand_ins.owners =
            owners.map(|owner| (owner.uid().into(), (ObjectKey::of(owner), owner.generation()))).collect();
        let mut pods: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
        for pod in objects.iter().filter(|object| object.kind() == "Pod" && is_running(object)) {
            pods.entry(pod.namespace()).or_default().push(pod);
        }
        let mut unscalable = BTreeSet::new();
        for (namespace, pods) in pods {
            unscalable.extend(stand_ins.learn_namespace(dump, namespace, &pods, &simulated));
        }
        stand_ins.learn_storage(dump);
        stand_ins.learn_node_autoscalers(dump, &[]);
        stand_ins.has_resource_metrics = dump.readable(API_SERVICES).is_err();
        let newest_renewal = dump.list("leases.coordination.k8s.io").filter_map(renewal).max();
        for object in objects.iter_mut() {
            match object.kind() {
                "Lease" => stand_ins.learn_lease(dump, object, newest_renewal),
                "HorizontalPodAutoscaler" => stand_ins.learn_autoscaler(object),
                "APIService" => stand_ins.learn_api_service(object),
                "Node" if is_virtual_node(object) => stand_ins.adapt_virtual_node(object),
                "Pod" if is_pod_active(object) && !stand_ins.is_served() => {
                    if stand_ins.purpose == Purpose::Scenario {
                        remove_finalizers(object);
                    }
                    restart_if_unfinished(dump, object);
                }
                "PodDisruptionBudget" if unscalable.contains(&ObjectKey::of(object)) => fix_budget(object),
                _ => {}
            }
        }
        if !stand_ins.is_served() {
            stand_ins.adapt_admission(dump, objects);
        }
        stand_ins
    }

    /// Learns from the running pods of a namespace. Returns the PDBs that select pods whose owner is not simulated.
    fn learn_namespace(
        &mut self,
        dump: &View,
        namespace: &str,
        pods: &[&Value],
        simulated: &Set<&str>,
    ) -> Vec<ObjectKey> {
        let budgets: Vec<(&Value, Selector)> = dump
            .list_in(BUDGETS, namespace)
            .filter_map(|budget| {
                Some((budget, Selector::from_label_selector(&budget["spec"]["selector"]).ok()?))
            })
            .collect();
        let services = dump.list_in("services", namespace).map(|service| &service["spec"]["selector"]);
        let services = services.filter(|labels| !labels.is_empty()).map(Selector::from_map);
        let selectors: Vec<Selector> =
            services.chain(budgets.iter().map(|(_, budget_selector)| budget_selector.clone())).collect();

        let mut stand_ins =
            NamespaceStandIns { roles: Roles::learn(dump, pods, &selectors, &budgets), ..Default::default() };
        for roles in &stand_ins.roles {
            self.note(StandIn::PodLabels, roles.workload());
        }

        let mut selecting = BySelector::default();
        for (at, selector) in selectors.iter().enumerate() {
            selecting.insert(namespace, selector, &at);
        }
        let first_budget = selectors.len() - budgets.len();
        let mut unscalable = Vec::new();

        for pod in pods {
            self.learn_pod(dump, pod, &mut stand_ins);
            let owner = pod.controller_of().or_else(|| pod.owners().next());
            // Static pods belong to their node; a pod without an owner is only recreated if it exists for its node.
            let needs_owner = owner.map_or_else(
                || is_per_node_pod(pod),
                |owner| !simulated.contains(owner.uid) && !matches!(owner.kind, "Node" | "Job"),
            );
            if !needs_owner || pod.annotation("kubernetes.io/config.mirror").is_some() {
                continue;
            }

            let selected_by = || selecting.matching(namespace, pod.labels());
            unscalable.extend(
                selected_by().filter_map(|at| Some(ObjectKey::of(budgets[at.checked_sub(first_budget)?].0))),
            );
            // A pod that runs to completion, such as a step of a pipeline, is not recreated.
            if pod["spec"]["restartPolicy"] == "Always" || selected_by().next().is_some() {
                let workload = workload_name(pod);
                let at = stand_ins.roles.binary_search_by(|roles| roles.workload().cmp(&workload));
                let stripped = at.iter().fold(pod_to_create(pod), |pod, at| stand_ins.roles[*at].strip(pod));
                self.note(StandIn::PodOwner, workload);
                stand_ins.pods.insert(pod.name().to_owned(), stripped);
            }
        }

        for (budget, selector) in &budgets {
            let switches = |roles: &Roles| roles.switches_over_for(selector);
            match on_cordon(budget) {
                Some(OnCordon::Release) => stand_ins.budgets.push(to_create(budget)),
                Some(OnCordon::Switchover) if stand_ins.roles.iter().any(switches) => {}
                _ => continue,
            }
            self.note(StandIn::Budget, budget.full_name());
        }

        let is_ephemeral = |volume: &Value| !volume["ephemeral"].is_null();
        let needs_process =
            !(stand_ins.pods.is_empty() && stand_ins.roles.is_empty() && stand_ins.budgets.is_empty())
                || stand_ins.fargate_node.is_some()
                || pods.iter().any(|pod| pod["spec"]["volumes"].items().iter().any(is_ephemeral));
        if needs_process {
            self.namespaces.insert(namespace.into(), stand_ins);
        }
        unscalable
    }

    fn learn_pod(&mut self, dump: &View, pod: &Value, here: &mut NamespaceStandIns) {
        let spec = &pod["spec"];
        if dump.get("nodes", "", spec["nodeName"].str()).is_some_and(is_fargate_node) {
            here.fargate_node.get_or_insert_with(|| spec["nodeName"].str().into());
        } else {
            here.on_ordinary_nodes.insert(workload_name(pod));
        }
        let scheduler = spec["schedulerName"].str();
        if !matches!(scheduler, "" | "default-scheduler" | FARGATE_SCHEDULER) {
            self.schedulers.insert(scheduler.into());
            self.note(StandIn::Scheduler, scheduler);
        }
        for gate in spec["readinessGates"].items().iter().map(|gate| gate["conditionType"].str()) {
            if pod.is_ready() || pod.is_condition_true(gate) {
                self.readiness_gates.insert(gate.into());
                self.note(StandIn::ReadinessGate, gate);
            }
        }
        if !pod.is_ready() || spec["restartPolicy"] != "Always" {
            return;
        }
        for container in spec["containers"].items() {
            let is_also_init =
                spec["initContainers"].items().iter().any(|init| init["image"] == container["image"]);
            if !is_also_init
                && self.running.len() < RULES_MAX / 4
                && Behaviours::for_copy(self.images.clone()).of(pod, container, false) != Behaviour::default()
            {
                let prefix = pod["metadata"]["generateName"].as_str().unwrap_or(pod.name());
                self.running.insert(ContainerSelector {
                    namespace: pod.namespace().into(),
                    name_prefix: prefix.into(),
                    image: container["image"].str().into(),
                    ..ContainerSelector::default()
                });
            }
        }
    }

    fn learn_lease(&mut self, dump: &View, lease: &Value, newest: Option<Time>) {
        if lease.namespace() == "kube-node-lease" {
            // Simulated kubelets renew these, but send no requests while nothing disturbs them.
            let node = dump.get("nodes", "", lease.name());
            if node.is_some_and(|node| node.condition("Ready")["status"] == "Unknown") {
                self.silent_nodes.insert(lease.name().into());
            }
            return;
        }
        let lasts =
            Duration::from_secs(lease["spec"]["leaseDurationSeconds"].int().unsigned_abs().min(86_400));
        let is_fresh =
            renewal(lease).zip(newest).is_some_and(|(own, newest)| own + lasts + LEASE_SLACK >= newest);
        if is_fresh && !lease["spec"]["holderIdentity"].is_empty() {
            self.leases.insert(ObjectKey::of(lease), lease["spec"]["holderIdentity"].str().into());
            self.note(StandIn::LeaseHolder, lease.full_name());
        }
    }

    fn learn_autoscaler(&mut self, autoscaler: &Value) {
        let status = &autoscaler["status"];
        if status["currentReplicas"].int() == 0 && status["conditions"].is_empty() {
            return;
        }
        // An HPA that has no metrics in the dump also keeps its status, with the real reason.
        self.autoscalers.insert(ObjectKey::of(autoscaler), autoscaler["spec"].clone());
        if autoscaler.condition("ScalingActive")["status"] != "False" {
            self.note(StandIn::Metrics, autoscaler.full_name());
        }
    }

    /// The simulator has no aggregation layer, so the status of an APIService stays as it is.
    fn learn_api_service(&mut self, service: &Value) {
        if !service["spec"]["service"].is_null() && service.is_condition_true("Available") {
            self.has_resource_metrics |= service["spec"]["group"] == "metrics.k8s.io";
            self.note(StandIn::ApiService, service.name());
        }
    }

    /// A driver works if it has a bound volume, or if nothing in the dump could show that it is missing.
    fn learn_storage(&mut self, dump: &View) {
        const CLASSES: &str = "storageclasses.storage.k8s.io";
        let mut drivers = BTreeSet::new();
        for volume in dump.list("persistentvolumes").filter(|volume| volume.phase() == "Bound") {
            drivers.extend(volume["spec"]["csi"]["driver"].as_str());
            let class = dump.get(CLASSES, "", volume["spec"]["storageClassName"].str());
            drivers.extend(class.map(|class| class["provisioner"].str()));
        }
        // The name of a CSI driver has no slash; other provisioners have no CSIDriver object.
        let is_unknowable = |name: &&str| {
            dump.readable(DRIVERS).is_err() || name.contains('/') && !name.starts_with("kubernetes.io/")
        };
        drivers.extend(dump.list(CLASSES).map(|class| class["provisioner"].str()).filter(is_unknowable));
        drivers.remove("kubernetes.io/no-provisioner");
        for driver in drivers.into_iter().filter(|driver| dump.get(DRIVERS, "", driver).is_none()) {
            self.drivers.insert(driver.to_owned());
            self.note(StandIn::StorageDriver, driver);
        }
    }

    /// Fargate creates a node for every new pod. In the copy, the existing nodes have capacity for all of them.
    fn adapt_virtual_node(&mut self, node: &mut Value) {
        self.note(StandIn::VirtualNode, node.name());
        if is_fargate_node(node) {
            let capacity =
                value!({"cpu": "10k", "memory": "100Ti", "ephemeral-storage": "1Pi", "pods": "10k"});
            node.set(&["status", "allocatable"], &capacity);
            node.set(&["status", "capacity"], capacity);
        }
    }
}

/// Returns the nodes that pods are bound to, and that have no Node among the objects.
fn unlisted_nodes(objects: &[Value]) -> BTreeSet<Text> {
    let of_kind = |kind: &'static str| objects.iter().filter(move |object| object.kind() == kind);
    let listed: Set<&str> = of_kind("Node").map(ObjectExt::name).collect();

    let used = of_kind("Pod").map(ObjectExt::node_name);
    used.filter(|node| !node.is_empty() && !listed.contains(node)).map(Text::from).collect()
}

/// Returns a view in which a kind without objects is unknown, as in files.
fn view_of(objects: &[Value], now: Time) -> View {
    let resources = [API_SERVICES, DRIVERS, "pods", "services", "serviceaccounts"];
    View::from_objects(objects.iter().cloned(), now).with_absent_unread(resources, "not in the input")
}

/// Returns whether an object is a custom resource, whose controller is not simulated.
fn is_custom(object: &Value) -> bool {
    let (group, _) = schema::split_api_version(object.api_version());
    group.contains('.') && !group.ends_with(".k8s.io")
}

fn is_running(pod: &Value) -> bool {
    pod.phase() == "Running" && !pod.is_deleting()
}

fn renewal(lease: &Value) -> Option<Time> {
    lease["spec"]["renewTime"].as_time()
}

/// Removes the finalizers that only an operator would remove.
fn remove_finalizers(pod: &mut Value) {
    let finalizers = pod["metadata"]["finalizers"].items();
    if finalizers.iter().any(|name| *name != JOB_FINALIZER) {
        let kept: Value = finalizers.iter().filter(|name| **name == JOB_FINALIZER).cloned().collect();
        pod.set_or_omit(&["metadata", "finalizers"], kept);
    }
}

/// Starts a pod again if the dump does not show its next state: one that was still starting, or the current run of a
/// CronJob, which would otherwise never complete.
fn restart_if_unfinished(dump: &View, pod: &mut Value) {
    let job = pod.controller_of().filter(|owner| owner.kind == "Job");
    let job = job.and_then(|owner| dump.get("jobs.batch", pod.namespace(), owner.name));
    let is_cron_run = job.and_then(Value::controller_of).is_some_and(|owner| owner.kind == "CronJob");
    let delay = |container: &Value| container["readinessProbe"]["initialDelaySeconds"].int().unsigned_abs();
    let delay = Duration::from_secs(pod["spec"]["containers"].items().iter().map(delay).max().unwrap_or(0));
    let is_young =
        pod["status"]["startTime"].as_time().is_some_and(|at| dump.now().since(at) < delay + STARTING_MAX);
    let statuses = pod["status"]["containerStatuses"].items();
    let has_not_failed = !statuses.is_empty()
        && statuses
            .iter()
            .all(|status| status["restartCount"].int() == 0 && !status["state"]["running"].is_null());
    if has_not_failed && (is_cron_run || is_young && !pod.is_ready()) {
        let scheduled = Some(pod.condition("PodScheduled").clone()).filter(|condition| !condition.is_null());
        pod.set(
            &["status"],
            value!({"phase": "Pending", "conditions": scheduled.into_iter().collect::<Value>()}),
        );
    }
}

/// The disruption controller reads the scale subresource of a pod's owner for `maxUnavailable` and percentages. Without that
/// owner, the PDB requires the number of healthy pods that it requires in the dump.
fn fix_budget(budget: &mut Value) {
    let has_failed = budget.condition("DisruptionAllowed")["reason"] == "SyncFailed";
    if let (Some(desired), false) = (budget["status"]["desiredHealthy"].as_i64(), has_failed) {
        budget.remove(&["spec", "maxUnavailable"]);
        budget.set(&["spec", "minAvailable"], desired);
    }
}

/// Returns an object without what the API server sets.
fn to_create(object: &Value) -> Value {
    let mut metadata = Value::map();
    for field in ["name", "generateName", "namespace", "labels", "annotations", "ownerReferences"] {
        metadata.set_or_omit(&[field], &object["metadata"][field]);
    }
    value!({"apiVersion": object.api_version(), "kind": object.kind(), "metadata": metadata, "spec": &object["spec"]})
}

fn pod_to_create(pod: &Value) -> Value {
    let mut new = to_create(pod);
    for set_by_admission in ["priority", "preemptionPolicy", "overhead", "ephemeralContainers"] {
        new.remove(&["spec", set_by_admission]);
    }
    if !is_per_node_pod(pod) {
        new.remove(&["spec", "nodeName"]);
    }
    // Some operators restart containers themselves; in the simulator, a container that is not restarted exits.
    new.with(&["spec", "restartPolicy"], "Always")
}
