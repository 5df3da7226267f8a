//! Notifications. The server stores each one in the transaction that ends its run, and retries it until the
//! receiver accepts it. A single command sends the same message with [`Receiver::send_report`].

mod message;
mod receiver;
mod reply;
mod route;
mod template;

pub use receiver::{DeliveryError, InvalidReceiverUrl, Receiver, ReceiverKind};
pub use reply::Reply;

use crate::engine::Engine;
use crate::history::FindingRow;
use crate::incident::IncidentChange;
use crate::queue::Run;
use crate::store::DbResult;
use message::{ENTRIES_MAX, Entry, Message};
use receiver::PAUSE_MIN;
use report::Report;
use route::Alert;
use std::rc::Rc;
use std::time::Duration;

/// The limit on pending notifications per receiver. The oldest are dropped.
const WAITING_MAX: i64 = 10_000;
const PAUSE_MAX: Duration = Duration::from_mins(5);
/// A wrong `Retry-After` must not silence a receiver for days.
const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);

impl Engine {
    /// Stores the notifications about a run's changes, for each receiver whose route has any of them.
    pub(crate) fn notify(&self, run: &Run, report: &Report, changes: &[IncidentChange]) -> DbResult<()> {
        for receiver in &self.config.receivers {
            let mut routed = Vec::new();
            for change in changes {
                let cluster = &self.config.cluster;
                routed.extend(receiver.route.alerts(
                    &self.store,
                    &receiver.name,
                    cluster,
                    &run.task,
                    change,
                )?);
            }
            if routed.is_empty() {
                continue;
            }
            if receiver.is_per_finding {
                // The least important incidents are dropped.
                let excess = routed.len().saturating_sub(WAITING_MAX as usize);
                self.store.count("notifications", &receiver.name, "dropped", excess)?;
                for one in routed.into_iter().take(WAITING_MAX as usize) {
                    self.store_message(receiver, run, report, vec![one])?;
                }
            } else {
                self.store_message(receiver, run, report, routed)?;
            }
            let sql = "DELETE FROM outbox WHERE id IN (SELECT id FROM outbox WHERE receiver = ? ORDER BY id DESC LIMIT -1 OFFSET ?)";
            let dropped = self.store.execute(sql, &[&receiver.name, &WAITING_MAX])?;
            self.store.count("notifications", &receiver.name, "dropped", dropped)?;
            receiver.wake.notify_one();
        }
        Ok(())
    }

    fn store_message(
        &self,
        receiver: &Receiver,
        run: &Run,
        report: &Report,
        routed: Vec<Alert>,
    ) -> DbResult<()> {
        let changes = routed.iter().map(|alert| alert.change).collect();
        let mut entries = Vec::new();
        for alert in routed.into_iter().take(ENTRIES_MAX) {
            let Some(row) = FindingRow::get(&self.store, alert.finding)? else { continue };
            let sql =
                "SELECT * FROM shown_findings WHERE incident = ? AND gone IS NULL AND standing = 'counted'
                       AND id != ? ORDER BY urgency, position, id LIMIT ?";
            let others = self.store.rows(sql, &[&alert.incident, &row.id, &(ENTRIES_MAX as i64)])?;
            entries.push(Entry::of_alert(alert, row, &others, report));
        }

        let site = &self.config.url;
        let body = receiver.body(&Message {
            report,
            run: Some(run),
            cluster: &self.config.cluster,
            time: self.platform.now(),
            url: if site.is_empty() { String::new() } else { format!("{site}/runs/{}", run.id) },
            changes,
            entries,
        });
        self.store
            .execute("INSERT INTO outbox (receiver, body) VALUES (?, ?)", &[&receiver.name, &body])
            .map(drop)
    }

    /// Moves the alerts that an earlier version sent for a finding to its incident.
    pub(crate) fn adopt_alerts(&self, incident: i64, finding: &FindingRow) -> DbResult<()> {
        self.config.receivers.iter().try_for_each(|receiver| {
            receiver.route.adopt(&self.store, &receiver.name, &self.config.cluster, incident, finding)
        })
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
        let receiver = &self.config.receivers[at];
        let mut pause = PAUSE_MIN;
        loop {
            let sql = "SELECT id, body FROM outbox WHERE receiver = ? ORDER BY id LIMIT 1";
            let Some((id, body)) =
                self.store.rows::<(i64, String)>(sql, &[&receiver.name]).unwrap_or_default().pop()
            else {
                drop(tokio::time::timeout(PAUSE_MAX, receiver.wake.notified()).await);
                continue;
            };

            let response = match receiver.render(body) {
                Ok(body) => DeliveryError::check(self.platform.send(receiver.request(body)).await),
                Err(error) => Err(DeliveryError::Template(redact::text(&error.to_string()))),
            };
            let retry_after = response.as_ref().err().map_or(Duration::ZERO, DeliveryError::retry_after);
            let (result, problem) = match response {
                Ok(status) => {
                    let message = format!("sent a notification to receiver {}", receiver.name);
                    tracing::info!(receiver = receiver.name, status, "{}", self.log_line(message));
                    (Some("sent"), Ok(()))
                }
                // A permanent rejection must not block later notifications.
                Err(error @ (DeliveryError::Rejected { .. } | DeliveryError::Template(_))) => {
                    (Some("dropped"), Err(format!("{error}; the notification was dropped")))
                }
                Err(error) => (None, Err(format!("{error}; the notification will be retried"))),
            };
            self.track_problem(&format!("receiver {}", receiver.name), problem);

            pause = if result.is_some() { PAUSE_MIN } else { (pause * 2).min(PAUSE_MAX) };
            if let Some(result) = result {
                let dequeue = || self.store.execute("DELETE FROM outbox WHERE id = ?", &[&id]);
                self.write_with_retry(&mut || {
                    self.store.count("notifications", &receiver.name, result, dequeue()?)
                })
                .await;
            }

            // The pause after a success keeps a burst of findings below the receiver's rate limit.
            tokio::time::sleep(retry_after.min(RETRY_AFTER_MAX).max(pause)).await;
        }
    }
}
