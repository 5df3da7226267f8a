//! Tells a command that a step lacks from a "not found" message that the step only quotes.

use super::ContainerTask;
use regex::Regex;

/// The exit code of a shell whose last command was not found.
pub(super) const NOT_FOUND: i32 = 127;
/// How many names from "not found" messages are kept per step.
pub(super) const NAMES_MAX: usize = 100;
/// Matches `./test`, `/data/test.sh`, `sh -e test` and `. test`, but not `sh -c`.
const SCRIPT_CALL: &str = r"\.\.?/\S+|[^\s=]+\.sh|((\S*/)?(ba|da|a)?sh|\.)\s+(-[eux]+\s+)*[^-\s]\S*";

/// Returns the program name if the line is a shell's "not found" message.
pub(super) fn missing_command(line: &str) -> Option<&str> {
    let (shell, message) = line.split_once(": ")?;
    let is_shell = ["sh", "bash", "dash", "ash"].contains(&shell.rsplit('/').next()?);

    // A shell that reads a file starts with the name of that file and a line number.
    let (position, _) = message.split_once(": ")?;
    let is_script = !shell.contains(' ') && position.trim_start_matches("line ").parse::<u32>().is_ok();

    let message = message
        .strip_suffix(": not found")
        .or_else(|| message.strip_suffix(": command not found"))
        .filter(|_| is_shell || is_script)?;
    message.rsplit(": ").next()
}

/// Returns whether the script or command line of a task has the program in the position of a command.
pub(super) fn is_called(program: &str, task: &ContainerTask) -> bool {
    has_command(&regex::escape(program), task)
}

/// Returns whether a task runs a script from a file, which may call any program.
pub(super) fn runs_script(task: &ContainerTask) -> bool {
    has_command(SCRIPT_CALL, task)
}

fn has_command(command_pattern: &str, task: &ContainerTask) -> bool {
    let parts = task.shell.iter().chain(task.command.iter().chain(&task.args).flatten());
    let script = parts.map(String::as_str).collect::<Vec<_>>().join("\n");
    let before = r#"(^|[;&|(`{!]|\b(if|then|elif|else|do|while|until|exec|time)\s|\bsh\s+-\w*c\s+['"]?)\s*(\w+=\S*\s+)*"#;
    let pattern = format!(r#"(?m){before}({command_pattern})($|[\s;&|)`'"])"#);
    Regex::new(&pattern).is_ok_and(|pattern| pattern.is_match(&script))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_commands_are_parsed_from_shell_errors() {
        let lines = ["sh: jq: not found", "/bin/sh: 1: jq: not found", "bash: line 2: jq: command not found"];
        assert_eq!(lines.map(missing_command), [Some("jq"); 3]);
        assert_eq!(["Error: page: not found", "sh: 1: jq"].map(missing_command), [None; 2]);
    }

    #[test]
    fn a_nested_script_can_lack_a_command() {
        let lines = ["./test.sh: 2: jq: not found", "test: line 2: jq: not found"];
        assert_eq!(lines.map(missing_command), [Some("jq"); 2]);

        let check = |script: &str| {
            runs_script(&ContainerTask { shell: Some(script.to_owned()), ..ContainerTask::default() })
        };
        for script in ["./test", "cd a && /data/test.sh 1", "/bin/sh -e test", "sh <test", ". lib"] {
            assert!(check(script), "{script}");
        }
        for script in ["cat test.sh", "sh -c 'kubectl logs a'", "echo './test.sh: 2: jq: not found'"] {
            assert!(!check(script), "{script}");
        }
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
