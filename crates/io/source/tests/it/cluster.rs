//! Live clusters, played by a server on the loopback.

use kubeclient::{Client, ClientConfig, OpenError};
use object::{ObjectExt, Value, json, value};
use source::{Loaded, NowFrom, Options, Origin, Progress, SourceError};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use testkit::{HttpReply, HttpRequest, HttpServer, TestDir};

/// The moment the played servers tell.
const DATE: &str = "Sat, 31 Jan 2026 09:30:00 GMT";

fn ok(body: &Value) -> HttpReply {
    HttpReply::json(200, json::to_vec(body)).with_header("Date", DATE)
}

fn refuse(code: u16, message: &str) -> HttpReply {
    HttpReply::json(
        code,
        json::to_vec(&value!({"kind": "Status", "code": i64::from(code), "message": message})),
    )
}

fn list(kind: &str, names: &[&str]) -> HttpReply {
    let items: Value = names
        .iter()
        .map(|name| match name.split_once('/') {
            Some((namespace, name)) => value!({"metadata": {"namespace": namespace, "name": name}}),
            None => value!({"metadata": {"name": *name}}),
        })
        .collect();
    ok(&value!({"kind": kind, "apiVersion": "v1", "metadata": {"resourceVersion": "7"}, "items": items}))
}

/// Discovery in its newer form, of resources `group/version/plural/Kind`, `!` before those in no namespace.
fn discovery(resources: &[&str]) -> Value {
    let mut groups: Vec<(String, String, Vec<Value>)> = Vec::new();
    for resource in resources {
        let cluster = resource.starts_with('!');
        let parts: Vec<&str> = resource.trim_start_matches('!').split('/').collect();
        let scope = if cluster { "Cluster" } else { "Namespaced" };
        let verbs =
            if parts[0].starts_with("computed.") { value!(["list"]) } else { value!(["list", "watch"]) };
        let entry = value!({"resource": parts[2], "responseKind": {"kind": parts[3]}, "scope": scope, "verbs": verbs});
        match groups.iter_mut().find(|group| group.0 == parts[0] && group.1 == parts[1]) {
            Some(group) => group.2.push(entry),
            None => groups.push((parts[0].to_owned(), parts[1].to_owned(), vec![entry])),
        }
    }
    let items: Value = groups
        .into_iter()
        .map(|(group, version, resources)| {
            let resources: Value = resources.into_iter().collect();
            value!({"metadata": {"name": group}, "versions": [{"version": version, "resources": resources}]})
        })
        .collect();
    value!({"kind": "APIGroupDiscoveryList", "items": items})
}

/// A server that serves these resources of the core and of other groups, and answers the rest by a function.
fn server(
    core: &'static [&'static str],
    groups: &'static [&'static str],
    answer: impl Fn(&HttpRequest) -> HttpReply + Send + Sync + 'static,
) -> HttpServer {
    HttpServer::start(move |request| match request.path() {
        "/version" => ok(&value!({"gitVersion": "v1.36.3"})),
        "/api" => ok(&discovery(core)),
        "/apis" => ok(&discovery(groups)),
        _ => answer(request),
    })
}

fn access(folder: &TestDir, url: &str) -> ClientConfig {
    let text = format!(
        "{{kind: Config, apiVersion: v1, current-context: play, \
         contexts: [{{name: play, context: {{cluster: c, user: u}}}}, {{name: other, context: {{cluster: c}}}}], \
         clusters: [{{name: c, cluster: {{server: '{url}'}}}}], users: [{{name: u, user: {{token: t}}}}]}}"
    );
    ClientConfig {
        kubeconfigs: vec![folder.write("kubeconfig", text)],
        all_must_exist: true,
        context: None,
        in_cluster: false,
        impersonate: kubeclient::Impersonation::default(),
        request_timeout: Duration::from_secs(10),
    }
}

fn read(server: &HttpServer) -> Loaded {
    read_cluster(&access(&TestDir::new(), &server.url()), &Options::default()).expect("the server answers")
}

fn unread(loaded: &Loaded) -> Vec<String> {
    loaded.view.unread().iter().map(ToString::to_string).collect()
}

fn lists_of(server: &HttpServer, path: &str) -> usize {
    server.requests().iter().filter(|request| request.path() == path).count()
}

fn read_cluster(config: &ClientConfig, options: &Options<'_>) -> Result<Loaded, SourceError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async { source::read_cluster(&Client::open(config).await?, options).await })
}

