//! The summary at the end of `cargo xtask test`: slowest tests, skips with their reasons, failures and counts.

use regex::Regex;
use std::collections::BTreeMap;
use std::fmt;

const SLOWEST_SHOWN: usize = 10;

#[derive(Default, Debug)]
pub(crate) struct Summary {
    passed: usize,
    failed: Vec<String>,
    /// The tests that `cargo test` left for nextest.
    ignored: Vec<String>,
    /// The skipped tests by reason.
    skipped: BTreeMap<String, Vec<String>>,
    /// The duration of each test in seconds.
    durations: Vec<(f64, String)>,
    /// The CPU time of each test and its child processes, which depends less on the tests that ran beside it.
    cpu_seconds: BTreeMap<String, f64>,
}

impl Summary {
    /// Adds a nextest run, from its JUnit report and the lines that `testkit::skip` wrote.
    ///
    /// A test that recorded a skip and then failed counts as failed.
    pub(super) fn add_nextest(&mut self, junit: &str, skips: &str) {
        let skips = skips.lines().filter_map(|line| line.rsplit_once('\t'));
        let skips: BTreeMap<String, &str> =
            skips.map(|(test, reason)| (test.replace('\t', " "), reason)).collect();
        let attribute = Regex::new(r#"(\w+)="([^"]*)""#).expect("a valid pattern");

        // Test output in the report is escaped, so every `<` starts a tag.
        for case in junit.split("<testcase ").skip(1) {
            let (tag, body) = case.split_once('>').unwrap_or((case, ""));
            let pairs = attribute.captures_iter(tag).map(|found| found.extract().1);
            let attributes: BTreeMap<&str, &str> = pairs.map(|[name, value]| (name, value)).collect();
            let get = |name| attributes.get(name).copied().unwrap_or_default();

            let test = format!("{} {}", get("classname"), get("name"));
            self.durations.push((get("time").parse().unwrap_or_default(), test.clone()));
            if body.contains("<failure") || body.contains("<error") {
                self.failed.push(test);
            } else if let Some(reason) = skips.get(&test) {
                self.add_skipped(test, reason);
            } else if !body.contains("<skipped") {
                self.passed += 1;
            }
        }
    }

    /// Adds the lines that `time-test.sh` wrote: user seconds, system seconds and the test.
    pub(super) fn add_cpu_times(&mut self, lines: &str) {
        for line in lines.lines() {
            let mut columns = line.splitn(3, ' ');
            let seconds = columns
                .by_ref()
                .take(2)
                .filter_map(|seconds| seconds.replace(',', ".").parse::<f64>().ok())
                .sum();
            self.cpu_seconds.insert(columns.next().unwrap_or_default().to_owned(), seconds);
        }
    }

    /// Adds a line of the output of `cargo test`.
    pub(super) fn add_libtest_line(&mut self, line: &str) {
        // The totals are more reliable than the lines of single tests, into which a child process can write.
        if let Some(totals) = line.strip_prefix("test result: ") {
            let passed = totals.split_once(" passed").and_then(|(before, _)| before.rsplit(' ').next());
            self.passed += passed.and_then(|number| number.parse().ok()).unwrap_or(0);
            return;
        }

        let Some((test, outcome)) = line.strip_prefix("test ").and_then(|rest| rest.split_once(" ... "))
        else {
            return;
        };
        if outcome == "FAILED" {
            self.failed.push(test.to_owned());
        } else if outcome.starts_with("ignored") {
            self.ignored.push(test.to_owned());
        }
    }

    /// Counts the tests that `cargo test` ignored as skipped, for a run in which nextest does not follow.
    pub(super) fn count_ignored_as_skipped(&mut self) {
        for test in std::mem::take(&mut self.ignored) {
            self.add_skipped(test, "slow or needs an external tool, and --quick was given");
        }
    }

    fn add_skipped(&mut self, test: String, reason: &str) {
        self.skipped.entry(reason.to_owned()).or_default().push(test);
    }

    pub(crate) fn passed(&self) -> usize {
        self.passed
    }

    /// Returns `N passed, N failed, N skipped`.
    pub(crate) fn counts(&self) -> String {
        let skipped: usize = self.skipped.values().map(Vec::len).sum();
        format!("{} passed, {} failed, {skipped} skipped", self.passed, self.failed.len())
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut durations: Vec<_> = self.durations.iter().collect();
        durations.sort_by(|a, b| b.0.total_cmp(&a.0));
        if !durations.is_empty() {
            let total: f64 = self.cpu_seconds.values().sum();
            writeln!(out, "\nslowest tests, of {total:.0} CPU seconds in all:")?;
        }
        for (seconds, test) in durations.into_iter().take(SLOWEST_SHOWN) {
            let cpu = self.cpu_seconds.get(test).copied().unwrap_or_default();
            writeln!(out, "{seconds:>8.1} s {cpu:>7.1} s CPU  {test}")?;
        }
        for (reason, tests) in &self.skipped {
            writeln!(out, "\nskipped: {reason}\n    {}", tests.join("\n    "))?;
        }
        if !self.failed.is_empty() {
            writeln!(out, "\nfailed:\n    {}", self.failed.join("\n    "))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skipped_test_is_not_counted_as_passed() {
        let junit = r#"<testsuite name="a::it">
            <testcase name="passes" classname="a::it" time="0.5"></testcase>
            <testcase name="skips" classname="a::it" time="0.1"/>
            <testcase name="fails" classname="a::it" time="7.0"><failure type="test failure"/></testcase>
        </testsuite>"#;
        let mut summary = Summary::default();
        summary.add_nextest(junit, "a::it\tskips\tno nginx\na::it\tfails\tno kubectl\n");

        summary.add_libtest_line("test src/lib.rs - (line 7) ... ok");
        summary.add_libtest_line("test sweep ... ignored, slow: 100 seeds");
        summary.add_libtest_line("test result: ok. 1 passed; 0 failed; 1 ignored");
        assert_eq!(summary.counts(), "2 passed, 1 failed, 1 skipped");

        summary.count_ignored_as_skipped();
        assert_eq!(summary.counts(), "2 passed, 1 failed, 2 skipped");

        summary.add_cpu_times("2.250 0.250 a::it fails\n0,400 0,100 a::it passes\n");
        let text = summary.to_string();
        assert!(
            text.contains("slowest tests, of 3 CPU seconds in all:\n     7.0 s     2.5 s CPU  a::it fails\n"),
            "{text}"
        );
        assert!(text.contains("skipped: no nginx\n    a::it skips\n"), "{text}");
    }
}
