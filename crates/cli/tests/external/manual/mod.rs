//! Runs the commands in the README and the manual, compares their exit codes and output with what the pages show,
//! and builds the manual with mdBook.
//!
//! docs/project/contributing.md describes the comments that mark a block. `MANUAL_PAGE=NAME` selects pages, and
//! `UPDATE_EXPECT=1` replaces each output block that differs with the whole output.

mod output;
mod page;
mod shell;

use crate::common::cli;
use crate::external::tools::{conda_program, kubectls};
use page::Step;
use shell::Transcript;
use std::path::{Path, PathBuf};
use testkit::{Cli, CratePath, Unavailable, with_tools};

static ROOT: CratePath = CratePath::new("../..");

/// Other tests generate these pages from the output of `seaworthy explain` and `--help`.
const GENERATED: [&str; 2] = ["docs/reference/codes/", "docs/reference/commands/"];

/// Returns the paths of all pages of the manual, relative to the repository.
fn manual_pages() -> Vec<String> {
    let mut pages = Vec::new();
    let mut directories = vec!["docs".to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(Path::new(ROOT.as_str()).join(&directory)).unwrap().map(Result::unwrap)
        {
            let path = format!("{directory}/{}", entry.file_name().display());
            if entry.path().is_dir() {
                directories.push(path);
            } else if entry.path().extension().is_some_and(|it| it == "md") {
                pages.push(path);
            }
        }
    }

    pages.sort();
    pages
}

/// Returns the README and the pages whose blocks are checked here.
fn checked_pages() -> Vec<String> {
    let mut pages = manual_pages();
    pages.retain(|page| !GENERATED.iter().any(|directory| page.starts_with(directory)));
    pages.push("README.md".to_owned());
    pages
}

fn read_page(page: &str) -> String {
    std::fs::read_to_string(Path::new(ROOT.as_str()).join(page)).unwrap()
}

/// Checks the options of a `seaworthy` command without running it: clap rejects an unknown option that comes before
/// `--help`.
fn check_options(line: &str) -> Result<(), String> {
    let Some(command) = line.strip_prefix("seaworthy ") else { return Ok(()) };
    let command = command.split(" | ").next().unwrap_or(command);
    let words = shlex::split(command).ok_or_else(|| format!("unmatched quote: {line}"))?;

    let is_argument = |word: &&String| *word != "--" && !word.starts_with(['|', '>', '<', '&', ';']);
    let mut arguments: Vec<&str> = words.iter().take_while(is_argument).map(String::as_str).collect();
    if arguments[0] != "help" {
        arguments.push("--help");
    }

    let output = cli().run(arguments);
    if output.code == Some(0) { Ok(()) } else { Err(format!("{line}\n{}", output.stderr)) }
}

/// The result of running the examples of a page.
struct PageResult {
    errors: Vec<String>,
    /// The page with the real output in each block that differs.
    refreshed: String,
}

fn run_page(text: &str, programs: &[(&str, PathBuf)]) -> PageResult {
    let steps = match page::steps(text) {
        Ok(steps) => steps,
        Err(error) => return PageResult { errors: vec![error], refreshed: text.to_owned() },
    };

    let mut errors = Vec::new();
    let mut examples = Vec::new();
    for step in &steps {
        match step {
            Step::CheckOptions(commands) => {
                errors.extend(commands.iter().filter_map(|it| check_options(it).err()))
            }
            Step::Run(example) => examples.push(example),
            Step::Save { .. } | Step::Cluster { .. } => {}
        }
    }
    let transcripts = if examples.is_empty() { Vec::new() } else { shell::run(&steps, programs) };

    let mut stale = Vec::new();
    for (example, transcript) in examples.iter().zip(&transcripts) {
        let Transcript { exit_codes, stdout, stderr } = transcript;
        if *exit_codes != example.exit_codes {
            let actual = exit_codes.join(" ");
            let expected = example.exit_codes.join(" ");
            errors
                .push(format!("line {}: exit {actual}, expected {expected}\n{stdout}{stderr}", example.line));
        }

        for block in &example.outputs {
            if let Err(error) = block.expected.check(stdout) {
                errors.push(format!("line {}: {error}\n{stdout}", block.lines.start));
                stale.push((block.lines.clone(), stdout));
            }
        }
    }

    // Blocks are replaced from the end of the page, so that the line numbers of the others stay valid.
    let mut lines: Vec<&str> = text.lines().collect();
    for (range, output) in stale.into_iter().rev() {
        lines.splice(range, output.lines());
    }
    PageResult { errors, refreshed: lines.join("\n") + "\n" }
}

