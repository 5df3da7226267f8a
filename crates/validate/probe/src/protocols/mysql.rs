//! The MySQL and MariaDB protocol: <https://dev.mysql.com/doc/dev/mysql-server/latest/PAGE_PROTOCOL.html>.

use super::codec::{ROWS_MAX, rows, take, text};
use super::{ProbeFuture, Protocol, Session, scheme};
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::{Phase, ProbeResult};
use crate::target::options::{OptionValue, option};
use crate::target::{Target, TlsMode};
use ::bytes::Buf;
use report::duration::largest_unit;
use report::{Code, Outcome};
use ring::digest::{Algorithm, SHA1_FOR_LEGACY_USE_ONLY, SHA256, digest};
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[
        scheme("mysql", 3306, TlsMode::Preferred),
        scheme("mariadb", 3306, TlsMode::Preferred),
        scheme("mysql2", 3306, TlsMode::Preferred),
    ],
    proves: "MySQL or MariaDB accepts a login and a query, has free connections, and has working replication",
    query: "one SQL query, run in a read-only session",
    options: &[option(
        "target_session_attrs",
        OptionValue::Text,
        "read-write to require a server that accepts writes",
    )],
    variables: &[("MYSQL_PWD", "password")],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

/// The client's capabilities: long passwords, protocol 4.1, transactions, secure connection and
/// authentication plugins.
const CAPABILITIES: u32 = 0x1 | 0x200 | 0x2000 | 0x8000 | 0x8_0000;
const CONNECT_WITH_DATABASE: u32 = 0x8;
const TLS: u32 = 0x800;
/// The character set utf8mb4.
const UTF8: u8 = 45;
const PACKET_BYTES_MAX: u32 = 16 << 20;

const NATIVE: &str = "mysql_native_password";
const SHA2: &str = "caching_sha2_password";

/// Replication lag above this causes a warning.
const LAG_MAX: Duration = Duration::from_secs(30);

struct MySql {
    connection: Connection,
    /// The sequence id of the next packet.
    next: u8,
    is_encrypted: bool,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum MySqlError {
    #[error("the server requires authentication plugin {plugin}, which Seaworthy does not support")]
    UnsupportedAuthPlugin { plugin: String },
    #[error(
        "the server requires the password in cleartext, which Seaworthy sends only over TLS; add ?ssl-mode=required to the URL"
    )]
    PasswordNeedsTls,
    #[error("the MySQL server sent an unexpected response during login")]
    UnexpectedLoginResponse,
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let tls_mode = target.tls_mode();
    let connection = context.connect().await?;
    let mut session = MySql { connection, next: 0, is_encrypted: false };
    let greeting = context.phase(Phase::Login, session.greeting()).await?;
    let database = if target.path.is_empty() { 0 } else { CONNECT_WITH_DATABASE };
    let mut flags = CAPABILITIES | database;
    if tls_mode != TlsMode::Disabled {
        if greeting.flags & TLS != 0 {
            flags |= TLS;
            context.phase(Phase::Tls, session.send(&head(flags))).await?;
            session.connection = context.start_tls(session.connection, &[]).await?;
            session.is_encrypted = true;
        } else if tls_mode <= TlsMode::Preferred {
            context.result.add_fact("not encrypted");
        } else {
            return Err(ProbeError::TlsNotOffered);
        }
    }
    context.phase(Phase::Login, session.login(&target, flags, greeting)).await?;
    Ok(Box::new(session))
}

/// The server's initial handshake packet.
struct Greeting {
    flags: u32,
    salt: Vec<u8>,
    plugin: String,
}

fn head(flags: u32) -> Vec<u8> {
    [&flags.to_le_bytes()[..], &PACKET_BYTES_MAX.to_le_bytes(), &[UTF8], &[0; 23]].concat()
}

