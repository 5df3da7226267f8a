//! Says which custom resources were not checked.

use std::collections::BTreeMap;

use object::{CollectMap, OrderBy};
use report::{CheckResult, Evidence, Gap, GapKind, Note, NoteKind, ObjectRef, count_of};
use view::{Unread, UnreadCause};

use crate::codes;
use crate::context::CheckContext;
use crate::format::{agreeing, cause, listed};

/// Returns the notes that say what was not checked. A report shows them even without `--verbose`.
pub fn not_checked(results: &[CheckResult]) -> impl Iterator<Item = String> {
    let notes = results.iter().flat_map(|result| &result.notes);
    notes.filter(|note| note.kind == NoteKind::NotChecked).map(Note::to_string)
}

/// Reports the resources that could not be listed: one warning for missing permissions, and one for other errors.
pub(super) fn unlisted(context: &mut CheckContext<'_>, unread: &[&Unread]) {
    // Forbidden resources get a finding of their own, because their remedy differs.
    for is_forbidden in [true, false] {
        let group = || unread.iter().filter(|unread| unread.is_forbidden() == is_forbidden);
        let reasons: BTreeMap<String, &str> =
            group().map(|unread| (unread.resource.to_string(), &*unread.reason)).collect_map();
        let Some((first, reason)) = reasons.first_key_value() else { continue };

        let names: Vec<&String> = reasons.keys().collect();
        let reason = if is_forbidden || reasons.values().all(|other| other == reason) {
            cause(reason)
        } else {
            format!("the error for {first} is: {}", cause(reason))
        };
        let title = format!(
            "{} could not be listed and {} not checked: {reason}",
            listed(&names),
            agreeing(names.len(), "was", "were")
        );
        let object = ObjectRef::new("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "*");
        let mut finding = context
            .finding_on(codes::CUSTOM_RESOURCES_NOT_CHECKED, object, title)
            .shown_as("Custom resources")
            .about(["custom resources", if is_forbidden { "forbidden" } else { "unreadable" }]);

        finding.evidence =
            reasons.iter().map(|(resource, reason)| Evidence::new(resource, cause(reason))).collect();

        let is_too_large = |unread: &&Unread| unread.cause == UnreadCause::TooLarge;
        if is_forbidden {
            finding = finding.remedy(
                "print a read-only role for these kinds with `seaworthy check --rbac --operators`, and \
                 apply the role",
            );
        } else if !group().all(is_too_large) {
            finding = finding
                .remedy("list each kind with `kubectl get KIND -A`, and fix the error that kubectl prints");
        }
        if group().any(is_too_large) {
            finding = finding
                .remedy("if a kind exceeds the size limit, check one namespace at a time with --namespace");
        }

        context.report(finding);
    }
}

/// Names the resources that have objects without a known status, each with the number of such objects.
pub(super) fn without_status(context: &mut CheckContext<'_>, mut counts: Vec<(String, usize)>) {
    if counts.is_empty() {
        return;
    }
    counts.order_by_key(|(_, count)| std::cmp::Reverse(*count));
    for (resource, count) in &counts {
        let reason = format!(
            "{} without a rule or a status that Seaworthy understands",
            count_of(*count as u64, "object")
        );
        context.not_covered(Gap::new(GapKind::Unmatched, resource, reason));
    }

    let total = count_of(counts.iter().map(|(_, count)| *count as u64).sum(), "custom resource");
    let names: Vec<String> = counts.iter().map(|(resource, count)| format!("{resource} ({count})")).collect();
    let shown = listed(&names);
    let all = names.join(", ");
    context.note(Note::new(
        NoteKind::NotChecked,
        format!("not checked: {total} without a status that Seaworthy understands: {shown}"),
    ));
    if names.iter().any(|name| !shown.contains(name)) {
        context.note(format!("all kinds without a status that Seaworthy understands: {all}"));
    }
}

pub(super) fn helm_releases(context: &mut CheckContext<'_>) {
    if context
        .view()
        .unread()
        .iter()
        .any(|unread| !unread.is_not_given && unread.resource.to_string() == "secrets")
    {
        context.note(Note::new(
            NoteKind::NotChecked,
            "not checked: Helm releases whose Secrets could not be read".to_owned(),
        ));
    }
}
