//! Decides which pods count, and what to assume for those without metrics
//! (`pkg/controller/podautoscaler/replica_calculator.go`).

use super::PodNames;
use super::error::CalculationError;
use crate::constants::{HPA_CPU_INITIALIZATION, HPA_INITIAL_READINESS_DELAY, HPA_METRIC_WINDOW};
use object::{ObjectExt, Text, Time, Value};
use std::collections::BTreeMap;

/// The pods of a target, grouped by readiness and available metrics.
#[derive(Debug)]
pub(super) struct PodGroups {
    /// The usage of the pods that count, in milli-units.
    pub uses: BTreeMap<Text, i64>,
    /// How many of them are ready.
    pub ready: usize,
    /// Those that are not ready yet.
    pub unready: PodNames,
    /// Those that run but have no metrics.
    pub missing: PodNames,
}

/// Groups pods (`groupPods`).
pub(super) fn group(
    pods: &[Value],
    mut uses: BTreeMap<Text, i64>,
    resource: &str,
    now: Time,
) -> Result<PodGroups, CalculationError> {
    if pods.is_empty() {
        return Err(CalculationError::NoPods);
    }
    let mut ready = 0;
    let mut unready = PodNames::new();
    let mut missing = PodNames::new();
    for pod in pods {
        let name: Text = pod.name().into();
        if pod.is_deleting() || pod.phase() == "Failed" {
            uses.remove(&name);
        } else if pod.phase() == "Pending" {
            unready.insert(name);
        } else if !uses.contains_key(&name) {
            missing.insert(name);
        } else if resource == "cpu" && is_starting(pod, now) {
            unready.insert(name);
        } else {
            ready += 1;
        }
    }
    uses.retain(|name, _| !unready.contains(name));
    if uses.is_empty() {
        return Err(CalculationError::NoMetrics);
    }
    Ok(PodGroups { uses, ready, unready, missing })
}

/// Returns whether a pod's CPU usage still reflects its startup.
fn is_starting(pod: &Value, now: Time) -> bool {
    let condition = pod.condition("Ready");
    let (Some(started), Some(changed)) =
        (pod["status"]["startTime"].as_time(), condition["lastTransitionTime"].as_time())
    else {
        return true;
    };
    let is_unready = condition["status"] == "False";
    if started + HPA_CPU_INITIALIZATION > now {
        // A current sample covers the last metric window.
        is_unready || now < changed + HPA_METRIC_WINDOW
    } else {
        is_unready && started + HPA_INITIAL_READINESS_DELAY > changed
    }
}

/// Fills in conservative values for pods without metrics, which dampen any scaling.
pub(super) fn with_missing(
    measured: &PodGroups,
    ratio: f64,
    missing: impl Fn(&Text) -> i64,
) -> BTreeMap<Text, i64> {
    let mut uses = measured.uses.clone();
    for pod in &measured.missing {
        if ratio < 1.0 {
            uses.insert(pod.clone(), missing(pod));
        } else if ratio > 1.0 {
            uses.insert(pod.clone(), 0);
        }
    }
    if ratio > 1.0 {
        uses.extend(measured.unready.iter().map(|pod| (pod.clone(), 0)));
    }
    uses
}
