//! HTTP requests from programs to pods, such as the health checks of database operators.
//!
//! DNS and Services are resolved from the current state, without data plane lag.

use crate::behaviour::HttpStub;
use crate::dataplane::{Reachability, of_service};
use crate::world::World;
use object::Value;
use sim::{ConnectError, Ctx};
use std::future::pending;

/// The port used to check that a node is reachable.
const MACHINE_PORT: &str = "pod";

/// Why a connection to a pod failed, in the words of Go's dialer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DialError {
    #[error("dial tcp: lookup {host}: no such host")]
    NoSuchHost { host: String },
    #[error("dial tcp {address}: connect: connection refused")]
    Refused { address: String },
}

impl World {
    /// Sends a GET request to a pod or Service and returns the status code and body. Never returns if the
    /// target is unreachable.
    pub async fn browse(
        &self,
        ctx: &Ctx,
        host: &str,
        port: i64,
        path: &str,
    ) -> Result<(u16, String), DialError> {
        let address = self.address(ctx, host, port)?;
        let (ip, port) = address.rsplit_once(':').unwrap_or_default();
        let refused = || DialError::Refused { address: address.clone() };
        let machine = self.data_plane.borrow().machine(&ctx.control(), ip);
        let Some(machine) = machine else { return pending().await };
        // A refused connection to an unused port shows that the node is reachable in both directions.
        while let Err(ConnectError::TimedOut) = ctx.connect(machine, MACHINE_PORT).await {}
        let reach = self.data_plane.borrow().reach(&ctx.control(), ip, port.parse().unwrap_or_default());
        match reach {
            Reachability::Silent(_) => pending().await,
            Reachability::Refuses(_) => Err(refused()),
            Reachability::Answers => {
                let state = self.snapshot();
                let pod = state.list("pods", None).find(|pod| pod["status"]["podIP"] == *ip);
                let page = pod.and_then(|pod| self.page(pod, path));
                Ok(page.map_or((404, "404 page not found\n".to_owned()), |page| {
                    (page.code, page.output.to_string())
                }))
            }
        }
    }

    /// Resolves a host and port to `IP:PORT`.
    fn address(&self, ctx: &Ctx, host: &str, port: i64) -> Result<String, DialError> {
        if host.parse::<std::net::IpAddr>().is_ok() {
            return Ok(format!("{host}:{port}"));
        }
        let state = self.snapshot();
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
                let reach =
                    |address: &str, port| self.data_plane.borrow().reach(&ctx.control(), address, port);
                let backends = of_service(&state, (namespace, service), port, &reach);
                let refused = || DialError::Refused { address: format!("{host}:{port}") };
                backends.first().map(|backend| backend.address.clone()).ok_or_else(refused)
            }
            _ => Err(unknown()),
        }
    }

    fn page(&self, pod: &Value, path: &str) -> Option<HttpStub> {
        let behaviours = self.behaviours.borrow();
        let containers = pod["spec"]["containers"].items().iter();
        let mut pages = containers.flat_map(|container| behaviours.of(pod, container, false).pages);
        let path = path.split('?').next().unwrap_or_default();
        pages.rfind(|page| path.starts_with(&*page.path))
    }
}
