//! The chapter of each cluster in a `check` of several contexts, which baselines and other programs read.

use crate::failure::Failure;
use report::{Chapter, Draft, Examined, Outcome, Source, Table};

pub(super) struct Chapters(Draft);

impl Chapters {
    pub(super) fn new(command: &str, contexts: &[String]) -> Self {
        let mut all = Draft::new(command, Source::new("contexts", contexts.join(", ")));
        all.records_coverage = true;
        Self(all)
    }

    pub(super) fn add(&mut self, context: &str, result: Result<&Draft, &Failure>) {
        let all = &mut self.0;
        let (mut chapter, summary) = match result {
            Ok(draft) => absorb(all, context, draft.clone()),
            Err(failure) => (not_checked(failure), "not checked because of an error".to_owned()),
        };

        chapter.id = format!("check/{context}");
        chapter.title = context.to_owned();
        chapter.cluster = Some(context.to_owned());
        all.chapters.push(chapter);
        all.notes.push(format!("cluster {context}: {summary}"));
    }

    /// Returns the tables of all clusters, such as the changes since the baseline.
    pub(super) fn tables(&self) -> Vec<Table> {
        let mut tables = Vec::new();
        for chapter in &self.0.chapters {
            for mut table in chapter.tables.iter().cloned() {
                table.title = format!("{} in cluster {}", table.title, chapter.title);
                tables.push(table);
            }
        }
        tables
    }

    pub(super) fn into_draft(self) -> Draft {
        self.0
    }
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

fn not_checked(failure: &Failure) -> Chapter {
    let mut chapter = Chapter::new("", "", Examined::NOTHING);
    chapter.headline = "This cluster was not checked".to_owned();
    chapter.errors.push(super::reason(failure));
    chapter
}
