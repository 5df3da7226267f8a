//! Errors that make a whole source unusable.

use kubeclient::{CredentialProblem, OpenError, RequestError};
use std::path::PathBuf;

/// Why a source yielded nothing. A failure that affects only part of it is recorded in [`Loaded`](crate::Loaded) instead.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    #[error("{path}: no such file or directory")]
    NoSuchPath { path: PathBuf },
    /// Here and below, `path` is `stdin` for a stream.
    #[error("cannot read {path}: {reason}")]
    Unreadable {
        path: PathBuf,
        #[source]
        reason: std::io::Error,
    },
    /// `skipped` counts the files that were skipped because of their names.
    #[error("no Kubernetes objects found in {path}{}", skipped_text(*skipped))]
    Empty { path: PathBuf, skipped: usize },
    /// `what` is the unit of the limit.
    #[error("{path} is too large: the limit is {limit} {what}")]
    TooLarge { path: PathBuf, what: String, limit: u64 },
    /// The kubeconfig or the credentials are unusable.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The first request got no response.
    #[error("{} (context {context}): {source}{}", report::unreachable::message(.server), suffix(.credential_problem))]
    Unreachable {
        server: String,
        context: String,
        source: Box<RequestError>,
        credential_problem: Option<CredentialProblem>,
    },
    /// The credentials were rejected, or API discovery failed.
    #[error("API discovery failed on {server} (context {context}): {source}")]
    Discovery { server: String, context: String, source: Box<RequestError> },
    #[error("{path} has {} environments, which do not run in one cluster", known.len())]
    SeveralEnvironments { path: String, known: Vec<String> },
    #[error("environment {name:?} not found in {path}")]
    NoSuchEnvironment { name: String, path: String, known: Vec<String> },
    /// `place` names the source.
    #[error("namespace {namespace:?} not found in {place}")]
    NoSuchNamespace { namespace: String, place: String },
}

fn suffix(problem: &Option<CredentialProblem>) -> String {
    problem.map(|problem| format!(": {problem}")).unwrap_or_default()
}

fn skipped_text(skipped: usize) -> String {
    if skipped == 0 { String::new() } else { format!(": {}", skipped_note(skipped)) }
}

/// Returns the note about files that were skipped because of their names.
pub(crate) fn skipped_note(skipped: usize) -> String {
    format!("skipped {} without a .json, .yaml or .yml extension", report::plural(skipped, "file"))
}
