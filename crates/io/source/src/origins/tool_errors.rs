//! Finds the file that an error of Helm or Kustomize names.

use super::location;
use report::Location;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Returns the first of a unit's inputs that a message names, with the line if it has the form `FILE:LINE`.
pub fn location_in_error(message: &str, root: &Path, inputs: &BTreeSet<PathBuf>) -> Option<Location> {
    for word in message.split([' ', '\n', '"', '\'', '(', ')']) {
        let mut parts = word.trim_start_matches("./").split(':');
        let named = parts.next().unwrap_or_default();
        let line = parts.next().and_then(|line| line.parse().ok());

        // Helm starts a path with the name of the chart, which need not be that of its directory.
        let in_chart = named.split_once('/').map(|(_, rest)| rest).filter(|rest| rest.contains("templates/"));
        let ending = in_chart.unwrap_or(named);

        let files = inputs.iter().filter(|file| ending.contains('.') && file.ends_with(ending));
        if let Some(file) = files.min_by_key(|file| file.iter().count()) {
            return location(&root.join(file), line.unwrap_or(1));
        }
    }
    None
}
