//! Runs the demo cluster in the simulator until its injected problems are visible.

use crate::demo::actions::{ActionError, ActionRunner, ScheduledAction};
use crate::demo::{Defect, Lookalike, SNAPSHOT_AT, Shop};
use controlplane::dataplane::{DataPlaneConfig, RouteResult};
use controlplane::{Cluster, ClusterConfig, ClusterError};
use object::{ObjectExt, OrderBy, Time, Value};
use schema::{KubernetesVersion, Schema};
use sim::Instant;
use std::collections::BTreeSet;
use std::time::Duration;
use view::View;

const VERSION: KubernetesVersion = KubernetesVersion::V1_36;
/// The kubelets' version.
const PATCH_RELEASE: &str = "v1.36.3";
/// How long the snapshot may be delayed until the leaking container looks healthy.
const TIMEOUT: Duration = Duration::from_secs(3600);
/// The maximum uptime of the leaking container at the snapshot, which is long before its next OOM kill.
const CONTAINER_AGE_MAX: Duration = Duration::from_secs(60);
/// The time between the last action and the snapshot.
const SNAPSHOT_DELAY: Duration = Duration::from_secs(3);

/// The response to a simulated request through the Ingress.
#[derive(Clone, Debug)]
pub struct RouteResponse {
    /// Host and path.
    pub url: String,
    /// The backend Service of the route.
    pub service: String,
    pub answer: RouteResult,
}

/// A simulated cluster with known problems.
pub struct DemoCluster {
    /// The snapshot that is checked.
    pub view: View,
    /// The injected faults.
    pub defects: Vec<Defect>,
    /// The healthy objects that look broken.
    pub lookalikes: Vec<Lookalike>,
    /// The response of each route at the time of the snapshot.
    pub responses: Vec<RouteResponse>,
    /// How long the cluster ran.
    pub virtual_time: Duration,
    /// The hash of the run's trace.
    pub trace_hash: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    /// A fault to leave out is not one of this seed's faults.
    #[error("the demo cluster has no injected fault named {name:?}; with random seed {seed}, the faults are {}", known.join(", "))]
    UnknownFault {
        seed: u64,
        name: String,
        /// The faults of this seed.
        known: Vec<&'static str>,
    },
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error("the simulation was aborted: {outcome}")]
    Aborted { outcome: String },
    #[error("cannot set up the demo cluster: {}", failures.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    ActionsFailed { failures: Vec<ActionError> },
}

/// Runs the demo cluster of a seed, without the named faults. Any error except [`DemoError::UnknownFault`] is
/// a bug.
pub fn run_demo(seed: u64, without: &BTreeSet<String>) -> Result<DemoCluster, DemoError> {
    let mut shop = Shop::draw(seed, PATCH_RELEASE);
    let known: Vec<&'static str> = shop.defects.iter().map(|defect| defect.name).collect();
    if let Some(name) = without.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(DemoError::UnknownFault { seed, name: name.clone(), known });
    }
    shop.defects.retain(|defect| !without.contains(defect.name));
    let mut config = ClusterConfig::new(VERSION, sim::Config::with_seed(seed));
    config.nodes = shop.machines();
    config.storage.reach = controlplane::Reach::Node;
    config.data_plane = DataPlaneConfig { ingress_controllers: 1, ..DataPlaneConfig::default() };
    let epoch = Time::from_nanos(config.sim.epoch_unix_ns);
    let mut stage = DemoRun {
        epoch,
        cluster: Cluster::new(config)?,
        runner: ActionRunner::new(),
        schema: Schema::for_version(VERSION),
    };
    stage.play(&shop)?;
    let cluster = &stage.cluster;
    let request = |(path, service): (String, String)| RouteResponse {
        url: format!("{}{path}", shop.host),
        service,
        answer: cluster.get(&shop.host, &path),
    };
    Ok(DemoCluster {
        view: View::new(cluster.world.snapshot(), stage.now()).with_kubernetes_version(PATCH_RELEASE),
        responses: shop.routes().into_iter().map(request).collect(),
        virtual_time: cluster.sim.now().elapsed(),
        trace_hash: cluster.sim.control().trace_hash(),
        defects: shop.defects,
        lookalikes: shop.lookalikes,
    })
}

struct DemoRun {
    /// The wall-clock time at the start of the cluster.
    epoch: Time,
    cluster: Cluster,
    runner: ActionRunner,
    schema: &'static Schema,
}

impl DemoRun {
    /// Runs all actions in order, up to the time of the snapshot.
    fn play(&mut self, shop: &Shop) -> Result<(), DemoError> {
        let of_defects = shop.defects.iter().flat_map(|defect| defect.actions.clone());
        let of_lookalikes = shop.lookalikes.iter().flat_map(|lookalike| lookalike.actions.clone());
        let mut actions: Vec<ScheduledAction> =
            shop.actions().into_iter().chain(of_lookalikes).chain(of_defects).collect();
        actions.order_by_key(|scheduled| scheduled.at);
        let (before, last): (Vec<ScheduledAction>, Vec<ScheduledAction>) =
            actions.into_iter().partition(|scheduled| scheduled.at < SNAPSHOT_AT);
        for scheduled in &before {
            self.advance(Instant::START + scheduled.at)?;
            self.runner.run(&mut self.cluster, self.schema, &scheduled.action);
        }
        self.advance(Instant::START + SNAPSHOT_AT)?;
        self.wait_for_leak_to_look_healthy(shop)?;
        for scheduled in &last {
            self.runner.run(&mut self.cluster, self.schema, &scheduled.action);
        }
        self.advance(self.cluster.sim.now() + SNAPSHOT_DELAY)?;
        match self.runner.take_failures() {
            failures if failures.is_empty() => Ok(()),
            failures => Err(DemoError::ActionsFailed { failures }),
        }
    }

    fn now(&self) -> Time {
        self.epoch + self.cluster.sim.now().elapsed()
    }

    fn advance(&mut self, until: Instant) -> Result<(), DemoError> {
        match self.cluster.sim.run_until(until) {
            sim::Outcome::TimeReached => Ok(()),
            other => Err(DemoError::Aborted { outcome: other.to_string() }),
        }
    }

    /// Waits until the leaking container is Running and Ready, the state in which `kubectl get pods` hides
    /// the problem.
    fn wait_for_leak_to_look_healthy(&mut self, shop: &Shop) -> Result<(), DemoError> {
        let leaks = shop.defects.iter().any(|defect| defect.name == "memory-leak");
        let end = self.cluster.sim.now() + TIMEOUT;
        while leaks && !self.leak_looks_healthy(shop) && self.cluster.sim.now() < end {
            self.advance(self.cluster.sim.now() + Duration::from_secs(5))?;
        }
        Ok(())
    }

    fn leak_looks_healthy(&self, shop: &Shop) -> bool {
        let state = self.cluster.world.snapshot();
        let now = self.now();
        let mut pods =
            state.list("pods", Some(shop.namespace)).filter(|pod| pod.label("app") == Some(shop.cart()));
        let looks_healthy = |pod: &Value| {
            let container = &pod["status"]["containerStatuses"].items()[0];
            let since = container["state"]["running"]["startedAt"].as_time();
            container["ready"].bool()
                && container["restartCount"].int() >= shop.kills
                && since.is_some_and(|since| now - since < CONTAINER_AGE_MAX)
        };
        pods.any(looks_healthy)
    }
}
