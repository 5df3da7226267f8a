//! Runs scenarios against a control plane over HTTPS, acting as its kubelets and volume provisioner, and
//! records or compares the results.
//!
//! A scenario is `{name, nodes, kubelet, steps}`. The fake kubelets and the comparison are in the crate
//! `conformance`.

use super::https::{ApiRequest, Endpoint};
use super::plane::ControlPlane;
use crate::Failure;
use conformance::compare::{self, KINDS};
use conformance::kubelets::{self, KubeletAction, Kubelets};
use conformance::summary::{NAMESPACE, RECORDED, RawRun, RunSummary, summarise};
use object::{GroupResource, ObjectExt, Time, Value, json, value};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use store::{Event, EventKind, ObjectKey};

const MERGE: &str = "application/merge-patch+json";
const STRATEGIC: &str = "application/strategic-merge-patch+json";
const HEARTBEAT: Duration = Duration::from_secs(4);
/// The polling interval of the fake kubelets and of wait steps.
const POLL: Duration = Duration::from_millis(50);

/// Reads a scenario, or a recording that contains one.
pub(super) fn read(path: &Path) -> Result<Value, Failure> {
    let invalid = |reason: String| {
        let hint = "a history is an object with a scenario, or a scenario with name, nodes and steps";
        Failure::new(format!("{}: {reason}", path.display()), hint)
    };
    let bytes = std::fs::read(path).map_err(|error| invalid(error.to_string()))?;
    let found = json::parse(&bytes).map_err(|error| invalid(error.to_string()))?;
    let found = if found.get("scenario").is_some() { found } else { value!({"scenario": found}) };
    match found["scenario"]["steps"].items() {
        [] => Err(invalid("it has no steps".to_owned())),
        _ => Ok(found),
    }
}

/// Plays a scenario several times, each on a control plane of its own; returns the recording.
pub(super) fn record(
    scenario: &Value,
    times: usize,
    start: impl Fn() -> Result<ControlPlane, Failure>,
) -> Result<Value, Failure> {
    Ok(recording(scenario, &play_all(scenario, times, start)?))
}

/// Compares each of our runs of a scenario with its recording. Prints the differences, and returns whether there
/// are none.
pub(super) fn compare(
    recorded: &Value,
    times: usize,
    start: impl Fn() -> Result<ControlPlane, Failure>,
) -> Result<bool, Failure> {
    let scenario = &recorded["scenario"];
    let runs = play_all(scenario, times, start)?;
    let differences: Vec<_> = runs.iter().flat_map(|run| compare::compare(recorded, run)).collect();

    println!("{}: {}", scenario["name"].str(), if differences.is_empty() { "matches" } else { "differs" });
    for difference in &differences {
        println!("  {difference}");
    }
    Ok(differences.is_empty())
}

fn play_all(
    scenario: &Value,
    times: usize,
    start: impl Fn() -> Result<ControlPlane, Failure>,
) -> Result<Vec<RunSummary>, Failure> {
    (0..times.max(1)).map(|_| ScenarioRunner::play(&start()?.endpoint, scenario)).collect()
}

