//! The layers of the workspace: which crate may depend on which, and which crates may do I/O.
//!
//! A crate's group is its directory under `crates/`. It is an *edge* crate, which may use clocks, threads, files and the
//! network, if it has its own `clippy.toml`. All others are *core* crates and must be deterministic.

use super::{Finding, Repo};
use crate::steps;
use std::collections::BTreeSet;

/// The groups, lowest layer first. A crate may depend on its own group and on lower layers.
const LAYERS: &[&[&str]] = &[
    &["kubernetes"],
    &["core"],
    &["io"],
    &["simulate"],
    &["upgrade"],
    &["validate"],
    &["trial", "simtest", "calibrate", "real-run"],
    &["pipeline"],
    &["cli"],
];

/// The group of test support crates. They may depend on anything, and other crates use them only as dev-dependencies.
const TESTING: &str = "testing";

/// Third-party crates that core crates must not depend on, even indirectly. A name that ends in `-` is a prefix.
const OUTSIDE_WORLD: &[(&str, &str)] = &[
    ("tokio", "an async runtime with its own clock and order"),
    ("tokio-", "part of tokio"),
    ("async-std", "an async runtime with its own clock and order"),
    ("smol", "an async runtime with its own clock and order"),
    ("kube", "a client of live clusters"),
    ("kube-", "a client of live clusters"),
    ("k8s-openapi", "typed objects belong to the edges"),
    ("hyper", "the network"),
    ("hyper-", "the network"),
    ("reqwest", "the network"),
    ("mio", "the network"),
    ("socket2", "the network"),
    ("rustls", "the network"),
    ("clap", "the command line"),
    ("indicatif", "the terminal"),
    ("rand", "randomness that is not keyed by the seed"),
    ("getrandom", "the operating system's randomness"),
    ("fastrand", "randomness that is not keyed by the seed"),
    ("rayon", "threads"),
    ("tempfile", "the file system"),
    ("walkdir", "the file system"),
    ("tracing", "logging, with global state"),
];

/// What one crate may depend on, derived from its place in the tree.
#[derive(Debug)]
pub(super) struct CrateRule<'a> {
    /// The name of its directory, which is also its name in `[workspace.dependencies]`.
    pub name: &'a str,
    /// For example `crates/core/view`.
    pub directory: &'a str,
    pub is_edge: bool,
    group: &'a str,
}

/// Returns the rules of the crates in `crates/NAME` and `crates/GROUP/NAME`.
pub(super) fn crates(repo: &Repo) -> Vec<CrateRule<'_>> {
    let directories = repo.files().keys().filter_map(|path| path.strip_suffix("/Cargo.toml"));
    directories
        .filter_map(|directory| {
            let path = directory.strip_prefix("crates/")?;
            let (group, name) = path.split_once('/').unwrap_or((path, path));
            let is_edge = repo.text(&format!("{directory}/clippy.toml")).is_some();
            (!name.contains('/')).then_some(CrateRule { name, directory, is_edge, group })
        })
        .collect()
}

impl CrateRule<'_> {
    pub(super) fn manifest(&self) -> String {
        format!("{}/Cargo.toml", self.directory)
    }

    pub(super) fn package(&self) -> String {
        if self.name == "cli" { "seaworthy".to_owned() } else { format!("seaworthy-{}", self.name) }
    }

    fn layer(&self) -> Option<usize> {
        LAYERS.iter().position(|groups| groups.contains(&self.group))
    }

    /// Returns why this crate must not depend on `other`, if it must not.
    fn forbids(&self, other: &Self, is_dev: bool) -> Option<&'static str> {
        let is_test_library = other.group == TESTING || other.name == "simtest";
        if self.group == TESTING || (is_dev && is_test_library) {
            None
        } else if other.group == TESTING {
            Some("test support may only be a dev-dependency")
        } else if self.group != other.group && other.layer() >= self.layer() {
            Some("it is not in a lower layer")
        } else if is_dev {
            None
        } else if self.name == "sim" {
            Some("the simulation kernel depends on no other crate of the workspace")
        } else if other.is_edge && !self.is_edge {
            Some("a core crate must not depend on an edge crate")
        } else {
            None
        }
    }
}

/// Checks the dependencies between the crates of the workspace.
pub(super) fn directions(repo: &Repo) -> Vec<Finding> {
    let crates = crates(repo);
    let mut findings = Vec::new();
    for rule in &crates {
        let mut report = |message: String| findings.push(Finding::error(rule.manifest(), message));
        if rule.layer().is_none() && rule.group != TESTING {
            report(format!("the group {} is not in LAYERS (xtask/src/tidy/layers.rs)", rule.group));
        }
        for (name, is_dev) in dependencies(&repo.toml(&rule.manifest())) {
            let other = crates.iter().find(|other| other.name == name);
            if let Some(reason) = other.and_then(|other| rule.forbids(other, is_dev)) {
                report(format!("must not depend on {name}: {reason}"));
            }
        }
    }
    findings
}

