//! `seaworthy guest`: programs that run inside the simulation.

mod new;

use super::Answer;
use super::programs::folder;
use super::scenario::{manifests, read};
use super::simulate::seeds;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use clap::{Args, Subcommand};
use controlplane::KUBERNETES;
use explore::{Campaign, FindingKind, RunResult, ScenarioFile, Settings};
use guest::go::{BuildError, Program};
use guest::{Bounds, Guest, Library, Loaded, kubernetes};
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::{Path, PathBuf};

/// Build controllers into programs that run inside the simulation.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES)]
pub(crate) struct GuestArgs {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    Build(BuildArgs),
    Test(TestArgs),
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

/// Run the tests of a Go package inside the simulation, once for each seed
///
/// They are ordinary tests. `ctrl.GetConfigOrDie()` and `rest.InClusterConfig()` find a cluster of three nodes with all
/// of Kubernetes's controllers and the definitions of config/crd/bases, and `time.Sleep` costs nothing.
#[derive(Args, Debug)]
struct TestArgs {
    /// The package, such as ./internal/controller
    #[arg(value_name = "PACKAGE", default_value = ".")]
    package: String,

    /// Only tests whose names match, as with go test
    #[arg(long, value_name = "PATTERN", default_value = "")]
    run: String,

    /// How many seeds, or which: 200 is 1..201, and A..B is from A up to but without B
    #[arg(long, value_name = "N|A..B", default_value = "20", value_parser = seeds)]
    seeds: Range<u64>,

    /// A scenario whose cluster, faults and steps the tests meet
    #[arg(long, value_name = "FILE")]
    scenario: Option<String>,
}

/// The cluster that tests find if nobody names another.
const TEST_SCENARIO: &str = "
apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: go-test, title: The tests of a Go package}
topology: {nodes: 3}
deadlines: {liveness: 11m}
properties: [{rule: no-orphans}]
";
/// The process that the tests are; faults name it.
const TEST_PROCESS: &str = "go-test";

/// Runs the command.
pub(super) fn run(args: &GuestArgs, console: &Console) -> Result<Answer, Failure> {
    let library = Library::open(&folder()?);
    match &args.what {
        What::List => {
            let releases = library.releases();
            if releases.is_empty() {
                let hint = "seaworthy guest build kubernetes@1.36.3";
                return Ok(Answer::Text(format!("no release of Kubernetes is built; try: {hint}\n")));
            }
            Ok(Answer::Text(releases.iter().map(|it| format!("{KUBERNETES}{it}\n")).collect()))
        }
        What::Test(args) => test(args, &library, console),
        What::New(args) => new::run(args),
        What::Build(args) => match args.package.strip_prefix(KUBERNETES) {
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
                Ok(Answer::Text(text))
            }
            None => build(args, &library, console),
        },
    }
}

fn test(args: &TestArgs, library: &Library, console: &Console) -> Result<Answer, Failure> {
    let here = std::env::current_dir().map_err(|error| Failure::usage(format!("this folder: {error}")))?;
    let file = match &args.scenario {
        Some(name) => read(name)?,
        None => {
            // Definitions lie where kubebuilder puts them, and where tests have envtest look for them.
            let root = here.ancestors().find(|folder| folder.join("go.mod").is_file());
            let definitions = root.map(|root| root.join("config/crd/bases")).filter(|folder| folder.is_dir());
            let crds = if definitions.is_some() { "crds: config/crd/bases\n" } else { "" };
            let load = |_: &str| manifests(definitions.as_deref().unwrap_or(&here));
            ScenarioFile::parse("go-test", &format!("{TEST_SCENARIO}{crds}"), &load)
                .map_err(|error| Failure::usage(error.to_string()))?
        }
    };
    let scratch = library.scratch(&std::process::id().to_string());
    let output = scratch.join("tests.wasm");
    let program = Program {
        folder: &here,
        package: &args.package,
        tests: true,
        linker_flags: "-s -w",
        output: &output,
        scratch: &scratch,
    };
    let bar = console.progress(&format!("building the tests of {}", args.package));
    let built = program.build().map_err(|error| told(&error)).and_then(|()| {
        let guest =
            Guest::load(&output, Some(&library.compiled())).map_err(|e| Failure::usage(e.to_string()))?;
        let loaded = Loaded::new(&guest, TEST_PROCESS, None, Bounds::default()).map_err(Failure::usage)?;
        let pattern = format!("-test.run={}", args.run);
        Ok(loaded.with_args(["-test.v", "-test.timeout=10m", &pattern]))
    });
    let _ = std::fs::remove_dir_all(&scratch);
    let loaded = built.inspect_err(|_| bar.finish_and_clear())?;
    let mut settings = Settings::default();
    super::programs::load(&file, &mut settings, console)?;
    settings.programs.set(TEST_PROCESS, Some(std::sync::Arc::new(loaded)));
    bar.set_prefix(args.package.clone());
    bar.set_length(args.seeds.end - args.seeds.start);
    sim::quiet_panics();
    let jobs = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let campaign =
        Campaign { file: &file, settings, seeds: args.seeds.clone(), jobs, stop_at_violation: false };
    let result = campaign.run(&|_| bar.inc(1)).map_err(|error| Failure::usage(error.to_string()));
    bar.finish_and_clear();
    let result = result?;
    let is_failed = |run: &&RunResult| run.findings_of(FindingKind::ProgramFailed).next().is_some();
    let (runs, failed) = (result.runs.len(), result.runs.iter().filter(is_failed).count());
    let Some(first) = result.runs.iter().find(is_failed) else {
        return Ok(Answer::Text(format!("ok: the tests of {} pass with {runs} seeds\n", args.package)));
    };
    let mut text = format!("FAIL: the tests of {} fail with {failed} of {runs} seeds\n", args.package);
    for finding in first.findings_of(FindingKind::ProgramFailed) {
        text += &format!("\nseed {}: {}\n", first.seed, finding.message);
    }
    let given =
        [("--run", Some(&args.run).filter(|run| !run.is_empty())), ("--scenario", args.scenario.as_ref())];
    let given: String =
        given.iter().filter_map(|(name, value)| Some(format!(" {name} '{}'", value.as_ref()?))).collect();
    let (package, seed) = (&args.package, first.seed);
    text += &format!("\nagain: seaworthy guest test {package}{given} --seeds {seed}..{}\n", seed + 1);
    Ok(Answer::Rendered { text, code: 1 })
}

fn build(args: &BuildArgs, library: &Library, console: &Console) -> Result<Answer, Failure> {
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
    let scratch = library.scratch(&std::process::id().to_string());
    let program = Program {
        folder: &here,
        package: &args.package,
        tests: false,
        linker_flags: "-s -w",
        output: &out,
        scratch: &scratch,
    };
    let bar = console.progress(&format!("building {}", args.package));
    let built = program.build();
    bar.finish_and_clear();
    let _ = std::fs::remove_dir_all(&scratch);
    built.map_err(|error| told(&error))?;
    let shown = out.strip_prefix(&here).unwrap_or(&out).display();
    Ok(Answer::Text(format!(
        "{shown} is built: seaworthy simulate SCENARIO --component NAME=guest:{shown}\n"
    )))
}

fn told(error: &BuildError) -> Failure {
    let failure = Failure::usage(error.to_string());
    match error {
        BuildError::NoGo => {
            failure.hint("install it from https://go.dev/dl, or your distribution's package golang")
        }
        _ => failure,
    }
}
