//! The pass rate and the duration of tasks.

use super::RequestContext;
use super::page::{Block, Item, text};
use crate::store::DbResult;
use crate::trends::Figures;

const DAYS_SHOWN: i64 = 30;

/// Rounds down, so that only a task that never failed shows 100%.
pub(super) fn pass_rate(of: &Figures) -> Item {
    let rate = text(format!("{}%", of.passed * 100 / of.runs)).class("time");
    Item { bar: Some(("rate", of.passed * 100 / of.runs)), ..rate }
}

pub(super) fn durations(of: &Figures) -> String {
    format!("mean {:.1}s\nP95 {}s", of.mean_seconds, of.p95_seconds)
}

impl RequestContext<'_> {
    /// Returns a table with the totals of 7 and 30 days, and the figures of each day.
    pub(super) fn trend(&self, task: &str) -> DbResult<Block> {
        let store = &self.server.engine.store;
        let now = self.server.engine.now();
        let mut periods = Vec::new();
        for days in [7, DAYS_SHOWN] {
            periods
                .extend(Figures::recent(store, task, now, days)?.map(|of| (format!("Last {days} days"), of)));
        }
        periods.extend(Figures::daily(store, task, now, DAYS_SHOWN)?);
        let longest = periods.iter().map(|(_, of)| of.p95_seconds).max().unwrap_or(0).max(1);
        let row = |(period, of): &(String, Figures)| {
            let p95 = text(format!("{}s", of.p95_seconds));
            vec![
                text(period),
                pass_rate(of),
                text(of.runs),
                text(of.failed),
                text(of.errors()),
                text(format!("{:.1}s", of.mean_seconds)),
                Item { bar: Some(("length", of.p95_seconds * 100 / longest)), ..p95 },
            ]
        };
        let head = ["Period (UTC)", "Pass rate", "Runs", "Failed", "Errors", "Mean duration", "P95 duration"];
        Ok(Block::table(&head, periods.iter().map(row).collect(), "No run has finished in the last 30 days."))
    }
}
