//! The environments of a repository in one report. Each is checked alone, and the results of each check are merged.

use crate::clusters::Part;
use crate::failure::Failure;
use crate::input::{Input, sample};
use crate::load::namespaces::{absorb, append_new};
use crate::repository;
use crate::stages::Pipeline;
use crate::waivers::Accepted;
use report::{Chapter, Draft, Gap, GapKind, Note, ProblemKind, Standing, plural};
use rules::baseline::{FindingChange, count_changes};
use source::repository::Rendering;
use source::{Caveats, Environment};
use std::sync::Arc;

/// How many notes of the environments a report shows without `--verbose`.
const NOTES_MAX: usize = 4;

type Examination = Result<(Draft, Vec<FindingChange>), Failure>;
type Examine<'a> = &'a dyn Fn(&Input, Option<Part<'_>>) -> Examination;

pub(crate) fn examine_all(pipeline: &Pipeline, waivers: &Accepted, examine: Examine<'_>) -> Examination {
    let input = &pipeline.options.input;
    let all = Environment::all(&input.manifests, &input.repository, input.namespace())?;
    let all: Vec<Arc<Environment>> = all.into_iter().map(Arc::new).collect();
    if all[0].name.is_empty() {
        return examine(&Input { environment: Some(all[0].clone()), ..input.clone() }, None);
    }

    let is_narrowed = !input.namespaces().is_empty() || pipeline.selection.names_objects();
    let mut drafts = Vec::new();
    let mut changes = Vec::new();
    let mut gaps = Vec::new();
    let mut first_failure = None;

    for environment in &all {
        let own = input_of(environment, &all, input);

        // Findings in plain manifests keep their identities when a chart or an overlay is added beside them.
        let part = (environment.name != ".").then(|| Part::Environment(&environment.name));
        match examine(&own, part) {
            Ok((mut draft, changed)) => {
                // A waiver may be meant for another environment.
                let unmatched = waivers.unmatched(&draft.chapters);
                draft.notes.retain(|note| !unmatched.contains(note));

                let other_namespaces = own.other_namespaces();
                draft.gaps.retain(|gap| Some(gap) != other_namespaces.as_ref());

                drafts.push(draft);
                changes.extend(changed);
            }
            // The selected objects need not be in every environment.
            Err(failure) if is_narrowed && failure.kind != ProblemKind::Internal => {
                gaps.push(Gap::new(
                    GapKind::Excluded,
                    format!("environment {}", environment.name),
                    &failure.message,
                ));
                first_failure.get_or_insert(failure);
            }
            Err(failure) => return Err(failure),
        }
    }

    let Some(mut draft) = drafts.into_iter().reduce(merge) else {
        return Err(first_failure.expect("an environment has a draft or a failure"));
    };
    fold_notes(&mut draft);
    draft.gaps.extend(gaps.into_iter().chain(input.other_namespaces()));
    draft.notes.extend(waivers.unmatched(&draft.chapters));
    describe(&all, input, &mut draft);

    if let Some(chapter) = draft.chapters.first_mut().filter(|_| pipeline.options.baseline.is_some()) {
        let known =
            chapter.unranked_findings().filter(|finding| finding.standing == Standing::Baseline).count();
        chapter.headline = count_changes(&changes, known);
    }
    Ok((draft, changes))
}

/// Leaves out the selected namespaces that only other environments have.
fn input_of(environment: &Arc<Environment>, all: &[Arc<Environment>], input: &Input) -> Input {
    let mut own = Input { environment: Some(environment.clone()), ..input.clone() };

    if input.namespace.iter().any(|name| environment.uses_namespace(name)) {
        own.namespace.retain(|name| {
            environment.uses_namespace(name) || !all.iter().any(|other| other.uses_namespace(name))
        });
    }
    own
}

/// Names the environments, and the units that could not be rendered.
fn describe(all: &[Arc<Environment>], input: &Input, draft: &mut Draft) {
    let paths: Vec<String> = input.manifests.iter().map(|path| path.display().to_string()).collect();
    draft.source.name = paths.join(", ") + &input.describe_namespaces();

    if let Some(name) = &input.repository.environment {
        draft.source.name += &format!(", environment {name}");
        draft.gaps.push(Gap::new(GapKind::Excluded, "other environments", "set by --environment"));
    } else {
        let names: Vec<&str> = all.iter().map(|environment| environment.name.as_str()).collect();
        draft.source.name += &format!(", {}", plural(all.len(), "environment"));
        draft.notes.push(format!("each environment was checked alone: {}", sample(&names)));
    }

    // A unit without objects may have had the selected ones, so it counts even if its environment was left out.
    let mut caveats = Caveats::default();
    for unit in all.iter().flat_map(|environment| environment.units()) {
        caveats.add_gaps(unit);

        if let Rendering::Failed(problem) = &unit.rendering {
            append_new(&mut draft.problems, vec![Failure::unchecked(problem.to_string()).problem()]);
        }
    }
    repository::record_unrendered(&caveats, draft);
    draft.gaps.extend(caveats.unrendered);
}

/// Moves the notes that would fill the screen to the validation of manifests, where `--verbose` shows them.
fn fold_notes(draft: &mut Draft) {
    let mut checks = draft.chapters.iter_mut().flat_map(|chapter| &mut chapter.checks);
    let Some(validation) = checks.find(|check| check.name == rules::manifests::CHECK.name) else { return };

    if draft.notes.len() > NOTES_MAX + 1 {
        let folded = draft.notes.split_off(NOTES_MAX);
        draft.notes.push(format!("-v shows {}", plural(folded.len(), "more note")));
        validation.notes.extend(folded.into_iter().map(Note::from));
    }
}

fn merge(mut all: Draft, other: Draft) -> Draft {
    for chapter in other.chapters {
        match all.chapters.iter_mut().find(|known| known.id == chapter.id) {
            Some(known) => merge_chapter(known, chapter),
            None => all.chapters.push(chapter),
        }
    }

    // The first note of each states its time.
    append_new(&mut all.notes, other.notes.into_iter().skip(1).collect());
    append_new(&mut all.problems, other.problems);
    for unread in other.unread {
        if !all
            .unread
            .iter()
            .any(|known| known.resource == unread.resource && known.not_given == unread.not_given)
        {
            all.unread.push(unread);
        }
    }

    all.source.objects =
        Some(all.source.objects.unwrap_or_default() + other.source.objects.unwrap_or_default());
    all.gaps.extend(other.gaps);
    all.accepted.extend(other.accepted);
    all.unread_sources.extend(other.unread_sources);
    all.is_partial |= other.is_partial;
    all.omission = all.omission.or(other.omission);
    all
}

fn merge_chapter(all: &mut Chapter, other: Chapter) {
    for check in other.checks {
        match all.checks.iter_mut().find(|known| known.name == check.name) {
            Some(known) => absorb(known, check, &|_| usize::MAX),
            None => all.checks.push(check),
        }
    }

    for table in other.tables {
        match all.tables.iter_mut().find(|known| known.title == table.title) {
            Some(known) => known.rows.extend(table.rows),
            None => all.tables.push(table),
        }
    }

    append_new(&mut all.prose, other.prose);
    append_new(&mut all.errors, other.errors);
    all.findings.extend(other.findings);
    all.gaps.extend(other.gaps);

    if !all.checks.is_empty() {
        let counted = Chapter::of_checks(&all.id, &all.title, std::mem::take(&mut all.checks));
        all.headline = counted.headline;
        all.checks = counted.checks;
    }
}
