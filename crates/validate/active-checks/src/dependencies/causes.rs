//! Lists a failed probe under the failure that explains it, so that one dead server is one entry, and names the
//! workloads behind a failed route.

use super::{findings, routes};
use object::{CollectMap, ObjectExt};
use report::{CheckResult, Code, Finding, Impact, ObjectRef, Outcome};
use rules::calls::CallGraph;
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// What a server does when one of its own dependencies is down.
const PASSED_ON: [Code; 3] =
    [probe::codes::SERVER_ANSWER, probe::codes::SERVER_NOT_READY, probe::codes::SERVER_SILENT];
/// The findings on a caller whose cause is in the server.
const OF_SERVER: [Code; 2] = [rules::codes::CALL_NO_ENDPOINTS, rules::codes::CALL_SERVICE_MISSING];

/// A failure with the impact of an outage.
struct Outage<'f> {
    finding: &'f mut Finding,
    is_of_route: bool,
    /// Whether a probe has found or confirmed it.
    is_probed: bool,
    /// The Services that do not respond as they should.
    services: Vec<ObjectRef>,
    /// The workloads that do not work because of it.
    workloads: BTreeSet<ObjectRef>,
}

pub(super) fn link(view: &View, graph: &CallGraph<'_>, checks: &mut [CheckResult]) {
    let mut outages = Vec::new();
    for CheckResult { name, findings, .. } in checks {
        let failures =
            findings.iter_mut().filter(|of| of.outcome == Outcome::Fail && of.impact == Some(Impact::Outage));
        outages.extend(failures.map(|finding| Outage::new(view, name, finding)));
    }

    // A confirmed finding may still be listed under the warning of another caller.
    let failures: BTreeSet<String> = outages.iter().map(|outage| outage.finding.identity.clone()).collect();
    for outage in outages.iter_mut().filter(|outage| outage.is_probed) {
        outage.finding.caused_by.take_if(|cause| !failures.contains(cause));
    }

    for at in 0..outages.len() {
        let symptom = &outages[at];
        if !symptom.is_probed || symptom.finding.caused_by.is_some() {
            continue;
        }

        let services = symptom.services.iter().filter_map(|of| view.get("services", &of.namespace, &of.name));
        let behind =
            services.flat_map(|service| graph.callers().iter().filter(|caller| caller.is_behind(service)));
        let backends: BTreeSet<&ObjectRef> = behind.map(|caller| &caller.workload).collect();

        let explains = |(other, cause): &(usize, &Outage<'_>)| {
            symptom.follows_from(cause, &backends, *other < at) && !leads_to(&outages, *other, at)
        };
        let cause =
            outages.iter().enumerate().find(explains).map(|(_, cause)| cause.finding.identity.clone());

        if symptom.is_of_route {
            let sentences =
                backends.iter().map(|backend| format!("users cannot reach {backend} through this route"));
            outages[at].finding.consequences.extend(sentences);
        }
        outages[at].finding.caused_by = cause;
    }
}

impl<'f> Outage<'f> {
    fn new(view: &View, check: &str, finding: &'f mut Finding) -> Self {
        let is_of_route = check == routes::NAME;
        let is_probed = is_of_route || check == findings::NAME || finding.code.starts_with("CALL_");

        let named = || finding.affected.iter().chain([&finding.object]).chain(&finding.owner);
        let is_service_at_fault = match check {
            // Any other problem of a route is in the ingress controller.
            routes::NAME => PASSED_ON.iter().any(|code| finding.code == *code),
            _ => finding.object.kind == "Service" || OF_SERVER.iter().any(|code| finding.code == *code),
        };
        let services = named().filter(|of| is_service_at_fault && of.kind == "Service").cloned().collect();

        let workload = |of: &ObjectRef| {
            let pod = view.get("pods", &of.namespace, &of.name).filter(|pod| pod.kind() == of.kind);
            pod.map_or_else(|| of.clone(), |pod| rules::workload_of(view, pod))
        };
        let workloads = named().map(workload).collect();

        Self { finding, is_of_route, is_probed, services, workloads }
    }

    /// `backends` are the workloads behind the Services. Of two failures of one Service, the earlier one is the cause.
    fn follows_from(&self, cause: &Outage<'_>, backends: &BTreeSet<&ObjectRef>, is_earlier: bool) -> bool {
        if cause.is_of_route {
            return false;
        }

        let has_same_service =
            is_earlier && cause.services.iter().any(|service| self.services.contains(service));
        let has_same_route = self.is_of_route && cause.finding.object == self.finding.object;

        // A server whose own call fails still accepts connections.
        let can_pass_on = !cause.is_probed || PASSED_ON.iter().any(|code| self.finding.code == *code);
        let breaks_backend = can_pass_on && backends.iter().any(|backend| cause.workloads.contains(backend));

        has_same_service || has_same_route || breaks_backend
    }
}

/// Returns whether the chain of causes from one outage contains another. Workloads can call each other in a circle.
fn leads_to(outages: &[Outage<'_>], from: usize, to: usize) -> bool {
    let causes: BTreeMap<&str, &str> = outages
        .iter()
        .filter_map(|of| Some((of.finding.identity.as_str(), of.finding.caused_by.as_deref()?)))
        .collect_map();
    let chain =
        std::iter::successors(Some(outages[from].finding.identity.as_str()), |own| causes.get(own).copied());

    chain.take(outages.len()).any(|identity| identity == outages[to].finding.identity)
}
