//! Runs the commands in the README and the manual, and builds the manual with mdBook.
//!
//! docs/project/contributing.md describes the comments that mark a block.

use crate::common::cli;
use crate::tools::{conda_program, kubectls};
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;
use testkit::{Cli, TestDir, with_tools};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const SHOP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/manual-shop.yaml");

/// A fenced code block, with the text of the HTML comment before it.
struct Block {
    comment: String,
    language: String,
    text: String,
}

fn blocks(page: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut comment = "";
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        let trimmed = line.trim_start();
        if let Some(language) = trimmed.strip_prefix("```") {
            let indent = &line[..line.len() - trimmed.len()];
            let inside = lines.by_ref().take_while(|line| line.trim() != "```");
            let text =
                inside.map(|line| format!("{}\n", line.strip_prefix(indent).unwrap_or(line))).collect();
            blocks.push(Block { comment: comment.to_owned(), language: language.to_owned(), text });
        }
        if !trimmed.is_empty() {
            comment =
                trimmed.strip_prefix("<!-- ").and_then(|rest| rest.strip_suffix(" -->")).unwrap_or_default();
        }
    }
    blocks
}

/// Checks the options of the `seaworthy` commands in a block without running them: clap rejects an unknown
/// option that comes before `--help`.
fn check_options(block: &str) -> Result<(), String> {
    for line in block.replace("\\\n", " ").lines().filter(|line| line.starts_with("seaworthy ")) {
        let command = line.split(" | ").next().unwrap_or(line);
        let words = shlex::split(command).ok_or_else(|| format!("unmatched quote: {line}"))?;
        let is_argument = |word: &&String| *word != "--" && !word.starts_with(['|', '>', '<', '&', ';']);
        let mut arguments: Vec<&str> =
            words[1..].iter().take_while(is_argument).map(String::as_str).collect();
        if arguments[0] != "help" {
            arguments.push("--help");
        }
        let output = cli().run(arguments);
        if output.code != Some(0) {
            return Err(format!("{line}\n{}", output.stderr));
        }
    }
    Ok(())
}

/// Runs the commands of one page in one shell, in which `seaworthy` may also exit with 1.
fn run_page(page: &Path, programs: &[(&str, PathBuf)]) -> Result<(), String> {
    // A workflow step has a private /tmp, in which only the kubeconfig's directory is visible.
    let tools = TestDir::new();
    for (name, program) in programs {
        std::os::unix::fs::symlink(program, tools.path().join(name)).unwrap();
    }
    let shell = Cli::new("/bin/bash")
        .with_env("PATH", &format!("{}:/usr/bin:/bin", tools.path().display()))
        .with_env("KUBECONFIG", &tools.path().join("kubeconfig").to_string_lossy())
        .with_timeout(Duration::from_secs(400));
    // The examples of the command reference name files and clusters that only the reader has.
    let is_reference = page.parent().is_some_and(|directory| directory.ends_with("commands"));
    let mut script = String::new();
    let mut has_commands = false;
    for (index, block) in blocks(&std::fs::read_to_string(page).unwrap()).iter().enumerate() {
        if let Some(name) = block.comment.strip_prefix("file: ") {
            let saved = shell.write(&format!("../blocks/{index}"), &block.text);
            writeln!(script, "install -D '{}' '{name}'", saved.display()).unwrap();
        } else if block.language == "sh" && (is_reference || block.comment.starts_with("not run: ")) {
            check_options(&block.text)?;
        } else if block.language == "sh" {
            let also = block.comment.strip_prefix("exit: ").unwrap_or("1");
            write!(script, "also={also}\n{}", block.text).unwrap();
            has_commands = true;
        }
    }
    if !has_commands {
        return Ok(());
    }
    let server = cli();
    let mut clusters = Vec::new();
    let mut users = Vec::new();
    let mut contexts = Vec::new();
    let mut running = Vec::new();
    for name in ["prod", "staging"] {
        let up = ["up", "--listen", "127.0.0.1:0", "--kubeconfig", name, "-f", SHOP, "--after", "10m"];
        let mut process = server.spawn(up);
        let own = object::yaml::parse(&process.wait_for_file(name)).unwrap();
        clusters
            .push(object::value!({"name": name, "cluster": own["clusters"].items()[0]["cluster"].clone()}));
        users.push(object::value!({"name": name, "user": own["users"].items()[0]["user"].clone()}));
        contexts.push(object::value!({"name": name, "context": {"cluster": name, "user": name}}));
        running.push(process);
    }
    let kubeconfig = object::value!({
        "apiVersion": "v1", "kind": "Config", "current-context": "prod",
        "clusters": clusters, "users": users, "contexts": contexts,
    });
    tools.write("kubeconfig", object::yaml::to_string(&kubeconfig));
    let prelude = "set -eo pipefail\n\
        trap 'echo \"failed: $BASH_COMMAND\" >&2' ERR\n\
        seaworthy() {\n\
          local status=0\n\
          command seaworthy \"$@\" || status=$?\n\
          case $status in 0 | 1 | \"$also\") ;; *) echo \"exit $status: seaworthy $*\" >&2; return $status ;; esac\n\
        }\n";
    let output = shell.run(["-c", &format!("{prelude}{script}")]);
    if output.code == Some(0) { Ok(()) } else { Err(output.stderr) }
}

