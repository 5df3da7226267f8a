//! Derives the load of a real cluster from saved scrapes of an API server's `/metrics`, or from its audit log.
//!
//! The result is a part of a scenario, which `topology.observed` merges into the rest.

mod audit;
mod client;
mod error;
mod fragment;
mod input;
mod load;
mod metrics;
mod resources;
mod scrape;
mod summary;

pub use error::ObservedError;

use input::Input;
use object::{Value, json};
use scenario::{ScenarioError, ScenarioFile};
use std::path::{Path, PathBuf};

/// The scenario of a load for which the user has written none.
const SCENARIO: &str = include_str!("scenario.yaml");
/// The cores of an API server of which no scrape was given.
const CORES_ASSUMED: i64 = 4;

/// A load, as the clients and objects of a scenario.
#[derive(Debug)]
pub struct ObservedLoad(Value);

impl ObservedLoad {
    /// Reads two or more scrapes, or audit logs with any number of scrapes. Files are recognized by their contents.
    pub fn read(directory: &Path, files: &[&str]) -> Result<Self, ObservedError> {
        let mut scrapes = Vec::new();
        let mut log: Option<audit::Log> = None;
        let paths: Vec<PathBuf> = files.iter().map(|file| directory.join(file)).collect();
        for path in &paths {
            let input = Input::open(path)?;
            if input.is_audit_log() {
                log.get_or_insert_default().read(input)?;
            } else {
                scrapes.push(scrape::Scrape::read(input)?);
            }
        }

        let load = match log {
            Some(log) => log.into_load(scrapes.last())?,
            None => metrics::load(&scrapes)?,
        };
        Ok(Self(fragment::of(load)))
    }

    /// Returns the text with which a [`scenario::Loader`] responds to [`scenario::observed_files`].
    pub fn text(&self) -> String {
        json::to_string(&self.0)
    }

    /// Returns a scenario that tests only this load. `name` is its name in error messages.
    pub fn scenario(&self, name: &str) -> Result<ScenarioFile, ScenarioError> {
        let cores = self.0["topology"]["costs"]["cores"].as_i64().unwrap_or(CORES_ASSUMED);
        let text = SCENARIO.replace("CORES", &cores.to_string());
        ScenarioFile::parse(name, &text, &|_| Ok(self.text()))
    }
}
