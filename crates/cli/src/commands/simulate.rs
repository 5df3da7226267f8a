//! `seaworthy simulate`: a scenario over many seeds.

mod curves;
mod twin;

use super::CommandOutput;
use super::programs;
use super::scenario_input::{Changes, read};
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{Format, OutputArgs};
use crate::sources::parse_duration;

use clap::Args;
use explore::campaign_report::{self, first_failing_run, replay_command};

use rules::property::Outcome;
use scenario::{Campaign, CampaignResult, RunResult, SharedPrefix};
use std::fmt::Write as _;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

/// Run a scenario over many seeds and say what held and what did not.
///
/// A run is a function of the scenario, the seed and what is changed here: the same
/// three give the same run, and the same trace hash, on any machine.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct SimulateArgs {
    /// The scenario: a file, or the name of one that comes with Seaworthy
    #[arg(value_name = "FILE")]
    file: String,

    /// How many seeds, or which: 200 is 1..201, and A..B is from A up to but without B
    #[arg(long, value_name = "N|A..B", default_value = "20", value_parser = seeds)]
    seeds: Range<u64>,

    #[command(flatten)]
    changes: Changes,

    /// How many runs at once; by default as many as there are cores
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,

    /// Run each seed by models, too, and say how both differ: in what there is in the end, and in who wrote how often
    #[arg(long, conflicts_with_all = ["stop_at_violation"])]
    twin: bool,

    /// Share the past: up to this time, such as 10m, every run is that of the first seed, and real controllers run it once
    #[arg(long, value_name = "TIME", value_parser = parse_duration, conflicts_with_all = ["twin"])]
    fork_at: Option<Duration>,

    /// End at the first violation
    #[arg(long)]
    stop_at_violation: bool,

    /// Have work take time, add so many updates of pods a second, and draw the figures over them
    #[arg(long, value_name = "N,N,…", value_delimiter = ',', conflicts_with_all = ["twin", "over"], value_parser = clap::value_parser!(u32).range(0..=20_000))]
    load: Vec<u32>,

    /// Draw the figures over the values of a parameter
    #[arg(long, value_name = "NAME=A,B,…", conflicts_with = "twin")]
    over: Option<String>,

    #[command(flatten)]
    limit: super::time_limit::TimeLimit,

    #[command(flatten)]
    pub output: OutputArgs,
}

/// Parses a number of seeds or a range.
pub(super) fn seeds(text: &str) -> Result<Range<u64>, String> {
    let number = |text: &str| text.trim().parse::<u64>().map_err(|_| format!("{text:?} is no number"));
    let range = match text.split_once("..") {
        Some((from, to)) => number(from)?..number(to)?,
        None => 1..number(text)?.saturating_add(1),
    };
    if range.is_empty() { Err("there is no seed in it".to_owned()) } else { Ok(range) }
}

