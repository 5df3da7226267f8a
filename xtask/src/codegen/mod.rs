//! Generates the tables of the `schema` and `api-formats` crates from the Go module `k8s.io/kubernetes` and
//! its staging modules, and the removed flags of `rules` from the binaries.
//!
//! The tables are committed. Each records its sources and a digest of its content, so [`check_contents`]
//! detects an edited or outdated table without Go. `cargo xtask codegen --check` needs Go: it regenerates the
//! tables and compares them.

mod by_hand;
mod columns;
mod components;
mod descriptions;
mod enums;
mod flags;
mod gates;
mod gotext;
mod internal;
mod modules;
mod releases;
mod resources;
mod served;
mod structs;
mod table;
mod types;

use std::fs;
use std::path::Path;

use modules::{MODULES, Module};
use releases::Release;

/// Increment this with every change that alters a table. That marks the committed tables as outdated.
const GENERATOR: u32 = 3;

const TABLES: [&str; 7] = [
    "crates/kubernetes/schema/tables/resources.txt",
    "crates/kubernetes/schema/tables/types.txt",
    "crates/kubernetes/schema/tables/descriptions.txt",
    "crates/kubernetes/schema/tables/internal.txt",
    "crates/kubernetes/schema/tables/components.txt",
    "crates/kubernetes/api-formats/tables/columns.txt",
    "crates/core/rules/upgrade-data/generated-flags.yaml",
];

/// The release whose printer columns are used for all served versions.
const COLUMNS_MINOR: u8 = 36;
/// Modules that are released together with `k8s.io/kubernetes`, as v0 where that is v1, and declare API types. The last
/// three declare feature gates, and are read only before 1.32.
const STAGING: [&str; 7] = [
    "k8s.io/api",
    "k8s.io/apimachinery",
    "k8s.io/apiextensions-apiserver",
    "k8s.io/kube-aggregator",
    "k8s.io/apiserver",
    "k8s.io/component-base",
    "k8s.io/controller-manager",
];

type Outcome<T> = Result<T, String>;

/// Runs `cargo xtask codegen [--add VERSION | --check | --digests]` in the workspace at `root`.
///
/// Without an option it writes the tables, `--add` first pins a release, and `--check` only compares them. These need
/// Go, micromamba and, the first time, the network. `--digests` only runs [`check_contents`].
pub fn run(root: &Path, arguments: &[String]) -> Outcome<String> {
    let check = match arguments {
        [] => false,
        [option, version] if option == "--add" => {
            modules::pin(root, version)?;
            false
        }
        [only] if only == "--check" => true,
        [only] if only == "--digests" => {
            let faults = check_contents(root);
            return if faults.is_empty() { Ok(String::new()) } else { Err(faults.join("\n")) };
        }
        _ => return Err("usage: cargo xtask codegen [--add VERSION | --check | --digests]".to_owned()),
    };
    let releases = MODULES.iter().map(Release::fetch).collect::<Outcome<Vec<_>>>()?;
    let shown = releases.iter().find(|release| release.minor == COLUMNS_MINOR);
    let shown = shown.ok_or("the release whose columns are shown is not read")?;
    let contents = [
        resources::table(&releases)?,
        types::table(&releases)?,
        descriptions::table(&releases)?,
        internal::table(&releases)?,
        components::table(&releases)?,
        columns::table(shown)?,
        flags::table(&releases)?,
    ];
    let mut summary = String::new();
    for (name, content) in TABLES.iter().zip(contents) {
        let path = root.join(name);
        if check {
            let committed =
                fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
            if committed != content {
                return Err(format!("{name} is not what codegen makes; run cargo xtask codegen"));
            }
        } else {
            fs::write(&path, &content).map_err(|error| format!("{}: {error}", path.display()))?;
        }
        let verb = if check { "is fresh" } else { "written" };
        summary.push_str(&format!("{name} {verb}, {} bytes\n", content.len()));
    }

    if let Some(newest) = releases.last().filter(|_| !check) {
        summary += &by_hand::list(root, newest.minor)?;
    }
    Ok(summary)
}

/// Returns the problems that can be detected without Go: a table that is missing, was edited by hand, or
/// comes from another generator version or other modules.
pub fn check_contents(root: &Path) -> Vec<String> {
    let mut faults = Vec::new();
    for name in TABLES {
        match fs::read_to_string(root.join(name)) {
            Ok(text) => faults.extend(table::fault(&text).map(|fault| format!("{name}: {fault}"))),
            Err(error) => faults.push(format!("{name}: {error}")),
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn committed_tables_are_what_the_generator_wrote() {
        let root = &crate::root();
        assert_eq!(check_contents(root), Vec::<String>::new());
    }
}
