//! The HTML page of one bug: an explanation, and a timeline with a lane per component.

use super::WriteError;
use askama::Template;

/// One event in the timeline.
#[derive(Clone, Debug)]
pub struct LaneRow {
    pub time: String,
    /// `None` spans all lanes.
    pub lane: Option<usize>,
    /// Its role in the bug: `fault`, `parting`, `extra`, `missing`, `minor`, or empty.
    pub class: &'static str,
    pub text: String,
}

#[derive(Clone, Debug, Template)]
#[template(path = "bug.html")]
pub struct BugPage {
    pub title: String,
    /// The steps that lead to the bug.
    pub story: Vec<String>,
    /// The consequence.
    pub result: String,
    /// Suggested next commands.
    pub commands: Vec<String>,
    /// The component of each lane.
    pub lanes: Vec<String>,
    pub rows: Vec<LaneRow>,
    /// How the final state differs from that of the run without faults.
    pub differences: Vec<String>,
}

impl BugPage {
    /// Writes it as one HTML file without scripts or outside references.
    pub fn html(&self) -> Result<String, WriteError> {
        Ok(self.render()?)
    }
}
