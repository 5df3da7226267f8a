//! Keeps the colors of a step's output while its secrets are masked.

use regex::Regex;
use std::borrow::Cow;
use std::sync::LazyLock;

/// The control sequence that sets colors and font styles (SGR of ECMA-48).
static COLOR: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\x1b\[[0-9;:]*m").expect("it is a pattern"));

/// Like [`redact::free_text`] for one line, but keeps its color codes, and resets the color at its end. A line with a secret
/// loses its colors, because a code may be inside the secret.
pub fn colored_line(line: &str) -> String {
    let plain = redact::free_text(line);
    let pieces: Vec<Cow<'_, str>> = COLOR.split(line).map(redact::printable).collect();
    if pieces.len() == 1 || pieces.concat() != plain {
        return plain;
    }
    let codes = COLOR.find_iter(line).map(|code| code.as_str()).chain(["\x1b[0m"]);
    pieces.iter().zip(codes).flat_map(|(piece, code)| [&**piece, code]).collect()
}

/// Like [`colored_line`], for a line that may be the value of a name at the end of the previous one.
pub(crate) fn masked_after(previous: &str, line: &str) -> String {
    if !previous.trim_end().ends_with(':') {
        return colored_line(line);
    }

    let both = redact::free_text(&format!("{previous}\n{line}"));
    let last = both.rsplit('\n').next().unwrap_or_default();
    if last.contains(redact::MASK) { last.to_owned() } else { colored_line(line) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_on_the_line_after_its_name_is_masked() {
        assert_eq!(masked_after("password:", "  swordfish"), "  *****");
        assert_eq!(masked_after("result:", "  swordfish"), "  swordfish");
    }

    #[test]
    fn a_line_keeps_its_colors_unless_it_has_a_secret() {
        redact::register("split-by-a-color");
        assert_eq!(colored_line("\x1b[2J\x1b[1;32mok\x07"), "\x1b[1;32mok\u{fffd}\x1b[0m");
        assert_eq!(colored_line("a split-by\x1b[31m-a-color"), "a *****");
        assert_eq!(colored_line("\x1b[1mpassword\x1b[0m=hunter2"), "password=*****");
    }
}
