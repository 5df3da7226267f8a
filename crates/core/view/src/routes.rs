//! The routes of Ingresses and of the Gateway API, and their backends.

use object::{ObjectExt, Value};
use std::fmt;

/// A path or the default backend of an Ingress, or a rule of a Gateway API route.
#[derive(Clone, Debug)]
pub struct Route<'a> {
    /// The Ingress, HTTPRoute, GRPCRoute or the like.
    pub object: &'a Value,
    /// The item of `spec.rules`, or `None` for the default backend.
    pub rule: Option<&'a Value>,
    /// If there are several, the first.
    pub host: Option<&'a str>,
    /// If there are several, the first.
    pub path: Option<&'a str>,
    /// Whether `path` must match exactly.
    pub is_exact: bool,
    /// The backends that get requests, so none with weight 0. A route of an Ingress has exactly one.
    pub backends: Vec<Backend<'a>>,
}

/// An object that gets the requests of a route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backend<'a> {
    pub namespace: &'a str,
    pub name: &'a str,
    pub target: BackendTarget<'a>,
    /// The JSON pointer of the reference in the route's object.
    pub pointer: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackendTarget<'a> {
    Service(BackendPort<'a>),
    /// Any other kind, such as a bucket.
    Resource {
        group: &'a str,
        kind: &'a str,
    },
}

/// A port of a Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BackendPort<'a> {
    Name(&'a str),
    /// Zero if the backend has no port.
    Number(i64),
}

impl BackendPort<'_> {
    /// Returns whether this means an item of a Service's `spec.ports`.
    pub fn matches(self, service_port: &Value) -> bool {
        match self {
            Self::Name(name) => service_port["name"] == name,
            Self::Number(number) => service_port["port"].int() == number,
        }
    }
}

impl fmt::Display for BackendPort<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => name.fmt(f),
            Self::Number(number) => number.fmt(f),
        }
    }
}

impl<'a> Route<'a> {
    /// Returns the routes of an Ingress, with the default backend first, or of any kind of Gateway API route.
    pub fn all_of(object: &'a Value) -> Vec<Self> {
        if object.kind() == "Ingress" { Self::of_ingress(object) } else { Self::of_gateway_route(object) }
    }

    /// Returns the backends that are Services.
    pub fn services(&self) -> impl Iterator<Item = &Backend<'a>> {
        self.backends.iter().filter(|backend| matches!(backend.target, BackendTarget::Service(_)))
    }

    fn of_ingress(object: &'a Value) -> Vec<Self> {
        let spec = &object["spec"];
        let mut routes = Vec::new();

        // v1beta1 calls the default backend `backend`.
        for field in ["defaultBackend", "backend"] {
            if !spec[field].is_null() {
                let backends = vec![ingress_backend(object, &spec[field], &format!("/spec/{field}"))];
                routes.push(Self { object, rule: None, host: None, path: None, is_exact: false, backends });
            }
        }

        for (rule_index, rule) in spec["rules"].items().iter().enumerate() {
            for (index, path) in rule["http"]["paths"].items().iter().enumerate() {
                let pointer = format!("/spec/rules/{rule_index}/http/paths/{index}/backend");
                routes.push(Self {
                    object,
                    rule: Some(rule),
                    host: rule["host"].as_str(),
                    path: path["path"].as_str(),
                    is_exact: path["pathType"] == "Exact",
                    backends: vec![ingress_backend(object, &path["backend"], &pointer)],
                });
            }
        }
        routes
    }

    fn of_gateway_route(object: &'a Value) -> Vec<Self> {
        let spec = &object["spec"];
        let mut routes = Vec::new();

        for (rule_index, rule) in spec["rules"].items().iter().enumerate() {
            let mut backends = Vec::new();
            for (index, backend) in rule["backendRefs"].items().iter().enumerate() {
                if backend["weight"].as_i64() != Some(0) {
                    backends.push(gateway_backend(
                        object,
                        backend,
                        format!("/spec/rules/{rule_index}/backendRefs/{index}"),
                    ));
                }
            }

            let path = rule["matches"].items().first().map(|first| &first["path"]);
            routes.push(Self {
                object,
                rule: Some(rule),
                host: spec["hostnames"].items().first().and_then(Value::as_str),
                path: path.and_then(|path| path["value"].as_str()),
                is_exact: path.is_some_and(|path| path["type"] == "Exact"),
                backends,
            });
        }
        routes
    }
}

fn ingress_backend<'a>(ingress: &'a Value, backend: &'a Value, pointer: &str) -> Backend<'a> {
    let namespace = ingress.namespace();

    let resource = &backend["resource"];
    if !resource.is_null() {
        let target =
            BackendTarget::Resource { group: resource["apiGroup"].str(), kind: resource["kind"].str() };
        return Backend {
            namespace,
            name: resource["name"].str(),
            target,
            pointer: format!("{pointer}/resource"),
        };
    }

    // v1beta1 has one field for the name or number of the port.
    if let Some(name) = backend["serviceName"].as_str() {
        let port = match backend["servicePort"].as_str() {
            Some(text) => text.parse().map_or(BackendPort::Name(text), BackendPort::Number),
            None => BackendPort::Number(backend["servicePort"].int()),
        };
        let target = BackendTarget::Service(port);
        return Backend { namespace, name, target, pointer: format!("{pointer}/serviceName") };
    }

    let service = &backend["service"];
    let port = match service["port"]["name"].str() {
        "" => BackendPort::Number(service["port"]["number"].int()),
        name => BackendPort::Name(name),
    };
    let target = BackendTarget::Service(port);
    Backend { namespace, name: service["name"].str(), target, pointer: format!("{pointer}/service") }
}

fn gateway_backend<'a>(route: &'a Value, backend: &'a Value, pointer: String) -> Backend<'a> {
    // The core group has no name, but some implementations accept `core`.
    let target = match (backend["group"].str(), backend["kind"].as_str().unwrap_or("Service")) {
        ("" | "core", "Service") => BackendTarget::Service(BackendPort::Number(backend["port"].int())),
        (group, kind) => BackendTarget::Resource { group, kind },
    };

    let namespace = backend["namespace"].as_str().unwrap_or(route.namespace());
    Backend { namespace, name: backend["name"].str(), target, pointer }
}
