//! PostgreSQL's protocol 3.0: <https://www.postgresql.org/docs/current/protocol-message-formats.html>.

use super::codec::{ROWS_MAX, rows, take, text};
use super::scram::{SHA_256, Scram};
use super::{Answering, Protocol, Session, scheme};
use crate::connection::Wire;
use crate::context::Ask;
use crate::error::Fault;
use crate::format::{bytes, span};
use crate::result::{Phase, Seen};
use crate::target::{Encryption, Target};
use ::bytes::Buf;
use md5::{Digest, Md5};
use redact::Secret;
use report::Outcome;
use std::time::Duration;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[
        scheme("postgres", 5432, Encryption::IfOffered),
        scheme("postgresql", 5432, Encryption::IfOffered),
    ],
    proves: "PostgreSQL lets in, answers, has connections left, and its replicas follow",
    question: "one SQL query, run in a read-only transaction",
    options: &[
        ("sslmode", "as libpq has it; prefer unless it is given"),
        ("target_session_attrs", "read-write: the server must take writes"),
        ("replicas", "how many replicas must follow"),
    ],
    password_variable: "PGPASSWORD",
    needs_host: true,
    open: |ask| Box::pin(open(ask)),
};

/// A number that no version of the protocol has: the wish to encrypt.
const WANTS_TLS: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
const VERSION_3: [u8; 4] = [0, 3, 0, 0];

/// A replica that is behind by more warns (`docs/cli.md` has all limits).
const LAG_MAX: Duration = Duration::from_secs(30);
/// A log that is kept for nobody warns from this size.
const RETAINED_BYTES_MAX: i64 = 1 << 30;
/// Transaction numbers wrap at two billion; the server stops a little before.
const AGE_MAX: i64 = 1_500_000_000;

struct Postgres {
    wire: Wire,
}

async fn open(ask: &mut Ask) -> Result<Box<dyn Session>, Fault> {
    let target = ask.target.clone();
    let encryption = target.encryption()?;
    let mut wire = ask.connect().await?;
    if encryption != Encryption::Never {
        let offer = async {
            wire.send(WANTS_TLS).await?;
            wire.byte().await
        };
        match ask.phase(Phase::Tls, offer).await? {
            b'S' => wire = ask.secure(wire, encryption, &[b"postgresql"]).await?,
            b'N' if encryption == Encryption::IfOffered => ask.seen.learn("not encrypted"),
            b'N' => return Err(Fault::of("SERVER_TLS", "it offers no encryption")),
            _ => return Err(Fault::of("SERVER_ANSWER", "it does not speak PostgreSQL's protocol")),
        }
    }
    let mut session = Postgres { wire };
    ask.phase(Phase::Login, session.login(&target)).await?;
    Ok(Box::new(session))
}

