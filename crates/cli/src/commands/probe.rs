//! `seaworthy probe`: probes the services that a cluster depends on.

mod load;
mod remote;

use super::CommandOutput;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::files;
use crate::output::OutputArgs;
use crate::runtime::block_on;
use crate::sources::{SourceArgs, parse_duration};
use clap::Args;
use probe::{PROTOCOLS, ProbeResult, ProbeSpec, Protocol, ResolveError, SecretRef, SpecError, Target};
use report::{Draft, Source};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The largest file that an option may name.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// Ask databases, caches, queues, stores and interfaces how they are.
///
/// Each is spoken to in its own protocol, as its clients do. Told are the phase that
/// failed, how long each took, and what the server says of itself: connections and
/// memory left, replication, certificates. Nothing is written unless an option says so.
///
///   seaworthy probe postgres://app@db.shop/orders --password env:DB_PASSWORD
///   seaworthy probe redis://cache.shop --query 'EXISTS cart:7' --expect 1
///   seaworthy probe env:DATABASE_URL kafka://bus.shop 'dns:db.shop?type=AAAA'
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct ProbeArgs {
    /// Addresses, as connection strings write them, or where they are kept: env:NAME, file:PATH, secret:NAMESPACE/NAME/KEY;
    /// gpu, or gpu?devices=8, for the accelerators here
    #[arg(value_name = "TARGET")]
    targets: Vec<String>,

    /// A file of targets: kind: Probes, with probes: [{url: …, password: env:NAME}, …]
    #[arg(long, value_name = "FILE", help_heading = "Targets")]
    targets_from: Vec<PathBuf>,

    /// Ask what Services of the cluster name by their annotation probe.seaworthy.dev/url
    #[arg(long, help_heading = "Targets")]
    services: bool,

    /// Ask the routes of all Ingresses, at the addresses that these have got, or at --connect-to
    #[arg(long, help_heading = "Targets")]
    ingresses: bool,

    /// Keep in this file which addresses have answered: those must go on, and what never did is only told
    #[arg(long, value_name = "FILE", help_heading = "Questions")]
    remember: Option<PathBuf>,

    /// Write the least ClusterRole that --services and --ingresses need, and ask nothing
    #[arg(long, help_heading = "Source")]
    rbac: bool,

    /// List the protocols, with what they prove and their options, and ask nothing
    #[arg(long, help_heading = "Targets")]
    list: bool,

    /// Where the password is kept: env:NAME, file:PATH or secret:NAMESPACE/NAME/KEY
    #[arg(long, value_name = "PLACE", help_heading = "Questions")]
    password: Option<String>,

    /// What to ask, in the server's own language: see --list
    #[arg(long, value_name = "QUESTION", help_heading = "Questions")]
    query: Option<String>,

    /// What it must answer; after a ~, what must stand in the answer
    #[arg(long, value_name = "ANSWER", help_heading = "Questions")]
    expect: Option<String>,

    /// An OpenAPI document that the one at openapi:URL must not break with
    #[arg(long, value_name = "FILE", help_heading = "Questions")]
    contract: Option<String>,

    /// How long one target may take
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_duration, help_heading = "Questions")]
    timeout: Duration,

    /// Connect there, and ask for the host that the address names
    #[arg(long, value_name = "HOST[:PORT]", help_heading = "Connection")]
    connect_to: Option<String>,

    /// The authorities that vouch for servers, in PEM, instead of those that this system trusts
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    ca: Option<String>,

    /// A certificate that proves who asks, in PEM
    #[arg(long, value_name = "FILE", requires = "key", help_heading = "Connection")]
    cert: Option<String>,

    /// Its key, in PEM
    #[arg(long, value_name = "FILE", requires = "cert", help_heading = "Connection")]
    key: Option<String>,

    /// Take any certificate for a good one
    #[arg(long, help_heading = "Connection")]
    insecure: bool,

    #[command(flatten)]
    remote: remote::RemoteArgs,

    #[command(flatten)]
    load: load::LoadArgs,

    #[command(flatten)]
    source: SourceArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(super) fn run(args: &ProbeArgs, console: &Console) -> Result<CommandOutput, Failure> {
    if args.list {
        return Ok(CommandOutput::Text(PROTOCOLS.iter().map(|protocol| listed(protocol)).collect()));
    }
    if args.rbac {
        let reads = [("services", args.services), ("ingresses.networking.k8s.io", args.ingresses)];
        let reads = reads.into_iter().filter(|(_, is_read)| *is_read).map(|(resource, _)| resource);
        let role = super::check::role(reads);
        return Ok(CommandOutput::Roles { text: role.to_compact_yaml(), roles: vec![role] });
    }
    let (devices, servers): (Vec<&String>, Vec<&String>) =
        args.targets.iter().partition(|target| is_gpu(target));
    if let Some(devices) = devices.first() {
        return if servers.is_empty() {
            probe_devices(devices, args.timeout)
        } else {
            Err(Failure::usage("gpu is asked alone, in a pod that was given a device"))
        };
    }
    let specs = specs(args, console)?;
    let fetch = |reference: &SecretRef| fetch(reference, &args.source);
    let made = specs.iter().map(|spec| spec.target(&fetch).map_err(spec_failure));
    let targets: Vec<Target> = made.collect::<Result<_, _>>()?;
    let names: Vec<String> = targets.iter().map(Target::to_string).collect();
    let mut draft = Draft::new("probe", Source::new("servers", names.join(", ")));
    if let Some(namespace) = args.remote.namespace() {
        let options =
            [vec!["--timeout".to_owned(), format!("{}ms", args.timeout.as_millis())], args.load.arguments()];
        let count = u32::try_from(specs.len()).unwrap_or(u32::MAX);
        let lasts = args.timeout.saturating_add(args.load.lasts()).saturating_mul(count);
        let files =
            ProbeSpec::export(&specs, active_checks::FILES_DIRECTORY, &fetch).map_err(spec_failure)?;
        let report = args.remote.run(namespace, &files, options.concat(), lasts, &args.source)?;
        draft.source.name += &format!(", from namespace {namespace}");
        (draft.chapters, draft.problems) = (report.chapters, report.problems);
        return Ok(CommandOutput::Report(Box::new(draft.conclude())));
    }
    let mut results = block_on(probe::probe_all(&targets, args.timeout));
    if let Some(path) = &args.remember {
        remember(path, &names, &mut results)?;
    }
    let chapter = probe::chapter(&targets, &results);
    let under_load = args.load.chapters(
        &targets,
        &results,
        &|url| specs[0].at(url).target(&fetch).map_err(spec_failure),
        args.timeout,
        console,
    )?;
    draft.chapters.push(chapter);
    draft.chapters.extend(under_load);
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

/// Applies `--remember`, and updates its file with the servers that have responded.
fn remember(path: &Path, names: &[String], results: &mut [ProbeResult]) -> Result<(), Failure> {
    let known = if path.exists() { files::read(path, FILE_BYTES_MAX)? } else { String::new() };
    let before: BTreeSet<String> = known.lines().map(str::to_owned).collect();
    let answered = probe::remember(names, results, &before);
    let text: String = answered.iter().map(|name| format!("{name}\n")).collect();
    files::write(path, &text)
}

fn is_gpu(target: &str) -> bool {
    target.split('?').next() == Some("gpu")
}

/// Probes this machine's GPUs.
fn probe_devices(target: &str, limit: Duration) -> Result<CommandOutput, Failure> {
    let wanted = match target.split_once('?') {
        Some((_, option)) => {
            let count = option.strip_prefix("devices=").and_then(|count| count.parse().ok());
            Some(count.ok_or_else(|| Failure::usage(format!("{target}: write gpu?devices=8")))?)
        }
        None => None,
    };
    let mut draft = Draft::new("probe", Source::new("devices", "of this machine"));
    draft.chapters.push(probe::gpu::chapter(wanted, limit));
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

fn spec_failure(error: SpecError) -> Failure {
    let failure = Failure::usage(error.to_string());
    if matches!(error, SpecError::PasswordInUrl { .. }) {
        return failure.hint(
            "leave it out, and say where it is kept: --password env:NAME, or the whole address: env:NAME",
        );
    }
    failure
}

/// Collects the probes from arguments, files, Services and Ingresses.
fn specs(args: &ProbeArgs, console: &Console) -> Result<Vec<ProbeSpec>, Failure> {
    let file = |text: &Option<String>| text.as_deref().map(SecretRef::parse_file);
    let mut own = ProbeSpec::default();
    own.password =
        args.password.as_deref().map(SecretRef::parse_password).transpose().map_err(spec_failure)?;
    (own.query, own.expect) = (args.query.clone(), args.expect.clone());
    (own.connect_to, own.insecure) = (args.connect_to.clone(), args.insecure);
    (own.ca, own.cert, own.key) = (file(&args.ca), file(&args.cert), file(&args.key));
    own.contract = file(&args.contract);
    let mut specs: Vec<ProbeSpec> = args.targets.iter().map(|url| own.at(url)).collect();
    for path in &args.targets_from {
        let text = files::read(path, FILE_BYTES_MAX)?;
        let read = ProbeSpec::read_all(&path.display().to_string(), &text);
        let read = read.map_err(|error| Failure::usage(error.to_string()))?;
        specs.extend(read.into_iter().map(|spec| spec.with_connection_defaults(&own)));
    }
    if args.services {
        let loaded = args.source.load(console, Some(&["services"]))?;
        let named = loaded.view.list("services").filter_map(ProbeSpec::from_service);
        let named: Vec<ProbeSpec> = named.collect::<Result<_, _>>().map_err(spec_failure)?;
        if named.is_empty() {
            let what = format!(
                "none of {} Services has the annotation probe.seaworthy.dev/url",
                loaded.view.count("services")
            );
            return Err(Failure::usage(what));
        }
        specs.extend(named.into_iter().map(|spec| spec.with_connection_defaults(&own)));
    }
    if args.ingresses {
        let loaded = args.source.load(console, Some(&["ingresses.networking.k8s.io"]))?;
        let found = loaded.view.list("ingresses.networking.k8s.io");
        for mut spec in found.flat_map(ProbeSpec::from_ingress) {
            spec.connect_to = own.connect_to.clone().or(spec.connect_to);
            specs.push(spec.with_connection_defaults(&own));
        }
        if specs.is_empty() {
            return Err(Failure::usage("no Ingress has a route with a host or an address"));
        }
    }
    if specs.is_empty() {
        return Err(Failure::usage("nothing to ask")
            .hint("name a server, as in postgres://app@db.shop/orders; --list has all protocols"));
    }
    Ok(specs)
}

/// Returns the content of an environment variable, a file or a Secret key.
pub(super) fn fetch(reference: &SecretRef, source: &SourceArgs) -> Result<Vec<u8>, ResolveError> {
    match reference {
        SecretRef::Variable(name) => {
            let text = std::env::var(name)
                .map_err(|_| format!("the variable {name} is not set, or holds no text"))?;
            Ok(text.into_bytes())
        }
        SecretRef::File(path) => files::read(Path::new(path), FILE_BYTES_MAX)
            .map(String::into_bytes)
            .map_err(|failure| failure.message.into()),
        SecretRef::Secret { namespace, name, key } => {
            Ok(block_on(source::read_secret(&source.access(), namespace, name, key))?)
        }
    }
}

fn listed(protocol: &Protocol) -> String {
    let names: Vec<&str> = protocol.names().collect();
    let options = protocol.options.iter().map(|(name, meaning)| format!("  ?{name}= {meaning}\n"));
    let options: String = options.collect();
    format!("{}\n  {}\n  --query {}\n{options}\n", names.join(", "), protocol.proves, protocol.query)
}
