//! Runs the Job of a CronJob once on certain nodes, if it cannot reach anything outside the cluster.

use super::{POLL, STUCK_MAX};
use crate::live::{LiveClient, UpgradeError, observations, pods, retry};
use api::{ApiError, Request};
use object::{GroupVersionResource, ObjectExt, Value, value};
use report::{ObjectRef, duration};
use rules::comparison::Observations;
use rules::isolation::{self, NotIsolated};
use std::collections::BTreeSet;
use std::time::Duration;
use steps::Client;
use view::{PodSpec, PodTemplate, View};

/// Marks these Jobs. They have no owner, because a CronJob would count them in its status and its history.
const LABEL: &str = "seaworthy.dev/upgrade-canary";
/// How much of the CronJob's name fits into the hostnames of an indexed Job.
const NAME_MAX: usize = 35;
/// How long a pod may wait for a node or a new volume.
const UNSCHEDULABLE_MAX: Duration = Duration::from_secs(15);
/// How long a Job outlives its timeout and then its end, if the run was killed.
const LINGER: Duration = Duration::from_mins(2);

/// Why a CronJob was not run.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotRun {
    #[error("`runCronJobs` names it, but it was not found")]
    NotFound,
    #[error("it could act on production, because {0}")]
    NotIsolated(#[from] NotIsolated),
    #[error("it is running, and allows no concurrent Job")]
    Active,
    #[error("it fits on no upgraded node that is known to enforce NetworkPolicies")]
    DoesNotFit,
}

/// Why a Job did not complete.
#[derive(Debug, thiserror::Error)]
pub(super) enum JobFailure {
    #[error("its Job was rejected: {0}")]
    Rejected(ApiError),
    #[error("container {container} exited with code {code}")]
    Exited { container: String, code: i64 },
    #[error("its pod did not start: {problem}")]
    NotStarted { problem: String },
    #[error("its Job failed: {reason}")]
    Failed { reason: String },
    #[error("it did not finish within the plan's drainTimeout of {}", duration::rounded_up(*.0))]
    TimedOut(Duration),
}

pub(super) enum JobResult {
    Completed { observed: Observations, nodes: BTreeSet<String> },
    Failed(JobFailure),
    NotRun(NotRun),
}

fn jobs() -> GroupVersionResource {
    GroupVersionResource::new("batch", "v1", "jobs")
}

/// Returns the Job that runs a CronJob on one of the nodes.
pub(super) fn prepare(
    view: &View,
    name: &ObjectRef,
    mut nodes: BTreeSet<String>,
    timeout: Duration,
) -> Result<Value, NotRun> {
    let cron_job = view.get("cronjobs.batch", &name.namespace, &name.name).ok_or(NotRun::NotFound)?;
    let template = PodTemplate::in_spec(&cron_job["spec"]);
    isolation::check(view, &name.namespace, template)?;

    if !cron_job["status"]["active"].is_empty() && cron_job["spec"]["concurrencyPolicy"] != "Allow" {
        return Err(NotRun::Active);
    }

    for required in required_nodes(view, &name.namespace, template) {
        nodes.retain(|node| node == required);
    }
    if nodes.is_empty() {
        return Err(NotRun::DoesNotFit);
    }

    let mut job = view::cron_job::job_of(cron_job);
    let short: String = name.name.replace('.', "-").chars().take(NAME_MAX).collect();
    job.set(&["metadata", "generateName"], format!("seaworthy-{short}-"));

    // The API server copies these labels only to a Job that has none.
    if job.labels().is_empty() {
        job.set_or_omit(&["metadata", "labels"], template.labels());
    }
    job.set(&["metadata", "labels", LABEL], "true");

    limit_to_one_attempt(job.slot(&["spec"]), timeout);
    limit_to_nodes(job.slot(&["spec", "template", "spec"]), &nodes);
    Ok(job)
}

/// Returns the nodes to which a pod is tied without the scheduler's knowledge: by name, or by a volume that is attached there.
fn required_nodes<'v>(view: &'v View, namespace: &'v str, template: PodTemplate<'v>) -> Vec<&'v str> {
    let mut nodes = vec![template.value.node_name()];

    for name in template.spec().claims() {
        let claim = view.get("persistentvolumeclaims", namespace, name);
        if claim.is_some_and(|claim| claim["spec"]["accessModes"] == value!(["ReadWriteOnce"])) {
            let uses_it =
                |pod: &&Value| !pod.is_finished() && PodSpec::of_pod(pod).claims().any(|its| its == name);
            nodes.extend(view.list_in("pods", namespace).filter(uses_it).map(ObjectExt::node_name));
        }
    }

    nodes.retain(|node| !node.is_empty());
    nodes
}

/// Keeps the pod of a failed attempt for its exit code, and lets the cluster remove the Job of a killed run.
fn limit_to_one_attempt(spec: &mut Value, timeout: Duration) {
    for field in ["backoffLimitPerIndex", "maxFailedIndexes", "podFailurePolicy"] {
        spec.remove(&[field]);
    }
    spec.set(&["backoffLimit"], 0_i64);
    spec.set(&["template", "spec", "restartPolicy"], "Never");

    let deadline = (timeout + LINGER).as_secs().cast_signed();
    let deadline = spec["activeDeadlineSeconds"].as_i64().map_or(deadline, |own| own.min(deadline));
    spec.set(&["activeDeadlineSeconds"], deadline);
    spec.set(&["ttlSecondsAfterFinished"], LINGER.as_secs().cast_signed());
}

