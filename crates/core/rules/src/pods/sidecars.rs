//! Pods of Jobs that a sidecar keeps running after their work has ended.

use object::{ObjectExt, Value};
use report::{Code, Evidence, ObjectRef, Outcome};

use super::NOT_READY_GRACE;
use super::container::{Container, ContainerRole, containers, exit_status};
use super::symptom::Symptom;
use crate::context::CheckContext;
use crate::format::{agreeing, quoted_names};

/// The container names of proxies and agents that do not exit by themselves.
const SIDECARS: [&str; 20] = [
    "alloydb-auth-proxy",
    "cloud-sql-proxy",
    "cloudsql-proxy",
    "consul-dataplane",
    "daprd",
    "datadog-agent",
    "envoy",
    "envoy-sidecar",
    "filebeat",
    "fluent-bit",
    "fluentd",
    "istio-proxy",
    "jaeger-agent",
    "kuma-sidecar",
    "linkerd-proxy",
    "otc-container",
    "otel-collector",
    "pgbouncer",
    "vault-agent",
    "xray-daemon",
];

/// Reports a pod of a Job in which only sidecars still run. Any other container may still be doing the Job's work.
pub(super) fn judge<'a>(
    context: &CheckContext<'a>,
    pod: &'a Value,
    owner: &ObjectRef,
) -> Option<Symptom<'a>> {
    let job = pod.controller_of().filter(|controller| controller.kind == "Job")?;
    let job = context.view().get("jobs.batch", pod.namespace(), job.name);
    let declared = job.map(|job| job["spec"]["template"]["spec"]["containers"].items()).unwrap_or_default();

    // A container that the Job's template lacks was injected by a webhook.
    let is_sidecar = |container: &Container<'_>| {
        SIDECARS.contains(&container.name)
            || !declared.is_empty() && declared.iter().all(|spec| spec["name"] != container.name)
    };
    let regular = containers(pod).into_iter().filter(|container| container.role == ContainerRole::Main);
    let (mut sidecars, main): (Vec<_>, Vec<_>) = regular.partition(is_sidecar);
    sidecars.retain(Container::is_running);

    let end = |container: &Container<'a>| &container.status["state"]["terminated"];
    let has_ended = |container: &Container<'a>| {
        container.is_done(pod) || !end(container).is_null() && container.restart_policy(pod) == "Never"
    };
    let sidecar = sidecars.first().filter(|_| main.iter().all(has_ended))?;
    let last = main.iter().max_by_key(|container| end(container)["finishedAt"].as_time())?;

    let since = end(last)["finishedAt"].as_time();
    let ended = context.since(since);
    if ended.is_within(context.duration(&NOT_READY_GRACE)) {
        return None;
    }

    let names: Vec<&str> = sidecars.iter().map(|container| container.name).collect();
    let title = format!(
        "the Job cannot finish, because {} {} still running",
        quoted_names("sidecar container", &names),
        agreeing(names.len(), "is", "are")
    );

    // In an export of unknown age, the sidecar may be about to stop.
    let is_certain = ended.has_reached(context.duration(&NOT_READY_GRACE));
    let outcome = if is_certain { Outcome::Fail } else { Outcome::Warn };
    let symptom = Symptom::new(pod, Code::JOB_HELD_BY_SIDECAR, outcome, owner, title)
        .detail(format!(": container {:?} exited with {} {}", last.name, exit_status(end(last)), ended.ago()))
        .since(since)
        .because(
            "the Job stays active and its pod keeps its resources; a CronJob with concurrencyPolicy: Forbid \
             starts no further Jobs",
        )
        .evidence(Evidence::new(sidecar.pointer("state"), "running").expected("terminated"))
        .remedy(
            "run the sidecar as a native sidecar (in initContainers, with restartPolicy: Always), or disable \
             sidecar injection in the Job's pod template",
        )
        .command("describe pod", "");
    Some(symptom)
}
