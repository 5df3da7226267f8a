//! NATS: <https://docs.nats.io/reference/reference-protocols/nats-protocol>.

use super::http::HttpClient;
use super::{ProbeFuture, Protocol, Session, scheme};
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::format::bytes;
use crate::result::{Phase, ProbeResult};
use crate::target::options::{OptionValue, option};
use crate::target::{Target, TlsMode};
use object::{Value, json, value};
use report::Code;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("nats", 4222, TlsMode::Disabled)],
    proves: "NATS accepts a login, a PING and (if enabled) JetStream requests",
    query: "a NATS request in the form `SUBJECT MESSAGE`, and the probe returns the first reply",
    options: &[option(
        "monitoring",
        OptionValue::Port,
        "the monitoring port (usually 8222), to check health and free connections",
    )],
    variables: &[],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

struct Nats {
    connection: Connection,
    info: Value,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum NatsError {
    #[error("the reply of the NATS server has no length field")]
    MissingLength,
    #[error("the reply of the NATS server is truncated")]
    TruncatedHeaders,
    #[error("no client is subscribed to the NATS subject {subject:?} (no responders)")]
    NoResponders { subject: String },
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let mut connection = context.connect().await?;
    let info = context.phase(Phase::Login, info(&mut connection)).await?;
    if target.tls_mode() != TlsMode::Disabled || info["tls_required"] == true {
        connection = context.start_tls(connection, &[]).await?;
    }
    let mut session = Nats { connection, info };
    context.phase(Phase::Login, session.login(&target)).await?;
    Ok(Box::new(session))
}

/// Reads the server's `INFO` message.
async fn info(connection: &mut Connection) -> Result<Value, ProbeError> {
    let line = connection.line().await?;
    let message = line.strip_prefix("INFO ").and_then(|message| json::parse(message.as_bytes()).ok());
    message.ok_or_else(|| match line.strip_prefix("-ERR") {
        Some(error) => server_error(error),
        None => ProbeError::WrongProtocol { protocol: "NATS" },
    })
}

impl Nats {
    async fn login(&mut self, target: &Target) -> Result<(), ProbeError> {
        let mut options = value!({
            "verbose": false, "pedantic": false, "name": "seaworthy", "lang": "rust", "version": "1", "protocol": 1,
            "headers": true, "no_responders": true,
        });
        if let Some(password) = &target.password {
            // A password without a user is a token.
            let names = if target.user.is_empty() { ["auth_token", ""] } else { ["pass", "user"] };
            for (name, text) in names.into_iter().zip([password.expose(), &target.user]) {
                if !name.is_empty() {
                    options.set(&[name], text);
                }
            }
        }
        self.connection.send(format!("CONNECT {options}\r\n")).await?;
        self.ping().await
    }

    async fn ping(&mut self) -> Result<(), ProbeError> {
        self.connection.send("PING\r\n").await?;
        self.wait("PONG").await.map(drop)
    }

    /// Returns the next line that starts with `word`.
    async fn wait(&mut self, word: &str) -> Result<String, ProbeError> {
        loop {
            let line = self.connection.line().await?;
            match line.split_once(' ').map_or(line.as_str(), |(word, _)| word) {
                "PING" => self.connection.send("PONG\r\n").await?,
                "-ERR" => return Err(server_error(&line["-ERR".len()..])),
                found if found == word || word == "MSG" && found == "HMSG" => return Ok(line),
                _ => {}
            }
        }
    }

    /// Publishes a message and returns the first reply, or `None` if there are no responders.
    async fn request(&mut self, subject: &str, message: &str) -> Result<Option<String>, ProbeError> {
        // The inbox is unique to this connection.
        let inbox = format!("_INBOX.{}.{}", self.info["server_id"].str(), self.info["client_id"]);
        let length = message.len();
        let commands =
            format!("SUB {inbox} 1\r\nUNSUB 1 1\r\nPUB {subject} {inbox} {length}\r\n{message}\r\n");
        self.connection.send(commands).await?;
        let head = self.wait("MSG").await?;
        // The lengths follow the subject and the subscription id: first of the headers, if any, then of the
        // whole message.
        let mut lengths = head.split(' ').rev().map_while(|word| word.parse::<usize>().ok());
        let whole = lengths.next().ok_or(NatsError::MissingLength)?;
        let text = self.connection.bytes(whole.saturating_add(2)).await?;
        if !head.starts_with("HMSG") {
            return Ok(Some(String::from_utf8_lossy(&text[..whole]).into_owned()));
        }
        let headers = lengths.next().unwrap_or_default();
        let (headers, text) = text[..whole].split_at_checked(headers).ok_or(NatsError::TruncatedHeaders)?;
        let is_nobody = headers.starts_with(b"NATS/1.0 503");
        Ok((!is_nobody).then(|| String::from_utf8_lossy(text).into_owned()))
    }

