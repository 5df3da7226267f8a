//! Records and replays guests during a prefix that several runs share.
//!
//! Runs that use the same seed up to some time are identical until then. Models are cheap enough to run
//! again, but guests are not. So the first run records each step of its guests and a snapshot at the end of
//! the prefix. In the other runs, a guest replays those steps without executing, and continues from the
//! snapshot.

use crate::instance::{RunningGuest, Snapshot, Step, Template, Termination};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A termination with the guest's log.
#[derive(Clone, Debug)]
pub(crate) struct TerminationWithLog {
    pub(crate) end: Termination,
    /// The log lines of the last step.
    pub(crate) lines: Vec<String>,
    /// The tail of the log.
    pub(crate) log: Vec<String>,
}

struct RecordedStep {
    /// A digest of the input, which must match on replay.
    input_digest: u64,
    outcome: Result<Step, TerminationWithLog>,
    /// The digest of the guest's output so far.
    digest: u64,
}

/// The steps of one incarnation of a process, and its state at the end of the prefix.
struct Recording {
    steps: Vec<RecordedStep>,
    then: Snapshot,
}

/// The recordings of all guests during a shared prefix.
pub(crate) struct PrefixRecordings {
    /// The last instant of the prefix, on the guests' monotonic clock.
    until_ns: u64,
    recordings: Mutex<BTreeMap<(String, u32), Arc<Recording>>>,
}

impl PrefixRecordings {
    pub(crate) fn new(until_ns: u64) -> Self {
        Self { until_ns, recordings: Mutex::default() }
    }

    /// Returns whether an instant is within the prefix.
    pub(crate) fn includes(&self, now_ns: u64) -> bool {
        now_ns <= self.until_ns
    }

    fn recordings(&self) -> MutexGuard<'_, BTreeMap<(String, u32), Arc<Recording>>> {
        self.recordings.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A guest that either executes or replays a recording.
pub(crate) struct GuestExecutor {
    template: Arc<Template>,
    state: ExecutorState,
    digest: u64,
}

enum ExecutorState {
    Runs(RunningGuest),
    Recorded {
        running: RunningGuest,
        steps: Vec<RecordedStep>,
        past: Arc<PrefixRecordings>,
        name: (String, u32),
    },
    Played {
        recording: Arc<Recording>,
        next: usize,
    },
    Over,
}

impl GuestExecutor {
    /// Starts an incarnation of a process from a snapshot, with `seed` for its entropy.
    pub(crate) fn start(
        template: &Arc<Template>,
        from: &Snapshot,
        seed: u64,
        past: Option<&Arc<PrefixRecordings>>,
        name: (&str, u32),
    ) -> Self {
        let name = (name.0.to_owned(), name.1);
        let state = match past.map(|past| (past, past.recordings().get(&name).cloned())) {
            Some((_, Some(recording))) => ExecutorState::Played { recording, next: 0 },
            recorded => {
                let mut running = template.resume(from);
                running.seed(seed);
                match recorded {
                    Some((past, _)) => {
                        ExecutorState::Recorded { running, steps: Vec::new(), past: past.clone(), name }
                    }
                    None => ExecutorState::Runs(running),
                }
            }
        };
        Self { template: template.clone(), state, digest: 0 }
    }

    /// Delivers messages and runs the guest until it is idle, like [`RunningGuest::step`].
    pub(crate) fn step(
        &mut self,
        frames: &[u8],
        now_ns: u64,
        wall_offset_ns: i64,
    ) -> Result<Step, TerminationWithLog> {
        match &mut self.state {
            ExecutorState::Recorded { past, .. } if !past.includes(now_ns) => self.keep(),
            ExecutorState::Played { recording, next } if *next == recording.steps.len() => {
                self.state = ExecutorState::Runs(self.template.resume(&recording.then));
            }
            _ => {}
        }
        match &mut self.state {
            ExecutorState::Runs(running) => {
                let outcome = run(running, frames, now_ns, wall_offset_ns);
                self.digest = running.digest();
                outcome
            }
            ExecutorState::Recorded { running, steps, .. } => {
                let outcome = run(running, frames, now_ns, wall_offset_ns);
                self.digest = running.digest();
                steps.push(RecordedStep {
                    input_digest: digest(frames, now_ns, wall_offset_ns),
                    outcome: outcome.clone(),
                    digest: self.digest,
                });
                outcome
            }
            ExecutorState::Played { recording, next } => {
                let done = &recording.steps[*next];
                *next += 1;
                let input_digest = digest(frames, now_ns, wall_offset_ns);
                assert_eq!(
                    done.input_digest, input_digest,
                    "runs that share their past tell a program the same"
                );
                self.digest = done.digest;
                done.outcome.clone()
            }
            ExecutorState::Over => unreachable!("a finished executor is not run again"),
        }
    }

    /// Requests a path from the program. This ends recording or replay.
    pub(crate) fn ask(&mut self, path: &str) -> Option<String> {
        match &mut self.state {
            ExecutorState::Recorded { .. } => self.keep(),
            ExecutorState::Played { recording, .. } => {
                self.state = ExecutorState::Runs(self.template.resume(&recording.then))
            }
            ExecutorState::Runs(_) | ExecutorState::Over => {}
        }
        match &mut self.state {
            ExecutorState::Runs(running) => running.ask(path),
            _ => None,
        }
    }

    /// Returns a digest of all its output, which is equal in identical runs.
    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }

    /// Stores the recording and continues without one.
    fn keep(&mut self) {
        match std::mem::replace(&mut self.state, ExecutorState::Over) {
            ExecutorState::Recorded { mut running, steps, past, name } => {
                let then = self.template.copy(&mut running);
                past.recordings().entry(name).or_insert_with(|| Arc::new(Recording { steps, then }));
                self.state = ExecutorState::Runs(running);
            }
            other => self.state = other,
        }
    }
}

impl Drop for GuestExecutor {
    /// A process that was killed, or has been idle since the prefix ended, also needs its recording stored.
    fn drop(&mut self) {
        self.keep();
    }
}

fn run(
    running: &mut RunningGuest,
    frames: &[u8],
    now_ns: u64,
    wall_offset_ns: i64,
) -> Result<Step, TerminationWithLog> {
    running.tell_bytes(frames);
    running.step(now_ns, wall_offset_ns).map_err(|end| TerminationWithLog {
        end,
        lines: running.take_lines(),
        log: running.log().map(ToOwned::to_owned).collect(),
    })
}

/// Returns a digest of a step's input and clocks.
fn digest(frames: &[u8], now_ns: u64, wall_offset_ns: i64) -> u64 {
    let clocks = [now_ns.to_le_bytes(), wall_offset_ns.to_le_bytes()];
    object::fnv::digest(frames.iter().chain(clocks.iter().flatten()))
}
