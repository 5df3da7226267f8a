//! Lets runs reuse the work that a guest did in earlier runs.
//!
//! A guest's output depends only on its seed and on its input so far. So each step is recorded under a digest of
//! both, and a later run that gives the guest the same input gets the recorded output. At the first input that is
//! new, the guest is restored from the latest snapshot and executes the steps since then. It takes snapshots on the
//! way, because two runs have now needed these steps. Models are cheap enough to run again.

use crate::instance::{RunningGuest, Snapshot, Step, Template, Termination};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The memory after which the older half of a program's recordings is dropped.
const GENERATION_BYTES_MAX: usize = 512 << 20;
/// The work between two snapshots, in virtual time. It takes a few times as long as a snapshot.
const SNAPSHOT_EVERY_NS: u64 = 5_000_000;
/// The approximate size of a recorded message or log line.
const ITEM_BYTES: usize = 2 << 10;

/// A termination with the guest's log.
#[derive(Clone, Debug)]
pub(crate) struct TerminationWithLog {
    pub(crate) end: Termination,
    /// The log lines of the last step.
    pub(crate) lines: Vec<String>,
    /// The tail of the log.
    pub(crate) log: Vec<String>,
}

/// The messages and the clocks of one step.
#[derive(Hash)]
struct Input {
    frames: Vec<u8>,
    now_ns: u64,
    wall_offset_ns: i64,
}

#[derive(Clone)]
struct RecordedStep {
    outcome: Arc<Result<Step, TerminationWithLog>>,
    /// The digest of the guest's output so far.
    digest: u64,
    /// The guest after this step.
    snapshot: Option<Arc<Snapshot>>,
}

impl RecordedStep {
    fn bytes(&self) -> usize {
        let items = self.outcome.as_ref().as_ref().map_or(0, |step| step.said.len() + step.lines.len());
        size_of::<Step>() + items * ITEM_BYTES + self.snapshot.as_ref().map_or(0, |it| it.added_bytes())
    }
}

/// The recorded steps of a program, by the digest of the seed and of all input up to them.
pub(crate) struct Recordings {
    /// Later steps are not recorded. The time is on the guests' monotonic clock.
    until_ns: u64,
    generations: Mutex<Generations>,
}

#[derive(Default)]
struct Generations {
    young: BTreeMap<u64, RecordedStep>,
    young_bytes: usize,
    old: BTreeMap<u64, RecordedStep>,
}

impl Generations {
    fn get(&mut self, key: u64) -> Option<RecordedStep> {
        if let Some(step) = self.old.remove(&key) {
            self.insert(key, step.clone());
            return Some(step);
        }
        self.young.get(&key).cloned()
    }

    fn insert(&mut self, key: u64, step: RecordedStep) {
        if self.young_bytes > GENERATION_BYTES_MAX {
            (self.old, self.young_bytes) = (std::mem::take(&mut self.young), 0);
        }
        self.young_bytes += step.bytes();
        self.young.insert(key, step);
    }
}

impl Recordings {
    pub(crate) fn new(until_ns: u64) -> Self {
        Self { until_ns, generations: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Generations> {
        self.generations.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One incarnation of a guest, which executes only the steps that are not recorded.
pub(crate) struct GuestExecutor {
    template: Arc<Template>,
    recordings: Option<Arc<Recordings>>,
    /// The digest of the seed and of all input so far.
    key: u64,
    digest: u64,
    /// The guest, once it has to execute.
    running: Option<RunningGuest>,
    /// Until then, the latest snapshot and the steps since it. The first snapshot lacks the seed.
    snapshot: (Arc<Snapshot>, Option<u64>),
    skipped: Vec<(u64, Input, RecordedStep)>,
}

impl GuestExecutor {
    /// Starts an incarnation of a process from a snapshot, with `seed` for its entropy.
    pub(crate) fn start(
        template: &Arc<Template>,
        from: &Arc<Snapshot>,
        seed: u64,
        recordings: Option<&Arc<Recordings>>,
    ) -> Self {
        Self {
            template: template.clone(),
            recordings: recordings.cloned(),
            key: seed,
            digest: 0,
            running: None,
            snapshot: (from.clone(), Some(seed)),
            skipped: Vec::new(),
        }
    }

    /// Delivers messages and runs the guest until it is idle, like [`RunningGuest::step`].
    pub(crate) fn step(
        &mut self,
        frames: &[u8],
        now_ns: u64,
        wall_offset_ns: i64,
    ) -> Result<Step, TerminationWithLog> {
        let input = Input { frames: frames.to_vec(), now_ns, wall_offset_ns };
        let recordings = self.recordings.clone().filter(|it| now_ns <= it.until_ns);
        if let Some(recordings) = &recordings {
            let mut hasher = DefaultHasher::new();
            (self.key, &input).hash(&mut hasher);
            self.key = hasher.finish();
            let recorded = self.running.is_none().then(|| recordings.lock().get(self.key)).flatten();
            if let Some(recorded) = recorded {
                let outcome = (*recorded.outcome).clone();
                self.digest = recorded.digest;
                match recorded.snapshot {
                    Some(snapshot) => (self.snapshot, self.skipped) = ((snapshot, None), Vec::new()),
                    None => self.skipped.push((self.key, input, recorded)),
                }
                return outcome;
            }
        }
        let running = self.running();
        let (outcome, digest) = (execute(running, &input), running.digest());
        self.digest = digest;
        if let Some(recordings) = recordings {
            let step = RecordedStep { outcome: Arc::new(outcome.clone()), digest, snapshot: None };
            let mut recordings = recordings.lock();
            // A parallel run may have recorded the step with a snapshot.
            if recordings.get(self.key).is_none() {
                recordings.insert(self.key, step);
            }
        }
        outcome
    }

    /// Returns the guest in its current state, and restores it first if its steps were skipped so far.
    fn running(&mut self) -> &mut RunningGuest {
        self.running.get_or_insert_with(|| {
            let mut running = self.template.resume(&self.snapshot.0);
            if let Some(seed) = self.snapshot.1 {
                running.seed(seed);
            }
            let mut busy_ns = 0;
            for (key, input, recorded) in self.skipped.drain(..) {
                let outcome = execute(&mut running, &input);
                assert_eq!(
                    running.digest(),
                    recorded.digest,
                    "a guest gives the same output for the same input"
                );
                let (Ok(step), Some(recordings)) = (outcome, &self.recordings) else { continue };
                busy_ns += step.busy_ns;
                if busy_ns >= SNAPSHOT_EVERY_NS {
                    let snapshot = Some(Arc::new(self.template.copy(&mut running)));
                    recordings.lock().insert(key, RecordedStep { snapshot, ..recorded });
                    busy_ns = 0;
                }
            }
            running
        })
    }

    /// Requests a path from the program. The request is not part of the recorded input, so recording ends.
    pub(crate) fn ask(&mut self, path: &str) -> Option<String> {
        let answer = self.running().ask(path);
        self.recordings = None;
        answer
    }

    /// Returns a digest of all its output, which is equal in identical runs.
    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }
}

impl Drop for GuestExecutor {
    fn drop(&mut self) {
        if let Some(running) = self.running.take() {
            self.template.recycle(running);
        }
    }
}

fn execute(running: &mut RunningGuest, input: &Input) -> Result<Step, TerminationWithLog> {
    running.tell_bytes(&input.frames);
    running.step(input.now_ns, input.wall_offset_ns).map_err(|end| TerminationWithLog {
        end,
        lines: running.take_lines(),
        log: running.log().map(ToOwned::to_owned).collect(),
    })
}
