//! The server as its owner holds it: started, ready, and stopped in good order.

use crate::authority::{Authority, AuthorityError};
use crate::connections::accept;
use crate::create::{NotCreated, create};
use crate::engine::{Engine, Order};
use crate::frontend::Front;
use crate::pace::Speed;
use crate::state::{StateError, StateFolder, Writer};
use crate::webhooks;
use apiserver::HttpRequest;
use controlplane::{Cluster, ClusterError};
use object::Value;
use schema::Schema;
use sim::Outcome;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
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
pub struct Options {
    /// Where to listen; port 0 lets the system choose.
    pub listen: SocketAddr,
    /// How fast virtual time goes.
    pub speed: Speed,
    /// The certificate authority; a new one without it.
    pub authority: Option<Authority>,
    /// Where what the cluster holds is kept.
    pub state: Option<StateFolder>,
    /// The most requests at once on one HTTP/2 connection.
    pub streams_max: u32,
    /// How many objects the cluster begins with, which decides how long it may take to start.
    pub objects: usize,
}

/// The most requests at once on one HTTP/2 connection unless `--http2-max-streams-per-connection` says otherwise
/// (`k8s.io/apiserver/pkg/server/secure_serving.go`).
const STREAMS_MAX: u32 = 100;

impl Default for Options {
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
    /// The cluster cannot be made, for a reason of its maker's.
    #[error("{0}")]
    Make(String),
    /// What the cluster holds cannot be kept.
    #[error("the cluster's state cannot be kept: {0}")]
    State(#[from] StateError),
    /// The API does not answer, as when a fault keeps it from that.
    #[error("the simulated API server did not answer within {seconds} s")]
    Silent {
        /// How long it had.
        seconds: u64,
    },
    /// The simulation broke off.
    #[error("the simulation broke off: {0}")]
    BrokenOff(Outcome),
}

/// A cluster that is being served.
pub struct Served {
    address: SocketAddr,
    authority: Authority,
    runtime: Runtime,
    simulation: JoinHandle<Result<(), ServeError>>,
    front: Front,
    stop: Stopper,
    stopping: watch::Sender<bool>,
    writer: Option<Writer>,
    /// Tells when all nodes have registered, and how long that may take.
    nodes: (oneshot::Receiver<()>, Duration),
}

/// Stops a server, from any thread.
#[derive(Clone, Debug, Default)]
pub struct Stopper(Arc<Notify>);

impl Stopper {
    /// Asks the server to stop.
    pub fn stop(&self) {
        self.0.notify_one();
    }
}

impl Served {
    /// Starts to serve the cluster that `make` gives, and returns once its API answers.
    ///
    /// # Errors
    /// [`ServeError`] when it cannot be started.
    pub fn start(
        options: Options,
        make: impl FnOnce() -> Result<Cluster, ServeError> + Send + 'static,
    ) -> Result<Self, ServeError> {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().enable_all().thread_name("connections").build()?;
        let listen = runtime.block_on(TcpListener::bind(options.listen));
        let listener = listen.map_err(|source| ServeError::Listen { address: options.listen, source })?;
        let address = listener.local_addr()?;
        let authority = options.authority.map_or_else(Authority::generate, Ok)?;
        let tls = TlsAcceptor::from(Arc::new(authority.tls(address.ip())?));

        let (tell, told) = std::sync::mpsc::channel();
        let (stop, speed) = (Stopper::default(), options.speed);
        let writer = options.state.map(|folder| folder.writer(stop.clone())).transpose()?;
        let (ended, entrance) = (stop.clone(), writer.as_ref().map(Writer::entrance));
        let (ask, questions) = tokio::sync::mpsc::unbounded_channel();
        let simulation = std::thread::Builder::new().name("simulation".to_owned()).spawn(move || {
            // The cluster's clock is set while it is made, and must not be late by how long that takes.
            let began = Instant::now();
            let cluster = make()?;
            if let Some(entrance) = entrance {
                Writer::follow(entrance, &cluster.world);
            }
            let (mut engine, orders, registered) = Engine::new(cluster, ask);
            // Whoever started this has given up if nobody listens.
            let _ = tell.send((orders, registered));
            let outcome = engine.run(speed, began).map_err(ServeError::BrokenOff);
            ended.stop();
            outcome
        })?;
        let Ok((orders, registered)) = told.recv() else {
            return Err(ended_early(simulation));
        };
        let front = Front::new(orders);
        runtime.spawn(webhooks::ask_all(questions, front.clone()));
        let for_objects = START_TIMEOUT_PER_OBJECT * u32::try_from(options.objects).unwrap_or(u32::MAX);
        let allowed = START_TIMEOUT + for_objects;
        let ready = async { tokio::time::timeout(allowed, is_ready(&front, &stop)).await };
        match runtime.block_on(ready) {
            Ok(true) => {}
            Ok(false) => return Err(ended_early(simulation)),
            Err(_) => {
                front.order(Order::Stop);
                return Err(ServeError::Silent { seconds: allowed.as_secs() });
            }
        }
        let (stopping, watching) = watch::channel(false);
        runtime.spawn(accept(listener, (tls, options.streams_max), front.clone(), watching));
        // From now on a signal ends the cluster in good order, whatever its owner is at.
        let asked = {
            let _runtime = runtime.enter();
            interrupted()
        };
        let stopper = stop.clone();
        runtime.spawn(async move {
            asked.await;
            stopper.stop();
        });
        let nodes = (registered, NODES_TIMEOUT + for_objects);
        Ok(Self { address, authority, runtime, simulation, front, stop, stopping, writer, nodes })
    }

