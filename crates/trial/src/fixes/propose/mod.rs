//! Proposes edits for the problems that have a mechanical remedy.

mod availability;
mod budgets;
mod routes;
mod services;
mod state;
mod webhooks;

use super::edit::{Edit, find};
use super::problem::Problem;
use crate::codes;
use object::{ObjectExt, Selector, Value};
use report::{Code, ObjectRef, Outcome};
use rules::property::is_live;
use std::collections::BTreeMap;
use view::View;

/// Sets of edits that may each fix a problem, the smallest first.
pub(super) type Alternatives = Vec<Vec<Edit>>;

/// The alternatives for a problem, or the reason why its remedy does not apply. A problem without a remedy has no alternatives.
pub(super) type Proposal = Result<Alternatives, String>;

/// The cluster for which edits are proposed.
pub(super) struct Proposer<'a> {
    /// The objects as the user gave them.
    input: &'a View,
    /// The simulated copy, in which fields have their defaults and plain manifests have pods.
    view: &'a View,
    /// The unfinished pods of each workload.
    pods: BTreeMap<ObjectRef, Vec<&'a Value>>,
}

impl<'a> Proposer<'a> {
    pub(super) fn new(input: &'a View, view: &'a View) -> Self {
        let mut pods: BTreeMap<ObjectRef, Vec<&Value>> = BTreeMap::new();
        for pod in view.list("pods").filter(|pod| is_live(pod, false)) {
            pods.entry(rules::workload_of(view, pod)).or_default().push(pod);
        }

        Self { input, view, pods }
    }

    /// Returns the alternatives for problems that have the same key, such as two backends of a route with the same wrong port.
    pub(super) fn propose_for_all(&self, alike: &[Problem<'_>]) -> Proposal {
        let mut alternatives = self.propose(&alike[0])?;

        for problem in alike[1..].iter().filter(|problem| !problem.is_collective()) {
            for (edits, more) in alternatives.iter_mut().zip(self.propose(problem)?) {
                edits.extend(more);
            }
        }
        Ok(alternatives)
    }

    /// Returns the alternatives whose objects may be patched.
    fn propose(&self, problem: &Problem<'_>) -> Proposal {
        let mut allowed = Vec::new();
        let mut refusal = None;
        for edits in self.remedy(problem)?.into_iter().filter(|edits| !edits.is_empty()) {
            match edits.iter().find_map(|edit| self.refusal(edit)) {
                Some(reason) => refusal = refusal.or(Some(reason)),
                None => allowed.push(edits),
            }
        }

        refusal.filter(|_| allowed.is_empty()).map_or(Ok(allowed), Err)
    }

    fn remedy(&self, problem: &Problem<'_>) -> Proposal {
        let Problem { finding, object } = *problem;
        let is_failure = finding.outcome == Outcome::Fail;

        match Code::parse(&finding.code) {
            Some(rules::codes::BUDGET_BLOCKS_DRAIN) => {
                Ok(find(self.view, object).map(|budget| self.unblock(budget)).unwrap_or_default())
            }
            Some(rules::codes::BUDGETS_OVERLAP) => {
                let budgets = finding.affected.iter().filter_map(|budget| find(self.view, budget));
                Ok(vec![self.separate(&budgets.collect::<Vec<_>>())?])
            }
            Some(rehearse::codes::UPGRADE_DRAIN_BLOCKED) => self.allow_eviction(object),
            Some(rehearse::codes::UPGRADE_SERVICE_SILENT) => match &self.backends(object)[..] {
                [workload] if is_failure => Ok(vec![self.exempt_from_webhooks(workload)]),
                [workload] => self.survive_drains(workload),
                _ => Ok(Vec::new()),
            },
            Some(rehearse::codes::UPGRADE_WORKLOAD_DOWN) if !is_failure => self.survive_drains(object),
            Some(codes::LOSS_CAUSES_OUTAGE) => self.survive_losses(object),
            Some(report::codes::LOSS_NOT_SURVIVED) => Ok(vec![self.exempt_from_webhooks(object)]),
            Some(rules::codes::WEBHOOK_DOWN) => Ok(vec![self.exempt_own_pods(object)]),
            Some(rules::codes::UPGRADE_WEBHOOK_ALONE) => self.spread_webhook(object),
            Some(rules::codes::SERVICE_PORT_UNDECLARED) => self.correct_port_number(finding),
            Some(
                rules::codes::CALL_NO_ENDPOINTS
                | rules::codes::MANIFEST_SELECTS_NOTHING
                | rules::codes::ROUTE_NO_ENDPOINTS
                | rules::codes::ROUTE_PORT_UNSERVED
                | rules::codes::SERVICE_NO_ENDPOINTS
                | rules::codes::SERVICE_PORT_UNSERVED
                | rules::codes::SERVICE_SELECTS_NOTHING,
            ) => {
                self.named_service(finding).map_or(Ok(Vec::new()), |service| self.restore_endpoints(service))
            }
            Some(codes::ARRIVAL_BREAKS_REFERENCE) if object.kind == "Service" => {
                find(self.view, object).map_or(Ok(Vec::new()), |service| self.restore_endpoints(service))
            }
            Some(rules::codes::GATEWAY_PORT_MISSING | rules::codes::ROUTE_PORT_MISSING) => {
                self.correct_backend_ports(finding)
            }
            Some(rules::codes::CALL_BLOCKED) => Ok(vec![self.allow_call(finding)]),
            Some(rules::codes::POLICY_BLOCKS_NAMES) => Ok(vec![self.allow_dns(object)]),
            _ => Ok(Vec::new()),
        }
    }

    /// Returns why an edit must not be written.
    fn refusal(&self, edit: &Edit) -> Option<String> {
        let target = edit.target();
        if edit.reveals_secret() {
            return Some(format!("the patch of {target} would contain a secret"));
        }

        let owned = edit.owned();
        let object = find(self.input, &owned)?;
        if let Some(operator) = view::managed_by::operator(object) {
            return Some(format!("{operator} manages {owned} and would revert a patch"));
        }
        view::managed_by::is_of_platform(object).then(|| format!("{owned} belongs to the platform"))
    }

    fn pods_of(&self, workload: &ObjectRef) -> &[&'a Value] {
        self.pods.get(workload).map_or(&[], Vec::as_slice)
    }

    /// Returns the unfinished pods of a namespace that a selector matches.
    fn selected(&self, namespace: &str, selector: &Selector) -> Vec<&'a Value> {
        let pods = self.view.list_in("pods", namespace);
        pods.filter(|pod| is_live(pod, false) && selector.matches(pod.labels())).collect()
    }

