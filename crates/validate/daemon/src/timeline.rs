//! What happened when: the events that triggers saw, the changes that checks found, and the incidents.

use crate::results::{CONCERNS, NamespaceFilter};
use crate::store::{DbResult, Store, row};

/// The table was added to format 1. Events are merged into runs and then deleted, so it keeps the last 1,000 of them.
/// An event that the triggers of several tasks see within a few seconds is kept once.
pub(crate) const SCHEMA: &str = "
    CREATE TABLE timeline (id INTEGER PRIMARY KEY, time INTEGER NOT NULL, cause TEXT NOT NULL, is_upgrade INTEGER NOT NULL);
    CREATE TRIGGER keep_event AFTER INSERT ON events
      WHEN NOT EXISTS (SELECT 1 FROM timeline WHERE cause = new.cause AND abs(time - new.since) < 5)
    BEGIN
      INSERT INTO timeline (time, cause, is_upgrade) VALUES (new.since, new.cause, new.upgrade_began NOT NULL);
      DELETE FROM timeline WHERE id <= (SELECT max(id) FROM timeline) - 1000 AND NOT is_upgrade;
    END;
";

row! {
    /// `kind` is `event`, `change`, `incident` or `resolved`, and `link` is a path of the web UI or empty.
    Entry {
        time: i64,
        kind: String,
        text: String,
        detail: String,
        link: String,
    }
}

/// Returns the latest entries, the newest first.
pub(crate) fn latest(store: &Store, filter: &NamespaceFilter, limit: i64) -> DbResult<Vec<Entry>> {
    let sql = format!(
        "WITH fired AS (SELECT *, (SELECT code FROM findings WHERE findings.id = finding) AS code FROM shown_incidents
                        WHERE state != 'pending' AND id IN (SELECT incident FROM findings WHERE {CONCERNS}))
         SELECT time, 'event' AS kind, cause AS text, '' AS detail, '' AS link FROM timeline
           WHERE ?1 = '' OR instr(cause, ' ' || ?1 || '/') OR NOT instr(cause, '/')
         UNION SELECT first_seen, 'change', subject, title, '/findings/' || id FROM shown_findings
           WHERE {CONCERNS} AND outcome != 'error' AND stages != ''
           AND (check_name = 'drift' OR code IN ('CONFIG_EDITED', 'SECRET_CHANGED', 'WORKLOAD_SCALED'))
         UNION SELECT began, 'incident', object, code, '/incidents/' || id FROM fired
         UNION SELECT resolved, 'resolved', object, code, '/incidents/' || id FROM fired WHERE resolved
         ORDER BY time DESC, kind DESC LIMIT ?3"
    );

    store.rows(&sql, &[&filter.name, &filter.identities, &limit])
}

pub(crate) fn last_upgrade(store: &Store) -> DbResult<Option<i64>> {
    store.value("SELECT max(time) FROM timeline WHERE is_upgrade", &[])
}