    /// Gives the address that is listened on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Gives the certificate authority by which clients know the server.
    pub fn authority(&self) -> &Authority {
        &self.authority
    }

    /// Creates objects through the API; those that exist stay as they are. Gives what was refused.
    pub fn create(&self, schema: &Schema, objects: &[Value]) -> Vec<NotCreated> {
        self.runtime.block_on(create(&self.front, schema, objects))
    }

    /// Waits until every node that has a kubelet has registered; false if some take too long, as when a fault keeps them
    /// from it.
    pub fn wait_for_nodes(&mut self) -> bool {
        let (registered, allowed) = &mut self.nodes;
        let waiting = async { tokio::time::timeout(*allowed, &mut *registered).await };
        let is_told = self.runtime.block_on(waiting).is_ok();
        // Time need not go on for them any more.
        registered.close();
        is_told
    }

    /// Lets time pass, as fast as it can.
    pub fn pass(&self, time: Duration) {
        let (passed, told) = oneshot::channel();
        self.front.order(Order::Pass { time, passed });
        // The simulation may have ended, which is told to who waits for its end.
        let _ = told.blocking_recv();
    }

    /// Gives a function that has the cluster show a recorded state at a time of day, and returns once it does.
    pub fn projector(&self) -> impl Fn(store::Snapshot, object::Time) + Send + use<> {
        let front = self.front.clone();
        move |state, now| {
            let (shown, told) = oneshot::channel();
            front.order(Order::Change(Box::new(move |cluster| {
                cluster.show(state, now);
                let _ = shown.send(());
            })));
            // The simulation may have ended, as above.
            let _ = told.blocking_recv();
        }
    }

    /// Gives what stops the server from another thread.
    pub fn stopper(&self) -> Stopper {
        self.stop.clone()
    }

    /// Serves until it is asked to stop, by [`Stopper`], SIGINT or SIGTERM; lets open requests end for a moment.
    ///
    /// # Errors
    /// When the simulation broke off.
    pub fn until_stopped(self) -> Result<(), ServeError> {
        let Self { runtime, simulation, front, stop, stopping, writer, .. } = self;
        runtime.block_on(stop.0.notified());
        // Nobody new is let in, what was asked is answered, and then all watches end.
        let _ = stopping.send(true);
        front.order(Order::Stop);
        let outcome = simulation
            .join()
            .unwrap_or_else(|_| Err(ServeError::Make("the simulation's thread died".to_owned())));
        runtime.block_on(async {
            let _ = tokio::time::timeout(STOP_TIMEOUT, stopping.closed()).await;
        });
        runtime.shutdown_timeout(STOP_TIMEOUT);
        let kept = writer.map_or(Ok(()), Writer::close);
        outcome.and(kept.map_err(ServeError::State))
    }
}

/// Tells why the simulation ended before it began.
fn ended_early(simulation: JoinHandle<Result<(), ServeError>>) -> ServeError {
    match simulation.join() {
        Ok(Err(error)) => error,
        Ok(Ok(())) | Err(_) => ServeError::Make("the simulation ended before it began".to_owned()),
    }
}

/// Waits until the API answers; false if the simulation ends before.
async fn is_ready(front: &Front, stop: &Stopper) -> bool {
    let ask = async {
        loop {
            let request =
                HttpRequest { method: "GET".into(), target: "/readyz".into(), ..HttpRequest::default() };
            if let Ok((answer, cancellation)) = front.ask("seaworthy".to_owned(), request).await {
                cancellation.not_needed();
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

/// Waits for ctrl-c.
#[cfg(not(unix))]
async fn interrupted() {
    if tokio::signal::ctrl_c().await.is_err() {
        std::future::pending().await
    }
}

/// Waits for SIGINT or SIGTERM, which are caught from this call on.
#[cfg(unix)]
fn interrupted() -> impl Future<Output = ()> {
    use tokio::signal::unix::{SignalKind, signal};
    let signals = (signal(SignalKind::interrupt()), signal(SignalKind::terminate()));
    async move {
        let (Ok(mut interrupt), Ok(mut terminate)) = signals else {
            return std::future::pending().await;
        };
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }
}
