//! Notifications. Each is stored in the transaction that ends its run, and retried until the receiver accepts
//! it.

use crate::engine::Engine;
use crate::history::{FindingChange, FindingRow, truncated};
use crate::queue::Run;
use crate::store::DbResult;
use crate::task::{ParseContext, read_name};
use document::{Node, Read};
use host::http::{HttpError, Method, Request};
use host::url::Url;
use object::{Value, json, value};
use redact::Secret;
use std::rc::Rc;
use std::time::Duration;
use tokio::sync::Notify;

/// The limit on pending notifications per receiver. The oldest are dropped.
const WAITING_MAX: i64 = 10_000;
const CHANGES_MAX: usize = 100;
/// Slack allows 4,000 characters per message and one message per second:
/// <https://docs.slack.dev/apis/web-api/rate-limits>.
const LINES_MAX: usize = 10;
const LINE_CHARS_MAX: usize = 300;
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_mins(5);

/// The reason why a receiver did not accept a notification.
#[derive(Debug, thiserror::Error)]
enum DeliveryError {
    #[error("it refused a notification with {status}")]
    Rejected { status: u16 },
    #[error("it answers {status}; notifications wait")]
    Status { status: u16 },
    #[error("{0}; notifications wait")]
    Http(#[source] HttpError),
}

/// A Slack or generic webhook.
#[derive(Debug)]
pub(crate) struct Receiver {
    pub name: String,
    is_slack: bool,
    /// Never stored or shown.
    url: Secret,
    authorization: Option<Secret>,
    wake: Notify,
}

impl Receiver {
    pub(crate) fn read(node: &Node<'_>, context: ParseContext<'_>) -> Read<Self> {
        let mut fields = node.fields()?;
        let resolve_secret = |node: &Node<'_>| {
            (context.resolve_secret)(node.text()?).map_err(|error| node.error(error.to_string()))
        };
        let (slack, webhook) = (fields.get("slack"), fields.get("webhook"));
        let name =
            fields.or("name", if slack.is_some() { "slack" } else { "webhook" }.to_owned(), read_name)?;
        let (is_slack, authorization) = (slack.is_some(), fields.maybe("authorization", resolve_secret)?);
        fields.finish()?;
        let address = slack.xor(webhook).ok_or_else(|| node.error("give either slack or webhook"))?;
        let is_reference = ["env:", "file:"].iter().any(|prefix| address.value.str().starts_with(prefix));
        let url = if is_reference { resolve_secret(&address)? } else { Secret::new(address.text()?) };
        if !Url::parse(url.expose()).is_some_and(|url| url.is_http()) {
            return Err(address.error("this is no address; give one with https:// or http://, or env:NAME or file:PATH that holds one"));
        }
        Ok(Self { name, is_slack, url, authorization, wake: Notify::new() })
    }
}

