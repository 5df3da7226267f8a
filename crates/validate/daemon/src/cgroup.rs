//! Reads the memory limits of this process's cgroups.

use std::path::Path;

/// The files of cgroup v2 and of cgroup v1.
const VERSIONS: [Files; 2] = [
    Files { controller: "", limit: "memory.max", used: "memory.current", key_prefix: "" },
    Files {
        controller: "memory",
        limit: "memory.limit_in_bytes",
        used: "memory.usage_in_bytes",
        key_prefix: "total_",
    },
];

/// The rest of the limit must last until a growing process has been noticed and killed.
const USED_PERCENT_MAX: u64 = 80;

struct Files {
    /// The name in `/proc/self/cgroup`, which is also the directory in `/sys/fs/cgroup`.
    controller: &'static str,
    limit: &'static str,
    used: &'static str,
    /// The prefix of the keys in `memory.stat` that include child cgroups.
    key_prefix: &'static str,
}

/// The memory of a cgroup, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Memory {
    pub limit: u64,
    /// Without the page cache, which the kernel frees before it kills a process.
    pub used: u64,
}

/// Returns the process's cgroup and its ancestors, if they have a limit. A container may see only the topmost one.
pub fn limited(root: &Path) -> Vec<Memory> {
    let memberships = std::fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let mut all = Vec::new();

    for files in &VERSIONS {
        let own = memberships.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
            controllers.split(',').any(|name| name == files.controller).then_some(path)
        });
        let Some(own) = own else { continue };

        let top = root.join("sys/fs/cgroup").join(files.controller);
        all.extend(Path::new(own).ancestors().filter_map(|cgroup| files.read(&top.join(cgroup))));
    }
    all
}

/// Returns a limit that is nearly reached.
pub(crate) fn nearly_reached_limit(root: &Path) -> Option<u64> {
    let full = limited(root).into_iter().find(|memory| memory.used > memory.limit / 100 * USED_PERCENT_MAX);
    full.map(|memory| memory.limit)
}

impl Files {
    fn read(&self, directory: &Path) -> Option<Memory> {
        let limit = number(&directory.join(self.limit), "")?;
        let mut used = number(&directory.join(self.used), "").unwrap_or_default();

        for key in ["active_file", "inactive_file"] {
            let cache = number(&directory.join("memory.stat"), &format!("{}{key}", self.key_prefix));
            used = used.saturating_sub(cache.unwrap_or_default());
        }
        Some(Memory { limit, used })
    }
}

/// Reads the number after `key` at the start of a line.
pub fn number(file: &Path, key: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    text.lines().find_map(|line| line.strip_prefix(key))?.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use testkit::TestDir;

    #[test]
    fn only_memory_that_cannot_be_freed_counts_toward_the_limit() {
        for (limit, stat, expected) in [
            ("1000", "active_file 0\ninactive_file 100", Some(1000)),
            ("1000", "active_file 100\ninactive_file 100", None),
            ("max", "", None),
        ] {
            let root = TestDir::new();
            root.write("proc/self/cgroup", "0::/\n");
            root.write("sys/fs/cgroup/memory.max", limit);
            root.write("sys/fs/cgroup/memory.current", "990");
            root.write("sys/fs/cgroup/memory.stat", stat);

            assert_eq!(nearly_reached_limit(root.path()), expected, "{stat}");
        }
    }
}
