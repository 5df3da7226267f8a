//! Reads the rule files that `--rules` names.

use crate::failure::Failure;
use crate::files;
use report::{Gap, GapKind};
use rules::RuleSet;
use std::path::{Path, PathBuf};

const BYTES_MAX: u64 = 4 << 20;

/// Reads files, and the YAML files directly in directories.
pub fn read(paths: &[PathBuf]) -> Result<RuleSet, Failure> {
    let mut rules = RuleSet::default();
    for path in paths {
        for file in if path.is_dir() { files_in(path)? } else { vec![path.clone()] } {
            let parsed = RuleSet::parse(&file.display().to_string(), &files::read(&file, BYTES_MAX)?);
            rules.extend(parsed.map_err(|error| Failure::usage(error.to_string()))?);
        }
    }
    Ok(rules)
}

/// Returns the visible subdirectories of rule directories, which [`read`] skips.
pub(crate) fn skipped_directories(paths: &[PathBuf]) -> Vec<Gap> {
    let entries = paths.iter().flat_map(std::fs::read_dir).flatten().flatten();
    let visible = entries.filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));

    let gap = |path: PathBuf| {
        Gap::new(GapKind::Excluded, format!("rules in {}", path.display()), "subdirectories are not read")
    };
    visible.map(|entry| entry.path()).filter(|path| path.is_dir()).map(gap).collect()
}

/// Subdirectories are skipped: a mounted ConfigMap has each file a second time in `..data`.
fn files_in(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let entries =
        std::fs::read_dir(directory).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut files: Vec<PathBuf> =
        entries.map_err(|error| Failure::usage(format!("cannot read {}: {error}", directory.display())))?;
    files.retain(|file| !file.is_dir() && file.extension().is_some_and(|end| end == "yaml" || end == "yml"));
    if files.is_empty() {
        return Err(Failure::usage(format!(
            "the directory {} has no rule files (*.yaml)",
            directory.display()
        )));
    }
    files.sort();
    Ok(files)
}
