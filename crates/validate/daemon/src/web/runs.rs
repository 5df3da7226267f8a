//! The pages of runs, with live output.

use super::page::{Block, Item, ROWS, badge, task, text, time};
use super::steps::{self, StepLog};
use super::{ErrorResponse, RequestContext, TEXT, WebResult, ansi, body, files, findings, not_found, start};
use crate::queue::Run;
use crate::runner::{FILES, OUTPUT, REPORT};
use http::HeaderValue;
use object::GoDuration;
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
        let store = &self.server.engine.store;
        let task = self.field("task");
        let runs = store.rows(
            "SELECT * FROM runs WHERE ? IN ('', task) ORDER BY id DESC LIMIT ? OFFSET ?",
            &[&task, &ROWS, &self.offset()],
        )?;
        let all = store.number("SELECT count(*) FROM runs WHERE ? IN ('', task)", &[&task])?;
        let list = vec![table(&runs), self.pager(all)];
        if task.is_empty() {
            return self.page("Runs", &[("", list)]);
        }
        let button =
            Block::Line(self.server.engine.task(&task).iter().map(|task| start::button(task)).collect());
        self.page(
            &format!("Runs of task {task}"),
            &[("Trend", vec![button, self.trend(&task)?]), ("Runs", list)],
        )
    }

    pub(super) fn find_run(&self, id: &str) -> Result<Run, ErrorResponse> {
        self.server
            .engine
            .store
            .rows("SELECT * FROM runs WHERE id = ?", &[&id])?
            .pop()
            .ok_or_else(|| not_found("run"))
    }

    pub(super) async fn run(&self, id: &str) -> WebResult {
        let run = self.find_run(id)?;
        let directory = self.server.runs.join(run.id.to_string());
        let here = format!("/runs/{}", run.id);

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

        let logs = self.steps(&run, |_| steps::TAIL_BYTES).await?;
        let full = Block::Line(vec![text("Full output").link(format!("{here}/{OUTPUT}"))]);
        if logs.len() > 1 {
            let own = (!logs[0].lines.is_empty()).then(|| Block::Output(logs[0].spans()));
            let blocks = logs.iter().enumerate().skip(1).map(|(at, step)| {
                let status = if step.status.is_empty() && run.ended.is_none() {
                    "running"
                } else {
                    step.status.as_str()
                };
                Block::Step {
                    name: step.name.clone(),
                    status: badge(status).detail(&step.reason),
                    spans: step.spans(),
                    link: format!("{here}/steps/{at}"),
                    is_open: status != "skipped" && (status != "passed" || run.state != "fail"),
                }
            });
            sections.push(("Steps", blocks.chain(own).chain([full]).collect()));
        } else if let Some(output) = files::tail(&directory.join(OUTPUT)).ok().filter(|text| !text.is_empty())
        {
            sections.push(("Output", vec![Block::Output(ansi::spans(output.lines())), full]));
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

    /// Returns the logs of a workflow's steps, as [`steps::read`] does. Other commands have none.
    pub(super) async fn steps(
        &self,
        run: &Run,
        bytes_max: impl Fn(usize) -> usize + Send + 'static,
    ) -> Result<Vec<StepLog>, ErrorResponse> {
        if !["workflow", "catalog"].contains(&run.command.as_str()) {
            return Ok(Vec::new());
        }
        let output = self.server.runs.join(run.id.to_string()).join(OUTPUT);
        Ok(tokio::task::spawn_blocking(move || steps::read(&output, bytes_max)).await?)
    }

    pub(super) async fn step_log(&self, id: &str, step: &str) -> WebResult {
        let wanted: usize = step.parse().map_err(|_| not_found("step"))?;
        let all =
            self.steps(&self.find_run(id)?, move |at| if at == wanted { usize::MAX } else { 0 }).await?;
        let step = all.into_iter().nth(wanted).ok_or_else(|| not_found("step"))?;
        let log = move || step.lines.iter().map(|line| redact::text(line) + "\n").collect::<String>();
        body(TEXT, tokio::task::spawn_blocking(log).await?)
    }

    pub(super) fn stop(&self, id: &str) -> WebResult {
        let id = self.find_run(id)?.id;
        self.change(&mut || self.server.engine.stop(id, &self.by_user("stopped manually")))?;
        self.redirect(&format!("/runs/{id}"))
    }
}
