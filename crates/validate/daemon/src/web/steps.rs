//! Splits the output of `workflow run` by step. The command prints `> STEP` before a step's lines, indents those by two
//! spaces, and prints `< STEP STATUS: REASON` at the step's end.

use super::ansi;
use super::page::Item;
use regex::Regex;
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::sync::LazyLock;

/// The lines of later steps count as Seaworthy's own.
const STEPS_MAX: usize = 500;
/// The end of each step's log that a page shows.
pub(super) const TAIL_BYTES: usize = 32 << 10;
const OUTPUT_BYTES_MAX: u64 = 128 << 20;

static END: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^< (.*?) (passed|failed|skipped|timeout|canceled|aborted)(?:: (.*))?$")
        .expect("it is a pattern")
});

#[derive(Default)]
pub(super) struct StepLog {
    pub name: String,
    /// Empty if the step has not ended.
    pub status: String,
    pub reason: String,
    pub lines: VecDeque<String>,
    bytes: usize,
}

impl StepLog {
    pub(super) fn spans(&self) -> Vec<Item> {
        ansi::spans(self.lines.iter().map(String::as_str))
    }
}

/// Returns the lines that belong to no step, followed by the steps. `bytes_max` limits the log of the step at an index;
/// the last line is always kept.
pub(super) fn read(output: &Path, bytes_max: impl Fn(usize) -> usize) -> Vec<StepLog> {
    let Ok(file) = File::open(output) else { return Vec::new() };
    let mut steps = vec![StepLog::default()];
    let mut open = BTreeMap::new();
    let mut current = 0;
    for line in BufReader::new(file.take(OUTPUT_BYTES_MAX)).split(b'\n').map_while(Result::ok) {
        let line = String::from_utf8_lossy(&line);
        let end = line.starts_with('<').then(|| END.captures(&line)).flatten();
        let name = end.as_ref().map(|end| &end[1]).or(line.strip_prefix("> "));
        if let Some(name) = name {
            if !open.contains_key(name) && steps.len() <= STEPS_MAX {
                open.insert(name.to_owned(), steps.len());
                steps.push(StepLog { name: redact::text(name), ..StepLog::default() });
            }
            let at = open.get(name).copied().unwrap_or(0);
            match &end {
                None => current = at,
                Some(end) if at > 0 => {
                    open.remove(name);
                    steps[at].status = end[2].to_owned();
                    steps[at].reason = redact::text(end.get(3).map_or("", |reason| reason.as_str()));
                }
                Some(_) => {}
            }
            if at > 0 {
                continue;
            }
        }
        let (at, text) =
            line.strip_prefix("  ").filter(|_| current > 0).map_or((0, &*line), |text| (current, text));
        let step = &mut steps[at];
        step.bytes += text.len() + 1;
        step.lines.push_back(text.to_owned());
        while step.bytes > bytes_max(at) && step.lines.len() > 1 {
            step.bytes -= step.lines.pop_front().map_or(0, |first| first.len() + 1);
        }
    }
    steps
}
