//! Data plane queries, which can be made at any time without affecting the run.

use super::agent::Role;
use super::backends::{Fallback, behind, port, port_text};
use super::resolve::{Resolution, resolve};
use super::response::{Hop, Reachability, RouteResult, RouteStatus};
use super::route;
use super::table::Table;
use crate::cluster::Cluster;
use crate::machinery::ObjectKey;
use object::{ObjectExt, Value, value};

impl Cluster {
    /// Returns the response that an external `GET https://HOST/PATH` would get now, and why.
    ///
    /// An Ingress controller retries with another endpoint, so one working endpoint is enough.
    pub fn get(&self, host: &str, path: &str) -> RouteResult {
        let Some(table) = self.table(Role::Ingress) else {
            return RouteResult::new(RouteStatus::Refused, vec![no_agent("an Ingress controller")]);
        };
        let Some(found) = route::find(table.served(), host, path) else {
            let decision = format!("no rule for {host}{path}");
            return RouteResult::new(
                RouteStatus::NoRule,
                vec![Hop::new("IngressController", "", "", decision)],
            );
        };
        let certificate = certificate(&table, found.ingress, host);
        let backend = &found.backend["service"];
        if backend.is_null() {
            let resource = &found.backend["resource"];
            let decision = format!("{} → {} {}", found.rule, resource["kind"].str(), resource["name"].str());
            let chain = vec![Hop::of(found.ingress, decision)];
            return RouteResult { certificate, ..RouteResult::new(RouteStatus::Outside, chain) };
        }
        let name = backend["name"].str();
        let wanted = &backend["port"];
        let decision = format!("{} → Service {name}:{}", found.rule, port_text(wanted));
        let chain = vec![Hop::of(found.ingress, decision)];
        let answer = self.pass_on(&table, found.ingress.namespace(), name, wanted, Fallback::None, chain);
        let status = match answer.status {
            RouteStatus::Refused => RouteStatus::BadGateway,
            RouteStatus::TimedOut => RouteStatus::GatewayTimeout,
            other => other,
        };
        RouteResult { status, certificate, ..answer }
    }

    /// Returns how a connection from a pod on a node to a Service port would end now, and why.
    ///
    /// A node proxy picks one endpoint and does not retry. If only some endpoints work, [`RouteResult::answering`]
    /// gives the share of connections that succeed.
    pub fn connect(&self, node: &str, namespace: &str, service: &str, number: i64) -> RouteResult {
        let Some(table) = self.table(|_| Role::Proxy(node.into())) else {
            return RouteResult::new(
                RouteStatus::TimedOut,
                vec![no_agent(&format!("a proxy on node {node}"))],
            );
        };
        let wanted = value!({"number": number});
        let answer = self.pass_on(&table, namespace, service, &wanted, Fallback::Terminating, Vec::new());
        // A proxy rejects connections to a Service without endpoints.
        let status =
            if answer.status == RouteStatus::NoEndpoint { RouteStatus::Refused } else { answer.status };
        RouteResult { status, ..answer }
    }

    /// Resolves a fully qualified name, such as `web.shop.svc.cluster.local`, as cluster DNS would now.
    pub fn resolve(&self, name: &str) -> Option<Resolution> {
        self.table(Role::Dns).map(|table| resolve(&table, name))
    }

    /// Returns the programmed state of the first running agent of a role.
    fn table(&self, role: impl Fn(usize) -> Role) -> Option<Table> {
        let plane = self.world.data_plane.borrow();
        let control = self.sim.control();
        (0..=plane.tables.len()).find_map(|number| {
            let process = role(number).process();
            let runs = control.find(&process).is_some_and(|id| control.is_running(id));
            plane.tables.get(process.as_str()).filter(|_| runs).cloned()
        })
    }

    fn pass_on(
        &self,
        table: &Table,
        namespace: &str,
        name: &str,
        wanted: &Value,
        fallback: Fallback,
        mut chain: Vec<Hop>,
    ) -> RouteResult {
        let Some(service) = table.service(namespace, name) else {
            chain.push(Hop::new("Service", namespace, name, "it does not exist"));
            return RouteResult::new(RouteStatus::NoEndpoint, chain);
        };
        if service["spec"]["type"] == "ExternalName" {
            let decision = format!("leads out of the cluster to {}", service["spec"]["externalName"].str());
            chain.push(Hop::of(service, decision));
            return RouteResult::new(RouteStatus::Outside, chain);
        }
        let Some(port) = port(service, wanted) else {
            chain.push(Hop::of(service, format!("it has no port {}", port_text(wanted))));
            return RouteResult::new(RouteStatus::NoEndpoint, chain);
        };

        let plane = self.world.data_plane.borrow();
        let reach = |address: &str, number| plane.reach(self.sim.control(), address, number);
        let backends = match behind(table, service, port, fallback, &reach) {
            Ok(backends) => backends,
            Err(hop) => {
                chain.push(hop);
                return RouteResult::new(RouteStatus::NoEndpoint, chain);
            }
        };

        let count = backends.len();
        let plural = if count == 1 { "" } else { "s" };
        chain.push(Hop::of(service, format!("{count} endpoint{plural} ready")));

        let is_any =
            |matches: fn(&Reachability) -> bool| backends.iter().any(|backend| matches(&backend.reach));
        let status = if is_any(|reach| matches!(reach, Reachability::Answers)) {
            RouteStatus::Answered
        } else if is_any(|reach| matches!(reach, Reachability::Silent(_))) {
            RouteStatus::TimedOut
        } else {
            RouteStatus::Refused
        };
        RouteResult { backends, ..RouteResult::new(status, chain) }
    }
}

fn no_agent(what: &str) -> Hop {
    Hop::new("DataPlane", "", "", format!("{what} does not run"))
}

/// Explains why a host gets the controller's default certificate instead of the one that its Ingress names.
fn certificate(table: &Table, ingress: &Value, host: &str) -> Option<String> {
    let of_host = |tls: &&Value| {
        let hosts = tls["hosts"].items();
        hosts.is_empty() || hosts.iter().any(|named| named.str().eq_ignore_ascii_case(host))
    };
    let name = ingress["spec"]["tls"].items().iter().find(of_host)?["secretName"].str();
    if name.is_empty() {
        return None;
    }
    match table.secrets.get(&ObjectKey::new(ingress.namespace(), name)) {
        None => Some(format!("Secret {name} does not exist")),
        Some(secret) if secret["data"]["tls.crt"].str().is_empty() => {
            Some(format!("Secret {name} has no tls.crt"))
        }
        Some(_) => None,
    }
}
