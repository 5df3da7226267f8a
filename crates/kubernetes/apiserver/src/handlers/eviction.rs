//! The `eviction` subresource, which respects PodDisruptionBudgets.
//!
//! Upstream: `pkg/registry/core/pod/storage/eviction.go`.

use crate::call::{AdmissionRequest, Call, commit_error_status};
use crate::driver::{CommitError, Driver, ReadAt};
use crate::kinds::{pod_is_ready, set_pod_condition};
use crate::resources::BUDGETS;
use crate::response::Response;
use crate::status::{OPTIMISTIC_LOCK, StatusError};
use api::Options;
use object::{GroupResource, ObjectExt, Selector, Text, Time, Value, value};
use std::time::Duration;
use store::{Precondition, Transaction};

/// The maximum number of attempts after conflicts.
const ATTEMPTS_MAX: usize = 20;

/// The delay between attempts. Upstream adds up to 10% jitter, which is irrelevant here.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// The maximum size of a PDB's `status.disruptedPods`.
const DISRUPTED_PODS_MAX: usize = 2_000;

/// The decision of a PDB about an eviction.
#[derive(Debug, PartialEq)]
pub(crate) enum EvictionDecision {
    /// Allowed, and counted against the PDB.
    Charge,
    /// Allowed without counting, provided the pod has not changed.
    Free,
    /// Denied.
    Refuse(StatusError),
}

