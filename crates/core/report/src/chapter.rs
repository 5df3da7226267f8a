//! Check results, and the chapters that group them.

use std::collections::BTreeSet;

use object::OrderBy;
use serde::{Deserialize, Serialize};

use crate::claims::{Claims, Event, Status};
use crate::figure::number;
use crate::headline::KINDS_MAX;
use crate::phrase::plural;
use crate::{
    Chart, Examined, Figure, Finding, Gap, Note, NoteKind, ObjectRef, Outcome, ProbeRecord, Standing, Table,
    TooNew,
};

/// The number of objects of one resource that a check read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ResourceCount {
    /// The resource, as in `pods` or `ingresses.networking.k8s.io`.
    pub resource: String,
    pub count: usize,
    /// Whether the objects were checked themselves, rather than read as context.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub judged: bool,
}

impl ResourceCount {
    pub fn new(resource: impl Into<String>, count: usize) -> Self {
        Self { resource: resource.into(), count, judged: false }
    }

    #[must_use]
    pub fn judged(mut self) -> Self {
        self.judged = true;
        self
    }
}

/// A resource that a check needed and that the input files did not contain.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NotGiven {
    /// The resource, as in `secrets` or `ingresses.networking.k8s.io`.
    pub resource: String,
    /// The objects that were looked up by name; a sample if there are many.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<String>,
}

impl NotGiven {
    pub fn new(resource: impl Into<String>, objects: impl IntoIterator<Item = String>) -> Self {
        Self { resource: resource.into(), objects: objects.into_iter().collect() }
    }
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CheckResult {
    /// The check's name, as in `pod-health`.
    pub name: String,
    /// The layer: compute, storage, networking, dependencies, accelerators.
    pub layer: String,
    /// The stages that its rules belong to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stages: Vec<String>,
    /// What the check verifies, in one sentence.
    pub description: String,
    /// The worst outcome of its errors and counted findings.
    pub outcome: Outcome,
    #[serde(default)]
    pub looked_at: Vec<ResourceCount>,
    /// What could not be checked, one sentence each.
    #[serde(default)]
    pub errors: Vec<String>,
    /// Whether the input was only part of a cluster. An empty result then proves nothing about the rest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_given: Vec<NotGiven>,
    /// The resources that it needed, and that could not be listed or are outside the selected namespaces.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<String>,
    /// Why the check does not apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped: Option<String>,
    /// Sorted with the worst first.
    #[serde(default)]
    pub findings: Vec<Finding>,
    /// What becomes a finding if it outlasts its grace period, and has shown no error so far.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub too_new: Vec<TooNew>,
    /// Things that look wrong but were considered harmless, each with its reason.
    #[serde(default)]
    pub notes: Vec<Note>,
    /// The objects that have no finding but are not healthy. They are taken from the notes when a report is concluded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsettled: Vec<ObjectRef>,
    /// Says that the built-in data behind the check is old, if it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outdated: Option<String>,
    /// The result of each call or route, if the check probes them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub probes: Vec<ProbeRecord>,
    /// What it did not cover. The report collects these in its coverage record.
    #[serde(skip)]
    pub gaps: Vec<Gap>,
}

impl CheckResult {
    /// Creates a passing result.
    pub fn new(name: &str, layer: &str, description: &str) -> Self {
        Self {
            name: name.to_owned(),
            layer: layer.to_owned(),
            stages: Vec::new(),
            description: description.to_owned(),
            outcome: Outcome::Pass,
            looked_at: Vec::new(),
            errors: Vec::new(),
            partial: false,
            not_given: Vec::new(),
            unknown: Vec::new(),
            skipped: None,
            findings: Vec::new(),
            too_new: Vec::new(),
            notes: Vec::new(),
            unsettled: Vec::new(),
            outdated: None,
            probes: Vec::new(),
            gaps: Vec::new(),
        }
    }

    #[must_use]
    pub fn with_stages<'s>(mut self, stages: impl IntoIterator<Item = &'s str>) -> Self {
        self.stages.extend(stages.into_iter().map(str::to_owned));
        self
    }

    #[must_use]
    pub fn with_not_given(mut self, partial: bool, not_given: impl IntoIterator<Item = NotGiven>) -> Self {
        self.partial = partial;
        self.not_given.extend(not_given);
        self
    }

    #[must_use]
    pub fn with_findings(mut self, findings: impl IntoIterator<Item = Finding>) -> Self {
        self.findings.extend(findings);
        self.judge();
        self
    }

