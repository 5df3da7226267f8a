//! The lists that a small role forbids. The API server words each refusal differently, which would bury the findings.

use std::collections::BTreeSet;

use crate::phrase::{abbreviate, plural};
use crate::verdict::plain;
use crate::{Gap, GapKind, Report, Unread};

/// Up to this many forbidden lists are shown with their errors.
const QUOTED_MAX: usize = 3;

const COMMANDS_WITH_ROLE: [&str; 3] = ["check", "trial", "rehearse"];

/// The forbidden lists whose errors are left to the coverage line.
#[derive(Default)]
pub(super) struct Denials<'a>(Vec<&'a Unread>);

impl<'a> Denials<'a> {
    pub(super) fn of(report: &'a Report) -> Self {
        let lists: Vec<&Unread> =
            report.unread.iter().filter(|list| list.forbidden && !list.not_given).collect();

        if lists.len() > QUOTED_MAX && report.coverage.is_some() { Self(lists) } else { Self::default() }
    }

    pub(super) fn has_reason(&self, reason: &str) -> bool {
        self.0.iter().any(|list| list.reason == reason)
    }

    /// Returns the reason of a gap, which is the same for all forbidden lists.
    pub(super) fn reason_of<'g>(&self, gap: &'g Gap) -> &'g str {
        let is_denial = gap.kind == GapKind::Forbidden && self.has_reason(&gap.reason);

        if is_denial { "your role does not allow the verb list" } else { &gap.reason }
    }

    /// Returns the list whose resource and refusal an error quotes.
    pub(super) fn quoted_by(&self, error: &str) -> Option<&'a Unread> {
        self.0.iter().copied().find(|list| {
            // In a report on several clusters, the reason starts with the name of one.
            let refusal = list.reason.rsplit(": ").next().unwrap_or_default();
            error.contains(refusal) && error.split(' ').any(|word| word == list.resource)
        })
    }

    /// Says in a few words what the errors of one check quote.
    pub(super) fn describe(&self, errors: &[String]) -> Option<String> {
        let mut resources = BTreeSet::new();
        for list in errors.iter().filter_map(|error| self.quoted_by(error)) {
            let some = if list.namespace.is_some() { "some " } else { "" };
            resources.insert(format!("{some}{}", plain(&list.resource)));
        }

        (!resources.is_empty()).then(|| format!("not allowed to list {}", abbreviate(&resources, 2)))
    }

    /// Returns the error that stands for all of them.
    pub(super) fn summary(&self, command: &str) -> Option<String> {
        let resources: BTreeSet<&str> = self.0.iter().map(|list| list.resource.as_str()).collect();
        if resources.is_empty() {
            return None;
        }

        let mut text = format!("not allowed to list {} (see -v)", plural(resources.len(), "resource"));
        if COMMANDS_WITH_ROLE.contains(&command) {
            text += &format!("; `seaworthy {command} --rbac` prints the role");
        }
        Some(text)
    }
}
