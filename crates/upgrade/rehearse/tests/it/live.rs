//! Tests live upgrades and rollbacks against a simulated cluster.

mod applying;
mod canary;
mod observations;
mod resuming;
mod templates;
mod tests;
mod verdict;

use api::{ApiError, PatchType, Request};
use controlplane::{Cluster, ClusterConfig, NodeConfig, World, kinds};
use object::{Time, Value, value};
use rehearse::{Direction, LiveClient, Observers, Plan, StateStore, UpgradeResult, UpgradeState, upgrade};
use report::Chapter;
use scenario::SimulatedUser;
use schema::KubernetesVersion;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;
use steps::ClientError;
use view::View;
use view::logs::{LogName, Logs};

const PLAN: &str = "
apiVersion: seaworthy.dev/v1alpha1
kind: UpgradePlan
from: 1.35
soak: 30s
drainTimeout: 1m
logs: logs
steps:
- {upgrade: apiServers, to: 1.36, run: replace}
- {upgrade: nodes, to: 1.36, nodes: [n1], run: replace}
- {upgrade: nodes, to: 1.36, nodes: [n2, n3], run: replace}
tests:
- {name: the shop sells, run: sell}
- name: a ConfigMap is made
  steps: [{create: {apiVersion: v1, kind: ConfigMap, metadata: {name: made}}}, {waitFor: {kind: ConfigMap, name: made}}]
";

const FORWARD: Direction = Direction::Forward { from: 1 };
const SHOP_SERVICE: &str = "[{create: {apiVersion: v1, kind: Service, metadata: {name: shop}, spec: {selector: {app: shop}, ports: [{port: 80}]}}}]";

/// A simulated cluster with fake shell commands, which write the new version into the Node.
struct FakeLiveCluster {
    user: SimulatedUser,
    world: Rc<World>,
    epoch: Time,
    commands: Rc<RefCell<Vec<String>>>,
    /// What node `n2` logs after its upgrade.
    logs: &'static str,
    /// The part or node whose upgrade fails. If it is `apiServers`, snapshots fail afterwards. If it is `kubelet`,
    /// the pods on `n1` cannot start after its upgrade.
    broken: &'static str,
}

impl steps::Client for FakeLiveCluster {
    async fn request(&self, request: Request) -> Result<Value, ApiError> {
        let is_removed = self.commands.borrow().iter().any(|done| done.starts_with("remove-api"));
        if is_removed && &*request.resource == "configmaps" {
            return Err(ApiError::from_status(&value!({"code": 404})));
        }

        let is_upgraded = self.commands.borrow().iter().any(|done| done.starts_with("replace nodes n1"));
        let has_broken_pods = self.broken == "kubelet" && is_upgraded && request.verb == api::Verb::List;
        let response = self.request_with_failing_starts(request).await?;
        if !has_broken_pods {
            return Ok(response);
        }

        let waiting = value!({"reason": "CreateContainerError", "message": "invalid UTF-8"});
        let status = value!({"phase": "Pending", "containerStatuses": [{"name": "shop", "state": {"waiting": waiting}}]});
        let broken = |item: &Value| match item["spec"]["nodeName"].str() {
            "n1" => item.clone().with(&["status"], &status),
            _ => item.clone(),
        };
        Ok(value!({"items": response["items"].items().iter().map(broken).collect::<Value>()}))
    }

    async fn sleep(&self, time: Duration) {
        self.user.sleep(time).await;
    }

    fn elapsed(&self) -> Duration {
        self.user.elapsed()
    }

    async fn snapshot(&self) -> Result<View, ClientError> {
        let is_tried = self.commands.borrow().iter().any(|done| done.starts_with("replace apiServers"));
        if self.broken == "apiServers" && is_tried {
            return Err(ClientError::Snapshot(ApiError::Refused.into()));
        }
        Ok(View::new(self.world.snapshot(), self.epoch + steps::Client::elapsed(self)))
    }

