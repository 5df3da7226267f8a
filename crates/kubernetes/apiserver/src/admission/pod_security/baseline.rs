//! The checks of the `baseline` level, which prevents known privilege escalations.

use super::checks::{
    Check, CheckPod, Violation, containers, distinct, has_own_users, list, named, quoted, setters,
};
use object::Value;

/// Sorted by name, which is the order of reported violations.
pub(super) const CHECKS: [Check; 12] = [
    check("appArmorProfile", &[(0, app_armor)]),
    check("capabilities_baseline", &[(0, capabilities)]),
    check("hostNamespaces", &[(0, host_namespaces)]),
    check("hostPathVolumes", &[(0, host_paths)]),
    check("hostPorts", &[(0, host_ports)]),
    check("hostProbesAndHostLifecycle", &[(34, probed_hosts)]),
    check("privileged", &[(0, privileged)]),
    check("procMount", &[(0, proc_mount), (35, proc_mount_of_node_users)]),
    check("seLinuxOptions", &[(0, selinux_1_0), (31, selinux_1_31)]),
    check("seccompProfile_baseline", &[(0, seccomp_annotations), (19, seccomp)]),
    check("sysctls", &[(0, sysctls_1_0), (27, sysctls_1_27), (29, sysctls_1_29), (32, sysctls_1_32)]),
    check("windowsHostProcess", &[(0, windows_host_process)]),
];

const fn check(id: &'static str, versions: &'static [(u32, CheckPod)]) -> Check {
    Check { id, versions, replaces: "" }
}

const CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// The safe sysctls, with those added in later versions last.
const SYSCTLS: [&str; 12] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.ping_group_range",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_wmem",
];

