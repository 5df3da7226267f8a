//! Pass rates and durations per task and day. They outlast the runs that they were computed from.

use crate::store::{DbResult, Store};
use object::Time;

pub(crate) const DAY_SECONDS: i64 = 86_400;
/// How long daily figures are kept.
pub(crate) const DAYS_MAX: i64 = 366;

/// The table was added to format 1. SQLite's trigger also fills it while an earlier version uses the database.
pub(crate) const SCHEMA: &str = "
    CREATE TABLE durations (
      task TEXT NOT NULL,
      day INTEGER NOT NULL,              -- days since 1970, in UTC
      seconds INTEGER NOT NULL,
      state TEXT NOT NULL,
      count INTEGER NOT NULL,
      PRIMARY KEY (task, day, seconds, state)
    ) WITHOUT ROWID;
    INSERT INTO durations SELECT task, ended / 86400, max(ended - started, 0), state, count(*) FROM runs
      WHERE exit_code NOT NULL AND started NOT NULL AND ended NOT NULL GROUP BY 1, 2, 3, 4;
    CREATE TRIGGER count_duration AFTER UPDATE OF ended ON runs
      WHEN old.ended IS NULL AND new.exit_code NOT NULL AND new.started NOT NULL
    BEGIN
      INSERT INTO durations VALUES (new.task, new.ended / 86400, max(new.ended - new.started, 0), new.state, 1)
        ON CONFLICT DO UPDATE SET count = count + 1;
    END;
";

/// The figures of at least one finished run. Stopped runs do not count.
#[derive(Debug, PartialEq)]
pub(crate) struct Figures {
    pub runs: i64,
    /// The runs with exit code 0. A run that could not check everything has not passed.
    pub passed: i64,
    pub failed: i64,
    pub mean_seconds: f64,
    /// The 95th percentile by the nearest-rank method.
    pub p95_seconds: i64,
}

impl Figures {
    /// Returns the figures of a task from day `first` to day `last`, or `None` if it had no run.
    pub(crate) fn of(store: &Store, task: &str, first: i64, last: i64) -> DbResult<Option<Self>> {
        let sql = "SELECT seconds, state, sum(count) FROM durations WHERE task = ? AND day BETWEEN ? AND ?
                   GROUP BY 1, 2 ORDER BY 1";
        let rows = store.rows::<(i64, String, i64)>(sql, &[&task, &first, &last])?;
        let count = |states: &[&str]| -> i64 {
            rows.iter()
                .filter(|(_, state, _)| states.contains(&state.as_str()))
                .map(|(.., count)| count)
                .sum()
        };
        let runs = count(&["pass", "warn", "fail", "error"]);
        let mut seen = 0;
        let p95 = rows.iter().find(|(.., count)| {
            seen += count;
            seen * 100 >= runs * 95
        });
        Ok(p95.map(|(p95_seconds, ..)| Self {
            runs,
            passed: count(&["pass", "warn"]),
            failed: count(&["fail"]),
            mean_seconds: rows.iter().map(|(seconds, _, count)| seconds * count).sum::<i64>() as f64
                / runs as f64,
            p95_seconds: *p95_seconds,
        }))
    }

    /// Returns the figures of today and the `days - 1` days before it.
    pub(crate) fn recent(store: &Store, task: &str, now: i64, days: i64) -> DbResult<Option<Self>> {
        Self::of(store, task, now / DAY_SECONDS - days + 1, now / DAY_SECONDS)
    }

    /// Returns the date and the figures of each recent day that had a run, the newest first.
    pub(crate) fn daily(store: &Store, task: &str, now: i64, days: i64) -> DbResult<Vec<(String, Self)>> {
        let mut all = Vec::new();
        for day in (0..days).map(|age| now / DAY_SECONDS - age) {
            let date = || Time::from_unix_seconds(day * DAY_SECONDS).rfc3339()[..10].to_owned();
            all.extend(Self::of(store, task, day, day)?.map(|figures| (date(), figures)));
        }
        Ok(all)
    }

    pub(crate) fn errors(&self) -> i64 {
        self.runs - self.passed - self.failed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::rc::Rc;

    #[test]
    fn trends_start_from_the_stored_runs_and_outlast_them() {
        let connection = Rc::new(rusqlite::Connection::open_in_memory().unwrap());
        connection.execute_batch(include_str!("schema.sql")).unwrap();
        let finish = |state: &str, code: &str, seconds: i64| {
            let sql = format!(
                "INSERT INTO runs (task, command, cause, variables, state, queued, started) VALUES ('t', '', '', '', 'running', 0, 0);
                 UPDATE runs SET state = '{state}', exit_code = {code}, ended = {seconds} WHERE ended IS NULL"
            );
            connection.execute_batch(&sql).unwrap();
        };
        (1..=17).for_each(|seconds| finish("pass", "0", seconds));
        let store = Store::new(connection.clone()).unwrap();
        for (state, code, seconds) in
            [("warn", "0", 17), ("fail", "1", 30), ("error", "3", 100), ("stopped", "NULL", 900)]
        {
            finish(state, code, seconds);
        }
        store.execute("DELETE FROM runs", &[]).unwrap();
        let expected = Figures { runs: 20, passed: 18, failed: 1, mean_seconds: 15.0, p95_seconds: 30 };
        assert_eq!(
            Figures::daily(&store, "t", DAY_SECONDS, 2).unwrap(),
            [("1970-01-01".to_owned(), expected)]
        );
        assert_eq!(Figures::recent(&store, "t", DAY_SECONDS, 1).unwrap(), None);
    }
}
