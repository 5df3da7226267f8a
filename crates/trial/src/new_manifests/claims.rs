//! Gives the claims about a change their evidence: one claim for each workload, and one for each other object that it edits.

use super::apply::Comparison;
use super::edits::Edit;
use super::later_effects::{self, Cluster};
use super::plan::Plan;
use super::reactions::{self, Reaction};
use super::results::Observations;
use super::templates::{self, template_of};
use crate::codes;
use object::CollectMap;
use report::claims::{Assumption, ClaimResult, Claims, Event, Proof};
use report::{Chapter, Finding, Gap, GapKind, ObjectRef, Outcome};
use rules::harm::{Harm, RunningWorkload, object_of};
use scenario::simulation::claims::{self as pods, Reach, Unproven};
use scenario::simulation::{self, affected_objects};
use std::collections::{BTreeMap, BTreeSet};
use view::{Replicas, View, Workload};

const UNTOUCHED: &str = "its pods keep running";

/// Adds the evidence to a chapter that has its findings and gaps. `comparison` is `None` if nothing was simulated.
pub(super) fn settle(
    plan: &Plan<'_>,
    comparison: Option<&Comparison>,
    seen: &Observations,
    chapter: &mut Chapter,
) {
    let Chapter { claims: Some(claims), gaps, findings, .. } = &mut *chapter else { return };
    let mut evidence = Evidence { claims, gaps, findings, seen };

    let edits = comparison.map(|comparison| Edit::all(plan, comparison)).unwrap_or_default();
    evidence.list(plan, comparison, &edits);
    evidence.add_harms(comparison.map_or(plan.cluster, |comparison| &comparison.after));

    match comparison {
        Some(comparison) => evidence.add_proofs(plan, comparison, &edits),
        None if plan.is_empty() => {
            for claim in evidence.claims.iter_mut().filter(|claim| claim.is_workload) {
                claim.prove(Proof::Untouched("nothing is applied"));
            }
        }
        None => {}
    }
    evidence.widen_gaps();

    if let Some(comparison) = comparison {
        simulation::record_assumptions(chapter, &comparison.original, &comparison.changed);
    }
}

struct Evidence<'a> {
    claims: &'a mut Claims,
    gaps: &'a mut Vec<Gap>,
    findings: &'a [Finding],
    seen: &'a Observations,
}

