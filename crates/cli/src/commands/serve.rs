//! `seaworthy serve`: runs tasks on schedules and triggers, and serves a web UI.

use crate::matches::parse_name;
use crate::outcome::CommandOutput;
use crate::runtime::block_on;
use crate::short_help::Brief;
use crate::sources;
use clap::{ArgMatches, Args};
use daemon::backup::{self, BackupError, Contents};
use daemon::{
    Config, ParseContext, PathPrefix, ProxySignIn, ServeOptions, TestkubeOptions, TrustedProxy, UserHeader,
};
use pipeline::failure::Failure;
use pipeline::files;
use std::cell::{Cell, RefCell};
use std::io::IsTerminal;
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

const EXAMPLES: &str = "\
Examples:
  # Check the current cluster every 5 minutes, with the web UI on port 8080
  seaworthy serve

  # Print the token for logging in to the web UI
  seaworthy serve --show-token

  # Validate a tasks file and show when each task would run
  seaworthy serve tasks.yaml --dry-run

  # Back up the history while the server runs
  seaworthy serve --backup history.db

A tasks file (docs/guides/in-cluster.md lists all fields):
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

/// The commands that get the server's `--rules`.
const COMMANDS_WITH_RULES: [&str; 3] = ["check", "trial", "rehearse"];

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

/// Run checks on schedules and triggers, with a web UI
///
/// The server keeps a history of findings, groups them into one incident per object, sends a notification when an
/// incident changes, and serves Prometheus metrics at /metrics. If you pass no tasks file, the server checks the cluster
/// every 5 minutes, and after each rollout, new node and cluster upgrade.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ServeArgs {
    /// The tasks file, which lists the seaworthy commands to run and when to run them. The commands run in the
    /// directory of this file
    #[arg(brief = "The tasks file: what to run, and when")]
    file: Option<PathBuf>,

    /// Read your own rules from this file or directory, and use them in every check, trial and rehearse task. Can be
    /// repeated
    #[arg(long, value_name = "PATH")]
    rules: Vec<PathBuf>,

    /// The directory in which the server stores its history of runs and findings
    #[arg(long, value_name = "DIR", default_value = "seaworthy-state")]
    #[arg(brief = "The directory for the history")]
    state: PathBuf,

    /// The maximum disk space, in MiB, for the reports, output and artifacts of past runs. Above this limit, the oldest
    /// files are deleted first
    #[arg(long, value_name = "N", default_value = "1024", value_parser = clap::value_parser!(u32).range(1..))]
    files_mib: u32,

    /// Validate the tasks file, which lists the commands to run on a schedule. Print the schedule and exit
    #[arg(long)]
    #[arg(brief = "Validate the tasks file and exit")]
    dry_run: bool,

    /// Write a consistent copy of the history database to this file, or to standard output (-), and exit. The server can
    /// keep running. The reports, output and artifacts of runs are not included
    #[arg(long, value_name = "FILE", conflicts_with_all = ["restore", "dry_run", "show_token"])]
    #[arg(brief = "Write a backup of the history and exit")]
    backup: Option<PathBuf>,

    /// Restore the history from a file of --backup, or from standard input (-), and exit. The server must be stopped.
    /// The existing history is moved to a subdirectory of --state
    #[arg(long, value_name = "FILE", conflicts_with_all = ["dry_run", "show_token"])]
    restore: Option<PathBuf>,

    /// The kubeconfig context to use [default: the current context]
    #[arg(long, value_name = "NAME", help_heading = "Cluster")]
    #[arg(brief = "Use this kubeconfig context")]
    context: Option<String>,

    /// The kubeconfig file to use [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    kubeconfig: Option<PathBuf>,

    /// The IP address and port on which to serve the web UI and /metrics, over plain HTTP. Port 0 picks a free port
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:8080", help_heading = "Web UI")]
    #[arg(brief = "The address of the web UI and /metrics")]
    listen: SocketAddr,

    /// The token for read-only access to the web UI. Pass the token in an environment variable (env:NAME) or a file
    /// (file:PATH) [default: a generated token]
    #[arg(long, value_name = "REF", help_heading = "Web UI")]
    token: Option<String>,

    /// The token that allows starting and stopping runs in the web UI. Pass the token in an environment variable
    /// (env:NAME) or a file (file:PATH)
    #[arg(long, value_name = "REF", help_heading = "Web UI")]
    admin_token: Option<String>,

    /// Print the login token that the server generated for the web UI, and exit
    #[arg(long, conflicts_with = "token", help_heading = "Web UI")]
    #[arg(brief = "Print the login token")]
    show_token: bool,

    /// A directory with additional HTML reports to show in the web UI. Can be repeated
    #[arg(long, value_name = "DIR", help_heading = "Web UI")]
    pages: Vec<PathBuf>,

    /// The path under which a reverse proxy or an Ingress serves the web UI, such as /seaworthy. The proxy may strip the
    /// prefix or keep it
    #[arg(long, value_name = "PATH", help_heading = "Reverse proxy")]
    path_prefix: Option<PathPrefix>,

    /// Sign in the user that a reverse proxy names in this HTTP header, such as X-Forwarded-User. Requires
    /// --trusted-proxy
    #[arg(long, value_name = "NAME", requires = "trusted_proxy", help_heading = "Reverse proxy")]
    proxy_user_header: Option<UserHeader>,

    /// Accept --proxy-user-header only on connections from this IP address or range. Can be repeated
    #[arg(long, value_name = "CIDR", requires = "proxy_user_header", help_heading = "Reverse proxy")]
    trusted_proxy: Vec<TrustedProxy>,

    /// Allow this user from --proxy-user-header to start and stop runs. Other users have read-only access. Can be
    /// repeated
    #[arg(long, value_name = "USER", requires = "proxy_user_header", help_heading = "Reverse proxy")]
    proxy_admin: Vec<String>,

    /// The namespaces in which Seaworthy runs Testkube TestTriggers and scheduled TestWorkflows. Separate the names
    /// with commas
    #[arg(long, value_name = "NAMESPACE", value_delimiter = ',', value_parser = parse_name, help_heading = "Testkube")]
    #[arg(brief = "Run the Testkube triggers of these namespaces")]
    testkube: Vec<String>,

    /// Choose how the steps of Testkube workflows run: as local processes, in local containers, or as Kubernetes Jobs.
    /// Requires --testkube
    #[arg(long, value_name = "WHERE", default_value = "cluster", value_parser = ["process", "container", "cluster"], requires = "testkube", help_heading = "Testkube")]
    runner: String,

    /// The Seaworthy container image for running workflows as Kubernetes Jobs (`--runner cluster`). The cluster's nodes
    /// must be able to pull the image [default: $SEAWORTHY_IMAGE, or see `seaworthy version`]
    #[arg(long, value_name = "NAME", requires = "testkube", help_heading = "Testkube")]
    image: Option<String>,
}

