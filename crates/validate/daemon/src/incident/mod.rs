//! Incidents: one per object, across codes, tasks and replaced pods. Receivers are notified of these, not of findings.
//!
//! [`assign`] puts each finding of a run into the incident of its object or of its cause. Each task that has
//! reported an incident keeps a [`Sighting`] of it, and the incident is as bad as its worst sighting.

mod assign;
pub(crate) mod decision;
mod object;
mod problem;
mod sighting;

pub(crate) use object::{API_SERVER, cluster_flags};
pub(crate) use problem::Problem;
pub(crate) use sighting::{Level, Sighting, Thresholds};

use crate::engine::Engine;
use crate::history::{FindingChange, FindingRow, History, SCOPE_SECONDS_MAX};
use crate::store::{DbResult, row};
use crate::task::Task;
use assign::Assignment;
use sighting::Timing;
use std::collections::BTreeMap;

pub(crate) const SCHEMA: &str = include_str!("schema.sql");
pub(crate) const ADDITIONS: &str = include_str!("additions.sql");

row! {
    IncidentRow {
        id: i64,
        object: String,
        namespace: String,
        began: i64,
        resolved: Option<i64>,
        state: String,
        severity: String,
        finding: i64,
    }
}

/// A change that a run made to one incident. It has all sightings, because a receiver may get only some tasks.
pub(crate) struct IncidentChange {
    pub incident: i64,
    pub before: Vec<Sighting>,
    pub after: Vec<Sighting>,
    /// Whether a waiver or a baseline made the change.
    pub is_accepted: bool,
    /// A finding that first appeared during a cluster upgrade.
    pub regression: Option<i64>,
    /// The causes that the task has not reported recently. It is empty unless the tasks file asks for updates.
    pub new_causes: Vec<Problem>,
}

/// Returns the worst of the sightings that are firing.
pub(crate) fn worst<'a>(sightings: impl IntoIterator<Item = &'a Sighting>) -> Option<&'a Sighting> {
    let firing = sightings.into_iter().filter(|sighting| sighting.firing > Level::Healthy);
    firing.max_by_key(|sighting| (sighting.firing, sighting.last_run_at))
}

impl Engine {
    /// Applies a run's findings to the incidents, and returns the changes. Resolved incidents come last.
    pub(crate) fn update_incidents(
        &self,
        history: &History<'_>,
        task: &Task,
        findings: &[FindingChange],
    ) -> DbResult<Vec<IncidentChange>> {
        let assignment = assign::assign(self, history, task)?;
        let timing = Timing::of(task, self.config.thresholds, history.now);

        let mut regressions = BTreeMap::new();
        for change in findings.iter().filter(|change| change.what == "regression") {
            let incident = self.store.number("SELECT incident FROM findings WHERE id = ?", &[&change.id])?;
            regressions.entry(incident).or_insert(change.id);
        }

        let sql = "SELECT incident FROM sightings WHERE task = ? AND scope = ?";
        let earlier = self.store.rows::<(i64,)>(sql, &[&task.name, &history.scope])?;
        let unseen = earlier.into_iter().map(|(id,)| id).filter(|id| !assignment.seen.contains_key(id));

        let mut changes = Vec::new();
        for incident in assignment.order.iter().copied().chain(unseen) {
            let regression = regressions.get(&incident).copied();
            changes.extend(self.update_incident(incident, history, &assignment, &timing, regression)?);
            self.summarize(incident)?;
        }
        Ok(changes)
    }

