//! Prometheus metrics. They are computed from the store at each scrape, so a series disappears with its
//! finding.

use crate::engine::{Engine, EngineError};
use crate::incident::Level;
use crate::store::{DbResult, row};
use crate::task::Notify;
use report::write::Metrics;
use rusqlite::Row;

/// A metric's name, help text and SQL query. The last column is the value, and the others are labels.
type Family = (&'static str, &'static str, &'static str);

const FAMILIES: [Family; 15] = [
    (
        "seaworthy_check_result",
        "The latest result of each check.",
        "SELECT DISTINCT task, name AS 'check', outcome AS result, 1 FROM alerting_checks",
    ),
    (
        "seaworthy_check_errors",
        "The number of errors that kept each check from completing.",
        "SELECT task, name AS 'check', sum(errors) FROM alerting_checks GROUP BY 1, 2",
    ),
    (
        "seaworthy_check_consecutive_failures",
        "The number of consecutive runs in which a check has failed.",
        "SELECT task, name AS 'check', command, max(failures) FROM alerting_checks WHERE failures GROUP BY 1, 2",
    ),
    (
        "seaworthy_findings",
        "Findings by check, severity, standing and namespace.",
        "WITH counts AS (SELECT task, check_name, outcome, standing, namespace, count(*) AS count FROM alerting_findings
                         WHERE gone IS NULL AND outcome != 'error' GROUP BY 1, 2, 3, 4, 5)
         SELECT task, check_name AS 'check', outcome AS severity, standing,
                iif((SELECT count(*) FROM counts) > 5000, '', namespace) AS namespace, sum(count)
         FROM counts GROUP BY 1, 2, 3, 4, 5",
    ),
    (
        "seaworthy_incidents",
        "Open incidents by severity and state.",
        "SELECT severity, state, count(*) FROM shown_incidents WHERE resolved IS NULL GROUP BY 1, 2",
    ),
    (
        "seaworthy_regressions",
        "Failures that first appeared during a cluster upgrade.",
        "SELECT task, check_name AS 'check', count(*) FROM alerting_findings
         WHERE gone IS NULL AND is_regression AND outcome = 'fail' AND standing = 'counted' GROUP BY 1, 2",
    ),
    (
        "seaworthy_probe_success",
        "Whether the last probe of a dependency succeeded.",
        "SELECT task, name AS target, min(outcome IN ('pass', 'warn')) FROM alerting_checks
         WHERE command = 'probe' AND layer != '' AND outcome != 'skip' GROUP BY 1, 2",
    ),
    (
        "seaworthy_drift_objects",
        "Objects that differ from their declared configuration.",
        "SELECT task, namespace, count(DISTINCT subject) FROM alerting_findings
         WHERE gone IS NULL AND outcome != 'error' AND standing = 'counted'
         AND task IN (SELECT task FROM checks WHERE command = 'drift') GROUP BY 1, 2",
    ),
    (
        "seaworthy_exit_code",
        "The exit code of the last run: 0 no failures, 1 failures, 3 checks incomplete.",
        "SELECT task, command, exit_code FROM last_runs",
    ),
    (DURATION.0, DURATION.1, "SELECT task, max(ended - started, 0) FROM last_runs"),
    (
        TIMESTAMP.0,
        TIMESTAMP.1,
        "SELECT task, 'finished' AS outcome, ended FROM last_runs
         UNION ALL SELECT task, 'succeeded', succeeded FROM tasks WHERE succeeded AND removed IS NULL",
    ),
    (
        "seaworthy_runs_total",
        "Finished runs by result.",
        "SELECT owner AS task, label AS result, count FROM counters WHERE name = 'runs'",
    ),
    (
        "seaworthy_skips_total",
        "Scheduled times and events that did not start a separate run.",
        "SELECT owner AS task, label AS reason, count FROM counters WHERE name = 'skips'",
    ),
    (
        "seaworthy_notifications_total",
        "Notifications that were sent or dropped.",
        "SELECT owner AS receiver, label AS result, count FROM counters WHERE name = 'notifications'",
    ),
    (
        "seaworthy_waiting",
        "Pending events, runs and notifications.",
        "SELECT 'events' AS queue, count(*) FROM events UNION ALL SELECT 'runs', count(*) FROM runs WHERE state = 'queued'
         UNION ALL SELECT 'notifications', count(*) FROM outbox",
    ),
];

pub(crate) const DURATION: (&str, &str) = ("seaworthy_run_duration_seconds", "The duration of the last run.");
pub(crate) const TIMESTAMP: (&str, &str) = (
    "seaworthy_run_timestamp_seconds",
    "When a run last finished, and when one last succeeded (exit code 0 or 1).",
);

