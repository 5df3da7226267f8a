//! The known differences from the recordings, as listed in `exceptions.yaml`.

use crate::compare::Difference;
use object::Value;
use std::collections::BTreeSet;

/// The paths at which some runs of one recording are known to differ.
#[derive(Debug)]
pub struct Exception {
    pub recording: String,
    pub mode: String,
    pub seeds: Vec<u64>,
    pub paths: Vec<String>,
    /// The ID of the row in `docs/DIVERGENCE.md` that describes the cause.
    pub divergence: String,
    pub reason: String,
}

/// Reads all exceptions.
pub fn read() -> Vec<Exception> {
    let path = "crates/testing/conformance/exceptions.yaml";
    let text = std::fs::read_to_string(testkit::in_workspace(path))
        .unwrap_or_else(|error| panic!("{path}: {error}"));
    let causes = object::yaml::parse(&text).unwrap_or_else(|error| panic!("{path}: {error}"));

    let exception = |cause: &Value, case: &Value| Exception {
        recording: case["recording"].str().to_owned(),
        mode: case["mode"].str().to_owned(),
        seeds: case["seeds"].items().iter().map(|seed| seed.int().unsigned_abs()).collect(),
        paths: case["paths"].items().iter().map(|path| path.str().to_owned()).collect(),
        divergence: cause["divergence"].str().to_owned(),
        reason: cause["reason"].str().to_owned(),
    };
    let cases =
        causes.items().iter().flat_map(|cause| cause["cases"].items().iter().map(move |case| (cause, case)));
    cases.map(|(cause, case)| exception(cause, case)).collect()
}

/// Returns a message for each difference of a run that is not listed, and for each exception that does not occur.
pub fn mismatches(
    exceptions: &[Exception],
    recording: &str,
    mode: &str,
    seed: u64,
    differences: &[Difference],
) -> Vec<String> {
    let mut listed: BTreeSet<&String> = exceptions
        .iter()
        .filter(|it| it.recording == recording && it.mode == mode && it.seeds.contains(&seed))
        .flat_map(|it| &it.paths)
        .collect();

    let run = format!("{recording}, {mode}, seed {seed}");
    let mut messages = Vec::new();
    for difference in differences {
        if !listed.remove(&difference.path) {
            messages.push(format!("{run}: {difference}"));
        }
    }

    messages
        .extend(listed.iter().map(|path| format!("{run}: {path} no longer differs; remove the exception")));
    messages
}
