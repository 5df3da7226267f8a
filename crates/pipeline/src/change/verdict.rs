//! Makes the verdict of a trial about the change.

use crate::input::{namespaces_of, sample};
use crate::select::Scope;
use crate::stages::Cluster;
use report::change::{CHAPTER, existing_problems};
use report::{Chapter, Draft, Gap, GapKind, Headline, Outcome, Standing};
use std::collections::BTreeSet;

/// Words the last line, and marks the problems that the cluster already has, unless the user also tests an upgrade.
pub(crate) fn conclude(cluster: &Cluster<'_>, draft: &mut Draft, tests_upgrade: bool) {
    select_namespaces(cluster, draft, tests_upgrade);

    let Some(change) = draft.chapters.iter_mut().find(|chapter| chapter.id == CHAPTER) else { return };
    change.judge();

    if tests_upgrade {
        let clause = match change.outcome {
            Outcome::Fail => "the change is not safe",
            Outcome::Error | Outcome::Skip => "the change could not be verified",
            _ => "the change has no failures",
        };
        draft.headline = std::mem::take(&mut draft.headline).caveat(clause);
        return;
    }

    draft.headline =
        Headline::default().about_change().passed(trial::describe_passed_change(change, draft.is_partial));
    draft.chapters.iter_mut().filter(|chapter| chapter.id != CHAPTER).for_each(mark_existing);
}

/// Hides the findings outside `--namespace`, except for those that the change causes there.
fn select_namespaces(cluster: &Cluster<'_>, draft: &mut Draft, tests_upgrade: bool) {
    let selected = cluster.pipeline.options.input.namespaces();
    if selected.is_empty() || !cluster.input.namespaces().is_empty() {
        return;
    }

    let view = &cluster.loaded.view;
    let others = namespaces_of(view).into_iter().filter(|name| !selected.contains(name));
    let others: BTreeSet<String> = others.map(str::to_owned).collect();
    let scope = Scope::everything(view, &others);

    let chapters = draft.chapters.iter_mut().filter(|chapter| chapter.id != CHAPTER);
    let hidden: Vec<_> = chapters.flat_map(|chapter| scope.filter(chapter)).collect();
    if !hidden.is_empty() {
        let subject = format!("existing findings outside namespace {}", sample(&selected));
        let gap = Gap::new(GapKind::Excluded, subject, "set by --namespace");
        draft.gaps.push(if tests_upgrade { gap.hiding(&hidden) } else { gap });
    }
}

fn mark_existing(chapter: &mut Chapter) {
    let counts_checks = chapter.headline_counts_checks();
    for finding in chapter.all_findings_mut().filter(|finding| finding.counts()) {
        finding.set_standing(Standing::Existing, "the cluster has this problem without the change");
    }

    // The chapter now passes, so its headline must say why.
    match existing_problems(std::slice::from_ref(chapter)) {
        Some(existing) if counts_checks => chapter.headline = format!("{existing} (existing, not counted)"),
        Some(_) => chapter.headline += " (existing, not counted)",
        None => {}
    }

    // A simulated loss or upgrade that did not finish says nothing about the change. Errors of the checks stay, because the
    // same checks judge the change.
    if !counts_checks && !chapter.errors.is_empty() {
        chapter.skipped = chapter.errors.first().cloned();
        let subject = format!("part of {}", chapter.title);
        let gaps = chapter.errors.drain(..).map(|error| Gap::new(GapKind::NotSimulated, &subject, error));
        chapter.gaps.extend(gaps);
    }
}