impl Engine {
    /// Stores a notification for each receiver, if anything changed.
    pub(crate) fn notify(&self, run: &Run, state: &str, changes: &[FindingChange]) -> DbResult<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let message = redact::value(&self.message(run, state, changes)?);
        // Escaping prevents mentions and hidden links in text from the cluster:
        // <https://docs.slack.dev/messaging/formatting-message-text>.
        let text = message["text"].str().replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        let for_slack = value!({"text": text, "mrkdwn": false, "unfurl_links": false, "unfurl_media": false});
        for receiver in &self.config.receivers {
            let body = json::to_string(if receiver.is_slack { &for_slack } else { &message });
            self.store
                .execute("INSERT INTO outbox (receiver, body) VALUES (?, ?)", &[&receiver.name, &body])?;
            let sql = "DELETE FROM outbox WHERE id IN (SELECT id FROM outbox WHERE receiver = ? ORDER BY id DESC LIMIT -1 OFFSET ?)";
            let dropped = self.store.execute(sql, &[&receiver.name, &WAITING_MAX])?;
            self.store.count("notifications", &receiver.name, "dropped", dropped)?;
            receiver.wake.notify_one();
        }
        Ok(())
    }

    fn message(&self, run: &Run, state: &str, changes: &[FindingChange]) -> DbResult<Value> {
        let counts = ["regression", "new", "worse", "better", "accepted", "gone"]
            .map(|what| (changes.iter().filter(|of| of.what == what).count(), what));
        let counts: Vec<String> = counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{count} {what}"))
            .collect();
        let (cluster, page) = (&self.config.cluster, &self.config.url);
        let on = if cluster.is_empty() { "" } else { " on " };
        let mut lines =
            vec![format!("Seaworthy, task {}{on}{cluster}: {} ({})", run.task, counts.join(", "), run.cause)];
        let mut details = Vec::new();
        for FindingChange { what, id } in changes.iter().take(CHANGES_MAX) {
            for of in self.store.rows::<FindingRow>("SELECT * FROM findings WHERE id = ?", &[id])? {
                let line = format!(
                    "{what} [{}] {} {}, {}: {}",
                    of.outcome, of.check_name, of.code, of.subject, of.title
                );
                lines.push(truncated(&line.replace('\n', " "), LINE_CHARS_MAX));
                let (what, remedy) = (*what, of.remedy.lines().map(Value::from).collect::<Value>());
                details.push(value!({
                    "change": what, "check": of.check_name, "code": of.code, "severity": of.outcome, "subject": of.subject,
                    "title": of.title, "remedy": remedy, "identity": of.identity,
                }));
            }
        }
        lines.truncate(1 + LINES_MAX);
        lines.extend((changes.len() > LINES_MAX).then(|| format!("and {} more", changes.len() - LINES_MAX)));
        let url = if page.is_empty() { String::new() } else { format!("{page}/runs/{}", run.id) };
        lines.extend((!url.is_empty()).then(|| url.clone()));
        let (omitted, details) =
            ((changes.len() - details.len()) as i64, details.into_iter().collect::<Value>());
        Ok(value!({
            "run": run.id, "task": run.task.as_str(), "cluster": cluster.as_str(), "cause": run.cause.as_str(), "result": state,
            "time": self.platform.now().rfc3339(), "url": url, "text": lines.join("\n"), "changes": details, "omitted": omitted,
        }))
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
        let headers: Vec<_> = receiver
            .authorization
            .iter()
            .map(|text| ("authorization".to_owned(), text.expose().to_owned()))
            .collect();
        loop {
            let sql = "SELECT id, body FROM outbox WHERE receiver = ? ORDER BY id LIMIT 1";
            let Some((id, body)) =
                self.store.rows::<(i64, String)>(sql, &[&receiver.name]).unwrap_or_default().pop()
            else {
                drop(tokio::time::timeout(PAUSE_MAX, receiver.wake.notified()).await);
                continue;
            };
            let (url, headers) = (receiver.url.expose().to_owned(), headers.clone());
            let request = Request { method: Method::POST, url, headers, ..Request::default() }
                .body("application/json", body);
            let (result, problem) = match self.platform.send(request).await {
                Ok(status @ 200..300) => {
                    let message = format!("a notification was sent to the receiver {}", receiver.name);
                    tracing::info!(receiver = receiver.name, status, "{}", self.log_line(message));
                    (Some("sent"), None)
                }
                // A permanent rejection must not block later notifications.
                Ok(status @ (400 | 413 | 422)) => (Some("dropped"), Some(DeliveryError::Rejected { status })),
                Ok(status) => (None, Some(DeliveryError::Status { status })),
                Err(error) => (None, Some(DeliveryError::Http(error))),
            };
            self.track_problem(&format!("the receiver {}", receiver.name), problem.map_or(Ok(()), Err));
            pause = if result.is_some() { PAUSE_MIN } else { (pause * 2).min(PAUSE_MAX) };
            if let Some(result) = result {
                let take = || self.store.execute("DELETE FROM outbox WHERE id = ?", &[&id]);
                self.write_with_retry(&mut || {
                    self.store.count("notifications", &receiver.name, result, take()?)
                })
                .await;
            }
            if receiver.is_slack || result.is_none() {
                tokio::time::sleep(pause).await;
            }
        }
    }
}
