//! The errors that an API client receives.

use object::{Text, Value};

/// A failed API request.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ApiError {
    /// The server responded with an error status.
    #[error("{message}")]
    Status {
        /// The HTTP status.
        code: u16,
        /// The machine-readable reason.
        reason: Text,
        /// The human-readable message.
        message: Text,
        /// The whole `Status` object.
        status: Value,
        /// The `Retry-After` header, in seconds.
        retry_after_s: Option<u32>,
    },
    /// The connection failed, so nothing was sent.
    #[error("connection refused")]
    Refused,
    /// The connection closed before the response. The request may have been executed.
    #[error("connection lost before the answer")]
    Disconnected,
    /// The request timed out. It may have been executed.
    #[error("timed out before the answer")]
    TimedOut,
}

impl ApiError {
    /// Converts a `Status` object.
    pub fn from_status(status: &Value) -> Self {
        Self::Status {
            code: u16::try_from(status["code"].int()).unwrap_or(500),
            reason: status["reason"].str().into(),
            message: status["message"].str().into(),
            status: status.clone(),
            retry_after_s: None,
        }
    }

    /// Returns the HTTP status, or 0 if there was no response.
    pub fn code(&self) -> u16 {
        if let Self::Status { code, .. } = self { *code } else { 0 }
    }

    /// Returns the reason, or `""` if there was no response.
    pub fn reason(&self) -> &str {
        if let Self::Status { reason, .. } = self { reason } else { "" }
    }

    pub fn is_not_found(&self) -> bool {
        self.reason() == "NotFound"
    }

    pub fn is_already_exists(&self) -> bool {
        self.reason() == "AlreadyExists"
    }

    /// Returns whether the write conflicted with a concurrent change.
    pub fn is_conflict(&self) -> bool {
        self.reason() == "Conflict"
    }

    pub fn is_forbidden(&self) -> bool {
        self.reason() == "Forbidden"
    }

    pub fn is_invalid(&self) -> bool {
        self.reason() == "Invalid"
    }

    /// Returns whether the status is 429.
    pub fn is_too_many_requests(&self) -> bool {
        self.code() == 429
    }

    /// Returns whether the requested resourceVersion has been compacted.
    pub fn is_expired(&self) -> bool {
        self.reason() == "Expired" || self.reason() == "Gone"
    }

    /// Returns whether the requested resourceVersion is newer than the server's.
    pub fn is_too_large(&self) -> bool {
        self.has_cause("ResourceVersionTooLarge")
    }

    pub fn is_connection_refused(&self) -> bool {
        *self == Self::Refused
    }

    /// Returns whether the namespace is being deleted.
    pub fn is_namespace_terminating(&self) -> bool {
        self.has_cause("NamespaceTerminating")
    }

    /// Returns whether the request may have been executed despite the error.
    pub fn is_outcome_unknown(&self) -> bool {
        matches!(self, Self::Disconnected | Self::TimedOut) || self.code() == 504
    }

    fn has_cause(&self, cause: &str) -> bool {
        let Self::Status { status, .. } = self else { return false };
        status["details"]["causes"].items().iter().any(|c| c["reason"] == cause)
    }
}
