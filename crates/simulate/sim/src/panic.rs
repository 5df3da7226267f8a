//! Catches panics inside a run, and reports them as findings with their task and seed.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::panic::{set_hook, take_hook};
use std::sync::Once;

thread_local! {
    static INSIDE: Cell<bool> = const { Cell::new(false) };
    static PLACE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Installs a process-wide panic hook that silences panics inside runs and adds their source location to
/// [`crate::Outcome::Panicked`]. Other panics go to the previous hook.
///
/// Without it, a panic inside a run is still reported, but the default hook also prints it.
pub fn quiet_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let previous = take_hook();
        set_hook(Box::new(move |info| {
            if INSIDE.get() {
                PLACE.set(info.location().map(|place| place.to_string()));
            } else {
                previous(info);
            }
        }));
    });
}

/// Calls a function, marking its panics as belonging to a run.
pub(crate) fn watched<T>(function: impl FnOnce() -> T) -> T {
    let outer = INSIDE.replace(true);
    let result = function();
    INSIDE.set(outer);
    result
}

/// Returns a panic's message.
pub(crate) fn message(payload: &(dyn Any + Send)) -> String {
    let message = match (payload.downcast_ref::<&str>(), payload.downcast_ref::<String>()) {
        (Some(message), _) => (*message).to_owned(),
        (_, Some(message)) => message.clone(),
        _ => "a value that is not text".to_owned(),
    };
    match PLACE.take() {
        Some(place) => format!("{message} ({place})"),
        None => message,
    }
}
