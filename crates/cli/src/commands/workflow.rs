//! `seaworthy workflow`: lints, lists, shows and runs Test Workflows.

mod run;
pub(super) use run::{RunArgs, run_workflows};
mod show;

use crate::console::Console;
use crate::outcome::CommandOutput;
use crate::output::{Output, OutputArgs};
use crate::short_help::Brief;
use clap::{Args, Subcommand};
use document::DocumentError;
use object::{OrderBy, Value};
use pipeline::failure::Failure;
use report::{Chapter, Draft, Examined, Finding, Headline, Outcome, Source, Table, plural};
use std::path::PathBuf;
use workflow::run::agent;
use workflow::{Library, LookupError, Manifest, Plan, PlanError, workflow_ref};

const EXAMPLES: &str = "\
Examples:
  # Run a workflow on this machine
  seaworthy workflow run smoke.yaml --config url=https://shop.example.com

  # Validate all workflows in a directory
  seaworthy workflow lint workflows/";

const LINT_EXAMPLES: &str = "\
Examples:
  # Validate all workflows in a directory
  seaworthy workflow lint workflows/

  # Validate a workflow that uses templates from another directory
  seaworthy workflow lint smoke.yaml --with templates/";

const LIST_EXAMPLES: &str = "\
Examples:
  # List the workflows in a directory, with their parameters
  seaworthy workflow list workflows/

  # Get the list as JSON
  seaworthy workflow list workflows/ --format json";

/// Run and validate Test Workflows in Testkube's format
///
/// A workflow is a YAML file with steps, such as shell scripts and container commands. The steps can run on this machine, in
/// local containers or in a cluster. Testkube is not required.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct WorkflowArgs {
    #[command(subcommand)]
    command: WorkflowCommand,
}

#[derive(Debug, Subcommand)]
enum WorkflowCommand {
    Run(Box<run::RunArgs>),
    Lint(LintArgs),
    List(ListArgs),
    Show(show::ShowArgs),
    /// Internal: the agent in the pods of --runner cluster
    #[command(hide = true)]
    Inside {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        words: Vec<String>,
    },
}

/// The files with workflows.
#[derive(Args, Debug)]
pub(super) struct FilesArgs {
    /// Workflow files or directories
    #[arg(value_name = "PATH", required = true)]
    files: Vec<PathBuf>,

    /// Load the templates, ConfigMaps, Secrets or helper workflows that your workflows need from this path. Can be
    /// repeated
    #[arg(long, value_name = "PATH")]
    #[arg(brief = "Also load the templates in these files")]
    with: Vec<PathBuf>,
}

/// Which of the workflows are meant, and with which parameters.
#[derive(Args, Debug)]
pub(super) struct ChoiceArgs {
    /// Select only the workflow with this name (repeatable)
    #[arg(long, value_name = "NAME")]
    #[arg(brief = "Select only this workflow")]
    only: Vec<String>,

    /// Set a parameter of the workflow (repeatable)
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_pair)]
    #[arg(brief = "Set a parameter")]
    config: Vec<(String, String)>,
}

pub(in crate::commands) fn parse_pair(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(name, _)| !name.is_empty());
    pair.map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or_else(|| "expected NAME=VALUE".to_owned())
}

/// Turns an error of the workflow library into a usage failure.
pub(super) fn usage(error: impl std::error::Error) -> Failure {
    Failure::usage(error.to_string())
}

impl FilesArgs {
    /// Reads all files, including those of `--with`. Validation errors are recorded in the library.
    fn read(&self) -> Result<Library, Failure> {
        let mut library = Library::read(&self.files).map_err(usage)?;
        library.add_all(&self.with).map_err(usage)?;
        Ok(library)
    }

    /// Reads all files, and fails if any is invalid.
    fn read_valid(&self) -> Result<Library, Failure> {
        let library = self.read()?;
        let Some(first) = library.errors.first() else { return Ok(library) };
        let more = library.errors.len() - 1;
        let failure = Failure::usage(first.to_string());
        Err(if more > 0 {
            failure.hint(format!(
                "run seaworthy workflow lint on the same files to see {}",
                plural(more, "more error")
            ))
        } else {
            failure
        })
    }
}

/// Parameter names and values.
type Overrides = Vec<(String, Value)>;

