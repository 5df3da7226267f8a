//! Groups the findings of many clusters, and keeps one example of each problem.

use super::subject::{across_clusters, has_stable_name};
use super::{ClusterRow, FleetProblem, one_line, scope, spread};
use crate::claims::Event;
use crate::finding::identity;
use crate::{Chapter, Code, Evidence, Examined, Finding, ObjectRef, Outcome, plural};
use object::OrderBy;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Up to this many problems are all listed.
const EXAMPLES_MAX: usize = 2_000;

/// Beyond that, each [`Class`] has this many places, so that a flood hides neither another code nor a widespread problem.
const EXAMPLES_PER_CLASS_MAX: usize = 25;

const AFFECTED_MAX: usize = 100;

/// The limit for an example's evidence, consequences and paths.
const DETAILS_MAX: usize = 10;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Class {
    code: String,
    outcome: Outcome,
    counts: bool,
    /// The binary logarithm of the number of clusters so far.
    magnitude: u32,
}

/// The first of the worst findings of a problem.
struct Example {
    finding: Finding,
    cluster: usize,
    event: Option<Event>,
    affected: BTreeSet<ObjectRef>,
    /// Whether some of the findings are shown under another name.
    has_other_names: bool,
}

/// The problems so far, by their identity in the fleet.
#[derive(Default)]
pub(super) struct Problems {
    /// The worst outcome in each cluster that has the problem.
    outcomes: BTreeMap<String, BTreeMap<usize, Outcome>>,
    examples: BTreeMap<String, Example>,
    places_taken: BTreeMap<Class, usize>,
}

impl Problems {
    pub(super) fn add(&mut self, cluster: usize, chapters: &[Chapter], collective: &[Code]) {
        let mut identities = BTreeMap::new();
        let mut new_examples = BTreeSet::new();

        for chapter in chapters {
            let event = scope::event(chapter);

            for finding in chapter.unranked_findings() {
                let subject = across_clusters(finding, collective);
                let key = identity(&finding.code, &subject);
                identities.insert(finding.identity.as_str(), key.clone());

                let worst =
                    self.outcomes.entry(key.clone()).or_default().entry(cluster).or_insert(finding.outcome);
                *worst = finding.outcome.max(*worst);

                if self.needs_example(&key, finding) {
                    let mut example = Example::new(finding.clone().about([subject.as_str()]), cluster, event);
                    if let Some(milder) = self.examples.remove(&key) {
                        example.has_other_names = milder.has_other_names;
                        example.include(&milder.finding, milder.cluster);
                        example.affected.extend(milder.affected.into_iter().filter(has_stable_name));
                    }
                    self.examples.insert(key.clone(), example);
                    new_examples.insert(key.clone());
                }
                if let Some(example) = self.examples.get_mut(&key) {
                    example.include(finding, cluster);
                }
            }
        }

        for key in new_examples {
            let Some(Example { finding, .. }) = self.examples.get_mut(&key) else { continue };

            let cause = finding.caused_by.take().and_then(|cause| identities.get(cause.as_str()).cloned());
            finding.caused_by = cause.filter(|cause| *cause != key);
        }
    }

    fn needs_example(&mut self, key: &str, finding: &Finding) -> bool {
        if let Some(example) = self.examples.get(key) {
            return finding.outcome > example.finding.outcome;
        }
        if self.examples.len() < EXAMPLES_MAX {
            return true;
        }

        let magnitude = self.outcomes[key].len().ilog2();
        let class = Class {
            code: finding.code.clone(),
            outcome: finding.outcome,
            counts: finding.counts(),
            magnitude,
        };
        let taken = self.places_taken.entry(class).or_default();
        *taken += 1;
        *taken <= EXAMPLES_PER_CLASS_MAX
    }

    pub(super) fn omitted(&self) -> usize {
        self.outcomes.len() - self.examples.len()
    }

