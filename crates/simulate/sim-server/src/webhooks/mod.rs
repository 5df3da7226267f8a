//! Webhooks on this machine, or wherever their URL leads: asked over HTTPS, as the real API server asks them.
//!
//! Nothing is asked that no configuration in the cluster names. The simulation's thread hands out what is to be asked and
//! goes on; the answer comes back as an order.

mod tls;

use crate::engine::Order;
use crate::frontend::Front;
use apiserver::WebhookCall;
use controlplane::refusal;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper::header::{ACCEPT, CONTENT_TYPE, HOST, USER_AGENT};
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;
use object::{Value, json};
use std::io::ErrorKind;
use std::net::SocketAddr;
use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// How the API server calls itself to webhooks.
const AGENT: &str = "kube-apiserver-admission";
/// The largest answer, in bytes; the API server takes no larger body from its clients either.
const ANSWER_BYTES_MAX: usize = apiserver::BODY_BYTES_MAX;
/// How much of an answer that is none is repeated, in bytes (`maxUnstructuredResponseTextBytes` in client-go's `rest`).
const SAID_BYTES_MAX: usize = 2048;

/// What is to be asked, and the number by which the simulation knows it.
pub(crate) type Question = (u64, WebhookCall);

/// Why there is no answer.
enum Failure {
    /// No answer came: the error names the URL.
    Lost(String),
    /// The answer is none: the error stands for itself.
    Useless(String),
}

/// Asks what the simulation wants to know, until that ends.
pub(crate) async fn ask_all(mut questions: UnboundedReceiver<Question>, front: Front) {
    while let Some((id, call)) = questions.recv().await {
        let front = front.clone();
        tokio::spawn(async move {
            let answer = ask(&call).await;
            front.order(Order::Answered { id, answer });
        });
    }
}

/// Asks one webhook, for no longer than it may take.
async fn ask(call: &WebhookCall) -> Result<Value, WebhookError> {
    match tokio::time::timeout(call.timeout, post(call)).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(Failure::Lost(why))) => Err(call.failed(why)),
        Ok(Err(Failure::Useless(message))) => Err(WebhookError::BadResponse { message }),
        Err(_) => Err(call.failed("context deadline exceeded")),
    }
}

async fn post(call: &WebhookCall) -> Result<Value, Failure> {
    let lost = |why: &dyn std::fmt::Display| Failure::Lost(why.to_string());
    let url: Uri = call.url.parse().map_err(|error| lost(&error))?;
    let stream = connect(call, &url).await.map_err(Failure::Lost)?;
    let (mut sender, connection) =
        http1::handshake(TokioIo::new(stream)).await.map_err(|error| lost(&error))?;
    // It ends with the sender, and what goes wrong on it the sender is told.
    let connection = tokio::spawn(connection);
    let target = url.path_and_query().map_or("/", |target| target.as_str());
    let request = Request::post(target)
        .header(HOST, url.authority().map_or("", |authority| authority.as_str()))
        .header(USER_AGENT, AGENT)
        .header(ACCEPT, "application/json, */*")
        .header(CONTENT_TYPE, "application/json")
        .body(Full::new(Bytes::from(json::to_vec(&call.body))));
    let request = request.map_err(|error| lost(&error))?;
    let answer = async { read(sender.send_request(request).await.map_err(|_| lost(&"EOF"))?).await }.await;
    connection.abort();
    answer
}

/// Connects as Go's HTTP client does, and says in its words why not.
async fn connect(call: &WebhookCall, url: &Uri) -> Result<TlsStream<TcpStream>, String> {
    let name = tls::name(unbracketed(url.host().unwrap_or_default()))?;
    let connector = TlsConnector::from(tls::client(&call.ca_bundle)?);
    let stream = dial(&call.address).await?;
    connector.connect(name, stream).await.map_err(|error| tls::word(&error))
}

/// Gives the host as names and addresses are written elsewhere than in URLs.
fn unbracketed(host: &str) -> &str {
    host.trim_matches(['[', ']'])
}

/// Tries what a host's name leads to, one address after another; the first error is told.
async fn dial(address: &str) -> Result<TcpStream, String> {
    let host = unbracketed(address.rsplit_once(':').map_or(address, |(host, _)| host));
    let unknown = || format!("dial tcp: lookup {host}: no such host");
    let addresses: Vec<SocketAddr> = tokio::net::lookup_host(address).await.map_err(|_| unknown())?.collect();
    let mut first = None;
    for address in addresses {
        match TcpStream::connect(address).await {
            Ok(stream) => return Ok(stream),
            Err(error) => {
                let why = match error.kind() {
                    ErrorKind::ConnectionRefused => "connect: connection refused".to_owned(),
                    ErrorKind::HostUnreachable => "connect: no route to host".to_owned(),
                    ErrorKind::NetworkUnreachable => "connect: network is unreachable".to_owned(),
                    ErrorKind::TimedOut => "connect: connection timed out".to_owned(),
                    _ => format!("connect: {error}"),
                };
                first.get_or_insert(format!("dial tcp {address}: {why}"));
            }
        }
    }
    Err(first.unwrap_or_else(unknown))
}

/// Reads an answer as client-go's `rest.Request` does.
async fn read(response: Response<Incoming>) -> Result<Value, Failure> {
    let (head, body) = response.into_parts();
    let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await.map_err(|error| {
        let why =
            if error.is::<LengthLimitError>() { "http: response body too large" } else { "unexpected EOF" };
        Failure::Useless(why.to_owned())
    })?;
    let (body, status) = (body.to_bytes(), head.status);
    let kind = head.headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or("");
    if !(200..=206).contains(&status.as_u16()) {
        let is_text = kind.is_empty() || kind.starts_with("text/");
        let said = &body[..body.len().min(SAID_BYTES_MAX)];
        let said =
            if is_text { String::from_utf8_lossy(said).trim().to_owned() } else { "unknown".to_owned() };
        return Err(Failure::Useless(refusal(status.as_u16(), &said)));
    }
    if body.is_empty() {
        let (code, kind) = (status.as_u16(), if kind.is_empty() { "application/json" } else { kind });
        let why = format!("0-length response with status code: {code} and content type: {kind}");
        return Err(Failure::Useless(why));
    }
    json::parse(&body)
        .map_err(|error| Failure::Useless(format!("couldn't get version/kind; json parse error: {error}")))
}
