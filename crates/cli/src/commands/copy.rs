//! `seaworthy copy`: takes, shows, renames, anonymizes, loads and compares copies of clusters.

use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::outcome::CommandOutput;
use crate::output::{Format, Output};
use crate::runtime::block_on;
use crate::sources::{self, SourceArgs, parse_duration};
use clap::{Args, Subcommand};
use copy::{DataPlan, DataSource, LoadError, LoadOptions, NameMap, SelectionError, Stop, WrittenArchive};
use kubeclient::ClientConfig;
use object::{GroupResource, Value};
use pipeline::failure::Failure;
use pipeline::files;
use pipeline::input::{Input, draft};
use report::{Draft, Headline, ProblemKind, Report, plural};
use source::{Loaded, Options, Record, SourceError};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The size limit of the `--map`, `--key` and `--data` files.
const NAMES_BYTES_MAX: u64 = 16 << 20;
/// The shortest key for pseudonyms.
const KEY_BYTES_MIN: usize = 16;
/// The most addresses that a warning lists.
const ADDRESSES_SHOWN_MAX: usize = 5;

const EXAMPLES: &str = "\
Examples:
  # Save all objects of a cluster in an archive
  seaworthy copy take --context prod -o prod.tar.gz

  # Replace all names, so that you can share the archive
  seaworthy copy anonymize -f prod.tar.gz -o anonymous.tar.gz

  # Load the archive into a staging cluster
  seaworthy copy load prod.tar.gz --context staging";

/// Save, rename, anonymize, load and compare cluster copies
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct CopyArgs {
    /// Format of the report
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
    #[command(alias = "anonymise")]
    Anonymize(AnonymizeArgs),
    Load(LoadArgs),
    Diff(DiffArgs),
}

/// Save all objects of a cluster in an archive
///
/// The cluster is only read. The archive also records the served API versions, the resources that could not be read,
/// and the kubelet settings if RBAC allows `get` on nodes/proxy.
///
/// The archive has the format of a Velero backup. Other seaworthy commands can read the archive with -f.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  # Save a cluster, without the values of Secrets
  seaworthy copy take --context prod -o prod.tar.gz

  # Write a backup directory that Velero can restore
  seaworthy copy take --context prod --secrets -o backups/prod/")]
struct TakeArgs {
    #[command(flatten)]
    to: OutputFile,

    /// Include the values of Secrets in the archive. By default, only the key names and the certificates in Secrets are
    /// saved
    #[arg(long)]
    secrets: bool,

    #[command(flatten)]
    source: SourceArgs,
}

/// Where a copy goes.
#[derive(Args, Debug)]
struct OutputFile {
    /// The archive file to write, or a directory for a Velero backup, such as backups/prod/
    #[arg(long, short, value_name = "FILE")]
    output: PathBuf,
}

/// Show what a cluster archive contains and what is missing
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  # Count the objects in an archive by resource
  seaworthy copy show prod.tar.gz

  # Print the object counts as JSON
  seaworthy copy show prod.tar.gz --format json")]
struct ShowArgs {
    /// The archive of cluster objects to read. To make an archive, run `seaworthy copy take`
    #[arg(value_name = "FILE")]
    copy: PathBuf,
}

/// Replace names in a copy of a cluster's objects
///
/// Names are replaced in every key and value of every object, also inside base64 and gzip data such as Helm
/// releases. Only whole words match: "shop" matches in "shop-db.example", but not in "workshop".
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  # Rename the objects in an archive
  seaworthy copy rename -f prod.tar.gz --map names.yaml -o stage.tar.gz

  # Copy a live cluster and rename its objects in one step
  seaworthy copy rename --context prod --map names.yaml -o stage.tar.gz")]
struct RenameArgs {
    /// The YAML file (`kind: Names`) that lists each old name and its replacement
    #[arg(long, value_name = "FILE")]
    map: PathBuf,

    /// Include the values of Secrets when reading a live cluster or manifests
    #[arg(long)]
    secrets: bool,

    #[command(flatten)]
    to: OutputFile,

    #[command(flatten)]
    source: SourceArgs,
}

/// Replace all names in a cluster copy with pseudonyms
///
/// Every word that is not a Kubernetes term gets the same pseudonym everywhere, so selectors and references still
/// match. IP addresses are replaced but keep their subnet structure. Certificates keep their dates. The values of
/// Secrets are removed. Numbers, sizes and times are not changed, so a person who knows the cluster may still recognize
/// it.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  # Anonymize an archive, to attach it to a bug report
  seaworthy copy anonymize -f prod.tar.gz -o anonymous.tar.gz

  # Use a key, so that later copies get the same pseudonyms
  seaworthy copy anonymize --context prod --key key.txt -o anonymous.tar.gz")]
