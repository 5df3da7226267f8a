//! Which SQL a probe sends.
//!
//! A read-only transaction stops writes to tables. It does not stop `COPY … TO PROGRAM`, `SET GLOBAL`, `KILL`, or MariaDB's
//! `SET STATEMENT tx_read_only=0 FOR INSERT …`, so only queries are sent at all.

const REFUSED: &str = "the statement was not sent, because probes are read-only";

const QUERIES: [&str; 8] = ["select", "with", "values", "table", "show", "explain", "describe", "desc"];
/// Built-in ways for a query to change something outside of its transaction. A word that starts with one of these is refused.
const SIDE_EFFECTS: [&str; 22] = [
    "dblink",
    "dumpfile",
    "lo_export",
    "outfile",
    "pg_backup_",
    "pg_cancel_backend",
    "pg_copy_",
    "pg_create_",
    "pg_drop_",
    "pg_file_write",
    "pg_logical_emit",
    "pg_logical_slot_get",
    "pg_promote",
    "pg_reload_conf",
    "pg_replication_slot_advance",
    "pg_rotate_logfile",
    "pg_stat_reset",
    "pg_switch_wal",
    "pg_terminate_backend",
    "pg_wal_replay_",
    "query_to_xml",
    "ts_stat",
];
/// MySQL runs the contents of `/*! … */`, and PostgreSQL decodes escapes in `U&"…"`.
const DISGUISES: [&str; 3] = ["/*!", "/*m!", "u&\""];

#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadOnlyError {
    #[error("{}: the SQL statement must start with one of {}", REFUSED, QUERIES.join(", ").to_uppercase())]
    NotAQuery,
    #[error("{}: the statement contains {word}, which can have side effects", REFUSED)]
    SideEffect { word: String },
}

/// Refuses a statement that is not a query, or that has a known side effect. Quotes are not parsed: that refuses too much, never
/// too little.
pub(super) fn check(sql: &str) -> Result<(), ReadOnlyError> {
    let sql = sql.to_lowercase();

    let is_separator = |character: char| !character.is_alphabetic() && character != '_';
    if !QUERIES.contains(&without_leading_comments(&sql).split(is_separator).next().unwrap_or_default()) {
        return Err(ReadOnlyError::NotAQuery);
    }
    let has_effect = |word: &&str| SIDE_EFFECTS.iter().any(|effect| word.starts_with(effect));
    let disguise = DISGUISES.into_iter().find(|disguise| sql.contains(disguise));
    match sql.split(is_separator).find(has_effect).or(disguise) {
        Some(word) => Err(ReadOnlyError::SideEffect { word: word.to_owned() }),
        None => Ok(()),
    }
}

/// Skips the comments that PostgreSQL and MySQL end at the same place.
fn without_leading_comments(mut sql: &str) -> &str {
    loop {
        sql = sql.trim_start_matches(|character: char| character.is_ascii_whitespace() || character == '(');
        let block = sql.strip_prefix("/*").and_then(|rest| rest.split_once("*/"));
        let line = sql.strip_prefix("-- ").and_then(|rest| rest.split_once('\n'));
        match block.or(line) {
            Some((comment, rest))
                if !comment.contains("/*")
                    && !comment.ends_with('/')
                    && !comment.trim_end().contains('\r') =>
            {
                sql = rest
            }
            _ => return sql,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::check;

    #[test]
    fn only_queries_are_sent() {
        for sql in [
            "SELECT 1;",
            "/* a */ -- b\r\n (select update_time from t)",
            "with a as (select 1) table a",
            "show status",
        ] {
            assert!(check(sql).is_ok(), "{sql}");
        }
        for sql in [
            "commit; insert into t values (1)",
            "set statement tx_read_only=0 for insert into t values (1)",
            "/* /* */ select */ copy t to '/tmp/t'",
            "/*! set global max_connections = 1 + ( */ select 1)",
            "select 1 into OUTFILE '/tmp/t'",
            "select pg_catalog.pg_terminate_backend(1)",
        ] {
            assert!(check(sql).is_err(), "{sql}");
        }
    }
}
