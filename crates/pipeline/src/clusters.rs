//! Repeated `--context`: one report with a chapter for each cluster.

use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::panics::guard;
use report::{Chapter, Draft, Examined, Finding, Outcome, Problem, ProblemKind, Source};
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Each cluster is in memory while it is checked, so this bounds the memory of a run.
const CLUSTERS_AT_ONCE: usize = 8;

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

/// Examines the clusters in parallel, and combines their drafts in the order of `contexts`.
pub(crate) fn examine_all(
    contexts: &[&str],
    examine: impl Fn(&str) -> Result<Draft, Failure> + Sync,
    frontend: &dyn Frontend,
) -> Draft {
    let bar = frontend.progress("checking clusters");
    bar.set_length(contexts.len() as u64);
    let results: Vec<OnceLock<Result<Draft, Failure>>> = contexts.iter().map(|_| OnceLock::new()).collect();
    let next = AtomicUsize::new(0);
    let work = || {
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let Some(result) = results.get(at) else { return };
            result.get_or_init(|| guard(|| examine(contexts[at])));
            bar.inc(1);
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..contexts.len().min(CLUSTERS_AT_ONCE) {
            scope.spawn(work);
        }
    });
    bar.finish_and_clear();

    let mut all = Draft::new("check", Source::new("contexts", contexts.join(", ")));
    all.records_coverage = true;
    for (context, result) in contexts.iter().zip(results) {
        let (mut chapter, summary) = match result.into_inner().expect("every cluster has been examined") {
            Ok(draft) => absorb(&mut all, context, draft),
            Err(failure) => {
                (not_checked(&mut all, context, failure), "not checked because of an error".to_owned())
            }
        };
        chapter.id = format!("check/{context}");
        (*context).clone_into(&mut chapter.title);
        chapter.cluster = Some((*context).to_owned());
        all.chapters.push(chapter);
        all.notes.push(format!("cluster {context}: {summary}"));
    }
    all
}

/// Moves the results of one cluster into the combined draft. Returns its chapter and its summary.
fn absorb(all: &mut Draft, context: &str, mut draft: Draft) -> (Chapter, String) {
    let summary = draft.clone().conclude().verdict.words;
    for mut gap in draft.take_gaps() {
        gap.subject = format!("{} in cluster {context}", gap.subject);
        all.gaps.push(gap);
    }

    let mut chapter =
        draft.chapters.into_iter().next().unwrap_or_else(|| Chapter::new("", "", Examined::NOTHING));
    let Source { name, kubernetes_version, objects, .. } = draft.source;
    let version = kubernetes_version.map(|version| format!(", Kubernetes {version}")).unwrap_or_default();
    let origin =
        format!("context {name}{version}, {}", report::plural(objects.unwrap_or_default(), "object"));
    chapter.prose.push([vec![origin], draft.notes].concat().join("; "));
    chapter.errors.extend(draft.problems.into_iter().map(|problem| problem.message));
    if chapter.outcome == Outcome::Skip {
        // Another cluster that passes must not hide this.
        chapter.errors.push("none of the selected checks applies to this cluster".to_owned());
    }
    for mut unread in draft.unread {
        unread.reason = format!("cluster {context}: {}", unread.reason);
        all.unread.push(unread);
    }
    all.source.objects = Some(all.source.objects.unwrap_or_default() + objects.unwrap_or_default());
    all.now = all.now.take().max(draft.now);
    all.unread_sources.extend(draft.unread_sources);
    all.strict = draft.strict;
    all.is_partial |= draft.is_partial;
    all.omission = all.omission.take().or(draft.omission);
    (chapter, summary)
}

/// Returns the chapter of a cluster that could not be read. A mistyped context or a bug also keeps its exit code.
fn not_checked(all: &mut Draft, context: &str, failure: Failure) -> Chapter {
    let mut chapter = Chapter::new("", "", Examined::NOTHING);
    "This cluster was not checked".clone_into(&mut chapter.headline);
    if failure.kind != ProblemKind::CouldNotLook {
        all.problems.push(Problem::new(failure.kind, format!("cluster {context}: {}", failure.message)));
    }
    chapter.errors.push([vec![failure.message], failure.hints].concat().join("; "));
    chapter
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
    let (place, kubectl) = match part {
        Part::Context(name) => {
            (format!("cluster {name}"), format!("kubectl --context {} ", redact::shell_word(name)))
        }
        Part::Environment(name) => (format!("environment {name}"), "kubectl ".to_owned()),
    };

    let mut identities = BTreeMap::new();
    for finding in chapter.all_findings_mut() {
        let shown = format!("{} in {place}", finding.shown_object());
        let qualified = finding.clone().about([prefix.as_str(), &finding.subject]).shown_as(shown);
        let old = std::mem::replace(finding, qualified);
        identities.insert(old.identity, finding.identity.clone());

        // A step that is only a command has its context already.
        for step in &mut finding.remedy {
            *step = step.replace("`kubectl ", &format!("`{kubectl}"));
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
