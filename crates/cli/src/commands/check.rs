//! `seaworthy check`: the health checks on any source.

mod active;
mod clusters;
mod list;
mod namespaces;
mod only;
mod publish;
mod rbac;
mod scope;
mod selection;
mod watch;

pub(super) use rbac::role;

use super::CommandOutput;
use crate::args::EXIT_CODES;
use crate::baseline::BaselineArgs;
use crate::config::{Config, ConfigArgs};
use crate::console::Console;
use crate::failure::Failure;
use crate::notify::NotifyArgs;
use crate::output::OutputArgs;
use crate::sources::{SourceArgs, draft, manifests, parse_duration};
use crate::waivers::{Accepted, WaiverArgs, code_and_value};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{ArgAction, Args};
use report::{Chapter, Draft, Outcome, Problem, ProblemKind, Report};
use rules::baseline::{Baseline, FindingChange};
use rules::manifests::CHECK as MANIFESTS;
use rules::{Check, Layer, Parameters, Rule, Stage};
use selection::{Selection, SelectionArgs};
use source::{LoadProblem, Loaded, Options};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const NAMESPACES: &str = "namespaces";

const EXAMPLES: &str = "\
Examples:
  # Check the cluster of the current kubeconfig context
  seaworthy check

  # Check one Deployment, its pods, and the objects that they use
  seaworthy check deploy/cart -n shop

  # Check two clusters, and write an HTML report and a JUnit report
  seaworthy check --context prod --context staging -o report.html -o junit.xml

  # Check a dump, and print one line per finding
  kubectl get pods,services -A -o json | seaworthy check -f - -o compact";

/// Find what is broken in a cluster, a dump or manifests
///
/// By default, check reads the cluster of the current kubeconfig context, and needs only the RBAC verb list. If it cannot
/// read a resource, the checks that need that resource report an error, not a pass.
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
    pub source: SourceArgs,

    #[command(flatten)]
    selection: SelectionArgs,

    /// Report only these checks, finding codes or Kubernetes status reasons. The name `user-rules` selects all your own
    /// rules. Example: --only pod-health,ROUTE_NO_ENDPOINTS,OOMKilled
    #[arg(
        long,
        value_name = "CHECK|CODE",
        value_delimiter = ',',
        help_heading = "Checks",
        value_parser = only::Named,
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

    /// Also report best-practice warnings (requests, limits, probes, image tags)
    #[arg(long, help_heading = "Checks")]
    advice: bool,

    /// Set a threshold or grace period of a check, as in pod-health.restarts-fail=5. Can be repeated
    #[arg(long, value_name = "CHECK.KEY=VALUE", help_heading = "Checks")]
    param: Vec<String>,

    /// Change the severity of a finding code, as in CLAIM_UNUSED=warn. Can be repeated
    #[arg(long, value_name = "CODE=fail|warn", help_heading = "Checks")]
    severity: Vec<String>,

    #[command(flatten)]
    waivers: WaiverArgs,

    /// A file or directory with an earlier export of the cluster's objects. Seaworthy uses the export to count recent
    /// container restarts
    #[arg(long, value_name = "PATH", help_heading = "Checks")]
    previous: Option<PathBuf>,

    #[command(flatten)]
    pub(super) baseline: BaselineArgs,

    /// Repeat the checks at this interval, and print what changed [default: 30s]
    #[arg(
        long,
        value_name = "DURATION",
        num_args = 0..=1,
        default_missing_value = "30s",
        value_parser = parse_duration,
        conflicts_with_all = ["save_baseline", "list", "rbac", "receivers"],
        help_heading = "Checks"
    )]
    watch: Option<Duration>,

    /// Do not read Secrets. The checks of TLS certificates and of references to Secrets are skipped
    #[arg(long, conflicts_with = "manifests", help_heading = "Checks")]
    without_secrets: bool,

    /// Exit with code 1 for warnings as well as for failures
    #[arg(long, help_heading = "Checks")]
    strict: bool,

    /// List each check with the resources that it reads, its parameters and its finding codes, and exit
    #[arg(long, help_heading = "Checks")]
    list: bool,

    /// Print the minimal ClusterRole that the selected checks need, and exit
    #[arg(long, conflicts_with = "list", help_heading = "Checks")]
    rbac: bool,

    /// With --rbac, grant access to exactly the custom resources that are installed. Seaworthy reads the CRDs from the
    /// cluster, or from the files of -f
    #[arg(long, requires = "rbac", help_heading = "Checks")]
    operators: bool,

    #[command(flatten)]
    config: ConfigArgs,

    #[command(flatten)]
    active: active::ActiveArgs,

    #[command(flatten)]
    pub(super) publish: publish::PublishArgs,

    #[command(flatten)]
    pub notify: NotifyArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

