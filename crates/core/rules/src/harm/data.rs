//! The data that a pod loses with the disk of its node.

use object::Value;
use view::PodSpec;

/// Host directories that have no application data.
const SYSTEM_PATHS: [&str; 15] = [
    "/boot",
    "/dev",
    "/etc",
    "/lib",
    "/opt/cni",
    "/proc",
    "/run",
    "/sys",
    "/tmp",
    "/usr",
    "/var/lib/containerd",
    "/var/lib/docker",
    "/var/lib/kubelet",
    "/var/log",
    "/var/run",
];

/// Returns the path of a `hostPath` volume, if the pod can keep data in it.
pub fn host_data<'a>(pod: &Value, volume: &'a Value) -> Option<&'a str> {
    let path = volume["hostPath"]["path"].as_str()?;
    let is_system = |system: &&str| {
        path.strip_prefix(*system).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let is_directory = matches!(volume["hostPath"]["type"].str(), "" | "Directory" | "DirectoryOrCreate");
    let mut mounts =
        PodSpec::of_pod(pod).containers().iter().flat_map(|container| container["volumeMounts"].items());
    let is_written = mounts.any(|mount| mount["name"] == volume["name"] && !mount["readOnly"].bool());
    (is_directory && is_written && path != "/" && !SYSTEM_PATHS.iter().any(is_system)).then_some(path)
}
