//! Runs scenarios in the simulator, with the same fake kubelets and provisioner as the recordings.

use crate::compare::compare;
use crate::exceptions;
use crate::kubelets::{self, KubeletAction, Kubelets};
use crate::summary::{NAMESPACE, RECORDED, RawRun, RunSummary, summarise};
use apiserver::{PatchType, Request, Verb};
use controlplane::machinery::{ApiError, Client, DeleteOptions};
use controlplane::{Cluster, ClusterConfig, Programs, World, kinds};
use object::{GroupVersionResource, ObjectExt, Time, Value, value};
use schema::KubernetesVersion;
use sim::{Ctx, Instant};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// The virtual time after which a scenario is aborted.
const LIMIT: Duration = Duration::from_secs(600);

/// The time to open a connection, which the recorder did for each request. It staggers the status updates of
/// pods that start together, so controllers observe some before others.
const CONNECT: Duration = Duration::from_millis(5);

struct ScenarioRunner {
    ctx: Ctx,
    client: Rc<Client>,
    world: Rc<World>,
    scenario: Value,
    alive: RefCell<BTreeMap<String, bool>>,
    record: Rc<Record>,
}

#[derive(Default)]
struct Record {
    run: RefCell<RawRun>,
    /// Whether writes count yet.
    is_open: Cell<bool>,
    done: Cell<bool>,
}

/// How the control plane is simulated.
pub enum Mode {
    /// Every message is simulated, as by default in a scenario file.
    Exact,
    /// With the fast paths of `trial` and `rehearse`.
    FastPaths,
    /// Like `Exact`, with these real programs.
    RealControllers(Programs),
}

impl Mode {
    /// Returns the name of the mode in `exceptions.yaml`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Exact => "exact",
            Self::FastPaths => "fast",
            Self::RealControllers(_) => "real",
        }
    }
}

/// Plays each recording with each seed, and panics unless the differences are exactly the listed exceptions.
///
/// `SEAWORTHY_HISTORIES=name,name` selects some of the recordings.
pub fn assert_conforms(recordings: &[(String, Value)], mode: &Mode, seeds: &[u64]) {
    let selected = std::env::var("SEAWORTHY_HISTORIES").ok();
    let is_selected = |name: &str| selected.as_ref().is_none_or(|list| list.split(',').any(|it| it == name));
    let recordings: Vec<_> = recordings.iter().filter(|(name, _)| is_selected(name)).collect();
    assert!(!recordings.is_empty(), "no recording is selected");

    let known = exceptions::read();
    let mut mismatches = Vec::new();
    for (name, recording) in recordings {
        for &seed in seeds {
            let differences = compare(recording, &run(&recording["scenario"], mode, seed));
            mismatches.extend(exceptions::mismatches(&known, name, mode.name(), seed, &differences));
        }
    }

    assert!(mismatches.is_empty(), "the runs do not match exceptions.yaml:\n{}", mismatches.join("\n"));
}

/// Runs a scenario.
pub fn run(scenario: &Value, mode: &Mode, seed: u64) -> RunSummary {
    let mut cluster = cluster(mode, seed);
    let record: Rc<Record> = Rc::default();

    let sink = record.clone();
    cluster.world.observe(Box::new(move |commit| {
        if sink.is_open.get() {
            let recorded =
                commit.events.iter().filter(|e| RECORDED.contains(&e.resource.to_string().as_str()));
            sink.run.borrow_mut().events.extend(recorded.cloned());
        }
    }));
    start_runner(&mut cluster, scenario.clone(), record.clone());

    let progress = record.clone();
    let outcome =
        cluster.sim.run_while(move |control| !progress.done.get() && control.now() < Instant::START + LIMIT);

    let mut run = record.run.take();
    let snapshot = cluster.world.snapshot();
    for resource in RECORDED.iter().map(|name| kinds::group_resource(name)) {
        run.objects.extend(snapshot.list(&resource, None).map(|object| (resource.clone(), object.clone())));
    }
    run.aborted = (!record.done.get()).then(|| format!("did not end: {outcome:?}"));
    summarise(scenario, run)
}

