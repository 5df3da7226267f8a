//! What the stand-ins do for a pod, and which operator does it in the real cluster.

use super::{NamespaceStandIns, StandIn, StandIns, workload_name};
use crate::machinery::is_pod_active;
use object::{ObjectExt, Selector, Value};
use view::View;
use view::externally_managed::{OnCordon, known_operator};
use view::operators::{Operator, OperatorSearch, Presence};

pub(super) const JOB_FINALIZER: &str = "batch.kubernetes.io/job-tracking";

/// One task of an operator that a stand-in takes over.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Duty {
    ReplacePods { workload: String },
    SetRoles { workload: String },
    MovePrimary { workload: String },
    ReleaseBudget { budget: String },
    SetGate { gate: String },
    RemoveFinalizer { finalizer: String },
    Schedule { scheduler: String },
    ProvisionVolumes { driver: String },
    AttachVolumes { driver: String },
}

impl StandIns {
    /// Returns what stand-ins do when a pod is replaced, each with the operator that it replaces.
    pub fn acting_for(&self, pod: &Value) -> Vec<(&Duty, &Operator)> {
        if self.operators.is_empty() {
            return Vec::new();
        }
        self.duties(pod).iter().filter_map(|duty| self.operators.get_key_value(duty)).collect()
    }

    /// Returns the operator that must promote another pod if this one is lost.
    pub fn promoter_of(&self, pod: &Value) -> Option<&Operator> {
        let roles =
            self.namespaces.get(pod.namespace())?.roles_of(pod).filter(|it| it.is_sole_leader(pod))?;
        self.operators.get(&Duty::SetRoles { workload: roles.workload().to_owned() })
    }

    fn has_leader(&self, pod: &Value) -> bool {
        let roles = self.namespaces.get(pod.namespace()).and_then(|here| here.roles_of(pod));
        roles.is_some_and(super::Roles::has_leader)
    }

    pub fn operator(&self, duty: &Duty) -> Option<&Operator> {
        self.operators.get(duty)
    }

    /// Returns whether a stand-in depends on the workload of this pod.
    pub fn is_operator(&self, pod: &Value) -> bool {
        !self.operator_workloads.is_empty() && self.operator_workloads.contains(&workload_name(pod))
    }

    fn duties(&self, pod: &Value) -> Vec<Duty> {
        let mut duties =
            self.namespaces.get(pod.namespace()).map(|here| here.duties(pod)).unwrap_or_default();

        let gates = pod["spec"]["readinessGates"].items().iter().map(|gate| gate["conditionType"].str());
        for gate in gates.filter(|gate| self.readiness_gates.contains(*gate)) {
            duties.push(Duty::SetGate { gate: gate.to_owned() });
        }

        for finalizer in pod["metadata"]["finalizers"].items().iter().filter(|name| **name != JOB_FINALIZER) {
            duties.push(Duty::RemoveFinalizer { finalizer: finalizer.str().to_owned() });
        }

        let scheduler = pod["spec"]["schedulerName"].str();
        if self.schedulers.contains(scheduler) {
            duties.push(Duty::Schedule { scheduler: scheduler.to_owned() });
        }
        duties
    }

    /// Finds the operator behind each duty, once the stand-ins are known.
    pub(super) fn learn_operators(&mut self, dump: &View, objects: &[Value]) {
        let held_leases = self.leases.keys().map(|key| &*key.name).collect();
        let mut search = OperatorSearch::new(dump.snapshot(), held_leases);
        let mut operators = super::csi::controllers(dump.snapshot());

        for pod in objects.iter().filter(|object| object.kind() == "Pod") {
            if pod.is_deleting() {
                self.terminating.insert(pod.uid().into());
            } else if is_pod_active(pod) {
                for duty in self.duties(pod) {
                    operators.entry(duty).or_insert_with_key(|duty| {
                        operator_of(duty, pod, self.has_leader(pod), dump, &mut search)
                    });
                }
            }
        }

        for (duty, operator) in &operators {
            self.operator_workloads.extend(operator.workload_names());
            if let Duty::RemoveFinalizer { finalizer } = duty {
                self.note(StandIn::Finalizer, finalizer);
            }
        }
        self.operators = operators;
    }
}