impl<D: Driver> Call<'_, D> {
    /// Evicts the pod that the request names.
    pub async fn evict(&self) -> Result<Response, StatusError> {
        let eviction = &self.typed(self.body()?, &Value::Null)?;
        let name = &*self.request.name;
        if eviction.name() != name {
            return Err(StatusError::bad_request("name in URL does not match name in Eviction object"));
        }
        let mut admitted = eviction.clone();
        self.run_mutating_admission(AdmissionRequest::CREATE, &mut admitted).await?;
        self.run_validating_admission(AdmissionRequest::CREATE, &admitted).await?;
        let mut options = Options::default();
        options.read_delete_body(&eviction["deleteOptions"]);
        options.dry_run.extend(self.request.options.dry_run.iter().cloned());
        let has_revision = options.preconditions.resource_version.is_some();
        let Some(pod) = self.evict_uncounted(name, &options, has_revision).await? else {
            return Ok(Response::success(201));
        };
        let budgets = self.budgets_of(&pod).await?;
        let pinned = match &budgets[..] {
            [] => false,
            [budget] => self.check_budget(&pod, budget, options.is_dry_run()).await?,
            _ => {
                let message = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
                return Err(StatusError::new(500, "", message));
            }
        };
        let mut pinned_options = options.clone();
        if pinned && !has_revision {
            pinned_options.preconditions.resource_version = revision_of(&pod);
        }
        match self.delete_evicted(name, &pinned_options).await {
            Err(refusal) if refusal.is_conflict() && pinned && !has_revision => {
                Err(being_processed(budgets.first().map_or("", |budget| budget.name())))
            }
            Err(refusal) => Err(refusal),
            Ok(()) => Ok(Response::success(201)),
        }
    }

    /// Deletes the pod if PDBs do not apply to it. Otherwise returns the pod.
    async fn evict_uncounted(
        &self,
        name: &str,
        options: &Options,
        has_revision: bool,
    ) -> Result<Option<Value>, StatusError> {
        for attempt in 1..=ATTEMPTS_MAX {
            let pod = self.read_present(ReadAt::Latest).await?;
            if !is_unprotected(&pod) {
                return Ok(Some(pod));
            }
            let mut options = options.clone();
            // A pending pod may become ready in the meantime, and would then be protected.
            let may_become_ready = !pod.is_finished() && !pod.is_deleting();
            if may_become_ready && !has_revision {
                options.preconditions.resource_version = revision_of(&pod);
            }
            match self.delete_evicted(name, &options).await {
                Ok(()) => return Ok(None),
                Err(refusal) if refusal.is_conflict() && !has_revision && attempt < ATTEMPTS_MAX => {
                    self.driver.sleep(RETRY_AFTER).await;
                }
                Err(refusal) => return Err(refusal),
            }
        }
        unreachable!("the last attempt returns")
    }

    /// Adds the `DisruptionTarget` condition to the pod and deletes it.
    async fn delete_evicted(&self, name: &str, options: &Options) -> Result<(), StatusError> {
        let condition = value!({
            "type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI",
            "message": "Eviction API: evicting",
        });
        if self.driver.merges_writes()
            && !self.read_present(ReadAt::Any).await.is_ok_and(|pod| pod.is_deleting())
        {
            return self.delete_with_condition(name, options, &condition).await.map(drop);
        }
        let mut options = options.clone();
        if !options.is_dry_run() {
            let now = self.driver.now();
            let marked = self.change(None, async |old| {
                self.check_preconditions(old, &options.preconditions)?;
                let mut new = old.clone();
                set_pod_condition(&mut new, condition.clone(), now);
                Ok(new)
            });
            let marked = marked.await?;
            if options.preconditions.resource_version.is_some() {
                options.preconditions.resource_version = revision_of(&marked);
            }
        }
        self.delete_named(name, &options).await.map(drop)
    }

    /// Returns the PDBs that select a pod.
    async fn budgets_of(&self, pod: &Value) -> Result<Vec<Value>, StatusError> {
        let snapshot = self.list_other(&BUDGETS, ReadAt::Latest).await?;
        let selects = |budget: &&Value| {
            let selector = Selector::from_label_selector(&budget["spec"]["selector"]);
            // An empty selector selects every pod in policy/v1; an absent one selects none.
            selector.is_ok_and(|selector| selector.matches(pod.labels()))
        };
        Ok(snapshot
            .selecting(&*BUDGETS, pod.namespace(), pod.labels())
            .into_iter()
            .filter(selects)
            .cloned()
            .collect())
    }

    /// Checks and decrements the PDB. Returns whether the deletion requires that the pod is unchanged.
    async fn check_budget(&self, pod: &Value, budget: &Value, dry_run: bool) -> Result<bool, StatusError> {
        let mut budget = budget.clone();
        for attempt in 1..=ATTEMPTS_MAX {
            match verdict(pod, &budget) {
                EvictionDecision::Free => return Ok(true),
                EvictionDecision::Refuse(refusal) => return Err(refusal),
                EvictionDecision::Charge if dry_run => return Ok(false),
                EvictionDecision::Charge => {}
            }
            let charged = charged(&budget, pod.name(), self.driver.now());
            let transaction =
                Transaction::put_in(BUDGETS.clone(), charged).when(Precondition::revision(budget.revision()));
            match self.driver.commit(transaction).await {
                Ok(_) => return Ok(false),
                Err(CommitError::Conflict(conflict)) => {
                    let absent = || StatusError::not_found(&BUDGETS, budget.name());
                    let current = conflict.current.ok_or_else(absent)?;
                    if attempt < ATTEMPTS_MAX {
                        self.driver.sleep(RETRY_AFTER).await;
                        let namespace = current.namespace();
                        let name = current.name();
                        budget = self
                            .read_other(&BUDGETS, namespace, name, ReadAt::Latest)
                            .await?
                            .ok_or_else(|| StatusError::not_found(&BUDGETS, name))?;
                    }
                }
                Err(error) => return Err(commit_error_status(error)),
            }
        }
        Err(StatusError::conflict(&BUDGETS, budget.name(), OPTIMISTIC_LOCK))
    }
}

fn revision_of(object: &Value) -> Option<Text> {
    object["metadata"]["resourceVersion"].as_text().cloned()
}

/// Returns whether PDBs ignore a pod because it is finished, pending or terminating.
fn is_unprotected(pod: &Value) -> bool {
    pod.is_finished() || pod.phase() == "Pending" || pod.is_deleting()
}

fn being_processed(budget: &str) -> StatusError {
    StatusError::budget_exhausted(
        &format!("The disruption budget {budget} is still being processed by the server."),
        10,
    )
}

