//! `seaworthy copy`: takes, shows, renames, anonymizes, loads and compares copies of clusters.

use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::image::Image;
use crate::outcome::CommandOutput;
use crate::output::{Format, Output};
use crate::short_help::{Brief, BriefShared};
use crate::sources::{self, SourceArgs, parse_duration};
use clap::{Args, Subcommand};
use pipeline::copies::{self, DataSource, LoadRequest};
use pipeline::failure::Failure;
use report::Report;
use std::path::PathBuf;
use std::time::Duration;

const EXAMPLES: &str = "\
Examples:
  # Save all objects of a cluster in an archive
  seaworthy copy take --context prod -o prod.tar.gz

  # Replace all names, so that you can share the archive
  seaworthy copy anonymize -f prod.tar.gz -o anonymous.tar.gz

  # Load the archive into a staging cluster
  seaworthy copy load prod.tar.gz --context staging";

/// Save a cluster to an archive, or load one into staging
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
#[command(brief_shared("namespace", "Save only this namespace"))]
struct TakeArgs {
    #[command(flatten)]
    to: OutputFile,

    /// Include the values of Secrets in the archive. By default, only the key names and the certificates in Secrets are
    /// saved
    #[arg(long)]
    #[arg(brief = "Include the values of Secrets")]
    secrets: bool,

    #[command(flatten)]
    source: SourceArgs,
}

/// Where an archive goes.
#[derive(Args, Debug)]
struct OutputFile {
    /// The archive file to write, or a directory for a Velero backup, such as backups/prod/
    #[arg(long, short, value_name = "FILE")]
    #[arg(brief = "The archive to write")]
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
    #[arg(brief = "The archive to read")]
    copy: PathBuf,
}

/// Replace names in an archive of a cluster's objects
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
#[command(brief_shared("manifests", "Read a dump, an archive or manifests"))]
struct RenameArgs {
    /// The YAML file (`kind: Names`) that lists each old name and its replacement
    #[arg(long, value_name = "FILE")]
    #[arg(brief = "The YAML file with the old and new names")]
    map: PathBuf,

    /// Include the values of Secrets when reading a live cluster or manifests
    #[arg(long)]
    secrets: bool,

    #[command(flatten)]
    to: OutputFile,

    #[command(flatten)]
    source: SourceArgs,
}

/// Replace all names in an archive with pseudonyms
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

  # Use a key, so that later archives get the same pseudonyms
  seaworthy copy anonymize --context prod --key key.txt -o anonymous.tar.gz")]
#[command(brief_shared("manifests", "Read a dump, an archive or manifests"))]
struct AnonymizeArgs {
    #[command(flatten)]
    to: OutputFile,

    /// A file with the secret key for generating anonymous names. The same key always gives the same names [default: a
    /// random key]
    #[arg(long, value_name = "FILE")]
    #[arg(brief = "A secret key, for the same pseudonyms each time")]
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
/// lists such addresses, as does `seaworthy copy show`, and --block-egress denies the connections. Custom resources that
/// would act on the original's systems, such as an Argo CD Application or a Velero Schedule, are held back.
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
    #[arg(brief = "The archive to load")]
    copy: PathBuf,

    /// Kubeconfig context of the target cluster
    #[arg(long, value_name = "NAME")]
    #[arg(brief = "Kubeconfig context of the target cluster")]
    context: String,

    /// The kubeconfig file to use [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,

    /// Copy the files of PVCs from this kubeconfig context, which the archive was taken from, before any workload starts.
    /// Temporary pods mount the PVCs there read-only. The files of a running database are not a consistent backup
    #[arg(long, value_name = "CONTEXT")]
    #[arg(brief = "Copy the files of PVCs from this context")]
    data_from: Option<String>,

    /// A YAML file (`kind: Data`) that selects the PVCs for --data-from and says how to mask them, or that has your own
    /// commands to dump and load a database [default: all PVCs, unmasked]
    #[arg(long, value_name = "FILE")]
    #[arg(brief = "Select and mask the data with this file")]
    data: Option<PathBuf>,

