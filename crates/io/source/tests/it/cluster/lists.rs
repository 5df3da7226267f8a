//! Pagination, retries and invalid responses of lists.

use super::{
    access, failed, list, lists_of, ok, page_of, read, read_cluster, read_only, refuse, server, unread,
};
use kubeclient::OpenError;
use object::{ObjectExt, Value, value};
use source::{NowFrom, Options, Origin, SourceError};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use testkit::{HttpReply, HttpRequest, TestDir};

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
        _ => refuse(500, "unexpected request"),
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
