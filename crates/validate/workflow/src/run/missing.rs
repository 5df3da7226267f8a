//! Tells a command that a step lacks from a "not found" message that the step only quotes.

use super::doubt::Doubt;
use super::inspection::is_shell;
use super::result::StepResult;
use super::{ContainerTask, ExitOutcome};
use regex::Regex;
use std::collections::BTreeSet;

/// The exit code of a shell whose last command was not found.
const NOT_FOUND: i32 = 127;
/// How many "not found" messages are kept per step.
const MESSAGES_MAX: usize = 100;
/// Matches the name or path of a shell.
const SHELL: &str = r"(\S*/)?(ba|da|a)?sh";

/// What the output of a step says about things that were not found.
#[derive(Default)]
pub(super) struct Messages {
    of_shells: BTreeSet<NotFound>,
    /// Other programs than shells print the text of `ENOENT` for a missing command, as they do for any file.
    mentions_missing_file: bool,
    /// Whether a shell complained about anything, such as a comparison of text as a number.
    has_shell_error: bool,
}

impl Messages {
    pub(super) fn add(&mut self, line: &str) {
        // Go starts the text with a lowercase letter, and has its own for a search in PATH.
        self.mentions_missing_file |=
            line.contains("o such file or directory") || line.contains("executable file not found");

        self.has_shell_error |= line.split_once(": ").is_some_and(|(program, _)| is_shell(program));

        if self.of_shells.len() < MESSAGES_MAX {
            self.of_shells.extend(missing_command(line));
        }
    }

    /// Returns the commands that the step lacks. Any other message may be quoted from a log, and only raises a doubt.
    pub(super) fn judge(
        self,
        task: &ContainerTask,
        outcome: &ExitOutcome,
        has_own_commands: bool,
        result: &mut StepResult,
    ) -> BTreeSet<String> {
        let is_confirmed = *outcome == ExitOutcome::Exited(NOT_FOUND);

        let mut missing = BTreeSet::new();
        for message in self.of_shells {
            if is_confirmed || !has_own_commands && message.is_caused_by(task) {
                missing.insert(message.program);
            } else {
                let program = message.program;
                result.notes.push(format!("the output says that the command {program} was not found"));
                result.add_doubt(Some(Doubt::NotFoundMessage));
            }
        }

        result.add_doubt(self.mentions_missing_file.then_some(Doubt::NotFoundMessage));
        result.add_doubt(self.has_shell_error.then_some(Doubt::ShellError));
        missing
    }
}

/// A shell's "not found" message.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NotFound {
    program: String,
    /// The name of the script file that called it, without its directory.
    script: Option<String>,
}

impl NotFound {
    /// Returns whether the task calls the program, or runs the script file that did.
    fn is_caused_by(&self, task: &ContainerTask) -> bool {
        let is_run = |file: &str| {
            // The name may follow `sh -e ` or `. `, and a directory.
            let command = format!(r"(({SHELL}|\.)\s+(-[eux]+\s+)*)?(\S*/)?{}", regex::escape(file));
            has_command(&command, &script_of(task))
        };
        is_called(&self.program, task) || self.script.as_deref().is_some_and(is_run)
    }
}

fn missing_command(line: &str) -> Option<NotFound> {
    let (shell, message) = line.split_once(": ")?;
    let file = shell.rsplit('/').next()?;
    let is_shell = is_shell(shell);

    // A shell that reads a file starts with the name of that file and a line number.
    let (position, _) = message.split_once(": ")?;
    let is_script = !shell.contains(' ') && position.trim_start_matches("line ").parse::<u32>().is_ok();

    let message = message
        .strip_suffix(": not found")
        .or_else(|| message.strip_suffix(": command not found"))
        .filter(|_| is_shell || is_script)?;
    let program = message.rsplit(": ").next()?.to_owned();
    Some(NotFound { program, script: (!is_shell).then(|| file.to_owned()) })
}

/// Returns whether the script or command line of a task has the program in the position of a command.
fn is_called(program: &str, task: &ContainerTask) -> bool {
    has_command(&regex::escape(program), &script_of(task))
}

fn script_of(task: &ContainerTask) -> String {
    let parts = task.shell.iter().chain(task.command.iter().chain(&task.args).flatten());
    parts.map(String::as_str).collect::<Vec<_>>().join("\n")
}

fn has_command(command_pattern: &str, script: &str) -> bool {
    let before = r#"(^|[;&|(`{!]|\b(if|then|elif|else|do|while|until|exec|time)\s|\bsh\s+-\w*c\s+['"]?)\s*(\w+=\S*\s+)*"#;
    let pattern = format!(r#"(?m){before}({command_pattern})($|[\s;&|)`'"])"#);
    Regex::new(&pattern).is_ok_and(|pattern| pattern.is_match(script))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_commands_are_parsed_from_shell_errors() {
        let lines = ["sh: jq: not found", "/bin/sh: 1: jq: not found", "bash: line 2: jq: command not found"];
        assert_eq!(lines.map(|line| missing_command(line).unwrap().program), ["jq"; 3]);
        assert_eq!(["Error: page: not found", "sh: 1: jq"].map(missing_command), [None, None]);
    }

    #[test]
    fn a_message_counts_if_the_step_runs_the_script_that_it_names() {
        let check = |line: &str, script: &str| {
            let task = ContainerTask { shell: Some(script.to_owned()), ..ContainerTask::default() };
            missing_command(line).unwrap().is_caused_by(&task)
        };

        for line in ["./test.sh: 2: jq: not found", "test.sh: line 2: jq: not found"] {
            for script in ["./test.sh", "cd a && /data/test.sh 1", "/bin/sh -e test.sh", ". test.sh"] {
                assert!(check(line, script), "{script}");
            }
            for script in ["cat test.sh", "./print-logs.sh", "echo './test.sh: 2: jq: not found'"] {
                assert!(!check(line, script), "{script}");
            }
        }
        assert!(!check("sh: 1: jq: not found", "sh print-logs.sh"));
    }

    #[test]
    fn only_a_word_in_the_position_of_a_command_is_called() {
        let check = |script: &str| {
            is_called("jq", &ContainerTask { shell: Some(script.to_owned()), ..ContainerTask::default() })
        };
        for script in
            ["jq . || true", "cat a | jq", "a\n  A=1 jq .", "a=$(jq .)", "if jq; then :; fi", "sh -c 'jq'"]
        {
            assert!(check(script), "{script}");
        }
        for script in ["echo 'sh: 1: jq: not found'", "kubectl logs jq", "jq2 ."] {
            assert!(!check(script), "{script}");
        }
    }
}
