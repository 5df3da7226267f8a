//! The server as its owner holds it: started, ready, and stopped in good order.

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
use explore::RunError;
use object::Value;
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

/// How long connections may take to end when the server stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a cluster may take to answer for the first time, and how much longer for each object that it begins with.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const START_TIMEOUT_PER_OBJECT: Duration = Duration::from_millis(5);
/// How long its nodes may take to register, with as much more for each object.
const NODES_TIMEOUT: Duration = Duration::from_secs(10);
/// How often is looked whether the cluster answers.
const READY_POLL: Duration = Duration::from_millis(10);

/// How a cluster is served.
#[derive(Debug)]
pub struct ServeOptions {
    /// Where to listen; port 0 lets the system choose.
    pub listen: SocketAddr,
    /// How fast virtual time goes.
    pub speed: Speed,
    /// The certificate authority; a new one without it.
    pub authority: Option<CertificateAuthority>,
    /// Where what the cluster holds is kept.
    pub state: Option<StateDirectory>,
    /// The most requests at once on one HTTP/2 connection.
    pub streams_max: u32,
    /// How many objects the cluster begins with, which decides how long it may take to start.
    pub objects: usize,
}

/// The most requests at once on one HTTP/2 connection unless `--http2-max-streams-per-connection` says otherwise
/// (`k8s.io/apiserver/pkg/server/secure_serving.go`).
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
        }
    }
}

/// The cluster cannot be served, or not any longer.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The address cannot be listened on.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// Why not.
        source: std::io::Error,
    },
    /// The system gives no threads, or no way to wait for connections.
    #[error("cannot start: {0}")]
    System(#[from] std::io::Error),
    /// Certificates.
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    /// The cluster cannot be made.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The scenario cannot be set up.
    #[error(transparent)]
    Scenario(#[from] RunError),
    #[error("the simulation's thread died")]
    ThreadDied,
    #[error("the simulation ended before it began")]
    EndedEarly,
    /// What the cluster holds cannot be kept.
    #[error("the cluster's state cannot be kept: {0}")]
    State(#[from] StateError),
    /// The API does not answer, as when a fault keeps it from that.
    #[error("the simulated API server did not answer within {seconds} s")]
    StartTimeout {
        /// How long it had.
        seconds: u64,
    },
    /// The simulation broke off.
    #[error("the simulation broke off: {0}")]
    Aborted(Outcome),
}

/// A cluster that is being served.
pub struct SimServer {
    address: SocketAddr,
    authority: CertificateAuthority,
    runtime: Handle,
    simulation: JoinHandle<Result<(), ServeError>>,
    frontend: Frontend,
    stop: StopHandle,
    stopping: watch::Sender<bool>,
    writer: Option<StateWriter>,
    /// Tells when all nodes have registered, and how long that may take.
    nodes: (oneshot::Receiver<()>, Duration),
}

/// Stops a server, from any thread.
#[derive(Clone, Debug, Default)]
pub struct StopHandle(Arc<Notify>);

impl StopHandle {
    /// Asks the server to stop.
    pub fn stop(&self) {
        self.0.notify_one();
    }
}

impl SimServer {
    /// Starts to serve the cluster that `make` gives, and returns once its API answers.
    ///
    /// # Errors
    /// [`ServeError`] when it cannot be started.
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
        let (stop, speed) = (StopHandle::default(), options.speed);
        let writer = options.state.map(|directory| directory.writer(stop.clone())).transpose()?;
        let (ended, entrance) = (stop.clone(), writer.as_ref().map(StateWriter::sender));
        let (call_sender, calls) = tokio::sync::mpsc::unbounded_channel();
        let simulation = std::thread::Builder::new().name("simulation".to_owned()).spawn(move || {
            // The cluster's clock is set while it is made, and must not be late by how long that takes.
            let began = Instant::now();
            let cluster = make()?;
            if let Some(entrance) = entrance {
                StateWriter::follow(entrance, &cluster.world);
            }
            let (mut engine, commands, registered) = Engine::new(cluster, call_sender);
            // Whoever started this has given up if nobody listens.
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
        let (requested, stop) = (host::shutdown::requested(), self.stop.clone());
        self.runtime.spawn(async move {
            requested.await;
            stop.stop();
        });
    }

    /// Gives the address that is listened on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Gives the certificate authority by which clients know the server.
    pub fn authority(&self) -> &CertificateAuthority {
        &self.authority
    }

    /// Creates objects through the API; those that exist stay as they are. Gives what was refused.
    pub fn create(&self, schema: &Schema, objects: &[Value]) -> Vec<CreateFailure> {
        self.runtime.block_on(create(&self.frontend, schema, objects))
    }

    /// Waits until every node that has a kubelet has registered; false if some take too long, as when a fault keeps them
    /// from it.
    pub fn wait_for_nodes(&mut self) -> bool {
        let (registered, allowed) = &mut self.nodes;
        let waiting = async { tokio::time::timeout(*allowed, &mut *registered).await };
        let is_registered = self.runtime.block_on(waiting).is_ok();
        // Time need not go on for them any more.
        registered.close();
        is_registered
    }

    /// Lets time pass, as fast as it can.
    pub fn advance(&self, time: Duration) {
        let (passed, done) = oneshot::channel();
        self.frontend.send(Command::Advance { time, passed });
        // The simulation may have ended, which is done to who waits for its end.
        let _ = done.blocking_recv();
    }

    /// Gives a function that has the cluster show a recorded state at a time of day, and returns once it does.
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

    /// Gives what stops the server from another thread.
    pub fn stop_handle(&self) -> StopHandle {
        self.stop.clone()
    }

    /// Serves until it is asked to stop, by [`StopHandle`], SIGINT or SIGTERM; lets open requests end for a moment.
    ///
    /// # Errors
    /// When the simulation broke off.
    pub fn until_stopped(self) -> Result<(), ServeError> {
        let Self { runtime, simulation, frontend, stop, stopping, writer, .. } = self;
        runtime.block_on(stop.0.notified());
        // Nobody new is let in, what was asked is answered, and then all watches end.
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

/// Tells why the simulation ended before it began.
fn ended_early(simulation: JoinHandle<Result<(), ServeError>>) -> ServeError {
    match simulation.join() {
        Ok(Err(error)) => error,
        Ok(Ok(())) | Err(_) => ServeError::EndedEarly,
    }
}

/// Waits until the API answers; false if the simulation ends before.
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
            tokio::time::sleep(READY_POLL).await;
        }
    };
    tokio::select! {
        () = ask => true,
        () = stop.0.notified() => false,
    }
}
