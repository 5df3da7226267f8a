//! [`Report`] and [`Draft`].

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::claims::{Event, implied_gaps};
use crate::coverage::Reach;
use crate::decision::Settlement;
use crate::fleet::{Fleet, Merged};
use crate::headline::Terms;
use crate::runbook::Runbook;
use crate::verdict::judge;
use crate::{
    Chapter, CheckResult, Coverage, Decision, Finding, Fixes, Gap, Headline, Judgement, Outcome, Problem,
    ProblemKind, rank,
};

/// The version of the format. The major number changes only when a field is renamed or removed.
pub const SCHEMA_VERSION: &str = "1.0";

const GO_IS_REQUIRED: &str = "The decision is not Go, which --require-go asks for";

/// The program that wrote a report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Tool {
    /// Always `seaworthy`.
    pub name: String,
    pub version: String,
}

/// Where the objects came from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Source {
    /// `context`, `manifests`, `archive`, `revision`, `simulation`, `contexts`, `fleet`, `servers` or `devices`.
    pub kind: String,
    /// The context's, file's or scenario's name.
    pub name: String,
    /// The cluster's version, where known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes_version: Option<String>,
    /// The UID and creation time of the namespace `kube-system`, which tell clusters apart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// How many objects were read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objects: Option<usize>,
    /// The namespaces of a live cluster that were read and are selected as a whole.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub namespaces: BTreeSet<String>,
    /// Whether the report is limited to some namespaces, objects, stages or codes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub narrowed: bool,
}

impl Source {
    pub fn new(kind: impl Into<String>, name: impl Into<String>) -> Self {
        Self { kind: kind.into(), name: name.into(), ..Self::default() }
    }

    /// Records that the report covers only a part of each namespace.
    pub fn narrow(&mut self) {
        self.narrowed = true;
        self.namespaces.clear();
    }

    #[must_use]
    pub fn objects(mut self, count: usize) -> Self {
        self.objects = Some(count);
        self
    }

    #[must_use]
    pub fn kubernetes_version(mut self, version: impl Into<String>) -> Self {
        self.kubernetes_version = Some(version.into());
        self
    }
}

/// A resource that could not be read. It does not affect the verdict by itself; the checks that needed it
/// report errors.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Unread {
    /// The resource, as in `secrets` or `ingresses.networking.k8s.io`.
    pub resource: String,
    /// The namespace, if only that one could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    pub reason: String,
    /// Whether the input files merely omit the resource, as opposed to a failed request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_given: bool,
    /// Whether the API server denied the request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forbidden: bool,
}

impl Unread {
    pub fn new(resource: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { resource: resource.into(), reason: reason.into(), ..Self::default() }
    }

    #[must_use]
    pub fn not_given(mut self) -> Self {
        self.not_given = true;
        self
    }

    #[must_use]
    pub fn namespace(mut self, namespace: impl Into<String>) -> Self {
        self.namespace = Some(namespace.into());
        self
    }
}

/// The result of a command. Only [`Draft::conclude`] creates one, so the verdict always matches the contents.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Report {
    pub schema_version: String,
    pub tool: Tool,
    /// The command that was run, as in `check` or `trial`.
    pub command: String,
    pub source: Source,
    /// The time at which the rules were evaluated, in RFC 3339. It is the cluster's or the simulation's time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub now: Option<String>,
    pub verdict: Judgement,
    /// Whether the upgrade or the change may start, if the report is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decision: Option<Decision>,
    /// The conditions on which the claims rest. Each completes "Go, if".
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub assumptions: Vec<String>,
    /// The clusters and the problems that they share, in a report on several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fleet: Option<Fleet>,
    /// What the verdict does not cover, if the command keeps that record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coverage: Option<Coverage>,
    pub chapters: Vec<Chapter>,
    #[serde(default)]
    pub unread: Vec<Unread>,
    /// Errors of the command itself.
    #[serde(default)]
    pub problems: Vec<Problem>,
    /// Information that does not affect the verdict, one sentence each.
    #[serde(default)]
    pub notes: Vec<String>,
    /// Suggested next commands, such as a replay.
    #[serde(default)]
    pub next: Vec<String>,
    /// The identities of all findings, in the order of [`Report::ranked`].
    #[serde(default)]
    pub ranking: Vec<String>,
    /// The patches of `trial --fixes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fixes: Option<Fixes>,
    /// The instructions for a maintenance window. They are for people, so only HTML and Markdown show them.
    #[serde(skip)]
    pub runbook: Option<Runbook>,
    /// Kept for [`Report::into_draft`].
    #[serde(skip)]
    pub(crate) terms: Terms,
    /// After `--show-values`, the same report with placeholders for its hidden values.
    #[serde(skip)]
    pub(crate) unresolved: Option<Box<Report>>,
    /// If the report has a chapter for each cluster, the same results with each problem once.
    #[serde(skip)]
    pub(crate) merged: Option<Box<Report>>,
}

