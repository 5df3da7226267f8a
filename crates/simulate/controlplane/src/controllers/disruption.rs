//! The disruption controller, which computes the status of PodDisruptionBudgets
//! (`pkg/controller/disruption/disruption.go`).

use super::ControllerContext;
use super::start::ControllerRunner;
use super::summaries::Summaries;
use crate::constants::{DISRUPTED_POD_TIMEOUT, STALE_DISRUPTION_TIMEOUT};
use crate::hashed::Map;
use crate::indexes::controller;
use crate::kinds::{BUDGETS, DEPLOYMENTS, PODS, REPLICASETS, STATEFULSETS};
use crate::machinery::{ApiError, Client, Lister, Notification, ObjectKey, WorkQueue, is_pod_terminal};
use object::{ObjectExt, Selector, Time, Value, int_or_percent, value};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// Why a PDB's status cannot be computed. It then allows no disruptions.
#[derive(Debug, thiserror::Error)]
enum SyncError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("{0}")]
    Selector(#[from] object::SelectorError),
    #[error("found no controllers for pod {0:?}")]
    NoController(String),
}

struct PodSummary {
    /// The reference to its controller.
    owner: Value,
    is_healthy: bool,
}

type Selected = (Value, PodSummary);

struct DisruptionController {
    context: ControllerContext,
    client: Rc<Client>,
    budgets: Lister,
    pods: Lister,
    replicasets: Lister,
    deployments: Lister,
    statefulsets: Lister,
    queue: Rc<WorkQueue<ObjectKey>>,
    /// Pods whose condition `DisruptionTarget` may be stale.
    stale: Rc<WorkQueue<ObjectKey>>,
    is_started: Cell<bool>,
    /// The pods of each PDB at its last sync.
    selected: RefCell<Map<ObjectKey, Summaries<PodSummary>>>,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let controller = Rc::new(DisruptionController {
        client: context.client("disruption-controller"),
        budgets: context.lister(&BUDGETS),
        pods: context.lister(&PODS),
        replicasets: context.lister(&REPLICASETS),
        deployments: context.lister(&DEPLOYMENTS),
        statefulsets: context.lister(&STATEFULSETS),
        queue: WorkQueue::new(&ctx, "disruption"),
        stale: WorkQueue::new(&ctx, "stale_pod_disruption"),
        is_started: Cell::new(false),
        selected: RefCell::default(),
        context,
    });
    let all = [
        &controller.pods,
        &controller.budgets,
        &controller.replicasets,
        &controller.deployments,
        &controller.statefulsets,
    ];
    let runner = ControllerRunner::of(&ctx, &controller)
        .on_event(&controller.pods, DisruptionController::pod_changed)
        .on_event(&controller.budgets, |controller, n| controller.queue.add(ObjectKey::of(n.object())))
        .wait_for_caches(all)
        .await;
    controller.is_started.set(true);
    runner
        .workers(&controller.queue, 1, DisruptionController::sync)
        .workers(&controller.stale, 1, DisruptionController::clear_stale)
        .run_forever()
        .await;
}

/// The pod counts from which a PDB's status is computed.
struct PodCounts {
    expected: i64,
    desired: i64,
}

impl DisruptionController {
    fn pod_changed(&self, notification: &Notification) {
        let pod = notification.object();
        let matters = match notification {
            _ if !self.context.has_fast_paths() => true,
            Notification::Update(old, new) => counted_as(old) != counted_as(new),
            // Every PDB is synced at startup.
            Notification::Add(_) => self.is_started.get(),
            Notification::Delete(_) => true,
        };
        if matters && let Some(budget) = self.budgets.keys_selecting(pod).into_iter().next() {
            self.queue.add(budget);
        }
        if !matches!(notification, Notification::Delete(_))
            && let Some(wait) = self.stale_after(pod)
        {
            self.stale.add_after(ObjectKey::of(pod), wait);
        }
    }

    async fn sync(&self, key: ObjectKey) -> Result<(), ApiError> {
        let Some(budget) = self.budgets.get_key(&key) else {
            self.selected.borrow_mut().swap_remove(&key);
            return Ok(());
        };
        match self.try_sync(&budget).await {
            Err(SyncError::Api(error)) if error.is_conflict() => Err(error),
            Err(error) => self.fail_safe(&budget, &error).await,
            Ok(()) => Ok(()),
        }
    }

