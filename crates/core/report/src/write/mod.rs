//! The output formats: text, JSON, JUnit XML, HTML, Markdown, SARIF and Prometheus. Each writer is a pure
//! function of the report.
//!
//! A writer never omits a finding, an error or a problem, though it may shorten them. Markdown and Prometheus
//! summarize what exceeds their limits.

mod chart;
mod html;
mod json;
mod junit;
mod lanes;
mod markdown;
mod matrix;
mod prometheus;
mod sarif;
mod text;

use crate::{Evidence, Report};

pub use html::html;
pub use json::{from_json, json};
pub use junit::junit;
pub use lanes::{BugPage, LaneRow};
pub use markdown::markdown;
pub use matrix::{Cell, Row, STAGES, matrix};
pub use prometheus::{Metrics, prometheus};
pub use sarif::sarif;
pub use text::{TextOptions, text};

pub const STYLE: &str = include_str!("../../templates/style.css");

/// Returns whether a remedy step is a command. Commands are not wrapped, so that they can be copied.
fn is_command(step: &str) -> bool {
    step.starts_with("kubectl ") || step.starts_with("seaworthy ")
}

/// Formats the location, observed value and expected value.
fn evidence_line(evidence: &Evidence) -> String {
    let object = evidence.object.as_ref().map(ToString::to_string);
    let place = [object.as_deref().unwrap_or_default(), &evidence.path].join(" ");
    // Neither an object nor a path: the whole object is meant.
    let place = if place.trim().is_empty() { "object" } else { place.trim() };
    let expected = evidence.expected.as_ref().map_or(String::new(), |wanted| format!(" (expected {wanted})"));
    let by = evidence.by.as_ref().map_or(String::new(), |by| format!(", by {by}"));
    format!("{place} = {}{expected}{by}", evidence.observed)
}

/// Groups unread resources by reason. Resources that the input merely omits are listed with the verdict
/// instead.
fn unread_by_reason(report: &Report) -> Vec<(&str, Vec<String>)> {
    let mut by_reason: Vec<(&str, Vec<String>)> = Vec::new();
    for unread in report.unread.iter().filter(|unread| !unread.not_given) {
        let place = unread.namespace.as_ref().map_or(String::new(), |name| format!(" in namespace {name}"));
        let what = format!("{}{place}", unread.resource);
        match by_reason.iter_mut().find(|(reason, _)| *reason == unread.reason) {
            Some((_, alike)) => alike.push(what),
            None => by_reason.push((&unread.reason, vec![what])),
        }
    }
    by_reason
}

/// An error while writing or parsing a report.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WriteError {
    #[error("json report: {0}")]
    Json(#[from] serde_json::Error),
    #[error("junit report: {0}")]
    Junit(#[from] quick_junit::SerializeError),
    #[error("html report: {0}")]
    Html(#[from] askama::Error),
    /// The report has a major version this program does not know.
    #[error("report of schema version {0}, which this program does not know")]
    Version(String),
}
