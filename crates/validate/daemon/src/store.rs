//! The SQLite database. `schema.sql` defines the tables, and each module contains its own statements.

use rusqlite::types::FromSql;
use rusqlite::{Connection, OptionalExtension, Row, ToSql};
use std::path::Path;
use std::rc::Rc;

/// The `user_version` of `schema.sql`.
const FORMAT: i64 = 1;

/// Columns that were added to format 1. They have defaults, so earlier versions can still use the database.
const ADDED_COLUMNS: &str = "
    ALTER TABLE findings ADD COLUMN label TEXT NOT NULL DEFAULT '';         -- the object as reports display it
    ALTER TABLE findings ADD COLUMN consequences TEXT NOT NULL DEFAULT '';  -- one per line
    ALTER TABLE findings ADD COLUMN urgency INTEGER NOT NULL DEFAULT 0;     -- see history.rs
    ALTER TABLE findings ADD COLUMN position INTEGER NOT NULL DEFAULT 0;    -- in the ranking of its last report
    UPDATE findings SET urgency = CASE outcome WHEN 'fail' THEN 4 WHEN 'error' THEN 14 ELSE 24 END;
";

pub(crate) type DbResult<T> = rusqlite::Result<T>;

/// The reason why a database cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    #[error(transparent)]
    Sqlite(#[from] rusqlite::Error),
    #[error("the file is not a Seaworthy database")]
    ForeignDatabase,
    #[error(
        "Seaworthy's database file has format version {format}, but this release reads only format version {}",
        FORMAT
    )]
    UnsupportedFormat { format: i64 },
}

/// All persistent state of the server.
#[derive(Clone, Debug)]
pub struct Store(Rc<Connection>);

/// Declares a struct whose fields are read from the columns of the same names.
macro_rules! row {
    ($(#[$about:meta])* $name:ident { $($field:ident: $type:ty,)* }) => {
        $(#[$about])*
        #[derive(Clone, Debug)]
        pub(crate) struct $name { $(pub $field: $type,)* }

        impl TryFrom<&rusqlite::Row<'_>> for $name {
            type Error = rusqlite::Error;

            fn try_from(row: &rusqlite::Row<'_>) -> rusqlite::Result<Self> {
                Ok(Self { $($field: row.get(stringify!($field))?,)* })
            }
        }
    };
}
pub(crate) use row;

impl Store {
    /// Opens or creates a database file. Commits are durable when they return.
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        let store = Self::new(Rc::new(Connection::open(path)?))?;
        let settings = "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA temp_store = MEMORY;";
        store.0.execute_batch(settings)?;
        Ok(store)
    }

    /// Wraps a connection, and creates the tables if the database is empty. A foreign database is not
    /// modified.
    pub fn new(connection: Rc<Connection>) -> Result<Self, StoreError> {
        connection.set_prepared_statement_cache_capacity(128);
        let store = Self(connection);
        let number = |sql| store.number(sql, &[]);
        match (number("PRAGMA user_version")?, number("SELECT count(*) FROM sqlite_schema")?) {
            (FORMAT, _) => {}
            (0, 0) => {
                store.transaction(&mut || store.0.execute_batch(include_str!("schema.sql")))?;
            }
            (0, _) => return Err(StoreError::ForeignDatabase),
            (format, _) => return Err(StoreError::UnsupportedFormat { format }),
        }
        if number("SELECT count(*) FROM pragma_table_info('findings') WHERE name = 'position'")? == 0 {
            store.transaction(&mut || store.0.execute_batch(ADDED_COLUMNS))?;
        }
        if number("SELECT count(*) FROM sqlite_schema WHERE name = 'timeline'")? == 0 {
            store.transaction(&mut || store.0.execute_batch(crate::timeline::SCHEMA))?;
        }
        if number("SELECT count(*) FROM sqlite_schema WHERE name = 'durations'")? == 0 {
            store.transaction(&mut || store.0.execute_batch(crate::trends::SCHEMA))?;
        }
        if number("SELECT count(*) FROM sqlite_schema WHERE name = 'incidents'")? == 0 {
            store.transaction(&mut || store.0.execute_batch(crate::incident::SCHEMA))?;
        }
        if number("SELECT count(*) FROM sqlite_schema WHERE name = 'known_problems'")? == 0 {
            store.transaction(&mut || store.0.execute_batch(crate::incident::ADDITIONS))?;
        }
        Ok(store)
    }

    /// Runs `write` in a transaction, and returns whether any row changed.
    pub(crate) fn transaction(&self, write: &mut dyn FnMut() -> DbResult<()>) -> DbResult<bool> {
        let before = self.0.total_changes();
        let transaction = self.0.unchecked_transaction()?;
        write()?;
        transaction.commit()?;
        Ok(self.0.total_changes() != before)
    }

    /// Runs a statement and returns the number of changed rows.
    pub(crate) fn execute(&self, sql: &str, values: &[&dyn ToSql]) -> DbResult<usize> {
        self.0.prepare_cached(sql)?.execute(values)
    }

    pub(crate) fn rows<T>(&self, sql: &str, values: &[&dyn ToSql]) -> DbResult<Vec<T>>
    where
        T: for<'a> TryFrom<&'a Row<'a>, Error = rusqlite::Error>,
    {
        self.0.prepare_cached(sql)?.query_map(values, |row| T::try_from(row))?.collect()
    }

    /// Returns the first column of the first row, or `None` if it is missing or null.
    pub(crate) fn value<T: FromSql>(&self, sql: &str, values: &[&dyn ToSql]) -> DbResult<Option<T>> {
        Ok(self.0.prepare_cached(sql)?.query_row(values, |row| row.get(0)).optional()?.flatten())
    }

    pub(crate) fn number(&self, sql: &str, values: &[&dyn ToSql]) -> DbResult<i64> {
        Ok(self.value(sql, values)?.unwrap_or_default())
    }

    /// Adds to a counter.
    pub(crate) fn count(&self, name: &str, owner: &str, label: &str, more: usize) -> DbResult<()> {
        if more > 0 {
            let sql =
                "INSERT INTO counters VALUES (?, ?, ?, ?4) ON CONFLICT DO UPDATE SET count = count + ?4";
            self.execute(sql, &[&name, &owner, &label, &(more as i64)])?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::FindingRow;

    #[test]
    fn a_database_without_the_added_columns_keeps_its_findings_and_its_format() {
        let connection = Rc::new(Connection::open_in_memory().unwrap());
        connection.execute_batch(include_str!("schema.sql")).unwrap();
        let row = "1, 't', '', 'id', 'c', 'CODE', 'fail', 'counted', '', '', 'Pod a', '', '', '', '', 1, 1, 1, 1, NULL, 0";
        connection.execute_batch(&format!("INSERT INTO findings VALUES ({row})")).unwrap();
        for _ in 0..2 {
            let store = Store::new(connection.clone()).unwrap();
            let rows = store.rows::<FindingRow>("SELECT * FROM shown_findings", &[]).unwrap();
            assert_eq!(rows[0].label(), "Pod a");
            assert_eq!(store.number("PRAGMA user_version", &[]).unwrap(), 1);
        }
    }

    #[test]
    fn a_database_of_another_format_or_program_is_refused() {
        for (sql, message) in [
            ("PRAGMA user_version = 2", "has format version 2"),
            ("CREATE TABLE notes (text)", "not a Seaworthy database"),
        ] {
            let connection = Connection::open_in_memory().unwrap();
            connection.execute_batch(sql).unwrap();
            assert!(Store::new(Rc::new(connection)).unwrap_err().to_string().contains(message));
        }
    }
}
