//! The routes of an Ingress.

use super::{Declared, RouteAddress, Routes};
use crate::target::http::PathMatch;
use object::{ObjectExt, Value};
use report::ObjectRef;

/// A canary of ingress-nginx has the host and path of another Ingress, which gets most of the requests.
const CANARY: &str = "nginx.ingress.kubernetes.io/canary";

impl Routes {
    pub(super) fn add_ingress(&mut self, ingress: &Value, choice: RouteAddress<'_>) {
        if ingress["metadata"]["annotations"][CANARY] == "true" {
            return self.leave_out(ingress, "a canary gets only some of the requests".to_owned(), false);
        }

        let spec = &ingress["spec"];
        let default_backend = &spec["defaultBackend"];
        let mut balancers = ingress["status"]["loadBalancer"]["ingress"].items().iter();
        let address =
            balancers.find_map(|balancer| balancer["ip"].as_str().or(balancer["hostname"].as_str()));

        let mut add = |host: &Value, path: &Value, backend: &Value| {
            let host = host.as_str().filter(|host| !host.is_empty());
            let service = backend["service"]["name"].as_str();
            let service = service.map(|name| ObjectRef::new("v1", "Service", ingress.namespace(), name));
            let route = Declared {
                is_encrypted: host.is_some_and(|host| has_certificate(spec, host)),
                host,
                port: None,
                path: path["path"].str(),
                path_match: if path["pathType"] == "Exact" { PathMatch::Exact } else { PathMatch::Prefix },
                address,
                services: service.into_iter().collect(),
            };
            self.add(ingress, route, choice);
        };

        for rule in spec["rules"].items() {
            let paths = rule["http"]["paths"].items();
            for path in paths {
                add(&rule["host"], path, &path["backend"]);
            }
            if paths.is_empty() && !default_backend.is_null() {
                add(&rule["host"], &Value::Null, default_backend);
            }
        }

        if spec["rules"].items().is_empty() && !default_backend.is_null() {
            add(&Value::Null, &Value::Null, default_backend);
        }
    }
}

/// Returns whether `spec.tls` lists a host. As in a certificate, a wildcard stands for exactly one label.
fn has_certificate(spec: &Value, host: &str) -> bool {
    let wildcard = host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
    let mut listed = spec["tls"].items().iter().flat_map(|tls| tls["hosts"].items()).map(Value::str);
    listed.any(|listed| listed == host || Some(listed) == wildcard.as_deref())
}
