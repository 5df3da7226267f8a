//! Development commands: `cargo xtask COMMAND`.
//!
//! Each command is a module with a row in [`COMMANDS`]. xtask is not part of the product, and no crate
//! depends on it.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "these are commands: they talk to the terminal"
)]

mod bench;
#[cfg(feature = "reference")]
mod bench_scale;
mod claims;
mod cluster;
mod codegen;
mod dist;
mod guests;
mod incidents;
#[cfg(feature = "reference")]
mod reference;
mod screenshot;
mod stages;
mod steps;
mod sweeps;
mod test;
mod tidy;
mod tier;
mod upgrades;
mod workflows;

use std::path::PathBuf;
use std::process::ExitCode;

struct Command {
    name: &'static str,
    about: &'static str,
    run: fn(&[String]) -> Result<(), Failure>,
}

/// The error of a command.
#[derive(Debug)]
pub(crate) struct Failure {
    pub message: String,
    /// The command or edit that fixes it. Empty if the preceding output already explains that.
    pub help: String,
    /// A line for standard output that must follow the error message.
    last_line: Option<String>,
}

impl Failure {
    pub(crate) fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: help.into(), last_line: None }
    }

    pub(crate) fn with_last_line(self, line: String) -> Self {
        Self { last_line: Some(line), ..self }
    }
}

/// Selects a command that needs the `reference` feature, or runs xtask again with that feature.
macro_rules! with_reference {
    ($run:path) => {{
        #[cfg(feature = "reference")]
        let run = $run;
        #[cfg(not(feature = "reference"))]
        let run = rerun_with_reference;
        run
    }};
}

#[cfg(not(feature = "reference"))]
fn rerun_with_reference(_arguments: &[String]) -> Result<(), Failure> {
    let mut command = steps::cargo(&["run", "--quiet", "--package", "xtask", "--features", "reference"]);
    command.arg("--manifest-path").arg(root().join("Cargo.toml")).arg("--").args(std::env::args_os().skip(1));
    // The arguments may be relative paths.
    steps::run(command.current_dir("."), "")
}

/// The commands, in the order of the help text.
const COMMANDS: &[Command] = &[
    Command {
        name: "test",
        about: "the full suite: lints, `cargo test`, slow tests and real servers (see --help)",
        run: test::run,
    },
    Command {
        name: "sweeps",
        about: "run the tests with all their seeds, inputs and simulated time",
        run: sweeps::run,
    },
    Command {
        name: "tidy",
        about: "check the repository rules (docs/project/contributing.md)",
        run: tidy::run,
    },
    Command {
        name: "codegen",
        about: "regenerate the Kubernetes tables, or --add a release to them (needs Go and micromamba)",
        run: codegen,
    },
    Command {
        name: "guests",
        about: "build the real controllers for the simulation and run their tests (needs Go)",
        run: guests::run,
    },
    Command {
        name: "cluster",
        about: "start, upgrade or delete a cluster with real nodes and containers (needs root; see --help)",
        run: cluster::run,
    },
    Command {
        name: "claims",
        about: "drain real clusters with random workloads and compare the outcome with the trial (needs root)",
        run: claims::run,
    },
    Command {
        name: "incidents",
        about: "inject faults into a real cluster and score whether check names their causes (needs root)",
        run: incidents::run,
    },
    Command {
        name: "stages",
        about: "install the chart on real clusters and score its notifications for an hour (needs root)",
        run: stages::run,
    },
    Command {
        name: "upgrades",
        about: "upgrade real clusters and compare the outcome with the rehearsal (needs root)",
        run: upgrades::run,
    },
    Command {
        name: "workflows",
        about: "run workflows and the chart on real clusters (needs root)",
        run: workflows::run,
    },
    Command {
        name: "dist",
        about: "build the release tarball, installer, container image and Helm chart (see --help)",
        run: dist::run,
    },
    Command {
        name: "screenshot",
        about: "regenerate the picture in the README (needs Chromium)",
        run: screenshot::run,
    },
    Command { name: "bench", about: "run all benchmarks, or those of the named crates", run: bench::run },
    Command {
        name: "bench-scale",
        about: "measure the simulator on large clusters, beside the real control plane with KWOK",
        run: with_reference!(bench_scale::run),
    },
    Command {
        name: "bench-load",
        about: "compare seaworthy up with the real API server under load (needs Go)",
        run: with_reference!(reference::bench_load),
    },
    Command {
        name: "reference",
        about: "compare the responses of seaworthy up and the real control plane (needs Go)",
        run: with_reference!(reference::run),
    },
];

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let Some((name, rest)) = arguments.split_first() else {
        print_help();
        return ExitCode::from(2);
    };
    if matches!(name.as_str(), "help" | "--help" | "-h") {
        print_help();
        return ExitCode::SUCCESS;
    }

    let Some(command) = COMMANDS.iter().find(|command| command.name == name) else {
        eprintln!("xtask: unknown command {name:?}");
        print_help();
        return ExitCode::from(2);
    };

    match (command.run)(rest) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("\nxtask {name}: {}", failure.message);
            if !failure.help.is_empty() {
                eprintln!("  help: {}", failure.help);
            }
            if let Some(line) = failure.last_line {
                println!("\n{line}");
            }
            ExitCode::FAILURE
        }
    }
}

fn codegen(arguments: &[String]) -> Result<(), Failure> {
    let output = codegen::run(&root(), arguments).map_err(|error| Failure::new(error, ""))?;
    print!("{output}");
    Ok(())
}

fn print_help() {
    println!("usage: cargo xtask COMMAND\n");
    for command in COMMANDS {
        println!("  {:11} {}", command.name, command.about);
    }
}

/// Returns the workspace root, or the working directory if Cargo did not start xtask.
pub(crate) fn root() -> PathBuf {
    let Some(manifest_directory) = std::env::var_os("CARGO_MANIFEST_DIR") else {
        return std::env::current_dir().unwrap_or_default();
    };

    let mut root = PathBuf::from(manifest_directory);
    root.pop();
    root
}
