//! Leaves out of a large copy the Deployments that an upgrade treats like another one, which is simulated in their place.
//!
//! A Deployment can be left out if nothing constrains its pods (`deployments`) and they have room to move (`room`), so that the
//! effect of the drains is known (`drain`). Those that the API server and the controllers cannot tell apart form a class (`class`),
//! of which one stays. The result stands only if the rehearsal goes as expected for what stayed. Otherwise the sample is *refuted*,
//! and the whole copy is simulated.

mod bystanders;
mod class;
mod deployments;
mod drain;
mod preconditions;
mod room;
mod waves;

pub use bystanders::Bystanders;

use super::runner::drain_of;
use crate::Plan;
use crate::pod_times::WorkloadTimes;
use crate::smoke_tests::choice;
use crate::{codes, outages};
use drain::Drained;
use object::{ObjectExt, OrderBy, Value};
use report::{Finding, ObjectRef, Outcome, plural};
use room::Room;
use rules::harm::Subject;
use scenario::{InitialState, Run};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use view::View;
use waves::{PER_POD, Waves};

/// Leaving out fewer pods than this saves too little time to give up the full simulation.
const OMITTED_PODS_MIN: usize = 300;

/// A copy without its interchangeable Deployments.
pub(crate) struct Sample<'a> {
    pub(super) state: InitialState,
    /// The whole copy.
    pub(super) whole: &'a View,
    omitted: Vec<Drained<'a>>,
    /// For each pod that is left out, its Deployment's position in `omitted`, by the name of its node.
    by_node: BTreeMap<&'a str, Vec<(&'a Value, usize)>>,
    /// The Deployments that stand for others.
    representatives: BTreeSet<ObjectRef>,
    /// The representative of each Deployment that is left out.
    pub(super) equivalents: BTreeMap<ObjectRef, ObjectRef>,
    /// The Services whose outage would also have hit what is left out.
    must_stay_up: BTreeSet<ObjectRef>,
    drain_timeout: Duration,
    /// Why the result of the sample does not stand.
    refutations: Mutex<BTreeSet<String>>,
}

/// A Service or Deployment that loses all its pods in one wave.
pub(super) struct OmittedOutage<'a> {
    pub(super) subject: Subject,
    /// One of those pods.
    pub(super) pod: &'a Value,
    /// How often that may happen, in this wave and later ones.
    pub(super) times: u32,
}

impl<'a> Sample<'a> {
    /// Returns whether a copy is so large that a sample could be worthwhile.
    pub(super) fn suits(whole: &View) -> bool {
        whole.count("pods") >= OMITTED_PODS_MIN
    }

    /// Fails with the reason why the whole copy must be simulated. `whole` is the view of `copy`, and `input` the cluster as it was read.
    pub(super) fn of(
        copy: &InitialState,
        whole: &'a View,
        input: &View,
        plan: &Plan,
        platforms: &rules::NodePlatforms<'_>,
        times: &WorkloadTimes<'_>,
    ) -> Result<Self, &'static str> {
        if preconditions::has_own_content(plan, input) {
            return Err("your own rules, tests, steps or faults can be about any object");
        }
        let mut must_stay_up = preconditions::admission_services(whole)?;
        let waves = Waves::of(plan, whole, input).ok_or("the plan drains a node in different waves")?;
        let room = Room::of(copy, whole, &waves);

        let tested = choice::deployment(input).map(ObjectRef::of);
        let unconstrained = deployments::unconstrained(copy, whole, &room).into_iter();
        let untested = unconstrained.filter(|deployment| tested != Some(ObjectRef::of(deployment.object)));

        // A replacement may land in any pool, and only a simulation shows what happens without an eviction.
        let timeouts = platforms.pools().iter().map(|pool| plan.drain_timeout_of(pool));
        let drain_timeout = timeouts.min().unwrap_or(plan.drain_timeout);
        let is_evicted = |pod: &&Value| platforms.of_simulated(pod.node_name()).deletes_after(pod).is_none();
        let evicted = untested.filter(|deployment| deployment.pods.iter().all(is_evicted));

        let mut classes: BTreeMap<_, Vec<Drained<'a>>> = BTreeMap::new();
        for drained in evicted.filter_map(|deployment| Drained::of(deployment, &waves, times, drain_timeout))
        {
            let class = (class::of(whole, &drained.deployment), drained.evictions > 0, drained.goes_down);
            classes.entry(class).or_default().push(drained);
        }

        let mut omitted = Vec::new();
        let mut equivalents = BTreeMap::new();
        for mut members in classes.into_values().filter(|members| members.len() > 1) {
            // The one that is slowest to drain would be the first to block a drain.
            members.order_by_key(|member| (member.time, Reverse(member.deployment.pods.len())));
            let kept = members.pop().expect("the class has members");

            for member in &members {
                equivalents
                    .insert(ObjectRef::of(member.deployment.object), ObjectRef::of(kept.deployment.object));
            }
            if !kept.goes_down {
                must_stay_up.extend(kept.deployment.services.into_iter().map(ObjectRef::of));
            }
            omitted.append(&mut members);
        }

        let mut by_node: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for (at, drained) in omitted.iter().enumerate() {
            for pod in &drained.deployment.pods {
                by_node.entry(pod.node_name()).or_default().push((*pod, at));
            }
        }
        if by_node.values().map(Vec::len).sum::<usize>() < OMITTED_PODS_MIN {
            return Err(if room.has_shortage() {
                "the nodes have little room during a drain"
            } else {
                "few Deployments are interchangeable"
            });
        }

