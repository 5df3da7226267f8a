//! `seaworthy up`: a simulated cluster that real clients talk to.

mod contents;
mod kubeconfig;
mod manifests;
mod past;
mod plan;

use super::Answer;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{complain, print};
use crate::sources::parse_duration;
use clap::{Args, ValueEnum};
use object::{ObjectExt, Value};
use plan::Plan;
use schema::{KubernetesVersion, Schema};
use sim_server::{Options, ServeError, Served, Speed};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// Simulate a cluster and serve its API to kubectl and every other client.
///
/// It runs until it is stopped by ctrl-c or SIGTERM. The API server, etcd, the
/// controllers, the scheduler and the kubelets are simulated; what clients see of
/// them is as a real cluster shows it. No container runs.
#[derive(Args, Debug)]
#[command(
    verbatim_doc_comment,
    after_help = "\
Examples:
  seaworthy up --kubeconfig ship.yaml
  kubectl --kubeconfig ship.yaml get nodes     (in another terminal)"
)]
pub(crate) struct UpArgs {
    /// The Kubernetes release that is simulated, 1.29 to 1.37; by default that of the scenario or the dump, else 1.36
    #[arg(long, value_name = "VERSION", value_parser = KubernetesVersion::parse)]
    kubernetes_version: Option<KubernetesVersion>,

    /// Where to listen; port 0 takes a free one
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:6443", value_parser = address)]
    listen: SocketAddr,

    /// Write how to reach the cluster to this file, once it answers; what else the file holds stays
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,

    /// Accept the tokens of this file: lines of token,user,uid,"group1,group2"; without it, one is made
    #[arg(long, value_name = "FILE")]
    token_auth_file: Option<PathBuf>,

    /// How many nodes are made; 3 unless there are some already, kubelets are left out or a scenario says otherwise
    #[arg(long, value_name = "N", help_heading = "Cluster")]
    nodes: Option<usize>,

    /// Leave out components, separated by commas, for real ones or a test to play them
    #[arg(long, value_name = "COMPONENT", value_delimiter = ',', help_heading = "Cluster")]
    without: Vec<Component>,

    /// Let pods have privileged containers; refused without it, as by kube-apiserver
    #[arg(long, help_heading = "Cluster")]
    allow_privileged: bool,

    /// Create the objects of a file or folder, or of several; those that were exported from a cluster are there as they were
    #[arg(long, short = 'f', value_name = "PATH", help_heading = "Cluster")]
    manifests: Vec<PathBuf>,

    /// Keep in this folder what the cluster holds, and begin with what it held
    #[arg(long, value_name = "FOLDER", help_heading = "Cluster")]
    state: Option<PathBuf>,

    /// When its clock begins: now, with the times of exported objects moved there, or when these were exported
    #[arg(long, value_name = "WHEN", default_value = "now", help_heading = "Cluster")]
    clock: Clock,

    /// The most requests at once on one HTTP/2 connection, as kube-apiserver has it
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..), help_heading = "Server")]
    http2_max_streams_per_connection: u32,

    /// A watch that names no timeout ends after this to twice this, as kube-apiserver has it
    #[arg(long, value_name = "SECONDS", default_value_t = 1800, value_parser = clap::value_parser!(u64).range(1..=86_400_000), help_heading = "Server")]
    min_request_timeout: u64,

    /// What chance decides in the cluster, names and addresses among it
    #[arg(long, value_name = "N", default_value_t = 1, help_heading = "Simulation")]
    seed: u64,

    /// Let happen what a scenario says, faults among it: a file, or the name of one that comes with Seaworthy
    #[arg(long, alias = "file", value_name = "FILE", help_heading = "Simulation")]
    scenario: Option<String>,

    /// Let so much of its time pass before anybody is let in
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, help_heading = "Simulation")]
    after: Option<Duration>,

    /// How fast its time goes: 1x, 10x, as fast as it can (max), or only while a request waits (step)
    #[arg(long, value_name = "SPEED", default_value = "1x", help_heading = "Simulation")]
    speed: Speed,

    #[command(flatten)]
    past: past::PastArgs,
}

/// A part of the cluster that can be left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Component {
    /// The kubelets, and with them the nodes
    Kubelets,
    /// What makes and attaches volumes
    Provisioner,
    /// The scheduler
    Scheduler,
    /// The controller manager
    Controllers,
    /// The stand-ins for operators and other programs of an exported cluster
    StandIns,
}

/// When the cluster's clock begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Clock {
    /// Now; exported objects are as old as they were
    Now,
    /// At the moment of the export, and all times stay as they were
    Dump,
}

/// Reads where to listen.
fn address(text: &str) -> Result<SocketAddr, String> {
    let local = text.strip_prefix("localhost:").map(|port| format!("127.0.0.1:{port}"));
    let parsed = local.as_deref().unwrap_or(text).parse();
    parsed.map_err(|_| "it is no IP address with a port, such as 127.0.0.1:6443".to_owned())
}

