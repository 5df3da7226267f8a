//! The workloads that a loss can take down, by name and by node.

use super::roles::{self, Role};
use object::{CollectMap, ObjectExt, Value};
use report::ObjectRef;
use rules::ProviderObjects;
use rules::harm::{RunningWorkload, belongs_to_node};
use std::collections::BTreeMap;
use std::ops::Deref;
use std::time::Duration;
use view::View;

/// The position of a workload in [`Workloads::all`].
pub(super) type WorkloadId = usize;

/// A running workload, with what matters for its loss.
pub(super) struct Workload<'a> {
    running: RunningWorkload<'a>,
    pub(super) role: Option<Role>,
    /// How long a new pod takes to become Ready.
    pub(super) start: Duration,
    /// Whether a temporary outage concerns only the provider.
    pub(super) may_be_down: bool,
}

pub(super) struct Workloads<'a> {
    pub(super) all: Vec<Workload<'a>>,
    by_name: BTreeMap<ObjectRef, WorkloadId>,
    by_node: BTreeMap<&'a str, Vec<(WorkloadId, &'a Value)>>,
}

impl<'a> Workloads<'a> {
    /// Finds the workloads of a cluster. `start_times` has one pod of each.
    pub(super) fn of(view: &'a View, start_times: &[(&Value, Duration)]) -> Self {
        let roles = roles::find(view);
        let provider = ProviderObjects::of(view);
        let starts: BTreeMap<ObjectRef, Duration> =
            start_times.iter().map(|(pod, start)| (rules::workload_of(view, pod), *start)).collect_map();

        let mut workloads = Self { all: Vec::new(), by_name: BTreeMap::new(), by_node: BTreeMap::new() };
        for running in RunningWorkload::all(view) {
            let role = roles.get(&running.name).cloned();
            let start = starts.get(&running.name).copied().unwrap_or_default();
            let may_be_down = provider.may_be_down(&running.name);
            let workload = Workload { running, role, start, may_be_down };

            // A node's own agents are not missed once the node is gone, unless others call them.
            let is_called = || workload.name.kind == "DaemonSet" && workload.has_clients(view);
            if !belongs_to_node(workload.pods[0]) || workload.role.is_some() || is_called() {
                workloads.add(workload);
            }
        }
        workloads
    }

    fn add(&mut self, workload: Workload<'a>) {
        let id = self.all.len();

        for pod in &workload.pods {
            self.by_node.entry(pod.node_name()).or_default().push((id, pod));
        }
        self.by_name.insert(workload.name.clone(), id);
        self.all.push(workload);
    }

    pub(super) fn find(&self, name: &ObjectRef) -> Option<WorkloadId> {
        self.by_name.get(name).copied()
    }

    /// Returns the Ready pods on some nodes, by workload.
    pub(super) fn on_nodes(&self, nodes: &[&Value]) -> BTreeMap<WorkloadId, Vec<&'a Value>> {
        let mut found: BTreeMap<WorkloadId, Vec<&Value>> = BTreeMap::new();

        for (id, pod) in nodes.iter().filter_map(|node| self.by_node.get(node.name())).flatten() {
            found.entry(*id).or_default().push(pod);
        }
        found
    }
}

impl Workload<'_> {
    /// Returns whether a ResourceQuota may count its lost pods against their replacements.
    pub(super) fn has_quota(&self, view: &View) -> bool {
        view.list_in("resourcequotas", &self.name.namespace).next().is_some()
    }
}

impl<'a> Deref for Workload<'a> {
    type Target = RunningWorkload<'a>;

    fn deref(&self) -> &Self::Target {
        &self.running
    }
}
