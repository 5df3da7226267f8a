//! The table of layers and stages, and the page of each of its cells.

use super::page::{Block, Item, ROWS, task, text};
use super::{RequestContext, WebResult, not_found};
use crate::results::{Cell, MANIFESTS, OTHER, SIMULATION, Status, TestResult, age};
use host::url::escape;
use rules::{Layer, Stage};

fn layers() -> impl Iterator<Item = &'static str> {
    Layer::ALL.into_iter().map(Layer::as_str).chain([MANIFESTS, SIMULATION, OTHER])
}

fn badge(status: Status) -> Item {
    let class = match status {
        Status::Failed => "fail",
        Status::Warning => "warn",
        Status::Passed => "pass",
        Status::Partial => "partial",
        Status::NotTested | Status::Skipped => "untested",
    };
    text(status.words()).class(format!("badge {class}"))
}

pub(super) fn table(results: &[TestResult], namespace: &str, now: i64) -> Block {
    let mut rows = Vec::new();

    for layer in
        layers().filter(|layer| *layer != OTHER || results.iter().any(|result| result.layer == OTHER))
    {
        let mut row = vec![text(layer)];

        for stage in Stage::ALL {
            let cell = Cell::new(results, layer, stage);
            let exists = match layer {
                MANIFESTS => stage == Stage::Drift,
                SIMULATION => stage == Stage::PostUpgrade,
                _ => true,
            };

            let link =
                format!("/?layer={}&stage={}&namespace={}", escape(layer), stage.as_str(), escape(namespace));
            let age = cell.time().map(|time| age(time, now)).unwrap_or_default();
            let item = badge(cell.status()).link(link).detail(format!("{age}\n{}", cell.tally()));
            row.push(if exists { item } else { Item::default() });
        }
        rows.push(row);
    }

    let head = ["layer"].into_iter().chain(Stage::ALL.map(Stage::as_str)).collect();
    Block::Table { class: "stages", head, rows }
}

impl RequestContext<'_> {
    /// Lists the results of the cell that the query names.
    pub(super) fn cell(&self, results: &[TestResult], namespace: &str) -> WebResult {
        let layer = layers().find(|layer| *layer == self.field("layer")).ok_or_else(|| not_found("layer"))?;
        let stage = Stage::ALL.into_iter().find(|stage| stage.as_str() == self.field("stage"));
        let stage = stage.ok_or_else(|| not_found("stage"))?;
        let cell = Cell::new(results, layer, stage);

        let mut rows = Vec::new();
        for result in cell.results.iter().skip(self.offset() as usize).take(ROWS as usize) {
            rows.push(vec![
                text(&result.subject).link(&result.link).detail(&result.detail),
                badge(result.status),
                text(&result.check).class("time"),
                task(&result.task),
                text(age(result.time, self.server.engine.now())).class("time"),
            ]);
        }

        let table =
            Block::table(&["Subject", "Result", "Check", "Task", "Age"], rows, "No task has tested this.");
        let place = if namespace.is_empty() { String::new() } else { format!(", namespace {namespace}") };
        let title = format!("Results: {layer}, {}{place}", stage.as_str());
        self.page(&title, &[("", vec![table, self.pager(cell.results.len() as i64)])])
    }
}