#[test]
fn every_page_is_read_and_forbidden_resources_are_reported() {
    let core = &["/v1/pods/Pod", "/v1/secrets/Secret", "!/v1/nodes/Node", "/v1/events/Event"];
    let groups = &[
        "apps/v1/deployments/Deployment",
        "apps/v1beta2/deployments/Deployment",
        "events.k8s.io/v1/events/Event",
    ];
    let server = server(core, groups, |request| match request.path() {
        "/api/v1/pods" => {
            let from: usize = request.parameter("continue").map_or(0, |token| token.parse().unwrap());
            let limit: usize = request.parameter("limit").unwrap().parse().unwrap();
            let to = (from + limit).min(1_200);
            let items: Value = (from..to)
                .map(|at| value!({"metadata": {"namespace": "x", "name": format!("pod-{at}")}}))
                .collect();
            let next = if to < 1_200 { to.to_string() } else { String::new() };
            ok(&value!({"kind": "PodList", "metadata": {"continue": next}, "items": items}))
        }
        "/api/v1/secrets" => refuse(403, "secrets is forbidden"),
        "/api/v1/nodes" => list("NodeList", &["worker-1"]),
        "/api/v1/events" => list("EventList", &[]),
        "/apis/apps/v1/deployments" => list("DeploymentList", &["x/web"]),
        _ => refuse(500, "nobody should ask for this"),
    });

    let loaded = read(&server);
    assert_eq!((loaded.view.count("pods"), loaded.objects), (1_200, 1_202));
    assert_eq!(lists_of(&server, "/api/v1/pods"), 3);
    assert_eq!(unread(&loaded), ["secrets could not be read: forbidden (403): secrets is forbidden"]);
    assert!(loaded.view.unread()[0].is_forbidden());

    let pod = loaded.view.get("pods", "x", "pod-7").unwrap();
    assert_eq!((pod.kind(), pod.api_version()), ("Pod", "v1"), "a server leaves them out on items");
    assert_eq!(loaded.view.get("deployments.apps", "x", "web").unwrap().api_version(), "apps/v1");

    assert_eq!(
        (loaded.now_from, loaded.view.now().rfc3339().as_str()),
        (NowFrom::Server, "2026-01-31T09:30:00Z")
    );
    assert_eq!(loaded.view.kubernetes_version(), Some("v1.36.3"));
    assert_eq!(loaded.origin, Origin::Cluster { context: "play".to_owned(), server: server.url() });
    assert_eq!(server.requests()[0].header("authorization"), None, "no token goes over plain http");
    assert!(loaded.view.readable("configmaps").is_ok(), "what a server does not serve does not exist");
}

#[test]
fn legacy_discovery_is_supported() {
    let verbs = || value!(["list"]);
    let server = HttpServer::start(move |request| match request.path() {
        "/version" => refuse(403, "no"),
        "/api" => ok(&value!({"kind": "APIVersions", "versions": ["v1"]})),
        "/api/v1" => ok(&value!({"resources": [
            {"name": "pods", "kind": "Pod", "namespaced": true, "verbs": verbs()},
            {"name": "pods/log", "kind": "Pod", "namespaced": true, "verbs": verbs()},
            {"name": "bindings", "kind": "Binding", "namespaced": true, "verbs": ["create"]},
        ]})),
        "/apis" => ok(&value!({"kind": "APIGroupList", "groups": [
            {"name": "batch", "versions": [{"version": "v1beta1"}, {"version": "v1"}], "preferredVersion": {"version": "v1"}},
            {"name": "metrics.k8s.io", "versions": [{"version": "v1beta1"}]},
        ]})),
        "/apis/batch/v1" | "/apis/batch/v1beta1" => ok(&value!({"resources": [
            {"name": "cronjobs", "kind": "CronJob", "namespaced": true, "verbs": verbs()},
        ]})),
        "/api/v1/pods" => list("PodList", &["x/a"]),
        "/apis/batch/v1/cronjobs" => list("CronJobList", &["x/nightly"]),
        _ => refuse(500, "the server behind it is out of order"),
    });
    let loaded = read(&server);
    assert_eq!((loaded.view.count("pods"), loaded.view.count("cronjobs.batch")), (1, 1));
    assert_eq!(loaded.view.kubernetes_version(), None);
    let unread = unread(&loaded);
    assert!(unread.len() == 1 && unread[0].starts_with("*.metrics.k8s.io could not be read: "), "{unread:?}");
}

