//! Rules that keep the documentation consistent with the repository.

use super::rust_text::functions;
use super::{Finding, Repo, layers};
use std::collections::BTreeSet;

const ARCHITECTURE: &str = "docs/ARCHITECTURE.md";

/// Checks that the architecture document names every crate in backticks.
pub(super) fn architecture(repo: &Repo) -> Vec<Finding> {
    let text = repo.text(ARCHITECTURE).unwrap_or_default();
    let missing = layers::crates(repo).into_iter().filter(|rule| !text.contains(&format!("`{}`", rule.name)));
    missing
        .map(|rule| Finding::error(ARCHITECTURE, format!("does not name the crate `{}`", rule.name)))
        .collect()
}

/// Checks that relative links in Markdown files lead to an existing file and heading.
pub(super) fn links(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, file) in repo.under("", ".md") {
        for (number, line) in file.text.lines().enumerate() {
            for target in link_targets(line).filter(|target| !exists(repo, path, target)) {
                findings.push(Finding::error(
                    format!("{path}:{}", number + 1),
                    format!("links to {target}, which does not exist"),
                ));
            }
        }
    }
    findings
}

/// Returns the targets of inline links that point into the repository.
fn link_targets(line: &str) -> impl Iterator<Item = &str> {
    let targets = line.split("](").skip(1).filter_map(|rest| rest.split_once(')'));
    targets.map(|(target, _)| target).filter(|target| !target.is_empty() && !target.contains([':', ' ']))
}

fn exists(repo: &Repo, from: &str, target: &str) -> bool {
    let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
    let resolved = if path.is_empty() { from.to_owned() } else { resolve(from, path) };

    if !anchor.is_empty() {
        return anchors(repo.text(&resolved).unwrap_or_default()).any(|known| known == anchor);
    }

    let directory = format!("{resolved}/");
    resolved.is_empty()
        || repo.files().keys().any(|known| *known == resolved || known.starts_with(&directory))
}

/// Returns the anchors that GitHub and mdBook give the headings of a page.
fn anchors(page: &str) -> impl Iterator<Item = String> {
    let outside_code = page.split("```").step_by(2).flat_map(str::lines);
    outside_code.filter(|line| line.starts_with('#')).map(|heading| {
        let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.chars().filter(|&c| c.is_alphanumeric() || c == '-' || c == '_').collect()
    })
}

/// Resolves the link `target` in the file `from` to a path relative to the root.
pub(crate) fn resolve(from: &str, target: &str) -> String {
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop();
            }
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

/// Checks that every scenario is named in a Markdown file.
pub(super) fn scenarios(repo: &Repo) -> Vec<Finding> {
    let documents: String = repo.under("", ".md").map(|(_, file)| file.text.as_str()).collect();
    repo.under("scenarios/", ".yaml")
        .filter_map(|(path, _)| {
            let name = path.rsplit('/').next()?.strip_suffix(".yaml")?;
            let named = documents.match_indices(name).any(|(at, _)| {
                let after = documents[at + name.len()..].chars().next();
                !after.is_some_and(|c| c.is_alphanumeric() || c == '-')
            });
            let message = format!("no document names {name}: describe it in docs/simulation/");
            (!named).then(|| Finding::error(path, message))
        })
        .collect()
}

/// Documents in which every table row cites its evidence.
const PROVEN: &[&str] = &["docs/DETERMINISM.md", "docs/DIVERGENCE.md"];

/// Checks that each table row in [`PROVEN`] has a unique first cell, and cites existing tests or files in its
/// last cell.
pub(super) fn proofs(repo: &Repo) -> Vec<Finding> {
    let tests: BTreeSet<&str> = repo.rust().flat_map(|(_, file)| test_names(file.code())).collect();
    let mut findings = Vec::new();
    for document in PROVEN {
        let mut seen = BTreeSet::new();
        for (number, cells) in table_rows(repo.text(document).unwrap_or_default()) {
            let mut fault =
                |message: String| findings.push(Finding::error(format!("{document}:{number}"), message));
            let (Some(first), Some(last)) = (cells.first(), cells.last()) else { continue };
            if !seen.insert(first.clone()) {
                fault(format!("the row {first:?} appears twice"));
            }
            let proofs: Vec<&str> = last.split('`').skip(1).step_by(2).collect();
            if proofs.is_empty() {
                fault(format!("the row {first:?} names no test or file that proves it"));
            }
            for proof in proofs {
                let test = proof.rsplit("::").next().unwrap_or(proof);
                if !tests.contains(test) && !repo.files().contains_key(proof) {
                    fault(format!("{proof} is neither a test nor a committed file"));
                }
            }
        }
    }
    findings
}

