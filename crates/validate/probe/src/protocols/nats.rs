//! NATS: <https://docs.nats.io/reference/reference-protocols/nats-protocol>.
//!
//! `nkeys` signs the login. The few text commands are sent here, because the client library reconnects by itself, and reports a
//! denied request only as a timeout.

use super::http::HttpClient;
use super::{Protocol, Session, scheme};
use crate::codes;
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::format::bytes;
use crate::result::{Phase, ProbeResult};
use crate::target::options::{OptionValue, option};
use crate::target::{Target, TlsMode};
use async_trait::async_trait;
use base64ct::{Base64UrlUnpadded, Encoding};
use object::{Value, json, value};
use std::sync::Arc;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("nats", TlsMode::Disabled)],
    proves: "NATS accepts a login, a PING and (if enabled) JetStream requests",
    query: "a NATS request in the form `SUBJECT MESSAGE`, and the probe returns the first reply",
    options: &[
        option("creds", OptionValue::File, "a .creds file, or a file with an nkey seed").or(&["nkey"]),
        option("inbox_prefix", OptionValue::Text, "the prefix of the reply subject (default: _INBOX)"),
        option("tls_first", OptionValue::Flag, "true for a server with `handshake_first`"),
        option("monitoring", OptionValue::Port, "the monitoring port, to check health and free connections"),
    ],
    variables: &[("NATS_CREDS", "creds"), ("NATS_NKEY", "creds")],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

const NOT_NATS: ProbeError = ProbeError::WrongProtocol { protocol: "NATS" };

struct Nats {
    connection: Connection,
    info: Value,
    inbox_prefix: String,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum NatsError {
    #[error("the NATS credentials have no valid nkey seed of a user (58 characters that start with SU)")]
    InvalidSeed,
    #[error("the option inbox_prefix cannot contain whitespace")]
    InvalidInboxPrefix,
    #[error("no client is subscribed to the NATS subject {subject:?} (no responders)")]
    NoResponders { subject: String },
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let mut connection = context.connect().await?;
    let is_tls_first = target.flag("tls_first") == Some(true);
    if is_tls_first {
        connection = context.start_tls(connection, &[]).await?;
    }
    let line = context.phase(Phase::Login, receive(&mut connection, &["INFO"])).await?;
    let info = json::parse(&line.as_bytes()["INFO".len()..]).map_err(|_| NOT_NATS)?;
    let is_offered = info["tls_available"] == true && target.tls_mode() >= TlsMode::Preferred;
    if !is_tls_first && (is_offered || info["tls_required"] == true) {
        connection = context.start_tls(connection, &[]).await?;
    } else if !is_tls_first && target.tls_mode() > TlsMode::Preferred {
        return Err(ProbeError::TlsNotOffered);
    }
    let inbox_prefix = target.option("inbox_prefix").unwrap_or("_INBOX").to_owned();
    let mut session = Nats { connection, info, inbox_prefix };
    context.phase(Phase::Login, session.log_in(&target)).await?;
    Ok(Box::new(session))
}

/// Returns the next line that starts with one of `operations`.
async fn receive(connection: &mut Connection, operations: &[&str]) -> Result<String, ProbeError> {
    loop {
        let line = connection.line().await?;
        match line.split_once(' ').unwrap_or((&line, "")) {
            (operation, _) if operations.contains(&operation) => return Ok(line),
            ("PING", _) => connection.send("PONG\r\n").await?,
            ("-ERR", error) => return Err(server_error(error)),
            _ if operations == ["INFO"] => return Err(NOT_NATS),
            _ => {}
        }
    }
}

impl Nats {
    async fn log_in(&mut self, target: &Target) -> Result<(), ProbeError> {
        let mut options = value!({
            "verbose": false, "pedantic": false, "name": "seaworthy", "lang": "rust", "version": "1", "protocol": 1,
            "headers": true, "no_responders": true,
        });
        let mut credentials = target.file("creds").map(String::from_utf8_lossy);
        let is_seed = |word: &str| word.len() == 58 && word.starts_with('S') && word == word.to_uppercase();
        match target.password.as_ref().map(|password| password.expose()) {
            // A seed must never be sent to the server.
            Some(text) if text.contains("-----BEGIN ") || text.split_whitespace().any(is_seed) => {
                credentials = Some(text.into());
            }
            Some(token) if target.user.is_empty() => options.set(&["auth_token"], token),
            Some(password) => {
                options.set(&["user"], target.user.as_str());
                options.set(&["pass"], password);
            }
            None => {}
        }
        if let Some(text) = credentials {
            let seed = text.split_whitespace().find(|word| word.starts_with("SU")).unwrap_or_default();
            let invalid = |_| NatsError::InvalidSeed;
            let key = nkeys::KeyPair::from_seed(seed).map_err(invalid)?;
            let signature = key.sign(self.info["nonce"].str().as_bytes()).map_err(invalid)?;
            options.set(&["sig"], Base64UrlUnpadded::encode_string(&signature));
            match text.split_whitespace().find(|word| word.starts_with("eyJ")) {
                Some(token) => options.set(&["jwt"], redact::Secret::new(token).expose()),
                None => options.set(&["nkey"], key.public_key()),
            }
        }
        self.connection.send(format!("CONNECT {options}\r\n")).await?;
        self.query("").await.map(drop)
    }

