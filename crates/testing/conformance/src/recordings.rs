//! Loads the recordings of real controllers.

use object::Value;
use std::path::PathBuf;

/// The scenarios that were used to write the simulated controllers.
pub const ORIGINAL: &str = "histories";
/// The scenarios that were recorded afterwards.
pub const LATER: &str = "own-histories";

fn root() -> PathBuf {
    testkit::in_workspace("crates/testing/conformance/recordings")
}

/// Reads all recordings of a directory, by name.
pub fn recordings(directory: &str) -> Vec<(String, Value)> {
    let mut files: Vec<PathBuf> = std::fs::read_dir(root().join(directory))
        .expect("the recordings are there")
        .map(|entry| entry.expect("a readable directory").path())
        .filter(|path| path.extension().is_some_and(|e| e == "json"))
        .collect();
    files.sort();

    files
        .into_iter()
        .map(|path| {
            let name = path.file_stem().and_then(|s| s.to_str()).expect("a plain name").to_owned();
            let bytes = std::fs::read(&path).expect("a readable recording");
            (name, object::json::parse(&bytes).expect("a recording is JSON"))
        })
        .collect()
}
