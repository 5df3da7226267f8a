//! PDBs that block drains, overlap or are missing.

use super::{Alternatives, Proposal, Proposer};
use crate::fixes::edit::{Edit, Operation, find};
use object::{ObjectExt, Selector, Value, value};
use report::ObjectRef;
use std::cmp::Reverse;
use view::managed_by;

const BUDGETS: &str = "poddisruptionbudgets.policy";

impl<'a> Proposer<'a> {
    /// Proposes edits for the PDBs that keep a workload's pods from being evicted.
    pub(super) fn allow_eviction(&self, workload: &ObjectRef) -> Proposal {
        let budgets = self.budgets_of(workload);
        let Some(kept) = self.most_specific(&budgets) else { return Ok(Vec::new()) };

        let separation = self.separate(&budgets)?;
        let unblockings = self.unblock(kept);
        if unblockings.is_empty() {
            return Ok(vec![separation]);
        }

        Ok(unblockings.into_iter().map(|unblocking| [separation.clone(), unblocking].concat()).collect())
    }

    /// Proposes edits for a PDB if it allows no eviction although all its pods are Ready.
    pub(super) fn unblock(&self, budget: &Value) -> Alternatives {
        let pods = self.protected_by(budget);
        if !blocks(budget, pods.len()) {
            return Vec::new();
        }

        // Evicting the only pod would trade the blocked drain for an outage, so a second replica comes first.
        let workload = self.workloads_of(&pods).pop().filter(|_| pods.len() == 1);
        let workload = workload.and_then(|workload| self.scalable(&workload));
        let replica = workload.and_then(|workload| self.second_replica(workload).ok());
        let with_replica = replica.map(|replica| {
            let loosening = blocks(budget, 2).then(|| self.loosen(budget));
            [replica].into_iter().chain(loosening).collect()
        });

        with_replica.into_iter().chain([vec![self.loosen(budget)]]).collect()
    }

    /// Leaves the pods that several PDBs select to the most specific of them.
    pub(super) fn separate(&self, budgets: &[&'a Value]) -> Result<Vec<Edit>, String> {
        let Some(kept) = self.most_specific(budgets).filter(|_| budgets.len() > 1) else {
            return Ok(Vec::new());
        };

        let mut edits = Vec::new();
        for budget in budgets.iter().copied().filter(|budget| budget.name() != kept.name()) {
            let (shared, own): (Vec<&Value>, Vec<&Value>) = self
                .protected_by(budget)
                .into_iter()
                .partition(|pod| selector_of(kept).matches(pod.labels()));

            let edit = match (shared.is_empty(), own.is_empty()) {
                (true, _) => continue,
                (false, true) => {
                    let title = format!("delete it, because PDB {} selects all its pods", kept.name());
                    Edit::new(budget, title, vec![Operation::Delete])
                }
                (false, false) => narrow(budget, kept, &shared, &own)?,
            };

            let decision = format!("only PDB {} then protects the pods that both select", kept.name());
            edits.push(
                edit.needing_decision(decision).affecting(self.with_services(&self.workloads_of(&shared))),
            );

            // `minAvailable` may have counted the pods that the PDB no longer selects.
            edits.extend(blocks(budget, own.len()).then(|| self.loosen(budget)));
        }
        Ok(edits)
    }

    /// Creates a PDB for a workload that is known to have none.
    pub(super) fn new_budget(&self, workload: &Value) -> Option<Edit> {
        let reference = ObjectRef::of(workload);
        let namespace = workload.namespace();
        let is_missing = self.input.readable_in(BUDGETS, namespace).is_ok()
            && self.budgets_of(&reference).is_empty()
            && self.view.get(BUDGETS, namespace, workload.name()).is_none();

        let budget = value!({
            "apiVersion": "policy/v1",
            "kind": "PodDisruptionBudget",
            "metadata": {"name": workload.name(), "namespace": namespace},
            "spec": {"maxUnavailable": 1, "selector": &workload["spec"]["selector"]},
        });
        let edit = Edit::new(&budget, "create it, to evict one pod at a time", vec![Operation::Create])
            .needing_decision("drains then wait while one of the pods is not Ready")
            .affecting(self.with_services(&[reference]));

        is_missing.then_some(edit)
    }

    fn loosen(&self, budget: &Value) -> Edit {
        let old = if budget["spec"]["minAvailable"].is_null() { "maxUnavailable" } else { "minAvailable" };

        let mut operations = vec![Operation::Guard(format!("/spec/{old}"))];
        operations.extend((old == "minAvailable").then(|| Operation::Remove(format!("/spec/{old}"))));
        operations.push(Operation::Set("/spec/maxUnavailable".to_owned(), value!(1)));

        Edit::new(budget, "allow the eviction of one pod", operations)
            .needing_decision("the PDB then guarantees one pod fewer")
            .affecting(self.with_services(&self.workloads_of(&self.protected_by(budget))))
    }

    /// Returns the PDB to keep unchanged: an operator's, which cannot be changed, or else the one with the fewest pods.
    fn most_specific(&self, budgets: &[&'a Value]) -> Option<&'a Value> {
        budgets.iter().copied().min_by_key(|budget| {
            let given = find(self.input, &ObjectRef::of(budget)).unwrap_or(budget);
            let pods = self.protected_by(budget).len();
            let terms = selector_of(budget).requirements().len();

            let is_editable = managed_by::operator(given).is_none() && !managed_by::is_of_platform(given);
            (is_editable, pods, blocks(budget, pods), managed_by::deployer(given).is_none(), Reverse(terms))
        })
    }

    fn protected_by(&self, budget: &Value) -> Vec<&'a Value> {
        self.selected(budget.namespace(), &selector_of(budget))
    }

    fn budgets_of(&self, workload: &ObjectRef) -> Vec<&'a Value> {
        let pods = self.pods_of(workload);
        let selects_pod = |budget: &&Value| {
            let selector = selector_of(budget);
            pods.iter().any(|pod| selector.matches(pod.labels()))
        };

        self.view.list_in(BUDGETS, &workload.namespace).filter(selects_pod).collect()
    }
}

fn selector_of(budget: &Value) -> Selector {
    Selector::from_label_selector(&budget["spec"]["selector"]).unwrap_or_else(|_| Selector::nothing())
}

fn blocks(budget: &Value, pods: usize) -> bool {
    rules::blocks_eviction(budget, i64::try_from(pods).unwrap_or(i64::MAX))
}

/// Excludes the pods that a PDB shares with `kept` from its selector, by a label that none of its own pods has.
fn narrow(budget: &Value, kept: &Value, shared: &[&Value], own: &[&Value]) -> Result<Edit, String> {
    let kept_selector = selector_of(kept);
    let separates = |requirement: &&object::Requirement| {
        requirement.operator() != object::Operator::NotIn
            && !requirement.values().is_empty()
            && shared.iter().all(|pod| requirement.matches(pod.labels()))
            && !own.iter().any(|pod| requirement.matches(pod.labels()))
    };
    let Some(label) = kept_selector.requirements().iter().find(separates) else {
        return Err(format!(
            "no single label separates the pods of the PDBs {} and {}",
            budget.name(),
            kept.name()
        ));
    };

    let values: Value = label.values().iter().map(Value::from).collect();
    let exclusion = value!({"key": label.key(), "operator": "NotIn", "values": values});
    let operation = Operation::Append("/spec/selector/matchExpressions".to_owned(), exclusion);

    Ok(Edit::new(budget, format!("exclude the pods of PDB {}", kept.name()), vec![operation]))
}
