//! The context that the controller manager passes to each controller.

use crate::bugs::Mutants;
use crate::constants::{KCM_BURST, KCM_QPS};
use crate::feature_gates::FeatureGates;
use crate::machinery::{
    Client, ConsistencyError, ConsistencyStore, Expectations, Informer, ListScope, Lister, ObjectKey,
    ReadRevision, Transport, WorkQueue,
};
use crate::world::World;
use object::{GroupVersionResource, Text, Time};
use schema::{KubernetesVersion, Schema};
use sim::Ctx;
use sim::sync::Latch;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// A controller's only access to its process: clock, seeded choices, clients and shared informers.
#[derive(Clone)]
pub struct ControllerContext {
    ctx: Ctx,
    pub gates: Rc<FeatureGates>,
    /// The schema of this process's Kubernetes version.
    pub schema: &'static Schema,
    transport: Rc<Transport>,
    informers: Rc<RefCell<BTreeMap<GroupVersionResource, Rc<Informer>>>>,
    informer_client: Rc<Client>,
    informers_started: Rc<Latch>,
    pub(super) world: Rc<World>,
    mutants: Mutants,
    /// Whether the attach/detach controller may force-detach volumes.
    pub force_detach: bool,
    /// The CA certificate with which pods verify the API server, if any.
    pub root_ca: Option<Text>,
}

impl ControllerContext {
    /// Creates the context of a process.
    pub fn new(
        ctx: &Ctx,
        world: &Rc<World>,
        transport: &Rc<Transport>,
        (version, gates): (KubernetesVersion, &Rc<FeatureGates>),
        mutants: Mutants,
    ) -> Self {
        let agent = format!("{}/shared-informers", ctx.process_name());
        let informer_client = Client::new(ctx, transport, &agent, KCM_QPS, KCM_BURST);
        informer_client.set_watch_list(gates.enabled("WatchListClient"));
        Self {
            ctx: ctx.clone(),
            gates: gates.clone(),
            schema: Schema::for_version(version),
            transport: transport.clone(),
            informers: Rc::default(),
            informer_client,
            informers_started: Rc::new(Latch::named("informers-started")),
            world: world.clone(),
            mutants,
            force_detach: true,
            root_ca: None,
        }
    }

    #[must_use]
    pub fn with_force_detach(self, force_detach: bool) -> Self {
        Self { force_detach, ..self }
    }

    #[must_use]
    pub fn with_root_ca(self, root_ca: Option<Text>) -> Self {
        Self { root_ca, ..self }
    }

    pub fn sim(&self) -> &Ctx {
        &self.ctx
    }

    /// Waits for the next iteration of a periodic loop. An idle cluster skips iterations.
    pub async fn pause(&self, period: std::time::Duration) {
        self.world.idle.sleep(&self.ctx, period).await;
    }

    /// Returns this process's wall-clock time.
    pub fn now(&self) -> Time {
        Time::from_nanos(self.ctx.wall())
    }

    /// Creates a client for a controller, with a rate limit of its own, as `ClientBuilder` does.
    pub fn client(&self, controller: &str) -> Rc<Client> {
        self.client_with(controller, KCM_QPS, KCM_BURST)
    }

    /// Creates a client with a custom rate limit.
    pub fn client_with(&self, controller: &str, qps: f64, burst: f64) -> Rc<Client> {
        let agent = format!("{}/{controller}", self.ctx.process_name());
        Client::new(&self.ctx, &self.transport, &agent, qps, burst)
    }

    /// Returns the process's shared informer for a resource, starting it on first use.
    pub fn informer(&self, resource: &GroupVersionResource) -> Rc<Informer> {
        let known = self.informers.borrow().get(resource).cloned();
        known.unwrap_or_else(|| {
            let informer = Informer::start(&self.ctx, &self.informer_client, resource, ListScope::default());
            self.informers.borrow_mut().insert(resource.clone(), informer.clone());
            informer
        })
    }

    /// Waits until all controllers have requested their informers and those have begun to list, so that a
    /// controller that watches every resource does not delay the others.
    pub async fn informers_started(&self) {
        self.informers_started.wait().await;
    }

    /// Signals that all controllers have been constructed.
    pub(crate) async fn start_informers(&self) {
        // Virtual time does not advance until every controller is blocked.
        self.ctx.sleep(std::time::Duration::from_nanos(1)).await;
        self.informers_started.set();
    }

    /// Returns the lister of a resource.
    pub fn lister(&self, resource: &GroupVersionResource) -> Lister {
        self.informer(resource).lister()
    }

    /// Creates expectations, honouring [`Mutants::expectations_never_expire`].
    pub fn expectations(&self) -> Expectations {
        if self.mutants.expectations_never_expire {
            Expectations::with_timeout(None)
        } else {
            Expectations::default()
        }
    }

    /// Creates the KEP-5647 consistency store for the informers of some listers; `gate` enables it.
    pub fn consistency(&self, gate: &str, listers: &[&Lister]) -> Rc<ConsistencyStore> {
        let reads = listers.iter().map(|lister| {
            let informer = lister.informer().clone();
            let resource = informer.resource().group_resource();
            let read: ReadRevision = Box::new(move || informer.revision());
            (resource, read)
        });
        Rc::new(ConsistencyStore::new(self.gates.enabled(gate), reads))
    }

    /// Schedules a retry of a sync that was skipped because the cache is stale. By default this returns the
    /// error, which causes exponential backoff as upstream; a mutant requeues after a fixed delay instead.
    pub fn defer_stale_sync(
        &self,
        queue: &Rc<WorkQueue<ObjectKey>>,
        key: ObjectKey,
        stale: ConsistencyError,
    ) -> Result<(), ConsistencyError> {
        let Some(wait) = self.mutants.stale_syncs_wait else { return Err(stale) };
        queue.add_after(key, wait);
        Ok(())
    }

    /// Returns whether an owner is missing only because the cluster was partly restored.
    pub fn is_elsewhere(&self, uid: &str) -> bool {
        self.world.owners_elsewhere.borrow().contains(uid)
    }

    /// Returns when this cluster took over its initial objects, or the Unix epoch if it had none.
    pub fn taken_over_at(&self) -> Time {
        self.world.taken_over_at.get()
    }

    /// Returns the deliberate defects enabled in this run.
    pub fn mutants(&self) -> Mutants {
        self.mutants
    }

    /// Returns whether controllers may take shortcuts that change the trace.
    pub(super) fn has_fast_paths(&self) -> bool {
        self.world.has_fast_paths()
    }

    /// Returns whether this run has one of [`crate::BUGS`].
    pub(super) fn has_bug(&self, name: &str) -> bool {
        crate::bugs::has(&self.ctx, name)
    }

    /// Increments a counter that the real component exports as a metric.
    pub fn count(&self, metric: &'static str) {
        self.world.count(&self.ctx.process_name(), metric);
    }
}