/// Validates the arguments of a task, and returns whether it needs `--current-cluster`.
type CheckTask = fn(&ArgMatches) -> Result<bool, Failure>;

pub(crate) fn run(
    args: &ServeArgs,
    parser: clap::Command,
    check_task: CheckTask,
) -> Result<CommandOutput, Failure> {
    if let Some(path) = &args.backup {
        return back_up(&args.state, path);
    }
    if let Some(path) = &args.restore {
        return restore(&args.state, path);
    }
    if args.show_token {
        let token = files::read(&daemon::token_file(&args.state), FILE_BYTES_MAX);
        return Ok(CommandOutput::Text(
            token.map_err(|failure| {
                failure.hint("pass the same --state directory as when you started `seaworthy serve`")
            })? + "\n",
        ));
    }

    let (name, text) = match &args.file {
        Some(path) => (path.display().to_string(), files::read(path, FILE_BYTES_MAX)?),
        None => (String::new(), DEFAULT_TASKS.to_owned()),
    };
    let here = Path::new(".");
    let directory =
        args.file.as_deref().and_then(Path::parent).filter(|directory| directory.is_dir()).unwrap_or(here);

    let parser = RefCell::new(parser);
    let rule_flags = rule_flags(&args.rules)?;
    let are_rules_used = Cell::new(false);
    // The parser checks the command of each task, so invalid arguments are rejected at startup.
    let context = ParseContext {
        check_command: &|mut words| {
            if words.first().is_some_and(|command| COMMANDS_WITH_RULES.contains(&command.as_str())) {
                words.extend_from_slice(&rule_flags);
                are_rules_used.set(true);
            }
            Ok(check_command(&mut parser.borrow_mut(), check_task, words)?)
        },
        resolve_secret: &|reference| secret(reference, directory).map_err(|failure| failure.message.into()),
    };

    let mut config =
        Config::parse(&name, &text, context).map_err(|error| Failure::usage(error.to_string()))?;
    if !rule_flags.is_empty() && !are_rules_used.get() {
        return Err(Failure::usage(format!(
            "--rules has no effect, because no task in {name} runs check, trial or rehearse"
        ))
        .hint("add such a task, or remove --rules"));
    }

    let mut options = vec![format!("--runner={}", args.runner)];
    options.extend(args.image.as_ref().map(|image| format!("--image={image}")));
    config.testkube = TestkubeOptions { namespaces: args.testkube.clone(), options };
    if let Some(path) = args.pages.iter().find(|path| !path.is_dir()) {
        return Err(Failure::usage(format!("--pages {}: no such directory", path.display())));
    }

    if args.dry_run {
        return Ok(CommandOutput::Text(redact::text(&config.describe(host::clock::now()))));
    }

    let options = serve_options(args, directory)?;
    block_on(daemon::serve(config, &options)).map_err(|error| Failure::usage(error.to_string()))?;
    Ok(CommandOutput::Text(String::new()))
}

