//! The wall clock.

use object::Time;
use std::time::SystemTime;

/// Returns the system time, truncated to whole seconds.
pub fn now() -> Time {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Time::from_unix_seconds(i64::try_from(since.as_secs()).unwrap_or_default())
}
