//! What a client of the API makes of an answer that is a failure, or of none.

use object::{Text, Value, value};

/// Why a request did not succeed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ApiError {
    /// The server answered with a failure.
    #[error("{message}")]
    Status {
        /// The HTTP status.
        code: u16,
        /// The machine-readable reason.
        reason: Text,
        /// The text for people.
        message: Text,
        /// The whole `Status` object.
        status: Value,
        /// Seconds after which to try again, if the server said.
        retry_after_s: Option<u32>,
    },
    /// No connection could be made; nothing was sent.
    #[error("connection refused")]
    Refused,
    /// The connection ended before the answer; the request may have been carried out.
    #[error("connection lost before the answer")]
    Disconnected,
    /// The answer took too long; the request may have been carried out.
    #[error("timed out before the answer")]
    TimedOut,
}

impl ApiError {
    /// Reads a `Status` object.
    pub fn from_status(status: &Value) -> Self {
        Self::Status {
            code: u16::try_from(status["code"].int()).unwrap_or(500),
            reason: status["reason"].str().into(),
            message: status["message"].str().into(),
            status: status.clone(),
            retry_after_s: None,
        }
    }

    /// Gives the HTTP status, 0 when there was no answer.
    pub fn code(&self) -> u16 {
        if let Self::Status { code, .. } = self { *code } else { 0 }
    }

    /// Gives the reason, `""` when there was no answer.
    pub fn reason(&self) -> &str {
        if let Self::Status { reason, .. } = self { reason } else { "" }
    }

    /// Tells whether the object does not exist.
    pub fn is_not_found(&self) -> bool {
        self.reason() == "NotFound"
    }

    /// Tells whether the object exists already.
    pub fn is_already_exists(&self) -> bool {
        self.reason() == "AlreadyExists"
    }

    /// Tells whether the object changed meanwhile.
    pub fn is_conflict(&self) -> bool {
        self.reason() == "Conflict"
    }

    /// Tells whether the request was refused as forbidden.
    pub fn is_forbidden(&self) -> bool {
        self.reason() == "Forbidden"
    }

    /// Tells whether the request was invalid.
    pub fn is_invalid(&self) -> bool {
        self.reason() == "Invalid"
    }

    /// Tells whether the server asked for patience.
    pub fn is_too_many_requests(&self) -> bool {
        self.code() == 429
    }

    /// Tells whether the revision asked for is no longer kept.
    pub fn is_expired(&self) -> bool {
        self.reason() == "Expired" || self.reason() == "Gone"
    }

    /// Tells whether the revision asked for lies in the server's future.
    pub fn is_too_large(&self) -> bool {
        self.has_cause("ResourceVersionTooLarge")
    }

    /// Tells whether no connection could be made.
    pub fn is_connection_refused(&self) -> bool {
        *self == Self::Refused
    }

    /// Tells whether the namespace is being deleted.
    pub fn is_namespace_terminating(&self) -> bool {
        self.has_cause("NamespaceTerminating")
    }

    /// Tells whether the request may have been carried out without our knowing.
    pub fn is_outcome_unknown(&self) -> bool {
        matches!(self, Self::Disconnected | Self::TimedOut) || self.code() == 504
    }

    fn has_cause(&self, cause: &str) -> bool {
        let Self::Status { status, .. } = self else { return false };
        status["details"]["causes"].items().iter().any(|c| c["reason"] == cause)
    }
}
