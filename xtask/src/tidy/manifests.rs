//! Rules for `Cargo.toml` files.

use super::{Finding, Repo, layers};

/// Checks that each package is named after its directory and inherits the workspace's settings.
pub(super) fn inheritance(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();
    for rule in layers::crates(repo) {
        let manifest = repo.toml(&rule.manifest());
        let get = |path: &str| path.split('.').try_fold(&manifest, |value, key| value.get(key));
        let mut report = |message: String| findings.push(Finding::error(rule.manifest(), message));
        if get("package.name").and_then(toml::Value::as_str) != Some(&rule.package()) {
            report(format!("the package must be named {}", rule.package()));
        }
        if get("package.description").is_none() {
            report("package.description is missing".to_owned());
        }
        if get("lib").is_some() && get("lib.doctest").and_then(toml::Value::as_bool) != Some(false) {
            report("set lib.doctest = false, or the full suite runs the doc tests twice".to_owned());
        }

        let keys =
            ["version", "edition", "rust-version", "license", "publish"].map(|key| format!("package.{key}"));
        for key in keys.iter().map(String::as_str).chain(["lints"]) {
            if get(&format!("{key}.workspace")).and_then(toml::Value::as_bool) != Some(true) {
                report(format!("set {key}.workspace = true"));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_missing_setting_of_a_manifest_is_named() {
        let good = "[package]\nname = \"seaworthy-a\"\ndescription = \"x\"\nversion.workspace = true\n\
            edition.workspace = true\nrust-version.workspace = true\nlicense.workspace = true\n\
            publish.workspace = true\n[lib]\ndoctest = false\n[lints]\nworkspace = true\n";
        assert_eq!(inheritance(&Repo::of(&[("crates/core/a/Cargo.toml", good)])), []);
        let bad = good.replace("license.workspace = true\n", "").replace("seaworthy-a", "a");
        let bad = bad.replace("doctest = false\n", "");
        let findings = inheritance(&Repo::of(&[("crates/core/a/Cargo.toml", &bad)]));
        assert_eq!(findings.len(), 3, "{findings:?}");
    }
}
