//! External clients are served like all others, and faults select them by name.

use apiserver::{HttpBody, HttpRequest, ServerOptions, TokenTable, User};
use controlplane::{Cluster, ClusterConfig, EVENTS_UNREAD_MAX, Fault, Gateway, HttpEvent, Target};
use object::{GroupVersionResource, ObjectExt, Value, json, value};
use schema::KubernetesVersion;
use sim::{CrashKind, Instant};
use std::cell::RefCell;
use std::rc::Rc;

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// The received events, one per line.
type Log = Rc<RefCell<Vec<String>>>;

struct Outside {
    cluster: Cluster,
    gateway: Gateway,
    next: u64,
}

impl Outside {
    fn new() -> Self {
        let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(1));
        let tokens = TokenTable::default().with("t", User::new("admin", &["system:masters"]));
        config.api = ServerOptions { tokens, ..ServerOptions::default() };
        (config.controller_managers, config.schedulers) = (0, 0);
        (config.provisioner, config.attacher) = (false, false);
        let mut cluster = Cluster::new(config).expect("a cluster");
        cluster.sim.run_until(Instant::from_secs(1));
        let gateway = cluster.gateway();
        Self { cluster, gateway, next: 1 }
    }

    /// Sends a request without waiting; its events go to the log.
    fn ask(&mut self, program: &str, method: &str, target: &str, body: Option<&Value>) -> (u64, Log) {
        let log = Log::default();
        let id = self.next;
        self.next += 1;
        let request = HttpRequest {
            method: method.into(),
            target: target.into(),
            headers: vec![("authorization".into(), "Bearer t".into())],
            body: body.map(json::to_vec).unwrap_or_default(),
            certificate_user: None,
        };
        let listener_log = log.clone();
        let listener = move |received: HttpEvent| {
            let line = match received {
                HttpEvent::Response(response) => match response.body {
                    HttpBody::Object(object) => format!("{} {}", response.code, object.name()),
                    _ => response.code.to_string(),
                },
                HttpEvent::Event(event) => format!("{:?} {}", event.kind, event.object.name()),
                HttpEvent::End => "end".to_owned(),
                HttpEvent::Lost => "lost".to_owned(),
            };
            listener_log.borrow_mut().push(line);
        };
        self.gateway.send_request(id, program, request, Box::new(listener));
        (id, log)
    }

    /// Lets some time pass.
    fn wait(&mut self, seconds: u64) {
        let until = Instant::from_secs(self.cluster.sim.now().elapsed().as_secs() + seconds);
        let outcome = self.cluster.sim.run_until(until);
        assert!(!outcome.is_finding(), "{outcome}");
    }

    /// Sends a request and returns the events received within a second.
    fn round_trip(&mut self, program: &str, method: &str, target: &str, body: Option<&Value>) -> Vec<String> {
        let (_, log) = self.ask(program, method, target, body);
        self.wait(1);
        log.take()
    }
}

fn config_map(name: &str) -> Value {
    value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})
}

#[test]
fn requests_get_responses_and_watches_get_events() {
    let mut outside = Outside::new();
    let (_, events) = outside.ask("watcher/1", "GET", &format!("{MAPS}?watch=true"), None);
    assert_eq!(outside.round_trip("kubectl/v1.36", "POST", MAPS, Some(&config_map("a"))), ["201 a"]);
    assert_eq!(outside.round_trip("kubectl/v1.36", "GET", &format!("{MAPS}/b"), None), ["404 "]);
    assert_eq!(events.take(), ["200", "Added a"]);
}

#[test]
fn a_cancelled_watch_gets_no_more_events() {
    let mut outside = Outside::new();
    let (id, events) = outside.ask("watcher", "GET", &format!("{MAPS}?watch=true"), None);
    outside.wait(1);
    outside.gateway.cancel(id);
    outside.round_trip("kubectl", "POST", MAPS, Some(&config_map("a")));
    assert_eq!(events.take(), ["200"]);
}

#[test]
fn faults_target_a_program_by_its_name() {
    let mut outside = Outside::new();
    let refuse = |client| Fault::Refuse {
        target: Target::new(client, "*"),
        verb: "*".into(),
        code: 503,
        ppm: 1_000_000,
    };
    outside.cluster.fault(refuse("kubectl"));
    assert_eq!(outside.round_trip("kubectl/v1.36", "GET", &format!("{MAPS}/a"), None), ["503 "]);
    assert_eq!(outside.round_trip("helm/4", "GET", &format!("{MAPS}/a"), None), ["404 "]);
    outside.cluster.fault(Fault::LoseResponse { target: Target::new("helm", "configmaps"), ppm: 1_000_000 });
    assert_eq!(outside.round_trip("helm/4", "POST", MAPS, Some(&config_map("a"))), ["lost"]);
    assert_eq!(
        outside.round_trip("other", "GET", &format!("{MAPS}/a"), None),
        ["200 a"],
        "it was carried out"
    );
}

