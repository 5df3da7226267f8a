//! Discovery of the resources that a cluster serves.

use super::{access, discovery, failed, list, ok, read, read_cluster, read_only, refuse, unread};
use object::value;
use source::Options;
use testkit::{HttpServer, TestDir};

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
        _ => refuse(500, "unexpected request"),
    });
    let loaded = read(&server);
    let stale = "*.metrics.k8s.io could not be read: the aggregated API server for metrics.k8s.io/v1beta1 is unavailable";
    assert_eq!((loaded.objects, unread(&loaded)), (1, vec![stale.to_owned()]));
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