#[test]
fn an_expired_list_is_retried_and_finally_read_without_pagination() {
    let restarts = AtomicUsize::new(0);
    let server = server(&["/v1/pods/Pod", "/v1/services/Service"], &[], move |request| {
        let first_page = |kind: &str| {
            ok(
                &value!({"kind": kind, "metadata": {"continue": "next"}, "items": [{"metadata": {"namespace": "x", "name": "a"}}]}),
            )
        };
        match (request.path(), request.parameter("continue"), request.parameter("limit")) {
            ("/api/v1/pods", None, _) => first_page("PodList"),
            ("/api/v1/pods", Some(_), _) if restarts.fetch_add(1, Ordering::SeqCst) == 0 => {
                refuse(410, "expired")
            }
            ("/api/v1/pods", Some(_), _) => list("PodList", &["x/b"]),
            ("/api/v1/services", None, Some(_)) => first_page("ServiceList"),
            ("/api/v1/services", None, None) => list("ServiceList", &["x/a", "x/b", "x/c"]),
            _ => refuse(410, "expired"),
        }
    });
    let loaded = read(&server);
    assert_eq!((loaded.view.count("pods"), loaded.view.count("services")), (2, 3));
    assert_eq!((loaded.objects, unread(&loaded)), (5, Vec::new()));
    assert_eq!(lists_of(&server, "/api/v1/services"), 5, "the start and the end, twice, and all at once");
}

#[test]
fn only_requested_resources_are_read_and_reported() {
    let core = &["/v1/pods/Pod", "/v1/secrets/Secret", "!/v1/namespaces/Namespace"];
    let groups = &[
        "apps/v1/deployments/Deployment",
        "networking.k8s.io/v1/ingresses/Ingress",
        "x.io/v1/buckets/Bucket",
        "x.io/v1/ships/Ship",
    ];
    let server = server(core, groups, |request| match request.path() {
        "/api/v1/pods" => list("PodList", &["x/a"]),
        "/apis/networking.k8s.io/v1/ingresses" => ok(&value!({"kind": "IngressList", "items": [{
            "metadata": {"namespace": "x", "name": "front"},
            "spec": {"defaultBackend": {"resource": {"apiGroup": "x.io", "kind": "Bucket", "name": "b"}}},
        }]})),
        "/apis/x.io/v1/buckets" => list("BucketList", &["x/b"]),
        "/apis/apps/v1/deployments" => list("DeploymentList", &["x/web"]),
        path => refuse(500, path),
    });
    let reported = std::cell::RefCell::new(Vec::new());
    let report = |progress: &Progress| reported.borrow_mut().push((progress.done, progress.total));
    let resources: &[&str] = &["pods", "deployments.apps", "ingresses.networking.k8s.io", "jobs.batch"];
    let options = Options { resources: Some(resources), progress: Some(&report), ..Options::default() };
    let loaded = read_cluster(&access(&TestDir::new(), &server.url()), &options).unwrap();
    assert_eq!((loaded.objects, server.requests().len()), (4, 7), "{:?}", server.requests());
    assert_eq!(reported.into_inner()[..3], [(1, 3), (2, 3), (3, 3)]);
    assert_eq!(loaded.view.count("buckets.x.io"), 1, "the Ingress names one, so it is read");
    assert!(loaded.view.readable("deployments.apps").is_ok());
    assert!(loaded.view.readable("jobs.batch").is_ok(), "there are none, for nobody serves them");
    for unwanted in ["secrets", "namespaces", "ships.x.io", "services"] {
        assert!(loaded.view.readable(unwanted).is_err(), "nobody knows whether there are {unwanted}");
    }
    let is_reported = |unread: &&view::Unread| !unread.is_not_given;
    assert_eq!(loaded.view.unread().iter().find(is_reported), None);
}

fn read_only(server: &HttpServer, resources: &[&str]) -> Loaded {
    let options = Options { resources: Some(resources), ..Options::default() };
    read_cluster(&access(&TestDir::new(), &server.url()), &options).expect("the server responds")
}

fn failed(loaded: &Loaded) -> Vec<String> {
    loaded.view.unread().iter().filter(|unread| !unread.is_not_given).map(ToString::to_string).collect()
}

/// Returns the requested page of `total` objects that were applied with kubectl.
fn page_of(request: &HttpRequest, total: usize) -> HttpReply {
    let from: usize = request.parameter("continue").map_or(0, |token| token.parse().unwrap());
    let to = total.min(from + request.parameter("limit").unwrap().parse::<usize>().unwrap());
    let item = |at: usize| {
        value!({"metadata": {
            "namespace": "x", "name": format!("item-{at}"), "managedFields": [{"manager": "kubectl", "fieldsV1": {"f:spec": {"f:size": {}}}}],
            "annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}", "team": "a"},
        }})
    };
    let items: Value = (from..to).map(item).collect();
    let next = if to < total { to.to_string() } else { String::new() };
    ok(&value!({"kind": "List", "metadata": {"continue": next}, "items": items}))
}