fn cluster(mode: &Mode, seed: u64) -> Cluster {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let mut config = ClusterConfig::new(version, sim::Config::with_seed(seed));
    // The fake kubelets and provisioner replace them.
    config.kubelets = false;
    config.provisioner = false;
    if let Mode::RealControllers(programs) = mode {
        config.programs = programs.clone();
    }

    // A copy of a cluster sets both switches. Without simulated kubelets no node is idle, but `nodes_rest` also
    // lets the API server merge the writes of an eviction.
    let has_fast_paths = matches!(mode, Mode::FastPaths);
    config.nodes_rest = has_fast_paths;
    let cluster = Cluster::new(config).expect("a cluster");
    if has_fast_paths {
        cluster.world.enable_fast_paths();
    }
    cluster
}

fn start_runner(cluster: &mut Cluster, scenario: Value, record: Rc<Record>) {
    let world = cluster.world.clone();
    cluster.user("script", move |ctx, client| {
        let nodes = scenario["nodes"].entries().map(|(name, _)| (name.to_string(), true)).collect();
        let runner = Rc::new(ScenarioRunner {
            ctx: ctx.clone(),
            client,
            world: world.clone(),
            scenario: scenario.clone(),
            alive: RefCell::new(nodes),
            record: record.clone(),
        });
        async move { runner.play().await }
    });
}

impl ScenarioRunner {
    async fn play(self: Rc<Self>) {
        self.prepare().await;
        self.record.is_open.set(true);

        let runner = self.clone();
        self.ctx.spawn("kubelets", async move { runner.kubelets().await });
        self.ctx.sleep(Duration::from_millis(500)).await;

        for step in self.scenario["steps"].items() {
            self.step(step).await;
        }

        let settle = self.scenario["settle"].as_f64().unwrap_or(4.0);
        self.ctx.sleep(Duration::from_secs_f64(settle)).await;
        self.record.done.set(true);
    }

