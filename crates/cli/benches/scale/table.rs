//! Prints measurements.

use crate::child::{Measured, Run};

#[derive(Default)]
pub(crate) struct Table {
    /// The number of failed runs.
    pub failures: usize,
}

impl Table {
    /// Prints the cost of a run, or why it failed.
    pub(crate) fn run(&mut self, what: &str, measured: Measured) -> Option<Run> {
        match &measured {
            Ok(run) => println!(
                "  {what:<44} {:>9.3} s CPU {:>9.3} s wall {:>7.0} MB",
                run.cpu_seconds, run.wall_seconds, run.peak_mb
            ),
            Err(error) => println!("  {what:<44} FAILED: {error}"),
        }
        self.failures += usize::from(measured.is_err());
        measured.ok()
    }

    /// Prints a figure that is computed from runs. It is missing if one of them failed.
    pub(crate) fn figure(&self, what: &str, value: Option<f64>) {
        match value {
            Some(value) => println!("  {what:<44} {value:>9.2}"),
            None => println!("  {what:<44} not measured"),
        }
    }
}
