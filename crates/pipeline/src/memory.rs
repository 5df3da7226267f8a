//! Warns before a simulation that will probably not fit in memory.

use crate::frontend::Frontend;
use daemon::cgroup::{self, number};
use object::{ObjectExt, Value};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use store::Snapshot;

/// The memory that a rehearsal needs in addition to its input. The four numbers are fitted to the clusters of
/// `cargo xtask bench-scale`, on two cores.
const BYTES_FIXED: u64 = 50_000_000;
const BYTES_PER_POD_OR_NODE: u64 = 24_000;
const BYTES_PER_OTHER_OBJECT: u64 = 2_000;
const BYTES_PER_VALUE: u64 = 20;

/// The estimate for a larger cluster is based on a sample.
const MEASURED_OBJECTS_MAX: usize = 5_000;

const SYSCTL_TIMEOUT: Duration = Duration::from_secs(10);

/// Prints a warning if `parallel` rehearsals of these objects probably need more memory than is available.
pub(crate) fn warn_if_short(objects: &Snapshot, parallel: u64, frontend: &dyn Frontend) {
    if let Some(message) = shortage(Path::new("/"), objects, parallel) {
        let seeds = if parallel > 1 { "pass fewer --seeds, " } else { "" };
        frontend.warn(
            &message,
            &format!(
                "use a machine or container with more memory, {seeds}or simulate one namespace with -n NAME; \
                 `seaworthy check` simulates nothing and needs no further memory"
            ),
        );
    }
}

/// Describes the shortage, if there is one and the available memory is known.
fn shortage(root: &Path, objects: &Snapshot, parallel: u64) -> Option<String> {
    let (available, place) = available(root)?;

    let stride = objects.len().div_ceil(MEASURED_OBJECTS_MAX).max(1);
    let measured: u64 = objects.iter().step_by(stride).map(|(_, object)| bytes(object)).sum();
    let one = BYTES_FIXED + measured * stride as u64;

    let needed = one.saturating_mul(parallel);
    (needed > available).then(|| {
        format!(
            "the simulation of {} objects will probably run out of memory: it needs about {} MiB, and {} MiB are \
             available {place}",
            objects.len(),
            needed >> 20,
            available >> 20
        )
    })
}

fn bytes(object: &Value) -> u64 {
    let is_running = matches!(object.kind(), "Pod" | "Node");
    BYTES_PER_VALUE * values(object) + if is_running { BYTES_PER_POD_OR_NODE } else { BYTES_PER_OTHER_OBJECT }
}

fn values(value: &Value) -> u64 {
    1 + value.items().iter().chain(value.entries().map(|(_, field)| field)).map(values).sum::<u64>()
}

/// Returns the bytes that this process can still use, and what limits them.
fn available(root: &Path) -> Option<(u64, &'static str)> {
    let kibibytes = number(&root.join("proc/meminfo"), "MemAvailable:");
    let machine = kibibytes.map(|kibibytes| kibibytes.saturating_mul(1024)).or_else(|| physical_memory(root));
    let machine = machine.map(|bytes| (bytes, "on this machine"));

    let cgroups = cgroup::limited(root).into_iter().map(|memory| memory.limit.saturating_sub(memory.used));
    cgroups.map(|bytes| (bytes, "within the memory limit of this container (cgroup)")).chain(machine).min()
}

/// Returns the size of a Mac's memory. macOS has no equivalent of `MemAvailable`, so this is an upper bound.
fn physical_memory(root: &Path) -> Option<u64> {
    let mut sysctl = Command::new(root.join("usr/sbin/sysctl"));
    let output = host::process::output(sysctl.args(["-n", "hw.memsize"]), SYSCTL_TIMEOUT).ok()?;
    String::from_utf8_lossy(&output.stdout).trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{Time, value};
    use std::os::unix::fs::PermissionsExt;
    use testkit::TestDir;
    use view::View;

    const PLENTY: (&str, &str) = ("proc/meminfo", "MemTotal: 9000000 kB\nMemAvailable:   8000000 kB\n");

    /// Returns the warning for 1,000 pods with so many values each, on a system with these files.
    fn check(files: &[(&str, &str)], values: usize, parallel: u64) -> Option<String> {
        let root = TestDir::new();
        for (name, content) in files {
            let path = root.write(name, content);
            // One of the files is a script.
            std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
        }

        let items: Value = std::iter::repeat_n(Value::from("x"), values).collect();
        let objects = (0..1_000).map(|number| {
            let metadata = value!({"name": format!("pod-{number}"), "namespace": "shop"});
            value!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "items": &items})
        });
        let view = View::from_objects(objects.collect::<Vec<_>>(), Time::from_nanos(0));
        shortage(root.path(), view.snapshot(), parallel)
    }

    #[test]
    fn there_is_no_warning_if_memory_is_sufficient_or_unknown() {
        assert_eq!(check(&[], 0, 1), None);
        let unlimited = [PLENTY, ("proc/self/cgroup", "0::/\n"), ("sys/fs/cgroup/memory.max", "max\n")];
        assert_eq!(check(&unlimited, 0, 1), None);
    }

    #[test]
    fn large_objects_and_parallel_seeds_need_more_memory() {
        let small = [("proc/meminfo", "MemAvailable: 102400 kB\n")];
        assert_eq!(check(&small, 0, 1), None);
        for warning in [check(&small, 5_000, 1), check(&small, 0, 64)] {
            let warning = warning.expect("it does not fit");
            assert!(warning.starts_with("the simulation of 1000 objects"), "{warning}");
            assert!(warning.ends_with("100 MiB are available on this machine"), "{warning}");
        }
    }

    #[test]
    fn without_proc_the_physical_memory_is_the_limit() {
        let mac = [("usr/sbin/sysctl", "#!/bin/sh\n[ \"$*\" = '-n hw.memsize' ] && echo 104857600\n")];
        assert_eq!(check(&mac, 0, 1), None);

        let warning = check(&mac, 0, 64).expect("it does not fit");
        assert!(warning.ends_with("100 MiB are available on this machine"), "{warning}");
    }

    #[test]
    fn the_limit_of_a_cgroup_or_its_parent_counts_without_the_page_cache() {
        let v2 = [
            PLENTY,
            ("proc/self/cgroup", "0::/pod/container\n"),
            ("sys/fs/cgroup/pod/container/memory.max", "max\n"),
            ("sys/fs/cgroup/pod/memory.max", "104857600\n"),
            ("sys/fs/cgroup/pod/memory.current", "103809024\n"),
            ("sys/fs/cgroup/pod/memory.stat", "anon 1\ninactive_file 1048576\n"),
        ];
        // Docker shows the host's path, but mounts the container's cgroup at the top.
        let v1 = [
            PLENTY,
            ("proc/self/cgroup", "5:cpu,cpuacct:/other\n4:memory:/docker/1f\n0::/\n"),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "104857600\n"),
            ("sys/fs/cgroup/memory/memory.usage_in_bytes", "103809024\n"),
            ("sys/fs/cgroup/memory/memory.stat", "inactive_file 0\ntotal_inactive_file 1048576\n"),
        ];
        for files in [&v2[..], &v1[..]] {
            let warning = check(files, 0, 1).expect("it does not fit");
            assert!(warning.contains(" 2 MiB are available within the memory limit"), "{warning}");
        }
    }
}
