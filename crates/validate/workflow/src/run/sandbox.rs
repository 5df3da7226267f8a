//! Where steps run: one trait, and what stands for a pod on each side.

use object::Value;
use std::io::{Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Makes places to run steps in.
pub trait Runner: Send + Sync {
    /// Opens a place; what was made for it goes with it.
    ///
    /// # Errors
    /// When there is no room for it.
    fn open(&self, pod: &SandboxSpec) -> Result<Arc<dyn Sandbox>, String>;

    /// Gives a value that is kept in a Secret or ConfigMap, if it can be read; without a key all of them, as JSON.
    fn kept(&self, kind: &str, name: &str, key: &str) -> Option<String>;
}

/// What is asked of a place.
#[derive(Clone, Debug, Default)]
pub struct SandboxSpec {
    /// What it is for, in a few words.
    pub name: String,
    /// What was written of it: `pod`, `job`, `container`, `content`.
    pub settings: Value,
    /// Where its containers see volumes that they share, as Kubernetes has it.
    pub shared: Vec<Value>,
    /// How long it may last.
    pub limit: Option<Duration>,
}

/// One pod, or what stands for it. Its containers share `/data`, `/tmp` and `/testkube`.
pub trait Sandbox: Send + Sync {
    /// Runs a command to its end, or until it must stop.
    fn run(&self, task: &ContainerTask, on_line: &(dyn Fn(&str) + Sync), cancel: &CancelToken) -> ExitOutcome;

    /// Gives the address under which others reach it: that of this machine, unless it is another.
    fn address(&self) -> String {
        "127.0.0.1".to_owned()
    }

    /// Tells whether something answers at an address of [`probe`].
    fn is_reachable(&self, url: &str, limit: Duration) -> bool {
        super::agent::is_reachable(url, limit)
    }

    /// Tells whether it has the volumes that its pod names.
    fn has_volumes(&self) -> bool {
        false
    }

    /// Gives its files.
    fn files(&self) -> &dyn SandboxFiles;
}

/// The files that the containers of a place share.
pub trait SandboxFiles {
    /// Writes one file.
    ///
    /// # Errors
    /// When it cannot be written.
    fn write(&self, path: &str, content: &[u8], mode: u32) -> Result<(), String>;

    /// Unpacks files below a folder.
    ///
    /// # Errors
    /// When they cannot be written.
    fn put(&self, directory: &str, tar: &mut dyn Read) -> Result<(), String>;

    /// Takes the values that a step has left in `/testkube/outputs`.
    ///
    /// # Errors
    /// When they cannot be read.
    fn outputs(&self) -> Result<Vec<(String, Vec<u8>)>, String>;

    /// Packs the files below a folder that patterns match.
    ///
    /// # Errors
    /// When they cannot be read.
    fn get(&self, directory: &str, patterns: &[String], tar: &mut dyn Write) -> Result<(), String>;
}

/// A command with its surroundings.
#[derive(Clone, Debug, Default)]
pub struct ContainerTask {
    /// The container as it was written, with everything filled in.
    pub container: Value,
    /// The script for a shell, if it is one.
    pub shell: Option<String>,
    /// The command instead of the image's own.
    pub command: Option<Vec<String>>,
    /// Its arguments.
    pub args: Option<Vec<String>>,
    /// Variables with their values.
    pub env: Vec<(String, String)>,
    /// The folder in which it begins; empty for the image's own.
    pub directory: String,
}

/// How a command ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitOutcome {
    /// By itself, with a code.
    Exited(i32),
    /// Somebody or something killed it.
    Killed(String),
    /// It had to stop.
    Stopped(CancelReason),
    /// It needs programs that are not there.
    MissingPrograms(Vec<String>),
    /// It could not be run.
    Error(String),
}

/// Why something had to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CancelReason {
    /// Its time was up.
    TimedOut,
    /// Another copy of it had failed.
    FailedFast,
    /// Somebody wanted it to end.
    Canceled,
    /// It was there for others, who have ended.
    Done,
}

/// Says when to stop.
#[derive(Clone, Debug)]
pub struct CancelToken(Arc<TokenState>);

#[derive(Debug)]
struct TokenState {
    above: Option<CancelToken>,
    at: Option<Instant>,
    reason: CancelReason,
    is_set: AtomicBool,
}

impl CancelToken {
    /// Makes one that stops after a time, or when it is told to.
    pub fn new(reason: CancelReason, after: Option<Duration>) -> Self {
        Self(Arc::new(TokenState {
            above: None,
            at: after.map(|after| Instant::now() + after),
            reason,
            is_set: AtomicBool::new(false),
        }))
    }

    /// Makes one that stops with this one, too.
    #[must_use]
    pub fn child(&self, reason: CancelReason, after: Option<Duration>) -> Self {
        let at = after.map(|after| Instant::now() + after);
        Self(Arc::new(TokenState { above: Some(self.clone()), at, reason, is_set: AtomicBool::new(false) }))
    }

    /// Stops.
    pub fn set(&self) {
        self.0.is_set.store(true, Ordering::Relaxed);
    }

    /// Tells whether it is time to stop, and why.
    pub fn reason(&self) -> Option<CancelReason> {
        let own = self.0.is_set.load(Ordering::Relaxed) || self.0.at.is_some_and(|at| Instant::now() >= at);
        self.0.above.as_ref().and_then(Self::reason).or(own.then_some(self.0.reason))
    }

    /// Waits for a time, or until it is time to stop.
    pub fn sleep(&self, time: Duration) -> Option<CancelReason> {
        let end = Instant::now() + time;
        loop {
            let left = end.saturating_duration_since(Instant::now());
            if let Some(reason) = self.reason() {
                return Some(reason);
            }
            if left.is_zero() {
                return None;
            }
            std::thread::sleep(left.min(Duration::from_millis(20)));
        }
    }
}

/// Stops when somebody wants this program to end, by Ctrl-C or as a pod is ended.
pub fn break_off(cancel: &CancelToken) {
    let cancel = cancel.clone();
    std::thread::spawn(move || {
        let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return };
        runtime.block_on(async {
            use tokio::signal::unix::{SignalKind, signal};
            let Ok(mut outcome) = signal(SignalKind::terminate()) else { return };
            tokio::select! {
                _ = tokio::signal::ctrl_c() => {}
                _ = outcome.recv() => {}
            }
        });
        cancel.cancel();
    });
}
