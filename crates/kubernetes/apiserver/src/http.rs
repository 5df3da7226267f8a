//! The frame of HTTP around the server: from the head and the body of a request to those of the answer.
//!
//! The order is upstream's (`DefaultBuildHandlerChain` of `k8s.io/apiserver`): who asks, what they may do, which form of
//! answer they take, and only then what they sent.

use crate::access::Attributes;
use crate::containers::ContainerCall;
use crate::driver::Driver;
use crate::http_form::{AnswerForm, EventForm};
use crate::response::{List, Response};
use crate::route::parse_request;
use crate::server::Server;
use crate::watch::WatchStart;
use api::{Upgrade, User};
use object::{GoDuration, Text, Time, Value, json};

/// The protocols of WebSocket in which containers are spoken with, the newest first
/// (`k8s.io/apimachinery/pkg/util/remotecommand`).
const CHANNEL_PROTOCOLS: [&str; 2] = ["v5.channel.k8s.io", "v4.channel.k8s.io"];

/// A request as it came over HTTP.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpRequest {
    /// The method, in upper case.
    pub method: Text,
    /// The path with its query, still percent-encoded.
    pub target: Text,
    /// The headers in their order, names in lower case.
    pub headers: Vec<(Text, Text)>,
    /// The body, without any encoding of the transfer.
    pub body: Vec<u8>,
    /// The user whom a client certificate named.
    pub certificate_user: Option<User>,
}

/// The answer to an [`HttpRequest`].
#[derive(Clone, Debug, PartialEq)]
pub struct HttpResponse {
    /// The HTTP status.
    pub code: u16,
    /// The headers, names in lower case. Length and transfer are the front's.
    pub headers: Vec<(&'static str, String)>,
    /// The body.
    pub body: HttpBody,
}

/// The body of an answer, not yet written out: that costs time, and another thread may spend it.
#[derive(Clone, Debug, PartialEq)]
pub enum HttpBody {
    /// These bytes.
    Bytes(Vec<u8>),
    /// An object as JSON.
    Object(Value),
    /// A list as JSON.
    List(Box<List>),
    /// The events of a watch as they come; see [`EventForm`].
    Watch(Box<WatchStart>, EventForm),
    /// What a container writes, as it comes.
    Container(Box<ContainerCall>, EventForm),
}

impl HttpBody {
    /// Writes the body out; nothing if events follow.
    pub fn into_bytes(self) -> Vec<u8> {
        let line = |value: &Value| {
            let mut bytes = json::to_vec(value);
            bytes.push(b'\n');
            bytes
        };
        match self {
            Self::Bytes(bytes) => bytes,
            Self::Object(object) => line(&object),
            Self::List(list) => line(&list.to_value()),
            Self::Watch(..) | Self::Container(..) => Vec::new(),
        }
    }

    /// Gives how events are written that follow; none if this is all.
    pub fn events(&self) -> Option<&EventForm> {
        match self {
            Self::Watch(_, form) | Self::Container(_, form) => Some(form),
            Self::Bytes(_) | Self::Object(_) | Self::List(_) => None,
        }
    }
}

impl HttpResponse {
    /// Writes an answer that was decided without looking at the request, such as that of a server at its limits.
    pub fn of(response: Response, request: &HttpRequest, now: Time) -> Self {
        AnswerForm::default().write(response, request, now)
    }
}

impl HttpRequest {
    /// Gives the first header of a name.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(found, _)| **found == *name).map(|(_, value)| &**value)
    }

    /// Gives the protocol in which the client asks to go on; a connection that is to end cannot.
    pub(crate) fn upgrade(&self) -> Option<Upgrade> {
        let upgrades = self.header("connection")?.to_ascii_lowercase().contains("upgrade");
        let offered = self.headers.iter().filter(|(name, _)| &**name == "sec-websocket-protocol");
        let offered: Vec<&str> = offered.flat_map(|(_, names)| names.split(',')).map(str::trim).collect();
        let known = CHANNEL_PROTOCOLS.into_iter().find(|known| offered.contains(known));
        upgrades.then(|| known.map_or(Upgrade::Other, Upgrade::Channels))
    }
}

impl Server {
    /// Answers a request that came over HTTP.
    pub async fn handle_http(&self, driver: &impl Driver, request: HttpRequest) -> HttpResponse {
        let form = AnswerForm::default();
        let answer = self.answer_http(driver, &request).await;
        answer.unwrap_or_else(|refusal| form.write(refusal, &request, driver.now()))
    }

    async fn answer_http(&self, driver: &impl Driver, http: &HttpRequest) -> Result<HttpResponse, Response> {
        // Whoever asks for how long is refused before anybody knows who it is (`withRequestDeadline`).
        let timeout = http.query("timeout").filter(|text| !text.is_empty());
        if timeout.is_some_and(|text| GoDuration::parse(text).is_err()) {
            return Err(Response::text(400, "invalid timeout specified in the request URL\n"));
        }
        let sender = self.authenticate(driver, http).await?;
        let user = self.impersonate(driver, sender, http).await?;
        let attributes = Attributes::parse(&user, &http.method, &http.target);
        self.authorize(driver, &attributes).await?;
        if attributes.resource.is_none() {
            return self.answer_path(driver, http).await;
        }
        let content_type = http.header("content-type").unwrap_or("");
        let mut request = parse_request(&http.method, &http.target, content_type, None)?;
        request.user_agent = http.header("user-agent").unwrap_or("").into();
        request.upgrade = http.upgrade();
        request.user = user;
        let subject = self.subject(driver, &request).await;
        let form = AnswerForm::choose(http, &request, &subject)?.of(self.schema());
        let request = self.with_body(request, content_type, &http.body)?;
        Ok(form.write(self.handle_about(driver, request, subject).await, http, driver.now()))
    }
}
