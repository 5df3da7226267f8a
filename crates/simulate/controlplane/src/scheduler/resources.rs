//! The default requests used for scoring pods that have none.

use object::{Key, Value};
use view::placement::{Resources, requests_by};

/// The defaults for missing requests (`pkg/scheduler/util/pod_resources.go`).
const DEFAULT_CPU_MILLI: i64 = 100;
const DEFAULT_MEMORY_BYTES: i64 = 200 * 1024 * 1024;

/// Returns a pod's requests for scoring, with defaults for missing ones.
pub(super) fn non_zero_requests(pod: &Value) -> Resources {
    requests_by(pod, |container| {
        let mut asked = Resources::of(&container["resources"]["requests"]);
        asked.0.entry(Key::new("cpu")).or_insert(DEFAULT_CPU_MILLI);
        asked.0.entry(Key::new("memory")).or_insert(DEFAULT_MEMORY_BYTES);
        asked
    })
}
