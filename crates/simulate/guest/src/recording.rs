//! Lets runs reuse the work that a guest did in earlier runs.
//!
//! A guest's output depends only on its seed and on its input so far. So each step is recorded under a digest of
//! both, and a later run that gives the guest the same input gets the recorded output. At the first input that is
//! new, the guest is restored from the latest snapshot and executes the steps since then. It takes snapshots on the
//! way, because two runs have now needed these steps. Models are cheap enough to run again.

use crate::code::lock;
use crate::instance::{RunningGuest, Snapshot, Step, Template, Termination};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex};

/// The memory for the recorded steps and for the snapshots of one program.
const STEPS_BYTES_MAX: usize = 256 << 20;
const SNAPSHOTS_BYTES_MAX: usize = 768 << 20;
/// The work that takes about as long as a snapshot, in virtual time.
const SNAPSHOT_WORTH_NS: u64 = 1_000_000;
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

struct RecordedStep {
    outcome: Result<Step, TerminationWithLog>,
    /// The digest of the guest's output so far.
    digest: u64,
}

impl RecordedStep {
    fn bytes(&self) -> usize {
        let items = self.outcome.as_ref().map_or(0, |step| step.messages.len() + step.lines.len());
        size_of::<Self>() + items * ITEM_BYTES
    }

    fn busy_ns(&self) -> u64 {
        self.outcome.as_ref().map_or(0, |step| step.busy_ns)
    }
}

/// The steps and snapshots of a program, by the digest of the seed and of all input up to them.
pub(crate) struct Recordings {
    /// Later steps are not recorded. The time is on the guests' monotonic clock.
    until_ns: u64,
    steps: Mutex<Recent<RecordedStep>>,
    snapshots: Mutex<Recent<Snapshot>>,
}

impl Recordings {
    pub(crate) fn new(until_ns: u64) -> Self {
        Self { until_ns, steps: Recent::new(STEPS_BYTES_MAX), snapshots: Recent::new(SNAPSHOTS_BYTES_MAX) }
    }
}

/// A map of limited size, which drops its less recently used half when it is full.
pub(crate) struct Recent<T> {
    bytes_max: usize,
    young_bytes: usize,
    /// The entries with their sizes.
    young: BTreeMap<u64, (Arc<T>, usize)>,
    old: BTreeMap<u64, (Arc<T>, usize)>,
}

impl<T> Recent<T> {
    pub(crate) fn new(bytes_max: usize) -> Mutex<Self> {
        Mutex::new(Self { bytes_max, young_bytes: 0, young: BTreeMap::new(), old: BTreeMap::new() })
    }

    pub(crate) fn get(&mut self, key: u64) -> Option<Arc<T>> {
        if let Some((entry, bytes)) = self.old.remove(&key) {
            self.insert(key, entry, bytes);
        }
        self.young.get(&key).map(|(entry, _)| entry.clone())
    }

    pub(crate) fn insert(&mut self, key: u64, entry: Arc<T>, bytes: usize) {
        if self.young_bytes + bytes > self.bytes_max / 2 {
            (self.old, self.young_bytes) = (std::mem::take(&mut self.young), 0);
        }
        self.young_bytes += bytes;
        self.young.insert(key, (entry, bytes));
    }
}

/// One incarnation of a guest, which executes only the steps that are not recorded.
pub(crate) struct GuestExecutor {
    template: Arc<Template>,
    /// The guest before its first step, and the seed for its entropy.
    booted: Arc<Snapshot>,
    seed: u64,
    recordings: Option<Arc<Recordings>>,
    /// The digest of the seed and of all input so far.
    key: u64,
    digest: u64,
    /// The guest, once it has to execute. Until then, the steps that it has skipped, with their keys.
    running: Option<RunningGuest>,
    skipped: Vec<(u64, Input, Arc<RecordedStep>)>,
}

