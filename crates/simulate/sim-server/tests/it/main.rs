//! What clients of a served cluster rely on.

mod client;

use apiserver::{ServerOptions, TokenTable, User};
use client::{Client, Lines, Protocol, TOKEN};
use controlplane::{Cluster, ClusterConfig};
use http_body_util::BodyExt;
use object::{ObjectExt, Value, value};
use schema::KubernetesVersion;
use sim_server::{ServeError, ServeOptions, SimServer, Speed, StateDirectory};
use std::pin::pin;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a runtime"));

/// An API server and etcd alone.
fn small(state: Option<store::Snapshot>) -> ClusterConfig {
    let mut sim = sim::Config::with_seed(1);
    let near = sim::LinkConfig::latency(Duration::ZERO, Duration::ZERO);
    (sim.network.link, sim.network.loopback) = (near, near);
    let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim);
    let tokens = TokenTable::default().with(TOKEN, User::new("admin", &["system:masters"]));
    config.api = ServerOptions { tokens, ..ServerOptions::default() };
    (config.controller_managers, config.schedulers) = (0, 0);
    (config.provisioner, config.attacher) = (false, false);
    (config.etcd.write_min, config.etcd.write_max) = (Duration::ZERO, Duration::ZERO);
    config.state = state;
    config
}

fn bare(state: Option<store::Snapshot>) -> Result<Cluster, ServeError> {
    Ok(Cluster::new(small(state))?)
}

fn up() -> SimServer {
    SimServer::start(RUNTIME.handle(), ServeOptions::default(), || bare(None)).expect("up")
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    let within = async { tokio::time::timeout(Duration::from_secs(60), future).await };
    RUNTIME.block_on(within).expect("it is over within a minute")
}

fn config_map(name: &str, data: &str) -> Value {
    value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"k": data}})
}

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

fn stop(server: SimServer) {
    server.stop_handle().stop();
    server.until_stopped().expect("a good end");
}

#[test]
#[ignore = "slow"]
fn http1_and_http2_are_supported() {
    let server = up();
    for (protocol, name) in [(Protocol::Http1, "one"), (Protocol::Http2, "two")] {
        block_on(async {
            let mut client = Client::new(&server, protocol).await;
            let (code, created) = client.ask("POST", MAPS, Some(&config_map(name, "x"))).await;
            assert_eq!((code, created.name()), (201, name), "{protocol:?}");
            // A second request on the same connection.
            let (code, found) = client.ask("GET", &format!("{MAPS}/{name}"), None).await;
            assert_eq!((code, found["data"]["k"].str()), (200, "x"), "{protocol:?}");
        });
    }
    stop(server);
}

#[test]
#[ignore = "slow"]
fn requests_without_valid_credentials_are_rejected() {
    let server = up();
    block_on(async {
        let mut client = Client::new(&server, Protocol::Http2).await.with_token(Some("wrong"));
        assert_eq!(client.ask("GET", MAPS, None).await.0, 401);
        let mut client = client.with_token(None);
        assert_eq!(client.ask("GET", MAPS, None).await.0, 403);
    });
    stop(server);
}

#[test]
#[ignore = "slow"]
fn a_certificate_from_the_cluster_ca_authenticates_its_user() {
    let server = up();
    let authority = server.authority();
    let key = rcgen::KeyPair::generate().expect("a key");
    let issuer = rcgen::Issuer::from_ca_cert_pem(
        &authority.certificate,
        rcgen::KeyPair::from_pem(&authority.key).expect("a key"),
    );
    let mut params = rcgen::CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(rcgen::DnType::CommonName, "operator");
    params.distinguished_name.push(rcgen::DnType::OrganizationName, "system:masters");
    params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ClientAuth];
    let certificate = params.signed_by(&key, &issuer.expect("an issuer")).expect("signed");
    block_on(async {
        let identity = (certificate.pem(), key.serialize_pem());
        let tls = client::tls(&authority.certificate, Protocol::Http2, Some((&identity.0, &identity.1)));
        let mut client = Client::connect(server.address(), &tls, Protocol::Http2).await;
        assert_eq!(client.ask("GET", MAPS, None).await.0, 200);
    });
    stop(server);
}

