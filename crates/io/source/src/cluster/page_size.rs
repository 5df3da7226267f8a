//! The `limit` of a list, which shrinks when a page breaks off.
//!
//! 500 Helm releases can be more than a proxy passes on, or than the API server sends in time
//! (doitintl/kube-no-trouble#358). Repeating the same request would fail again.

use kubeclient::{ConnectError, HttpError, RequestError};

/// The limit is divided by this after each broken page.
const SHRINK_FACTOR: usize = 5;

/// The limit doubles after this many complete pages, so that one lost connection does not slow down a long list.
const PAGES_BEFORE_GROWTH: usize = 10;

pub(super) struct PageSize {
    /// Zero stands for no limit, as in the API.
    objects: usize,
    objects_max: usize,
    complete_pages: usize,
}

impl PageSize {
    pub(super) fn new(objects: Option<usize>) -> Self {
        let objects = objects.unwrap_or(0);
        Self { objects, objects_max: objects, complete_pages: 0 }
    }

    /// Returns the path with the current limit.
    pub(super) fn add_to(&self, path: &str) -> String {
        match self.objects {
            0 => path.to_owned(),
            objects => with_parameter(path, "limit", &objects.to_string()),
        }
    }

    pub(super) fn can_shrink(&self) -> bool {
        self.objects > 1
    }

    pub(super) fn shrink(&mut self) {
        self.objects = (self.objects / SHRINK_FACTOR).max(1);
        self.complete_pages = 0;
    }

    pub(super) fn count_complete_page(&mut self) {
        self.complete_pages += 1;
        if self.complete_pages.is_multiple_of(PAGES_BEFORE_GROWTH) {
            self.objects = (self.objects * 2).min(self.objects_max);
        }
    }
}

/// Appends a parameter to the query of a path.
pub(super) fn with_parameter(path: &str, name: &str, value: &str) -> String {
    let separator = if path.contains('?') { '&' } else { '?' };
    format!("{path}{separator}{name}={}", kubeclient::escape(value))
}

/// Returns whether a response was cut off. A proxy responds with 502 if that happens behind it.
pub(super) fn has_broken_off(error: &RequestError) -> bool {
    let cause = error.connect_error().map(ConnectError::root_cause);

    matches!(cause, Some(ConnectError::Closed | ConnectError::Io { .. }))
        || matches!(
            error,
            RequestError::NotJson { .. }
                | RequestError::Status { code: 502, retry_after: None, .. }
                | RequestError::Http(HttpError::TooLarge { .. } | HttpError::InvalidGzip)
        )
}

pub(super) fn has_timed_out(error: &RequestError) -> bool {
    matches!(error, RequestError::Http(HttpError::Timeout(_)) | RequestError::Status { code: 504, .. })
}
