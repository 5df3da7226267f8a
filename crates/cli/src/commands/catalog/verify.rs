//! `seaworthy catalog verify`: checks entries against the policy and runs them on their fixtures.

use super::command_roles;
use crate::commands::CommandOutput;
use crate::commands::workflow::{display_paths, usage};
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{OutputArgs, print_stderr};
use clap::Args;
use object::Value;
use report::{Draft, Source};
use scenario::ScenarioBuilder;
use schema::KubernetesVersion;
use std::path::PathBuf;
use workflow::catalog::{FixtureOutcome, Verifier};
use workflow::{Library, Manifest};

/// Judge files of a catalogue: images fixed, nothing installed, no privileges without a reason; and run each entry on simulated clusters
///
/// Beside NAME.yaml, NAME.fixtures.yaml describes a healthy cluster, a broken one, and one that only looks broken.
#[derive(Args, Debug)]
pub(super) struct VerifyArgs {
    /// Files with workflows, or folders of them
    #[arg(value_name = "PATH", default_value = "catalog")]
    paths: Vec<PathBuf>,

    /// Verify only the entry of this name; may be given several times
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(super) fn run(args: &VerifyArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let library = Library::read(&args.paths).map_err(usage)?;
    if let Some(error) = library.errors.iter().chain(&library.warnings).next() {
        return Err(Failure::usage(error.to_string()).hint("seaworthy workflow lint tells all that is wrong"));
    }
    let chosen = |workflow: &&Manifest| args.only.is_empty() || args.only.contains(&workflow.name);
    let workflows: Vec<&Manifest> = library.workflows.iter().filter(chosen).collect();
    if workflows.is_empty() {
        return Err(Failure::usage("there is no such workflow"));
    }
    let program = std::env::current_exe().map_err(|error| Failure::internal(error.to_string()))?;
    let on_fixture = |outcome: FixtureOutcome<'_>| {
        if !console.quiet {
            let FixtureOutcome { workflow, fixture, is_as_expected, duration } = outcome;
            let result = if is_as_expected { "as it should" } else { "not as it should" };
            print_stderr(&format!(
                "{workflow} on a cluster that is {fixture}: {result} ({:.1} s)",
                duration.as_secs_f64()
            ));
        }
    };
    let verifier = Verifier {
        program: &program,
        command_roles: &command_roles,
        scenario: &fixture_scenario,
        on_fixture: &on_fixture,
    };
    let mut draft = Draft::new("catalog verify", Source::new("workflows", display_paths(&args.paths)));
    draft.chapters.push(verifier.verify(&library, &workflows));
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

/// Returns the scenario of a three-node cluster with the given sections.
fn fixture_scenario(sections: &Value) -> String {
    let base = ScenarioBuilder::new("fixture", "A fixture").version(KubernetesVersion::V1_36).nodes(3);
    sections
        .entries()
        .fold(base, |scenario, (name, section)| scenario.section(name.as_str(), section.clone()))
        .to_text()
}
