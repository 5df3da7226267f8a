//! Nodes and pods as the scheduler accounts for them (`pkg/scheduler/framework/types.go`).

use super::Resources;
use super::profile::Profile;
use super::resources::{Amounts, Requests};
use super::volumes::may_be_attached;
use object::{ObjectExt, Value};
use std::cell::RefCell;
use std::rc::Rc;

/// The position of a node in the cache, and in every table with one entry for each node.
pub type NodeId = usize;

/// A pod on a node.
#[derive(Debug)]
pub struct PodInfo {
    /// The newest state with the same spec and labels.
    pod: RefCell<Value>,
    pub priority: i64,
    pub requests: Rc<Requests>,
    /// Whether the requests come from its status.
    is_resizing: bool,
    /// How many of its volumes may count against a limit.
    pub(super) volumes: usize,
}

impl PodInfo {
    pub(super) fn new(pod: &Value, requests: Rc<Requests>, is_resizing: bool) -> Rc<Self> {
        let priority = pod["spec"]["priority"].int();
        let volumes = pod["spec"]["volumes"].items().iter().filter(|volume| may_be_attached(volume)).count();
        Rc::new(Self { pod: RefCell::new(pod.clone()), priority, requests, is_resizing, volumes })
    }

    pub fn pod(&self) -> Value {
        self.pod.borrow().clone()
    }

    /// Takes a newer state of the pod, if it has the same effect on other pods. Returns whether it has.
    pub(super) fn renew(&self, new: &Value) -> bool {
        let mut old = self.pod.borrow_mut();
        let is_same = !self.is_resizing
            && old.is_deleting() == new.is_deleting()
            && old.labels() == new.labels()
            && old["spec"] == new["spec"];
        if is_same {
            *old = new.clone();
        }
        is_same
    }
}

/// One node and what runs there.
#[derive(Clone, Debug, Default)]
pub struct NodeInfo {
    pub id: NodeId,
    /// The Node; null while only its pods are known.
    pub node: Value,
    pub(super) is_unschedulable: bool,
    /// Without their times, and the same allocation as on other nodes with equal ones.
    pub(super) taints: Value,
    pub(super) allocatable: Amounts,
    pub(super) pods_max: i64,
    pub pods: Vec<Rc<PodInfo>>,
    pub requested: Requests,
    /// The sum of [`PodInfo::volumes`].
    pub(super) volumes: usize,
}

impl NodeInfo {
    pub(super) fn set_node(&mut self, node: &Value) {
        if self.node["status"]["allocatable"] != node["status"]["allocatable"] {
            self.allocatable = Resources::of(&node["status"]["allocatable"]).into();
            self.pods_max = self.allocatable.other("pods");
        }
        self.is_unschedulable = node["spec"]["unschedulable"].bool();
        self.node = node.clone();
    }

    pub fn add(&mut self, info: &Rc<PodInfo>) {
        self.requested.add(&info.requests, 1);
        self.volumes += info.volumes;
        self.pods.push(info.clone());
    }

    pub fn remove(&mut self, info: &Rc<PodInfo>) {
        let at = self.pods.iter().rposition(|other| Rc::ptr_eq(other, info));
        self.pods.swap_remove(at.expect("a pod is removed from the node that counts it"));
        self.requested.add(&info.requests, -1);
        self.volumes -= info.volumes;
    }

    /// Returns the node with additional pods.
    pub fn with(&self, others: &[Value], profile: &Profile) -> Self {
        let mut fuller = self.clone();
        for other in others {
            fuller.add(&PodInfo::new(other, Rc::new(Requests::of(other, profile)), false));
        }
        fuller
    }

    /// Returns how much of a resource is not requested. It is negative on a node that is overcommitted.
    pub fn free(&self, resource: &str) -> i64 {
        self.allocatable.get(resource) - self.requested.stated.get(resource)
    }

    pub fn is_at_pod_limit(&self) -> bool {
        self.pods.len() as i64 >= self.pods_max
    }

    /// Returns whether the node has the resources for one more pod.
    #[inline]
    pub fn has_room_for(&self, requests: &Requests) -> bool {
        let mut fits = !self.is_at_pod_limit();
        self.each_shortage(requests, |_, _| fits = false);
        fits
    }

    /// Visits each requested resource that the node lacks, with whether even the empty node does
    /// (`noderesources/fit.go`).
    pub(super) fn each_shortage<'r>(&self, requests: &'r Requests, mut visit: impl FnMut(&'r str, bool)) {
        let requested = &requests.stated;
        let has = &self.allocatable;
        let used = &self.requested.stated;
        let mut compare = |name: &'r str, requested: i64, has: i64, used: i64| {
            if requested != 0 && requested > has - used {
                visit(name, requested > has);
            }
        };
        compare("cpu", requested.cpu, has.cpu, used.cpu);
        compare("memory", requested.memory, has.memory, used.memory);
        for (name, requested) in &requested.others {
            compare(name.as_str(), *requested, has.other(name.as_str()), used.other(name.as_str()));
        }
    }

    pub fn name(&self) -> &str {
        self.node.name()
    }
}
