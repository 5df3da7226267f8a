//! The read-only JSON API, which docs/reference/serve-api.md describes.

use super::{ErrorResponse, RequestContext, WebResult, body, not_found};
use crate::history::FindingRow;
use crate::incident::IncidentRow;
use crate::queue::Run;
use crate::runner::REPORT;
use crate::task::Task;
use crate::trends::{DAYS_MAX, Figures};
use http::StatusCode;
use object::{Time, Value, json, value};

const LIMIT_DEFAULT: i64 = 100;
const LIMIT_MAX: i64 = 500;
const INCIDENT_STATES: [&str; 5] = ["open", "pending", "firing", "recovering", "resolved"];
const RUN_STATES: [&str; 8] = ["queued", "running", "stopping", "pass", "warn", "fail", "error", "stopped"];

pub(super) fn json_body(value: &Value) -> WebResult {
    // Earlier versions stored text without redaction.
    body("application/json", redact::json(&json::to_string(value)).into_owned() + "\n")
}

fn invalid(message: String) -> ErrorResponse {
    ErrorResponse(StatusCode::BAD_REQUEST, message)
}

fn time(seconds: Option<i64>) -> Value {
    seconds.map(|seconds| Time::from_unix_seconds(seconds).rfc3339()).into()
}

fn run(run: &Run) -> Value {
    value!({
        "id": run.id, "task": &run.task, "command": &run.command, "cause": &run.cause, "state": &run.state,
        "summary": &run.summary, "changes": run.changes, "queued": time(Some(run.queued)), "started": time(run.started),
        "ended": time(run.ended),
    })
}

fn finding(of: &FindingRow) -> Value {
    let list = |text: &str| text.lines().map(Value::from).collect::<Value>();
    value!({
        "id": of.id, "task": &of.task, "identity": &of.identity, "check": &of.check_name, "code": &of.code,
        "severity": &of.outcome, "standing": &of.standing, "subject": &of.subject, "title": &of.title, "why": &of.why,
        "remedy": list(&of.remedy), "consequences": list(&of.consequences), "regression": of.is_regression,
        "first_seen": time(Some(of.first_seen)), "last_seen": time(Some(of.last_seen)), "resolved": time(of.gone),
        "first_run": of.first_run, "last_run": of.last_run,
    })
}

fn figures(of: &Figures) -> Value {
    value!({
        "runs": of.runs, "passed": of.passed, "failed": of.failed, "errors": of.errors(),
        "pass_rate": of.passed as f64 / of.runs as f64, "mean_seconds": of.mean_seconds, "p95_seconds": of.p95_seconds,
    })
}

/// Returns one page. `items` has an additional item if there is a next page.
fn page(mut items: Vec<Value>, limit: i64, key: &str) -> Value {
    let has_more = items.len() as i64 > limit;
    items.truncate(limit as usize);
    let next = items.last().filter(|_| has_more).map(|last| crate::trigger::plain(&last[key]));
    value!({"items": items, "continue": next})
}

