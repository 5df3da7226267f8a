//! The generated reference of rules for scenario files.

use rules::property::LIBRARY;
use std::fmt::Write as _;

#[test]
fn the_list_of_rules_is_up_to_date() {
    let mut page = String::from(
        "# Rules of scenarios\n\nWhat `properties` of a scenario may name beside the codes of [checks](../docs/CHECKS.md). \
         `kind` says when a rule must hold: `always`,\n`eventually` after the faults stop (`within`), `sometimes` or \
         `never`. Written by `UPDATE_EXPECT=1 cargo test -p seaworthy-scenario listed`.\n",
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
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "../../../scenarios/RULES.md", &page);
}

fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}

#[test]
fn the_tables_of_the_manual_are_those_of_the_reader() {
    let row = |(name, form, meaning): (&str, &str, &str)| format!("| `{name}{form}` | {meaning} |\n");
    let rules = LIBRARY
        .iter()
        .map(|it| format!("| [`{0}`](RULES.md#{0}) | {1}, {2} |\n", it.name, it.summary, it.kind));
    let tables: [(&str, String); 3] = [
        ("| Step | Does |", steps::actions().map(row).collect()),
        ("| Figure | Is |", scenario::FIGURES.map(row).concat()),
        (
            "| Rule | Says |",
            rules.chain(scenario::RUN_RULES.map(|(name, says)| row((name, "", says)))).collect(),
        ),
    ];
    let mut manual = include_str!("../../../../../scenarios/README.md").to_owned();
    for (head, rows) in tables {
        let (before, table) = manual.split_once(head).expect("the manual has this table");
        let (_, after) = table.split_once("\n\n").expect("something follows it");
        manual = format!("{before}{head}\n|---|---|\n{rows}\n{after}");
    }
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "../../../scenarios/README.md", &manual);
}
