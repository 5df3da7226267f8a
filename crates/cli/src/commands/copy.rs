//! `seaworthy copy`: a cluster's objects, kept, put under other names, compared.

use super::Answer;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::files;
use crate::output::{Format, Output};
use crate::sources::{SourceArgs, draft, parse_duration};
use clap::{Args, Subcommand};
use copy::{Data, LoadError, Names, Outcome, Readiness, Renamed, Written};
use object::{GroupResource, Value};
use report::{Chapter, Draft, Finding, ProblemKind, Report, Table};
use source::{Loaded, Options, Record, UnreadList};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The largest file of names that is read.
const NAMES_BYTES_MAX: u64 = 16 << 20;
/// The shortest key for pseudonyms.
const KEY_BYTES_MIN: usize = 16;
/// So many places where a name still stands are told.
const LEFT_MAX: usize = 20;

/// Copy a cluster's objects into an archive, put them under other names, compare copies.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES)]
pub(crate) struct CopyArgs {
    /// How to write the report
    #[arg(long, value_name = "FORMAT", default_value = "text", global = true, help_heading = "Output")]
    format: Format,

    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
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
    to: Target,

    /// Keep the values of Secrets; without this only their keys and certificates are
    #[arg(long)]
    secrets: bool,

    #[command(flatten)]
    source: SourceArgs,
}

