//! Leaves out the start of the pod that runs the check, whose status may still be `ContainerCreating`.

use report::{CheckResult, TooNew};
use source::Origin;

pub(super) fn omit_start(origin: &Origin, results: &mut [CheckResult]) {
    if !matches!(origin, Origin::Cluster { context, .. } if context.as_str() == "in-cluster") {
        return;
    }
    let Ok(hostname) = std::env::var("HOSTNAME") else { return };

    for result in results {
        result.too_new.retain(|state| !is_start_of(state, &hostname));
    }
}

/// Returns the host name inside a pod, which is its name cut to the length of a DNS label.
pub(super) fn hostname_of(pod_name: &str) -> &str {
    pod_name.get(..63).unwrap_or(pod_name).trim_end_matches(['-', '.'])
}

/// The pod of a Job has a random name, which identifies it without its namespace.
fn is_start_of(state: &TooNew, hostname: &str) -> bool {
    state.code == rules::codes::POD_STUCK_CREATING.as_str()
        && (state.object.kind == "Job" || state.object.kind == "CronJob")
        && matches!(state.affected.as_slice(), [pod] if hostname_of(&pod.name) == hostname)
}

#[cfg(test)]
mod tests {
    use super::*;
    use report::{Finding, ObjectRef, Outcome};

    fn check(code: &str, pods: &[&str]) -> bool {
        let owner = ObjectRef::new("batch/v1", "CronJob", "default", "seaworthy");
        let pods = pods.iter().map(|&name| ObjectRef::new("v1", "Pod", "default", name));
        let finding = Finding::unregistered(code, Outcome::Fail, owner, "is starting").affecting(pods);

        is_start_of(&TooNew::of(finding), "own")
    }

    #[test]
    fn only_the_start_of_the_own_pod_is_omitted() {
        assert!(check("POD_STUCK_CREATING", &["own"]));
        assert!(!check("POD_STUCK_CREATING", &["other"]));
        assert!(!check("POD_STUCK_CREATING", &["own", "other"]));
        assert!(!check("POD_WAITING", &["own"]));
    }
}