/// `directory` is that of the tasks file. Tokens are relative to the working directory instead.
fn serve_options(args: &ServeArgs, directory: &Path) -> Result<ServeOptions, Failure> {
    let token = |reference: &Option<String>| {
        reference.as_deref().map(|reference| secret(reference, Path::new("."))).transpose()
    };
    Ok(ServeOptions {
        state: args.state.clone(),
        directory: directory.to_owned(),
        files_bytes_max: u64::from(args.files_mib) << 20,
        listen: args.listen,
        token: token(&args.token)?,
        admin_token: token(&args.admin_token)?,
        pages: args.pages.clone(),
        path_prefix: args.path_prefix.clone().unwrap_or_default(),
        proxy_sign_in: args.proxy_user_header.clone().map(|header| ProxySignIn {
            header,
            trusted: args.trusted_proxy.clone(),
            admins: args.proxy_admin.clone(),
        }),
        client_config: sources::cluster(
            args.context.as_deref(),
            args.kubeconfig.as_deref(),
            Duration::from_secs(60),
        )
        .access(),
    })
}

fn counted(contents: &Contents) -> String {
    format!("{} and {}", report::plural(contents.runs, "run"), report::plural(contents.findings, "finding"))
}

fn back_up(state: &Path, path: &Path) -> Result<CommandOutput, Failure> {
    let failure = |error: BackupError| Failure::usage(format!("no backup was written: {error}"));
    if path != Path::new("-") {
        let contents = backup::save(state, path).map_err(failure)?;
        return Ok(CommandOutput::Text(format!("Wrote {} with {}\n", path.display(), counted(&contents))));
    }
    if std::io::stdout().is_terminal() {
        return Err(Failure::usage("a backup is binary, and standard output is a terminal")
            .hint("redirect the output to a file, and run kubectl exec without -t"));
    }
    let contents = backup::write(state, &mut std::io::stdout().lock()).map_err(failure)?;
    crate::console::print_stderr(&format!("Wrote a backup with {}", counted(&contents)));
    Ok(CommandOutput::Text(String::new()))
}

fn restore(state: &Path, path: &Path) -> Result<CommandOutput, Failure> {
    let restored = if path == Path::new("-") {
        backup::restore(state, &mut std::io::stdin().lock())
    } else {
        std::fs::File::open(path)
            .map_err(BackupError::from)
            .and_then(|mut file| backup::restore(state, &mut file))
    };
    let (contents, aside) = restored.map_err(|error| {
        let hint = matches!(error, BackupError::State(daemon::StateError::Locked))
            .then(|| "stop the server first".to_owned());
        Failure::usage(format!("{} was not restored: {error}", path.display())).with_hints(hint)
    })?;
    let moved = aside.map(|aside| format!("Moved the previous history to {}\n", aside.display()));
    Ok(CommandOutput::Text(format!("{}Restored {}\n", moved.unwrap_or_default(), counted(&contents))))
}

/// Validates rule files, and returns the flags that pass them to a task, which runs in another directory.
fn rule_flags(paths: &[PathBuf]) -> Result<Vec<String>, Failure> {
    pipeline::rule_files::read(paths)?;
    // Symbolic links are not resolved, because the kubelet replaces their targets when a ConfigMap changes.
    let flag = |path: &PathBuf| match std::path::absolute(path) {
        Ok(path) => Ok(format!("--rules={}", path.display())),
        Err(error) => Err(Failure::usage(format!("--rules {}: {error}", path.display()))),
    };
    paths.iter().map(flag).collect()
}

fn secret(place: &str, directory: &Path) -> Result<redact::Secret, Failure> {
    Ok(redact::Secret::new(host::secret::resolve(place, directory)?.expose().trim()))
}

/// Validates a task's command line at startup instead of at its first run, and adds `--current-cluster` where
/// needed.
fn check_command(
    parser: &mut clap::Command,
    check_task: CheckTask,
    mut words: Vec<String>,
) -> Result<Vec<String>, String> {
    let is_it = |command: &&str| words.iter().take(command.split(' ').count()).eq(command.split(' '));
    if !COMMANDS.iter().any(is_it) {
        return Err(format!(
            "the field `run` must be a list of seaworthy arguments that starts with one of: {}",
            COMMANDS.join(", ")
        ));
    }
    if let Some(option) =
        words.iter().filter_map(|word| word.split('=').next()).find(|word| RESERVED_OPTIONS.contains(word))
    {
        return Err(format!(
            "remove {option} from the task: the server needs a report from each run, and sets the report's format and location itself"
        ));
    }
    let line = ["seaworthy"].into_iter().chain(words.iter().map(String::as_str));
    let parsed = parser.try_get_matches_from_mut(line);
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
    let lacks_cluster =
        check_task(&parsed).map_err(|failure| [vec![failure.message], failure.hints].concat().join("; "))?;
    words.extend(lacks_cluster.then(|| "--current-cluster".to_owned()));
    Ok(words)
}
