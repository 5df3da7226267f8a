//! Finds the places where a shell script continues after a command has failed, without having asked for its exit code.
//!
//! `if`, `while`, `until`, `||` and `$?` do ask, so what follows is the author's decision. The rules are those of `set -e`
//! in POSIX.

use super::doubt::Doubt;
use regex::Regex;
use std::sync::LazyLock;

/// The reserved words that a command can follow.
pub(super) const KEYWORDS: [&str; 9] = ["!", "{", "if", "then", "elif", "else", "while", "until", "do"];
/// These have no result of their own, so they also drop that of a `$(…)` among their arguments.
const PASSIVE: [&str; 6] = ["echo", "printf", "export", "readonly", "declare", "sleep"];
/// These only structure a script.
const CONTROL: [&str; 9] = ["for", "done", "fi", "}", "break", "continue", "exit", "set", "true"];

static OPERATOR: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(\|\||&&|\|&?)\s*|[&;\n]").expect("a valid pattern"));

struct Command<'a> {
    keywords: Vec<&'a str>,
    /// The program and its arguments.
    words: Vec<&'a str>,
    /// The operator after the command.
    operator: &'a str,
}

impl Command<'_> {
    fn program(&self) -> &str {
        self.words.first().copied().unwrap_or_default()
    }

    fn contains(&self, text: &str) -> bool {
        self.words.iter().any(|word| word.contains(text))
    }

    /// Returns whether a short option is set with `sign`, alone or in a group such as `-eux`.
    fn has_option(&self, sign: char, letter: char) -> bool {
        let mut options = self.words.iter().filter_map(|word| word.strip_prefix(sign));
        options.any(|letters| letters.contains(letter))
    }

    fn can_fail(&self) -> bool {
        let is_assignment = self.words.len() == 1 && self.contains("=") && !self.contains("$(");
        !(is_assignment || PASSIVE.contains(&self.program()) || CONTROL.contains(&self.program()))
    }
}

/// Returns whether a script does nothing but print and wait. `code` is the script without its strings and comments.
pub(super) fn only_prints(code: &str) -> bool {
    split(code).iter().all(|command| PASSIVE.contains(&command.program()) && !command.contains("$("))
}

/// Returns the first way in which a script can lose a failure. `stops_on_error` says whether it starts with `set -e`.
pub(super) fn lost_failure(code: &str, mut stops_on_error: bool) -> Option<Doubt> {
    let commands = split(code);
    let mut has_pipefail = false;
    let mut is_condition = false;

    for (at, command) in commands.iter().enumerate() {
        for keyword in &command.keywords {
            match *keyword {
                "if" | "elif" | "while" | "until" => is_condition = true,
                "then" | "do" => is_condition = false,
                _ => {}
            }
        }

        if command.program() == "set" {
            stops_on_error |= command.has_option('-', 'e') || command.contains("errexit");
            stops_on_error &= !command.has_option('+', 'e');
            if command.contains("pipefail") {
                has_pipefail = !command.has_option('+', 'o');
            }
        }

        if PASSIVE.contains(&command.program()) && command.contains("$(") {
            return Some(Doubt::IgnoredExitCode);
        }
        if !command.can_fail() {
            continue;
        }

        let rest = &commands[at..];
        if command.operator.starts_with('|') && command.operator != "||" && !has_pipefail {
            if is_condition || !ends_in_search(rest) {
                return Some(Doubt::Pipe);
            }
        } else if command.operator == "&" {
            return Some(Doubt::IgnoredExitCode);
        } else if !is_condition && !is_result_used(rest) {
            if command.operator == "&&" || command.keywords.contains(&"!") {
                return Some(Doubt::IgnoredExitCode);
            }
            if !stops_on_error {
                return Some(Doubt::NoStopOnError);
            }
        }
    }
    None
}

/// Returns whether the pipeline that starts here ends in a search, which fails if the commands before it print nothing.
fn ends_in_search(commands: &[Command<'_>]) -> bool {
    let last = commands.iter().find(|command| command.operator != "|");
    let is_search = last.is_some_and(|last| last.program() == "grep" && !last.has_option('-', 'v'));

    is_search && !commands[0].keywords.contains(&"!")
}

/// Returns whether the list that starts here has an `||`, ends the script, or is followed by a use of `$?`.
fn is_result_used(commands: &[Command<'_>]) -> bool {
    for (at, command) in commands.iter().enumerate() {
        match command.operator {
            "||" => return true,
            "&&" | "|" | "|&" => {}
            _ => return commands.get(at + 1).is_none_or(|next| next.contains("$?")),
        }
    }
    true
}

fn split(code: &str) -> Vec<Command<'_>> {
    let mut operators = OPERATOR.find_iter(code);

    let mut commands = Vec::new();
    let mut keywords = Vec::new();
    for text in OPERATOR.split(code) {
        let operator = operators.next().map_or("", |found| found.as_str().trim());
        let mut words: Vec<&str> = text.split_whitespace().collect();

        // A keyword on its own line belongs to the next command.
        let count = words.iter().take_while(|word| KEYWORDS.contains(word)).count();
        keywords.extend(words.drain(..count));
        if !words.is_empty() {
            commands.push(Command { keywords: std::mem::take(&mut keywords), words, operator });
        }
    }
    commands
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_that_set_e_does_not_catch_is_lost() {
        for code in [
            "curl && echo ok\necho end",
            "for i in 1 2; do curl && break; sleep 1; done",
            "! curl\necho end",
            "curl &\nwait",
            "echo $(curl)",
            "export A=$(curl)",
        ] {
            assert_eq!(lost_failure(code, true), Some(Doubt::IgnoredExitCode), "{code}");
        }

        for code in [
            "curl | jq",
            "curl |\n  jq",
            "curl | jq; set -o pipefail",
            "set -o pipefail; set +o pipefail; curl | jq",
            "curl | grep -v warning",
            "! curl | grep error",
            "if curl | grep error; then exit 1; fi",
        ] {
            assert_eq!(lost_failure(code, true), Some(Doubt::Pipe), "{code}");
        }
    }

    #[test]
    fn a_failure_that_ends_the_script_or_is_handled_is_not_lost() {
        for code in [
            "curl\necho end",
            "A=$(curl)\ntest $A = ok",
            "curl && echo ok",
            "curl && echo ok || exit 1\necho end",
            "curl || true\necho end",
            "until curl && date\ndo\n  sleep 1\ndone",
            "if ! curl; then exit 1; fi; echo end",
            "set -euo pipefail\ncurl | jq\necho end",
            "curl | jq | grep -q ok",
            "echo a | jq",
        ] {
            assert_eq!(lost_failure(code, true), None, "{code}");
        }
    }

    #[test]
    fn without_set_e_only_the_last_command_counts() {
        for code in ["echo start; curl; echo end", "set -e; set +e; curl; date"] {
            assert_eq!(lost_failure(code, false), Some(Doubt::NoStopOnError), "{code}");
        }
        for code in ["echo start; A=1; curl", "set -ex\ncurl\necho end", "curl &&\n  date\n", "curl; exit $?"]
        {
            assert_eq!(lost_failure(code, false), None, "{code}");
        }
    }
}