/// Returns each dependency of a manifest, for any target, and whether it is a dev-dependency.
fn dependencies(manifest: &toml::Value) -> Vec<(String, bool)> {
    let targets =
        manifest.get("target").and_then(toml::Value::as_table).into_iter().flat_map(|table| table.values());
    let mut found = Vec::new();
    for section in targets.chain([manifest]) {
        for kind in ["dependencies", "build-dependencies", "dev-dependencies"] {
            for (key, value) in section.get(kind).and_then(toml::Value::as_table).into_iter().flatten() {
                let package = value.get("package").and_then(toml::Value::as_str).unwrap_or(key);
                found.push((package.trim_start_matches("seaworthy-").to_owned(), kind == "dev-dependencies"));
            }
        }
    }
    found
}

/// Checks that the `clippy.toml` of each edge crate is a copy of `xtask/clippy.toml`.
pub(super) fn edge_settings(repo: &Repo) -> Vec<Finding> {
    let edges = crates(repo).into_iter().filter(|rule| rule.is_edge);
    edges
        .map(|rule| format!("{}/clippy.toml", rule.directory))
        .filter(|path| repo.text(path) != repo.text("xtask/clippy.toml"))
        .map(|path| Finding::error(path, "must be a copy of xtask/clippy.toml"))
        .collect()
}

/// Checks that no core crate depends on a crate in [`OUTSIDE_WORLD`].
pub(super) fn core_dependencies(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();
    for rule in crates(repo).iter().filter(|rule| !rule.is_edge) {
        // `cargo tree` resolves features for one package. `cargo metadata` would add those that edge crates enable.
        let package = rule.package();
        let mut command =
            steps::cargo(&["tree", "--locked", "--edges=normal,build", "--prefix=none", "--format={p}"]);
        match steps::capture(command.args(["--package", &package])) {
            Ok(tree) => findings.extend(outside_world(&tree).into_iter().map(|(name, reason)| {
                let help = format!("cargo tree -p {package} -e normal -i {name}");
                Finding::error(
                    rule.manifest(),
                    format!("a core crate must not depend on {name} ({reason}); see `{help}`"),
                )
            })),
            Err(failure) => findings.push(Finding::error(rule.manifest(), failure.message)),
        }
    }
    findings
}

/// Returns the banned packages in the output of `cargo tree`, each with the reason.
fn outside_world(tree: &str) -> BTreeSet<(&str, &'static str)> {
    let names = tree.lines().filter_map(|line| line.split(' ').next());
    names
        .filter_map(|name| {
            let matches =
                |banned: &str| if banned.ends_with('-') { name.starts_with(banned) } else { name == banned };
            OUTSIDE_WORLD.iter().find(|(banned, _)| matches(banned)).map(|(_, reason)| (name, *reason))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_point_down() {
        for (user, section, used, is_allowed) in [
            ("core/view", "dependencies", "kubernetes/object", true),
            ("core/view", "dependencies", "core/report", true),
            ("kubernetes/object", "dependencies", "core/view", false),
            ("kubernetes/object", "target.'cfg(unix)'.dependencies", "core/view", false),
            ("kubernetes/object", "dev-dependencies", "core/view", false),
            ("trial", "dependencies", "simtest", false),
            ("validate/daemon", "dev-dependencies", "simtest", true),
            ("core/view", "dev-dependencies", "testing/testkit", true),
            ("cli", "dependencies", "testing/testkit", false),
            ("testing/conformance", "dependencies", "simulate/sim", true),
            ("simulate/sim", "dependencies", "kubernetes/object", false),
            ("upgrade/rehearse", "dependencies", "io/host", false),
            ("io/source", "dependencies", "io/host", true),
            ("unknown/a", "dependencies", "unknown/b", false),
        ] {
            let manifest = format!("[{section}]\n{}.workspace = true", used.rsplit('/').next().unwrap());
            let repo = Repo::of(&[
                (&format!("crates/{user}/Cargo.toml"), &manifest),
                (&format!("crates/{used}/Cargo.toml"), ""),
                ("crates/io/host/clippy.toml", ""),
                ("crates/io/source/clippy.toml", ""),
            ]);
            assert_eq!(directions(&repo).is_empty(), is_allowed, "{user} {section} {used}");
        }
    }

    #[test]
    fn an_edge_crate_has_the_shared_clippy_settings() {
        let count = |own| {
            let files = [
                ("xtask/clippy.toml", "edge"),
                ("crates/cli/Cargo.toml", ""),
                ("crates/cli/clippy.toml", own),
            ];
            edge_settings(&Repo::of(&files)).len()
        };
        assert_eq!((count("edge"), count("other")), (0, 1));
    }

    #[test]
    fn banned_crates_match_by_whole_name_or_prefix() {
        let tree = "tokio v1\ntokio v1\ntokio-util v1\nrand_core v1\nkubernetes-x v1\n";
        let names: Vec<&str> = outside_world(tree).into_iter().map(|(name, _)| name).collect();
        assert_eq!(names, ["tokio", "tokio-util"]);
    }
}
