//! Starts the server, waits until it is ready, and stops it gracefully.

use crate::authority::{AuthorityError, CertificateAuthority};
use crate::connections::accept;
use crate::create::{CreateFailure, create};
use crate::engine::{Command, Engine};
use crate::frontend::Frontend;
use crate::pace::Speed;
use crate::state::{StateDirectory, StateError, StateWriter};
use crate::webhooks;
use apiserver::HttpRequest;
use controlplane::{Cluster, ClusterError};
use object::Value;
use scenario::RunError;
use schema::Schema;
use sim::Outcome;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::{Notify, oneshot, watch};
use tokio_rustls::TlsAcceptor;

/// How long connections may take to close when the server stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for the first response of a cluster, and its increase per initial object.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const START_TIMEOUT_PER_OBJECT: Duration = Duration::from_millis(5);
/// The timeout for nodes to register, with the same increase per object.
const NODES_TIMEOUT: Duration = Duration::from_secs(10);
/// How often `/readyz` is polled during startup.
const READY_POLL: Duration = Duration::from_millis(10);

/// How a cluster is served.
#[derive(Debug)]
pub struct ServeOptions {
    /// Where to listen; port 0 lets the system choose.
    pub listen: SocketAddr,
    pub speed: Speed,
    /// The CA; a new one is generated if there is none.
    pub authority: Option<CertificateAuthority>,
    /// Where the cluster's state is saved.
    pub state: Option<StateDirectory>,
    /// The maximum number of concurrent requests on one HTTP/2 connection.
    pub streams_max: u32,
    /// The number of initial objects, which extends the startup timeout.
    pub objects: usize,
    /// Whether the clock advances only for requests until [`SimServer::create`] returns. Where the pods of those objects
    /// run then does not depend on the speed of the machine.
    pub holds_clock: bool,
}

/// The default of `--http2-max-streams-per-connection` (`k8s.io/apiserver/pkg/server/secure_serving.go`).
const STREAMS_MAX: u32 = 100;

impl Default for ServeOptions {
    fn default() -> Self {
        Self {
            listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            speed: Speed::default(),
            authority: None,
            state: None,
            streams_max: STREAMS_MAX,
            objects: 0,
            holds_clock: false,
        }
    }
}