fn test_names(code: &str) -> impl Iterator<Item = &str> {
    functions(code)
        .into_iter()
        .filter(|function| function.attributes.contains("#[test]"))
        .map(|function| function.name)
}

/// Returns the rows of all tables with their line numbers, without headings.
fn table_rows(text: &str) -> Vec<(usize, Vec<String>)> {
    let mut rows = Vec::new();
    let mut inside = false;
    for (number, line) in text.lines().enumerate() {
        let Some(cells) = line.strip_prefix('|').and_then(|rest| rest.trim_end().strip_suffix('|')) else {
            inside = false;
            continue;
        };
        if cells.starts_with("---") {
            inside = true;
        } else if inside {
            // A bar inside a cell is written `\|`.
            let cells = cells.replace("\\|", "\u{1}");
            rows.push((number + 1, cells.split('|').map(|cell| cell.trim().replace('\u{1}', "|")).collect()));
        }
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST: (&str, &str) = ("crates/store/Cargo.toml", "");

    #[test]
    fn the_architecture_names_every_crate() {
        let count = |text: &str| architecture(&Repo::of(&[MANIFEST, (ARCHITECTURE, text)])).len();
        assert_eq!((count("`store` keeps objects"), count("the store keeps objects")), (0, 1));
    }

    #[test]
    fn relative_links_must_resolve() {
        let link = |text: &str| links(&Repo::of(&[MANIFEST, ("README.md", "x"), ("docs/a.md", text)])).len();
        assert_eq!(link("[x](../README.md) [y](../crates/store) [z](https://example.com)"), 0);
        assert_eq!(link("[x](README.md)"), 1);
    }

    #[test]
    fn anchors_must_name_a_heading() {
        let page = ("b.md", "## What `check` can't see\n```sh\n# A comment\n```\n");
        let link = |text: &str| links(&Repo::of(&[page, ("a.md", text)])).len();

        assert_eq!(link("# Go or no-go\n[x](b.md#what-check-cant-see) [y](#go-or-no-go)"), 0);
        assert_eq!(link("[x](b.md#go-or-no-go) [y](#what-check-cant-see) [z](b.md#a-comment)"), 3);
    }

    #[test]
    fn table_rows_must_be_unique_and_cite_existing_evidence() {
        let rows = |rows: &str| {
            let text =
                format!("| Source | Control | Proved by |\n|---|---|---|\n{rows}\n| not | a | table |");
            let code = "#[test]\nfn it_holds() { assert!(true); }\nfn helper() {}";
            proofs(&Repo::of(&[("docs/DETERMINISM.md", &text), ("crates/a/src/b.rs", code), ("c.toml", "")]))
                .len()
        };
        assert_eq!(rows("| a | x | `it_holds`, `c.toml` |\n| b \\| c | x | `a::it_holds` |\n"), 0);
        assert_eq!(rows("| a | x | it_holds |\n"), 1, "no proof is named");
        assert_eq!(rows("| a | x | `helper` |\n"), 1, "a function that is no test");
        assert_eq!(rows("| a | x | `it_holds` |\n| a | y | `it_holds` |\n"), 1, "twice");
    }

    #[test]
    fn a_scenario_must_be_mentioned_by_its_full_name() {
        let named = |text: &str| {
            scenarios(&Repo::of(&[("scenarios/k8s-1.yaml", ""), ("scenarios/README.md", text)])).len()
        };
        assert_eq!((named("`k8s-1` shows"), named("k8s-12, k8s-1-twin")), (0, 1));
    }
}
