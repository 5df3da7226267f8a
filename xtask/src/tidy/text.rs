//! Rules for text files in any language.

use super::{Finding, Repo};
use regex::Regex;

/// A longer source file gets a warning.
const LINES_TO_REVIEW: usize = 600;
/// A longer source file is an error, unless it is generated.
const LINES_MAX: usize = 1_000;

pub(super) fn sizes(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, file) in repo.files() {
        if !matches!(extension(path), "rs" | "go" | "js" | "css" | "py" | "sh") || is_generated(&file.text) {
            continue;
        }
        let lines = file.text.lines().count();
        if lines > LINES_MAX {
            let message = format!("{lines} lines, and the limit is {LINES_MAX}: split the file by purpose");
            findings.push(Finding::error(path, message));
        } else if lines > LINES_TO_REVIEW {
            let message = format!("{lines} lines, over {LINES_TO_REVIEW}: consider splitting the file");
            findings.push(Finding::warning(path, message));
        }
    }
    findings
}

fn is_generated(text: &str) -> bool {
    text.lines().take(5).any(|line| line.contains("@generated"))
}

fn extension(path: &str) -> &str {
    let name = path.rsplit('/').next().unwrap_or(path);
    name.rsplit_once('.').map_or("", |(_, extension)| extension)
}

/// An absolute path into a home directory, unless it continues a URL, a variable or a longer path.
const HOME_DIRECTORY: &str = r"(?:^|[^\w.~})-])(/(?:(?:home|Users)/[\w.-]+|root)/)";

/// Checks that no file has an absolute path into a home directory. Test data may, because it records containers.
pub(super) fn home_paths(repo: &Repo) -> Vec<Finding> {
    let pattern = Regex::new(HOME_DIRECTORY).expect("a valid pattern");
    let is_test_data = |path: &str| path.contains("/fixtures/") || path.contains("/data/");
    let mut findings = Vec::new();
    for (path, file) in repo.files().iter().filter(|(path, _)| !is_test_data(path)) {
        for (number, line) in file.text.lines().enumerate() {
            if let Some(found) = pattern.captures(line) {
                let message = format!("{} is a home directory, which exists on one machine only", &found[1]);
                findings.push(Finding::error(format!("{path}:{}", number + 1), message));
            }
        }
    }
    findings
}

/// Checks that no crate has the path of its checkout or of its build compiled in.
pub(super) fn compiled_paths(repo: &Repo) -> Vec<Finding> {
    let pattern = Regex::new(r#"env!\("(?:CARGO_(?:MANIFEST_|BIN_EXE_|TARGET_TMPDIR)|OUT_DIR)"#)
        .expect("a valid pattern");
    let mut findings = Vec::new();

    for (path, file) in repo.rust() {
        for (number, _) in file.text.lines().enumerate().filter(|(_, line)| pattern.is_match(line)) {
            let message =
                "this path differs between checkouts: use testkit::in_crate, binary or build_scratch";
            findings.push(Finding::error(format!("{path}:{}", number + 1), message));
        }
    }
    findings
}

/// A relative path that goes up and into a directory named `shared`.
const UP_TO_SHARED: &str = r"((?:\.\./)+shared)(?:[^\w.-]|\.?$|\.\s)";

/// Checks that no file refers to a directory `shared` beside the checkout, which a clone does not have.
///
/// The base of a relative path is not known, so this rejects any number of steps upward.
pub(super) fn outside_paths(repo: &Repo) -> Vec<Finding> {
    let pattern = Regex::new(UP_TO_SHARED).expect("a valid pattern");
    let mut findings = Vec::new();

    for (path, file) in repo.files() {
        for (number, line) in file.text.lines().enumerate() {
            if let Some(found) = pattern.captures(line) {
                let message = format!(
                    "{} is not part of a clone: add a fixture, or use testkit::third_party_data",
                    &found[1]
                );
                findings.push(Finding::error(format!("{path}:{}", number + 1), message));
            }
        }
    }
    findings
}

/// Settings that point a build at a private mirror.
const MIRRORS: &[&str] = &["replace-with", "[registries", "sparse+http", "GOPROXY=http", "index-url"];

/// Checks that build files configure no registry mirror.
pub(super) fn registry_hosts(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, file) in repo.files() {
        let builds = matches!(extension(path), "toml" | "sh" | "lock" | "mod" | "mk" | "cfg")
            || path.starts_with(".ci/")
            || path.starts_with(".cargo/")
            || path
                .rsplit('/')
                .next()
                .is_some_and(|name| name.starts_with("Dockerfile") || name == "Makefile");
        if !builds {
            continue;
        }
        for (number, line) in file.text.lines().enumerate() {
            if let Some(mirror) = MIRRORS.iter().find(|mirror| line.contains(**mirror)) {
                let message = format!("{mirror:?} names a mirror: move it to the machine's own settings");
                findings.push(Finding::error(format!("{path}:{}", number + 1), message));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_files_get_a_warning_or_an_error_unless_generated() {
        let lines = |count: usize| "x\n".repeat(count);
        let generated = format!("// @generated\n{}", lines(5_000));
        let repo = Repo::of(&[
            ("a.rs", &lines(600)),
            ("b.rs", &lines(601)),
            ("c.rs", &lines(1_001)),
            ("d.rs", &generated),
            ("e.json", &lines(9_000)),
        ]);
        let found: Vec<(String, bool)> =
            sizes(&repo).into_iter().map(|finding| (finding.at, finding.is_warning)).collect();
        assert_eq!(found, [("b.rs".to_owned(), true), ("c.rs".to_owned(), false)]);
    }

    #[test]
    fn home_directories_are_found_except_in_urls_and_test_data() {
        let count = |path: &str, text: &str| home_paths(&Repo::of(&[(path, text)])).len();
        for home in ["home/ada", "Users/ada", "root"] {
            assert_eq!(count("a.md", &format!("see `/{home}/notes`")), 1);
            assert_eq!(count("a.md", &format!("https://example.com/{home}/x and ${{PREFIX}}/{home}/x")), 0);
            assert_eq!(count("tests/data/pod.yaml", &format!("mountPath: /{home}/.docker")), 0);
        }
    }

    #[test]
    fn paths_to_a_shared_directory_beside_the_checkout_are_rejected() {
        // `UP` keeps this file from breaking the rule.
        let count = |text: &str| outside_paths(&Repo::of(&[("a.rs", &text.replace("UP", ".."))])).len();

        for text in
            ["UP/shared", "join(\"UP/UP/UP/shared/tools\")", "in `UP/shared`, or", "See UP/shared. Or"]
        {
            assert_eq!(count(text), 1, "{text}");
        }
        for text in ["root.join(\"shared\")", "UP/shared.rs", "UP/shared-volumes/a", "UP/common/shared"] {
            assert_eq!(count(text), 0, "{text}");
        }
    }

    #[test]
    fn paths_must_be_looked_up_at_run_time() {
        let count = |text: &str| compiled_paths(&Repo::of(&[("a.rs", text)])).len();

        assert_eq!(count("env!(\"CARGO_MANIFEST_DIR\")"), 1);
        assert_eq!(count("env!(\"OUT_DIR\")"), 1);
        assert_eq!(count("var(\"CARGO_MANIFEST_DIR\"); env!(\"CARGO_PKG_VERSION\")"), 0);
    }

    #[test]
    fn mirrors_are_rejected_only_in_build_files() {
        let at = |path: &str| registry_hosts(&Repo::of(&[(path, MIRRORS[0])])).len();
        assert_eq!((at(".cargo/config.toml"), at(".ci/run"), at("docs/a.md")), (1, 1, 0));
    }
}
