//! Puts each finding into an incident.

use super::object::{Key, Unsettled};
use super::sighting::{Level, Seen, Sighting};
use super::{IncidentRow, Problem, decision};
use crate::engine::Engine;
use crate::history::{self, FindingRow, History};
use crate::store::{DbResult, Store};
use crate::task::{Notify, Task};
use object::{CollectMap, OrderBy};
use regex::Regex;
use report::{CheckResult, Finding, Impact, Outcome};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// How long a symptom may outlast its cause before it is a problem of its own. Pods recover later than their node.
const SYMPTOM_SECONDS: i64 = 10 * 60;
/// `stays_until` of an adopted finding. Moving it to another incident would resolve an alert that is still true.
const FOREVER: i64 = i64::MAX;
/// The incident of a finding that opens none. Without a number, the next start would adopt the finding.
pub(super) const NO_INCIDENT: i64 = 0;
/// The commands whose failures say that something is broken now.
const LIVE_COMMANDS: [&str; 5] = ["check", "probe", "workflow", "catalog", "steps"];

/// The name of a workflow's Job: that of the workflow, the number of the execution, and a random part.
static WORKFLOW_JOB: LazyLock<Regex> =
    LazyLock::new(|| Regex::new("^([a-z0-9.-]+)-[0-9]+-[0-9a-f]{8}$").expect("it is a pattern"));

/// What a run says about incidents.
pub(super) struct Assignment {
    /// The incidents that have a finding, in the order of the report.
    pub order: Vec<i64>,
    pub seen: BTreeMap<i64, Seen>,
    pub problems: BTreeMap<i64, Vec<Problem>>,
    /// The incidents with an open finding that the run could not check.
    pub unchecked: BTreeSet<i64>,
    pub unsettled: Unsettled,
}

fn level_of(command: &str, outcome: &str, impact: Option<Impact>) -> Level {
    match outcome {
        "warn" => Level::Warn,
        "error" => Level::Error,
        _ if impact == Some(Impact::AtRisk) || !LIVE_COMMANDS.contains(&command) => Level::Risk,
        _ => Level::Fail,
    }
}

/// Returns the finding that explains why a workflow's step failed, if the step ran a command that reports findings.
fn cause_of_step<'a>(check: &'a CheckResult, finding: &Finding) -> Option<&'a Finding> {
    if finding.code != report::codes::STEP_FAILED {
        return None;
    }

    let mut causes = check.findings.iter().filter(|cause| cause.counts());
    causes.find(|cause| cause.code != finding.code && cause.outcome == finding.outcome)
}

/// Returns whether a finding is about the Job of one of the server's workflows, whose run reports the same problem.
fn is_about_own_job(engine: &Engine, finding: &Finding) -> DbResult<bool> {
    let job = finding.owner.as_ref().unwrap_or(&finding.object);
    let Some(name) = WORKFLOW_JOB.captures(&job.name).filter(|_| job.kind == "Job") else { return Ok(false) };

    // The workflow may have ended, and deleted the Job, since the check listed it.
    let sql = "SELECT count(*) FROM shown_checks WHERE layer = 'workflow' AND instr(name, ? || ': ') = 1";
    Ok(engine.platform.has_job(&job.name) || engine.store.number(sql, &[&&name[1]])? > 0)
}

/// Returns whether the findings of a check become incidents.
fn is_notified(task: &Task, history: &History<'_>, check: &CheckResult) -> bool {
    match task.notify {
        Notify::Incidents => true,
        // A run that has decided nothing must report its error.
        Notify::Decision => check.name == decision::CHECK || !history.checks.contains_key(decision::CHECK),
        Notify::Never => false,
    }
}

fn find_open(store: &Store, key: &Key) -> DbResult<Option<i64>> {
    let sql = "SELECT id FROM incidents WHERE place = ? AND object = ? AND resolved IS NULL";
    store.value(sql, &[&key.place, &key.object])
}

fn find_or_open(store: &Store, key: &Key, namespace: &str, began: i64) -> DbResult<i64> {
    let sql = "INSERT INTO incidents (place, object, namespace, began) VALUES (?, ?, ?, ?) RETURNING id";
    find_open(store, key)?
        .map_or_else(|| store.number(sql, &[&key.place, &key.object, &namespace, &began]), Ok)
}

