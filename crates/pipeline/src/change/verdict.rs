//! Makes the verdict of a trial about the change.

use crate::input::{namespaces_of, sample};
use crate::select::Scope;
use crate::stages::Cluster;
use report::change::{CHAPTER, existing_problems};
use report::claims::Event;
use report::{Chapter, Draft, Gap, GapKind, Headline, Outcome, Standing};
use std::collections::BTreeSet;

/// Marks the problems that the cluster already has, unless the user also tests an upgrade.
pub(crate) fn conclude(cluster: &Cluster<'_>, draft: &mut Draft, tests_upgrade: bool) {
    select_namespaces(cluster, draft, tests_upgrade);

    if tests_upgrade {
        draft.headline = std::mem::take(&mut draft.headline).mentioning_change();
        return;
    }
    draft.headline = Headline::default().about_change();

    // What is new with the change has moved to its chapter.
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

    let lasting = lasting_harms(&draft.chapters);
    let chapters = draft.chapters.iter_mut().filter(|chapter| chapter.id != CHAPTER);
    let hidden: Vec<_> = chapters.flat_map(|chapter| scope.filter(chapter)).collect();
    if !hidden.is_empty() {
        let subject = format!("existing findings outside namespace {}", sample(&selected));
        let gap = Gap::new(GapKind::Excluded, subject, "set by --namespace");
        draft.gaps.push(if tests_upgrade { gap.hiding(&hidden) } else { gap });
    }

    // Here the namespace is the target of the change, so it does not say that the others may break.
    if tests_upgrade
        && hidden.iter().any(|finding| {
            finding.counts() && (finding.outcome == Outcome::Fail || lasting.contains(&finding.identity))
        })
    {
        let gap = Gap::new(GapKind::NotVerified, "other namespaces", "--namespace hides their failures");
        draft.gaps.push(gap.remedy("run the trial without --namespace"));
    }
}

/// Returns the identities of the findings about lasting harm in an upgrade. They prevent a "Go" even as warnings.
fn lasting_harms(chapters: &[Chapter]) -> BTreeSet<String> {
    let upgrades =
        chapters.iter().flat_map(|chapter| &chapter.claims).filter(|claims| claims.event != Event::Loss);
    let evidence = upgrades.flat_map(|claims| claims.iter()).flat_map(|claim| claim.evidence());

    evidence.filter(|seen| seen.result.is_lasting()).filter_map(|seen| seen.identity.clone()).collect()
}

fn mark_existing(chapter: &mut Chapter) {
    for finding in chapter.all_findings_mut().filter(|finding| finding.counts()) {
        finding.set_standing(Standing::Existing, "the cluster has this problem without the change");
    }

    // The chapter no longer fails, so its headline must say why.
    let existing = existing_problems(std::slice::from_ref(chapter));
    match (&mut chapter.claims, existing) {
        (Some(claims), _) => claims.remarks.push("only what the change adds counts".to_owned()),
        (None, Some(existing)) => chapter.headline = format!("{existing} (existing, not counted)"),
        (None, None) => {}
    }

    // A simulated loss or upgrade that did not finish says nothing about the change. Errors of the checks stay, because the
    // same checks judge the change.
    if chapter.claims.is_some() && !chapter.errors.is_empty() {
        chapter.skipped = chapter.errors.first().cloned();
        let subject = format!("part of {}", chapter.title);
        let gaps = chapter.errors.drain(..).map(|error| Gap::new(GapKind::NotSimulated, &subject, error));
        chapter.gaps.extend(gaps);
    }
}
