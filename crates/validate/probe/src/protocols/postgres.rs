//! The PostgreSQL protocol 3.0: <https://www.postgresql.org/docs/current/protocol-message-formats.html>.

use super::codec::{ROWS_MAX, rows, take, text};
use super::scram::{SHA_256, Scram};
use super::{ProbeFuture, Protocol, Session, scheme};
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::format::{bytes, counted};
use crate::result::{Phase, ProbeResult};
use crate::target::options::{OptionValue, option};
use crate::target::{Target, TlsMode};
use ::bytes::Buf;
use md5::{Digest, Md5};
use redact::Secret;
use report::duration::largest_unit;
use report::{Code, Outcome};
use std::time::Duration;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("postgres", 5432, TlsMode::Preferred), scheme("postgresql", 5432, TlsMode::Preferred)],
    proves: "PostgreSQL accepts a login and a query, has free connections, and has working replication",
    query: "one SQL query, run in a read-only transaction",
    options: &[
        option("host", OptionValue::Text, "host names or socket directories, separated by commas"),
        option("hostaddr", OptionValue::Text, "the IP address to connect to"),
        option("port", OptionValue::Text, "one port, or one for each host"),
        option("dbname", OptionValue::Text, "the database"),
        option(
            "target_session_attrs",
            OptionValue::Text,
            "read-write to require a server that accepts writes",
        ),
        option("replicas", OptionValue::Number, "the minimum number of streaming replicas"),
    ],
    variables: &[
        ("PGPASSWORD", "password"),
        ("PGHOST", "host"),
        ("PGHOSTADDR", "hostaddr"),
        ("PGPORT", "port"),
        ("PGDATABASE", "dbname"),
        ("PGUSER", "user"),
        ("PGSSLMODE", "sslmode"),
        ("PGSSLROOTCERT", "sslrootcert"),
        ("PGSSLCERT", "sslcert"),
        ("PGSSLKEY", "sslkey"),
    ],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

/// The `SSLRequest` message.
const WANTS_TLS: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
const VERSION_3: [u8; 4] = [0, 3, 0, 0];

/// Replication lag above this causes a warning (`docs/guides/probes.md` lists all limits).
const LAG_MAX: Duration = Duration::from_secs(30);
/// An inactive replication slot that retains more WAL than this causes a warning.
const RETAINED_BYTES_MAX: i64 = 1 << 30;
/// Transaction ids wrap around at two billion, and the server stops shortly before.
const AGE_MAX: i64 = 1_500_000_000;

struct Postgres {
    connection: Connection,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum PostgresError {
    #[error("the server requires a password; pass --password or set PGPASSWORD")]
    PasswordRequired,
    #[error("the server does not offer SCRAM-SHA-256, the only SASL mechanism that Seaworthy supports")]
    UnsupportedSaslMechanism,
    #[error("the server requires an authentication method that Seaworthy does not support, such as Kerberos")]
    UnsupportedAuthentication,
    #[error("the PostgreSQL server sent a login (SASL) message in the wrong order")]
    UnexpectedSaslMessage,
    #[error("the PostgreSQL server did not prove its identity at the end of SCRAM authentication")]
    MissingScramProof,
    #[error("the server does not use the PostgreSQL protocol")]
    InvalidMessageLength,
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let tls_mode = target.tls_mode();
    let mut connection = context.connect().await?;
    if tls_mode != TlsMode::Disabled {
        let offer = async {
            connection.send(WANTS_TLS).await?;
            connection.byte().await
        };
        match context.phase(Phase::Tls, offer).await? {
            b'S' => connection = context.start_tls(connection, &[b"postgresql"]).await?,
            b'N' if tls_mode <= TlsMode::Preferred => context.result.add_fact("not encrypted"),
            b'N' => return Err(ProbeError::TlsNotOffered),
            _ => return Err(ProbeError::WrongProtocol { protocol: "PostgreSQL" }),
        }
    }
    let mut session = Postgres { connection };
    context.phase(Phase::Login, session.login(&target)).await?;
    Ok(Box::new(session))
}

impl Postgres {
    async fn login(&mut self, target: &Target) -> Result<(), ProbeError> {
        let user = if target.user.is_empty() { "postgres" } else { &target.user };
        let database =
            if target.path.is_empty() { user.to_owned() } else { host::url::unescape(&target.path) };
        let mut start = VERSION_3.to_vec();
        for word in ["user", user, "database", &database, "application_name", "seaworthy", ""] {
            start.extend(word.as_bytes());
            start.push(0);
        }
        self.send(None, &start).await?;
        let mut scram = None;
        let mut given = target.password.as_ref();
        loop {
            let (kind, body) = self.message().await?;
            let mut rest = &*body;
            match kind {
                b'R' => {}
                b'E' => return Err(server_error(&body)),
                b'Z' if scram.is_some() => return Err(PostgresError::MissingScramProof.into()),
                b'Z' => return Ok(()),
                _ => continue,
            }
            let wants = rest.try_get_u32()?;
            // Once SCRAM has begun, the server can neither skip its proof nor ask for the password in another way.
            if scram.is_some() && !matches!(wants, 11 | 12) {
                return Err(PostgresError::MissingScramProof.into());
            }
            if wants == 0 {
                continue;
            }
            let password = given.ok_or(PostgresError::PasswordRequired)?;
            let answer = match wants {
                3 => [password.expose().as_bytes(), &[0]].concat(),
                5 => salted(user, password, take(&mut rest, 4)?),
                10 => {
                    if !rest.split(|byte| *byte == 0).any(|name| name == SHA_256.name.as_bytes()) {
                        return Err(PostgresError::UnsupportedSaslMechanism.into());
                    }
                    // The server uses the user name from the startup message and ignores this one.
                    let begun = scram.insert(Scram::new(&SHA_256, "", Some(password)));
                    let first = begun.first();
                    let length = u32::try_from(first.len()).expect("it is short").to_be_bytes();
                    [SHA_256.name.as_bytes(), &[0], &length, first.as_bytes()].concat()
                }
                11 | 12 => {
                    let begun = scram.as_mut().ok_or(PostgresError::UnexpectedSaslMessage)?;
                    let message = String::from_utf8_lossy(rest);
                    if wants == 12 {
                        begun.check(&message)?;
                        // Authentication is complete, so a further request for the password is not served.
                        (given, scram) = (None, None);
                        continue;
                    }
                    begun.answer(&message)?.into_bytes()
                }
                _ => return Err(PostgresError::UnsupportedAuthentication.into()),
            };
            self.send(Some(b'p'), &answer).await?;
        }
    }

