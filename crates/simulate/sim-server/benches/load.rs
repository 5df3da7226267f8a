//! Requests a second and their 99th percentile: over HTTPS, beside the same requests without a network, and beside other
//! servers on loopback.
//!
//! `cargo xtask bench-load` runs this beside the real control plane. Servers are named as arguments, `NAME=PORT,FILE` with a
//! file that holds the certificate of their authority, a kubeconfig or PEM, and know the token `admintoken`. Without any, a
//! cluster is served here.

#![expect(clippy::print_stdout, reason = "a bench prints what it measured")]

#[path = "../tests/it/client.rs"]
#[expect(dead_code, reason = "the tests use the rest of it")]
mod client;

use apiserver::{MemoryDriver, Request, Server, ServerOptions, TokenTable, User};
use base64ct::{Base64, Encoding};
use client::{Client, Protocol, TOKEN};
use controlplane::{Cluster, ClusterConfig};
use http_body_util::BodyExt;
use object::{GroupVersionResource, Time, Value, json, value};
use schema::KubernetesVersion;
use sim_server::{ServeOptions, SimServer};
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;

/// How many requests are under way at once.
const CLIENTS: usize = 16;
/// How many pods there are in the end.
const PODS: usize = 10_000;
/// How many single reads are made.
const GETS: usize = 10_000;
/// How often all pods are listed.
const LISTS: usize = 20;
/// How many watches are open, on how many connections.
const WATCHERS: usize = 1_000;
const WATCH_CONNECTIONS: usize = 50;
/// How many changes all of them are told of.
const CHANGES: usize = 100;

/// How long each of some requests took, and all together.
struct Timing {
    each: Vec<Duration>,
    all: Duration,
}

impl Timing {
    fn row(&mut self, name: &str, what: &str) {
        self.each.sort();
        let at = |part: f64| self.each[((self.each.len() - 1) as f64 * part) as usize].as_secs_f64() * 1e3;
        let rate = self.each.len() as f64 / self.all.as_secs_f64();
        println!(
            "{what:<28} {name:<22} {rate:>10.0}/s   median {:>8.2} ms   p99 {:>8.2} ms",
            at(0.5),
            at(0.99)
        );
    }
}

fn pod(index: usize) -> Value {
    value!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {
            "name": format!("load-{index}"), "namespace": "default", "labels": {"app": "load", "index": index.to_string()},
            "annotations": {"example.com/owner": "the load bench", "example.com/checksum": "0123456789abcdef0123456789abcdef"},
        },
        "spec": {
            "nodeName": "nowhere", "automountServiceAccountToken": false,
            "containers": [{
                "name": "main", "image": "registry.example.com/load/main:1.2.3",
                "env": [{"name": "MODE", "value": "bench"}, {"name": "LEVEL", "value": "info"}],
                "ports": [{"containerPort": 8080, "name": "http"}],
                "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "64Mi"}},
                "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}},
            }],
        },
    })
}

const PODS_PATH: &str = "/api/v1/namespaces/default/pods";

/// A server that is measured.
struct Target {
    name: String,
    address: SocketAddr,
    tls: TlsConnector,
}

impl Target {
    async fn client(&self) -> Client {
        Client::connect(self.address, &self.tls, Protocol::Http2).await.with_token(Some(TOKEN))
    }

