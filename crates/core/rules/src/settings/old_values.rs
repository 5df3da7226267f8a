//! Containers that have not seen a change to a Secret or ConfigMap, because variables and `subPath` mounts are set when a
//! container starts (kubernetes.io, "Mounted ConfigMaps are updated automatically").

use std::collections::BTreeMap;
use std::time::Duration;

use object::{ObjectExt, Time, Value};
use report::{Evidence, Finding, ObjectRef};
use view::managers::writers;
use view::{PodSpec, Reference, ReferenceKind, ReferencePlace, RolloutStatus, View, Workload};

use crate::age::created_at;
use crate::container::{Container, containers};
use crate::context::CheckContext;
use crate::{codes, workload};

/// The start has the node's clock, and the change that of the API server.
const CLOCK_SKEW: Duration = Duration::from_secs(2);

pub(super) fn judge(context: &mut CheckContext<'_>) {
    let view = context.view();

    // The rule about missing Secrets says which ones were not read.
    let snapshot = view.snapshot();
    let mut findings: BTreeMap<String, Finding> = BTreeMap::new();

    for pod in view.list("pods").filter(|pod| keeps_running(pod)) {
        let references = PodSpec::of_pod(pod).configuration();

        for reference in references.filter(|reference| reference.kind == ReferenceKind::Secret) {
            let Some(secret) = snapshot.get("secrets", pod.namespace(), reference.name) else { continue };
            let Some(missed) = missed_change(pod, &reference, secret) else { continue };

            let owner = workload::of_pod(view, pod);
            if is_replacing_pods(view, &owner) {
                continue;
            }

            let finding = finding(context, &owner, secret, &missed);
            let affected = &mut findings.entry(finding.identity.clone()).or_insert(finding).affected;
            affected.push(ObjectRef::of(pod));
            affected.dedup();
        }
    }

    for finding in findings.into_values() {
        context.report(finding);
    }
}

fn finding(
    context: &CheckContext<'_>,
    owner: &ObjectRef,
    secret: &Value,
    missed: &MissedChange<'_>,
) -> Finding {
    let name = secret.name();
    let ago = context.since(missed.time).ago();
    let title = format!(
        "Secret {name:?} changed {ago}, after container {:?} started, which may still use its old values",
        missed.container
    );
    let evidence = Evidence::new("/data", format!("written at {}", missed.time))
        .expected("written before the container started");

    context
        .finding_on(codes::SECRET_CHANGED, owner.clone(), title)
        .about([owner.kind.as_str(), &owner.namespace, &owner.name, name])
        .since(missed.time.rfc3339())
        .evidence(evidence.on(ObjectRef::of(secret)))
}

/// The next pod of a Job reads the new values anyway.
pub(super) fn keeps_running(pod: &Value) -> bool {
    workload::is_live(pod, false) && !matches!(pod["spec"]["restartPolicy"].str(), "Never" | "OnFailure")
}

fn is_replacing_pods(view: &View, owner: &ObjectRef) -> bool {
    let Some(workload) = workload::get(view, owner).and_then(Workload::of) else { return false };
    let is_halted = workload.is_updated_manually()
        || workload.has_exceeded_deadline()
        || workload.object["spec"]["paused"].bool();

    !is_halted
        && matches!(
            workload.rollout_status(),
            RolloutStatus::Updating { .. } | RolloutStatus::OldReplicas { .. }
        )
}

/// Returns whether a running container of a pod has missed a change to a ConfigMap or Secret.
pub(crate) fn has_old_values(pod: &Value, object: &Value) -> bool {
    PodSpec::of_pod(pod)
        .configuration()
        .filter(|reference| reference.name == object.name() && reference.kind.name() == object.kind())
        .any(|reference| missed_change(pod, &reference, object).is_some())
}

struct MissedChange<'a> {
    container: &'a str,
    time: Time,
}

fn missed_change<'a>(pod: &'a Value, reference: &Reference<'_>, object: &Value) -> Option<MissedChange<'a>> {
    let time = written_at(object, &reference.keys()).filter(|time| Some(*time) > created_at(pod))?;

    let reader = containers(pod).into_iter().find(|container| {
        container.running_since().is_some_and(|start| time.since(start) > CLOCK_SKEW)
            && reads_once(pod, container, reference)
    })?;
    Some(MissedChange { container: reader.name, time })
}

/// Returns whether a container gets the data of a reference only when it starts.
pub(super) fn reads_once(pod: &Value, reader: &Container<'_>, reference: &Reference<'_>) -> bool {
    let spec = &pod["spec"];

    match reference.place {
        ReferencePlace::Env { list, container, .. } | ReferencePlace::EnvFrom { list, container, .. } => {
            spec[list][container]["name"] == reader.name
        }
        ReferencePlace::Volume { volume } | ReferencePlace::Projected { volume, .. } => {
            reader.spec["volumeMounts"].items().iter().any(|mount| {
                mount["name"] == spec["volumes"][volume]["name"]
                    && ["subPath", "subPathExpr"].iter().any(|field| !mount[*field].str().is_empty())
            })
        }
        ReferencePlace::Spec | ReferencePlace::PullSecret { .. } => false,
    }
}

/// Returns the latest time at which one of these keys, or without any, the data, can have been written. A manager has one
/// time for all of its fields.
pub(crate) fn written_at(object: &Value, keys: &[&str]) -> Option<Time> {
    let has_key = |data: &Value| {
        let mut owned = data.entries().filter_map(|(field, _)| field.as_str().strip_prefix("f:"));
        !data.is_null() && (keys.is_empty() || data.is_empty() || owned.any(|key| keys.contains(&key)))
    };

    let mut latest = created_at(object);
    for writer in writers(object).filter(|_| !object["immutable"].bool()) {
        // Server-side apply records `stringData` as it was sent.
        if ["f:data", "f:binaryData", "f:stringData"].iter().any(|field| has_key(&writer.fields()[*field])) {
            latest = latest.max(writer.time());
        }
    }
    latest
}
