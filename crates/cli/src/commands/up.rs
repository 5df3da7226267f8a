//! `seaworthy up`: a simulated cluster for real clients.

mod recorded_run;

use super::CommandOutput;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{print, print_stderr};
use crate::sources::parse_duration;
use clap::{Args, ValueEnum};
use object::{ObjectExt, Value};
use schema::{KubernetesVersion, Schema};
use sim_server::{
    ClusterPlan, ClusterSpec, Connection, KubeconfigFile, OmittedComponents, PlanError, RecordedRun,
    ServeError, ServeOptions, SimServer, Speed,
};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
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
    recorded: recorded_run::RecordedRunArgs,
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

/// Parses the address to listen on.
fn address(text: &str) -> Result<SocketAddr, String> {
    let local = text.strip_prefix("localhost:").map(|port| format!("127.0.0.1:{port}"));
    let parsed = local.as_deref().unwrap_or(text).parse();
    parsed.map_err(|_| "it is no IP address with a port, such as 127.0.0.1:6443".to_owned())
}

pub(super) fn run(args: &UpArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let kubeconfig = args.kubeconfig.as_deref().map(open_kubeconfig).transpose()?;
    let key = args.recorded.run.as_ref();
    let recorded = key
        .map(|key| recorded_run::open(&args.recorded, key, args.scenario.as_deref(), console))
        .transpose()?;
    let (mut plan, state) = ClusterPlan::new(&spec(args)?).map_err(plan_failure)?;
    if let Some(run) = &recorded {
        plan.for_recorded_run(run.version());
    }
    let version_note = plan.detected_version.and_then(super::programs::simulated_as);
    let stand_ins = plan.stand_ins.as_deref().and_then(super::programs::stand_ins_note);
    for note in version_note.iter().chain(&plan.manifests.note()).chain(&stand_ins).filter(|_| !console.quiet)
    {
        print_stderr(&format!("note: {note}"));
    }
    let options = ServeOptions {
        listen: args.listen,
        speed: args.speed,
        authority: Some(plan.authority.clone()),
        state,
        streams_max: args.http2_max_streams_per_connection,
        objects: plan.manifests.restored.len(),
    };
    let made = plan.clone();
    let mut server =
        SimServer::start(crate::runtime::handle(), options, move || made.build()).map_err(failure)?;
    server.stop_on_signal();
    create(&server, &plan)?;
    if !server.wait_for_nodes() && !console.quiet {
        print_stderr("note: not every node has registered yet");
    }
    if let Some(time) = args.after {
        server.advance(time);
    }
    if let Some((state, now)) = recorded.as_ref().map(RecordedRun::visible_state) {
        server.projector()(state, now);
    }
    let url = format!("https://{}", server.address());
    let access = Connection { url: &url, authority: &plan.authority.certificate, token: &plan.token };
    if let Some(file) = &kubeconfig {
        crate::files::write_private(file.path(), &file.render(&access))?;
    }
    if !console.quiet {
        print(&welcome(args, &plan, &access))?;
    }
    if let Some(run) = recorded {
        print(&redact::text(&run.status()))?;
        let (show, stopper) = (server.projector(), server.stop_handle());
        std::thread::spawn(move || recorded_run::interact(run, show).then(|| stopper.stop()));
    }
    server.until_stopped().map_err(failure)?;
    Ok(CommandOutput::Text(if console.quiet { String::new() } else { "stopped\n".to_owned() }))
}

fn spec(args: &UpArgs) -> Result<ClusterSpec, Failure> {
    let omits = |component| args.without.contains(&component);
    Ok(ClusterSpec {
        version: args.kubernetes_version,
        scenario: args.scenario.as_deref().map(super::scenario_input::read).transpose()?,
        manifests: args.manifests.clone(),
        token_file: args.token_auth_file.clone(),
        state_directory: args.state.clone(),
        nodes: args.nodes,
        without: OmittedComponents {
            kubelets: omits(Component::Kubelets),
            provisioner: omits(Component::Provisioner),
            scheduler: omits(Component::Scheduler),
            controllers: omits(Component::Controllers),
            stand_ins: omits(Component::StandIns),
        },
        allow_privileged: args.allow_privileged,
        starts_at_dump_time: args.clock == Clock::Dump,
        min_request_timeout: Duration::from_secs(args.min_request_timeout),
        seed: args.seed,
    })
}

fn open_kubeconfig(path: &Path) -> Result<KubeconfigFile, Failure> {
    KubeconfigFile::open(path).map_err(|error| {
        Failure::usage(format!("{}: {error}", path.display()))
            .hint("name another file by --kubeconfig, or remove this one")
    })
}

fn plan_failure(error: PlanError) -> Failure {
    let usage = Failure::usage(error.to_string());
    match error {
        PlanError::Source(error) => error.into(),
        PlanError::Authority(error) => Failure::internal(error.to_string()),
        PlanError::Manifests { more: more @ 1.., .. } => {
            usage.hint(format!("{more} more things are wrong with what was given"))
        }
        PlanError::OpenState(_) => usage.hint("--state takes a folder of its own for each cluster"),
        PlanError::NodesWithoutKubelets(_) => {
            usage.hint("leave out --nodes and create Nodes through the API, as their kubelets do")
        }
        PlanError::NoDumpTime => usage.hint(
            "give what was exported from a cluster by --manifests, or the --state of a cluster made of it",
        ),
        _ => usage,
    }
}

/// Creates the objects of the manifests.
fn create(server: &SimServer, plan: &ClusterPlan) -> Result<(), Failure> {
    let objects: Vec<Value> = plan.manifests.to_create.iter().map(|given| given.object.clone()).collect();
    let refused = server.create(Schema::for_version(plan.version), &objects);
    let Some(first) = refused.first() else { return Ok(()) };
    let given = &plan.manifests.to_create[first.index];
    let what = format!("{} {}", given.object.kind(), given.object.full_name());
    let message = format!("{}: {what} was refused: {}", given.place, first.error);
    let failure = Failure::usage(message);
    Err(match refused.len() {
        1 => failure,
        all => failure.hint(format!("{} more of {} objects were refused", all - 1, objects.len())),
    })
}

/// Returns the startup message, which shows how to use the cluster.
fn welcome(args: &UpArgs, plan: &ClusterPlan, access: &Connection<'_>) -> String {
    let what = match (&args.scenario, plan.nodes().map_or(0, |nodes| nodes.len())) {
        (Some(scenario), _) => format!("scenario {scenario}"),
        (None, 1) => "1 node".to_owned(),
        (None, nodes) => format!("{nodes} nodes"),
    };
    let what = match args.recorded.run {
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
        ServeError::Cluster(_) | ServeError::Scenario(_) | ServeError::ThreadDied | ServeError::EndedEarly | ServeError::State(_) => Failure::usage(message),
        ServeError::StartTimeout { .. } => {
            Failure::usage(message).hint("a fault that a scenario puts in force at its beginning may keep it from that")
        }
        ServeError::Aborted(_) | ServeError::System(_) | ServeError::Authority(_) => Failure::internal(message),
    }
}
