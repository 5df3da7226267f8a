//! The files that Flux omits from a source. The patterns have the syntax of `.gitignore`.

use super::tree::Tree;
use globset::{GlobBuilder, GlobMatcher};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

struct Rule {
    directory: PathBuf,
    pattern: GlobMatcher,
    is_exception: bool,
}

/// Removes the paths that `.sourceignore` files or the source's `spec.ignore` exclude, and returns those files.
pub(super) fn apply(tree: &Tree, spec_ignore: &str, paths: &mut Vec<PathBuf>) -> Vec<PathBuf> {
    let directories: BTreeSet<&Path> = paths.iter().flat_map(|path| path.ancestors().skip(1)).collect();

    let mut rules = Vec::new();
    let mut files = Vec::new();
    for directory in directories {
        let file = directory.join(".sourceignore");
        if let Ok(text) = tree.text(&file) {
            rules.extend(text.lines().filter_map(|line| Rule::parse(directory, line)));
            files.push(file);
        }
    }
    rules.extend(spec_ignore.lines().filter_map(|line| Rule::parse(Path::new(""), line)));

    paths.retain(|path| rules.iter().rfind(|rule| rule.matches(path)).is_none_or(|rule| rule.is_exception));
    files
}

impl Rule {
    fn parse(directory: &Path, line: &str) -> Option<Self> {
        let line = Some(line.trim()).filter(|line| !line.is_empty() && !line.starts_with('#'))?;
        let text = line.trim_start_matches('!').trim_end_matches('/');
        let anchored =
            if text.contains('/') { text.trim_start_matches('/').to_owned() } else { format!("**/{text}") };

        let pattern = GlobBuilder::new(&anchored).literal_separator(true).build().ok()?.compile_matcher();
        Some(Self { directory: directory.to_owned(), pattern, is_exception: line.starts_with('!') })
    }

    fn matches(&self, path: &Path) -> bool {
        let Ok(relative) = path.strip_prefix(&self.directory) else { return false };
        relative.ancestors().any(|part| !part.as_os_str().is_empty() && self.pattern.is_match(part))
    }
}
