//! Finds out whether a step could lack a command without Seaworthy noticing.
//!
//! A script file has its own shell, and may discard that shell's errors. Its name does not tell it from a compiled
//! program, so the step's commands are looked up in its container. Whatever cannot be looked up is not verified.

use super::doubt::Doubt;
use super::exit_codes::{self, KEYWORDS};
use super::programs;
use super::shell::NO_HANDLER_OUTPUT;
use super::{ContainerTask, ExitOutcome};
use regex::{Captures, Regex};
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// The step output that exists if `inspect.sh` found all commands, and none is a shell script.
pub(super) const NO_SCRIPTS_OUTPUT: &str = ".no-scripts";
/// Keeps the script well below Linux's limit for one argument.
const SCRIPT_BYTES_MAX: usize = 32 << 10;

const SHELLS: [&str; 6] = ["sh", "ash", "bash", "dash", "ksh", "zsh"];
/// These take a command as an argument. They come from POSIX, Bash, coreutils, util-linux and sudo.
const LAUNCHERS: &str = ". alias builtin case chroot command coproc env eval exec find flock function make nice nohup setsid source \
    stdbuf su sudo time timeout trap xargs";

/// Matches an escape, a string, a comment, an expansion or the redirection of a file descriptor.
static TEXT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?s)\\.|\$'(\\.|[^'\\])*'|'[^']*'|"(\\.|[^"\\])*"|(^|[\s;&|])#[^\n]*|\$\(\([^()]*\)\)|\$\{[^}]*\}|[<>]&|&>"#)
        .expect("a valid pattern")
});

/// Returns the script that looks up the commands of a task, unless they are only known once it runs.
pub(super) fn script(task: &ContainerTask) -> Option<String> {
    let commands = commands(task)?;

    let changes_directory = commands.iter().flatten().any(|word| word == "cd" || word == "pushd");
    let mut checks = BTreeSet::new();
    for command in &commands {
        let words: Vec<&str> = command.iter().map(String::as_str).collect();
        let (program, arguments) = match words.as_slice() {
            [] | ["command", "-v", ..] | ["[" | "[[" | "}" | "cd" | "echo" | "printf", ..] => continue,
            ["for", _, "do", ..] => return None,
            [program, arguments @ ..] => (*program, arguments),
        };
        let is_launcher = LAUNCHERS.split(' ').any(|launcher| launcher == file_name(program));
        if is_launcher || !is_literal(program) || words.iter().any(|word| is_shell(word)) {
            return None;
        }

        // With the process runner, `seaworthy` is a script that starts the binary.
        if program != "seaworthy" {
            checks.insert(format!("check_command {program}\n"));
        }

        // Any program may run one of its arguments.
        for word in arguments.iter().filter(|word| is_literal(word) && !word.starts_with('-')) {
            let is_relative_path = word.contains('/') && !word.starts_with('/') && !word.contains("://");
            if is_relative_path && changes_directory {
                return None;
            }
            checks.insert(format!("check_argument {word}\n"));
        }
    }

    let checks: String = checks.into_iter().collect();
    let script = format!("{}{checks}: >/testkube/outputs/{NO_SCRIPTS_OUTPUT}", include_str!("inspect.sh"));
    (script.len() <= SCRIPT_BYTES_MAX).then_some(script)
}

/// Returns the words of each command of a task, unless they are only known once it runs.
fn commands(task: &ContainerTask) -> Option<Vec<Vec<String>>> {
    match (own_script(task), &task.command) {
        (Some(script), _) => split_commands(&without_text(script)),
        (None, Some(command)) if !command.is_empty() => {
            Some(vec![argv(task).into_iter().map(str::to_owned).collect()])
        }
        // Only the image knows its entrypoint.
        _ => None,
    }
}

/// Returns whether the lookup succeeded, given the outputs of the step.
pub(super) fn found_all_commands(outputs: &[(String, Vec<u8>)]) -> bool {
    outputs.iter().any(|(key, _)| key == NO_SCRIPTS_OUTPUT)
}

/// Returns why the exit code of a step may not tell what its commands did.
pub(super) fn doubt(
    task: &ContainerTask,
    outputs: &[(String, Vec<u8>)],
    outcome: &ExitOutcome,
) -> Option<Doubt> {
    if !found_all_commands(outputs) {
        return Some(Doubt::ScriptFile);
    }

    let is_known = commands(task).is_some_and(|commands| programs::all_report_failure(&commands));
    doubt_about_script(task, outputs, outcome).or((!is_known).then_some(Doubt::UnknownProgram))
}

