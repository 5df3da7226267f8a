//! Labels that a program or its operator sets on running pods, and that Services or PDBs select: `vault-active`,
//! `spilo-role`, `cnpg.io/instanceRole`.

use super::workload_name;
use object::{CollectMap, ObjectExt, OrderBy, Selector, Value};
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::externally_managed::{OnCordon, on_cordon};

/// Values of a label that mark the leader.
const LEADER: [&str; 4] = ["primary", "master", "leader", "active"];
/// Labels that Kubernetes's controllers add to those of a template.
const SET_BY_CONTROLLERS: [&str; 5] = [
    "apps.kubernetes.io/pod-index",
    "controller-revision-hash",
    "pod-template-generation",
    "pod-template-hash",
    "statefulset.kubernetes.io/pod-name",
];

/// The roles in one workload. A role is a map of labels, in which null means that the label is absent.
#[derive(Clone, Debug)]
pub(super) struct Roles {
    workload: String,
    /// The role of each pod of the dump, by name.
    by_pod: BTreeMap<String, Value>,
    /// The leader's role, and how many pods have it.
    leader: Option<(Value, usize)>,
    /// The most common role other than the leader's.
    follower: Value,
    /// The labels of a leader, if the operator moves the role away from a cordoned node.
    switchover: Option<Value>,
}

impl Roles {
    /// Learns the roles among the running pods of a namespace, ordered by workload.
    pub(super) fn learn(
        dump: &View,
        pods: &[&Value],
        selectors: &[Selector],
        budgets: &[(&Value, Selector)],
    ) -> Vec<Self> {
        let selected = selectors.iter().flat_map(Selector::requirements).map(|requirement| requirement.key());
        let selected: BTreeSet<&str> = selected.filter(|key| !SET_BY_CONTROLLERS.contains(key)).collect();
        let mut workloads: BTreeMap<String, (Vec<&Value>, BTreeSet<&str>)> = BTreeMap::new();
        for pod in pods.iter().filter(|pod| pod.is_ready() && pod.owners().next().is_some()) {
            let template = template_labels(dump, pod);
            let is_role = |(key, value): &(&str, &Value)| {
                // Without a template, only the value shows that a label is a role.
                selected.contains(key)
                    && template
                        .map_or_else(|| LEADER.contains(&value.str()), |labels| labels[*key] != **value)
            };
            let (members, keys) = workloads.entry(workload_name(pod)).or_default();
            members.push(pod);
            let labels = pod.labels().entries().map(|(key, value)| (key.as_str(), value));
            keys.extend(labels.filter(is_role).map(|(key, _)| key));
        }
        let with_roles = workloads.into_iter().filter(|(_, (_, keys))| !keys.is_empty());
        with_roles.map(|(workload, (members, keys))| Self::of(workload, &members, &keys, budgets)).collect()
    }

    fn of(
        workload: String,
        members: &[&Value],
        keys: &BTreeSet<&str>,
        budgets: &[(&Value, Selector)],
    ) -> Self {
        let role_of =
            |pod: &Value| keys.iter().map(|key| ((*key).into(), pod.labels()[*key].clone())).collect();
        let by_pod: BTreeMap<String, Value> =
            members.iter().map(|pod| (pod.name().to_owned(), role_of(pod))).collect_map();
        let mut counts: Vec<(Value, usize)> = Vec::new();
        for role in by_pod.values() {
            match counts.iter_mut().find(|(known, _)| known == role) {
                Some((_, count)) => *count += 1,
                None => counts.push((role.clone(), 1)),
            }
        }
        let count_values = |role: &Value, words: &[&str]| {
            role.entries().filter(|(_, value)| words.contains(&value.str())).count()
        };
        // The leader comes first: by its name, or else as the rarest role, or as the one with more flags set.
        counts.order_by_key(|(role, count)| {
            (count_values(role, &LEADER) == 0, *count, std::cmp::Reverse(count_values(role, &["true"])))
        });
        let has_leader = counts.len() == 2 || count_values(&counts[0].0, &LEADER) > 0;
        let leader = has_leader.then(|| counts[0].clone());
        let switches_over = |pod: &&&Value| {
            let is_moved = |(budget, selector): &(&Value, Selector)| {
                on_cordon(budget) == Some(OnCordon::Switchover) && selector.matches(pod.labels())
            };
            leader.as_ref().is_some_and(|(role, _)| has_role(pod, role)) && budgets.iter().any(is_moved)
        };
        let switchover = members.iter().find(switches_over).filter(|_| members.len() > 1);
        let switchover = switchover.map(|pod| pod.labels().clone());
        let follower = counts[counts.len() - 1].0.clone();
        Self { workload, by_pod, leader, follower, switchover }
    }

