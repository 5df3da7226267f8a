//! Records panics on a run's thread. Every panic is a finding, even if it is caught.
//!
//! tokio catches a spawned task's panic and returns it through the `JoinHandle`. Operators rarely await their
//! handles, so the run would otherwise continue with part of the operator dead.

use std::cell::RefCell;
use std::panic::{PanicHookInfo, set_hook, take_hook};
use std::sync::{Arc, Once};
use tokio::sync::Notify;

thread_local! {
    static RUN: RefCell<Option<PanicRecorder>> = const { RefCell::new(None) };
}

struct PanicRecorder {
    first: Option<String>,
    notify: Arc<Notify>,
}

/// Records this thread's panics from now on instead of printing them, and signals `notify` for each.
pub(crate) fn watch(notify: Arc<Notify>) {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = take_hook();
        set_hook(Box::new(move |info| {
            if !keep(info) {
                previous(info);
            }
        }));
    });
    RUN.set(Some(PanicRecorder { first: None, notify }));
}

/// Returns the first recorded panic of this thread.
pub(crate) fn first() -> Option<String> {
    RUN.with_borrow(|run| run.as_ref().and_then(|run| run.first.clone()))
}

/// Records a panic. Returns false if this thread is not being watched.
fn keep(info: &PanicHookInfo<'_>) -> bool {
    let keep = |run: &RefCell<Option<PanicRecorder>>| {
        let mut run = run.try_borrow_mut().ok()?;
        let run = run.as_mut()?;
        let message = info.payload_as_str().unwrap_or("a panic value that is not a string");
        let location = info.location().map_or_else(String::new, |location| format!(" ({location})"));
        run.first.get_or_insert_with(|| format!("{message}{location}"));
        run.notify.notify_one();
        Some(())
    };
    // The thread-local is already destroyed on an exiting thread.
    RUN.try_with(keep).ok().flatten().is_some()
}
