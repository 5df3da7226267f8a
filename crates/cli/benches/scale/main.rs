//! Measures the time and memory that the checks and the simulator need for large clusters: `cargo xtask bench-scale`.
//!
//! docs/concepts/performance.md describes the method.

#![expect(clippy::print_stdout, reason = "a bench prints what it measured")]

mod cases;
mod child;
mod fleet;
mod inputs;
mod peers;
mod repository;
#[path = "../shapes/mod.rs"]
mod shapes;
mod table;

use cases::{Bench, CASES};
use child::Runner;
use std::process::ExitCode;
use std::time::Duration;
use table::Table;

const TIME_LIMIT: Duration = Duration::from_secs(1_800);

fn main() -> ExitCode {
    let (mut bench, selected) = match parse() {
        Ok(parsed) => parsed,
        Err(error) => {
            println!("error: {error}");
            return ExitCode::from(2);
        }
    };

    std::fs::create_dir_all(&bench.runner.directory).expect("the build directory is writable");
    for (name, case) in CASES {
        if selected.is_empty() || selected.iter().any(|prefix| name.starts_with(prefix)) {
            println!("{name}");
            bench.runner.exit_code = 0;
            case(&mut bench);
        }
    }
    drop(std::fs::remove_dir_all(&bench.runner.directory));

    println!("Failed runs: {}", bench.table.failures);
    ExitCode::from(u8::from(bench.table.failures > 0))
}

/// Returns the bench, and the prefixes that select its cases.
fn parse() -> Result<(Bench, Vec<String>), String> {
    let directory = testkit::build_scratch().join(format!("scale-{}", std::process::id()));
    let mut bench = Bench {
        runner: Runner { directory, time_limit: TIME_LIMIT, exit_code: 0 },
        binary: testkit::binary("seaworthy").into(),
        baseline: None,
        table: Table::default(),
    };

    let mut selected = Vec::new();
    let mut arguments = std::env::args().skip(1).filter(|argument| argument != "--bench");
    while let Some(argument) = arguments.next() {
        let mut value = || arguments.next().ok_or_else(|| format!("{argument} needs a value"));
        let program = |path: String| std::fs::canonicalize(&path).map_err(|error| format!("{path}: {error}"));
        match argument.as_str() {
            "--binary" => bench.binary = program(value()?)?,
            "--baseline" => bench.baseline = Some(program(value()?)?),
            "--time-limit" => {
                let seconds = value()?.parse().map_err(|_| "--time-limit needs a number of seconds")?;
                bench.runner.time_limit = Duration::from_secs(seconds);
            }
            prefix if CASES.iter().any(|(name, _)| name.starts_with(prefix)) => selected.push(argument),
            _ => {
                let names = CASES.map(|(name, _)| name).join(", ");
                return Err(format!("no case begins with {argument:?}; the cases are {names}"));
            }
        }
    }
    Ok((bench, selected))
}
