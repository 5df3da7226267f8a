//! Rules for Rust code that clippy cannot express: bans on whole modules, and tests without assertions.

use super::rust_text::{closing, find_name, functions, line_of, without_tests};
use super::{Finding, Repo, layers};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Names that make a run depend on something other than its seed, each with the alternative.
///
/// `clippy.toml` bans individual types and functions. This list also bans whole modules.
const NONDETERMINISTIC: &[(&str, &str)] = &[
    ("HashMap", "use BTreeMap or imbl::OrdMap: a hash map's order differs from run to run"),
    ("HashSet", "use BTreeSet or imbl::OrdSet: a hash set's order differs from run to run"),
    ("RandomState", "write the hash out"),
    ("Instant::now", "ask the clock you were given"),
    ("SystemTime", "ask the clock you were given"),
    ("std::thread", "one run is one thread"),
    ("thread::spawn", "one run is one thread"),
    ("std::fs", "take bytes and return bytes: only edges touch files"),
    ("std::env", "take a parameter: only edges read the environment"),
    ("TcpStream", "take messages: only edges touch the network"),
    ("TcpListener", "take messages: only edges touch the network"),
    ("UdpSocket", "take messages: only edges touch the network"),
    ("ToSocketAddrs", "names are resolved by edges"),
    ("std::process", "only edges start or end processes"),
    ("rand::", "draw from the keyed choices you were given"),
    ("getrandom::", "draw from the keyed choices you were given"),
    ("tokio::", "await the kernel you were given"),
];

/// Modules of std that the list above names, for `use std::{fs, …}`.
const NONDETERMINISTIC_MODULES: &[&str] = &["thread", "fs", "env", "process"];

/// Exceptions to [`NONDETERMINISTIC`]: a file, and the one name that it may use.
///
/// The campaign runner spreads seeds over all cores. Each run stays on one thread and shares nothing with the others.
const EXCEPTIONS: &[(&str, &str)] = &[("crates/simulate/scenario/src/campaign.rs", "std::thread")];

/// Checks that the non-test code of core crates uses nothing in [`NONDETERMINISTIC`]. Clippy checks their tests.
pub(super) fn determinism(repo: &Repo) -> Vec<Finding> {
    let core = layers::crates(repo).into_iter().filter(|rule| !rule.is_edge);
    let sources: Vec<String> = core.map(|rule| format!("{}/src/", rule.directory)).collect();
    let mut findings = Vec::new();
    for (path, file) in sources.iter().flat_map(|directory| repo.under(directory, ".rs")) {
        let code = without_tests(file.code());
        for (name, instead) in NONDETERMINISTIC {
            let allowed = EXCEPTIONS.contains(&(path, name));
            for at in find_name(&code, name).into_iter().filter(|_| !allowed) {
                let place = format!("{path}:{}", line_of(&code, at));
                findings.push(Finding::error(place, format!("{name}: {instead}")));
            }
        }
        for at in find_name(&code, "std::{") {
            let group = &code[at..closing(&code, at + "std::".len())];
            for module in
                NONDETERMINISTIC_MODULES.iter().filter(|module| !find_name(group, module).is_empty())
            {
                let place = format!("{path}:{}", line_of(&code, at));
                findings.push(Finding::error(place, format!("std::{module}: only edges use it")));
            }
        }
    }
    findings
}

/// Checks that every test asserts something, directly or through a function of the same crate.
pub(super) fn tests_assert(repo: &Repo) -> Vec<Finding> {
    let crates = layers::crates(repo);
    let mut by_crate: BTreeMap<Option<usize>, Vec<(&str, &str)>> = BTreeMap::new();
    for (path, file) in repo.rust() {
        let owner = crates.iter().position(|rule| Path::new(path).starts_with(rule.directory));
        by_crate.entry(owner).or_default().push((path, file.code()));
    }
    by_crate.values().flat_map(|files| tests_without_assertion(files)).collect()
}

