//! The routes of an Ingress.

use super::{Declared, RouteAddress, Routes, services};
use crate::target::http::PathMatch;
use object::Value;
use view::Route;

/// A canary of ingress-nginx has the host and path of another Ingress, which gets most of the requests.
const CANARY: &str = "nginx.ingress.kubernetes.io/canary";

impl Routes {
    pub(super) fn add_ingress(&mut self, ingress: &Value, choice: RouteAddress<'_>) {
        if ingress["metadata"]["annotations"][CANARY] == "true" {
            return self.leave_out(ingress, "a canary gets only some of the requests".to_owned(), false);
        }

        let spec = &ingress["spec"];
        let mut balancers = ingress["status"]["loadBalancer"]["ingress"].items().iter();
        let address =
            balancers.find_map(|balancer| balancer["ip"].as_str().or(balancer["hostname"].as_str()));

        for route in probed_routes(ingress) {
            let host = route.host.filter(|host| !host.is_empty());
            let declared = Declared {
                is_encrypted: host.is_some_and(|host| has_certificate(spec, host)),
                host,
                port: None,
                path: route.path.unwrap_or_default(),
                path_match: if route.is_exact { PathMatch::Exact } else { PathMatch::Prefix },
                address,
                services: services(&route),
            };
            self.add(ingress, declared, choice);
        }
    }
}

/// Returns the paths of an Ingress. The default backend is probed only where no path could get the request instead.
fn probed_routes(ingress: &Value) -> Vec<Route<'_>> {
    let routes = Route::all_of(ingress);
    let rules = ingress["spec"]["rules"].items();
    if rules.is_empty() {
        return routes;
    }

    let (defaults, paths): (Vec<_>, Vec<_>) = routes.into_iter().partition(|route| route.rule.is_none());
    let mut paths = paths.into_iter();
    let mut probed = Vec::new();
    for rule in rules {
        match rule["http"]["paths"].items().len() {
            0 => probed.extend(
                defaults.first().map(|default| Route { host: rule["host"].as_str(), ..default.clone() }),
            ),
            count => probed.extend(paths.by_ref().take(count)),
        }
    }
    probed
}

/// Returns whether `spec.tls` lists a host. As in a certificate, a wildcard stands for exactly one label.
fn has_certificate(spec: &Value, host: &str) -> bool {
    let wildcard = host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
    let mut listed = spec["tls"].items().iter().flat_map(|tls| tls["hosts"].items()).map(Value::str);
    listed.any(|listed| listed == host || Some(listed) == wildcard.as_deref())
}
