//! Tells a new cause of a firing incident from the problems that it already had.
//!
//! The findings of one fault come and go as pods restart and are replaced. A problem therefore stays known until it has
//! been absent for as long as an incident needs to resolve.

use super::sighting::{Level, Sighting, Timing};
use crate::history::{FindingRow, History};
use crate::store::{DbResult, Store};
use report::{Code, Finding};
use rules::codes;

/// These say that a workload is down, but not why.
const WITHOUT_CAUSE: [Code; 3] =
    [codes::SERVICE_UNAVAILABLE, codes::WORKLOAD_ROLLOUT_STUCK, codes::WORKLOAD_UNAVAILABLE];
/// A container in a crash loop also has these codes, depending on the moment of the check.
const CRASH_LOOP_PHASES: [Code; 3] = [codes::POD_NOT_READY, codes::POD_OOM_KILLED, codes::POD_RESTARTS];

/// A finding of a run in its incident.
#[derive(Clone)]
pub(crate) struct Problem {
    pub finding: i64,
    /// The worst level of the finding and its symptoms.
    pub level: Level,
    /// For a rejected login, it is followed by the caller.
    code: String,
    first_seen: i64,
    is_cause: bool,
}

impl Problem {
    /// Returns the problems of a finding. A rejected login is one for each caller, because each has its own credentials.
    pub(super) fn all_of(finding: &Finding, row: &FindingRow, level: Level, is_symptom: bool) -> Vec<Self> {
        let whole = Self::new(row, level, is_symptom);

        let mut problems = Vec::new();
        if finding.code == probe::codes::SERVER_LOGIN {
            for caller in finding.affected.iter().filter(|object| **object != finding.object) {
                problems.push(Self { code: format!("{} {caller}", whole.code), ..whole.clone() });
            }
        }

        problems.insert(0, whole);
        problems
    }

    fn new(row: &FindingRow, level: Level, is_symptom: bool) -> Self {
        let is_among = |codes: &[Code]| codes.iter().any(|code| row.code == *code);
        let code =
            if is_among(&CRASH_LOOP_PHASES) { codes::POD_CRASH_LOOP.as_str() } else { row.code.as_str() };

        Self {
            finding: row.id,
            level,
            code: code.to_owned(),
            first_seen: row.first_seen,
            is_cause: !is_symptom && !is_among(&WITHOUT_CAUSE),
        }
    }

    /// Returns the tasks that know the problem.
    pub(crate) fn tasks(&self, store: &Store, incident: i64) -> DbResult<Vec<String>> {
        let sql = "SELECT task FROM known_problems WHERE incident = ? AND code = ? AND severity = ?";
        let rows = store.rows::<(String,)>(sql, &[&incident, &self.code, &self.level.severity()])?;
        Ok(rows.into_iter().map(|(task,)| task).collect())
    }
}

/// Stores the problems that a run has found for a sighting, and returns the causes that are new.
pub(super) fn record(
    history: &History<'_>,
    sighting: &Sighting,
    was_firing: Level,
    problems: &[Problem],
    timing: &Timing,
) -> DbResult<Vec<Problem>> {
    let History { store, now, .. } = *history;
    let Sighting { incident, task, scope, firing, .. } = sighting;

    let sql = "SELECT code, severity FROM known_problems WHERE incident = ? AND task = ? AND scope = ?";
    let mut known = store.rows::<(String, String)>(sql, &[incident, task, scope])?;
    // An earlier version has notified the incident, and stored no problems.
    let is_adopted = known.is_empty() && was_firing == *firing;

    let mut new_causes = Vec::new();
    let mut is_any_current = false;
    for problem in problems.iter().filter(|problem| problem.level <= *firing) {
        let severity = problem.level.severity();
        let key = (problem.code.clone(), severity.to_owned());

        if !known.contains(&key) && !is_adopted {
            // If the level changes, its message names all causes at once.
            if was_firing == *firing && now - problem.first_seen < timing.for_seconds(problem.level) {
                continue;
            }
            if problem.is_cause {
                new_causes.push(problem.clone());
                known.push(key);
            }
        }

        let sql = "REPLACE INTO known_problems VALUES (?, ?, ?, ?, ?, ?)";
        store.execute(sql, &[incident, task, scope, &problem.code, &severity, &now])?;
        is_any_current |= problem.is_cause && problem.level == *firing;
    }

    // Until another cause explains the incident, an absent one may only be in its grace period.
    if is_any_current && history.report.verdict.counts.errors == 0 {
        let sql = "DELETE FROM known_problems WHERE incident = ? AND task = ? AND scope = ? AND code = ? AND last_seen < ?";
        for (code, _) in &known {
            store.execute(sql, &[incident, task, scope, code, &(now - timing.keep_seconds(code))])?;
        }
    }

    Ok(new_causes)
}