impl ChoiceArgs {
    /// Returns the selected workflows, each with its parameter values.
    fn choose<'a>(&self, library: &'a Library) -> Result<Vec<(&'a Manifest, Overrides)>, Failure> {
        let own = library.primary_workflows();
        let mut chosen: Vec<&Manifest> = Vec::new();
        for name in &self.only {
            chosen.push(library.workflow(name).map_err(usage)?);
        }
        let overrides: Vec<(String, Value)> =
            self.config.iter().map(|(name, value)| (name.clone(), Value::from(value))).collect();
        if !library.executions.is_empty() && self.only.is_empty() {
            let run = |execution: &'a Manifest| {
                let spec = &execution.value["spec"];
                let workflow = library
                    .workflow(spec["testWorkflow"]["name"].str())
                    .map_err(|error| Failure::usage(format!("{}: {error}", execution.file)))?;
                let own = spec["executionRequest"]["config"]
                    .entries()
                    .filter(|(name, _)| workflow.takes_parameter(name.as_str()))
                    .map(|(name, value)| (name.as_str().to_owned(), value.clone()));
                Ok((workflow, own.chain(overrides.clone()).collect()))
            };
            return library.executions.iter().map(run).collect();
        }
        if self.only.is_empty() {
            chosen.extend(own);
        }
        if chosen.is_empty() {
            return Err(Failure::usage("no TestWorkflow found in the given files"));
        }
        Ok(chosen.into_iter().map(|workflow| (workflow, overrides.clone())).collect())
    }
}

/// Validate workflow files without running them
#[derive(Args, Debug)]
#[command(after_help = LINT_EXAMPLES)]
struct LintArgs {
    #[command(flatten)]
    files: FilesArgs,

    #[command(flatten)]
    output: OutputArgs,
}

/// List the workflows and templates in files
#[derive(Args, Debug)]
#[command(after_help = LIST_EXAMPLES)]
struct ListArgs {
    #[command(flatten)]
    files: FilesArgs,

    #[command(flatten)]
    output: OutputArgs,
}

impl WorkflowArgs {
    /// Returns the format and destination of the output.
    pub(crate) fn output(&self) -> Output {
        match &self.command {
            WorkflowCommand::Run(args) => args.output.output(),
            WorkflowCommand::Lint(args) => args.output.output(),
            WorkflowCommand::List(args) => args.output.output(),
            WorkflowCommand::Show(_) | WorkflowCommand::Inside { .. } => Output::terminal(),
        }
    }
}

pub(crate) fn run(args: &WorkflowArgs, console: &Console) -> Result<CommandOutput, Failure> {
    match &args.command {
        WorkflowCommand::Run(args) => run::run(args, console),
        WorkflowCommand::Lint(args) => lint(args),
        WorkflowCommand::List(args) => list(args),
        WorkflowCommand::Show(args) => show::run(args),
        WorkflowCommand::Inside { words } => agent::run(words, crate::runtime::handle())
            .map(|()| CommandOutput::Text(String::new()))
            .map_err(usage),
    }
}