#[test]
fn all_custom_objects_are_read_and_only_those_of_named_kinds_keep_all_metadata() {
    let groups = &["x.io/v1/peers/Peer", "x.io/v1/ships/Ship", "x.io/v1/mice/Mouse", "a.y.io/v1/keys/Key"];
    let server = server(&[], groups, |request| {
        page_of(request, if request.path().ends_with("ships") { 1_200 } else { 2 })
    });
    let loaded = read_only(&server, &[source::CUSTOM, "Mouse.x.io", "*.y.io"]);
    assert_eq!(
        (loaded.view.count("ships.x.io"), loaded.objects, failed(&loaded)),
        (1_200, 1_206, Vec::new())
    );
    for (resource, is_whole) in
        [("peers.x.io", false), ("ships.x.io", false), ("mice.x.io", true), ("keys.a.y.io", true)]
    {
        let metadata = &loaded.view.get(resource, "x", "item-1").unwrap()["metadata"];
        assert!(loaded.view.readable(resource).is_ok());
        assert_eq!(metadata["managedFields"][0]["manager"], "kubectl", "{resource}");
        assert_eq!(metadata["managedFields"][0]["fieldsV1"]["f:spec"].is_empty(), !is_whole, "{resource}");
        assert_eq!(metadata["annotations"].entries().count(), 1 + usize::from(is_whole), "{resource}");
    }
}

#[test]
fn a_custom_resource_that_is_not_read_completely_is_unread_and_has_no_objects() {
    let groups = &["x.io/v1/keys/Key", "x.io/v1/ships/Ship", "x.io/v1/ghosts/Ghost"];
    let server = server(&["!/v1/namespaces/Namespace"], groups, |request| match request.path() {
        "/api/v1/namespaces" => list("NamespaceList", &["a", "b"]),
        "/apis/x.io/v1/ships" if request.parameter("continue").is_none() => page_of(request, 600),
        "/apis/x.io/v1/ships" => refuse(500, "conversion webhook failed"),
        "/apis/x.io/v1/ghosts" => refuse(404, "the CRD is gone"),
        path => refuse(403, path),
    });
    let loaded = read_only(&server, &["namespaces", source::CUSTOM]);
    let expected = [
        "keys.x.io could not be read: forbidden (403): RBAC does not allow the verb list",
        "ships.x.io could not be read: internal server error (500): conversion webhook failed",
    ];
    assert_eq!(failed(&loaded), expected);
    assert_eq!((loaded.objects, lists_of(&server, "/apis/x.io/v1/namespaces/a/keys")), (2, 0));
}

#[test]
fn a_forbidden_custom_resource_is_not_requested_in_each_of_many_namespaces() {
    let server =
        server(&["!/v1/namespaces/Namespace"], &["x.io/v1/keys/Key"], |request| match request.path() {
            "/api/v1/namespaces" => page_of(request, 300),
            path => refuse(403, path),
        });
    let loaded = read_only(&server, &["namespaces", "keys.x.io"]);
    assert_eq!((failed(&loaded).len(), server.requests().len()), (1, 5));
}

/// Serves 100 custom resources. Its webhook authorizer allows one of them, and Secrets in one of 100 namespaces.
fn server_with_webhook(answers_reviews: bool) -> HttpServer {
    let kinds: Vec<String> = (0..100).map(|at| format!("x.io/v1/kind{at}s/Kind{at}")).collect();
    let groups = json::to_vec(&discovery(&kinds.iter().map(String::as_str).collect::<Vec<_>>()));

    HttpServer::start(move |request| match request.path() {
        "/version" => ok(&value!({"gitVersion": "v1.36.3"})),
        "/api" => ok(&discovery(&["/v1/secrets/Secret", "!/v1/namespaces/Namespace"])),
        "/apis" => HttpReply::json(200, groups.clone()),
        "/api/v1/namespaces" => page_of(request, 100),
        "/api/v1/namespaces/item-99/secrets" => list("SecretList", &["item-99/a"]),
        "/apis/x.io/v1/kind99s" => list("Kind99List", &["x/a"]),
        path if path.ends_with("/selfsubjectrulesreviews") => ok(&value!({"status": {"incomplete": true}})),
        path if path.ends_with("/selfsubjectaccessreviews") && answers_reviews => {
            let is_allowed = request.body.contains("kind99s") || request.body.contains("item-99");
            ok(&value!({"status": {"allowed": is_allowed}}))
        }
        path => refuse(403, path),
    })
}

