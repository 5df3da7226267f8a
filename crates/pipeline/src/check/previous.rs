//! `--previous`: an earlier export of the cluster's objects, or the report of an earlier run.

use super::CheckOptions;
use crate::failure::Failure;
use crate::stages::Cluster;
use crate::{baseline, files};
use report::{Draft, Gap, GapKind, Problem, ProblemKind, Report};
use source::{LoadProblem, Loaded, Origin};
use std::path::Path;

#[derive(Default)]
pub(super) struct Previous {
    pub objects: Option<Loaded>,
    pub report: Option<Report>,
}

impl Previous {
    pub(super) fn read(
        cluster: &Cluster<'_>,
        options: &CheckOptions,
        draft: &mut Draft,
    ) -> Result<Self, Failure> {
        let mut previous = Self::default();

        if let Some(path) = &options.previous {
            previous.report = read_report(path);

            if previous.report.is_none() {
                let options =
                    source::Options { namespace: cluster.input.namespace(), ..source::Options::default() };
                note_objects(draft, previous.objects.insert(source::read_path(path, &options)?));
            } else if options.probe.is_none() {
                return Err(Failure::usage("--previous is a report, which only --probe uses")
                    .hint("add --probe, or compare the findings of two runs with --baseline"));
            }
        }

        let unusable =
            |reason: String| Gap::new(GapKind::NotVerified, "changes since the previous run", reason);
        if let Some(path) =
            options.previous_report.as_ref().filter(|_| previous.report.is_none() && options.probe.is_some())
        {
            previous.report = read_report(path);
            if previous.report.is_none() {
                draft.gaps.push(unusable(format!("{} is not a readable JSON report", path.display())));
            }
        }

        // The name of a report's source has the API server's URL, and may also have the selection.
        if let Origin::Cluster { server, .. } = &cluster.loaded.origin
            && let Some(other) =
                previous.report.take_if(|report| !report.source.name.contains(&redact::text(server)))
        {
            draft.gaps.push(unusable(format!("the previous report is about {}", other.source.name)));
        }
        Ok(previous)
    }
}

fn read_report(path: &Path) -> Option<Report> {
    // A pipe can be read only once, and may have objects.
    let text = path.is_file().then(|| files::read(path, baseline::BYTES_MAX))?.ok()?;
    report::write::from_json(&text).ok()
}

/// Adds a note about the `--previous` input, and its read errors.
fn note_objects(draft: &mut Draft, previous: &Loaded) {
    let objects = previous.objects;
    let then = previous.view.now().rfc3339();
    draft.notes.push(format!(
        "restarts are counted since {then} (--previous has {})",
        report::plural(objects, "object")
    ));
    let message = |problem: &LoadProblem| format!("--previous: {problem}");
    let problems =
        previous.problems.iter().map(|problem| Problem::new(ProblemKind::CouldNotLook, message(problem)));
    draft.problems.extend(problems);
}