    fn workloads_of(&self, pods: &[&Value]) -> Vec<ObjectRef> {
        let mut workloads: Vec<ObjectRef> =
            pods.iter().map(|pod| rules::workload_of(self.view, pod)).collect();
        workloads.sort();
        workloads.dedup();
        workloads
    }

    /// Returns the workloads behind a Service. A Deployment or StatefulSet counts even if it has no pods.
    fn backends(&self, service: &ObjectRef) -> Vec<ObjectRef> {
        let namespace = &service.namespace;
        let selector = self.view.get("services", namespace, &service.name).map(|it| &it["spec"]["selector"]);
        let Some(selector) = selector.filter(|it| !it.is_empty()).map(Selector::from_map) else {
            return Vec::new();
        };

        let running = self.workloads_of(&self.selected(namespace, &selector));
        if !running.is_empty() {
            return running;
        }

        let workloads = ["deployments.apps", "statefulsets.apps"].map(|it| self.view.list_in(it, namespace));
        let workloads = workloads.into_iter().flatten();
        workloads.filter(|it| selector.matches(it["spec"]["template"].labels())).map(ObjectRef::of).collect()
    }

    /// Returns some workloads, followed by the Services that select their pods.
    fn with_services(&self, workloads: &[ObjectRef]) -> Vec<ObjectRef> {
        let pods = workloads.iter().filter_map(|workload| self.pods_of(workload).first());
        let services = pods.flat_map(|pod| self.services_of(pod));

        workloads.iter().cloned().chain(services.map(ObjectRef::of)).collect()
    }

    fn services_of(&self, pod: &Value) -> Vec<&'a Value> {
        let selects_pod = |service: &&Value| {
            let selector = &service["spec"]["selector"];
            !selector.is_empty()
                && selector.entries().all(|(key, value)| pod.labels()[key.as_str()] == *value)
        };

        self.view.list_in("services", pod.namespace()).filter(selects_pod).collect()
    }
}
