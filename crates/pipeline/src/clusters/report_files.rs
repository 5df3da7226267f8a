//! Finds and reads the JSON reports of `--merge`.

use super::origin;
use crate::baseline;
use report::write::WriteError;
use report::{Chapter, Report};
use std::path::{Path, PathBuf};

/// The levels of directories that are searched, as in `reports/eu/eu-1/seaworthy-report`.
const DEPTH_MAX: usize = 4;

/// The names that Seaworthy gives to its output, which say nothing about the cluster.
const DEFAULT_NAMES: [&str; 2] = ["report.json", "seaworthy-report"];

/// Returns the reports at a path, sorted. A directory without any stands for a missing report, and is returned itself.
pub fn find(path: &Path) -> Vec<PathBuf> {
    find_within(path, DEPTH_MAX)
}

fn find_within(path: &Path, depth: usize) -> Vec<PathBuf> {
    let listed = std::fs::read_dir(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let mut found = Vec::new();

    for entry in listed.ok().filter(|_| depth > 0).unwrap_or_default() {
        // A mounted ConfigMap has its files a second time in hidden directories.
        let is_hidden = entry.file_name().to_string_lossy().starts_with('.');
        let child = entry.path();

        if !is_hidden
            && (child.is_dir() || child.extension().is_some_and(|it| it.eq_ignore_ascii_case("json")))
        {
            found.extend(find_within(&child, depth - 1));
        }
    }

    found.sort();
    if found.is_empty() { vec![path.to_owned()] } else { found }
}

/// Returns `eu-1` for `reports/eu-1.json` and for `reports/eu-1/report.json`.
pub(super) fn cluster_name(path: &Path) -> String {
    let mut names = path.ancestors().filter_map(Path::file_name).map(|name| name.to_string_lossy());
    let name = names.find(|name| !DEFAULT_NAMES.contains(&&**name)).unwrap_or_else(|| path.to_string_lossy());

    name.strip_suffix(".json").unwrap_or(&name).to_owned()
}

/// Why a path has no report about one cluster.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReportError {
    #[error("the directory has no JSON report")]
    EmptyDirectory,
    #[error(transparent)]
    Unreadable(#[from] host::files::ReadError),
    #[error("the file is empty")]
    EmptyFile,
    #[error(transparent)]
    Invalid(#[from] WriteError),
    #[error("it was not written by Seaworthy")]
    OtherTool,
    #[error("it is a report of `seaworthy {command}`")]
    OtherCommand { command: String },
    #[error("it is the report of a failed run: {cause}")]
    FailedRun { cause: String },
    #[error("it is about several clusters; merge one report for each cluster instead")]
    SeveralClusters,
    #[error("it is not about a cluster, but about {kind} {name}")]
    NoCluster { kind: String, name: String },
}

/// The report of `check` or `trial` about one cluster.
pub(super) struct ReportFile {
    pub(super) report: Report,
    /// The kubeconfig context, unless the report is from a pod or about files.
    pub(super) context: Option<String>,
    /// Reports with the same origin are about the same cluster.
    pub(super) origin: String,
}

impl ReportFile {
    pub(super) fn read(path: &Path) -> Result<Self, ReportError> {
        if path.is_dir() {
            return Err(ReportError::EmptyDirectory);
        }

        let text = host::files::read_text(path, baseline::BYTES_MAX)?;
        if text.trim().is_empty() {
            return Err(ReportError::EmptyFile);
        }

        // The merged report is redacted, so this one need not be.
        let report = report::write::from_json_unredacted(&text)?;
        validate(&report)?;

        let context = origin::context(&report.source).map(str::to_owned);
        let origin =
            origin::key(&report.source).unwrap_or_else(|| object::fnv::digest(text.as_bytes()).to_string());
        Ok(Self { report, context, origin })
    }
}

fn validate(report: &Report) -> Result<(), ReportError> {
    let is_code = |code: &str| code.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
    let mut findings = report.chapters.iter().flat_map(Chapter::unranked_findings);

    if report.tool.name != "seaworthy" || !findings.all(|finding| is_code(&finding.code)) {
        return Err(ReportError::OtherTool);
    }
    if !["check", "trial"].contains(&report.command.as_str()) {
        return Err(ReportError::OtherCommand { command: report.command.clone() });
    }
    if report.chapters.is_empty() {
        let cause = report.problems.first().map_or("it has no results", |problem| &problem.message);
        return Err(ReportError::FailedRun { cause: cause.to_owned() });
    }

    match report.source.kind.as_str() {
        "context" | "manifests" | "archive" => Ok(()),
        "contexts" | report::fleet::SOURCE_KIND => Err(ReportError::SeveralClusters),
        kind => Err(ReportError::NoCluster { kind: kind.to_owned(), name: report.source.name.clone() }),
    }
}