    async fn inspect(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        context.result.add_fact(format!("NATS {}", self.info["version"].str()));
        if self.info["jetstream"] == true {
            match self.request("$JS.API.INFO", "").await? {
                Some(message) => inspect_jetstream(
                    &json::parse(message.as_bytes()).unwrap_or_default(),
                    &mut context.result,
                ),
                None => context.result.add_finding(
                    Code::SERVER_MEMBERS,
                    "the JetStream API has no responders, which usually means that it has no leader",
                ),
            }
        }
        let Some(port) = context.target.number::<u64>("monitoring") else { return Ok(()) };
        let port = u16::try_from(port)
            .map_err(|_| ProbeError::InvalidPortOption { option: "monitoring", value: port })?;
        let mut api = HttpClient::on_port(context, port).await?;
        let health = json::parse(&api.get("/healthz").await?.body).unwrap_or_default();
        if health["status"] != "ok" {
            let why = [health["status"].str(), health["error"].str()].join(" ");
            context
                .result
                .add_finding(Code::SERVER_ANSWER, format!("/healthz reports a problem: {}", why.trim()));
        }
        let state = json::parse(&api.get("/varz").await?.body).unwrap_or_default();
        if let (Some(used), Some(limit)) = (state["connections"].as_i64(), state["max_connections"].as_i64())
        {
            context.result.check_connections(used.unsigned_abs(), limit.unsigned_abs(), "");
        }
        Ok(())
    }
}

/// Evaluates the account's JetStream information:
/// <https://docs.nats.io/reference/reference-protocols/nats_api_reference>.
fn inspect_jetstream(message: &Value, result: &mut ProbeResult) {
    let error = &message["error"];
    if error["err_code"] == 10039 {
        // JetStream is not enabled for this account, which is not a problem.
        return;
    }
    if !error.is_null() {
        return result.add_finding(
            Code::SERVER_MEMBERS,
            format!("JetStream rejects requests: {}", error["description"].str()),
        );
    }
    for (kind, code) in [("memory", Code::SERVER_MEMORY), ("storage", Code::SERVER_DISK)] {
        let (used, limit) =
            (message[kind].int().unsigned_abs(), message["limits"][&*format!("max_{kind}")].int());
        // A limit below 1 means unlimited.
        let Some(limit) = u64::try_from(limit).ok().filter(|limit| *limit > 0) else { continue };
        let text = format!("JetStream uses {} of {} {kind}", bytes(used), bytes(limit));
        if used * 10 >= limit * 9 { result.add_finding(code, text) } else { result.add_fact(text) }
    }
}

fn server_error(text: &str) -> ProbeError {
    let text = text.trim().trim_matches('\'');
    let lower = text.to_lowercase();
    let code = match () {
        () if lower.contains("authoriz") || lower.contains("authentic") => Some(Code::SERVER_LOGIN),
        () if lower.contains("maximum connections") || lower.contains("maximum account") => {
            Some(Code::SERVER_CONNECTIONS)
        }
        () if lower.contains("secure connection") => Some(Code::SERVER_TLS),
        () => None,
    };
    ProbeError::Server { code, message: text.to_owned() }
}

impl Session for Nats {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move {
            if query.is_empty() {
                self.ping().await?;
                return Ok("PONG".to_owned());
            }
            let (subject, message) = query.split_once(char::is_whitespace).unwrap_or((query, ""));
            let reply = self.request(subject, message).await?;
            reply.ok_or_else(|| NatsError::NoResponders { subject: subject.to_owned() }.into())
        })
    }

    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        Box::pin(self.inspect(context))
    }
}
