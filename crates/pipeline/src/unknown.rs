//! Brings what a job needed, and did not get, into its verdict. No job has code for this.

use crate::dumps;
use report::{Draft, Gap, GapKind, NoteKind, Outcome, abbreviate};
use source::Loaded;
use std::collections::BTreeSet;
use view::{Unknown, UnreadCause};

/// How many resources the last line names.
const NAMED_MAX: usize = 2;

/// Keeps the result from being called `proven`, "Go" or safe if anything is unknown. The exit code stays.
pub(crate) fn record(unknown: &BTreeSet<Unknown>, loaded: &Loaded, draft: &mut Draft) {
    let has_claims = draft.has_claims();
    let mut gaps = Vec::new();

    // That a dump has no object of a kind does not prove that the cluster has none.
    draft.is_partial |= loaded.is_assumed_complete;

    let mut uncovered = BTreeSet::new();
    let mut failed = BTreeSet::new();
    let mut in_other_namespaces = BTreeSet::new();
    for unknown in unknown {
        match unknown.cause {
            // A simulation requests every built-in resource, so the user has left this one out.
            UnreadCause::NotRequested if has_claims && !source::is_custom_group(&unknown.resource.group) => {
                let gap = Gap::new(GapKind::NotVerified, short_name(unknown), "a check needs them");
                gaps.push(gap.remedy("remove the flag that leaves them out"));
            }
            // A check that declares such a resource is partial already, and other code only uses it if it is there.
            UnreadCause::NotRequested => continue,
            UnreadCause::NotInInput => _ = uncovered.insert(&unknown.resource),
            UnreadCause::OtherNamespace => _ = in_other_namespaces.insert(&*unknown.resource.resource),
            UnreadCause::Forbidden | UnreadCause::TooLarge | UnreadCause::Other => {
                failed.insert(short_name(unknown));

                // The coverage already has the lists that count as errors, and a summary of what a small role lacks.
                if has_claims {
                    gaps.push(of_failed_list(unknown).remedy(remedy(unknown, &draft.command)));
                } else if unknown.is_not_given && !has_gap(draft, GapKind::Forbidden) {
                    gaps.push(of_failed_list(unknown));
                }
            }
        }
        draft.is_partial = true;
    }

    let mut checks = draft.chapters.iter().flat_map(|chapter| &chapter.checks);
    let names_omissions = checks.any(|check| !check.not_given.is_empty());
    let is_dump = loaded.is_assumed_complete || !uncovered.is_empty();

    if has_claims {
        dumps::record(&uncovered, loaded, draft);
    } else if is_dump && !names_omissions {
        gaps.push(dumps::rest_of_the_cluster());
    }

    if has_claims && !in_other_namespaces.is_empty() {
        let gap =
            Gap::new(GapKind::NotSimulated, "other namespaces", "their pods and PDBs can block a drain too");
        gaps.push(gap.remedy("test the whole cluster, and hide findings with --exclude-namespace"));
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

fn remedy(unknown: &Unknown, command: &str) -> String {
    match unknown.cause {
        UnreadCause::Forbidden if source::is_custom_group(&unknown.resource.group) => {
            format!("grant the role of `seaworthy {command} --rbac --operators`")
        }
        UnreadCause::Forbidden => format!("grant the role of `seaworthy {command} --rbac`"),
        _ => "read the cluster again when the list works".to_owned(),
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
