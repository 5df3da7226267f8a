//! Rules over the manifests: who depends on whom, and that every crate inherits the house's settings.

use super::layers::{ROOMS, Room, UNSAFE_MODULES, room};
use super::{Finding, Repo};

/// A crate depends only on crates that the plan of the house allows it. Examples are programs of users: they are no part
/// of the plan, and what is tested may be one of them.
pub(super) fn directions(repo: &Repo) -> Vec<Finding> {
    let metadata = match repo.metadata() {
        Ok(metadata) => metadata,
        Err(failure) => return vec![Finding::error("Cargo.toml", failure.says.clone())],
    };
    let mut findings = Vec::new();
    // Of this clone, wherever that lies.
    let examples = format!("{}/examples/", metadata["workspace_root"].as_str().unwrap_or_default());
    let is_example = |path: &serde_json::Value| path.as_str().is_some_and(|path| path.starts_with(&examples));
    for package in own_packages(metadata).filter(|package| !is_example(&package["manifest_path"])) {
        let name = room_name(package["name"].as_str().unwrap_or_default());
        let Some(user) = room(name) else {
            findings.push(Finding::error(
                format!("crates/{name}"),
                "is no room of the house: give it a row in xtask/src/tidy/house.rs".to_owned(),
            ));
            continue;
        };
        let dependencies = package["dependencies"].as_array().map(Vec::as_slice).unwrap_or_default();
        for dependency in dependencies.iter().filter(|dependency| dependency["path"].is_string()) {
            let used = room_name(dependency["name"].as_str().unwrap_or_default());
            let for_tests = dependency["kind"] == "dev";
            let is_allowed = may_use(user, used, for_tests) || (for_tests && is_example(&dependency["path"]));
            if !is_allowed {
                let what = if for_tests { "its tests depend on" } else { "depends on" };
                findings.push(Finding::error(manifest_of(name), format!("{what} {used}: {}", user.rule)));
            }
        }
    }
    findings
}

/// Gives the workspace's own packages.
fn own_packages(metadata: &serde_json::Value) -> impl Iterator<Item = &serde_json::Value> {
    let packages = metadata["packages"].as_array().map(Vec::as_slice).unwrap_or_default();
    packages.iter().filter(|package| package["source"].is_null())
}

/// The package that users install is called like the program it makes.
const PROGRAM: &str = "seaworthy";

fn room_name(package: &str) -> &str {
    if package == PROGRAM { "cli" } else { package.strip_prefix("seaworthy-").unwrap_or(package) }
}

fn package_name(room: &str) -> String {
    if room == "cli" { PROGRAM.to_owned() } else { format!("seaworthy-{room}") }
}

fn manifest_of(room: &str) -> String {
    if room == "xtask" { "xtask/Cargo.toml".to_owned() } else { format!("crates/{room}/Cargo.toml") }
}

/// Tests may use the test support, and core crates that stand above theirs in the plan; else the plan holds.
fn may_use(user: &Room, used: &str, for_tests: bool) -> bool {
    // Every crate that displays text may redact it, and every edge may write files and start programs.
    let is_common = used == "redact" && user.name != "object" || used == "system" && user.edge;
    if is_common || user.may_use().any(|name| name == used) {
        return true;
    }
    let mut above = ROOMS.iter().take_while(|other| other.name != user.name);
    for_tests && (used == "testkit" || above.any(|other| other.name == used && !other.edge))
}

/// Every crate is named after its folder and inherits version, licence and lints from the workspace.
pub(super) fn inheritance(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();
    for name in repo.crates() {
        let path = format!("crates/{name}/Cargo.toml");
        let manifest: toml::Table = match repo.text(&path).unwrap_or_default().parse() {
            Ok(manifest) => manifest,
            Err(error) => {
                findings.push(Finding::error(path, format!("is no TOML: {error}")));
                continue;
            }
        };
        let mut want = |holds: bool, says: String| {
            if !holds {
                findings.push(Finding::error(path.clone(), says));
            }
        };
        let at = |keys: &[&str]| {
            keys.iter().try_fold(manifest.get(keys[0])?, |value, key| {
                if *key == keys[0] { Some(value) } else { value.get(key) }
            })
        };
        let full_name = package_name(name);
        want(
            at(&["package", "name"]).and_then(toml::Value::as_str) == Some(&full_name),
            format!("the package of the folder {name} is called {full_name}"),
        );
        want(
            at(&["package", "description"]).is_some(),
            "a package says in one sentence what it is".to_owned(),
        );
        for key in ["version", "edition", "rust-version", "license", "publish"] {
            let inherits = at(&["package", key, "workspace"]).and_then(toml::Value::as_bool) == Some(true);
            want(inherits, format!("write `{key}.workspace = true` under [package]"));
        }
        let prefix = format!("crates/{name}/");
        if UNSAFE_MODULES.iter().any(|(module, _)| module.starts_with(&prefix)) {
            let says = "copy [workspace.lints] of the root, with unsafe_code = \"deny\"".to_owned();
            want(manifest.get("lints") == own_lints(repo).as_ref(), says);
        } else {
            let lints = at(&["lints", "workspace"]).and_then(toml::Value::as_bool) == Some(true);
            want(lints, "write `workspace = true` under [lints]".to_owned());
        }
    }
    findings
}

/// Gives the lints of a crate with a module that may have unsafe code: the workspace's, but for that one.
fn own_lints(repo: &Repo) -> Option<toml::Value> {
    let root: toml::Table = repo.text("Cargo.toml")?.parse().ok()?;
    let mut lints = root.get("workspace")?.get("lints")?.clone();
    lints.get_mut("rust")?.as_table_mut()?.insert("unsafe_code".to_owned(), "deny".into());
    Some(lints)
}

