//! Repeats a run, to verify that it is deterministic and to inspect its trace.

use crate::format::{ScenarioFile, Settings};
use crate::key::Key;
use crate::run::{RecordOptions, Run, RunError, run};
use sim::{Divergence, Entry, Trace, TraceLevel};

/// The maximum number of trace entries that are recorded.
const ENTRIES_MAX: usize = 5_000_000;

/// A replay did not reproduce its key.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ReplayError {
    #[error(transparent)]
    Run(#[from] RunError),
    /// The scenario changed after the key was created.
    #[error(
        "cannot replay the run exactly, because {file} has changed; to use the changed file, remove `~{digest:08x}` from the run key (the ID of the run)"
    )]
    Changed { file: String, digest: u32 },
    /// The trace hash differs from the one in the key.
    #[error(
        "the simulator or a controller has changed, so the replay differs from the original run (new hash: {got:016x}); to replay anyway, remove `:{expected:016x}` from the run key (the ID of the run)"
    )]
    Hash { expected: u64, got: u64 },
    /// Two runs of the same key differ, which is a bug in Seaworthy.
    #[error("the simulated run is not deterministic (two runs with the same input differ): {0}")]
    Diverged(Box<Divergence>),
}

/// Runs a key again and verifies the result: against the key's trace hash or, if it has none, by running it
/// twice.
pub fn replay(file: &ScenarioFile, key: &Key, level: TraceLevel) -> Result<Run, ReplayError> {
    let trace_entries_max = if level == TraceLevel::Off { 0 } else { ENTRIES_MAX };
    replay_with(file, key, &RecordOptions { trace: level, trace_entries_max, ..RecordOptions::default() })
}

/// Like [`replay`], but can record more than the trace.
pub fn replay_with(file: &ScenarioFile, key: &Key, record: &RecordOptions) -> Result<Run, ReplayError> {
    if let (false, Some(digest)) = (key.is_of(file), key.digest) {
        return Err(ReplayError::Changed { file: file.file().to_owned(), digest });
    }
    let again = run(file, &key.settings, key.seed, record)?;
    let got = again.result.trace_hash;
    match key.trace_hash {
        _ if again.result.is_timed_out() => {}
        Some(expected) if expected != got => return Err(ReplayError::Hash { expected, got }),
        Some(_) => {}
        None => {
            // The run has completed once, so no timeout is needed, and one could cut only one of the two runs
            // short.
            prove(file, &Settings { watch: crate::RunMonitor::default(), ..key.settings.clone() }, key.seed)?;
        }
    }
    Ok(again)
}

/// Runs a seed twice and returns the trace hash. If the runs differ, [`ReplayError::Diverged`] shows both
/// sides of the first difference.
pub fn prove(file: &ScenarioFile, settings: &Settings, seed: u64) -> Result<u64, ReplayError> {
    let untraced = |_| run(file, settings, seed, &RecordOptions::default()).map(|run| run.result);
    let first = untraced(0)?;
    let second = untraced(1)?;
    if first == second {
        return Ok(first.trace_hash);
    }
    let record = RecordOptions {
        trace: TraceLevel::Steps,
        trace_entries_max: ENTRIES_MAX,
        ..RecordOptions::default()
    };
    let traced = |_| run(file, settings, seed, &record).map(|run| run.trace);
    let left = traced(0)?;
    let right = traced(1)?;
    let unseen = Divergence {
        seq_after: 0,
        seq_before: left.len(),
        exact: false,
        left: Vec::new(),
        right: Vec::new(),
    };
    let divergence = Trace::first_divergence(&left, &right).unwrap_or(unseen);
    Err(ReplayError::Diverged(Box::new(divergence)))
}

/// Selects entries of a trace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TraceFilter {
    /// A prefix of the process name.
    pub process: Option<String>,
    /// An object name, or any other text that the entry must contain.
    pub object: Option<String>,
    /// The kind of entry, such as `commit` or `send`.
    pub kind: Option<String>,
}

impl TraceFilter {
    /// Returns whether an entry matches.
    pub fn shows(&self, entry: &Entry) -> bool {
        let process = self.process.as_ref().is_none_or(|process| entry.process.starts_with(process.as_str()));
        let kind = self.kind.as_ref().is_none_or(|kind| kind == entry.kind);
        let names = |object: &String| {
            entry.subject.contains(object.as_str()) || entry.detail.contains(object.as_str())
        };
        process && kind && self.object.as_ref().is_none_or(names)
    }
}
