//! Finds the changed files whose effect no rendering shows. They may reach a cluster with other values, or through another tool.

use super::pairs::Pair;
use super::snapshot::Snapshot;
use super::{Environments, is_lone_chart};
use report::{Gap, GapKind};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The extensions of manifests, and of the files from which tools generate them.
const EXTENSIONS: [&str; 7] = ["cue", "gotmpl", "jsonnet", "libsonnet", "tpl", "yaml", "yml"];

pub(super) fn gaps(environments: &Environments, snapshot: &Snapshot, paths: &[PathBuf]) -> Vec<Gap> {
    let used: BTreeSet<&PathBuf> = environments.values().flatten().flat_map(used_files).collect();
    let paths: Vec<PathBuf> = paths.iter().filter_map(|path| snapshot.relative(path)).collect();

    let mut gaps = Vec::new();
    for file in &snapshot.edited {
        if !used.contains(file) && may_be_deployed(file) && paths.iter().any(|path| file.starts_with(path)) {
            let reason = "the file has changed, but nothing that was rendered shows its effect";
            let gap = Gap::new(GapKind::NotVerified, file.display().to_string(), reason);
            gaps.push(gap.remedy(
                "list a new manifest in its kustomization, or pass a chart the values that use the file",
            ));
        }
    }
    gaps
}

/// The values of a chart that stands alone are unknown, so its templates count only if they have produced an object.
fn used_files(pair: &Pair) -> Vec<&PathBuf> {
    let is_same = pair.deploys_the_same() == Some(true);

    let mut files = Vec::new();
    for unit in pair.versions() {
        if !is_lone_chart(unit) || unit.objects().is_empty() && !is_same {
            files.extend(&unit.inputs);
        } else if !is_same {
            files.extend(unit.objects().iter().flat_map(|object| &object.file));
            files.extend(unit.inputs.iter().filter(|file| is_always_read(file)));
            files.extend(&unit.values_files);
        }
    }
    files
}

fn is_always_read(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    name == "Chart.yaml" || name == "values.yaml" || name.starts_with('_')
}

pub(super) fn may_be_deployed(file: &Path) -> bool {
    let has_extension =
        file.extension().is_some_and(|ending| EXTENSIONS.iter().any(|known| ending == *known));
    let is_hidden = file.iter().any(|part| part.as_encoded_bytes().starts_with(b"."));

    has_extension && !is_hidden && !file.ends_with("seaworthy.yaml")
}
