//! Brings what a job needed, and did not get, into its verdict. No job has code for this.

use report::{Draft, Gap, GapKind, NoteKind, Outcome, abbreviate};
use source::Loaded;
use std::collections::BTreeSet;
use view::{Unknown, UnreadCause};

/// How many resources the last line names.
const NAMED_MAX: usize = 2;

/// Keeps the result from being called `proven`, "Go" or safe if anything is unknown. The exit code stays.
pub(crate) fn record(unknown: &BTreeSet<Unknown>, loaded: &Loaded, draft: &mut Draft) {
    let is_upgrade = draft.runbook.is_some();
    let mut gaps = Vec::new();

    // That a dump has no object of a kind does not prove that the cluster has none.
    let mut is_dump = loaded.is_assumed_complete;
    draft.is_partial |= is_dump;

    let mut failed = BTreeSet::new();
    let mut in_other_namespaces = BTreeSet::new();
    for unknown in unknown {
        match unknown.cause {
            // A check that declares such a resource is partial already, and other code only uses it if it is there.
            UnreadCause::NotRequested => continue,
            UnreadCause::NotInInput => is_dump = true,
            UnreadCause::OtherNamespace => _ = in_other_namespaces.insert(&*unknown.resource.resource),
            UnreadCause::Forbidden | UnreadCause::TooLarge | UnreadCause::Other => {
                failed.insert(short_name(unknown));

                // The coverage already has the lists that count as errors, and a summary of what a small role lacks.
                if is_upgrade || unknown.is_not_given && !has_gap(draft, GapKind::Forbidden) {
                    gaps.push(of_failed_list(unknown));
                }
            }
        }
        draft.is_partial = true;
    }

    let mut checks = draft.chapters.iter().flat_map(|chapter| &chapter.checks);
    let names_omissions = checks.any(|check| !check.not_given.is_empty());
    if is_upgrade && !in_other_namespaces.is_empty() {
        let reason = "their pods and PDBs can block a drain too";
        gaps.push(Gap::new(GapKind::NotSimulated, "other namespaces", reason));
    } else if is_dump && (is_upgrade || !names_omissions) {
        let what = if is_upgrade { "PDBs" } else { "objects" };
        let reason =
            format!("files may lack {what}; test the cluster itself, or an archive of `seaworthy copy take`");
        gaps.push(Gap::new(GapKind::NotInInput, "the rest of the cluster", reason));
    }

    draft.gaps.extend(gaps);

    if draft.omission.is_none() && !is_dump {
        draft.omission = describe(&failed, &in_other_namespaces);
    }
}

/// Keeps a selection from passing while one of its objects has a symptom, whose cause the selection may have hidden.
pub(crate) fn record_hidden_causes(draft: &mut Draft) {
    let Some(health) = draft.chapters.first() else { return };
    if health.unranked_findings().any(|finding| finding.outcome == Outcome::Fail) {
        return;
    }

    let notes = health.checks.iter().flat_map(|check| &check.notes);
    for note in notes.filter(|note| note.kind == NoteKind::Symptom) {
        for object in &note.subjects {
            draft.gaps.push(Gap::new(GapKind::NotVerified, object.to_string(), &note.text));
        }

        draft.is_partial = true;
        draft.omission = Some("a selected object has a problem whose cause may be elsewhere".to_owned());
    }
}

/// Returns the remark for the last line.
fn describe(failed: &BTreeSet<String>, in_other_namespaces: &BTreeSet<&str>) -> Option<String> {
    if !failed.is_empty() {
        Some(format!("{} could not be read", abbreviate(failed, NAMED_MAX)))
    } else if in_other_namespaces.contains("*") {
        Some("other namespaces were not read".to_owned())
    } else if in_other_namespaces.is_empty() {
        None
    } else {
        Some(format!("{} outside the namespace were not read", abbreviate(in_other_namespaces, NAMED_MAX)))
    }
}

fn short_name(unknown: &Unknown) -> String {
    match &*unknown.resource.resource {
        "*" => unknown.resource.to_string(),
        name => name.to_owned(),
    }
}

fn has_gap(draft: &Draft, kind: GapKind) -> bool {
    draft.gaps.iter().any(|gap| gap.kind == kind)
}

fn of_failed_list(unknown: &Unknown) -> Gap {
    let mut list = report::Unread::new(unknown.resource.to_string(), &*unknown.reason);
    list.namespace = unknown.namespace.as_deref().map(str::to_owned);
    list.forbidden = unknown.cause == UnreadCause::Forbidden;

    Gap::from(&list)
}
