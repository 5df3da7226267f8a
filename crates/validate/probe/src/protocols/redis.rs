//! RESP2, the protocol of Redis and Valkey: <https://redis.io/docs/latest/develop/reference/protocol-spec/>.

use super::{ProbeFuture, Protocol, Session, scheme};
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::format::{bytes, counted};
use crate::result::{Phase, ProbeResult};
use crate::target::options::{OptionValue, option};
use crate::target::{Target, TlsMode};
use report::{Code, Outcome};
use std::collections::BTreeMap;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[
        scheme("redis", 6379, TlsMode::Disabled),
        scheme("rediss", 6379, TlsMode::Verified),
        scheme("valkey", 6379, TlsMode::Disabled),
        scheme("valkeys", 6379, TlsMode::Verified),
    ],
    proves: "Redis or Valkey accepts a login and PING, has free connections and memory, and has working replication",
    query: "a read-only Redis command, such as `GET greeting`",
    options: &[option("replicas", OptionValue::Number, "the minimum number of connected replicas")],
    variables: &[("REDISCLI_AUTH", "password")],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

/// The nesting limit of arrays.
const DEPTH_MAX: u32 = 8;
/// The longest array that is read.
const ITEMS_MAX: usize = 100_000;

struct Redis {
    connection: Connection,
}

#[derive(Debug, PartialEq)]
enum Reply {
    Text(String),
    List(Vec<Reply>),
    Nothing,
}

