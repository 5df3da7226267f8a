use super::*;
use futures_util::FutureExt;
use object::yaml;
use view::Unread;

const OBJECTS: &str = "
apiVersion: v1
kind: Pod
metadata: {name: orders, namespace: shop, annotations: {seaworthy.dev/ignore-calls: old}}
spec:
  containers: [{name: app, env: [{name: URL, value: 'http://web'}], volumeMounts: [{name: etc, mountPath: /etc/app}]}]
  volumes: [{name: etc, secret: {secretName: orders}}]
---
{apiVersion: v1, kind: Service, metadata: {name: db, namespace: shop}, spec: {type: ExternalName, externalName: db.shop.invalid}}
";

#[test]
fn a_pod_probes_no_address_that_is_known_is_ignored_or_leads_out_of_the_cluster() {
    let view = View::from_objects(yaml::parse_all(OBJECTS).unwrap(), Time::from_unix_seconds(0));
    let view = view.with_unread(Unread::new("secrets", None, "forbidden"));
    let graph = CallGraph::of(&view);

    let parts =
        [Part { caller: &graph.callers()[0], probes: &[], unread: graph.unread(), without_login: &[] }];
    let request = Request { view: &view, parts: &parts, reach: Reach::Cluster, is_partial: false };

    let directory = testkit::TestDir::new();
    let file = directory
        .write("etc/app/app.yaml", "a: postgres://app:first-word@db\nb: redis://old:6379\nc: http://web:80");
    let argument =
        request.argument(&graph).replace("/callers/0-0", file.ancestors().nth(3).unwrap().to_str().unwrap());

    let log = respond(&json::parse(argument.as_bytes()).unwrap()).now_or_never().expect("nothing is dialed");
    assert!(!log.contains("first-word"), "{log}");

    let responses = request.read_response(&graph, &log).unwrap();
    let [(call, reason)] = &responses[0].unprobed[..] else { panic!("{log}") };
    assert_eq!(call.origin.to_string(), "file app.yaml of Secret orders");
    assert!(reason.contains("--probe=external"), "{reason}");

    assert!(
        request.read_response(&graph, r#"{"results": [], "found": []}"#).is_none(),
        "the log of an older image"
    );
}
