//! Decides which receiver gets a change of an incident.

use crate::history::FindingRow;
use crate::incident::{IncidentChange, Level, Problem, Sighting, worst};
use crate::store::{DbResult, Store};
use crate::task::read_pattern;
use crate::trigger::digest;
use document::{Fields, Node, Read};
use regex::Regex;

const SEVERITIES: [&str; 3] = ["fail", "error", "warn"];

/// The tasks and severities that a receiver gets. An empty list allows all.
#[derive(Debug, Default)]
pub(super) struct Route {
    tasks: Vec<Regex>,
    severities: Vec<&'static str>,
}

/// A change of an incident, as one receiver learns of it.
pub(super) struct Alert {
    /// `regression`, `new`, `worse`, `updated`, `better`, `accepted` or `gone`.
    pub change: &'static str,
    /// The same from the first notification to the resolution, as is `identity`.
    pub id: String,
    pub identity: String,
    /// For a receiver that does not take `warn`, a failure that becomes a warning is resolved.
    pub is_firing: bool,
    pub incident: i64,
    /// The id of the finding that describes the incident now.
    pub finding: i64,
    /// The ids of further causes that are new to the receiver.
    pub causes: Vec<i64>,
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

    fn has_task(&self, task: &str) -> bool {
        self.tasks.is_empty() || self.tasks.iter().any(|pattern| pattern.is_match(task))
    }

    fn has_severity(&self, severity: &str) -> bool {
        self.severities.is_empty() || self.severities.contains(&severity)
    }

    /// Returns the causes that no other task has reported to the receiver. A warning is no news beside a failure.
    fn new_causes<'a>(
        &self,
        store: &Store,
        task: &str,
        change: &'a IncidentChange,
        firing: Level,
    ) -> DbResult<Vec<&'a Problem>> {
        let mut causes = Vec::new();
        for cause in &change.new_causes {
            let tasks = cause.tasks(store, change.incident)?;
            let is_known = tasks.iter().any(|other| other != task && self.has_task(other));

            if self.has_task(task) && !is_known && cause.level.severity() == firing.severity() {
                causes.push(cause);
            }
        }
        Ok(causes)
    }

    /// Returns what is reported to a receiver of a change that `task` made, and records that. A receiver that was
    /// notified of an incident gets its changes until the alert is resolved, even if the route no longer matches.
    pub(super) fn alerts(
        &self,
        store: &Store,
        receiver: &str,
        cluster: &str,
        task: &str,
        change: &IncidentChange,
    ) -> DbResult<Vec<Alert>> {
        let incident = change.incident;
        let sql = "SELECT alert, identity FROM incident_alerts WHERE incident = ? AND receiver = ?";
        let mut sent = store.rows::<(String, String)>(sql, &[&incident, &receiver])?;

        let is_routed = |sighting: &&Sighting| self.has_task(&sighting.task);
        let was_rerouted = !sent.is_empty() && worst(change.before.iter().filter(is_routed)).is_none();
        let [before, after] = [&change.before, &change.after]
            .map(|sightings| worst(sightings.iter().filter(|sighting| was_rerouted || is_routed(sighting))));
        let regression = change.regression.filter(|_| self.has_task(task));

        // `drift` and `check` have different codes for one manual change, so a task that joins an incident has news
        // only if something is broken.
        let causes =
            self.new_causes(store, task, change, after.map_or(Level::Healthy, |after| after.firing))?;
        let is_joining = worst(change.before.iter().filter(|sighting| sighting.task == task)).is_none();
        let update = causes.iter().find(|cause| !is_joining || cause.level == Level::Fail);

        let (what, finding) = match (before, after, regression) {
            (_, Some(_), Some(finding)) => ("regression", finding),
            (None, Some(after), _) => ("new", after.finding),
            (Some(before), None, _) => (if change.is_accepted { "accepted" } else { "gone" }, before.finding),
            (Some(before), Some(after), _) if after.firing > before.firing => ("worse", after.finding),
            (Some(before), Some(after), _) if after.firing < before.firing => ("better", after.finding),
            _ => match update {
                Some(cause) => ("updated", cause.finding),
                None => return Ok(Vec::new()),
            },
        };
        let matches = after.is_some_and(|after| self.has_severity(after.firing.severity()));
        let is_firing = matches || !sent.is_empty() && after.is_some() && what != "better";

        if !is_firing {
            let sql = "DELETE FROM incident_alerts WHERE incident = ? AND receiver = ?";
            store.execute(sql, &[&incident, &receiver])?;
        } else if sent.is_empty() {
            // The object and the time keep the id unique after the database was lost, and its numbers start again.
            let sql = "SELECT concat_ws(' ', id, place, object, began) FROM incidents WHERE id = ?";
            let name = store.value::<String>(sql, &[&incident])?.unwrap_or_default();
            let id = digest(&format!("{cluster}\n{name}"));

            let sql = "INSERT INTO incident_alerts SELECT ?, ?, ?, identity FROM findings WHERE id = ? RETURNING alert, identity";
            sent = store.rows(sql, &[&incident, &receiver, &id, &finding])?;
        } else {
            sent.truncate(1);
        }

        let causes: Vec<i64> = causes.iter().map(|cause| cause.finding).filter(|id| *id != finding).collect();
        let alert = |(id, identity)| Alert {
            change: what,
            id,
            identity,
            is_firing,
            incident,
            finding,
            causes: causes.clone(),
        };
        Ok(sent.into_iter().map(alert).collect())
    }

    /// Gives an incident the alert that an earlier version sent for a finding, so that it is resolved under its id.
    pub(super) fn adopt(
        &self,
        store: &Store,
        receiver: &str,
        cluster: &str,
        incident: i64,
        finding: &FindingRow,
    ) -> DbResult<()> {
        let FindingRow { id, task, scope, identity, outcome, .. } = finding;
        let sql = "SELECT alert FROM alerts WHERE finding = ? AND receiver = ?";
        let sent = store.value::<String>(sql, &[id, &receiver])?;

        // Version 0.1.0 did not record what it sent.
        let matches = self.has_task(task) && self.has_severity(outcome);
        let assumed = || matches.then(|| digest(&format!("{cluster}\n{task}\n{scope}{identity}\n{id}")));

        if let Some(alert) = sent.or_else(assumed) {
            let sql = "REPLACE INTO incident_alerts VALUES (?, ?, ?, ?)";
            store.execute(sql, &[&incident, &receiver, &alert, identity])?;
        }
        Ok(())
    }
}