impl MySql {
    async fn packet(&mut self) -> Result<Vec<u8>, ProbeError> {
        let head = self.connection.bytes(4).await?;
        self.next = head[3].wrapping_add(1);
        let packet = self.connection.bytes(head.as_slice().get_uint_le(3) as usize).await?;
        if packet.first() == Some(&0xff) { Err(server_error(&packet)) } else { Ok(packet) }
    }

    async fn send(&mut self, packet: &[u8]) -> Result<(), ProbeError> {
        let length = u32::try_from(packet.len()).ok().filter(|length| *length < 1 << 24);
        let length = length.ok_or(ProbeError::QueryTooLong)?.to_le_bytes();
        let head = [length[0], length[1], length[2], self.next];
        self.next = self.next.wrapping_add(1);
        self.connection.send([&head, packet].concat()).await
    }

    async fn greeting(&mut self) -> Result<Greeting, ProbeError> {
        let packet = self.packet().await?;
        let mut rest = &*packet;
        if rest.try_get_u8()? != 10 {
            return Err(ProbeError::WrongProtocol { protocol: "MySQL" });
        }
        text(&mut rest)?;
        take(&mut rest, 4)?;
        let mut salt = take(&mut rest, 8)?.to_vec();
        take(&mut rest, 1)?;
        let low = rest.try_get_u16_le()?;
        take(&mut rest, 3)?;
        let high = rest.try_get_u16_le()?;
        take(&mut rest, 11)?;
        // The second part of the salt ends with a NUL that is not part of it.
        salt.extend(take(&mut rest, 13)?.iter().take(12));
        let plugin = text(&mut rest).unwrap_or_else(|_| NATIVE.to_owned());
        Ok(Greeting { flags: u32::from(high) << 16 | u32::from(low), salt, plugin })
    }

    async fn login(&mut self, target: &Target, flags: u32, greeting: Greeting) -> Result<(), ProbeError> {
        let Greeting { mut salt, mut plugin, .. } = greeting;
        let user = if target.user.is_empty() { "root" } else { &target.user };
        let password = target.password.as_ref().map_or("", |password| password.expose());
        let first = proof(&plugin, password, &salt).unwrap_or_default();
        let length = u8::try_from(first.len()).expect("a hash is short");
        let mut packet = [&head(flags)[..], user.as_bytes(), &[0, length], &first].concat();
        let database = host::url::unescape(&target.path);
        for word in [&database, &plugin].into_iter().filter(|word| !word.is_empty()) {
            packet.extend(word.as_bytes());
            packet.push(0);
        }
        self.send(&packet).await?;
        loop {
            let packet = self.packet().await?;
            let mut rest = &*packet;
            match (rest.try_get_u8()?, rest) {
                (0, _) => return Ok(()),
                (0xfe, _) => {
                    plugin = text(&mut rest)?;
                    salt = rest.strip_suffix(&[0]).unwrap_or(rest).to_vec();
                    let proof = proof(&plugin, password, &salt)
                        .ok_or_else(|| MySqlError::UnsupportedAuthPlugin { plugin: plugin.clone() });
                    self.send(&proof?).await?;
                }
                // Fast authentication succeeded with the cached hash.
                (1, [3]) => {}
                // Full authentication needs the cleartext password.
                (1, [4]) if self.is_encrypted => self.send(&[password.as_bytes(), &[0]].concat()).await?,
                (1, [4]) => {
                    return Err(MySqlError::PasswordNeedsTls.into());
                }
                _ => return Err(MySqlError::UnexpectedLoginResponse.into()),
            }
        }
    }