    #[must_use]
    pub fn with_looked_at(mut self, looked_at: impl IntoIterator<Item = ResourceCount>) -> Self {
        self.looked_at.extend(looked_at);
        self
    }

    #[must_use]
    pub fn with_errors(mut self, errors: impl IntoIterator<Item = String>) -> Self {
        self.errors.extend(errors);
        self.judge();
        self
    }

    #[must_use]
    pub fn with_notes(mut self, notes: impl IntoIterator<Item = impl Into<Note>>) -> Self {
        self.notes.extend(notes.into_iter().map(Into::into));
        self
    }

    /// Records the objects of the notes about unsettled problems, because a stored note has only its text.
    pub(crate) fn record_unsettled(&mut self) {
        let notes = self.notes.iter().filter(|note| note.kind == NoteKind::Unsettled);
        let objects: BTreeSet<_> = notes.flat_map(|note| &note.subjects).chain(&self.unsettled).collect();
        self.unsettled = objects.into_iter().cloned().collect();
    }

    #[must_use]
    pub fn with_skipped(mut self, reason: impl Into<String>) -> Self {
        self.skipped = Some(reason.into());
        self.judge();
        self
    }

    /// Summarizes the findings and the checked objects: `2 failures; 45 pods checked`. Many kinds of objects are
    /// added up, unless `whole`.
    pub(crate) fn result_text(&self, whole: bool) -> String {
        let read = || self.looked_at.iter().filter(|read| read.count > 0);
        let has_judged = !whole && read().any(|read| read.judged);
        let shown: Vec<&ResourceCount> = read().filter(|read| read.judged || !has_judged).collect();
        let objects = if shown.len() > KINDS_MAX && !whole {
            plural(shown.iter().map(|read| read.count).sum(), "object")
        } else {
            shown.iter().map(|read| counted(read.count, &read.resource)).collect::<Vec<_>>().join(", ")
        };

        let mut found = tally(self.findings.iter().filter(|finding| finding.counts()));
        found.extend((!self.too_new.is_empty()).then(|| format!("{} too new to tell", self.too_new.len())));
        let found = found.join(", ");
        match (found.is_empty(), objects.is_empty()) {
            (_, true) => found,
            (true, false) => format!("{objects} checked"),
            (false, false) => format!("{found}; {objects} checked"),
        }
    }

    /// Recomputes the outcome and sorts the findings.
    pub fn judge(&mut self) {
        self.findings.order_by(|a, b| a.urgency().cmp(&b.urgency()));
        self.outcome = worst(&self.findings, &self.errors, self.skipped.as_ref(), Outcome::Pass);
    }
}

/// A section of a report, with a headline, findings and supporting data.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Chapter {
    /// A stable name, as in `validate` or `withstand`.
    pub id: String,
    pub title: String,
    /// The kubeconfig context that the chapter is about, in a report on several clusters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// A one-sentence summary.
    #[serde(default)]
    pub headline: String,
    /// The worst of the chapter's checks and findings.
    pub outcome: Outcome,
    /// What the outcome is based on, besides the checks and claims.
    #[serde(default, skip_serializing_if = "Examined::is_nothing")]
    pub examined: Examined,
    /// Paragraphs.
    #[serde(default)]
    pub prose: Vec<String>,
    /// Measurements, with their goals.
    #[serde(default)]
    pub figures: Vec<Figure>,
    #[serde(default)]
    pub tables: Vec<Table>,
    #[serde(default)]
    pub charts: Vec<Chart>,
    #[serde(default)]
    pub checks: Vec<CheckResult>,
    /// What happens to each workload, if the chapter is about an event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claims: Option<Claims>,
    /// Findings that belong to no check, such as violations of properties; the worst first.
    #[serde(default)]
    pub findings: Vec<Finding>,
    /// What could not be done or checked, one sentence each.
    #[serde(default)]
    pub errors: Vec<String>,
    /// Why the chapter does not apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped: Option<String>,
    /// What it did not cover. The report collects these in its coverage record.
    #[serde(skip)]
    pub gaps: Vec<Gap>,
}

impl Chapter {
    /// Creates a chapter, which can pass only if it has examined something.
    pub fn new(id: &str, title: &str, examined: Examined) -> Self {
        Self {
            id: id.to_owned(),
            title: title.to_owned(),
            cluster: None,
            headline: String::new(),
            outcome: if examined.is_nothing() { Outcome::Skip } else { Outcome::Pass },
            examined,
            prose: Vec::new(),
            figures: Vec::new(),
            tables: Vec::new(),
            charts: Vec::new(),
            checks: Vec::new(),
            claims: None,
            findings: Vec::new(),
            errors: Vec::new(),
            skipped: None,
            gaps: Vec::new(),
        }
    }

