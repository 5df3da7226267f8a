//! `seaworthy serve`: runs tasks on schedules and triggers, and serves a web UI.

use super::{Command, CommandOutput};
use crate::args::Cli;
use crate::failure::Failure;
use crate::files;
use crate::runtime::block_on;
use crate::sources::SourceArgs;
use clap::{Args, FromArgMatches};
use daemon::{Config, ParseContext, ServeOptions, TestkubeOptions};
use std::cell::RefCell;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

const FILE_BYTES_MAX: u64 = 4 << 20;

const DEFAULT_TASKS: &str = "
apiVersion: seaworthy.dev/v1alpha1
kind: Tasks
tasks:
- name: check
  run: [check]
  schedule: '@every 5m'
  triggers: [{event: upgraded}, {event: rolled-out}, {event: node-added}]
";

const EXAMPLE: &str = "\
A file of tasks; docs/IN-CLUSTER.md has all fields:
  apiVersion: seaworthy.dev/v1alpha1
  kind: Tasks
  notifications: [{slack: env:SLACK_URL}]
  tasks:
  - name: nightly
    run: [check, --advice]
    schedule: 30 2 * * *
    timeZone: Europe/Berlin
    triggers: [{event: upgraded}]";

/// The commands that produce a report.
const COMMANDS: [&str; 11] = [
    "check",
    "drift",
    "probe",
    "workflow run",
    "catalog run",
    "steps",
    "copy diff",
    "rehearse",
    "trial",
    "simulate",
    "explore",
];

/// Options that the server sets itself, or that suppress the report.
const RESERVED_OPTIONS: [&str; 12] = [
    "--format",
    "--output",
    "-o",
    "--artifacts",
    "--watch",
    "--list",
    "--rbac",
    "--plan-only",
    "--job",
    "--shard",
    "--withdraw",
    "--",
];

/// Run checks, probes and workflows by schedules and triggers, and tell what changed.
///
/// Serves a page and /metrics. Without a file it checks the cluster every five
/// minutes, and after each roll-out, new node and upgrade.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLE, verbatim_doc_comment)]
pub(crate) struct ServeArgs {
    /// The file of tasks; they run in its folder
    file: Option<PathBuf>,

    /// The folder in which runs and findings are kept
    #[arg(long, value_name = "FOLDER", default_value = "seaworthy-state")]
    state: PathBuf,

    /// How many MiB the reports, output and artifacts of runs may take there; the oldest are deleted
    #[arg(long, value_name = "N", default_value = "1024", value_parser = clap::value_parser!(u32).range(1..))]
    files_mib: u32,

    /// Say whether the file can be used, and run nothing
    #[arg(long)]
    dry_run: bool,

    /// The kubeconfig's context, instead of the current one
    #[arg(long, value_name = "NAME", help_heading = "Cluster")]
    context: Option<String>,

    /// The kubeconfig, instead of KUBECONFIG and ~/.kube/config
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    kubeconfig: Option<PathBuf>,

    /// Where to listen, without TLS; port 0 takes a free one
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:8080", help_heading = "Page")]
    listen: SocketAddr,

    /// Where the token for reading is kept: env:NAME or file:PATH; without it, one is made
    #[arg(long, value_name = "PLACE", help_heading = "Page")]
    token: Option<String>,

    /// Where a second token is kept, which may start and stop runs
    #[arg(long, value_name = "PLACE", help_heading = "Page")]
    admin_token: Option<String>,

    /// Print the token that was made, and run nothing
    #[arg(long, conflicts_with = "token", help_heading = "Page")]
    show_token: bool,

    /// Show the HTML reports and bugs of this folder, too; may be given several times
    #[arg(long, value_name = "FOLDER", help_heading = "Page")]
    pages: Vec<PathBuf>,

    /// Take the TestTriggers and scheduled TestWorkflows of these namespaces, separated by commas
    #[arg(long, value_name = "NAMESPACE", value_delimiter = ',', value_parser = parse_name, help_heading = "Testkube")]
    testkube: Vec<String>,

    /// Where their steps run
    #[arg(long, value_name = "WHERE", default_value = "cluster", value_parser = ["process", "container", "cluster"], requires = "testkube", help_heading = "Testkube")]
    runner: String,

    /// The image with this program, from a registry that the cluster's nodes reach
    #[arg(long, value_name = "NAME", default_value = concat!("seaworthy:", env!("CARGO_PKG_VERSION")), requires = "testkube", help_heading = "Testkube")]
    image: String,
}

