//! The HTTP client, tested against a mock server.

use crate::http::{Client, ClientOptions, HttpError, Method, Request, Response};
use testkit::{HttpReply, HttpServer};

fn get(path: &str, options: ClientOptions) -> Result<Response, HttpError> {
    let server = HttpServer::start(|request| match request.path() {
        "/moved" => HttpReply::json(302, "").with_header("Location", "/file"),
        "/loop" => HttpReply::json(302, "").with_header("Location", "/loop?token=hunter2"),
        _ => HttpReply::json(200, "12345"),
    });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(Client::new(options).send(Request::new(Method::GET, format!("{}{path}", server.url()))))
}

#[test]
fn redirects_are_followed_only_on_request() {
    let following = || ClientOptions { redirects_max: 3, ..ClientOptions::default() };
    assert_eq!(get("/moved", ClientOptions::default()).unwrap().status.as_u16(), 302);
    assert_eq!(&get("/moved", following()).unwrap().body[..], b"12345");
    let error = get("/loop", following()).unwrap_err();
    assert!(
        matches!(error, HttpError::TooManyRedirects { .. }) && !error.to_string().contains("hunter2"),
        "{error}"
    );
}

#[test]
fn the_size_of_a_body_is_limited() {
    let limited = |body_bytes_max| get("/file", ClientOptions { body_bytes_max, ..ClientOptions::default() });
    assert!(limited(5).is_ok());
    assert!(matches!(limited(4), Err(HttpError::TooLarge { bytes_max: 4 })));
}