/// Why the server cannot start or continue.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error("cannot listen on {address}: {source}")]
    Listen { address: SocketAddr, source: std::io::Error },
    /// A thread or a socket cannot be set up.
    #[error("cannot start the server: {0}")]
    System(#[from] std::io::Error),
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The scenario cannot be set up.
    #[error(transparent)]
    Scenario(#[from] RunError),
    #[error("Seaworthy's simulator crashed")]
    ThreadDied,
    #[error("the simulated cluster stopped before it was ready")]
    EndedEarly,
    #[error("cannot save the cluster's state: {0}")]
    State(#[from] StateError),
    /// The API server does not respond, for example because of a fault.
    #[error("the simulated API server did not respond within {seconds}s")]
    StartTimeout { seconds: u64 },
    #[error("the simulation was aborted: {0}")]
    Aborted(Outcome),
}

/// A running HTTPS server for a simulated cluster. Its methods block, so call them outside the runtime.
pub struct SimServer {
    address: SocketAddr,
    authority: CertificateAuthority,
    runtime: Handle,
    simulation: JoinHandle<Result<(), ServeError>>,
    frontend: Frontend,
    stop: StopHandle,
    stopping: watch::Sender<bool>,
    writer: Option<StateWriter>,
    /// Signals when all nodes have registered, and the timeout for that.
    nodes: (oneshot::Receiver<()>, Duration),
}

/// Stops a server, from any thread.
#[derive(Clone, Debug, Default)]
pub struct StopHandle(Arc<Notify>);

impl StopHandle {
    pub fn stop(&self) {
        self.0.notify_one();
    }
}

impl SimServer {
    /// Serves the cluster that `make` builds, and returns once its API server responds. `runtime` must be
    /// multi-threaded.
    pub fn start(
        runtime: &Handle,
        options: ServeOptions,
        make: impl FnOnce() -> Result<Cluster, ServeError> + Send + 'static,
    ) -> Result<Self, ServeError> {
        let listen = runtime.block_on(TcpListener::bind(options.listen));
        let listener = listen.map_err(|source| ServeError::Listen { address: options.listen, source })?;
        let address = listener.local_addr()?;
        let authority = options.authority.map_or_else(CertificateAuthority::generate, Ok)?;
        let tls = TlsAcceptor::from(Arc::new(authority.tls(address.ip())?));

        let (started, on_start) = std::sync::mpsc::channel();
        let stop = StopHandle::default();
        let speed = options.speed;
        let writer = options.state.map(|directory| directory.writer(stop.clone())).transpose()?;
        let ended = stop.clone();
        let state_sender = writer.as_ref().map(StateWriter::sender);
        let (call_sender, calls) = tokio::sync::mpsc::unbounded_channel();
        let simulation = std::thread::Builder::new().name("simulation".to_owned()).spawn(move || {
            // The cluster's clock is set while it is built, and must not lag by the time that takes.
            let began = Instant::now();
            let cluster = make()?;
            if let Some(state_sender) = state_sender {
                StateWriter::follow(state_sender, &cluster.world);
            }
            let (mut engine, commands, registered) = Engine::new(cluster, call_sender);
            if options.holds_clock {
                engine.hold_clock(speed);
            }
            // The caller may have given up.
            let _ = started.send((commands, registered));
            let outcome = engine.run(speed, began).map_err(ServeError::Aborted);
            ended.stop();
            outcome
        })?;
        let Ok((commands, registered)) = on_start.recv() else {
            return Err(ended_early(simulation));
        };
        let frontend = Frontend::new(commands);
        runtime.spawn(webhooks::call_all(calls, frontend.clone()));
        let for_objects = START_TIMEOUT_PER_OBJECT * u32::try_from(options.objects).unwrap_or(u32::MAX);
        let allowed = START_TIMEOUT + for_objects;
        let ready = async { tokio::time::timeout(allowed, is_ready(&frontend, &stop)).await };
        match runtime.block_on(ready) {
            Ok(true) => {}
            Ok(false) => return Err(ended_early(simulation)),
            Err(_) => {
                frontend.send(Command::Stop);
                return Err(ServeError::StartTimeout { seconds: allowed.as_secs() });
            }
        }
        let (stopping, watching) = watch::channel(false);
        runtime.spawn(accept(listener, (tls, options.streams_max), frontend.clone(), watching));
        tracing::info!(%address, %speed, "serving the simulated cluster");
        let nodes = (registered, NODES_TIMEOUT + for_objects);
        Ok(Self {
            address,
            authority,
            runtime: runtime.clone(),
            simulation,
            frontend,
            stop,
            stopping,
            writer,
            nodes,
        })
    }

    /// Stops the server gracefully on SIGINT or SIGTERM, from this call on.
    pub fn stop_on_signal(&self) {
        let _runtime = self.runtime.enter();
        let requested = host::shutdown::requested();
        let stop = self.stop.clone();
        self.runtime.spawn(async move {
            requested.await;
            stop.stop();
        });
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the CA with which clients verify the server.
    pub fn authority(&self) -> &CertificateAuthority {
        &self.authority
    }

    /// Creates objects through the API, leaving existing ones unchanged. Returns the failures.
    pub fn create(&self, schema: &Schema, objects: &[Value]) -> Vec<CreateFailure> {
        let failures = self.runtime.block_on(create(&self.frontend, schema, objects));
        self.frontend.send(Command::ReleaseClock);
        failures
    }

    /// Waits until every node with a kubelet has registered; false on timeout, for example because of a
    /// fault.
    pub fn wait_for_nodes(&mut self) -> bool {
        let (registered, allowed) = &mut self.nodes;
        let waiting = async { tokio::time::timeout(*allowed, &mut *registered).await };
        let is_registered = self.runtime.block_on(waiting).is_ok();
        // Virtual time no longer needs to advance for them.
        registered.close();
        is_registered
    }

    /// Advances virtual time as fast as possible.
    pub fn advance(&self, time: Duration) {
        let (passed, done) = oneshot::channel();
        self.frontend.send(Command::Advance { time, passed });
        // If the simulation has ended, `until_stopped` reports that.
        let _ = done.blocking_recv();
    }

    /// Returns a function that makes the cluster show a recorded state at a given time, and blocks until it
    /// does.
    pub fn projector(&self) -> impl Fn(store::Snapshot, object::Time) + Send + use<> {
        let frontend = self.frontend.clone();
        move |state, now| {
            let (shown, done) = oneshot::channel();
            frontend.send(Command::Change(Box::new(move |cluster| {
                cluster.show(state, now);
                let _ = shown.send(());
            })));
            // The simulation may have ended, as above.
            let _ = done.blocking_recv();
        }
    }

    /// Returns a handle that stops the server from another thread.
    pub fn stop_handle(&self) -> StopHandle {
        self.stop.clone()
    }

    /// Serves until a [`StopHandle`] or [`Self::stop_on_signal`] stops it, then gives open requests a moment
    /// to finish. Fails if the simulation aborted or the state could not be saved.
    pub fn until_stopped(self) -> Result<(), ServeError> {
        let Self { runtime, simulation, frontend, stop, stopping, writer, .. } = self;
        runtime.block_on(stop.0.notified());
        // Stop accepting connections, finish the open requests, and then end all watches.
        let _ = stopping.send(true);
        frontend.send(Command::Stop);
        let outcome = simulation.join().unwrap_or_else(|_| Err(ServeError::ThreadDied));
        runtime.block_on(async {
            let _ = tokio::time::timeout(STOP_TIMEOUT, stopping.closed()).await;
        });
        let kept = writer.map_or(Ok(()), StateWriter::close);
        outcome.and(kept.map_err(ServeError::State))
    }
}

/// Returns why the simulation ended during startup.
fn ended_early(simulation: JoinHandle<Result<(), ServeError>>) -> ServeError {
    match simulation.join() {
        Ok(Err(error)) => error,
        Ok(Ok(())) | Err(_) => ServeError::EndedEarly,
    }
}

/// Waits until the API server is ready; false if the simulation ends first.
async fn is_ready(frontend: &Frontend, stop: &StopHandle) -> bool {
    let ask = async {
        loop {
            let request =
                HttpRequest { method: "GET".into(), target: "/readyz".into(), ..HttpRequest::default() };
            if let Ok((answer, cancellation)) = frontend.request("seaworthy".to_owned(), request).await {
                cancellation.disarm();
                if answer.response.code != 503 {
                    return;
                }
            }
            frontend.pause(READY_POLL).await;
        }
    };
    tokio::select! {
        () = ask => true,
        () = stop.0.notified() => false,
    }
}
