//! Workload health: every workload has its desired pods, can be scaled, and does not block drains.
//!
//! `pod-health` covers existing pods that are unhealthy. This check covers what no pod shows.

mod autoscalers;
mod budgets;
mod invariants;
mod jobs;
mod probes;
pub(crate) mod rejected;
mod rollout;

use crate::Parameter;
use crate::check::{Check, Layer, Stage};
use crate::context::CheckContext;
use crate::workload::with_templates;
use report::Code;
use report::Rule;

pub(crate) const CHECK: Check = Check {
    name: "workload-health",
    source: "concepts/workloads/controllers/deployment",
    layer: Layer::Compute,
    stages: &[Stage::Provisioning, Stage::PostUpgrade],
    description: "every workload has the pods it wants, can be scaled, and lets its nodes be drained",
    parameters: &[PROGRESS_GRACE, AUTOSCALER_GRACE, LIMIT_WARN, FAILED_WINDOW],
    reads: &with_templates![
        "horizontalpodautoscalers.autoscaling",
        "poddisruptionbudgets.policy",
        "pods",
        "nodes",
        "events",
    ],
    explains: &[],
    rules: &[
        Rule::new(Code::AUTOSCALER_AT_LIMIT)
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .matters(
                "the load is higher than the workload is allowed to grow",
                &[
                    "kubectl -n {namespace} describe hpa {name}",
                    "raise maxReplicas, or make the pods do more",
                ],
            ),
        Rule::new(Code::AUTOSCALER_NO_METRICS)
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .matters(
                "the number of replicas stays as it is, whatever the load",
                &[
                    "kubectl -n {namespace} describe hpa {name}",
                    "see that metrics-server, or the adapter of its metrics, runs; and that the \
                 containers ask for the resource it goes by",
                ],
            ),
        Rule::new(Code::AUTOSCALER_STUCK)
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .matters(
                "the number of replicas stays as it is, whatever the load",
                &["kubectl -n {namespace} describe hpa {name}"],
            ),
        Rule::new(Code::AUTOSCALER_TARGET_MISSING)
            .see("concepts/workloads/autoscaling/horizontal-pod-autoscale")
            .drift()
            .matters(
                "it does nothing, and whatever replaced the workload is not scaled",
                &["correct spec.scaleTargetRef, or delete the autoscaler"],
            ),
        Rule::new(Code::BUDGETS_OVERLAP).see("concepts/workloads/pods/disruptions").matters(
            "the API refuses every eviction of it, so no drain of its node ever ends",
            &["let one of them select other pods, or delete it"],
        ),
        Rule::new(Code::BUDGET_BLOCKS_DRAIN).see("concepts/workloads/pods/disruptions").matters(
            "a drain of their nodes never ends, so neither does an upgrade",
            &["run one replica more, or let the budget allow one disruption"],
        ),
        Rule::new(Code::CRONJOB_FAILS).see("concepts/workloads/controllers/cron-jobs").matters(
            "its work has not been done since",
            &["kubectl -n {namespace} describe cronjob {name}", "kubectl -n {namespace} get jobs"],
        ),
        Rule::new(Code::CRONJOB_LATE).see("concepts/workloads/controllers/cron-jobs").matters(
            "its work is not done, and nothing fails",
            &[
                "kubectl -n {namespace} describe cronjob {name}",
                "see that the controller manager runs, and that a run before has ended if \
                 concurrencyPolicy is Forbid",
            ],
        ),
        Rule::new(Code::DAEMON_MISPLACED).see("concepts/workloads/controllers/daemonset").matters(
            "its pods stay there until somebody deletes them",
            &["kubectl -n {namespace} describe daemonset {name}"],
        ),
        Rule::new(Code::DAEMON_PODS_MISSING).see("concepts/workloads/controllers/daemonset").matters(
            "what it gives to nodes (network, volumes, logs) is missing on some",
            &["kubectl -n {namespace} describe daemonset {name}"],
        ),
        Rule::new(Code::JOB_FAILED).see("concepts/workloads/controllers/job").matters(
            "the work was not done, and the Job does not try again",
            &["kubectl -n {namespace} describe job {name}"],
        ),
        Rule::new(Code::OWNER_MISSING).see("concepts/architecture/garbage-collection").drift().matters(
            "nobody looks after it, and nobody deletes it",
            &["see that the garbage collector of the controller manager runs", "delete what is left behind"],
        ),
        Rule::new(Code::PROBES_CONTRADICT).see("concepts/workloads/pods/probes").matters(
            "a start that takes longer than usual never ends",
            &["give it a startupProbe, or its livenessProbe a longer initialDelaySeconds"],
        ),
        Rule::new(Code::PROBE_PORT_MISSING)
            .see("concepts/workloads/pods/probes")
            .matters(
                "the probe fails always: the container never becomes ready, or is killed again \
                 and again",
                &["name the port in the container, or correct the probe"],
            )
            .explains(&[Code::POD_CRASH_LOOP, Code::POD_NOT_READY, Code::POD_RESTARTS]),
        Rule::new(Code::WORKLOAD_ACCOUNT_MISSING)
            .see("concepts/security/service-accounts")
            .matters(MISSING, &["create the account, or correct serviceAccountName in the template"])
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_MISCOUNTED).matters(
            "its controller does not see what is there, or does not act on it",
            &["see that the controller manager runs and keeps up, and read its log"],
        ),
        Rule::new(Code::WORKLOAD_OUTSIDE_LIMITS)
            .see("concepts/policy/limit-range")
            .matters(
                MISSING,
                &["kubectl -n {namespace} get limitrange -o yaml", "correct the resources in the template"],
            )
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_OVER_QUOTA)
            .see("concepts/policy/resource-quotas")
            .matters(
                MISSING,
                &["kubectl -n {namespace} describe quota", "raise the quota, or scale something down"],
            )
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_PODS_REFUSED)
            .matters(MISSING, &["correct what the message names"])
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_REFUSED_BY_POLICY)
            .see("reference/access-authn-authz/extensible-admission-controllers")
            .matters(MISSING, &["correct the template as the message says, or the policy"])
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_REFUSED_BY_SECURITY)
            .see("concepts/security/pod-security-admission")
            .matters(
                MISSING,
                &["correct securityContext in the template, or the namespace's label \
                 pod-security.kubernetes.io/enforce"],
            )
            .explains(SHORT),
        Rule::new(Code::WORKLOAD_ROLLOUT_STUCK)
            .matters(
                "the old pods go on with the old version, if there are any",
                &[
                    "kubectl -n {namespace} describe deployment {name}",
                    "mend the template, or kubectl rollout undo",
                ],
            )
            .explains(COUNT),
        Rule::new(Code::WORKLOAD_UNAVAILABLE)
            .matters(
                "what is left has to do the work of all, if there is anything left",
                &["kubectl -n {namespace} get pods"],
            )
            .explains(COUNT),
        Rule::new(Code::WORKLOAD_WEBHOOK_DOWN)
            .see("reference/access-authn-authz/extensible-admission-controllers")
            .matters(
                MISSING,
                &["bring the webhook's Service back, or take its configuration away until it runs"],
            )
            .explains(SHORT),
    ],
    evaluate,
};

