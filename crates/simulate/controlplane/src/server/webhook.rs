//! The API server's webhook calls.
//!
//! A Service is reached as through kube-proxy: one endpoint is picked at random, with no retry. The endpoints
//! come from this server's own cache of EndpointSlices.

use super::driver::RequestDriver;
use crate::StandIns;
use crate::constants::{WEBHOOK_DELAY_MAX, WEBHOOK_DELAY_MIN};
use crate::dataplane::{Backend, Reachability, of_service};
use crate::webhooks::{PodWebhook, SERVING, WebhookRequest, WebhookResponse, status_error_text};
use apiserver::{Driver, ReadAt, WebhookCall, WebhookError, WebhookService};
use object::{GroupResource, ObjectExt, Value};
use sim::ConnectError;
use sim::sync::oneshot;
use std::future::pending;

/// The port used to check that a node is reachable.
const MACHINE_PORT: &str = "pod";

/// Where controller-runtime serves webhooks (`DefaultPort` of `pkg/webhook`).
const WEBHOOK_PORT: u16 = 9443;

/// Why a webhook pod did not respond.
enum PodCallError {
    /// The connection was refused.
    Refused,
    /// The container exited during the request.
    Ended,
}

impl RequestDriver {
    /// Calls a webhook in a pod, in a simulated process or outside the simulation.
    pub(super) async fn dispatch_webhook(&self, call: WebhookCall) -> Result<Value, WebhookError> {
        let Some(service) = &call.service else {
            return match self.on_loopback(&call) {
                Some((process, port)) => self.call_process(&process, port, &call).await,
                None => self.call_external(call).await,
            };
        };
        let backend = self.pick_endpoint(service).await;
        if let Some(process) = self.serving(service, backend.is_none()) {
            let port = self.target_port(service, backend.as_ref()).await;
            return self.call_process(&process, port, &call).await;
        }
        let Some(backend) = backend else { return Err(call.refused()) };
        if backend.pod.name.is_empty() {
            // An endpoint without a pod points out of the cluster, often to a program on the user's machine.
            let address = backend.address.into();
            return self.call_external(WebhookCall { address, service: None, ..call }).await;
        }
        match self.server.ctx.timeout(call.timeout, self.call_pod(&backend, &call.body)).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(PodCallError::Refused)) => Err(call.refused()),
            Ok(Err(PodCallError::Ended)) => Err(call.failed("EOF")),
            Err(_) => Err(call.failed("context deadline exceeded")),
        }
    }

    /// Returns the sole program and its port if a URL points to the server's loopback address, as envtest's
    /// do.
    fn on_loopback(&self, call: &WebhookCall) -> Option<(String, u16)> {
        let world = &self.server.world;
        let (host, port) = call.address.rsplit_once(':')?;
        let programs = world.serving.borrow();
        let is_target = matches!(host, "127.0.0.1" | "localhost")
            && programs.len() == 1
            && world.external_webhooks.borrow().is_none();
        Some((programs.keys().next().filter(|_| is_target)?.clone(), port.parse().ok()?))
    }

    /// Returns the process behind a Service: a running one registered for it, or the sole program if the
    /// Service has no pods.
    fn serving(&self, service: &WebhookService, is_empty: bool) -> Option<String> {
        let programs = self.server.world.serving.borrow();
        let control = self.server.ctx.control();
        let is_named = |(namespace, name): &(String, String)| {
            (namespace.as_str(), name.as_str()) == (&*service.namespace, &*service.name)
        };
        let mut named: Vec<&String> = programs
            .iter()
            .filter(|(_, of)| of.as_ref().is_some_and(is_named))
            .map(|(process, _)| process)
            .collect();
        if named.len() > 1 {
            let runs = |process: &str| control.find(process).is_some_and(|id| control.is_running(id));
            // A process that is down is not an endpoint. If all are down, one of them refuses the connection.
            let running: Vec<&String> = named.iter().copied().filter(|process| runs(process)).collect();
            named = if running.is_empty() { named } else { running };
            let drawn =
                self.server.ctx.choose("webhook-endpoint", &self.subject, named.len() as u64) as usize;
            return Some(named[drawn].clone());
        }
        let lone = programs.iter().next().filter(|(_, of)| is_empty && programs.len() == 1 && of.is_none());
        named.first().copied().or(lone.map(|(process, _)| process)).cloned()
    }

    /// Returns the port of the program behind a Service. A named port is resolved at an endpoint, and
    /// defaults to controller-runtime's port.
    async fn target_port(&self, service: &WebhookService, backend: Option<&Backend>) -> u16 {
        let services = GroupResource::new("", "services");
        let found = self.get(&services, &service.namespace, &service.name, ReadAt::Any).await;
        let found = found.ok().flatten().unwrap_or_default();
        let ports = found["spec"]["ports"].items().iter();
        let target =
            ports.filter(|port| port["port"] == service.port).find_map(|port| port["targetPort"].as_i64());
        let named = backend.and_then(|backend| backend.address.rsplit_once(':')?.1.parse().ok());
        target.and_then(|port| u16::try_from(port).ok()).or(named).unwrap_or(WEBHOOK_PORT)
    }

    /// Calls a program that runs as a simulated process.
    async fn call_process(
        &self,
        process: &str,
        port: u16,
        call: &WebhookCall,
    ) -> Result<Value, WebhookError> {
        let response = self.server.ctx.timeout(call.timeout, self.post(process, port, call)).await;
        response.unwrap_or_else(|_| Err(call.failed("context deadline exceeded")))
    }

    /// Sends a request to a process. Never returns if there is no response.
    async fn post(&self, process: &str, port: u16, call: &WebhookCall) -> Result<Value, WebhookError> {
        let connection = loop {
            match self.server.ctx.connect(process, SERVING).await {
                Ok(connection) => break connection,
                Err(ConnectError::TimedOut) => {}
                Err(_) => return Err(call.refused()),
            }
        };
        let target = call.url.splitn(4, '/').nth(3).unwrap_or_default();
        let question = WebhookRequest { port, target: format!("/{target}"), body: call.body.to_string() };
        let lost = |_| call.failed("EOF");
        connection.send(question, "webhook").map_err(lost)?;
        let WebhookResponse(code, body) = connection.recv().await.map_err(lost)?.take();
        match code {
            0 => Err(call.failed(body)),
            200..=206 => object::json::parse(body.as_bytes()).map_err(|error| WebhookError::BadResponse {
                message: format!("couldn't get version/kind; json parse error: {error}"),
            }),
            code => Err(WebhookError::BadResponse { message: status_error_text(code, body.trim()) }),
        }
    }

    /// Calls an external webhook through the driver of the simulation, which also enforces the timeout.
    async fn call_external(&self, call: WebhookCall) -> Result<Value, WebhookError> {
        if self.server.world.stand_ins().is_some_and(StandIns::answers_for_webhooks) {
            // In a copy, the external webhooks of the real cluster allow everything.
            return PodWebhook::of(&Value::Null).answer(&call.body).ok_or_else(|| call.refused());
        }
        let (responder, answer) = oneshot::channel();
        let lost = call.failed("EOF");
        match &*self.server.world.external_webhooks.borrow() {
            Some(ask) => ask(call, responder),
            None => return Err(call.refused()),
        }
        answer.await.unwrap_or(Err(lost))
    }

    /// Picks a random endpoint of a Service; `None` if it has none.
    async fn pick_endpoint(&self, service: &WebhookService) -> Option<Backend> {
        let slices = GroupResource::new("discovery.k8s.io", "endpointslices");
        let state = self.list(&slices, ReadAt::Any).await.ok()?;
        let plane = self.server.world.data_plane.borrow();
        let control = self.server.ctx.control();
        let reach = |address: &str, port| plane.reach(&control, address, port);
        let mut backends = of_service(&state, (&service.namespace, &service.name), service.port, &reach);
        if backends.is_empty() {
            return None;
        }
        let drawn = self.server.ctx.choose("webhook-endpoint", &self.subject, backends.len() as u64);
        Some(backends.swap_remove(drawn as usize))
    }

    /// Calls the webhook in a pod. Never returns if there is no response.
    async fn call_pod(&self, backend: &Backend, review: &Value) -> Result<Value, PodCallError> {
        let ctx = &self.server.ctx;
        if !self.is_accepted(backend).await {
            return Err(PodCallError::Refused);
        }
        let pods = GroupResource::new("", "pods");
        let pod = self.get(&pods, &backend.pod.namespace, &backend.pod.name, ReadAt::Any).await;
        let program = PodWebhook::of(&pod.ok().flatten().unwrap_or_default());
        let draw =
            || ctx.choose_duration("webhook-delay", &self.subject, WEBHOOK_DELAY_MIN, WEBHOOK_DELAY_MAX);
        ctx.sleep(program.delay.unwrap_or_else(draw)).await;
        // The response needs the network, the node and the container, any of which may have failed by now.
        if !self.is_accepted(backend).await {
            return Err(PodCallError::Ended);
        }
        match program.answer(review) {
            Some(answer) => Ok(answer),
            None => pending().await,
        }
    }

    /// Returns whether the container behind an address accepts connections. Never returns if it is
    /// unreachable.
    async fn is_accepted(&self, backend: &Backend) -> bool {
        let ctx = &self.server.ctx;
        if self.server.world.stand_ins().is_some_and(StandIns::answers_for_webhooks) {
            // Real pods listen on ports that they do not declare, and share the address of their node with hostNetwork.
            let pods = GroupResource::new("", "pods");
            let pod = self.get(&pods, &backend.pod.namespace, &backend.pod.name, ReadAt::Any).await;
            // A terminating pod may still respond for a moment, but a result must not depend on that race.
            let Some(pod) = pod.ok().flatten().filter(|pod| !pod.is_deleting()) else { return false };
            let machine = ctx.control().find(&format!("kubelet-{}", pod.node_name()));
            let is_down = machine.is_some_and(|machine| ctx.control().is_machine_down(machine));
            return if is_down { pending().await } else { true };
        }
        let (address, port) = backend.address.rsplit_once(':').unwrap_or_default();
        let machine = self.server.world.data_plane.borrow().machine(&ctx.control(), address);
        let Some(machine) = machine else { return pending().await };
        // A refused connection to an unused port shows that the node is reachable in both directions. That
        // works even if its kubelet is down, which containers do not need.
        while let Err(ConnectError::TimedOut) = ctx.connect(machine, MACHINE_PORT).await {}
        let port = port.parse().unwrap_or_default();
        let reach = self.server.world.data_plane.borrow().reach(&ctx.control(), address, port);
        match reach {
            Reachability::Answers => true,
            Reachability::Refuses(_) => false,
            Reachability::Silent(_) => pending().await,
        }
    }
}
