//! `seaworthy probe`: probes the services that a cluster depends on.

mod http;
mod load;
mod remote;
mod selection;

use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::outcome::CommandOutput;
use crate::output::OutputArgs;
use crate::runtime::block_on;
use crate::short_help::Brief;
use crate::sources::{SourceArgs, parse_duration};
use api::rbac::{PolicyRule, Role};
use clap::Args;
use pipeline::failure::Failure;
use pipeline::files;
use probe::{
    COMMON_OPTIONS, Memory, PROTOCOLS, ProbeResult, ProbeSpec, Protocol, ResolveError, Routes, SecretRef,
    SpecError, Target, gpu,
};
use report::{Draft, Headline, Source, plural};
use selection::Selection;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The largest file that an option may name.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// The pause between two attempts of `--wait`.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

const EXAMPLES: &str = "\
Examples:
  # Check a PostgreSQL server, with the password from an environment variable
  seaworthy probe postgres://app@db.shop/orders --password env:DB_PASSWORD

  # Run a read-only query and check the response
  seaworthy probe redis://cache.shop --query 'EXISTS cart:7' --expect 1

  # Send a token, and check a field of the JSON response
  seaworthy probe https://shop.example/health --header 'X-Api-Key: env:KEY' \\
    --query '{.db.state}' --expect up

  # Check several targets at once
  seaworthy probe env:DATABASE_URL kafka://bus.shop 'dns:db.shop?type=AAAA'

  # Compare the latency of two versions at 200 requests per second
  seaworthy probe http://shop-v2.shop/ --load 200 --against http://shop-v1.shop/";