impl CheckArgs {
    /// Validates the names of checks, codes and parameters, for a run in another directory.
    pub(super) fn check(&self) -> Result<(), Failure> {
        self.refuse_unsupported()?;
        self.selection.parse(&[])?;
        self.active.wanted()?;
        set_parameters(&mut Parameters::default(), &self.param)?;
        if self.config.config_file.is_some() || self.config.rules.iter().any(|path| path.is_relative()) {
            // The codes of these files are known only in the directory of the run.
            return Ok(());
        }
        let mut config = Config::default();
        config.parameters = config.parameters.with_rules(crate::rule_files::read(&self.config.rules)?);
        only::select(&self.only, &self.layer, config.rules(), |_| true)?;
        severities(&self.severity, &config)?;
        self.waivers.codes(&config).map(drop)
    }

    /// Reads the configuration file, and overrides it with the flags.
    fn config(&self) -> Result<Config, Failure> {
        let mut config = self.config.load_for(&self.source)?;
        set_parameters(&mut config.parameters, &self.param)?;
        config.severities.extend(severities(&self.severity, &config)?);
        Ok(config)
    }

    /// Rejects the flags that work on only one cluster.
    fn refuse_unsupported(&self) -> Result<(), Failure> {
        let flags = [
            self.watch.map(|_| "--watch"),
            self.previous.as_ref().map(|_| "--previous"),
            (!self.active.wanted()?.is_empty()).then_some("--active"),
            self.publish.flag(),
        ];
        match flags.into_iter().flatten().next().filter(|_| self.source.contexts().len() > 1) {
            Some(flag) => Err(Failure::usage(format!("{flag} cannot be used with more than one --context"))
                .hint("run the command once for each context")),
            None => Ok(()),
        }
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

pub(super) fn run(args: &CheckArgs, console: &Console) -> Result<CommandOutput, Failure> {
    args.refuse_unsupported()?;
    let config = args.config()?;
    let is_due = |check: &Check| {
        let has_files = args.only.is_empty() && args.source.live().is_none();
        args.list || args.advice && check.is_advice() || has_files && check.name == MANIFESTS.name
    };
    let only::Selected { only, checks: wanted, user_codes } =
        only::select(&args.only, &args.layer, config.rules(), is_due)?;
    let mut names = names(args, &only, &wanted);
    names.extend(&user_codes);
    if names.is_empty() {
        return Err(Failure::usage(
            "nothing to check: none of the selected checks matches the --stage filter",
        )
        .hint("to see the --stage values that each check matches, run `seaworthy check --list -o json`"));
    }
    let active = args.active.wanted()?;
    let mut reads: BTreeSet<&str> = wanted.iter().flat_map(|check| check.reads.iter().copied()).collect();
    let selection = args.selection.parse(&config.excluded_namespaces)?;
    let user_rules: Vec<_> =
        config.rules().rules().filter(|rule| user_codes.contains(&&*rule.code)).collect();
    let to_select = selection.reads();
    let of_rules: Vec<String> = user_rules.iter().flat_map(|rule| rule.reads()).collect();
    reads.extend(to_select.iter().chain(&of_rules).map(String::as_str));
    if args.without_secrets && of_rules.iter().any(|resource| resource == "secrets") {
        return Err(Failure::usage(
            "one of your rules reads Secrets, so it cannot be checked with --without-secrets",
        )
        .hint("remove --without-secrets, or select other rules with --only"));
    }
    reads.retain(|resource| *resource != "secrets" || !args.without_secrets);
    if args.rbac {
        let mut role = rbac::check_role(&wanted, &reads, args.operators.then_some(&args.source), console)?;
        role.rules.extend(args.active.rbac_rules().into_iter().chain(args.publish.rbac_rules()));
        let reads_metrics = names.iter().any(|name| rules::needs_releases(name));
        return Ok(if reads_metrics { rbac::output_with_metrics(role) } else { rbac::output(role) });
    }
    if args.list {
        return Ok(CommandOutput::Rendered {
            text: list::selected(&wanted, &user_rules, &names, args.output.format())?,
            code: 0,
        });
    }
    if args.publish.withdraw {
        return args.publish.take_back(&args.source).map(CommandOutput::Text);
    }
    let waivers = args.waivers.read(&config)?;
    let reads = reads.into_iter().map(str::to_owned).collect();
    let plan = Plan { active, names, reads, config: &config, waivers, selection };
    let baseline = args.baseline.read("check")?;
    if let Some(every) = args.watch {
        return watch::run(args, &plan, baseline, every, console);
    }
    let (report, _) = run_once(args, &plan, baseline.as_ref(), console)?;
    Ok(CommandOutput::Report(Box::new(report)))
}

/// The selected checks and their settings.
struct Plan<'a> {
    active: Vec<&'static active_checks::Check>,
    names: Vec<&'a str>,
    reads: Vec<String>,
    config: &'a Config,
    waivers: Accepted,
    selection: Selection,
}

/// Reads the source and runs the checks once.
fn run_once(
    args: &CheckArgs,
    plan: &Plan<'_>,
    baseline: Option<&Baseline>,
    console: &Console,
) -> Result<(Report, Vec<FindingChange>), Failure> {
    let began = Instant::now();
    let (draft, changes) = match &args.source.contexts()[..] {
        [] | [_] => examine(args, plan, None, baseline, console)?,
        contexts => {
            let quiet = console.without_progress();
            let examine = |context: &str| Ok(examine(args, plan, Some(context), baseline, &quiet)?.0);
            (clusters::examine_all(contexts, examine, console), Vec::new())
        }
    };
    Ok((args.publish.conclude(draft, &args.source, began.elapsed()), changes))
}

/// Runs the checks on one source. `cluster` is its context, if it is one of several.
fn examine(
    args: &CheckArgs,
    plan: &Plan<'_>,
    cluster: Option<&str>,
    baseline: Option<&Baseline>,
    console: &Console,
) -> Result<(Draft, Vec<FindingChange>), Failure> {
    let Plan { active, names, reads, config, waivers, selection } = plan;
    let source = cluster.map_or_else(|| args.source.clone(), |context| args.source.in_context(context));
    let reads: Vec<&str> = reads.iter().map(String::as_str).collect();
    let needs_releases = names.iter().any(|name| rules::needs_releases(name));
    // Namespaces may have annotations that waive findings. They are optional, unless a check needs them.
    let requested = [&reads[..], &[NAMESPACES]].concat();
    let (loaded, views) = namespaces::read(&source, |source| {
        if needs_releases {
            source.load_with_releases(console, Some(&requested))
        } else {
            source.load(console, Some(&requested))
        }
    })?;
    let previous = args.previous.as_deref().map(|path| previous(path, &source)).transpose()?;

    let mut draft = draft("check", &loaded, &source, &reads);
    draft.unread.retain(|unread| unread.resource != NAMESPACES || reads.contains(&NAMESPACES));
    config.note(&mut draft);
    draft.strict = args.strict;
    draft.omission = args.without_secrets.then(|| "Secrets were not read".to_owned());
    if let Some(previous) = &previous {
        compare(&mut draft, previous);
    }
    if loaded.objects == 0 && !loaded.troubles.is_empty() {
        // None of the input was usable, so the errors are the whole report.
        draft.unread.clear();
        return Ok((draft, Vec::new()));
    }
    let scope = selection.resolve(&loaded.view, &mut draft)?;
    let earlier = previous.as_ref().map(|loaded| &loaded.view);
    let results = views.iter().map(|view| rules::run_all(view, earlier, &config.parameters, names));
    let mut results = namespaces::merge(results, &loaded.view);
    if let Some(at) = results.iter().position(|result| result.name == MANIFESTS.name) {
        match manifests(&loaded) {
            Some(validated) => results[at] = validated,
            // A dump has no manifests, which is worth a line only if the check was requested by name.
            None if args.only.is_empty() => _ = results.remove(at),
            None => {}
        }
    }
    let hidden = scope.filter(&mut results)?;
    config.set_severities(results.iter_mut().flat_map(|result| &mut result.findings));
    draft.notes.extend(rules::not_checked(&results));
    draft.notes.extend(scope.unready_pods_note(&results).filter(|_| names.contains(&"pod-health")));
    let mut chapter = Chapter::of_checks("check", "Health checks", results);
    draft.notes.extend(config.waive_annotated(&mut chapter, &loaded.view));
    waivers.apply(&mut chapter, loaded.view.latest());
    // A run says nothing about the findings of other clusters, namespaces and objects.
    let baseline = baseline.map(|baseline| {
        let (found, namespaces) = (chapter.all_findings(), source.namespaces());
        let found: BTreeSet<(&str, &str)> =
            found.iter().map(|finding| (&*finding.code, &*finding.subject)).collect();
        baseline.filtered(|old| {
            clusters::local_subject(old, cluster).is_some_and(|subject| {
                let is_read = namespaces.is_empty() || namespaces.contains(&old.object.namespace.as_str());
                let is_hidden = hidden.contains(&(old.code.clone(), subject.to_owned()));
                found.contains(&(old.code.as_str(), subject)) || is_read && scope.covers(old) && !is_hidden
            })
        })
    });
    if let Some(cluster) = cluster {
        clusters::qualify(&mut chapter, cluster);
    }
    let changes = baseline.map(|baseline| baseline.compare(&mut chapter, names, &loaded.view));
    draft.chapters.push(chapter);
    loaded.origins.locate(&mut draft.chapters);
    if let Some(mut chapter) = args.active.run(active, &source, console)? {
        config.set_severities(chapter.all_findings_mut());
        waivers.apply(&mut chapter, loaded.view.latest());
        draft.chapters.push(chapter);
    }
    if args.watch.is_none() && cluster.is_none() {
        // The process is about to exit, and freeing a large cluster takes noticeable time.
        std::mem::forget((loaded, views, previous));
    }
    Ok((draft, changes.unwrap_or_default()))
}

/// Returns the names of the checks that run completely, and the selected codes of the others.
fn names<'a>(args: &CheckArgs, only: &[&str], wanted: &[&'static Check]) -> Vec<&'a str> {
    let is_named = |name: &str| only.contains(&name);
    let is_whole =
        |check: &Check| args.only.is_empty() || check.is_advice() && args.advice || is_named(check.name);
    let is_due = |check: &Check, rule: &Rule| {
        args.stage.is_empty() || args.stage.iter().any(|stage| check.stages_of(rule).contains(stage))
    };
    let of_check = |check: &&'static Check| -> Vec<&'static str> {
        if is_whole(check) && args.stage.is_empty() {
            return vec![check.name];
        }
        let rules = check.rules.iter().filter(|rule| is_whole(check) || is_named(rule.code.as_str()));
        rules.filter(|rule| is_due(check, rule)).map(|rule| rule.code.as_str()).collect()
    };
    wanted.iter().flat_map(of_check).collect()
}

