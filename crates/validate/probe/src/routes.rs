//! Probes for the routes of Ingresses and HTTPRoutes.

mod findings;
mod gateway;
mod ingress;
mod internal;
mod run;
mod upgrade;

pub use upgrade::LoadTargetError;

use crate::spec::ProbeSpec;
use crate::target::Target;
use crate::target::http::PathMatch;
use object::Value;
use report::ObjectRef;
use std::net::Ipv6Addr;
use view::View;

const INGRESSES: &str = "ingresses.networking.k8s.io";
const HTTP_ROUTES: &str = "httproutes.gateway.networking.k8s.io";
const GATEWAYS: &str = "gateways.gateway.networking.k8s.io";

/// Where the requests for routes are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouteAddress<'a> {
    /// To the address in the status of the Ingress or Gateway.
    Status,
    /// Like [`Self::Status`], or to the route's host name if there is no address. That name may lead to another cluster.
    StatusOrDns,
    /// To this `HOST[:PORT]`.
    Given(&'a str),
}

/// One host and path of an Ingress or HTTPRoute.
#[derive(Clone, Debug)]
pub struct RouteProbe {
    /// The Ingress or HTTPRoute.
    pub object: ObjectRef,
    /// Its backends. A redirect has none, and a rule with weights has several.
    pub services: Vec<ObjectRef>,
    pub spec: ProbeSpec,
    host: String,
}

impl RouteProbe {
    /// Returns the URL by which two runs compare the route. One without a host is probed at an address that may change.
    fn stable_url(&self) -> String {
        match &self.spec.connect_to {
            Some(address) => self.spec.url.replacen(&format!("//{address}"), "//*", 1),
            None => self.spec.url.clone(),
        }
    }
}

/// Routes that cannot be probed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnverifiedRoute {
    /// The object, such as `Ingress shop/web`, or a resource that could not be read.
    pub name: String,
    /// `None` if it stands for several objects.
    pub object: Option<ObjectRef>,
    pub reason: String,
    /// Whether something is missing, such as an address. Otherwise no plain GET request can test such a route.
    pub is_error: bool,
}

/// The routes of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Routes {
    pub probes: Vec<RouteProbe>,
    pub unverified: Vec<UnverifiedRoute>,
}

/// A route as its object declares it.
struct Declared<'a> {
    is_encrypted: bool,
    /// May be a wildcard. `None` matches every host.
    host: Option<&'a str>,
    /// `None` for the default port of the scheme.
    port: Option<i64>,
    path: &'a str,
    path_match: PathMatch,
    /// The address in the status of the Ingress or Gateway.
    address: Option<&'a str>,
    services: Vec<ObjectRef>,
}

impl Routes {
    /// The resources of the routes themselves.
    pub const RESOURCES: [&str; 2] = [INGRESSES, HTTP_ROUTES];
    /// The resources that tell where an HTTPRoute is served. Services are optional.
    pub const GATEWAY_RESOURCES: [&str; 2] = [GATEWAYS, "services"];

    /// Returns the routes in `view`. `gateways` is the same view, or a wider one if `view` has only one namespace.
    pub fn find(view: &View, gateways: &View, address: RouteAddress<'_>) -> Self {
        let mut routes = Self::default();

        for ingress in view.list(INGRESSES) {
            routes.add_ingress(ingress, address);
        }
        for route in view.list(HTTP_ROUTES) {
            routes.add_http_route(route, gateways, address);
        }

        for unread in view.unread().iter().filter(|unread| !unread.is_not_given) {
            let name = unread.resource.to_string();
            if Self::RESOURCES.contains(&name.as_str()) {
                // A role that was written for Ingresses alone keeps working, and the report says what it lacks.
                let is_error = !(unread.is_forbidden() && name.ends_with(".gateway.networking.k8s.io"));
                routes.unverified.push(UnverifiedRoute {
                    name,
                    object: None,
                    reason: unread.to_string(),
                    is_error,
                });
            }
        }
        routes
    }

    /// Returns whether the cluster is known to have no route.
    pub fn is_empty(&self) -> bool {
        self.probes.is_empty() && self.unverified.is_empty()
    }

    fn add(&mut self, object: &Value, route: Declared<'_>, choice: RouteAddress<'_>) {
        let address = match choice {
            RouteAddress::Given(address) => Some(address.to_owned()),
            _ => route.address.map(with_brackets),
        };

        // Any name matches a wildcard host.
        let name = route.host.map(|host| host.replacen('*', "any", 1));
        let host = name.or(route.address.map(with_brackets)).or(address.clone());
        let Some(host) = host.filter(|_| address.is_some() || choice == RouteAddress::StatusOrDns) else {
            return self.leave_out(object, "no load balancer address has been assigned".to_owned(), true);
        };

        let scheme = if route.is_encrypted { "https" } else { "http" };
        let has_port = host.rsplit(']').next().is_some_and(|end| end.contains(':'));
        let port = route.port.filter(|_| !has_port).map(|port| format!(":{port}")).unwrap_or_default();
        let mut spec = ProbeSpec {
            url: format!("{scheme}://{host}{port}{}", plain_path(route.path)),
            // Without a host name, no certificate can be expected to match.
            insecure: route.host.is_none(),
            is_untrusted: true,
            route: Some(route.path_match),
            ..ProbeSpec::default()
        };

        // One invalid object must not stop the other probes, whereas an invalid given address is the caller's error.
        spec.connect_to = address.clone().filter(|_| !matches!(choice, RouteAddress::Given(_)));
        if let Err(error) = target(&spec) {
            return self.leave_out(object, error.to_string(), true);
        }
        spec.connect_to = address;

        self.probes.push(RouteProbe { object: ObjectRef::of(object), services: route.services, spec, host });
    }

    fn leave_out(&mut self, object: &Value, reason: String, is_error: bool) {
        self.add_unverified(ObjectRef::of(object), reason, is_error);
    }

    fn add_unverified(&mut self, object: ObjectRef, reason: String, is_error: bool) {
        let unverified = UnverifiedRoute { name: object.to_string(), object: Some(object), reason, is_error };
        if !self.unverified.contains(&unverified) {
            self.unverified.push(unverified);
        }
    }
}

fn target(spec: &ProbeSpec) -> Result<Target, crate::SpecError> {
    spec.target(&|reference| Err(format!("the probe of a route cannot read {reference}").into()))
}

fn with_brackets(address: &str) -> String {
    if address.parse::<Ipv6Addr>().is_ok() { format!("[{address}]") } else { address.to_owned() }
}

/// Cuts a path off at its first pattern character.
fn plain_path(path: &str) -> &str {
    let plain = path.split(['(', '[', '*', '^', '$', '?', '\\']).next();
    plain.filter(|plain| plain.starts_with('/')).unwrap_or("/")
}

/// Returns the Services that get the requests of a route.
fn services(route: &view::Route<'_>) -> Vec<ObjectRef> {
    let mut services: Vec<ObjectRef> = route
        .services()
        .map(|service| ObjectRef::new("v1", "Service", service.namespace, service.name))
        .collect();
    services.sort();
    services.dedup();
    services
}

#[cfg(test)]
mod tests;