/// Check databases, caches, queues, APIs and GPUs
///
/// Connects to each server with the server's own protocol, as a client does. The report shows which phase failed (DNS,
/// connect, TLS, login or query) and how long each phase took. The probe also checks the server's free connections,
/// memory, replication and certificate expiry.
///
/// Probes do not change data. The exceptions are a probe with the URL option write=true, an HTTP probe with a --method
/// that writes, and a NATS probe with --query, which publishes a message.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct ProbeArgs {
    /// The URL of a server to test, such as postgres://app@db.shop/orders
    #[arg(value_name = "TARGET")]
    #[arg(brief = "A URL, such as postgres://app@db.shop")]
    targets: Vec<String>,

    /// Read the servers to test from a YAML file with `kind: Probes`
    #[arg(long, value_name = "FILE", help_heading = "Targets")]
    #[arg(brief = "Read the servers from a YAML file")]
    targets_from: Vec<PathBuf>,

    /// Probe every Service that has the annotation probe.seaworthy.dev/url
    #[arg(long, help_heading = "Targets")]
    #[arg(brief = "Probe every annotated Service")]
    services: bool,

    /// Test every route of the Ingresses and HTTPRoutes. Requests go to the address in the status of the Ingress or
    /// Gateway, or to the address given with --connect-to
    #[arg(long, help_heading = "Targets")]
    #[arg(brief = "Probe every Ingress and HTTPRoute")]
    ingresses: bool,

    /// Save the list of working servers in this file. A server that has never worked is then only a warning, unless it
    /// is a route that does not respond or returns 502, 503 or 504
    #[arg(long, value_name = "FILE", help_heading = "Queries")]
    remember: Option<PathBuf>,

    /// Print the minimal RBAC roles for --services, --ingresses and the Secrets that the command line names, and exit
    #[arg(long, help_heading = "Source")]
    rbac: bool,

    /// List the supported protocols and their URL options, and exit
    #[arg(long, help_heading = "Targets")]
    #[arg(brief = "List the protocols and their options")]
    list: bool,

    /// Read the server's password from an environment variable (env:NAME), a file (file:PATH) or a Secret
    /// (secret:NAMESPACE/NAME/KEY)
    #[arg(long, value_name = "REFERENCE", help_heading = "Queries")]
    #[arg(brief = "Read the password from env:, file: or secret:")]
    password: Option<String>,

    /// A read-only query to run; --list shows the syntax for each protocol
    #[arg(long, value_name = "QUERY", help_heading = "Queries")]
    #[arg(brief = "A read-only query to run")]
    query: Option<String>,

    /// The expected response to the query. For a partial match, add `~`, as in `~ok`
    #[arg(long, value_name = "RESPONSE", help_heading = "Queries")]
    #[arg(brief = "The expected response to the query")]
    expect: Option<String>,

    /// A regular expression that the response to the query must match, such as `^(green|yellow)$`
    #[arg(
        long,
        value_name = "REGEX",
        conflicts_with = "expect",
        requires = "targets",
        help_heading = "Queries"
    )]
    expect_regex: Option<String>,

    /// Report breaking changes in your API, compared with this older OpenAPI file
    #[arg(long, value_name = "FILE", help_heading = "Queries")]
    contract: Option<String>,

    /// The timeout for testing each server
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_duration, help_heading = "Queries")]
    timeout: Duration,

    /// Repeat the probes until all of them pass, for at most this long
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, conflicts_with = "from", help_heading = "Queries")]
    #[arg(brief = "Repeat until all probes pass")]
    wait: Option<Duration>,

    /// Connect to this address, but keep the URL's host name for TLS and the Host header
    #[arg(long, value_name = "HOST[:PORT]", help_heading = "Connection")]
    connect_to: Option<String>,

    /// Verify server certificates with the CA certificates in this PEM file, instead of the system's CA certificates
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    ca: Option<String>,

    /// Client certificate for mutual TLS (PEM)
    #[arg(long, value_name = "FILE", requires = "key", help_heading = "Connection")]
    cert: Option<String>,

    /// Private key of the client certificate (PEM)
    #[arg(long, value_name = "FILE", requires = "cert", help_heading = "Connection")]
    key: Option<String>,

    /// Do not verify server certificates
    #[arg(long, help_heading = "Connection")]
    insecure: bool,

    #[command(flatten)]
    http: http::HttpArgs,

    #[command(flatten)]
    remote: remote::RemoteArgs,

    #[command(flatten)]
    load: load::LoadArgs,

    #[command(flatten)]
    source: SourceArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(crate) fn run(args: &ProbeArgs, console: &Console) -> Result<CommandOutput, Failure> {
    if args.list {
        return Ok(CommandOutput::Text(list_protocols()));
    }

    if args.rbac {
        let roles = required_roles(args);
        let text = roles.iter().map(Role::to_compact_yaml).collect::<Vec<_>>().join("---\n");
        return Ok(CommandOutput::Roles { text, roles });
    }

    let (devices, servers): (Vec<&String>, Vec<&String>) =
        args.targets.iter().partition(|target| is_gpu(target));
    if let Some(devices) = devices.first() {
        return if servers.is_empty() {
            probe_devices(devices, args.timeout)
        } else {
            Err(Failure::usage("one probe command cannot test both GPUs (`gpu`) and servers")
                .hint("run seaworthy probe gpu separately, in a pod that has a GPU"))
        };
    }

    // An annotation is resolved to validate it and again to use it, and both must see the same Secret.
    let fetched: RefCell<BTreeMap<String, Vec<u8>>> = RefCell::default();
    let fetch = |reference: &SecretRef| {
        if let Some(content) = fetched.borrow().get(&reference.to_string()) {
            return Ok(content.clone());
        }
        let content = fetch(reference, &args.source)?;
        fetched.borrow_mut().insert(reference.to_string(), content.clone());
        Ok(content)
    };

    let selection = Selection::read(args, console, &fetch)?;
    let specs = &selection.specs;
    let built = specs.iter().map(|spec| spec.target(&fetch).map_err(spec_failure));
    let mut targets: Vec<Target> = built.collect::<Result<_, _>>()?;
    Target::number_duplicates(&mut targets);

    let names: Vec<String> = targets.iter().map(Target::to_string).collect();
    let mut draft = Draft::new("probe", Source::new("servers", names.join(", ")));
    draft.headline = Headline::default().passed(format!("No failures on {}", plural(names.len(), "server")));

    if let Some(namespace) = args.remote.namespace().filter(|_| !specs.is_empty()) {
        let options =
            [vec!["--timeout".to_owned(), format!("{}ms", args.timeout.as_millis())], args.load.arguments()];
        let count = u32::try_from(specs.len()).unwrap_or(u32::MAX);
        // Allow enough time for the servers to be probed one after another.
        let lasts = args.timeout.saturating_add(args.load.lasts()).saturating_mul(count);
        let files = ProbeSpec::export(specs, active_checks::FILES_DIRECTORY, &fetch).map_err(spec_failure)?;
        let report = args.remote.run(namespace, &files, options.concat(), lasts, &args.source, console)?;
        draft.source.name += &format!(", from namespace {namespace}");
        draft.chapters = report.chapters;
        draft.problems = report.problems;
        if let Some(chapter) = draft.chapters.first_mut() {
            selection.complete(chapter);
        }
        return Ok(CommandOutput::Report(Box::new(draft.conclude())));
    }

    let results = probe_here(args, &targets)?;
    let mut chapter = probe::chapter(&targets, &results);
    selection.complete(&mut chapter);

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

/// Probes the targets from this machine, with `--wait` and `--remember`.
fn probe_here(args: &ProbeArgs, targets: &[Target]) -> Result<Vec<ProbeResult>, Failure> {
    let mut memory = match args.remember.as_ref().filter(|path| path.exists()) {
        Some(path) => Memory::parse(&files::read(path, FILE_BYTES_MAX)?),
        None => Memory::default(),
    };

    let attempt = || {
        let mut results = block_on(probe::probe_all(targets, args.timeout));
        memory.fail_lost_routes(targets, &mut results);
        results
    };

    let started = Instant::now();
    let mut results = attempt();
    while args.wait.is_some_and(|wait| started.elapsed() < wait)
        && !results.iter().all(ProbeResult::has_passed)
    {
        std::thread::sleep(RETRY_PAUSE);
        results = attempt();
    }

    if let Some(path) = &args.remember {
        memory.apply(targets, &mut results);
        files::write(path, &memory.to_string())?;
    }
    Ok(results)
}

fn list_protocols() -> String {
    let protocols: String = PROTOCOLS.iter().map(|protocol| listed(protocol)).collect();
    let gpu = format!("gpu\n  checks that {}\n{}", gpu::PROVES, listed_options(gpu::OPTIONS.iter().copied()));
    let common = listed_options(COMMON_OPTIONS.iter().map(|option| (option.name, option.description)));
    format!("{protocols}{gpu}\nall protocols except http, openapi and gpu\n{common}")
}

fn required_roles(args: &ProbeArgs) -> Vec<Role> {
    let of_routes = Routes::RESOURCES.into_iter().chain(Routes::GATEWAY_RESOURCES).filter(|_| args.ingresses);
    let reads: BTreeSet<&str> = of_routes.chain(args.services.then_some("services")).collect();

    let mut roles = secret_roles(args);
    if roles.is_empty() || args.services || args.ingresses {
        roles.insert(0, pipeline::rbac::role(reads.into_iter()));
    }
    roles
}

/// Returns one Role for each namespace with a Secret that a URL, the password or a certificate is read from.
fn secret_roles(args: &ProbeArgs) -> Vec<Role> {
    let options = [&args.password, &args.ca, &args.cert, &args.key].into_iter().flatten();
    let secrets = args.targets.iter().chain(options).filter_map(|text| match SecretRef::parse(text)? {
        SecretRef::Secret { namespace, name, .. } => Some((namespace, name)),
        _ => None,
    });
    let secrets: Vec<(String, String)> = secrets.collect::<BTreeSet<_>>().into_iter().collect();
    let role = |secrets: &[(String, String)]| {
        let rules = secrets.iter().map(|(_, name)| PolicyRule::new("", &["secrets"], &["get"]).named(name));
        Role::new("seaworthy-probe", &secrets[0].0, rules)
    };
    secrets.chunk_by(|a, b| a.0 == b.0).map(role).collect()
}

fn is_gpu(target: &str) -> bool {
    target.split('?').next() == Some("gpu")
}

/// Probes this machine's GPUs.
fn probe_devices(target: &str, limit: Duration) -> Result<CommandOutput, Failure> {
    let wanted = match target.split_once('?') {
        Some((_, option)) => {
            let count = option.strip_prefix("devices=").and_then(|count| count.parse().ok());
            Some(count.ok_or_else(|| {
                Failure::usage(format!("invalid target {target:?}")).hint(
                    "to test GPUs, pass `gpu`, or add the expected number of GPUs, as in `gpu?devices=2`",
                )
            })?)
        }
        None => None,
    };
    let mut draft = Draft::new("probe", Source::new("devices", "of this machine"));
    let chapter = gpu::chapter(wanted, limit);
    draft.headline =
        Headline::default().passed(format!("No failures on {}", plural(chapter.checks.len(), "GPU")));
    draft.chapters.push(chapter);
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

fn spec_failure(error: SpecError) -> Failure {
    let failure = Failure::usage(error.to_string());
    if matches!(error, SpecError::PasswordInUrl { .. }) {
        return failure.hint(
            "remove the password from the URL, and pass the password with --password (env:NAME, file:PATH or secret:NAMESPACE/NAME/KEY). You can also pass the whole URL in an environment variable (env:NAME)",
        );
    }
    failure
}

/// Returns the content of an environment variable, a file or a Secret key.
pub(super) fn fetch(reference: &SecretRef, source: &SourceArgs) -> Result<Vec<u8>, ResolveError> {
    match reference {
        SecretRef::Variable(name) => {
            let text = std::env::var(name)
                .map_err(|_| format!("environment variable {name} is not set, or is not valid UTF-8"))?;
            Ok(text.into_bytes())
        }
        SecretRef::File(path) => Ok(host::files::read_text_or_key(Path::new(path), FILE_BYTES_MAX)?),
        SecretRef::Secret { namespace, name, key } => {
            Ok(block_on(source::read_secret(&source.input().access(), namespace, name, key))?)
        }
    }
}

fn listed(protocol: &Protocol) -> String {
    let names: Vec<&str> = protocol.names().collect();
    let mut options = listed_options(protocol.options.iter().map(|option| (option.name, option.description)));
    if !protocol.variables.is_empty() {
        let variables: Vec<&str> = protocol.variables.iter().map(|(variable, _)| *variable).collect();
        options += &format!("  environment variables: {}\n", variables.join(", "));
    }
    format!(
        "{}\n  checks that {}\n  --query: {}\n{options}\n",
        names.join(", "),
        protocol.proves,
        protocol.query
    )
}

fn listed_options<'a>(options: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    options.map(|(name, meaning)| format!("  URL option {name}: {meaning}\n")).collect()
}