impl Postgres {
    async fn login(&mut self, target: &Target) -> Result<(), Fault> {
        let user = if target.user.is_empty() { "postgres" } else { &target.user };
        let database = if target.path.is_empty() { user.to_owned() } else { source::unescape(&target.path) };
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
                b'E' => return Err(refusal(&body)),
                b'Z' if scram.is_some() => return Err(without_proof()),
                b'Z' => return Ok(()),
                _ => continue,
            }
            let wants = rest.try_get_u32()?;
            // Once SCRAM has begun, the server can neither skip its proof nor ask for the password in another way.
            if scram.is_some() && !matches!(wants, 11 | 12) {
                return Err(without_proof());
            }
            if wants == 0 {
                continue;
            }
            let password = given.ok_or_else(|| Fault::new("it wants a password, and none was given"))?;
            let answer = match wants {
                3 => [password.expose().as_bytes(), &[0]].concat(),
                5 => salted(user, password, take(&mut rest, 4)?),
                10 => {
                    if !rest.split(|byte| *byte == 0).any(|name| name == SHA_256.name.as_bytes()) {
                        return Err(Fault::new("it wants a way to log in that is not spoken here"));
                    }
                    // The server takes the name of its startup message, whatever stands here.
                    let begun = scram.insert(Scram::new(&SHA_256, "", Some(password)));
                    let first = begun.first();
                    let length = u32::try_from(first.len()).expect("it is short").to_be_bytes();
                    [SHA_256.name.as_bytes(), &[0], &length, first.as_bytes()].concat()
                }
                11 | 12 => {
                    let begun = scram.as_mut().ok_or_else(|| Fault::new("it goes on with no login"))?;
                    let said = String::from_utf8_lossy(rest);
                    if wants == 12 {
                        begun.check(&said)?;
                        // The password is proven; a second question for it would be another's.
                        (given, scram) = (None, None);
                        continue;
                    }
                    begun.answer(&said)?.into_bytes()
                }
                _ => return Err(Fault::new("it wants Kerberos or another login that is not spoken here")),
            };
            self.send(Some(b'p'), &answer).await?;
        }
    }

    async fn send(&mut self, kind: Option<u8>, body: &[u8]) -> Result<(), Fault> {
        self.wire.send(frame(kind, body)?).await
    }

    async fn message(&mut self) -> Result<(u8, Vec<u8>), Fault> {
        let kind = self.wire.byte().await?;
        let length = self.wire.bytes(4).await?.as_slice().get_u32() as usize;
        let body =
            length.checked_sub(4).ok_or_else(|| Fault::new("it does not speak PostgreSQL's protocol"))?;
        Ok((kind, self.wire.bytes(body).await?))
    }

    /// Runs statements, and gives the rows of all of them.
    async fn run(&mut self, sql: &str) -> Result<Vec<Vec<Option<String>>>, Fault> {
        self.send(Some(b'Q'), &[sql.as_bytes(), &[0]].concat()).await?;
        self.rows().await
    }

    /// Runs one statement through the extended protocol, in which the server refuses a text with several.
    async fn run_one(&mut self, sql: &str) -> Result<Vec<Vec<Option<String>>>, Fault> {
        // Parse, Bind, Execute and Sync: unnamed, without parameters, all rows as text.
        let parse = [&[0], sql.as_bytes(), &[0; 3]].concat();
        let messages = [(b'P', &parse[..]), (b'B', &[0; 8]), (b'E', &[0; 5]), (b'S', &[])];
        let frames =
            messages.iter().map(|(kind, body)| frame(Some(*kind), body)).collect::<Result<Vec<_>, _>>()?;
        self.wire.send(frames.concat()).await?;
        self.rows().await
    }

    async fn rows(&mut self) -> Result<Vec<Vec<Option<String>>>, Fault> {
        let (mut rows, mut refused) = (Vec::new(), None);
        loop {
            let (kind, body) = self.message().await?;
            match kind {
                b'D' if rows.len() < ROWS_MAX => rows.push(row(&body)?),
                b'E' => refused = Some(refusal(&body)),
                b'Z' => return refused.map_or(Ok(rows), Err),
                _ => {}
            }
        }
    }

    /// Asks for one row.
    async fn facts(&mut self, sql: &str) -> Result<Vec<Option<String>>, Fault> {
        Ok(self.run(sql).await?.into_iter().next().unwrap_or_default())
    }

    async fn judge(&mut self, ask: &mut Ask) -> Result<(), Fault> {
        let target = ask.target.clone();
        let seen = &mut ask.seen;
        let facts = self.facts(STATE).await?;
        let text = |at: usize| facts.get(at).and_then(Option::as_deref).unwrap_or_default();
        let number = |at: usize| text(at).parse::<i64>().unwrap_or_default();
        let is_replica = text(1) == "t";
        seen.learn(format!("PostgreSQL {}, {}", text(0), if is_replica { "a replica" } else { "primary" }));
        let wants_writes = target
            .option("target_session_attrs")
            .is_some_and(|wish| wish == "read-write" || wish == "primary");
        if wants_writes && (is_replica || text(2) == "on") {
            seen.find("SERVER_READ_ONLY", "it is a replica or only reads, and one for writes is asked for");
        }
        seen.connections(number(4).unsigned_abs(), number(3).unsigned_abs(), "");
        for (used, limit, whose) in [(6, 5, " to this user"), (8, 7, " to this database")] {
            // A negative limit is none.
            if let Ok(limit) = u64::try_from(number(limit)) {
                seen.connections(number(used).unsigned_abs(), limit, whose);
            }
        }
        if number(9) > AGE_MAX {
            let title = format!(
                "its oldest transaction is {} million numbers old; at 2,000 it stops",
                number(9) / 1_000_000
            );
            seen.find("SERVER_AGE", title);
        }
        if is_replica { self.judge_replica(seen).await } else { self.judge_primary(&target, seen).await }
    }

    async fn judge_replica(&mut self, seen: &mut Seen) -> Result<(), Fault> {
        let facts = self.facts(REPLICA).await?;
        let text = |at: usize| facts.get(at).and_then(Option::as_deref).unwrap_or_default();
        // Where nothing is written, the last transaction is old and nothing is missing.
        let behind = Duration::try_from_secs_f64(text(2).parse().unwrap_or_default()).unwrap_or_default();
        if text(0) != "streaming" {
            seen.find("SERVER_REPLICATION", "it is a replica that receives nothing from its primary");
        } else if text(1) == "f" && behind > LAG_MAX {
            let title = format!("it has not applied what it received for {}", span(behind));
            seen.find_as("SERVER_REPLICATION", Outcome::Warn, title);
        }
        Ok(())
    }

    async fn judge_primary(&mut self, target: &Target, seen: &mut Seen) -> Result<(), Fault> {
        let followers = self.run(FOLLOWERS).await?;
        let text = |row: &[Option<String>], at: usize| row.get(at).cloned().flatten().unwrap_or_default();
        let streaming = followers.iter().filter(|row| text(row, 1) == "streaming").count();
        let wanted = target.number("replicas")?.unwrap_or_default();
        if (streaming as u64) < wanted {
            seen.find("SERVER_REPLICATION", format!("{streaming} of {wanted} replicas follow it"));
        } else if streaming > 0 {
            seen.learn(format!("followed by {}", crate::format::counted(streaming as u64, "replica")));
        }
        for row in &followers {
            let behind =
                Duration::try_from_secs_f64(text(row, 2).parse().unwrap_or_default()).unwrap_or_default();
            if behind > LAG_MAX {
                let title = format!("replica {} is {} behind", text(row, 0), span(behind));
                seen.find_as("SERVER_REPLICATION", Outcome::Warn, title);
            }
        }
        let waits = self.facts(SYNCHRONOUS).await?;
        if text(&waits, 0) == "t" {
            let title = "it waits for a synchronous replica at each commit, and none follows";
            seen.find("SERVER_REPLICATION", title);
        }
        for row in self.run(SLOTS).await? {
            let retained = text(&row, 1).parse::<f64>().unwrap_or_default() as i64;
            if retained > RETAINED_BYTES_MAX {
                let size = bytes(retained.unsigned_abs());
                let title =
                    format!("it keeps {size} of its log for slot {}, which nobody reads", text(&row, 0));
                seen.find("SERVER_LOG_RETAINED", title);
            }
        }
        Ok(())
    }
}

