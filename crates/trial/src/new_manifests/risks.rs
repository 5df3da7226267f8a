//! What a change makes worse in a later loss or upgrade.
//!
//! Results are compared by workload, because a rollout moves pods, and with them the findings that name a node.

use report::claims::{Assumption, Claim, ClaimEvidence, ClaimResult, Claims, Event};
use report::{Chapter, Finding, Gap, GapKind, Impact, ObjectRef, Outcome, plural};
use std::collections::{BTreeMap, BTreeSet};

const WITH_CHANGE: &str = "with the change";
const IN_UPGRADE: &str = "this includes the next upgrade";

/// Returns whether a chapter about the changed copy has anything for which the change may be to blame.
pub fn has_risks(chapter: &Chapter) -> bool {
    !chapter.errors.is_empty()
        || gaps_of(chapter).next().is_some()
        || chapter.unranked_findings().any(is_risk)
        || claims_of(chapter).any(|claim| claim.result().is_none_or(ClaimResult::is_harm))
}

/// Reports in the chapter of a `change` what a chapter about the `changed` copy has, and the same one about the `original` lacks.
///
/// A new finding moves there as a warning. With `keeps_failures`, a failure also stays where it is.
pub fn report_new_risks(
    change: &mut Chapter,
    changed: &mut Chapter,
    original: Option<&Chapter>,
    keeps_failures: bool,
) {
    let Chapter { claims: Some(claims), findings, gaps, .. } = &mut *change else { return };
    let original = Original::of(original);
    let event = changed.claims.as_ref().map(|claims| claims.event);

    let mut moved = BTreeSet::new();
    for risk in original.new_risks(changed) {
        let stays = keeps_failures && risk.finding.outcome == Outcome::Fail;
        let warning = risk.as_warning(stays);

        risk.record(claims, if stays { risk.finding } else { &warning }, event == Some(Event::Loss));
        moved.insert(warning.identity.clone());
        if findings.iter().all(|known| known.identity != warning.identity) {
            findings.push(warning);
        }
    }

    // A workload that the change itself breaks needs no further doubt, and the gaps of a rollback follow from its upgrade.
    let works =
        |object: &ObjectRef| !claims.get(object).and_then(Claim::result).is_some_and(ClaimResult::is_lasting);
    for mut gap in original.new_gaps(changed) {
        if event != Some(Event::Rollback) && gap.select(&works) {
            gaps.push(gap);
        }
    }

    for findings in changed.checks.iter_mut().map(|check| &mut check.findings).chain([&mut changed.findings])
    {
        findings.retain(|finding| !moved.contains(&finding.identity));
    }
    changed.judge();
    change.judge();
}

fn is_risk(finding: &Finding) -> bool {
    finding.counts() && finding.outcome >= Outcome::Warn && !finding.follows_from_version()
}

fn claims_of(chapter: &Chapter) -> impl Iterator<Item = &Claim> {
    chapter.claims.iter().flat_map(Claims::iter)
}

fn gaps_of(chapter: &Chapter) -> impl Iterator<Item = &Gap> {
    let of_checks = chapter.checks.iter().flat_map(|check| &check.gaps);
    chapter.gaps.iter().chain(of_checks).filter(|gap| gap.affects_claims())
}

/// Returns what a finding is about, without the pods whose names a rollout changes.
fn subjects(finding: &Finding) -> BTreeSet<&ObjectRef> {
    let named: BTreeSet<&ObjectRef> = finding.affected.iter().filter(|object| object.kind != "Pod").collect();
    if named.is_empty() { [finding.owner.as_ref().unwrap_or(&finding.object)].into() } else { named }
}

/// The result of an event without the change.
struct Original<'a> {
    chapter: Option<&'a Chapter>,
    /// The worst outcome of each code for each object.
    reported: BTreeMap<(&'a str, &'a ObjectRef), Outcome>,
}

/// The workloads that a finding harms, each with the evidence.
type Harms<'a> = BTreeMap<&'a ObjectRef, &'a ClaimEvidence>;

impl<'a> Original<'a> {
    fn of(chapter: Option<&'a Chapter>) -> Self {
        let mut reported = BTreeMap::new();

        for finding in chapter.into_iter().flat_map(Chapter::unranked_findings) {
            for object in subjects(finding) {
                let worst = reported.entry((finding.code.as_str(), object)).or_insert(finding.outcome);
                *worst = finding.outcome.max(*worst);
            }
        }
        Self { chapter, reported }
    }

    fn claim(&self, object: &ObjectRef) -> Option<&Claim> {
        self.chapter?.claims.as_ref()?.get(object)
    }