#[test]
#[ignore = "slow"]
fn a_watch_streams_changes_as_they_happen() {
    let server = up();
    for protocol in [Protocol::Http1, Protocol::Http2] {
        block_on(async {
            let mut reader = Client::new(&server, protocol).await;
            let mut writer = Client::new(&server, protocol).await;
            let (_, list) = writer.ask("GET", MAPS, None).await;
            let revision = list["metadata"]["resourceVersion"].str();
            let path = format!("{MAPS}?watch=true&resourceVersion={revision}");
            let mut events = Lines::new(reader.send("GET", &path, &[], "").await.expect("a watch"));
            let name = format!("{protocol:?}").to_lowercase();
            writer.ask("POST", MAPS, Some(&config_map(&name, "1"))).await;
            let event = events.next().await.expect("an event");
            assert_eq!((event["type"].str(), event["object"].name()), ("ADDED", &*name));
            writer.ask("DELETE", &format!("{MAPS}/{name}"), None).await;
            assert_eq!(events.next().await.expect("an event")["type"], "DELETED");
        });
    }
    stop(server);
}

#[test]
#[ignore = "slow"]
fn a_connection_carries_a_hundred_requests_at_once_and_the_next_one_waits() {
    let server = up();
    block_on(async {
        let mut client = Client::new(&server, Protocol::Http2).await;
        let mut watches = Vec::new();
        for _ in 0..100 {
            watches.push(client.send("GET", &format!("{MAPS}?watch=true"), &[], "").await.expect("a watch"));
        }
        let mut next = pin!(client.ask("GET", MAPS, None));
        let early = tokio::time::timeout(Duration::from_millis(500), next.as_mut()).await;
        assert!(early.is_err(), "it is the 101st");
        watches.pop();
        assert_eq!(next.await.0, 200);
    });
    stop(server);
}

#[test]
#[ignore = "slow"]
fn a_watch_without_a_timeout_uses_that_of_the_server() {
    let start = || {
        let min_request_timeout = Duration::from_secs(1);
        Ok(Cluster::new(ClusterConfig { min_request_timeout, ..small(None) })?)
    };
    let server = SimServer::start(RUNTIME.handle(), ServeOptions::default(), start).expect("up");
    block_on(async {
        let mut client = Client::new(&server, Protocol::Http1).await;
        let (_, list) = client.ask("GET", MAPS, None).await;
        let revision = list["metadata"]["resourceVersion"].str();
        let begin = Instant::now();
        let path = format!("{MAPS}?watch=true&resourceVersion={revision}");
        let watch = client.send("GET", &path, &[], "").await;
        assert_eq!(Lines::new(watch.expect("a watch")).next().await, None);
        assert!(begin.elapsed() >= Duration::from_secs(1), "{:?}", begin.elapsed());
    });
    stop(server);
}

#[test]
#[ignore = "slow"]
fn a_stalled_reader_blocks_no_other_client_and_loses_its_watch() {
    let server = up();
    block_on(async {
        let mut slow = Client::new(&server, Protocol::Http1).await;
        let path = format!("{MAPS}?watch=true");
        let mut stuck = Lines::new(slow.send("GET", &path, &[], "").await.expect("a watch"));
        let mut quick = Client::new(&server, Protocol::Http1).await;
        let mut events = Lines::new(quick.send("GET", &path, &[], "").await.expect("a watch"));
        let mut writer = Client::new(&server, Protocol::Http2).await;
        // Far more than sockets and buffers hold.
        let rounds = 1500;
        let data = "x".repeat(50_000);
        writer.ask("POST", MAPS, Some(&config_map("big", "0"))).await;
        for round in 0..rounds {
            let map = config_map("big", &format!("{round}{data}"));
            assert_eq!(writer.ask("PUT", &format!("{MAPS}/big"), Some(&map)).await.0, 200);
            events.next().await.expect("the quick reader is told of all");
        }
        let mut received = 0;
        while stuck.next().await.is_some() {
            received += 1;
        }
        assert!(
            received < rounds,
            "the slow reader was told of {received} changes, which must have been kept for it"
        );
    });
    stop(server);
}

