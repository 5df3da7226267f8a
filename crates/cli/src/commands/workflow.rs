//! `seaworthy workflow`: Test Workflows, checked, shown and run.

mod run;
pub(super) use run::{RunArgs, run_workflows};
mod show;

use super::Answer;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{Output, OutputArgs};
use clap::{Args, Subcommand};
use object::Value;
use report::{Chapter, Draft, Finding, ObjectRef, Outcome, Source, Table, plural};
use std::path::PathBuf;
use workflow::expression::Scope;
use workflow::run::agent;
use workflow::{Library, Plan, Manifest};

/// Run Test Workflows, Testkube's kinds, on this machine, in containers or in a cluster.
///
///   seaworthy workflow run smoke.yaml --config shop=shop.example.com
///   seaworthy workflow run workflows/ --only pod-health-check --runner cluster
///   seaworthy workflow lint workflows/
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct WorkflowArgs {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    Run(run::RunArgs),
    Lint(LintArgs),
    List(ListArgs),
    Show(show::ShowArgs),
    /// What this program does in the pods of workflows
    #[command(hide = true)]
    Inside {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        words: Vec<String>,
    },
}

/// The files with workflows.
#[derive(Args, Debug)]
pub(super) struct FilesArgs {
    /// Files with workflows, or folders of them
    #[arg(value_name = "PATH", required = true)]
    files: Vec<PathBuf>,

    /// Files or folders with what the workflows use: templates, other workflows, ConfigMaps and Secrets
    #[arg(long, value_name = "PATH")]
    with: Vec<PathBuf>,
}

/// Which of the workflows are meant, and with which parameters.
#[derive(Args, Debug)]
pub(super) struct ChoiceArgs {
    /// Take only the workflow of this name; may be given several times
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,

    /// Give a parameter a value
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_pair)]
    config: Vec<(String, String)>,
}

pub(in crate::commands) fn parse_pair(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(name, _)| !name.is_empty());
    pair.map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or_else(|| "write it as NAME=VALUE".to_owned())
}

impl FilesArgs {
    /// Reads all files; what is wrong with one that is only used is told, too.
    fn read(&self) -> Result<Library, Failure> {
        let mut library = Library::read(&self.files).map_err(Failure::usage)?;
        library.add_all(&self.with).map_err(Failure::usage)?;
        Ok(library)
    }

    /// Reads all files, in which nothing may be wrong.
    fn read_whole(&self) -> Result<Library, Failure> {
        let library = self.read()?;
        let Some(first) = library.errors.first() else { return Ok(library) };
        let more = library.errors.len() - 1;
        let failure = Failure::usage(first.to_string());
        Err(if more > 0 {
            failure.hint(format!("{more} more are told by seaworthy workflow lint"))
        } else {
            failure
        })
    }
}

/// Values of parameters, by their names.
type Given = Vec<(String, Value)>;

impl ChoiceArgs {
    /// Gives the workflows that are meant, each with its parameters.
    fn choose<'a>(&self, library: &'a Library) -> Result<Vec<(&'a Manifest, Given)>, Failure> {
        let own = &library.workflows[..library.own];
        let mut chosen: Vec<&Manifest> = Vec::new();
        for name in &self.only {
            chosen.push(library.workflow(name).map_err(Failure::usage)?);
        }
        let given: Vec<(String, Value)> =
            self.config.iter().map(|(name, value)| (name.clone(), Value::from(value))).collect();
        if !library.executions.is_empty() && self.only.is_empty() {
            let run = |execution: &'a Manifest| {
                let spec = &execution.value["spec"];
                let workflow = library
                    .workflow(spec["testWorkflow"]["name"].str())
                    .map_err(|why| Failure::usage(format!("{}: {why}", execution.file)))?;
                let own = spec["executionRequest"]["config"]
                    .entries()
                    .map(|(name, value)| (name.as_str().to_owned(), value.clone()));
                Ok((workflow, own.chain(given.clone()).collect()))
            };
            return library.executions.iter().map(run).collect();
        }
        if self.only.is_empty() {
            chosen.extend(own);
        }
        if chosen.is_empty() {
            return Err(Failure::usage("these files hold no TestWorkflow"));
        }
        Ok(chosen.into_iter().map(|workflow| (workflow, given.clone())).collect())
    }
}

/// Check files of workflows on all of their levels, and run nothing
#[derive(Args, Debug)]
struct LintArgs {
    #[command(flatten)]
    files: FilesArgs,

    #[command(flatten)]
    output: OutputArgs,
}

