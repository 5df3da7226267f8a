//! `seaworthy catalog`: lists, shows, runs and verifies the built-in workflows.

mod verify;

use super::workflow;
use super::workflow::{RunArgs, run_workflows, usage};
use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::image::Image;
use crate::outcome::CommandOutput;
use crate::output::{Output, OutputArgs};
use crate::short_help::Brief;
use ::workflow::Library;
use ::workflow::catalog::{self, ENTRIES, Entry};
use api::rbac::Role;
use clap::{Args, Subcommand};
use object::{Value, yaml};
use pipeline::failure::Failure;
use report::{Chapter, Draft, Examined, Headline, Source, Table};
use verify::CommandRoles;

const EXAMPLES: &str = "\
Examples:
  # List the built-in workflows
  seaworthy catalog list

  # Run a built-in workflow on the staging cluster
  seaworthy catalog run pod-health --context staging";

const LIST_EXAMPLES: &str = "\
Examples:
  # List the built-in workflows
  seaworthy catalog list

  # Get the list as JSON
  seaworthy catalog list --format json";

const RUN_EXAMPLES: &str = "\
Examples:
  # Run two workflows on the current cluster
  seaworthy catalog run pod-health node-health

  # Set a parameter of a workflow
  seaworthy catalog run policy-denies --config namespace=shop";

const SHOW_EXAMPLES: &str = "\
Examples:
  # Print a workflow with its parameters and steps
  seaworthy catalog show pod-health

  # Print the ServiceAccount and RBAC roles that a workflow needs
  seaworthy catalog show pod-health --rbac -n testkube";

/// List, show, run and verify the built-in workflows
///
/// The catalog is the set of Test Workflows that come with Seaworthy, such as a certificate renewal, a database failover and a
/// Velero restore. Seaworthy and Testkube can both run them.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct CatalogArgs {
    #[command(subcommand)]
    command: CatalogCommand,
}

#[derive(Debug, Subcommand)]
enum CatalogCommand {
    /// List the built-in workflows
    #[command(after_help = LIST_EXAMPLES)]
    List {
        #[command(flatten)]
        output: OutputArgs,
    },
    Show(ShowArgs),
    /// Run built-in workflows
    ///
    /// This command works like "seaworthy workflow run", but takes workflow names from "seaworthy catalog list" instead
    /// of files. Some workflows change the cluster, so read a workflow with "seaworthy catalog show" before you run it.
    #[command(after_help = format!("{RUN_EXAMPLES}\n\n{EXIT_CODES}"))]
    #[command(mut_arg("files", |arg| arg.value_name("NAME").help("The names of the workflows")))]
    Run(Box<RunArgs>),
    Verify(verify::VerifyArgs),
}

/// Print a built-in workflow, or its RBAC roles, as YAML
#[derive(Args, Debug)]
#[command(after_help = SHOW_EXAMPLES)]
struct ShowArgs {
    /// The name of the workflow
    name: String,

    /// Print the ServiceAccount and the minimal RBAC roles that the workflow needs in a cluster
    #[arg(long)]
    #[arg(brief = "Print the workflow's ServiceAccount and roles")]
    rbac: bool,

    /// The namespace to use in the RBAC manifests that --rbac prints
    #[arg(long, short, value_name = "NAME", default_value = "default", requires = "rbac")]
    #[arg(brief = "The namespace for --rbac")]
    namespace: String,

    /// Set a workflow parameter, so that --rbac prints the roles needed for that value. Can be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = workflow::parse_pair, requires = "rbac")]
    config: Vec<(String, String)>,

    /// The Seaworthy container image that the workflow will run. To pin the image, write NAME@sha256:DIGEST
    /// [default: $SEAWORTHY_IMAGE, or see `seaworthy version`]
    #[arg(long, value_name = "NAME", conflicts_with = "rbac")]
    #[arg(brief = "The Seaworthy image that the workflow runs")]
    image: Option<String>,
}

impl CatalogArgs {
    /// Returns the format and destination of the output.
    pub(crate) fn output(&self) -> Output {
        match &self.command {
            CatalogCommand::List { output } => output.output(),
            CatalogCommand::Run(args) => args.output.output(),
            CatalogCommand::Verify(args) => args.output.output(),
            CatalogCommand::Show(_) => Output::terminal(),
        }
    }
}