/// Stores the incident of each finding that a run has counted.
pub(super) fn assign(engine: &Engine, history: &History<'_>, task: &Task) -> DbResult<Assignment> {
    let History { store, run, scope, report, now, .. } = *history;
    let sql = "SELECT * FROM findings WHERE task = ? AND scope = ? AND gone IS NULL AND standing = 'counted'";
    let rows = store.rows::<FindingRow>(sql, &[&run.task, &scope])?;
    let by_identity: BTreeMap<&str, &FindingRow> =
        rows.iter().map(|row| (row.identity.as_str(), row)).collect_map();

    let mut assignment = Assignment {
        order: Vec::new(),
        seen: BTreeMap::new(),
        problems: BTreeMap::new(),
        unchecked: rows.iter().filter(|row| row.last_run != run.id).filter_map(|row| row.incident).collect(),
        unsettled: Unsettled::of_report(report),
    };

    // The ranking has each cause before its symptoms, except for steps.
    let mut found = history::ranked(report, &history.checks);
    found.order_by_key(|(check, finding)| cause_of_step(check, finding).is_some());

    let mut incidents: BTreeMap<&str, i64> = BTreeMap::new();
    for (check, finding) in found {
        let Some(row) = by_identity.get(finding.identity.as_str()) else { continue };
        let is_quiet = finding.outcome == Outcome::Warn
            && engine.config.quiet_warnings.iter().any(|code| finding.code == *code);
        if is_quiet || !is_notified(task, history, check) || is_about_own_job(engine, finding)? {
            store.execute("UPDATE findings SET incident = ? WHERE id = ?", &[&NO_INCIDENT, &row.id])?;
            continue;
        }

        let key = Key::of_finding(task, report, check, finding, row);
        let step_cause = cause_of_step(check, finding).map(|cause| cause.identity.as_str());
        let cause =
            step_cause.or(finding.caused_by.as_deref()).and_then(|cause| incidents.get(cause).copied());

        let sql = "SELECT * FROM incidents WHERE id = ? AND resolved IS NULL";
        let previous = store.rows::<IncidentRow>(sql, &[&row.incident])?.pop();
        let (incident, stays_until) = match (previous, cause) {
            (Some(previous), _) if row.stays_until == FOREVER => (previous.id, FOREVER),
            (_, Some(cause)) => (cause, now + SYMPTOM_SECONDS),
            (Some(previous), None) if stays_in(&previous, finding, row, &assignment.unsettled, now) => {
                (find_open(store, &key)?.unwrap_or(previous.id), row.stays_until)
            }
            _ => (find_or_open(store, &key, &row.namespace, now)?, 0),
        };

        let sql = "UPDATE findings SET incident = ?, stays_until = ? WHERE id = ?";
        store.execute(sql, &[&incident, &stays_until, &row.id])?;
        incidents.insert(&finding.identity, incident);

        if step_cause.is_some() && stays_until != FOREVER {
            continue;
        }

        // The object's own incident, if it has one, is not over because another incident explains the finding.
        let is_elsewhere = find_open(store, &key)? != Some(incident);
        if is_elsewhere {
            assignment.unsettled.add(key.object);
        }

        let is_leftover = is_elsewhere && cause.is_none() && stays_until > 0;
        let level = level_of(&run.command, &row.outcome, finding.impact);
        assignment.add(incident, Seen { level, finding: row.id, is_leftover });

        let problems = assignment.problems.entry(incident).or_default();
        if let Some(cause) = finding.caused_by.as_deref().and_then(|cause| by_identity.get(cause))
            && let Some(cause) = problems.iter_mut().find(|problem| problem.finding == cause.id)
        {
            cause.level = cause.level.max(level);
        }
        problems.extend(Problem::all_of(finding, row, level, cause.is_some() || is_leftover));
    }

    Ok(assignment)
}

/// Returns whether a finding without a cause still belongs to the incident that it was in.
fn stays_in(
    incident: &IncidentRow,
    finding: &Finding,
    row: &FindingRow,
    unsettled: &Unsettled,
    now: i64,
) -> bool {
    let was_symptom = row.stays_until > 0;
    // A finding about several objects is named after the first, which changes when it spreads.
    let has_spread = || finding.affected.iter().any(|object| object.to_string() == incident.object);

    finding.outcome != Outcome::Error
        && (now < row.stays_until || was_symptom && unsettled.has(&incident.object) || has_spread())
}

impl Assignment {
    fn add(&mut self, incident: i64, seen: Seen) {
        let rank = |seen: &Seen| (seen.level, !seen.is_leftover);
        let before = self.seen.get(&incident).map(rank);
        if before.is_none() {
            self.order.push(incident);
        }
        if before < Some(rank(&seen)) {
            self.seen.insert(incident, seen);
        }
    }
}

impl Engine {
    /// Makes firing incidents of the open findings that an earlier version has stored and notified.
    pub(crate) fn adopt_findings(&self) -> DbResult<()> {
        let store = &self.store;
        let sql = "SELECT * FROM findings WHERE incident IS NULL AND gone IS NULL AND standing = 'counted'
                   ORDER BY urgency, position, id";

        for row in store.rows::<FindingRow>(sql, &[])? {
            // The task may come from a Testkube object that is not listed yet.
            let Some(task) = self.task(&row.task) else { continue };
            let incident = find_or_open(store, &Key::of_row(&task, &row), &row.namespace, row.first_seen)?;
            let sql = "UPDATE findings SET incident = ?, stays_until = ? WHERE id = ?";
            store.execute(sql, &[&incident, &FOREVER, &row.id])?;

            let level = level_of(&task.command[0], &row.outcome, None);
            let is_own = |sighting: &Sighting| sighting.task == row.task && sighting.scope == row.scope;
            let own = Sighting::of_incident(store, incident)?.into_iter().find(is_own);
            if own.is_none_or(|own| own.firing < level) {
                let seen = Seen { level, finding: row.id, is_leftover: false };
                let sighting = Sighting::new(incident, &row.task, &row.scope, seen);
                Sighting { firing: level, ..sighting }.save(store)?;
            }

            self.summarize(incident)?;
            self.adopt_alerts(incident, &row)?;
        }
        Ok(())
    }
}
