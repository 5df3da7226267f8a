//! `seaworthy check`: the health checks on any source.

mod active;
mod list;
mod watch;

use super::canary;
use crate::console::Console;
use crate::flags::PipelineArgs;
use crate::help::EXIT_CODES;
use crate::outcome::CommandOutput;
use crate::output::OutputArgs;
use crate::sources::parse_duration;
use clap::builder::{PossibleValue, PossibleValuesParser, StringValueParser, TypedValueParser};
use clap::{ArgAction, Args};
use pipeline::check::{CheckOptions, Checks};
use pipeline::failure::Failure;
use pipeline::select::{LabelSelector, parse_selector};
use pipeline::{Options, Pipeline};
use rules::{Check, Layer, Stage};
use std::path::PathBuf;
use std::time::Duration;

const EXAMPLES: &str = "\
Examples:
  # Check the cluster of the current kubeconfig context
  seaworthy check

  # During an incident, also read logs and report even the most recent problems
  seaworthy check -n shop --logs --no-grace

  # Also test that every workload can use its databases and other servers
  seaworthy check --probe --image registry.example.com/seaworthy:0.1.0

  # Check one Deployment, its pods, and the objects that they use
  seaworthy check deploy/cart -n shop

  # Check two clusters, and write an HTML report and a JUnit report
  seaworthy check --context prod --context staging -o report.html -o junit.xml

  # Check a dump, and print one line per finding
  kubectl get pods,services -A -o json | seaworthy check -f - -o compact";

/// Find what is broken in a cluster, a dump or manifests
///
/// By default, check reads the cluster of the current kubeconfig context, and needs only the RBAC verb list. If it cannot
/// read a resource, the checks that need that resource report an error, not a pass. With a role for one namespace,
/// such as view, the coverage line names what the role cannot see instead.
///
/// With -f, check reads files instead of a cluster. The files can contain any part of a cluster, even a single pod. The
/// report lists the kinds of objects that the checks needed but did not find in the files.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
#[command(mut_arg("context", |context| {
    context.action(ArgAction::Append).help("The kubeconfig context to use. Repeat it to check several clusters in parallel")
}))]
#[command(mut_arg("namespace", |namespace| {
    namespace.action(ArgAction::Append).value_delimiter(',').help(
        "Check only this namespace and the cluster-scoped objects that it uses. Can be repeated, or separated by commas \
         [default: all namespaces]",
    )
}))]
pub(crate) struct CheckArgs {
    #[command(flatten)]
    pub shared: PipelineArgs,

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
    logs: bool,

    /// Turn off all grace periods, and report every problem however recent it is. Pods that are still starting count too
    #[arg(long, help_heading = "Checks")]
    no_grace: bool,

    /// Also report best-practice warnings (requests, limits, probes, image tags)
    #[arg(long, help_heading = "Checks")]
    advice: bool,

    /// A file or directory with an earlier export of the cluster's objects. Seaworthy uses the export to count recent
    /// container restarts
    #[arg(long, value_name = "PATH", help_heading = "Checks")]
    previous: Option<PathBuf>,

    /// Repeat the checks at this interval, and print what changed [default: 30s]
    #[arg(
        long,
        value_name = "DURATION",
        num_args = 0..=1,
        default_missing_value = "30s",
        value_parser = parse_duration,
        conflicts_with_all = ["save_baseline", "list", "rbac", "receivers", "places"],
        help_heading = "Checks"
    )]
    watch: Option<Duration>,

    /// Do not read Secrets. The checks of TLS certificates and of references to Secrets are skipped
    #[arg(long, conflicts_with = "manifests", help_heading = "Checks")]
    without_secrets: bool,

    /// With false, read Secrets only if RBAC allows it, and leave them out of --rbac. With true, report an error if they
    /// are forbidden, even with a role for one namespace
    #[arg(long, value_name = "BOOL", conflicts_with = "without_secrets", help_heading = "Checks")]
    require_secrets: Option<bool>,

    /// List each check with the resources that it reads, its parameters and its finding codes, and exit
    #[arg(long, conflicts_with = "rbac", help_heading = "Checks")]
    list: bool,

    #[command(flatten)]
    active: active::ActiveArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Selection")]
struct SelectionArgs {
    /// Report only on these objects, the objects that they own or use, and the causes of their findings
    ///
    /// Name the objects as you would for `kubectl get`, such as "deploy/cart svc/cart", "deploy cart checkout" or
    /// "deploy,sts". Seaworthy looks in all namespaces unless you pass --namespace.
    #[arg(value_name = "TYPE[/NAME]", conflicts_with = "active")]
    objects: Vec<String>,

    /// Report only on objects that match this label selector, and on the objects that they own or use. Example: -l
    /// app=cart
    #[arg(long, short = 'l', value_name = "LABELS", value_parser = parse_selector, conflicts_with = "active")]
    selector: Option<LabelSelector>,
}

impl CheckArgs {
    /// Validates the names of checks, codes and parameters, for a run in another directory.
    pub(crate) fn validate(&self) -> Result<(), Failure> {
        let (options, checks) = self.options()?;
        match Pipeline::for_another_directory(options)? {
            Some(pipeline) => Checks::select(checks, &pipeline).map(drop),
            None => Ok(()),
        }
    }

    fn options(&self) -> Result<(Options, CheckOptions), Failure> {
        let mut options = self.shared.options();
        options.selection.objects = self.selection.objects.clone();
        options.selection.selector = self.selection.selector.clone();
        options.config.no_grace = self.no_grace;

        let checks = CheckOptions {
            only: self.only.clone(),
            layer: self.layer.clone(),
            stage: self.stage.clone(),
            advice: self.advice,
            logs: self.logs,
            list: self.list,
            previous: self.previous.clone(),
            without_secrets: self.without_secrets,
            require_secrets: self.require_secrets,
            active: self.active.wanted()?,
            probe: self.active.probe,
            dry_run: self.active.dry_run,
            image: canary::image(self.active.image.as_deref()),
            pull_secrets: canary::pull_secrets(),
            step_timeout: self.active.step_timeout,
        };

        let for_one_cluster = [
            self.watch.map(|_| "--watch"),
            self.previous.as_ref().map(|_| "--previous"),
            (!checks.active.is_empty()).then_some("--active"),
            checks.probe.map(|_| "--probe"),
            options.destinations.flag(),
        ];
        match for_one_cluster.into_iter().flatten().next().filter(|_| options.input.contexts().len() > 1) {
            Some(flag) => Err(Failure::usage(format!("{flag} cannot be used with more than one --context"))
                .hint("run the command once for each context")),
            None => Ok((options, checks)),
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

pub(crate) fn run(args: &CheckArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let (options, checks) = args.options()?;
    let pipeline = Pipeline::new(options)?;
    let checks = Checks::select(checks, &pipeline)?;

    if args.list {
        let text = list::selected(&checks.built_in, &checks.user_rules, &checks.names, args.output.format())?;
        return Ok(CommandOutput::Rendered { text, verdict: report::Verdict::Proven });
    }
    match args.watch {
        Some(every) => watch::run(&pipeline, &checks, every, &args.output.output(), console),
        None => args.shared.run(&pipeline, &checks, console),
    }
}