#[test]
fn a_webhook_authorizer_forbids_few_requests_and_everything_that_it_allows_is_read() {
    for answers_reviews in [true, false] {
        let server = server_with_webhook(answers_reviews);
        let loaded = read_only(&server, &["namespaces", "secrets", source::CUSTOM]);

        assert_eq!((loaded.view.count("kind99s.x.io"), loaded.view.count("secrets")), (1, 1));
        assert_eq!(loaded.view.unread().iter().filter(|unread| unread.is_forbidden()).count(), 99 + 99);

        let lists = server.requests().iter().filter(|request| request.method == "GET").count();
        assert_eq!(lists < 20, answers_reviews, "{lists} requests");
    }
}

#[test]
fn computed_mirrored_secret_and_bulk_resources_are_read_only_by_name() {
    let groups = &[
        "computed.io/v1/usages/Usage",
        "crd.projectcalico.org/v1/ippools/IPPool",
        "projectcalico.org/v3/ippools/IPPool",
        "oauth.openshift.io/v1/oauthaccesstokens/OAuthAccessToken",
        "cilium.io/v2/ciliumendpoints/CiliumEndpoint",
    ];
    let server = server(&[], groups, |request| page_of(request, 1));
    let loaded = read_only(&server, &[source::CUSTOM]);
    assert_eq!((loaded.view.count("ippools.crd.projectcalico.org"), server.requests().len()), (1, 4));
    assert!(failed(&loaded).is_empty() && loaded.view.readable("ciliumendpoints.cilium.io").is_err());
    assert!(
        loaded.notes[0].ends_with("were not read (in cilium.io, oauth.openshift.io)"),
        "{:?}",
        loaded.notes
    );
    assert_eq!(read_only(&server, &["Usage.computed.io", "*.cilium.io", "*.openshift.io"]).objects, 2);
}

#[test]
fn the_resources_of_a_group_whose_discovery_failed_are_unread() {
    let stale = |group: &str| value!({"metadata": {"name": group}, "versions": [{"version": "v1", "freshness": "Stale"}]});
    let server = HttpServer::start(move |request| match request.path() {
        "/apis" => {
            ok(&value!({"kind": "APIGroupDiscoveryList", "items": [stale("x.io"), stale("metrics.k8s.io")]}))
        }
        _ => ok(&discovery(&[])),
    });
    for (entry, expected) in [
        (source::CUSTOM, &["*.x.io"][..]),
        ("Ship.x.io", &["*.x.io"]),
        ("ships.x.io", &["*.x.io", "ships.x.io"]),
        ("pods", &[]),
    ] {
        let failed = failed(&read_only(&server, &[entry]));
        assert_eq!(failed.iter().filter_map(|text| text.split(' ').next()).collect::<Vec<_>>(), expected);
    }
}

#[test]
#[ignore = "slow"]
fn status_429_is_retried_but_an_unavailable_aggregated_api_is_not() {
    let attempts = AtomicUsize::new(0);
    let groups = &[
        "a.io/v1/metrics/Metric",
        "a.io/v1/nodes/Node",
        "apps/v1/deployments/Deployment",
        "z.io/v1/ships/Ship",
    ];
    let server = server(&["/v1/pods/Pod"], groups, move |request| match request.path() {
        "/api/v1/pods" if attempts.fetch_add(1, Ordering::SeqCst) == 0 => {
            refuse(429, "too many requests").with_header("Retry-After", "1")
        }
        "/api/v1/pods" => list("PodList", &["x/a"]),
        "/apis/apps/v1/deployments" => list("DeploymentList", &["x/web"]),
        "/apis/z.io/v1/ships" => list("ShipList", &["x/ship"]),
        _ => refuse(503, "service unavailable").with_header("Retry-After", "5"),
    });
    let loaded = read(&server);
    for path in ["/apis/a.io/v1/metrics", "/apis/a.io/v1/nodes"] {
        assert!(lists_of(&server, path) <= 1, "{path} was retried");
    }
    assert_eq!((loaded.objects, lists_of(&server, "/api/v1/pods")), (3, 2));
    let down = "could not be read: service unavailable (503): service unavailable";
    assert_eq!(unread(&loaded), [format!("metrics.a.io {down}"), format!("nodes.a.io {down}")]);
}

