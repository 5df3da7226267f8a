//! Decides which receiver gets a change of a finding.

use crate::store::{DbResult, Store};
use crate::task::read_pattern;
use crate::trigger::digest;
use document::{Fields, Node, Read};
use regex::Regex;

const SEVERITIES: [&str; 3] = ["fail", "error", "warn"];

/// The receivers that were notified of each open finding. The table was added to format 1.
pub(crate) const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS alerts (
    finding INTEGER NOT NULL, receiver TEXT NOT NULL, alert TEXT NOT NULL, PRIMARY KEY (finding, receiver)) WITHOUT ROWID";

/// The tasks and severities that a receiver gets. An empty list allows all.
#[derive(Debug, Default)]
pub(super) struct Route {
    tasks: Vec<Regex>,
    severities: Vec<&'static str>,
}

/// A finding as one receiver knows it.
pub(super) struct Alert {
    /// The same from the first notification to the resolution.
    pub id: String,
    pub is_firing: bool,
}

fn non_empty<'a>(node: &Node<'a>) -> Read<Vec<Node<'a>>> {
    let items = node.items()?;
    if items.is_empty() {
        return Err(
            node.error("the list is empty, so the receiver would get nothing; remove the field to allow all")
        );
    }
    Ok(items)
}

impl Route {
    /// Reads the fields `tasks` and `severities`. `known` has the names of the file's tasks.
    pub(super) fn read(fields: &mut Fields<'_>, known: &[&str]) -> Read<Self> {
        let task = |node: &Node<'_>| -> Read<Regex> {
            let text = node.text()?;
            let pattern = read_pattern(node)?;
            // Tasks from Testkube objects are not known yet.
            let may_be_testkube = text.starts_with('*')
                || ["testtrigger", "testworkflow"].iter().any(|kind| text.starts_with(kind));
            if may_be_testkube || known.iter().any(|name| pattern.is_match(name)) {
                Ok(pattern)
            } else {
                Err(node.error(document::unknown("task", text, known)))
            }
        };
        let severity = |node: &Node<'_>| node.word_for("severity", &SEVERITIES.map(|word| (word, word)));
        Ok(Self {
            tasks: fields.or("tasks", Vec::new(), non_empty)?.iter().map(task).collect::<Read<_>>()?,
            severities: fields
                .or("severities", Vec::new(), non_empty)?
                .iter()
                .map(severity)
                .collect::<Read<_>>()?,
        })
    }

    /// Returns the alert if the receiver must be notified of a change, and records that. A receiver that was notified
    /// of a finding gets its changes until the alert is resolved, even if the route no longer matches.
    pub(super) fn alert(
        &self,
        store: &Store,
        receiver: &str,
        cluster: &str,
        change: &str,
        finding: i64,
    ) -> DbResult<Option<Alert>> {
        let sql = "SELECT task, outcome, scope || identity, (SELECT alert FROM alerts WHERE finding = ?1 AND receiver = ?2)
                   FROM findings WHERE id = ?1";
        let row = store.rows::<(String, String, String, Option<String>)>(sql, &[&finding, &receiver])?.pop();
        let Some((task, severity, identity, sent)) = row else { return Ok(None) };
        let matches = (self.tasks.is_empty() || self.tasks.iter().any(|pattern| pattern.is_match(&task)))
            && (self.severities.is_empty() || self.severities.contains(&severity.as_str()));
        if !matches && sent.is_none() {
            return Ok(None);
        }
        let is_firing = match change {
            "gone" | "accepted" => false,
            "better" => matches,
            _ => true,
        };
        let id = sent.unwrap_or_else(|| digest(&format!("{cluster}\n{task}\n{identity}\n{finding}")));
        if is_firing {
            store.execute("REPLACE INTO alerts VALUES (?, ?, ?)", &[&finding, &receiver, &id])?;
        } else {
            store.execute("DELETE FROM alerts WHERE finding = ? AND receiver = ?", &[&finding, &receiver])?;
        }
        Ok(Some(Alert { id, is_firing }))
    }
}
