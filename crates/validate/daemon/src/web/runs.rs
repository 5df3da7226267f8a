//! The pages of runs, with live output.

use super::page::{Block, Item, ROWS, badge, task, text, time};
use super::{ErrorResponse, RequestContext, WebResult, files, findings, not_found, redirect};
use crate::queue::{Run, RunRequest};
use crate::runner::{FILES, OUTPUT, REPORT};
use http::{HeaderValue, StatusCode};
use object::{GoDuration, Value};
use std::time::Duration;

pub(super) fn table(runs: &[Run]) -> Block {
    let row = |run: &Run| {
        let name =
            text(format!("{} #{}", run.task, run.id)).link(format!("/runs/{}", run.id)).detail(&run.cause);
        let changes = if run.changes > 0 { text(run.changes) } else { text("") };
        vec![name, badge(&run.state).detail(&run.summary), changes, time(run.started), took(run)]
    };
    Block::table(
        &["Run", "Result", "Changes", "Started", "Duration"],
        runs.iter().map(row).collect(),
        "No runs yet.",
    )
}

fn took(run: &Run) -> Item {
    let seconds = run.started.zip(run.ended).map(|(started, ended)| (ended - started).max(0) as u64);
    seconds
        .map(|seconds| text(GoDuration::from(Duration::from_secs(seconds))).class("time"))
        .unwrap_or_default()
}

impl RequestContext<'_> {
    pub(super) fn runs(&self) -> WebResult {
        let (store, task) = (&self.server.engine.store, self.field("task"));
        let runs = store.rows(
            "SELECT * FROM runs WHERE ? IN ('', task) ORDER BY id DESC LIMIT ? OFFSET ?",
            &[&task, &ROWS, &self.offset()],
        )?;
        let all = store.number("SELECT count(*) FROM runs WHERE ? IN ('', task)", &[&task])?;
        let title = if task.is_empty() { "Runs".to_owned() } else { format!("Runs of task {task}") };
        self.page(&title, &[("", vec![table(&runs), self.pager(all)])])
    }

    pub(super) fn find_run(&self, id: &str) -> Result<Run, ErrorResponse> {
        self.server
            .engine
            .store
            .rows("SELECT * FROM runs WHERE id = ?", &[&id])?
            .pop()
            .ok_or_else(|| not_found("run"))
    }

    pub(super) fn run(&self, id: &str) -> WebResult {
        let run = self.find_run(id)?;
        let (directory, here) = (self.server.runs.join(run.id.to_string()), format!("/runs/{}", run.id));
        let facts = vec![
            ("Result", badge(&run.state).detail(&run.summary)),
            ("Task", task(&run.task)),
            ("Trigger", text(&run.cause)),
            ("Queued", time(Some(run.queued))),
            ("Started", time(run.started)),
            ("Duration", took(&run)),
        ];
        let is_live = run.ended.is_none() && self.field("paused").is_empty();
        let mut actions = match run.ended {
            None if is_live => vec![text("Pause the live output").link("?paused=1")],
            None => vec![text("Follow the output").link(&here)],
            Some(_) if !directory.join(REPORT).metadata().is_ok_and(|about| about.len() > 0) => Vec::new(),
            Some(_) => vec![
                text("Full report").link(format!("{here}/report.html")),
                text("JSON report").link(format!("{here}/{REPORT}")),
            ],
        };
        actions.extend(
            (run.state == "running")
                .then(|| Item { posts: Some(run.task.clone()), ..text("Stop").link(format!("{here}/stop")) }),
        );
        let mut sections = vec![("", vec![Block::Facts(facts), Block::Line(actions)])];
        let sql = "SELECT * FROM findings WHERE first_run = ?1 OR last_run = ?1 AND gone ORDER BY gone NOT NULL, urgency, position, id LIMIT ?2";
        let changed =
            if run.changes > 0 { self.server.engine.store.rows(sql, &[&run.id, &ROWS])? } else { Vec::new() };
        sections.extend(
            (!changed.is_empty()).then(|| ("New and resolved findings", vec![findings::table(&changed, "")])),
        );
        let output = files::tail(&directory.join(OUTPUT)).unwrap_or_default();
        if !output.is_empty() {
            sections.push((
                "Output",
                vec![
                    Block::Output(output),
                    Block::Line(vec![text("Full output").link(format!("{here}/{OUTPUT}"))]),
                ],
            ));
        }
        let rows: Vec<_> = files::below(&directory.join(FILES))
            .iter()
            .map(|name| vec![files::link(&format!("{here}/{FILES}"), name)])
            .collect();
        sections.extend((!rows.is_empty()).then(|| ("Files", vec![Block::table(&["File"], rows, "")])));
        let mut response = self.page(&format!("Run {} of task {}", run.id, run.task), &sections)?;
        response
            .headers_mut()
            .extend(is_live.then(|| (http::header::REFRESH, HeaderValue::from_static("2"))));
        Ok(response)
    }

    pub(super) fn start(&self) -> WebResult {
        let engine = &self.server.engine;
        self.require_admin()?;
        let task = engine.task(&self.field("task")).ok_or_else(|| not_found("task"))?;
        if task.needs_event() {
            return Err(ErrorResponse(
                StatusCode::CONFLICT,
                "This task cannot be started manually, because its command uses the object that triggers it."
                    .to_owned(),
            ));
        }
        let request = RunRequest {
            cause: "started manually",
            variables: &task.variables_of(&Value::Null),
            upgrade_began: None,
        };
        self.change(&mut || engine.queue(&task, &request).map(drop))?;
        redirect(&format!(
            "/runs/{}",
            engine.store.number("SELECT max(id) FROM runs WHERE task = ?", &[&task.name])?
        ))
    }

    pub(super) fn stop(&self, id: &str) -> WebResult {
        let id = self.find_run(id)?.id;
        self.change(&mut || self.server.engine.stop(id, "stopped manually"))?;
        redirect(&format!("/runs/{id}"))
    }
}
