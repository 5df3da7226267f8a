//! `seaworthy catalog`: lists, shows, runs and verifies the built-in workflows.

mod verify;

use super::workflow::{RunArgs, run_workflows, usage};
use super::{CommandOutput, workflow};
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{Output, OutputArgs};
use ::workflow::Library;
use ::workflow::catalog::{self, ENTRIES, Entry};
use api::rbac::Role;
use clap::{Args, Subcommand};
use object::{Value, yaml};
use report::{Chapter, Draft, Source, Table};

/// Workflows that come with Seaworthy: what a cluster promises, put to the test.
///
///   seaworthy catalog list
///   seaworthy catalog run pod-health --context production
///   seaworthy catalog show certificate-renewal --rbac
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct CatalogArgs {
    #[command(subcommand)]
    command: CatalogCommand,
}

#[derive(Debug, Subcommand)]
enum CatalogCommand {
    /// List the entries, with what each proves
    List {
        #[command(flatten)]
        output: OutputArgs,
    },
    Show(ShowArgs),
    /// Run entries, as workflow run does
    #[command(mut_arg("files", |arg| arg.value_name("NAME").help("The names of the entries")))]
    Run(Box<RunArgs>),
    Verify(verify::VerifyArgs),
}

/// Write an entry as a file for kubectl or Testkube, or the account with the least roles under which it runs in a cluster
#[derive(Args, Debug)]
struct ShowArgs {
    /// The entry's name
    name: String,

    /// Write the service account instead under which it runs in a cluster, with the least roles
    #[arg(long)]
    rbac: bool,

    /// The namespace in which it will run
    #[arg(long, short, value_name = "NAME", default_value = "default", requires = "rbac")]
    namespace: String,

    /// Give a parameter the value with which it will run, since roles follow from it
    #[arg(long, value_name = "NAME=VALUE", value_parser = workflow::parse_pair, requires = "rbac")]
    config: Vec<(String, String)>,

    /// The image with this program, as your registry has it, with its digest
    #[arg(long, value_name = "NAME@DIGEST", conflicts_with = "rbac")]
    image: Option<String>,
}

impl CatalogArgs {
    /// Returns the format and destination of the output.
    pub(super) fn output(&self) -> Output {
        match &self.command {
            CatalogCommand::List { output } => output.output(),
            CatalogCommand::Run(args) => args.output.output(),
            CatalogCommand::Verify(args) => args.output.output(),
            CatalogCommand::Show(_) => Output::terminal(),
        }
    }
}

pub(super) fn run(args: &CatalogArgs, console: &Console) -> Result<CommandOutput, Failure> {
    match &args.command {
        CatalogCommand::List { .. } => Ok(list()),
        CatalogCommand::Show(args) => show(args).map(CommandOutput::Text),
        CatalogCommand::Run(args) => {
            let names: Vec<String> = args.files().iter().map(|name| name.display().to_string()).collect();
            let mut library = Library::default();
            for name in &names {
                let entry = find(name)?;
                library.add(entry.name, &entry.text_with_image(args.image()));
            }
            library.primary_count = library.workflows.len();
            if let Some(role) = args.role() {
                return Ok(role);
            }
            run_workflows(args, library, &names.join(", "), console)
        }
        CatalogCommand::Verify(args) => verify::run(args, console),
    }
}

fn find(name: &str) -> Result<&'static Entry, Failure> {
    Entry::find(name).ok_or_else(|| {
        let failure = Failure::usage(format!("the catalogue has no entry {name:?}"));
        failure.hint("seaworthy catalog list names all; seaworthy workflow run takes files")
    })
}

/// Returns the roles that one command line of a workflow needs.
fn command_roles(argv: &[String]) -> Result<Vec<Role>, Box<dyn std::error::Error + Send + Sync>> {
    super::required_roles(argv).map_err(|failure| failure.message.into())
}

fn list() -> CommandOutput {
    let mut table = Table::new("Entries", ["name", "layer", "stage", "proves"]);
    for entry in ENTRIES {
        for workflow in &entry.library().workflows {
            let stage = workflow.annotation_or_label("seaworthy.dev/stage").to_owned();
            let proves = workflow.annotation_or_label("marketplace.testkube.io/description").to_owned();
            table.rows.push(vec![entry.name.to_owned(), entry.layer.to_owned(), stage, proves]);
        }
    }
    let mut chapter = Chapter::new("catalogue", "The catalogue");
    chapter.headline = format!("{} entries; seaworthy catalog run NAME runs one.", ENTRIES.len());
    chapter.tables.push(table);
    let mut draft = Draft::new("catalog list", Source::new("catalogue", "of this program"));
    draft.chapters.push(chapter);
    CommandOutput::Report(Box::new(draft.conclude()))
}

fn show(args: &ShowArgs) -> Result<String, Failure> {
    let entry = find(&args.name)?;
    if args.rbac {
        let overrides: Vec<(String, Value)> =
            args.config.iter().map(|(name, value)| (name.clone(), Value::from(value))).collect();
        let library = entry.library();
        let workflow = library.workflow(entry.name).map_err(|error| Failure::internal(error.to_string()))?;
        let roles = catalog::required_roles(&library, workflow, &overrides, &command_roles).map_err(usage)?;
        let objects = catalog::service_account_manifests(entry.name, &args.namespace, &roles);
        return Ok(objects.iter().map(|object| format!("---\n{}", yaml::to_string(object))).collect());
    }
    let Some(image) = &args.image else { return Ok(entry.text.to_owned()) };
    if !image.contains("@sha256:") {
        let failure = Failure::usage(format!("{image} has no digest"));
        return Err(failure.hint("podman inspect --format '{{.Digest}}' IMAGE says it"));
    }
    Ok(entry.text_with_image(image))
}