fn lint(args: &LintArgs) -> Result<CommandOutput, Failure> {
    let mut library = Library::read(&args.files.files).map_err(usage)?;
    let kinds = [&library.workflows, &library.templates, &library.executions, &library.triggers];
    let manifests: usize = kinds.iter().map(|manifests| manifests.len()).sum();
    if manifests == 0 && library.errors.is_empty() {
        return Err(Failure::usage(format!(
            "no TestWorkflow, TestWorkflowTemplate or TestTrigger found in {}",
            display_paths(&args.files.files)
        ))
        .hint("a workflow starts with `apiVersion: testworkflows.testkube.io/v1` and `kind: TestWorkflow`"));
    }
    library.add_all(&args.files.with).map_err(usage)?;

    let document_problem = |outcome: Outcome, error: &DocumentError| {
        let position = error.position.map(|position| format!(":{}:{}", position.line, position.column));
        (outcome, error.file.clone() + &position.unwrap_or_default(), error.message.clone())
    };
    let mut problems: Vec<_> = library
        .errors
        .iter()
        .chain(&library.lint_errors)
        .map(|error| document_problem(Outcome::Fail, error))
        .collect();
    problems.extend(library.warnings.iter().map(|warning| document_problem(Outcome::Warn, warning)));

    for workflow in library.primary_workflows() {
        // Errors in the file itself are already in the list.
        let has_file_errors = library.errors.iter().any(|error| error.file == workflow.file);
        if let Err(error) = Plan::check(&library, workflow)
            && !has_file_errors
        {
            // A template that is not in these files may exist in the cluster.
            let outcome = match error.root_cause() {
                PlanError::Lookup(LookupError::UnknownTemplate { .. }) => Outcome::Warn,
                _ => Outcome::Fail,
            };
            problems.push((outcome, workflow.file.clone(), format!("workflow {}: {error}", workflow.name)));
        }
    }

    for trigger in &library.triggers {
        if let Err(error) = daemon::check_trigger(&trigger.value) {
            let outcome = if error.is_unsupported() { Outcome::Warn } else { Outcome::Fail };
            problems.push((outcome, trigger.file.clone(), format!("TestTrigger {}: {error}", trigger.name)));
        }
    }
    problems.order_by_key(|(outcome, ..)| std::cmp::Reverse(*outcome));

    let mut draft = Draft::new("workflow lint", Source::new("workflows", display_paths(&args.files.files)));
    let mut chapter = Chapter::new("lint", "Workflow files", Examined::count(manifests, "manifest"));
    chapter.headline = format!("Checked {}.", counts(&library));
    let errors = problems.iter().filter(|(outcome, ..)| *outcome == Outcome::Fail).count();
    draft.headline = Headline::default()
        .passed(format!("No errors in {}", counts(&library)))
        .failed(format!("Found {} in the workflow files", plural(errors, "error")));
    chapter.findings.extend(problems.into_iter().map(|(outcome, location, message)| {
        Finding::new(
            workflow::codes::WORKFLOW_INVALID,
            outcome,
            workflow_ref(&location),
            message.replace('\n', " "),
        )
        .shown_as(location)
    }));
    draft.chapters.push(chapter);
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

fn counts(library: &Library) -> String {
    let mut parts = vec![plural(library.workflows.len(), "workflow")];
    for (manifests, noun) in [(&library.templates, "template"), (&library.triggers, "trigger")] {
        parts.extend((!manifests.is_empty()).then(|| plural(manifests.len(), noun)));
    }
    let last = parts.pop().unwrap_or_default();
    if parts.is_empty() { last } else { format!("{} and {last}", parts.join(", ")) }
}

/// Passes a report to the workflow step that runs this command, if there is one.
pub(crate) fn report_to_step(report: &report::Report, exit_code: u8) {
    let Some(directory) = std::env::var_os(workflow::run::STEP_OUTPUTS_VARIABLE) else { return };
    let command_line = format!("{:?}", std::env::args_os().collect::<Vec<_>>());
    if let Err(error) = workflow::run::leave_report(directory.as_ref(), &command_line, report, exit_code == 0)
    {
        tracing::debug!(%error, "could not pass the report to the workflow step");
    }
}

pub(super) fn display_paths(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ")
}

fn list(args: &ListArgs) -> Result<CommandOutput, Failure> {
    let library = args.files.read()?;
    let mut table = Table::new("Workflows", ["name", "kind", "parameters", "file"]);
    let kinds = [
        ("workflow", &library.workflows),
        ("template", &library.templates),
        ("execution", &library.executions),
    ];
    for (kind, manifest) in
        kinds.into_iter().flat_map(|(kind, list)| list.iter().map(move |manifest| (kind, manifest)))
    {
        let parameters = manifest.value["spec"]["config"].entries().map(|(name, parameter)| {
            if parameter["default"].is_null() { format!("{name} (required)") } else { name.to_string() }
        });
        let parameters = parameters.collect::<Vec<_>>().join(", ");
        table.rows.push(vec![manifest.name.clone(), kind.to_owned(), parameters, manifest.file.clone()]);
    }
    let mut chapter = Chapter::new("list", "Workflows", Examined::count(table.rows.len(), "manifest"));
    chapter.tables.push(table);
    let mut draft = Draft::new("workflow list", Source::new("workflows", display_paths(&args.files.files)));
    draft.headline = Headline::default().passed(format!("Found {}", counts(&library)));
    draft.notes.extend(
        library
            .errors
            .first()
            .map(|error| format!("{error}; run seaworthy workflow lint to see all errors.")),
    );
    draft.chapters.push(chapter);
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}
