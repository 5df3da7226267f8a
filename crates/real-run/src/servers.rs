//! The real etcd and API servers of one run, and its clock.

use crate::clock::{Bridge, Clock};
use crate::error::{RealError, Result};
use crate::etcd::Etcd;
use crate::etcd_proxy::EtcdProxy;
use crate::native::Processes;
use crate::served;
use crate::storage::{Changes, Objects, Storage};
use apiserver::HttpRequest;
use controlplane::{Change, EtcdLink, RealConnection, RealResponse, RealServer, RealServers, World, etcd};
use futures_util::future::LocalBoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use http::header::AUTHORIZATION;
use http_body_util::{BodyExt, Full};
use object::{GroupResource, Time, Value};
use real_control_plane::{Http2Connection, LocalControlPlane, Process};
use sim::{Outcome, Sim};
use std::collections::BTreeMap;
use std::error::Error;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// How long the native processes may take to connect.
const STARTUP_MAX: Duration = Duration::from_secs(120);
/// Beyond this lag, simulated kubelets miss their heartbeats and faults their moments.
const LAG_MAX: Duration = Duration::from_secs(10);
/// The response headers that clients act on.
const HEADERS: [&str; 3] = ["content-type", "retry-after", "warning"];

/// What the processes of a run share. Fields are dropped in this order.
pub(crate) struct Shared {
    pub processes: Processes,
    pub plane: Arc<LocalControlPlane>,
    pub bridge: Bridge,
    pub runtime: Handle,
}

pub(crate) struct Servers {
    /// The API servers that were started before the run, by process.
    started: Mutex<BTreeMap<String, (u16, Process)>>,
    /// By the process of their API server.
    etcd_proxies: BTreeMap<String, Arc<EtcdProxy>>,
    pub shared: Arc<Shared>,
    clock: Mutex<Clock>,
    etcd: Etcd,
    storage: Storage,
    changes: tokio::sync::Mutex<BoxStream<'static, Change>>,
    /// What has made the run worthless.
    pub error: Mutex<Option<RealError>>,
    progress: Arc<dyn Fn(Duration) + Send + Sync>,
}

/// What a run starts with.
pub(crate) struct Setup<'a> {
    pub storage: Storage,
    pub api_servers: &'a [String],
    pub needs_etcd_proxy: bool,
    /// The objects of the scenario's file, without those that the simulator adds to every cluster.
    pub declared_objects: &'a [Value],
    /// The objects that the scenario sees.
    pub objects: Objects,
    pub hidden_objects: Box<dyn Iterator<Item = (GroupResource, Value)> + 'a>,
    /// Receives the time since the start of the scenario.
    pub progress: Arc<dyn Fn(Duration) + Send + Sync>,
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn start_api_server(
    plane: &LocalControlPlane,
    proxy: Option<&Arc<EtcdProxy>>,
) -> Result<(u16, Process)> {
    Ok(match proxy {
        Some(proxy) => plane.start_api_server_on(&proxy.socket).await?,
        None => plane.start_api_server().await?,
    })
}

impl Servers {
    /// Writes the initial objects to etcd, as a restore would, and starts the API servers.
    pub(crate) async fn start(plane: Arc<LocalControlPlane>, setup: Setup<'_>) -> Result<Self> {
        let storage = setup.storage;
        let etcd = Etcd::connect(&plane.etcd_socket()).await?;
        let mut changes = Changes { storage, started: 0, known: std::collections::HashMap::new() };

        for (resource, object) in &setup.objects {
            changes.add(storage.key(resource, object), resource, object);
        }
        for (resource, object) in setup.objects.into_iter().chain(setup.hidden_objects) {
            etcd.put(&storage.key(&resource, &object), &storage.encode(&object)).await?;
        }
        let loaded = etcd.revision().await?;

        let (clock, bridge) = Clock::new();
        let mut etcd_proxies = BTreeMap::new();
        let mut started = BTreeMap::new();
        for (number, name) in setup.api_servers.iter().enumerate() {
            if setup.needs_etcd_proxy {
                let proxy = EtcdProxy::start(&plane, number, storage, bridge.clone())?;
                etcd_proxies.insert(name.clone(), Arc::new(proxy));
            }
            started.insert(name.clone(), start_api_server(&plane, etcd_proxies.get(name)).await?);
        }

        if let Some((port, _)) = started.values().next() {
            served::verify(&plane, *port, storage.schema, setup.declared_objects).await?;
        }

        changes.started = etcd.revision().await?;
        let changes = etcd.watch(loaded).await?.map(move |event| changes.translate(event)).boxed();

        Ok(Self {
            started: Mutex::new(started),
            etcd_proxies,
            shared: Arc::new(Shared {
                processes: Processes::default(),
                plane,
                bridge,
                runtime: Handle::current(),
            }),
            clock: Mutex::new(clock.restarted()),
            etcd,
            storage,
            changes: tokio::sync::Mutex::new(changes),
            error: Mutex::new(None),
            progress: setup.progress,
        })
    }

