//! The page of one bug: its story, and a lane for each component.

use super::WriteError;
use askama::Template;

/// One thing that happened.
#[derive(Clone, Debug)]
pub struct LaneRow {
    /// When.
    pub time: String,
    /// In which lane; nothing for all of them.
    pub lane: Option<usize>,
    /// What it is to the bug: `fault`, `parting`, `extra`, `missing`, `minor`, or nothing.
    pub class: &'static str,
    /// What.
    pub text: String,
}

/// The page of one bug.
#[derive(Clone, Debug, Template)]
#[template(path = "bug.html")]
pub struct BugPage {
    /// What is wrong.
    pub title: String,
    /// How it comes about.
    pub story: Vec<String>,
    /// What comes of it.
    pub result: String,
    /// What to run next.
    pub commands: Vec<String>,
    /// The components.
    pub lanes: Vec<String>,
    /// What they did, in order.
    pub rows: Vec<LaneRow>,
    /// How the end differs from that of the run without faults.
    pub differences: Vec<String>,
}

impl BugPage {
    /// Writes it as one HTML file without scripts or outside references.
    pub fn html(&self) -> Result<String, WriteError> {
        Ok(self.render()?)
    }
}