    /// Creates a chapter about an event. Its headline counts the claims when the report is concluded.
    pub fn of_claims(id: &str, title: &str, claims: Claims) -> Self {
        let mut chapter = Self { claims: Some(claims), ..Self::new(id, title, Examined::NOTHING) };
        chapter.judge();
        chapter
    }

    /// Writes the headline of a chapter with claims.
    pub(crate) fn summarize_claims(&mut self) {
        let Some(claims) = &self.claims else { return };

        let evidence = claims.iter().flat_map(|claim| claim.evidence());
        let shown: BTreeSet<&String> = evidence.filter_map(|seen| seen.identity.as_ref()).collect();
        let others = self.unranked_findings().filter(|finding| {
            finding.counts() && !finding.follows_from_version() && !shown.contains(&finding.identity)
        });
        let others = tally(others);

        // A change that was not simulated has listed no workloads.
        let is_unlisted =
            claims.event == Event::Change && claims.iter().next().is_none() && !claims.remarks.is_empty();

        let mut clauses = Vec::new();
        if self.skipped.is_none() && !is_unlisted || claims.iter().any(|claim| claim.result().is_some()) {
            clauses.push(claims.summary());
        }
        clauses.extend(self.skipped.clone());
        let also = if clauses.is_empty() { "" } else { "also " };
        clauses.extend((!others.is_empty()).then(|| format!("{also}{}", others.join(" and "))));
        clauses.extend((!self.errors.is_empty()).then(|| plural(self.errors.len(), "error")));
        clauses.extend(claims.remarks.iter().cloned());

        self.headline = clauses.join("; ");
    }

    /// Keeps the headline of the claims, but leaves nothing to decide.
    pub fn drop_claims(&mut self) {
        self.summarize_claims();

        if let Some(claims) = self.claims.take() {
            self.examined = Examined::count(claims.iter().len(), "workload");
        }
    }

    /// Takes the pass from a chapter that has an unknown or violated claim, or that found nothing to examine.
    pub(crate) fn withhold_pass(&mut self) {
        let claims = || self.claims.iter().flat_map(Claims::iter);
        let is_empty = self.examined.is_zero() && self.checks.is_empty() && claims().next().is_none();
        let has_gaps = self.claims.as_ref().is_some_and(|claims| !claims.gaps().is_empty());

        // The test of a change does not judge what is wrong without it.
        let has_existing_failure = self
            .unranked_findings()
            .any(|it| it.standing == Standing::Existing && it.outcome == Outcome::Fail);

        if is_empty
            || has_gaps
            || has_existing_failure
            || claims().any(|claim| claim.status() == Status::Unknown)
        {
            self.outcome = self.outcome.max(Outcome::Skip);
        }

        // Its finding may be in another chapter, as when a rollback repeats the downtime of the upgrade.
        if self.outcome == Outcome::Pass && claims().any(|claim| claim.status() == Status::Violated) {
            self.outcome = Outcome::Warn;
        }
    }

    /// Creates a chapter whose headline counts the checks by outcome.
    pub fn of_checks(id: &str, title: &str, checks: impl IntoIterator<Item = CheckResult>) -> Self {
        let mut chapter = Self::new(id, title, Examined::NOTHING);
        chapter.checks.extend(checks);
        chapter.judge();
        chapter.headline = headline(&chapter.checks);
        chapter
    }

    /// Returns the findings of the chapter and its checks, in the order of [`crate::Report::ranked`].
    pub fn all_findings(&self) -> Vec<&Finding> {
        crate::rank::rank(std::slice::from_ref(self)).into_iter().map(|entry| entry.finding).collect()
    }

    /// Returns the headline, or else the reason why the chapter has none.
    pub(crate) fn one_line(&self) -> &str {
        let headline = Some(&self.headline).filter(|headline| !headline.is_empty());
        headline.or(self.skipped.as_ref()).or(self.errors.first()).map_or("", String::as_str)
    }

    pub fn unranked_findings(&self) -> impl Iterator<Item = &Finding> {
        self.checks.iter().flat_map(|check| &check.findings).chain(&self.findings)
    }

