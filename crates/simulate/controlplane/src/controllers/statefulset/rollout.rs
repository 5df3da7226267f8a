//! One step of a StatefulSet towards its desired state: creates, replaces and deletes pods in order
//! (`pkg/controller/statefulset/stateful_set_control.go`).

use super::history::Revisions;
use super::identity::{
    SetAtRevision, first_ordinal, identity_matches, is_created, is_wanted, new_versioned_pod, ordinal,
    replicas, revision_of, storage_matches,
};
use super::status::{Status, is_running_and_ready, is_unavailable};
use super::{StatefulSetController, SyncError};
use crate::constants::STATEFULSET_BATCH_MAX;
use crate::controllers::revisions;
use crate::hashed::Map;
use crate::machinery::{is_pod_available, is_pod_terminal, slow_start_within};
use object::{ObjectExt, OrderBy, Time, Value, int_or_percent};

/// Whether to go on with the next pod or to leave the rest for another sync.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Next {
    GoOn,
    Stop,
}

/// What one step works on.
struct Step<'a> {
    set: &'a Value,
    update: &'a SetAtRevision,
    /// Whether each pod must be healthy before the next is touched.
    in_order: bool,
    /// The desired pods by ordinal, including those not yet created.
    replicas: Vec<Value>,
    /// The pods outside the desired ordinals, highest first.
    condemned: Vec<Value>,
    /// The first pod, by ordinal, that is not available.
    first_unavailable: Option<Value>,
    now: Time,
}

impl Step<'_> {
    fn is_available(&self, pod: &Value) -> bool {
        is_pod_available(pod, self.set["spec"]["minReadySeconds"].int(), self.now)
    }
}

/// Splits the pods into the desired ones, including those to create, and the condemned ones, highest first.
fn partition(
    set: &Value,
    pods: &[Value],
    current: &SetAtRevision,
    update: &SetAtRevision,
) -> (Vec<Value>, Vec<Value>) {
    let first = first_ordinal(set);
    // Of several pods with one ordinal, the first counts.
    let by_ordinal: Map<i64, &Value> = pods.iter().rev().map(|pod| (ordinal(pod), pod)).collect();
    let wanted = (first..first + replicas(set)).map(|n| {
        by_ordinal.get(&n).copied().cloned().unwrap_or_else(|| new_versioned_pod(current, update, n))
    });
    let beyond = |pod: &&Value| !is_wanted(set, pod) && ordinal(pod) >= 0;
    let mut condemned: Vec<Value> = pods.iter().filter(beyond).cloned().collect();
    condemned.order_by_key(|pod| std::cmp::Reverse(ordinal(pod)));
    (wanted.collect(), condemned)
}

impl StatefulSetController {
    /// Performs one step. Returns the resulting status and any error.
    pub(super) async fn step(
        &self,
        set: &Value,
        found: &Revisions,
        pods: &[Value],
        now: Time,
    ) -> (Status, Result<(), SyncError>) {
        let at = |revision: &Value| SetAtRevision {
            set: revisions::restored(set, revision),
            revision: revision.name().to_owned(),
        };
        let current = at(&found.current);
        let update = at(&found.update);
        let mut status = Status::new(set, &current, &update, found.collisions);
        status.count(set, pods.iter(), now);
        if set.is_deleting() {
            return (status, Ok(()));
        }
        let (replicas, condemned) = partition(set, pods, &current, &update);
        let by_ordinal = replicas.iter().chain(condemned.iter().rev());
        let first_unavailable = by_ordinal.clone().find(|pod| is_unavailable(set, pod, now)).cloned();
        let step = Step {
            set,
            update: &update,
            in_order: set["spec"]["podManagementPolicy"] != "Parallel",
            replicas,
            condemned,
            first_unavailable,
            now,
        };
        let settled = self.settle(&step).await;
        status.count(set, step.replicas.iter().chain(&step.condemned), now);
        let result = match settled {
            Ok(Next::GoOn) => self.replace_outdated(&step, &mut status).await,
            Ok(Next::Stop) => Ok(()),
            Err(error) => Err(error),
        };
        (status, result)
    }

    /// Creates the desired pods and deletes the condemned ones. Updates wait until that is done.
    async fn settle(&self, step: &Step<'_>) -> Result<Next, SyncError> {
        let made = self.for_each(step, &step.replicas, |pod| self.process_replica(step, pod));
        if made.await? == Next::Stop {
            return Ok(Next::Stop);
        }
        let fixed = self.for_each(step, &step.condemned, |pod| self.fix_claims(step, pod));
        if fixed.await? == Next::Stop {
            return Ok(Next::Stop);
        }
        self.for_each(step, &step.condemned, |pod| self.process_condemned(step, pod)).await
    }