#[test]
fn a_group_with_stale_discovery_is_not_requested() {
    let server = HttpServer::start(|request| match request.path() {
        "/version" => ok(&value!({"gitVersion": "v1.36.3"})),
        "/api" => ok(&discovery(&["/v1/pods/Pod"])),
        "/apis" => {
            let mut groups = discovery(&["metrics.k8s.io/v1beta1/pods/PodMetrics"]);
            let mut versions = groups["items"].items()[0].clone();
            versions
                .set(&["versions"], value!([{"version": "v1beta1", "freshness": "Stale", "resources": []}]));
            groups.set(&["items"], value!([versions]));
            ok(&groups)
        }
        "/api/v1/pods" => list("PodList", &["x/a"]),
        _ => refuse(500, "nobody should ask for this"),
    });
    let loaded = read(&server);
    let stale = "*.metrics.k8s.io could not be read: the aggregated API server for metrics.k8s.io/v1beta1 is unavailable";
    assert_eq!((loaded.objects, unread(&loaded)), (1, vec![stale.to_owned()]));
}

#[test]
fn forbidden_namespaces_are_reported_and_the_others_are_read() {
    let server =
        server(&["/v1/pods/Pod", "/v1/secrets/Secret", "!/v1/namespaces/Namespace"], &[], |request| {
            match request.path() {
                "/api/v1/namespaces" => list("NamespaceList", &["shop", "data"]),
                "/api/v1/namespaces/shop/pods" => list("PodList", &["shop/a"]),
                path => refuse(403, &format!("no right to {path}")),
            }
        });
    let loaded = read(&server);
    assert_eq!(loaded.view.count("pods"), 1);
    assert!(loaded.view.readable_in("pods", "shop").is_ok());
    assert_eq!(
        unread(&loaded),
        [
            "pods in namespace data could not be read: forbidden (403): no right to /api/v1/namespaces/data/pods",
            "secrets could not be read: forbidden (403): no right to /api/v1/secrets",
        ]
    );
}

#[test]
fn one_namespace_is_read_without_permissions_for_the_others() {
    let played =
        || {
            server(&["/v1/pods/Pod", "!/v1/nodes/Node", "!/v1/namespaces/Namespace"], &[], |request| {
                match request.path() {
                    "/api/v1/namespaces"
                        if request.parameter("fieldSelector") == Some("metadata.name%3Dshop") =>
                    {
                        list("NamespaceList", &["shop"])
                    }
                    "/api/v1/namespaces" => list("NamespaceList", &[]),
                    "/api/v1/namespaces/shop/pods" => list("PodList", &["shop/a"]),
                    "/api/v1/nodes" => list("NodeList", &["worker-1"]),
                    path => refuse(403, path),
                }
            })
        };
    let within = |namespace| Options { namespace: Some(namespace), ..Options::default() };
    let server = played();
    let loaded = read_cluster(&access(&TestDir::new(), &server.url()), &within("shop")).unwrap();
    assert_eq!((loaded.objects, unread(&loaded)), (3, Vec::new()));
    let error = read_cluster(&access(&TestDir::new(), &server.url()), &within("shpo")).unwrap_err();
    assert_eq!(error.to_string(), "namespace \"shpo\" not found in context play");
}

#[test]
#[ignore = "slow"]
fn a_list_that_times_out_is_unread_and_the_rest_is_read() {
    let server = server(&["/v1/pods/Pod", "/v1/services/Service"], &[], |request| match request.path() {
        "/api/v1/pods" => list("PodList", &["x/a"]),
        _ => list("ServiceList", &[]).after(Duration::from_secs(3)),
    });
    let mut access = access(&TestDir::new(), &server.url());
    access.request_timeout = Duration::from_secs(1);
    let loaded =
        read_cluster(&access, &Options::default()).expect_err("the kubeconfig is gone with its folder");
    assert!(matches!(loaded, SourceError::Open(OpenError::NoSuchFile { .. })));
    let folder = TestDir::new();
    access.kubeconfigs = self::access(&folder, &server.url()).kubeconfigs;
    let loaded = read_cluster(&access, &Options::default()).unwrap();
    assert_eq!(loaded.view.count("pods"), 1);
    let unread = unread(&loaded);
    assert!(unread.len() == 1 && unread[0].starts_with("services could not be read: "), "{unread:?}");
}