pub(super) fn run(args: &SimulateArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let format = args.output.format();
    let file = read(&args.file)?;
    let mut settings = args.changes.settings(&file)?;
    settings.past = args.fork_at.map(|at| {
        let until = Duration::from_millis(u64::try_from(at.as_millis()).unwrap_or(u64::MAX));
        SharedPrefix { until, seed: args.seeds.start }
    });
    programs::load(&file, &mut settings, console)?;
    let jobs = match args.jobs {
        Some(jobs) => jobs,
        None => std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
    };
    let bar = console.progress(file.name());
    args.limit.watch(&mut settings, &bar);
    let campaign = Campaign {
        file: &file,
        settings,
        seeds: args.seeds.clone(),
        jobs,
        stop_at_violation: args.stop_at_violation,
    };
    bar.set_length(args.seeds.end - args.seeds.start);
    sim::quiet_panics();
    if args.twin {
        return twin::run(&campaign, format, &bar);
    }
    let own = Path::new(&args.file).exists().then_some(args.file.as_str());
    if !args.load.is_empty() || args.over.is_some() {
        return curves::run(args, &campaign, own, console, &bar);
    }
    let started = Instant::now();
    let result = campaign
        .run(&|_: &RunResult| bar.inc(1))
        .map_err(|error| Failure::usage(error.to_string()).hint("seaworthy simulate --help"))?;
    bar.finish_and_clear();
    let code = u8::from(result.violated().next().is_some() || !result.findings.is_empty());
    match format {
        Format::Json => {
            let json = serde_json::to_string_pretty(&result)
                .map_err(|error| Failure::internal(error.to_string()))?;
            Ok(CommandOutput::Rendered { text: json + "\n", code })
        }
        Format::Text => {
            let text = describe(file.title(), own, &result, started.elapsed().as_secs_f64());
            Ok(CommandOutput::Rendered { text, code })
        }
        _ => {
            let report = campaign_report::report("simulate", &file, own, &campaign.settings, &result)?;
            assert_eq!(report.verdict.exit_code, code, "text and report must judge alike");
            Ok(CommandOutput::Report(Box::new(report)))
        }
    }
}

/// Formats the result of a campaign for the terminal.
fn describe(title: &str, own: Option<&str>, result: &CampaignResult, wall_s: f64) -> String {
    let mut out = String::new();
    let runs = result.runs.len();
    let violated = result.violated().count();
    let hours = result.virtual_time().as_secs_f64() / 3600.0;
    // Writing to a string cannot fail.
    let _ = writeln!(out, "{}: {title}", result.scenario);
    let _ = writeln!(
        out,
        "{runs} runs, {violated} with a violation; {hours:.1} virtual hours in {wall_s:.1} s, {:.1} runs/s\n",
        runs as f64 / wall_s.max(0.001)
    );
    let Some(first) = result.runs.first() else { return out };
    let _ = writeln!(out, "properties");
    for verdict in &first.verdicts {
        let all = || result.runs.iter().filter_map(|run| run.verdict(&verdict.property));
        let count = |outcome: Outcome| all().filter(|v| v.outcome == outcome).count();
        let evaluations: u64 = all().map(|v| v.evaluations).sum();
        let _ = writeln!(
            out,
            "  {:<28} held {:>5}  violated {:>5}  never reached {:>5}  {evaluations} evaluations",
            verdict.property,
            count(Outcome::Held),
            count(Outcome::Violated),
            count(Outcome::NeverReached),
        );
    }
    if !first.figures.is_empty() {
        let _ = writeln!(out, "\nfigures");
    }
    for figure in &first.figures {
        if let Some((least, most)) = result.range(&figure.name) {
            let range = if least == most { format!("{least}") } else { format!("{least} to {most}") };
            let _ = writeln!(out, "  {:<28} {range}", figure.name);
        }
    }
    if let Some(run) = result.violated().next() {
        let _ = writeln!(out, "\nfirst violation: seed {}", run.seed);
        for verdict in run.verdicts.iter().filter(|v| v.outcome == Outcome::Violated) {
            if let Some(violation) = &verdict.violation {
                let _ = writeln!(
                    out,
                    "  {} at {:.1} s, revision {}: {}: {}, allowed {}",
                    verdict.property,
                    violation.at.as_secs_f64(),
                    violation.revision,
                    violation.object,
                    violation.observed,
                    violation.allowed
                );
                out.extend(violation.evidence.iter().map(|line| format!("    {line}\n")));
            }
        }
        let _ = writeln!(out, "  replay it: {}", replay_command(run, own));
    }
    for finding in &result.findings {
        let _ = writeln!(out, "\n{}: {}", finding.subject, finding.message);
    }
    if result.violated().next().is_none()
        && let Some(run) = first_failing_run(result).or(Some(first))
    {
        let _ = writeln!(out, "\nreplay seed {}: {}", run.seed, replay_command(run, own));
    }
    out
}