/// Decides the eviction of a pod that exactly one PDB selects.
pub(crate) fn verdict(pod: &Value, budget: &Value) -> EvictionDecision {
    let status = &budget["status"];
    let healthy = status["currentHealthy"].int();
    let desired = status["desiredHealthy"].int();
    if !pod_is_ready(pod) {
        let always = budget["spec"]["unhealthyPodEvictionPolicy"] == "AlwaysAllow";
        if always || (healthy >= desired && desired > 0) {
            return EvictionDecision::Free;
        }
    }
    if status["observedGeneration"].int() < budget.generation() {
        return EvictionDecision::Refuse(being_processed(budget.name()));
    }
    let forbidden = |message: &str| {
        EvictionDecision::Refuse(StatusError::forbidden(
            &GroupResource::new("policy", "poddisruptionbudget"),
            budget.name(),
            message,
        ))
    };
    let allowed = status["disruptionsAllowed"].int();
    if allowed < 0 {
        return forbidden("pdb disruptions allowed is negative");
    }
    if status["disruptedPods"].entries().count() > DISRUPTED_PODS_MAX {
        return forbidden("DisruptedPods map too big - too many evictions not confirmed by PDB controller");
    }
    if allowed > 0 {
        return EvictionDecision::Charge;
    }
    EvictionDecision::Refuse(StatusError::budget_exhausted(&exhausted_message(budget, healthy, desired), 0))
}

fn exhausted_message(budget: &Value, healthy: i64, desired: i64) -> String {
    let name = budget.name();
    let condition = budget.condition("DisruptionAllowed");
    if condition["status"] == "False" && condition["reason"] == "SyncFailed" {
        let message = condition["message"].str();
        return format!(
            "The disruption budget {name} does not allow evicting pods currently because it failed sync: {message}"
        );
    }
    if healthy <= desired {
        return format!(
            "The disruption budget {name} needs {desired} healthy pods and has {healthy} currently"
        );
    }
    format!("The disruption budget {name} does not allow evicting pods currently")
}

/// Returns the PDB after an eviction: with one allowed disruption less, and the pod in `disruptedPods`.
pub(crate) fn charged(budget: &Value, pod: &str, now: Time) -> Value {
    let mut charged = budget.clone();
    let left = budget["status"]["disruptionsAllowed"].int() - 1;
    charged.set(&["status", "disruptionsAllowed"], left);
    charged.set(&["status", "disruptedPods", pod], now);
    if left == 0 {
        set_allowed_condition(&mut charged, now);
    }
    charged
}

