//! Turns a simulated step into its forecast.
//!
//! In a simulation, pods start and stop in their shortest times, and a node is upgraded at once. That gives the lower bounds. The
//! upper bounds add what the pods and the platform may need beyond that.

use super::durations::StepTime;
use super::minor_upgrade::SimulatedStep;
use super::runner::{Runner, drain_of, took};
use super::sample::OmittedOutage;
use crate::pod_times::{PodTimes, UNMEASURED_START};
use crate::{Downtime, DurationRange, StepForecast};
use object::{CollectMap, ObjectExt, Value};
use report::{ObjectRef, duration, plural};
use rules::harm::{Availability, Harm, Outage};
use rules::{NodeUpgrade, Pool};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use view::View;

/// How long the controllers, the kubelet and kube-proxy of a busy cluster may add to the replacement of a pod.
pub(super) const OVERHEAD: Duration = Duration::from_secs(10);
/// How long a node without cached images may take to pull those of a pod.
const IMAGE_PULL: Duration = Duration::from_secs(60);

/// The pods of one workload that a step replaces.
pub(super) struct ReplacedPods<'a> {
    pub(super) example: &'a Value,
    pub(super) count: u32,
    pub(super) times: PodTimes,
}

impl Runner<'_> {
    /// Estimates a step. `outages` are those that the control run does not have.
    pub(super) fn estimate(&self, done: &SimulatedStep<'_>, outages: &[Outage]) -> StepForecast {
        let before = done.began_on.state.view();
        let after = done.ended_on.state.view();

        let nodes = done.step.nodes();
        let StepTime { total, by_node, cordoned } = if nodes.is_empty() {
            self.time_of_restarts(&done.step.part, &before, &after)
        } else {
            self.time_of_wave(done, &before)
        };

        let backlog = self.backlog(nodes);
        let omitted = self.omitted_downtimes(done, cordoned.longest).into_iter();
        let mut downtimes: BTreeMap<ObjectRef, Downtime> =
            omitted.map(|downtime| (downtime.subject.object.clone(), downtime)).collect_map();

        let mut at_start = Availability::of(&before);
        let mut at_end = Availability::of(&after);
        for outage in outages {
            let pods = at_start.pods(&outage.subject).into_iter();
            let extra = self.replaced(&before, pods).into_values().map(|pods| pods.extra_downtime());
            let mut duration = DurationRange::exactly(outage.duration.max(Duration::from_secs(1)))
                + extra.fold(DurationRange::default(), DurationRange::later)
                + backlog;

            // A pod that is back on its node had to wait for the upgrade of that node.
            let mut ready = at_end.pods(&outage.subject);
            ready.retain(|pod| pod.is_ready());
            let elsewhere =
                ready.iter().filter(|pod| nodes.iter().all(|node| node != pod.node_name())).count();
            if ready.len() >= outage.subject.needed && elsewhere < outage.subject.needed {
                duration = duration + cordoned;
            }

            let downtime = Downtime::of(outage, duration);
            downtimes
                .entry(outage.subject.object.clone())
                .and_modify(|known| known.worsen(&downtime))
                .or_insert(downtime);
        }

        let is_blocked =
            nodes.iter().any(|node| drain_of(&done.run, node).is_some_and(|drain| drain.failure.is_some()));
        StepForecast {
            name: done.name.clone(),
            duration: total.range,
            expected: total.expected,
            by_node,
            is_blocked,
            is_drain: !nodes.is_empty(),
            downtimes: downtimes.into_values().collect(),
        }
    }

    /// Returns the downtimes of a step in what is left out of the copy. Its nodes may stay `cordoned` after their drains.
    pub(super) fn omitted_downtimes(&self, done: &SimulatedStep<'_>, cordoned: Duration) -> Vec<Downtime> {
        let Some(sample) = self.sample else { return Vec::new() };
        let nodes = done.step.nodes();

        let mut backlog = self.backlog(nodes);
        backlog.longest += sample.webhook_delay(&done.run.outages);
        let until_uncordon = took(&done.run).max(sample.drain_time(nodes)) + cordoned;

        let downtime = |OmittedOutage { subject, pod, times, may_wait }| {
            let pods = self.replaced(sample.whole, std::iter::once(pod)).into_values().next()?;
            let mut start = DurationRange::exactly(pods.times.start.shortest.max(Duration::from_secs(1)));

            // The old pod serves during its preStop hook.
            start.shortest = start.shortest.saturating_sub(pods.times.stop.shortest);
            if may_wait {
                start.longest += until_uncordon;
            }

            let mut duration = start + pods.extra_downtime() + backlog;
            duration.longest *= times;
            Some(Downtime { subject, harm: Harm::Down, duration, recovers: true })
        };
        sample.outages(nodes).into_iter().filter_map(downtime).collect()
    }

    /// Returns how long a replacement may wait behind those of the pods that are left out of the copy.
    fn backlog(&self, nodes: &[String]) -> DurationRange {
        DurationRange {
            shortest: Duration::ZERO,
            longest: self.sample.map(|it| it.backlog(nodes)).unwrap_or_default(),
        }
    }

    /// Groups pods by workload. Their longest start-up time includes what the cluster may add.
    pub(super) fn replaced<'v>(
        &self,
        view: &View,
        pods: impl Iterator<Item = &'v Value>,
    ) -> BTreeMap<ObjectRef, ReplacedPods<'v>> {
        let mut workloads: BTreeMap<ObjectRef, ReplacedPods<'v>> = BTreeMap::new();
        for pod in pods.filter(|pod| !pod.is_finished()) {
            let replaced = workloads.entry(rules::workload_of(view, pod)).or_insert_with_key(|workload| {
                let mut times = self.times.of(workload, pod);
                times.start.longest += self.start_overhead();
                ReplacedPods { example: pod, count: 0, times }
            });
            replaced.count += 1;
        }
        workloads
    }

    /// Returns what the cluster may add to the start of a pod.
    pub(super) fn start_overhead(&self) -> Duration {
        OVERHEAD + if self.has_new_disks() { IMAGE_PULL } else { Duration::ZERO }
    }

    fn has_new_disks(&self) -> bool {
        self.platforms.pools().iter().any(Pool::gets_new_disks)
    }

    /// Returns what the estimates assume.
    pub(super) fn assumptions(&self) -> Vec<String> {
        let (measured, all) = self.times.measured();
        let mut start = format!(
            "Start-up times come from the pods' statuses for {measured} of {}.",
            plural(all, "workload")
        );
        if measured < all || all == 0 {
            start += &format!(
                " For the others, they are assumed to lie between the initial delay of the probes and {} later, or the limit of the \
                 startup probe.",
                duration::rounded_up(UNMEASURED_START)
            );
        }
        let pull = if self.has_new_disks() {
            format!(", and an image pull up to {}", duration::rounded_up(IMAGE_PULL))
        } else {
            String::new()
        };

        let machines = self.platforms.pools().iter().filter(|pool| pool.upgrade() != NodeUpgrade::PerPod);
        let node_times: BTreeSet<String> = machines
            .map(|pool| format!(", and a node of {} {}", pool.platform.facts.title, self.node_time(pool)))
            .collect();
        let nodes = format!(
            "The control plane is assumed to take {}{}. The expected window takes the middle of each range, and one pool after \
             another. To correct these times or the assumed settings, set controlPlaneTime, nodeTime or pools in the plan.",
            self.control_plane_time(),
            String::from_iter(node_times),
        );

        let stop = format!(
            "The cluster is assumed to add up to {} to a start{pull}. A shutdown takes between the preStop hook and the grace period.",
            duration::rounded_up(OVERHEAD)
        );
        vec![start, stop, nodes]
    }
}

impl ReplacedPods<'_> {
    /// Returns how much longer than in the simulation a replacement may take to become Ready.
    fn extra_downtime(&self) -> DurationRange {
        // A ReplicaSet replaces a pod while it terminates, but the new pod may need its volume.
        let waits_for_shutdown = self.example.controller_of().is_none_or(|owner| owner.kind != "ReplicaSet")
            || self.example["spec"]["volumes"]
                .items()
                .iter()
                .any(|volume| !volume["persistentVolumeClaim"].is_null());
        let stop = if waits_for_shutdown { self.times.stop.width() } else { Duration::ZERO };
        DurationRange { shortest: Duration::ZERO, longest: self.times.start.width() + stop }
    }
}