    async fn try_sync(&self, budget: &Value) -> Result<(), SyncError> {
        let selector = Selector::from_label_selector(&budget["spec"]["selector"])?;
        let (numbers, healthy, disrupted, recheck) = {
            let mut all = self.selected.borrow_mut();
            let pods = all.entry(ObjectKey::of(budget)).or_default();
            let mut owner = Value::Null;
            let summarize = |pod: &Value, _| {
                // Siblings share the value, which makes them cheap to compare.
                if owner != *controller(pod) {
                    owner = controller(pod).clone();
                }
                PodSummary { owner: owner.clone(), is_healthy: !pod.is_deleting() && pod.is_ready() }
            };
            self.pods.read_matching(budget.namespace(), &selector, |now| pods.refresh(now, false, summarize));
            let pods = pods.entries();
            let (disrupted, recheck) = still_disrupted(budget, pods, self.context.now());
            let evicted = disrupted.entries().filter_map(|(name, _)| find(pods, name.as_str()));
            let is_healthy = |(_, pod): &&Selected| pod.is_healthy;
            let healthy = pods.iter().filter(is_healthy).count() - evicted.filter(is_healthy).count();
            (self.numbers(budget, pods)?, healthy as i64, disrupted, recheck)
        };
        self.write_status(budget, &numbers, healthy, disrupted).await?;
        if let Some(wait) = recheck {
            // An entry expires after its deadline, so the next sync must not happen at the same instant.
            self.queue.add_after(ObjectKey::of(budget), wait.max(Duration::from_nanos(1)));
        }
        Ok(())
    }

    /// Returns the expected and the desired healthy pod counts.
    fn numbers(&self, budget: &Value, pods: &[Selected]) -> Result<PodCounts, SyncError> {
        let spec = &budget["spec"];
        if !spec["maxUnavailable"].is_null() {
            let expected = self.expected_scale(pods)?;
            let desired = (expected - int_or_percent(&spec["maxUnavailable"], expected, true)).max(0);
            return Ok(PodCounts { expected, desired });
        }
        let minimum = &spec["minAvailable"];
        let expected = match minimum {
            Value::Null => 0,
            Value::Str(_) => self.expected_scale(pods)?,
            _ => pods.len() as i64,
        };
        Ok(PodCounts { expected, desired: int_or_percent(minimum, expected, true) })
    }

    /// Adds up the sizes of the controllers of the pods; pods without one are not counted.
    fn expected_scale(&self, pods: &[Selected]) -> Result<i64, SyncError> {
        let mut scales: BTreeMap<String, i64> = BTreeMap::new();
        let siblings = pods.chunk_by(|(_, a), (_, b)| a.owner == b.owner);
        for (pod, _) in siblings.map(|pods| &pods[0]).filter(|(_, pod)| !pod.owner.is_null()) {
            let owner =
                self.scaled_owner(pod).ok_or_else(|| SyncError::NoController(pod.name().to_owned()))?;
            scales.insert(owner.uid().to_owned(), owner["spec"]["replicas"].as_i64().unwrap_or(1));
        }
        Ok(scales.values().sum())
    }

    /// Returns the owner whose scale determines the expected pod count.
    fn scaled_owner(&self, pod: &Value) -> Option<Value> {
        let owner = pod.controller_of()?;
        let lister = match owner.kind {
            "ReplicaSet" => &self.replicasets,
            "StatefulSet" => &self.statefulsets,
            _ => return None,
        };
        let found = lister.get(pod.namespace(), owner.name).filter(|found| found.uid() == owner.uid)?;
        let Some(above) = found.controller_of().filter(|above| above.kind == "Deployment") else {
            return Some(found);
        };
        self.deployments.get(pod.namespace(), above.name).filter(|deployment| deployment.uid() == above.uid)
    }

    async fn write_status(
        &self,
        budget: &Value,
        numbers: &PodCounts,
        healthy: i64,
        disrupted: Value,
    ) -> Result<(), ApiError> {
        // A PDB without pods allows no disruptions, so that its first pods are protected before the next
        // sync.
        let allowed = if numbers.expected > 0 { (healthy - numbers.desired).max(0) } else { 0 };
        let mut next = budget.clone();
        next.set(&["status"], value!({
            "currentHealthy": healthy, "desiredHealthy": numbers.desired, "expectedPods": numbers.expected,
            "disruptionsAllowed": allowed,
        }));
        next.set_or_omit(&["status", "disruptedPods"], disrupted);
        next.set_or_omit(&["status", "observedGeneration"], budget.generation());
        next.set_or_omit(&["status", "conditions"], &budget["status"]["conditions"]);
        let (status, reason) =
            if allowed > 0 { ("True", "SufficientPods") } else { ("False", "InsufficientPods") };
        self.set_condition(&mut next, status, reason, "");
        self.update(budget, &next).await
    }

