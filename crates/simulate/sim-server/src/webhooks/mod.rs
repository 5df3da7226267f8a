//! Calls external webhooks over HTTPS, as the real API server does.
//!
//! Only URLs that the cluster's own configuration names are called. The simulation thread hands a call over
//! and continues; the result comes back as a command.

mod error;
mod tls;

use crate::engine::Command;
use crate::frontend::Frontend;
use apiserver::{WebhookCall, WebhookError};
use error::{CallError, ResponseError, TransportError};
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper::header::{ACCEPT, CONTENT_TYPE, HOST, USER_AGENT};
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;
use object::{Value, json};
use std::net::SocketAddr;
use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The `User-Agent` of webhook calls.
const AGENT: &str = "kube-apiserver-admission";
/// The largest response in bytes, which equals the API server's limit for request bodies.
const ANSWER_BYTES_MAX: usize = apiserver::BODY_BYTES_MAX;
/// How many bytes of an error response are quoted (`maxUnstructuredResponseTextBytes` in client-go's `rest`).
const ERROR_BODY_BYTES_MAX: usize = 2048;

/// A webhook call and its ID.
pub(crate) type ExternalCall = (u64, WebhookCall);

/// Performs the simulation's webhook calls until it ends.
pub(crate) async fn call_all(mut calls: UnboundedReceiver<ExternalCall>, frontend: Frontend) {
    while let Some((id, call)) = calls.recv().await {
        let frontend = frontend.clone();
        tokio::spawn(async move {
            let answer = call_webhook(&call).await;
            tracing::debug!(address = %call.address, succeeded = answer.is_ok(), "called a webhook");
            frontend.send(Command::WebhookResponse { id, answer });
        });
    }
}

/// Calls one webhook within its timeout.
async fn call_webhook(call: &WebhookCall) -> Result<Value, WebhookError> {
    match tokio::time::timeout(call.timeout, post(call)).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(CallError::Transport(error))) => Err(call.failed(error)),
        Ok(Err(CallError::Response(error))) => Err(WebhookError::BadResponse { message: error.to_string() }),
        Err(_) => Err(call.failed("context deadline exceeded")),
    }
}

async fn post(call: &WebhookCall) -> Result<Value, CallError> {
    let url: Uri = call.url.parse().map_err(TransportError::Url)?;
    let stream = connect(call, &url).await?;
    let (mut sender, connection) =
        http1::handshake(TokioIo::new(stream)).await.map_err(TransportError::Http)?;
    // The connection ends with the sender, which also reports its errors.
    let connection = tokio::spawn(connection);
    let target = url.path_and_query().map_or("/", |target| target.as_str());
    let request = Request::post(target)
        .header(HOST, url.authority().map_or("", |authority| authority.as_str()))
        .header(USER_AGENT, AGENT)
        .header(ACCEPT, "application/json, */*")
        .header(CONTENT_TYPE, "application/json")
        .body(Full::new(Bytes::from(json::to_vec(&call.body))));
    let request = request.map_err(TransportError::Request)?;
    let answer = match sender.send_request(request).await {
        Ok(response) => read(response).await.map_err(CallError::Response),
        Err(_) => Err(TransportError::Eof.into()),
    };
    connection.abort();
    answer
}

/// Connects as Go's HTTP client does.
async fn connect(call: &WebhookCall, url: &Uri) -> Result<TlsStream<TcpStream>, TransportError> {
    let name = tls::name(unbracketed(url.host().unwrap_or_default()))?;
    let connector = TlsConnector::from(tls::client(&call.ca_bundle)?);
    let stream = dial(&call.address).await?;
    connector.connect(name, stream).await.map_err(TransportError::Handshake)
}

/// Removes the brackets of an IPv6 host.
fn unbracketed(host: &str) -> &str {
    host.trim_matches(['[', ']'])
}

/// Tries each address of a host in turn, and reports the first error.
async fn dial(address: &str) -> Result<TcpStream, TransportError> {
    let host = unbracketed(address.rsplit_once(':').map_or(address, |(host, _)| host));
    let unknown = || TransportError::NoSuchHost { host: host.to_owned() };
    let addresses: Vec<SocketAddr> = tokio::net::lookup_host(address).await.map_err(|_| unknown())?.collect();
    let mut first = None;
    for address in addresses {
        match TcpStream::connect(address).await {
            Ok(stream) => return Ok(stream),
            Err(source) => {
                first.get_or_insert(TransportError::Connect { address, source });
            }
        }
    }
    Err(first.unwrap_or_else(unknown))
}

/// Reads a response as client-go's `rest.Request` does.
async fn read(response: Response<Incoming>) -> Result<Value, ResponseError> {
    let (head, body) = response.into_parts();
    let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await.map_err(|error| {
        if error.is::<LengthLimitError>() { ResponseError::TooLarge } else { ResponseError::Truncated }
    })?;
    let body = body.to_bytes();
    let status = head.status;
    let kind = head.headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or("");
    if !(200..=206).contains(&status.as_u16()) {
        let is_text = kind.is_empty() || kind.starts_with("text/");
        let text = &body[..body.len().min(ERROR_BODY_BYTES_MAX)];
        let text =
            if is_text { String::from_utf8_lossy(text).trim().to_owned() } else { "unknown".to_owned() };
        return Err(ResponseError::Status { code: status.as_u16(), body: text });
    }
    if body.is_empty() {
        let code = status.as_u16();
        let kind = if kind.is_empty() { "application/json" } else { kind };
        return Err(ResponseError::Empty { code, content_type: kind.to_owned() });
    }
    json::parse(&body).map_err(ResponseError::Json)
}