#[test]
fn resources_are_not_treated_as_absent_when_discovery_fails() {
    let server = HttpServer::start(|request| match request.path() {
        "/version" => ok(&value!({"gitVersion": "v1.36.3"})),
        "/api" => ok(&discovery(&["/v1/pods/Pod"])),
        "/api/v1/pods" => list("PodList", &["x/a"]),
        _ => refuse(500, "the groups are out of order"),
    });
    let loaded = read(&server);
    assert_eq!(loaded.view.count("pods"), 1);
    assert!(loaded.view.readable("pods").is_ok() && loaded.view.readable("secrets").is_ok());
    assert!(loaded.view.readable("ingresses.networking.k8s.io").is_err());
    assert!(unread(&loaded)[0].contains("the groups are out of order"));
}

#[test]
fn rejected_credentials_abort_the_read() {
    let server = HttpServer::start(|_| refuse(401, "Unauthorized"));
    let folder = TestDir::new();
    let error = read_cluster(&access(&folder, &server.url()), &Options::default()).unwrap_err();
    assert!(matches!(&error, SourceError::Discovery { source, .. } if source.code() == Some(401)), "{error}");
}

#[test]
fn an_unreachable_server_is_named_in_the_error() {
    let folder = TestDir::new();
    // Port 9 of the loopback, "discard", is served by nobody.
    let error = read_cluster(&access(&folder, "http://127.0.0.1:9"), &Options::default()).unwrap_err();
    let text = error.to_string();
    assert!(text.starts_with("cannot reach the API server http://127.0.0.1:9 (context play): "), "{text}");
    assert!(text.contains("refused"), "{text}");
}

#[test]
fn invalid_kubeconfigs_report_the_reason() {
    let folder = TestDir::new();
    let good = access(&folder, "http://127.0.0.1:9");
    let error = |access: &ClientConfig| read_cluster(access, &Options::default()).unwrap_err();

    let other = ClientConfig { context: Some("staging".to_owned()), ..good.clone() };
    assert!(
        matches!(error(&other), SourceError::Open(OpenError::NoSuchContext { known, .. }) if known == ["play", "other"])
    );

    let missing = ClientConfig { kubeconfigs: vec![folder.path().join("nothing")], ..good.clone() };
    assert!(matches!(error(&missing), SourceError::Open(OpenError::NoSuchFile { .. })));
    let optional = ClientConfig { all_must_exist: false, ..missing };
    assert!(matches!(error(&optional), SourceError::Open(OpenError::NoKubeconfig { .. })));

    let broken =
        ClientConfig { kubeconfigs: vec![folder.write("broken", "clusters: [{name")], ..good.clone() };
    assert!(matches!(error(&broken), SourceError::Open(OpenError::Kubeconfig { .. })));

    let empty = ClientConfig { kubeconfigs: vec![folder.write("empty", "kind: Config")], ..good };
    assert!(matches!(error(&empty), SourceError::Open(OpenError::NoCurrentContext { .. })));
}

