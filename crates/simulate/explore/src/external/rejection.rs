//! The rejected write that an operator does not get past, which shows that failures with different effects have one cause.

use super::names::Names;
use super::plan::is_step;
use super::{Baseline, Exchange, Sender};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Rejection {
    /// As in `create services web (409)`.
    pub(super) write: String,
    is_repeated: bool,
}

impl Rejection {
    /// An operator may tolerate a rejection, so one of the runs must show that it tries again instead.
    pub(super) fn is_same_cause(&self, other: &Self) -> bool {
        self.write == other.write && (self.is_repeated || other.is_repeated)
    }
}

impl Baseline {
    /// Returns the operator's last write to its own objects, if the API server rejects that only in this run.
    pub(super) fn rejection(&self, exchanges: &[Exchange], names: &Names) -> Option<Rejection> {
        // An operator that is stuck still records its errors in the test's objects, and cleans up at the end.
        let steps: Vec<&Exchange> = exchanges.iter().filter(|it| is_step(it)).collect();
        let mut writes = exchanges.iter().rev().filter(|it| {
            let is_answered = it.sender == Sender::Operator && it.is_write() && it.code.is_some();
            is_answered && !it.is_deletion() && !steps.iter().any(|step| step.has_same_object(it))
        });
        let write = describe_rejected(writes.next()?, names)?;

        let is_same = |it: &Exchange, names: &Names| describe_rejected(it, names).as_ref() == Some(&write);
        for (run, names) in self.runs.iter().zip(&self.names) {
            if run.exchanges.iter().any(|it| is_same(it, names)) {
                return None;
            }
        }

        let is_repeated = writes.next().is_some_and(|it| is_same(it, names));
        Some(Rejection { write, is_repeated })
    }
}

fn describe_rejected(write: &Exchange, names: &Names) -> Option<String> {
    let code = write.code.filter(|code| (400..500).contains(code) && !write.is_faulted)?;
    Some(redact::text(&format!("{} ({code})", write.describe(&names.replace(&write.name)))))
}
