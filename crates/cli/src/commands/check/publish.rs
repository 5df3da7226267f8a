//! `seaworthy check` in a CronJob: publishes the result as OpenReports and to a Pushgateway.

use crate::commands::serve::parse_name;
use crate::failure::Failure;
use crate::runtime::block_on;
use crate::sources::SourceArgs;
use api::rbac::PolicyRule;
use clap::{ArgGroup, Args};
use daemon::publish;
use host::url::Url;
use report::{Draft, Report};
use std::time::Duration;

#[derive(Args, Debug)]
#[command(next_help_heading = "Publishing", group(ArgGroup::new("places").multiple(true).conflicts_with("watch")))]
pub(in crate::commands) struct PublishArgs {
    /// Store the findings in the cluster as OpenReports objects with this name, one per namespace
    #[arg(long, value_name = "NAME", value_parser = parse_name, group = "places", conflicts_with = "manifests")]
    reports: Option<String>,

    /// Make this ClusterRole the owner of the Report objects that --reports creates. Kubernetes deletes the Reports
    /// when the ClusterRole is deleted
    #[arg(long, value_name = "NAME", requires = "reports")]
    reports_owner: Option<String>,

    /// Push metrics to the Prometheus Pushgateway at this URL
    #[arg(long, value_name = "URL", value_parser = parse_url, group = "places")]
    push: Option<String>,

    /// Delete the results that an earlier run published with --reports or --push. Example: --withdraw --reports NAME
    #[arg(long, requires = "places")]
    pub withdraw: bool,

    /// Exit with code 0 even if the checks find failures
    #[arg(long)]
    pub exit_zero: bool,
}

fn parse_url(text: &str) -> Result<String, String> {
    let url = Url::parse(text).filter(Url::is_http);
    url.map(|_| text.to_owned())
        .ok_or_else(|| "expected a URL such as http://pushgateway.monitoring:9091".to_owned())
}

impl PublishArgs {
    pub(super) fn rbac_rules(&self) -> Vec<PolicyRule> {
        self.reports.as_deref().map(publish::rbac_rules).unwrap_or_default()
    }

    /// Returns the first flag that publishes the result.
    pub(super) fn flag(&self) -> Option<&'static str> {
        self.reports.as_ref().map(|_| "--reports").or(self.push.as_ref().map(|_| "--push"))
    }

    /// Publishes a run, or withdraws the last one if `run` is `None`. Returns one result per destination.
    fn send(&self, source: &SourceArgs, run: Option<(&Report, Duration)>) -> Vec<Result<String, Failure>> {
        let failed = |message: String, hint| Failure::unchecked(message).hint(hint);
        let reports = self.reports.iter().map(|name| {
            let written = block_on(publish::write_reports(
                &source.access(),
                name,
                self.reports_owner.as_deref(),
                run.map(|(report, _)| report),
            ));
            written.map_err(|error| {
                failed(
                    format!("cannot update the Reports: {error}"),
                    "add --rbac to this command to print the ClusterRole that the command needs",
                )
            })
        });
        let metrics = self.push.iter().map(|url| match block_on(publish::push(url, run)) {
            Ok(()) => Ok(format!("metrics were {}", if run.is_some() { "pushed" } else { "deleted" })),
            Err(error) => {
                Err(failed(format!("cannot update the Pushgateway: {error}"), "check the URL of --push"))
            }
        });
        reports.chain(metrics).collect()
    }

    /// Publishes the draft, and concludes it with a note or a problem for each destination.
    pub(super) fn conclude(&self, mut draft: Draft, source: &SourceArgs, took: Duration) -> Report {
        if self.reports.is_some() || self.push.is_some() {
            for done in self.send(source, Some((&draft.clone().conclude(), took))) {
                match done {
                    Ok(note) => draft.notes.push(note),
                    Err(failure) => draft.problems.push(failure.problem()),
                }
            }
        }
        draft.notes.extend(
            self.exit_zero
                .then(|| "findings do not affect the exit code, because --exit-zero is set".to_owned()),
        );
        draft.conclude()
    }

    pub(super) fn take_back(&self, source: &SourceArgs) -> Result<String, Failure> {
        let tolerate = |failure: Failure| if self.exit_zero { Ok(failure.message) } else { Err(failure) };
        self.send(source, None).into_iter().map(|done| Ok(done.or_else(tolerate)? + "\n")).collect()
    }
}
