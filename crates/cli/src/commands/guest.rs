//! `seaworthy guest`: programs that run inside the simulation.

mod kubernetes;
mod new;
mod test;

use super::programs::cache_directory;
use crate::console::Console;
use crate::outcome::CommandOutput;
use crate::short_help::Brief;
use clap::{Args, Subcommand};
use guest::Library;
use guest::go::{BuildError, Options, Program, Repair};
use pipeline::failure::Failure;
use std::path::{Path, PathBuf};

const EXAMPLES: &str = "\
Examples:
  # Compile your Go operator for the simulation
  seaworthy guest build ./cmd -o operator.wasm

  # Generate a scenario from the operator's manifests in ./config
  seaworthy guest new

  # Run the operator's Go tests on a simulated cluster
  seaworthy guest test ./internal/controller";

const BUILD_EXAMPLES: &str = "\
Examples:
  # Compile your Go operator
  seaworthy guest build ./cmd -o operator.wasm

  # Only check that it compiles, and list the stubs that it gets
  seaworthy guest build ./cmd --check

  # Compile kube-controller-manager and kube-scheduler (several minutes)
  seaworthy guest build kubernetes@1.36.3

  # Compile kube-controller-manager from your checkout, with your changes
  seaworthy guest build ~/src/kubernetes --only controller-manager";

const LIST_EXAMPLES: &str = "\
Examples:
  # List the Kubernetes versions in ~/.cache/seaworthy/guests
  seaworthy guest list

  # Check whether a 1.36 version is built
  seaworthy guest list | grep @1.36";

/// Build and test real Go controllers in the simulation
///
/// A guest is a real controller that is compiled to WebAssembly and runs inside the simulated cluster: your operator,
/// kube-controller-manager or kube-scheduler. Building one requires Go.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct GuestArgs {
    #[command(subcommand)]
    what: GuestSubcommand,
}

#[derive(Debug, Subcommand)]
enum GuestSubcommand {
    Build(BuildArgs),
    Test(test::TestArgs),
    New(new::NewArgs),
    /// List the Kubernetes versions built for the simulation
    #[command(after_help = LIST_EXAMPLES)]
    List,
}

/// Compile a Go operator or Kubernetes for the simulation
///
/// This command requires Go, and does not change your source files. Code that compiles only for Linux is replaced with
/// stubs. Building Kubernetes takes several minutes, and is needed only once for each version. After a change to a
/// checkout, only the affected packages are compiled again, and the build gets a new name.
#[derive(Args, Debug)]
#[command(after_help = BUILD_EXAMPLES)]
struct BuildArgs {
    /// The Go main package to compile, such as ./cmd. To compile the Kubernetes controllers, pass a version such as
    /// `kubernetes@1.36.3` or `kubernetes@1.37.0-rc.0`, or the directory of a checkout of kubernetes/kubernetes
    #[arg(value_name = "PACKAGE", default_value = ".")]
    #[arg(brief = "A Go main package, or kubernetes@VERSION")]
    package: String,

    /// The WebAssembly file to write [default: the package name with .wasm]
    #[arg(long, short, value_name = "FILE")]
    #[arg(brief = "The WebAssembly file to write")]
    out: Option<PathBuf>,

    /// Stop after the type check, and list the packages that need repairs or stubs
    #[arg(long, conflicts_with = "out")]
    #[arg(brief = "Only check that the package compiles")]
    check: bool,

    /// Compile only this component of Kubernetes [default: both]
    #[arg(long, value_name = "COMPONENT")]
    only: Option<kubernetes::Only>,

    #[command(flatten)]
    go: GoArgs,
}

/// The options that are passed on to Go.
#[derive(Args, Debug)]
struct GoArgs {
    /// Build tags, separated by commas, as for `go build -tags` [default: those in GOFLAGS]
    #[arg(long, value_name = "TAGS")]
    #[arg(brief = "Go build tags, separated by commas")]
    tags: Option<String>,

