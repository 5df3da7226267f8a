//! Data-driven tests: text files of commands with their input and expected output.
//!
//! ```text
//! # A comment comes before a case.
//! patch kind=merge at="spec.replicas"
//! {"replicas": 3}
//! ----
//! {"replicas":3}
//! ```
//!
//! A case is a command line, the input up to a line `----`, and the expected output up to an empty line or
//! the end of the file. Output that contains empty lines is enclosed in two pairs of `----` lines.
//! `UPDATE_EXPECT=1` rewrites the files with the actual output; review the diff before you commit it.

use similar::TextDiff;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::str::FromStr;

const SEPARATOR: &str = "----";

/// One command of a file with its input.
#[derive(Debug, Clone)]
pub struct Case {
    /// The first word of the command line.
    pub command: String,
    /// Everything between the command line and the separator, with its line ends.
    pub input: String,
    /// The position of the command line, as `file:line`.
    pub at: String,
    arguments: Vec<(String, Option<String>)>,
    expected: String,
    line: usize,
    last_line: usize,
}

impl Case {
    /// Returns the value of `key=value`, if it was given.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.arguments.iter().find(|(name, _)| name == key)?.1.as_deref()
    }

    /// Returns whether `word` was given, with or without a value.
    pub fn has(&self, word: &str) -> bool {
        self.arguments.iter().any(|(name, _)| name == word)
    }

    /// Returns the words without a value, in their order.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.arguments.iter().filter(|(_, value)| value.is_none()).map(|(name, _)| name.as_str())
    }

    /// Parses the value of `key=value`. Panics if it is present but invalid.
    pub fn number<T: FromStr>(&self, key: &str) -> Option<T> {
        let text = self.text(key)?;
        Some(text.parse().unwrap_or_else(|_| panic!("{}: {key}={text} is no such value", self.at)))
    }

    /// Fails the test because it does not support this command.
    pub fn unknown(&self) -> ! {
        panic!("{}: there is no command {:?}", self.at, self.command)
    }
}

/// A syntax error in a file of cases. `at` is `file:line`.
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    #[error("{name}: holds no case")]
    NoCases { name: String },
    #[error("{at}: no line ---- follows the command {command:?}")]
    NoSeparator { at: String, command: String },
    #[error("{at}: the output is not closed by two lines ----")]
    UnclosedOutput { at: String },
    #[error("{at}: the value of {name} is not closed")]
    UnclosedValue { at: String, name: String },
}

/// A file of cases.
#[derive(Debug)]
pub struct DataFile {
    name: String,
    path: Option<PathBuf>,
    text: String,
    cases: Vec<Case>,
}

/// Returns whether expected output is to be rewritten.
fn rewrites() -> bool {
    std::env::var_os("UPDATE_EXPECT").is_some_and(|value| value == "1")
}

/// Returns whether the variable `SHOW` is a substring of `name`, which requests verbose output for that test.
pub fn shows(name: &str) -> bool {
    std::env::var("SHOW").is_ok_and(|wanted| !wanted.is_empty() && name.contains(&wanted))
}

/// Returns a unified diff from the expected to the actual text.
fn difference(expected: &str, actual: &str) -> String {
    TextDiff::from_lines(expected, actual).unified_diff().header("expected", "actual").to_string()
}

