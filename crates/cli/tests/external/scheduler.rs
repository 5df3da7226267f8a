//! Compares the simulated scheduler's filters with a real kube-scheduler on generated cases.
//!
//! A scheduler extender sees the nodes that pass all filters and rejects them by name, so that each pod stays pending and its
//! condition tells the whole verdict. `SEAWORTHY_SEED=100` plays the cases from that seed on instead of the recorded ones.
//! CI plays only the first cases, so record them with `UPDATE_EXPECT=1 cargo xtask sweeps external::scheduler`.

use crate::external::real_control_plane::installed;
use conformance::scheduling::{
    Case, RELEASE, SEEDS, Verdict, Write, disagreements, ephemeral_claims, resource_of,
};
use host::process::Child;
use kubeclient::{Client, ClientConfig, Impersonation, MERGE_PATCH};
use object::{ObjectExt, Value, json, value};
use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use testkit::{HttpReply, HttpServer, TestDir, with_tools};

const FEASIBLE: &str = "feasible:";

/// The processes come first, because they must end before their directory is removed.
struct ControlPlane {
    processes: Vec<Child>,
    binaries: PathBuf,
    directory: TestDir,
}

impl ControlPlane {
    fn spawn(&self, program: &str, arguments: &str) -> Child {
        let log = File::create(self.directory.path().join(format!("{program}.log"))).unwrap();
        let mut command = Command::new(self.binaries.join(program));
        command.args(arguments.split_whitespace()).env_clear().current_dir(self.directory.path());
        Child::spawn(command.stdout(log.try_clone().unwrap()).stderr(log)).unwrap()
    }

    /// Waits until `observe` returns a value, or fails with the log of a program.
    async fn wait<T>(&self, program: &str, observe: impl AsyncFn() -> Option<T>) -> T {
        for _ in 0..1200 {
            if let Some(observed) = observe().await {
                return observed;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("{}", std::fs::read_to_string(self.directory.path().join(format!("{program}.log"))).unwrap());
    }

    async fn start(binaries: PathBuf, extender: &HttpServer) -> (Self, Client) {
        let mut plane = Self { processes: Vec::new(), binaries, directory: TestDir::new() };
        let port = testkit::free_port();
        let serving = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let token = object::sha256::sha256_hex(serving.signing_key.serialize_pem().as_bytes());
        plane.directory.write("serving.crt", serving.cert.pem());
        plane.directory.write("serving.key", serving.signing_key.serialize_pem());
        plane.directory.write("tokens.csv", format!("{token},test,test,system:masters\n"));

        let kubeconfig = value!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": format!("https://127.0.0.1:{port}"), "certificate-authority": "serving.crt",
            }}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        });
        let kubeconfig = plane.directory.write("kubeconfig", json::to_string(&kubeconfig));
        let scheduler = value!({
            "apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
            "clientConnection": {"kubeconfig": "kubeconfig", "qps": 1000, "burst": 1000},
            "leaderElection": {"leaderElect": false},
            "extenders": [{"urlPrefix": extender.url(), "filterVerb": "filter", "nodeCacheCapable": true}],
        });
        plane.directory.write("scheduler.json", json::to_string(&scheduler));

        let etcd = "--data-dir=etcd --unsafe-no-fsync --initial-cluster=default=unix://peer:0
            --listen-client-urls=unix://client:0 --advertise-client-urls=unix://client:0
            --listen-peer-urls=unix://peer:0 --initial-advertise-peer-urls=unix://peer:0";
        let api_server = format!(
            "--etcd-servers=unix://client:0 --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={port}
            --tls-cert-file=serving.crt --tls-private-key-file=serving.key --token-auth-file=tokens.csv
            --authorization-mode=RBAC --endpoint-reconciler-type=none --service-cluster-ip-range=10.96.0.0/16
            --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=serving.crt
            --service-account-signing-key-file=serving.key
            --disable-admission-plugins=ServiceAccount,StorageObjectInUseProtection"
        );
        plane.processes = vec![plane.spawn("etcd", etcd), plane.spawn("kube-apiserver", &api_server)];

        let config = ClientConfig {
            kubeconfigs: vec![kubeconfig],
            all_must_exist: true,
            context: None,
            in_cluster: false,
            request_timeout: Duration::from_secs(60),
            impersonate: Impersonation::default(),
        };
        let client = Client::open(&config).await.unwrap();
        plane.wait("kube-apiserver", async || client.get("/api/v1/namespaces/default").await.ok()).await;
        (plane, client)
    }

    /// Sets up a case, returns its verdicts, and removes it again.
    async fn play(&self, client: &Client, case: &Case) -> Vec<Verdict> {
        let created = set_up(client, case).await;

        // A new scheduler has seen all objects before it judges the first pod.
        let scheduler = self.spawn("kube-scheduler", "--config=scheduler.json --secure-port=0");
        let mut verdicts = Vec::new();
        for pod in &case.pending {
            let judged = async || verdict(&client.get(&path(pod)).await.unwrap());
            verdicts.push(self.wait("kube-scheduler", judged).await);
        }
        drop(scheduler);

        for object in created {
            client.delete(&path(&object), Some(&value!({"gracePeriodSeconds": 0}))).await.unwrap();
        }
        verdicts
    }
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
        let (plane, client) = runtime.block_on(ControlPlane::start(binaries, &extender));
        let all = SEEDS.count();
        let played = testkit::sweep(all / 10, all);
        for seed in SEEDS.take(played).map(|seed| first + seed) {
            let verdicts = runtime.block_on(plane.play(&client, &Case::generate(seed)));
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
