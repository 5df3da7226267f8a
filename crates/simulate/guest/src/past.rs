//! The past that runs share: one runs it, the others play what it did.
//!
//! Runs with one seed up to a moment are one run until then. Models are cheap enough to do it all again; a guest is not. So
//! the first run keeps what each of its guests did, step by step, and a copy of it at the moment; in all others a guest says
//! the same again without running, and goes on from the copy.

use crate::instance::{End, Running, Snapshot, Step, Template};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A program came to its end.
#[derive(Clone, Debug)]
pub(crate) struct Ended {
    pub(crate) end: End,
    /// What it logged since it last rested.
    pub(crate) lines: Vec<String>,
    /// The newest lines of its log.
    pub(crate) log: Vec<String>,
}

/// What a guest did once.
struct Done {
    /// A digest of what it was told, which must be the same again.
    told: u64,
    outcome: Result<Step, Ended>,
    /// What it had said by then, in one number.
    digest: u64,
}

/// All that one incarnation of a process did, and what it was at the moment.
struct Tape {
    steps: Vec<Done>,
    then: Snapshot,
}

/// What the guests of a run did up to a moment.
pub(crate) struct Past {
    /// The last moment of it, by the guests' monotonic clock in nanoseconds.
    until_ns: u64,
    tapes: Mutex<BTreeMap<(String, u32), Arc<Tape>>>,
}

impl Past {
    pub(crate) fn new(until_ns: u64) -> Self {
        Self { until_ns, tapes: Mutex::default() }
    }

    /// Tells whether a moment belongs to it.
    pub(crate) fn includes(&self, now_ns: u64) -> bool {
        now_ns <= self.until_ns
    }

    fn tapes(&self) -> MutexGuard<'_, BTreeMap<(String, u32), Arc<Tape>>> {
        self.tapes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A guest as its process sees it: it runs, or its past is played.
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
    /// Starts an incarnation of a process from a copy; `seed` begins its entropy.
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

    /// Tells the guest something and lets it run until it rests, as [`Running::step`].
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

    /// Asks what the program has at a path; only after the past.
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

    /// Gives a number that folds all it ever said: equal runs have equal ones.
    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }

    /// Ends the recording of what is past now.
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
    /// A process that was killed, or has rested since, has a past as well.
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

/// Folds what a guest is told and when.
fn digest(frames: &[u8], now_ns: u64, wall_offset_ns: i64) -> u64 {
    let clocks = [now_ns.to_le_bytes(), wall_offset_ns.to_le_bytes()];
    object::fnv::digest(frames.iter().chain(clocks.iter().flatten()))
}
