//! Compares an output block with what a command printed.

use regex::Regex;

/// A line that stands for one or more omitted lines.
const ELLIPSIS: &str = "...";

/// What may vary between runs: a duration (`4.1s`, `36 min`), a timestamp or a local address with its port.
const MASKS: [&str; 3] =
    [r"(?:\d+(?:\.\d+)? ?(?:ms|s|min|m|h|d))+", r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", r"127\.0\.0\.1:\d+"];

/// The notice that the examples start to print as the clock advances.
const OLD_DATA: &str = r"(?m)^note: the upgrade data is \d+ months old.*\n";

/// The lines of an output block, each with the regular expression for it.
pub struct ExpectedOutput(Vec<(String, String)>);

impl ExpectedOutput {
    /// Reads a block, in which each of the `varying` values stands for any value of its kind.
    pub fn parse(block: &str, varying: &[&str]) -> Result<Self, String> {
        let mut patterns = regex::escape(block);
        for value in varying {
            let is_of_kind = |mask: &&&str| regex(&format!("^{mask}$")).is_match(value);
            let Some(mask) = MASKS.iter().find(is_of_kind) else {
                return Err(format!(
                    "{value:?} cannot vary: it is not a duration, a timestamp or a local address"
                ));
            };

            // The value is searched for in the escaped block, so it is escaped twice.
            let occurrence = regex(&format!(r"\b{}\b", regex::escape(&regex::escape(value))));
            if !occurrence.is_match(&patterns) {
                return Err(format!("{value:?} is marked as varying, but is not in the block"));
            }
            patterns = occurrence.replace_all(&patterns, *mask).into_owned();
        }

        if block.lines().all(|line| ["", ELLIPSIS].contains(&line.trim())) {
            return Err("the block shows no output".to_owned());
        }

        let lines = block.lines().zip(patterns.lines()).map(|(line, pattern)| {
            let pattern =
                if line.trim() == ELLIPSIS { r"(?:.*\n)+".to_owned() } else { format!(r"{pattern}\n") };
            (line.to_owned(), pattern)
        });
        Ok(Self(lines.collect()))
    }

    /// Checks that the block accounts for the whole output, from its first line to its last.
    pub fn check(&self, output: &str) -> Result<(), String> {
        let output: &str = &regex(OLD_DATA).replace_all(output, "");

        let mut pattern = r"\A".to_owned();
        for (line, line_pattern) in &self.0 {
            pattern.push_str(line_pattern);
            if !regex(&pattern).is_match(output) {
                return Err(format!("the output does not have {line:?} at this place"));
            }
        }

        if !regex(&format!(r"{pattern}\z")).is_match(output) {
            return Err(format!("the output has more lines; show them, or end the block with {ELLIPSIS}"));
        }
        Ok(())
    }
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("literal text is escaped")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(block: &str, varying: &[&str], output: &str) -> bool {
        ExpectedOutput::parse(block, varying).unwrap().check(output).is_ok()
    }

    #[test]
    #[ignore = "needs the tools of the examples"]
    fn a_block_without_an_ellipsis_is_the_whole_output() {
        assert!(matches("a (b)\n\nc.\n", &[], "a (b)\n\nc.\n"));

        for output in ["", "a\n", "a\nc\n", "b\na\n", "x\na\nb\n", "a\nb\nx\n", "a\nbx\n", "a\n b\n"] {
            assert!(!matches("a\nb\n", &[], output), "{output:?}");
        }
    }

    #[test]
    #[ignore = "needs the tools of the examples"]
    fn an_ellipsis_stands_for_at_least_one_line() {
        assert!(matches("a\n  ...\nb\n", &[], "a\nb\nx\nb\n"));
        assert!(!matches("a\n...\nb\n", &[], "a\nb\n"));
        assert!(!matches("...\nb\n...\na\n", &[], "x\na\nx\nb\n"));
    }

    #[test]
    #[ignore = "needs the tools of the examples"]
    fn only_the_marked_values_vary() {
        let block = "3 runs of 14.1s in 4.1s at 2026-12-26T10:57:02Z on 127.0.0.1:6443\n";
        let varying = ["4.1s", "2026-12-26T10:57:02Z", "127.0.0.1:6443"];
        let output = "3 runs of 14.1s in 1m2s at 2027-01-01T00:00:00Z on 127.0.0.1:40001\n";
        assert!(matches(block, &varying, output));

        for (from, to) in [("3 runs", "4 runs"), ("14.1s", "15s"), ("1m2s", "a while"), ("1m2s", "")] {
            assert!(!matches(block, &varying, &output.replace(from, to)), "{from} as {to}");
        }
    }

    #[test]
    #[ignore = "needs the tools of the examples"]
    fn a_block_that_would_match_anything_is_rejected() {
        assert!(ExpectedOutput::parse("...\n\n", &[]).is_err());
        assert!(ExpectedOutput::parse("3 failures\n", &["3"]).is_err());
        assert!(ExpectedOutput::parse("3 failures\n", &["4s"]).is_err());
    }
}
