//! The flags of `check` and `trial` that select objects and health checks.

use crate::flags::PipelineArgs;
use crate::short_help::Brief;
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, StringValueParser, TypedValueParser};
use pipeline::Options;
use pipeline::check::{CheckOptions, UsageScope};
use pipeline::select::{LabelSelector, parse_selector};
use rules::{Check, Layer, Stage};
use std::path::PathBuf;

#[derive(Args, Debug)]
pub(super) struct HealthArgs {
    #[command(flatten)]
    selection: SelectionArgs,

    /// Report only these checks, finding codes or Kubernetes status reasons. The name `user-rules` selects all your own
    /// rules. Example: --only pod-health,ROUTE_NO_ENDPOINTS,OOMKilled
    #[arg(
        long,
        value_name = "CHECK|CODE",
        value_delimiter = ',',
        help_heading = "Checks",
        value_parser = Named,
        hide_possible_values = true
    )]
    only: Vec<String>,

    /// Check only these layers of the cluster, as in --layer storage,networking
    #[arg(
        long,
        value_name = "LAYER",
        value_delimiter = ',',
        help_heading = "Checks",
        value_parser = one_of(&Layer::ALL, Layer::as_str)
    )]
    layer: Vec<Layer>,

    /// Run only the checks for these cluster lifecycle stages, separated by commas. For example, `post-upgrade` selects
    /// the checks to run after an upgrade
    #[arg(
        long,
        value_name = "STAGE",
        value_delimiter = ',',
        help_heading = "Checks",
        value_parser = one_of(&Stage::ALL, Stage::as_str)
    )]
    stage: Vec<Stage>,

    /// Read the logs of containers. Findings quote the decisive lines, and a container that keeps logging infrastructure
    /// errors is a warning. This needs the RBAC verb get on pods/log
    #[arg(long, help_heading = "Checks")]
    #[arg(brief = "Also read the logs of containers")]
    logs: bool,

    /// The pods whose volumes, memory and CPU throttling are read. Suspects are the pods that you select, the pods with a
    /// symptom, and what they depend on. Without --prometheus, this needs the RBAC verb get on nodes/proxy [default:
    /// suspects if RBAC allows it; all with --prometheus]
    #[arg(long, value_name = "PODS", help_heading = "Checks", value_parser = one_of(&UsageScope::ALL, UsageScope::as_str))]
    usage: Option<UsageScope>,

    /// Read usage from this Prometheus instead of the kubelets: a URL, or NAMESPACE/SERVICE:PORT to connect through the
    /// API server. Pass a URL that has a password as env:NAME or file:PATH
    #[arg(long, value_name = "ADDRESS", help_heading = "Checks")]
    prometheus: Option<String>,

    /// The bearer token for the URL of --prometheus, as env:NAME or file:PATH
    #[arg(long, value_name = "SECRET", requires = "prometheus", help_heading = "Checks")]
    prometheus_token: Option<String>,

    /// Turn off all grace periods, and report every problem however recent it is. Pods that are still starting count too
    #[arg(long, help_heading = "Checks")]
    no_grace: bool,

    /// Also report best-practice warnings (requests, limits, probes, image tags)
    #[arg(long, help_heading = "Checks")]
    advice: bool,

    /// A file or directory with an earlier export of the cluster's objects. Seaworthy uses the export to count recent
    /// container restarts. For check --probe, it can instead be the JSON report of the previous run
    #[arg(long, value_name = "PATH", help_heading = "Checks")]
    previous: Option<PathBuf>,

    /// Do not read Secrets. The checks of TLS certificates and of references to Secrets are skipped
    #[arg(long, conflicts_with = "manifests", help_heading = "Checks")]
    pub without_secrets: bool,

    /// With false, read Secrets only if RBAC allows it, and leave them out of --rbac. With true, report an error if they
    /// are forbidden, even with a role for one namespace
    #[arg(long, value_name = "BOOL", conflicts_with = "without_secrets", help_heading = "Checks")]
    require_secrets: Option<bool>,

    /// List each check with the resources that it reads, its parameters and its finding codes, and exit
    #[arg(long, conflicts_with = "rbac", help_heading = "Checks")]
    pub list: bool,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Selection")]
struct SelectionArgs {
    /// Report only on these objects, the objects that they own, use or call, and the causes of their findings
    ///
    /// Name the objects as you would for `kubectl get`, such as "deploy/cart svc/cart", "deploy cart checkout" or
    /// "deploy,sts". Seaworthy looks in all namespaces unless you pass --namespace.
    #[arg(value_name = "TYPE[/NAME]")]
    #[arg(brief = "Report only on these objects")]
    objects: Vec<String>,

    /// Report only on objects that match this label selector, and on the objects that they own or use. Example: -l
    /// app=cart
    #[arg(long, short = 'l', value_name = "LABELS", value_parser = parse_selector)]
    selector: Option<LabelSelector>,
}

impl HealthArgs {
    pub(super) fn options(&self, shared: &PipelineArgs) -> Options {
        let mut options = shared.options();
        options.selection.objects = self.selection.objects.clone();
        options.selection.selector = self.selection.selector.clone();
        options.config.no_grace = self.no_grace;
        options
    }

    pub(super) fn checks(&self) -> CheckOptions {
        CheckOptions {
            only: self.only.clone(),
            layer: self.layer.clone(),
            stage: self.stage.clone(),
            advice: self.advice,
            logs: self.logs,
            usage: self.usage,
            prometheus: self.prometheus.clone(),
            prometheus_token: self.prometheus_token.clone(),
            list: self.list,
            previous: self.previous.clone(),
            without_secrets: self.without_secrets,
            require_secrets: self.require_secrets,
            ..CheckOptions::default()
        }
    }
}

/// Accepts any text, and offers check names and codes for shell completion.
#[derive(Clone)]
struct Named;

impl TypedValueParser for Named {
    type Value = String;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &std::ffi::OsStr,
    ) -> Result<String, clap::Error> {
        StringValueParser::new().parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let codes = |check: &'static Check| check.rules.iter().map(|rule| rule.code.as_str());
        let names = rules::ALL.iter().flat_map(move |check| std::iter::once(check.name).chain(codes(check)));
        Some(Box::new(names.map(PossibleValue::new)))
    }
}

/// Returns a parser that accepts only the names of these values.
fn one_of<T: Copy + Send + Sync + 'static>(
    all: &'static [T],
    name: fn(T) -> &'static str,
) -> impl TypedValueParser<Value = T> {
    let names = PossibleValuesParser::new(all.iter().map(|of| name(*of)));
    names.map(move |text| {
        *all.iter().find(|of| name(**of) == text).expect("the parser accepts only these names")
    })
}
