//! Ages with uncertainty.

use std::time::Duration;

use object::{Time, Value};
use view::View;

use crate::format::span;

/// An age with less uncertainty than this is shown as exact.
const BLUR: Duration = Duration::from_mins(1);

pub(crate) fn created_at(object: &Value) -> Option<Time> {
    object["metadata"]["creationTimestamp"].as_time()
}

/// The time since an event, as a range, because a dump does not record when it was taken. An event without a
/// timestamp can have any age.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Age {
    least: Duration,
    most: Duration,
    since: Option<Time>,
}

impl Age {
    /// A future time has age zero.
    pub(crate) fn of(view: &View, since: Option<Time>) -> Self {
        let (least, most) = match since {
            Some(since) => (view.now().since(since), view.latest().since(since)),
            None => (Duration::ZERO, Duration::MAX),
        };
        Self { least, most, since }
    }

    /// Returns whether the age is certainly within a grace period.
    pub(crate) fn is_within(self, grace: Duration) -> bool {
        self.most < grace
    }

    /// Returns whether the age may be within a window that ends now.
    pub(crate) fn may_be_within(self, window: Duration) -> bool {
        self.least < window
    }

    /// Returns whether the age is certainly at least `limit`.
    pub(crate) fn has_reached(self, limit: Duration) -> bool {
        self.least >= limit
    }

    /// Formats `for 4m`, or `since 2026-03-10T06:00:00Z` if the age is uncertain.
    pub(crate) fn lasted(self) -> String {
        match (self.is_known(), self.since) {
            (true, _) => format!("for {}", span(self.least)),
            (false, Some(since)) => format!("since {since}"),
            (false, None) => "for an unknown time".to_owned(),
        }
    }

    /// Formats `4m ago`, or `at 2026-03-10T06:00:00Z` if the age is uncertain.
    pub(crate) fn ago(self) -> String {
        match (self.is_known(), self.since) {
            (true, _) => format!("{} ago", span(self.least)),
            (false, Some(since)) => format!("at {since}"),
            (false, None) => "at an unknown time".to_owned(),
        }
    }

    fn is_known(self) -> bool {
        self.most.saturating_sub(self.least) <= BLUR.max(self.least / 4)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_uncertain_age_is_not_within_the_grace_period() {
        let time = |text| Time::parse(text).unwrap();
        let minute = Duration::from_mins(1);
        let view = View::from_objects([], time("2026-03-10T10:00:00Z"));
        let exact = Age::of(&view, Some(time("2026-03-10T09:56:00Z")));
        assert!(
            exact.is_within(5 * minute) && exact.has_reached(4 * minute) && !exact.has_reached(5 * minute)
        );
        assert_eq!((exact.lasted(), exact.ago()), ("for 4m".to_owned(), "4m ago".to_owned()));

        let view = view.up_to(time("2026-03-11T10:00:00Z"));
        let uncertain = Age::of(&view, Some(time("2026-03-10T09:56:00Z")));
        assert!(
            !uncertain.is_within(5 * minute)
                && uncertain.may_be_within(5 * minute)
                && !uncertain.has_reached(5 * minute)
        );
        assert_eq!(
            (uncertain.lasted(), uncertain.ago()),
            ("since 2026-03-10T09:56:00Z".to_owned(), "at 2026-03-10T09:56:00Z".to_owned())
        );

        let unknown = Age::of(&view, None);
        assert!(!unknown.is_within(5 * minute) && !unknown.has_reached(minute));
        assert_eq!(unknown.ago(), "at an unknown time");
    }
}