    pub(crate) fn lag_max(&self) -> Duration {
        lock(&self.clock).lag_max
    }

    /// Simulated components start within milliseconds, and scenarios rely on that. So the scenario and the simulated
    /// clients wait until the native processes have opened their watches.
    fn wait_for_native_processes(&self, clock: &mut Clock, sim: &mut Sim) -> Result<()> {
        let control = sim.control().clone();
        let (servers, mut clients): (Vec<_>, Vec<_>) = control
            .processes()
            .into_iter()
            .partition(|process| control.name(*process).starts_with("kube-apiserver"));
        clients.retain(|process| !self.shared.processes.is_native(&control.name(*process)));

        let links = || clients.iter().flat_map(|client| servers.iter().map(|server| (*client, *server)));
        links().for_each(|(client, server)| control.hold(client, server));

        let began = Instant::now();
        while clock.step(sim, sim::Instant::NEVER) == Outcome::TimeReached {
            match self.shared.processes.starting()? {
                Some(process) if began.elapsed() > STARTUP_MAX => {
                    return Err(RealError::NotConnected { process, limit: STARTUP_MAX });
                }
                Some(_) => {}
                None => break,
            }
        }

        clock.start(sim);
        self.etcd_proxies.values().for_each(|proxy| proxy.require_permits());
        links().for_each(|(client, server)| control.release(client, server));
        for process in control.processes() {
            control.jump_wall(process, self.now().as_nanos() - control.wall(process));
        }
        Ok(())
    }

    fn try_run_until(&self, sim: &mut Sim, until: sim::Instant) -> Result<Outcome> {
        let mut clock = lock(&self.clock);
        if !clock.has_started() {
            self.wait_for_native_processes(&mut clock, sim)?;
        }

        let world = sim.world::<World>();
        let mut is_etcd_suspended = None;
        loop {
            let outcome = clock.step(sim, until);
            if clock.lag_max > LAG_MAX {
                return Err(RealError::Behind(clock.lag_max));
            }

            // Faults pause the simulated process, and the native one follows.
            let is_paused = |name: &str| sim.find(name).is_some_and(|process| sim.is_paused(process));
            self.shared.processes.follow_pauses(is_paused);
            let is_stalled = world.etcd.stalled.get() || is_paused(etcd::NAME);
            if is_etcd_suspended.replace(is_stalled) != Some(is_stalled) {
                self.shared.plane.etcd().set_suspended(is_stalled);
            }

            if outcome != Outcome::TimeReached || sim.now() >= until {
                // While nothing is written, no property is violated.
                let frozen_etcd =
                    (!is_stalled && self.shared.plane.etcd().is_suspended()).then(|| etcd::NAME.to_owned());
                if let Some(process) = frozen_etcd.or_else(|| self.shared.processes.suspended_from_outside())
                {
                    return Err(RealError::Suspended(process));
                }

                if let Some((server, _)) = self.etcd_proxies.iter().find(|(_, proxy)| proxy.has_mixed_watch())
                {
                    return Err(RealError::MixedWatch(server.clone()));
                }

                (self.progress)(sim.now().elapsed());
                return Ok(outcome);
            }
        }
    }
}

impl RealServers for Servers {
    fn now(&self) -> Time {
        host::clock::now()
    }

    fn run_until(&self, sim: &mut Sim, until: sim::Instant) -> Outcome {
        if lock(&self.error).is_some() {
            return Outcome::Stopped;
        }

        self.try_run_until(sim, until).unwrap_or_else(|error| {
            *lock(&self.error) = Some(error);
            Outcome::Stopped
        })
    }