    /// Sets `disruptionsAllowed` to zero when the status cannot be computed.
    async fn fail_safe(&self, budget: &Value, error: &SyncError) -> Result<(), ApiError> {
        let mut next = budget.clone();
        next.set(&["status", "disruptionsAllowed"], 0);
        self.set_condition(&mut next, "False", "SyncFailed", &error.to_string());
        self.update(budget, &next).await
    }

    fn set_condition(&self, budget: &mut Value, status: &str, reason: &str, message: &str) {
        let present = budget.condition("DisruptionAllowed").clone();
        let since = match &present["lastTransitionTime"] {
            since if present["status"] == status && !since.is_null() => since.clone(),
            _ => self.context.now().into(),
        };
        let condition = value!({
            "type": "DisruptionAllowed", "status": status, "reason": reason, "message": message,
            "observedGeneration": budget["status"]["observedGeneration"].int(), "lastTransitionTime": since,
        });
        let others = budget.conditions().iter().filter(|c| c["type"] != "DisruptionAllowed");
        let conditions: Vec<Value> = others.cloned().chain([condition]).collect();
        budget.set(&["status", "conditions"], conditions);
    }

    async fn update(&self, budget: &Value, next: &Value) -> Result<(), ApiError> {
        if next["status"] == budget["status"] {
            return Ok(());
        }
        self.client.update_status(&BUDGETS, next).await.map(|_| ())
    }

    // ----- stale conditions -----

    /// Returns when a pod's `DisruptionTarget` condition becomes stale; `None` if it has none that can.
    fn stale_after(&self, pod: &Value) -> Option<Duration> {
        let condition = pod.condition("DisruptionTarget");
        let by_kubelet = condition["reason"] == "TerminationByKubelet";
        if condition["status"] != "True" || by_kubelet || pod.is_deleting() || is_pod_terminal(pod) {
            return None;
        }
        let since = Time::parse(condition["lastTransitionTime"].str()).ok()?;
        Some(STALE_DISRUPTION_TIMEOUT.saturating_sub(self.context.now().since(since)))
    }

    /// Resets a `DisruptionTarget` condition whose disruption never happened.
    async fn clear_stale(&self, key: ObjectKey) -> Result<(), ApiError> {
        let Some(pod) = self.pods.get_key(&key) else { return Ok(()) };
        let Some(wait) = self.stale_after(&pod) else { return Ok(()) };
        if !wait.is_zero() {
            self.stale.add_after(key, wait);
            return Ok(());
        }
        let cleared = value!({
            "type": "DisruptionTarget", "status": "False", "lastProbeTime": null,
            "lastTransitionTime": self.context.now(),
        });
        let mut next = pod;
        let conditions = next.conditions().iter();
        let conditions: Vec<Value> = conditions
            .map(|c| if c["type"] == "DisruptionTarget" { cleared.clone() } else { c.clone() })
            .collect();
        next.set(&["status", "conditions"], conditions);
        self.client.update_status(&PODS, &next).await.map(|_| ())
    }
}

fn find<'a>(pods: &'a [Selected], name: &str) -> Option<&'a Selected> {
    pods.binary_search_by(|(pod, _)| pod.name().cmp(name)).ok().map(|at| &pods[at])
}

/// Returns all that the status of a PDB takes from a pod.
fn counted_as(pod: &Value) -> impl PartialEq {
    (pod.uid(), pod.labels(), controller(pod), pod.is_deleting(), pod.is_ready())
}

/// Returns the pods whose eviction was granted but that are not yet deleted, and when to recheck. `pods` are ordered by name.
fn still_disrupted(budget: &Value, pods: &[Selected], now: Time) -> (Value, Option<Duration>) {
    let mut kept = Value::map();
    let mut recheck: Option<Duration> = None;
    for (name, since) in budget["status"]["disruptedPods"].entries() {
        let Some((pod, _)) = find(pods, name.as_str()).filter(|(pod, _)| !pod.is_deleting()) else {
            continue;
        };
        let Ok(granted) = Time::parse(since.str()) else { continue };
        let due = granted + DISRUPTED_POD_TIMEOUT;
        if due >= now {
            kept.set(&[pod.name()], since);
            let wait = due.since(now);
            recheck = Some(recheck.map_or(wait, |earlier| earlier.min(wait)));
        }
    }
    (kept, recheck)
}