/// What of `pg_stat_activity` is a client. Who may not see others' sessions sees no kind of theirs, and that they are there.
macro_rules! clients {
    () => {
        "select count(*) from pg_stat_activity where coalesce(backend_type, 'client backend') = 'client backend' \
         and datid is not null"
    };
}

/// The version; whether it is a replica and only reads; the connections that ordinary users may have and that are used, of all,
/// of this user, of this database; the age of the oldest transaction. Before release 16 no connections are reserved for a role.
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

/// Whether it receives, has applied all of that, and how old the last is.
const REPLICA: &str = "\
    select (select status from pg_stat_wal_receiver), pg_last_wal_receive_lsn() = pg_last_wal_replay_lsn(), \
    extract(epoch from now() - pg_last_xact_replay_timestamp())";

/// Each replica with how far it is behind: nothing where it has applied all.
const FOLLOWERS: &str = "\
    select coalesce(nullif(application_name, ''), client_addr::text), state, extract(epoch from replay_lag) \
    from pg_stat_replication";

/// Whether commits wait for a replica that is not there.
const SYNCHRONOUS: &str = "\
    select current_setting('synchronous_standby_names') <> '' \
    and current_setting('synchronous_commit') not in ('off', 'local') \
    and not exists (select from pg_stat_replication where sync_state in ('sync', 'quorum'))";

