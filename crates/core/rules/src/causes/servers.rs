//! The edges that lead to a Service, and what can be wrong behind it.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use object::{ObjectExt, OrderBy, Value};
use report::{EdgeKind, ObjectRef};
use view::{PodSpec, PodTemplate};

use super::mentions::ErrorKind;
use super::walk::{Link, Problem, Walk, Weight};
use crate::age::created_at;
use crate::impact::stops_pods;
use crate::policies::{Peer, Policies};
use crate::{codes, workload};

/// Problems that begin within this time of each other began together.
const TOGETHER: Duration = Duration::from_mins(5);
/// Pods that are created within this time of each other belong to one release.
const SAME_RELEASE: Duration = Duration::from_secs(20);
/// How many Services are searched behind one whose pods show no problem.
const PASSED_MAX: usize = 20;

/// The problems behind a Service, as positions among the findings.
#[derive(Default)]
pub(super) struct ServerState {
    /// Those that leave it without ready endpoints.
    pub(super) down: Vec<usize>,
    /// Those of the Service itself, such as a wrong port or a failed probe.
    own: Vec<usize>,
    /// The failures of its pods' volumes.
    pub(super) volumes: Vec<usize>,
    /// Those with which its Ready pods may fail requests.
    serving: Vec<usize>,
    /// The Services that its Ready pods need.
    calls: BTreeSet<ObjectRef>,
}

