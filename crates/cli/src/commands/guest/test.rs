//! `seaworthy guest test`: the tests of a Go package, inside the simulation.

use crate::commands::programs;
use crate::commands::scenario_input::{manifests, read};
use crate::commands::simulate::seeds;
use crate::commands::time_limit::TimeLimit;
use crate::console::Console;
use crate::outcome::CommandOutput;
use crate::short_help::Brief;
use clap::Args;
use controlplane::{Hosting, Placeholder};
use guest::go::Program;
use guest::{Container, Library, LoadedProgram};
use pipeline::failure::Failure;
use pipeline::user_tests::GoTests;
use scenario::{Campaign, ScenarioBuilder, ScenarioFile, Settings};
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const EXAMPLES: &str = "\
Examples:
  # Run the controller tests with 100 seeds
  seaworthy guest test ./internal/controller --seeds 100

  # Run them as envtest does, without the Kubernetes controllers
  seaworthy guest test ./internal/controller --no-controllers

  # Run one test under the faults of a scenario
  seaworthy guest test ./internal/controller --run TestSync --scenario f.yaml";

/// Run a Go package's tests on a simulated cluster
///
/// Runs ordinary Go tests once for each random seed. In the tests, `ctrl.GetConfigOrDie()`, envtest and
/// `rest.InClusterConfig()` connect to a simulated cluster with three nodes, the Kubernetes controllers, and the CRDs
/// in config/crd/bases. `time.Sleep` takes no real time.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(super) struct TestArgs {
    /// The Go package to test, such as ./internal/controller
    #[arg(value_name = "PACKAGE", default_value = ".")]
    package: String,

    /// Run only the Go tests whose names match this pattern, like `go test -run`
    #[arg(long, value_name = "PATTERN", default_value = "")]
    #[arg(brief = "Run only the tests that match this pattern")]
    run: String,

    /// Run the Go tests this many times, each time with a different random seed
    #[arg(long, value_name = "N|A..B", default_value = "20", value_parser = seeds)]
    #[arg(brief = "Run the tests with this many seeds")]
    seeds: Range<u64>,

    /// The scenario file that defines the simulated cluster and the failures to inject during the Go tests
    #[arg(long, value_name = "FILE")]
    #[arg(brief = "The simulated cluster and its faults")]
    scenario: Option<String>,

    /// Run without nodes, the scheduler and the Kubernetes controllers, as envtest does. Use this if your tests write the
    /// status of Pods, Deployments or StatefulSets themselves
    #[arg(long, conflicts_with = "scenario")]
    #[arg(brief = "Run without nodes and controllers")]
    no_controllers: bool,

    #[command(flatten)]
    go: super::GoArgs,

    #[command(flatten)]
    limit: TimeLimit,
}

/// The process name of the tests, which faults refer to.
const TEST_PROCESS: &str = "go-test";
/// A little more than `-test.timeout`, so that Go reports a test that hangs.
const TESTS_TIME_MAX: Duration = Duration::from_mins(11);
/// Where kubebuilder puts CRDs and webhook configurations, and where envtest looks for them.
const DEFINITIONS: &str = "config/crd/bases";
const WEBHOOKS: &str = "config/webhook";

pub(super) fn run(
    args: &TestArgs,
    library: &mut Library,
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let here = std::env::current_dir()
        .map_err(|error| Failure::usage(format!("cannot read the current directory: {error}")))?;
    let root = here.ancestors().find(|directory| directory.join("go.mod").is_file()).unwrap_or(&here);
    let file = match &args.scenario {
        Some(name) => read(name)?,
        None => default_scenario(root, args.no_controllers)?,
    };
    // Report an invalid scenario before building anything.
    let mut settings = Settings::default();
    settings.programs.set(TEST_PROCESS, Some(Arc::new(Placeholder)));
    settings.programs.host(TEST_PROCESS, Hosting { must_end: true, ..Hosting::default() });
    programs::load(&file, &mut settings, console)?;
    let bar = console.progress(&format!("building the tests of {}", args.package));
    let loaded = build(args, &here, root, library).inspect_err(|_| bar.finish_and_clear())?;
    settings.programs.set(TEST_PROCESS, Some(Arc::new(loaded)));
    args.limit.watch(&mut settings, &bar);
    bar.set_prefix(args.package.clone());
    bar.set_length(args.seeds.end - args.seeds.start);
    sim::quiet_panics();
    let jobs = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let campaign =
        Campaign { file: &file, settings, seeds: args.seeds.clone(), jobs, stop_at_violation: false };
    let result = campaign.run(&|_| bar.inc(1)).map_err(|error| Failure::usage(error.to_string()));
    bar.finish_and_clear();

    let tests = GoTests {
        package: &args.package,
        options: &repeated_options(args),
        has_default_cluster: !args.no_controllers && args.scenario.is_none(),
    };
    Ok(tests.summarize(&result?.runs).into())
}

