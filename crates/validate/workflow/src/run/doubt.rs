//! The reasons why a step that passed may not have tested anything.
//!
//! As in Testkube, exit codes decide the status of a step. A doubt leaves that status alone, and makes it a gap.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    NoCommand,
    ScriptFile,
    RedirectedStderr,
    Pipe,
    NotFoundMessage,
    IgnoredSeaworthy,
    PartialSeaworthy,
    FailedTests,
    NoTests,
    DamagedTests,
    NegativeTimeout,
    NegativeMisuse,
}

impl Doubt {
    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::NoCommand => "it has no command in `run` or `shell`",
            Self::ScriptFile => "it may run a script file, which can hide a missing command",
            Self::RedirectedStderr => "it redirects stderr, where its shell reports a missing command",
            Self::Pipe => "without `set -o pipefail`, a pipe can hide a failed command",
            Self::NotFoundMessage => {
                "its output says that a command or file was not found, but may quote a log"
            }
            Self::IgnoredSeaworthy => "a seaworthy command failed in it, although its script succeeded",
            Self::PartialSeaworthy => "its seaworthy command could not verify everything",
            Self::FailedTests => "a JUnit report has failed tests, although the last command succeeded",
            Self::NoTests => "its JUnit reports have no test that ran",
            Self::DamagedTests => "a JUnit report is incomplete or is not valid XML",
            Self::NegativeTimeout => "it is expected to fail, but timed out instead",
            Self::NegativeMisuse => "it is expected to fail, but may have called its command incorrectly",
        }
    }
}