pub(crate) fn run(
    args: &CatalogArgs,
    console: &Console,
    command_roles: CommandRoles,
) -> Result<CommandOutput, Failure> {
    match &args.command {
        CatalogCommand::List { .. } => Ok(list()),
        CatalogCommand::Show(args) => show(args, console, command_roles).map(CommandOutput::Text),
        CatalogCommand::Run(args) => {
            let names: Vec<String> = args.files().iter().map(|name| name.display().to_string()).collect();
            let mut library = Library::default();
            for name in &names {
                let entry = find(name)?;
                library.add(entry.name, &entry.text_with_image(&args.image().name));
            }
            library.primary_count = library.workflows.len();
            if let Some(role) = args.role() {
                return Ok(role);
            }
            run_workflows(args, library, &names.join(", "), console)
        }
        CatalogCommand::Verify(args) => verify::run(args, console, command_roles),
    }
}

fn find(name: &str) -> Result<&'static Entry, Failure> {
    Entry::find(name).ok_or_else(|| {
        let failure = Failure::usage(format!("the catalog has no workflow {name:?}"));
        let names: Vec<&str> = ENTRIES.iter().map(|entry| entry.name).collect();
        failure.hint(document::nearest(name, &names).map_or_else(
            || {
                "list the names with: seaworthy catalog list; to run a file, use: seaworthy workflow run"
                    .to_owned()
            },
            |meant| format!("did you mean {meant}?"),
        ))
    })
}

fn list() -> CommandOutput {
    let mut table = Table::new("Workflows", ["name", "layer", "stage", "passes if"]);
    for entry in ENTRIES {
        for workflow in &entry.library().workflows {
            let stage = workflow.annotation_or_label("seaworthy.dev/stage").to_owned();
            let description = workflow.annotation_or_label("marketplace.testkube.io/description").to_owned();
            table.rows.push(vec![entry.name.to_owned(), entry.layer.to_owned(), stage, description]);
        }
    }
    let mut chapter = Chapter::new("catalogue", "Catalog", Examined::count(table.rows.len(), "workflow"));
    chapter.tables.push(table);
    let mut draft = Draft::new("catalog list", Source::new("catalogue", "of built-in workflows"));
    draft.headline = Headline::default().passed(format!("The catalog has {} workflows", ENTRIES.len()));
    draft.next.push("seaworthy catalog run pod-health".to_owned());
    draft.chapters.push(chapter);
    CommandOutput::Report(Box::new(draft.conclude()))
}

fn show(args: &ShowArgs, console: &Console, command_roles: CommandRoles) -> Result<String, Failure> {
    let entry = find(&args.name)?;
    if args.rbac {
        let overrides: Vec<(String, Value)> =
            args.config.iter().map(|(name, value)| (name.clone(), Value::from(value))).collect();
        let library = entry.library();
        let workflow = library.workflow(entry.name).map_err(|error| Failure::internal(error.to_string()))?;
        let roles = catalog::required_roles(&library, workflow, &overrides, &command_roles).map_err(usage)?;
        // A component has RBAC objects with its own name, such as ingress-nginx, which must not be replaced.
        let name = workflow.value["spec"]["pod"]["serviceAccountName"].as_str().unwrap_or(entry.name);
        let roles: Vec<Role> = roles.into_iter().map(|role| Role { name: name.to_owned(), ..role }).collect();
        let objects = catalog::service_account_manifests(name, &args.namespace, &roles);
        return Ok(objects.iter().map(|object| format!("---\n{}", yaml::to_string(object))).collect());
    }

    let selected = Image::select(args.image.as_deref());
    selected.warn_if_unpublished(console);

    let image = selected.name;
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "._-/:@".contains(character);
    let is_edge = |character: char| character.is_ascii_alphanumeric();
    if !(image.chars().all(is_allowed) && image.starts_with(is_edge) && !image.ends_with([':', '@'])) {
        return Err(Failure::usage(format!("{image:?} is not a valid image name"))
            .hint("set --image or SEAWORTHY_IMAGE to NAME:TAG or NAME@sha256:DIGEST"));
    }
    Ok(entry.text_with_image(&image))
}
