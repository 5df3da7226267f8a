//! What a command returns.

use api::rbac::Role;
use pipeline::demo::Demo;
use report::Report;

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
    /// Output that is already in the requested format, with its exit code.
    Rendered { text: String, code: u8 },
}

/// Returns the exit code that takes precedence.
pub(crate) fn worse(one: u8, other: u8) -> u8 {
    let by_precedence = report::Verdict::BY_PRECEDENCE.map(report::Verdict::exit_code);
    by_precedence.into_iter().find(|code| *code == one || *code == other).unwrap_or(one)
}
