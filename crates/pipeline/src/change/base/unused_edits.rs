//! Finds the changed files whose effect no rendering shows. They may reach a cluster with other values, or through another tool.

use super::pairs::Pair;
use super::snapshot::Snapshot;
use super::{Environments, is_lone_chart};
use report::{Gap, GapKind};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The extensions of the files from which other tools generate manifests.
const GENERATORS: [&str; 5] = ["cue", "gotmpl", "jsonnet", "libsonnet", "tpl"];
const MANIFEST_BYTES_MAX: u64 = 16 << 20;

pub(super) fn gaps(environments: &Environments, snapshot: &Snapshot, paths: &[PathBuf]) -> Vec<Gap> {
    let used: BTreeSet<&PathBuf> = environments.values().flatten().flat_map(used_files).collect();
    let paths: Vec<PathBuf> = paths.iter().filter_map(|path| snapshot.relative(path)).collect();

    // Any YAML file may hold the values of a chart or a generator.
    let takes_values = environments.values().flatten().any(|pair| is_lone_chart(pair.unit()))
        || snapshot.files().any(|file| is_generator(file));

    let mut gaps = Vec::new();
    for file in &snapshot.edited {
        if !used.contains(file)
            && may_be_deployed(file)
            && paths.iter().any(|path| file.starts_with(path))
            && (takes_values || is_for_kubernetes(file, snapshot))
        {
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

/// Returns whether a file resembles a manifest in either version, or may be a patch of the kustomization beside it.
fn is_for_kubernetes(file: &Path, snapshot: &Snapshot) -> bool {
    [&snapshot.root, &snapshot.work_tree].into_iter().any(|root| {
        let Some(path) =
            root.join(file).canonicalize().ok().filter(|path| path.starts_with(root) && path.is_file())
        else {
            return false;
        };
        let is_other =
            host::files::read_text(&path, MANIFEST_BYTES_MAX).is_ok_and(|text| !text.contains("apiVersion"));

        !is_other || path.parent().is_some_and(source::repository::is_kustomization)
    })
}

fn is_generator(file: &Path) -> bool {
    has_extension(file, &GENERATORS)
        || file.iter().any(|part| part.as_encoded_bytes().starts_with(b"helmfile"))
}

pub(super) fn may_be_deployed(file: &Path) -> bool {
    let is_hidden = file.iter().any(|part| part.as_encoded_bytes().starts_with(b"."));
    let is_source = has_extension(file, &["yaml", "yml"]) || has_extension(file, &GENERATORS);

    is_source && !is_hidden && !file.ends_with("seaworthy.yaml")
}

fn has_extension(file: &Path, extensions: &[&str]) -> bool {
    file.extension().is_some_and(|ending| extensions.iter().any(|known| ending == *known))
}