impl Report {
    /// Reopens a report, so that it can be edited and concluded again. A report that was parsed from JSON
    /// has lost its `headline`, `strict`, `omission` and `gaps`. That of a fleet loses its rows.
    pub fn into_draft(self) -> Draft {
        if let Some(unresolved) = self.unresolved {
            return unresolved.into_draft();
        }

        let records_coverage = self.coverage.is_some();
        let unread_sources = self.coverage.map(|coverage| coverage.unread_sources).unwrap_or_default();
        let Self {
            command, source, now, chapters, unread, problems, notes, next, fixes, runbook, terms, ..
        } = self;
        let Terms { headline, strict, is_partial, omission, gaps, accepted, requires_go } = terms;
        Draft {
            command,
            source,
            now,
            chapters,
            unread,
            problems,
            notes,
            next,
            fixes,
            runbook,
            headline,
            strict,
            is_partial,
            omission,
            gaps,
            accepted,
            requires_go,
            records_coverage,
            unread_sources,
            merged: None,
        }
    }

    pub fn checks(&self) -> impl Iterator<Item = &CheckResult> {
        self.chapters.iter().flat_map(|chapter| &chapter.checks)
    }

    /// Returns the findings of all chapters in the order in which to fix them.
    ///
    /// Counted findings come before accepted ones, failures before warnings, then the worst impact and the most
    /// consequences. A finding with `caused_by` directly follows its cause.
    pub fn ranked(&self) -> Vec<&Finding> {
        rank::rank(&self.chapters).into_iter().map(|entry| entry.finding).collect()
    }

    /// Returns the findings chapter by chapter, ranked within each chapter.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.chapters.iter().flat_map(Chapter::all_findings)
    }
}

/// A report under construction. See [`Report`] for the fields.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Draft {
    pub command: String,
    pub source: Source,
    pub now: Option<String>,
    pub chapters: Vec<Chapter>,
    pub unread: Vec<Unread>,
    pub problems: Vec<Problem>,
    pub notes: Vec<String>,
    pub next: Vec<String>,
    pub fixes: Option<Fixes>,
    pub runbook: Option<Runbook>,
    /// The wording of the last line.
    pub headline: Headline,
    /// Whether warnings count as findings.
    pub strict: bool,
    /// Whether the command needed objects that were not read. The verdict is then never [`crate::Verdict::Proven`].
    pub is_partial: bool,
    /// What was not read. The verdict on a partial view then names this instead of listing what was checked.
    pub omission: Option<String>,
    /// What the command left out. The gaps of chapters, checks, waivers and unread resources are added to these.
    pub gaps: Vec<Gap>,
    /// The subjects of the gaps that the user accepts, each with the reason.
    pub accepted: BTreeMap<String, String>,
    /// Whether any other decision than "Go" is an error.
    pub requires_go: bool,
    /// Whether the command records all its gaps. Otherwise the report has no coverage, which would look complete.
    pub records_coverage: bool,
    pub unread_sources: BTreeSet<crate::UnreadSource>,
    pub(crate) merged: Option<Merged>,
}

impl Draft {
    pub fn new(command: &str, source: Source) -> Self {
        Self {
            command: command.to_owned(),
            source,
            now: None,
            chapters: Vec::new(),
            unread: Vec::new(),
            problems: Vec::new(),
            notes: Vec::new(),
            next: Vec::new(),
            fixes: None,
            runbook: None,
            headline: Headline::default(),
            strict: false,
            is_partial: false,
            omission: None,
            gaps: Vec::new(),
            accepted: BTreeMap::new(),
            requires_go: false,
            records_coverage: false,
            unread_sources: BTreeSet::new(),
            merged: None,
        }
    }

