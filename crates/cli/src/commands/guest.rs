//! `seaworthy guest`: programs that run inside the simulation.

mod new;
mod test;

use super::CommandOutput;
use super::programs::cache_directory;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use clap::{Args, Subcommand};
use controlplane::KUBERNETES;
use guest::go::{BuildError, Program};
use guest::{Library, kubernetes};
use std::path::{Path, PathBuf};

/// Build controllers into programs that run inside the simulation.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES)]
pub(crate) struct GuestArgs {
    #[command(subcommand)]
    what: GuestSubcommand,
}

#[derive(Debug, Subcommand)]
enum GuestSubcommand {
    Build(BuildArgs),
    Test(test::TestArgs),
    New(new::NewArgs),
    /// List the releases of Kubernetes that are built
    List,
}

/// Build a Go program, or Kubernetes's own, for the simulation
///
/// The source stays as it is. Needs Go; the first build of Kubernetes takes some ten minutes.
#[derive(Args, Debug)]
struct BuildArgs {
    /// A package of the module in this folder, such as ./cmd/operator, or kubernetes@1.36.3
    #[arg(value_name = "PACKAGE", default_value = ".")]
    package: String,

    /// Where the module is written; by default the package's name with .wasm
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub(super) fn run(args: &GuestArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let mut library = Library::open(&cache_directory()?);
    match &args.what {
        GuestSubcommand::List => {
            let releases = library.releases();
            if releases.is_empty() {
                let hint = "seaworthy guest build kubernetes@1.36.3";
                return Ok(CommandOutput::Text(format!("no release of Kubernetes is built; try: {hint}\n")));
            }
            Ok(CommandOutput::Text(releases.iter().map(|it| format!("{KUBERNETES}{it}\n")).collect()))
        }
        GuestSubcommand::Test(args) => test::run(args, &mut library, console),
        GuestSubcommand::New(args) => new::run(args),
        GuestSubcommand::Build(args) => match args.package.strip_prefix(KUBERNETES) {
            Some(release) => {
                if args.out.is_some() {
                    return Err(Failure::usage(
                        "Kubernetes's programs have a place of their own; leave out --out",
                    ));
                }
                let bar = console.progress(&args.package);
                let built = kubernetes::build(&library, release, &|what| bar.set_message(what.to_owned()));
                bar.finish_and_clear();
                built.map_err(|error| Failure::usage(error.to_string()))?;
                let text = format!(
                    "{} is built: --component controller-manager=guest:{}\n",
                    args.package, args.package
                );
                Ok(CommandOutput::Text(text))
            }
            None => build(args, &library, console),
        },
    }
}

fn build(args: &BuildArgs, library: &Library, console: &Console) -> Result<CommandOutput, Failure> {
    let here = std::env::current_dir().map_err(|error| Failure::usage(format!("this folder: {error}")))?;
    let out = match &args.out {
        Some(out) => here.join(out),
        None => {
            let named = here.join(args.package.trim_end_matches("/..."));
            let named = named.canonicalize().unwrap_or(named);
            let name = named.file_name().unwrap_or("guest".as_ref()).to_owned();
            here.join(Path::new(&name).with_extension("wasm"))
        }
    };
    let scratch = library.scratch().map_err(|error| build_failure(&error))?;
    let program = Program {
        directory: &here,
        package: &args.package,
        tests: false,
        linker_flags: "-s -w",
        output: &out,
        scratch: scratch.path(),
    };
    let bar = console.progress(&format!("building {}", args.package));
    let built = program.build();
    bar.finish_and_clear();
    built.map_err(|error| build_failure(&error))?;
    let shown = out.strip_prefix(&here).unwrap_or(&out).display();
    Ok(CommandOutput::Text(format!(
        "{shown} is built: seaworthy simulate SCENARIO --component NAME=guest:{shown}\n"
    )))
}

fn build_failure(error: &BuildError) -> Failure {
    let failure = Failure::usage(error.to_string());
    match error {
        BuildError::NoGo => {
            failure.hint("install it from https://go.dev/dl, or your distribution's package golang")
        }
        BuildError::Go { output, .. } if output.contains("undefined: ") || output.contains("build constraints") => {
            failure.hint("if go build works, a module does not compile for WASI: docs/GUESTS.md, \"Limits\", says what helps")
        }
        _ => failure,
    }
}