impl<'a> Walk<'a, '_> {
    pub(super) fn server(&self, service: &ObjectRef) -> Rc<ServerState> {
        let mut known = self.servers.borrow_mut();
        known.entry(service.clone()).or_insert_with(|| Rc::new(self.examine(service))).clone()
    }

    fn examine(&self, service: &ObjectRef) -> ServerState {
        let graph = self.graph;
        let pods = graph.get(service).map(|found| graph.pods_behind(found)).unwrap_or_default();
        let ready: Vec<&Value> =
            pods.iter().copied().filter(|pod| pod.is_ready() && !pod.is_deleting()).collect();
        let mut state = ServerState { own: self.on(service, EdgeKind::Calls), ..ServerState::default() };

        if ready.is_empty() {
            state.down.extend(pods.iter().flat_map(|pod| self.stopping(pod)));

            for workload in graph.targets(service, EdgeKind::Selects).iter().filter(|of| of.kind != "Pod") {
                state.down.extend(self.naming(workload, |cause| {
                    cause.finding.object == *workload && stops_pods(cause.finding)
                        || cause.finding.code == codes::POD_FAILS_REPEATEDLY
                        || cause.spreads_through(EdgeKind::AdmittedBy)
                }));
            }

            // A broken node is the cause of an outage, rather than one of its pods.
            state.down.order_by_key(|at| (self.problems[*at].finding.object.kind != "Node", *at));
            state.down.dedup();
        }
        state.down.extend(self.on(service, EdgeKind::RoutesTo));

        // The view may have the workloads without their pods.
        let mut workloads =
            if pods.is_empty() { graph.targets(service, EdgeKind::Selects) } else { BTreeSet::new() };
        for pod in ready {
            workloads.insert(workload::of_pod(graph.view, pod));

            let pod = ObjectRef::of(pod);
            for mounted in graph.targets(&pod, EdgeKind::Mounts) {
                state.volumes.extend(self.on(&mounted, EdgeKind::Mounts));
            }
            state.serving.extend(self.naming(&pod, |cause| {
                cause.finding.object.kind == "Pod" && cause.spreads_through(EdgeKind::Calls)
            }));
        }

        for workload in &workloads {
            state
                .serving
                .extend(self.broken_calls(workload).into_iter().filter(|at| self.problems[*at].is_failure()));
            state.calls.extend(graph.needed_by(workload));
        }

        for causes in [&mut state.volumes, &mut state.serving] {
            causes.sort_unstable();
            causes.dedup();
        }
        state
    }

    /// Returns what rules and probes have found about the calls of a workload.
    fn broken_calls(&self, workload: &ObjectRef) -> Vec<usize> {
        self.naming(workload, |cause| {
            cause.is_from_probe()
                || cause.spreads_through(EdgeKind::Calls)
                    && cause.finding.object == *workload
                    && called(cause).is_some()
        })
    }

    /// Returns the outages further along the calls of a server, which may pass them on without a finding of its own.
    fn passed_on(&self, server: &ServerState) -> Vec<usize> {
        let mut causes = Vec::new();
        let mut seen = BTreeSet::new();
        let mut pending: Vec<ObjectRef> = server.calls.iter().cloned().collect();

        while let Some(service) = pending.pop().filter(|_| seen.len() < PASSED_MAX) {
            let next = self.server(&service);
            if seen.insert(service) {
                causes.extend(next.down.first());
                pending.extend(next.calls.iter().cloned());
            }
        }
        causes
    }

    /// Follows a finding that is about a Service, or about the way to one.
    pub(super) fn of_backend(&self, symptom: &Problem<'_, '_>, edge: EdgeKind) -> Vec<Link> {
        let finding = symptom.finding;
        let named = finding.affected.iter().chain([&finding.object]).filter(|named| named.kind == "Service");

        let mut services: BTreeSet<ObjectRef> = named.cloned().collect();
        if services.is_empty() {
            services = self.graph.targets(&finding.object, EdgeKind::RoutesTo);
        }

        // Of several Services, a rule's finding does not say which one it means.
        if services.len() > 1 && !symptom.is_from_probe() {
            return Vec::new();
        }

        let mut links = Vec::new();
        for service in &services {
            let server = self.server(service);
            links.extend(Link::all(server.down.clone(), edge, Weight::Shown));
            if !symptom.is_from_probe() || !symptom.is_failure() {
                continue;
            }

            let of_service = self.naming(service, |cause| {
                cause.is_from_probe() && cause.finding.object == *service || is_about_server(cause)
            });
            links.extend(Link::all(of_service, edge, Weight::Likely));

            // A Service that responds has no wrong port, but a proxy responds in its place.
            if finding.object != *service || !symptom.is_caused_through(EdgeKind::Calls) {
                links.extend(Link::all(server.own.clone(), edge, Weight::Confirming));
            }

            if edge == EdgeKind::Calls {
                let volumes = server.volumes.iter().filter(|at| self.problems[**at].is_failure());
                let serving = server.serving.iter().filter(|at| !stops_pods(self.problems[**at].finding));
                links.extend(Link::all(
                    volumes.chain(serving).copied().chain(self.passed_on(&server)),
                    edge,
                    Weight::Likely,
                ));
            }
        }

        links.retain(|link| !is_of_other_callers(&self.problems[link.cause], symptom));
        links
    }

    /// Follows the calls of a pod that fails or logs errors.
    pub(super) fn of_calls(&self, symptom: &Problem<'_, '_>) -> Vec<Link> {
        let Some(pod) = symptom.pod else { return Vec::new() };
        let workload = workload::of_pod(self.graph.view, pod);
        let mentions = &symptom.mentions;

        // An error that names a server rules out the others.
        let services = mentions.suspects(self.graph, &workload);
        let is_named = !mentions.services.is_empty();

        let is_only_call = self.graph.calls_of(&workload).len() == 1;
        let cannot_connect = if is_named {
            mentions.may_be_about_network()
        } else {
            is_only_call && mentions.is_about_network()
        };

        let mut links = Vec::new();
        for at in self.broken_calls(&workload) {
            let cause = &self.problems[at];

            if cannot_connect && called(cause).is_some_and(|service| services.contains(service)) {
                links.extend(Link::all([at], EdgeKind::Calls, Weight::Confirming));
            } else if cause.is_failure() {
                links.extend(Link::all([at], EdgeKind::Calls, Weight::Likely));
            }
        }

        for service in services {
            let mut behind = self.behind(symptom, &service, is_named);
            if cannot_connect && mentions.has(ErrorKind::Connection) {
                behind.extend(Link::all(
                    self.server(&service).own.clone(),
                    EdgeKind::Calls,
                    Weight::Confirming,
                ));
            }

            links.extend(behind.into_iter().map(|link| Link { service: Some(service.clone()), ..link }));
        }

        // A workload still serves its requests while its telemetry is lost.
        let calls = self.graph.calls_of(&workload);
        let mut optional = calls.iter().filter(|call| !call.is_needed).filter_map(|call| call.service());
        if optional.any(|service| mentions.services.iter().any(|named| named.name == service)) {
            for link in &mut links {
                link.weight = link.weight.max(Weight::Named);
            }
        }
        links
    }

    /// Returns the problems behind a Service that can explain a caller's, which may or may not name it.
    fn behind(&self, symptom: &Problem<'_, '_>, service: &ObjectRef, is_named: bool) -> Vec<Link> {
        let server = self.server(service);
        let mentions = &symptom.mentions;
        let mut links = Vec::new();
        let mut add = |causes: &[usize], weight, fits: &dyn Fn(&Problem<'_, '_>) -> bool| {
            let fitting = causes.iter().copied().filter(|at| fits(&self.problems[*at]));
            links.extend(Link::all(fitting, EdgeKind::Calls, weight));
        };

        if is_named {
            add(&server.down, Weight::Confirming, &|_| true);
        } else {
            add(&server.down, Weight::Likely, &|cause| {
                mentions.is_about_network() || began_with(symptom, cause)
            });
        }

        // A failed lookup never reaches the server's pods.
        if mentions.has(ErrorKind::Lookup) {
            return links;
        }

        let weight = if is_named { Weight::Named } else { Weight::Likely };
        add(&server.volumes, weight, &|cause| match cause.finding.object.kind.as_str() {
            "PersistentVolumeClaim" => {
                mentions.has(ErrorKind::Disk)
                    || cause.is_failure() && (is_named || began_with(symptom, cause))
            }
            _ => {
                mentions.has(ErrorKind::Tls)
                    || is_named
                        && mentions.is_unfamiliar()
                        && cause.onset.is_some()
                        && began_with(symptom, cause)
            }
        });
        add(&server.serving, weight, &|cause| {
            let is_serious =
                cause.is_failure() && !stops_pods(cause.finding) || cause.mentions.is_about_resources();
            !is_provoked(cause, symptom) && (is_named && is_serious || began_with(symptom, cause))
        });
        add(&self.passed_on(&server), Weight::Likely, &|cause| began_with(symptom, cause));
        links
    }

    /// Follows failed lookups to the cluster DNS, or to the policy that blocks them.
    pub(super) fn of_dns(&self, symptom: &Problem<'a, '_>) -> Vec<Link> {
        let edge = EdgeKind::ResolvesThrough;

        // A probe begins with a lookup, which may also time out.
        let is_lookup = symptom.is_from_probe() || symptom.mentions.has(ErrorKind::Lookup);

        let callers = symptom.finding.affected.iter().filter_map(|named| self.graph.get(named));
        let Some(client) =
            symptom.pod.into_iter().chain(callers).find(|client| PodSpec::of(client).is_some())
        else {
            return Vec::new();
        };

        let mut links = Vec::new();
        for service in self.graph.targets(&ObjectRef::of(client), edge) {
            let server = self.server(&service);

            if is_lookup {
                links.extend(Link::all(server.down.clone(), edge, Weight::Shown));

                // A name that does not exist fails with any DNS server.
                let serving =
                    server.serving.iter().copied().filter(|at| began_with(symptom, &self.problems[*at]));
                links.extend(Link::all(
                    serving.filter(|_| !symptom.mentions.has_missing_service()),
                    edge,
                    Weight::Likely,
                ));
            } else if symptom.mentions.has_text {
                let down = server.down.iter().copied().filter(|at| began_with(symptom, &self.problems[*at]));
                links.extend(Link::all(down, edge, Weight::Likely));
            }
        }

        if is_lookup {
            links.extend(Link::all(self.of_dns_policy(client), edge, Weight::Confirming));
        }
        links
    }

    fn of_dns_policy(&self, client: &'a Value) -> Vec<usize> {
        let pod = PodTemplate::of(client).map_or(client, |template| template.value);
        let ip = pod["status"]["podIP"].as_str();
        let peer = Peer { namespace: client.namespace(), labels: pod.labels(), spec: &pod["spec"], ip };

        let policies = self.policies.get_or_init(|| Policies::of(self.graph.view));
        let Some(block) = policies.dns_block(&peer) else { return Vec::new() };

        let blocking = block.network_policies.iter().copied().chain(block.cilium_policy);
        blocking.flat_map(|policy| self.on(&ObjectRef::of(policy), EdgeKind::ResolvesThrough)).collect()
    }
}