    async fn prepare(self: &Rc<Self>) {
        for object in kubelets::initial_objects() {
            self.create(object).await;
        }

        // The ServiceAccount controller and the root CA publisher would create these, but do not run by
        // default.
        self.create(value!({
            "apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default", "namespace": NAMESPACE},
        }))
        .await;
        self.create(value!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-root-ca.crt", "namespace": NAMESPACE},
        }))
        .await;

        for (name, spec) in self.scenario["nodes"].entries() {
            let [node, status, taints] = kubelets::node(name.as_str(), spec, &self.now());
            self.create(node).await;
            let patch = Request::patch(&kinds::NODES, "", name.as_str(), PatchType::StrategicMerge, status);
            self.client
                .request(patch.with_subresource("status"))
                .await
                .expect("a node's status can be patched");
            let tainted = self.client.merge_patch(&kinds::NODES, "", name.as_str(), "", taints).await;
            tainted.expect("a node can be patched");
        }

        let runner = self.clone();
        self.ctx.spawn("heartbeat", async move { runner.heartbeat().await });
        self.ctx.sleep(Duration::from_millis(1500)).await;
    }

    async fn create(&self, object: Value) {
        let created = self.client.create(&resource_of(&object), &object).await;
        created.unwrap_or_else(|error| panic!("{object:?}: {error}"));
    }

    fn now(&self) -> Value {
        Time::from_nanos(self.ctx.wall()).into()
    }

    async fn heartbeat(&self) {
        loop {
            let nodes = self.alive.borrow().clone();
            for name in nodes.iter().filter(|(_, alive)| **alive).map(|(name, _)| name) {
                let lease = kubelets::lease(name, &Time::from_nanos(self.ctx.wall()).rfc3339_micros());
                let patch = value!({"spec": &lease["spec"]});
                let patched =
                    self.client.merge_patch(&kinds::LEASES, "kube-node-lease", name, "", patch).await;
                if patched.is_err_and(|error| error.is_not_found()) {
                    self.create(lease).await;
                }
            }
            self.ctx.sleep(Duration::from_secs(4)).await;
        }
    }

    /// Runs the fake kubelets and the provisioner in one serial loop.
    async fn kubelets(&self) {
        let mut kubelets = Kubelets::of(&self.scenario);
        loop {
            let at = self.ctx.now().since(Instant::START);
            let snapshot = self.world.snapshot();
            let list = |resource: &GroupVersionResource| -> Vec<Value> {
                snapshot.list(&resource.group_resource(), Some(NAMESPACE)).cloned().collect()
            };

            for pod in list(&kinds::PODS) {
                let is_alive = self.alive.borrow().get(pod.node_name()).copied().unwrap_or(false);
                let action = if is_alive { kubelets.sync_pod(at, &self.now(), &pod) } else { None };
                self.execute(action).await;
            }
            for claim in list(&kinds::CLAIMS) {
                self.execute(kubelets.provision(at, &claim)).await;
            }
            self.ctx.sleep(Duration::from_millis(50)).await;
        }
    }

    /// Sends the request for an action. Errors are ignored, because the pod may be gone.
    async fn execute(&self, action: Option<KubeletAction>) {
        if action.is_some() {
            self.ctx.sleep(CONNECT).await;
        }
        match action {
            Some(KubeletAction::Report { pod, patch }) => {
                let patch = Request::patch(&kinds::PODS, NAMESPACE, &pod, PatchType::StrategicMerge, patch);
                let _ = self.client.request(patch.with_subresource("status")).await;
            }
            Some(KubeletAction::Remove { pod, uid }) => {
                let uid = Some(uid.as_str().into());
                let options = DeleteOptions { grace_period_s: Some(0), uid, ..DeleteOptions::default() };
                let _ = self.client.delete(&kinds::PODS, NAMESPACE, &pod, &options).await;
            }
            Some(KubeletAction::Provision(volume)) => {
                let _ = self.client.create(&kinds::VOLUMES, &volume).await;
            }
            None => {}
        }
    }

    async fn step(&self, step: &Value) {
        if let Some(method) = step["do"].as_str() {
            let path = step["path"].str();
            let kind = step["type"].as_str().unwrap_or("application/json");
            let (status, _) = self.send(method, path, kind, step.get("body").cloned()).await;
            self.record.run.borrow_mut().responses.push((method.to_owned(), path.to_owned(), status));
        } else if step.get("wait").is_some() {
            self.wait(step).await;
        } else if let Some(seconds) = step["sleep"].as_f64() {
            self.ctx.sleep(Duration::from_secs_f64(seconds)).await;
        } else if let Some(node) = step["node"].as_str() {
            self.alive.borrow_mut().insert(node.to_owned(), step["alive"].bool());
        } else {
            panic!("an unknown step: {step:?}");
        }
    }

    async fn send(&self, method: &str, path: &str, kind: &str, body: Option<Value>) -> (u16, Value) {
        let request = match apiserver::parse_request(method, path, kind, body) {
            Ok(request) => request,
            Err(error) => return (error.code, Value::Null),
        };
        let created = request.verb == Verb::Create;
        match self.client.request(request).await {
            Ok(response) => (if created { 201 } else { 200 }, response),
            Err(error) => (ApiError::code(&error), Value::Null),
        }
    }

    async fn wait(&self, step: &Value) {
        let path = step["wait"].str();
        let end = self.ctx.now() + Duration::from_secs(step["within"].as_i64().unwrap_or(60).unsigned_abs());
        while self.ctx.now() < end {
            let (status, document) = self.send("GET", path, "application/json", None).await;
            if kubelets::is_reached(step, status, &document) {
                return;
            }
            self.ctx.sleep(Duration::from_millis(100)).await;
        }
        self.record.run.borrow_mut().timed_out_waits.push(format!("{path} {}", step["pointer"].str()));
    }
}

/// Returns the resource of an object that scenarios begin with.
fn resource_of(object: &Value) -> GroupVersionResource {
    let (group, version) = object.api_version().split_once('/').unwrap_or(("", object.api_version()));
    let plural = match object.kind() {
        "StorageClass" => "storageclasses".to_owned(),
        "PriorityClass" => "priorityclasses".to_owned(),
        kind => format!("{}s", kind.to_lowercase()),
    };
    GroupVersionResource::new(group, version, &plural)
}