impl GuestExecutor {
    /// Starts an incarnation of a process from a snapshot, with `seed` for its entropy.
    pub(crate) fn start(
        template: &Arc<Template>,
        booted: &Arc<Snapshot>,
        seed: u64,
        recordings: Option<&Arc<Recordings>>,
    ) -> Self {
        let template = template.clone();
        let booted = booted.clone();
        let recordings = recordings.cloned();
        Self { template, booted, seed, recordings, key: seed, digest: 0, running: None, skipped: Vec::new() }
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
            if let Some(recorded) =
                self.running.is_none().then(|| lock(&recordings.steps).get(self.key)).flatten()
            {
                self.digest = recorded.digest;
                self.skipped.push((self.key, input, recorded.clone()));
                return recorded.outcome.clone();
            }
        }
        let running = self.running();
        let outcome = execute(running, &input);
        let digest = running.digest();
        self.digest = digest;
        if let Some(recordings) = recordings {
            let step = RecordedStep { outcome: outcome.clone(), digest };
            let bytes = step.bytes();
            lock(&recordings.steps).insert(self.key, Arc::new(step), bytes);
        }
        outcome
    }

    fn running(&mut self) -> &mut RunningGuest {
        let running = self.running.take().unwrap_or_else(|| self.restore());
        self.running.insert(running)
    }

    /// Returns the guest after the steps that it has skipped.
    fn restore(&mut self) -> RunningGuest {
        let skipped = std::mem::take(&mut self.skipped);
        let snapshots = self.recordings.as_ref().map(|it| &it.snapshots);
        let latest = snapshots.and_then(|snapshots| {
            let mut snapshots = lock(snapshots);
            (0..skipped.len()).rev().find_map(|at| Some((at + 1, snapshots.get(skipped[at].0)?)))
        });
        let (done, snapshot) = latest.unwrap_or((0, self.booted.clone()));
        let mut running = self.template.resume(&snapshot);
        if done == 0 {
            running.seed(self.seed);
        }
        let mut left_ns: u64 = skipped[done..].iter().map(|(.., recorded)| recorded.busy_ns()).sum();
        tracing::trace!(
            skipped = skipped.len(),
            repeated = skipped.len() - done,
            left_ns,
            "restoring a guest"
        );
        // Later runs mostly continue from near the same step, so each snapshot is three quarters of the way there.
        let mut snapshot_at_ns = Some(left_ns).filter(|left| *left >= SNAPSHOT_WORTH_NS).map(|left| left / 4);
        for (key, input, recorded) in &skipped[done..] {
            let is_alive = execute(&mut running, input).is_ok();
            assert_eq!(running.digest(), recorded.digest, "a guest gives the same output for the same input");
            left_ns -= recorded.busy_ns();
            let is_due = snapshot_at_ns.is_some_and(|at_ns| left_ns <= at_ns);
            if let Some(snapshots) = snapshots.filter(|_| is_due && is_alive) {
                let snapshot = self.template.copy(&mut running);
                let bytes = snapshot.bytes_beyond(&self.booted);
                tracing::trace!(bytes, "took a snapshot of a guest");
                lock(snapshots).insert(*key, Arc::new(snapshot), bytes);
                snapshot_at_ns = Some(left_ns).filter(|left| *left >= SNAPSHOT_WORTH_NS).map(|left| left / 4);
            }
        }
        running
    }

    /// Requests a path from the program. The request is not part of the recorded input, so recording ends.
    pub(crate) fn ask(&mut self, path: &str) -> Option<String> {
        let answer = self.running().ask(path);
        self.recordings = None;
        answer
    }

    /// Returns its files; `None` unless it has executed a step.
    pub(crate) fn files(&self) -> Option<controlplane::Directory> {
        self.running.as_ref().map(RunningGuest::files)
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
    running.send_bytes(&input.frames);
    running.step(input.now_ns, input.wall_offset_ns).map_err(|end| TerminationWithLog {
        end,
        lines: running.take_lines(),
        log: running.log().map(ToOwned::to_owned).collect(),
    })
}
