//! The list of checks, codes and parameters that people read.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use rules::{ALL, Layer, Stage};

#[test]
fn the_list_of_checks_is_up_to_date() {
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "../../../docs/CHECKS.md", &document());
}

/// Counts the rules of each layer at each stage.
fn matrix() -> String {
    let stages = Stage::ALL.map(Stage::as_str).join(" | ");
    let mut table = format!(
        "\nRules by layer and by the stage at which they are asked for (`--stage`):\n\n| | {stages} |\n|---|---|---|---|---|\n"
    );
    let layers: BTreeSet<Layer> = ALL.iter().map(|check| check.layer).collect();
    for layer in layers {
        let count = |stage: Stage| {
            let checks = ALL.iter().filter(|check| check.layer == layer);
            let rules = checks.flat_map(|check| check.rules.iter().map(move |rule| check.stages_of(rule)));
            rules.filter(|stages| stages.contains(&stage)).count().to_string()
        };
        let counts = Stage::ALL.map(count);
        assert!(!counts.contains(&"0".to_owned()), "no rule for {layer:?}: {counts:?}");
        let _ = writeln!(table, "| {} | {} |", layer.as_str(), counts.join(" | "));
    }
    table
}

/// Writes `docs/CHECKS.md`.
fn document() -> String {
    let mut page = String::from(
        "# Checks\n\nWhat `seaworthy check` looks at, what its findings are called, and what can be set. Written by \
         the tests of\n`crates/core/rules`; `UPDATE_EXPECT=1 cargo test -p seaworthy-rules codes` regenerates it.\n\nOf resources, `*.*` is a glance at custom resources that may be listed and are few. A code\nleads to the documentation that says what holds.\n",
    );
    page.push_str(&matrix());
    for check in ALL {
        // Writing to a string cannot fail.
        let _ =
            write!(page, "\n## {}\n\nLayer {}: {}.\n\n", check.name, check.layer.as_str(), check.description);
        page.push_str("| finding | at worst | at | says |\n|---|---|---|---|\n");
        for rule in check.rules {
            let stages: Vec<&str> = check.stages_of(rule).iter().map(|stage| stage.as_str()).collect();
            let (code, outcome, meaning) = (rule.code, rule.code.outcome(), rule.code.meaning());
            let (stages, source) = (stages.join(", "), check.source_of(rule));
            let _ = writeln!(page, "| [`{code}`]({source}) | {outcome} | {stages} | {meaning} |");
        }
        if !check.parameters.is_empty() {
            page.push_str("\n| parameter | default | means |\n|---|---|---|\n");
        }
        for parameter in check.parameters {
            let (name, default, meaning) = (parameter.name, parameter.default, parameter.meaning);
            let _ = writeln!(page, "| `{}.{name}` | {default} | {meaning} |", check.name);
        }
        let _ = write!(page, "\nReads {}.\n", check.reads.join(", "));
    }
    page
}

#[test]
fn what_a_rule_explains_exists_and_does_not_explain_it_in_turn() {
    let explained = |code: report::Code| -> Vec<report::Code> {
        let (check, rule) = rules::find_rule(code.as_str())
            .unwrap_or_else(|| panic!("{code} is explained and does not exist"));
        check.explains.iter().chain(rule.explains).copied().collect()
    };
    for rule in ALL.iter().flat_map(|check| check.rules) {
        for code in explained(rule.code) {
            assert!(!explained(code).contains(&rule.code), "{} and {code} explain each other", rule.code);
        }
    }
}
