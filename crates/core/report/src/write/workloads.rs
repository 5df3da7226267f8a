//! The claims of a chapter as sentences that name their workloads, worst first.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use object::OrderBy;

use super::gaps::quoted;
use crate::Chapter;
use crate::claims::{Claim, ClaimResult, Claims, Event, Status, predicate};
use crate::phrase::abbreviate;

/// The number of workloads that are named for a harm that lasts, and for one that ends by itself.
const LASTING_MAX: usize = 12;
const TEMPORARY_MAX: usize = 3;

/// From harmless to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Concern {
    Holds,
    Assumed,
    Accepted,
    /// Nothing went wrong, but a gap of the whole chapter leaves that in doubt.
    InDoubt,
    TemporaryHarm,
    NoResult,
    LastingHarm,
}

/// The sort key of a claim. The worst is the greatest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Severity {
    concern: Concern,
    /// What the user is about to do matters more than a loss that may never happen.
    is_planned: bool,
    result: Option<ClaimResult>,
    downtime: Option<Duration>,
}

impl Severity {
    pub(super) fn of(claim: &Claim, event: Event) -> Self {
        let result = claim.shown_result();
        let concern = match (claim.status(), result) {
            (Status::Holds, _) => Concern::Holds,
            (Status::Assumed, _) => Concern::Assumed,
            (Status::Accepted, _) => Concern::Accepted,
            (_, None) => Concern::NoResult,
            (_, Some(result)) if result.is_lasting() => Concern::LastingHarm,
            (_, Some(result)) if result.is_harm() => Concern::TemporaryHarm,
            (_, Some(_)) => Concern::InDoubt,
        };
        Self { concern, is_planned: event != Event::Loss, result, downtime: claim.downtime() }
    }
}

pub(super) fn status_word(status: Status) -> &'static str {
    match status {
        Status::Holds => "holds",
        Status::Assumed => "assumed",
        Status::Accepted => "accepted",
        Status::Unknown => "unknown",
        Status::Violated => "violated",
    }
}

/// Returns the name for a list, in which only other objects than workloads have their kind.
pub(super) fn name(claim: &Claim) -> String {
    if claim.is_workload { claim.object.full_name() } else { claim.object.to_string() }
}

/// Returns a sentence for each harm that is not accepted: `shop/mailer, shop/search block the drain`.
pub(super) fn harms(chapter: &Chapter) -> Vec<String> {
    let Some(claims) = &chapter.claims else { return Vec::new() };

    let mut harmed: Vec<&Claim> = claims.iter().filter(|claim| claim.status() != Status::Accepted).collect();
    harmed.retain(|claim| claim.is_counted() && claim.shown_result().is_some_and(ClaimResult::is_harm));
    harmed.order_by_key(|claim| Reverse(Severity::of(claim, claims.event)));

    // "For up to 40 s" must be true of every workload in its sentence.
    let is_bounded = |claim: &Claim| claim.downtime().is_some() && !is_lasting(claim);
    let is_alike =
        |one: &&Claim, next: &&Claim| one.result() == next.result() && is_bounded(one) == is_bounded(next);

    let mut sentences = Vec::new();
    for alike in harmed.chunk_by(is_alike) {
        sentences.push(sentence(alike, if is_lasting(alike[0]) { LASTING_MAX } else { TEMPORARY_MAX }));
    }
    sentences
}

/// Names every workload whose claim does not simply hold or is not counted, with its status and what it rests on.
pub(super) fn exceptions(claims: &Claims) -> Vec<String> {
    let mut groups: BTreeMap<_, Vec<&Claim>> = BTreeMap::new();
    for claim in claims.iter().filter(|claim| claim.status() != Status::Holds || !claim.is_counted()) {
        let worst_first = Reverse(Severity::of(claim, claims.event));
        groups
            .entry((&claim.provider, worst_first, &claim.assumptions, claim.gaps()))
            .or_default()
            .push(claim);
    }

    let mut lines = Vec::new();
    for alike in groups.values() {
        let first = alike[0];
        let mut line = format!("{}: {}", status_word(first.status()), sentence(alike, usize::MAX));

        line.extend(first.assumptions.iter().map(|assumption| format!(", if {assumption}")));
        line.extend(first.gaps().iter().map(|subject| format!("; gap: {}", quoted(subject))));
        lines.push(line);
    }
    lines.extend(shared_conditions(claims));
    lines
}

/// Says what all claims of an event rest on.
pub(super) fn shared_conditions(claims: &Claims) -> Vec<String> {
    let mut lines: Vec<String> =
        claims.assumptions.iter().map(|assumption| format!("all results assume that {assumption}")).collect();

    if !claims.gaps().is_empty() {
        let names = claims.gaps().iter().map(|subject| quoted(subject));
        lines.push(format!("all results depend on {}", abbreviate(names, LASTING_MAX)));
    }
    lines
}

fn is_lasting(claim: &Claim) -> bool {
    claim.result().is_some_and(ClaimResult::is_lasting)
}

fn sentence(alike: &[&Claim], named_max: usize) -> String {
    let names = abbreviate(alike.iter().map(|claim| name(claim)), named_max);
    format!("{names} {}", predicate(alike[0].shown_result(), alike))
}
