//! `seaworthy check`: the layer checks on any source.

mod active;
mod baseline;
mod list;
mod publish;
mod watch;

pub(super) use list::role;

use super::CommandOutput;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::OutputArgs;
use crate::sources::{SourceArgs, draft, manifests, parse_duration};
use crate::waivers::{Accepted, WaiverArgs, code_and_value};
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, StringValueParser, TypedValueParser};
use report::{Chapter, Code, Draft, Finding, Outcome, Problem, ProblemKind, Report};
use rules::baseline::{Baseline, FindingChange};
use rules::manifests::CHECK as MANIFESTS;
use rules::{Check, Layer, Parameters, Rule, Stage};
use source::{LoadProblem, Loaded, Options};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Look at a cluster, or at files from one, and say what is wrong.
///
/// Without a source it looks at the cluster that kubectl would talk to, with list
/// rights alone. What could not be read is an error of the checks that need it,
/// never a pass. Files may hold any part of a cluster, down to one pod: they are
/// judged on what they hold, and what was not given is named.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct CheckArgs {
    #[command(flatten)]
    pub source: SourceArgs,

    /// Run only these checks, or look only for these codes, separated by commas: see --list
    #[arg(
        long,
        value_name = "CHECK|CODE",
        value_delimiter = ',',
        help_heading = "Checks",
        value_parser = Named,
        hide_possible_values = true
    )]
    only: Vec<String>,

    /// Run only the checks of these layers, separated by commas
    #[arg(
        long,
        value_name = "LAYER",
        value_delimiter = ',',
        help_heading = "Checks",
        value_parser = one_of(&Layer::ALL, Layer::as_str)
    )]
    layer: Vec<Layer>,

    /// Run only the rules of these stages, separated by commas
    #[arg(
        long,
        value_name = "STAGE",
        value_delimiter = ',',
        help_heading = "Checks",
        value_parser = one_of(&Stage::ALL, Stage::as_str)
    )]
    stage: Vec<Stage>,

    /// Say, too, what is usually done otherwise although nothing is broken
    #[arg(long, help_heading = "Checks")]
    advice: bool,

    /// Set what a check goes by, as in pod-health.restarts-fail=5; may be given several times
    #[arg(long, value_name = "CHECK.KEY=VALUE", help_heading = "Checks")]
    param: Vec<String>,

    /// Let findings of a code fail or only warn, as in CLAIM_UNUSED=warn; may be given several times
    #[arg(long, value_name = "CODE=fail|warn", help_heading = "Checks")]
    severity: Vec<String>,

    #[command(flatten)]
    waivers: WaiverArgs,

    /// Manifests of an earlier moment, between which and now restarts are counted
    #[arg(long, value_name = "PATH", help_heading = "Checks")]
    previous: Option<PathBuf>,

    /// A report of an earlier run: what it found does not count, and what is new, worse or gone is told first
    #[arg(long, value_name = "FILE", help_heading = "Checks")]
    baseline: Option<PathBuf>,

    /// Keep the report for --baseline of later runs
    #[arg(long, value_name = "FILE", help_heading = "Checks")]
    save_baseline: Option<PathBuf>,

    /// Look again and again, every 30 s unless another time is given, and say what changed
    #[arg(
        long,
        value_name = "DURATION",
        num_args = 0..=1,
        default_missing_value = "30s",
        value_parser = parse_duration,
        conflicts_with_all = ["save_baseline", "list", "rbac"],
        help_heading = "Checks"
    )]
    watch: Option<Duration>,

    /// Read no Secrets: certificates and references to Secrets are not judged, and the report says so
    #[arg(long, conflicts_with = "manifests", help_heading = "Checks")]
    without_secrets: bool,

    /// Warnings count as findings
    #[arg(long, help_heading = "Checks")]
    strict: bool,

    /// List the checks with what they read and what can be set, and look at nothing
    #[arg(long, help_heading = "Checks")]
    list: bool,

    /// Write the least ClusterRole that the checks need, and look at nothing
    #[arg(long, conflicts_with = "list", help_heading = "Checks")]
    rbac: bool,

    #[command(flatten)]
    active: active::ActiveArgs,

    #[command(flatten)]
    pub(super) publish: publish::PublishArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

impl CheckArgs {
    /// Validates the names of checks, codes and parameters.
    pub(super) fn check(&self) -> Result<(), Failure> {
        wanted(&self.only, &self.layer, |_| true)?;
        parameters(&self.param)?;
        severities(&self.severity)?;
        self.waivers.codes()?;
        self.active.wanted().map(drop)
    }
}