    /// Copy and mask the files of PVCs again that an earlier run has filled. This erases them in the target cluster, and
    /// deletes and recreates the workloads that mount them. The commands of a dump run each time
    #[arg(long)]
    refresh: bool,

    /// Path of the kubeconfig file with the context of --data-from [default: that of the target cluster]
    #[arg(long, value_name = "FILE", requires = "data_from")]
    data_kubeconfig: Option<PathBuf>,

    /// The image of the temporary pods of --data-from and --block-egress: Seaworthy's, or any other with BusyBox. The
    /// nodes must be able to pull it, with --data-from in both clusters
    /// [default: $SEAWORTHY_IMAGE, or see `seaworthy version`]
    #[arg(long, value_name = "NAME")]
    #[arg(brief = "The image of the temporary pods")]
    image: Option<String>,

    /// Create a NetworkPolicy in each namespace with workloads or custom resources that allows connections only to pods,
    /// DNS and the API server. No workload starts unless test pods show that the nodes enforce policies
    #[arg(long)]
    #[arg(brief = "Deny connections that leave the cluster")]
    block_egress: bool,

    /// Load a custom resource that would be held back. `*` stands for any text. Can be repeated
    #[arg(long, value_name = "KIND/NAMESPACE/NAME")]
    include: Vec<String>,

    /// How long to wait for the copied workloads to become ready, and for each temporary pod to start
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    #[arg(brief = "How long to wait for the workloads")]
    timeout: Duration,

    /// The timeout of each request to the API server
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    request_timeout: Duration,
}

/// Compare two clusters or archives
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
    #[arg(brief = "A kubeconfig context, an archive or a dump")]
    one: String,

    /// The second cluster to compare, such as staging. Pass a kubeconfig context, a file of exported objects, or an
    /// archive made by `seaworthy copy take`
    #[arg(value_name = "OTHER")]
    #[arg(brief = "The one to compare it with")]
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
        CopyCommand::Take(args) => copies::take(&args.source.input(), args.secrets, &args.to.output, console),
        CopyCommand::Show(args) => copies::show(&args.copy, console),
        CopyCommand::Rename(args) => {
            copies::rename(&args.source.input(), &args.map, args.secrets, &args.to.output, console)
        }
        CopyCommand::Anonymize(args) => {
            copies::anonymize(&args.source.input(), args.key.as_deref(), &args.to.output, console)
        }
        CopyCommand::Load(args) => load(args, console),
        CopyCommand::Diff(args) => diff(args, console),
    };
    report.map(|report| CommandOutput::Report(Box::new(report)))
}

fn load(args: &LoadArgs, console: &Console) -> Result<Report, Failure> {
    let kubeconfig = args.kubeconfig.as_deref();
    let data_kubeconfig = args.data_kubeconfig.as_deref().or(kubeconfig);

    let image = Image::select(args.image.as_deref());
    if args.data_from.is_some() || args.block_egress {
        image.warn_if_unpublished(console);
    }

    let data_source = args.data_from.as_deref().map(|context| DataSource {
        config: sources::cluster(Some(context), data_kubeconfig, args.request_timeout).access(),
        image: image.name.clone(),
    });

    let request = LoadRequest {
        archive: &args.copy,
        target: sources::cluster(Some(&args.context), kubeconfig, args.request_timeout),
        context: &args.context,
        data_plan: args.data.as_deref(),
        refreshes: args.refresh,
        data_source,
        blocks_egress: args.block_egress,
        image: &image.name,
        included: &args.include,
        timeout: args.timeout,
    };
    copies::load(request, console)
}

fn diff(args: &DiffArgs, console: &Console) -> Result<Report, Failure> {
    let names = [args.one.as_str(), args.other.as_str()];
    let inputs = names.map(|name| sources::named(name, args.kubeconfig.as_deref(), args.request_timeout));
    copies::diff(names, &inputs, console)
}