    fn new_risks<'c>(&self, changed: &'c Chapter) -> Vec<Risk<'c>> {
        let mut by_finding: BTreeMap<&str, Harms<'c>> = BTreeMap::new();
        for claim in claims_of(changed) {
            for seen in claim.evidence() {
                let Some(identity) = &seen.identity else { continue };
                by_finding.entry(identity).or_default().entry(&claim.object).or_insert(seen);
            }
        }

        let mut risks = Vec::new();
        for finding in changed.unranked_findings().filter(|finding| is_risk(finding)) {
            let harms = by_finding.remove(finding.identity.as_str()).unwrap_or_default();
            let all = if harms.is_empty() { subjects(finding) } else { harms.keys().copied().collect() };

            let is_new = |object: &&ObjectRef| match harms.get(*object) {
                Some(seen) => !self.has_harm(object, seen.result),
                None => self.reported.get(&(finding.code.as_str(), *object)) < Some(&finding.outcome),
            };
            let objects: Vec<&ObjectRef> = all.iter().copied().filter(is_new).collect();

            if !objects.is_empty() {
                risks.push(Risk { finding, is_all_new: objects.len() == all.len(), objects, harms });
            }
        }
        risks
    }

    /// A worse outage covers a milder one, but a blocked drain and lost data are separate problems.
    fn has_harm(&self, object: &ObjectRef, harm: ClaimResult) -> bool {
        let mut evidence = self.claim(object).into_iter().flat_map(Claim::evidence);
        evidence.any(|seen| seen.result == harm || !harm.is_lasting() && seen.result > harm)
    }

    /// Returns the gaps for the claims that are open only with the change.
    fn new_gaps(&self, changed: &Chapter) -> Vec<Gap> {
        let known: Vec<&Gap> = self.chapter.into_iter().flat_map(gaps_of).collect();
        let doubted: BTreeSet<&ObjectRef> = known.iter().flat_map(|gap| gap.objects()).collect();
        let was_settled = |object: &ObjectRef| {
            !doubted.contains(object) && self.claim(object).is_none_or(|claim| claim.result().is_some())
        };

        let mut gaps: Vec<Gap> = gaps_of(changed).cloned().collect();
        gaps.retain_mut(|gap| {
            if gap.objects().is_empty() {
                known.iter().all(|old| old.subject != gap.subject)
            } else {
                gap.select(&was_settled)
            }
        });

        if self.chapter.is_none_or(|original| original.errors.is_empty()) {
            let subject = format!("part of {}", changed.title);
            gaps.extend(changed.errors.iter().map(|error| Gap::new(GapKind::NotSimulated, &subject, error)));
        }

        // If the event did not run at all, that is no fault of a new workload.
        let has_run = claims_of(changed).any(|claim| claim.result().is_some());
        let explained: BTreeSet<&ObjectRef> = gaps_of(changed).flat_map(Gap::objects).collect();

        for claim in claims_of(changed).filter(|claim| !explained.contains(&claim.object)) {
            let object = &claim.object;
            let reason = match claim.evidence().first() {
                None if was_settled(object) && (has_run || self.claim(object).is_some()) => {
                    "its result is unknown"
                }
                Some(seen)
                    if seen.result.is_lasting()
                        && seen.identity.is_none()
                        && !self.has_harm(object, seen.result) =>
                {
                    &seen.text
                }
                _ => continue,
            };

            let reason = format!("{WITH_CHANGE}, {reason} (see {})", changed.title);
            gaps.push(Gap::new(GapKind::NotVerified, object.to_string(), reason).about(object.clone()));
        }
        gaps
    }
}

/// A finding that is new for some objects.
struct Risk<'a> {
    finding: &'a Finding,
    /// Never empty.
    objects: Vec<&'a ObjectRef>,
    harms: Harms<'a>,
    /// Whether the finding is about no other object.
    is_all_new: bool,
}

impl Risk<'_> {
    /// Returns the warning for the change. It has an identity of its own if the finding `stays`, or is also about older problems.
    fn as_warning(&self, stays: bool) -> Finding {
        let Self { finding, objects, .. } = self;
        let mut warning = Finding::clone(finding);

        if !self.is_all_new {
            let mut title = self.harms.get(objects[0]).map_or(&finding.title, |seen| &seen.text).clone();
            if objects.len() > 1 {
                title += &format!("; the same goes for {}", plural(objects.len() - 1, "other object"));
            }

            warning = Finding::unregistered(&finding.code, Outcome::Warn, objects[0].clone(), title)
                .affecting(objects.iter().copied().cloned())
                .because(&finding.why);
            warning.remedy = finding.remedy.clone();
        }
        if stays || !self.is_all_new {
            warning = warning.about([finding.subject.as_str(), WITH_CHANGE]);
        }

        // The usual advice is about a faulty test, but this one was not failing before.
        if finding.code == rehearse::codes::UPGRADE_TEST_INCONCLUSIVE {
            warning.remedy = vec![
                "check that quotas, policies and nodes still allow this operation after the change"
                    .to_owned(),
            ];
        }

        if stays {
            warning.title = format!("the upgrade has this failure only {WITH_CHANGE}");
            warning.remedy = vec!["correct the change before you upgrade".to_owned()];
            warning.diagnosis.clear();
        } else {
            warning.title = format!("{WITH_CHANGE}: {}", warning.title);
        }

        warning.outcome = Outcome::Warn;
        warning.impact = Some(Impact::AtRisk);
        warning.caused_by = stays.then(|| finding.identity.clone());
        warning
    }

    /// Brings the risk into the decision. Every cluster is drained some day, whereas a loss may never happen.
    fn record(&self, claims: &mut Claims, reported: &Finding, is_loss: bool) {
        let condition = if is_loss {
            "you accept a new single point of failure in"
        } else {
            "you accept that drains interrupt"
        };
        let of_finding = (self.finding.outcome == Outcome::Fail).then_some(ClaimResult::Fails);

        for &object in &self.objects {
            let Some(result) = self.harms.get(object).map(|seen| seen.result).or(of_finding) else {
                continue;
            };

            if result.is_lasting() && !is_loss {
                claims.entry(object).violate(result, &reported.title, Some(reported));

                if claims.remarks.iter().all(|remark| remark != IN_UPGRADE) {
                    claims.remarks.push(IN_UPGRADE.to_owned());
                }
            } else if let Some(claim) = claims.get_mut(object) {
                claim.assumptions.insert(Assumption::new(condition, object.to_string()));
            }
        }
    }
}
