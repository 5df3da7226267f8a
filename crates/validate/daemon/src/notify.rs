//! Notifications. One is stored with the end of a run that changed something, and sent until its receiver takes it.

use crate::engine::Engine;
use crate::history::{Change, Entry, shortened};
use crate::queue::Run;
use crate::store::Stored;
use crate::task::{Surroundings, read_name};
use document::{Node, Read};
use object::{Value, json, value};
use redact::Secret;
use source::{Outgoing, Url};
use std::rc::Rc;
use std::time::Duration;
use tokio::sync::Notify;

/// So many wait for one receiver; of more, the oldest are dropped.
const WAITING_MAX: i64 = 10_000;
const CHANGES_MAX: usize = 100;
/// Slack asks for texts of at most 4,000 characters, and one message a second: <https://docs.slack.dev/apis/web-api/rate-limits>.
const LINES_MAX: usize = 10;
const LINE_LETTERS_MAX: usize = 300;
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_mins(5);

/// Who is told of changes.
#[derive(Debug)]
pub(crate) struct Receiver {
    pub name: String,
    is_slack: bool,
    /// A secret: it is neither stored nor shown.
    url: Secret,
    authorization: Option<Secret>,
    wake: Notify,
}

impl Receiver {
    pub(crate) fn read(node: &Node<'_>, surroundings: Surroundings<'_>) -> Read<Self> {
        let mut fields = node.fields()?;
        let look_up = |node: &Node<'_>| (surroundings.look_up)(node.text()?).map_err(|why| node.error(why));
        let (slack, webhook) = (fields.get("slack"), fields.get("webhook"));
        let name =
            fields.or("name", if slack.is_some() { "slack" } else { "webhook" }.to_owned(), read_name)?;
        let (is_slack, authorization) = (slack.is_some(), fields.maybe("authorization", look_up)?);
        fields.finish()?;
        let place = slack.xor(webhook).ok_or_else(|| node.error("give either slack or webhook"))?;
        let is_kept = ["env:", "file:"].iter().any(|prefix| place.value.str().starts_with(prefix));
        let url = if is_kept { look_up(&place)? } else { Secret::new(place.text()?) };
        if !Url::parse(url.expose()).is_some_and(|url| matches!(url.scheme.as_str(), "http" | "https")) {
            return Err(place.error("this is no address; give one with https:// or http://, or env:NAME or file:PATH that holds one"));
        }
        Ok(Self { name, is_slack, url, authorization, wake: Notify::new() })
    }
}

impl Engine {
    /// Stores a notification for each receiver, if anything changed.
    pub(crate) fn notify(&self, run: &Run, state: &str, changes: &[Change]) -> Stored<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let message = redact::value(&self.message(run, state, changes)?);
        // So no text of a cluster mentions anybody or hides a link: https://docs.slack.dev/messaging/formatting-message-text.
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

    fn message(&self, run: &Run, state: &str, changes: &[Change]) -> Stored<Value> {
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
        let mut told = Vec::new();
        for Change { what, id } in changes.iter().take(CHANGES_MAX) {
            for of in self.store.rows::<Entry>("SELECT * FROM findings WHERE id = ?", &[id])? {
                let line = format!(
                    "{what} [{}] {} {}, {}: {}",
                    of.outcome, of.check_name, of.code, of.subject, of.title
                );
                lines.push(shortened(&line.replace('\n', " "), LINE_LETTERS_MAX));
                let (what, remedy) = (*what, of.remedy.lines().map(Value::from).collect::<Value>());
                told.push(value!({
                    "change": what, "check": of.check_name, "code": of.code, "severity": of.outcome, "subject": of.subject,
                    "title": of.title, "remedy": remedy, "identity": of.identity,
                }));
            }
        }
        lines.truncate(1 + LINES_MAX);
        lines.extend((changes.len() > LINES_MAX).then(|| format!("and {} more", changes.len() - LINES_MAX)));
        let url = if page.is_empty() { String::new() } else { format!("{page}/runs/{}", run.id) };
        lines.extend((!url.is_empty()).then(|| url.clone()));
        let (omitted, told) = ((changes.len() - told.len()) as i64, told.into_iter().collect::<Value>());
        Ok(value!({
            "run": run.id, "task": run.task.as_str(), "cluster": cluster.as_str(), "cause": run.cause.as_str(), "result": state,
            "time": self.host.now().rfc3339(), "url": url, "text": lines.join("\n"), "changes": told, "omitted": omitted,
        }))
    }

    /// Drops what waits for receivers that are gone.
    pub(crate) fn drop_undeliverable(&self) -> Stored<()> {
        for (name,) in self.store.rows::<(String,)>("SELECT DISTINCT receiver FROM outbox", &[])? {
            if self.config.receivers.iter().all(|receiver| receiver.name != name) {
                let dropped = self.store.execute("DELETE FROM outbox WHERE receiver = ?", &[&name])?;
                self.store.count("notifications", &name, "dropped", dropped)?;
            }
        }
        Ok(())
    }

    /// Sends the notifications of one receiver in their order, for ever.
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
            let request =
                Outgoing { method: http::Method::POST, url, headers, media_type: "application/json", body };
            let (result, problem) = match self.host.send(request).await {
                Ok(200..300) => (Some("sent"), None),
                // It will never take this one, which must not hold up the others.
                Ok(status @ (400 | 413 | 422)) => {
                    (Some("dropped"), Some(format!("it refused a notification with {status}")))
                }
                Ok(status) => (None, Some(format!("it answers {status}; notifications wait"))),
                Err(why) => (None, Some(format!("{why}; notifications wait"))),
            };
            self.note(&format!("the receiver {}", receiver.name), problem.map_or(Ok(()), Err));
            pause = if result.is_some() { PAUSE_MIN } else { (pause * 2).min(PAUSE_MAX) };
            if let Some(result) = result {
                let take = || self.store.execute("DELETE FROM outbox WHERE id = ?", &[&id]);
                self.insist(&mut || self.store.count("notifications", &receiver.name, result, take()?)).await;
            }
            if receiver.is_slack || result.is_none() {
                tokio::time::sleep(pause).await;
            }
        }
    }
}
