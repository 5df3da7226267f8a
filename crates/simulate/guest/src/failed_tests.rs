//! Finds the reason for each failed test in the output of `go test -v` and of Ginkgo.

use std::collections::{BTreeMap, VecDeque};

/// The number of failed tests whose reasons are kept.
const FAILURES_MAX: usize = 100;
/// The number of lines that are kept for each test.
const LINES_MAX: usize = 30;
/// The number of running tests whose output is kept.
const RUNNING_MAX: usize = 1000;

/// The line between two of Ginkgo's reports.
const SEPARATOR: &str = "------------------------------";
/// What the first line of a failed spec contains in Ginkgo 2 (`reporters/default_reporter.go`).
const STATES: [&str; 5] = ["[FAILED]", "[PANICKED]", "[TIMEDOUT]", "[INTERRUPTED]", "[ABORTED]"];
/// How that line starts in Ginkgo 1 (`reporters/stenographer`).
const OLD_STATES: [&str; 5] = ["• Failure", "•! Panic", "•... Timeout", "Failure [", "Panic ["];

#[derive(Debug, Default)]
pub(crate) struct FailedTests {
    reasons: Vec<String>,
    failures: usize,
    /// The latest output of each running Go test.
    running: BTreeMap<String, VecDeque<String>>,
    /// The Go test that the next lines belong to.
    current: String,
    /// The failed spec that the next lines belong to.
    spec: Option<Spec>,
}

#[derive(Debug, Default)]
struct Spec {
    lines: usize,
    /// Whether the lines are the spec's log, between `Timeline >>` and `<< Timeline`.
    is_in_log: bool,
}

impl FailedTests {
    pub(crate) fn read(&mut self, line: &str) {
        let text = line.trim();

        // The output may be Ginkgo's, whose specs end at a separator, or that of `go test -v`.
        if line == SEPARATOR {
            self.spec = None;
        } else if let Some(spec) = &mut self.spec {
            if text.ends_with(" >>") || text.starts_with("<< ") {
                spec.is_in_log = text.ends_with(" >>");
            } else if !spec.is_in_log && !text.is_empty() {
                spec.lines += 1;
                // The last line of a long message says where the spec failed.
                if spec.lines <= LINES_MAX || text.starts_with("In [") {
                    self.keep([format!("  {line}")]);
                }
            }
        } else if is_failed_spec(line) {
            self.failures += 1;
            self.keep([line.to_owned()]);
            self.spec = Some(Spec::default());
        } else if let Some((_, name)) = line.strip_prefix("=== ").and_then(|rest| rest.split_once(' ')) {
            name.trim().clone_into(&mut self.current);
        } else if let Some((result, rest)) = text.strip_prefix("--- ").and_then(|rest| rest.split_once(": "))
        {
            let output = self.running.remove(rest.split(' ').next().unwrap_or(rest));
            if result == "FAIL" {
                self.failures += 1;
                self.keep(std::iter::once(text.to_owned()).chain(output.unwrap_or_default()));
            }
        } else if line.starts_with("FAIL! -- ") {
            self.reasons.push(line.to_owned());
        } else if line.starts_with("    ")
            && (self.running.len() < RUNNING_MAX || self.running.contains_key(&self.current))
        {
            let output = self.running.entry(self.current.clone()).or_default();
            // Other indented lines, such as Ginkgo's, do not follow a line of `t.Log` or `t.Error`.
            if !output.is_empty() || text.split(' ').next().is_some_and(|place| place.contains(".go:")) {
                output.push_back(line.to_owned());
                output.drain(..output.len().saturating_sub(LINES_MAX));
            }
        }
    }

    fn keep(&mut self, lines: impl IntoIterator<Item = String>) {
        if self.failures <= FAILURES_MAX {
            self.reasons.extend(lines);
        }
    }

    /// Returns the name and the messages of each failed test.
    pub(crate) fn into_reasons(mut self) -> Vec<String> {
        if self.failures > FAILURES_MAX {
            self.reasons.push(format!("and {} more failed tests", self.failures - FAILURES_MAX));
        }
        self.reasons
    }
}

/// Returns whether a line starts Ginkgo's report of a failed spec or of a failed `[BeforeSuite]`.
fn is_failed_spec(line: &str) -> bool {
    let has_state = line.starts_with(['•', '[']) && STATES.iter().any(|state| line.contains(state));
    has_state || OLD_STATES.iter().any(|state| line.starts_with(state))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(output: &str) -> String {
        let mut tests = FailedTests::default();
        output.lines().for_each(|line| tests.read(line));
        tests.into_reasons().join("\n")
    }

    #[test]
    fn parallel_go_tests_keep_their_own_messages() {
        let output = "=== RUN   TestA\n=== RUN   TestB\n    b_test.go:3: fine\n=== NAME  TestA\n    a_test.go:9: got 1\n        \
                      want 2\n--- PASS: TestB (0.00s)\n--- FAIL: TestA (0.00s)\nFAIL";
        assert_eq!(check(output), "--- FAIL: TestA (0.00s)\n    a_test.go:9: got 1\n        want 2");
    }

    #[test]
    fn a_failed_spec_has_its_name_and_message_without_its_log() {
        let output = format!(
            "••\n{SEPARATOR}\n• [FAILED] [1.0 seconds]\nShip [It] floats\n\n  Timeline >>\n  noise\n  [FAILED] in [It]\n  \
             << Timeline\n\n  [FAILED] Expected 1\n  In [It] at: a_test.go:7\n{SEPARATOR}\n•\nFAIL! -- 3 Passed | 1 Failed"
        );
        let expected = "• [FAILED] [1.0 seconds]\n  Ship [It] floats\n    [FAILED] Expected 1\n    In [It] at: a_test.go:7\n\
                        FAIL! -- 3 Passed | 1 Failed";
        assert_eq!(check(&output), expected);
    }

    #[test]
    fn failures_past_the_limit_are_counted() {
        let reasons = check(&"--- FAIL: TestA (0.00s)\n".repeat(FAILURES_MAX + 2));
        assert_eq!(reasons.lines().count(), FAILURES_MAX + 1);
        assert!(reasons.ends_with("and 2 more failed tests"));
    }
}
