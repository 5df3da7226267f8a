//! Infers container behaviour from a dump, so that failing containers and their replacements keep failing in
//! the copy.
//!
//! A dump contains no programs, but statuses show the outcome: ImagePullBackOff, CrashLoopBackOff, or a
//! container that never became ready.

use crate::behaviour::{Behaviour, ContainerSelector, DurationRange, ExitBehaviour};
use object::{ObjectExt, Value};
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum number of rules to infer, far below the limit of the world.
const RULES_MAX: usize = 5_000;

/// The waiting reasons of failed image pulls (`pkg/kubelet/images/types.go`).
const PULL_FAILURES: [&str; 5] =
    ["ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "ImageInspectError"];

/// The label that identifies a StatefulSet pod, whose replacement gets the same name.
const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";

/// Returns behaviour rules for the containers of unhealthy pods.
///
/// If all pods of one owner and template are unhealthy, their replacements will be too.
pub(crate) fn infer_behaviours<'a>(
    pods: impl Iterator<Item = &'a Value>,
) -> Vec<(ContainerSelector, Behaviour)> {
    let mut known: BTreeMap<ContainerSelector, Vec<(&'a Value, Option<Behaviour>)>> = BTreeMap::new();
    for pod in pods.filter(|pod| !pod["status"]["startTime"].is_null()) {
        for (container, status) in containers(pod) {
            let own_name = pod.label(POD_NAME).map(|name| (POD_NAME.into(), name.into()));
            let made_name = pod["metadata"]["generateName"].as_text().filter(|_| own_name.is_none());
            let target = ContainerSelector {
                namespace: pod.namespace().into(),
                name_prefix: made_name.cloned().unwrap_or_else(|| pod.name().into()),
                image: container["image"].as_text().cloned().unwrap_or_default(),
                label: own_name,
            };
            known.entry(target).or_default().push((pod, habit(pod, container, status)));
        }
    }
    let mut rules = Vec::new();
    for (target, pods) in known {
        let all_fail = pods.iter().all(|(_, habit)| habit.is_some());
        let shared = pods.first().and_then(|(_, habit)| habit.clone()).filter(|_| all_fail);
        // One rule covers all equivalent pods.
        let others = pods.into_iter().filter(|(_, habit)| *habit != shared);
        let own = others.filter_map(|(pod, habit)| {
            Some((ContainerSelector { name_prefix: pod.name().into(), ..target.clone() }, habit?))
        });
        let own: Vec<_> = own.collect();
        rules.extend(shared.map(|habit| (target, habit)).into_iter().chain(own));
    }
    rules.truncate(RULES_MAX);
    rules
}

/// Returns the containers of a pod that have a status, with it.
fn containers<'a>(pod: &'a Value) -> impl Iterator<Item = (&'a Value, &'a Value)> {
    let parts = [("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")];
    parts.into_iter().flat_map(|(specs, statuses)| {
        let statuses = pod["status"][statuses].items();
        let with_status =
            |spec: &'a Value| Some((spec, statuses.iter().find(|status| status["name"] == spec["name"])?));
        pod["spec"][specs].items().iter().filter_map(with_status)
    })
}

fn habit(pod: &Value, container: &Value, status: &Value) -> Option<Behaviour> {
    let (state, usual) = (&status["state"], Behaviour::default());
    let waits_for = state["waiting"]["reason"].str();
    if PULL_FAILURES.contains(&waits_for) {
        return Some(Behaviour { image_missing: true, ..usual });
    }
    let last = &status["lastState"]["terminated"];
    let ended = if waits_for == "CrashLoopBackOff" { last } else { &state["terminated"] };
    let starts_again = pod["spec"]["restartPolicy"] == "Always" || ended["exitCode"].int() != 0;
    if !ended.is_null() && starts_again && pod.phase() != "Failed" {
        let (from, to) = (ended["startedAt"].as_time(), ended["finishedAt"].as_time());
        let ran =
            from.zip(to).map_or(Duration::ZERO, |(from, to)| to.since(from)).max(Duration::from_secs(1));
        let after = DurationRange::new(ran, ran);
        let code = i32::try_from(ended["exitCode"].int()).unwrap_or(1);
        let course = if ended["reason"] == "OOMKilled" {
            ExitBehaviour::OomKilled { after }
        } else {
            ExitBehaviour::Exits { after, code }
        };
        return Some(Behaviour { course, ..usual });
    }
    let never_ready = !state["running"].is_null() && !status["ready"].bool();
    (never_ready && !container["readinessProbe"].is_null())
        .then_some(Behaviour { ready_after: None, ..usual })
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn pod(name: &str, state: Value, last: Value) -> Value {
        let owner = value!({"kind": "ReplicaSet", "name": "web-1", "controller": true});
        value!({
            "metadata": {"namespace": "shop", "name": name, "generateName": "web-1-", "ownerReferences": [owner]},
            "spec": {"restartPolicy": "Always", "containers": [{"name": "c", "image": "web:1"}]},
            "status": {"startTime": "2026-01-01T00:00:00Z", "phase": "Running", "containerStatuses": [
                {"name": "c", "ready": false, "state": state, "lastState": last},
            ]},
        })
    }

    #[test]
    fn what_fails_everywhere_goes_on_failing() {
        let crashed = || {
            let ended = value!({"terminated": {
                "exitCode": 3, "startedAt": "2026-01-01T00:00:00Z", "finishedAt": "2026-01-01T00:00:40Z",
            }});
            pod("web-1-a", value!({"waiting": {"reason": "CrashLoopBackOff"}}), ended)
        };
        let rules = infer_behaviours([crashed()].iter());
        let after = DurationRange::secs(40, 40);
        assert_eq!(rules.len(), 1);
        assert_eq!((&*rules[0].0.name_prefix, &*rules[0].0.image), ("web-1-", "web:1"));
        assert_eq!(rules[0].1.course, ExitBehaviour::Exits { after, code: 3 });
        let unpulled = pod("web-1-a", value!({"waiting": {"reason": "ImagePullBackOff"}}), Value::map());
        assert!(infer_behaviours([unpulled].iter())[0].1.image_missing);
        let runs = pod("web-1-b", value!({"running": {}}), Value::map());
        let rules = infer_behaviours([runs, crashed()].iter());
        assert_eq!(rules.len(), 1, "one of the same template does well");
        assert_eq!(&*rules[0].0.name_prefix, "web-1-a");
    }
}
