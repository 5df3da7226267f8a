//! `seaworthy steps`: runs a file of steps against a live cluster.

use super::probe::fetch;
use crate::console::{Console, print_stderr};
use crate::help::EXIT_CODES;
use crate::outcome::CommandOutput;
use crate::output::OutputArgs;
use crate::runtime::block_on;
use crate::short_help::Brief;
use crate::sources::{SourceArgs, parse_duration};
use api::rbac::Role;
use clap::Args;
use object::yaml;
use pipeline::failure::Failure;
use pipeline::files;
use probe::ProbeSpec;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use steps::{Action, Step, StepOutcome, StepsFile};

const FILE_BYTES_MAX: u64 = 16 << 20;

const EXAMPLES: &str = "\
Examples:
  # Run the steps of a file on the staging cluster
  seaworthy steps failover.yaml --context staging

  # Print the RBAC roles that the steps need
  seaworthy steps failover.yaml --rbac

  # Also check that a database loses no writes during the steps
  seaworthy steps failover.yaml --writes-to env:DATABASE_URL";

/// Run a file of steps against a live cluster
///
/// The YAML file has `kind: Steps` and lists actions such as create, patch, delete, drain, waitFor and check. The steps
/// run in order, and the run stops at the first step that fails. The steps can change the cluster.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct StepsArgs {
    /// The YAML file (`kind: Steps`) that lists the steps to run
    #[arg(brief = "The YAML file with the steps")]
    file: PathBuf,

    /// Print the minimal RBAC roles needed to run the steps in the YAML file, and exit
    #[arg(long)]
    #[arg(brief = "Print the roles that the steps need")]
    rbac: bool,

    /// Read your own rules from this file or directory, so that `check` steps can name their codes. Can be repeated
    #[arg(long, value_name = "PATH")]
    rules: Vec<PathBuf>,

    /// Record the UID of each object that Seaworthy creates in this file. Seaworthy then refuses to delete objects that
    /// are not in the file
    #[arg(long, value_name = "FILE")]
    created: Option<PathBuf>,

    /// Write to the database at this URL while the steps run, and check that no acknowledged write is lost
    #[arg(long, value_name = "TARGET", help_heading = "Database writes")]
    #[arg(brief = "Write to this database while the steps run")]
    writes_to: Option<String>,

    /// The longest time for which the database may stop accepting writes, for example during a failover. Select the
    /// database with --writes-to
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "60s", help_heading = "Database writes")]
    pause_max: Duration,

    #[command(flatten)]
    source: SourceArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

impl StepsArgs {
    /// Returns the roles that `--rbac` prints.
    pub(super) fn roles(&self) -> Result<Vec<Role>, Failure> {
        let secret = self.writes_to.as_deref().and_then(|address| address.strip_prefix("secret:"));
        let mut parts = secret.unwrap_or_default().split('/');
        let secret = parts.next().zip(parts.next());
        self.with_file(|_, steps| Ok(steps::roles("seaworthy-steps", steps, secret)))
    }

    /// Reads and validates the file without contacting a cluster, and passes it to `then` with its steps.
    fn with_file<T>(
        &self,
        then: impl FnOnce(&StepsFile<'_>, &[Step]) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let name = self.file.display().to_string();
        let text = files::read(&self.file, FILE_BYTES_MAX)?;
        let load = |path: &str| {
            let beside = self.file.parent().unwrap_or(Path::new("")).join(path);
            files::read(&beside, FILE_BYTES_MAX)
                .map_err(|failure| steps::LoadError::Read(failure.message.into()))
        };
        let user_rules = pipeline::rule_files::read(&self.rules)?;
        let file = StepsFile { name: &name, text: &text, load: &load, user_rules: &user_rules };
        let steps = file.read(&file.custom_resources()).map_err(|error| Failure::usage(error.to_string()))?;
        let is_bulk = |step: &&Step| matches!(step.action, Action::DeleteAll { .. });
        if let Some(step) = steps.iter().find(is_bulk).filter(|_| self.created.is_some()) {
            return Err(Failure::usage(format!(
                "{name}: step {:?}: `deleteAll` could delete objects that the test did not create, so it cannot be used with --created",
                step.name
            ))
            .hint("replace deleteAll with `delete` steps that name each object, or remove --created"));
        }
        then(&file, &steps)
    }
}

pub(crate) fn run(args: &StepsArgs, console: &Console) -> Result<CommandOutput, Failure> {
    if args.rbac {
        let document = |role: &Role| format!("---\n{}", yaml::to_string(&role.to_value()));
        let roles = args.roles()?;
        return Ok(CommandOutput::Roles { text: roles.iter().map(document).collect(), roles });
    }
    args.with_file(|file, steps| run_file(args, file, steps, console))
}

/// Returns the resources that all checks and the user's rules read.
pub(super) fn reads(user_rules: &rules::RuleSet) -> BTreeSet<String> {
    let built_in = rules::ALL.iter().flat_map(|check| check.reads).map(ToString::to_string);
    built_in.chain(user_rules.reads()).collect()
}

fn run_file(
    args: &StepsArgs,
    file: &StepsFile<'_>,
    steps: &[Step],
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let resources = reads(file.user_rules);
    let resources: Vec<&str> = resources.iter().map(String::as_str).collect();
    let progress = |step: &StepOutcome| {
        if !console.quiet {
            let result = step
                .failure
                .as_ref()
                .map_or_else(|| "passed".to_owned(), |reason| format!("failed: {reason}"));
            print_stderr(&format!("step {:?} {result}", step.name));
        }
    };

    let database = args.writes_to.as_deref().filter(|address| !address.is_empty()).map(|address| {
        let request = ProbeSpec::default().at(address);
        request
            .target(&|reference| fetch(reference, &args.source))
            .map_err(|error| Failure::usage(error.to_string()))
    });
    let database = database.transpose()?;

    // With `--writes-to`, a second thread keeps writing to the database until the steps have finished.
    let are_steps_done = AtomicBool::new(false);
    let (draft, written) = std::thread::scope(|scope| {
        let writer = database.as_ref().map(|target| {
            scope.spawn(|| block_on(probe::check_writes(target, args.pause_max, &are_steps_done)))
        });
        let draft = block_on(pipeline::steps_file::run(
            &args.source.input().access(),
            &resources,
            file,
            steps,
            args.created.as_deref(),
            &progress,
        ));
        are_steps_done.store(true, Ordering::Relaxed);
        (draft, writer.map(|writer| writer.join()))
    });

    let mut draft = draft?;
    let written = written.map(|written| {
        written.map_err(|_| Failure::internal("the thread that writes to the database crashed"))
    });

    draft.chapters.extend(written.transpose()?);
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}