    fn update_incident(
        &self,
        incident: i64,
        history: &History<'_>,
        assignment: &Assignment,
        timing: &Timing,
        regression: Option<i64>,
    ) -> DbResult<Option<IncidentChange>> {
        let History { store, run, scope, now, .. } = *history;
        let seen = assignment.seen.get(&incident).copied();

        let mut before = Sighting::of_incident(store, incident)?;
        let mut stored =
            before.iter_mut().find(|sighting| sighting.task == run.task && sighting.scope == scope);
        // An earlier version did not store whether a failure is only a risk, so learning that is no change.
        if let Some(adopted) = stored.as_mut().filter(|stored| stored.last_run_at.is_none())
            && seen.is_some_and(|seen| seen.level == Level::Risk)
        {
            adopted.firing = adopted.firing.min(Level::Risk);
        }

        let new = || seen.map(|seen| Sighting::new(incident, &run.task, scope, seen));
        let Some(mut own) = stored.cloned().or_else(new) else { return Ok(None) };
        let Some(finding) = FindingRow::get(store, own.finding)? else { return Ok(None) };
        let was_firing = own.firing;
        let is_accepted = finding.standing != "counted" || finding.incident == Some(assign::NO_INCIDENT);

        let object = store.value::<String>("SELECT object FROM incidents WHERE id = ?", &[&incident])?;
        let is_unknown = assignment.unchecked.contains(&incident)
            || assignment.unsettled.has(&object.unwrap_or_default())
            || !history.was_checked(&finding);

        // If another task is about to end a milder sighting, waiting for it saves a message about the improvement.
        let is_ending = |other: &Sighting| other.firing < own.firing && other.healthy_since.is_some();
        let keep_seconds =
            timing.keep_seconds(&finding.code) * if before.iter().any(is_ending) { 2 } else { 1 };

        match seen {
            Some(seen) if seen.level >= own.firing => {
                // An upgrade may be followed by only one run.
                let for_seconds = if regression.is_some() { 0 } else { timing.for_seconds(seen.level) };
                own.persist(seen, for_seconds, now);
            }
            _ if is_accepted => own.improve(seen, 0, now),
            _ if is_unknown => own.interrupt_recovery(),
            _ => own.improve(seen, keep_seconds, now),
        }

        own.last_run_at = Some(now);
        if own.is_over() {
            own.delete(store)?;
            self.overrule(&own, &before, &run.command)?;
        } else {
            own.save(store)?;
        }

        let problems = assignment.problems.get(&incident).map(Vec::as_slice).unwrap_or_default();
        let mut new_causes = problem::record(history, &own, was_firing, problems, timing)?;
        if !self.config.sends_updates {
            new_causes.clear();
        }

        if own.firing == was_firing && regression.is_none() && !own.is_over() && new_causes.is_empty() {
            return Ok(None);
        }
        let after = Sighting::of_incident(store, incident)?;
        Ok(Some(IncidentChange { incident, before, after, is_accepted, regression, new_causes }))
    }

    /// Ends the older sightings of infrequent tasks, if they are of a code that this task has now seen go away.
    /// Otherwise a nightly task would keep a repaired workload's incident open until the next night.
    fn overrule(&self, over: &Sighting, others: &[Sighting], command: &str) -> DbResult<()> {
        // Two probes of one server may come from different networks, or send different requests.
        if command == "probe" {
            return Ok(());
        }

        let is_frequent =
            |task: &Task| Timing::of(task, Thresholds::default(), self.now()).interval_seconds.is_some();
        let sql = "SELECT count(*) FROM findings WHERE incident = ? AND task = ?
                   AND code = (SELECT code FROM findings WHERE id = ?)";

        for other in others.iter().filter(|other| other.last_run_at <= over.healthy_since) {
            if !self.task(&other.task).is_some_and(|task| is_frequent(&task))
                && self.store.number(sql, &[&over.incident, &over.task, &other.finding])? > 0
            {
                other.delete(&self.store)?;
            }
        }
        Ok(())
    }

    /// Derives an incident's state from its sightings.
    fn summarize(&self, incident: i64) -> DbResult<()> {
        let store = &self.store;
        let sightings = Sighting::of_incident(store, incident)?;
        let level = |sighting: &Sighting| sighting.firing.max(sighting.seen);

        let Some(first) = sightings.iter().max_by_key(|sighting| level(sighting)) else {
            // An incident that never fired leaves only its findings in the history.
            store.execute("DELETE FROM incidents WHERE id = ? AND state = 'pending'", &[&incident])?;
            store.execute("DELETE FROM sightings WHERE incident = ?", &[&incident])?;
            let sql = "UPDATE incidents SET state = 'resolved', resolved = ? WHERE id = ?";
            return store.execute(sql, &[&self.now(), &incident]).map(drop);
        };

        let state = if worst(&sightings).is_none() {
            "pending"
        } else if sightings.iter().all(|sighting| sighting.healthy_since.is_some()) {
            "recovering"
        } else {
            "firing"
        };
        let sql = "UPDATE incidents SET state = ?, severity = ?, finding = ? WHERE id = ?";
        store.execute(sql, &[&state, &level(first).severity(), &first.finding, &incident]).map(drop)
    }

    /// Deletes the incidents whose findings were deleted, or whose triggering object has had no run for too long.
    pub(crate) fn expire_incidents(&self) -> DbResult<()> {
        let store = &self.store;
        let sql = "DELETE FROM sightings WHERE finding NOT IN (SELECT id FROM findings)
                   OR scope != '' AND healthy_since NOT NULL AND last_run_at < ?";
        store.execute(sql, &[&(self.now() - SCOPE_SECONDS_MAX)])?;

        for sql in [
            "DELETE FROM incidents WHERE iif(resolved, finding NOT IN (SELECT id FROM findings),
                                                       id NOT IN (SELECT incident FROM sightings))",
            "DELETE FROM incident_alerts WHERE incident NOT IN (SELECT id FROM incidents WHERE resolved IS NULL)",
            "DELETE FROM known_problems WHERE (incident, task, scope) NOT IN (SELECT incident, task, scope FROM sightings)",
            "DELETE FROM alerts WHERE finding NOT IN (SELECT id FROM findings WHERE gone IS NULL)",
        ] {
            store.execute(sql, &[])?;
        }
        Ok(())
    }
}
