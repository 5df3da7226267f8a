//! `seaworthy copy`: takes, shows, renames, anonymises, loads and compares copies of clusters.

use super::CommandOutput;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::files;
use crate::output::{Format, Output};
use crate::runtime::block_on;
use crate::sources::{SourceArgs, draft, parse_duration};
use clap::{Args, Subcommand};
use copy::{DataPlan, LoadError, NameMap, WrittenArchive};
use kubeclient::ClientConfig;
use object::{GroupResource, Value};
use report::{Draft, ProblemKind, Report};
use source::{Loaded, Options, Record, SourceError};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The size limit of the `--map`, `--key` and `--data` files.
const NAMES_BYTES_MAX: u64 = 16 << 20;
/// The shortest key for pseudonyms.
const KEY_BYTES_MIN: usize = 16;

/// Copy a cluster's objects into an archive, put them under other names, compare copies.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES)]
pub(crate) struct CopyArgs {
    /// How to write the report
    #[arg(long, value_name = "FORMAT", default_value = "text", global = true, help_heading = "Output")]
    format: Format,

    #[command(subcommand)]
    what: CopyCommand,
}

#[derive(Debug, Subcommand)]
enum CopyCommand {
    Take(TakeArgs),
    Show(ShowArgs),
    Rename(RenameArgs),
    Anonymise(AnonymiseArgs),
    Load(LoadArgs),
    Diff(DiffArgs),
}

/// Take a copy of everything that can be listed
///
/// The cluster is only read. Objects are kept as they are stored, with each list's revision, what could not be read and
/// why, the versions that are served, and the settings of kubelets where the right is there (nodes/proxy).
///
/// The archive is a backup in Velero's format, which every command of seaworthy reads by --manifests.
#[derive(Args, Debug)]
struct TakeArgs {
    #[command(flatten)]
    to: OutputFile,

    /// Keep the values of Secrets; without this only their keys and certificates are
    #[arg(long)]
    secrets: bool,

    #[command(flatten)]
    source: SourceArgs,
}

/// Where a copy goes.
#[derive(Args, Debug)]
struct OutputFile {
    /// The archive to write; of a folder, such as backups/prod/, Velero restores it
    #[arg(long, short, value_name = "FILE")]
    output: PathBuf,
}

/// Show what a copy holds, and what it lacks
#[derive(Args, Debug)]
struct ShowArgs {
    /// The archive
    #[arg(value_name = "FILE")]
    copy: PathBuf,
}

/// Put a copy under other names
///
/// Names are replaced in every text of every object, also in what is encoded or compressed there, such as Helm's
/// releases. A name stands by itself: shop is none in workshop, and one in shop-db.example.
#[derive(Args, Debug)]
struct RenameArgs {
    /// The names: kind: Names, with names: [{from: OLD, to: NEW}, …]
    #[arg(long, value_name = "FILE")]
    map: PathBuf,

    /// Keep the values of Secrets of a live cluster or of manifests; a copy always keeps those that it has
    #[arg(long)]
    secrets: bool,

    #[command(flatten)]
    to: OutputFile,

    #[command(flatten)]
    source: SourceArgs,
}

/// Give a copy pseudonyms instead of names
///
/// Every word that is not Kubernetes's own gets one, the same wherever it stands, so that what belongs together still does.
/// Addresses stay in their networks, certificates keep their dates, Secrets lose their values. Numbers, sizes and times stay:
/// who knows the cluster may know it again.
#[derive(Args, Debug)]
struct AnonymiseArgs {
    #[command(flatten)]
    to: OutputFile,

    /// A file whose content decides the pseudonyms, so that several copies get the same; by default chance does
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,

    #[command(flatten)]
    source: SourceArgs,
}

/// Load a copy into another cluster
///
/// Its own controllers run there and take over what belongs to them. Jobs are left out, CronJobs are suspended, load balancers become
/// ClusterIPs, and what would take over names, roles or disks outside of the cluster is left out. Webhooks and API
/// services come last, and only where somebody answers. What is there already stays as it is.
#[derive(Args, Debug)]
struct LoadArgs {
    /// The copy
    #[arg(value_name = "FILE")]
    copy: PathBuf,

    /// The kubeconfig context of the cluster to load it into
    #[arg(long, value_name = "NAME")]
    context: String,

    /// The kubeconfig, instead of KUBECONFIG and ~/.kube/config
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,

    /// How the data of claims come into the copy: kind: Data, with a command to dump and one to load for each
    #[arg(long, value_name = "FILE")]
    data: Option<PathBuf>,

    /// How long to wait until the workloads are ready; exit code 1 if one is not
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    timeout: Duration,

