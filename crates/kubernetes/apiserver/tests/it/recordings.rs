//! Replays requests recorded against Kubernetes 1.36.3 and compares the responses.
//!
//! Each line of `recordings/NAME.jsonl` is a request with its normalized response, and ours is normalized the
//! same way. Each recording starts on a fresh server. `NAME.differs` counts the equal responses and lists the
//! others; a new row there is a regression. `UPDATE_EXPECT=1` rewrites it. `SHOW=NAME` prints the differences
//! of a recording, and `SHOW=category/case` those of one row.

use crate::replay::{self, Player, Row};
use object::{Value, value};
use std::fmt::Write;

#[test]
fn responses_match_the_real_server() {
    testkit::each_text("tests/recordings", "jsonl", |name, text| {
        let mut player = Player::new();
        let mut rows = 0_u32;
        let mut same_status = 0;
        let mut same = 0;
        let mut differing = String::new();
        for line in text.lines() {
            let row = Row::parse(line);
            let ours = player.play(&row);
            if row.recorded()["status"].is_null() {
                continue;
            }
            rows += 1;
            same_status += u32::from(ours["status"] == row.recorded()["status"]);
            if player.same(&ours, row.recorded()) {
                same += 1;
                continue;
            }
            writeln!(differing, "{}", row.name()).expect("a String takes everything");
            if testkit::shows(name) || testkit::shows(row.name()) {
                println!("{}", difference(&row, &ours));
            }
        }
        let summary = format!("{rows} answers, {same_status} statuses equal, {same} whole answers equal\n");
        println!("{name}: {summary}");
        let pinned = name.replace(".jsonl", ".differs");
        testkit::expect_file(&pinned, &(summary + &differing));
    });
}

/// Describes how a response differs from the recorded one.
fn difference(row: &Row, ours: &Value) -> String {
    let recorded = row.recorded();
    let body = replay::normalised(&recorded["body"], "");
    let real = value!({"status": &recorded["status"], "headers": &recorded["headers"], "body": body});
    let request = object::json::to_string(&recorded["request"]);
    format!("{} {request}\n{}", row.name(), object::diff::readable(&real, ours))
}