    /// Runs a statement and returns its column names and rows.
    async fn run(&mut self, sql: &str) -> Result<(Vec<String>, Vec<Vec<Option<String>>>), ProbeError> {
        self.next = 0;
        self.send(&[&[3], sql.as_bytes()].concat()).await?;
        let packet = self.packet().await?;
        let mut rest = &*packet;
        let Some(columns) = length(&mut rest)?.filter(|count| *count > 0) else {
            return Ok(Default::default());
        };
        let mut names = Vec::new();
        for _ in 0..columns {
            let packet = self.packet().await?;
            let mut rest = &*packet;
            // The catalog, schema, table and original table precede the column name.
            for _ in 0..4 {
                cell(&mut rest)?;
            }
            names.push(cell(&mut rest)?.unwrap_or_default());
        }
        self.packet().await?;
        let mut rows = Vec::new();
        loop {
            let packet = self.packet().await?;
            if packet.first() == Some(&0xfe) && packet.len() < 9 {
                return Ok((names, rows));
            }
            let mut rest = &*packet;
            if rows.len() < ROWS_MAX {
                rows.push((0..columns).map(|_| cell(&mut rest)).collect::<Result<_, _>>()?);
            }
        }
    }

    /// Runs a statement and returns its first row, keyed by lowercase column name.
    async fn facts(&mut self, sql: &str) -> Result<BTreeMap<String, String>, ProbeError> {
        let (names, rows) = self.run(sql).await?;
        let row = rows.into_iter().next().unwrap_or_default();
        let cells = names.into_iter().zip(row).filter_map(|(name, cell)| Some((name.to_lowercase(), cell?)));
        Ok(cells.collect())
    }

    async fn inspect(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        let wants_writes =
            context.target.option("target_session_attrs").is_some_and(|requested| requested == "read-write");
        let result = &mut context.result;
        let state = self
            .facts("select @@version as version, @@max_connections as most, @@read_only as only_reads")
            .await?;
        let text =
            |facts: &BTreeMap<String, String>, name: &str| facts.get(name).cloned().unwrap_or_default();
        let is_reading = text(&state, "only_reads") != "0";
        let version = text(&state, "version");
        let name = if version.contains("MariaDB") { "" } else { "MySQL " };
        result.add_fact(format!("{name}{version}{}", if is_reading { ", read-only" } else { "" }));
        if wants_writes && is_reading {
            result.add_finding(
                Code::SERVER_READ_ONLY,
                "the server is read-only, but target_session_attrs requires a writable server",
            );
        }
        let used = self.facts("show global status like 'Threads_connected'").await?;
        let number = |text: String| text.parse::<u64>().unwrap_or_default();
        result.check_connections(number(text(&used, "value")), number(text(&state, "most")), "");
        self.inspect_replica(is_reading, result).await
    }

    async fn inspect_replica(
        &mut self,
        is_reading: bool,
        result: &mut ProbeResult,
    ) -> Result<(), ProbeError> {
        // Older servers know only `show slave status`, and the newest only `show replica status`.
        let facts = match self.facts("show replica status").await {
            Err(ProbeError::Server { message, .. }) if message.contains("syntax") => {
                self.facts("show slave status").await
            }
            other => other,
        };
        let facts = match facts {
            Ok(facts) => facts,
            // A missing privilege matters only on a read-only server, which is probably a replica.
            Err(_) if !is_reading => return Ok(()),
            Err(error) => {
                result.add_unknown(format!("cannot read the replication status: {error}"));
                return Ok(());
            }
        };
        if facts.is_empty() {
            return Ok(());
        }
        let either = |new: &str, old: &str| facts.get(new).or(facts.get(old)).cloned().unwrap_or_default();
        let stopped =
            [("replica_io_running", "slave_io_running"), ("replica_sql_running", "slave_sql_running")]
                .into_iter()
                .any(|(new, old)| either(new, old) != "Yes");
        let behind =
            either("seconds_behind_source", "seconds_behind_master").parse().map(Duration::from_secs);
        if stopped {
            let error = [either("last_io_error", ""), either("last_sql_error", "")].concat();
            let why = if error.is_empty() { "the I/O or SQL thread is not running" } else { &error };
            result.add_finding(Code::SERVER_REPLICATION, format!("replication is stopped: {why}"));
        } else if let Ok(behind) = behind
            && behind > LAG_MAX
        {
            result.add_finding_as(
                Code::SERVER_REPLICATION,
                Outcome::Warn,
                format!("the replica is {} behind its source", largest_unit(behind)),
            );
        }
        Ok(())
    }
}

