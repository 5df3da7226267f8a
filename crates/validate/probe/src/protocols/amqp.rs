//! AMQP 0-9-1 as implemented by RabbitMQ: <https://www.rabbitmq.com/amqp-0-9-1-reference>. No client library is used, because
//! the probe must see `connection.blocked` in order with its own messages, and time the login on its own connection.

use super::http::HttpClient;
use super::{Protocol, Session, TEST_VALUE, scheme};
use crate::codes;
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::Phase;
use crate::target::options::{OptionValue, option};
use crate::target::{Target, TlsMode};
use ::bytes::Buf;
use async_trait::async_trait;
use object::{Value, json};
use redact::Secret;
use report::{Code, Outcome};
use std::sync::Arc;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("amqp", TlsMode::Disabled), scheme("amqps", TlsMode::Verified)],
    proves: "RabbitMQ accepts a login and messages; with management=PORT in the URL, the probe also checks for alarms",
    query: "a queue name, and the probe returns the number of ready messages",
    options: &[
        option(
            "management",
            OptionValue::Port,
            "the port of the management API (usually 15672, or 15671 with TLS), to check nodes and alarms",
        ),
        option("write", OptionValue::Flag, "true to publish a message to a temporary queue and consume it"),
    ],
    variables: &[],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

const METHOD: u8 = 1;
const HEADER: u8 = 2;
const BODY: u8 = 3;
const END: u8 = 0xce;
const ACCESS_REFUSED: u16 = 403;

/// Methods by class and number.
const START: (u16, u16) = (10, 10);
const START_OK: (u16, u16) = (10, 11);
const TUNE: (u16, u16) = (10, 30);
const TUNE_OK: (u16, u16) = (10, 31);
const OPEN: (u16, u16) = (10, 40);
const OPEN_OK: (u16, u16) = (10, 41);
const CLOSE: (u16, u16) = (10, 50);
const BLOCKED: (u16, u16) = (10, 60);
const CHANNEL_OPEN: (u16, u16) = (20, 10);
const CHANNEL_OPEN_OK: (u16, u16) = (20, 11);
const CHANNEL_CLOSE: (u16, u16) = (20, 40);
const CHANNEL_CLOSE_OK: (u16, u16) = (20, 41);
const QUEUE_DECLARE: (u16, u16) = (50, 10);
const QUEUE_DECLARE_OK: (u16, u16) = (50, 11);
const QOS: (u16, u16) = (60, 10);
const QOS_OK: (u16, u16) = (60, 11);
const CONSUME: (u16, u16) = (60, 20);
const CONSUME_OK: (u16, u16) = (60, 21);
const PUBLISH: (u16, u16) = (60, 40);
const RETURN: (u16, u16) = (60, 50);
const DELIVER: (u16, u16) = (60, 60);

/// The cluster-wide health checks of the management API, each with the code and outcome of its failure.
/// <https://www.rabbitmq.com/docs/management#http-api-endpoints>
const HEALTH: [(&str, Code, Outcome); 3] = [
    ("alarms", codes::SERVER_DISK, Outcome::Fail),
    ("virtual-hosts", codes::SERVER_MEMBERS, Outcome::Fail),
    // A single node is always critical.
    ("node-is-quorum-critical", codes::SERVER_MEMBERS, Outcome::Warn),
];