/// Updates the `DisruptionAllowed` condition when no disruptions remain.
///
/// Upstream: `pdbhelper.UpdateDisruptionAllowedCondition`.
fn set_allowed_condition(budget: &mut Value, now: Time) {
    let mut condition = value!({
        "type": "DisruptionAllowed", "status": "False", "reason": "InsufficientPods", "message": "",
        "observedGeneration": budget["status"]["observedGeneration"].clone(), "lastTransitionTime": now,
    });
    let conditions = budget.conditions();
    let place = conditions.iter().position(|found| found["type"] == "DisruptionAllowed");
    let Some(place) = place else {
        budget.push(&["status", "conditions"], condition);
        return;
    };
    if conditions[place]["status"] == condition["status"] {
        condition.set(&["lastTransitionTime"], &conditions[place]["lastTransitionTime"]);
    }
    if let Some(conditions) = budget.slot(&["status", "conditions"]).items_mut() {
        conditions[place] = condition;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(ready: bool) -> Value {
        let status = if ready { "True" } else { "False" };
        value!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": status}]}})
    }

    fn budget(status: Value) -> Value {
        value!({"metadata": {"name": "b", "generation": 2}, "spec": {}, "status": status})
    }

    fn check(pod: Value, budget: Value, expected: &str) {
        let found = match verdict(&pod, &budget) {
            EvictionDecision::Charge => "charge".to_owned(),
            EvictionDecision::Free => "free".to_owned(),
            EvictionDecision::Refuse(refusal) => {
                let status = refusal.to_status();
                let cause = status["details"]["causes"][0]["message"].str();
                let after = status["details"]["retryAfterSeconds"].int();
                let shown = if cause.is_empty() { status["message"].str() } else { cause };
                format!("{} after {after}: {shown}", refusal.code())
            }
        };
        assert_eq!(found, expected, "{budget:?}");
    }

    #[test]
    fn pdb_status_decides_evictions() {
        let seen = |healthy: i64, desired: i64, allowed: i64| {
            budget(value!({
                "observedGeneration": 2, "currentHealthy": healthy, "desiredHealthy": desired,
                "disruptionsAllowed": allowed,
            }))
        };

        check(pod(true), seen(3, 2, 1), "charge");
        check(
            pod(true),
            seen(2, 2, 0),
            "429 after 0: The disruption budget b needs 2 healthy pods and has 2 currently",
        );
        check(
            pod(true),
            seen(0, 2, 0),
            "429 after 0: The disruption budget b needs 2 healthy pods and has 0 currently",
        );
        check(
            pod(true),
            seen(3, 2, 0),
            "429 after 0: The disruption budget b does not allow evicting pods currently",
        );
        check(
            pod(true),
            seen(3, 2, -1),
            "403 after 0: poddisruptionbudget.policy \"b\" is forbidden: pdb disruptions allowed is negative",
        );

        // An unready pod is evicted without counting while enough others are healthy.
        check(pod(false), seen(2, 2, 0), "free");
        check(
            pod(false),
            seen(0, 0, 0),
            "429 after 0: The disruption budget b needs 0 healthy pods and has 0 currently",
        );
        check(
            pod(false),
            seen(1, 2, 0),
            "429 after 0: The disruption budget b needs 2 healthy pods and has 1 currently",
        );
        check(pod(false), seen(1, 2, 1), "charge");

        let always = seen(1, 2, 0).with(&["spec", "unhealthyPodEvictionPolicy"], "AlwaysAllow");
        check(pod(false), always.clone(), "free");
        check(
            pod(true),
            always,
            "429 after 0: The disruption budget b needs 2 healthy pods and has 1 currently",
        );

        let unseen = seen(3, 2, 1).with(&["status", "observedGeneration"], 1);
        check(
            pod(true),
            unseen,
            "429 after 10: The disruption budget b is still being processed by the server.",
        );

        let failed = value!([{"type": "DisruptionAllowed", "status": "False", "reason": "SyncFailed", "message": "x"}]);
        check(
            pod(true),
            seen(3, 2, 0).with(&["status", "conditions"], failed),
            "429 after 0: The disruption budget b does not allow evicting pods currently because it failed sync: x",
        );

        let mut full = seen(9, 2, 7);
        for at in 0..=DISRUPTED_PODS_MAX {
            full.set(&["status", "disruptedPods", &format!("p{at}")], "2026-01-01T00:00:00Z");
        }
        check(
            pod(true),
            full,
            "403 after 0: poddisruptionbudget.policy \"b\" is forbidden: DisruptedPods map too big - too many evictions \
             not confirmed by PDB controller",
        );
    }

    #[test]
    fn an_eviction_charges_the_budget() {
        let now = Time::from_unix_seconds(7);
        let before = budget(value!({"observedGeneration": 2, "disruptionsAllowed": 2}));
        let once = charged(&before, "p1", now);
        assert_eq!(once["status"]["disruptionsAllowed"], 1);
        assert_eq!(once["status"]["disruptedPods"], value!({"p1": now}));
        assert!(once["status"]["conditions"].is_null());
        let twice = charged(&once, "p2", now);
        assert_eq!(twice["status"]["disruptionsAllowed"], 0);
        assert_eq!(twice["status"]["disruptedPods"].entries().count(), 2);
        assert_eq!(twice.condition("DisruptionAllowed")["reason"], "InsufficientPods");
    }
}
