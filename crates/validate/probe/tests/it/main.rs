//! Generates `docs/PROBES.md` from the tables of protocols and rules.

use probe::{PROTOCOLS, RULES};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

#[test]
fn the_list_of_probes_is_up_to_date() {
    let mut page = String::from(
        "# Probes\n\nWhat `seaworthy probe` speaks, what it proves, and what its findings are called. Written by the tests of\n\
         `crates/validate/probe`; `UPDATE_EXPECT=1 cargo test -p seaworthy-probe` regenerates it.\n\n\
         | address | proves that | `--query` | options |\n|---|---|---|---|\n",
    );
    for protocol in PROTOCOLS {
        let names: Vec<String> = protocol.names().map(|name| format!("`{name}:`")).collect();
        let options: Vec<String> =
            protocol.options.iter().map(|(name, meaning)| format!("`{name}`: {meaning}")).collect();
        let (proves, query) = (protocol.proves, protocol.query);
        // Writing to a string cannot fail.
        let _ = writeln!(page, "| {} | {proves} | {query} | {} |", names.join(" "), options.join("; "));
    }
    page.push_str("\n| finding | at worst | says | what to do |\n|---|---|---|---|\n");
    for rule in RULES {
        let _ = writeln!(
            page,
            "| `{}` | {} | {} | {} |",
            rule.code,
            rule.code.outcome(),
            rule.code.meaning(),
            rule.remedy.join(" ")
        );
    }
    page.push_str(
        "\n## What real servers say\n\nEach was made sick on purpose, and asked by the built program: `cargo test -p seaworthy --test external probe::`. `N` \
         stands for what\ndiffers from run to run.\n\n| server | state | answer |\n|---|---|---|\n",
    );
    for (name, text) in answers() {
        for line in text.lines() {
            match line.strip_prefix("  ") {
                None => page.push_str(&format!("\n| {name} | {line} | ")),
                Some(answer) => {
                    page.push_str(&format!("{}<br>", answer.replace('|', "\\|").replace('<', "&lt;")))
                }
            }
        }
    }
    let page = page.replace("|\n\n| ", "|\n| ").replace("<br>\n", " |\n").trim_end_matches("<br>").to_owned()
        + " |\n";
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "../../../docs/PROBES.md", &page);
}

/// Returns the output that the tests with real servers recorded, by server name.
fn answers() -> Vec<(String, String)> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../cli/tests/probe");
    let files =
        std::fs::read_dir(directory).expect("the recorded answers").flatten().map(|entry| entry.path());
    let read = |path: PathBuf| {
        let name = path.file_stem().expect("a name").to_string_lossy().into_owned();
        (name, std::fs::read_to_string(&path).expect("a text"))
    };
    let mut answers: Vec<(String, String)> = files.map(read).collect();
    answers.sort();
    answers
}