#[test]
fn a_response_that_is_not_the_requested_list_is_unread() {
    for (body, is_list) in [
        (r#"{"message": "session expired"}"#, false),
        (r#"{"message": "forbidden", "items": []}"#, false),
        (r#"{"kind": "Status", "metadata": {}}"#, false),
        (r#"{"kind": "ServiceList", "apiVersion": "v1", "items": []}"#, false),
        (r#"{"kind": "PartialObjectMetadataList", "items": []}"#, false),
        (r#"{"kind": "List", "items": [{"kind": "Service"}]}"#, false),
        (r#"{"kind": "List", "items": [1]}"#, false),
        ("[]", false),
        ("null", false),
        (r#"{"kind": "List", "metadata": {}, "items": null}"#, true),
    ] {
        let core = &["/v1/pods/Pod", "!/v1/nodes/Node"];
        let server = server(core, &["x.io/v1/ships/Ship"], move |request| {
            if request.path() == "/api/v1/nodes" && request.parameter("continue").is_none() {
                return ok(&value!({"kind": "NodeList", "metadata": {"continue": "next"}, "items": []}));
            }
            HttpReply::json(200, body)
        });

        let view = read_only(&server, &["pods", "nodes", source::CUSTOM]).view;
        for resource in ["pods", "nodes", "ships.x.io"] {
            assert_eq!(view.readable(resource).is_ok(), is_list, "{resource}: {body}");
        }
        assert!(!view.unread().iter().any(view::Unread::is_forbidden));
    }
}

/// Starts a server with legacy discovery, behind a gateway that answers one path itself.
fn behind_gateway(intercepted: &'static str) -> HttpServer {
    HttpServer::start(move |request| {
        ok(&match request.path() {
            path if path == intercepted => value!({"message": "session expired"}),
            "/api" => value!({"kind": "APIVersions", "versions": []}),
            "/apis" => {
                value!({"kind": "APIGroupList", "groups": [{"name": "x.io", "versions": [{"version": "v1"}]}]})
            }
            "/apis/x.io/v1" => value!({"kind": "APIResourceList", "resources": [
                {"name": "ships", "kind": "Ship", "shortNames": ["sh"], "verbs": ["create", "list"]},
            ]}),
            _ => value!({"apiVersion": "x.io/v1", "kind": "Fleet", "items": [{"metadata": {"name": "a"}}]}),
        })
    })
}

#[test]
fn a_gateway_message_fails_discovery_and_streaming_lists() {
    for path in ["/api", "/apis", "/apis/x.io/v1", "/apis/x.io/v1/ships"] {
        let server = behind_gateway(path);
        let options = Options { stored_form: true, ..Options::default() };

        let error = match read_cluster(&access(&TestDir::new(), &server.url()), &options) {
            Ok(loaded) => failed(&loaded).concat(),
            Err(error) => error.to_string(),
        };
        assert!(error.contains("session expired"), "{path}: {error}");
    }
}

#[test]
fn a_custom_resource_is_read_by_any_of_its_names() {
    let server = behind_gateway("");
    for name in ["Ship.x.io", "ship.x.io", "ships.x.io", "Sh.x.io"] {
        assert_eq!(read_only(&server, &[name]).view.count("ships.x.io"), 1, "{name}");
    }
}

#[test]
fn the_crd_of_a_named_kind_is_read_if_rbac_allows_it() {
    let groups = &[
        "x.io/v1/ships/Ship",
        "!apiextensions.k8s.io/v1/customresourcedefinitions/CustomResourceDefinition",
    ];
    for is_allowed in [true, false] {
        let server = server(&[], groups, move |request| match request.path() {
            "/apis/x.io/v1/ships" => list("ShipList", &["x/a"]),
            _ if is_allowed => list("CustomResourceDefinitionList", &["ships.x.io"]),
            _ => refuse(403, "no"),
        });

        let loaded = read_only(&server, &["Ship.x.io"]);
        assert_eq!(
            loaded.view.count("customresourcedefinitions.apiextensions.k8s.io"),
            usize::from(is_allowed)
        );
        assert!(failed(&loaded).is_empty());
    }
}

fn limit_of(request: &HttpRequest) -> Option<usize> {
    request.parameter("limit")?.parse().ok()
}

#[test]
fn a_page_that_breaks_off_is_requested_with_a_smaller_limit() {
    let closed = HttpReply::default();
    let truncated = HttpReply::json(200, r#"{"kind": "List", "items": [{"#);

    for broken in [closed, truncated, refuse(502, "bad gateway")] {
        let server = server(&["/v1/pods/Pod"], &["x.io/v1/ships/Ship"], move |request| {
            if limit_of(request) > Some(30) { broken.clone() } else { page_of(request, 50) }
        });

        let loaded = read_only(&server, &["pods", source::CUSTOM]);
        assert_eq!((loaded.objects, failed(&loaded)), (100, Vec::new()));
        assert_eq!(
            lists_of(&server, "/api/v1/pods"),
            5,
            "500 and 100 break off, and three pages of 20 follow"
        );
    }
}

#[test]
fn a_list_continues_after_a_broken_page_and_its_limit_grows_again() {
    let requests = AtomicUsize::new(0);
    let server = server(&["/v1/pods/Pod"], &[], move |request| {
        if requests.fetch_add(1, Ordering::SeqCst) == 1 {
            refuse(504, "timeout")
        } else {
            page_of(request, 1_700)
        }
    });
    assert_eq!(read(&server).objects, 1_700);

    let mut limits: Vec<usize> = server.requests().iter().filter_map(limit_of).collect();
    limits.dedup();
    assert_eq!(limits, [500, 100, 200]);
}

#[test]
fn a_list_that_fails_at_every_limit_is_unread() {
    for (code, expected) in [(502, &[500, 100, 20, 4, 1][..]), (504, &[500, 100]), (500, &[500])] {
        let server = server(&["/v1/pods/Pod"], &[], move |_| refuse(code, "no"));

        assert_eq!(failed(&read(&server)).len(), 1);
        assert_eq!(server.requests().iter().filter_map(limit_of).collect::<Vec<_>>(), expected);
    }
}
