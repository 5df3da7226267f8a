//! The chart of a rendered unit, which can be opened again to compare it with another version.

use super::chart::Chart;
use super::chart_files::ChartCopy;
use super::download::Downloads;
use super::staging::Staging;
use super::tree::Tree;
use crate::render::{ChartContents, ChartInput, ChartObject};
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

pub struct RenderedChart {
    /// The output of Helm, before any post-renderer.
    pub objects: Vec<ChartObject>,
    pub(super) chart: Chart,
    pub(super) root: PathBuf,
    pub(super) downloads: Option<Arc<Downloads>>,
}

/// A temporary copy of a chart and its dependencies.
pub struct OpenChart {
    /// The path of the copy, and the values of the unit.
    pub input: ChartInput,
    pub contents: ChartContents,
    /// Whether a `values.schema.json` was left out.
    pub lacks_schema: bool,
    staging: Staging,
}

impl RenderedChart {
    pub fn release(&self) -> &str {
        &self.chart.input.release
    }

    /// Opens the chart as it was rendered. Returns `None` if its files can no longer be copied.
    pub fn open(&self) -> Option<OpenChart> {
        let mut open = self.open_for_other_values()?;
        if self.downloads.is_none() {
            self.chart.add_substitutes(&mut open.staging).ok()?;
        }
        Some(open)
    }

    /// Opens the chart without substitutes for its missing dependencies, which other values may enable.
    pub fn open_for_other_values(&self) -> Option<OpenChart> {
        let tree = Tree::new(self.root.clone());
        let ChartCopy { staging, lacks_schema, .. } =
            self.chart.copy(&tree, self.downloads.as_deref()).ok()?;

        Some(OpenChart {
            input: ChartInput { chart: staging.root.clone(), ..self.chart.input.clone() },
            contents: ChartContents::read(&staging.root).ok()?,
            lacks_schema,
            staging,
        })
    }
}

/// The values are left out, because they may be secret.
impl fmt::Debug for RenderedChart {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("RenderedChart").field("release", &self.release()).finish_non_exhaustive()
    }
}
