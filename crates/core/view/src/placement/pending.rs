//! The filters for a Pending pod of a view, which may lack objects that the real scheduler has.

use super::affinity::REQUIRED;
use super::topology::DomainCounts;
use super::{
    BoundVolume, NodeInfo, ObjectLookup, PreFilter, Rejection, Requests, SchedulerCache, VolumeView,
};
use crate::View;
use object::{ObjectExt, Value};
use std::cell::OnceCell;
use std::convert::Infallible;

/// What keeps a pod off each node, and the objects behind each [`Rejection`].
pub struct PendingPod<'a> {
    filter: PreFilter<'a>,
    avoided_by_term: OnceCell<Vec<DomainCounts>>,
    has_all_namespaces: bool,
}

impl<'a> PendingPod<'a> {
    /// Prepares the filters for a pod, and passes them to `apply`. `cache` is that of the view.
    pub fn evaluate<T>(
        view: &View,
        cache: &SchedulerCache,
        pod: &Value,
        apply: impl FnOnce(&mut PendingPod<'_>) -> T,
    ) -> T {
        let lookup = ObjectLookup::new(view, None);
        let matching = cache.matching(pod);

        // A PVC that is missing or unbound says nothing about any one node, and the other filters still do.
        let volumes =
            VolumeView::new(pod, lookup, cache).or_else(|_| VolumeView::new(&Value::Null, lookup, cache));
        let volumes = volumes.expect("a pod without volumes has no problem with them");

        let filter = PreFilter::new(pod, cache, &matching, &volumes, lookup);
        let has_all_namespaces = view.other_namespaces().is_none();
        apply(&mut PendingPod { filter, avoided_by_term: OnceCell::new(), has_all_namespaces })
    }

    pub fn pod(&self) -> &'a Value {
        self.filter.pod()
    }

    pub fn requests(&self) -> &Requests {
        &self.filter.requests
    }

    /// Returns the rejections of a node that the view proves. Unlike the scheduler, it goes on after the first.
    pub fn rejections(&self, node: &NodeInfo) -> Vec<Rejection> {
        let mut rejections = Vec::new();
        let Ok(()) = self.filter.run::<Infallible>(node, |rejection| {
            rejections.push(rejection);
            Ok(())
        });

        rejections.retain(|rejection| self.is_proven(*rejection, node));
        rejections
    }

    /// Returns whether the real scheduler gave this reason for some node.
    pub fn is_reported(&self, rejection: Rejection) -> bool {
        let reason = rejection.message().trim_start_matches("node(s) ");
        self.pod().condition("PodScheduled")["message"].str().contains(reason)
    }

    /// A rejection for an absent object counts only if the scheduler agrees, because the input may just omit that object.
    fn is_proven(&self, rejection: Rejection, node: &NodeInfo) -> bool {
        match rejection {
            Rejection::Resources => !node.node["status"]["allocatable"].is_empty(),
            Rejection::Driver(_) | Rejection::Binding(_) | Rejection::Features => self.is_reported(rejection),
            Rejection::PodAffinity(_) => {
                let is_local =
                    |term: &Value| term["namespaces"].is_empty() && term["namespaceSelector"].is_null();
                self.affinity_terms().iter().all(is_local)
                    || self.has_all_namespaces && self.is_reported(rejection)
            }
            _ => true,
        }
    }

    /// Returns whether a node has no rejection once `old`, which runs there, is gone.
    pub fn fits_instead_of(&mut self, old: &Value, node: &NodeInfo) -> bool {
        let Some(info) = node.pods.iter().find(|info| info.pod().same(old)) else { return false };
        let mut vacated = node.clone();
        vacated.remove(info);

        self.filter.suppose([old], node.id, -1);
        let fits = self.rejections(&vacated).is_empty();
        self.filter.suppose([old], node.id, 1);
        fits
    }

    /// Returns the port of [`Rejection::HostPort`], and the pod that has it.
    pub fn port_holder(&self, node: &NodeInfo) -> Option<(i64, Value)> {
        self.filter.port_holder(node)
    }

    /// Returns the first resource of which a node has too little.
    pub fn lacking_resource(&self, node: &NodeInfo) -> Option<&str> {
        let mut first = None;
        node.each_shortage(self.requests(), |name, _| first = first.or(Some(name)));
        first
    }

    /// Returns the PV of [`Rejection::VolumeAffinity`].
    pub fn unreachable_volume(&self, node: &NodeInfo) -> Option<&BoundVolume> {
        self.filter.volumes.out_of_reach(node)
    }

    /// Returns the name of the driver of [`Rejection::Driver`].
    pub fn required_driver(&self, at: usize) -> &str {
        &self.filter.volumes.limits.required_drivers[at]
    }

    /// Returns the constraint of [`Rejection::Spread`] or [`Rejection::SpreadLabel`].
    pub fn spread_constraint(&self, at: usize) -> Option<&'a Value> {
        let all = self.pod()["spec"]["topologySpreadConstraints"].items().iter();
        all.filter(|constraint| constraint["whenUnsatisfiable"] == "DoNotSchedule").nth(at)
    }

    /// Returns the terms to which [`Rejection::PodAffinity`] refers. One other pod must match them all.
    pub fn affinity_terms(&self) -> &'a [Value] {
        self.pod()["spec"]["affinity"]["podAffinity"][REQUIRED].items()
    }

    /// Returns the first term that causes [`Rejection::PodAntiAffinity`].
    pub fn anti_affinity_term(&self, node: &NodeInfo) -> Option<&'a Value> {
        let by_term =
            self.avoided_by_term.get_or_init(|| self.filter.affinity.avoided_by_term(self.filter.cache()));
        let at = by_term.iter().position(|counts| counts.sum(node.id) > 0)?;
        self.pod()["spec"]["affinity"]["podAntiAffinity"][REQUIRED].items().get(at)
    }
}
