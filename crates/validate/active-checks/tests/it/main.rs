//! Generates `docs/ACTIVE-CHECKS.md` from the table of checks.

use active_checks::CHECKS;
use std::fmt::Write as _;

#[test]
fn the_list_of_active_checks_is_up_to_date() {
    let mut page = String::from(
        "# Active checks\n\nWhat `seaworthy check --active` does in a cluster, and what its findings are called. Written by the tests of\n\
         `crates/validate/active-checks`; `UPDATE_EXPECT=1 cargo test -p seaworthy-active-checks` regenerates it.\n\n\
         | check | proves that | makes, and takes away |\n|---|---|---|\n",
    );
    for check in CHECKS {
        // Writing to a string cannot fail.
        let _ = writeln!(page, "| `{}` | {} | {} |", check.name, check.proves, check.makes);
    }
    page.push_str("\n| finding | at worst | says | what to do |\n|---|---|---|---|\n");
    for rule in CHECKS.iter().flat_map(|check| check.rules) {
        let _ = writeln!(
            page,
            "| `{}` | {} | {} | {} |",
            rule.code,
            rule.code.outcome(),
            rule.code.meaning(),
            rule.remedy.join(" ")
        );
    }
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "../../../docs/ACTIVE-CHECKS.md", &page);
}
