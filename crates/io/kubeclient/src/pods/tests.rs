use super::*;
use crate::retry_tests::with_client;
use std::sync::atomic::{AtomicUsize, Ordering};
use testkit::{HttpReply, HttpServer};

const TIMEOUT: Duration = Duration::from_secs(60);

fn reply(body: &Value) -> HttpReply {
    HttpReply::json(200, object::json::to_string(body))
}

/// Returns a pod with a running sidecar, and a container `main` in some state.
fn pod(state: Value) -> Value {
    let statuses = value!([{"name": "proxy", "state": {"running": {}}}, {"name": "main", "state": state}]);
    value!({"status": {"phase": "Running", "containerStatuses": statuses}})
}

/// Waits for `main` to exit while the server sends these replies in turn. Also returns the number of watch requests.
fn check(watch_status: u16, replies: Vec<HttpReply>) -> (Result<Value, PodError>, usize) {
    let reads = AtomicUsize::new(0);
    let server = HttpServer::start(move |request| match request.parameter("watch") {
        Some(_) => HttpReply::json(watch_status, "{}\n"),
        None => replies[reads.fetch_add(1, Ordering::Relaxed)].clone(),
    });

    let result = with_client(&server, async |client| {
        PodRunner::new(client, TIMEOUT).wait(&named("shop", "a"), Until::Exited("main")).await
    });
    (result, server.requests().iter().filter(|request| request.parameter("watch").is_some()).count())
}

#[test]
fn a_watch_is_reopened_when_it_ends_but_not_when_it_is_forbidden() {
    for (watch_status, expected) in [(200, 2), (403, 1)] {
        let mut replies = vec![reply(&pod(value!({"running": {}}))); 3];
        replies.extend([HttpReply::json(503, "{}"), reply(&pod(value!({"terminated": {}})))]);
        let (result, watches) = check(watch_status, replies);

        assert!(result.is_ok(), "{result:?}");
        assert_eq!(watches, expected);
    }
}

#[test]
fn a_pod_that_cannot_complete_ends_the_wait_with_the_reason() {
    let exited = pod(value!({"terminated": {"exitCode": 0}}));
    let evicted = exited.clone().with(&["status", "phase"], "Failed").with(&["status", "reason"], "Evicted");

    for (response, expected) in [
        (reply(&pod(value!({"waiting": {"reason": "ErrImagePull", "message": "no"}}))), "ErrImagePull: no"),
        (reply(&evicted), "Evicted"),
        (
            reply(&exited.with(&["metadata", "deletionTimestamp"], "2020-01-01T00:00:00Z")),
            "the pod was deleted",
        ),
        (HttpReply::json(404, "{}"), "the pod was deleted"),
    ] {
        assert_eq!(check(200, vec![response]).0.unwrap_err().to_string(), expected);
    }
}

#[test]
fn leftovers_are_judged_by_the_servers_clock_and_exclude_other_pods() {
    let pod = |name: &str, time: &str| {
        let created = format!("2020-01-01T{time}:00Z");
        let metadata = value!({"name": name, "labels": {"task": "a"}, "creationTimestamp": created});
        value!({"metadata": metadata, "spec": {"activeDeadlineSeconds": 600}})
    };
    let pods = vec![
        pod("seaworthy-killed", "11:00"),
        pod("seaworthy-own", "11:59"),
        pod("seaworthy-concurrent", "11:59"),
        pod("seaworthy-late", "11:00").with(&["status", "startTime"], "2020-01-01T11:59:00Z"),
        pod("seaworthy-unlabeled", "11:00").with(&["metadata", "labels"], Value::map()),
        pod("seaworthy-endless", "11:00").with(&["spec"], Value::map()),
        pod("copy-for-debugging", "11:00"),
    ];
    let list = reply(&value!({"kind": "PodList", "items": pods}));
    let server =
        HttpServer::start(move |_| list.clone().with_header("Date", "Wed, 01 Jan 2020 12:00:00 GMT"));

    with_client(&server, async |client| {
        let is_own = |pod: &Value| pod.name() == "seaworthy-own";
        PodRunner::new(client, TIMEOUT).delete_leftovers("shop", "task", is_own).await.unwrap();
    });

    let requests = server.requests();
    let deletions = requests.iter().filter(|request| request.method == "DELETE");
    let names: Vec<&str> = deletions.filter_map(|request| request.path().rsplit('/').next()).collect();
    assert_eq!(names, ["seaworthy-killed", "seaworthy-own"]);
}

#[test]
fn a_namespace_is_listed_if_get_is_forbidden() {
    for may_list in [true, false] {
        let server = HttpServer::start(move |request| match request.path() {
            "/api/v1/namespaces" if may_list => {
                reply(&value!({"kind": "NamespaceList", "items": [{"metadata": {"name": "shop"}}]}))
            }
            _ => HttpReply::json(403, "{}"),
        });

        let namespace = with_client(&server, async |client| read_namespace(client, "shop").await);
        assert_eq!(namespace.unwrap().is_some(), may_list);
    }
}