#[test]
fn open_requests_fail_when_their_server_dies() {
    let mut outside = Outside::new();
    let (_, events) = outside.ask("watcher", "GET", &format!("{MAPS}?watch=true"), None);
    outside.wait(1);
    let server = outside.cluster.sim.find(&outside.cluster.servers()[0]).expect("it exists");
    outside.cluster.sim.crash(server, CrashKind::Process);
    outside.wait(1);
    assert_eq!(events.take(), ["200", "lost"]);
    assert_eq!(outside.round_trip("watcher", "GET", MAPS, None), ["lost"], "nobody listens");
    outside.cluster.sim.restart(server, std::time::Duration::ZERO);
    outside.wait(2);
    assert_eq!(outside.round_trip("watcher", "GET", MAPS, None), ["200"]);
}

#[test]
fn a_watch_that_is_not_read_ends_when_its_buffer_is_full() {
    let mut outside = Outside::new();
    let path = format!("{MAPS}?watch=true");
    let (_, slow) = outside.ask("slow", "GET", &path, None);
    let (quick_id, quick) = outside.ask("quick", "GET", &path, None);
    outside.wait(1);
    let changes = 2 * EVENTS_UNREAD_MAX;
    for change in 0..changes {
        outside.ask("writer", "POST", MAPS, Some(&config_map(&format!("map-{change}"))));
        outside.gateway.grant(quick_id, 1);
        if change % 10 == 0 {
            outside.wait(1);
        }
    }
    outside.wait(5);
    assert_eq!(quick.borrow().len() as u64, 1 + changes, "the beginning and all changes");
    let slow = slow.take();
    assert_eq!(slow.len() as u64, 1 + EVENTS_UNREAD_MAX + 1, "the beginning, what fits, and the end");
    assert_eq!(slow.last().map(String::as_str), Some("end"));
}

/// What `kubectl get componentstatuses` shows.
#[test]
fn a_component_is_healthy_while_it_runs() {
    let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(1));
    config.schedulers = 0;
    let mut cluster = Cluster::new(config).expect("a cluster");
    let seen: Rc<RefCell<Vec<String>>> = Rc::default();
    let log = seen.clone();
    cluster.user("kubectl", move |ctx, client| {
        let log = log.clone();
        async move {
            let components = GroupVersionResource::new("", "v1", "componentstatuses");
            loop {
                for name in ["controller-manager", "scheduler", "etcd-0"] {
                    let component = client.get(&components, "", name).await.expect("it is asked");
                    log.borrow_mut().push(component["conditions"][0]["status"].str().to_owned());
                }
                ctx.sleep(std::time::Duration::from_secs(10)).await;
            }
        }
    });
    cluster.sim.run_until(Instant::from_secs(5));
    assert_eq!(seen.take(), ["True", "False", "True"]);
    let manager = cluster.sim.find("kube-controller-manager-0").expect("it runs");
    cluster.sim.crash(manager, CrashKind::Process);
    cluster.sim.run_until(Instant::from_secs(15));
    assert_eq!(seen.take(), ["False", "False", "True"]);
}

/// Creates the ConfigMap `a`, takes etcd down for five seconds, and returns what a cached read hears in the
/// meantime.
fn read_while_etcd_is_down(outside: &mut Outside) -> Vec<String> {
    outside.round_trip("kubectl", "POST", MAPS, Some(&config_map("a")));
    let etcd = outside.cluster.sim.find("etcd").expect("it exists");
    outside.cluster.sim.restart(etcd, std::time::Duration::from_secs(5));
    outside.wait(1);
    outside.round_trip("kubectl", "GET", &format!("{MAPS}/a?resourceVersion=0"), None)
}

#[test]
fn a_cached_read_finds_its_object_while_etcd_is_down() {
    assert_eq!(read_while_etcd_is_down(&mut Outside::new()), ["200 a"]);
}

#[test]
fn no_watch_survives_a_restore_with_a_bumped_revision() {
    let mut outside = Outside::new();
    let backup = outside.cluster.world.snapshot();
    read_while_etcd_is_down(&mut outside);
    let revision = outside.cluster.world.snapshot().revision();
    outside.cluster.world.disk.borrow_mut().restore_as(backup, revision + 1_000);
    outside.wait(10);
    let watch = format!("{MAPS}?watch=true&resourceVersion={revision}");
    assert_eq!(outside.round_trip("watcher", "GET", &watch, None), ["200", "Error ", "end"]);
    assert_eq!(outside.round_trip("kubectl", "GET", &format!("{MAPS}/a?resourceVersion=0"), None), ["404 "]);
}