/// Parses `--severity`.
fn severities(settings: &[String], config: &Config) -> Result<Vec<(String, Outcome)>, Failure> {
    let parse = |setting: &String| {
        match code_and_value("--severity", setting, config)? {
        (code, "fail") => Ok((code.to_owned(), Outcome::Fail)),
        (code, "warn") => Ok((code.to_owned(), Outcome::Warn)),
        (code, _) => Err(Failure::usage(format!("--severity {setting}: the severity must be fail or warn"))
            .hint(format!(
                "to set the severity, pass {code}=warn or {code}=fail; to ignore the findings, pass --waive {code}=REASON"
            ))),
    }
    };
    settings.iter().map(parse).collect()
}

/// Adds a note about the `--previous` input, and its read errors.
fn compare(draft: &mut Draft, previous: &Loaded) {
    let (objects, then) = (previous.objects, previous.view.now().rfc3339());
    draft.notes.push(format!(
        "restarts are counted since {then} (--previous has {})",
        report::plural(objects, "object")
    ));
    let said = |trouble: &LoadProblem| format!("--previous: {trouble}");
    let problems =
        previous.troubles.iter().map(|trouble| Problem::new(ProblemKind::CouldNotLook, said(trouble)));
    draft.problems.extend(problems);
}

fn set_parameters(parameters: &mut Parameters, settings: &[String]) -> Result<(), Failure> {
    for setting in settings {
        let (name, value) = setting.split_once('=').ok_or_else(|| {
            Failure::usage(format!(
                "--param {setting}: the parameter name must be followed by `=` and a value"
            ))
            .hint("expected CHECK.KEY=VALUE; `seaworthy check --list` shows the parameters")
        })?;
        parameters.set(name, value).map_err(|error| {
            Failure::usage(format!("--param {setting}: {error}"))
                .hint("`seaworthy check --list` shows the parameters of each check")
        })?;
    }
    Ok(())
}

fn previous(path: &Path, source: &SourceArgs) -> Result<Loaded, Failure> {
    let options = Options { namespace: source.namespace(), ..Options::default() };
    Ok(source::read_path(path, &options)?)
}
