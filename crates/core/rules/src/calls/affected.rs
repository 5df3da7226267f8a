//! Follows the calls backwards, from what is down to the workloads and routes that depend on it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use object::{ObjectExt, Value};
use report::{Finding, ObjectRef};

use super::{CallGraph, Caller, Server};
use crate::format::listed;

/// The search stops after this many workloads, so that its cost does not grow with the cluster.
const WORKLOADS_MAX: usize = 200;
/// A sentence names this many workloads, and as many routes.
const NAMED_MAX: usize = 3;
/// A finding has at most this many paths.
const PATHS_MAX: usize = 5;

/// The namespace and name of a Service.
type ServiceName<'a> = (&'a str, &'a str);

pub(super) struct ReverseIndex<'a> {
    /// The indexes of the calls that need each Service.
    calls: BTreeMap<ServiceName<'a>, Vec<usize>>,
    /// Services by their namespace and one label of their selector.
    services: BTreeMap<(&'a str, &'a str, &'a str), Vec<&'a Value>>,
    routes: BTreeMap<ServiceName<'a>, BTreeSet<String>>,
}

/// What depends on a Service or a workload, the closest first.
#[derive(Clone, Debug, Default)]
pub struct Affected {
    pub workloads: Vec<ObjectRef>,
    /// Hosts and paths, such as `shop.example.com/checkout`.
    pub routes: Vec<String>,
    /// The shortest path from each route. Without routes, the paths start at workloads.
    pub paths: Vec<Vec<String>>,
    /// Whether there are more workloads than were followed.
    is_truncated: bool,
}

impl Affected {
    /// Formats the workloads and routes: `orders and shop.example.com/checkout`. Returns `None` if there are none.
    ///
    /// Workloads outside `namespace` are named with their own.
    pub fn names(&self, namespace: &str) -> Option<String> {
        let name = |workload: &ObjectRef| {
            if workload.namespace == namespace { workload.name.clone() } else { workload.full_name() }
        };
        let mut names: Vec<String> = self.workloads.iter().take(NAMED_MAX).map(name).collect();
        names.extend(self.routes.iter().take(NAMED_MAX).cloned());

        let omitted = self.workloads.len() + self.routes.len() - names.len();
        match omitted {
            0 => Some(listed(&names)).filter(|text| !text.is_empty()),
            _ if self.is_truncated => Some(format!("{} and at least {omitted} more", names.join(", "))),
            _ => Some(format!("{} and {omitted} more", names.join(", "))),
        }
    }

    /// Adds the paths to a finding, each continued with `rest`.
    pub fn add_paths(&self, finding: &mut Finding, rest: &[String]) {
        let room = PATHS_MAX.saturating_sub(finding.paths.len());
        finding.paths.extend(self.paths.iter().take(room).map(|path| [path, rest].concat()));
    }
}

impl<'a> CallGraph<'a> {
    /// Returns what an outage of some Services affects, including their own routes.
    pub fn affected_by_services(&self, services: &[ObjectRef]) -> Affected {
        let found = services
            .iter()
            .filter_map(|service| self.view.get("services", &service.namespace, &service.name));
        self.follow(found.map(|service| (service, vec![ObjectRef::of(service).to_string()])).collect(), None)
    }

    /// Returns what the failure of a workload affects, apart from the workload itself.
    pub fn affected_by_workload(&self, workload: &ObjectRef) -> Affected {
        let Some(caller) = self.by_workload.get(workload).map(|at| &self.callers[*at]) else {
            return Affected::default();
        };

        let start = self.services_of(caller).map(|service| (service, vec![workload.to_string()]));
        self.follow(start.collect(), Some(workload))
    }

    /// Returns the hosts and paths of Ingresses and HTTPRoutes that have a Service as their only backend.
    pub(crate) fn routes_to(&self, service: ServiceName<'a>) -> impl Iterator<Item = &str> {
        self.index().routes.get(&service).into_iter().flatten().map(String::as_str)
    }

