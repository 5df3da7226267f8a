//! Derives the status of each claim from its evidence, the gaps and the waivers.

use super::{Claim, ClaimEvidence, ClaimResult, Claims, Event, Status};
use crate::coverage::Reach;
use crate::{Chapter, Finding, Gap, GapKind, Outcome, Standing};
use object::CollectMap;
use std::collections::{BTreeMap, BTreeSet};

/// The claims of one chapter that depend on a gap.
enum Dependents {
    All,
    /// Positions in [`Claims::items`].
    Only(Vec<usize>),
}

fn dependents(gap: &Gap, chapter: &str, claims: &Claims) -> Option<Dependents> {
    if gap.chapter.as_ref().is_some_and(|own| own != chapter) {
        return None;
    }

    match &gap.reach {
        Reach::NoClaim => None,
        Reach::AllClaims => Some(Dependents::All),
        Reach::Objects(objects) => {
            let positions: Vec<usize> = objects.iter().filter_map(|it| claims.position(it).ok()).collect();

            // Any workload may depend on an object that has no claim of its own.
            Some(if positions.len() < objects.len() { Dependents::All } else { Dependents::Only(positions) })
        }
    }
}

/// The findings of a report, after waivers.
struct Findings<'a> {
    by_identity: BTreeMap<&'a str, &'a Finding>,
    /// The codes that the user has lowered to warnings.
    lowered: BTreeSet<&'a str>,
}

impl<'a> Findings<'a> {
    fn of(chapters: &'a [Chapter], gaps: &'a [Gap]) -> Self {
        let findings = chapters.iter().flat_map(Chapter::unranked_findings);
        let lowered = gaps.iter().filter(|gap| gap.kind == GapKind::Waived);

        Self {
            by_identity: findings.map(|finding| (finding.identity.as_str(), finding)).collect_map(),
            lowered: lowered.map(|gap| gap.subject.as_str()).collect(),
        }
    }

    fn reporting(&self, seen: &ClaimEvidence) -> Option<&'a Finding> {
        self.by_identity.get(seen.identity.as_deref()?).copied()
    }

    fn is_accepted(&self, finding: &Finding) -> bool {
        matches!(finding.standing, Standing::Waived | Standing::Baseline)
            || self.lowered.contains(finding.code.as_str())
    }

    /// Returns a lasting harm that neither fails the run nor is accepted.
    fn unanswered<'c>(&self, claim: &'c Claim) -> Option<&'c ClaimEvidence> {
        let is_answered = |finding: &Finding| finding.outcome == Outcome::Fail || self.is_accepted(finding);

        let mut lasting = claim.evidence.iter().filter(|seen| seen.result.is_lasting());
        lasting.find(|seen| !self.reporting(seen).is_some_and(is_answered))
    }
}

/// Returns the gaps that no feature has recorded: claims without evidence, and lasting harms that are no failure.
pub(crate) fn implied_gaps(chapters: &[Chapter], recorded: &[Gap]) -> Vec<Gap> {
    let findings = Findings::of(chapters, recorded);
    let mut implied = Vec::new();

    for chapter in chapters {
        let Some(claims) = &chapter.claims else { continue };

        let mut explained = BTreeSet::new();
        let mut is_all_explained = !chapter.errors.is_empty();
        for gap in recorded {
            match dependents(gap, &chapter.id, claims) {
                Some(Dependents::Only(positions)) => explained.extend(positions),
                Some(Dependents::All) => is_all_explained |= gap.chapter.is_some() && gap.accepted.is_none(),
                None => {}
            }
        }

        for (at, claim) in claims.items.iter().enumerate() {
            // A loss is a risk, and not something that the user is about to do.
            let harm = findings.unanswered(claim).filter(|_| claims.event != Event::Loss);

            let gap = match harm {
                Some(seen) => of_harm(claims.event, claim, seen, findings.reporting(seen)),
                None if claim.result.is_some() || is_all_explained || explained.contains(&at) => continue,
                None => Gap::new(
                    GapKind::NotVerified,
                    subject(claims.event, claim),
                    "nothing that ran in the simulation shows what happens",
                ),
            };
            implied.push(Gap { chapter: Some(chapter.id.clone()), ..gap.about(claim.object.clone()) });
        }
    }
    implied
}

fn subject(event: Event, claim: &Claim) -> String {
    let noun = match event {
        Event::Loss => "recovery",
        Event::Upgrade => "upgrade",
        Event::Rollback => "rollback",
        Event::Change => "change",
    };
    format!("the {noun} of {}", claim.object)
}

fn of_harm(event: Event, claim: &Claim, seen: &ClaimEvidence, finding: Option<&Finding>) -> Gap {
    let subject = match seen.result {
        ClaimResult::LosesData => format!("the data of {}", claim.object),
        _ => subject(event, claim),
    };

    let gap = Gap::new(GapKind::NotVerified, subject, &seen.text);
    match finding {
        Some(finding) => gap.remedy(format!("fix or waive {}", finding.code)),
        None => gap,
    }
}

/// Sets the status of every claim, and marks the open gaps on which the claims of a deciding event depend.
pub(crate) fn assign_statuses(chapters: &mut [Chapter], gaps: &mut [Gap], decides: &dyn Fn(Event) -> bool) {
    let findings = Findings::of(chapters, gaps);
    let accepted = findings.by_identity.values().filter(|finding| findings.is_accepted(finding));
    let accepted: BTreeSet<String> = accepted.map(|finding| finding.identity.clone()).collect();

    for chapter in chapters {
        let Some(claims) = &mut chapter.claims else { continue };

        claims.gaps.clear();
        for claim in &mut claims.items {
            claim.gaps.clear();
        }

        let mut open = BTreeSet::new();
        let mut has_accepted_gap = false;
        for gap in gaps.iter_mut() {
            let Some(dependents) = dependents(gap, &chapter.id, claims) else { continue };
            let is_open = gap.accepted.is_none();
            gap.is_decisive |= is_open && decides(claims.event);

            match dependents {
                Dependents::All if is_open => _ = claims.gaps.insert(gap.subject.clone()),
                Dependents::All => has_accepted_gap = true,
                Dependents::Only(positions) => {
                    for at in positions {
                        claims.items[at].gaps.insert(gap.subject.clone());
                        open.extend(is_open.then_some(at));
                    }
                }
            }
        }

        for (at, claim) in claims.items.iter_mut().enumerate() {
            let is_accepted =
                |seen: &ClaimEvidence| seen.identity.as_ref().is_some_and(|it| accepted.contains(it));
            let mut worst = claim.evidence.iter().filter(|seen| Some(seen.result) == claim.result);
            let of_harm = if worst.all(is_accepted) { Status::Accepted } else { Status::Violated };

            claim.status = match claim.result {
                // No doubt lowers a failure.
                Some(result) if result.is_lasting() => of_harm,
                _ if open.contains(&at) || !claims.gaps.is_empty() => Status::Unknown,
                None if claim.gaps.is_empty() => Status::Unknown,
                Some(result) if result.is_harm() && claim.provider.is_some() => Status::Accepted,
                Some(result) if result.is_harm() => of_harm,
                _ if has_accepted_gap || !claim.gaps.is_empty() => Status::Accepted,
                _ if claim.assumptions.is_empty() && claims.assumptions.is_empty() => Status::Holds,
                _ => Status::Assumed,
            };
        }
    }
}
