//! The page of tasks and pending events.

use super::page::{self, Block, Item, ROWS, badge, text, time};
use super::{RequestContext, WebResult, start, trends};
use crate::queue::Run;
use crate::store::DbResult;
use crate::task::Task;
use crate::trends::Figures;

impl RequestContext<'_> {
    pub(super) fn tasks(&self) -> WebResult {
        let tasks = self.server.engine.tasks.borrow();
        let shown = tasks.values().skip(self.offset() as usize).take(ROWS as usize);
        let head = [
            "Task",
            "Schedule and triggers",
            "Next run",
            "Last run",
            "Passed in 7 days",
            "Skipped runs",
            "Start",
        ];
        let head = &head[..head.len() - usize::from(!self.user.as_ref().is_some_and(|user| user.is_admin))];
        let table = Block::table(head, shown.map(|task| self.task(task)).collect::<DbResult<_>>()?, "None.");
        let sql = "SELECT cause, task, iif(waits_for = 'delay', 'delay or an earlier run', waits_for), since FROM events ORDER BY id LIMIT ?";
        let events = self.server.engine.store.rows::<(String, String, String, i64)>(sql, &[&ROWS])?;
        let events = events.iter().map(|(cause, task, what, since)| {
            vec![text(cause), page::task(task), text(what), time(Some(*since))]
        });
        let events = Block::table(&["Event", "Task", "Waiting for", "Since"], events.collect(), "None.");
        self.page(
            "Tasks",
            &[("", vec![table, self.pager(tasks.len() as i64)]), ("Pending events", vec![events])],
        )
    }

    fn task(&self, task: &Task) -> DbResult<Vec<Item>> {
        let store = &self.server.engine.store;
        let name = &task.name;
        let last =
            store.rows::<Run>("SELECT * FROM runs WHERE task = ? ORDER BY id DESC LIMIT 1", &[name])?.pop();
        let sql = "SELECT group_concat(count || ' ' || label, ', ') FROM counters WHERE name = 'skips' AND owner = ?";
        Ok(vec![
            page::task(name).detail(format!("seaworthy {}", task.command[0])),
            text(task.when().join("\n")).class("lines"),
            time(store.value("SELECT due FROM tasks WHERE task = ?", &[name])?),
            last.map(|run| {
                badge(&run.state).link(format!("/runs/{}", run.id)).detail(time(run.started).text)
            })
            .unwrap_or_default(),
            Figures::recent(store, name, self.server.engine.now(), 7)?
                .map(|week| trends::pass_rate(&week).detail(trends::durations(&week)))
                .unwrap_or_default(),
            text(store.value::<String>(sql, &[name])?.unwrap_or_default()),
            start::button(task),
        ])
    }
}