/// Converts runs to the format of a recording.
fn recording(scenario: &Value, runs: &[RunSummary]) -> Value {
    let first = &runs[0];
    let responses: Value = first
        .responses
        .iter()
        .map(|(method, path, status)| value!([method, path, i64::from(*status)]))
        .collect();
    let timed_out_waits: Value =
        first.timed_out_waits.iter().map(|wait| Value::from(wait.as_str())).collect();
    let varies: Value = compare::varying_fields(runs).iter().map(|path| Value::from(path.as_str())).collect();

    let resources = runs.iter().flat_map(|run| run.counts.keys());
    let mut counts = Value::map();
    for resource in resources {
        for kind in KINDS {
            let per_run = runs.iter().map(|run| run.count(resource, kind));
            let least = per_run.clone().min().unwrap_or(0);
            let most = per_run.max().unwrap_or(0);
            counts.set(&[resource, kind], value!([least, most]));
        }
    }

    let mut state = Value::map();
    for (resource, objects) in &first.state {
        let mut by_name = Value::map();
        for (name, object) in objects {
            by_name.set(&[name], object);
        }
        state.set(&[resource], by_name);
    }

    let spread = |run: &RunSummary| {
        let mut spread = Value::map();
        for (node, pods) in &run.pods_per_node {
            spread.set(&[node], *pods);
        }
        spread
    };
    value!({
        "scenario": scenario, "runs": runs.len(), "answers": responses, "late": timed_out_waits, "counts": counts,
        "pods_per_node": runs.iter().map(spread).collect::<Value>(), "varies": varies, "final": state,
    })
}

/// The observed objects and events of the recorded resources.
#[derive(Default)]
struct Observed {
    live: BTreeMap<(GroupResource, ObjectKey), Value>,
    events: Vec<Event>,
}

struct ScenarioRunner {
    endpoint: Endpoint,
    scenario: Value,
    began: Instant,
    alive: Mutex<BTreeMap<String, bool>>,
    seen: Mutex<Observed>,
    is_over: AtomicBool,
}

impl ScenarioRunner {
    fn new(endpoint: &Endpoint, scenario: &Value) -> Arc<Self> {
        let nodes = scenario["nodes"].entries().map(|(name, _)| (name.to_string(), true)).collect();
        Arc::new(Self {
            endpoint: endpoint.clone(),
            scenario: scenario.clone(),
            began: Instant::now(),
            alive: Mutex::new(nodes),
            seen: Mutex::default(),
            is_over: AtomicBool::new(false),
        })
    }

    fn play(endpoint: &Endpoint, scenario: &Value) -> Result<RunSummary, Failure> {
        let player = Self::new(endpoint, scenario);
        let played = player.run();
        player.is_over.store(true, Ordering::Relaxed);
        Ok(summarise(scenario, played?))
    }

    /// Creates what scenarios begin with, and starts the kubelets.
    fn begin(self: &Arc<Self>) -> Result<(), Failure> {
        self.prepare()?;
        let kubelets = self.clone();
        std::thread::spawn(move || kubelets.kubelets());
        sleep(Duration::from_millis(500));
        Ok(())
    }

    fn run(self: &Arc<Self>) -> Result<RawRun, Failure> {
        self.begin()?;
        let mut played = RawRun::default();
        for step in self.scenario["steps"].items() {
            self.step(step, &mut played)?;
        }
        sleep(Duration::from_secs_f64(self.scenario["settle"].as_f64().unwrap_or(4.0)));
        let seen = locked(&self.seen);
        played.events.clone_from(&seen.events);
        // Each watch is in order; together they are by revision.
        played.events.sort_by_key(|event| event.revision);
        played.objects = seen.live.iter().map(|((resource, _), o)| (resource.clone(), o.clone())).collect();
        Ok(played)
    }

    fn send(
        &self,
        method: &str,
        path: &str,
        kind: &str,
        body: Option<&Value>,
    ) -> Result<(u16, Value), Failure> {
        let headers = vec![
            ("User-Agent".to_owned(), "script/1.0".to_owned()),
            ("Accept".to_owned(), "application/json".to_owned()),
            ("Content-Type".to_owned(), kind.to_owned()),
        ];
        let request = ApiRequest { method, path, headers, body: body.map(json::to_vec), lines: None };
        let answer = self.endpoint.send(&request);
        let answer = answer.map_err(|error| Failure::new(format!("{method} {path}: {error}"), ""))?;
        Ok((answer.status, json::parse(&answer.body).unwrap_or_default()))
    }

