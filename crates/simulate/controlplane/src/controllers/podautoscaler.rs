//! The HorizontalPodAutoscaler (HPA) controller (`pkg/controller/podautoscaler/horizontal.go`).
//!
//! Resource and Pods metrics come from [`crate::metrics`]. As in most clusters, there is no adapter for
//! Object and External metrics.

mod behavior;
mod error;
mod metrics;
mod replicas;

use super::ControllerContext;
use super::start::ControllerRunner;
use crate::constants::{HPA_CONFLICTS_MAX, HPA_SYNC_PERIOD, HPA_WORKERS};
use crate::kinds::{AUTOSCALERS, PODS};
use crate::machinery::{ApiError, Client, EventType, ListScope, Lister, Notification, ObjectKey, WorkQueue};
use apiserver::Request;
use behavior::ScaleHistory;
use error::{MetricFailure, RecommendError};
use object::{
    GroupVersion, GroupVersionError, GroupVersionResource, ObjectExt, Selector, Text, Time, Value, value,
};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Why an HPA could not be synced.
#[derive(Debug, thiserror::Error)]
enum ScaleError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Metrics(RecommendError),
    #[error(transparent)]
    Version(#[from] GroupVersionError),
    #[error("no matches for kind {kind:?} in group {group:?}")]
    UnknownKind { kind: String, group: String },
}

struct Autoscaler {
    context: ControllerContext,
    client: Rc<Client>,
    autoscalers: Lister,
    pods: Lister,
    queue: Rc<WorkQueue<ObjectKey>>,
    /// Recent recommendations and scale events.
    memories: RefCell<BTreeMap<ObjectKey, ScaleHistory>>,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let controller = Rc::new(Autoscaler {
        client: context.client("horizontal-pod-autoscaler"),
        autoscalers: context.lister(&AUTOSCALERS),
        pods: context.lister(&PODS),
        queue: WorkQueue::new(&ctx, "horizontalpodautoscaler"),
        memories: RefCell::default(),
        context,
    });
    ControllerRunner::of(&ctx, &controller)
        .on_event(&controller.autoscalers, |controller, notification| {
            if !matches!(notification, Notification::Delete(_)) {
                // Regardless of events, each HPA is synced once per period.
                controller.queue.add_after(ObjectKey::of(notification.object()), HPA_SYNC_PERIOD);
            }
        })
        .wait_for_caches([&controller.autoscalers, &controller.pods])
        .await;
    for _ in 0..HPA_WORKERS {
        ctx.spawn("worker", controller.clone().work());
    }
    std::future::pending::<()>().await;
}

impl Autoscaler {
    async fn work(self: Rc<Self>) {
        loop {
            let key = self.queue.get().await;
            let world = self.context.sim().world::<crate::World>();
            match self.autoscalers.get_key(&key) {
                None => drop(self.memories.borrow_mut().remove(&key)),
                Some(autoscaler) if world.stand_ins().is_some_and(|copy| copy.repeats(&autoscaler)) => {}
                Some(autoscaler) => {
                    if let Err(error) = self.reconcile(&key, &autoscaler).await {
                        let place = "horizontalpodautoscaler";
                        self.context.sim().trace("sync-failed", place, || format!("{key}: {error}"));
                    }
                    self.queue.add_after(key.clone(), HPA_SYNC_PERIOD);
                }
            }
            self.queue.done(&key);
        }
    }