/// An edge crate has the edges' clippy settings, a core crate none of its own.
pub(super) fn edge_settings(repo: &Repo) -> Vec<Finding> {
    let wanted = repo.text("xtask/clippy.toml").unwrap_or_default();
    let mut findings = Vec::new();
    for name in repo.crates() {
        let path = format!("crates/{name}/clippy.toml");
        let own = repo.text(&path);
        match (room(name).is_some_and(|room| room.edge), own) {
            (true, Some(own)) if own == wanted => {}
            (true, _) => {
                findings.push(Finding::error(
                    path,
                    "an edge has a copy of xtask/clippy.toml: make one".to_owned(),
                ));
            }
            (false, Some(_)) => findings.push(Finding::error(
                path,
                "a core crate has no settings of its own: it is held to clippy.toml at the root".to_owned(),
            )),
            (false, None) => {}
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn using(user: &str, used: &str, kind: Option<&str>) -> Vec<Finding> {
        let metadata = json!({"packages": [
            {"name": format!("seaworthy-{user}"), "source": null,
             "dependencies": [{"name": format!("seaworthy-{used}"), "path": "x", "kind": kind}]},
            {"name": "serde", "source": "registry+x", "dependencies": []},
        ]});
        directions(&Repo::of(&[]).resolving_to(metadata))
    }

    #[test]
    fn an_example_stands_outside_the_plan_and_tests_may_use_it() {
        let of = |kind: Option<&str>| {
            // A clone that lies among examples itself is none of them.
            let metadata = json!({"workspace_root": "/examples/a", "packages": [
                {"name": "boats", "source": null, "manifest_path": "/examples/a/examples/boats/Cargo.toml",
                 "dependencies": []},
                {"name": "seaworthy-sim", "source": null, "manifest_path": "/examples/a/crates/sim/Cargo.toml",
                 "dependencies": [{"name": "boats", "path": "/examples/a/examples/boats", "kind": kind}]},
            ]});
            directions(&Repo::of(&[]).resolving_to(metadata)).len()
        };
        assert_eq!(of(Some("dev")), 0);
        assert_eq!(of(None), 1);
    }

    #[test]
    fn a_forbidden_edge_is_named_with_its_rule() {
        let findings = using("sim", "object", None);
        assert_eq!(findings.len(), 1);
        assert_eq!(findings[0].at, "crates/sim/Cargo.toml");
        assert!(findings[0].says.contains("the kernel knows nothing of Kubernetes"), "{findings:?}");
        assert_eq!(using("store", "object", None), []);
    }

    #[test]
    fn tests_may_look_up_but_not_down() {
        assert_eq!(using("sim", "object", Some("dev")), []);
        assert_eq!(using("store", "testkit", Some("dev")), []);
        assert_eq!(using("store", "testkit", None).len(), 1);
        assert_eq!(using("store", "apiserver", Some("dev")).len(), 1);
    }

    #[test]
    fn a_crate_outside_the_plan_is_refused() {
        assert!(using("cellar", "object", None)[0].says.contains("no room of the house"));
    }

    #[test]
    fn every_missing_setting_of_a_manifest_is_named() {
        let good = "[package]\nname = \"seaworthy-a\"\ndescription = \"x\"\nversion.workspace = true\n\
            edition.workspace = true\nrust-version.workspace = true\nlicense.workspace = true\n\
            publish.workspace = true\n[lints]\nworkspace = true\n";
        assert_eq!(inheritance(&Repo::of(&[("crates/a/Cargo.toml", good)])), []);
        let bad = good.replace("license.workspace = true\n", "").replace("seaworthy-a", "a");
        let findings = inheritance(&Repo::of(&[("crates/a/Cargo.toml", &bad)]));
        assert_eq!(findings.len(), 2, "{findings:?}");
    }

    #[test]
    fn a_crate_with_unsafe_code_differs_in_that_lint_alone() {
        let package = "[package]\nname = \"seaworthy-simtest\"\ndescription = \"x\"\nversion.workspace = true\n\
            edition.workspace = true\nrust-version.workspace = true\nlicense.workspace = true\n\
            publish.workspace = true\n";
        let root = "[workspace.lints.rust]\nunsafe_code = \"forbid\"\nmissing_docs = \"warn\"\n";
        let with = |lints: &str| {
            let manifest = format!("{package}{lints}");
            inheritance(&Repo::of(&[("Cargo.toml", root), ("crates/simtest/Cargo.toml", &manifest)])).len()
        };
        assert_eq!(with("[lints.rust]\nunsafe_code = \"deny\"\nmissing_docs = \"warn\"\n"), 0);
        assert_eq!(with("[lints.rust]\nunsafe_code = \"deny\"\n"), 1, "a lint is missing");
        assert_eq!(with("[lints.rust]\nunsafe_code = \"allow\"\nmissing_docs = \"warn\"\n"), 1, "too much");
        assert_eq!(with("[lints]\nworkspace = true\n"), 1, "the module could not be built");
    }

    #[test]
    fn edges_and_core_have_the_right_settings() {
        let tree = |own: &'static str| {
            let files = [
                ("xtask/clippy.toml", "edge"),
                ("crates/cli/Cargo.toml", ""),
                ("crates/cli/clippy.toml", own),
            ];
            edge_settings(&Repo::of(&files)).len()
        };
        assert_eq!((tree("edge"), tree("other")), (0, 1));
        let core = [
            ("xtask/clippy.toml", "edge"),
            ("crates/sim/Cargo.toml", ""),
            ("crates/sim/clippy.toml", "edge"),
        ];
        assert_eq!(edge_settings(&Repo::of(&core)).len(), 1);
    }
}