fn tests_without_assertion(files: &[(&str, &str)]) -> Vec<Finding> {
    let all: Vec<_> = files
        .iter()
        .flat_map(|(path, code)| functions(code).into_iter().map(move |function| (*path, *code, function)))
        .collect();
    let mut asserting: BTreeSet<&str> = all
        .iter()
        .filter(|(_, _, function)| asserts(function.text))
        .map(|(_, _, function)| function.name)
        .collect();

    // Follows calls to asserting helpers, to a fixed depth.
    let calls: Vec<_> = all.iter().map(|(_, _, function)| (function.name, callees(function.text))).collect();
    for _ in 0..4 {
        let callers = calls.iter().filter(|(_, callees)| callees.iter().any(|name| asserting.contains(name)));
        let more: Vec<&str> = callers.map(|(name, _)| *name).collect();
        asserting.extend(more);
    }

    all.iter()
        .filter(|(_, _, function)| is_test(function.attributes) && !asserting.contains(function.name))
        .map(|(path, code, function)| {
            let place = format!("{path}:{}", line_of(code, function.at));
            Finding::error(place, format!("the test {} asserts nothing, so it cannot fail", function.name))
        })
        .collect()
}

/// Checks that nothing relies on debug assertions, which every profile turns off.
pub(super) fn assertions_are_enabled(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();

    for (path, file) in repo.rust() {
        for (at, _) in file.code().match_indices("debug_assert") {
            let place = format!("{path}:{}", line_of(file.code(), at));
            findings.push(Finding::error(place, "no profile enables debug assertions: use `assert!`"));
        }
    }
    findings
}

/// The directories that may call `sort_by`: three crates that sort for every request or event, and the test helpers.
const OWN_SORTS: &[&str] =
    &["crates/kubernetes/object/", "crates/kubernetes/patch/", "crates/simulate/sim/", "crates/testing/"];

/// Checks that the product sorts with `object::OrderBy`, because each call of `sort_by` compiles another copy of the sort.
pub(super) fn sorts_are_shared(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();

    for (path, file) in repo.under("crates/", ".rs") {
        let is_product = path.contains("/src/") && !path.contains("/tests/");
        if !is_product || OWN_SORTS.iter().any(|directory| path.starts_with(directory)) {
            continue;
        }

        let code = without_tests(file.code());
        for (at, _) in code.match_indices(".sort_by") {
            let place = format!("{path}:{}", line_of(&code, at));
            findings.push(Finding::error(place, "use `order_by` or `order_by_key` of `object::OrderBy`"));
        }
    }
    findings
}

/// Checks that `cargo test` runs none of the tests that install tools and start servers.
pub(super) fn external_tests_are_ignored(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();

    for (path, file) in repo.under("crates/cli/tests/external/", ".rs") {
        for function in functions(file.code()) {
            if function.attributes.contains("#[test]") && !function.attributes.contains("#[ignore") {
                let place = format!("{path}:{}", line_of(file.code(), function.at));
                let message = format!("mark the test {} with #[ignore = \"needs TOOL\"]", function.name);
                findings.push(Finding::error(place, message));
            }
        }
    }
    findings
}

fn is_test(attributes: &str) -> bool {
    attributes.contains("#[test]") && !attributes.contains("#[should_panic")
}

fn asserts(body: &str) -> bool {
    [
        "assert",
        "panic!",
        "unreachable!",
        "testkit::each_",
        "poll(",
        "expect_file(",
        ".expect_err(",
        ".unwrap_err(",
    ]
    .iter()
    .any(|word| body.contains(word))
}