    async fn send(&mut self, kind: Option<u8>, body: &[u8]) -> Result<(), ProbeError> {
        self.connection.send(frame(kind, body)?).await
    }

    async fn message(&mut self) -> Result<(u8, Vec<u8>), ProbeError> {
        let kind = self.connection.byte().await?;
        let length = self.connection.bytes(4).await?.as_slice().get_u32() as usize;
        let body = length.checked_sub(4).ok_or(PostgresError::InvalidMessageLength)?;
        Ok((kind, self.connection.bytes(body).await?))
    }

    /// Runs statements with the simple protocol and returns the rows of all of them.
    async fn run(&mut self, sql: &str) -> Result<Vec<Vec<Option<String>>>, ProbeError> {
        self.send(Some(b'Q'), &[sql.as_bytes(), &[0]].concat()).await?;
        self.rows().await
    }

    /// Runs one statement with the extended protocol, in which the server rejects multiple statements.
    async fn run_one(&mut self, sql: &str) -> Result<Vec<Vec<Option<String>>>, ProbeError> {
        // Parse, Bind, Execute and Sync: unnamed, without parameters, all rows as text.
        let parse = [&[0], sql.as_bytes(), &[0; 3]].concat();
        let messages = [(b'P', &parse[..]), (b'B', &[0; 8]), (b'E', &[0; 5]), (b'S', &[])];
        let frames =
            messages.iter().map(|(kind, body)| frame(Some(*kind), body)).collect::<Result<Vec<_>, _>>()?;
        self.connection.send(frames.concat()).await?;
        self.rows().await
    }

    async fn rows(&mut self) -> Result<Vec<Vec<Option<String>>>, ProbeError> {
        let (mut rows, mut refused) = (Vec::new(), None);
        loop {
            let (kind, body) = self.message().await?;
            match kind {
                b'D' if rows.len() < ROWS_MAX => rows.push(row(&body)?),
                b'E' => refused = Some(server_error(&body)),
                b'Z' => return refused.map_or(Ok(rows), Err),
                _ => {}
            }
        }
    }

    /// Runs a query and returns its first row.
    async fn facts(&mut self, sql: &str) -> Result<Vec<Option<String>>, ProbeError> {
        Ok(self.run(sql).await?.into_iter().next().unwrap_or_default())
    }

