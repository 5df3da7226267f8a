//! `seaworthy rules`: writes and tests rule files.

use crate::outcome::CommandOutput;
use crate::short_help::Brief;
use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand};
use pipeline::failure::Failure;
use pipeline::{files, user_tests};
use rules::OPERATOR_FILES;
use std::path::PathBuf;

const TEMPLATE: &str = include_str!("rules/template.yaml");
const DEFAULT_FILE: &str = "rules.yaml";

const EXAMPLES: &str = "\
Examples:
  # Write an example rule file, test it, and check the cluster with it
  seaworthy rules new rules.yaml
  seaworthy rules test rules.yaml
  seaworthy check --rules rules.yaml";

const NEW_EXAMPLES: &str = "\
Examples:
  # Write rules.yaml with one example rule and its tests
  seaworthy rules new

  # Start from the built-in rules for cert-manager
  seaworthy rules new certificates.yaml --from cert-manager";

const TEST_EXAMPLES: &str = "\
Examples:
  # Run the tests in rules.yaml
  seaworthy rules test

  # Run the tests of every rule file in a directory
  seaworthy rules test policies/

Exit codes:
  0  All tests passed.
  1  A test failed.
  2  A rule file is invalid.
  3  The rule files have no tests.";

/// Write and test your own rules
///
/// A rule file is a YAML file with conditions in CEL (Common Expression Language). To check a cluster with a rule file,
/// run `seaworthy check --rules FILE`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct RulesArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    New(NewArgs),
    Test(TestArgs),
}

/// Write an example rule file to start from
#[derive(Args, Debug)]
#[command(after_help = NEW_EXAMPLES)]
struct NewArgs {
    /// The rule file to create
    #[arg(value_name = "FILE", default_value = DEFAULT_FILE)]
    path: PathBuf,

    /// Copy Seaworthy's built-in rules for this operator, instead of the example rule
    #[arg(long, value_name = "OPERATOR", value_parser = PossibleValuesParser::new(operators().map(|(name, _)| name)))]
    #[arg(brief = "Start from the built-in rules for this operator")]
    from: Option<String>,
}

/// Run rules against the example objects in their file
///
/// Each entry under `tests` in a rule file has example objects and the findings that the rules must report for them.
/// The command needs no cluster.
#[derive(Args, Debug)]
#[command(after_help = TEST_EXAMPLES)]
struct TestArgs {
    /// The rule files to test, or directories that contain rule files
    #[arg(value_name = "PATH", default_value = DEFAULT_FILE)]
    #[arg(brief = "Rule files or directories")]
    paths: Vec<PathBuf>,
}

fn operators() -> impl Iterator<Item = (&'static str, &'static str)> {
    OPERATOR_FILES.iter().map(|(file, text)| (file.trim_end_matches(".yaml"), *text))
}

pub(crate) fn run(args: &RulesArgs) -> Result<CommandOutput, Failure> {
    match &args.action {
        Action::New(args) => new(args),
        Action::Test(args) => test(args),
    }
}

fn new(args: &NewArgs) -> Result<CommandOutput, Failure> {
    if args.path.exists() {
        return Err(Failure::usage(format!("{} already exists", args.path.display()))
            .hint("choose another name, as in `seaworthy rules new more-rules.yaml`"));
    }
    let built_in = operators().find(|(name, _)| args.from.as_deref() == Some(name));
    files::write(&args.path, built_in.map_or(TEMPLATE, |(_, text)| text))?;
    let path = files::quoted(&args.path);
    Ok(CommandOutput::Text(format!(
        "Wrote {path}\nTest the rules:   seaworthy rules test {path}\nCheck a cluster:  seaworthy check --rules {path}\n"
    )))
}

fn test(args: &TestArgs) -> Result<CommandOutput, Failure> {
    user_tests::of_rules(&args.paths).map(CommandOutput::from)
}