/// The slots that nobody reads, with what is kept for each.
const SLOTS: &str = "\
    select slot_name, pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn) from pg_replication_slots where not active";

impl Session for Postgres {
    fn query<'a>(&'a mut self, question: &'a str) -> Answering<'a, String> {
        Box::pin(async move {
            if question.is_empty() {
                let answer = rows(&self.run("select 1").await?);
                return if answer == "1" {
                    Ok(answer)
                } else {
                    Err(Fault::new("it answers otherwise than 1 to: select 1"))
                };
            }
            super::read_only::check(question)?;
            self.run("begin read only").await?;
            let answer = self.run_one(question).await;
            self.run("rollback").await?;
            Ok(rows(&answer?))
        })
    }

    fn change<'a>(&'a mut self, statement: &'a str) -> Answering<'a, String> {
        Box::pin(async move { Ok(rows(&self.run(statement).await?)) })
    }

    fn examine<'a>(&'a mut self, ask: &'a mut Ask) -> Answering<'a, ()> {
        Box::pin(self.judge(ask))
    }
}

fn frame(kind: Option<u8>, body: &[u8]) -> Result<Vec<u8>, Fault> {
    let length = u32::try_from(body.len() + 4).map_err(|_| Fault::new("the question is too long"))?;
    Ok(kind.into_iter().chain(length.to_be_bytes()).chain(body.iter().copied()).collect())
}

/// Reads the columns of a row.
fn row(body: &[u8]) -> Result<Vec<Option<String>>, Fault> {
    let mut rest = body;
    let columns = rest.try_get_u16()?;
    let column = |_| {
        let length = usize::try_from(rest.try_get_i32()?).ok();
        let text = length.map(|length| take(&mut rest, length)).transpose()?;
        Ok(text.map(|text| String::from_utf8_lossy(text).into_owned()))
    };
    (0..columns).map(column).collect()
}

fn without_proof() -> Fault {
    Fault::new("the server ended SCRAM authentication without proving that it knows the password")
}

/// Reads why the server refuses something.
fn refusal(body: &[u8]) -> Fault {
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
        "53300" => "SERVER_CONNECTIONS",
        "57P01" | "57P02" | "57P03" => "SERVER_NOT_READY",
        "53100" => "SERVER_DISK",
        "53200" => "SERVER_MEMORY",
        "28000" | "28P01" => "SERVER_LOGIN",
        "3D000" | "42501" => "SERVER_ANSWER",
        _ => "",
    };
    Fault::of(code, message)
}

/// Hides a password as `md5` wants it: with the user's name, and again with the server's salt.
fn salted(user: &str, password: &Secret, salt: &[u8]) -> Vec<u8> {
    let hash = |parts: &[&[u8]]| {
        let digest = parts.iter().fold(Md5::new(), |digest, part| digest.chain_update(part)).finalize();
        digest.iter().map(|byte| format!("{byte:02x}")).collect::<String>()
    };
    let inner = hash(&[password.expose().as_bytes(), user.as_bytes()]);
    format!("md5{}\0", hash(&[inner.as_bytes(), salt])).into_bytes()
}
