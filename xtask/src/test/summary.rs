//! The summary at the end of `cargo xtask test`: slowest tests, skips with their reasons, failures and counts.

use regex::Regex;
use std::collections::BTreeMap;
use std::fmt;

const SLOWEST_SHOWN: usize = 10;

#[derive(Default, Debug)]
pub(crate) struct Summary {
    passed: usize,
    failed: Vec<String>,
    /// The skipped tests by reason.
    skipped: BTreeMap<String, Vec<String>>,
    /// The duration of each test in seconds.
    durations: Vec<(f64, String)>,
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

    /// Adds the output of `cargo test --doc`.
    pub(super) fn add_doctests(&mut self, output: &str) {
        for (test, outcome) in
            output.lines().filter_map(|line| line.strip_prefix("test ")?.rsplit_once(" ... "))
        {
            match outcome {
                "ok" => self.passed += 1,
                "FAILED" => self.failed.push(test.to_owned()),
                _ => self.add_skipped(test.to_owned(), "the example is marked `ignore`"),
            }
        }
    }

    pub(super) fn add_skipped(&mut self, test: String, reason: &str) {
        self.skipped.entry(reason.to_owned()).or_default().push(test);
    }

    /// Returns whether no test has run, for example because the build failed.
    pub(super) fn is_empty(&self) -> bool {
        self.durations.is_empty()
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
            writeln!(out, "\nslowest tests:")?;
        }
        for (seconds, test) in durations.into_iter().take(SLOWEST_SHOWN) {
            writeln!(out, "{seconds:>8.1} s  {test}")?;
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
        summary.add_doctests("test src/lib.rs - (line 7) ... ok\ntest result: ok. 1 passed; 0 failed\n");
        assert_eq!(summary.counts(), "2 passed, 1 failed, 1 skipped");
        let text = summary.to_string();
        assert!(text.contains("slowest tests:\n     7.0 s  a::it fails\n"), "{text}");
        assert!(text.contains("skipped: no nginx\n    a::it skips\n"), "{text}");
    }
}
