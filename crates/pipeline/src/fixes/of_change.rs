//! `trial --base --fixes`: repeats the test of a change with patched manifests.

use super::{AppliedChange, FixRequest, Found, NOT_APPLIED, TRIALS_MAX, source_diffs};
use crate::clusters::{self, Part};
use crate::stages::Cluster;
use report::{Draft, Fixes};
use source::SourceEdits;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use trial::{FixSearch, PatchFile, Retrial, TrialRun};

impl FixRequest {
    /// Searches for the patches that fix what a change causes.
    pub(crate) fn search_in_change(
        &self,
        cluster: &Cluster<'_>,
        part: Option<Part<'_>>,
        seed: u64,
        draft: &Draft,
    ) -> Found {
        let Some(AppliedChange { change, view, origins }) = self.take_change() else {
            return Found::not_tested("no manifest was applied");
        };
        let Some(view) = &view else { return Found::not_tested(NOT_APPLIED) };

        let before = &cluster.loaded.view;
        let test = |patched: &trial::Change| {
            let mut chapter =
                trial::try_change(before, patched, &cluster.pipeline.config.parameters, seed).chapter;
            let (hidden, _) = cluster.review(&mut chapter, before, host::clock::now());
            if let Some(part) = part {
                clusters::qualify(&mut chapter, part);
            }
            TrialRun { chapters: vec![chapter], runbook: None, hidden }
        };

        let mut unpatched = draft.clone();
        unpatched.chapters.retain(|chapter| chapter.id == report::change::CHAPTER);

        let destination = self.destination(cluster.input);
        let search = FixSearch {
            view,
            draft: &unpatched,
            is_selected: &|object| cluster.scope.has_object(object),
            trial: Retrial::Change(&change, &test),
            trials_max: TRIALS_MAX,
            destination: Some(&destination),
            seed,
        };
        let (fixes, files) = search.run();
        Found { fixes, files, origins }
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