    /// Sends a request that must succeed.
    fn send_ok(&self, method: &str, path: &str, kind: &str, body: &Value) -> Result<Value, Failure> {
        match self.send(method, path, kind, Some(body))? {
            (200..=299, answer) => Ok(answer),
            (status, answer) => {
                Err(Failure::new(format!("{method} {path}: {status} {}", answer["message"].str()), ""))
            }
        }
    }

    fn prepare(self: &Arc<Self>) -> Result<(), Failure> {
        for object in kubelets::initial_objects() {
            self.send_ok("POST", collection(object.kind()), "application/json", &object)?;
        }

        // Wait for the objects that the controller manager creates in every namespace.
        for name in ["serviceaccounts/default", "configmaps/kube-root-ca.crt"] {
            let path = format!("/api/v1/namespaces/{NAMESPACE}/{name}");
            while self.send("GET", &path, "application/json", None)?.0 != 200 {
                sleep(POLL);
            }
        }

        for (name, spec) in self.scenario["nodes"].entries() {
            let [node, status, taints] = kubelets::node(name.as_str(), spec, &now());
            self.send_ok("POST", "/api/v1/nodes", "application/json", &node)?;
            self.send_ok("PATCH", &format!("/api/v1/nodes/{name}/status"), STRATEGIC, &status)?;
            self.send_ok("PATCH", &format!("/api/v1/nodes/{name}"), MERGE, &taints)?;
        }

        let runner = self.clone();
        std::thread::spawn(move || runner.heartbeat());
        sleep(Duration::from_millis(1500));

        // List each resource, and then watch it from the resource version of the list.
        for name in RECORDED {
            let (resource, group) = name.split_once('.').unwrap_or((name, ""));
            let resource = GroupResource::new(group, resource);
            let path = path_of(&resource);
            let (_, list) = self.send("GET", &path, "application/json", None)?;
            let mut seen = locked(&self.seen);
            for object in list["items"].items() {
                let key = ObjectKey::new(object.namespace(), object.name());
                seen.live.insert((resource.clone(), key), object.clone());
            }
            drop(seen);

            let runner = self.clone();
            let since = list["metadata"]["resourceVersion"].str().to_owned();
            std::thread::spawn(move || {
                let path = format!("{path}?watch=1&resourceVersion={since}&timeoutSeconds=900");
                // The watch ends with its server.
                let _ = runner.endpoint.follow(&path, |line| runner.record_event(&resource, line));
            });
        }
        Ok(())
    }

    fn record_event(&self, resource: &GroupResource, line: &str) {
        let Ok(event) = json::parse(line.as_bytes()) else { return };
        let kind = match event["type"].str() {
            "ADDED" => EventKind::Created,
            "MODIFIED" => EventKind::Updated,
            "DELETED" => EventKind::Deleted,
            _ => return,
        };
        let object = event["object"].clone();
        let key = ObjectKey::new(object.namespace(), object.name());
        let place = (resource.clone(), key.clone());
        let mut seen = locked(&self.seen);
        if kind == EventKind::Deleted {
            seen.live.remove(&place);
        } else {
            seen.live.insert(place, object.clone());
        }
        let revision = object["metadata"]["resourceVersion"].str().parse().unwrap_or(0);
        seen.events.push(Event { revision, kind, resource: resource.clone(), key, object, previous: None });
    }

    fn heartbeat(&self) {
        const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
        while !self.is_over.load(Ordering::Relaxed) {
            let nodes = locked(&self.alive).clone();
            for name in nodes.iter().filter(|(_, alive)| **alive).map(|(name, _)| name) {
                let lease = kubelets::lease(name, &moment().rfc3339_micros());
                let patch = value!({"spec": &lease["spec"]});
                let patched = self.send("PATCH", &format!("{LEASES}/{name}"), MERGE, Some(&patch));
                if patched.is_ok_and(|(status, _)| status == 404) {
                    let _ = self.send("POST", LEASES, "application/json", Some(&lease));
                }
            }
            sleep(HEARTBEAT);
        }
    }