struct Amqp {
    connection: Connection,
    product: String,
    may_publish: bool,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum AmqpError {
    #[error("the server does not support AMQP 0-9-1")]
    UnsupportedVersion,
    #[error("the AMQP broker blocks clients from publishing messages: {reason}")]
    Blocked { reason: String },
}

impl AmqpError {
    pub(crate) fn code(&self) -> Code {
        match self {
            Self::UnsupportedVersion => codes::SERVER_ANSWER,
            // RabbitMQ names the alarm only in the text of `connection.blocked`.
            Self::Blocked { reason } if reason.contains("memory") => codes::SERVER_MEMORY,
            Self::Blocked { .. } => codes::SERVER_DISK,
        }
    }
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    if context.target.user.is_empty() && context.target.password.is_none() {
        // RabbitMQ's default user, which may log in from localhost.
        let mut target = (*context.target).clone();
        (target.user, target.password) = ("guest".to_owned(), Some(Secret::new("guest")));
        context.target = Arc::new(target);
    }
    let target = context.target.clone();
    let connection = context.connect_with_tls().await?;
    let mut session = Amqp { connection, product: String::new(), may_publish: true };
    context.phase(Phase::Login, session.login(&target)).await?;
    Ok(Box::new(session))
}

impl Amqp {
    async fn login(&mut self, target: &Target) -> Result<(), ProbeError> {
        self.connection.send(*b"AMQP\x00\x00\x09\x01").await?;
        let start = self.wait(START).await?;
        self.product =
            ["product", "version"].map(|name| property(&start, name).unwrap_or_default()).join(" ");
        let user = &target.user;
        let password = target.password.as_ref().map_or("", Secret::expose);
        // With these capabilities, the server says why it accepts no messages or no login.
        let names = ["connection.blocked", "authentication_failure_close"];
        let flags = names.map(|name| [&short(name)[..], b"t\x01"].concat()).concat();
        let can = [&short("capabilities")[..], b"F", &long(&flags)].concat();
        let login = long(format!("\0{user}\0{password}").as_bytes());
        self.send(0, START_OK, &[long(&can), short("PLAIN"), login, short("en_US")].concat()).await?;
        let limits = self.wait(TUNE).await?;
        // Disables heartbeats, because the connection is short-lived.
        self.send(0, TUNE_OK, &[limits.get(..6).unwrap_or_default(), &[0, 0]].concat()).await?;
        // `/` is the default virtual host. A URL selects it with an empty path or with %2F.
        let host = if target.path.is_empty() { "/".to_owned() } else { host::url::unescape(&target.path) };
        self.send(0, OPEN, &[short(&host), vec![0, 0]].concat()).await?;
        self.wait(OPEN_OK).await?;
        self.open_channel().await
    }

    async fn open_channel(&mut self) -> Result<(), ProbeError> {
        self.send(1, CHANNEL_OPEN, &[0]).await?;
        self.wait(CHANNEL_OPEN_OK).await.map(drop)
    }

    async fn send(&mut self, channel: u16, method: (u16, u16), arguments: &[u8]) -> Result<(), ProbeError> {
        let body = [&method.0.to_be_bytes(), &method.1.to_be_bytes(), arguments].concat();
        self.connection.send(frame(METHOD, channel, &body)).await
    }

    /// Returns the type and the payload of the next frame.
    async fn read_frame(&mut self) -> Result<(u8, Vec<u8>), ProbeError> {
        let head = self.connection.bytes(7).await?;
        if head.starts_with(b"AMQP") {
            return Err(AmqpError::UnsupportedVersion.into());
        }
        let mut body = self.connection.bytes((&head[3..]).get_u32() as usize + 1).await?;
        if body.pop() != Some(END) {
            return Err(ProbeError::WrongProtocol { protocol: "AMQP" });
        }
        Ok((head[0], body))
    }

    /// Reads frames until the wanted method arrives, and returns its arguments.
    async fn wait(&mut self, wanted: (u16, u16)) -> Result<Vec<u8>, ProbeError> {
        loop {
            let (kind, body) = self.read_frame().await?;
            if kind != METHOD {
                continue;
            }
            let mut rest = &*body;
            let method = (rest.try_get_u16()?, rest.try_get_u16()?);
            match method {
                _ if method == wanted => return Ok(rest.to_vec()),
                CLOSE | CHANNEL_CLOSE => {
                    let code = rest.try_get_u16()?;
                    let message = text(&mut rest)?;
                    if method == CHANNEL_CLOSE {
                        // Only the channel closes; the connection stays open.
                        self.send(1, CHANNEL_CLOSE_OK, &[]).await?;
                    }
                    let code = (code == ACCESS_REFUSED).then_some(codes::SERVER_LOGIN);
                    return Err(ProbeError::Server { code, message });
                }
                BLOCKED => return Err(AmqpError::Blocked { reason: text(&mut rest)? }.into()),
                _ => {}
            }
        }
    }

