//! The routes of an HTTPRoute, which are served at the listeners of its Gateways.
//!
//! The rules of attachment and matching are those of <https://gateway-api.sigs.k8s.io/reference/spec/>.

use super::{Declared, GATEWAYS, RouteAddress, Routes, services};
use crate::target::http::PathMatch;
use object::{ObjectExt, Value};
use view::{Route, View};

/// A host name under which a Gateway serves a route.
#[derive(PartialEq)]
struct Attachment<'a> {
    is_encrypted: bool,
    host: Option<&'a str>,
    port: Option<i64>,
    address: Option<&'a str>,
}

impl Routes {
    pub(super) fn add_http_route(&mut self, route: &Value, view: &View, choice: RouteAddress<'_>) {
        let parents = route["spec"]["parentRefs"].items();
        if parents.is_empty() {
            return self.leave_out(route, "it has no parentRefs".to_owned(), false);
        }

        let mut attachments = Vec::new();
        for parent in parents {
            if let Some(kind) = parent["kind"].as_str().filter(|kind| *kind != "Gateway") {
                self.leave_out(route, format!("its parent is a {kind}, not a Gateway"), false);
                continue;
            }

            match attachments_at(parent, route, view) {
                Ok(found) => attachments.extend(found),
                Err(reason) => self.leave_out(route, reason, true),
            }
        }

        // Two listeners can serve the same host on one port, if one of them has a wildcard.
        for (at, attachment) in attachments.iter().enumerate() {
            if !attachments[..at].contains(attachment) {
                for rule in Route::all_of(route) {
                    self.add_rule(&rule, attachment, choice);
                }
            }
        }
    }

    fn add_rule(&mut self, rule: &Route<'_>, at: &Attachment<'_>, choice: RouteAddress<'_>) {
        let route = rule.object;

        // A rule without matches is the prefix `/`.
        let default = [Value::Null];
        let matches = rule
            .rule
            .map(|rule| rule["matches"].items())
            .filter(|matches| !matches.is_empty())
            .unwrap_or(&default);

        for matched in matches {
            let path = matched["path"]["value"].as_str().unwrap_or("/");
            if let Some(need) = unmet_need(matched) {
                self.leave_out(route, format!("the match for {path} needs {need}"), false);
                continue;
            }

            let is_exact = matched["path"]["type"] == "Exact";
            let declared = Declared {
                is_encrypted: at.is_encrypted,
                host: at.host,
                port: at.port,
                path,
                path_match: if is_exact { PathMatch::Exact } else { PathMatch::Prefix },
                address: at.address,
                services: services(rule),
            };
            self.add(route, declared, choice);
        }
    }
}

/// Returns where one of the `parentRefs` serves a route, or why that is unknown.
fn attachments_at<'a>(
    parent: &Value,
    route: &'a Value,
    view: &'a View,
) -> Result<Vec<Attachment<'a>>, String> {
    let namespace = parent["namespace"].as_str().unwrap_or(route.namespace());
    let name = parent["name"].str();
    let Some(gateway) = view.get(GATEWAYS, namespace, name) else {
        return Err(match view.readable_in(GATEWAYS, namespace) {
            Err(unread) if !unread.is_not_given => unread.to_string(),
            _ => format!("Gateway {namespace}/{name} is not among the objects that were read"),
        });
    };

    if let Some(reason) = refusal(route, parent) {
        return Err(format!("Gateway {namespace}/{name} has not accepted it ({reason})"));
    }

    let address = gateway["status"]["addresses"].items().iter().find_map(|entry| entry["value"].as_str());
    let mut attachments = Vec::new();
    for listener in gateway["spec"]["listeners"].items() {
        if !is_selected(listener, parent, namespace == route.namespace()) {
            continue;
        }

        let is_encrypted = listener["protocol"] == "HTTPS";
        let port = public_port(listener, address, view);
        let hosts = common_hosts(route["spec"]["hostnames"].items(), listener["hostname"].as_str());
        attachments.extend(hosts.into_iter().map(|host| Attachment { is_encrypted, host, port, address }));
    }

    if attachments.is_empty() {
        return Err(format!("Gateway {namespace}/{name} has no HTTP or HTTPS listener for it"));
    }
    Ok(attachments)
}

