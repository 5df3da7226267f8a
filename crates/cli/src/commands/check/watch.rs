//! `check --watch`: prints one full report, and then only changes.

use crate::console::Console;
use crate::outcome::CommandOutput;
use crate::output::{Output, print};
use pipeline::Pipeline;
use pipeline::check::Checks;
use pipeline::failure::Failure;
use rules::baseline::{Baseline, ChangeKind};
use std::time::Duration;

/// The minimum interval for a live cluster, which limits the load on its API server.
const LIVE_MIN: Duration = Duration::from_secs(1);

/// Repeats the checks until the process is killed. A failed run is reported and does not stop the loop.
pub(super) fn run(
    pipeline: &Pipeline,
    checks: &Checks<'_>,
    every: Duration,
    output: &Output,
    console: &Console,
) -> Result<CommandOutput, Failure> {
    if !output.is_for_people() {
        let message =
            "--watch prints only text to stdout; it cannot write a file or use another output format";
        return Err(Failure::usage(message)
            .hint("to get changes as JSON, run `seaworthy check --baseline FILE -o json` repeatedly"));
    }

    let first = pipeline.run(checks, console)?;
    output.write(&first, console)?;
    let mut before = Baseline::of(&first, "the previous run".to_owned());
    let every = if pipeline.options.input.live().is_some() { every.max(LIVE_MIN) } else { every };
    loop {
        std::thread::sleep(every);
        match pipeline.run_against(checks, Some(&before), console) {
            Ok((report, changes)) => {
                let now = report.now.as_deref().unwrap_or_default();
                for change in changes.iter().filter(|change| change.kind != ChangeKind::Unknown) {
                    let columns = change.columns().map(redact::free_text).join("  ");
                    print(&format!("{now}  {}\n", redact::Audience::Local.resolve(&columns)))?;
                }
                before = before.renewed(&report, changes);
            }
            Err(failure) => console.print_failure(&failure),
        }
    }
}