    async fn run_command(&self, command: &str, variables: &[(&str, &str)]) -> Result<String, ClientError> {
        let of = |name: &str| variables.iter().find(|(of, _)| *of == name).map_or("", |(_, value)| value);
        let node = of("NODE");
        let release = of("RELEASE");
        if command == "logs" {
            let is_upgraded = self.commands.borrow().iter().any(|done| done.starts_with("replace nodes n2"));
            return Ok(if node == "n2" && is_upgraded {
                self.logs.repeat(steps::Client::elapsed(self).as_secs() as usize)
            } else {
                String::new()
            });
        }
        match command {
            "count" => return Ok(if self.is_damaged() { "998\n" } else { "1000\n" }.to_owned()),
            "clock" => {
                self.sleep(Duration::from_secs(1)).await;
                return Ok(self.elapsed().as_secs().to_string());
            }
            _ => {}
        }
        self.commands.borrow_mut().push(format!("{command} {} {node} {release}", of("PART")));
        if [node, of("PART")].contains(&self.broken) && !self.broken.is_empty() {
            return Err(ClientError::Command("the command exited with code 3\nno space left".into()));
        }
        if command == "isolate" {
            self.isolate().await;
        }
        if command == "uninstall" {
            self.user
                .request(Request::delete(&kinds::DEPLOYMENTS, "default", "shop"))
                .await
                .expect("it exists");
        }
        if command == "restart" {
            let pods = Request::delete_collection(&kinds::PODS, "default");
            let done =
                steps::Client::request(self, pods.with(|of| of.label_selector = "app=shop".into())).await;
            done.map_err(|error| ClientError::Command(error.into()))?;
        }
        if matches!(command, "remove-api" | "remove-objects") {
            let config_maps = object::GroupVersionResource::new("", "v1", "configmaps");
            for config_map in self.world.snapshot().list("configmaps", None) {
                let namespace = config_map["metadata"]["namespace"].str();
                let name = config_map["metadata"]["name"].str();
                self.user.request(Request::delete(&config_maps, namespace, name)).await.expect("it exists");
            }
        }
        if !node.is_empty() {
            let new = value!({"status": {"nodeInfo": {"kubeletVersion": format!("v{release}.3")}}});
            let patch = Request::patch(&kinds::NODES, "", node, PatchType::Merge, new);
            let done = steps::Client::request(self, patch.with_subresource("status")).await;
            done.map_err(|error| ClientError::Command(error.into()))?;
        }
        Ok(String::new())
    }
}

impl LiveClient for FakeLiveCluster {
    async fn version(&self) -> Option<String> {
        let is_back = self.commands.borrow().iter().any(|done| done.ends_with(" apiServers  1.35"));
        Some(if is_back { "v1.35.3" } else { "v1.36.3" }.to_owned())
    }

    async fn logs(&self, names: &[LogName]) -> Logs {
        self.container_logs(names)
    }

    fn exit_code(&self, _error: &ClientError) -> Option<i32> {
        None
    }
}

/// Upgrades three nodes that run a Deployment of two pods. With `budget`, a PDB blocks their eviction.
fn upgrade_one(
    plan: &Plan,
    budget: bool,
    broken: &'static str,
    logs: &'static str,
) -> (UpgradeResult, Vec<String>, View) {
    upgrade_after("[]", Direction::Forward { from: 1 }, plan, budget, (broken, logs))
}

/// Does the same after some steps, in either direction.
fn upgrade_after(
    steps: &str,
    direction: Direction,
    plan: &Plan,
    budget: bool,
    faults: (&'static str, &'static str),
) -> (UpgradeResult, Vec<String>, View) {
    let (mut results, commands, view) = run_in_turn(steps, &[(direction, true)], plan, budget, faults);
    (results.pop().expect("the upgrade ends"), commands, view)
}