struct AnonymizeArgs {
    #[command(flatten)]
    to: OutputFile,

    /// A file with the secret key for generating anonymous names. The same key always gives the same names [default: a
    /// random key]
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,

    #[command(flatten)]
    source: SourceArgs,
}

/// Create the objects of an archive in another cluster
///
/// Creates the objects in the target cluster and waits until the workloads are ready. Existing objects are not changed.
///
/// Jobs are skipped, CronJobs are suspended, LoadBalancer Services become ClusterIP, and references to DNS names, cloud
/// roles and disks are removed. Webhooks and APIServices are created last, and only if their Services have ready
/// endpoints.
///
/// The workloads keep their configuration, so they can still call the original's database or mail server. The report
/// lists such addresses, as does `seaworthy copy show`, and --block-egress denies the connections.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  # Load an archive into the staging cluster
  seaworthy copy load prod.tar.gz --context staging

  # Also copy the files of all PVCs, and deny connections out of the cluster
  seaworthy copy load prod.tar.gz --context staging --data-from prod \\
    --block-egress

  # Copy only the PVCs that data.yaml lists, and mask them
  seaworthy copy load prod.tar.gz --context staging --data-from prod \\
    --data data.yaml")]
struct LoadArgs {
    /// The archive with the objects to create in the cluster. To make an archive, run `seaworthy copy take`
    #[arg(value_name = "FILE")]
    copy: PathBuf,

    /// Kubeconfig context of the target cluster
    #[arg(long, value_name = "NAME")]
    context: String,

    /// The kubeconfig file to use [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,

    /// Copy the files of PVCs from this kubeconfig context, which the archive was taken from, before any workload starts.
    /// Temporary pods mount the PVCs there read-only. The files of a running database are not a consistent backup
    #[arg(long, value_name = "CONTEXT")]
    data_from: Option<String>,

    /// A YAML file (`kind: Data`) that selects the PVCs for --data-from and says how to mask them, or that has your own
    /// commands to dump and load a database [default: all PVCs, unmasked]
    #[arg(long, value_name = "FILE")]
    data: Option<PathBuf>,

    /// Path of the kubeconfig file with the context of --data-from [default: that of the target cluster]
    #[arg(long, value_name = "FILE", requires = "data_from")]
    data_kubeconfig: Option<PathBuf>,

    /// The image of the temporary pods of --data-from: Seaworthy's, or any other with BusyBox. The nodes of both clusters
    /// must be able to pull it [default: $SEAWORTHY_IMAGE or seaworthy:VERSION]
    #[arg(long, value_name = "NAME", requires = "data_from")]
    image: Option<String>,

    /// Before any pod starts, create a NetworkPolicy in each namespace with workloads that allows connections only to
    /// pods, DNS and the API server
    #[arg(long)]
    block_egress: bool,

    /// How long to wait for the copied workloads to become ready, and for each temporary pod to start
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    timeout: Duration,

    /// The timeout of each request to the API server
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    request_timeout: Duration,
}

/// Compare two clusters or copies
///
/// Shows the differences that affect an upgrade test, such as versions, webhooks, PDBs and workloads. Use this command
/// to learn whether the result of an upgrade test on staging also applies to production.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  # Compare two kubeconfig contexts
  seaworthy copy diff prod staging

  # Compare an archive with a live cluster
  seaworthy copy diff prod.tar.gz staging")]
struct DiffArgs {
    /// The first cluster to compare, such as production. Pass a kubeconfig context, a file of exported objects, or an
    /// archive made by `seaworthy copy take`
    #[arg(value_name = "ONE")]
    one: String,

    /// The second cluster to compare, such as staging. Pass a kubeconfig context, a file of exported objects, or an
    /// archive made by `seaworthy copy take`
    #[arg(value_name = "OTHER")]
    other: String,

    /// The kubeconfig file to use [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,

    /// The timeout of each request to the API server
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    request_timeout: Duration,
}

impl CopyArgs {
    pub(crate) fn output(&self) -> Output {
        Output::terminal_as(self.format)
    }
}

pub(crate) fn run(args: &CopyArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let report = match &args.what {
        CopyCommand::Take(args) => take(args, console),
        CopyCommand::Show(args) => show(args, console),
        CopyCommand::Rename(args) => rename(args, console),
        CopyCommand::Anonymize(args) => anonymize(args, console),
        CopyCommand::Load(args) => load(args, console),
        CopyCommand::Diff(args) => diff(args, console),
    };
    report.map(|report| CommandOutput::Report(Box::new(report)))
}

fn read_cluster(config: &ClientConfig, options: &Options<'_>) -> Result<Loaded, SourceError> {
    block_on(copy::take(config, options))
}

