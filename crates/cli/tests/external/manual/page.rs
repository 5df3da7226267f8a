//! Reads the code blocks of a page, and the markers that say what to do with them.

use super::output::ExpectedOutput;
use std::ops::Range;

/// The languages of blocks that the reader writes. Any other block, except `sh`, shows output.
const INPUT_LANGUAGES: [&str; 4] = ["yaml", "toml", "rust", "go"];

/// What the test does for a block.
pub enum Step {
    /// Saves a file in the working directory.
    Save {
        name: String,
        text: String,
    },
    /// Points a context at a new simulated cluster, which `seaworthy up` starts with these arguments.
    Cluster {
        context: String,
        arguments: Vec<String>,
    },
    /// Checks only the options of commands that cannot run here.
    CheckOptions(Vec<String>),
    Run(Example),
}

/// A block of commands, with what the page says about their results.
pub struct Example {
    pub line: usize,
    pub commands: Vec<String>,
    /// One for each command.
    pub exit_codes: Vec<String>,
    pub outputs: Vec<OutputBlock>,
}

pub struct OutputBlock {
    /// The indices of the page's lines between the fences.
    pub lines: Range<usize>,
    pub expected: ExpectedOutput,
}

/// A fenced code block, with the HTML comments directly before it.
struct Block<'a> {
    markers: Vec<&'a str>,
    language: &'a str,
    lines: Range<usize>,
    text: String,
}

impl Block<'_> {
    /// Returns the values of the markers `<!-- NAME: VALUE -->`. A marker without a value does not count.
    fn markers(&self, name: &str) -> impl Iterator<Item = &str> {
        let values = self.markers.iter().filter_map(move |it| it.strip_prefix(name)?.strip_prefix(": "));
        values.map(str::trim).filter(|value| !value.is_empty())
    }

    fn marker(&self, name: &str) -> Option<&str> {
        self.markers(name).next()
    }

    /// Returns one command for each line, without comment lines. A backslash continues a line.
    fn commands(&self) -> Vec<String> {
        let text = self.text.replace("\\\n", " ");
        text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect()
    }
}

fn blocks(page: &str) -> Vec<Block<'_>> {
    let mut blocks = Vec::new();
    let mut markers = Vec::new();
    let mut lines = page.lines().enumerate();
    while let Some((index, line)) = lines.next() {
        let trimmed = line.trim_start();
        if let Some(language) = trimmed.strip_prefix("```") {
            let indent = &line[..line.len() - trimmed.len()];
            let inside = lines.by_ref().map(|(_, line)| line).take_while(|line| line.trim() != "```");
            let text: String =
                inside.map(|line| format!("{}\n", line.strip_prefix(indent).unwrap_or(line))).collect();

            let lines = index + 1..index + 1 + text.lines().count();
            blocks.push(Block { markers: std::mem::take(&mut markers), language, lines, text });
        } else if let Some(marker) = trimmed.strip_prefix("<!-- ").and_then(|rest| rest.strip_suffix(" -->"))
        {
            markers.push(marker);
        } else if !trimmed.is_empty() {
            markers.clear();
        }
    }
    blocks
}

/// Returns the steps of a page. Fails if the page shows output that would not be compared.
pub fn steps(page: &str) -> Result<Vec<Step>, String> {
    let mut steps = Vec::new();
    for block in blocks(page) {
        add_steps(&block, &mut steps).map_err(|error| format!("line {}: {error}", block.lines.start))?;
    }
    Ok(steps)
}

fn add_steps(block: &Block<'_>, steps: &mut Vec<Step>) -> Result<(), String> {
    for cluster in block.markers("cluster") {
        let mut words = cluster.split_whitespace().map(str::to_owned);
        let context = words.next().expect("a marker has a value");
        steps.push(Step::Cluster { context, arguments: words.collect() });
    }

    if let Some(name) = block.marker("file") {
        steps.push(Step::Save { name: name.to_owned(), text: block.text.clone() });
    } else if block.language == "sh" && block.marker("not run").is_some() {
        steps.push(Step::CheckOptions(block.commands()));
    } else if block.language == "sh" {
        steps.push(Step::Run(example(block)?));
    } else if !INPUT_LANGUAGES.contains(&block.language) && block.marker("not compared").is_none() {
        let Some(Step::Run(example)) = steps.last_mut() else {
            return Err(
                "this output follows no command that is run; add one, or <!-- not compared: REASON -->"
                    .to_owned(),
            );
        };

        let varying: Vec<&str> = block.markers("varies").flat_map(|list| list.split(", ")).collect();
        let expected = ExpectedOutput::parse(&block.text, &varying)?;
        example.outputs.push(OutputBlock { lines: block.lines.clone(), expected });
    }
    Ok(())
}

fn example(block: &Block<'_>) -> Result<Example, String> {
    let commands = block.commands();
    let exit_codes: Vec<String> = match block.marker("exit") {
        Some(codes) => codes.split_whitespace().map(str::to_owned).collect(),
        None => vec!["0".to_owned(); commands.len()],
    };
    if exit_codes.len() != commands.len() {
        return Err(format!("the exit marker needs one code for each of the {} commands", commands.len()));
    }

    Ok(Example { line: block.lines.start, commands, exit_codes, outputs: Vec::new() })
}

#[test]
#[ignore = "needs the tools of the examples"]
fn output_needs_a_command_or_a_reason() {
    let output = "```text\nPASS\n```\n";
    let is_accepted = |before: &str| steps(&format!("{before}{output}")).is_ok();

    assert!(is_accepted("```sh\ntrue\n```\n"));
    assert!(is_accepted("<!-- not compared: a diagram -->\n"));

    assert!(!is_accepted(""));
    assert!(!is_accepted("<!-- not compared:  -->\n"));
    assert!(!is_accepted("<!-- not compared: a diagram -->\nA sentence.\n"));
    assert!(!is_accepted("```sh\ntrue\n```\n<!-- not run: needs Go -->\n```sh\ngo version\n```\n"));
}

#[test]
#[ignore = "needs the tools of the examples"]
fn an_exit_marker_has_one_code_for_each_command() {
    let block = "```sh\n# A comment\ntrue \\\n  --option\nfalse\n```\n";

    assert!(steps(&format!("<!-- exit: 0 1 -->\n{block}")).is_ok());
    assert!(steps(&format!("<!-- exit: 1 -->\n{block}")).is_err());
}