impl NamespaceStandIns {
    fn roles_of(&self, pod: &Value) -> Option<&super::Roles> {
        let workload = workload_name(pod);
        let at = self.roles.binary_search_by(|roles| roles.workload().cmp(&workload)).ok()?;
        Some(&self.roles[at])
    }

    fn duties(&self, pod: &Value) -> Vec<Duty> {
        let mut duties = Vec::new();

        if self.pods.contains_key(pod.name()) || super::owners::original_of(pod).is_some() {
            duties.push(Duty::ReplacePods { workload: workload_name(pod) });
        }

        if let Some(roles) = self.roles_of(pod) {
            duties.push(Duty::SetRoles { workload: workload_name(pod) });
            if roles.moves(pod) {
                duties.push(Duty::MovePrimary { workload: workload_name(pod) });
            }
        }

        for budget in &self.budgets {
            if Selector::from_label_selector(&budget["spec"]["selector"])
                .is_ok_and(|it| it.matches(pod.labels()))
            {
                duties.push(Duty::ReleaseBudget { budget: budget.full_name() });
            }
        }
        duties
    }
}

/// Returns whether something sets the labels that a pod has beyond its template, since a user may have set them by hand.
fn has_labeler(pod: &Value, has_leader: bool, dump: &View, search: &mut OperatorSearch<'_>) -> bool {
    let workload = view::WorkloadRef::of_pod(dump, pod);
    let resource = dump.resource_of(schema::split_api_version(workload.api_version).0, workload.kind);
    let object = dump.snapshot().get(&resource, workload.namespace, workload.name).unwrap_or(&Value::Null);

    for api_version in object.owners().map(|owner| owner.api_version).chain([workload.api_version]) {
        let (group, _) = schema::split_api_version(api_version);
        if group.contains('.') && search.find(group, pod.namespace()).presence == Presence::Running {
            return true;
        }
    }

    // Without RBAC, a leader is the only sign of an election.
    search.may_label_itself(pod).unwrap_or(has_leader)
}

fn operator_of(
    duty: &Duty,
    pod: &Value,
    has_leader: bool,
    dump: &View,
    search: &mut OperatorSearch<'_>,
) -> Operator {
    let mut find = |name: &str| search.find(name.split('/').next().unwrap_or(name), pod.namespace());

    match duty {
        Duty::ReplacePods { .. } | Duty::SetRoles { .. } => {
            let owner = pod.controller_of().or_else(|| pod.owners().next());
            match owner.map(|owner| schema::split_api_version(owner.api_version).0) {
                Some(group) if group.contains('.') => find(group),
                // Kubernetes replaces these pods.
                Some(_) => {
                    let is_done = matches!(duty, Duty::ReplacePods { .. })
                        || has_labeler(pod, has_leader, dump, search);
                    Operator::without_workload(if is_done { Presence::Running } else { Presence::Unknown })
                }
                None => Operator::without_workload(Presence::Unknown),
            }
        }
        Duty::MovePrimary { .. } | Duty::ReleaseBudget { .. } => {
            let action = if matches!(duty, Duty::MovePrimary { .. }) {
                OnCordon::Switchover
            } else {
                OnCordon::Release
            };
            let budgets = dump.budgets_selecting(pod.namespace(), pod.labels());
            match budgets.into_iter().filter_map(known_operator).find(|known| known.on_cordon == action) {
                Some(known) => Operator { product: Some(known.name), ..find(known.group) },
                None => Operator::without_workload(Presence::Unknown),
            }
        }
        Duty::RemoveFinalizer { finalizer } => find(finalizer),
        Duty::ProvisionVolumes { .. } | Duty::AttachVolumes { .. } => {
            unreachable!("these duties belong to no pod")
        }
        Duty::SetGate { gate: name } | Duty::Schedule { scheduler: name } => match find(name) {
            // Cloud providers run these outside the cluster, and the running pod shows that they have worked.
            Operator { presence: Presence::Unknown, .. } => Operator::without_workload(Presence::Running),
            found => found,
        },
    }
}
