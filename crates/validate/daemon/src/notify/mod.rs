//! Notifications. The server stores each one in the transaction that ends its run, and retries it until the
//! receiver accepts it. A single command sends the same message with [`Receiver::send_report`].

mod message;
mod receiver;

pub use receiver::{DeliveryError, InvalidReceiverUrl, Receiver, ReceiverKind};

use crate::engine::Engine;
use crate::history::{FindingChange, FindingRow};
use crate::queue::Run;
use crate::store::DbResult;
use message::{ENTRIES_MAX, Entry, Message};
use receiver::PAUSE_MIN;
use report::Report;
use std::rc::Rc;
use std::time::Duration;

/// The limit on pending notifications per receiver. The oldest are dropped.
const WAITING_MAX: i64 = 10_000;
const PAUSE_MAX: Duration = Duration::from_mins(5);

impl Engine {
    /// Stores a notification for each receiver, if anything changed.
    pub(crate) fn notify(&self, run: &Run, report: &Report, changes: &[FindingChange]) -> DbResult<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let mut entries = Vec::new();
        for FindingChange { what, id } in changes.iter().take(ENTRIES_MAX) {
            let rows = self.store.rows::<FindingRow>("SELECT * FROM findings WHERE id = ?", &[id])?;
            entries.extend(rows.into_iter().map(|row| Entry::of_row(what, row)));
        }
        let site = &self.config.url;
        let message = Message {
            report,
            run: Some(run),
            cluster: &self.config.cluster,
            time: self.platform.now(),
            url: if site.is_empty() { String::new() } else { format!("{site}/runs/{}", run.id) },
            changes: changes.iter().map(|change| change.what).collect(),
            entries,
        };
        for receiver in &self.config.receivers {
            let body = receiver.body(&message);
            self.store
                .execute("INSERT INTO outbox (receiver, body) VALUES (?, ?)", &[&receiver.name, &body])?;
            let sql = "DELETE FROM outbox WHERE id IN (SELECT id FROM outbox WHERE receiver = ? ORDER BY id DESC LIMIT -1 OFFSET ?)";
            let dropped = self.store.execute(sql, &[&receiver.name, &WAITING_MAX])?;
            self.store.count("notifications", &receiver.name, "dropped", dropped)?;
            receiver.wake.notify_one();
        }
        Ok(())
    }

    /// Drops the pending notifications of removed receivers.
    pub(crate) fn drop_undeliverable(&self) -> DbResult<()> {
        for (name,) in self.store.rows::<(String,)>("SELECT DISTINCT receiver FROM outbox", &[])? {
            if self.config.receivers.iter().all(|receiver| receiver.name != name) {
                let dropped = self.store.execute("DELETE FROM outbox WHERE receiver = ?", &[&name])?;
                self.store.count("notifications", &name, "dropped", dropped)?;
            }
        }
        Ok(())
    }

    /// Sends one receiver's notifications in order, forever.
    pub(crate) async fn deliver(self: Rc<Self>, at: usize) {
        let (receiver, mut pause) = (&self.config.receivers[at], PAUSE_MIN);
        loop {
            let sql = "SELECT id, body FROM outbox WHERE receiver = ? ORDER BY id LIMIT 1";
            let Some((id, body)) =
                self.store.rows::<(i64, String)>(sql, &[&receiver.name]).unwrap_or_default().pop()
            else {
                drop(tokio::time::timeout(PAUSE_MAX, receiver.wake.notified()).await);
                continue;
            };
            let response = self.platform.send(receiver.request(body)).await;
            let (result, problem) = match DeliveryError::check(response) {
                Ok(status) => {
                    let message = format!("sent a notification to receiver {}", receiver.name);
                    tracing::info!(receiver = receiver.name, status, "{}", self.log_line(message));
                    (Some("sent"), Ok(()))
                }
                // A permanent rejection must not block later notifications.
                Err(error @ DeliveryError::Rejected { .. }) => {
                    (Some("dropped"), Err(format!("{error}; the notification was dropped")))
                }
                Err(error) => (None, Err(format!("{error}; the notification will be retried"))),
            };
            self.track_problem(&format!("receiver {}", receiver.name), problem);
            pause = if result.is_some() { PAUSE_MIN } else { (pause * 2).min(PAUSE_MAX) };
            if let Some(result) = result {
                let take = || self.store.execute("DELETE FROM outbox WHERE id = ?", &[&id]);
                self.write_with_retry(&mut || {
                    self.store.count("notifications", &receiver.name, result, take()?)
                })
                .await;
            }
            if receiver.kind == ReceiverKind::Slack || result.is_none() {
                tokio::time::sleep(pause).await;
            }
        }
    }
}