    fn start(
        &self,
        process: &str,
    ) -> LocalBoxFuture<'_, std::result::Result<Rc<dyn RealServer>, Box<dyn Error>>> {
        let name = process.to_owned();
        let shared = self.shared.clone();
        Box::pin(async move {
            let started = lock(&self.started).remove(&name);
            let (port, process) = if let Some(started) = started {
                started
            } else {
                // Starting a server blocks at times, which must not stop the clock.
                let starter = shared.clone();
                let proxy = self.etcd_proxies.get(&name).cloned();
                let starting =
                    move || starter.runtime.block_on(start_api_server(&starter.plane, proxy.as_ref()));
                shared.bridge.wait(shared.runtime.spawn_blocking(starting)).await??
            };

            shared.processes.add(&name, process);
            Ok(Rc::new(ApiServer { name, port, shared }) as Rc<dyn RealServer>)
        })
    }

    fn etcd_link(&self, process: &str) -> Option<Arc<dyn EtcdLink>> {
        Some(self.etcd_proxies.get(process)?.clone())
    }

    fn next_change(&self) -> LocalBoxFuture<'_, Change> {
        Box::pin(self.shared.bridge.wait(async {
            if let Some(change) = self.changes.lock().await.next().await {
                return change;
            }

            // Without the writes, every property would hold.
            *lock(&self.error) = Some(RealError::Etcd);
            std::future::pending().await
        }))
    }

    fn revision(&self) -> LocalBoxFuture<'_, Option<u64>> {
        Box::pin(self.shared.bridge.wait(self.etcd.revision()).map(Result::ok))
    }

    fn put(&self, resource: &GroupResource, object: &Value) -> LocalBoxFuture<'_, ()> {
        let key = self.storage.key(resource, object);
        let value = self.storage.encode(object);
        // A fault whose write fails is reported as having had no effect.
        Box::pin(async move { drop(self.shared.bridge.wait(self.etcd.put(&key, &value)).await) })
    }
}

struct ApiServer {
    name: String,
    port: u16,
    shared: Arc<Shared>,
}

impl RealServer for ApiServer {
    fn connect(&self) -> LocalBoxFuture<'_, Option<Box<dyn RealConnection>>> {
        let shared = self.shared.clone();
        let port = self.port;
        // The handshake takes CPU time that the kernel's thread cannot spare.
        let connecting = self.shared.runtime.spawn(async move { shared.plane.connect(port).await });

        Box::pin(async move {
            let sender = self.shared.bridge.wait(connecting).await.ok()?.ok()?;
            let authorization = format!("Bearer {}", self.shared.plane.token().expose());
            let bridge = self.shared.bridge.clone();
            Some(Box::new(Connection { sender, port, authorization, bridge }) as Box<dyn RealConnection>)
        })
    }

    fn check(&self) -> std::result::Result<u64, Box<dyn Error>> {
        Ok(self
            .shared
            .processes
            .with(&self.name, |process| process.check().map(|()| process.memory()))?
            .unwrap_or(0))
    }
}

impl Drop for ApiServer {
    fn drop(&mut self) {
        self.shared.processes.kill(&self.name);
    }
}

struct Connection {
    sender: Http2Connection,
    port: u16,
    authorization: String,
    bridge: Bridge,
}

impl RealConnection for Connection {
    fn send(&self, request: HttpRequest) -> LocalBoxFuture<'_, Option<RealResponse>> {
        let mut builder = http::Request::builder()
            .method(&*request.method)
            .uri(format!("https://127.0.0.1:{}{}", self.port, request.target))
            .header(AUTHORIZATION, &self.authorization);
        for (name, value) in &request.headers {
            builder = builder.header(&**name, &**value);
        }

        // RBAC and flow control both apply to the impersonated user.
        if let Some(user) = &request.certificate_user {
            builder = builder.header("impersonate-user", &*user.name);
            builder = user
                .groups
                .iter()
                .fold(builder, |builder, group| builder.header("impersonate-group", &**group));
        }

        Box::pin(async move {
            let request = builder.body(Full::new(request.body.into())).ok()?;
            let (head, body) =
                self.bridge.wait(self.sender.clone().send_request(request)).await.ok()?.into_parts();

            let headers = HEADERS.into_iter().flat_map(|name| {
                head.headers
                    .get_all(name)
                    .iter()
                    .filter_map(move |value| Some((name, value.to_str().ok()?.to_owned())))
            });
            let chunks = stream::unfold((body, self.bridge.clone()), |(mut body, bridge)| async move {
                let frame = bridge.wait(body.frame()).await?.ok();
                let chunk = frame.map(|frame| frame.into_data().map(Vec::from).unwrap_or_default());
                Some((chunk, (body, bridge)))
            });
            Some(RealResponse {
                code: head.status.as_u16(),
                headers: headers.collect(),
                body: chunks.boxed_local(),
            })
        })
    }

    fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }
}