/// Returns the reason with which a parent has refused a route. A request would then test another route.
fn refusal<'a>(route: &'a Value, parent: &Value) -> Option<&'a str> {
    let namespace =
        |reference: &Value| reference["namespace"].as_str().unwrap_or(route.namespace()).to_owned();
    let is_same = |reference: &Value| {
        namespace(reference) == namespace(parent)
            && ["name", "sectionName", "port"].iter().all(|field| reference[*field] == parent[*field])
    };

    let statuses = route["status"]["parents"].items().iter().filter(|status| is_same(&status["parentRef"]));
    let mut conditions = statuses.flat_map(|status| status["conditions"].items());
    let refused =
        conditions.find(|condition| condition["type"] == "Accepted" && condition["status"] == "False");
    refused.map(|condition| condition["reason"].str())
}

/// Returns whether a route asks for a listener, and may use it. A namespace selector is left to [`refusal`].
fn is_selected(listener: &Value, parent: &Value, is_same_namespace: bool) -> bool {
    let allowed = listener["allowedRoutes"]["namespaces"]["from"].as_str().unwrap_or("Same");

    ["HTTP", "HTTPS"].contains(&listener["protocol"].str())
        && (parent["sectionName"].is_null() || parent["sectionName"] == listener["name"])
        && (parent["port"].is_null() || parent["port"] == listener["port"])
        && (is_same_namespace || allowed != "Same")
}

/// Returns the port at which clients reach a listener, or `None` for the default of its protocol.
fn public_port(listener: &Value, address: Option<&str>, view: &View) -> Option<i64> {
    let port = listener["port"].as_i64()?;
    let default = if listener["protocol"] == "HTTPS" { 443 } else { 80 };

    let has_address = |service: &&Value| {
        let balancers = service["status"]["loadBalancer"]["ingress"].items().iter();
        let own = balancers.flat_map(|balancer| [&balancer["ip"], &balancer["hostname"]]);
        own.chain([&service["spec"]["clusterIP"]]).any(|own| address.is_some() && own.as_str() == address)
    };
    let ports =
        view.list("services").filter(has_address).flat_map(|service| service["spec"]["ports"].items());
    let ports: Vec<i64> = ports.filter_map(|port| port["port"].as_i64()).collect();

    // Traefik's listeners have the ports of its container, such as 8000, which its Service publishes as 80 and 443.
    let is_translated = !ports.contains(&port) && ports.contains(&default);
    (port != default && !is_translated).then_some(port)
}

/// Returns the host names that both a route and a listener match. `None` stands for all.
fn common_hosts<'a>(of_route: &'a [Value], of_listener: Option<&'a str>) -> Vec<Option<&'a str>> {
    if of_route.is_empty() {
        return vec![of_listener];
    }

    // Unlike in an Ingress, a wildcard stands for any number of labels.
    let covers = |pattern: &str, host: &str| {
        pattern == host || pattern.strip_prefix('*').is_some_and(|domain| host.ends_with(domain))
    };
    let narrower = |host: &'a str| match of_listener {
        Some(listened) if covers(host, listened) => Some(listened),
        Some(listened) if !covers(listened, host) => None,
        _ => Some(host),
    };
    of_route.iter().map(Value::str).filter_map(narrower).map(Some).collect()
}

/// Returns what a match requires that the GET request of a probe does not have.
fn unmet_need(matched: &Value) -> Option<String> {
    if let Some(method) = matched["method"].as_str().filter(|method| *method != "GET") {
        Some(format!("the method {method}"))
    } else if let Some(header) = matched["headers"].items().first() {
        Some(format!("the header {}", header["name"].str()))
    } else if let Some(parameter) = matched["queryParams"].items().first() {
        Some(format!("the query parameter {}", parameter["name"].str()))
    } else {
        (matched["path"]["type"] == "RegularExpression").then(|| "a path that fits the pattern".to_owned())
    }
}
