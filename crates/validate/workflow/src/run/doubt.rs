//! The reasons why a step that passed may not have tested anything.
//!
//! As in Testkube, exit codes decide the status of a step. A doubt leaves that status alone, and makes it a gap.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Doubt {
    NoCommand,
    NoInstances,
    FalseCondition,
    ScriptFile,
    RedirectedStderr,
    Pipe,
    NoStopOnError,
    IgnoredExitCode,
    ShellError,
    NotFoundMessage,
    IgnoredSeaworthy,
    PartialSeaworthy,
    FailedTests,
    NoTests,
    DamagedTests,
    NegativeTimeout,
    NegativeError,
    /// The weakest reason, and the only one that a JUnit report can remove.
    UnknownProgram,
}

impl Doubt {
    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::NoCommand => "it has no command in `run` or `shell`",
            Self::NoInstances => "it has no worker or workflow to start",
            Self::FalseCondition => "its condition is false",
            Self::ScriptFile => "it may run a script file, which can hide a missing command",
            Self::RedirectedStderr => "it redirects stderr, where its shell reports a missing command",
            Self::Pipe => "without `set -o pipefail`, a pipe can hide a failed command",
            Self::NoStopOnError => "without `set -e`, its script continues after a failed command",
            Self::IgnoredExitCode => "`set -e` does not apply to its use of `&&`, `!`, `&` or `$(…)`",
            Self::ShellError => "its shell printed an error",
            Self::NotFoundMessage => {
                "its output says that a command or file was not found, but may quote a log"
            }
            Self::IgnoredSeaworthy => "a seaworthy command failed in it, although its script succeeded",
            Self::PartialSeaworthy => "its seaworthy command could not verify everything",
            Self::FailedTests => "a JUnit report has failed tests, although the last command succeeded",
            Self::NoTests => "it saved no JUnit report with a test that ran",
            Self::DamagedTests => "a JUnit report is incomplete or is not valid XML",
            Self::NegativeTimeout => "it is expected to fail, but timed out instead",
            Self::NegativeError => "it is expected to fail, but may have failed for another reason",
            Self::UnknownProgram => {
                "it runs a program that may succeed without testing anything, and has no JUnit report"
            }
        }
    }
}
