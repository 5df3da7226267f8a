//! `seaworthy up --run`: serves a finished run at any point of its history.

use crate::commands::{programs, scenario_input};
use crate::console::{Console, print_stderr};
use crate::output::print;
use crate::short_help::Brief;
use clap::Args;
use object::Time;
use pipeline::failure::Failure;
use report::duration::timestamp;
use scenario::RecordOptions;
use sim_server::{NavigationError, RecordedRun, parse_run_time};
use std::time::Duration;
use store::Snapshot;

#[derive(Args, Debug)]
#[command(next_help_heading = "Recorded run")]
pub(super) struct RecordedRunArgs {
    /// Replay a finished simulation, so that you can inspect it with kubectl. Pass the run ID that `seaworthy simulate`
    /// printed
    #[arg(long, value_name = "KEY", conflicts_with_all = ["kubernetes_version", "nodes", "without", "manifests", "state", "clock", "seed", "after", "speed"])]
    #[arg(brief = "Inspect a finished run with kubectl")]
    pub(super) run: Option<String>,

    /// Start the replay at this simulated time, such as `6m`. Requires --run [default: the beginning]
    #[arg(long, value_name = "TIME", requires = "run", value_parser = parse_run_time)]
    at: Option<Duration>,

    /// Make kubectl show the cached objects of one process, such as `kube-controller-manager-0`. Requires --run
    #[arg(long, value_name = "PROCESS", requires = "run")]
    as_seen_by: Option<String>,

    /// Pause the replay when this object (KIND/NAME) changes. Requires --run
    #[arg(long, value_name = "WHAT", requires = "run")]
    stop_at: Vec<String>,
}

/// Replays a run key and moves to the position that the arguments select.
pub(super) fn open(
    args: &RecordedRunArgs,
    key: &str,
    file: Option<&str>,
    console: &Console,
) -> Result<RecordedRun, Failure> {
    let (mut key, file) = scenario_input::find_run(key, file, rules::RuleSet::default())?;
    programs::load(&file, &mut key.settings, console)?;
    let version = file.resolve(&key.settings).map_err(scenario::RunError::from)?.version;
    sim::quiet_panics();
    let run =
        scenario::replay_with(&file, &key, &RecordOptions { history: true, ..RecordOptions::default() });
    let run = run.map_err(|error| Failure::usage(error.to_string()))?;
    let history = run.history.expect("it was kept");
    let mut result = run.result;
    if let Some((at, _)) = history.entries.last().filter(|_| !history.is_whole()) {
        print_stderr(&format!(
            "note: the run is too long to record completely; it is available up to {}",
            timestamp(*at)
        ));
        result.virtual_time = *at;
    }
    let mut run = RecordedRun::new(version, history, result);
    navigate(&mut run, args).map_err(|error| Failure::usage(error.to_string()))?;
    Ok(run)
}

fn navigate(run: &mut RecordedRun, args: &RecordedRunArgs) -> Result<(), NavigationError> {
    run.go_to(args.at.unwrap_or_default())?;
    if let Some(process) = &args.as_seen_by {
        run.execute("as", process)?;
    }
    for what in &args.stop_at {
        run.execute("stop", what)?;
    }
    if !args.stop_at.is_empty() {
        run.execute("continue", "")?;
    }
    Ok(())
}

/// Executes commands from standard input until it ends. Returns whether the user quit.
pub(super) fn interact(mut run: RecordedRun, show: impl Fn(Snapshot, Time)) -> bool {
    for line in std::io::stdin().lines().map_while(Result::ok).filter(|line| !line.trim().is_empty()) {
        let (command, argument) = line.trim().split_once(' ').unwrap_or((line.trim(), ""));
        if matches!(command, "quit" | "q") {
            return true;
        }
        let output =
            run.execute(command, argument.trim()).unwrap_or_else(|error| format!("error: {error}\n"));
        let (state, now) = run.visible_state();
        show(state, now);
        if print(&redact::text(&(output + &run.status()))).is_err() {
            break;
        }
    }
    false
}
