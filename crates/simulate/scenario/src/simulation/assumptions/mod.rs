//! Marks the claims that rest on something that does not run in the simulator.
//!
//! Such a thing is an assumption if the input shows that it works, and otherwise a gap.

mod admission;
mod extension_servers;
mod import;
mod local_data;
mod nodes;
mod operators;
mod rejections;
mod services;
mod storage;

pub use nodes::new_node_assumption;

use crate::InitialState;
use admission::Admission;
use object::{ObjectExt, Value};
use report::claims::{Assumption, Claim, ClaimResult, Claims, Event};
use report::{Chapter, Gap, GapKind, ObjectRef};
use rules::harm::{by_workload, object_of};
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::externally_managed::is_per_node_pod;

/// The condition that components with a small part share, so that a decision has few clauses.
const KEEP_WORKING: &str = "these keep working:";

/// What one claim rests on.
#[derive(Default)]
struct Dependencies {
    assumptions: BTreeSet<Assumption>,
    gaps: BTreeSet<Gap>,
}

impl Dependencies {
    fn assume(&mut self, condition: &str, subject: impl Into<String>) {
        self.assumptions.insert(Assumption::new(condition, subject));
    }

    fn doubt(&mut self, subject: impl Into<String>, reason: impl Into<String>, remedy: &str) {
        self.gaps.insert(Gap::new(GapKind::NotVerified, subject, reason).remedy(remedy));
    }
}

/// The object of a claim, and what its event does to it.
struct Subject<'a> {
    object: &'a ObjectRef,
    /// Its pods before the event, and its new ones.
    pods: &'a [&'a Value],
    old_pods: &'a [&'a Value],
    new_pods: &'a [&'a Value],
    event: Event,
    /// Whether the claim rests on the replacement of its pods.
    is_replaced: bool,
}

impl Subject<'_> {
    fn is_drained(&self) -> bool {
        self.is_replaced && drains_nodes(self.event)
    }
}

#[derive(Default)]
struct Pods<'a> {
    all: Vec<&'a Value>,
    /// How many of them, from the first, existed before the event.
    old_count: usize,
    has_new: bool,
}

/// Adds to a chapter what its claims rest on, given the copy before and after its event.
///
/// The claims must have their evidence. `before` is the whole copy, and `after` may be a sample of it.
pub fn record_assumptions(chapter: &mut Chapter, before: &InitialState, after: &InitialState) {
    let Some(claims) = &mut chapter.claims else { return };
    let event = claims.event;

    let [old, new] = [before, after].map(InitialState::view);
    let mut pods = pods_by_claim(claims, &old, &new);
    let admission = Admission::of(before, &new);
    let rejections = rejections::Rejections::of([before, after], &new, &admission);
    let differences = import::Differences::of(before);
    let endpoints = services::Endpoints::of(&new);
    let extension_servers = extension_servers::ExtensionServers::of(before.input(), &new);
    let mut storage = storage::Storage::of(before, &old, &new);

    let mut has_drained = false;
    let mut dependents: BTreeMap<Gap, Vec<ObjectRef>> = BTreeMap::new();

    for claim in claims.iter_mut() {
        let pods = pods.remove(&claim.object).unwrap_or_default();

        // Such a pod need not stay up without its node, but its operator must let the drain evict it.
        let leaves_with_node = drains_nodes(event)
            && pods.all.iter().any(|pod| is_per_node_pod(pod) && !view::stays_on_node(pod));
        let is_replaced = pods.has_new || leaves_with_node || rests_on_new_pods(claim, event);
        let (old_pods, new_pods) = pods.all.split_at(pods.old_count);
        let subject =
            &Subject { object: &claim.object, pods: &pods.all, old_pods, new_pods, event, is_replaced };
        has_drained |= subject.is_drained();
        let mut found = Dependencies::default();

        differences.mark(subject, &mut found);
        operators::mark(subject, before.stand_ins(), &mut found);
        storage.mark(subject, &mut found);
        if claim.result() != Some(ClaimResult::Untouched) {
            rejections.mark(subject, &mut found);
        }
        if is_replaced {
            admission.mark_pods(subject, &mut found);
            import::mark_placeholders(subject, after, &mut found);
            nodes::mark(subject, after, &mut found);
            endpoints.mark(subject, &mut found);
            extension_servers.mark(subject, &mut found);
        }

        // Where the disk itself is lost, a finding already says so.
        let loses_data = claim.evidence().iter().any(|seen| seen.result == ClaimResult::LosesData);
        if is_replaced && event != Event::Loss && !loses_data {
            local_data::mark(subject, &new, &mut found);
        }
        if event == Event::Change {
            let [stored, written] = [&old, &new].map(|view| object_of(view, &claim.object));
            admission.mark_write(stored, written, &mut found);
        }

        claim.assumptions.extend(found.assumptions);
        for gap in found.gaps {
            dependents.entry(gap).or_default().push(claim.object.clone());
        }
    }

    storage.pass_on_outages(claims);
    if has_drained {
        dependents.extend(services::node_local_gaps(before, &old).into_iter().map(|gap| (gap, Vec::new())));
    }

    for (gap, objects) in dependents {
        let gap = objects.into_iter().fold(gap, Gap::about);
        if !chapter.gaps.contains(&gap) {
            chapter.gaps.push(gap);
        }
    }
}

fn drains_nodes(event: Event) -> bool {
    matches!(event, Event::Upgrade | Event::Rollback)
}

/// The evidence tells this for a workload that was not simulated itself.
fn rests_on_new_pods(claim: &Claim, event: Event) -> bool {
    match claim.result() {
        None | Some(ClaimResult::Untouched | ClaimResult::Applied) => false,
        // A workload survives a loss with the pods that it keeps.
        Some(result) if event == Event::Loss => result.is_harm() && claim.downtime().is_some(),
        Some(_) => true,
    }
}

fn pods_by_claim<'a>(claims: &Claims, before: &'a View, after: &'a View) -> BTreeMap<ObjectRef, Pods<'a>> {
    let is_new = |pod: &&Value| {
        before.snapshot().get("pods", pod.namespace(), pod.name()).is_none_or(|old| old.uid() != pod.uid())
    };
    let old = by_workload(before, before.snapshot().list("pods", None));
    let new = by_workload(after, after.snapshot().list("pods", None).filter(is_new));

    let mut found: BTreeMap<ObjectRef, Pods<'_>> = BTreeMap::new();
    for (workloads, are_new) in [(old, false), (new, true)] {
        for (workload, pods) in workloads {
            let Some(claim) = claims.get(&workload) else { continue };

            let own = found.entry(claim.object.clone()).or_default();
            own.old_count += if are_new { 0 } else { pods.len() };
            own.all.extend(pods);
            // A CronJob creates pods with or without the event.
            own.has_new |= are_new && claim.result() != Some(ClaimResult::Untouched);
        }
    }
    found
}
