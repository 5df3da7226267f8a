//! Runs one scenario in the simulator, with the same fake kubelets and provisioner as the recordings.

use crate::compare::RunSummary;
use crate::kubelets::{self, KubeletAction, Kubelets};
use crate::summary::{NAMESPACE, RECORDED, RawRun, summarise};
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
    played: RefCell<RawRun>,
    /// Whether writes count yet.
    is_open: Cell<bool>,
    done: Cell<bool>,
}

/// Runs a scenario. `programs` selects the components that are real.
pub fn run(scenario: &Value, seed: u64, programs: &Programs) -> RunSummary {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let mut config = ClusterConfig::new(version, sim::Config::with_seed(seed));
    // The fake kubelets and provisioner replace them.
    config.kubelets = false;
    config.provisioner = false;
    config.programs = programs.clone();
    let mut cluster = Cluster::new(config).expect("a cluster");
    let record: Rc<Record> = Rc::default();
    let sink = record.clone();
    cluster.world.observe(Box::new(move |commit| {
        if sink.is_open.get() {
            let wanted = commit.events.iter().filter(|e| RECORDED.contains(&e.resource.to_string().as_str()));
            sink.played.borrow_mut().events.extend(wanted.cloned());
        }
    }));
    let world = cluster.world.clone();
    let played = scenario.clone();
    let kept = record.clone();
    cluster.user("script", move |ctx, client| {
        let nodes = played["nodes"].entries().map(|(name, _)| (name.to_string(), true)).collect();
        let player = Rc::new(ScenarioRunner {
            ctx: ctx.clone(),
            client,
            world: world.clone(),
            scenario: played.clone(),
            alive: RefCell::new(nodes),
            record: kept.clone(),
        });
        async move { player.play().await }
    });
    let done = record.clone();
    let outcome =
        cluster.sim.run_while(move |control| !done.done.get() && control.now() < Instant::START + LIMIT);
    let snapshot = cluster.world.snapshot();
    let resources = RECORDED.iter().map(|name| kinds::group_resource(name));
    let objects = resources.flat_map(|resource| {
        snapshot.list(&resource, None).map(|o| (resource.clone(), o.clone())).collect::<Vec<_>>()
    });
    let mut played = record.played.take();
    played.objects = objects.collect();
    played.broken = (!record.done.get()).then(|| format!("seed {seed}: did not end: {outcome:?}"));
    summarise(scenario, played)
}

impl ScenarioRunner {
    async fn play(self: Rc<Self>) {
        self.prepare().await;
        self.record.is_open.set(true);
        let kubelets = self.clone();
        self.ctx.spawn("kubelets", async move { kubelets.kubelets().await });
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
            self.make(object).await;
        }
        // The ServiceAccount controller and the root CA publisher would create these, but do not run by
        // default.
        self.make(value!({
            "apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default", "namespace": NAMESPACE},
        }))
        .await;
        self.make(value!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-root-ca.crt", "namespace": NAMESPACE},
        }))
        .await;
        for (name, spec) in self.scenario["nodes"].entries() {
            let [node, status, taints] = kubelets::node(name.as_str(), spec, &self.now());
            self.make(node).await;
            let patch = Request::patch(&kinds::NODES, "", name.as_str(), PatchType::StrategicMerge, status);
            self.client
                .request(patch.with_subresource("status"))
                .await
                .expect("a node's status can be patched");
            let tainted = self.client.merge_patch(&kinds::NODES, "", name.as_str(), "", taints).await;
            tainted.expect("a node can be patched");
        }
        let beating = self.clone();
        self.ctx.spawn("heartbeat", async move { beating.heartbeat().await });
        self.ctx.sleep(Duration::from_millis(1500)).await;
    }

    async fn make(&self, object: Value) {
        let made = self.client.create(&resource_of(&object), &object).await;
        made.unwrap_or_else(|error| panic!("{object:?}: {error}"));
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
                    self.make(lease).await;
                }
            }
            self.ctx.sleep(Duration::from_secs(4)).await;
        }
    }

    /// Runs the fake kubelets and the provisioner in one serial loop.
    async fn kubelets(&self) {
        let mut all = Kubelets::of(&self.scenario);
        loop {
            let at = self.ctx.now().since(Instant::START);
            let snapshot = self.world.snapshot();
            let list = |resource: &GroupVersionResource| -> Vec<Value> {
                snapshot.list(&resource.group_resource(), Some(NAMESPACE)).cloned().collect()
            };
            for pod in list(&kinds::PODS) {
                let is_alive = self.alive.borrow().get(pod.node_name()).copied().unwrap_or(false);
                let deed = if is_alive { all.sync_pod(at, &self.now(), &pod) } else { None };
                self.carry_out(deed).await;
            }
            for claim in list(&kinds::CLAIMS) {
                self.carry_out(all.provision(at, &claim)).await;
            }
            self.ctx.sleep(Duration::from_millis(50)).await;
        }
    }

    /// Sends the request for an action. Errors are ignored, because the pod may be gone.
    async fn carry_out(&self, deed: Option<KubeletAction>) {
        if deed.is_some() {
            self.ctx.sleep(CONNECT).await;
        }
        match deed {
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
            self.record.played.borrow_mut().answers.push((method.to_owned(), path.to_owned(), status));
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
            Err(refusal) => return (refusal.code, Value::Null),
        };
        let created = request.verb == Verb::Create;
        match self.client.request(request).await {
            Ok(answer) => (if created { 201 } else { 200 }, answer),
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
        self.record.played.borrow_mut().late.push(format!("{path} {}", step["pointer"].str()));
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
