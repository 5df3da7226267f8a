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
use std::io::{Read, Write};
use std::path::Path;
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
        let reports = read_reports(&packed, &self.directory).map_err(io_error)?;
        fs::remove_file(&packed).map_err(io_error)?;

        result.causes.failed_tests = reports.iter().flat_map(JunitSummary::failures).collect();
        if !self.last_test_failed {
            let lacks_report = files.is_empty() && patterns.iter().any(|pattern| is_xml(Path::new(pattern)));
            result.add_doubt(JunitSummary::doubt(&reports, lacks_report));
        }

        let mut saved = self.saved.lock().unwrap_or_else(PoisonError::into_inner);
        // An earlier step may have saved the same report.
        let mut new_reports = reports.iter().filter(|report| !saved.reports.contains(report));
        result.has_passed_tests = new_reports.any(JunitSummary::has_passed);

        saved.files.extend(files.iter().map(|name| format!("{}/{name}", self.directory)));
        saved.reports.extend(reports);
        Ok(())
    }
}

/// Returns the JUnit reports in a tar archive, with `directory` before their names.
fn read_reports(packed: &Path, directory: &str) -> std::io::Result<Vec<JunitSummary>> {
    let mut reports = Vec::new();
    for entry in tar::Archive::new(fs::File::open(packed)?).entries_with_seek()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        if !is_xml(&path) || !entry.header().entry_type().is_file() || entry.size() > REPORT_BYTES_MAX {
            continue;
        }

        let mut content = Vec::new();
        entry.read_to_end(&mut content)?;
        let name = format!("{directory}/{}", path.display());
        reports.extend(JunitSummary::read(&name, &String::from_utf8_lossy(&content)));
    }
    Ok(reports)
}

fn is_xml(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "xml")
}
