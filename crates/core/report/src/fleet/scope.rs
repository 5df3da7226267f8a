//! What a report is about. Those of earlier releases have neither claims nor `source.narrowed`.

use crate::claims::Event;
use crate::{Chapter, Gap, Report, change};

/// How the subjects of the gaps start that a selection of namespaces or objects leaves in such a report.
const SELECTIONS: [&str; 2] = ["all namespaces but ", "objects unrelated to "];

/// How the ID of each event's chapters starts.
const CHAPTERS: [(&str, Event); 5] = [
    ("withstand", Event::Loss),
    ("rehearse", Event::Upgrade),
    ("way-back", Event::Rollback),
    ("back-from", Event::Rollback),
    (change::CHAPTER, Event::Change),
];

/// Returns whether a report is limited to some namespaces, objects or checks.
pub(super) fn is_narrowed(report: &Report) -> bool {
    let narrows = |gap: &Gap| {
        gap.subject == Gap::OTHER_CHECKS || SELECTIONS.iter().any(|start| gap.subject.starts_with(start))
    };

    report.source.narrowed || report.coverage.iter().flat_map(|coverage| &coverage.gaps).any(narrows)
}

pub(super) fn event(chapter: &Chapter) -> Option<Event> {
    match &chapter.claims {
        Some(claims) => Some(claims.event),
        None => CHAPTERS.iter().find(|(start, _)| chapter.id.starts_with(start)).map(|(_, event)| *event),
    }
}

/// Returns what the decision is about: the last version of the upgrade, or `change`.
pub(super) fn target(chapters: &[Chapter]) -> Option<String> {
    // The decision about a change may ignore the upgrade that was simulated beside it.
    if change::among(chapters).is_some() {
        return Some("change".to_owned());
    }

    // Only the titles have the version.
    let upgrades = chapters.iter().filter(|chapter| event(chapter) == Some(Event::Upgrade));
    let mut words = upgrades.flat_map(|chapter| chapter.title.split_whitespace());
    words.rfind(|word| word.starts_with("1.")).map(str::to_owned)
}