    async fn inspect(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        let target = context.target.clone();
        let result = &mut context.result;
        let facts = self.facts(STATE).await?;
        let text = |at: usize| facts.get(at).and_then(Option::as_deref).unwrap_or_default();
        let number = |at: usize| text(at).parse::<i64>().unwrap_or_default();
        let is_replica = text(1) == "t";
        result.add_fact(format!(
            "PostgreSQL {}, {}",
            text(0),
            if is_replica { "replica" } else { "primary" }
        ));
        let wants_writes = target
            .option("target_session_attrs")
            .is_some_and(|requested| requested == "read-write" || requested == "primary");
        if wants_writes && (is_replica || text(2) == "on") {
            result.add_finding(
                Code::SERVER_READ_ONLY,
                "the server is a replica or read-only, but target_session_attrs requires a writable server",
            );
        }
        result.check_connections(number(4).unsigned_abs(), number(3).unsigned_abs(), "");
        for (used, limit, whose) in [(6, 5, " to this user"), (8, 7, " to this database")] {
            // A negative limit means unlimited.
            if let Ok(limit) = u64::try_from(number(limit)) {
                result.check_connections(number(used).unsigned_abs(), limit, whose);
            }
        }
        if number(9) > AGE_MAX {
            let title = format!(
                "the oldest transaction ID has an age of {} million; writes stop at about 2,100 million (wraparound)",
                number(9) / 1_000_000
            );
            result.add_finding(Code::SERVER_AGE, title);
        }
        if is_replica {
            self.inspect_replica(result).await
        } else {
            self.inspect_primary(&target, result).await
        }
    }

    async fn inspect_replica(&mut self, result: &mut ProbeResult) -> Result<(), ProbeError> {
        let facts = self.facts(REPLICA).await?;
        let text = |at: usize| facts.get(at).and_then(Option::as_deref).unwrap_or_default();
        // On an idle primary, the last replayed transaction is old although there is no lag.
        let behind = Duration::try_from_secs_f64(text(2).parse().unwrap_or_default()).unwrap_or_default();
        if text(0) != "streaming" {
            result.add_finding(Code::SERVER_REPLICATION, "the replica is not streaming WAL from its primary");
        } else if text(1) == "f" && behind > LAG_MAX {
            let title = format!("the replica is {} behind in replaying WAL", largest_unit(behind));
            result.add_finding_as(Code::SERVER_REPLICATION, Outcome::Warn, title);
        }
        Ok(())
    }

    async fn inspect_primary(&mut self, target: &Target, result: &mut ProbeResult) -> Result<(), ProbeError> {
        let followers = self.run(FOLLOWERS).await?;
        let text = |row: &[Option<String>], at: usize| row.get(at).cloned().flatten().unwrap_or_default();
        let streaming = followers.iter().filter(|row| text(row, 1) == "streaming").count();
        let wanted = target.number::<u64>("replicas").unwrap_or_default();
        if (streaming as u64) < wanted {
            result.add_finding(
                Code::SERVER_REPLICATION,
                format!(
                    "the primary has {}, expected {wanted}",
                    counted(streaming as u64, "streaming replica")
                ),
            );
        } else if streaming > 0 {
            result.add_fact(counted(streaming as u64, "streaming replica"));
        }
        for row in &followers {
            let behind =
                Duration::try_from_secs_f64(text(row, 2).parse().unwrap_or_default()).unwrap_or_default();
            if behind > LAG_MAX {
                let title =
                    format!("replica {} is {} behind the primary", text(row, 0), largest_unit(behind));
                result.add_finding_as(Code::SERVER_REPLICATION, Outcome::Warn, title);
            }
        }
        let waits = self.facts(SYNCHRONOUS).await?;
        if text(&waits, 0) == "t" {
            let title = "commits hang because synchronous_standby_names is set and no synchronous replica is connected";
            result.add_finding(Code::SERVER_REPLICATION, title);
        }
        for row in self.run(SLOTS).await? {
            let retained = text(&row, 1).parse::<f64>().unwrap_or_default() as i64;
            if retained > RETAINED_BYTES_MAX {
                let size = bytes(retained.unsigned_abs());
                let title = format!("inactive replication slot {:?} retains {size} of WAL", text(&row, 0));
                result.add_finding(Code::SERVER_LOG_RETAINED, title);
            }
        }
        Ok(())
    }
}

/// Counts client connections. Without privileges, other users' sessions are visible but have no
/// `backend_type`.
macro_rules! clients {
    () => {
        "select count(*) from pg_stat_activity where coalesce(backend_type, 'client backend') = 'client backend' \
         and datid is not null"
    };
}

/// Selects the version, recovery state and read-only setting; the connection limit and usage for ordinary
/// users, this user and this database; and the oldest transaction id age. `reserved_connections` exists since
/// version 16.
const STATE: &str = concat!(
    "select current_setting('server_version'), pg_is_in_recovery(), current_setting('default_transaction_read_only'), ",
    "current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int ",
    "- coalesce(nullif(current_setting('reserved_connections', true), ''), '0')::int, (",
    clients!(),
    "), (select rolconnlimit from pg_roles where rolname = current_user), (",
    clients!(),
    " and usename = current_user), (select datconnlimit from pg_database where datname = current_database()), (",
    clients!(),
    " and datname = current_database()), (select max(age(datfrozenxid)) from pg_database)"
);

/// Selects the WAL receiver's status, whether all received WAL is replayed, and the age of the last replayed
/// transaction.
const REPLICA: &str = "\
    select (select status from pg_stat_wal_receiver), pg_last_wal_receive_lsn() = pg_last_wal_replay_lsn(), \
    extract(epoch from now() - pg_last_xact_replay_timestamp())";

/// Selects each replica with its replay lag, which is null if it has caught up.
const FOLLOWERS: &str = "\
    select coalesce(nullif(application_name, ''), client_addr::text), state, extract(epoch from replay_lag) \
    from pg_stat_replication";

/// Selects whether commits wait for a missing synchronous replica.
const SYNCHRONOUS: &str = "\
    select current_setting('synchronous_standby_names') <> '' \
    and current_setting('synchronous_commit') not in ('off', 'local') \
    and not exists (select from pg_stat_replication where sync_state in ('sync', 'quorum'))";

/// Selects the inactive replication slots with the WAL that each retains.
const SLOTS: &str = "\
    select slot_name, pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn) from pg_replication_slots where not active";

impl Session for Postgres {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move {
            if query.is_empty() {
                let answer = rows(&self.run("select 1").await?);
                return if answer == "1" {
                    Ok(answer)
                } else {
                    Err(ProbeError::WrongResponse { query: "select 1", expected: "1" })
                };
            }
            super::read_only::check(query)?;
            self.run("begin read only").await?;
            let answer = self.run_one(query).await;
            self.run("rollback").await?;
            Ok(rows(&answer?))
        })
    }

    fn execute<'a>(&'a mut self, statement: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move { Ok(rows(&self.run(statement).await?)) })
    }

    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        Box::pin(self.inspect(context))
    }
}