    /// How long one request to the API server may take
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    request_timeout: Duration,
}

/// Show how two clusters differ, and what a rehearsal on one says about the other
#[derive(Args, Debug)]
struct DiffArgs {
    /// The cluster that counts: a copy, other files, or a context
    #[arg(value_name = "ONE")]
    one: String,

    /// The cluster on which is rehearsed
    #[arg(value_name = "OTHER")]
    other: String,

    /// The kubeconfig, instead of KUBECONFIG and ~/.kube/config
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,

    /// How long one request to an API server may take
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    request_timeout: Duration,
}

impl CopyArgs {
    pub(super) fn output(&self) -> Output {
        Output::terminal_as(self.format)
    }
}

pub(super) fn run(args: &CopyArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let report = match &args.what {
        CopyCommand::Take(args) => take(args, console),
        CopyCommand::Show(args) => show(args, console),
        CopyCommand::Rename(args) => rename(args, console),
        CopyCommand::Anonymise(args) => anonymise(args, console),
        CopyCommand::Load(args) => load(args, console),
        CopyCommand::Diff(args) => diff(args, console),
    };
    report.map(|report| CommandOutput::Report(Box::new(report)))
}

fn read_cluster(config: &ClientConfig, options: &Options<'_>) -> Result<Loaded, SourceError> {
    block_on(copy::take(config, options))
}

