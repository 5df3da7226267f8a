//! Groups of identical clients, such as an agent on every node, that load the API servers as client-go would.
//!
//! They ignore the objects that they read. The servers charge for those objects but do not send them, so thousands of
//! clients can list and watch a large cluster.

mod requests;
mod retries;

use crate::capacity::Identity;
use crate::constants::REQUEST_TIMEOUT;
use crate::machinery::{Client, Informer, ListScope, ReadFrom, Transport};
use crate::{Cluster, ClusterError, World};
use apiserver::{User, Verb};
use object::{GroupVersionResource, Text, Value};
use sim::{Ctx, Instant};
use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

/// The longest watch of a reflector.
const WATCH_TIMEOUT: Duration = Duration::from_secs(600);
/// client-go's default rate limit.
const QPS: f64 = 5.0;
const BURST: f64 = 10.0;

#[derive(Clone, Debug, PartialEq)]
pub struct Clients {
    /// The name of their process.
    pub name: String,
    pub user: User,
    /// Get, list, create, patch, delete, or watch for an informer.
    pub verb: Verb,
    pub resource: GroupVersionResource,
    /// Empty for all.
    pub namespace: Text,
    pub label_selector: Text,
    /// Whether each replica selects only the pods of its own node.
    pub is_node_scoped: bool,
    /// Whether lists ask for the latest state, instead of `resourceVersion=0`.
    pub is_consistent: bool,
    /// Whether each replica lists or watches one object by its name.
    pub is_object_scoped: bool,
    /// The most objects in one response to a list.
    pub limit: Option<usize>,
    /// Whether a list with a limit goes on to its last page.
    pub reads_all_pages: bool,
    /// Whether informers have listed before the run, so that they begin with a watch.
    pub is_synced: bool,
    pub protobuf: bool,
    /// Whether a run may end without any of their requests.
    pub is_optional: bool,
    pub pace: Pace,
    /// The pace from a later time on. It has no more replicas than the first.
    pub then: Option<(Duration, Pace)>,
    pub from: Duration,
    pub until: Option<Duration>,
    /// The time over which the replicas start.
    pub rollout: Duration,
    /// client-go's `Timeout`, which includes its retries. Without one, only the server ends a request.
    pub timeout: Option<Duration>,
    /// The most retries that client-go makes.
    pub retries: u32,
    /// How often the application calls client-go again after any failure.
    pub app_retries: u32,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Pace {
    /// Each replica has its own connection.
    pub replicas: usize,
    pub rate: Rate,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rate {
    /// Each replica sends one request in each period, unless it is still waiting for the last one.
    Every(Duration),
    /// The replicas together start this many requests, however slow the responses are.
    PerSecond(f64),
}

impl Clients {
    /// The label of the objects that clients create.
    pub const CREATED_LABEL: &str = "seaworthy.dev/created";

    /// Returns whether they must send a request for the run to be valid.
    pub fn has_work(&self) -> bool {
        !self.is_optional
            && self.pace.replicas > 0
            && (self.verb == Verb::Watch || self.pace.rate != Rate::PerSecond(0.0))
    }
}

impl Cluster {
    /// Makes a process connect only to one API server, instead of a random one.
    pub fn pin(&self, process: &str, server: &str) -> Result<(), ClusterError> {
        self.sim.control().find(process).ok_or_else(|| ClusterError::UnknownPinned(process.to_owned()))?;
        self.world.holds.pins.borrow_mut().insert(process.to_owned(), server.to_owned());
        Ok(())
    }

    /// Starts a group of clients. `streams_lists` is client-go's gate `WatchListClient`.
    ///
    /// # Panics
    /// If the cluster has no [`Capacity`](crate::Capacity).
    pub fn start_clients(&self, clients: &Clients, streams_lists: bool) -> Result<(), ClusterError> {
        if self.sim.control().find(&clients.name).is_some() {
            return Err(ClusterError::Taken(clients.name.clone()));
        }
        let label = clients.name.as_str().into();
        let user = clients.user.clone();
        let timeout = Some(clients.timeout.unwrap_or(REQUEST_TIMEOUT));
        let identity = Identity { label, user, timeout, discards: true, protobuf: clients.protobuf };
        self.world.capacity.get().expect("clients need a capacity").introduce(&clients.name, identity);
        let (lowered_at, staying) =
            clients.then.map_or((None, clients.pace.replicas), |(at, pace)| (Some(at), pace.replicas));
        // The replicas that stop earlier have their own process, whose exit closes their connections.
        let leaving = (format!("{}/leaving", clients.name), staying..clients.pace.replicas, lowered_at);
        let parts = [
            Some((clients.name.clone(), 0..staying, clients.until)),
            Some(leaving).filter(|it| !it.1.is_empty()),
        ];
        for (process, replicas, until) in parts.into_iter().flatten() {
            let clients = clients.clone();
            let servers = self.servers.clone();
            self.sim.spawn_process(&process, move |ctx| {
                let clients = clients.clone();
                let servers = servers.clone();
                let (round, last, created) = Default::default();
                let group =
                    Group { world: ctx.world(), ctx, clients, servers, streams_lists, round, last, created };
                Rc::new(group).run(replicas.clone(), until)
            });
        }
        Ok(())
    }
}

struct Group {
    ctx: Ctx,
    world: Rc<World>,
    clients: Clients,
    servers: Rc<[String]>,
    streams_lists: bool,
    /// The objects that the requests have yet to visit, and the one that was visited last.
    round: RefCell<Vec<Value>>,
    last: RefCell<Option<Value>>,
    /// The number of creates so far.
    created: Cell<u64>,
}

impl Group {
    async fn run(self: Rc<Self>, replicas: Range<usize>, until: Option<Duration>) {
        for replica in replicas {
            self.ctx.spawn("replica", self.clone().run_replica(replica));
        }
        match until {
            Some(until) => self.ctx.sleep_until(Instant::START + until).await,
            None => std::future::pending().await,
        }
    }

    /// Returns the time between the requests of one replica, and whether it waits for each; `None` at a rate of zero.
    fn period(&self) -> Option<(Duration, bool)> {
        let later = self.clients.then.filter(|(at, _)| self.ctx.now().elapsed() >= *at);
        let Pace { replicas, rate } = later.map_or(self.clients.pace, |(_, pace)| pace);
        match rate {
            Rate::Every(period) => Some((period, true)),
            Rate::PerSecond(rate) => Some((Duration::try_from_secs_f64(replicas as f64 / rate).ok()?, false)),
        }
    }

    /// Watches from the current revision, until a watch fails or is closed before its timeout.
    async fn resume_watch(&self, client: &Client, scope: &ListScope) {
        loop {
            let due = self.ctx.now() + WATCH_TIMEOUT;
            let from = ReadFrom::After(self.world.snapshot().revision());
            let Ok(events) = client.watch(&self.clients.resource, scope, from, WATCH_TIMEOUT).await else {
                return;
            };

            while events.next().await.is_some() {}
            if self.ctx.now() < due {
                return;
            }
        }
    }

    async fn run_replica(self: Rc<Self>, replica: usize) {
        let Self { ctx, clients, .. } = &*self;
        // The replicas start evenly spread over the rollout.
        let start = clients.from + clients.rollout.mul_f64(replica as f64 / clients.pace.replicas as f64);
        ctx.sleep_until(Instant::START + start).await;

        let transport = Transport::new(ctx, &self.servers);
        let scope = ListScope {
            namespace: clients.namespace.clone(),
            label_selector: clients.label_selector.clone(),
            field_selector: if clients.is_node_scoped {
                format!("spec.nodeName=node-{}", replica + 1).into()
            } else if clients.is_object_scoped {
                format!("metadata.name={}-{}", clients.name, replica + 1).into()
            } else {
                Text::default()
            },
        };

        if clients.verb == Verb::Watch {
            let client = Client::new(ctx, &transport, &clients.name, QPS, BURST);
            client.set_watch_list(self.streams_lists);
            if clients.is_synced {
                self.resume_watch(&client, &scope).await;
            }
            Informer::start(ctx, &client, &clients.resource, scope);
            return;
        }

        let mut next = None;
        loop {
            let change = clients.then.map(|(at, _)| Instant::START + at).filter(|at| *at > ctx.now());
            let next_request = self.period().map(|(period, waits)| {
                // The first request comes at a random point of the period, so that replicas do not send in step.
                let phase =
                    || ctx.now() + ctx.choose_duration("client-phase", &clients.name, Duration::ZERO, period);
                (next.unwrap_or_else(phase).max(ctx.now()), period, waits)
            });

            match (next_request.filter(|(due, ..)| change.is_none_or(|change| *due < change)), change) {
                (Some((due, period, waits)), _) => {
                    ctx.sleep_until(due).await;
                    next = Some(due + period);
                    let Some(request) = self.request(&scope) else { continue };
                    let sending = ctx.spawn("request", self.clone().perform(transport.clone(), request));
                    if waits {
                        // It is aborted only with the process.
                        let _ = sending.await;
                    }
                }
                (None, Some(change)) => {
                    ctx.sleep_until(change).await;
                    next = None;
                }
                (None, None) => return,
            }
        }
    }
}
