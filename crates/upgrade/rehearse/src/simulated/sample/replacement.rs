//! Shows for one Deployment, without a simulation, that a new pod can take the place of one that is gone.

use super::admission::{self, Scope};
use super::admission_input;
use super::deployments::Deployment;
use controlplane::Preview;
use controlplane::controllers::pod_from_template;
use object::{ObjectExt, Value};
use scenario::InitialState;
use schema::KubernetesVersion;
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use view::placement::requests;
use view::{PodSpec, View};

/// A pod that needs longer than this beyond its start-up time might not be available at the end of a step.
const DELAY_MAX: Duration = Duration::from_secs(75);

/// How many converted objects a new one is compared with.
const REMEMBERED_MAX: usize = 32;

/// Tests the new pods of a copy's Deployments.
pub(super) struct Replacements {
    preview: Preview,
    untested: Vec<Scope>,
    /// The results of the dry runs, by [`admission_input::of`].
    created: RefCell<BTreeMap<String, Option<Value>>>,
    /// The last objects that survived a conversion.
    converted: RefCell<VecDeque<Value>>,
}

/// A new pod that is admitted and starts.
pub(super) struct Replacement {
    /// How long it may need for its images and init containers.
    pub(super) preparation: Duration,
}

impl Replacements {
    pub(super) fn of(copy: &InitialState, versions: &[KubernetesVersion]) -> Self {
        let preview =
            Preview::new(copy.stored(), copy.stand_ins().clone(), copy.version(), versions, copy.now());
        Self {
            preview,
            untested: admission::untested(&copy.view()),
            created: RefCell::default(),
            converted: RefCell::default(),
        }
    }

    /// Returns `None` unless every version admits a new pod while the webhooks are up, and that pod works like the old ones.
    pub(super) fn admitted(&self, whole: &View, deployment: &Deployment<'_>) -> Option<Replacement> {
        if self.untested.iter().any(|scope| scope.covers(whole, deployment)) || may_scale_down(deployment) {
            return None;
        }

        let old = *deployment.pods.first()?;
        let set = whole.get("replicasets.apps", old.namespace(), old.controller_of()?.name)?;
        let pod = pod_from_template(&set["spec"]["template"], set);
        let new = &self.create_like(whole, &pod)?;

        let is_like_old = deployment.pods.iter().copied().chain([&pod]).all(ends_when_deleted)
            && fits_like(new, old)
            && has_target_ports(new, deployment);
        if !is_like_old || !self.preview.admits_update(deployment.object) || !self.preview.admits_update(set)
        {
            return None;
        }

        // What the input shows about a container applies to pods by the start of their names.
        let named = pod.with(&["metadata", "name"], format!("{}-", set.name()));
        let preparation = self.preview.preparation_time(&named)?;
        let min_ready =
            Duration::from_secs(deployment.object["spec"]["minReadySeconds"].int().unsigned_abs());
        (preparation.saturating_add(min_ready) <= DELAY_MAX).then_some(Replacement { preparation })
    }

    /// Returns this pod, or one that admission cannot tell from it, as it is stored.
    fn create_like(&self, whole: &View, pod: &Value) -> Option<Value> {
        // A policy may read any field.
        if self.preview.has_policies() {
            return self.create(pod);
        }

        let input = admission_input::of(whole, pod);
        self.created.borrow_mut().entry(input).or_insert_with(|| self.create(pod)).clone()
    }

    fn create(&self, pod: &Value) -> Option<Value> {
        let created = self.preview.create_pod(pod)?;
        let new = created.first()?;

        // A rollback would drop a field that only a later version sets.
        let survives =
            |pod: &Value| has_same_fields(&pod["spec"], &new["spec"]) || self.preview.knows_fields(pod);
        created.iter().all(survives).then(|| new.clone())
    }

    /// Returns whether no version drops or changes a setting in the objects of a Deployment.
    pub(super) fn survive_conversion(&self, objects: &[&Value]) -> bool {
        let mut converted = self.converted.borrow_mut();

        for object in objects.iter().copied() {
            // Controllers write these again.
            let kind = object.kind();
            if matches!(kind, "EndpointSlice" | "Endpoints") {
                continue;
            }

            if converted.iter().any(|it| it.kind() == kind && has_same_fields(&object["spec"], &it["spec"])) {
                continue;
            }
            if !self.preview.survives_conversion(object) {
                return false;
            }

            converted.push_front(object.clone());
            converted.truncate(REMEMBERED_MAX);
        }
        true
    }
}

/// An HPA without a status has no stand-in, and so sees idle pods.
fn may_scale_down(deployment: &Deployment<'_>) -> bool {
    deployment.autoscaler.is_some_and(|autoscaler| {
        let status = &autoscaler["status"];
        status["currentReplicas"].int() == 0
            && status["conditions"].is_empty()
            && autoscaler["spec"]["minReplicas"].int() < deployment.pods.len() as i64
    })
}

fn ends_when_deleted(pod: &Value) -> bool {
    pod["metadata"]["finalizers"].is_empty() && pod["spec"]["activeDeadlineSeconds"].is_null()
}

/// Room is judged by the old pods, but a LimitRange, a RuntimeClass or a PriorityClass may have changed since they started.
fn fits_like(new: &Value, old: &Value) -> bool {
    let occupied = requests(old);

    new["spec"]["nodeSelector"] == old["spec"]["nodeSelector"]
        && new["spec"]["priority"].int() == old["spec"]["priority"].int()
        && requests(new).0.iter().all(|(name, amount)| *amount <= occupied.get(name.as_str()))
}

/// A Service may send its traffic to a sidecar that a webhook has injected, and that a simulated pod lacks.
fn has_target_ports(new: &Value, deployment: &Deployment<'_>) -> bool {
    let declares = |pod: &Value, target: &Value| {
        let mut ports =
            PodSpec::of_pod(pod).all_containers().flat_map(|container| container["ports"].items());
        ports.any(|port| port["name"] == *target || port["containerPort"] == *target)
    };

    let ports = deployment.services.iter().flat_map(|service| service["spec"]["ports"].items());
    ports
        .map(|port| &port["targetPort"])
        .all(|target| declares(new, target) == declares(deployment.pods[0], target))
}

/// Returns whether two trees differ at most in their leaves.
fn has_same_fields(one: &Value, other: &Value) -> bool {
    match one {
        _ if one.same(other) => true,
        Value::Map(_) => {
            one.entries().count() == other.entries().count()
                && one.entries().zip(other.entries()).all(|((key, child), (other_key, other_child))| {
                    key == other_key && has_same_fields(child, other_child)
                })
        }
        Value::List(_) => {
            one.items().len() == other.items().len()
                && one
                    .items()
                    .iter()
                    .zip(other.items())
                    .all(|(item, other_item)| has_same_fields(item, other_item))
        }
        _ => true,
    }
}
