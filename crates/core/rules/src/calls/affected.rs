//! Follows the calls backwards, from what is down to the workloads and routes that depend on it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use object::{ObjectExt, Value};
use report::{Finding, ObjectRef};
use view::Route;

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

/// The names from a caller to what is down. Many paths share each name.
type Path = Vec<Rc<str>>;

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
        self.follow(
            found.map(|service| (service, vec![ObjectRef::of(service).to_string().into()])).collect(),
            None,
        )
    }

    /// Returns what the failure of a workload affects, apart from the workload itself.
    pub fn affected_by_workload(&self, workload: &ObjectRef) -> Affected {
        let Some(caller) = self.by_workload.get(workload).map(|at| &self.callers[*at]) else {
            return Affected::default();
        };

        let start = self.services_of(caller).map(|service| (service, vec![Rc::from(workload.to_string())]));
        self.follow(start.collect(), Some(workload))
    }

    /// Returns the hosts and paths of Ingresses and HTTPRoutes that have a Service as their only backend.
    pub(crate) fn routes_to(&self, service: ServiceName<'a>) -> impl Iterator<Item = &str> {
        self.index().routes.get(&service).into_iter().flatten().map(String::as_str)
    }

    /// Searches breadth first. Each Service comes with its path to what is down.
    fn follow(&self, mut pending: VecDeque<(&'a Value, Path)>, own: Option<&ObjectRef>) -> Affected {
        let mut affected = Affected::default();
        let mut seen: BTreeSet<&ObjectRef> = own.into_iter().collect();
        let mut seen_routes = BTreeSet::new();
        let mut of_routes: Vec<Path> = Vec::new();
        let mut of_workloads = Vec::new();

        while let Some((service, path)) = pending.pop_front() {
            let name = (service.namespace(), service.name());
            let from = |first: &str| [&[Rc::from(first)], &path[..]].concat();

            for route in self.routes_to(name).filter(|route| seen_routes.insert(*route)) {
                affected.routes.push(route.to_owned());
                of_routes.extend((of_routes.len() < PATHS_MAX).then(|| from(route)));
            }

            for caller in
                self.index().calls.get(&name).into_iter().flatten().map(|at| &self.calls[*at].caller)
            {
                if affected.workloads.len() == WORKLOADS_MAX {
                    affected.is_truncated = true;
                    break;
                }

                if seen.insert(&caller.workload) {
                    let path = from(&caller.workload.to_string());
                    affected.workloads.push(caller.workload.clone());
                    pending.extend(self.services_of(caller).map(|service| (service, path.clone())));

                    // A longer path has all that its end would show.
                    of_workloads.retain(|shorter: &Path| !path.ends_with(shorter));
                    of_workloads.extend((of_workloads.len() < PATHS_MAX).then_some(path));
                }
            }
        }

        for path in if of_routes.is_empty() { of_workloads } else { of_routes } {
            affected.paths.push(path.iter().map(ToString::to_string).collect());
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

            let ingresses = self.view.list("ingresses.networking.k8s.io");
            let http_routes = self.view.list("httproutes.gateway.networking.k8s.io");
            for route in ingresses.chain(http_routes).flat_map(Route::all_of) {
                // A route with several backends does not depend on any one of them.
                if route.backends.len() == 1
                    && let Some(service) = route.services().next()
                {
                    index
                        .routes
                        .entry((service.namespace, service.name))
                        .or_default()
                        .insert(route_name(&route));
                }
            }

            index
        })
    }
}

/// Names a route as users know it: by host and path, or by its object if it has no host.
fn route_name(route: &Route<'_>) -> String {
    let object = route.object;
    let path = route.path.filter(|path| *path != "/").unwrap_or_default();

    match route.host {
        None if route.rule.is_none() => format!("the default backend of {}", ObjectRef::of(object)),
        Some(host) => format!("{host}{path}"),
        None if path.is_empty() => ObjectRef::of(object).to_string(),
        None => format!("{path} of {}", ObjectRef::of(object)),
    }
}
