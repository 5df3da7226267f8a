//! Errors that make a whole source unusable.

use kubeclient::{CredentialProblem, OpenError, RequestError};
use std::path::PathBuf;

/// Why a source yielded nothing. A failure that affects only part of it is recorded in [`Loaded`](crate::Loaded) instead.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    #[error("{path}: no such file or directory")]
    NoSuchPath { path: PathBuf },
    /// Here and below, `path` is `stdin` for a stream.
    #[error("{path} could not be read: {reason}")]
    Unreadable {
        path: PathBuf,
        #[source]
        reason: std::io::Error,
    },
    /// `skipped` counts the files that were skipped because of their names.
    #[error("{path} holds no object{}", skipped_text(*skipped))]
    Empty { path: PathBuf, skipped: usize },
    /// `what` describes the quantity that exceeds the limit.
    #[error("{path}: {what}, more than the limit of {limit}")]
    TooLarge { path: PathBuf, what: String, limit: u64 },
    /// The kubeconfig or the credentials are unusable.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The first request got no response.
    #[error("the API server {server} of context {context} does not answer: {source}{}", suffix(.credential_problem))]
    Unreachable {
        server: String,
        context: String,
        source: Box<RequestError>,
        credential_problem: Option<CredentialProblem>,
    },
    /// The credentials were rejected, or API discovery failed.
    #[error("the API server {server} of context {context} refuses to say what it serves: {source}")]
    Discovery { server: String, context: String, source: Box<RequestError> },
    /// `place` names the source.
    #[error("there is no namespace {namespace} in {place}")]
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
    match skipped {
        1 => "one file was skipped, for it is neither .json nor .yaml nor .yml".to_owned(),
        _ => format!("{skipped} files were skipped, for they are neither .json nor .yaml nor .yml"),
    }
}
