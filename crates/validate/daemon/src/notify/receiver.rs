//! Slack and generic webhooks: the request that each gets, and what its response means.

use super::message::Message;
use super::reply::Reply;
use super::route::Route;
use super::template::{BodyTemplate, RenderError};
use crate::task::{ParseContext, read_name};
use document::{Node, Read};
use host::http::{Client, HttpError, Method, Request};
use host::url::Url;
use object::json;
use redact::Secret;
use report::Report;
use std::time::Duration;
use tokio::sync::Notify;

/// Slack allows one message per second: <https://docs.slack.dev/apis/web-api/rate-limits>.
pub(super) const PAUSE_MIN: Duration = Duration::from_secs(1);
/// The longest delay for which a single command waits.
const WAIT_MAX: Duration = Duration::from_mins(2);
/// How often [`Receiver::send_report`] tries. The server tries without a limit.
const ATTEMPTS_MAX: u32 = 3;

/// The reason why a receiver did not accept a notification.
#[derive(Debug, thiserror::Error)]
pub enum DeliveryError {
    /// Sending the same message again cannot succeed.
    #[error("the notification endpoint rejected the message with HTTP status {status}")]
    Rejected { status: u16 },
    #[error("the notification endpoint returned HTTP status {status}")]
    Status { status: u16, retry_after: Duration },
    #[error(transparent)]
    Http(HttpError),
    /// The redacted error of the receiver's template.
    #[error("{0}")]
    Template(String),
}

impl DeliveryError {
    /// Interprets the result of a request.
    pub(super) fn check(response: Result<Reply, HttpError>) -> Result<u16, Self> {
        let Reply { status, retry_after } = response.map_err(Self::Http)?;
        match status {
            200..300 => Ok(status),
            400 | 413 | 422 => Err(Self::Rejected { status }),
            _ => Err(Self::Status { status, retry_after }),
        }
    }

    /// Returns the delay that the receiver has asked for, or zero.
    pub(super) fn retry_after(&self) -> Duration {
        match self {
            Self::Status { retry_after, .. } => *retry_after,
            _ => Duration::ZERO,
        }
    }

    /// Returns whether the error may go away while a command waits.
    fn is_transient(&self) -> bool {
        matches!(self, Self::Http(_) | Self::Status { status: 408 | 429 | 500.., .. })
            && self.retry_after() <= WAIT_MAX
    }
}

/// A receiver's URL is unusable. The error does not repeat it, because it is a secret.
#[derive(Debug, thiserror::Error)]
#[error("the URL for notifications must start with https:// or http://")]
pub struct InvalidReceiverUrl;

/// The format of a receiver's messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceiverKind {
    /// A Slack incoming webhook, which gets text.
    Slack,
    /// Any HTTP endpoint, which gets JSON.
    Webhook,
}

impl ReceiverKind {
    /// Returns the name of the flag and of the field in a tasks file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Slack => "slack",
            Self::Webhook => "webhook",
        }
    }
}

/// A Slack or generic webhook.
#[derive(Debug)]
pub struct Receiver {
    pub name: String,
    pub(super) kind: ReceiverKind,
    /// Never stored or shown.
    url: Secret,
    authorization: Option<Secret>,
    pub(super) route: Route,
    /// Whether each changed incident gets its own notification.
    pub(super) is_per_finding: bool,
    template: Option<BodyTemplate>,
    pub(super) wake: Notify,
}

impl Receiver {
    /// Creates a receiver that is named after its kind.
    pub fn new(kind: ReceiverKind, url: Secret) -> Result<Self, InvalidReceiverUrl> {
        Url::parse(url.expose()).filter(Url::is_http).ok_or(InvalidReceiverUrl)?;
        Ok(Self {
            name: kind.as_str().to_owned(),
            kind,
            url,
            authorization: None,
            route: Route::default(),
            is_per_finding: false,
            template: None,
            wake: Notify::new(),
        })
    }

    /// Reads an entry of `notifications`. `tasks` has the names of the file's tasks.
    pub(crate) fn read(node: &Node<'_>, context: ParseContext<'_>, tasks: &[&str]) -> Read<Self> {
        let mut fields = node.fields()?;
        let resolve_secret = |node: &Node<'_>| {
            (context.resolve_secret)(node.text()?).map_err(|error| node.error(error.to_string()))
        };
        let slack = fields.get("slack");
        let webhook = fields.get("webhook");
        let kind = if slack.is_some() { ReceiverKind::Slack } else { ReceiverKind::Webhook };
        let name = fields.or("name", kind.as_str().to_owned(), read_name)?;
        let authorization = fields.maybe("authorization", resolve_secret)?;
        let route = Route::read(&mut fields, tasks)?;
        let is_per_finding = fields
            .or("per", false, |node| node.word(&[("run", false), ("incident", true), ("finding", true)]))?;
        let mut secrets = Vec::new();
        for (name, reference) in fields.or("secrets", Vec::new(), Node::entries)? {
            secrets.push((name.to_owned(), resolve_secret(&reference)?));
        }
        let body = fields.get("body");
        fields.finish()?;
        let template = match body {
            Some(body) if slack.is_some() => {
                return Err(body.error("body needs the field webhook instead of slack"));
            }
            Some(body) => Some(BodyTemplate::read(&body, secrets)?),
            None if secrets.is_empty() => None,
            None => return Err(node.error("secrets has no effect without body")),
        };
        let address = slack
            .xor(webhook)
            .ok_or_else(|| node.error("set exactly one of the fields slack and webhook"))?;
        let is_reference = ["env:", "file:"].iter().any(|prefix| address.value.str().starts_with(prefix));
        let url = if is_reference { resolve_secret(&address)? } else { Secret::new(address.text()?) };
        let receiver = Self::new(kind, url)
            .map_err(|error| address.error(format!("{error}; use a URL, env:NAME or file:PATH")))?;
        Ok(Self { name, authorization, route, is_per_finding, template, ..receiver })
    }

    pub(super) fn body(&self, message: &Message<'_>) -> String {
        json::to_string(&match self.kind {
            ReceiverKind::Slack => message.for_slack(),
            ReceiverKind::Webhook => message.for_webhook(),
        })
    }

    /// Applies the template to a stored body. That happens at delivery, so that the database holds no secrets.
    pub(super) fn render(&self, body: String) -> Result<String, RenderError> {
        match &self.template {
            Some(template) => template.render(&body),
            None => Ok(body),
        }
    }

    pub(super) fn request(&self, body: String) -> Request {
        let request = Request::new(Method::POST, self.url.expose()).body("application/json", body);
        self.authorization
            .iter()
            .fold(request, |request, value| request.header("authorization", value.expose()))
    }

    /// Sends the result of a single command, and retries after a transient error.
    pub async fn send_report(&self, report: &Report, with_logs: bool) -> Result<(), DeliveryError> {
        let client = Client::default();
        let body = self.body(&Message::of_report(report, host::clock::now(), with_logs));
        let mut attempt = 1;
        loop {
            match DeliveryError::check(Reply::receive(&client, self.request(body.clone())).await) {
                Err(error) if error.is_transient() && attempt < ATTEMPTS_MAX => {
                    tokio::time::sleep(error.retry_after().max(PAUSE_MIN * attempt)).await;
                }
                result => return result.map(drop),
            }
            attempt += 1;
        }
    }
}