/// Validates the name of a Kubernetes object.
pub(super) fn parse_name(text: &str) -> Result<String, String> {
    let is_name = object::names::dns1123_subdomain_errors(text).is_empty();
    is_name
        .then(|| text.to_owned())
        .ok_or_else(|| "a name has small letters, digits, hyphens and dots".to_owned())
}

pub(super) fn run(args: &ServeArgs) -> Result<CommandOutput, Failure> {
    if args.show_token {
        let token = files::read(&daemon::token_file(&args.state), FILE_BYTES_MAX);
        return Ok(CommandOutput::Text(
            token.map_err(|failure| failure.hint("name the server's folder by --state"))? + "\n",
        ));
    }
    let (name, text) = match &args.file {
        Some(path) => (path.display().to_string(), files::read(path, FILE_BYTES_MAX)?),
        None => (String::new(), DEFAULT_TASKS.to_owned()),
    };
    let here = Path::new(".");
    let directory =
        args.file.as_deref().and_then(Path::parent).filter(|directory| directory.is_dir()).unwrap_or(here);
    let parser = RefCell::new(crate::args::command());
    let context = ParseContext {
        check_command: &|words| Ok(check_command(&mut parser.borrow_mut(), words)?),
        resolve_secret: &|place| secret(place, directory).map_err(|failure| failure.message.into()),
    };
    let mut config =
        Config::parse(&name, &text, context).map_err(|error| Failure::usage(error.to_string()))?;
    let options = vec![format!("--runner={}", args.runner), format!("--image={}", args.image)];
    config.testkube = TestkubeOptions { namespaces: args.testkube.clone(), options };
    if let Some(path) = args.pages.iter().find(|path| !path.is_dir()) {
        return Err(Failure::usage(format!("--pages {}: there is no such folder", path.display())));
    }
    if args.dry_run {
        return Ok(CommandOutput::Text(redact::text(&config.describe(host::clock::now()))));
    }
    let token = |place: &Option<String>| place.as_deref().map(|place| secret(place, here)).transpose();
    let options = ServeOptions {
        state: args.state.clone(),
        directory: directory.to_owned(),
        files_bytes_max: u64::from(args.files_mib) << 20,
        listen: args.listen,
        token: token(&args.token)?,
        admin_token: token(&args.admin_token)?,
        pages: args.pages.clone(),
        client_config: SourceArgs::cluster(
            args.context.as_deref(),
            args.kubeconfig.as_deref(),
            Duration::from_secs(60),
        )
        .access(),
    };
    block_on(daemon::serve(config, &options)).map_err(|error| Failure::usage(error.to_string()))?;
    Ok(CommandOutput::Text(String::new()))
}

fn secret(place: &str, directory: &Path) -> Result<redact::Secret, Failure> {
    Ok(redact::Secret::new(host::secret::resolve(place, directory)?.expose().trim()))
}

/// Validates a task's command line at startup instead of at its first run, and adds `--current-cluster` where
/// needed.
fn check_command(parser: &mut clap::Command, mut words: Vec<String>) -> Result<Vec<String>, String> {
    let is_it = |command: &&str| words.iter().take(command.split(' ').count()).eq(command.split(' '));
    if !COMMANDS.iter().any(is_it) {
        return Err(format!(
            "write the words after seaworthy as a list; it begins with one of: {}",
            COMMANDS.join(", ")
        ));
    }
    if let Some(option) =
        words.iter().filter_map(|word| word.split('=').next()).find(|word| RESERVED_OPTIONS.contains(word))
    {
        return Err(format!(
            "leave out {option}: the server needs a report of each run, and keeps it itself"
        ));
    }
    let line = ["seaworthy"].into_iter().chain(words.iter().map(String::as_str));
    let parsed = parser.try_get_matches_from_mut(line).and_then(|matches| Cli::from_arg_matches(&matches));
    let parsed = parsed.map_err(|error| {
        let text = error.to_string();
        let lines = text
            .lines()
            .map(str::trim)
            .take_while(|line| !line.starts_with("Usage:") && !line.starts_with("For more"));
        lines
            .filter(|line| !line.is_empty())
            .collect::<Vec<_>>()
            .join("; ")
            .replacen("error: ", "", 1)
            .replace(":;", ":")
    })?;
    let lacks_cluster = match parsed.command {
        Command::Check(args) => {
            args.check().map_err(|failure| [vec![failure.message], failure.hints].concat().join("; "))?;
            false
        }
        Command::Rehearse(args) => !args.source.is_given(),
        Command::Trial(args) => !args.source.is_given(),
        Command::Explore(args) => args.target.is_none() && !args.source.is_given(),
        _ => false,
    };
    words.extend(lacks_cluster.then(|| "--current-cluster".to_owned()));
    Ok(words)
}
