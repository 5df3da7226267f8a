//! NATS: <https://docs.nats.io/reference/reference-protocols/nats-protocol>.

use super::http::Http;
use super::{Answering, Protocol, Session, scheme};
use crate::connection::Wire;
use crate::context::Ask;
use crate::error::Fault;
use crate::format::bytes;
use crate::result::{Phase, Seen};
use crate::target::{Encryption, Target};
use object::{Value, json, value};

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("nats", 4222, Encryption::Never)],
    proves: "NATS lets in and answers, and its JetStream, if it has one, takes requests",
    question: "a subject and a message, such as greet me: the answer is the first reply",
    options: &[
        ("tls", "true: encrypted, even if the server does not insist"),
        (
            "monitoring",
            "the port of its monitoring, usually 8222: connections and health are asked for there",
        ),
    ],
    password_variable: "",
    needs_host: true,
    open: |ask| Box::pin(open(ask)),
};

struct Nats {
    wire: Wire,
    info: Value,
}

async fn open(ask: &mut Ask) -> Result<Box<dyn Session>, Fault> {
    let target = ask.target.clone();
    let mut wire = ask.connect().await?;
    let info = ask.phase(Phase::Login, info(&mut wire)).await?;
    let wish = target.encryption()?;
    if wish != Encryption::Never || info["tls_required"] == true {
        let wish = if wish == Encryption::Never { Encryption::Proven } else { wish };
        wire = ask.secure(wire, wish, &[]).await?;
    }
    let mut session = Nats { wire, info };
    ask.phase(Phase::Login, session.login(&target)).await?;
    Ok(Box::new(session))
}

/// Reads what the server says first.
async fn info(wire: &mut Wire) -> Result<Value, Fault> {
    let line = wire.line().await?;
    let said = line.strip_prefix("INFO ").and_then(|said| json::parse(said.as_bytes()).ok());
    said.ok_or_else(|| match line.strip_prefix("-ERR") {
        Some(error) => refusal(error),
        None => Fault::of("SERVER_ANSWER", "it does not speak NATS's protocol"),
    })
}

impl Nats {
    async fn login(&mut self, target: &Target) -> Result<(), Fault> {
        let mut options = value!({
            "verbose": false, "pedantic": false, "name": "seaworthy", "lang": "rust", "version": "1", "protocol": 1,
            "headers": true, "no_responders": true,
        });
        if let Some(password) = &target.password {
            // Without a user it is a token.
            let names = if target.user.is_empty() { ["auth_token", ""] } else { ["pass", "user"] };
            for (name, text) in names.into_iter().zip([password.expose(), &target.user]) {
                if !name.is_empty() {
                    options.set(&[name], text);
                }
            }
        }
        self.wire.send(format!("CONNECT {options}\r\n")).await?;
        self.ping().await
    }

    async fn ping(&mut self) -> Result<(), Fault> {
        self.wire.send("PING\r\n").await?;
        self.wait("PONG").await.map(drop)
    }

    /// Reads lines until one begins with a word, and gives it.
    async fn wait(&mut self, word: &str) -> Result<String, Fault> {
        loop {
            let line = self.wire.line().await?;
            match line.split_once(' ').map_or(line.as_str(), |(word, _)| word) {
                "PING" => self.wire.send("PONG\r\n").await?,
                "-ERR" => return Err(refusal(&line["-ERR".len()..])),
                found if found == word || word == "MSG" && found == "HMSG" => return Ok(line),
                _ => {}
            }
        }
    }

    /// Publishes a message, and gives the first reply; none if nobody listens.
    async fn request(&mut self, subject: &str, message: &str) -> Result<Option<String>, Fault> {
        // A subject of our own, for replies to nobody else.
        let inbox = format!("_INBOX.{}.{}", self.info["server_id"].str(), self.info["client_id"]);
        let length = message.len();
        let ask = format!("SUB {inbox} 1\r\nUNSUB 1 1\r\nPUB {subject} {inbox} {length}\r\n{message}\r\n");
        self.wire.send(ask).await?;
        let head = self.wait("MSG").await?;
        // Behind the subject and our number come the lengths, of headers first if there are any.
        let mut lengths = head.split(' ').rev().map_while(|word| word.parse::<usize>().ok());
        let whole = lengths.next().ok_or_else(|| Fault::new("its answer has no length"))?;
        let text = self.wire.bytes(whole.saturating_add(2)).await?;
        if !head.starts_with("HMSG") {
            return Ok(Some(String::from_utf8_lossy(&text[..whole]).into_owned()));
        }
        let headers = lengths.next().unwrap_or_default();
        let (headers, text) =
            text[..whole].split_at_checked(headers).ok_or_else(|| Fault::new("its answer is cut"))?;
        let is_nobody = headers.starts_with(b"NATS/1.0 503");
        Ok((!is_nobody).then(|| String::from_utf8_lossy(text).into_owned()))
    }