/// Makes several runs on one cluster. Each has a direction, and says whether it finds the state that the last one saved.
fn run_in_turn(
    steps: &str,
    runs: &[(Direction, bool)],
    plan: &Plan,
    budget: bool,
    (broken, logs): (&'static str, &'static str),
) -> (Vec<UpgradeResult>, Vec<String>, View) {
    let (document, steps) = document::Document::parse("steps", steps).expect("YAML");
    let steps =
        steps::read_plain_steps(&document.root(&steps), KubernetesVersion::V1_36, plan.parameters.rules())
            .expect("steps");

    let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(1));
    config.nodes = ["n1", "n2", "n3"].iter().map(|name| NodeConfig::new(name, "v1.35.2")).collect();
    let epoch = Time::from_nanos(config.sim.epoch_unix_ns);
    let mut cluster = Cluster::new(config).expect("a cluster");

    let labels = value!({"app": "shop"});
    let objects = [
        (
            kinds::DEPLOYMENTS.clone(),
            value!({
                "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "shop", "namespace": "default"},
                "spec": {
                    "replicas": 2, "selector": {"matchLabels": &labels},
                    "template": {
                        "metadata": {"labels": &labels}, "spec": {"containers": [{"name": "shop", "image": "shop:1"}]},
                    },
                },
            }),
        ),
        (
            kinds::BUDGETS.clone(),
            value!({
                "apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
                "metadata": {"name": "shop", "namespace": "default"},
                "spec": {"selector": {"matchLabels": &labels}, "maxUnavailable": i64::from(!budget)},
            }),
        ),
    ];
    let create = steps::Action::Create(objects.to_vec());

    let runs = runs.to_vec();
    let result = Rc::new(RefCell::new(Vec::new()));
    let commands = Rc::new(RefCell::new(Vec::new()));
    let plan = Rc::new(plan.clone());
    let world = cluster.world.clone();
    let at_end = result.clone();
    let done = commands.clone();

    cluster.user("team", move |ctx, client| {
        let plan = plan.clone();
        let world = world.clone();
        let create = create.clone();
        let user = SimulatedUser::new(ctx, client, world.clone());
        let team = FakeLiveCluster { user, world, epoch, commands: done.clone(), logs, broken };
        let at_end = at_end.clone();
        let steps = steps.clone();
        let runs = runs.clone();
        async move {
            steps::execute(&team, &create, Duration::from_secs(60), 0).await.expect("the shop is made");
            steps::Client::sleep(&team, Duration::from_secs(60)).await;
            for step in steps {
                steps::execute(&team, &step.action, step.patience, 0).await.expect("the step is done");
            }

            let file = RefCell::new(None);
            let save = |state: &UpgradeState| *file.borrow_mut() = Some(state.to_json());
            for (direction, finds_state) in runs {
                let text = file.take().filter(|_| finds_state);
                let saved = text.map(|text| UpgradeState::parse(&text).expect("a state"));
                let is_resumed =
                    at_end.borrow().last().is_some_and(|run: &UpgradeResult| run.stopped.is_some());
                let store = StateStore { saved, is_resumed, save: &save };
                let observers = Observers { prober: &team, review: &|_, _| {}, progress: &|_| {} };
                let upgraded = upgrade(&team, &plan, direction, store, observers).await;
                at_end.borrow_mut().push(upgraded.expect("the cluster can be read"));
            }
        }
    });

    let end = sim::Instant::START + Duration::from_secs(3600);
    assert_eq!(cluster.sim.run_until(end), sim::Outcome::TimeReached);
    (result.take(), commands.take(), View::new(cluster.world.snapshot(), epoch))
}

fn codes(chapter: &Chapter) -> Vec<&str> {
    chapter.findings.iter().map(|finding| finding.code.as_str()).collect()
}

fn cordoned(view: &View) -> Vec<&str> {
    let nodes = view.list("nodes").filter(|node| node["spec"]["unschedulable"].bool());
    nodes.map(|node| node["metadata"]["name"].str()).collect()
}
