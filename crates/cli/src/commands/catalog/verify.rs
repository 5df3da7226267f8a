//! `seaworthy catalog verify`: checks entries against the policy and runs them on their fixtures.

use crate::commands::workflow::{display_paths, usage};
use crate::console::{Console, print_stderr};
use crate::outcome::CommandOutput;
use crate::output::OutputArgs;
use crate::short_help::Brief;
use api::rbac::Role;
use clap::Args;
use object::Value;
use pipeline::failure::Failure;
use report::{Draft, Headline, Source, plural};
use scenario::ScenarioBuilder;
use schema::KubernetesVersion;
use std::path::PathBuf;
use workflow::catalog::{FixtureOutcome, Verifier};
use workflow::{Library, Manifest};

const EXAMPLES: &str = "\
Examples:
  # Verify all workflows in a directory
  seaworthy catalog verify my-catalog/

  # Verify one workflow, and show its output if a fixture fails
  seaworthy catalog verify my-catalog/ --only node-health -v";

/// Test workflows before you publish them in a catalog
///
/// Each workflow must meet a security policy: images are pinned by digest, nothing is installed at run time, and each
/// privilege has a stated reason. The workflow NAME.yaml is then run on the simulated clusters that NAME.fixtures.yaml
/// describes: a healthy cluster, a broken cluster, and a healthy cluster that looks broken.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(super) struct VerifyArgs {
    /// The workflow files to verify, or directories that contain workflow files
    #[arg(value_name = "PATH", default_value = "catalog")]
    #[arg(brief = "Workflow files or directories")]
    paths: Vec<PathBuf>,

    /// Verify only the workflow with this name (repeatable)
    #[arg(long, value_name = "NAME")]
    #[arg(brief = "Verify only this workflow")]
    only: Vec<String>,

    #[command(flatten)]
    pub output: OutputArgs,
}

/// Returns the roles that one command line of a workflow needs.
pub(crate) type CommandRoles = fn(&[String]) -> Result<Vec<Role>, Box<dyn std::error::Error + Send + Sync>>;

pub(super) fn run(
    args: &VerifyArgs,
    console: &Console,
    command_roles: CommandRoles,
) -> Result<CommandOutput, Failure> {
    let library = Library::read(&args.paths).map_err(usage)?;
    if let Some(error) = library.errors.iter().chain(&library.warnings).next() {
        return Err(Failure::usage(error.to_string())
            .hint("run seaworthy workflow lint on the same files to see all errors"));
    }

    let is_selected = |workflow: &&Manifest| args.only.is_empty() || args.only.contains(&workflow.name);
    let workflows: Vec<&Manifest> = library.workflows.iter().filter(is_selected).collect();
    if workflows.is_empty() {
        return Err(Failure::usage(match args.only.first() {
            Some(name) => format!("no TestWorkflow {name:?} found in {}", display_paths(&args.paths)),
            None => format!("no TestWorkflow found in {}", display_paths(&args.paths)),
        }));
    }

    let program = std::env::current_exe().map_err(|error| Failure::internal(error.to_string()))?;
    let on_fixture = |outcome: FixtureOutcome<'_>| {
        if !console.quiet {
            let FixtureOutcome { workflow, fixture, is_as_expected, duration } = outcome;
            let result = if is_as_expected { "ok" } else { "unexpected result" };
            print_stderr(&format!(
                "{workflow}, fixture {fixture:?}: {result} ({:.1}s)",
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
    let chapter = verifier.verify(&library, &workflows);
    let problems = chapter.checks.iter().map(|check| check.findings.len()).sum();
    draft.headline = Headline::default()
        .passed(format!("Verified {}", chapter.headline))
        .failed(format!("Verification found {}", plural(problems, "problem")));
    draft.chapters.push(chapter);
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