    /// Like [`Chapter::all_findings`], mutable and unsorted.
    pub fn all_findings_mut(&mut self) -> impl Iterator<Item = &mut Finding> {
        self.checks.iter_mut().flat_map(|check| &mut check.findings).chain(&mut self.findings)
    }

    /// Returns whether the headline is that of [`Chapter::of_checks`], which [`Chapter::judge`] keeps current.
    pub fn headline_counts_checks(&self) -> bool {
        self.headline == headline(&self.checks)
    }

    /// Recomputes the outcomes of the chapter and its checks, and sorts the findings.
    pub fn judge(&mut self) {
        // Waivers change the outcomes of checks, and so the headline that counts them.
        let is_counting = self.headline_counts_checks();
        self.checks.iter_mut().for_each(CheckResult::judge);
        if is_counting {
            self.headline = headline(&self.checks);
        }
        self.findings.order_by(|a, b| a.urgency().cmp(&b.urgency()));

        let rest = if self.checks.is_empty() && (self.claims.is_some() || !self.examined.is_nothing()) {
            Outcome::Pass
        } else {
            // The chapter is skipped unless one of its checks applies.
            let of_checks = self.checks.iter().map(|check| check.outcome);
            of_checks.filter(|outcome| *outcome != Outcome::Skip).max().unwrap_or(Outcome::Skip)
        };
        self.outcome = worst(&self.findings, &self.errors, self.skipped.as_ref(), rest);
    }
}

fn worst(findings: &[Finding], errors: &[String], skipped: Option<&String>, rest: Outcome) -> Outcome {
    let counted = findings.iter().filter(|finding| finding.counts()).map(|finding| finding.outcome);
    let error = (!errors.is_empty()).then_some(Outcome::Error);
    let skip = skipped.map(|_| Outcome::Skip);
    counted.chain(error).chain(skip).chain([rest]).max().unwrap_or(rest)
}

/// Summarizes the checks of a chapter: `13 checks: 8 failed, 2 with warnings, 3 passed`.
fn headline(checks: &[CheckResult]) -> String {
    let part = |outcome| {
        let count = checks.iter().filter(|check| check.outcome == outcome).count();
        let words = match outcome {
            Outcome::Fail => "failed",
            Outcome::Error => "incomplete",
            Outcome::Warn => "with warnings",
            Outcome::Skip => "skipped",
            Outcome::Pass => "passed",
        };
        (count > 0).then(|| format!("{count} {words}"))
    };
    let outcomes = [Outcome::Fail, Outcome::Error, Outcome::Warn, Outcome::Pass, Outcome::Skip];
    let parts: Vec<String> = outcomes.into_iter().filter_map(part).collect();
    let total = plural(checks.len(), "check");
    if parts.is_empty() { total } else { format!("{total}: {}", parts.join(", ")) }
}

/// Counts failures and warnings, and omits a count of zero: `["2 failures", "1 warning"]`.
pub(crate) fn tally<'a>(findings: impl Iterator<Item = &'a Finding>) -> Vec<String> {
    let outcomes: Vec<Outcome> = findings.map(|finding| finding.outcome).collect();
    let part = |(wanted, noun)| {
        let count = outcomes.iter().filter(|outcome| **outcome == wanted).count();
        (count > 0).then(|| plural(count, noun))
    };
    [(Outcome::Fail, "failure"), (Outcome::Warn, "warning")].into_iter().filter_map(part).collect()
}

/// Formats a count of a resource: `45 pods`, `1 ingress`.
pub(crate) fn counted(count: usize, resource: &str) -> String {
    let name = resource.split('.').next().unwrap_or_default();
    let one = match name.strip_suffix("ies") {
        Some(stem) => format!("{stem}y"),
        None => {
            let takes_es = |stem: &&str| {
                ["ss", "sh", "x", "tch", "rch", "nch", "eus", "tus"].iter().any(|end| stem.ends_with(end))
            };
            let stem = name.strip_suffix("es").filter(takes_es).or(name.strip_suffix('s'));
            stem.unwrap_or(name).to_owned()
        }
    };
    let name = if count == 1 { &one } else { name };
    format!("{} {name}", number(count as f64))
}

#[cfg(test)]
mod tests {
    use super::counted;

    #[test]
    fn one_object_is_counted_in_the_singular() {
        let resources = ["elasticsearches.k8s.elastic.co", "caches", "prometheuses", "ingresses", "leases"];
        assert_eq!(
            resources.map(|resource| counted(1, resource)),
            ["1 elasticsearch", "1 cache", "1 prometheus", "1 ingress", "1 lease"]
        );
    }
}
