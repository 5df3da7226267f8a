//! What a command returns.

use api::rbac::Role;
use pipeline::demo::Demo;
use pipeline::user_tests::TestSummary;
use report::{Report, Verdict};

/// The result of a command.
pub(crate) enum CommandOutput {
    /// A report; its verdict determines the exit code.
    Report(Box<Report>),
    /// The demo, and what to say before its report.
    Demo { demo: Box<Demo>, preface: &'static str },
    /// Plain output with exit code 0, such as a list of checks.
    Text(String),
    /// The output of `--rbac`, and the roles in it.
    Roles { text: String, roles: Vec<Role> },
    /// Output that is already in the requested format, with the verdict that determines the exit code.
    Rendered { text: String, verdict: Verdict },
}

impl From<TestSummary> for CommandOutput {
    fn from(TestSummary { text, verdict }: TestSummary) -> Self {
        Self::Rendered { text, verdict }
    }
}
