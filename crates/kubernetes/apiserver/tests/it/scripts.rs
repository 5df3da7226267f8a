//! Runs the readable request scripts in `tests/scripts`. The commands are:
//!
//! - `ask [show=/pointer,/pointer]`: sends requests, one `METHOD path [BODY]` per line, and prints the
//!   responses and resulting events. A patch is a merge patch, or a JSON Patch if its body is a list. A line
//!   `race METHOD path [BODY]` is sent by another client just before the first write of the next request.
//! - `watch [path]`: prints the initial events of a watch.
//! - `restore`: restores exported objects, one per line, and prints the stored form.
//! - `later seconds=N`: advances the clock.
//! - `freeze`, `thaw`: pauses or resumes updates of the server's cache.
//! - `compact`: compacts the store to the current revision.

use crate::scripted::Script;

#[test]
fn scripts_get_the_expected_responses() {
    testkit::each_file("tests/scripts", |file| {
        let mut script = Script::new();
        file.check(|case| script.run(case));
    });
}
