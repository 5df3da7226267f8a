//! HTTP/1.1, for servers that speak it and for those that say by it how they are.

use super::{Answering, Protocol, Session, scheme};
use crate::connection::ANSWER_BYTES_MAX;
use crate::context::Ask;
use crate::error::Fault;
use crate::format::counted;
use crate::result::Seen;
use crate::target::{Encryption, Place, Target};
use base64ct::{Base64, Encoding};
use http::header::{AUTHORIZATION, HOST, HeaderMap, HeaderValue, LOCATION, SERVER, USER_AGENT};
use http::{Method, Request};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use object::{Pointer, json};
use std::sync::Arc;
use std::time::Duration;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("http", 80, Encryption::Never), scheme("https", 443, Encryption::Proven)],
    proves: "an HTTP server answers, and not with an error",
    question: "status, header NAME, or a place in the JSON of its answer such as /status/ready; else the answer is its text",
    options: &[],
    password_variable: "",
    needs_host: true,
    open: |ask| Box::pin(open(ask)),
};

/// How much of an answer is repeated in an error, in letters.
const SAID_LETTERS_MAX: usize = 120;

/// How long it may take to connect again to a server that has hung up.
const AGAIN_MAX: Duration = Duration::from_secs(10);

/// An HTTP server, whose connection is made again when it ends.
pub(super) struct Http {
    target: Arc<Target>,
    place: Place,
    is_secure: bool,
    sender: SendRequest<Full<Bytes>>,
    /// What every request has.
    headers: HeaderMap,
}

/// What came back.
pub(super) struct Reply {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
}

impl Reply {
    /// Gives a header, empty if it has none.
    pub(super) fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Refuses an answer that is an error.
    pub(super) fn check(&self, target: &Target) -> Result<(), Fault> {
        let name = http::StatusCode::from_u16(self.status).ok().and_then(|status| status.canonical_reason());
        let status = format!("{} {}", self.status, name.unwrap_or_default());
        match self.status {
            ..=399 => Ok(()),
            // Who shows no papers and is stopped for it has found the server at work.
            401 | 403 if target.password.is_none() => Ok(()),
            401 | 403 => Err(Fault::of("SERVER_LOGIN", format!("it answers {}", status.trim()))),
            _ => {
                let text = String::from_utf8_lossy(&self.body);
                let said: String = text.split_whitespace().collect::<Vec<_>>().join(" ");
                let said: String = redact::text(&said).chars().take(SAID_LETTERS_MAX).collect();
                // A page is for browsers.
                let said = if said.is_empty() || said.starts_with('<') {
                    said.split('<').next()
                } else {
                    Some(&*said)
                };
                let said = said.filter(|said| !said.is_empty()).map(|said| format!(": {said}"));
                Err(Fault::new(format!("it answers {}{}", status.trim(), said.unwrap_or_default())))
            }
        }
    }
}

impl Http {
    /// Connects to the target; with its password each request shows who asks.
    pub(super) async fn open(ask: &mut Ask, shows_password: bool) -> Result<Self, Fault> {
        let is_secure = ask.target.encryption()? != Encryption::Never;
        let place = ask.target.place().clone();
        Self::connect(ask, place, is_secure, shows_password).await
    }

    /// Connects to another port of the target's host, where it says how it is.
    pub(super) async fn beside(ask: &mut Ask, port: u16) -> Result<Self, Fault> {
        let place = Place { port, ..ask.target.place().clone() };
        // The request carries the password, so it is encrypted whenever the address asks for TLS.
        let is_secure = ask.target.encryption()? != Encryption::Never;
        Self::connect(ask, place, is_secure, true).await
    }

    async fn connect(
        ask: &mut Ask,
        place: Place,
        is_secure: bool,
        shows_password: bool,
    ) -> Result<Self, Fault> {
        let target = ask.target.clone();
        let sender = dial(ask, &place, is_secure).await?;
        let mut headers = HeaderMap::new();
        let usual = format!(":{}", target.scheme.port);
        let host = place.to_string();
        let host = host.strip_suffix(&usual).unwrap_or(&host);
        let host =
            HeaderValue::from_str(host).map_err(|_| Fault::new("the host is none that HTTP can name"))?;
        headers.insert(HOST, host);
        headers.insert(USER_AGENT, HeaderValue::from_static("seaworthy"));
        if let Some(password) = target.password.as_ref().filter(|_| shows_password) {
            let said = if target.user.is_empty() {
                format!("Bearer {}", password.expose())
            } else {
                let login = format!("{}:{}", target.user, password.expose());
                format!("Basic {}", Base64::encode_string(login.as_bytes()))
            };
            let mut said = HeaderValue::from_str(&said)
                .map_err(|_| Fault::new("the password is none that HTTP can send"))?;
            said.set_sensitive(true);
            headers.insert(AUTHORIZATION, said);
        }
        Ok(Self { target, place, is_secure, sender, headers })
    }

    pub(super) async fn get(&mut self, path: &str) -> Result<Reply, Fault> {
        self.send(Method::GET, path, &HeaderMap::new(), Bytes::new()).await
    }