#[test]
#[ignore = "slow"]
fn large_responses_are_compressed_for_clients_that_accept_gzip() {
    let server = up();
    block_on(async {
        let mut client = Client::new(&server, Protocol::Http2).await;
        client.ask("POST", MAPS, Some(&config_map("large", &"seaworthy ".repeat(30_000)))).await;
        client.ask("POST", MAPS, Some(&config_map("small", "x"))).await;
        let gzip = [("accept-encoding", "gzip")];
        let packed = client.send("GET", &format!("{MAPS}/large"), &gzip, "").await.expect("an answer");
        assert_eq!(packed.headers()["content-encoding"], "gzip");
        let bytes = packed.into_body().collect().await.expect("all").to_bytes();
        assert!(bytes.len() < 30_000 && bytes.starts_with(&[0x1f, 0x8b]), "{} bytes", bytes.len());
        for (path, headers) in [("large", &[][..]), ("small", &gzip[..])] {
            let plain = client.send("GET", &format!("{MAPS}/{path}"), headers, "").await.expect("an answer");
            assert!(!plain.headers().contains_key("content-encoding"), "{path}");
        }
    });
    stop(server);
}

#[test]
#[ignore = "slow"]
fn an_oversized_body_is_rejected_as_too_large() {
    let server = up();
    block_on(async {
        let mut client = Client::new(&server, Protocol::Http1).await;
        let (code, status) = client.ask("POST", MAPS, Some(&config_map("huge", &"x".repeat(4 << 20)))).await;
        assert_eq!((code, status["reason"].str()), (413, "RequestEntityTooLarge"));
    });
    stop(server);
}

#[test]
#[ignore = "slow"]
fn a_cluster_keeps_its_objects_across_a_restart() {
    let directory = host::files::temporary_directory("state").expect("a directory");
    let open = || StateDirectory::open(directory.path()).expect("a folder");
    let (state, kept) = open();
    assert!(kept.state.is_none());
    let options = |state| ServeOptions { state: Some(state), ..ServeOptions::default() };
    let server = SimServer::start(RUNTIME.handle(), options(state), || bare(None)).expect("up");
    let revision = block_on(async {
        let mut client = Client::new(&server, Protocol::Http1).await;
        client.ask("POST", MAPS, Some(&config_map("kept", "1"))).await;
        client.ask("POST", MAPS, Some(&config_map("gone", "1"))).await;
        client.ask("DELETE", &format!("{MAPS}/gone"), None).await;
        client.ask("GET", MAPS, None).await.1["metadata"]["resourceVersion"].str().to_owned()
    });
    stop(server);
    let (state, kept) = open();
    let server =
        SimServer::start(RUNTIME.handle(), options(state), move || bare(kept.state)).expect("up again");
    block_on(async {
        let mut client = Client::new(&server, Protocol::Http1).await;
        let (_, list) = client.ask("GET", MAPS, None).await;
        let names: Vec<&str> = list["items"].items().iter().map(ObjectExt::name).collect();
        assert_eq!(names, ["kept"]);
        assert_eq!(list["metadata"]["resourceVersion"], *revision);
    });
    stop(server);
}

#[test]
fn simulated_time_runs_at_the_requested_speed() {
    for (speed, passes) in [(Speed::Times(1000.0), true), (Speed::Max, true), (Speed::Step, false)] {
        let server =
            SimServer::start(RUNTIME.handle(), ServeOptions { speed, ..ServeOptions::default() }, || {
                bare(None)
            })
            .expect("up");
        block_on(async {
            let mut client = Client::new(&server, Protocol::Http1).await;
            let (_, first) = client.ask("POST", MAPS, Some(&config_map("first", "1"))).await;
            tokio::time::sleep(Duration::from_millis(100)).await;
            let (_, second) = client.ask("POST", MAPS, Some(&config_map("second", "1"))).await;
            let differ = first["metadata"]["creationTimestamp"] != second["metadata"]["creationTimestamp"];
            assert_eq!(differ, passes, "{speed}: {first} {second}");
        });
        stop(server);
    }
}

#[test]
fn initial_objects_are_created_at_the_same_instant_on_a_slow_machine() {
    let created_after = |delay| {
        let options =
            ServeOptions { speed: Speed::Times(100.0), holds_clock: true, ..ServeOptions::default() };
        let server = SimServer::start(RUNTIME.handle(), options, || bare(None)).expect("up");
        std::thread::sleep(delay);
        let schema = schema::Schema::for_version(KubernetesVersion::V1_36);
        assert!(server.create(schema, &[config_map("first", "1")]).is_empty());

        let (code, first) = block_on(async {
            let mut client = Client::new(&server, Protocol::Http1).await;
            client.ask("GET", &format!("{MAPS}/first"), None).await
        });
        assert_eq!(code, 200);
        stop(server);
        first
    };

    assert_eq!(created_after(Duration::ZERO), created_after(Duration::from_millis(200)));
}