/// The symptoms of rejected pod creations.
const SHORT: &[Code] = &[
    Code::ACCOUNT_MISSING,
    Code::DAEMON_PODS_MISSING,
    Code::PRIORITY_CLASS_MISSING,
    Code::QUOTA_NEARLY_FULL,
    Code::RUNTIME_CLASS_MISSING,
    Code::WORKLOAD_MISCOUNTED,
    Code::WORKLOAD_ROLLOUT_STUCK,
    Code::WORKLOAD_UNAVAILABLE,
];
/// The symptom of missing pods whose cause is already reported.
const COUNT: &[Code] = &[Code::WORKLOAD_MISCOUNTED];
const MISSING: &str = "the workload is short of pods, and no pod tells of it";

const PROGRESS_GRACE: Parameter =
    Parameter::duration("progress-grace", "15m", "how long a workload may be short of pods before it fails");
const AUTOSCALER_GRACE: Parameter =
    Parameter::duration("autoscaler-grace", "10m", "how long an autoscaler may be unable to do its work");
const LIMIT_WARN: Parameter =
    Parameter::duration("limit-warn", "15m", "how long an autoscaler may be at its limit before it warns");
const FAILED_WINDOW: Parameter =
    Parameter::duration("failed-window", "1d", "how long ago a Job that gave up still fails, not warns");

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
    }
}
