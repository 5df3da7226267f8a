//! Leaves out of a large copy the Deployments that an upgrade treats like another one, which is simulated in their place.
//!
//! A Deployment can be left out if nothing constrains its pods (`deployments`) and they have room to move (`room`),
//! so that the effect of the drains is known (`drain`). Those that the
//! API server and the controllers cannot tell apart form a class (`class`), of which one stays. The result stands only if the
//! rehearsal goes as expected for what stayed. Otherwise the sample is *refuted*, and the whole copy is simulated.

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
use drain::Drained;
use object::{ObjectExt, Value};
use report::{Code, Finding, ObjectRef, Outcome, plural};
use scenario::{InitialState, Run};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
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
    /// The Services whose outage would also have hit what is left out.
    must_stay_up: BTreeSet<ObjectRef>,
    drain_timeout: Duration,
    is_refuted: AtomicBool,
}

impl<'a> Sample<'a> {
    /// Returns `None` if the whole copy should be simulated. `whole` is the view of `copy`, and `input` the cluster as it was read.
    pub(super) fn of(
        copy: &InitialState,
        whole: &'a View,
        input: &View,
        plan: &Plan,
        times: &WorkloadTimes<'_>,
    ) -> Option<Self> {
        if whole.count("pods") < OMITTED_PODS_MIN || !preconditions::plan_allows(plan, input) {
            return None;
        }
        let mut must_stay_up = preconditions::admission_services(whole)?;
        let waves = Waves::of(plan, whole, input)?;
        let tested = choice::deployment(input).map(ObjectRef::of);

        let unconstrained = deployments::unconstrained(copy, whole, &waves).into_iter();
        let untested = unconstrained.filter(|deployment| tested != Some(ObjectRef::of(deployment.object)));

        let mut classes: BTreeMap<String, Vec<Drained<'a>>> = BTreeMap::new();
        for drained in
            untested.filter_map(|deployment| Drained::of(deployment, &waves, times, plan.drain_timeout))
        {
            classes.entry(class::of(whole, &drained)).or_default().push(drained);
        }

        let mut omitted = Vec::new();
        let mut representatives = BTreeSet::new();
        for mut members in classes.into_values().filter(|members| members.len() > 1) {
            // The one that is slowest to drain would be the first to block a drain.
            members.sort_by_key(|member| (member.time, Reverse(member.deployment.pods.len())));
            let Drained { deployment, goes_down, .. } = members.pop().expect("the class has members");

            representatives.insert(ObjectRef::of(deployment.object));
            if !goes_down {
                must_stay_up.extend(deployment.services.into_iter().map(ObjectRef::of));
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
            return None;
        }

        Some(Self {
            state: deployments::without(copy, omitted.iter().flat_map(|it| it.deployment.objects(whole))),
            whole,
            omitted,
            by_node,
            representatives,
            must_stay_up,
            drain_timeout: plan.drain_timeout,
            is_refuted: AtomicBool::new(false),
        })
    }

    /// Returns the pods on a node that are left out.
    pub(super) fn pods_on(&self, node: &str) -> impl Iterator<Item = &'a Value> {
        self.by_node.get(node).into_iter().flatten().map(|(pod, _)| *pod)
    }

    /// Returns the Services that are left out, and lose all their pods when these nodes are drained, each with one of those pods.
    pub(super) fn outages(&self, nodes: &[String]) -> Vec<(ObjectRef, &'a Value)> {
        let hit =
            self.deployments_on(nodes).filter(|drained| drained.goes_down).map(|drained| &drained.deployment);
        hit.flat_map(|hit| hit.services.iter().map(|service| (ObjectRef::of(service), hit.pods[0]))).collect()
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
        let drains = nodes.iter().filter_map(|node| drain_of(run, node));
        let mut finished = drains.filter(|drain| drain.failure.is_none()).filter_map(|drain| drain.at);
        let mut down = run.outages.iter().map(crate::findings::service);

        if finished.any(|at| at + backlog > self.drain_timeout)
            || down.any(|service| self.must_stay_up.contains(&service))
        {
            self.refute();
        }
    }

    /// Refutes the sample if a finding of the simulation could also hold for what is left out.
    pub(super) fn check_findings<'f>(&self, mut findings: impl Iterator<Item = &'f Finding>) {
        let is_expected = |finding: &Finding| {
            let is_own_blockage =
                finding.object.kind != "Node" && !self.representatives.contains(&finding.object);

            finding.code == Code::UPGRADE_DRAIN_BLOCKED && is_own_blockage
                || finding.code == Code::UPGRADE_SERVICE_SILENT && finding.outcome == Outcome::Warn
                || finding.code == Code::UPGRADE_TEST_INCONCLUSIVE
        };

        if !findings.all(is_expected) {
            self.refute();
        }
    }

    pub(super) fn refute(&self) {
        self.is_refuted.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_refuted(&self) -> bool {
        self.is_refuted.load(Ordering::Relaxed)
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