fn pages_in(directory: &str) -> Vec<PathBuf> {
    let entries =
        std::fs::read_dir(Path::new(ROOT).join(directory)).unwrap().map(|entry| entry.unwrap().path());
    let mut pages: Vec<PathBuf> =
        entries.filter(|path| path.extension().is_some_and(|it| it == "md")).collect();
    pages.sort();
    pages
}

fn assert_commands_run(directories: &[&str]) {
    with_tools(|| {
        let programs = [
            ("seaworthy", PathBuf::from(env!("CARGO_BIN_EXE_seaworthy"))),
            ("kubectl", kubectls()?.pop().expect("at least one").path),
            ("jq", conda_program("jq", "jq")?),
        ];
        let pages = directories.iter().flat_map(|directory| pages_in(directory));
        let only = std::env::var("MANUAL_PAGE").unwrap_or_default();
        let pages = pages.filter(|page| page.to_string_lossy().contains(&only));
        let failed =
            |page: PathBuf| Some(format!("{}: {}", page.display(), run_page(&page, &programs).err()?));
        let failures: Vec<String> = pages.filter_map(failed).collect();
        assert!(failures.is_empty(), "{}", failures.join("\n\n"));
        Ok(())
    });
}

#[test]
fn the_commands_of_the_readme_and_the_tutorial_run() {
    assert_commands_run(&[".", "docs", "docs/getting-started"]);
}

#[test]
fn the_commands_of_the_guides_run() {
    assert_commands_run(&["docs/guides"]);
}

#[test]
fn the_commands_of_the_simulation_pages_run() {
    assert_commands_run(&["docs/simulation"]);
}

#[test]
fn the_commands_of_the_other_pages_run() {
    assert_commands_run(&["docs/reference", "docs/reference/commands", "docs/concepts", "docs/project"]);
}

#[test]
fn mdbook_builds_every_page() {
    with_tools(|| {
        let mdbook = Cli::new(conda_program("mdbook", "mdbook")?);
        let book = mdbook.directory().join("book");
        let output = mdbook.run(["build", ROOT, "--dest-dir", &book.display().to_string()]);
        output.exits(0);
        assert!(!output.stderr.contains("WARN") && !output.stderr.contains("ERROR"), "{}", output.stderr);
        let docs = Path::new(ROOT).join("docs");
        let mut directories = vec![docs.clone()];
        while let Some(directory) = directories.pop() {
            for path in std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
                let built = book.join(path.strip_prefix(&docs).unwrap());
                if path.is_dir() {
                    directories.push(path);
                } else if path.extension().is_some_and(|it| it == "md") && !path.ends_with("SUMMARY.md") {
                    let is_index = path.ends_with("README.md");
                    let page = if is_index {
                        built.with_file_name("index.html")
                    } else {
                        built.with_extension("html")
                    };
                    assert!(page.is_file(), "docs/SUMMARY.md does not list {}", path.display());
                }
            }
        }
        Ok(())
    });
}