    /// Returns the problems, and a chapter for each event that has any.
    pub(super) fn finish(self, rows: &[ClusterRow]) -> (Vec<FleetProblem>, Vec<Chapter>) {
        let outcomes = self.outcomes;
        let listed: BTreeSet<String> = self.examples.keys().cloned().collect();

        let mut examples: Vec<Example> = self.examples.into_values().collect();
        examples.order_by(|one, other| one.finding.urgency().cmp(&other.finding.urgency()));
        examples.order_by_key(|Example { finding, .. }| {
            let clusters = outcomes[&finding.identity].len();
            (
                !finding.counts(),
                Reverse(finding.outcome),
                finding.impact.is_none(),
                finding.impact,
                Reverse(clusters),
            )
        });

        let mut problems = Vec::new();
        let mut chapters = BTreeMap::new();
        for example in examples {
            let own = &outcomes[&example.finding.identity];
            let chapter = chapters.entry(example.event).or_insert_with(|| chapter_of(example.event));

            let (problem, mut finding) = example.describe(own, rows);
            problems.push(problem);
            finding.rank = Some(problems.len());

            // A symptom needs its own entry if some cluster has it without that cause.
            finding.caused_by.take_if(|cause| {
                !listed.contains(cause.as_str())
                    || own.keys().any(|at| !outcomes[cause.as_str()].contains_key(at))
            });

            chapter.findings.push(finding);
            chapter.headline = plural(chapter.findings.len(), "problem");
        }
        (problems, chapters.into_values().collect())
    }
}

impl Example {
    fn new(mut finding: Finding, cluster: usize, event: Option<Event>) -> Self {
        finding.affected = Vec::new();
        finding.evidence = finding.evidence.iter().take(DETAILS_MAX).cloned().collect();
        finding.consequences = crate::first_items(&finding.consequences, DETAILS_MAX);
        finding.paths.truncate(DETAILS_MAX);

        // The terminal gets these without wrapping.
        for step in finding.remedy.iter_mut().filter(|step| crate::write::is_command(step)) {
            *step = one_line(step);
        }
        for location in finding.location.iter_mut().chain(&mut finding.field_location) {
            location.file = one_line(&location.file);
        }

        Self { finding, cluster, event, affected: BTreeSet::new(), has_other_names: false }
    }

    fn include(&mut self, finding: &Finding, cluster: usize) {
        self.has_other_names |= finding.shown_object() != self.finding.shown_object();

        // The name of a pod or a node is of no use without that of its cluster.
        let objects = if finding.affected.is_empty() {
            std::slice::from_ref(&finding.object)
        } else {
            &finding.affected
        };
        for object in objects {
            if self.affected.len() <= AFFECTED_MAX && (cluster == self.cluster || has_stable_name(object)) {
                self.affected.insert(object.clone());
            }
        }
    }

    fn describe(self, outcomes: &BTreeMap<usize, Outcome>, rows: &[ClusterRow]) -> (FleetProblem, Finding) {
        let mut finding = self.finding;
        finding.outcome = outcomes.values().copied().fold(finding.outcome, Outcome::max);

        let mut clusters = vec![self.cluster];
        clusters.extend(outcomes.keys().filter(|at| **at != self.cluster));
        let names: Vec<String> = clusters.iter().map(|at| rows[*at].name.clone()).collect();

        let others = if self.has_other_names { " or another" } else { "" };
        let shown_as = one_line(&format!("{}{others} {}", finding.shown_object(), spread(&clusters, rows)));

        let mut evidence = vec![Evidence::new("clusters", names.join(", "))];
        let milder = outcomes.iter().filter(|(_, outcome)| **outcome < finding.outcome);
        let milder: Vec<&str> = milder.map(|(at, _)| rows[*at].name.as_str()).collect();
        if !milder.is_empty() {
            evidence.push(Evidence::new("clusters with only a warning", milder.join(", ")));
        }
        if self.affected.len() > AFFECTED_MAX {
            evidence.push(Evidence::new(
                "affected objects",
                format!("more than the {AFFECTED_MAX} that are listed"),
            ));
        }
        finding.evidence.splice(..0, evidence);
        finding.affected = self.affected.into_iter().take(AFFECTED_MAX).collect();

        // This process may not have read the objects, and would mask a name that looks random.
        for object in [&finding.object].into_iter().chain(&finding.owner).chain(&finding.affected) {
            redact::add_name(&object.name);
        }

        let problem = FleetProblem {
            code: finding.code.clone(),
            identity: finding.identity.clone(),
            outcome: finding.outcome,
            standing: finding.standing,
            shown_as: shown_as.clone(),
            title: finding.title.clone(),
            clusters: names,
        };
        (problem, finding.shown_as(shown_as))
    }
}

fn chapter_of(event: Option<Event>) -> Chapter {
    let title = match event {
        None => "Health",
        Some(Event::Loss) => "Resilience",
        Some(Event::Upgrade) => "Upgrade",
        Some(Event::Rollback) => "Rollback",
        Some(Event::Change) => "Change",
    };

    // Only the rows say what was examined, so a list of problems never passes.
    Chapter::new(&format!("fleet/{}", title.to_lowercase()), title, Examined::NOTHING)
}