fn take(args: &TakeArgs, console: &Console) -> Result<Report, Failure> {
    if args.source.input().live().is_none() {
        return Err(Failure::usage("`seaworthy copy take` needs a live cluster, and cannot read files with -f")
            .hint("select a cluster with --context or --kubeconfig. If you already have exported files, pass them directly to other commands with -f"));
    }
    let options = Options { secrets: args.secrets, ..Options::default() };
    let loaded = args.source.input().read_by(read_cluster, console, &options)?;
    let record = loaded.record.clone().unwrap_or_default();
    let written = write(&args.to.output, loaded.view.snapshot().iter(), &record, console)?;
    let mut draft = draft("copy", &loaded, &args.source.input(), &[]);
    let mut chapter = written.chapter("Copy");
    chapter.errors.extend(copy::missing_lists(&record));
    announce(&mut draft, &written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn show(args: &ShowArgs, console: &Console) -> Result<Report, Failure> {
    let source = Input::files(&args.copy);
    let options = Options { reduce_secrets: Some(rules::calls::addresses_only), ..Options::default() };
    let loaded = source.read(console, &options)?;
    let mut draft = draft("copy", &loaded, &source, &[]);
    let chapter = copy::describe(&loaded);
    draft.headline =
        Headline::default().passed(format!("The copy contains {}", plural(loaded.objects, "object")));
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn rename(args: &RenameArgs, console: &Console) -> Result<Report, Failure> {
    let text = files::read(&args.map, NAMES_BYTES_MAX)?;
    let names = NameMap::parse(&args.map.display().to_string(), &text);
    let names = names.map_err(|error| Failure::usage(error.to_string()))?;
    let options =
        Options { secrets: args.secrets || args.source.input().live().is_none(), ..Options::default() };
    let loaded = args.source.input().read_by(read_cluster, console, &options)?;
    if let Some(damaged) = damaged(&loaded, &args.source.input()) {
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
    let mut draft = draft("copy", &loaded, &args.source.input(), &[]);
    let chapter = renamed.chapter(&names, &written);
    announce(&mut draft, &written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn anonymize(args: &AnonymizeArgs, console: &Console) -> Result<Report, Failure> {
    let key = match &args.key {
        Some(path) => files::read(path, NAMES_BYTES_MAX)?.into_bytes(),
        None => copy::random_key(),
    };
    if key.len() < KEY_BYTES_MIN {
        return Err(Failure::usage(format!(
            "--key: the key is too short; it needs at least {KEY_BYTES_MIN} bytes"
        ))
        .hint("create a key with: head -c 32 /dev/urandom | base64 > key"));
    }
    let options = Options { secrets: true, ..Options::default() };
    let loaded = args.source.input().read_by(read_cluster, console, &options)?;
    if let Some(damaged) = damaged(&loaded, &args.source.input()) {
        return Ok(damaged);
    }
    let known = rules::ALL.iter().flat_map(|check| check.reads.iter().copied());
    let bar = console.progress("anonymizing");
    let new = copy::anonymise(&loaded.view, &copy::record_of(&loaded), &key, known);
    bar.finish_and_clear();
    if !new.leaked.is_empty() {
        let leaked = new.leaked.join(", ");
        return Err(Failure::internal(format!(
            "nothing was written, because these words could not be anonymized: {leaked}"
        ))
        .hint(
            "replace the words that could not be anonymized with `seaworthy copy rename`, then anonymize the new archive",
        ));
    }
    let objects = new.objects.iter().map(|(resource, object)| (resource, object));
    let written = write(&args.to.output, objects, &new.record, console)?;
    // The name of the source must not appear in the report either.
    let mut draft = Draft::new("copy", report::Source::new("copy", "anonymized").objects(written.objects));
    let chapter = new.chapter(&written);
    announce(&mut draft, &written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn load(args: &LoadArgs, console: &Console) -> Result<Report, Failure> {
    let read_plan = |path: &PathBuf| {
        let text = files::read(path, NAMES_BYTES_MAX)?;
        DataPlan::parse(&path.display().to_string(), &text).map_err(|error| Failure::usage(error.to_string()))
    };
    let data = args.data.as_ref().map(read_plan).transpose()?.unwrap_or_default();

    let source = Input::files(&args.copy);
    let loaded = source.read(console, &Options { secrets: true, ..Options::default() })?;
    if let Some(damaged) = damaged(&loaded, &source) {
        return Ok(damaged);
    }

    // The report comes only after the pods have started.
    let outside = copy::outside_calls(&loaded.view);
    if !args.block_egress && !outside.is_empty() {
        let addresses: BTreeSet<&String> = outside.iter().map(|call| &call.address).collect();
        console.warn(
            &format!(
                "the copy will call addresses outside the cluster: {}",
                report::abbreviate(addresses, ADDRESSES_SHOWN_MAX)
            ),
            "to deny these connections, pass --block-egress",
        );
    }

    let access_to = |context: &str, kubeconfig: Option<&PathBuf>| {
        sources::cluster(Some(context), kubeconfig.map(PathBuf::as_path), args.request_timeout).access()
    };
    let access = access_to(&args.context, args.kubeconfig.as_ref());
    let data_source = args.data_from.as_ref().map(|context| DataSource {
        config: access_to(context, args.data_kubeconfig.as_ref().or(args.kubeconfig.as_ref())),
        image: super::canary::image(args.image.as_deref()),
    });
    let options = LoadOptions {
        data: &data,
        source: data_source,
        blocks_egress: args.block_egress,
        timeout: args.timeout,
    };

    let bar = console.progress("load");
    let progress = |step: &str| bar.set_message(step.to_owned());
    let outcome = block_on(copy::load(&loaded.view, &access, &options, &progress));
    bar.finish_and_clear();
    let outcome = outcome.map_err(|error| match error {
        LoadError::Open(error) => error.into(),
        unread @ (LoadError::UnknownTarget(_) | LoadError::Selection(SelectionError::Unreadable { .. })) => {
            Failure { kind: ProblemKind::CouldNotLook, message: unread.to_string(), hints: Vec::new() }
        }
        other => Failure::usage(other.to_string()),
    })?;

    let mut draft = draft("copy", &loaded, &source, &[]);
    draft.chapters.push(outcome.chapter(&args.context));
    let summary =
        format!("Loaded {} into {}", plural(outcome.created.values().sum(), "object"), args.context);
    let not_ready = plural(outcome.readiness.findings.len(), "workload");
    draft.headline =
        Headline::default().failed(format!("{summary}; {not_ready} did not become ready")).passed(summary);

    if let Some(stop) = &outcome.stopped {
        if !matches!(stop, Stop::Interrupted) {
            draft.headline = Headline::default().caveat("no workload was started");
        }
        return Ok(draft.conclude());
    }

    let kubeconfig = args
        .kubeconfig
        .iter()
        .map(|path| format!(" --kubeconfig {}", files::quoted(path)))
        .collect::<String>();
    let copy = files::quoted(&args.copy);
    let context = redact::shell_word(&args.context);
    draft.next.push(format!("seaworthy copy diff {copy} {context}{kubeconfig}"));
    Ok(draft.conclude())
}

fn diff(args: &DiffArgs, console: &Console) -> Result<Report, Failure> {
    let names = [&args.one, &args.other];
    let sources = names.map(|name| sources::named(name, args.kubeconfig.as_deref(), args.request_timeout));
    let read = |source: &Input| source.read_by(read_cluster, console, &Options::default());
    let one = read(&sources[0])?;
    let other = read(&sources[1])?;
    let source = report::Source::new("clusters", format!("{}, {}", args.one, args.other));
    let mut draft = Draft::new("copy", source);
    // A copy is named after the last component of its path.
    let names = names.map(|name| name.rsplit('/').find(|part| !part.is_empty()).unwrap_or(name));
    let clusters = [(names[0], &one), (names[1], &other)];
    let mut chapter = copy::compare(clusters);
    for (name, loaded) in clusters {
        let lacks = loaded.record.iter().flat_map(copy::missing_lists);
        chapter.errors.extend(lacks.map(|lack| format!("{name}: {lack}")));
        draft.notes.extend(loaded.problems.iter().map(|error| format!("{name}: {error}")));
    }
    let result = if chapter.findings.is_empty() { "No differences found" } else { "The clusters differ" };
    draft.headline = Headline::default().passed(result);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

/// Returns a report if part of the source could not be read. A partial copy would look like a complete one.
fn damaged(loaded: &Loaded, source: &Input) -> Option<Report> {
    let mut draft = draft("copy", loaded, source, &[]);
    draft.notes = vec![
        "nothing was done, because part of the input could not be read and the result would be incomplete"
            .to_owned(),
    ];
    (!loaded.problems.is_empty()).then(|| draft.conclude())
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
    written.map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))
}

/// Sets the last line and the suggested commands for a new archive.
fn announce(draft: &mut Draft, archive: &Path) {
    draft.headline = Headline::default().passed(format!("Wrote {}", archive.display()));
    let archive = files::quoted(archive);
    draft.next = vec![
        format!("seaworthy check -f {archive}"),
        format!("seaworthy rehearse --to VERSION --controllers model -f {archive}"),
    ];
}