    /// Publishes two unroutable messages, which a healthy server returns. A blocked server reports its state
    /// only after it has received the first, even from a user who may not publish.
    async fn publish(&mut self) -> Result<String, ProbeError> {
        const MANDATORY: u8 = 1;
        for _ in 0..2 {
            if !self.may_publish {
                self.send(1, QOS, &[0; 7]).await?;
                return self.wait(QOS_OK).await.map(|_| "channel opened".to_owned());
            }
            let key = short("seaworthy.probe.nobody");
            self.send(1, PUBLISH, &[&[0, 0, 0][..], &key, &[MANDATORY]].concat()).await?;
            // The class, a weight of 0, a body of 0 bytes, no properties.
            self.connection
                .send(frame(HEADER, 1, &[&PUBLISH.0.to_be_bytes()[..], &[0; 12]].concat()))
                .await?;
            match self.wait(RETURN).await {
                Err(error) if error.code() == Some(codes::SERVER_LOGIN) => {
                    self.may_publish = false;
                    self.open_channel().await?;
                }
                returned => drop(returned?),
            }
        }
        Ok("messages came back".to_owned())
    }
}

/// Finds a string in the server properties of `connection.start`. The type tag `S` and a length follow its name.
fn property(table: &[u8], name: &str) -> Option<String> {
    let key = [&short(name)[..], b"S"].concat();
    let mut value = &table[table.windows(key.len()).position(|window| window == key)? + key.len()..];
    let length = value.try_get_u32().ok()? as usize;
    Some(String::from_utf8_lossy(value.get(..length)?).into_owned())
}

fn reason(message: &Value) -> String {
    let alarm = |alarm: &Value| format!("{} alarm on node {}", alarm["resource"].str(), alarm["node"].str());
    let alarms: Vec<String> = message["alarms"].items().iter().map(alarm).collect();
    if alarms.is_empty() { message["reason"].str().to_owned() } else { alarms.join(", ") }
}

#[async_trait]
impl Session for Amqp {
    async fn query(&mut self, query: &str) -> Result<String, ProbeError> {
        if query.is_empty() {
            return self.publish().await;
        }
        u8::try_from(query.len()).or(Err(ProbeError::QueryTooLong))?;
        const PASSIVE: u8 = 1;
        let arguments = [&[0, 0][..], &short(query), &[PASSIVE], &long(&[])].concat();
        self.send(1, QUEUE_DECLARE, &arguments).await?;
        let answer = self.wait(QUEUE_DECLARE_OK).await?;
        let mut rest = &*answer;
        text(&mut rest)?;
        Ok(rest.try_get_u32()?.to_string())
    }

    async fn write_and_read(&mut self, name: &str) -> Result<String, ProbeError> {
        // The broker deletes an exclusive queue when its connection closes.
        const EXCLUSIVE: u8 = 4;
        const NO_ACK: u8 = 2;
        let queue = [&[0, 0][..], &short(name)].concat();
        self.send(1, QUEUE_DECLARE, &[&queue[..], &[EXCLUSIVE], &long(&[])].concat()).await?;
        self.wait(QUEUE_DECLARE_OK).await?;
        self.send(1, CONSUME, &[&queue[..], &short(""), &[NO_ACK], &long(&[])].concat()).await?;
        self.wait(CONSUME_OK).await?;
        self.send(1, PUBLISH, &[&[0, 0, 0][..], &short(name), &[0]].concat()).await?;
        let size = (TEST_VALUE.len() as u64).to_be_bytes();
        let header = [&PUBLISH.0.to_be_bytes()[..], &[0, 0], &size, &[0, 0]].concat();
        let content = [frame(HEADER, 1, &header), frame(BODY, 1, TEST_VALUE.as_bytes())].concat();
        self.connection.send(content).await?;
        self.wait(DELIVER).await?;
        // The content header precedes the body.
        self.read_frame().await?;
        Ok(String::from_utf8_lossy(&self.read_frame().await?.1).into_owned())
    }

    async fn examine(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        context.result.add_fact(self.product.clone());
        if !self.may_publish {
            let grant = "write permission on the exchange amq.default (rabbitmqctl set_permissions)";
            context.result.add_not_checked("whether the broker routes messages", grant);
        }
        let Some(port) = context.target.number("management") else { return Ok(()) };
        let mut api = HttpClient::on_port(context, port).await?;
        for (name, code, outcome) in HEALTH {
            let answer = api.get(&format!("/api/health/checks/{name}")).await?;
            let check = format!("health check {name:?}");
            let result = &mut context.result;
            let reason = reason(&json::parse(&answer.body).unwrap_or_default());
            match answer.status {
                200 => {}
                503 => result.add_finding_as(code, outcome, format!("{check} failed: {reason}")),
                401 | 403 => result.add_not_checked(check, "the tag management (rabbitmqctl set_user_tags)"),
                status => result.add_unknown(format!("{check}: the management API returned HTTP {status}")),
            }
        }
        Ok(())
    }
}

fn frame(kind: u8, channel: u16, body: &[u8]) -> Vec<u8> {
    [&[kind], &channel.to_be_bytes()[..], &long(body), &[END]].concat()
}

fn short(text: &str) -> Vec<u8> {
    let length = u8::try_from(text.len()).unwrap_or(u8::MAX);
    [&[length], &text.as_bytes()[..length.into()]].concat()
}

fn long(bytes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).expect("what we send is short");
    [&length.to_be_bytes(), bytes].concat()
}

fn text(rest: &mut &[u8]) -> Result<String, ProbeError> {
    let length = usize::from(rest.try_get_u8()?);
    Ok(String::from_utf8_lossy(rest.split_off(..length).ok_or(ProbeError::Truncated)?).into_owned())
}
