//! Reads PostgreSQL's connection limits, transaction ID age and replication state.
//!
//! Without the role `pg_monitor`, the replication views have all of their rows, but the columns with the state are null
//! (PostgreSQL's manual, "Viewing Statistics").

use super::{Postgres, PostgresError, Row};
use crate::codes;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::format::bytes;
use crate::result::ProbeResult;
use report::duration::largest_unit;
use report::{Outcome, count_of};
use std::time::Duration;

/// Replication lag above this causes a warning.
const LAG_MAX: Duration = Duration::from_secs(30);
/// An inactive replication slot that retains more WAL than this causes a warning.
const RETAINED_BYTES_MAX: u64 = 1 << 30;
/// Transaction ids wrap around at two billion, and the server stops shortly before.
const AGE_MAX: u64 = 1_500_000_000;

/// Selects the version, whether the server is a replica, the user, and the number of replicas that a commit waits for.
const SERVER: &str = "\
    select current_setting('server_version'), pg_is_in_recovery(), quote_ident(current_user), \
    case when names <> '' and current_setting('synchronous_commit') not in ('off', 'local') \
    then coalesce(substring(lower(names) from '^ *(?:any|first)? *([0-9]+) *[(]'), '1') end \
    from current_setting('synchronous_standby_names') as names";

/// Selects the connection limit and usage for ordinary users, this user and this database, and the oldest transaction ID's age.
/// Other users' sessions may have no `backend_type`. `reserved_connections` exists since version 16.
const LIMITS: &str = "\
    select current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int \
    - coalesce(nullif(current_setting('reserved_connections', true), ''), '0')::int, count(*), \
    (select rolconnlimit from pg_roles where rolname = session_user), count(*) filter (where usename = session_user), \
    (select datconnlimit from pg_database where datname = current_database()), \
    count(*) filter (where datname = current_database()), (select max(age(datfrozenxid)) from pg_database) \
    from pg_stat_activity where coalesce(backend_type, 'client backend') = 'client backend' and datid is not null";

/// Selects the lag and the WAL receiver's status. If all WAL is replayed, an old last transaction only means an idle primary.
const RECEIVER: &str = "\
    select case when pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn() then extract(epoch from now() - \
    pg_last_xact_replay_timestamp()) end, (select coalesce(status, 'hidden') from pg_stat_wal_receiver)";

/// Selects each replica's name, state and lag, and whether it may be synchronous.
const REPLICAS: &str = "\
    select coalesce(nullif(application_name, ''), client_addr::text), coalesce(state, 'hidden'), \
    extract(epoch from replay_lag), coalesce(sync_state in ('sync', 'quorum'), true) from pg_stat_replication";

/// Selects the inactive replication slots with the WAL that each retains.
const SLOTS: &str = "\
    select slot_name, pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn) from pg_replication_slots where not active";

pub(super) async fn examine(session: &mut Postgres, context: &mut ProbeContext) -> Result<(), ProbeError> {
    let server = session.run(SERVER).await?.pop().unwrap_or_default();
    let wanted = context.target.number("replicas").unwrap_or_default();
    let result = &mut context.result;
    let role = if text(&server, 1) == "t" { "replica" } else { "primary" };
    let user = text(&server, 2);
    result.add_fact(format!("PostgreSQL {}, {role}", text(&server, 0)));
    let checks = [
        ("free connections and transaction ID age", LIMITS, true),
        ("whether the replica's WAL receiver is streaming", RECEIVER, role == "replica"),
        ("the state and lag of the replicas", REPLICAS, role == "primary"),
        ("the WAL that replication slots retain", SLOTS, role == "primary"),
    ];
    for (what, sql, _) in checks.into_iter().filter(|(.., applies)| *applies) {
        let rows = match session.run(sql).await {
            // The access that every user has by default was revoked: "permission denied for view pg_stat_activity".
            Err(ProbeError::Postgres(PostgresError::Server { state, message })) if state == "42501" => {
                let object = message.split([' ', '"']).find(|word| word.starts_with("pg_")).unwrap_or("…");
                let grant = if message.contains("function") { "EXECUTE ON FUNCTION" } else { "SELECT ON" };
                result.add_not_checked(what, format!("GRANT {grant} {object} TO {user}"));
                continue;
            }
            rows => rows?,
        };
        match sql {
            LIMITS => rows.iter().for_each(|row| check_limits(row, result)),
            RECEIVER => rows.iter().for_each(|row| check_receiver(row, result)),
            REPLICAS => check_replicas(&rows, wanted, number(&server, 3).unwrap_or_default(), result),
            _ => rows.iter().for_each(|row| check_slot(row, result)),
        }
        if rows.iter().any(|row| text(row, 1) == "hidden") {
            result.add_not_checked(what, format!("GRANT pg_monitor TO {user}"));
        }
    }
    Ok(())
}