/// Returns the names that a function calls, or uses at the start of a path.
fn callees(body: &str) -> BTreeSet<&str> {
    let mut names = BTreeSet::new();

    for (at, _) in body.match_indices('(').chain(body.match_indices(':')) {
        let through_name = body[..at].trim_end_matches('!');
        let before =
            through_name.trim_end_matches(|letter: char| letter.is_ascii_alphanumeric() || letter == '_');
        if !before.trim_end().ends_with("fn") {
            names.insert(&through_name[before.len()..]);
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(rule: fn(&Repo) -> Vec<Finding>, path: &str, text: &str) -> usize {
        let crates =
            ["store/Cargo.toml", "simulate/scenario/Cargo.toml", "cli/Cargo.toml", "cli/clippy.toml"];
        let crates = crates.map(|file| format!("crates/{file}"));
        let files: Vec<(&str, &str)> =
            crates.iter().map(|file| (file.as_str(), "")).chain([(path, text)]).collect();
        rule(&Repo::of(&files)).len()
    }

    #[test]
    fn nondeterministic_names_are_rejected_in_core_crates() {
        let core = "crates/store/src/a.rs";
        for (text, findings) in [
            ("use std::collections::HashMap;", 1),
            ("let t = Instant::now();", 1),
            ("use std::{fmt, fs};", 1),
            ("use std::{fmt, sync::Arc};", 0),
            ("use std::net::{IpAddr, TcpStream};", 1),
            ("// HashMap is banned\nlet a = \"std::fs\"; struct MyHashMap;", 0),
            ("#[cfg(test)]\nmod tests { use std::fs; }", 0),
            ("const DIR: &str = env!(\"CARGO_MANIFEST_DIR\");", 0),
        ] {
            assert_eq!(count(determinism, core, text), findings, "{text}");
        }
        let ambient = "use std::collections::HashMap;";
        assert_eq!(count(determinism, "crates/cli/src/a.rs", ambient), 0, "an edge may");
        assert_eq!(count(determinism, "crates/store/tests/a.rs", ambient), 0, "clippy judges tests");
        let (module, thing) = EXCEPTIONS[0];
        assert_eq!(count(determinism, module, &format!("use {thing};")), 0, "a module that is an edge");
        assert_eq!(
            count(determinism, module, &format!("use {thing}; {ambient}")),
            1,
            "in this one thing only"
        );
    }

    #[test]
    fn a_test_must_assert_by_itself_or_through_a_helper() {
        for (text, findings) in [
            ("#[test]\nfn a() { run(); }", 1),
            ("#[test]\nfn a() { assert_eq!(1, 1); }", 0),
            ("#[test]\nfn a() { check(1); }\nfn check(a: u8) { assert!(a > 0); }", 0),
            ("#[test]\nfn a() { far(1); }\nfn far(a: u8) { near(a) }\nfn near(a: u8) { assert!(a > 0); }", 0),
            ("#[test]\n#[should_panic(expected = \"x\")]\nfn a() { run(); }", 0),
            ("fn a() { run(); }", 0),
        ] {
            assert_eq!(count(tests_assert, "crates/store/src/a.rs", text), findings, "{text}");
        }
    }

    #[test]
    fn tests_with_external_tools_must_be_ignored() {
        let external = "crates/cli/tests/external/a.rs";
        let plain = "#[test]\nfn a() {}";
        let ignored = "#[test]\n#[ignore = \"needs kubectl\"]\nfn a() {}";

        assert_eq!(count(external_tests_are_ignored, external, plain), 1);
        assert_eq!(count(external_tests_are_ignored, external, ignored), 0);
        assert_eq!(count(external_tests_are_ignored, "crates/cli/tests/it/a.rs", plain), 0);
    }

    #[test]
    fn the_product_uses_the_shared_sort() {
        let own_copy = "fn a() { b.sort_by_key(|c| c.0); }";

        assert_eq!(count(sorts_are_shared, "crates/cli/src/a.rs", own_copy), 1);
        assert_eq!(count(sorts_are_shared, "crates/cli/src/a.rs", "fn a() { b.order_by_key(|c| c.0); }"), 0);
        assert_eq!(count(sorts_are_shared, "crates/cli/tests/a.rs", own_copy), 0);
        assert_eq!(count(sorts_are_shared, "crates/simulate/sim/src/a.rs", own_copy), 0);
    }

    #[test]
    fn disabled_assertions_are_rejected() {
        let path = "crates/cli/src/a.rs";

        assert_eq!(count(assertions_are_enabled, path, "fn a() { debug_assert_eq!(1, 1); }"), 1);
        assert_eq!(count(assertions_are_enabled, path, "fn a() { assert!(true); } // debug_assert!"), 0);
    }
}
