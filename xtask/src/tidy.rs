//! `cargo xtask tidy`: repository rules that rustc, clippy and cargo-deny cannot check.
//!
//! A rule is a function from a [`Repo`] to findings, so its test can pass in a few files from memory. To add
//! a rule, write the function in one of the modules below and add a row to [`RULES`].

mod accessors;
mod code;
pub(crate) mod docs;
mod layers;
mod manifests;
mod repo;
mod rust_text;
mod text;

use crate::{Failure, root};
use repo::Repo;

/// A violation of a rule, or a warning.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Finding {
    /// `FILE` or `FILE:LINE`.
    at: String,
    message: String,
    is_warning: bool,
}

impl Finding {
    fn error(at: impl Into<String>, message: impl Into<String>) -> Self {
        Self { at: at.into(), message: message.into(), is_warning: false }
    }

    fn warning(at: impl Into<String>, message: impl Into<String>) -> Self {
        Self { at: at.into(), message: message.into(), is_warning: true }
    }
}

type Rule = (&'static str, fn(&Repo) -> Vec<Finding>);

/// Every rule with the name under which its findings are printed.
const RULES: &[Rule] = &[
    ("layers", layers::directions),
    ("manifests", manifests::inheritance),
    ("edges", layers::edge_settings),
    ("dependencies", layers::core_dependencies),
    ("tables", generated_tables),
    ("sizes", text::sizes),
    ("home-paths", text::home_paths),
    ("outside-paths", text::outside_paths),
    ("compiled-paths", text::compiled_paths),
    ("registry-hosts", text::registry_hosts),
    ("determinism", code::determinism),
    ("assertions", code::tests_assert),
    ("debug-assertions", code::assertions_are_enabled),
    ("sorts", code::sorts_are_shared),
    ("accessors", accessors::fields_are_read_through_view),
    ("external-tests", code::external_tests_are_ignored),
    ("architecture", docs::architecture),
    ("links", docs::links),
    ("proofs", docs::proofs),
    ("scenarios", docs::scenarios),
];

/// Checks the digests of the generated tables, which needs neither Go nor their sources.
fn generated_tables(repo: &Repo) -> Vec<Finding> {
    let faults = crate::codegen::check_contents(repo.root());
    faults.into_iter().map(|fault| Finding::error("crates/kubernetes/schema/tables", fault)).collect()
}

/// Prints all findings, and fails if one is an error.
pub(crate) fn run(_arguments: &[String]) -> Result<(), Failure> {
    let repo = Repo::open(&root())?;
    let mut errors = 0;
    for (rule, findings) in inspect(&repo) {
        for finding in findings {
            let word = if finding.is_warning { "warning" } else { "error" };
            println!("{word}[{rule}] {}: {}", finding.at, finding.message);
            errors += usize::from(!finding.is_warning);
        }
    }
    if errors > 0 {
        return Err(Failure::new(
            format!("{errors} findings"),
            "fix the findings above; docs/project/contributing.md explains the rules",
        ));
    }
    println!("    {} rules passed on {} files", RULES.len(), repo.files().len());
    Ok(())
}

/// Returns the sorted findings of every rule that has some.
fn inspect(repo: &Repo) -> Vec<(&'static str, Vec<Finding>)> {
    let mut all = Vec::new();
    for (name, rule) in RULES {
        let mut findings = rule(repo);
        if !findings.is_empty() {
            findings.sort();
            all.push((*name, findings));
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs git"]
    fn the_tree_is_tidy() {
        let repo = Repo::open(&root()).expect("the tree is readable");
        let broken: Vec<String> = inspect(&repo)
            .iter()
            .flat_map(|(rule, findings)| findings.iter().map(move |finding| (rule, finding)))
            .filter(|(_, finding)| !finding.is_warning)
            .map(|(rule, finding)| format!("[{rule}] {}: {}", finding.at, finding.message))
            .collect();
        assert!(broken.is_empty(), "not tidy:\n{}", broken.join("\n"));
    }
}
