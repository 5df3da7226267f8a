//! Tells a command that a step lacks from a "not found" message that the step only quotes.

use super::ContainerTask;
use regex::Regex;

/// The exit code of a shell whose last command was not found.
pub(super) const NOT_FOUND: i32 = 127;
/// How many names from "not found" messages are kept per step.
pub(super) const NAMES_MAX: usize = 100;

/// Returns the program name if the line is a shell's "not found" message.
pub(super) fn missing_command(line: &str) -> Option<&str> {
    let (shell, message) = line.split_once(": ")?;
    let is_shell = ["sh", "bash", "dash", "ash"].contains(&shell.rsplit('/').next()?);
    let message = message
        .strip_suffix(": not found")
        .or_else(|| message.strip_suffix(": command not found"))
        .filter(|_| is_shell)?;
    message.rsplit(": ").next()
}

/// Returns whether the script or command line of a task has the program in the position of a command.
pub(super) fn is_called(program: &str, task: &ContainerTask) -> bool {
    let parts = task.shell.iter().chain(task.command.iter().chain(&task.args).flatten());
    let script = parts.map(String::as_str).collect::<Vec<_>>().join("\n");
    let before = r#"(^|[;&|(`{!]|\b(if|then|elif|else|do|while|until|exec|time)\s|\bsh\s+-\w*c\s+['"]?)\s*(\w+=\S*\s+)*"#;
    let pattern = format!(r#"(?m){before}{}($|[\s;&|)`'"])"#, regex::escape(program));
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
