//! The patches of `--fixes` as diffs of the user's manifests.

use report::{Fixes, ObjectRef};
use source::SourceEdits;
use std::collections::BTreeSet;
use std::path::Path;
use trial::{NEEDS_DECISION, ObjectChange, PatchFile};

const FILE_NAME: &str = "source.diff";

/// Returns a diff for the patches that keep the intent and one for the others, and names them in the report.
pub(super) fn of(
    fixes: &mut Fixes,
    patch_files: &[PatchFile],
    edits: &SourceEdits<'_>,
    directory: &Path,
) -> Vec<PatchFile> {
    // Half of a fix was never tested, so a patch that is left out takes those with it that the same findings need.
    let mut omitted = BTreeSet::new();
    loop {
        let diffs = without(&omitted, fixes, patch_files, edits.clone(), directory);

        let count = omitted.len();
        for patch in fixes.patches.iter().filter(|patch| patch.source_diff.is_none()) {
            omitted.extend(patch.together_with.iter().cloned());
        }
        if omitted.len() == count {
            return diffs;
        }
    }
}

fn without(
    omitted: &BTreeSet<ObjectRef>,
    fixes: &mut Fixes,
    patch_files: &[PatchFile],
    mut edits: SourceEdits<'_>,
    directory: &Path,
) -> Vec<PatchFile> {
    let mut diffs: Vec<PatchFile> = Vec::new();

    for needs_decision in [false, true] {
        let path =
            if needs_decision { format!("{NEEDS_DECISION}/{FILE_NAME}") } else { FILE_NAME.to_owned() };

        let changes = patch_files.iter().filter_map(|file| file.change.as_ref());
        for (patch, change) in fixes.patches.iter_mut().zip(changes) {
            if patch.needs_decision.is_some() != needs_decision {
                continue;
            }

            let edited = match change {
                _ if omitted.contains(&patch.object) => None,
                ObjectChange::Patch(operations) => edits.patch(&patch.object, operations),
                ObjectChange::Create { object, workload } => edits.create(object, workload),
                ObjectChange::Delete => edits.delete(&patch.object),
            };
            patch.source_diff = edited.map(|()| directory.join(&path).to_string_lossy().into_owned());
        }

        let diff = edits.take_diff();
        if !diff.is_empty() {
            let order = if diffs.is_empty() { String::new() } else { format!(", after ../{FILE_NAME}") };
            let text = format!("# Use git apply in the directory in which Seaworthy ran{order}.\n{diff}");
            diffs.push(PatchFile { path, text, change: None });
        }
    }
    diffs
}