    /// Sends a request with headers of its own, and reads the answer whole.
    pub(super) async fn send(
        &mut self,
        method: Method,
        path: &str,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<Reply, Fault> {
        let request = Request::builder().method(method).uri(path).body(Full::new(body));
        let mut request =
            request.map_err(|_| Fault::new(format!("{path:?} is no path that HTTP can ask for")))?;
        request.headers_mut().extend(self.headers.clone());
        request.headers_mut().extend(headers.clone());
        // Servers end connections after a time, or after each answer.
        if self.sender.ready().await.is_err() {
            let mut ask = Ask::again(&self.target, AGAIN_MAX);
            self.sender = dial(&mut ask, &self.place, self.is_secure).await?;
        }
        let (head, body) = self.sender.send_request(request).await?.into_parts();
        let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
        let body = body.map_err(|error| Fault::new(source::reason(&*error)))?;
        Ok(Reply { status: head.status.as_u16(), headers: head.headers, body: body.to_bytes().to_vec() })
    }

    /// Gives the host as requests name it.
    pub(super) fn host(&self) -> &str {
        self.headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
    }
}

async fn dial(ask: &mut Ask, place: &Place, is_secure: bool) -> Result<SendRequest<Full<Bytes>>, Fault> {
    let target = ask.target.clone();
    // Only for its own port may the address name another way.
    let way = if place == target.place() { target.way_to(place) } else { place };
    let mut wire = ask.connect_to(way).await?;
    if is_secure {
        wire = ask.secure(wire, target.encryption()?, &[b"http/1.1"]).await?;
    }
    let (sender, connection) = handshake(TokioIo::new(wire.into_stream()?)).await?;
    tokio::spawn(connection);
    Ok(sender)
}

/// Gives what is asked for of a target: its path, with what stands behind the question mark.
pub(super) fn path(target: &Target) -> String {
    let search = if target.search.is_empty() { String::new() } else { format!("?{}", target.search) };
    format!("/{}{search}", target.path)
}

struct Site {
    http: Http,
    target: Arc<Target>,
    last: Option<Reply>,
}

async fn open(ask: &mut Ask) -> Result<Box<dyn Session>, Fault> {
    let (http, target) = (Http::open(ask, true).await?, ask.target.clone());
    Ok(Box::new(Site { http, target, last: None }))
}

impl Site {
    async fn answer(&mut self, question: &str) -> Result<String, Fault> {
        let reply = self.http.get(&path(&self.target)).await?;
        let reply = self.last.insert(reply);
        if question == "status" {
            return Ok(reply.status.to_string());
        }
        reply.check(&self.target)?;
        if let Some(name) = question.strip_prefix("header ") {
            return Ok(reply.header(name.trim()).to_owned());
        }
        if question.is_empty() {
            return Ok(String::from_utf8_lossy(&reply.body).into_owned());
        }
        let pointer = Pointer::parse(question).map_err(|error| {
            Fault::new(format!("{question:?} is neither status, a header nor a place in JSON: {error}"))
        })?;
        let value = json::parse(&reply.body)
            .map_err(|error| Fault::new(format!("its answer is no JSON: {error}")))?;
        let found =
            pointer.get(&value).ok_or_else(|| Fault::new(format!("its answer has nothing at {question}")))?;
        Ok(found.as_str().map_or_else(|| found.to_string(), str::to_owned))
    }
}

impl Session for Site {
    fn query<'a>(&'a mut self, question: &'a str) -> Answering<'a, String> {
        Box::pin(self.answer(question))
    }

    fn examine<'a>(&'a mut self, ask: &'a mut Ask) -> Answering<'a, ()> {
        if let Some(reply) = &self.last {
            describe(reply, &mut ask.seen);
        }
        Box::pin(async { Ok(()) })
    }
}

fn describe(reply: &Reply, seen: &mut Seen) {
    let server = reply.header(SERVER.as_str());
    let by = if server.is_empty() { String::new() } else { format!(" by {server}") };
    seen.learn(format!("answered {}{by}", reply.status));
    if (300..400).contains(&reply.status) {
        // What stands behind a question mark may be a secret.
        let place = reply.header(LOCATION.as_str()).split('?').next().unwrap_or_default();
        seen.learn(format!("it leads to {place}, which was not asked"));
    }
    // nginx's stub_status: <https://nginx.org/en/docs/http/ngx_http_stub_status_module.html>
    let text = String::from_utf8_lossy(&reply.body);
    let mut counts = text.lines().filter(|_| text.starts_with("Active connections:")).skip(2);
    let counts =
        counts.next().map(|line| line.split_whitespace().filter_map(|word| word.parse::<u64>().ok()));
    if let Some([accepted, handled, _]) = counts.map(Iterator::collect::<Vec<_>>).as_deref() {
        let dropped = accepted.saturating_sub(*handled);
        let text = format!("{} of {accepted} dropped", counted(dropped, "connection"));
        if dropped > 0 {
            seen.find_as("SERVER_CONNECTIONS", report::Outcome::Warn, text);
        } else {
            seen.learn(text);
        }
    }
}