    /// Searches breadth first. Each Service comes with its path to what is down.
    fn follow(&self, mut pending: VecDeque<(&'a Value, Vec<String>)>, own: Option<&ObjectRef>) -> Affected {
        let mut affected = Affected::default();
        let mut seen: BTreeSet<&ObjectRef> = own.into_iter().collect();
        let mut seen_routes = BTreeSet::new();
        let mut of_workloads = Vec::new();

        while let Some((service, path)) = pending.pop_front() {
            let name = (service.namespace(), service.name());
            let from = |first: String| [&[first], &path[..]].concat();

            for route in self.routes_to(name).filter(|route| seen_routes.insert(*route)) {
                affected.routes.push(route.to_owned());
                affected.paths.extend((affected.paths.len() < PATHS_MAX).then(|| from(route.to_owned())));
            }

            for caller in
                self.index().calls.get(&name).into_iter().flatten().map(|at| &self.calls[*at].caller)
            {
                if affected.workloads.len() == WORKLOADS_MAX {
                    affected.is_truncated = true;
                    break;
                }

                if seen.insert(&caller.workload) {
                    let path = from(caller.workload.to_string());
                    affected.workloads.push(caller.workload.clone());
                    pending.extend(self.services_of(caller).map(|service| (service, path.clone())));

                    // A longer path has all that its end would show.
                    of_workloads.retain(|shorter: &Vec<String>| !path.ends_with(shorter));
                    of_workloads.extend((of_workloads.len() < PATHS_MAX).then_some(path));
                }
            }
        }

        if affected.paths.is_empty() {
            affected.paths = of_workloads;
        }
        affected
    }

    fn services_of(&self, caller: &Caller<'a>) -> impl Iterator<Item = &'a Value> {
        let labels = caller.labels().entries();
        let candidates = labels.filter_map(|(key, value)| {
            self.index().services.get(&(caller.namespace(), key.as_str(), value.str()))
        });

        candidates.flatten().copied().filter(|service| caller.is_behind(service))
    }

    fn index(&self) -> &ReverseIndex<'a> {
        self.reverse.get_or_init(|| {
            let mut index =
                ReverseIndex { calls: BTreeMap::new(), services: BTreeMap::new(), routes: BTreeMap::new() };

            for (at, call) in self.calls.iter().enumerate().filter(|(_, call)| call.is_needed) {
                if let Server::Service(service) = call.server {
                    index.calls.entry((service.namespace(), service.name())).or_default().push(at);
                }
            }

            // All Services of a release share some labels, so each is filed under the one that is least used so far.
            for service in self.view.list("services") {
                let labels = service["spec"]["selector"].entries();
                let keys = labels.map(|(key, value)| (service.namespace(), key.as_str(), value.str()));

                if let Some(key) = keys.min_by_key(|key| index.services.get(key).map_or(0, Vec::len)) {
                    index.services.entry(key).or_default().push(service);
                }
            }

            let ingresses = self.view.list("ingresses.networking.k8s.io").flat_map(ingress_routes);
            let http_routes = self.view.list("httproutes.gateway.networking.k8s.io").flat_map(http_routes);
            for (service, route) in ingresses.chain(http_routes) {
                index.routes.entry(service).or_default().insert(route);
            }

            index
        })
    }
}

/// Names a route as users know it: by host and path, or by its object if it has no host.
fn route_name(object: &Value, host: Option<&str>, path: &str) -> String {
    let path = if path == "/" { "" } else { path };
    match host {
        Some(host) => format!("{host}{path}"),
        None if path.is_empty() => ObjectRef::of(object).to_string(),
        None => format!("{path} of {}", ObjectRef::of(object)),
    }
}

fn ingress_routes(ingress: &Value) -> Vec<(ServiceName<'_>, String)> {
    let namespace = ingress.namespace();
    let spec = &ingress["spec"];
    let mut routes = Vec::new();
    if let Some(name) = spec["defaultBackend"]["service"]["name"].as_str() {
        routes.push(((namespace, name), format!("the default backend of {}", ObjectRef::of(ingress))));
    }
    for rule in spec["rules"].items() {
        for path in rule["http"]["paths"].items() {
            let route = route_name(ingress, rule["host"].as_str(), path["path"].str());
            routes.push(((namespace, path["backend"]["service"]["name"].str()), route));
        }
    }
    routes
}

fn http_routes(route: &Value) -> Vec<(ServiceName<'_>, String)> {
    let host = route["spec"]["hostnames"].items().first().and_then(Value::as_str);
    let mut routes = Vec::new();
    for rule in route["spec"]["rules"].items() {
        let weighted: Vec<&Value> = rule["backendRefs"]
            .items()
            .iter()
            .filter(|backend| backend["weight"].as_i64() != Some(0))
            .collect();
        if let [backend] = weighted[..]
            && backend["kind"].as_str().is_none_or(|kind| kind == "Service")
        {
            let namespace = backend["namespace"].as_str().unwrap_or(route.namespace());
            let path = rule["matches"].items().first().map_or("", |first| first["path"]["value"].str());
            routes.push(((namespace, backend["name"].str()), route_name(route, host, path)));
        }
    }
    routes
}
