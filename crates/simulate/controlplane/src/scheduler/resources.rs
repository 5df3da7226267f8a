//! What pods without requests are counted with when nodes are compared.

use object::{Key, Value};
use view::placement::{Resources, requests_by};

/// What stands for requests that are not made (`pkg/scheduler/util/pod_resources.go`).
const DEFAULT_CPU_MILLI: i64 = 100;
const DEFAULT_MEMORY_BYTES: i64 = 200 * 1024 * 1024;

/// Gives what a pod asks for, with defaults for what it does not, for comparing nodes.
pub(super) fn non_zero_requests(pod: &Value) -> Resources {
    requests_by(pod, |container| {
        let mut asked = Resources::of(&container["resources"]["requests"]);
        asked.0.entry(Key::new("cpu")).or_insert(DEFAULT_CPU_MILLI);
        asked.0.entry(Key::new("memory")).or_insert(DEFAULT_MEMORY_BYTES);
        asked
    })
}