    /// Sends `count` requests over some connections; each must succeed.
    async fn measure(
        &self,
        count: usize,
        clients: usize,
        request: fn(usize) -> (&'static str, String, Vec<u8>),
    ) -> Timing {
        let mut tasks = JoinSet::new();
        let connected: Vec<Client> = {
            let mut connected = Vec::new();
            for _ in 0..clients {
                connected.push(self.client().await);
            }
            connected
        };
        let began = Instant::now();
        for (first, mut client) in connected.into_iter().enumerate() {
            tasks.spawn(async move {
                let mut each = Vec::new();
                for index in (first..count).step_by(clients) {
                    let (method, path, body) = request(index);
                    let sent = Instant::now();
                    let headers = [("content-type", "application/json")];
                    let answer = client.send(method, &path, &headers, body).await.expect("an answer");
                    assert!(answer.status().is_success(), "{method} {path}: {}", answer.status());
                    let mut body = answer.into_body();
                    while let Some(frame) = body.frame().await {
                        frame.expect("the answer is whole");
                    }
                    each.push(sent.elapsed());
                }
                each
            });
        }
        let each = tasks.join_all().await.concat();
        Timing { each, all: began.elapsed() }
    }

    /// Changes one object again and again while many watch; the times are those until each watcher was told.
    async fn fan_out(&self) -> Timing {
        let mut writer = self.client().await;
        let (_, created) = writer
            .ask(
                "POST",
                "/api/v1/namespaces/default/configmaps",
                Some(&value!({"metadata": {"name": "told"}})),
            )
            .await;
        let revision = created["metadata"]["resourceVersion"].str().to_owned();

        let mut tasks = JoinSet::new();
        let (ready, mut opened) = tokio::sync::mpsc::unbounded_channel();
        let (record_sent, sent_times) = tokio::sync::watch::channel(Vec::<Instant>::new());
        for _ in 0..WATCH_CONNECTIONS {
            let mut client = self.client().await;
            for _ in 0..WATCHERS / WATCH_CONNECTIONS {
                let path =
                    format!("/api/v1/namespaces/default/configmaps?watch=true&resourceVersion={revision}");
                let mut events = client.send("GET", &path, &[], "").await.expect("a watch").into_body();
                let ready = ready.clone();
                let sent_times = sent_times.clone();
                tasks.spawn(async move {
                    let _ = ready.send(());
                    let mut latencies = Vec::with_capacity(CHANGES);
                    while latencies.len() < CHANGES {
                        let frame = events.frame().await.expect("the watch goes on").expect("a frame");
                        let arrived = Instant::now();
                        // Each event is one line, and a frame may hold several.
                        let ends =
                            frame.data_ref().map_or(0, |data| data.split(|byte| *byte == b'\n').count() - 1);
                        for _ in 0..ends {
                            let sent = sent_times.borrow()[latencies.len()];
                            latencies.push(arrived - sent);
                        }
                    }
                    latencies
                });
            }
        }

        for _ in 0..WATCHERS {
            opened.recv().await.expect("every watch opens");
        }

        let began = Instant::now();
        for change in 0..CHANGES {
            record_sent.send_modify(|times| times.push(Instant::now()));
            let body = json::to_vec(&value!({"data": {"change": change.to_string()}}));
            let headers = [("content-type", "application/merge-patch+json")];
            let path = "/api/v1/namespaces/default/configmaps/told";
            let response = writer.send("PATCH", path, &headers, body).await.expect("an answer");
            assert!(response.status().is_success());
            response.into_body().collect().await.expect("whole");
        }

        let each = tasks.join_all().await.concat();
        Timing { each, all: began.elapsed() }
    }
}

fn create(index: usize) -> (&'static str, String, Vec<u8>) {
    ("POST", PODS_PATH.to_owned(), json::to_vec(&pod(index)))
}

fn get(index: usize) -> (&'static str, String, Vec<u8>) {
    ("GET", format!("{PODS_PATH}/load-{}", index % PODS), Vec::new())
}

fn list(_: usize) -> (&'static str, String, Vec<u8>) {
    ("GET", PODS_PATH.to_owned(), Vec::new())
}

async fn over_https(target: &Target) {
    let name = &target.name;
    target.measure(PODS, CLIENTS, create).await.row(name, "create a pod");
    target.measure(GETS, CLIENTS, get).await.row(name, "get a pod");
    target.measure(LISTS, 2, list).await.row(name, "list 10,000 pods");
    target.fan_out().await.row(name, "tell 1,000 watchers");
}

/// The same requests as trees, handled by the request machine alone.
fn without_a_network() {
    let server = Server::new(KubernetesVersion::V1_36);
    let driver = MemoryDriver::new(Time::from_unix_seconds(1_790_000_000));
    let pods = GroupVersionResource::new("", "v1", "pods");
    let namespace = GroupVersionResource::new("", "v1", "namespaces");
    driver.handle(&server, Request::create(&namespace, value!({"metadata": {"name": "default"}})));
    let account = value!({"metadata": {"name": "default", "namespace": "default"}});
    driver.handle(&server, Request::create(&GroupVersionResource::new("", "v1", "serviceaccounts"), account));
    let measure = |count: usize, what: &str, request: &dyn Fn(usize) -> Request| {
        let requests: Vec<Request> = (0..count).map(request).collect();
        let began = Instant::now();
        let timed = |request: Request| {
            let sent = Instant::now();
            assert!(driver.handle(&server, request).is_success(), "{what}");
            sent.elapsed()
        };
        let each = requests.into_iter().map(timed).collect();
        Timing { each, all: began.elapsed() }.row("in process", what);
    };
    measure(PODS, "create a pod", &|index| Request::create(&pods, pod(index)));
    measure(GETS, "get a pod", &|index| Request::get(&pods, "default", &format!("load-{}", index % PODS)));
    measure(LISTS, "list 10,000 pods", &|_| Request::list(&pods, "default"));
}

fn serve_here(runtime: &tokio::runtime::Handle) -> SimServer {
    let make = || {
        let mut sim = sim::Config::with_seed(1);
        let near = sim::LinkConfig::latency(Duration::ZERO, Duration::ZERO);
        (sim.network.link, sim.network.loopback) = (near, near);
        let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim);
        let tokens = TokenTable::default().with(TOKEN, User::new("admin", &["system:masters"]));
        config.api = ServerOptions { tokens, ..ServerOptions::default() };
        (config.etcd.write_min, config.etcd.write_max) = (Duration::ZERO, Duration::ZERO);
        Ok(Cluster::new(config)?)
    };
    SimServer::start(runtime, ServeOptions::default(), make).expect("up")
}

/// Returns the certificates in a file, of a kubeconfig those of its first cluster.
fn authority(text: &str) -> String {
    if text.contains("BEGIN CERTIFICATE") {
        return text.to_owned();
    }
    let config = object::yaml::parse(text).expect("a kubeconfig");
    let data = config["clusters"][0]["cluster"]["certificate-authority-data"].str();
    String::from_utf8(Base64::decode_vec(data).expect("base64")).expect("PEM")
}

fn main() {
    let servers: Vec<String> = std::env::args().skip(1).filter(|argument| argument.contains('=')).collect();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime");
    without_a_network();
    if servers.is_empty() {
        let server = serve_here(runtime.handle());
        let tls = client::tls(&server.authority().certificate, Protocol::Http2, None);
        let target = Target { name: "seaworthy over HTTPS".to_owned(), address: server.address(), tls };
        runtime.block_on(over_https(&target));
        server.stop_handle().stop();
        server.until_stopped().expect("a good end");
    }
    for server in servers {
        let (name, rest) = server.split_once('=').expect("NAME=PORT,FILE");
        let (port, file) = rest.split_once(',').expect("NAME=PORT,FILE");
        let address = SocketAddr::from(([127, 0, 0, 1], port.parse().expect("a port")));
        let tls =
            client::tls(&authority(&std::fs::read_to_string(file).expect("a file")), Protocol::Http2, None);
        let target = Target { name: name.to_owned(), address, tls };
        runtime.block_on(over_https(&target));
    }
}