impl Evidence<'_> {
    /// Adds a claim for each object of the change that is not known to stay as it is.
    fn list(&mut self, plan: &Plan<'_>, comparison: Option<&Comparison>, edits: &[Edit<'_>]) {
        for edit in edits {
            self.claims.entry(&edit.name).is_workload |=
                !edit.is_hook && Workload::of(edit.object()).is_some();
        }
        for object in self.gaps.iter().flat_map(Gap::objects).chain(&self.seen.rejected) {
            self.claims.entry(object);
        }

        for name in plan.sent().chain(plan.pruned()).map(|item| item.name()) {
            if comparison.is_none_or(|comparison| !comparison.reached.contains(&name)) {
                self.leave_open(&name, "the change stops before it is applied");
            }
        }
    }

    fn add_harms(&mut self, after: &View) {
        let mut failures: BTreeMap<ObjectRef, &Finding> = BTreeMap::new();
        let mut downtimes: BTreeMap<&ObjectRef, &Finding> = BTreeMap::new();

        for finding in self.findings {
            // A rollback reports nothing but its failures, as warnings.
            let is_failure = finding.outcome == Outcome::Fail || self.claims.event == Event::Rollback;

            if finding.code == codes::ARRIVAL_DOWNTIME {
                downtimes.insert(&finding.object, finding);
            }
            if self.seen.lost_data.contains(&finding.identity) {
                self.claims.entry(&finding.object).violate(
                    ClaimResult::LosesData,
                    &finding.title,
                    Some(finding),
                );
            } else if is_failure {
                for object in affected_objects(after, finding) {
                    if let Some(claim) = self.claims.get_mut(&object) {
                        claim.violate(ClaimResult::Fails, &finding.title, Some(finding));
                    }
                    failures.entry(object).or_insert(finding);
                }
            }
        }

        // The finding about a Service also stands for the outage of its workload.
        for outage in &self.seen.outages {
            if let Some((workload, finding)) =
                outage.workload.as_ref().zip(downtimes.get(&outage.object).copied())
            {
                downtimes.entry(workload).or_insert(finding);
            }
        }

        for outage in &self.seen.outages {
            let workload = outage.workload.as_ref().unwrap_or(&outage.object);
            let finding =
                downtimes.get(&outage.object).or(failures.get(&outage.object)).or(failures.get(workload));
            let (result, text) = match outage.harm {
                Harm::Down => (ClaimResult::Down, format!("{} has no Ready pod", outage.object)),
                Harm::BelowMajority => {
                    (ClaimResult::BelowMajority, format!("{} has no majority", outage.object))
                }
            };

            match outage.longest {
                Some(longest) => {
                    self.claims.entry(workload).violate(result, &text, finding.copied()).for_up_to(longest)
                }
                None => {
                    _ = self.claims.entry(&outage.object).violate(
                        ClaimResult::NeverRecovers,
                        &text,
                        finding.copied(),
                    )
                }
            }
        }
    }

    fn add_proofs(&mut self, plan: &Plan<'_>, comparison: &Comparison, edits: &[Edit<'_>]) {
        let Comparison { before, after, .. } = comparison;
        let edited: BTreeSet<&ObjectRef> = edits.iter().map(|edit| &edit.name).collect();

        let is_edited = |workload: &ObjectRef| edited.contains(workload);
        let reach = Reach::Workloads(&is_edited);
        let mut unproven = pods::prove(
            self.claims,
            &pods::Comparison { input: plan.cluster, before, after, reach, untouched: UNTOUCHED },
        );

        let running = RunningWorkload::all(before).into_iter();
        let needed: BTreeMap<ObjectRef, usize> =
            running.map(|workload| (workload.name, workload.needed)).collect_map();

        let cluster = Cluster { input: plan.cluster, before, after };
        for edit in edits {
            let unproven = unproven.remove(&edit.name);
            if self.seen.rejected.contains(&edit.name) {
                continue;
            }

            let later = later_effects::of(edit, cluster).filter(|_| self.claims.event == Event::Change);
            if let Some(reason) = &later {
                self.leave_open(&edit.name, reason);
            }

            match Workload::of(edit.object()) {
                Some(_) => self.of_workload(edit, unproven, needed.get(&edit.name).copied()),
                None if later.is_none() => self.of_object(edit, cluster),
                None => {}
            }
        }

        for (workload, why) in unproven {
            self.leave_open(&workload, why.reason());
        }
        self.doubt_unstarted(plan, comparison, &edited);

        for (object, assumption) in &self.seen.assumptions {
            self.assume(object, [assumption.clone()]);
        }
    }

    /// A workload that is down in a cluster has nothing to lose. One that is only a manifest may well run there, and if it does
    /// not in the simulation, nothing shows what the change does to it.
    fn doubt_unstarted(&mut self, plan: &Plan<'_>, comparison: &Comparison, edited: &BTreeSet<&ObjectRef>) {
        let mut doubted: BTreeSet<ObjectRef> = self.gaps.iter().flat_map(Gap::objects).cloned().collect();
        doubted.extend(edited.iter().copied().cloned());

        for claim in self.claims.iter().filter(|claim| claim.result() == Some(ClaimResult::Untouched)) {
            let name = &claim.object;
            let Some(workload) = object_of(&comparison.after, name).and_then(Workload::of) else { continue };
            if doubted.contains(name) || object_of(plan.cluster, name).is_none_or(apiserver::was_stored) {
                continue;
            }

            let Replicas { desired, ready, .. } = workload.replicas();
            let is_skipped =
                !comparison.reached.contains(name) && plan.objects.iter().any(|it| it.name() == *name);
            let reason = if is_skipped {
                "its manifest is rejected in the base too, so it is unknown what runs in its place"
            } else if !workload.kind.is_batch() && desired > 0 && ready == 0 {
                "none of its pods becomes Ready in the simulation, with or without the change"
            } else {
                continue;
            };
            self.gaps.push(
                Gap::new(GapKind::NotSimulated, format!("the pods of {name}"), reason).about(name.clone()),
            );
        }
    }

    /// Judges a workload whose controller is part of Kubernetes. `needed` is the number of Ready pods that it needed before.
    fn of_workload(&mut self, edit: &Edit<'_>, unproven: Option<Unproven>, needed: Option<usize>) {
        let name = &edit.name;
        let [old, new] = [edit.old, edit.new].map(template_of);
        let is_stopped =
            edit.new.is_null() || edit.new["spec"]["suspend"].bool() && !edit.old["spec"]["suspend"].bool();

        let proof = match unproven {
            _ if edit.is_hook => Ok(Proof::Applied("the hook has completed")),
            _ if self.seen.started.contains(name) => Ok(Proof::Applied("a pod of its new template started")),
            Some(Unproven::NotRun) if edit.new.is_null() => Ok(Proof::Stopped),
            Some(Unproven::NotRun) if old["spec"] == new["spec"] => {
                Ok(Proof::KeepsPods("it needs no new pods"))
            }
            Some(Unproven::NotRun) => Err("no pod starts from its new template"),
            Some(_) => Err("its rollout does not complete"),
            None => Ok(Proof::Applied("its controller has acted on it")),
        };
        match proof {
            Ok(proof) => self.claims.entry(name).prove(proof),
            Err(reason) => self.leave_open(name, reason),
        }

        // The observer of harm takes a scale-down as intended, but only the user knows what depends on those pods.
        let remaining = Replicas::of(edit.object()).desired.max(0) as usize;
        let harm = needed.and_then(|needed| Harm::of(remaining, needed));
        if is_stopped || harm == Some(Harm::Down) {
            self.assume(name, [reactions::not_needed(name)]);
        } else if harm == Some(Harm::BelowMajority) {
            self.leave_open(name, "the members that remain are no majority of the present ones");
        } else if remaining > 1 && edit.new["spec"]["replicas"].int() < edit.old["spec"]["replicas"].int() {
            // A single replica gets its condition from the simulated losses.
            self.assume(name, [Assumption::new("fewer replicas are enough for", name.to_string())]);
        }

        self.assume(name, templates::assumptions(edit));
        if let Some(reason) = templates::contradiction(edit).filter(|_| self.claims.event == Event::Change) {
            let gap = Gap::new(GapKind::NotVerified, format!("the probes of {name}"), reason);
            self.gaps.push(
                gap.about(name.clone()).remedy("correct the probe, or add its port to the container's ports"),
            );
        }
    }

    fn of_object(&mut self, edit: &Edit<'_>, cluster: Cluster<'_>) {
        let name = &edit.name;

        match reactions::of(edit, cluster) {
            Reaction::Simulated(assumptions) => self.assume(name, assumptions),
            Reaction::ReadBy(readers) => {
                for object in readers.iter().chain([name]) {
                    self.assume(object, [Assumption::new("programs accept the data of", name.to_string())]);
                }
            }
            Reaction::Unknown(reason) => return self.leave_open(name, reason),
        }
        self.claims.entry(name).prove(Proof::Applied("the API server accepted the request"));
    }

    /// A rollback restores what has worked before, so it needs none of these assumptions.
    fn assume(&mut self, object: &ObjectRef, assumptions: impl IntoIterator<Item = Assumption>) {
        if self.claims.event == Event::Change
            && let Some(claim) = self.claims.get_mut(object)
        {
            claim.assumptions.extend(assumptions);
        }
    }

    /// Says why a claim stays unknown, unless a lasting harm or another gap does.
    fn leave_open(&mut self, object: &ObjectRef, reason: &str) {
        let subject = object.to_string();
        let has_failed = self.claims.entry(object).result().is_some_and(ClaimResult::is_lasting);

        if !has_failed && self.gaps.iter().all(|gap| gap.subject != subject) {
            let gap = Gap::new(GapKind::NotVerified, subject, reason).about(object.clone());
            self.gaps.push(gap.remedy("apply the change to a staging cluster first"));
        }
    }

    /// An object whose effect is unknown may act on any workload, as a HelmRelease does.
    fn widen_gaps(&mut self) {
        let is_unknown = |object: &ObjectRef| {
            self.claims.get(object).is_some_and(|claim| !claim.is_workload && claim.result().is_none())
        };

        let open = self.gaps.iter().filter(|gap| gap.objects().iter().any(is_unknown));
        let widened: Vec<Gap> = open.cloned().map(Gap::affecting_all_claims).collect();
        self.gaps.extend(widened);
    }
}