fn app_armor(pod: &Value) -> Option<Violation> {
    let kind = |owner: &Value| {
        let profile = &owner["securityContext"]["appArmorProfile"];
        let is_good = profile.is_null() || matches!(profile["type"].str(), "RuntimeDefault" | "Localhost");
        (!is_good).then(|| profile["type"].str().to_owned())
    };
    let of_pod = kind(&pod["spec"]);
    let bad = named(pod, |container| kind(container).is_some());
    let mut kinds: Vec<String> = containers(pod).filter_map(kind).chain(of_pod.clone()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let annotations: Vec<String> = pod["metadata"]["annotations"]
        .entries()
        .filter(|(key, text)| {
            let profile = text.str();
            let is_good = matches!(profile, "" | "runtime/default") || profile.starts_with("localhost/");
            key.as_str().starts_with("container.apparmor.security.beta.kubernetes.io/") && !is_good
        })
        .map(|(key, text)| format!("{}={:?}", key.as_str(), text.str()))
        .collect();
    let mut who: Vec<String> = setters(of_pod.is_some(), &bad).into_iter().collect();
    match annotations.len() {
        0 => {}
        1 => who.push("annotation".to_owned()),
        _ => who.push("annotations".to_owned()),
    }
    if who.is_empty() {
        return None;
    }
    kinds.extend(annotations);
    let kinds: Vec<&str> = kinds.iter().map(String::as_str).collect();
    Some(Violation {
        reason: if kinds.len() == 1 { "forbidden AppArmor profile" } else { "forbidden AppArmor profiles" },
        detail: format!("{} must not set AppArmor profile type to {}", who.join(" and "), quoted(&kinds)),
    })
}

fn capabilities(pod: &Value) -> Option<Violation> {
    let added = |container: &Value| -> Vec<String> {
        let added = container["securityContext"]["capabilities"]["add"].items().iter().map(Value::str);
        added.filter(|name| !CAPABILITIES.contains(name)).map(str::to_owned).collect()
    };
    let bad = named(pod, |container| !added(container).is_empty());
    let names: Vec<String> = containers(pod).flat_map(added).collect();
    let names = distinct(names.iter().map(String::as_str).collect());
    (!bad.is_empty()).then(|| Violation {
        reason: "non-default capabilities",
        detail: format!(
            "{} must not include {} in securityContext.capabilities.add",
            list("container", &bad),
            quoted(&names)
        ),
    })
}

fn host_namespaces(pod: &Value) -> Option<Violation> {
    let used = ["hostNetwork", "hostPID", "hostIPC"].into_iter().filter(|field| pod["spec"][*field].bool());
    let used: Vec<String> = used.map(|field| format!("{field}=true")).collect();
    (!used.is_empty()).then(|| Violation { reason: "host namespaces", detail: used.join(", ") })
}

fn host_paths(pod: &Value) -> Option<Violation> {
    let volumes = pod["spec"]["volumes"].items().iter().filter(|volume| !volume["hostPath"].is_null());
    let names: Vec<&str> = volumes.map(|volume| volume["name"].str()).collect();
    (!names.is_empty()).then(|| Violation { reason: "hostPath volumes", detail: list("volume", &names) })
}

fn host_ports(pod: &Value) -> Option<Violation> {
    let ports = |container: &Value| -> Vec<String> {
        let ports = container["ports"].items().iter().map(|port| port["hostPort"].int());
        ports.filter(|port| *port != 0).map(|port| port.to_string()).collect()
    };
    let bad = named(pod, |container| !ports(container).is_empty());
    let found: Vec<String> = containers(pod).flat_map(ports).collect();
    let found = distinct(found.iter().map(String::as_str).collect());
    (!bad.is_empty()).then(|| Violation {
        reason: "hostPort",
        detail: format!(
            "{} {} hostPort{} {}",
            list("container", &bad),
            if bad.len() == 1 { "uses" } else { "use" },
            if found.len() == 1 { "" } else { "s" },
            found.join(", ")
        ),
    })
}

fn probed_hosts(pod: &Value) -> Option<Violation> {
    let hosts = |container: &Value| -> Vec<String> {
        let hooks = &container["lifecycle"];
        let probes = ["livenessProbe", "readinessProbe", "startupProbe"].map(|probe| &container[probe]);
        let all = probes.into_iter().chain([&hooks["postStart"], &hooks["preStop"]]);
        let hosts = all.flat_map(|handler| [&handler["httpGet"]["host"], &handler["tcpSocket"]["host"]]);
        hosts.filter(|host| !host.is_empty()).map(|host| host.str().to_owned()).collect()
    };
    let bad = distinct(named(pod, |container| !hosts(container).is_empty()));
    let found: Vec<String> = containers(pod).flat_map(hosts).collect();
    let found = distinct(found.iter().map(String::as_str).collect());
    (!bad.is_empty()).then(|| Violation {
        reason: "probe or lifecycle host",
        detail: format!(
            "{} {} {}",
            list("container", &bad),
            if bad.len() == 1 { "uses" } else { "use" },
            list("probe or lifecycle host", &found)
        ),
    })
}

fn privileged(pod: &Value) -> Option<Violation> {
    let bad = named(pod, |container| container["securityContext"]["privileged"].bool());
    (!bad.is_empty()).then(|| Violation {
        reason: "privileged",
        detail: format!("{} must not set securityContext.privileged=true", list("container", &bad)),
    })
}

/// Also used by the `restricted` level.
pub(super) fn proc_mount(pod: &Value) -> Option<Violation> {
    let kind = |container: &Value| {
        let mount = &container["securityContext"]["procMount"];
        (!mount.is_null() && *mount != "Default").then(|| mount.str().to_owned())
    };
    let bad = named(pod, |container| kind(container).is_some());
    let kinds: Vec<String> = containers(pod).filter_map(kind).collect();
    let kinds = distinct(kinds.iter().map(String::as_str).collect());
    (!bad.is_empty()).then(|| Violation {
        reason: "procMount",
        detail: format!(
            "{} must not set securityContext.procMount to {}",
            list("container", &bad),
            quoted(&kinds)
        ),
    })
}

fn proc_mount_of_node_users(pod: &Value) -> Option<Violation> {
    if has_own_users(pod) { None } else { proc_mount(pod) }
}

fn selinux_1_0(pod: &Value) -> Option<Violation> {
    selinux(pod, &["", "container_t", "container_init_t", "container_kvm_t"])
}

fn selinux_1_31(pod: &Value) -> Option<Violation> {
    selinux(pod, &["", "container_t", "container_init_t", "container_kvm_t", "container_engine_t"])
}

fn selinux(pod: &Value, allowed: &[&str]) -> Option<Violation> {
    let options = |owner: &Value| owner["securityContext"]["seLinuxOptions"].clone();
    let is_bad = |owner: &Value| {
        let options = options(owner);
        !allowed.contains(&options["type"].str())
            || !options["user"].is_empty()
            || !options["role"].is_empty()
    };
    let bad = named(pod, is_bad);
    let who = setters(is_bad(&pod["spec"]), &bad)?;
    let all: Vec<Value> = containers(pod).chain([&pod["spec"]]).map(options).collect();
    let kinds = all.iter().map(|options| options["type"].str()).filter(|kind| !allowed.contains(kind));
    let kinds = distinct(kinds.collect());
    let mut data = Vec::new();
    if !kinds.is_empty() {
        data.push(list("type", &kinds));
    }
    for field in ["user", "role"] {
        if all.iter().any(|options| !options[field].is_empty()) {
            data.push(format!("{field} may not be set"));
        }
    }
    Some(Violation {
        reason: "seLinuxOptions",
        detail: format!("{who} set forbidden securityContext.seLinuxOptions: {}", data.join("; ")),
    })
}

fn seccomp_annotations(pod: &Value) -> Option<Violation> {
    let prefix = "container.seccomp.security.alpha.kubernetes.io/";
    let of_containers = containers(pod).map(|container| format!("{prefix}{}", container["name"].str()));
    let mut found: Vec<String> = ["seccomp.security.alpha.kubernetes.io/pod".to_owned()]
        .into_iter()
        .chain(of_containers)
        .filter_map(|key| {
            let profile = pod["metadata"]["annotations"][key.as_str()].as_str()?;
            let is_good =
                matches!(profile, "runtime/default" | "docker/default") || profile.starts_with("localhost/");
            (!is_good).then(|| format!("{key}={profile:?}"))
        })
        .collect();
    found.sort_unstable();
    found.dedup();
    (!found.is_empty()).then(|| Violation {
        reason: "seccompProfile",
        detail: format!(
            "forbidden annotation{} {}",
            if found.len() == 1 { "" } else { "s" },
            found.join(", ")
        ),
    })
}

/// Returns the type of a seccomp profile if it is not allowed.
pub(super) fn bad_seccomp(owner: &Value) -> Option<&str> {
    let profile = &owner["securityContext"]["seccompProfile"];
    let is_good = profile.is_null() || matches!(profile["type"].str(), "RuntimeDefault" | "Localhost");
    (!is_good).then(|| profile["type"].str())
}

/// Also used by the `restricted` level.
pub(super) fn seccomp(pod: &Value) -> Option<Violation> {
    let bad = named(pod, |container| bad_seccomp(container).is_some());
    let who = setters(bad_seccomp(&pod["spec"]).is_some(), &bad)?;
    let kinds = distinct(containers(pod).chain([&pod["spec"]]).filter_map(bad_seccomp).collect());
    Some(Violation {
        reason: "seccompProfile",
        detail: format!("{who} must not set securityContext.seccompProfile.type to {}", quoted(&kinds)),
    })
}

fn sysctls_1_0(pod: &Value) -> Option<Violation> {
    sysctls(pod, &SYSCTLS[..5])
}

fn sysctls_1_27(pod: &Value) -> Option<Violation> {
    sysctls(pod, &SYSCTLS[..6])
}

fn sysctls_1_29(pod: &Value) -> Option<Violation> {
    sysctls(pod, &SYSCTLS[..10])
}

fn sysctls_1_32(pod: &Value) -> Option<Violation> {
    sysctls(pod, &SYSCTLS)
}

fn sysctls(pod: &Value, allowed: &[&str]) -> Option<Violation> {
    let set = pod["spec"]["securityContext"]["sysctls"].items().iter().map(|sysctl| sysctl["name"].str());
    let bad: Vec<&str> = set.filter(|name| !allowed.contains(name)).collect();
    (!bad.is_empty()).then(|| Violation { reason: "forbidden sysctls", detail: bad.join(", ") })
}

fn windows_host_process(pod: &Value) -> Option<Violation> {
    let is_bad = |owner: &Value| owner["securityContext"]["windowsOptions"]["hostProcess"].bool();
    let who = setters(is_bad(&pod["spec"]), &named(pod, is_bad))?;
    Some(Violation {
        reason: "hostProcess",
        detail: format!("{who} must not set securityContext.windowsOptions.hostProcess=true"),
    })
}
