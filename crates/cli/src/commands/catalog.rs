//! `seaworthy catalog`: the workflows that come with this program.

#[path = "../../../validate/workflow/src/catalog/fixture.rs"]
mod fixture;
#[path = "../../../validate/workflow/src/catalog/roles.rs"]
mod roles;
mod verify;

use super::workflow::{RunArgs, run_workflows};
use super::{Answer, workflow};
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{Output, OutputArgs};
use ::workflow::catalog::{ENTRIES, Entry};
use ::workflow::{Library, Manifest};
use clap::{Args, Subcommand};
use object::{Value, yaml};
use report::{Chapter, Draft, Source, Table};
use std::path::PathBuf;

/// Workflows that come with Seaworthy: what a cluster promises, put to the test.
///
///   seaworthy catalog list
///   seaworthy catalog run pod-health --context production
///   seaworthy catalog show certificate-renewal --rbac
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct CatalogArgs {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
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
    /// Says how and where the answer is written.
    pub(super) fn output(&self) -> Output {
        match &self.what {
            What::List { output } => output.output(),
            What::Run(args) => args.output.output(),
            What::Verify(args) => args.output.output(),
            What::Show(_) => Output::terminal(),
        }
    }
}

pub(super) fn run(args: &CatalogArgs, console: &Console) -> Result<Answer, Failure> {
    match &args.what {
        What::List { .. } => Ok(list()),
        What::Show(args) => show(args).map(Answer::Text),
        What::Run(args) => {
            let names: Vec<String> = args.files().iter().map(|name| name.display().to_string()).collect();
            let mut library = Library::default();
            for name in &names {
                let entry = find(name)?;
                library.add(entry.name, &with_image(entry.text, args.image()));
            }
            library.own = library.workflows.len();
            if let Some(role) = args.role() {
                return Ok(role);
            }
            run_workflows(args, library, &names.join(", "), console)
        }
        What::Verify(args) => verify::run(args, console),
    }
}

fn find(name: &str) -> Result<&'static Entry, Failure> {
    ENTRIES.iter().find(|entry| entry.name == name).ok_or_else(|| {
        let failure = Failure::usage(format!("the catalogue has no entry {name:?}"));
        failure.hint("seaworthy catalog list names all; seaworthy workflow run takes files")
    })
}

/// Reads an entry.
fn read(entry: &Entry) -> Library {
    let mut library = Library::default();
    library.add(entry.name, entry.text);
    library.own = library.workflows.len();
    library
}

/// Gives what an annotation or label of a workflow says.
fn says(workflow: &Manifest, key: &str) -> String {
    let metadata = &workflow.value["metadata"];
    metadata["annotations"][key].as_str().unwrap_or_else(|| metadata["labels"][key].str()).to_owned()
}

fn list() -> Answer {
    let mut table = Table::new("Entries", ["name", "layer", "stage", "proves"]);
    for entry in ENTRIES {
        for workflow in &read(entry).workflows {
            let (stage, proves) = (
                says(workflow, "seaworthy.dev/stage"),
                says(workflow, "marketplace.testkube.io/description"),
            );
            table.rows.push(vec![entry.name.to_owned(), entry.layer.to_owned(), stage, proves]);
        }
    }
    let mut chapter = Chapter::new("catalogue", "The catalogue");
    chapter.headline = format!("{} entries; seaworthy catalog run NAME runs one.", ENTRIES.len());
    chapter.tables.push(table);
    let mut draft = Draft::new("catalog list", Source::new("catalogue", "of this program"));
    draft.chapters.push(chapter);
    Answer::Report(Box::new(draft.conclude()))
}

fn show(args: &ShowArgs) -> Result<String, Failure> {
    let entry = find(&args.name)?;
    if args.rbac {
        let given: Vec<(String, Value)> =
            args.config.iter().map(|(name, value)| (name.clone(), Value::from(value))).collect();
        let library = read(entry);
        let workflow = library.workflow(entry.name).map_err(Failure::internal)?;
        let roles = roles::of(&library, workflow, &given).map_err(Failure::usage)?;
        let objects = roles::bound(entry.name, &args.namespace, roles);
        return Ok(objects.iter().map(|object| format!("---\n{}", yaml::to_string(object))).collect());
    }
    let Some(image) = &args.image else { return Ok(entry.text.to_owned()) };
    if !image.contains("@sha256:") {
        let failure = Failure::usage(format!("{image} has no digest"));
        return Err(failure.hint("podman inspect --format '{{.Digest}}' IMAGE says it"));
    }
    Ok(with_image(entry.text, image))
}

/// Puts another name in the place of this program's image.
fn with_image(text: &str, image: &str) -> String {
    let line = |line: &str| {
        let head = line.split_once("image: seaworthy@sha256:").map(|(head, _)| head);
        head.map_or_else(|| format!("{line}\n"), |head| format!("{head}image: {image}\n"))
    };
    text.lines().map(line).collect()
}

/// A folder that goes when nobody needs it.
pub(super) struct Folder(host::files::TempDir);

impl Folder {
    pub(super) fn new() -> Result<Self, String> {
        let created = host::files::temporary_directory("catalog");
        created.map(Self).map_err(|error| format!("a temporary directory could not be created: {error}"))
    }

    pub(super) fn join(&self, name: &str) -> PathBuf {
        self.0.path().join(name.trim_start_matches('/'))
    }

    pub(super) fn write(&self, name: &str, text: &str) -> Result<PathBuf, String> {
        let path = self.join(name);
        let made =
            path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(&path, text));
        made.map(|()| path.clone()).map_err(|error| format!("{}: {error}", path.display()))
    }
}