    async fn reconcile(&self, key: &ObjectKey, stored: &Value) -> Result<(), ScaleError> {
        let mut autoscaler = stored.clone();
        let (resource, mut scale) = match self.scale_of(&autoscaler).await {
            Ok(found) => found,
            Err(error) => {
                let message =
                    format!("the HPA controller was unable to get the target's current scale: {error}");
                self.condition(&mut autoscaler, "AbleToScale", false, "FailedGetScale", &message);
                self.write_status(stored, &autoscaler).await?;
                return Err(error);
            }
        };
        let message = "the HPA controller was able to get the target's current scale";
        self.condition(&mut autoscaler, "AbleToScale", true, "SucceededGetScale", message);

        let current = scale["spec"]["replicas"].int();
        let now = self.context.now();
        self.memories.borrow_mut().entry(key.clone()).or_insert_with(|| ScaleHistory::new(current, now));

        let spec = autoscaler["spec"].clone();
        let min_replicas = spec["minReplicas"].as_i64().unwrap_or(1);
        let max_replicas = spec["maxReplicas"].int();
        let mut statuses = Value::Null;
        let mut deciding_metric = String::new();
        let desired = if current == 0 {
            let message = "scaling is disabled since the replica count of the target is zero";
            self.condition(&mut autoscaler, "ScalingActive", false, "ScalingDisabled", message);
            0
        } else if current > max_replicas {
            max_replicas
        } else if current < min_replicas {
            min_replicas
        } else {
            let measured = self.recommend(&mut autoscaler, &scale, &mut statuses);
            let recommended = match measured {
                Ok((recommended, metric)) => {
                    deciding_metric = metric;
                    recommended
                }
                Err(error) => {
                    let desired = autoscaler["status"]["desiredReplicas"].int();
                    rebuild_status(&mut autoscaler, current, desired, statuses);
                    self.write_status(stored, &autoscaler).await?;
                    return Err(ScaleError::Metrics(error));
                }
            };
            let mut memories = self.memories.borrow_mut();
            let memory = memories.entry(key.clone()).or_insert_with(|| ScaleHistory::new(current, now));
            let limited = memory.limit(&spec, now, current, recommended, (min_replicas, max_replicas));
            for (condition, on, reason, message) in limited.conditions {
                self.condition(&mut autoscaler, condition, on, reason, message);
            }
            limited.replicas
        };

        if desired != current {
            if let Err(error) = self.rescale(&resource, &mut scale, desired).await {
                let message = format!("the HPA controller was unable to update the target scale: {error}");
                self.condition(&mut autoscaler, "AbleToScale", false, "FailedUpdateScale", &message);
                let last_desired = autoscaler["status"]["desiredReplicas"].int();
                rebuild_status(&mut autoscaler, current, last_desired, statuses);
                self.write_status(stored, &autoscaler).await?;
                return Err(error.into());
            }

            let reason = self.reason(&autoscaler, current, desired, &deciding_metric);
            let message = format!("New size: {desired}; reason: {reason}");
            self.client.record(stored, "", EventType::Normal, "SuccessfulRescale", message);
            let message = format!("the HPA controller was able to update the target scale to {desired}");
            self.condition(&mut autoscaler, "AbleToScale", true, "SucceededRescale", &message);
            if let Some(memory) = self.memories.borrow_mut().get_mut(key) {
                memory.scaled(&spec, now, current, desired);
            }
            autoscaler.set(&["status", "lastScaleTime"], now);
        }

        rebuild_status(&mut autoscaler, current, desired, statuses);
        self.write_status(stored, &autoscaler).await
    }

    /// Returns the resource and the scale subresource of the target.
    async fn scale_of(&self, autoscaler: &Value) -> Result<(GroupVersionResource, Value), ScaleError> {
        let target = &autoscaler["spec"]["scaleTargetRef"];
        let version = GroupVersion::parse(target["apiVersion"].str())?;
        let resource = self.resource(&version, target["kind"].str()).await?;
        let request =
            Request::get(&resource, autoscaler.namespace(), target["name"].str()).with_subresource("scale");
        let scale = self.client.request(request).await?;
        Ok((resource, scale))
    }

    async fn resource(&self, version: &GroupVersion, kind: &str) -> Result<GroupVersionResource, ScaleError> {
        if let Some(found) = self.context.schema.resource_for_kind(&version.group, &version.version, kind) {
            return Ok(found.group_version_resource());
        }
        let definitions =
            GroupVersionResource::new("apiextensions.k8s.io", "v1", "customresourcedefinitions");
        let listed = self.client.list_newest(&definitions, &ListScope::default()).await?;
        let fits = |definition: &&Value| {
            definition["spec"]["group"] == *version.group && definition["spec"]["names"]["kind"] == kind
        };
        let found = listed.items.iter().find(fits).map(|found| found["spec"]["names"]["plural"].str());
        let plural = found.ok_or_else(|| ScaleError::UnknownKind {
            kind: kind.to_owned(),
            group: version.group.to_string(),
        })?;
        Ok(GroupVersionResource::new(&version.group, &version.version, plural))
    }