/// Narrows a pod's own node affinity. Terms are alternatives, and each can name only one node.
fn limit_to_nodes(pod_spec: &mut Value, nodes: &BTreeSet<String>) {
    let terms = pod_spec.slot(&[
        "affinity",
        "nodeAffinity",
        "requiredDuringSchedulingIgnoredDuringExecution",
        "nodeSelectorTerms",
    ]);
    let own = if terms.is_empty() { vec![value!({})] } else { terms.items().to_vec() };

    let mut narrowed = Vec::new();
    for node in nodes {
        for mut term in own.iter().cloned() {
            term.push(
                &["matchFields"],
                value!({"key": "metadata.name", "operator": "In", "values": [node.as_str()]}),
            );
            narrowed.push(term);
        }
    }
    *terms = narrowed.into();
}

/// Creates a Job, waits for its end, and deletes it.
pub(super) async fn run(
    cluster: &impl LiveClient,
    cron_job: &ObjectRef,
    job: Value,
    timeout: Duration,
) -> Result<JobResult, UpgradeError> {
    let job = match cluster.request(Request::create(&jobs(), job)).await {
        Ok(created) => created,
        Err(error) => return Ok(JobResult::Failed(JobFailure::Rejected(error))),
    };

    let result = wait_for_end(cluster, cron_job, &job, timeout).await;
    retry(cluster, async || Ok(delete(cluster, &job).await?)).await?;

    // The checks must not find its pods.
    let deadline = cluster.elapsed() + STUCK_MAX;
    while !pods_of(cluster, &job).await?.is_empty() && cluster.elapsed() < deadline {
        cluster.sleep(POLL).await;
    }
    result
}

async fn wait_for_end(
    cluster: &impl LiveClient,
    cron_job: &ObjectRef,
    job: &Value,
    timeout: Duration,
) -> Result<JobResult, UpgradeError> {
    let created = cluster.elapsed();
    let get = Request::get(&jobs(), job.namespace(), job.name());

    loop {
        cluster.sleep(POLL).await;
        let job = retry(cluster, async || Ok(cluster.request(get.clone()).await?)).await?;
        let pods = pods_of(cluster, &job).await?;
        let waited = cluster.elapsed().saturating_sub(created);

        if job.is_condition_true("Complete") {
            let observed = observations::of_run(cluster, cron_job, &pods).await;
            let nodes = pods.iter().map(|pod| pod.node_name().to_owned()).collect();
            return Ok(JobResult::Completed { observed, nodes });
        }

        let is_unschedulable = !pods.is_empty() && pods.iter().all(|pod| pods::unschedulable(pod).is_some());
        if is_unschedulable && waited >= UNSCHEDULABLE_MAX.min(timeout) {
            return Ok(JobResult::NotRun(NotRun::DoesNotFit));
        }

        let is_stuck = waited >= STUCK_MAX && pods.iter().any(pods::is_stuck);
        if job.is_condition_true("Failed") || is_stuck || waited >= timeout {
            return Ok(JobResult::Failed(failure(&job, &pods, timeout)));
        }
    }
}

/// Leaves out termination messages, in which a batch job may quote the records that it works on.
fn failure(job: &Value, pods: &[Value], timeout: Duration) -> JobFailure {
    // Sidecars are killed when the main containers have ended, so those come first.
    for list in ["containerStatuses", "initContainerStatuses"] {
        for status in pods.iter().flat_map(|pod| pod["status"][list].items()) {
            let code = status["state"]["terminated"]["exitCode"].int();
            if code != 0 {
                return JobFailure::Exited { container: status["name"].str().to_owned(), code };
            }
        }
    }

    if let Some(pod) = pods.iter().find(|pod| matches!(pod.phase(), "Pending" | "Failed")) {
        return JobFailure::NotStarted { problem: pods::problem(pod) };
    }
    match job.condition("Failed")["reason"].as_str() {
        Some(reason) => JobFailure::Failed { reason: reason.to_owned() },
        None => JobFailure::TimedOut(timeout),
    }
}

async fn pods_of(cluster: &impl Client, job: &Value) -> Result<Vec<Value>, UpgradeError> {
    let mut pods = pods::list(cluster, job.namespace()).await?;
    pods.retain(|pod| pod.controller_of().is_some_and(|owner| owner.uid == job.uid()));
    Ok(pods)
}

async fn delete(cluster: &impl Client, job: &Value) -> Result<(), ApiError> {
    let request = Request::delete(&jobs(), job.namespace(), job.name())
        .with(|options| options.propagation_policy = Some("Background".into()));

    match cluster.request(request).await {
        Err(error) if !error.is_not_found() => Err(error),
        _ => Ok(()),
    }
}

/// Deletes the Jobs of a run that was interrupted or killed.
pub(super) async fn delete_leftovers(cluster: &impl Client) -> Result<(), ApiError> {
    let list =
        Request::list(&jobs(), "").with(|options| options.label_selector = format!("{LABEL}=true").into());

    for job in cluster.request(list).await?["items"].items() {
        delete(cluster, job).await?;
    }
    Ok(())
}