fn take(args: &TakeArgs, console: &Console) -> Result<Report, Failure> {
    if args.source.live().is_none() {
        return Err(Failure::usage("--manifests: these files are a copy already")
            .hint("name a live cluster by --context or --kubeconfig"));
    }
    let options = Options { secrets: args.secrets, ..Options::default() };
    let loaded = args.source.read_by(read_cluster, console, &options)?;
    let record = loaded.record.clone().unwrap_or_default();
    let written = write(&args.to.output, loaded.view.snapshot().iter(), &record, console)?;
    let mut draft = draft("copy", &loaded, &args.source, &[]);
    let mut chapter = written.chapter("The copy");
    chapter.errors.extend(copy::missing_lists(&record));
    draft.next = next(&written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn show(args: &ShowArgs, console: &Console) -> Result<Report, Failure> {
    let source = SourceArgs::files(&args.copy);
    let loaded = source.read(console, &Options::default())?;
    let mut draft = draft("copy", &loaded, &source, &[]);
    let chapter = copy::describe(&loaded);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn rename(args: &RenameArgs, console: &Console) -> Result<Report, Failure> {
    let text = files::read(&args.map, NAMES_BYTES_MAX)?;
    let names = NameMap::parse(&args.map.display().to_string(), &text);
    let names = names.map_err(|error| Failure::usage(error.to_string()))?;
    let options = Options { secrets: args.secrets || args.source.live().is_none(), ..Options::default() };
    let loaded = args.source.read_by(read_cluster, console, &options)?;
    if let Some(damaged) = damaged(&loaded, &args.source) {
        return Ok(damaged);
    }
    let mut renamed =
        copy::rename(&loaded.view, &names).map_err(|error| Failure::usage(error.to_string()))?;
    let mut record = names.rename_record(&copy::record_of(&loaded));
    if loaded.record.is_none() && !args.secrets {
        for (_, object) in &mut renamed.objects {
            source::redact::redact_for_copy(object);
        }
        record.secrets = false;
    }
    let written = write(
        &args.to.output,
        renamed.objects.iter().map(|(resource, object)| (resource, object)),
        &record,
        console,
    )?;
    let mut draft = draft("copy", &loaded, &args.source, &[]);
    let chapter = renamed.chapter(&names, &written);
    draft.next = next(&written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn anonymise(args: &AnonymiseArgs, console: &Console) -> Result<Report, Failure> {
    let key = match &args.key {
        Some(path) => files::read(path, NAMES_BYTES_MAX)?.into_bytes(),
        None => copy::random_key(),
    };
    if key.len() < KEY_BYTES_MIN {
        return Err(Failure::usage(format!("--key: a key has at least {KEY_BYTES_MIN} bytes"))
            .hint("head -c 32 /dev/urandom | base64 > key"));
    }
    let options = Options { secrets: true, ..Options::default() };
    let loaded = args.source.read_by(read_cluster, console, &options)?;
    if let Some(damaged) = damaged(&loaded, &args.source) {
        return Ok(damaged);
    }
    let known = rules::ALL.iter().flat_map(|check| check.reads.iter().copied());
    let bar = console.progress("anonymise");
    let new = copy::anonymise(&loaded.view, &copy::record_of(&loaded), &key, known);
    bar.finish_and_clear();
    if !new.leaked.is_empty() {
        let leaked = new.leaked.join(", ");
        return Err(Failure::internal(format!(
            "nothing was written, for these words would still stand in the copy: {leaked}"
        ))
        .hint("seaworthy copy rename gives them other names first"));
    }
    let objects = new.objects.iter().map(|(resource, object)| (resource, object));
    let written = write(&args.to.output, objects, &new.record, console)?;
    // The name of the source must not appear in the report either.
    let mut draft = Draft::new("copy", report::Source::new("copy", "anonymised").objects(written.objects));
    let chapter = new.chapter(&written);
    draft.next = next(&written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn load(args: &LoadArgs, console: &Console) -> Result<Report, Failure> {
    let read = |path: &PathBuf| {
        let text = files::read(path, NAMES_BYTES_MAX)?;
        DataPlan::parse(&path.display().to_string(), &text).map_err(|error| Failure::usage(error.to_string()))
    };
    let data = args.data.as_ref().map(read).transpose()?.unwrap_or_default();
    let source = SourceArgs::files(&args.copy);
    let loaded = source.read(console, &Options { secrets: true, ..Options::default() })?;
    if let Some(damaged) = damaged(&loaded, &source) {
        return Ok(damaged);
    }
    let access =
        SourceArgs::context(&args.context, args.kubeconfig.as_deref(), args.request_timeout).access();
    let bar = console.progress("load");
    let progress = |what: &str| bar.set_message(what.to_owned());
    let outcome = block_on(copy::load(&loaded.view, &access, &data, args.timeout, &progress));
    bar.finish_and_clear();
    let outcome = outcome.map_err(|error| match error {
        LoadError::Open(error) => error.into(),
        unread @ LoadError::UnknownTarget(_) => {
            Failure { kind: ProblemKind::CouldNotLook, message: unread.to_string(), hints: Vec::new() }
        }
        refused => Failure::usage(refused.to_string()),
    })?;
    let mut draft = draft("copy", &loaded, &source, &[]);
    draft.chapters.push(outcome.chapter(&args.context));
    let kubeconfig = args
        .kubeconfig
        .iter()
        .map(|path| format!(" --kubeconfig {}", files::quoted(path)))
        .collect::<String>();
    let (copy, context) = (files::quoted(&args.copy), redact::shell_word(&args.context));
    draft.next.push(format!("seaworthy copy diff {copy} {context}{kubeconfig}"));
    Ok(draft.conclude())
}

fn diff(args: &DiffArgs, console: &Console) -> Result<Report, Failure> {
    let names = [&args.one, &args.other];
    let sources = names.map(|name| SourceArgs::named(name, args.kubeconfig.as_deref(), args.request_timeout));
    let read = |source: &SourceArgs| source.read_by(read_cluster, console, &Options::default());
    let (one, other) = (read(&sources[0])?, read(&sources[1])?);
    let source = report::Source::new("clusters", format!("{}, {}", args.one, args.other));
    let mut draft = Draft::new("copy", source);
    // A copy is named after the last component of its path.
    let names = names.map(|name| name.rsplit('/').find(|part| !part.is_empty()).unwrap_or(name));
    let clusters = [(names[0], &one), (names[1], &other)];
    let mut chapter = copy::compare(clusters);
    for (name, loaded) in clusters {
        let lacks = loaded.record.iter().flat_map(copy::missing_lists);
        chapter.errors.extend(lacks.map(|lack| format!("{name}: {lack}")));
        draft.notes.extend(loaded.troubles.iter().map(|trouble| format!("{name}: {trouble}")));
    }
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

/// Returns a report if part of the source could not be read. A partial copy would look like a complete one.
fn damaged(loaded: &Loaded, source: &SourceArgs) -> Option<Report> {
    let mut draft = draft("copy", loaded, source, &[]);
    draft.notes = vec!["nothing was done: a copy of what is left would look like a whole one".to_owned()];
    (!loaded.troubles.is_empty()).then(|| draft.conclude())
}

fn write<'a>(
    path: &Path,
    objects: impl Iterator<Item = (&'a GroupResource, &'a Value)>,
    record: &Record,
    console: &Console,
) -> Result<WrittenArchive, Failure> {
    let bar = console.progress("writing");
    let shown = objects.inspect(|_| bar.inc(1));
    let written = copy::write(path, shown, record);
    bar.finish_and_clear();
    written.map_err(|error| Failure::usage(format!("{} could not be written: {error}", path.display())))
}

/// Returns the commands to suggest for a new archive.
fn next(archive: &Path) -> Vec<String> {
    let archive = files::quoted(archive);
    vec![format!("seaworthy check -f {archive}"), format!("seaworthy rehearse --to RELEASE -f {archive}")]
}