    /// Removes and returns the gaps of the draft and of its parts.
    pub fn take_gaps(&mut self) -> Vec<Gap> {
        let mut gaps = std::mem::take(&mut self.gaps);
        let of_plan: Vec<Gap> = self.runbook.iter_mut().flat_map(|runbook| runbook.gaps.drain(..)).collect();

        // What a plan leaves out says nothing about a loss, or about a change that is tested beside it.
        let is_planned = |chapter: &Chapter| {
            chapter
                .claims
                .as_ref()
                .is_some_and(|claims| matches!(claims.event, Event::Upgrade | Event::Rollback))
        };
        if !self.chapters.iter().any(is_planned) {
            gaps.extend_from_slice(&of_plan);
        }

        for chapter in &mut self.chapters {
            if is_planned(chapter) {
                chapter.gaps.extend_from_slice(&of_plan);
            }

            let of_checks = chapter.checks.iter_mut().flat_map(|check| check.gaps.drain(..));
            for gap in chapter.gaps.drain(..).chain(of_checks) {
                gaps.push(Gap { chapter: Some(chapter.id.clone()), ..gap });
            }
        }
        gaps
    }

    /// Returns whether the report will have a decision.
    pub fn has_claims(&self) -> bool {
        self.chapters.iter().any(|chapter| chapter.claims.is_some())
    }

    /// Returns the names by which the user can accept what leaves a claim unknown.
    pub fn gap_subjects(&self) -> BTreeSet<String> {
        let mut gaps = implied_gaps(&self.chapters, &[]);
        gaps.extend(self.clone().take_gaps());

        gaps.retain(|gap| gap.reach != Reach::NoClaim);
        gaps.into_iter().map(|gap| gap.subject).collect()
    }

    /// Derives every outcome and the verdict, and returns the finished report, with every text redacted.
    pub fn conclude(mut self) -> Report {
        for finding in self.chapters.iter_mut().flat_map(Chapter::all_findings_mut) {
            finding.append_last_resorts();
        }

        for check in self.chapters.iter_mut().flat_map(|chapter| &mut chapter.checks) {
            check.record_unsettled();
        }

        self.chapters.iter_mut().for_each(Chapter::judge);
        let ranking = rank::sort(&mut self.chapters);

        let gaps = self.take_gaps();
        let terms = Terms {
            headline: self.headline,
            strict: self.strict,
            is_partial: self.is_partial,
            omission: self.omission,
            gaps,
            accepted: self.accepted,
            requires_go: self.requires_go,
        };

        let (settlement, fleet) = match self.merged {
            Some(Merged { fleet, is_settled, assumptions }) => {
                (Settlement { gaps: terms.gaps.clone(), is_settled, assumptions }, Some(fleet))
            }
            None => (Settlement::of(&mut self.chapters, &terms, self.runbook.is_some()), None),
        };

        // The reports of a fleet have already recorded the gaps that follow from their results.
        let results = if fleet.is_some() { &[] } else { &self.chapters[..] };
        let coverage =
            Coverage::collect(&settlement.gaps, results, &self.unread, &self.problems, self.unread_sources);

        let mut verdict = judge(&self.chapters, &self.problems, &terms, &settlement);
        if let Some(fleet) = &fleet {
            fleet.judge(&mut verdict);
        }
        let decision = settlement.is_settled.map(|is_settled| Decision::of(verdict.result, is_settled));

        if terms.requires_go && verdict.exit_code == 0 && decision != Some(Decision::Go) {
            self.problems.push(Problem::new(ProblemKind::CouldNotLook, GO_IS_REQUIRED));
            verdict = judge(&self.chapters, &self.problems, &terms, &settlement);
            verdict.words = GO_IS_REQUIRED.to_owned();
        }

        // This follows the verdict, because an unknown claim does not change the exit code.
        self.chapters.iter_mut().for_each(Chapter::withhold_pass);
        if let (Some(fleet), Some(summary)) = (&fleet, self.chapters.first_mut()) {
            let of_run = if self.problems.is_empty() { Outcome::Pass } else { Outcome::Error };
            summary.outcome = summary.outcome.max(fleet.outcome()).max(of_run);
        }

        Report {
            schema_version: SCHEMA_VERSION.to_owned(),
            tool: Tool { name: "seaworthy".to_owned(), version: env!("CARGO_PKG_VERSION").to_owned() },
            command: self.command,
            source: self.source,
            now: self.now,
            decision,
            assumptions: settlement.assumptions,
            fleet,
            coverage: self.records_coverage.then_some(coverage),
            verdict,
            chapters: self.chapters,
            unread: self.unread,
            problems: self.problems,
            notes: self.notes,
            next: self.next,
            ranking,
            fixes: self.fixes,
            runbook: self.runbook,
            terms,
            unresolved: None,
            merged: None,
        }
        .redacted()
    }
}