fn frame(kind: Option<u8>, body: &[u8]) -> Result<Vec<u8>, ProbeError> {
    let length = u32::try_from(body.len() + 4).map_err(|_| ProbeError::QueryTooLong)?;
    Ok(kind.into_iter().chain(length.to_be_bytes()).chain(body.iter().copied()).collect())
}

/// Decodes a `DataRow` message.
fn row(body: &[u8]) -> Result<Vec<Option<String>>, ProbeError> {
    let mut rest = body;
    let columns = rest.try_get_u16()?;
    let column = |_| {
        let length = usize::try_from(rest.try_get_i32()?).ok();
        let text = length.map(|length| take(&mut rest, length)).transpose()?;
        Ok(text.map(|text| String::from_utf8_lossy(text).into_owned()))
    };
    (0..columns).map(column).collect()
}

/// Decodes an `ErrorResponse` message.
fn server_error(body: &[u8]) -> ProbeError {
    let mut rest = body;
    let (mut state, mut message) = (String::new(), String::new());
    while let Some(field) = rest.split_off_first().copied().filter(|field| *field != 0) {
        let Ok(value) = text(&mut rest) else { break };
        match field {
            b'C' => state = value,
            b'M' => message = value,
            _ => {}
        }
    }
    // The classes of `errcodes.txt`.
    let code = match state.as_str() {
        "53300" => Some(Code::SERVER_CONNECTIONS),
        "57P01" | "57P02" | "57P03" => Some(Code::SERVER_NOT_READY),
        "53100" => Some(Code::SERVER_DISK),
        "53200" => Some(Code::SERVER_MEMORY),
        "28000" | "28P01" => Some(Code::SERVER_LOGIN),
        "3D000" | "42501" => Some(Code::SERVER_ANSWER),
        _ => None,
    };
    ProbeError::Server { code, message }
}

/// Computes the response for `md5` authentication: a hash with the user name, hashed again with the server's
/// salt.
fn salted(user: &str, password: &Secret, salt: &[u8]) -> Vec<u8> {
    let hash = |parts: &[&[u8]]| {
        let digest = parts.iter().fold(Md5::new(), |digest, part| digest.chain_update(part)).finalize();
        digest.iter().map(|byte| format!("{byte:02x}")).collect::<String>()
    };
    let inner = hash(&[password.expose().as_bytes(), user.as_bytes()]);
    format!("md5{}\0", hash(&[inner.as_bytes(), salt])).into_bytes()
}
