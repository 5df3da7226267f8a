//! Keeps text from acting as a command of GitHub's runner, which reads everything that a step prints.
//!
//! The runner accepts `##[name]` anywhere in a line, and `::name::` after leading white space (`ActionCommand.cs` in
//! actions/runner). This does not depend on `GITHUB_ACTIONS`, because a container lacks that variable, and a later step
//! may print a saved report.

use crate::regex;
use regex::Regex;
use std::borrow::Cow;
use std::sync::LazyLock;

static COMMAND: LazyLock<Regex> = LazyLock::new(|| {
    regex(r"(?mR)(?<before>\#\#)(?<after>\[)|(?<start>^[^\S\r\n]*:)(?<name>:[^\d\W][\w-]*(?: |::))")
});

/// Puts a space into the marker of each command. Wrapping can move one to the start of a line, so this comes last.
pub fn without_runner_commands(text: &str) -> Cow<'_, str> {
    if !text.contains("##[") && !text.contains("::") {
        return Cow::Borrowed(text);
    }
    COMMAND.replace_all(text, "${before}${start} ${after}${name}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_broken_up() {
        assert_eq!(
            without_runner_commands("a ###[error]b\n \u{a0}::add-mask::c\r::Error file=d::e ##[group]"),
            "a ### [error]b\n \u{a0}: :add-mask::c\r: :Error file=d::e ## [group]"
        );
    }

    #[test]
    fn addresses_and_paths_of_code_are_unchanged() {
        let text = "::ffff:10.0.0.1 refused\n[::1]:80 std::error::Error\n## Heading";
        assert_eq!(without_runner_commands(text), text);
    }
}
