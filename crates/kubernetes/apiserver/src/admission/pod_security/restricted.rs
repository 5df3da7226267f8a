//! The checks that the `restricted` level adds to `baseline`.

use super::baseline::{bad_seccomp, proc_mount, seccomp};
use super::checks::{Check, Violation, containers, distinct, has_own_users, list, named, quoted, setters};
use object::Value;

/// Sorted by name, which is the order of reported violations.
pub(super) const CHECKS: [Check; 7] = [
    Check {
        id: "allowPrivilegeEscalation",
        versions: &[(8, escalation), (25, escalation_1_25)],
        replaces: "",
    },
    Check {
        id: "capabilities_restricted",
        versions: &[(22, capabilities), (25, capabilities_1_25)],
        replaces: "capabilities_baseline",
    },
    Check { id: "procMount_restricted", versions: &[(35, proc_mount)], replaces: "procMount" },
    Check { id: "restrictedVolumes", versions: &[(0, volumes)], replaces: "hostPathVolumes" },
    Check { id: "runAsNonRoot", versions: &[(0, non_root), (35, non_root_1_35)], replaces: "" },
    Check { id: "runAsUser", versions: &[(23, user), (35, user_1_35)], replaces: "" },
    Check {
        id: "seccompProfile_restricted",
        versions: &[(19, seccomp_required), (25, seccomp_required_1_25)],
        replaces: "seccompProfile_baseline",
    },
];

/// The allowed volume types.
const VOLUMES: [&str; 9] = [
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "persistentVolumeClaim",
    "projected",
    "secret",
];

/// The other volume types, in the order in which upstream checks them.
const OTHER_VOLUMES: [&str; 21] = [
    "hostPath",
    "gcePersistentDisk",
    "awsElasticBlockStore",
    "gitRepo",
    "nfs",
    "iscsi",
    "glusterfs",
    "rbd",
    "flexVolume",
    "cinder",
    "cephfs",
    "flocker",
    "fc",
    "azureFile",
    "vsphereVolume",
    "quobyte",
    "azureDisk",
    "photonPersistentDisk",
    "portworxVolume",
    "scaleIO",
    "storageos",
];

fn is_windows(pod: &Value) -> bool {
    pod["spec"]["os"]["name"] == "windows"
}

fn escalation(pod: &Value) -> Option<Violation> {
    let field = "allowPrivilegeEscalation";
    let bad = named(pod, |container| container["securityContext"][field].as_bool() != Some(false));
    (!bad.is_empty()).then(|| Violation {
        reason: "allowPrivilegeEscalation != false",
        detail: format!(
            "{} must set securityContext.allowPrivilegeEscalation=false",
            list("container", &bad)
        ),
    })
}

fn escalation_1_25(pod: &Value) -> Option<Violation> {
    if is_windows(pod) { None } else { escalation(pod) }
}

fn capabilities(pod: &Value) -> Option<Violation> {
    let listed = |container: &Value, list: &str| container["securityContext"]["capabilities"][list].clone();
    let keeps = named(pod, |container| !listed(container, "drop").items().iter().any(|name| *name == "ALL"));
    let is_forbidden = |name: &Value| *name != "NET_BIND_SERVICE";
    let adds = named(pod, |container| listed(container, "add").items().iter().any(is_forbidden));
    let lists: Vec<Value> = containers(pod).map(|container| listed(container, "add")).collect();
    let added = lists.iter().flat_map(|list| list.items()).filter(|name| is_forbidden(name)).map(Value::str);
    let added = distinct(added.collect());
    let mut details = Vec::new();
    if !keeps.is_empty() {
        details.push(format!(
            "{} must set securityContext.capabilities.drop=[\"ALL\"]",
            list("container", &keeps)
        ));
    }
    if !adds.is_empty() {
        details.push(format!(
            "{} must not include {} in securityContext.capabilities.add",
            list("container", &adds),
            quoted(&added)
        ));
    }
    (!details.is_empty())
        .then(|| Violation { reason: "unrestricted capabilities", detail: details.join("; ") })
}

fn capabilities_1_25(pod: &Value) -> Option<Violation> {
    if is_windows(pod) { None } else { capabilities(pod) }
}

fn volumes(pod: &Value) -> Option<Violation> {
    let is_bad = |volume: &&Value| VOLUMES.iter().all(|kind| volume[*kind].is_null());
    let bad: Vec<&Value> = pod["spec"]["volumes"].items().iter().filter(is_bad).collect();
    let kind = |volume: &&Value| {
        let mut kinds = OTHER_VOLUMES.into_iter();
        kinds.find(|kind| !volume[*kind].is_null()).unwrap_or("unknown")
    };
    let kinds = distinct(bad.iter().map(kind).collect());
    let names: Vec<&str> = bad.iter().map(|volume| volume["name"].str()).collect();
    (!bad.is_empty()).then(|| Violation {
        reason: "restricted volume types",
        detail: format!(
            "{} {} {}",
            list("volume", &names),
            if names.len() == 1 { "uses" } else { "use" },
            list("restricted volume type", &kinds)
        ),
    })
}

fn non_root(pod: &Value) -> Option<Violation> {
    let run_as_non_root = |owner: &Value| owner["securityContext"]["runAsNonRoot"].as_bool();
    let of_pod = run_as_non_root(&pod["spec"]);
    let bad = named(pod, |container| run_as_non_root(container) == Some(false));
    let unset = named(pod, |container| run_as_non_root(container).is_none() && of_pod != Some(true));
    let detail = if let Some(who) = setters(of_pod == Some(false), &bad) {
        format!("{who} must not set securityContext.runAsNonRoot=false")
    } else if !unset.is_empty() {
        format!("pod or {} must set securityContext.runAsNonRoot=true", list("container", &unset))
    } else {
        return None;
    };
    Some(Violation { reason: "runAsNonRoot != true", detail })
}

fn non_root_1_35(pod: &Value) -> Option<Violation> {
    if has_own_users(pod) { None } else { non_root(pod) }
}

fn user(pod: &Value) -> Option<Violation> {
    let is_root = |owner: &Value| owner["securityContext"]["runAsUser"].as_i64() == Some(0);
    let who = setters(is_root(&pod["spec"]), &named(pod, is_root))?;
    Some(Violation { reason: "runAsUser=0", detail: format!("{who} must not set runAsUser=0") })
}

fn user_1_35(pod: &Value) -> Option<Violation> {
    if has_own_users(pod) { None } else { user(pod) }
}

fn seccomp_required(pod: &Value) -> Option<Violation> {
    let profile = |owner: &Value| owner["securityContext"]["seccompProfile"].clone();
    let of_pod = !profile(&pod["spec"]).is_null() && bad_seccomp(&pod["spec"]).is_none();
    let silent = named(pod, |container| profile(container).is_null() && !of_pod);
    seccomp(pod).or_else(|| {
        (!silent.is_empty()).then(|| Violation {
            reason: "seccompProfile",
            detail: format!(
                "pod or {} must set securityContext.seccompProfile.type to \"RuntimeDefault\" or \"Localhost\"",
                list("container", &silent)
            ),
        })
    })
}

fn seccomp_required_1_25(pod: &Value) -> Option<Violation> {
    if is_windows(pod) { None } else { seccomp_required(pod) }
}