    async fn judge(&mut self, ask: &mut Ask) -> Result<(), Fault> {
        ask.seen.learn(format!("NATS {}", self.info["version"].str()));
        if self.info["jetstream"] == true {
            match self.request("$JS.API.INFO", "").await? {
                Some(said) => judge_streams(&json::parse(said.as_bytes()).unwrap_or_default(), &mut ask.seen),
                None => ask.seen.find("SERVER_MEMBERS", "its JetStream answers nobody: it has no leader"),
            }
        }
        let Some(port) = ask.target.number("monitoring")? else { return Ok(()) };
        let port = u16::try_from(port)
            .map_err(|_| Fault::new(format!("the option monitoring={port} is no port")))?;
        let mut api = Http::beside(ask, port).await?;
        let health = json::parse(&api.get("/healthz").await?.body).unwrap_or_default();
        if health["status"] != "ok" {
            let why = [health["status"].str(), health["error"].str()].join(" ");
            ask.seen.find("SERVER_ANSWER", format!("it says of its health: {}", why.trim()));
        }
        let state = json::parse(&api.get("/varz").await?.body).unwrap_or_default();
        if let (Some(used), Some(limit)) = (state["connections"].as_i64(), state["max_connections"].as_i64())
        {
            ask.seen.connections(used.unsigned_abs(), limit.unsigned_abs(), "");
        }
        Ok(())
    }
}

/// Judges what JetStream says of this account: <https://docs.nats.io/reference/reference-protocols/nats_api_reference>.
fn judge_streams(said: &Value, seen: &mut Seen) {
    let error = &said["error"];
    if error["err_code"] == 10039 {
        // The account has no JetStream, which is nothing wrong.
        return;
    }
    if !error.is_null() {
        return seen.find(
            "SERVER_MEMBERS",
            format!("its JetStream refuses requests: {}", error["description"].str()),
        );
    }
    for (kind, code) in [("memory", "SERVER_MEMORY"), ("storage", "SERVER_DISK")] {
        let (used, limit) = (said[kind].int().unsigned_abs(), said["limits"][&*format!("max_{kind}")].int());
        // A limit below 1 is none.
        let Some(limit) = u64::try_from(limit).ok().filter(|limit| *limit > 0) else { continue };
        let text = format!("JetStream uses {} of {} {kind}", bytes(used), bytes(limit));
        if used * 10 >= limit * 9 { seen.find(code, text) } else { seen.learn(text) }
    }
}

fn refusal(text: &str) -> Fault {
    let text = text.trim().trim_matches('\'');
    let lower = text.to_lowercase();
    let code = match () {
        () if lower.contains("authoriz") || lower.contains("authentic") => "SERVER_LOGIN",
        () if lower.contains("maximum connections") || lower.contains("maximum account") => {
            "SERVER_CONNECTIONS"
        }
        () if lower.contains("secure connection") => "SERVER_TLS",
        () => "",
    };
    Fault::of(code, text)
}

impl Session for Nats {
    fn query<'a>(&'a mut self, question: &'a str) -> Answering<'a, String> {
        Box::pin(async move {
            if question.is_empty() {
                self.ping().await?;
                return Ok("PONG".to_owned());
            }
            let (subject, message) = question.split_once(char::is_whitespace).unwrap_or((question, ""));
            let reply = self.request(subject, message).await?;
            reply.ok_or_else(|| Fault::new(format!("nobody answers on the subject {subject}")))
        })
    }

    fn examine<'a>(&'a mut self, ask: &'a mut Ask) -> Answering<'a, ()> {
        Box::pin(self.judge(ask))
    }
}
