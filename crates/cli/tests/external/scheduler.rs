//! Compares the simulated scheduler's filters with a real kube-scheduler on generated cases.
//!
//! A scheduler extender sees the nodes that pass all filters and rejects them by name, so that each pod stays pending and its
//! condition tells the whole verdict. `SEAWORTHY_SEED=100` plays the cases from that seed on instead of the recorded ones.
//! CI plays only the first cases, so record them with `UPDATE_EXPECT=1 cargo xtask sweeps external::scheduler`.

use crate::external::control_plane::ControlPlane;
use crate::external::real_control_plane::installed;
use conformance::scheduling::{
    Case, RELEASE, SEEDS, Verdict, Write, disagreements, ephemeral_claims, resource_of,
};
use kubeclient::{Client, MERGE_PATCH};
use object::{ObjectExt, Value, json, value};
use testkit::{HttpReply, HttpServer, with_tools};

const FEASIBLE: &str = "feasible:";

fn configure_scheduler(plane: &ControlPlane, extender: &HttpServer) {
    let scheduler = value!({
        "apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
        "clientConnection": {"kubeconfig": "kubeconfig", "qps": 1000, "burst": 1000},
        "leaderElection": {"leaderElect": false},
        "extenders": [{"urlPrefix": extender.url(), "filterVerb": "filter", "nodeCacheCapable": true}],
    });
    plane.directory.write("scheduler.json", json::to_string(&scheduler));
}

/// Sets up a case, returns its verdicts, and removes it again.
async fn play(plane: &ControlPlane, client: &Client, case: &Case) -> Vec<Verdict> {
    let created = set_up(client, case).await;

    // A new scheduler has seen all objects before it judges the first pod.
    let scheduler = plane.spawn("kube-scheduler", "--config=scheduler.json --secure-port=0");
    let mut verdicts = Vec::new();
    for pod in &case.pending {
        let judged = async || verdict(&client.get(&path(pod)).await.unwrap());
        verdicts.push(plane.wait("kube-scheduler", judged).await);
    }
    drop(scheduler);

    for object in created {
        client.delete(&path(&object), Some(&value!({"gracePeriodSeconds": 0}))).await.unwrap();
    }
    verdicts
}

fn collection(object: &Value) -> String {
    let root = if object.api_version() == "v1" { "api" } else { "apis" };
    let namespace = if object.namespace().is_empty() {
        String::new()
    } else {
        format!("/namespaces/{}", object.namespace())
    };
    format!("/{root}/{}{namespace}/{}", object.api_version(), resource_of(object).resource)
}

fn path(object: &Value) -> String {
    format!("{}/{}", collection(object), object.name())
}

/// Makes the writes of a case, and returns the objects to delete afterwards.
async fn set_up(client: &Client, case: &Case) -> Vec<Value> {
    let mut created = Vec::new();
    for write in &case.writes {
        match write {
            // No controller would complete the deletion of a namespace, so all cases share them.
            Write::Create(namespace) if namespace.kind() == "Namespace" => {
                if client.get(&path(namespace)).await.is_err() {
                    client.create(&collection(namespace), namespace).await.unwrap();
                }
            }
            Write::Create(object) => {
                let stored = client.create(&collection(object), object).await.unwrap();
                for claim in ephemeral_claims(&stored) {
                    created.push(client.create(&collection(&claim), &claim).await.unwrap());
                }
                created.push(stored);
            }
            Write::Patch(object, subresource, patch) => {
                let path = format!("{}/{subresource}", path(object));
                client.patch(path.trim_end_matches('/'), MERGE_PATCH, patch).await.unwrap();
            }
            Write::Delete(pod) => drop(client.delete(&path(pod), None).await.unwrap()),
        }
    }
    created
}

fn reject_all(request: &testkit::HttpRequest) -> HttpReply {
    let mut failed = Value::map();
    for node in json::parse(request.body.as_bytes()).unwrap()["NodeNames"].items() {
        failed.set(&[node.str()], format!("{FEASIBLE}{}", node.str()));
    }
    HttpReply::json(200, json::to_vec(&value!({"NodeNames": [], "FailedAndUnresolvableNodes": failed})))
}

/// Reads a message such as `0/6 nodes are available: 1 feasible:n1, 5 Insufficient cpu. preemption: …`.
fn verdict(pod: &Value) -> Option<Verdict> {
    let condition = pod.condition("PodScheduled");
    let message = condition["message"].as_str()?;
    assert!(condition["reason"] == "Unschedulable", "{}: {message}", pod.name());

    let (_, reasons) = message.split_once("available: ").unwrap();
    let parts = reasons.split(". ").next().unwrap().trim_end_matches('.').split(", ");
    let nodes = parts.clone().filter_map(|part| Some(part.split_once(FEASIBLE)?.1)).collect();
    Some(Verdict::new(nodes, parts.filter(|part| !part.contains(FEASIBLE))))
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn generated_pods_fit_on_the_same_nodes_as_with_kube_scheduler() {
    with_tools(|| {
        let binaries = installed(RELEASE)?.join("bin");
        let first: u64 = std::env::var("SEAWORTHY_SEED").map_or(0, |seed| seed.parse().unwrap());
        let extender = HttpServer::start(reject_all);

        let mut recording =
            format!("# SEED: FEASIBLE NODES | REASONS OF THE OTHERS, from kube-scheduler {RELEASE}\n");
        let mut found = Vec::new();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let (plane, client) = runtime.block_on(ControlPlane::start(binaries));
        configure_scheduler(&plane, &extender);
        let all = SEEDS.count();
        let played = testkit::sweep(all / 10, all);
        for seed in SEEDS.take(played).map(|seed| first + seed) {
            let verdicts = runtime.block_on(play(&plane, &client, &Case::generate(seed)));
            recording.extend(verdicts.iter().map(|verdict| format!("{seed}: {verdict}\n")));
            found.extend(disagreements(seed, &verdicts));
        }

        let name = "../testing/conformance/recordings/scheduling.txt";
        if first == 0 && played == all {
            testkit::expect_file(name, &recording);
        } else if first == 0 {
            let recorded = std::fs::read_to_string(testkit::in_crate(name)).unwrap();
            assert_eq!(recording, recorded[..recording.len()], "the start of {name}");
        }

        let total = recording.lines().count() - 1;
        assert!(found.is_empty(), "{} of {total} pods differ:\n{}", found.len(), found.join("\n"));
        Ok(())
    });
}