impl Session for MySql {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move {
            if query.is_empty() {
                let answer = rows(&self.run("select 1").await?.1);
                return if answer == "1" {
                    Ok(answer)
                } else {
                    Err(ProbeError::WrongResponse { query: "select 1", expected: "1" })
                };
            }
            // The server takes one statement, because CLIENT_MULTI_STATEMENTS is not among our capabilities.
            super::read_only::check(query)?;
            // Some statements commit implicitly before they write, so the whole session is made read-only.
            self.run("set session transaction read only").await?;
            Ok(rows(&self.run(query).await?.1))
        })
    }

    fn execute<'a>(&'a mut self, statement: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move { Ok(rows(&self.run(statement).await?.1)) })
    }

    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        Box::pin(self.inspect(context))
    }
}

/// Reads a length-encoded integer. `None` stands for NULL.
fn length(rest: &mut &[u8]) -> Result<Option<u64>, ProbeError> {
    Ok(match rest.try_get_u8()? {
        0xfb => None,
        0xfc => Some(rest.try_get_u16_le()?.into()),
        0xfd => Some(rest.try_get_uint_le(3)?),
        0xfe => Some(rest.try_get_u64_le()?),
        small => Some(small.into()),
    })
}

fn cell(rest: &mut &[u8]) -> Result<Option<String>, ProbeError> {
    let length = length(rest)?.map(|length| usize::try_from(length).unwrap_or(usize::MAX));
    let text = length.map(|length| take(rest, length)).transpose()?;
    Ok(text.map(|text| String::from_utf8_lossy(text).into_owned()))
}

/// Decodes an ERR packet.
fn server_error(packet: &[u8]) -> ProbeError {
    let mut rest = packet.get(1..).unwrap_or_default();
    let number = rest.try_get_u16_le().unwrap_or_default();
    let text = String::from_utf8_lossy(rest);
    // The SQL state follows a `#`.
    let message = text.strip_prefix('#').and_then(|text| text.get(5..)).unwrap_or(&text);
    let code = match number {
        // `ER_CON_COUNT_ERROR`, `ER_TOO_MANY_USER_CONNECTIONS`, `ER_USER_LIMIT_REACHED`.
        1040 | 1203 | 1226 => Some(Code::SERVER_CONNECTIONS),
        1053 => Some(Code::SERVER_NOT_READY),
        1021 | 1114 => Some(Code::SERVER_DISK),
        1044 | 1045 | 1130 | 1698 => Some(Code::SERVER_LOGIN),
        1049 => Some(Code::SERVER_ANSWER),
        _ => None,
    };
    ProbeError::Server { code, message: message.to_owned() }
}

/// Computes the authentication response. Returns `None` for an unsupported plugin.
fn proof(plugin: &str, password: &str, salt: &[u8]) -> Option<Vec<u8>> {
    let hash =
        |algorithm: &'static Algorithm, parts: &[&[u8]]| digest(algorithm, &parts.concat()).as_ref().to_vec();
    let mix = |one: &[u8], other: &[u8]| one.iter().zip(other).map(|(one, other)| one ^ other).collect();
    let password = password.as_bytes();
    match plugin {
        NATIVE | SHA2 if password.is_empty() => Some(Vec::new()),
        NATIVE => {
            let once = hash(&SHA1_FOR_LEGACY_USE_ONLY, &[password]);
            let twice = hash(&SHA1_FOR_LEGACY_USE_ONLY, &[&once]);
            Some(mix(&once, &hash(&SHA1_FOR_LEGACY_USE_ONLY, &[salt, &twice])))
        }
        SHA2 => {
            let once = hash(&SHA256, &[password]);
            let twice = hash(&SHA256, &[&once]);
            Some(mix(&once, &hash(&SHA256, &[&twice, salt])))
        }
        _ => None,
    }
}
