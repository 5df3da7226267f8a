//! The CSI external-resizer, as a separate process (`pkg/controller` of `kubernetes-csi/external-resizer`).
//!
//! The simulated drivers expand a volume online and need no step on the node, so a PVC never has the condition
//! `FileSystemResizePending`.

use crate::cluster::Cluster;
use crate::constants::{PROVISIONER_BURST, PROVISIONER_QPS, PROVISIONER_RETRY_MAX, PROVISIONER_RETRY_MIN};
use crate::kinds::{CLAIMS, CSIDRIVERS, VOLUMES};
use crate::machinery::{
    ApiError, Client, Informer, ListScope, Lister, ObjectKey, Transport, WorkQueue, run_workers,
};
use crate::provisioner::StorageConfig;
use crate::volumes::{capacity_of, is_bound_to, request_of};
use object::{ObjectExt, Quantity, Time, Value, value};
use sim::Ctx;
use std::rc::Rc;

/// The name of the process.
const NAME: &str = "csi-resizer";
/// The default of `--workers`.
const WORKERS: usize = 10;
/// The condition of a PVC whose volume is being expanded.
const RESIZING: &str = "Resizing";

struct Resizer {
    ctx: Ctx,
    client: Rc<Client>,
    config: StorageConfig,
    claims: Lister,
    drivers: Lister,
}

impl Cluster {
    /// Starts the CSI resizer, which does not run by default.
    pub fn start_resizer(&self) {
        let servers = self.servers.clone();
        let storage = self.storage.clone();
        self.sim.spawn_process(NAME, move |ctx| {
            let transport = Transport::new(&ctx, &servers);
            run(ctx, transport, storage.clone())
        });
    }
}

async fn run(ctx: Ctx, transport: Rc<Transport>, config: StorageConfig) {
    let client = Client::new(&ctx, &transport, NAME, PROVISIONER_QPS, PROVISIONER_BURST);
    let lister = |resource| Informer::start(&ctx, &client, resource, ListScope::default()).lister();
    let claims = lister(&CLAIMS);
    let drivers = lister(&CSIDRIVERS);
    let queue = WorkQueue::with_backoff(&ctx, "claims", PROVISIONER_RETRY_MIN, PROVISIONER_RETRY_MAX);
    let adding = queue.clone();
    claims.informer().handle(move |n| {
        if needs_resize(n.object()) {
            adding.add(ObjectKey::of(n.object()));
        }
    });
    claims.informer().wait_for_sync().await;
    drivers.informer().wait_for_sync().await;
    let resizer = Rc::new(Resizer { ctx: ctx.clone(), client, config, claims, drivers });
    run_workers(&ctx, &queue, WORKERS, move |key| {
        let resizer = resizer.clone();
        async move { resizer.resize(&key).await }
    });
    std::future::pending::<()>().await;
}

/// Returns whether a bound PVC requests more than it has.
fn needs_resize(claim: &Value) -> bool {
    let capacity = Quantity::of(&claim["status"]["capacity"]["storage"]).unwrap_or_default();
    claim.phase() == "Bound" && request_of(claim) > capacity
}

/// Returns a PVC with the condition `Resizing` replaced.
fn with_condition(claim: &Value, condition: Option<Value>) -> Value {
    let others = claim["status"]["conditions"].items().iter().filter(|it| it["type"] != RESIZING);
    let mut next = claim.clone();
    next.set_or_omit(&["status", "conditions"], others.cloned().chain(condition).collect::<Value>());
    next
}

impl Resizer {
    /// Marks a PVC as resizing, expands its PV, and then reports the new capacity in the PVC.
    async fn resize(&self, key: &ObjectKey) -> Result<(), ApiError> {
        let Some(mut claim) = self.claims.get_key(key).filter(needs_resize) else { return Ok(()) };
        let volume = self.client.get(&VOLUMES, "", claim["spec"]["volumeName"].str()).await?;
        let driver = volume["spec"]["csi"]["driver"].str();
        if !self.config.serves(driver, &self.drivers) || !is_bound_to(&volume, &claim) {
            return Ok(());
        }
        if claim.condition(RESIZING).is_null() {
            let now = Time::from_nanos(self.ctx.wall());
            let resizing = value!({"type": RESIZING, "status": "True", "lastTransitionTime": now});
            claim = self.client.update_status(&CLAIMS, &with_condition(&claim, Some(resizing))).await?;
        }
        let mut size = volume["spec"]["capacity"]["storage"].clone();
        if capacity_of(&volume) < request_of(&claim) {
            let span = self.config.create;
            let time = self.ctx.choose_duration("volume-expand", &claim.full_name(), span.min, span.max);
            self.ctx.sleep(time).await;
            size = claim["spec"]["resources"]["requests"]["storage"].clone();
            self.client.update(&VOLUMES, &volume.with(&["spec", "capacity", "storage"], &size)).await?;
        }
        let resized = with_condition(&claim, None).with(&["status", "capacity", "storage"], size);
        self.client.update_status(&CLAIMS, &resized).await.map(|_| ())
    }
}
