//! The flags that `check`, `rehearse` and `trial` share.

use crate::console::Console;
use crate::matches::parse_name;
use crate::outcome::CommandOutput;
use crate::sources::SourceArgs;
use crate::waivers::WaiverArgs;
use clap::{ArgGroup, Args, ValueEnum};
use host::url::Url;
use pipeline::config::ConfigSources;
use pipeline::failure::Failure;
use pipeline::notify::Notifier;
use pipeline::publish::Destinations;
use pipeline::select::SelectionOptions;
use pipeline::{Job, Options, Pipeline};
use std::path::{Path, PathBuf};

pub(crate) const SELECT_A_CLUSTER: &str = "select a cluster with --context NAME, --current-cluster or --kubeconfig FILE, or read exported objects with -f PATH";

#[derive(Args, Debug)]
pub(crate) struct PipelineArgs {
    #[command(flatten)]
    pub source: SourceArgs,

    /// Hide the findings in this namespace, except those that block the whole cluster. Can be repeated, or separated by commas
    #[arg(long, value_name = "NAME", value_delimiter = ',', help_heading = "Checks")]
    exclude_namespace: Vec<String>,

    /// Set a threshold or grace period of a check, as in pod-health.restarts-fail=5. Can be repeated
    #[arg(long, value_name = "CHECK.KEY=VALUE", help_heading = "Checks")]
    param: Vec<String>,

    /// Change the severity of a finding code, as in CLAIM_UNUSED=warn. Can be repeated
    #[arg(long, value_name = "CODE=fail|warn", help_heading = "Checks")]
    severity: Vec<String>,

    #[command(flatten)]
    waivers: WaiverArgs,

    /// Compare the findings with this JSON report from an earlier run. Only new or worse findings affect the exit code
    #[arg(long, value_name = "FILE", help_heading = "Checks")]
    baseline: Option<PathBuf>,

    /// Save the report in this file, for use with --baseline in a later run
    #[arg(long, value_name = "FILE", help_heading = "Checks")]
    save_baseline: Option<PathBuf>,

    /// Exit with code 1 for warnings as well as for failures
    #[arg(long, help_heading = "Checks")]
    strict: bool,

    /// Print the ClusterRole that this command needs, and exit
    #[arg(long, help_heading = "Checks")]
    pub rbac: bool,

    /// With --rbac, grant access to exactly the custom resources that are installed. Seaworthy reads the CRDs from the
    /// cluster, or from the files of -f
    #[arg(long, requires = "rbac", help_heading = "Checks")]
    operators: bool,

    #[command(flatten)]
    config: ConfigArgs,

    #[command(flatten)]
    publish: PublishArgs,

    #[command(flatten)]
    notify: NotifyArgs,
}

impl PipelineArgs {
    pub(crate) fn options(&self) -> Options {
        Options {
            input: self.source.input(),
            selection: SelectionOptions {
                exclude_namespace: self.exclude_namespace.clone(),
                ..SelectionOptions::default()
            },
            config: ConfigSources {
                param: self.param.clone(),
                severity: self.severity.clone(),
                ..self.config.sources()
            },
            waivers: self.waivers.sources(),
            baseline: self.baseline.clone(),
            strict: self.strict,
            require_go: false,
            parallel: None,
            destinations: self.destinations(),
        }
    }

    pub(crate) fn destinations(&self) -> Destinations {
        Destinations {
            reports: self.publish.reports.clone(),
            reports_owner: self.publish.reports_owner.clone(),
            push: self.publish.push.clone(),
            save_baseline: self.save_baseline.clone(),
            exit_zero: self.publish.exit_zero,
        }
    }

    pub(crate) fn notifier(&self) -> Result<Notifier, Failure> {
        let NotifyArgs { slack, webhook, notify_on, notify_logs } = &self.notify;
        Notifier::new(slack.as_deref(), webhook.as_deref(), *notify_on == NotifyOn::Problems, *notify_logs)
    }

    pub(crate) fn baseline_file(&self) -> Option<&Path> {
        self.baseline.as_deref().or(self.save_baseline.as_deref())
    }

    /// Returns whether the command would have to read a cluster, and none was selected.
    pub(crate) fn lacks_source(&self) -> bool {
        !self.source.is_given() && !self.rbac
    }

    /// Runs a job, unless a flag asks for something else.
    pub(crate) fn run(
        &self,
        pipeline: &Pipeline,
        job: &dyn Job,
        console: &Console,
    ) -> Result<CommandOutput, Failure> {
        if self.rbac {
            let (roles, text) = pipeline.role(job, self.operators, console)?;
            return Ok(CommandOutput::Roles { text, roles });
        }
        if self.publish.withdraw {
            return self.destinations().withdraw(&pipeline.options.input, console).map(CommandOutput::Text);
        }
        Ok(CommandOutput::Report(Box::new(pipeline.run(job, console)?)))
    }
}

#[derive(Args, Debug)]
pub(crate) struct ConfigArgs {
    /// Also check your own rules in this file or directory. Can be repeated. To write a rule file, run `seaworthy rules
    /// new`
    #[arg(long, value_name = "PATH", help_heading = "Configuration")]
    rules: Vec<PathBuf>,

    /// Read rules, parameters, severities, waivers and excluded namespaces from this file [default: seaworthy.yaml, if
    /// it exists]
    #[arg(long, value_name = "FILE", help_heading = "Configuration")]
    config_file: Option<PathBuf>,

    /// Do not read the file seaworthy.yaml in the working directory
    #[arg(long, conflicts_with = "config_file", help_heading = "Configuration")]
    no_config_file: bool,
}

impl ConfigArgs {
    pub(crate) fn sources(&self) -> ConfigSources {
        ConfigSources {
            rules: self.rules.clone(),
            config_file: self.config_file.clone(),
            no_config_file: self.no_config_file,
            ..ConfigSources::default()
        }
    }
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Publishing", group(ArgGroup::new("places").multiple(true)))]
struct PublishArgs {
    /// Store the findings in the cluster as OpenReports objects with this name, one per namespace. Commands with the
    /// same name overwrite each other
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
    withdraw: bool,

    /// Exit with code 0 even if there are failures. An incomplete run still exits with code 3
    #[arg(long)]
    exit_zero: bool,
}

fn parse_url(text: &str) -> Result<String, String> {
    let url = Url::parse(text).filter(Url::is_http);
    url.map(|_| text.to_owned())
        .ok_or_else(|| "expected a URL such as http://pushgateway.monitoring:9091".to_owned())
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("receivers").multiple(true)))]
struct NotifyArgs {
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

    /// Include the log lines and termination messages that findings quote in the notifications
    #[arg(long, requires = "receivers", help_heading = "Notifications")]
    notify_logs: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum NotifyOn {
    /// After every run
    Always,
    /// Only if the run has failures or could not check everything
    Problems,
}