/// Runs the command.
pub(super) fn run(args: &UpArgs, console: &Console) -> Result<Answer, Failure> {
    let target = args.kubeconfig.as_deref().map(kubeconfig::Target::open).transpose()?;
    let past = args
        .past
        .run
        .as_ref()
        .map(|key| past::Past::open(&args.past, key, args.scenario.as_deref(), console))
        .transpose()?;
    let (mut plan, state) = Plan::of(args)?;
    if let Some(past) = &past {
        plan.serve_only(past.version);
    }
    let stand_ins = plan.stand_ins.as_deref().and_then(super::programs::stand_ins_note);
    for note in
        plan.version_note.iter().chain(&plan.contents.note()).chain(&stand_ins).filter(|_| !console.quiet)
    {
        complain(&format!("note: {note}"));
    }
    let options = Options {
        listen: args.listen,
        speed: args.speed,
        authority: Some(plan.authority.clone()),
        state,
        streams_max: args.http2_max_streams_per_connection,
        objects: plan.contents.restored.len(),
    };
    let made = plan.clone();
    let mut served = Served::start(options, move || made.make()).map_err(failure)?;
    create(&served, &plan)?;
    if !served.wait_for_nodes() && !console.quiet {
        complain("note: not every node has registered yet");
    }
    if let Some(time) = args.after {
        served.pass(time);
    }
    if let Some((state, now)) = past.as_ref().map(past::Past::shown) {
        served.projector()(state, now);
    }
    let url = format!("https://{}", served.address());
    let access = kubeconfig::Access { url: &url, authority: &plan.authority.certificate, token: &plan.token };
    if let Some(target) = &target {
        target.write(&access)?;
    }
    if !console.quiet {
        print(&welcome(args, &plan, &access))?;
    }
    if let Some(past) = past {
        print(&redact::text(&past.status()))?;
        let (show, stopper) = (served.projector(), served.stopper());
        std::thread::spawn(move || past.converse(show).then(|| stopper.stop()));
    }
    served.until_stopped().map_err(failure)?;
    Ok(Answer::Text(if console.quiet { String::new() } else { "stopped\n".to_owned() }))
}

/// Creates what the manifests hold.
fn create(served: &Served, plan: &Plan) -> Result<(), Failure> {
    let objects: Vec<Value> = plan.contents.to_create.iter().map(|given| given.object.clone()).collect();
    let refused = served.create(Schema::for_version(plan.version), &objects);
    let Some(first) = refused.first() else { return Ok(()) };
    let given = &plan.contents.to_create[first.index];
    let what = format!("{} {}", given.object.kind(), given.object.full_name());
    let message = format!("{}: {what} was refused: {}", given.place, first.why);
    let failure = Failure::usage(message);
    Err(match refused.len() {
        1 => failure,
        all => failure.hint(format!("{} more of {} objects were refused", all - 1, objects.len())),
    })
}

/// Says that the cluster is there, and how it is used.
fn welcome(args: &UpArgs, plan: &Plan, access: &kubeconfig::Access<'_>) -> String {
    let what = match (&args.scenario, plan.nodes().map_or(0, |nodes| nodes.len())) {
        (Some(scenario), _) => format!("scenario {scenario}"),
        (None, 1) => "1 node".to_owned(),
        (None, nodes) => format!("{nodes} nodes"),
    };
    let what = match args.past.run {
        Some(_) => "a recorded run, read-only; type step, continue or help".to_owned(),
        None => format!("simulated, {what}, seed {}, speed {}", args.seed, args.speed),
    };
    let mut text = format!("Kubernetes {} is up at {}: {what}\n", plan.version, access.url);
    // Writing to a string cannot fail.
    let _ = match &args.kubeconfig {
        Some(file) => writeln!(text, "  kubectl --kubeconfig {} get nodes", crate::files::quoted(file)),
        None => writeln!(
            text,
            "  kubectl --server {} --token {} --insecure-skip-tls-verify get nodes\n  \
             (--kubeconfig FILE writes this to a file, with the certificate authority)",
            access.url, access.token
        ),
    };
    text.push_str("ctrl-c stops it\n");
    text
}

fn failure(error: ServeError) -> Failure {
    let message = error.to_string();
    match error {
        ServeError::Listen { source, .. } if source.kind() == std::io::ErrorKind::AddrInUse => {
            Failure::usage(message)
                .hint("another program listens there, maybe a cluster that is still up; --listen 127.0.0.1:0 takes a free port")
        }
        ServeError::Listen { .. } => {
            Failure::usage(message).hint("--listen takes an address of this machine, such as 127.0.0.1:6443")
        }
        ServeError::Cluster(_) | ServeError::Make(_) | ServeError::State(_) => Failure::usage(message),
        ServeError::Silent { .. } => {
            Failure::usage(message).hint("a fault that a scenario puts in force at its beginning may keep it from that")
        }
        ServeError::BrokenOff(_) | ServeError::System(_) | ServeError::Authority(_) => Failure::internal(message),
    }
}
