//! The formats of responses.

use apiserver::{
    HttpBody, HttpRequest, HttpResponse, MemoryDriver, Server, ServerOptions, TokenTable, User, WatchEvent,
    WatchEventKind, protobuf,
};
use object::{Time, Value, json, value};
use schema::{KubernetesVersion, Schema};

fn get(accept: &str, target: &str) -> HttpResponse {
    let tokens = TokenTable::default().with("t", User::new("admin", &["system:masters"]));
    let options = ServerOptions { tokens, ..ServerOptions::default() };
    let server = Server::new(KubernetesVersion::V1_36).with_options(options);
    let headers = [("authorization", "Bearer t"), ("accept", accept)];
    let request = HttpRequest {
        method: "GET".into(),
        target: target.into(),
        headers: headers.map(|(name, value)| (name.into(), value.into())).into(),
        ..HttpRequest::default()
    };
    MemoryDriver::new(Time::from_unix_seconds(1_790_000_000)).handle_http(&server, request)
}

fn content_type(response: &HttpResponse) -> &str {
    let found = response.headers.iter().find(|(name, _)| *name == "content-type");
    found.map_or("", |(_, value)| value)
}

#[test]
fn clients_that_prefer_protobuf_get_json() {
    let response = get("application/vnd.kubernetes.protobuf,application/json", "/api/v1/pods");
    assert_eq!((response.code, content_type(&response)), (200, "application/json"));
    assert!(response.body.into_bytes().starts_with(b"{"));
}

#[test]
fn protobuf_only_clients_get_protobuf() {
    for (target, kind) in [("/api/v1/pods", "PodList"), ("/api/v1/namespaces/x", "Status")] {
        let response = get("application/vnd.kubernetes.protobuf", target);
        let content_type = content_type(&response).to_owned();
        let bytes = response.body.into_bytes();
        let schema = Schema::for_version(KubernetesVersion::V1_36);
        let read =
            protobuf::decode(&bytes, schema, "").unwrap_or_else(|_| json::parse(&bytes).expect("JSON"));
        assert_eq!(read["kind"], kind, "{content_type}");
        assert_eq!(content_type.ends_with("protobuf"), response.code == 200, "{target}");
    }
}

#[test]
fn only_the_first_watch_event_has_column_definitions() {
    let response = get("application/json;as=Table;v=v1;g=meta.k8s.io", "/api/v1/pods?watch=1");
    let HttpBody::Watch(_, mut form) = response.body else { panic!("it is a watch") };
    let pod = value!({"kind": "Pod", "apiVersion": "v1", "metadata": {"name": "a"}});
    let event = WatchEvent { kind: WatchEventKind::Added, object: pod };
    let mut written = || json::parse(&form.write(&event, Time::UNIX_EPOCH)).expect("an event is JSON");
    let first = written();
    let second = written();
    assert_eq!(first["object"]["columnDefinitions"].items().len(), 9);
    assert_eq!(second["object"]["columnDefinitions"], Value::Null);
    assert_eq!(second["object"]["rows"][0]["cells"][0], "a");
}