    /// Publishes a message and returns the first reply, or `None` if there are no responders.
    async fn request(&mut self, subject: &str, message: &str) -> Result<Option<String>, ProbeError> {
        if self.inbox_prefix.contains(char::is_whitespace) {
            return Err(NatsError::InvalidInboxPrefix.into());
        }
        // The inbox is unique to this connection.
        let inbox =
            format!("{}.{}.{}", self.inbox_prefix, self.info["server_id"].str(), self.info["client_id"]);
        let publish = format!("PUB {subject} {inbox} {}\r\n{message}", message.len());
        self.connection.send(format!("SUB {inbox} 1\r\nUNSUB 1 1\r\n{publish}\r\n")).await?;
        let head = receive(&mut self.connection, &["MSG", "HMSG"]).await?;
        // The line ends with the length of the headers, if any, and of the whole message.
        let mut lengths = head.rsplit(' ').map_while(|word| word.parse::<usize>().ok());
        let whole = lengths.next().ok_or(NOT_NATS)?;
        let headers = lengths.next().filter(|_| head.starts_with("HMSG")).unwrap_or_default();
        let reply = self.connection.bytes(whole.saturating_add(2)).await?;
        let (headers, text) = reply[..whole].split_at_checked(headers).ok_or(ProbeError::Truncated)?;
        Ok((!headers.starts_with(b"NATS/1.0 503")).then(|| String::from_utf8_lossy(text).into_owned()))
    }
}

/// Evaluates the account's JetStream information: <https://docs.nats.io/reference/reference-protocols/nats_api_reference>.
fn inspect_jetstream(reply: Option<String>, result: &mut ProbeResult) -> Result<(), ProbeError> {
    let Some(reply) = reply else {
        let title = "the JetStream API has no responders, which usually means that it has no leader";
        result.add_finding(codes::SERVER_MEMBERS, title);
        return Ok(());
    };
    let account = json::parse(reply.as_bytes()).map_err(|_| NOT_NATS)?;
    let error = &account["error"];
    // The code 10039 means that the account does not use JetStream.
    if !error.is_null() && error["err_code"] != 10039 {
        let title = format!("JetStream rejects requests: {}", error["description"].str());
        result.add_finding(codes::SERVER_MEMBERS, title);
    }
    for (kind, code) in [("memory", codes::SERVER_MEMORY), ("storage", codes::SERVER_DISK)] {
        // A limit below 1 means unlimited.
        let Ok(limit @ 1..) = u64::try_from(account["limits"][&*format!("max_{kind}")].int()) else {
            continue;
        };
        let used = account[kind].int().unsigned_abs();
        let text = format!("JetStream uses {} of {} {kind}", bytes(used), bytes(limit));
        if used >= limit - limit / 10 { result.add_finding(code, text) } else { result.add_fact(text) }
    }
    Ok(())
}

fn server_error(text: &str) -> ProbeError {
    let message = text.trim().trim_matches('\'').to_owned();
    let code = match message.to_lowercase() {
        // The subject that it repeats may contain any word.
        text if text.starts_with("permissions violation") => None,
        text if text.contains("authoriz") || text.contains("authentic") => Some(codes::SERVER_LOGIN),
        text if text.starts_with("maximum") && text.contains("connections") => {
            Some(codes::SERVER_CONNECTIONS)
        }
        text => text.contains("secure connection").then_some(codes::SERVER_TLS),
    };
    ProbeError::Server { code, message }
}

#[async_trait]
impl Session for Nats {
    async fn query(&mut self, query: &str) -> Result<String, ProbeError> {
        let query = query.trim_start();
        if query.is_empty() {
            self.connection.send("PING\r\n").await?;
            return receive(&mut self.connection, &["PONG"]).await;
        }
        let (subject, message) = query.split_once(char::is_whitespace).unwrap_or((query, ""));
        let reply = self.request(subject, message).await?;
        reply.ok_or_else(|| NatsError::NoResponders { subject: subject.to_owned() }.into())
    }

    async fn examine(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        let result = &mut context.result;
        result.add_fact(format!("NATS {}", self.info["version"].str()));
        if self.info["jetstream"] == true {
            match self.request("$JS.API.INFO", "").await {
                Err(ProbeError::Server { message, .. }) if message.starts_with("Permissions Violation") => {
                    let grant = format!("publish to $JS.API.INFO and subscribe to {}.>", self.inbox_prefix);
                    result.add_not_checked("JetStream", format!("permission to {grant}"));
                }
                reply => inspect_jetstream(reply?, result)?,
            }
        }
        let Some(port) = context.target.number("monitoring") else { return Ok(()) };
        // The monitoring port has no authentication, so it gets no credentials.
        Arc::make_mut(&mut context.target).password = None;
        let mut api = HttpClient::on_port(context, port).await?;
        let health = json::parse(&api.get("/healthz").await?.body).unwrap_or_default();
        if health["status"] != "ok" {
            let title =
                format!("/healthz reports a problem: {} {}", health["status"].str(), health["error"].str());
            context.result.add_finding(codes::SERVER_ANSWER, title.trim());
        }
        let state = json::parse(&api.get("/varz").await?.body).unwrap_or_default();
        let count = |name: &str| u64::try_from(state[name].as_i64()?).ok();
        if let (Some(used), Some(limit)) = (count("connections"), count("max_connections")) {
            context.result.check_connections(used, limit, "");
        }
        Ok(())
    }
}