    fn kubelets(&self) {
        let mut all = Kubelets::of(&self.scenario);
        let [pods, claims] = ["pods", "persistentvolumeclaims"].map(|name| GroupResource::new("", name));
        while !self.is_over.load(Ordering::Relaxed) {
            let live = locked(&self.seen).live.clone();
            let at = self.began.elapsed();
            let alive = locked(&self.alive).clone();
            for ((resource, _), object) in live.iter().filter(|(_, object)| object.namespace() == NAMESPACE) {
                let is_alive = || alive.get(object.node_name()).copied().unwrap_or(false);
                if *resource == pods && is_alive() {
                    self.execute(all.sync_pod(at, &now(), object));
                } else if *resource == claims {
                    self.execute(all.provision(at, object));
                }
            }
            sleep(POLL);
        }
    }

    /// Sends the request for an action. Errors are ignored, because the pod may be gone.
    fn execute(&self, action: Option<KubeletAction>) {
        let path = |pod: &str| format!("/api/v1/namespaces/{NAMESPACE}/pods/{pod}");
        let _ = match action {
            Some(KubeletAction::Report { pod, patch }) => {
                self.send("PATCH", &format!("{}/status", path(&pod)), STRATEGIC, Some(&patch))
            }
            Some(KubeletAction::Remove { pod, uid }) => {
                let options = value!({
                    "kind": "DeleteOptions", "apiVersion": "v1", "gracePeriodSeconds": 0, "preconditions": {"uid": uid},
                });
                self.send("DELETE", &path(&pod), "application/json", Some(&options))
            }
            Some(KubeletAction::Provision(volume)) => {
                self.send("POST", "/api/v1/persistentvolumes", "application/json", Some(&volume))
            }
            None => return,
        };
    }

    fn step(&self, step: &Value, played: &mut RawRun) -> Result<(), Failure> {
        if let Some(method) = step["do"].as_str() {
            let path = step["path"].str();
            let kind = step["type"].as_str().unwrap_or("application/json");
            let (status, _) = self.send(method, path, kind, step.get("body"))?;
            played.responses.push((method.to_owned(), path.to_owned(), status));
        } else if let Some(path) = step["wait"].as_str() {
            let end =
                Instant::now() + Duration::from_secs(step["within"].as_i64().unwrap_or(60).unsigned_abs());
            loop {
                let (status, document) = self.send("GET", path, "application/json", None)?;
                if kubelets::is_reached(step, status, &document) {
                    break;
                }
                if Instant::now() > end {
                    played.timed_out_waits.push(format!("{path} {}", step["pointer"].str()));
                    break;
                }
                sleep(POLL);
            }
        } else if let Some(seconds) = step["sleep"].as_f64() {
            sleep(Duration::from_secs_f64(seconds));
        } else if let Some(node) = step["node"].as_str() {
            locked(&self.alive).insert(node.to_owned(), step["alive"].bool());
        } else {
            return Err(Failure::new(format!("an unknown step: {}", json::to_string(step)), ""));
        }
        Ok(())
    }
}

/// Locks; a thread that panicked has left nothing half done.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn moment() -> Time {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Time::from_nanos(i64::try_from(since.as_nanos()).unwrap_or(i64::MAX))
}

fn now() -> Value {
    moment().into()
}

fn path_of(resource: &GroupResource) -> String {
    let name = &resource.resource;
    if resource.group.is_empty() {
        format!("/api/v1/{name}")
    } else {
        format!("/apis/{}/v1/{name}", resource.group)
    }
}

/// Returns where objects are created that scenarios begin with.
fn collection(kind: &str) -> &'static str {
    match kind {
        "StorageClass" => "/apis/storage.k8s.io/v1/storageclasses",
        "PriorityClass" => "/apis/scheduling.k8s.io/v1/priorityclasses",
        _ => "/api/v1/namespaces",
    }
}