/// Asserts that `actual` equals a file relative to the crate. `UPDATE_EXPECT=1` rewrites the file instead.
#[track_caller]
pub fn expect_file(name: &str, actual: &str) {
    let path = Path::new(crate::crate_directory()).join(name);
    if rewrites() {
        let made = path
            .parent()
            .map_or(Ok(()), std::fs::create_dir_all)
            .and_then(|()| std::fs::write(&path, actual));
        return made.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
    let expected = std::fs::read_to_string(&path)
        .unwrap_or_else(|error| panic!("{}: {error}; UPDATE_EXPECT=1 writes it", path.display()));
    let same = expected == actual;
    assert!(
        same,
        "{name}:\n{}\nUPDATE_EXPECT=1 rewrites the file; read the difference then",
        difference(&expected, actual)
    );
}

/// Runs `test` on each `*.txt` file of a directory, in name order.
///
/// The directory is relative to the crate. `test` sets up the state that the cases of
/// one file share, and then calls [`DataFile::check`]. Panics if there are no files, so that a moved
/// directory does not pass silently.
pub fn each_file(directory: &str, mut test: impl FnMut(&DataFile)) {
    each_text(directory, "txt", |name, text| {
        let path = Path::new(crate::crate_directory()).join(name);
        let mut file = DataFile::parse(name, text).unwrap_or_else(|error| panic!("{error}"));
        file.path = Some(path);
        test(&file);
    });
}

/// Runs `test` on the crate-relative path and the text of each file with this extension, in name order.
/// Panics if there are no such files.
pub fn each_text(directory: &str, extension: &str, mut test: impl FnMut(&str, &str)) {
    let directory = Path::new(crate::crate_directory()).join(directory);
    let listed =
        std::fs::read_dir(&directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
    let paths: BTreeSet<PathBuf> = listed
        .map(|entry| entry.unwrap_or_else(|error| panic!("{}: {error}", directory.display())).path())
        .filter(|path| path.extension().is_some_and(|found| found == extension))
        .collect();
    assert!(!paths.is_empty(), "{} holds no *.{extension}", directory.display());
    for path in paths {
        let text =
            std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        test(&path.strip_prefix(crate::crate_directory()).unwrap_or(&path).display().to_string(), &text);
    }
}

impl DataFile {
    /// Parses the cases of a file. `name` is used in messages.
    pub fn parse(name: &str, text: &str) -> Result<Self, ParseError> {
        let lines: Vec<&str> = text.lines().collect();
        let mut cases = Vec::new();
        let mut at = 0;
        while at < lines.len() {
            if lines[at].trim().is_empty() || lines[at].starts_with('#') {
                at += 1;
                continue;
            }
            let case = parse_case(name, &lines, at)?;
            at = case.last_line;
            cases.push(case);
        }
        if cases.is_empty() {
            return Err(ParseError::NoCases { name: name.to_owned() });
        }
        Ok(Self { name: name.to_owned(), path: None, text: text.to_owned(), cases })
    }

    /// Returns the path relative to the crate.
    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn cases(&self) -> &[Case] {
        &self.cases
    }

    /// Runs every case and panics with all differences from the expected output. `UPDATE_EXPECT=1` rewrites
    /// the file instead.
    pub fn check(&self, mut answer: impl FnMut(&Case) -> String) {
        let answers: Vec<String> = self.cases.iter().map(|case| ended(answer(case))).collect();
        for (case, answer) in self.cases.iter().zip(&answers) {
            let holds = answer.lines().all(|line| line != SEPARATOR);
            assert!(holds, "{}: the answer has a line {SEPARATOR}, which these files cannot hold", case.at);
        }
        if rewrites()
            && let Some(path) = &self.path
        {
            let rewritten = self.with_answers(&answers);
            if rewritten != self.text {
                std::fs::write(path, rewritten).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            }
            return;
        }
        let mut differences = String::new();
        for (case, answer) in self.cases.iter().zip(&answers) {
            if *answer != case.expected {
                let _ = write!(
                    differences,
                    "\n{}: {}\n{}",
                    case.at,
                    case.command,
                    difference(&case.expected, answer)
                );
            }
        }
        assert!(
            differences.is_empty(),
            "{differences}\nUPDATE_EXPECT=1 rewrites the file; read the difference then"
        );
    }

    /// Returns the file's text with the expected output of each case replaced.
    fn with_answers(&self, answers: &[String]) -> String {
        let lines: Vec<&str> = self.text.lines().collect();
        let mut out = String::new();
        let mut copied = 0;
        for (case, answer) in self.cases.iter().zip(answers) {
            // The command line, and the input after it, reach to the separator.
            let separator = case.line + case.input.lines().count();
            copy(&mut out, &lines[copied..=separator]);
            if answer.lines().any(|line| line.trim().is_empty()) {
                let _ = write!(out, "{SEPARATOR}\n{answer}{SEPARATOR}\n{SEPARATOR}\n");
            } else {
                out.push_str(answer);
            }
            copied = case.last_line;
        }
        copy(&mut out, &lines[copied..]);
        out
    }
}

fn copy(out: &mut String, lines: &[&str]) {
    for line in lines {
        out.push_str(line);
        out.push('\n');
    }
}

/// Adds a missing final newline.
fn ended(mut text: String) -> String {
    if !text.is_empty() && !text.ends_with('\n') {
        text.push('\n');
    }
    text
}

/// Reads the case whose command line is `lines[start]`.
fn parse_case(name: &str, lines: &[&str], start: usize) -> Result<Case, ParseError> {
    let at = format!("{name}:{}", start + 1);
    let mut words = parse_words(lines[start], &at)?.into_iter();
    let command = words.next().map(|(word, _)| word).unwrap_or_default();
    let rest = &lines[start + 1..];
    let Some(separator) = rest.iter().position(|line| *line == SEPARATOR) else {
        return Err(ParseError::NoSeparator { at, command });
    };
    let input = joined(&rest[..separator]);
    let output = &rest[separator + 1..];
    // A doubled separator opens output that may contain empty lines, and another pair closes it.
    let (expected, used) = if output.first() == Some(&SEPARATOR) {
        let body = &output[1..];
        let end = body
            .windows(2)
            .position(|two| two == [SEPARATOR; 2])
            .ok_or_else(|| ParseError::UnclosedOutput { at: at.clone() })?;
        (joined(&body[..end]), 1 + end + 2)
    } else {
        let end = output.iter().position(|line| line.trim().is_empty()).unwrap_or(output.len());
        (joined(&output[..end]), end)
    };
    let last_line = start + 1 + separator + 1 + used;
    Ok(Case { command, input, at, arguments: words.collect(), expected, line: start + 1, last_line })
}

fn joined(lines: &[&str]) -> String {
    lines.iter().flat_map(|line| [*line, "\n"]).collect()
}

type Words = Vec<(String, Option<String>)>;

/// Splits a command line into words and `key=value` pairs. A value with spaces is in double quotes.
fn parse_words(line: &str, at: &str) -> Result<Words, ParseError> {
    let mut words = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() {
        let name_end = rest.find([' ', '=']).unwrap_or(rest.len());
        let name = rest[..name_end].to_owned();
        rest = &rest[name_end..];
        let value = match rest.strip_prefix('=') {
            None => None,
            Some(after) => Some(match after.strip_prefix('"') {
                Some(quoted) => {
                    let (value, left) = quoted
                        .split_once('"')
                        .ok_or_else(|| ParseError::UnclosedValue { at: at.to_owned(), name: name.clone() })?;
                    rest = left;
                    value.to_owned()
                }
                None => {
                    let end = after.find(' ').unwrap_or(after.len());
                    rest = &after[end..];
                    after[..end].to_owned()
                }
            }),
        };
        words.push((name, value));
        rest = rest.trim_start();
    }
    Ok(words)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TestDir;

    const TWO: &str = "# first\nadd to=3 \"of\"=x\n4\n5\n----\n12\n\n# second\nsay text=\"a b\" loud\n----\n----\na\n\nb\n----\n----\n";

    fn file(text: &str) -> DataFile {
        DataFile::parse("t.txt", text).unwrap()
    }

    fn sum(case: &Case) -> String {
        match case.command.as_str() {
            "add" => {
                let given: i64 = case.input.lines().map(|line| line.parse::<i64>().unwrap()).sum();
                (case.number::<i64>("to").unwrap() + given).to_string()
            }
            "say" => case.text("text").unwrap().replace(' ', "\n\n"),
            _ => case.unknown(),
        }
    }

    #[test]
    fn cases_have_commands_arguments_inputs_and_positions() {
        let file = file(TWO);
        let [add, say] = file.cases() else { panic!("{file:?}") };
        assert_eq!((add.command.as_str(), add.input.as_str(), add.at.as_str()), ("add", "4\n5\n", "t.txt:2"));
        assert_eq!((say.text("text"), say.has("loud"), say.has("quiet")), (Some("a b"), true, false));
        assert_eq!(say.words().collect::<Vec<_>>(), ["loud"]);
        assert_eq!(say.expected, "a\n\nb\n");
        file.check(sum);
    }

    #[test]
    #[should_panic(expected = "-13\n+12")]
    fn wrong_output_is_shown_as_a_diff() {
        file(&TWO.replace("12", "13")).check(sum);
    }

    #[test]
    #[should_panic(expected = "t.txt:1: there is no command \"jump\"")]
    fn an_unknown_command_fails() {
        file("jump\n----\n").check(sum);
    }

    #[test]
    fn rewriting_changes_only_the_expected_output() {
        let wrong = TWO.replace("12", "13").replace("a\n\nb", "nothing");
        let wrong = file(&wrong);
        let answers: Vec<String> = wrong.cases.iter().map(|case| ended(sum(case))).collect();
        assert_eq!(wrong.with_answers(&answers), TWO);
        assert_eq!(file(TWO).with_answers(&answers), TWO, "rewriting twice changes nothing");
    }

    #[test]
    fn empty_output_and_blank_lines_survive_rewriting() {
        for answer in ["", "\n", "a\n\nb\n", " \n"] {
            let rewritten =
                file("x\n----\nold\n\ny\n----\n").with_answers(&[answer.to_owned(), "z\n".to_owned()]);
            let again = file(&rewritten);
            assert_eq!(again.cases[0].expected, answer, "{rewritten}");
            assert_eq!(again.cases[1].expected, "z\n", "{rewritten}");
        }
    }

    #[test]
    #[should_panic(expected = "the answer has a line ----")]
    fn output_that_would_end_its_case_is_rejected() {
        file("x\n----\n").check(|_| "a\n----\nb".to_owned());
    }

    #[test]
    fn parse_errors_include_the_position() {
        for (text, reason) in [
            ("", "holds no case"),
            ("# only this\n", "holds no case"),
            ("add\n4\n", "t.txt:1: no line ----"),
            ("add\n----\n----\nx\n", "t.txt:1: the output is not closed"),
            ("add a=\"b\n----\n", "t.txt:1: the value of a is not closed"),
        ] {
            let error = DataFile::parse("t.txt", text).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[test]
    fn the_files_of_a_directory_run_in_order() {
        let test_dir = TestDir::new();
        test_dir.write("data/b.txt", "say text=b\n----\nb\n");
        test_dir.write("data/a.txt", "say text=a\n----\na\n");
        test_dir.write("data/notes.md", "no case");
        let mut seen = Vec::new();
        each_file(test_dir.path().join("data").to_str().unwrap(), |file| {
            file.check(sum);
            seen.push(file.name().to_owned());
        });
        assert_eq!(
            seen,
            ["data/a.txt", "data/b.txt"].map(|name| test_dir.path().join(name).display().to_string())
        );
    }

    #[test]
    #[should_panic(expected = "-one\n+two")]
    fn a_whole_output_is_compared_with_its_file() {
        let test_dir = TestDir::new();
        test_dir.write("a.txt", "one\n");
        expect_file(test_dir.path().join("a.txt").to_str().unwrap(), "one\n");
        expect_file(test_dir.path().join("a.txt").to_str().unwrap(), "two\n");
    }

    #[test]
    #[should_panic(expected = "holds no *.txt")]
    fn an_empty_directory_fails() {
        let test_dir = TestDir::new();
        test_dir.write("data/notes.md", "");
        each_file(test_dir.path().join("data").to_str().unwrap(), |file| file.check(sum));
    }
}
