//! `--slack` and `--webhook`: sends the result of one command, in the message format of `seaworthy serve`.

use crate::failure::Failure;
use crate::runtime::block_on;
use clap::{ArgGroup, Args, ValueEnum};
use daemon::{Receiver, ReceiverKind};
use host::secret::SecretError;
use redact::Secret;
use report::{ProblemKind, Report};
use std::path::Path;

/// The options of commands that can send a notification.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("receivers").multiple(true)))]
pub(crate) struct NotifyArgs {
    /// Post the result to a Slack incoming webhook. Pass the webhook URL in an environment variable (env:NAME) or a
    /// file (file:PATH)
    #[arg(long, value_name = "REF", group = "receivers", help_heading = "Notifications")]
    slack: Option<String>,

    /// Post the result as JSON to a URL. Pass the URL in an environment variable (env:NAME) or a file (file:PATH)
    #[arg(long, value_name = "REF", group = "receivers", help_heading = "Notifications")]
    webhook: Option<String>,

    /// When to send Slack and webhook notifications
    #[arg(
        long,
        value_name = "WHEN",
        default_value = "always",
        requires = "receivers",
        help_heading = "Notifications"
    )]
    notify_on: NotifyOn,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum NotifyOn {
    /// After every run
    Always,
    /// Only if the run has failures or could not check everything
    Problems,
}

/// Validated receivers. Without any, it sends nothing.
#[derive(Debug)]
pub(crate) struct Notifier {
    receivers: Vec<Receiver>,
    when: NotifyOn,
}

impl NotifyArgs {
    /// Resolves and validates the URLs, so that a mistake is reported before the run.
    pub(crate) fn prepare(&self) -> Result<Notifier, Failure> {
        let given = [(ReceiverKind::Slack, &self.slack), (ReceiverKind::Webhook, &self.webhook)];
        let receivers =
            given.into_iter().filter_map(|(kind, reference)| Some(receiver(kind, reference.as_ref()?)));
        Ok(Notifier { receivers: receivers.collect::<Result<_, _>>()?, when: self.notify_on })
    }
}

fn receiver(kind: ReceiverKind, reference: &str) -> Result<Receiver, Failure> {
    let flag = format!("--{}", kind.as_str());
    let url = host::secret::resolve(reference, Path::new(".")).map_err(|error| match error {
        SecretError::NotAReference => {
            Failure::usage(format!("{flag} takes env:NAME or file:PATH, because a webhook URL is a secret and must not be on the command line"))
                .hint(format!("put the URL in an environment variable, and use {flag} env:WEBHOOK_URL"))
        }
        error => Failure::usage(format!("{flag}: {error}")),
    })?;
    Receiver::new(kind, Secret::new(url.expose().trim()))
        .map_err(|error| Failure::usage(format!("{flag} {reference}: {error}")))
}

impl Notifier {
    /// Posts the report to every receiver, even if one of them fails.
    pub(crate) fn send(&self, report: &Report) -> Result<(), Failure> {
        if self.when == NotifyOn::Problems && report.verdict.exit_code == 0 {
            return Ok(());
        }
        let errors = self.receivers.iter().filter_map(|receiver| {
            let error = block_on(receiver.send_report(report)).err()?;
            Some(format!("could not send the --{} notification: {error}", receiver.name))
        });
        let errors: Vec<String> = errors.collect();
        if errors.is_empty() {
            return Ok(());
        }
        let failure = Failure { kind: ProblemKind::CouldNotLook, ..Failure::usage(errors.join("; ")) };
        Err(failure.hint("check that the webhook URL is still valid and that this machine can reach it"))
    }
}
