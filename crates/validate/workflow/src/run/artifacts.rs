//! Saves a step's artifacts on this machine, and reads the JUnit reports among them.

use super::error::StepError;
use super::executor::Executor;
use super::junit::JunitSummary;
use super::result::StepResult;
use crate::expression::{render, text};
use flate2::Compression;
use flate2::write::GzEncoder;
use object::Value;
use std::fs;
use std::io::Write;
use std::sync::PoisonError;

/// A tar archive without entries: two blocks of zeros.
pub(crate) const EMPTY_TAR: &[u8] = &[0; 1024];
/// Larger JUnit reports are saved but not parsed.
const REPORT_BYTES_MAX: u64 = 64 << 20;

/// The artifacts that a workflow has saved so far.
#[derive(Default)]
pub(crate) struct Artifacts {
    /// Paths relative to the artifact directory.
    pub files: Vec<String>,
    pub reports: Vec<JunitSummary>,
}

impl Executor<'_> {
    /// Saves the files, and adds what the JUnit reports among them show to the step's result.
    pub(crate) fn save_artifacts(
        &mut self,
        artifacts: &Value,
        result: &mut StepResult,
    ) -> Result<(), StepError> {
        let directory = render(artifacts["workingDir"].as_str().unwrap_or("/data"), &self.scope)?;
        let patterns = artifacts["paths"]
            .items()
            .iter()
            .map(|path| render(&text(path), &self.scope))
            .collect::<Result<Vec<_>, _>>()?;

        let packed = self.run.artifacts.join(format!(".{}.tar", self.scope.text("execution.id")));
        let io_error = |source| StepError::SaveArtifacts { directory: self.run.artifacts.clone(), source };
        fs::create_dir_all(&self.run.artifacts).map_err(io_error)?;
        self.sandbox.files().get(&directory, &patterns, &mut fs::File::create(&packed).map_err(io_error)?)?;

        let is_empty = fs::metadata(&packed).map_err(io_error)?.len() <= EMPTY_TAR.len() as u64;
        let destination = self.run.artifacts.join(&self.directory);
        if !is_empty {
            fs::create_dir_all(&destination).map_err(io_error)?;
        }

        let mut files = Vec::new();
        if let Some(name) = artifacts["compress"]["name"].as_str().filter(|_| !is_empty) {
            let name = render(name, &self.scope)?;
            let name = if name.contains('.') { name } else { format!("{name}.tar.gz") };
            if name.contains('/') || name.starts_with('.') {
                return Err(StepError::InvalidArchiveName { name });
            }
            let mut out = GzEncoder::new(
                fs::File::create(destination.join(&name)).map_err(io_error)?,
                Compression::default(),
            );
            std::io::copy(&mut fs::File::open(&packed).map_err(io_error)?, &mut out).map_err(io_error)?;
            out.finish().and_then(|mut file| file.flush()).map_err(io_error)?;
            files.push(name);
        } else {
            let mut archive = tar::Archive::new(fs::File::open(&packed).map_err(io_error)?);
            for entry in archive.entries().map_err(io_error)? {
                let mut entry = entry.map_err(io_error)?;
                files.push(entry.path().map_err(io_error)?.display().to_string());
                entry.unpack_in(&destination).map_err(io_error)?;
            }
        }
        fs::remove_file(&packed).map_err(io_error)?;

        let mut saved = self.saved.lock().unwrap_or_else(PoisonError::into_inner);
        let earlier_reports = saved.reports.len();
        for name in files {
            let relative_path = format!("{}/{name}", self.directory);
            let path = destination.join(&name);
            let is_small = |metadata: fs::Metadata| metadata.is_file() && metadata.len() <= REPORT_BYTES_MAX;
            let is_small = fs::symlink_metadata(&path).is_ok_and(is_small);
            if path.extension().is_some_and(|extension| extension == "xml") && is_small {
                saved.reports.extend(
                    fs::read_to_string(&path).ok().and_then(|text| JunitSummary::read(&relative_path, &text)),
                );
            }
            saved.files.push(relative_path);
        }

        let reports = &saved.reports[earlier_reports..];
        result.causes.failed_tests = reports.iter().flat_map(JunitSummary::failures).collect();
        if !self.last_test_failed {
            result.add_doubt(JunitSummary::doubt(reports));
        }
        Ok(())
    }
}