/// Returns the Service of a finding about a call.
pub(super) fn called<'w>(problem: &Problem<'_, 'w>) -> Option<&'w ObjectRef> {
    problem.finding.affected.iter().find(|named| named.kind == "Service")
}

/// Returns whether a finding about a call has its cause in the server, so that it concerns the other callers too.
pub(super) fn is_about_server(problem: &Problem<'_, '_>) -> bool {
    let codes = [codes::CALL_NO_ENDPOINTS, codes::CALL_NO_LOCAL_ENDPOINT, codes::CALL_SERVICE_MISSING];
    codes.iter().any(|code| problem.finding.code == *code)
}

/// Returns whether probes have found two problems at one server, of which the second has a caller without the first.
fn is_of_other_callers(cause: &Problem<'_, '_>, symptom: &Problem<'_, '_>) -> bool {
    cause.is_from_probe()
        && symptom.is_from_probe()
        && cause.finding.object == symptom.finding.object
        && symptom.finding.affected.iter().any(|caller| !cause.finding.affected.contains(caller))
}

/// Returns whether a pod worked until another problem began, and no longer.
fn began_with(symptom: &Problem<'_, '_>, cause: &Problem<'_, '_>) -> bool {
    let Some(pod) = symptom.pod else { return false };

    // A caller that lacks a resource has a problem of its own, unless it repeats the server's error.
    if symptom.mentions.is_about_resources() && !cause.mentions.is_about_resources() {
        return false;
    }

    let (Some(own), Some(other)) = (symptom.onset, cause.onset) else {
        return pod.is_ready() && (cause.is_failure() || cause.mentions.is_about_resources());
    };

    // The latest time of a pod that keeps crashing is only that of its last crash.
    let began = if pod.is_ready() { own.latest } else { own.earliest };
    let has_worked =
        pod.is_ready() || created_at(pod).is_some_and(|created| other.earliest.since(created) > SAME_RELEASE);
    has_worked && other.earliest.since(began) <= TOGETHER && own.earliest.since(other.latest) <= TOGETHER
}

/// Returns whether a server's errors are about what a client does wrong, such as its login or its new release.
fn is_provoked(server: &Problem<'_, '_>, client: &Problem<'_, '_>) -> bool {
    let errors = &server.mentions;
    if errors.is_about_resources() || errors.is_about_network() || !errors.services.is_empty() {
        return false;
    }

    let is_release = match (client.pod.and_then(created_at), server.pod.and_then(created_at), server.onset) {
        (Some(created), Some(of_server), Some(onset)) => {
            created.since(of_server) > SAME_RELEASE && onset.latest.since(created) <= TOGETHER
        }
        _ => false,
    };
    errors.has(ErrorKind::Rejection) || errors.has(ErrorKind::Tls) || errors.has_text && is_release
}