impl Reply {
    /// Formats the reply, with one line per array item.
    fn text(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            Self::List(items) => items.iter().map(Self::text).collect::<Vec<_>>().join("\n"),
            Self::Nothing => "(nil)".to_owned(),
        }
    }

    fn items(&self) -> &[Self] {
        if let Self::List(items) = self { items } else { &[] }
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum RedisError {
    #[error("the Redis response has too many items or is nested too deeply")]
    ReplyTooLarge,
    #[error("{command} was not sent, because it is not a read-only command")]
    NotReadOnly { command: String },
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let mut session = Redis { connection: context.connect_with_tls().await? };
    context.phase(Phase::Login, session.login(&target)).await?;
    Ok(Box::new(session))
}

impl Redis {
    async fn login(&mut self, target: &Target) -> Result<(), ProbeError> {
        if let Some(password) = &target.password {
            let user = Some(target.user.as_str()).filter(|user| !user.is_empty());
            let words: Vec<&str> = ["AUTH"].into_iter().chain(user).chain([password.expose()]).collect();
            self.run(&words).await?;
        }
        let database = target.path.parse::<u32>().unwrap_or_default();
        if database != 0 {
            self.run(&["SELECT", &database.to_string()]).await?;
        }
        // If a password is required and missing, the server reports it here.
        self.run(&["PING"]).await.map(drop)
    }

    async fn run(&mut self, words: &[&str]) -> Result<Reply, ProbeError> {
        let mut command = format!("*{}\r\n", words.len()).into_bytes();
        for word in words {
            command.extend(format!("${}\r\n{word}\r\n", word.len()).as_bytes());
        }
        self.connection.send(command).await?;
        self.reply(0).await
    }

    fn reply(&mut self, depth: u32) -> ProbeFuture<'_, Reply> {
        Box::pin(async move {
            let line = self.connection.line().await?;
            let (kind, rest) = line.split_at_checked(1).ok_or_else(wrong_protocol)?;
            if kind == "-" {
                return Err(server_error(rest));
            }
            if matches!(kind, "+" | ":") {
                return Ok(Reply::Text(rest.to_owned()));
            }
            // A negative length means null.
            let length = rest.parse::<i64>().map_err(|_| wrong_protocol())?;
            let Ok(length) = usize::try_from(length) else { return Ok(Reply::Nothing) };
            match kind {
                "$" => {
                    let mut text = self.connection.bytes(length.saturating_add(2)).await?;
                    text.truncate(length);
                    Ok(Reply::Text(String::from_utf8_lossy(&text).into_owned()))
                }
                "*" if depth < DEPTH_MAX && length <= ITEMS_MAX => {
                    let mut items = Vec::new();
                    for _ in 0..length {
                        items.push(self.reply(depth + 1).await?);
                    }
                    Ok(Reply::List(items))
                }
                "*" => Err(RedisError::ReplyTooLarge.into()),
                _ => Err(wrong_protocol()),
            }
        })
    }

    /// Runs the user's command if it is read-only.
    async fn answer(&mut self, query: &str) -> Result<String, ProbeError> {
        let words: Vec<&str> = query.split_whitespace().collect();
        let about = self.run(&["COMMAND", "INFO", words[0]]).await?;
        if !about.items().first().is_some_and(|about| only_reads(about, &words)) {
            return Err(RedisError::NotReadOnly { command: words[0].to_owned() }.into());
        }
        Ok(self.run(&words).await?.text())
    }

    async fn inspect(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        let wanted = context.target.number::<u64>("replicas").unwrap_or_default();
        let result = &mut context.result;
        let info = match self.run(&["INFO"]).await {
            Ok(info) => info.text(),
            Err(ProbeError::Server { message, .. }) if message.starts_with("NOPERM") => {
                result.add_unknown(format!("cannot check memory, connections and replication: {message}"));
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        let info: BTreeMap<&str, &str> = info.lines().filter_map(|line| line.split_once(':')).collect();
        let text = |name: &str| info.get(name).copied().unwrap_or_default();
        let name = if text("valkey_version").is_empty() { "Redis" } else { "Valkey" };
        let version = if name == "Redis" { text("redis_version") } else { text("valkey_version") };
        result.add_fact(format!("{name} {version}, {}", text("role")));
        inspect_info(&text, wanted, result);
        if text("cluster_enabled") == "1" {
            let state = self.run(&["CLUSTER", "INFO"]).await?.text();
            if !state.contains("cluster_state:ok") {
                result.add_finding(
                    Code::SERVER_MEMBERS,
                    "the Redis cluster does not serve all hash slots (cluster_state is not ok)",
                );
            }
        }
        Ok(())
    }
}

/// Returns whether a command only reads, by its entry in `COMMAND INFO`: <https://redis.io/docs/latest/commands/command/>.
fn only_reads(about: &Reply, words: &[&str]) -> bool {
    const FLAGS: usize = 2;
    const SUBCOMMANDS: usize = 9;
    fn list(about: &Reply, at: usize) -> &[Reply] {
        about.items().get(at).map_or(&[], Reply::items)
    }
    let name = words.iter().take(2).copied().collect::<Vec<_>>().join("|").to_lowercase();
    // Redis 6 flags all of MEMORY as readonly, and Redis 7 only USAGE.
    if let Some(subcommand) = name.strip_prefix("memory|") {
        return ["doctor", "malloc-stats", "stats", "usage"].contains(&subcommand);
    }
    let is_meant = |of: &&Reply| of.items().first().is_some_and(|own| own.text() == name);
    let about = list(about, SUBCOMMANDS).iter().find(is_meant).unwrap_or(about);
    let has = |flag: &str| list(about, FLAGS).iter().any(|own| own.text() == flag);
    has("readonly") && !has("admin")
}

/// Evaluates the output of `INFO`.
fn inspect_info<'a>(text: &dyn Fn(&str) -> &'a str, replicas_wanted: u64, result: &mut ProbeResult) {
    let number = |name: &str| text(name).parse::<u64>().unwrap_or_default();
    if number("maxclients") > 0 {
        result.check_connections(number("connected_clients"), number("maxclients"), "");
    }
    let (used, limit, policy) = (number("used_memory"), number("maxmemory"), text("maxmemory_policy"));
    // A limit of 0 means unlimited.
    let share = (used * 100).checked_div(limit);
    let memory = share
        .map(|share| format!("memory usage is {share}% of maxmemory ({}, policy {policy})", bytes(limit)));
    match (share, memory) {
        (Some(100..), Some(memory)) if policy == "noeviction" => {
            result.add_finding(Code::SERVER_MEMORY, memory)
        }
        (Some(90..), Some(memory)) if policy == "noeviction" => {
            result.add_finding_as(Code::SERVER_MEMORY, Outcome::Warn, memory);
        }
        (_, Some(memory)) => result.add_fact(memory),
        _ => result.add_fact(format!("{} of memory used (no maxmemory)", bytes(used))),
    }
    if text("role") == "slave" && text("master_link_status") != "up" {
        let title = format!(
            "the replica is not connected to its master {} (master_link_status is down)",
            text("master_host")
        );
        result.add_finding(Code::SERVER_REPLICATION, title);
    }
    if number("connected_slaves") < replicas_wanted {
        let title = format!(
            "the master has {}, expected {replicas_wanted}",
            counted(number("connected_slaves"), "connected replica")
        );
        result.add_finding(Code::SERVER_REPLICATION, title);
    }
    let written = ["rdb_last_bgsave_status", "aof_last_write_status", "aof_last_bgrewrite_status"];
    for name in written.into_iter().filter(|name| text(name) == "err") {
        result.add_finding(Code::SERVER_DISK, format!("the last write to disk failed ({name} is err)"));
    }
}

impl Session for Redis {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move {
            if !query.trim().is_empty() {
                return self.answer(query).await;
            }
            let answer = self.run(&["PING"]).await?.text();
            if answer == "PONG" {
                Ok(answer)
            } else {
                Err(ProbeError::WrongResponse { query: "PING", expected: "PONG" })
            }
        })
    }

    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        Box::pin(self.inspect(context))
    }
}

fn wrong_protocol() -> ProbeError {
    ProbeError::WrongProtocol { protocol: "Redis" }
}

/// Maps an error reply to a finding code by its prefix.
fn server_error(text: &str) -> ProbeError {
    let code = match text.split(' ').next().unwrap_or_default() {
        "LOADING" | "MASTERDOWN" | "BUSY" => Some(Code::SERVER_NOT_READY),
        "NOAUTH" | "WRONGPASS" | "NOPERM" => Some(Code::SERVER_LOGIN),
        "OOM" => Some(Code::SERVER_MEMORY),
        "MISCONF" => Some(Code::SERVER_DISK),
        "CLUSTERDOWN" => Some(Code::SERVER_MEMBERS),
        _ if text.contains("max number of clients") => Some(Code::SERVER_CONNECTIONS),
        _ => None,
    };
    ProbeError::Server { code, message: text.to_owned() }
}
