//! Why a conversation with a server went no further.

use bytes::TryGetError;
use std::io;

/// Why it went no further: the code of a rule, and the reason in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    /// The code; empty for that of the phase in which it happened.
    pub code: &'static str,
    pub reason: String,
}

impl Fault {
    /// A fault of which the phase says enough.
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self { code: "", reason: reason.into() }
    }

    /// A fault that has a code of its own.
    pub(crate) fn of(code: &'static str, reason: impl Into<String>) -> Self {
        Self { code, reason: reason.into() }
    }
}

impl From<io::Error> for Fault {
    fn from(error: io::Error) -> Self {
        Self::new(source::reason(&error))
    }
}

impl From<hyper::Error> for Fault {
    fn from(error: hyper::Error) -> Self {
        Self::new(source::reason(&error))
    }
}

impl From<TryGetError> for Fault {
    fn from(_: TryGetError) -> Self {
        Self::new("its answer ends in the middle")
    }
}