fn programs() -> Result<[(&'static str, PathBuf); 3], Unavailable> {
    Ok([
        ("seaworthy", PathBuf::from(testkit::binary("seaworthy"))),
        ("kubectl", kubectls()?.pop().expect("at least one").path),
        ("jq", conda_program("jq", "jq")?),
    ])
}

/// Returns the pages that have `part` in their path. A mistyped `MANUAL_PAGE` must not pass as a test of no pages.
fn pages_containing(part: &str) -> Vec<String> {
    let mut pages = checked_pages();
    pages.retain(|page| page.contains(part));

    assert!(!pages.is_empty(), "MANUAL_PAGE={part} matches no page whose examples are tested");
    pages
}

#[test]
#[ignore = "needs the tools of the examples"]
#[should_panic(expected = "matches no page")]
fn a_mistyped_page_is_an_error() {
    pages_containing("no-such-page");
}

fn assert_examples_are_true(is_selected: impl Fn(&str) -> bool) {
    let only = std::env::var("MANUAL_PAGE").unwrap_or_default();
    let mut pages = pages_containing(&only);
    pages.retain(|page| is_selected(page));
    if pages.is_empty() && !only.is_empty() {
        return testkit::skip("MANUAL_PAGE selects other pages");
    }

    with_tools(|| {
        let programs = programs()?;
        let updates = std::env::var("UPDATE_EXPECT").is_ok_and(|value| value == "1");

        let mut errors = Vec::new();
        for page in &pages {
            let text = read_page(page);
            let result = run_page(&text, &programs);
            if updates && result.refreshed != text {
                std::fs::write(Path::new(ROOT.as_str()).join(page), result.refreshed).unwrap();
            }
            errors.extend(result.errors.iter().map(|error| format!("{page}: {error}")));
        }

        assert!(errors.is_empty(), "{}", errors.join("\n\n"));
        Ok(())
    });
}

const TUTORIAL: &str = "docs/getting-started/";
const GUIDES: &str = "docs/guides/";
const SIMULATION: &str = "docs/simulation/";

#[test]
#[ignore = "needs the tools of the examples"]
fn the_examples_of_the_tutorial_are_true() {
    assert_examples_are_true(|page| page.starts_with(TUTORIAL));
}

#[test]
#[ignore = "needs the tools of the examples"]
fn the_examples_of_the_guides_are_true() {
    assert_examples_are_true(|page| page.starts_with(GUIDES));
}

#[test]
#[ignore = "needs the tools of the examples"]
fn the_examples_of_the_simulation_pages_are_true() {
    assert_examples_are_true(|page| page.starts_with(SIMULATION));
}

#[test]
#[ignore = "needs the tools of the examples"]
fn the_examples_of_the_other_pages_are_true() {
    assert_examples_are_true(|page| ![TUTORIAL, GUIDES, SIMULATION].iter().any(|it| page.starts_with(it)));
}

/// Needs no tools, so that it is never skipped.
#[test]
#[ignore = "needs the tools of the examples"]
fn every_output_block_is_compared_or_says_why_not() {
    let error = |page: &String| Some(format!("{page}: {}", page::steps(&read_page(page)).err()?));
    let errors: Vec<String> = checked_pages().iter().filter_map(error).collect();

    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[test]
#[ignore = "needs the tools of the examples"]
fn a_changed_output_or_exit_code_is_reported() {
    let page =
        |output: &str| format!("```sh\necho PASS\necho progress >&2; false\n```\n\n```text\n{output}\n```\n");

    let result = run_page(&page("FAIL\n..."), &[]);
    assert_eq!(
        result.errors,
        [
            "line 1: exit 0 1, expected 0 0\nPASS\nprogress\n",
            "line 6: the output does not have \"FAIL\" at this place\nPASS\n"
        ]
    );
    assert_eq!(result.refreshed, page("PASS"));

    let corrected = format!("<!-- exit: 0 1 -->\n{}", result.refreshed);
    assert_eq!(run_page(&corrected, &[]).errors, [""; 0]);
}

#[test]
#[ignore = "needs the tools of the examples"]
fn mdbook_builds_every_page() {
    with_tools(|| {
        let mdbook = Cli::new(conda_program("mdbook", "mdbook")?);
        let book = mdbook.directory().join("book");
        let output = mdbook.run(["build", ROOT.as_str(), "--dest-dir", &book.display().to_string()]);
        output.exits(0);
        assert!(!output.stderr.contains("WARN") && !output.stderr.contains("ERROR"), "{}", output.stderr);

        for page in manual_pages().iter().filter(|page| *page != "docs/SUMMARY.md") {
            let built = book.join(page.strip_prefix("docs/").unwrap().replace("README.md", "index.md"));
            assert!(built.with_extension("html").is_file(), "docs/SUMMARY.md does not list {page}");
        }
        Ok(())
    });
}
