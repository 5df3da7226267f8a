//! Runs `seaworthy probe` and compares its results with the snapshots in `tests/probe`.

use regex::Regex;
use testkit::{Cli, expect_file};

/// The password of every test server.
pub const PASSWORD: &str = "correct-horse";

/// The probe results for one server in each of its states.
pub struct ProbeLog {
    pub cli: Cli,
    text: String,
}

impl ProbeLog {
    pub fn new() -> Self {
        let cli = Cli::new(testkit::binary("seaworthy"));
        let cli = cli.with_env("GOOD", PASSWORD).with_env("BAD", "wrong-horse");
        Self { cli, text: String::new() }
    }

    /// Runs a probe and appends its result, with ports, dates and versions masked.
    pub fn record(&mut self, state: &str, words: &[&str]) {
        let output = self.cli.run([&["probe", "--format", "json"], words].concat());
        assert!(!output.stdout.contains("horse"), "a password is shown:\n{}", output.stdout);
        let report: serde_json::Value = serde_json::from_str(&output.stdout)
            .unwrap_or_else(|error| panic!("{state}: {error}\n{}", output.transcript()));

        let list = |value: &serde_json::Value| value.as_array().cloned().unwrap_or_default();
        let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
        let mut lines = Vec::new();
        let errors = list(&report["chapters"][0]["errors"]);
        lines.extend(errors.iter().map(|error| format!("error {}", text(error))));

        for check in list(&report["chapters"][0]["checks"]) {
            let findings = list(&check["findings"]);
            lines.extend(findings.iter().map(|finding| {
                format!(
                    "{} {}: {}",
                    text(&finding["outcome"]),
                    text(&finding["code"]),
                    text(&finding["title"])
                )
            }));
            let errors = list(&check["errors"]);
            lines.extend(errors.iter().map(|error| format!("error {}", text(error))));
            if findings.is_empty() && errors.is_empty() {
                let tables = list(&report["chapters"][0]["tables"]);
                let details = tables.iter().filter(|table| table["title"] == "Details");
                let mut rows = details.flat_map(|table| list(&table["rows"]));
                let row = rows.find(|row| row[0] == check["name"]).unwrap_or_default();
                lines.push(format!("{}: {}", text(&check["outcome"]), text(&row[1])));
            }
        }

        lines.extend(
            list(&report["problems"]).iter().map(|problem| format!("error {}", text(&problem["message"]))),
        );

        // Mask the values that vary between runs and between server versions.
        let version = Regex::new(r"\b\d+(\.\d+)+([-+~][^\s,]+)?( \([^)]*\))?").expect("it is right");
        let date = Regex::new(r"\d{4}-\d\d-\d\dT[\d:]+Z").expect("it is right");
        let percentage = Regex::new(r"\d+% (longer|of)").expect("it is right");
        let node = Regex::new(r"\bn\d+@localhost").expect("it is right");
        let port = Regex::new(r"127\.0\.0\.1:\d+").expect("it is right");

        self.text.push_str(&format!("{state}\n"));
        for line in lines {
            // Addresses are replaced before versions, because the version pattern also matches them.
            let line = port.replace_all(&line, "HOST");
            let line = date.replace_all(&line, "DATE");
            let line = node.replace_all(&line, "NODE");
            let line = percentage.replace_all(&line, "N% $1");
            self.text.push_str(&format!("  {}\n", version.replace_all(&line, "N")));
        }
    }

    pub fn assert_matches(self, file: &str) {
        expect_file(&format!("tests/probe/{file}.txt"), &self.text);
    }
}
