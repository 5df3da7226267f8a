//! Infers container behaviour from a dump, so that failing containers and their replacements keep failing in
//! the copy.
//!
//! A dump contains no programs, but statuses show the outcome: ImagePullBackOff, CrashLoopBackOff, or a
//! container that never became ready.

use crate::behaviour::{Behaviour, ContainerSelector, DurationRange, ExitBehaviour};
use crate::hashed::Set;
use object::{ObjectExt, Value};
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum number of rules to infer, far below the limit of the world.
const RULES_MAX: usize = 5_000;

/// The waiting reasons of failed image pulls (`pkg/kubelet/images/types.go`).
pub(crate) const PULL_FAILURES: [&str; 5] =
    ["ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "ImageInspectError"];

/// The label that identifies a StatefulSet pod, whose replacement gets the same name.
const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";

/// Returns behaviour rules for the containers of unhealthy pods.
///
/// If all pods of one owner and template are unhealthy, their replacements will be too.
pub(crate) fn infer_behaviours<'a>(
    pods: impl Iterator<Item = &'a Value>,
) -> Vec<(ContainerSelector, Behaviour)> {
    infer(pods.flat_map(|pod| containers(pod, true)))
}

/// Returns the rules of [`infer_behaviours`], without looking at the init containers of running pods.
pub(crate) fn infer_behaviours_after_init<'a>(
    pods: impl Iterator<Item = &'a Value>,
) -> Vec<(ContainerSelector, Behaviour)> {
    infer(pods.flat_map(|pod| containers(pod, pod.phase() != "Running")))
}

/// What equivalent containers have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Template<'a> {
    namespace: &'a str,
    own_name: Option<&'a str>,
    name_prefix: &'a str,
    image: &'a str,
}

impl<'a> Template<'a> {
    fn of(pod: &'a Value, container: &'a Value) -> Self {
        let own_name = pod.label(POD_NAME);
        let made_name = pod["metadata"]["generateName"].as_str().filter(|_| own_name.is_none());
        let name_prefix = made_name.unwrap_or_else(|| pod.name());
        Self { namespace: pod.namespace(), own_name, name_prefix, image: container["image"].str() }
    }

    fn selector(&self, name_prefix: &str) -> ContainerSelector {
        ContainerSelector {
            namespace: self.namespace.into(),
            label: self.own_name.map(|name| (POD_NAME.into(), name.into())),
            name_prefix: name_prefix.into(),
            image: self.image.into(),
            ..ContainerSelector::default()
        }
    }
}

/// The failing containers of a template.
#[derive(Default)]
struct Failures<'a> {
    pods: Vec<(&'a Value, Behaviour)>,
    /// Whether another container of the template does well.
    are_exceptions: bool,
}

fn infer<'a>(
    containers: impl Iterator<Item = (&'a Value, &'a Value, &'a Value)>,
) -> Vec<(ContainerSelector, Behaviour)> {
    let mut failing: BTreeMap<Template<'a>, Failures<'a>> = BTreeMap::new();
    let mut healthy = Vec::new();
    containers.for_each(|(pod, container, status)| match habit(pod, container, status) {
        Some(habit) => failing.entry(Template::of(pod, container)).or_default().pods.push((pod, habit)),
        None => healthy.push((pod, container)),
    });
    let images: Set<&str> = failing.keys().map(|template| template.image).collect();
    for (pod, container) in healthy {
        if !images.is_empty()
            && images.contains(container["image"].str())
            && let Some(failures) = failing.get_mut(&Template::of(pod, container))
        {
            failures.are_exceptions = true;
        }
    }
    let mut rules = Vec::new();
    for (template, Failures { pods, are_exceptions }) in failing {
        // One rule covers all equivalent pods.
        let shared = pods.first().filter(|_| !are_exceptions).map(|(_, habit)| habit.clone());
        rules.extend(shared.clone().map(|habit| (template.selector(template.name_prefix), habit)));
        let others = pods.into_iter().filter(|(_, habit)| Some(habit) != shared.as_ref());
        rules.extend(others.map(|(pod, habit)| (template.selector(pod.name()), habit)));
    }
    rules.truncate(RULES_MAX);
    rules
}

/// Returns the containers of a started pod that have a status, each between the pod and that status.
fn containers<'a>(
    pod: &'a Value,
    with_init: bool,
) -> impl Iterator<Item = (&'a Value, &'a Value, &'a Value)> {
    let parts = [("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")];
    let skipped = if pod["status"]["startTime"].is_null() { parts.len() } else { usize::from(!with_init) };
    parts.into_iter().skip(skipped).flat_map(move |(specs, statuses)| {
        let statuses = pod["status"][statuses].items();
        let with_status = move |spec: &'a Value| {
            Some((pod, spec, statuses.iter().find(|status| status["name"] == spec["name"])?))
        };
        pod["spec"][specs].items().iter().filter_map(with_status)
    })
}

fn habit(pod: &Value, container: &Value, status: &Value) -> Option<Behaviour> {
    let state = &status["state"];
    if status["ready"].bool() && state.get("running").is_some() && state.entries().count() == 1 {
        return None;
    }
    let usual = Behaviour::default();
    let waits_for = state["waiting"]["reason"].str();
    if PULL_FAILURES.contains(&waits_for) {
        return Some(Behaviour { image_missing: true, ..usual });
    }
    let last = &status["lastState"]["terminated"];
    let ended = if waits_for == "CrashLoopBackOff" { last } else { &state["terminated"] };
    let starts_again = pod["spec"]["restartPolicy"] == "Always" || ended["exitCode"].int() != 0;
    if !ended.is_null() && starts_again && pod.phase() != "Failed" {
        let from = ended["startedAt"].as_time();
        let to = ended["finishedAt"].as_time();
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
    fn a_container_that_fails_in_every_pod_keeps_failing() {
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
