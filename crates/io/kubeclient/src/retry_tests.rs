//! The retry policy, tested against a mock API server.

use crate::{Client, ClientConfig, JSON, Method, Request, RequestError, Retry};
use object::{Value, value};
use std::time::Duration;
use testkit::{HttpReply, HttpServer};

/// Sends a request to a server that always responds with `code`. Returns the result and the number of attempts.
fn send(code: u16, request: Request) -> (Result<Value, RequestError>, usize) {
    let server = HttpServer::start(move |_| {
        HttpReply::json(code, r#"{"message": "no"}"#).with_header("Retry-After", "0")
    });
    let result = with_client(&server, async |client| client.request(request).await);
    (result, server.requests().len())
}

/// Runs `work` with a client of a mock API server.
pub(crate) fn with_client<T>(server: &HttpServer, work: impl AsyncFnOnce(&Client) -> T) -> T {
    let directory = host::files::temporary_directory("test").expect("a temporary directory");
    let path = directory.path().join("kubeconfig");
    let url = server.url();
    let kubeconfig = format!(
        "clusters: [{{name: c, cluster: {{server: '{url}'}}}}]\ncontexts: [{{name: c, context: {{cluster: c}}}}]\n"
    );
    std::fs::write(&path, kubeconfig).expect("the directory is writable");
    let config = ClientConfig {
        kubeconfigs: vec![path],
        all_must_exist: true,
        context: Some("c".to_owned()),
        in_cluster: false,
        impersonate: crate::Impersonation::default(),
        request_timeout: Duration::from_secs(30),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async { work(&Client::open(&config).await.expect("a valid kubeconfig")).await })
}

#[test]
fn a_write_is_retried_only_if_it_is_idempotent() {
    let write = Request::new(Method::POST, "/api/v1/pods").body(JSON, &value!({})).retry(Retry::transient(2));
    assert_eq!(send(503, write.clone()).1, 1);
    assert_eq!(send(503, write.idempotent()).1, 3);
}

#[test]
fn the_policy_selects_the_failures_that_are_retried() {
    let get = |retry| Request::get("/version").retry(retry);
    assert_eq!(send(429, get(Retry::NEVER)).1, 1);
    assert_eq!(send(429, get(Retry::CLIENT_GO)).1, 11);
    assert_eq!(send(500, get(Retry::transient(2).when(|error| error.code() == Some(429)))).1, 1);
    let (result, attempts) = send(404, get(Retry::transient(2)));
    let error = result.unwrap_err();
    assert_eq!((error.code(), error.to_string().as_str(), attempts), (Some(404), "not found (404): no", 1));
}
