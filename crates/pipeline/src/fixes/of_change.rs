//! `trial --base --fixes`: repeats the test of a change with patched manifests.

use super::{AppliedChange, FixRequest, Found, NOT_APPLIED, TRIALS_MAX, source_diffs};
use crate::clusters::{self, Part};
use crate::failure::Failure;
use crate::stages::Cluster;
use object::ObjectExt;
use report::{Chapter, Draft, Examined, Fixes};
use source::{Loaded, SourceEdits};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use trial::{Change, ChangeUnit, FixSearch, PatchFile, Retrial, TrialRun};

/// An environment that is tested without a cluster.
#[derive(Clone, Copy)]
pub(crate) struct Offline<'a> {
    /// Set if it is one of several.
    pub(crate) part: Option<Part<'a>>,
    /// Returns the objects that exist before a change. A patch to an unchanged unit adds to them.
    pub(crate) install: &'a (dyn Fn(&Change) -> Result<Loaded, Failure> + Sync),
}

impl FixRequest {
    /// Searches for the patches that fix what a change causes.
    pub(crate) fn search_in_change(
        &self,
        applied: Option<AppliedChange>,
        cluster: &Cluster<'_>,
        offline: Option<Offline<'_>>,
        seed: u64,
        draft: &Draft,
    ) -> Result<Found, Failure> {
        let Some(AppliedChange { change, view, origins }) = applied else {
            return Ok(Found::not_tested("no manifest was applied"));
        };
        let mut unpatched = draft.clone();
        unpatched.chapters.retain(|chapter| chapter.id == report::change::CHAPTER);

        let view = match (view, offline) {
            (None, _) => return Ok(Found::not_tested(NOT_APPLIED)),
            (Some(view), None) => view,
            (Some(_), Some(offline)) => (offline.install)(&deployed(&change, &unpatched.chapters))?.view,
        };
        let test = |patched: &Change| repeat(patched, cluster, offline, seed);

        let destination = self.destination(cluster.input);
        let search = FixSearch {
            view: &view,
            draft: &unpatched,
            is_selected: &|object| cluster.scope.has_object(object),
            trial: Retrial::Change(&change, &test),
            trials_max: TRIALS_MAX,
            destination: Some(&destination),
            seed,
        };
        let (fixes, files) = search.run();
        Ok(Found { fixes, files, origins })
    }

    /// Writes the patches of one environment. `inputs` has the files of all environments, including the unchanged ones.
    pub(crate) fn write_one_of(
        &self,
        found: &BTreeMap<String, Found>,
        inputs: &BTreeMap<&String, Vec<PathBuf>>,
        draft: &mut Draft,
    ) {
        let rank = |fixes: &Fixes| (fixes.patches.is_empty(), fixes.unfixed.is_empty());
        let Some((name, chosen)) = found.iter().min_by_key(|(_, it)| rank(&it.fixes)) else {
            return self.write(Found::not_tested("no manifest was applied"), BTreeSet::new(), draft);
        };

        // A shared file is edited only if the same edits have passed in each environment that reads it.
        let diffs = self.diffs_of(chosen);
        let mut shared = BTreeSet::new();
        for (other, files) in inputs {
            if found.get(*other).is_none_or(|it| self.diffs_of(it) != diffs) {
                shared.extend(files.iter().cloned());
            }
        }

        let mut chosen = chosen.clone();
        if found.len() > 1 && !chosen.fixes.patches.is_empty() {
            chosen.fixes.summary += &format!(" This is the result for environment {name}.");
        }
        self.write(chosen, shared, draft);
    }

    fn diffs_of(&self, found: &Found) -> Vec<PatchFile> {
        let edits = SourceEdits::new(&found.origins);
        source_diffs::of(&mut found.fixes.clone(), &found.files, &edits, &self.directory.path)
    }
}

fn repeat(change: &Change, cluster: &Cluster<'_>, offline: Option<Offline<'_>>, seed: u64) -> TrialRun {
    let mut chapter = match offline.map(|offline| (offline.install)(change)).transpose() {
        Ok(installed) => {
            let before = &installed.as_ref().unwrap_or(cluster.loaded).view;
            trial::try_change(before, change, &cluster.pipeline.config.parameters, seed).chapter
        }
        Err(failure) => {
            let mut failed = Chapter::new(report::change::CHAPTER, "", Examined::NOTHING);
            failed.errors.push(failure.message);
            failed
        }
    };

    let (hidden, _) = cluster.review(&mut chapter, &cluster.loaded.view, host::clock::now());
    if let Some(part) = offline.and_then(|offline| offline.part) {
        clusters::qualify(&mut chapter, part);
    }
    TrialRun { chapters: vec![chapter], runbook: None, hidden }
}

/// Returns a change whose base is the working tree. It includes the unchanged units in the namespaces of the findings, because a
/// Service and its pods may be in different units.
fn deployed(change: &Change, chapters: &[Chapter]) -> Change {
    let findings = chapters.iter().flat_map(Chapter::unranked_findings);
    let namespaces: BTreeSet<&str> =
        findings.map(|it| it.object.namespace.as_str()).filter(|name| !name.is_empty()).collect();
    let is_near = |unit: &&ChangeUnit| {
        namespaces.contains(unit.namespace.as_str())
            || unit.manifests.iter().any(|it| namespaces.contains(it.namespace()))
    };

    let mut deployed = change.clone();
    deployed.units.extend(change.context.iter().filter(is_near).cloned());
    for unit in &mut deployed.units {
        unit.previous = Some(unit.manifests.clone());
        unit.previous_namespace = None;
    }
    deployed
}