        Ok(Self {
            state: deployments::without(copy, omitted.iter().flat_map(|it| it.deployment.objects(whole))),
            whole,
            omitted,
            by_node,
            representatives: equivalents.values().cloned().collect(),
            equivalents,
            must_stay_up,
            drain_timeout,
            refutations: Mutex::default(),
        })
    }

    /// Returns the pods on a node that are left out.
    pub(super) fn pods_on(&self, node: &str) -> impl Iterator<Item = &'a Value> {
        self.by_node.get(node).into_iter().flatten().map(|(pod, _)| *pod)
    }

    /// Returns the outages that a drain of these nodes causes in what is left out.
    pub(super) fn outages(&self, nodes: &[String]) -> Vec<OmittedOutage<'a>> {
        let mut outages = Vec::new();

        for drained in self.deployments_on(nodes).filter(|it| it.goes_down) {
            let outage = |subject| OmittedOutage {
                subject,
                pod: drained.deployment.pods[0],
                times: drained.evictions,
            };
            outages.extend(drained.subjects().into_iter().map(outage));
        }
        outages
    }

    /// Returns the Services and Deployments that have such an outage. They recover if their representatives do.
    pub(super) fn omitted_subjects(&self) -> BTreeSet<ObjectRef> {
        let down = self.omitted.iter().filter(|it| it.goes_down);
        down.flat_map(Drained::subjects).map(|subject| subject.object).collect()
    }

    /// Returns how long the controllers need to replace the pods on these nodes that are left out.
    pub(super) fn backlog(&self, nodes: &[String]) -> Duration {
        let pods = nodes.iter().map(|node| self.pods_on(node).count()).sum::<usize>();
        PER_POD * u32::try_from(pods).unwrap_or(u32::MAX)
    }

    /// Returns how long the pods that are left out could hold up the drains of these nodes, apart from the backlog.
    pub(super) fn drain_time(&self, nodes: &[String]) -> Duration {
        self.deployments_on(nodes).map(|drained| drained.time).max().unwrap_or_default()
    }

    fn deployments_on(&self, nodes: &[String]) -> impl Iterator<Item = &Drained<'a>> {
        let pods = nodes.iter().filter_map(|node| self.by_node.get(node.as_str())).flatten();
        let positions: BTreeSet<usize> = pods.map(|(_, at)| *at).collect();

        positions.into_iter().map(|at| &self.omitted[at])
    }

    /// Refutes the sample if a step took down a Service that had to stay up, or if a drain would have timed out with the backlog.
    pub(super) fn check_step(&self, run: &Run, nodes: &[String]) {
        let backlog = self.backlog(nodes);
        for node in nodes {
            let finished =
                drain_of(run, node).filter(|drain| drain.failure.is_none()).and_then(|drain| drain.at);
            if finished.is_some_and(|at| at + backlog > self.drain_timeout) {
                self.refute(format!("the drain of node {node} came close to its timeout"));
            }
        }

        let down = run.outages.iter().map(|outage| &outage.subject.object);
        for object in down.filter(|object| self.must_stay_up.contains(object)) {
            self.refute(format!("{object} went down"));
        }
    }

    /// Refutes the sample if a representative has not recovered in the `end`, or if a finding of the simulation could also hold for
    /// what is left out.
    pub(super) fn check_result<'f>(&self, end: &View, findings: impl Iterator<Item = &'f Finding>) {
        for deployment in &self.representatives {
            let found = end.get("deployments.apps", &deployment.namespace, &deployment.name);
            if found.is_none_or(|found| found["status"]["readyReplicas"] != found["spec"]["replicas"]) {
                self.refute(format!("{deployment} did not recover"));
            }
        }

        let is_expected = |finding: &&Finding| {
            let is_own_blockage =
                finding.object.kind != "Node" && !self.representatives.contains(&finding.object);

            finding.code == codes::UPGRADE_DRAIN_BLOCKED && is_own_blockage
                || outages::CODES.iter().any(|code| finding.code == *code) && finding.outcome == Outcome::Warn
                || finding.code == codes::UPGRADE_TEST_INCONCLUSIVE
        };
        for finding in findings.filter(|finding| !is_expected(finding)) {
            self.refute(format!("{} had the finding {}", finding.object, finding.code));
        }
    }

    pub(super) fn refute(&self, reason: String) {
        self.refutations.lock().unwrap_or_else(PoisonError::into_inner).insert(reason);
    }

    /// Returns the paragraph that tells the user why the whole copy is simulated, if the sample is refuted.
    pub(super) fn refutation(&self) -> Option<String> {
        let reasons = self.refutations.lock().unwrap_or_else(PoisonError::into_inner);
        let reason = reasons.first()?;
        Some(format!("The upgrade was repeated with every pod, because {reason} in a smaller copy."))
    }

    /// Returns the paragraph that tells the user what was not simulated.
    pub(super) fn describe(&self) -> String {
        format!(
            "The simulation had {} of {}. It left out {} that nothing constrains, and kept one like each of them ({} in all). \
             To simulate every pod, pass --full-simulation.",
            self.state.stored().count("pods"),
            plural(self.whole.count("pods"), "pod"),
            plural(self.omitted.len(), "Deployment"),
            self.representatives.len(),
        )
    }
}