/// Returns the scenario for tests that name none: a cluster with the CRDs of the module.
fn default_scenario(root: &Path, is_like_envtest: bool) -> Result<ScenarioFile, Failure> {
    let scenario = ScenarioBuilder::new("go-test", "The tests of a Go package").liveness(TESTS_TIME_MAX);
    let mut scenario = if is_like_envtest {
        // envtest turns off the admission plugin ServiceAccount. Here it is on, so pods need the default ServiceAccount.
        let topology = object::value!({
            "controllers": ["serviceaccount-controller"], "schedulers": 0, "kubelets": false, "provisioner": false,
        });
        // Without a property, the deadline for liveness does not extend the run.
        scenario.section("topology", topology).run_length(TESTS_TIME_MAX)
    } else {
        scenario.nodes(3).property("no-orphans")
    };
    let crds = root.join(DEFINITIONS);
    if crds.is_dir() {
        let invalid = |error: &dyn std::error::Error| Failure::usage(format!("{DEFINITIONS}: {error}"));
        let text = manifests(&crds).map_err(|error| invalid(&error))?;
        scenario = scenario.crds(object::yaml::parse_all(&text).map_err(|error| invalid(&error))?);
    }
    scenario.build().map_err(|error| Failure::usage(error.to_string()))
}

fn build(args: &TestArgs, here: &Path, root: &Path, library: &mut Library) -> Result<LoadedProgram, Failure> {
    let mut container = Container::named(TEST_PROCESS);
    container.args =
        ["-test.v", "-test.timeout=10m", &format!("-test.run={}", args.run)].map(str::to_owned).into();
    container.environment =
        ["USE_EXISTING_CLUSTER", "GINKGO_NO_COLOR"].map(|name| (name.to_owned(), "true".to_owned())).into();
    // The tests run in the root directory, so relative paths with any number of `..` find these files.
    for directory in [DEFINITIONS, WEBHOOKS] {
        container.files.extend(
            manifests(&root.join(directory)).map(|text| (format!("/{directory}/manifests.yaml"), text)),
        );
    }
    let directory = library.scratch().map_err(|error| super::build_failure(&error))?;
    let scratch = directory.path();
    let output = &scratch.join("tests.wasm");
    let program = Program {
        directory: here,
        package: &args.package,
        tests: true,
        options: args.go.options(),
        scratch,
        checked: &library.checked(),
    };
    let built = program.check().and_then(|checked| checked.compile(output));
    built.map_err(|error| super::build_failure(&error))?;
    library.program(container, "tests.wasm", scratch).map_err(|error| Failure::usage(error.to_string()))
}

/// Returns the options that a command needs to repeat these tests.
fn repeated_options(args: &TestArgs) -> String {
    let given = [
        ("--run", Some(&args.run).filter(|run| !run.is_empty())),
        ("--scenario", args.scenario.as_ref()),
        ("--tags", args.go.tags.as_ref()),
        ("--ldflags", args.go.ldflags.as_ref()),
    ];
    let mut given: String = given
        .iter()
        .filter_map(|(name, value)| Some(format!(" {name} {}", redact::shell_word(value.as_ref()?))))
        .collect();
    if args.no_controllers {
        given += " --no-controllers";
    }
    given
}