fn check_limits(row: &Row, result: &mut ProbeResult) {
    for (at, whose) in [(0, ""), (2, " to this user"), (4, " to this database")] {
        // A negative limit means unlimited.
        if let (Some(limit), Some(used)) = (number(row, at), number(row, at + 1)) {
            result.check_connections(used, limit, whose);
        }
    }
    if let Some(age) = number(row, 6).filter(|age| *age > AGE_MAX).map(|age| age / 1_000_000) {
        let title = format!("the oldest transaction ID has an age of {age} million");
        result.add_finding(codes::SERVER_AGE, title + "; writes stop at about 2,100 million (wraparound)");
    }
}

fn check_receiver(row: &Row, result: &mut ProbeResult) {
    if !matches!(text(row, 1), "streaming" | "hidden") {
        result.add_finding(codes::SERVER_REPLICATION, "the replica is not streaming WAL from its primary");
    } else if let Some(lag) = high_lag(row, 0) {
        let title = format!("the replica is {lag} behind in replaying WAL");
        result.add_finding_as(codes::SERVER_REPLICATION, Outcome::Warn, title);
    }
}

/// A replica with a hidden state counts as healthy, so that only a certain shortage fails.
fn check_replicas(replicas: &[Row], wanted: u64, synchronous: u64, result: &mut ProbeResult) {
    let count = |at, value| replicas.iter().filter(|row| text(row, at) == value).count() as u64;
    let hidden = count(1, "hidden");
    let usable = hidden + count(1, "streaming");
    let found = count_of(usable, if hidden > 0 { "connected replica" } else { "streaming replica" });
    if usable < wanted {
        result.add_finding(codes::SERVER_REPLICATION, format!("the primary has {found}, expected {wanted}"));
    } else if usable > 0 {
        result.add_fact(found);
    }
    for (name, lag) in replicas.iter().filter_map(|row| Some((text(row, 0), high_lag(row, 2)?))) {
        let title = format!("replica {name} is {lag} behind the primary");
        result.add_finding_as(codes::SERVER_REPLICATION, Outcome::Warn, title);
    }
    if count(3, "t") < synchronous {
        let missing = count_of(synchronous - count(3, "t"), "more synchronous replica");
        let title = format!("commits hang, because synchronous_standby_names requires {missing}");
        result.add_finding(codes::SERVER_REPLICATION, title);
    }
}

fn check_slot(row: &Row, result: &mut ProbeResult) {
    if let Some(size) = number(row, 1).filter(|size| *size > RETAINED_BYTES_MAX).map(bytes) {
        let title = format!("inactive replication slot {:?} retains {size} of WAL", text(row, 0));
        result.add_finding(codes::SERVER_LOG_RETAINED, title);
    }
}

pub(super) fn text(row: &Row, at: usize) -> &str {
    row.get(at).and_then(Option::as_deref).unwrap_or_default()
}

pub(super) fn number(row: &Row, at: usize) -> Option<u64> {
    text(row, at).parse().ok()
}

/// Formats a column of seconds if it is above the limit for lag.
fn high_lag(row: &Row, at: usize) -> Option<String> {
    let lag = Duration::try_from_secs_f64(text(row, at).parse().ok()?).ok()?;
    (lag > LAG_MAX).then(|| largest_unit(lag))
}
