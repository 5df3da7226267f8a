//! Reports a panic as an internal error in one line.

use crate::failure::Failure;
use std::backtrace::{Backtrace, BacktraceStatus};
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};
use std::sync::{Mutex, PoisonError};

/// The message and location of the last panic.
static LAST: Mutex<String> = Mutex::new(String::new());

/// Installs a panic hook that records the message. It prints a backtrace only if `RUST_BACKTRACE` is set.
pub fn install(print: fn(&str)) {
    std::panic::set_hook(Box::new(move |panic| {
        *LAST.lock().unwrap_or_else(PoisonError::into_inner) = words(panic);
        let trace = Backtrace::capture();
        if trace.status() == BacktraceStatus::Captured {
            print(&trace.to_string());
        }
    }));
}

/// Runs a closure and converts a panic into a failure.
pub fn guard<T>(run: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    // Inconsistent state is dropped with the command.
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|payload| {
        let kept = std::mem::take(&mut *LAST.lock().unwrap_or_else(PoisonError::into_inner));
        let text = if kept.is_empty() { message(&*payload).to_owned() } else { kept };
        Err(Failure::internal(text).hint(
            "this is a bug in Seaworthy; please report it with this message, the command line and the output of \
             `seaworthy version`. Set RUST_BACKTRACE=1 to get a backtrace",
        ))
    })
}

fn words(panic: &PanicHookInfo<'_>) -> String {
    let place = panic.location().map(|place| format!(" at {}:{}", place.file(), place.line()));
    format!("{}{}", message(panic.payload()), place.unwrap_or_default())
}

fn message(payload: &(dyn std::any::Any + Send)) -> &str {
    let text = payload.downcast_ref::<&str>().copied();
    text.or_else(|| payload.downcast_ref::<String>().map(String::as_str)).unwrap_or("panic without a message")
}

#[cfg(test)]
mod tests {
    use super::*;
    use report::ProblemKind;

    #[test]
    fn a_panic_becomes_an_internal_failure_with_a_bug_report_hint() {
        let failed = guard::<()>(|| panic!("the {} is missing", "keel")).unwrap_err();
        assert_eq!(failed.kind, ProblemKind::Internal);
        assert!(failed.message.contains("the keel is missing"), "{}", failed.message);
        assert!(failed.hints[0].contains("please report"));
    }

    #[test]
    fn without_a_panic_nothing_changes() {
        assert_eq!(guard(|| Ok(7)).unwrap(), 7);
        assert_eq!(guard::<()>(|| Err(Failure::usage("no"))).unwrap_err().message, "no");
    }
}
