//! Which nodes a pod may run on: the filter plugins of the default profile, in their order
//! (`pkg/scheduler/framework/plugins`).

use super::affinity::PodAffinity;
use super::cache::{SchedulerCache, TABLES_MAX};
use super::features::{has_features, needs_features};
use super::lookup::ObjectLookup;
use super::node::{NodeId, NodeInfo};
use super::ports::{HostPort, host_ports, used_port};
use super::predicates::{CORDON, repels, tolerated};
use super::profile::Behavior;
use super::rejection::{Reasons, Rejection};
use super::resources::Requests;
use super::spread::{HardConstraints, Incoming};
use super::volumes::VolumeView;
use object::{ObjectExt, Value};
use std::cell::RefCell;
use std::rc::Rc;

/// What is computed once for a pod, over all nodes.
pub struct PreFilter<'a> {
    pub(super) incoming: Incoming<'a>,
    pub(super) requests: Rc<Requests>,
    pub(super) tolerations: &'a Value,
    tolerates_cordon: bool,
    /// The results of [`Self::repelling_taint`], because a whole node pool has the same taints.
    known_taints: RefCell<Vec<(Value, Option<usize>)>>,
    node_name: &'a str,
    ports: Vec<HostPort<'a>>,
    spread: HardConstraints,
    pub(super) affinity: PodAffinity,
    pub(super) volumes: &'a VolumeView<'a>,
    needs_features: bool,
    lookup: ObjectLookup<'a>,
}

impl<'a> PreFilter<'a> {
    /// `matching` is what [`SchedulerCache::matching`] returns for the pod.
    pub fn new(
        pod: &'a Value,
        cache: &'a SchedulerCache,
        matching: &'a [bool],
        volumes: &'a VolumeView<'a>,
        lookup: ObjectLookup<'a>,
    ) -> Self {
        let incoming = Incoming { pod, cache, matching };
        let tolerations = &pod["spec"]["tolerations"];
        Self {
            incoming,
            requests: cache.requests(pod),
            tolerations,
            tolerates_cordon: tolerated(tolerations, &CORDON),
            known_taints: RefCell::default(),
            node_name: pod.node_name(),
            ports: host_ports(pod).collect(),
            spread: HardConstraints::new(incoming),
            affinity: PodAffinity::new(pod, cache, lookup),
            volumes,
            needs_features: needs_features(pod),
            lookup,
        }
    }

    pub fn pod(&self) -> &'a Value {
        self.incoming.pod
    }

    pub fn cache(&self) -> &'a SchedulerCache {
        self.incoming.cache
    }

    /// Returns whether a node satisfies the pod's node affinity, which is the cheapest filter.
    #[inline]
    pub fn matches(&self, node: &NodeInfo) -> bool {
        self.incoming.matching[node.id]
    }

    /// Returns whether the pod may run on a node, or else the first rejection.
    pub fn check(&self, node: &NodeInfo) -> Result<(), Rejection> {
        self.run(node, Err)
    }

    /// Passes each rejection of a node to `reject`, until that returns an error.
    pub(super) fn run<E>(
        &self,
        node: &NodeInfo,
        mut reject: impl FnMut(Rejection) -> Result<(), E>,
    ) -> Result<(), E> {
        let profile = &self.incoming.cache.profile;

        if node.is_unschedulable && !self.tolerates_cordon {
            reject(Rejection::Cordoned)?;
        }
        if !self.node_name.is_empty() && self.node_name != node.name() {
            reject(Rejection::NodeName)?;
        }
        if let Some(at) = self.repelling_taint(&node.taints) {
            reject(Rejection::Taint(at))?;
        }
        if !self.matches(node) {
            reject(Rejection::NodeAffinity)?;
        }

        if !self.ports.is_empty() && self.port_holder(node).is_some() {
            reject(Rejection::HostPort)?;
        }
        if !node.has_room_for(&self.requests) {
            reject(Rejection::Resources)?;
        }

        self.volumes.check(node).or_else(&mut reject)?;
        self.spread.check(node.id).or_else(&mut reject)?;
        self.affinity.check(node.id).or_else(&mut reject)?;

        if self.needs_features && !has_features(&node.node) && profile.has(Behavior::NodeDeclaredFeatures) {
            reject(Rejection::Features)?;
        }
        Ok(())
    }

    pub(super) fn port_holder(&self, node: &NodeInfo) -> Option<(i64, Value)> {
        node.pods.iter().find_map(|info| {
            let other = info.pod();
            Some((used_port(&other, &self.ports, &self.incoming.cache.profile)?, other))
        })
    }

    /// Returns the position of the first taint that keeps the pod away.
    fn repelling_taint(&self, taints: &Value) -> Option<usize> {
        let list = taints.as_list()?;
        let mut known = self.known_taints.borrow_mut();
        if let Some((_, at)) = known.iter().find(|(other, _)| other.same(taints)) {
            return *at;
        }
        let at = list.iter().position(|taint| repels(taint, self.tolerations));
        known.truncate(TABLES_MAX - 1);
        known.push((taints.clone(), at));
        at
    }

    /// Counts the messages of a rejection, and returns whether preemption may help.
    pub fn explain(&self, node: &NodeInfo, rejection: Rejection, reasons: &mut Reasons) -> bool {
        let mut may_help = rejection.is_resolvable();
        let message = rejection.message();

        match rejection {
            Rejection::VolumeAffinity(Some(failure)) => {
                reasons.add(message, 1);
                reasons.add(Rejection::Binding(failure).message(), 1);
            }
            Rejection::Driver(at) => {
                let driver = &self.volumes.limits.required_drivers[at];
                reasons.add(format!("{driver} {message}"), 1);
            }
            Rejection::Taint(at) => {
                let key = node.taints[at]["key"].str();
                let value = node.taints[at]["value"].str();
                // 1.36 writes the taint without its value when it has none.
                reasons.add(format!("{message} {{{key}: {value}}}"), 1);
            }
            Rejection::Resources => {
                if node.is_at_pod_limit() {
                    reasons.add("Too many pods", 1);
                }
                node.each_shortage(&self.requests, |name, is_too_large| {
                    reasons.add([message, " ", name].concat(), 1);
                    may_help &= !is_too_large;
                });
            }
            _ => reasons.add(message, 1),
        }
        may_help
    }

    /// Changes the counts as if pods were added to a node, or removed if `times` is negative.
    pub fn suppose<'p>(&mut self, others: impl IntoIterator<Item = &'p Value>, node: NodeId, times: i64) {
        for other in others {
            self.spread.suppose(self.incoming, other, node, times);
            self.affinity.suppose(self.incoming, self.lookup, other, node, times);
            self.volumes.restrictions.suppose(other, times);
        }
    }
}
