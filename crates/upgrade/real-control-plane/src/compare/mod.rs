//! Turns what was observed before and after a swap of the binaries into a report chapter.

mod baseline;
mod defaults;
mod objects;
mod rbac;
mod workloads;

pub(crate) use baseline::Baseline;

use crate::error::{ControlPlaneError, quote};
use crate::flags::RefusedFlag;
use crate::version::Version;
use object::Value;
use object::diff::Change;
use report::{Chapter, Examined, Finding, ObjectRef, Outcome, Table, plural};

/// The start of every chapter id.
const CHAPTER_ID: &str = "real-control-plane";
/// How many names a table cell shows.
const EXAMPLES_MAX: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Upgrade,
    Rollback,
}

impl Direction {
    fn noun(self) -> &'static str {
        match self {
            Self::Upgrade => "upgrade",
            Self::Rollback => "rollback",
        }
    }

    /// A problem of the rollback does not block the upgrade.
    fn outcome(self) -> Outcome {
        match self {
            Self::Upgrade => Outcome::Fail,
            Self::Rollback => Outcome::Warn,
        }
    }
}

/// The chapter of one swap, while it is written.
pub(crate) struct Swap {
    pub direction: Direction,
    from: Version,
    to: Version,
    chapter: Chapter,
    /// The parts of the headline.
    summary: Vec<String>,
}

pub(crate) fn skipped_rollback(to: Version) -> Chapter {
    let title = format!("Real control plane: rollback to {to}");
    let mut chapter = Chapter::new(&format!("{CHAPTER_ID}-rollback-{to}"), &title, Examined::NOTHING);
    chapter.skipped =
        Some("the rollback was not tested, because an earlier step did not complete".to_owned());
    chapter
}

impl Swap {
    pub(crate) fn new(direction: Direction, from: Version, to: Version) -> Self {
        let noun = direction.noun();
        let title = format!("Real control plane: {noun} from {from} to {to}");
        let chapter = Chapter::new(&format!("{CHAPTER_ID}-{noun}-{to}"), &title, Examined::NOTHING);
        Self { direction, from, to, chapter, summary: Vec::new() }
    }

    pub(crate) fn note_late_objects(&mut self, count: usize) {
        self.chapter.prose.push(format!(
            "Kubernetes {} does not serve the API of {} in the input. Seaworthy loaded them after the upgrade.",
            self.from,
            plural(count, "object")
        ));
    }

    /// Completes the chapter. `error` is what ended the swap early.
    pub(crate) fn finish(mut self, refused: &[RefusedFlag], error: Option<ControlPlaneError>) -> Chapter {
        let to = self.to;
        for RefusedFlag { component, flag, reason } in refused {
            let component = component.name();
            let text = flag.text();
            let code = if flag.name == "feature-gates" {
                rules::codes::UPGRADE_GATE_REFUSED
            } else {
                rules::codes::UPGRADE_FLAG_REMOVED
            };
            let title = format!("{component} {to} does not start with {text}: {reason}");
            let finding = Finding::new(code, Outcome::Fail, flag.pod.clone(), title)
                .because("the component exits at startup; the test continued without this setting")
                .remedy(format!("before the upgrade, remove {text} from the manifest of {component}"));
            self.report(finding, &[component, &text]);
        }
        if !refused.is_empty() {
            self.summary.push(format!("{} refused", plural(refused.len(), "flag")));
        }

        if error.is_some() {
            self.summary = vec![format!("the {} did not complete", self.direction.noun())];
        }

        match error {
            Some(ControlPlaneError::Exited { program, reason }) => {
                let object = ObjectRef::new("", "Component", "", program);
                let title = format!("exits after the {} to {to}: {reason}", self.direction.noun());
                let finding = Finding::new(
                    rehearse::codes::UPGRADE_PROGRAM_FAILS,
                    self.direction.outcome(),
                    object,
                    title,
                )
                .because(format!("{program} {} ran with the same objects", self.from))
                .remedy(format!(
                    "search the changelog of Kubernetes {to} for this error, or test another patch version"
                ));
                self.report(finding, &[program]);
            }
            Some(error) => self.chapter.errors.push(error.to_string()),
            None => {}
        }

        self.chapter.headline = self.summary.join(", ");
        self.chapter
    }

    /// Adds a finding whose identity differs from that of the same problem in a simulation or in another swap.
    fn report(&mut self, finding: Finding, subject: &[&str]) {
        let swap = self.chapter.id.clone();
        self.chapter.findings.push(finding.about(subject.iter().copied().chain([swap.as_str()])));
    }

    fn add_table(&mut self, table: Table) {
        self.chapter.tables.extend(Some(table).filter(|table| !table.rows.is_empty()));
    }
}

/// Formats a count such as `no workload` or `2 workloads`.
fn counted(count: usize, noun: &str) -> String {
    if count == 0 { format!("no {noun}") } else { plural(count, noun) }
}

/// Formats the first names of a list: `a, b, c and 2 more`.
fn examples(names: impl IntoIterator<Item = impl ToString>) -> String {
    report::abbreviate(names, EXAMPLES_MAX)
}

/// Formats the old and the new value of a change, with secrets masked.
fn shown_values(change: &Change<'_>, old: &Value, new: &Value) -> [String; 2] {
    [(old, change.old), (new, change.new)].map(|(object, value)| {
        value.map_or_else(
            || "absent".to_owned(),
            |it| quote(&redact::field(object, &change.path, it).to_string()),
        )
    })
}
