//! HTTP requests from programs to pods, such as the health checks of database operators.
//!
//! DNS and Services are resolved from the current state, without data plane lag.

use crate::behaviour::HttpStub;
use crate::dataplane::{Reachability, of_service};
use crate::edition::Correction;
use crate::program_errors::{ErrorCause, RequestEvent};
use crate::world::World;
use object::{ObjectExt, Value};
use sim::{ConnectError, Ctx};
use std::future::pending;
use store::Snapshot;

/// The port used to check that a node is reachable.
const MACHINE_PORT: &str = "pod";

/// Why a connection to a pod failed, in the words of Go's dialer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DialError {
    #[error("dial tcp: lookup {host}: no such host")]
    NoSuchHost { host: String },
    #[error("dial tcp {address}: connect: connection refused")]
    Refused { address: String },
    #[error("dial tcp {address}: connect: connection timed out")]
    TimedOut { address: String },
}

/// Returns the Service that has an address as its ClusterIP.
pub(crate) fn service_at<'a>(state: &'a Snapshot, address: &str) -> Option<&'a Value> {
    state.list("services", None).find(|service| service["spec"]["clusterIP"] == *address)
}

impl World {
    /// Sends a GET request to a pod or Service and returns the status code and body. Never returns if the
    /// target is unreachable. `id` identifies the request among those of its process.
    pub async fn browse(
        &self,
        ctx: &Ctx,
        id: u32,
        host: &str,
        port: i64,
        path: &str,
    ) -> Result<(u16, String), DialError> {
        let path = path.split('?').next().unwrap_or_default();
        let connection =
            ErrorCause::Connection { host: self.is_outside(host).then(|| host.to_owned()), port };

        let open = self.open_request(ctx, id, host, port);
        let page = self.request_page(ctx, host, port, path, &connection).await;
        self.record_request_event(ctx, id, RequestEvent::Ended);
        drop(open);

        let mut errors = self.program_errors.borrow_mut();
        let page = page.inspect_err(|error| errors.add(ctx, connection.clone(), &error.to_string()))?;
        errors.remove(&connection);
        // The rest of a path often names an object.
        let start = path.split('/').take(2).collect::<Vec<_>>().join("/");
        let Some(page) = page else {
            errors.add(ctx, ErrorCause::Http { port, path: start }, path);
            return Ok((404, "404 page not found\n".to_owned()));
        };
        Ok((page.code, page.output.to_string()))
    }

    /// Returns whether a host name cannot be that of a pod or Service.
    pub(crate) fn is_outside(&self, host: &str) -> bool {
        let last = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
        host.parse::<std::net::IpAddr>().is_err()
            && !matches!(last, "svc" | "local")
            && self.snapshot().get("namespaces", "", last).is_none()
    }

    /// Returns the response of the pod behind an address; `None` if no rule has one.
    async fn request_page(
        &self,
        ctx: &Ctx,
        host: &str,
        port: i64,
        path: &str,
        connection: &ErrorCause,
    ) -> Result<Option<HttpStub>, DialError> {
        let address = self.address(ctx, host, port)?;
        let (ip, port) = address.rsplit_once(':').unwrap_or_default();
        let refused = || DialError::Refused { address: address.clone() };
        let machine = self.data_plane.borrow().machine(&ctx.control(), ip);
        let Some(machine) = machine else {
            self.program_errors.borrow_mut().add(
                ctx,
                connection.clone(),
                &format!("no pod has the address {ip}"),
            );
            return pending().await;
        };
        // A refused connection to an unused port shows that the node is reachable in both directions.
        while let Err(ConnectError::TimedOut) = ctx.connect(machine, MACHINE_PORT).await {}
        let reach = self.data_plane.borrow().reach(&ctx.control(), ip, port.parse().unwrap_or_default());
        match reach {
            Reachability::Silent(_) => pending().await,
            Reachability::Refuses(_) => Err(refused()),
            Reachability::Answers => {
                let state = self.snapshot();
                let pod = state.list("pods", None).find(|pod| pod["status"]["podIP"] == *ip);
                Ok(pod.and_then(|pod| self.page(pod, path)))
            }
        }
    }

    /// Resolves a host and port to `IP:PORT`.
    fn address(&self, ctx: &Ctx, host: &str, port: i64) -> Result<String, DialError> {
        let state = self.snapshot();
        // kube-proxy rejects a connection to a Service without endpoints.
        let endpoint_of = |namespace: &str, service: &str| {
            let reach = |address: &str, port| self.data_plane.borrow().reach(&ctx.control(), address, port);
            let backends = of_service(&state, (namespace, service), port, &reach);
            let refused = || DialError::Refused { address: format!("{host}:{port}") };
            backends.first().map(|backend| backend.address.clone()).ok_or_else(refused)
        };

        if host.parse::<std::net::IpAddr>().is_ok() {
            return match service_at(&state, host) {
                Some(service) if self.edition.applies(Correction::ClusterIpRequests) => {
                    endpoint_of(service.namespace(), service.name())
                }
                _ => Ok(format!("{host}:{port}")),
            };
        }

        let unknown = || DialError::NoSuchHost { host: host.to_owned() };
        let inside = host.trim_end_matches('.').trim_end_matches(".cluster.local").trim_end_matches(".svc");
        match inside.split('.').collect::<Vec<_>>()[..] {
            // A StatefulSet pod, by its name in the headless Service.
            [pod, service, namespace] => {
                let pod =
                    state.get("pods", namespace, pod).filter(|pod| pod["spec"]["subdomain"] == *service);
                let ip = pod.and_then(|pod| pod["status"]["podIP"].as_str()).ok_or_else(unknown)?;
                Ok(format!("{ip}:{port}"))
            }
            [service, namespace] if state.get("services", namespace, service).is_some() => {
                endpoint_of(namespace, service)
            }
            _ => Err(unknown()),
        }
    }

    fn page(&self, pod: &Value, path: &str) -> Option<HttpStub> {
        let behaviours = self.behaviours.borrow();
        let containers = pod["spec"]["containers"].items().iter();
        let mut pages = containers.flat_map(|container| behaviours.of(pod, container, false).pages);
        pages.rfind(|page| path.starts_with(&*page.path))
    }
}