/// Where a copy goes.
#[derive(Args, Debug)]
struct Target {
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
    to: Target,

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
    to: Target,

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

/// Runs the command.
pub(super) fn run(args: &CopyArgs, console: &Console) -> Result<Answer, Failure> {
    let report = match &args.what {
        What::Take(args) => take(args, console),
        What::Show(args) => show(args, console),
        What::Rename(args) => rename(args, console),
        What::Anonymise(args) => anonymise(args, console),
        What::Load(args) => load(args, console),
        What::Diff(args) => diff(args, console),
    };
    report.map(|report| Answer::Report(Box::new(report)))
}

fn take(args: &TakeArgs, console: &Console) -> Result<Report, Failure> {
    if args.source.live().is_none() {
        return Err(Failure::usage("--manifests: these files are a copy already")
            .hint("name a live cluster by --context or --kubeconfig"));
    }
    let options = Options { secrets: args.secrets, ..Options::default() };
    let loaded = args.source.read_by(copy::take, console, &options)?;
    let record = loaded.record.clone().unwrap_or_default();
    let written = write(&args.to.output, loaded.view.snapshot().iter(), &record, console)?;
    let mut draft = draft("copy", &loaded, &args.source, &[]);
    let mut chapter = written_chapter("The copy", &written);
    chapter.errors.extend(lacks(&record));
    draft.next = next(&written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn show(args: &ShowArgs, console: &Console) -> Result<Report, Failure> {
    let source = SourceArgs::files(&args.copy);
    let loaded = source.read(console, &Options::default())?;
    let mut draft = draft("copy", &loaded, &source, &[]);
    let mut chapter = Chapter::new("copy", "The copy");
    match &loaded.record {
        Some(record) => {
            chapter.prose.extend(about(record));
            chapter.errors.extend(lacks(record));
        }
        None => chapter.prose.push("It does not say itself when and how it was taken.".to_owned()),
    }
    let mut table = Table::new("Objects", ["resource", "objects", "as of revision"]);
    for resource in loaded.view.resources() {
        let name = resource.to_string();
        let lists = loaded.record.iter().flat_map(|record| &record.lists);
        let revisions = lists.filter(|list| list.resource == name).map(|list| list.revision.as_str());
        let revision = revisions.max_by_key(|revision| revision.parse::<u64>().ok()).unwrap_or_default();
        table.row([&name, &loaded.view.count(resource).to_string(), revision]);
    }
    chapter.tables.push(table);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn rename(args: &RenameArgs, console: &Console) -> Result<Report, Failure> {
    let text = files::read(&args.map, NAMES_BYTES_MAX)?;
    let names = Names::parse(&args.map.display().to_string(), &text);
    let names = names.map_err(|error| Failure::usage(error.to_string()))?;
    let options = Options { secrets: args.secrets || args.source.live().is_none(), ..Options::default() };
    let loaded = args.source.read_by(copy::take, console, &options)?;
    if let Some(damaged) = damaged(&loaded, &args.source) {
        return Ok(damaged);
    }
    let Renamed { mut objects, counts, left } = copy::rename(&loaded.view, &names).map_err(Failure::usage)?;
    let mut record = names.rename_record(&record_of(&loaded));
    if loaded.record.is_none() && !args.secrets {
        for (_, object) in &mut objects {
            source::redact::redact_for_copy(object);
        }
        record.secrets = false;
    }
    let written = write(
        &args.to.output,
        objects.iter().map(|(resource, object)| (resource, object)),
        &record,
        console,
    )?;
    let mut draft = draft("copy", &loaded, &args.source, &[]);
    let mut chapter = written_chapter("The copy under other names", &written);
    let mut table = Table::new("Names", ["from", "to", "times"]);
    for (name, count) in names.names().iter().zip(counts) {
        let count = if count == 0 { "it occurs nowhere".to_owned() } else { count.to_string() };
        table.row([&name.from, &name.to, &count]);
    }
    chapter.tables.push(table);
    let more = left.len().saturating_sub(LEFT_MAX);
    for (object, field, name) in left.into_iter().take(LEFT_MAX) {
        chapter.errors.push(format!("{object}: {name:?} still stands in {field}, which cannot be changed"));
    }
    chapter.errors.extend((more > 0).then(|| format!("and so it is in {more} more places")));
    draft.next = next(&written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn anonymise(args: &AnonymiseArgs, console: &Console) -> Result<Report, Failure> {
    let key = match &args.key {
        Some(path) => files::read(path, NAMES_BYTES_MAX)?.into_bytes(),
        None => copy::chance(),
    };
    if key.len() < KEY_BYTES_MIN {
        return Err(Failure::usage(format!("--key: a key has at least {KEY_BYTES_MIN} bytes"))
            .hint("head -c 32 /dev/urandom | base64 > key"));
    }
    let options = Options { secrets: true, ..Options::default() };
    let loaded = args.source.read_by(copy::take, console, &options)?;
    if let Some(damaged) = damaged(&loaded, &args.source) {
        return Ok(damaged);
    }
    let known = rules::ALL.iter().flat_map(|check| check.reads.iter().copied());
    let bar = console.progress("anonymise");
    let new = copy::anonymise(&loaded.view, &record_of(&loaded), &key, known);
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
    // What the source is called is nobody's business either.
    let mut draft = Draft::new("copy", report::Source::new("copy", "anonymised").objects(written.objects));
    let mut chapter = written_chapter("The copy without names", &written);
    chapter.prose.push(format!(
        "{} words have a pseudonym, and none of them stands in the copy any more.",
        new.replaced
    ));
    chapter.prose.extend((new.dropped_rules > 0).then(|| {
        format!("Removed from CRDs, because pseudonyms would not satisfy them: {} pattern and x-kubernetes-validations fields.", new.dropped_rules)
    }));
    let kept = new.kept_names.len();
    let named: Vec<&str> = new.kept_names.iter().take(LEFT_MAX).map(String::as_str).collect();
    let more = if kept > named.len() { format!(" and {} more", kept - named.len()) } else { String::new() };
    chapter.prose.extend(
        (kept > 0).then(|| format!("Names made of Kubernetes's own words stay: {}{more}.", named.join(", "))),
    );
    draft.next = next(&written.archive);
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

fn load(args: &LoadArgs, console: &Console) -> Result<Report, Failure> {
    let read = |path: &PathBuf| {
        let text = files::read(path, NAMES_BYTES_MAX)?;
        Data::parse(&path.display().to_string(), &text).map_err(|error| Failure::usage(error.to_string()))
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
    let say = |what: &str| bar.set_message(what.to_owned());
    let outcome = copy::load(&loaded.view, &access, &data, args.timeout, &say);
    bar.finish_and_clear();
    let outcome = outcome.map_err(|error| match error {
        LoadError::Source(error) => error.into(),
        unread @ LoadError::Unread(_) => {
            Failure { kind: ProblemKind::CouldNotLook, message: unread.to_string(), hints: Vec::new() }
        }
        refused => Failure::usage(refused.to_string()),
    })?;
    let mut draft = draft("copy", &loaded, &source, &[]);
    draft.chapters.push(loaded_chapter(&outcome, &args.context));
    let kubeconfig = args
        .kubeconfig
        .iter()
        .map(|path| format!(" --kubeconfig {}", files::quoted(path)))
        .collect::<String>();
    let (copy, context) = (files::quoted(&args.copy), redact::shell_word(&args.context));
    draft.next.push(format!("seaworthy copy diff {copy} {context}{kubeconfig}"));
    Ok(draft.conclude())
}

/// Says what became of a copy in another cluster.
fn loaded_chapter(outcome: &Outcome, context: &str) -> Chapter {
    let mut chapter = Chapter::new("copy-load", &format!("The copy in {context}"));
    let mut table = Table::new("Objects", ["resource", "created", "there already"]);
    let resources: BTreeSet<&String> = outcome.created.keys().chain(outcome.existing.keys()).collect();
    for resource in resources {
        let count = |of: &BTreeMap<String, usize>| of.get(resource).copied().unwrap_or_default().to_string();
        table.row([resource.clone(), count(&outcome.created), count(&outcome.existing)]);
    }
    chapter.tables.push(table);
    if !outcome.data.is_empty() {
        let mut table = Table::new("Data", ["claim", "both say"]);
        for (claim, copied) in &outcome.data {
            table.row([claim.as_str(), copied.as_deref().unwrap_or("they differ, or were not copied")]);
        }
        chapter.tables.push(table);
    }
    let left: Vec<String> = outcome.left_out.iter().map(|(why, count)| format!("{count} {why}")).collect();
    chapter.prose.extend((!left.is_empty()).then(|| format!("Not taken along: {}.", left.join("; "))));
    let data = outcome
        .data
        .iter()
        .filter_map(|(claim, copied)| Some(format!("{claim}: {}", copied.as_ref().err()?)));
    let wrong: Vec<String> =
        outcome.refused.iter().chain(&outcome.readiness.errors).cloned().chain(data).collect();
    let more = wrong.len().saturating_sub(LEFT_MAX);
    chapter.errors.extend(wrong.into_iter().take(LEFT_MAX));
    chapter.errors.extend((more > 0).then(|| format!("and {more} more")));
    let created: usize = outcome.created.values().sum();
    let Readiness { workloads, findings, errors } = &outcome.readiness;
    chapter.findings.extend(findings.iter().cloned());
    if let Some(first) = outcome.redacted_secrets.first() {
        let count = report::plural(outcome.redacted_secrets.len(), "Secret");
        let title = format!("the copy has no secret values, so {count} got the placeholder \"redacted\"");
        let finding = Finding::new("COPY_SECRETS_REDACTED", report::Outcome::Warn, first.clone(), title)
            .affecting(outcome.redacted_secrets.iter().cloned())
            .because("logins, image pulls and TLS that use these Secrets fail")
            .remedy("set the values in the target cluster, or take the copy with --secrets");
        chapter.findings.push(finding);
    }
    let ready = if errors.is_empty() {
        (workloads - findings.len()).to_string()
    } else {
        "an unknown number".to_owned()
    };
    chapter.headline = format!("{created} objects were created; {ready} of {workloads} workloads are ready");
    chapter
}

fn diff(args: &DiffArgs, console: &Console) -> Result<Report, Failure> {
    let names = [&args.one, &args.other];
    let sources = names.map(|name| SourceArgs::named(name, args.kubeconfig.as_deref(), args.request_timeout));
    let read = |source: &SourceArgs| source.read_by(copy::take, console, &Options::default());
    let (one, other) = (read(&sources[0])?, read(&sources[1])?);
    let source = report::Source::new("clusters", format!("{}, {}", args.one, args.other));
    let mut draft = Draft::new("copy", source);
    // The last part of a path says which copy it is.
    let names = names.map(|name| name.rsplit('/').find(|part| !part.is_empty()).unwrap_or(name));
    let clusters = [(names[0], &one), (names[1], &other)];
    let mut chapter = copy::compare(clusters);
    for (name, loaded) in clusters {
        let lacks = loaded.record.iter().flat_map(lacks);
        chapter.errors.extend(lacks.map(|lack| format!("{name}: {lack}")));
        draft.notes.extend(loaded.troubles.iter().map(|trouble| format!("{name}: {trouble}")));
    }
    draft.chapters.push(chapter);
    Ok(draft.conclude())
}

/// Gives a report where something of a source could not be read: half of a cluster is no copy.
fn damaged(loaded: &Loaded, source: &SourceArgs) -> Option<Report> {
    let mut draft = draft("copy", loaded, source, &[]);
    draft.notes = vec!["nothing was done: a copy of what is left would look like a whole one".to_owned()];
    (!loaded.troubles.is_empty()).then(|| draft.conclude())
}

/// Gives what a copy says of itself; files that say nothing are taken for one that was taken when they were written.
fn record_of(loaded: &Loaded) -> Record {
    let unsaid = || Record {
        format: source::RECORD_FORMAT,
        taken: loaded.view.now().rfc3339(),
        kubernetes_version: loaded.view.kubernetes_version().unwrap_or_default().to_owned(),
        secrets: true,
        unread: loaded.view.unread().iter().map(UnreadList::from).collect(),
        ..Record::default()
    };
    loaded.record.clone().unwrap_or_else(unsaid)
}

fn write<'a>(
    path: &Path,
    objects: impl Iterator<Item = (&'a GroupResource, &'a Value)>,
    record: &Record,
    console: &Console,
) -> Result<Written, Failure> {
    let bar = console.progress("writing");
    let shown = objects.inspect(|_| bar.inc(1));
    let written = copy::write(path, shown, record);
    bar.finish_and_clear();
    written.map_err(|error| Failure::usage(format!("{} could not be written: {error}", path.display())))
}

fn written_chapter(title: &str, written: &Written) -> Chapter {
    let mut chapter = Chapter::new("copy", title);
    let mebibytes = (written.bytes as f64 / f64::from(1 << 20) * 10.0).ceil() / 10.0;
    chapter.headline = format!("{}: {} objects, {mebibytes} MiB", written.archive.display(), written.objects);
    chapter
}

/// Says what a copy lacks.
fn lacks(record: &Record) -> Vec<String> {
    let place = |namespace: &Option<String>| match namespace {
        Some(namespace) => format!(" of namespace {namespace}"),
        None => String::new(),
    };
    let unread = record.unread.iter().filter(|lack| !lack.is_not_given);
    unread.map(|lack| format!("{}{}: {}", lack.resource, place(&lack.namespace), lack.reason)).collect()
}

/// Says what a copy says of itself.
fn about(record: &Record) -> Vec<String> {
    let version = &record.kubernetes_version;
    let secrets = if record.secrets { "with the values of Secrets" } else { "without the values of Secrets" };
    let only = record.namespace.as_ref().map(|namespace| format!("Only namespace {namespace} was read."));
    let filled = record.lists.iter().filter(|list| !list.is_stored_form).count();
    let filled = (filled > 0).then(|| {
        format!("{filled} lists were not streamed: their objects have fields that the API server fills in, and may not be stored.")
    });
    let changed =
        (!record.changed_by.is_empty()).then(|| format!("Since then: {}.", record.changed_by.join(", ")));
    let taken = format!("Taken at {} of Kubernetes {version}, {secrets}.", record.taken);
    [Some(taken), only, filled, changed].into_iter().flatten().collect()
}

/// Says what can be done with a copy.
fn next(archive: &Path) -> Vec<String> {
    let archive = files::quoted(archive);
    vec![format!("seaworthy check -f {archive}"), format!("seaworthy rehearse --to RELEASE -f {archive}")]
}
