//! What scenario files may say, as people read it.

use rules::property::LIBRARY;
use std::fmt::Write as _;

#[test]
fn the_list_of_rules_is_up_to_date() {
    let mut page = String::from(
        "# Rules of scenarios\n\nWhat `properties` of a scenario may name beside the codes of [checks](../docs/CHECKS.md). \
         `kind` says when a rule must hold: `always`,\n`eventually` after the faults stop (`within`), `sometimes` or \
         `never`. Written by `UPDATE_EXPECT=1 cargo test -p seaworthy-explore listed`.\n",
    );
    for rule in LIBRARY {
        // Writing to a string cannot fail.
        let _ = write!(page, "\n## {}\n\n{}, {}.\n", rule.name, capital(rule.summary), rule.kind);
        if !rule.parameters.is_empty() {
            page.push_str("\n| Parameter | Default | Means |\n|---|---|---|\n");
        }
        for parameter in rule.parameters {
            let _ =
                writeln!(page, "| `{}` | {} | {} |", parameter.name, parameter.default, parameter.meaning);
        }
    }
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "../../scenarios/RULES.md", &page);
}

fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}

#[test]
fn the_manual_names_all_that_a_file_may_say() {
    let manual = include_str!("../../../../scenarios/README.md");
    let missing: Vec<&str> = steps::actions()
        .chain(explore::FIGURES)
        .filter(|name| !manual.contains(&format!("`{name}")))
        .collect();
    assert_eq!(missing, [""; 0], "scenarios/README.md does not name them");
}