    /// Processes pods sequentially until one stops the sync or, in parallel mode, in growing batches.
    async fn for_each<'p, F, Fut>(
        &self,
        step: &Step<'_>,
        pods: &'p [Value],
        treat: F,
    ) -> Result<Next, SyncError>
    where
        F: Fn(&'p Value) -> Fut,
        Fut: Future<Output = Result<Next, SyncError>>,
    {
        if !step.in_order {
            let (_, error) = slow_start_within(STATEFULSET_BATCH_MAX, pods.len(), |i| treat(&pods[i])).await;
            return error.map_or(Ok(Next::GoOn), Err);
        }
        for pod in pods {
            if treat(pod).await? == Next::Stop {
                return Ok(Next::Stop);
            }
        }
        Ok(Next::GoOn)
    }

    async fn process_replica(&self, step: &Step<'_>, pod: &Value) -> Result<Next, SyncError> {
        if is_pod_terminal(pod) {
            // A terminal pod is deleted and then recreated, whatever its outcome.
            if !pod.is_deleting() {
                self.delete_pod(pod).await?;
            }
            return Ok(Next::Stop);
        }
        if !is_created(pod) {
            let blocks = |other: &Value| is_created(other) && !is_running_and_ready(other);
            if self.context.has_bug("k8s-38418") && step.replicas.iter().any(blocks) {
                return Ok(Next::Stop);
            }
            if self.has_stale_claim(step.set, pod) {
                return Ok(Next::Stop);
            }
            self.create_pod(step.set, pod).await?;
            if step.in_order {
                return Ok(Next::Stop);
            }
        }
        if pod.phase() == "Pending" {
            self.create_missing_claims(step.set, pod).await?;
        }
        let is_well = !pod.is_deleting() && is_running_and_ready(pod) && step.is_available(pod);
        if step.in_order && !is_well {
            return Ok(Next::Stop);
        }
        let update = &step.update.set;
        let fits = identity_matches(step.set, pod)
            && storage_matches(step.set, pod)
            && self.claims_match_policy(update, pod);
        if !fits {
            self.update_pod(update, pod).await?;
        }
        Ok(Next::GoOn)
    }

    async fn fix_claims(&self, step: &Step<'_>, pod: &Value) -> Result<Next, SyncError> {
        self.update_claim_owners(&step.update.set, pod).await?;
        Ok(Next::GoOn)
    }

    async fn process_condemned(&self, step: &Step<'_>, pod: &Value) -> Result<Next, SyncError> {
        if pod.is_deleting() {
            return Ok(if step.in_order { Next::Stop } else { Next::GoOn });
        }
        // An unhealthy pod is deleted only if it is the first unhealthy one; the others are waited for.
        let is_first = step.first_unavailable.as_ref().is_some_and(|first| first.uid() == pod.uid());
        let is_well = is_running_and_ready(pod) && step.is_available(pod);
        if step.in_order && !is_well && !is_first {
            return Ok(Next::Stop);
        }
        self.delete_pod(pod).await?;
        Ok(Next::Stop)
    }

    /// Deletes the outdated pod with the highest ordinal, if all pods above it are healthy.
    async fn replace_outdated(&self, step: &Step<'_>, status: &mut Status) -> Result<(), SyncError> {
        let strategy = &step.set["spec"]["updateStrategy"];
        if strategy["type"] == "OnDelete" {
            return Ok(());
        }
        if self.context.gates.enabled("MaxUnavailableStatefulSet") {
            return self.replace_several(step, status).await;
        }
        let kept = usize::try_from(strategy["rollingUpdate"]["partition"].int()).unwrap_or(0);
        for pod in step.replicas.iter().skip(kept).rev() {
            if revision_of(pod) != step.update.revision && !pod.is_deleting() {
                self.delete_pod(pod).await?;
                status.current -= 1;
                return Ok(());
            }
            if is_unavailable(step.set, pod, step.now) {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Deletes outdated pods from the highest ordinal down, up to `maxUnavailable`.
    async fn replace_several(&self, step: &Step<'_>, status: &mut Status) -> Result<(), SyncError> {
        let rolling = &step.set["spec"]["updateStrategy"]["rollingUpdate"];
        let most = match &rolling["maxUnavailable"] {
            Value::Null => 1,
            limit => int_or_percent(limit, replicas(step.set), false).max(1),
        };
        let missing = step.replicas.iter().filter(|pod| is_unavailable(step.set, pod, step.now)).count();
        let may_go = usize::try_from(most).unwrap_or(0).saturating_sub(missing);
        let kept = usize::try_from(rolling["partition"].int()).unwrap_or(0);
        let is_outdated = |pod: &&Value| revision_of(pod) != step.update.revision && !pod.is_deleting();
        // Since 1.37, old pods of a parallel set that are unavailable anyway go first, beyond the budget (kubernetes#137666).
        let goes_first = !step.in_order && self.context.schema.version().minor() >= 37;
        let outdated = step.replicas.iter().skip(kept).rev().filter(is_outdated);
        let (first, others): (Vec<_>, Vec<_>) =
            outdated.partition(|pod| goes_first && is_unavailable(step.set, pod, step.now));
        for pod in first.into_iter().chain(others.into_iter().take(may_go)) {
            self.delete_pod(pod).await?;
            status.current -= 1;
        }
        Ok(())
    }
}