    /// Linker flags, as for `go build -ldflags` [default: those in GOFLAGS]
    #[arg(long, value_name = "FLAGS", allow_hyphen_values = true)]
    ldflags: Option<String>,
}

impl GoArgs {
    fn options(&self) -> Options<'_> {
        Options { tags: self.tags.as_deref(), linker_flags: self.ldflags.as_deref(), ..Options::default() }
    }
}

pub(crate) fn run(args: &GuestArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let mut library = Library::open(&cache_directory()?);

    match &args.what {
        GuestSubcommand::List => Ok(CommandOutput::Text(kubernetes::list(&library, console))),
        GuestSubcommand::Test(args) => test::run(args, &mut library, console),
        GuestSubcommand::New(args) => new::run(args),
        GuestSubcommand::Build(args) => match kubernetes::Source::of(&args.package)? {
            Some(source) => kubernetes::build(&source, args, &library, console),
            None if args.only.is_some() => Err(Failure::usage(
                "--only applies only to kubernetes@VERSION and to a checkout of Kubernetes",
            )),
            None => build(args, &library, console),
        },
    }
}

fn build(args: &BuildArgs, library: &Library, console: &Console) -> Result<CommandOutput, Failure> {
    let working_directory = std::env::current_dir()
        .map_err(|error| Failure::usage(format!("cannot read the current directory: {error}")))?;
    let out = match &args.out {
        Some(out) => working_directory.join(out),
        None => {
            let package_path = working_directory.join(args.package.trim_end_matches("/..."));
            let package_path = package_path.canonicalize().unwrap_or(package_path);
            let name = package_path.file_name().unwrap_or("guest".as_ref()).to_owned();
            working_directory.join(Path::new(&name).with_extension("wasm"))
        }
    };

    let scratch = library.scratch().map_err(|error| build_failure(&error))?;
    let program = Program {
        directory: &working_directory,
        package: &args.package,
        tests: false,
        options: args.go.options(),
        scratch: scratch.path(),
        checked: &library.checked(),
    };

    let bar = console.progress(&format!("type-checking {}", args.package));
    let checked = program.check();
    bar.finish_and_clear();
    let checked = checked.map_err(|error| build_failure(&error))?;

    let repairs = &checked.repairs;
    let stubs = report::plural(repairs.iter().map(|repair| repair.stubs.len()).sum(), "stub");
    let repaired = format!("Repaired {} for WASI, with {stubs}", report::plural(repairs.len(), "package"));

    if args.check {
        let mut text: String = repairs.iter().map(describe).collect();
        if !repairs.is_empty() {
            text += &format!("\n{repaired}. A run is aborted if the program calls a stub.\n");
        }
        return Ok(CommandOutput::Text(format!(
            "{text}ok: {} passed the type check for WASI\n",
            args.package
        )));
    }

    let bar = console.progress(&format!("building {}", args.package));
    let built = checked.compile(&out);
    bar.finish_and_clear();
    built.map_err(|error| build_failure(&error))?;

    let shown = out.strip_prefix(&working_directory).unwrap_or(&out).display();
    let note =
        if repairs.is_empty() { String::new() } else { format!("{repaired}. To list them, add --check.\n") };
    Ok(CommandOutput::Text(format!(
        "{note}Wrote {shown}. To use it, run:\n  seaworthy simulate SCENARIO --component NAME=guest:{shown}\n"
    )))
}

fn describe(repair: &Repair) -> String {
    let stubs = if repair.stubs.is_empty() { "no stubs".to_owned() } else { repair.stubs.join(", ") };
    format!("{}: {stubs}\n", repair.package)
}

fn build_failure(error: &BuildError) -> Failure {
    let failure = Failure::usage(error.to_string());
    match error {
        BuildError::NoGo | BuildError::OldGo { .. } => {
            failure.hint("install Go from https://go.dev/dl, or with your package manager")
        }
        _ => failure,
    }
}
