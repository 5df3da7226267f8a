//! `seaworthy corpus`: historical failures, each broken and fixed, and how soon a search finds them.

use super::programs;
use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::outcome::CommandOutput;
use crate::output::print;
use crate::short_help::Brief;
use clap::Args;
use pipeline::corpus::Corpus;
use pipeline::failure::Failure;
use scenario::library;
use std::ops::Range;
use std::time::Duration;

const EXAMPLES: &str = "\
Examples:
  # List the known bugs that can be reproduced
  seaworthy corpus

  # Verify that one bug is reproduced and that its fix works
  seaworthy corpus k8s-69376 --seeds 2

  # Measure how quickly each search strategy finds that bug
  seaworthy corpus k8s-69376 --search 200";

/// List and verify reproductions of known Kubernetes bugs
///
/// Each known bug has a built-in scenario that reproduces it. `seaworthy simulate NAME` shows the bug, and `seaworthy
/// simulate NAME --fixed` passes, unless the bug has no fix. The output is a Markdown table, which also says whether each
/// bug was confirmed on real binaries, with real code in the simulation, or only with a model.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct CorpusArgs {
    /// The names of the built-in bug scenarios to list or run [default: all]
    #[arg(value_name = "NAME")]
    #[arg(brief = "Only these known bugs")]
    names: Vec<String>,

    /// Select only the bug scenarios that use simulated controllers. You do not need Go installed to run these
    /// scenarios
    #[arg(long)]
    #[arg(brief = "Only the bugs that need no Go build")]
    models: bool,

    /// Check that each built-in bug appears without its fix and disappears with the fix. For example, `--seeds 20`
    /// repeats the check with 20 random seeds
    #[arg(long, value_name = "N|A..B", value_parser = super::simulate::seeds)]
    #[arg(brief = "Verify each bug and its fix with these seeds")]
    seeds: Option<Range<u64>>,

    /// Measure how quickly `seaworthy explore` finds the built-in bugs with each search strategy. RUNS is the maximum
    /// number of simulations per search
    #[arg(long, value_name = "RUNS", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(brief = "Measure how quickly a search finds the bugs")]
    search: Option<u64>,

    /// How long each search strategy may look for each known bug in the --search benchmark
    #[arg(long, value_name = "DURATION", default_value = "15s", requires = "search", value_parser = crate::sources::parse_duration)]
    budget: Duration,
}

pub(crate) fn run(args: &CorpusArgs, console: &Console) -> Result<CommandOutput, Failure> {
    if let Some(unknown) = args.names.iter().find(|name| library::corpus().all(|known| known != *name)) {
        let mut failure = Failure::usage(format!("there is no built-in bug scenario named {unknown:?}"));
        let similar =
            library::similar(unknown).into_iter().filter(|name| library::corpus().any(|it| it == *name));
        failure.hints.extend(super::scenario_input::did_you_mean(&similar.collect::<Vec<_>>()));
        return Err(failure.hint("run seaworthy corpus to list the scenarios"));
    }

    sim::quiet_panics();
    let corpus = Corpus {
        names: &args.names,
        only_models: args.models,
        seeds: args.seeds.clone(),
        search_runs: args.search,
        search_budget: args.budget,
        load_programs: &|file, settings| programs::load(file, settings, console),
        show: &print,
    };

    let (summary, verdict) = corpus.run(console)?;
    Ok(CommandOutput::Rendered { text: format!("\n{summary}\n"), verdict })
}