/// List the workflows and templates of files
#[derive(Args, Debug)]
struct ListArgs {
    #[command(flatten)]
    files: FilesArgs,

    #[command(flatten)]
    output: OutputArgs,
}

impl WorkflowArgs {
    /// Says how and where the answer is written.
    pub(super) fn output(&self) -> Output {
        match &self.what {
            What::Run(args) => args.output.output(),
            What::Lint(args) => args.output.output(),
            What::List(args) => args.output.output(),
            What::Show(_) | What::Inside { .. } => Output::terminal(),
        }
    }
}

pub(super) fn run(args: &WorkflowArgs, console: &Console) -> Result<Answer, Failure> {
    match &args.what {
        What::Run(args) => run::run(args, console),
        What::Lint(args) => lint(args),
        What::List(args) => list(args),
        What::Show(args) => show::run(args),
        What::Inside { words } => {
            agent::run(words).map(|()| Answer::Text(String::new())).map_err(Failure::usage)
        }
    }
}

fn lint(args: &LintArgs) -> Result<Answer, Failure> {
    let library = args.files.read()?;
    let mut told: Vec<(Outcome, String)> =
        library.errors.iter().map(|error| (Outcome::Fail, error.to_string())).collect();
    told.extend(library.warnings.iter().map(|warning| (Outcome::Warn, warning.to_string())));
    for workflow in &library.workflows[..library.own] {
        let is_known_bad = library.errors.iter().any(|error| error.file == workflow.file);
        // A parameter without a default is given when it is run.
        let given = workflow.value["spec"]["config"]
            .entries()
            .filter(|(_, parameter)| parameter["default"].is_null());
        let given: Vec<(String, Value)> = given
            .map(|(name, _)| (name.as_str().to_owned(), Value::from(format!("{{{{config.{name}}}}}"))))
            .collect();
        if let Err(why) = Plan::new(&library, workflow, &given, &Scope::default())
            && !is_known_bad
        {
            // What is not among these files may be in the cluster.
            let outcome = if why.contains("unknown template") { Outcome::Warn } else { Outcome::Fail };
            told.push((outcome, format!("{}: workflow {}: {why}", workflow.file, workflow.name)));
        }
    }
    told.sort_by_key(|(outcome, _)| std::cmp::Reverse(*outcome));
    let mut draft = Draft::new("workflow lint", Source::new("workflows", names(&args.files.files)));
    let mut chapter = Chapter::new("lint", "Files of workflows");
    chapter.headline = format!("Read were {}.", counts(&library));
    chapter.findings.extend(told.into_iter().map(|(outcome, text)| {
        let (place, message) = text.split_once(": ").unwrap_or(("", &text));
        let object = ObjectRef::new("testworkflows.testkube.io/v1", "TestWorkflow", "", place);
        Finding::new("WORKFLOW_INVALID", outcome, object, message)
    }));
    draft.chapters.push(chapter);
    Ok(Answer::Report(Box::new(draft.conclude())))
}

fn counts(library: &Library) -> String {
    format!(
        "{} and {}",
        plural(library.workflows.len(), "workflow"),
        plural(library.templates.len(), "template")
    )
}

fn names(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ")
}

fn list(args: &ListArgs) -> Result<Answer, Failure> {
    let library = args.files.read()?;
    let mut table = Table::new("Workflows", ["name", "kind", "parameters", "file"]);
    let kinds = [
        ("workflow", &library.workflows),
        ("template", &library.templates),
        ("execution", &library.executions),
    ];
    for (kind, written) in
        kinds.into_iter().flat_map(|(kind, list)| list.iter().map(move |written| (kind, written)))
    {
        let parameters = written.value["spec"]["config"].entries().map(|(name, parameter)| {
            if parameter["default"].is_null() { format!("{name} (required)") } else { name.to_string() }
        });
        let parameters = parameters.collect::<Vec<_>>().join(", ");
        table.rows.push(vec![written.name.clone(), kind.to_owned(), parameters, written.file.clone()]);
    }
    let mut chapter = Chapter::new("list", "Workflows");
    chapter.headline = format!("{}.", counts(&library));
    chapter.tables.push(table);
    let mut draft = Draft::new("workflow list", Source::new("workflows", names(&args.files.files)));
    draft.notes.extend(
        library
            .errors
            .first()
            .map(|error| format!("{error}; seaworthy workflow lint tells all that is wrong.")),
    );
    draft.chapters.push(chapter);
    Ok(Answer::Report(Box::new(draft.conclude())))
}