/// Returns a parser that accepts only the names of these values.
fn one_of<T: Copy + Send + Sync + 'static>(
    all: &'static [T],
    name: fn(T) -> &'static str,
) -> impl TypedValueParser<Value = T> {
    let names = PossibleValuesParser::new(all.iter().map(|of| name(*of)));
    names.map(move |text| *all.iter().find(|of| name(**of) == text).expect("only these are taken"))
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

pub(super) fn run(args: &CheckArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let is_due = |check: &Check| {
        let has_files = args.only.is_empty() && args.source.live().is_none();
        args.list || args.advice && check.is_advice() || has_files && check.name == MANIFESTS.name
    };
    let wanted = wanted(&args.only, &args.layer, is_due)?;
    let names = names(args, &wanted);
    if names.is_empty() {
        return Err(Failure::usage("no rule of what was chosen is of this stage")
            .hint("seaworthy check --list --format json names the stages of each rule"));
    }
    let parameters = parameters(&args.param)?;
    let severities = severities(&args.severity)?;
    let active = args.active.wanted()?;
    let mut reads: BTreeSet<&str> = wanted.iter().flat_map(|check| check.reads.iter().copied()).collect();
    reads.retain(|resource| *resource != "secrets" || !args.without_secrets);
    if args.rbac {
        let mut role = role(reads.into_iter());
        role.rules.extend(args.active.rbac_rules().into_iter().chain(args.publish.rbac_rules()));
        return Ok(CommandOutput::Roles { text: role.to_compact_yaml(), roles: vec![role] });
    }
    if args.list {
        return Ok(CommandOutput::Text(list::list(&wanted, args.output.format())?));
    }
    if args.publish.withdraw {
        return args.publish.take_back(&args.source).map(CommandOutput::Text);
    }
    let waivers = args.waivers.read()?;
    let plan = Plan { active, names, reads: reads.into_iter().collect(), parameters, severities, waivers };
    let baseline = args.baseline.as_deref().map(baseline::read).transpose()?;
    if let Some(every) = args.watch {
        return watch::run(args, &plan, baseline, every, console);
    }
    let (report, _) = run_once(args, &plan, baseline.as_ref(), console)?;
    if let Some(path) = &args.save_baseline {
        baseline::save(&report, path)?;
    }
    Ok(CommandOutput::Report(Box::new(report)))
}

impl CheckArgs {
    /// Returns whether `--output` names the baseline, and this report must not replace it.
    pub(super) fn must_keep_baseline_at_output(&self, report: &Report) -> bool {
        let both = self.output.file().zip(self.baseline.as_deref().or(self.save_baseline.as_deref()));
        both.is_some_and(|(output, old)| {
            host::files::is_same_file(output, old) && !baseline::may_replace(report, old)
        })
    }
}

/// The selected checks and their settings.
struct Plan {
    active: Vec<&'static active_checks::Check>,
    names: Vec<&'static str>,
    reads: Vec<&'static str>,
    parameters: Parameters,
    severities: Vec<(Code, Outcome)>,
    waivers: Accepted,
}

/// Reads the source and runs the checks once.
fn run_once(
    args: &CheckArgs,
    plan: &Plan,
    baseline: Option<&Baseline>,
    console: &Console,
) -> Result<(Report, Vec<FindingChange>), Failure> {
    let Plan { active, names, reads, parameters, severities, waivers } = plan;
    let began = Instant::now();
    let needs_releases = names.iter().any(|name| rules::needs_releases(name));
    let loaded = if needs_releases {
        args.source.load_with_releases(console, Some(reads))?
    } else {
        args.source.load(console, Some(reads))?
    };
    let previous = args.previous.as_deref().map(|path| previous(path, &args.source)).transpose()?;

    let mut draft = draft("check", &loaded, &args.source, reads);
    draft.strict = args.strict;
    draft.omission = args.without_secrets.then(|| "Secrets were not read".to_owned());
    if let Some(previous) = &previous {
        compare(&mut draft, previous);
    }
    if loaded.objects == 0 && !loaded.troubles.is_empty() {
        // None of the input was usable, so the errors are the whole report.
        draft.unread.clear();
        return Ok((args.publish.conclude(draft, &args.source, began.elapsed()), Vec::new()));
    }
    let earlier = previous.as_ref().map(|loaded| &loaded.view);
    let mut results = rules::run_all(&loaded.view, earlier, parameters, names);
    if let Some(at) = results.iter().position(|result| result.name == MANIFESTS.name) {
        match manifests(&loaded) {
            Some(validated) => results[at] = validated,
            // A dump has no manifests, which is worth a line only if the check was requested by name.
            None if args.only.is_empty() => _ = results.remove(at),
            None => {}
        }
    }
    set_severities(results.iter_mut().flat_map(|result| &mut result.findings), severities);
    let mut chapter = Chapter::of_checks("check", "Layer checks", results);
    waivers.apply(&mut chapter, loaded.view.latest());
    let changes = baseline.map(|baseline| baseline.compare(&mut chapter, names, &loaded.view));
    draft.chapters.push(chapter);
    if let Some(mut chapter) = args.active.run(active, &args.source, console)? {
        set_severities(chapter.all_findings_mut(), severities);
        waivers.apply(&mut chapter, loaded.view.latest());
        draft.chapters.push(chapter);
    }
    if args.watch.is_none() {
        // The process is about to exit, and freeing a large cluster takes noticeable time.
        std::mem::forget((loaded, previous));
    }
    Ok((args.publish.conclude(draft, &args.source, began.elapsed()), changes.unwrap_or_default()))
}

/// Returns the names of the checks that run completely, and the selected codes of the others.
fn names(args: &CheckArgs, wanted: &[&'static Check]) -> Vec<&'static str> {
    let is_named = |name: &str| args.only.iter().any(|only| only == name);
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
fn severities(settings: &[String]) -> Result<Vec<(Code, Outcome)>, Failure> {
    let parse = |setting: &String| match code_and_value("--severity", setting)? {
        (code, "fail") => Ok((code, Outcome::Fail)),
        (code, "warn") => Ok((code, Outcome::Warn)),
        (code, _) => Err(Failure::usage(format!("--severity {setting}: neither fail nor warn"))
            .hint(format!("write {code}=warn; to leave findings out of the verdict, --waive {code}=REASON"))),
    };
    settings.iter().map(parse).collect()
}

fn set_severities<'a>(findings: impl Iterator<Item = &'a mut Finding>, severities: &[(Code, Outcome)]) {
    for finding in findings {
        if let Some((_, outcome)) = severities.iter().rfind(|(code, _)| finding.code == *code) {
            finding.outcome = *outcome;
        }
    }
}

/// Adds a note about the `--previous` input, and its read errors.
fn compare(draft: &mut Draft, previous: &Loaded) {
    let (objects, then) = (previous.objects, previous.view.now().rfc3339());
    draft.notes.push(format!("compared with {objects} objects as of {then}"));
    let said = |trouble: &LoadProblem| format!("in what was given by --previous: {trouble}");
    let problems =
        previous.troubles.iter().map(|trouble| Problem::new(ProblemKind::CouldNotLook, said(trouble)));
    draft.problems.extend(problems);
}

/// Selects the checks. An unknown name is an error. `is_due` says whether another option enables an opt-in
/// check.
fn wanted(
    only: &[String],
    layers: &[Layer],
    is_due: impl Fn(&Check) -> bool,
) -> Result<Vec<&'static Check>, Failure> {
    let names: Vec<&str> = rules::ALL.iter().map(|check| check.name).collect();
    for name in only {
        if rules::find(name).is_none() && rules::find_rule(name).is_none() {
            let known = format!("the checks are {}; --list names their codes, too", names.join(", "));
            return Err(Failure::usage(format!("there is no check {name}")).hint(known));
        }
    }
    let in_layer = |check: &&Check| layers.is_empty() || layers.contains(&check.layer);
    let named = |check: &&Check| {
        let is_named = only.iter().any(|name| name == check.name || check.rule(name).is_some());
        is_named || if check.waits_to_be_named() { is_due(check) } else { only.is_empty() }
    };
    let wanted: Vec<&Check> = rules::ALL.iter().filter(in_layer).filter(named).collect();
    if wanted.is_empty() {
        let known = rules::ALL.iter().map(|check| format!("{} is in {}", check.name, check.layer.as_str()));
        let known: Vec<String> = known.collect();
        return Err(Failure::usage("no check is of this layer and name").hint(known.join(", ")));
    }
    Ok(wanted)
}

fn parameters(settings: &[String]) -> Result<Parameters, Failure> {
    let mut parameters = Parameters::default();
    for setting in settings {
        let (name, value) = setting.split_once('=').ok_or_else(|| {
            Failure::usage(format!("--param {setting}: no value"))
                .hint("write CHECK.KEY=VALUE; seaworthy check --list shows the keys")
        })?;
        parameters.set(name, value).map_err(|error| {
            Failure::usage(format!("--param {setting}: {error}"))
                .hint("seaworthy check --list shows what can be set")
        })?;
    }
    Ok(parameters)
}

fn previous(path: &Path, source: &SourceArgs) -> Result<Loaded, Failure> {
    let options = Options { namespace: source.namespace(), ..Options::default() };
    Ok(source::read_path(path, &options)?)
}
