//! One report on several clusters. Live contexts and stored reports both end in [`report::fleet::Merge`].

mod chapters;
mod contexts;
mod origin;
mod report_files;
mod reports;

pub use contexts::FleetSettings;
pub(crate) use contexts::examine_all;
pub use report_files::find as find_reports;
pub use reports::MergeRequest;

use crate::failure::Failure;
use report::{Chapter, Finding};
use std::collections::BTreeMap;

/// One of these starts the subject of every finding of a run on several clusters. Baselines store them.
const CONTEXT_PREFIX: &str = "context \"";
const ENVIRONMENT_PREFIX: &str = "environment \"";

/// One of several clusters in a report.
#[derive(Clone, Copy)]
pub(crate) enum Part<'a> {
    Context(&'a str),
    /// An environment of a repository.
    Environment(&'a str),
}

/// Returns the error for a flag that works only with one cluster.
pub fn needs_one_cluster(flag: &str) -> Failure {
    Failure::usage(format!("{flag} cannot be used with more than one --context, or with a pattern"))
        .hint("run the command once for each context; --merge combines the JSON reports")
}

/// Says why a cluster has no result.
fn reason(failure: &Failure) -> String {
    [std::slice::from_ref(&failure.message), &failure.hints[..]].concat().join("; ")
}

/// Adds `--context` to the commands within sentences. A step that is only a command has its context already.
fn add_context_to_advice(finding: &mut Finding, context: &str) {
    let kubectl = format!("`kubectl --context {} ", redact::shell_word(context));
    for step in &mut finding.remedy {
        *step = step.replace("`kubectl ", &kubectl);
    }
}

fn prefix(part: Part<'_>) -> String {
    let (start, name) = match part {
        Part::Context(name) => (CONTEXT_PREFIX, name),
        Part::Environment(name) => (ENVIRONMENT_PREFIX, name),
    };
    format!("{start}{}\"", name.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Adds the cluster to the name, the subject and the identity of each finding, and `--context` to the commands in its advice.
pub(crate) fn qualify(chapter: &mut Chapter, part: Part<'_>) {
    let prefix = prefix(part);
    let place = match part {
        Part::Context(name) => format!("cluster {name}"),
        Part::Environment(name) => format!("environment {name}"),
    };

    let mut identities = BTreeMap::new();
    for finding in chapter.all_findings_mut() {
        let shown = format!("{} in {place}", finding.shown_object());
        let qualified = finding.clone().about([prefix.as_str(), &finding.subject]).shown_as(shown);
        let old = std::mem::replace(finding, qualified);
        identities.insert(old.identity, finding.identity.clone());

        if let Part::Context(name) = part {
            add_context_to_advice(finding, name);
        }
    }
    for finding in chapter.all_findings_mut() {
        finding.caused_by = finding.caused_by.take().and_then(|cause| identities.get(&cause).cloned());
    }
    if let Some(claims) = &mut chapter.claims {
        claims.replace_identities(&identities);
    }
}

/// Returns a stored finding's subject without its cluster, or `None` if the finding is of another cluster.
pub(crate) fn local_subject<'a>(finding: &'a Finding, part: Option<Part<'_>>) -> Option<&'a str> {
    match part {
        Some(part) => finding.subject.strip_prefix(&prefix(part))?.strip_prefix(' '),
        None => Some(finding.subject.as_str()).filter(|subject| {
            !subject.starts_with(CONTEXT_PREFIX) && !subject.starts_with(ENVIRONMENT_PREFIX)
        }),
    }
}
