//! Records and replays guests during a prefix that several runs share.
//!
//! Runs that use the same seed up to some time are identical until then. Models are cheap enough to run
//! again, but guests are not. So the first run records each step of its guests and a snapshot at the end of
//! the prefix. In the other runs, a guest replays those steps without executing, and continues from the
//! snapshot.

use crate::instance::{End, Running, Snapshot, Step, Template};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A termination with the guest's log.
#[derive(Clone, Debug)]
pub(crate) struct Ended {
    pub(crate) end: End,
    /// The log lines of the last step.
    pub(crate) lines: Vec<String>,
    /// The tail of the log.
    pub(crate) log: Vec<String>,
}

struct Done {
    /// A digest of the input, which must match on replay.
    told: u64,
    outcome: Result<Step, Ended>,
    /// The digest of the guest's output so far.
    digest: u64,
}

/// The steps of one incarnation of a process, and its state at the end of the prefix.
struct Tape {
    steps: Vec<Done>,
    then: Snapshot,
}

/// The recordings of all guests during a shared prefix.
pub(crate) struct Past {
    /// The last instant of the prefix, on the guests' monotonic clock.
    until_ns: u64,
    tapes: Mutex<BTreeMap<(String, u32), Arc<Tape>>>,
}

impl Past {
    pub(crate) fn new(until_ns: u64) -> Self {
        Self { until_ns, tapes: Mutex::default() }
    }

    /// Returns whether an instant is within the prefix.
    pub(crate) fn includes(&self, now_ns: u64) -> bool {
        now_ns <= self.until_ns
    }

    fn tapes(&self) -> MutexGuard<'_, BTreeMap<(String, u32), Arc<Tape>>> {
        self.tapes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A guest that either executes or replays a recording.
pub(crate) struct Actor {
    template: Arc<Template>,
    state: State,
    digest: u64,
}

enum State {
    Runs(Running),
    Recorded { running: Running, steps: Vec<Done>, past: Arc<Past>, name: (String, u32) },
    Played { tape: Arc<Tape>, next: usize },
    Over,
}

impl Actor {
    /// Starts an incarnation of a process from a snapshot, with `seed` for its entropy.
    pub(crate) fn start(
        template: &Arc<Template>,
        from: &Snapshot,
        seed: u64,
        past: Option<&Arc<Past>>,
        name: (&str, u32),
    ) -> Self {
        let name = (name.0.to_owned(), name.1);
        let state = match past.map(|past| (past, past.tapes().get(&name).cloned())) {
            Some((_, Some(tape))) => State::Played { tape, next: 0 },
            recorded => {
                let mut running = template.resume(from);
                running.seed(seed);
                match recorded {
                    Some((past, _)) => {
                        State::Recorded { running, steps: Vec::new(), past: past.clone(), name }
                    }
                    None => State::Runs(running),
                }
            }
        };
        Self { template: template.clone(), state, digest: 0 }
    }

    /// Delivers messages and runs the guest until it is idle, like [`RunningGuest::step`].
    pub(crate) fn step(&mut self, frames: &[u8], now_ns: u64, wall_offset_ns: i64) -> Result<Step, Ended> {
        match &mut self.state {
            State::Recorded { past, .. } if !past.includes(now_ns) => self.keep(),
            State::Played { tape, next } if *next == tape.steps.len() => {
                self.state = State::Runs(self.template.resume(&tape.then));
            }
            _ => {}
        }
        match &mut self.state {
            State::Runs(running) => {
                let outcome = run(running, frames, now_ns, wall_offset_ns);
                self.digest = running.digest();
                outcome
            }
            State::Recorded { running, steps, .. } => {
                let outcome = run(running, frames, now_ns, wall_offset_ns);
                self.digest = running.digest();
                steps.push(Done {
                    told: digest(frames, now_ns, wall_offset_ns),
                    outcome: outcome.clone(),
                    digest: self.digest,
                });
                outcome
            }
            State::Played { tape, next } => {
                let done = &tape.steps[*next];
                *next += 1;
                let told = digest(frames, now_ns, wall_offset_ns);
                assert_eq!(done.told, told, "runs that share their past tell a program the same");
                self.digest = done.digest;
                done.outcome.clone()
            }
            State::Over => unreachable!("nobody runs what is gone"),
        }
    }

    /// Requests a path from the program. This ends recording or replay.
    pub(crate) fn ask(&mut self, path: &str) -> Option<String> {
        match &mut self.state {
            State::Recorded { .. } => self.keep(),
            State::Played { tape, .. } => self.state = State::Runs(self.template.resume(&tape.then)),
            State::Runs(_) | State::Over => {}
        }
        match &mut self.state {
            State::Runs(running) => running.ask(path),
            _ => None,
        }
    }

    /// Returns a digest of all its output, which is equal in identical runs.
    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }

    /// Stores the recording and continues without one.
    fn keep(&mut self) {
        match std::mem::replace(&mut self.state, State::Over) {
            State::Recorded { mut running, steps, past, name } => {
                let then = self.template.copy(&mut running);
                past.tapes().entry(name).or_insert_with(|| Arc::new(Tape { steps, then }));
                self.state = State::Runs(running);
            }
            other => self.state = other,
        }
    }
}

impl Drop for Actor {
    /// A process that was killed, or has been idle since the prefix ended, also needs its recording stored.
    fn drop(&mut self) {
        self.keep();
    }
}

fn run(running: &mut Running, frames: &[u8], now_ns: u64, wall_offset_ns: i64) -> Result<Step, Ended> {
    running.tell_bytes(frames);
    running.step(now_ns, wall_offset_ns).map_err(|end| Ended {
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
