//! The programs whose exit code can be taken as the result of a step.
//!
//! An interpreter or a test runner also exits with 0 if it found no tests, or if its code ignored an error. There is no
//! end to such programs, so only those that are known to do nothing of the kind are listed.

use super::inspection::file_name;

/// The built-ins and reserved words of POSIX shells that run no other command.
const SHELL_WORDS: &str = ": } break cd continue done echo exit export false fi for printf pwd read readonly set shift true \
    type umask unset wait";
/// Utilities of POSIX and coreutils, and clients, that run no code and fail if they cannot do what they were asked.
const TOOLS: &str = "base64 basename cat chmod chown cp cut date dd df dirname du expr getent gunzip gzip head hostname id ln \
    ls md5sum mkdir mktemp mv nc nslookup pg_isready ping readlink rm rmdir seaworthy sed seq sha256sum sleep sort stat sync \
    tail tar tee touch tr uname uniq wc wget which whoami";
/// These judge the output of other commands.
const COMPARISONS: &str = "[ [[ cmp diff grep test";

/// Returns whether every command reports its own failure. Each command is a program with its arguments.
pub(super) fn all_report_failure(commands: &[Vec<String>]) -> bool {
    commands.iter().all(|command| reports_failure(command))
}

fn reports_failure(command: &[String]) -> bool {
    let Some((program, arguments)) = command.split_first() else { return true };
    let has_option = |letter, name| arguments.iter().any(|argument| is_option(argument, letter, name));

    match file_name(program) {
        "command" => arguments.first().is_some_and(|option| option == "-v"),
        // Without these options, an HTTP error and the value `false` are successes.
        "curl" => has_option('f', "--fail") || has_option('f', "--fail-with-body"),
        "jq" => has_option('e', "--exit-status"),
        // A command for a container follows `--`.
        "kubectl" => arguments.iter().all(|argument| argument != "--"),
        name => [SHELL_WORDS, TOOLS, COMPARISONS].iter().any(|list| is_in(list, name)),
    }
}

/// Returns whether an argument is the long option `name`, or a group of short options with `letter`.
fn is_option(argument: &str, letter: char, name: &str) -> bool {
    let letters = argument.strip_prefix('-').filter(|letters| letters.chars().all(char::is_alphabetic));
    argument == name || letters.is_some_and(|letters| letters.contains(letter))
}

fn is_in(list: &str, name: &str) -> bool {
    list.split(' ').any(|word| word == name)
}