    /// Computes the replica count that the metrics recommend, and names the metric that decides it.
    fn recommend(
        &self,
        autoscaler: &mut Value,
        scale: &Value,
        statuses: &mut Value,
    ) -> Result<(i64, String), RecommendError> {
        let selector_text = scale["status"]["selector"].str();
        if selector_text.is_empty() {
            let message = "the HPA target's scale is missing a selector";
            self.condition(autoscaler, "ScalingActive", false, "InvalidSelector", message);
            return Err(RecommendError::MissingSelector);
        }

        let selector = Selector::parse(selector_text)?;
        let pods = self.pods.matching(autoscaler.namespace(), &selector);
        let world = self.context.sim().world::<crate::World>();
        let now = self.context.now();
        let source = metrics::MetricInputs {
            pods: &pods,
            uses: &|metric| {
                world.used(&pods, metric, now).or_else(|| world.stand_ins()?.idle_usage(&pods, metric))
            },
            now,
            replicas: scale["spec"]["replicas"].int(),
            tolerance: metrics::Tolerance::of(&autoscaler["spec"]["behavior"]),
        };

        let metrics = autoscaler["spec"]["metrics"].items().to_vec();
        let mut best: Option<metrics::Proposal> = None;
        let mut first_failure: Option<MetricFailure> = None;
        let mut failures = 0;
        let mut metric_statuses = Vec::new();
        for metric in &metrics {
            match source.propose(metric) {
                Ok(proposal) => {
                    metric_statuses.push(proposal.status.clone());
                    if best.as_ref().is_none_or(|best| proposal.replicas > best.replicas) {
                        best = Some(proposal);
                    }
                }
                Err(failure) => {
                    failures += 1;
                    metric_statuses.push(value!({"type": ""}));
                    first_failure.get_or_insert(failure);
                }
            }
        }
        *statuses = metric_statuses.into();

        // With a metric missing, only scaling up is safe.
        let proposed = best.filter(|best| first_failure.is_none() || best.replicas >= source.replicas);
        match (proposed, first_failure) {
            (Some(best), _) => {
                let message = format!(
                    "the HPA was able to successfully calculate a replica count from {}",
                    best.metric
                );
                self.condition(autoscaler, "ScalingActive", true, "ValidMetricFound", &message);
                Ok((best.replicas, best.metric))
            }
            (None, Some(failure)) => {
                self.client.record(
                    autoscaler,
                    "",
                    EventType::Warning,
                    failure.reason,
                    failure.error.to_string(),
                );
                let message = format!("the HPA was unable to compute the replica count: {}", failure.error);
                self.condition(autoscaler, "ScalingActive", false, failure.reason, &message);
                Err(RecommendError::InvalidMetrics {
                    invalid: failures,
                    total: metrics.len(),
                    first: Box::new(failure),
                })
            }
            (None, None) => Ok((source.replicas, String::new())),
        }
    }

    async fn rescale(
        &self,
        resource: &GroupVersionResource,
        scale: &mut Value,
        replicas: i64,
    ) -> Result<(), ApiError> {
        for attempt in 1.. {
            scale.set(&["spec", "replicas"], replicas);
            let request = Request::update(resource, scale.clone()).with_subresource("scale");
            match self.client.request(request).await {
                Err(error) if error.is_conflict() && attempt < HPA_CONFLICTS_MAX => {
                    let latest =
                        Request::get(resource, scale.namespace(), scale.name()).with_subresource("scale");
                    *scale = self.client.request(latest).await?;
                }
                other => return other.map(drop),
            }
        }
        unreachable!("the loop ends by returning")
    }

    /// Returns the reason for a rescale event.
    fn reason(&self, autoscaler: &Value, current: i64, desired: i64, metric: &str) -> String {
        let spec = &autoscaler["spec"];
        if current > spec["maxReplicas"].int() {
            return "Current number of replicas above Spec.MaxReplicas".to_owned();
        }
        if current < spec["minReplicas"].as_i64().unwrap_or(1) {
            return "Current number of replicas below Spec.MinReplicas".to_owned();
        }
        if desired > current {
            format!("{metric} above target")
        } else {
            "All metrics below target".to_owned()
        }
    }

    fn condition(&self, autoscaler: &mut Value, kind: &str, on: bool, reason: &str, message: &str) {
        set_condition(autoscaler, kind, on, (reason, message), self.context.now());
    }

    async fn write_status(&self, stored: &Value, autoscaler: &Value) -> Result<(), ScaleError> {
        if stored["status"] != autoscaler["status"] {
            self.client.update_status(&AUTOSCALERS, autoscaler).await?;
        }
        Ok(())
    }
}

/// Rebuilds the status, dropping fields that it does not know.
fn rebuild_status(autoscaler: &mut Value, current: i64, desired: i64, metrics: Value) {
    let old = autoscaler["status"].clone();
    let mut status = value!({"desiredReplicas": desired});
    status.set_or_omit(&["currentReplicas"], current);
    status.set_or_omit(&["lastScaleTime"], &old["lastScaleTime"]);
    status.set_or_omit(&["currentMetrics"], metrics);
    status.set_or_omit(&["conditions"], &old["conditions"]);
    autoscaler.set(&["status"], status);
}

fn set_condition(autoscaler: &mut Value, kind: &str, on: bool, (reason, message): (&str, &str), now: Time) {
    let status = if on { "True" } else { "False" };
    let old = autoscaler.condition(kind).clone();
    let since =
        if old["status"] == status { old["lastTransitionTime"].clone() } else { now.rfc3339().into() };
    let condition = value!({
        "type": kind, "status": status, "lastTransitionTime": since, "reason": reason, "message": message,
    });
    let mut conditions: Vec<Value> = autoscaler.conditions().to_vec();
    match conditions.iter_mut().find(|found| found["type"] == kind) {
        Some(found) => *found = condition,
        None => conditions.push(condition),
    }
    autoscaler.set(&["status", "conditions"], conditions);
}

/// A set of pod names.
type PodNames = std::collections::BTreeSet<Text>;
