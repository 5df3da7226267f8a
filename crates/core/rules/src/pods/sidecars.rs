//! Pods of Jobs that a sidecar keeps running after their work has ended.

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef, Outcome};

use super::NOT_READY_GRACE;
use super::symptom::Symptom;
use crate::codes;
use crate::container::{self, Container, ContainerRole, SIDECARS, containers, exit_status, image_name};
use crate::context::CheckContext;
use crate::format::{agreeing, quoted_names};

/// Parts of a shell command that never ends.
const ENDLESS: [&str; 6] = ["while true", "while :", "while sleep", "sleep infinity", "tail -f", "tail -F"];

/// Reports a pod of a Job in which only sidecars still run.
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
    let end = |container: &Container<'a>| &container.status["state"]["terminated"];
    let has_ended = |container: &Container<'a>| {
        container.is_done(pod) || !end(container).is_null() && container.restart_policy(pod) == "Never"
    };

    let regular = containers(pod).into_iter().filter(|container| container.role == ContainerRole::Main);
    let (mut sidecars, main): (Vec<_>, Vec<_>) = regular.partition(|container| {
        is_sidecar(container) || container.is_running() && acts_as_sidecar(pod, container)
    });
    sidecars.retain(Container::is_running);

    let sidecar = sidecars.first().filter(|_| main.iter().all(has_ended))?;
    let last = main.iter().max_by_key(|container| end(container)["finishedAt"].as_time())?;

    let since = end(last)["finishedAt"].as_time();
    let ended = context.since(since);

    // In an export of unknown age, the sidecar may be about to stop. An unknown container may still be at work.
    let grace = context.duration(&NOT_READY_GRACE);
    let is_overdue = ended.has_reached(grace);
    let is_known = sidecars.iter().all(is_sidecar);
    if ended.is_within(grace) || !is_overdue && !is_known {
        return None;
    }

    let names: Vec<&str> = sidecars.iter().map(|container| container.name).collect();
    let title = format!(
        "the Job cannot finish, because {} {} still running",
        quoted_names("sidecar container", &names),
        agreeing(names.len(), "is", "are")
    );

    let outcome = if is_overdue && is_known { Outcome::Fail } else { Outcome::Warn };
    let symptom = Symptom::new(pod, codes::JOB_HELD_BY_SIDECAR, outcome, owner, title)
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

/// Returns whether a container of any name serves the others or loops for ever, rather than sharing the Job's work.
fn acts_as_sidecar(pod: &Value, container: &Container<'_>) -> bool {
    let spec = container.spec;
    let primary = container::primary(pod);

    let mut words = spec["command"].items().iter().chain(spec["args"].items());
    let is_endless = words.any(|word| ENDLESS.iter().any(|endless| word.str().contains(endless)));
    let serves = !spec["ports"].is_empty() || !spec["readinessProbe"].is_null();
    let is_named_so = ["sidecar", "proxy", "agent", "log"].iter().any(|word| container.name.contains(word));
    let is_other_program =
        image_name(spec) != image_name(primary) || spec["command"][0] != primary["command"][0];

    is_endless || primary["name"] != container.name && (serves || is_named_so || is_other_program)
}
