//! Workload health: every workload has its desired pods, can be scaled, and does not block drains.
//!
//! `pod-health` covers existing pods that are unhealthy. This check covers what no pod shows.

mod autoscalers;
mod budgets;
mod invariants;
mod jobs;
pub(crate) mod planned_budgets;
mod probes;
pub(crate) mod rejected;
mod rollout;
mod scaled;

use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::context::CheckContext;
use crate::parameters::Parameter;
use crate::workload::with_templates;

pub(crate) const CHECK: Check = Check {
    name: "workload-health",
    source: "concepts/workloads/controllers/deployment",
    layer: Layer::Compute,
    stages: &[Stage::Provisioning, Stage::PostUpgrade],
    description: "every workload has its desired replicas, can be scaled, and does not block node drains",
    parameters: &[PROGRESS_GRACE, AUTOSCALER_GRACE, LIMIT_WARN, FAILED_WINDOW],
    reads: &with_templates![
        "horizontalpodautoscalers.autoscaling",
        "poddisruptionbudgets.policy",
        "pods",
        "nodes",
        "events",
    ],
    explains: &[],
    rules: codes::workloads::RULES,
    evaluate,
};

const PROGRESS_GRACE: Parameter = Parameter::duration(
    "progress-grace",
    "15m",
    "how long a workload may have too few replicas before it is reported",
);
const AUTOSCALER_GRACE: Parameter = Parameter::duration(
    "autoscaler-grace",
    "10m",
    "how long an HPA may be unable to scale before the check fails",
);
const LIMIT_WARN: Parameter =
    Parameter::duration("limit-warn", "15m", "how long an HPA may be at maxReplicas before the check warns");
const FAILED_WINDOW: Parameter = Parameter::duration(
    "failed-window",
    "1d",
    "how long a failed Job is reported as a failure before it becomes a warning",
);

fn evaluate(context: &mut CheckContext<'_>) {
    let kinds = [
        "deployments.apps",
        "statefulsets.apps",
        "daemonsets.apps",
        "replicasets.apps",
        "jobs.batch",
        "cronjobs.batch",
        "horizontalpodautoscalers.autoscaling",
        "poddisruptionbudgets.policy",
    ];
    let count: usize = kinds.map(|kind| context.subjects(kind).len()).iter().sum();
    rejected::judge(context);
    if count == 0 && !context.has_found() {
        return context.skip_without("deployments.apps", "workloads");
    }
    rollout::judge(context);
    jobs::judge(context);
    autoscalers::judge(context);
    budgets::judge(context);
    invariants::judge(context);
    for template in context.indexes().all_templates() {
        probes::judge(context, &template);
        scaled::judge(context, template.workload);
    }
}