    pub(super) fn workload(&self) -> &str {
        &self.workload
    }

    /// Returns whether the leader that a PDB selects is moved away from a cordoned node.
    pub(super) fn switches_over_for(&self, budget: &Selector) -> bool {
        self.switchover.as_ref().is_some_and(|labels| budget.matches(labels))
    }

    pub(super) fn has_leader(&self) -> bool {
        self.leader.is_some()
    }

    pub(super) fn is_sole_leader(&self, pod: &Value) -> bool {
        self.leader.as_ref().is_some_and(|(role, count)| *count == 1 && has_role(pod, role))
    }

    /// Returns whether a pod is a leader that loses its role when its node is cordoned.
    pub(super) fn moves(&self, pod: &Value) -> bool {
        self.switchover.is_some() && self.leader.as_ref().is_some_and(|(role, _)| has_role(pod, role))
    }

    /// Returns a pod of the workload without its role, which it gets when it is Ready.
    pub(super) fn strip(&self, mut pod: Value) -> Value {
        for (key, _) in self.follower.entries() {
            pod.remove(&["metadata", "labels", key.as_str()]);
        }
        pod
    }

    /// Returns the pods of the workload whose role must change, each with its new role. New leaders come first, so that a Service always
    /// selects one.
    pub(super) fn changes<'a>(
        &'a self,
        pods: impl Iterator<Item = &'a Value>,
        is_cordoned: impl Fn(&Value) -> bool,
    ) -> Vec<(&'a Value, &'a Value)> {
        let mut members: Vec<&Value> = pods.filter(|pod| pod.is_ready() && !pod.is_deleting()).collect();
        let is_leader = |role: &&Value| self.leader.as_ref().is_some_and(|(leader, _)| leader == *role);
        let mut leaders = 0;
        if let Some((role, count)) = &self.leader {
            leaders = *count;
            let must_leave = |pod: &Value| self.switchover.is_some() && is_cordoned(pod);
            members.order_by_key(|pod| (must_leave(pod), !has_role(pod, role), is_cordoned(pod)));
        }
        let wanted = members.into_iter().enumerate().map(|(at, pod)| match &self.leader {
            Some((role, _)) if at < leaders => (pod, role),
            _ => (pod, self.by_pod.get(pod.name()).filter(|role| !is_leader(role)).unwrap_or(&self.follower)),
        });
        wanted.filter(|(pod, role)| !has_role(pod, role)).collect()
    }
}

fn has_role(pod: &Value, role: &Value) -> bool {
    role.entries().all(|(key, value)| pod.labels()[key.as_str()] == *value)
}

/// Returns the labels of the template that a pod was created from, if the dump has it.
fn template_labels<'a>(dump: &'a View, pod: &Value) -> Option<&'a Value> {
    let owner = pod.controller_of()?;
    let resource = match owner.kind {
        "ReplicaSet" => "replicasets.apps",
        "StatefulSet" => "statefulsets.apps",
        "DaemonSet" => "daemonsets.apps",
        _ => return None,
    };
    Some(&dump.get(resource, pod.namespace(), owner.name)?["spec"]["template"]["metadata"]["labels"])
}