impl RequestContext<'_> {
    pub(super) async fn api(&self, method: &str, path: &[&str]) -> WebResult {
        if method != "GET" {
            return Err(ErrorResponse(StatusCode::METHOD_NOT_ALLOWED, "The API is read-only.".to_owned()));
        }

        let engine = &self.server.engine;
        let store = &engine.store;
        let task = self.field("task");
        let limit = self.number("limit", LIMIT_DEFAULT, LIMIT_MAX)?;

        json_body(&match path {
            ["status"] => {
                let problems = engine.problems.borrow();
                let problems = problems.iter().take(LIMIT_MAX as usize);
                let problems: Value =
                    problems.map(|(part, error)| value!({"component": part, "error": error})).collect();
                value!({"version": env!("CARGO_PKG_VERSION"), "cluster": &engine.config.cluster, "problems": problems})
            }
            ["tasks"] => {
                self.allow(&["limit", "continue"])?;
                let tasks = engine.tasks.borrow();
                let after = self.field("continue");
                let tasks = tasks.values().filter(|task| task.name > after).take(limit as usize + 1);
                page(tasks.map(|task| self.task_json(task)).collect::<Result<_, _>>()?, limit, "name")
            }
            ["trends"] => {
                self.allow(&["task", "days"])?;
                if store.number("SELECT count(*) FROM tasks WHERE task = ?", &[&task])? == 0 {
                    return Err(not_found("task"));
                }
                let days = self.number("days", 30, DAYS_MAX)?;
                let now = engine.now();

                let day = |(date, of): &(String, Figures)| {
                    let mut day = figures(of);
                    day.set(&["date"], Value::from(date));
                    day
                };
                let daily: Value = Figures::daily(store, &task, now, days)?.iter().map(day).collect();
                let total = Figures::recent(store, &task, now, days)?.as_ref().map(figures);
                value!({"task": task, "total": total, "days": daily})
            }
            ["runs"] => {
                self.allow(&["task", "state", "limit", "continue"])?;
                let state = self.word("state", &RUN_STATES)?;
                let before = self.number("continue", i64::MAX, i64::MAX)?;
                let sql = "SELECT * FROM runs WHERE ? IN ('', task) AND ? IN ('', state) AND id < ? ORDER BY id DESC LIMIT ?";
                page(
                    store.rows(sql, &[&task, &state, &before, &(limit + 1)])?.iter().map(run).collect(),
                    limit,
                    "id",
                )
            }
            ["runs", id] => {
                let found = self.find_run(id)?;
                let mut json = run(&found);

                let here = format!("{}/runs/{}", self.server.prefix.0, found.id);
                let steps = self.steps(&found, |_| 0).await?;
                let steps = steps.iter().enumerate().skip(1).map(|(at, step)| {
                    value!({"name": &step.name, "status": &step.status, "reason": &step.reason, "log": format!("{here}/steps/{at}")})
                });
                json.set(&["steps"], steps.collect::<Value>());

                let report = self.server.runs.join(found.id.to_string()).join(REPORT);
                let has_report = found.ended.is_some()
                    && report.metadata().is_ok_and(|metadata_of_file| metadata_of_file.len() > 0);
                json.set(&["report"], Value::from(has_report.then(|| format!("{here}/{REPORT}"))));
                json
            }
            ["incidents"] => self.incidents_json(limit)?,
            ["incidents", id] => {
                let incident = IncidentRow::get(store, id)?.ok_or_else(|| not_found("incident"))?;
                let mut json = self.incident_json(&incident)?;
                json.set(&["findings"], incident.findings(store)?.iter().map(finding).collect::<Value>());
                json
            }
            ["findings"] => {
                self.allow(&["task", "state", "severity", "limit", "continue"])?;
                let state = self.word("state", &["open", "resolved"])?;
                let severity = self.word("severity", &["fail", "error", "warn"])?;
                let before = self.number("continue", i64::MAX, i64::MAX)?;
                let sql = "SELECT * FROM shown_findings WHERE ? IN ('', task) AND ? IN ('', iif(gone, 'resolved', 'open'))
                           AND ? IN ('', outcome) AND id < ? ORDER BY id DESC LIMIT ?";
                let rows = store.rows(sql, &[&task, &state, &severity, &before, &(limit + 1)])?;
                page(rows.iter().map(finding).collect(), limit, "id")
            }
            ["findings", id] => {
                let rows = store.rows("SELECT * FROM findings WHERE id = ?", &[id])?;
                rows.first().map(finding).ok_or_else(|| not_found("finding"))?
            }
            _ => return Err(not_found("path")),
        })
    }

    fn incidents_json(&self, limit: i64) -> Result<Value, ErrorResponse> {
        self.allow(&["state", "severity", "limit", "continue"])?;
        let state = self.word("state", &INCIDENT_STATES)?;
        let severity = self.word("severity", &["fail", "error", "warn"])?;
        let before = self.number("continue", i64::MAX, i64::MAX)?;

        let sql = "SELECT * FROM shown_incidents WHERE ? IN ('', state, iif(resolved, '', 'open'))
                   AND ? IN ('', severity) AND id < ? ORDER BY id DESC LIMIT ?";
        let rows = self.server.engine.store.rows(sql, &[&state, &severity, &before, &(limit + 1)])?;
        let items = rows.iter().map(|incident| self.incident_json(incident));
        Ok(page(items.collect::<Result<_, _>>()?, limit, "id"))
    }

    fn incident_json(&self, of: &IncidentRow) -> Result<Value, ErrorResponse> {
        let first = FindingRow::get(&self.server.engine.store, of.finding)?;
        Ok(value!({
            "id": of.id, "object": &of.object, "namespace": &of.namespace, "state": &of.state, "severity": &of.severity,
            "began": time(Some(of.began)), "resolved": time(of.resolved), "finding": first.as_ref().map(finding),
        }))
    }

    fn task_json(&self, task: &Task) -> Result<Value, ErrorResponse> {
        let engine = &self.server.engine;
        let name = &task.name;
        let last =
            engine.store.rows("SELECT * FROM runs WHERE task = ? ORDER BY id DESC LIMIT 1", &[name])?;
        let due = engine.store.value("SELECT due FROM tasks WHERE task = ?", &[name])?;
        let week = Figures::recent(&engine.store, name, engine.now(), 7)?;
        Ok(value!({
            "name": name, "command": &task.command[0], "when": task.when(), "next_run": time(due),
            "last_run": last.first().map(run), "last_7_days": week.as_ref().map(figures),
        }))
    }

    /// Rejects other parameters, because a misspelled filter would return wrong results.
    fn allow(&self, known: &[&str]) -> Result<(), ErrorResponse> {
        let mut names = self.form.split('&').filter_map(|pair| pair.split('=').next());
        match names.find(|name| !name.is_empty() && !known.contains(name)) {
            Some(name) => Err(invalid(document::unknown("parameter", name, known))),
            None => Ok(()),
        }
    }

    fn number(&self, name: &str, default: i64, max: i64) -> Result<i64, ErrorResponse> {
        let text = self.field(name);
        let number = if text.is_empty() { Some(default) } else { text.parse().ok() };
        let number = number.filter(|number| (1..=max).contains(number));
        number.ok_or_else(|| invalid(format!("{name} must be an integer from 1 to {max}")))
    }

    fn word(&self, name: &str, known: &[&str]) -> Result<String, ErrorResponse> {
        let text = self.field(name);
        if text.is_empty() || known.contains(&text.as_str()) {
            Ok(text)
        } else {
            Err(invalid(document::unknown(name, &text, known)))
        }
    }
}
