//! Runs a job on several kubeconfig contexts.

use super::chapters::Chapters;
use super::{Part, add_context_to_advice, local_subject, origin};
use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::input::{Input, sample};
use crate::panics::guard;
use crate::stages::{COLLECTIVE, Options};
use report::fleet::Merge;
use report::{Chapter, Draft, Problem, ProblemKind, Report};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::mpsc::sync_channel;
use std::time::Duration;

/// The number of results that one thread may have ready while an earlier cluster is still running.
const WAITING_MAX: usize = 4;

/// How a job runs on several contexts.
#[derive(Clone, Copy)]
pub struct FleetSettings {
    /// The default of `--parallel`. Each cluster is in memory while it is examined, so this bounds the memory of a run.
    pub(crate) clusters_at_once: usize,
    /// Whether the report also has a chapter for each cluster, which a baseline needs.
    pub(crate) keeps_chapters: bool,
}

impl Input {
    /// Returns whether `--context` is repeated or a pattern.
    pub fn is_fleet(&self) -> bool {
        !matches!(self.fleet(), Ok(None))
    }

    /// Returns the contexts of a fleet. A pattern is a fleet even with one match, so that its report keeps its form.
    pub(crate) fn fleet(&self) -> Result<Option<Vec<String>>, Failure> {
        let given = self.contexts();
        let may_have_pattern = given.iter().any(|name| name.contains('*'));
        let known = if may_have_pattern { self.access().context_names()? } else { Vec::new() };
        let known: Vec<&str> = known.iter().map(String::as_str).collect();

        let mut is_fleet = given.len() > 1;
        let mut contexts: Vec<String> = Vec::new();
        for name in given {
            let mut matching = vec![name];
            if name.contains('*') && !known.contains(&name) {
                is_fleet = true;
                matching =
                    known.iter().copied().filter(|context| rules::glob::matches(name, context)).collect();
            }

            if matching.is_empty() {
                let hint = (!known.is_empty()).then(|| format!("existing contexts: {}", sample(&known)));
                return Err(
                    Failure::usage(format!("no kubeconfig context matches {name:?}")).with_hints(hint)
                );
            }
            matching.retain(|context| !contexts.iter().any(|earlier| earlier == context));
            contexts.extend(matching.into_iter().map(str::to_owned));
        }
        Ok(is_fleet.then_some(contexts))
    }
}

type Examine<'a> = &'a (dyn Fn(&str) -> Result<Draft, Failure> + Sync);

/// Examines the clusters in parallel, and merges their reports in the order of `contexts`.
pub(crate) fn examine_all(
    command: &str,
    contexts: &[String],
    settings: FleetSettings,
    options: &Options,
    examine: Examine<'_>,
    frontend: &dyn Frontend,
) -> Report {
    let bar = frontend.progress("checking clusters");
    bar.set_length(contexts.len() as u64);

    let mut merge = Merge::new(command, options.strict, &COLLECTIVE);
    let mut chapters = settings.keeps_chapters.then(|| Chapters::new(command, contexts));
    let mut problems = Vec::new();
    let mut by_origin: BTreeMap<String, String> = BTreeMap::new();

    let threads = options.parallel.map_or(settings.clusters_at_once, NonZeroUsize::get).min(contexts.len());
    in_order(contexts, threads, examine, &mut |context, result| {
        if let Some(chapters) = &mut chapters {
            chapters.add(context, result.as_ref());
        }

        match result {
            Ok(mut draft) => {
                let earlier =
                    origin::key(&draft.source).and_then(|key| by_origin.insert(key, context.to_owned()));
                if let Some(earlier) = earlier {
                    let message = format!("this context is the same cluster as {earlier}");

                    // A check may be repeated with the roles of several users, and its exit code is released.
                    if settings.keeps_chapters {
                        draft.notes.push(message);
                    } else {
                        draft.problems.push(Problem::new(ProblemKind::CouldNotLook, message));
                    }
                }

                let cluster = merge.add(context, &own_report(context, draft));
                merge.row(cluster).age_seconds = Some(0);
            }
            Err(failure) => {
                // A mistyped context or a bug keeps its exit code.
                if failure.kind != ProblemKind::CouldNotLook {
                    problems
                        .push(Problem::new(failure.kind, format!("cluster {context}: {}", failure.message)));
                }
                merge.add_missing(context, super::reason(&failure));
            }
        }
        bar.inc(1);
    });
    bar.finish_and_clear();

    let conclude = |mut draft: Draft| {
        draft.problems.extend(problems.iter().cloned());
        draft.requires_go = options.require_go;
        options.destinations.conclude(draft, &options.input, Duration::ZERO, frontend)
    };

    let mut merged = merge.finish(true);
    let Some(chapters) = chapters else { return conclude(merged) };

    merged.chapters[0].tables.extend(chapters.tables());
    conclude(chapters.into_draft()).with_merged(conclude(merged))
}

/// Passes each result to `receive` in the order of `contexts`, so that the report does not depend on timing.
fn in_order(
    contexts: &[String],
    threads: usize,
    examine: Examine<'_>,
    receive: &mut dyn FnMut(&str, Result<Draft, Failure>),
) {
    std::thread::scope(|scope| {
        let mut queues = Vec::new();
        for first in 0..threads {
            let (sender, queue) = sync_channel(WAITING_MAX);
            queues.push(queue);

            scope.spawn(move || {
                for context in contexts.iter().skip(first).step_by(threads) {
                    if sender.send(guard(|| examine(context))).is_err() {
                        return;
                    }
                }
            });
        }

        for (context, queue) in contexts.iter().zip(queues.iter().cycle()) {
            receive(context, queue.recv().expect("each thread sends a result for each of its clusters"));
        }
    });
}

/// Returns the report of one cluster, in whose findings only the commands name the context.
fn own_report(context: &str, mut draft: Draft) -> Report {
    let place = format!(" in cluster {context}");

    for finding in draft.chapters.iter_mut().flat_map(Chapter::all_findings_mut) {
        match local_subject(finding, Some(Part::Context(context))).map(str::to_owned) {
            Some(subject) => {
                finding.subject = subject;
                finding.shown_as = finding.shown_object().strip_suffix(&place).map(str::to_owned);
            }
            None => add_context_to_advice(finding, context),
        }
    }
    draft.conclude()
}