/// The limit on series per metric.
const SERIES_MAX: usize = 20_000;
/// The limit on series for single incidents, each of which can become an alert.
const INCIDENTS_MAX: usize = 1_000;

row! {
    /// An incident, as its receivers know it.
    FiringIncident {
        id: i64,
        namespace: String,
        object: String,
        code: String,
        level: Level,
    }
}

struct Series(Vec<(String, String)>, f64);

impl TryFrom<&Row<'_>> for Series {
    type Error = rusqlite::Error;

    fn try_from(row: &Row<'_>) -> DbResult<Self> {
        let last = row.as_ref().column_count() - 1;
        let labels = (0..last).map(|at| Ok((row.as_ref().column_name(at)?.to_owned(), row.get(at)?)));
        Ok(Self(labels.collect::<DbResult<_>>()?, row.get(last)?))
    }
}

impl Engine {
    /// Returns the metrics in Prometheus's text format.
    pub fn metrics(&self) -> rusqlite::Result<String> {
        let mut metrics = Metrics::of_version(env!("CARGO_PKG_VERSION"));
        for (name, help, sql) in FAMILIES {
            let all = self.store.rows::<Series>(&format!("{sql} LIMIT {}", SERIES_MAX + 1), &[])?;
            let cut = EngineError::TooManySeries { limit: SERIES_MAX };
            self.track_problem(name, (all.len() <= SERIES_MAX).then_some(()).ok_or(cut));
            metrics.family(name, help);
            for Series(labels, value) in all.iter().take(SERIES_MAX) {
                let labels: Vec<(&str, &str)> =
                    labels.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
                if labels.iter().all(|(name, text)| *name != "task" || self.has_metrics(text)) {
                    metrics.series(&labels, *value);
                }
            }
        }

        self.add_incidents(&mut metrics)?;

        metrics.family(
            "seaworthy_run_deadline_timestamp_seconds",
            "When a task is overdue: its second scheduled time after the last run with exit code 0 or 1.",
        );
        let sql = "SELECT task, max(added, ifnull(succeeded, 0)) FROM tasks WHERE due";
        for (name, since) in self.store.rows::<(String, i64)>(sql, &[])? {
            if let Some(task) = self.task(&name)
                && self.has_metrics(&name)
                && let Some(deadline) = task.cron.as_ref().and_then(|cron| cron.after(cron.after(since)?))
            {
                metrics.series(&[("task", &name)], deadline as f64);
            }
        }
        metrics.family(
            "seaworthy_problems",
            "The number of failing server components. The web UI and the log have the errors.",
        );
        metrics.series(&[], self.problems.borrow().len() as f64);
        Ok(metrics.into_text())
    }

    fn has_metrics(&self, task: &str) -> bool {
        self.task(task).is_none_or(|task| task.notify != Notify::Never)
    }

    /// Adds a series for each firing incident. The worst and then the oldest come first, so the choice is stable.
    fn add_incidents(&self, metrics: &mut Metrics) -> DbResult<()> {
        // SQLite takes the other columns from the row that has the maximum.
        let sql =
            "SELECT incidents.id AS id, incidents.namespace AS namespace, object, code, max(firing) AS level
                   FROM sightings JOIN incidents ON incidents.id = sightings.incident
                   JOIN shown_findings ON shown_findings.id = sightings.finding
                   WHERE firing GROUP BY 1 ORDER BY level DESC, 1";
        let incidents = self.store.rows::<FiringIncident>(sql, &[])?;

        metrics.family("seaworthy_incident_firing", "An incident that has fired and is not resolved yet.");
        for incident in incidents.iter().take(INCIDENTS_MAX) {
            let id = incident.id.to_string();
            let mut labels = vec![
                ("incident", id.as_str()),
                ("namespace", incident.namespace.as_str()),
                ("object", incident.object.as_str()),
                ("code", incident.code.as_str()),
                ("severity", incident.level.severity()),
                ("urgent", if incident.level == Level::Fail { "true" } else { "false" }),
            ];

            // With `honor_labels`, an empty label would remove the one that Prometheus has for the target.
            if !self.config.cluster.is_empty() {
                labels.push(("cluster", self.config.cluster.as_str()));
            }
            metrics.series(&labels, 1.0);
        }

        metrics.family("seaworthy_omitted_incidents", "Firing incidents that exceed the limit on series.");
        metrics.series(&[], incidents.len().saturating_sub(INCIDENTS_MAX) as f64);
        Ok(())
    }
}