fn doubt_about_script(
    task: &ContainerTask,
    outputs: &[(String, Vec<u8>)],
    outcome: &ExitOutcome,
) -> Option<Doubt> {
    let script = own_script(task)?;
    let has_handler = task.shell.is_some() && outputs.iter().all(|(key, _)| key != NO_HANDLER_OUTPUT);
    if !has_handler && (script.contains("2>") || script.contains("&>")) {
        return Some(Doubt::RedirectedStderr);
    }

    let code = without_text(script);
    if code.trim().is_empty() {
        return Some(Doubt::NoCommand);
    }
    if *outcome != ExitOutcome::Exited(0) {
        return None;
    }

    let stops_on_error = task.shell.is_some() || argv(task).get(1) == Some(&"-ec");
    exit_codes::lost_failure(&code, stops_on_error)
}

/// Returns whether a task has a script that cannot test anything.
pub(super) fn only_prints(task: &ContainerTask) -> bool {
    own_script(task).is_some_and(|script| exit_codes::only_prints(&without_text(script)))
}

fn argv(task: &ContainerTask) -> Vec<&str> {
    task.command.iter().chain(&task.args).flatten().map(String::as_str).collect()
}

/// Returns the script of a `shell` step or of the command `sh -c SCRIPT`.
fn own_script(task: &ContainerTask) -> Option<&str> {
    match (&task.shell, argv(task).as_slice()) {
        (Some(script), _) => Some(script),
        (None, [shell, "-c" | "-ec", script, ..]) if is_shell(shell) => Some(*script),
        _ => None,
    }
}

/// Replaces the parts of a script that cannot contain a command with `$`, which is never a literal word.
fn without_text(script: &str) -> String {
    // After `"$(echo "`, it is no longer known which quotation marks form a pair.
    let mut is_nested = false;

    let code = TEXT.replace_all(script, |found: &Captures<'_>| {
        let text = &found[0];
        if text == "\\\n" || text.trim_start().trim_start_matches([';', '&', '|']).starts_with('#') {
            return " ".to_owned();
        }

        let substitutes = !text.starts_with('\'') && (text[1..].contains("$(") || text.contains('`'));
        is_nested |= substitutes && text.matches('(').count() != text.matches(')').count();
        if substitutes || is_nested { text.to_owned() } else { "$".to_owned() }
    });
    code.into_owned()
}

/// Returns the words of each command, starting with the program. `None` if the code changes `PATH`, or has syntax that
/// is not understood here.
fn split_commands(code: &str) -> Option<Vec<Vec<String>>> {
    if code.contains('`') || code.contains("<<") || code.contains("()") {
        return None;
    }

    // Parentheses are taken out from the inside, because the command around them continues: `A=$(date) ./test`.
    let mut lists = Vec::new();
    let mut enclosing = Vec::new();
    let mut current = String::new();
    for character in code.chars() {
        match character {
            '(' => enclosing.push(std::mem::take(&mut current)),
            ')' => lists.push(std::mem::replace(&mut current, enclosing.pop()?)),
            _ => current.push(character),
        }
    }
    lists.extend(enclosing);
    lists.push(current);

    let mut commands = Vec::new();
    for command in lists.iter().flat_map(|list| list.split(['\n', ';', '&', '|'])) {
        if command.split_whitespace().any(|word| word.starts_with("PATH=")) {
            return None;
        }

        let words =
            command.split_whitespace().skip_while(|word| KEYWORDS.contains(word) || is_assignment(word));
        commands.push(words.map(str::to_owned).collect());
    }
    Some(commands)
}

fn is_assignment(word: &str) -> bool {
    word.split_once('=').is_some_and(|(name, _)| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'))
}

/// Returns whether a shell takes the word as it is, so that it also needs no quotes.
fn is_literal(word: &str) -> bool {
    word.chars().all(|c| c.is_ascii_alphanumeric() || "_-+./:".contains(c))
}

pub(super) fn is_shell(word: &str) -> bool {
    SHELLS.contains(&file_name(word))
}

pub(super) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
