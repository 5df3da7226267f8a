//! `seaworthy up`: a simulated cluster for real clients.

mod recorded_run;

use crate::console::{Console, print_stderr};
use crate::outcome::CommandOutput;
use crate::output::print;
use crate::short_help::Brief;
use crate::sources::{RepositoryArgs, parse_duration};
use clap::{Args, ValueEnum};
use object::{ObjectExt, Value};
use pipeline::failure::Failure;
use schema::{KubernetesVersion, Schema};
use sim_server::{
    ClusterPlan, ClusterSpec, Connection, KubeconfigFile, OmittedComponents, PlanError, RecordedRun,
    ServeError, ServeOptions, SimServer, Speed,
};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

const EXAMPLES: &str = "\
Examples:
  # Start a cluster; then run kubectl --kubeconfig sim.yaml in another terminal
  seaworthy up --kubeconfig sim.yaml

  # Start from a dump of a real cluster
  seaworthy up --manifests dump/ --kubeconfig sim.yaml

  # Inspect a simulated run as it was after six minutes
  seaworthy up --run k8s-129795@1 --at 6m --kubeconfig sim.yaml";

/// Start a simulated cluster for kubectl and other clients
///
/// Serves the Kubernetes API until Ctrl-C or SIGTERM. The API server, etcd, the controllers, the scheduler and the kubelets
/// are simulated, and no containers run. To test an upgrade, use seaworthy trial instead.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct UpArgs {
    /// The Kubernetes version to simulate, from 1.29 to 1.37 [default: from the scenario file or cluster dump, or 1.36]
    #[arg(long, value_name = "VERSION", value_parser = KubernetesVersion::parse)]
    #[arg(brief = "The version to simulate")]
    kubernetes_version: Option<KubernetesVersion>,

    /// Address to listen on; port 0 picks a free port
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:6443", value_parser = address)]
    #[arg(brief = "The address of the API server")]
    listen: SocketAddr,

    /// When the cluster is ready, add the context "seaworthy" to this kubeconfig file and make it the current context
    #[arg(long, value_name = "FILE")]
    #[arg(brief = "Add the cluster to this kubeconfig file")]
    kubeconfig: Option<PathBuf>,

    /// A CSV file with the bearer tokens that the simulated API server accepts, besides client certificates from its CA
    /// [default: a generated admin token]
    #[arg(long, value_name = "FILE")]
    token_auth_file: Option<PathBuf>,

    /// The number of nodes to create [default: the nodes of a dump or of the scenario file, or 3]
    ///
    /// A Node in the manifests gets a kubelet only if it was exported from a cluster, and so has a UID.
    #[arg(long, value_name = "N", help_heading = "Cluster")]
    #[arg(brief = "The number of nodes")]
    nodes: Option<usize>,

    /// Do not simulate these components (comma-separated), so that you can run the real components or your own test
    /// code in their place
    #[arg(long, value_name = "COMPONENT", value_delimiter = ',', help_heading = "Cluster")]
    without: Vec<Component>,

    /// Allow privileged containers, like the kube-apiserver flag of the same name
    #[arg(long, help_heading = "Cluster")]
    allow_privileged: bool,

    /// Create the objects from this file or directory in the simulated cluster. Those with a UID keep their status,
    /// and CronJobs do not catch up on missed runs. Can be repeated
    #[arg(long, short = 'f', value_name = "PATH", help_heading = "Cluster")]
    #[arg(brief = "Start with these objects")]
    manifests: Vec<PathBuf>,

    #[command(flatten, next_help_heading = "Cluster")]
    repository: RepositoryArgs,

    /// Save the cluster's objects in this directory, and restore them at the next start
    #[arg(long, value_name = "DIR", help_heading = "Cluster")]
    #[arg(brief = "Keep the objects in this directory")]
    state: Option<PathBuf>,

    /// The time at which the simulated cluster's clock starts
    #[arg(long, value_name = "WHEN", default_value = "now", help_heading = "Cluster")]
    clock: Clock,

    /// Maximum number of concurrent requests on one HTTP/2 connection, as in kube-apiserver
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..), help_heading = "Server")]
    http2_max_streams_per_connection: u32,

    /// The minimum number of seconds that the API server keeps a watch open, as in kube-apiserver
    #[arg(long, value_name = "SECONDS", default_value_t = 1800, value_parser = clap::value_parser!(u64).range(1..=86_400_000), help_heading = "Server")]
    min_request_timeout: u64,

    /// Seed for all random choices, such as generated names and IP addresses
    #[arg(long, value_name = "N", default_value_t = 1, help_heading = "Simulation")]
    seed: u64,

    /// Run the steps and injected failures of a scenario. Pass a file or the name of a built-in scenario
    #[arg(long, alias = "file", value_name = "FILE", help_heading = "Simulation")]
    #[arg(brief = "Run the steps and faults of a scenario")]
    scenario: Option<String>,

    /// Fast-forward the simulated cluster by this duration, such as 10m, and then accept clients
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, help_heading = "Simulation")]
    after: Option<Duration>,

    /// The speed of the simulated clock. For example, `10x` is ten times faster than real time
    #[arg(long, value_name = "SPEED", default_value = "1x", help_heading = "Simulation")]
    #[arg(brief = "The speed of the clock, such as 10x")]
    speed: Speed,

    #[command(flatten)]
    recorded: recorded_run::RecordedRunArgs,
}

/// A part of the cluster that can be left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Component {
    /// The kubelets and their nodes
    Kubelets,
    /// The CSI driver that provisions and attaches volumes
    Provisioner,
    /// The scheduler
    Scheduler,
    /// The controller manager
    Controllers,
    /// Simple simulated replacements for the operators that a cluster dump contains
    StandIns,
}

/// When the cluster's clock begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Clock {
    /// Start at the current time. Timestamps in a cluster dump are shifted, so that objects keep their age
    Now,
    /// Start at the time when the cluster dump was taken. Timestamps are not changed
    Dump,
}

/// Parses the address to listen on.
fn address(text: &str) -> Result<SocketAddr, String> {
    let local = text.strip_prefix("localhost:").map(|port| format!("127.0.0.1:{port}"));
    let parsed = local.as_deref().unwrap_or(text).parse();
    parsed.map_err(|_| "expected an IP address and a port, such as 127.0.0.1:6443".to_owned())
}

pub(crate) fn run(args: &UpArgs, console: &Console) -> Result<CommandOutput, Failure> {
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
    for note in version_note
        .iter()
        .chain(&plan.manifests.unrendered)
        .chain(&plan.manifests.note())
        .chain(&stand_ins)
        .filter(|_| !console.quiet)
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
        holds_clock: !plan.manifests.to_create.is_empty(),
    };
    let server_plan = plan.clone();
    let mut server =
        SimServer::start(crate::runtime::handle(), options, move || server_plan.build()).map_err(failure)?;
    server.stop_on_signal();

    create(&server, &plan)?;
    if !server.wait_for_nodes() && !console.quiet {
        print_stderr("note: some nodes have not registered yet");
    }
    if let Some(time) = args.after {
        server.advance(time);
    }
    if let Some((state, now)) = recorded.as_ref().map(RecordedRun::visible_state) {
        server.projector()(state, now);
    }

    let url = format!("https://{}", server.address());
    let connection = Connection { url: &url, authority: &plan.authority.certificate, token: &plan.token };
    if let Some(file) = &kubeconfig {
        pipeline::files::write_private(file.path(), &file.render(&connection))?;
    }
    if !console.quiet {
        print(&welcome(args, &plan, &connection))?;
    }

    if let Some(run) = recorded {
        print(&redact::text(&run.status()))?;
        let show = server.projector();
        let stopper = server.stop_handle();
        std::thread::spawn(move || recorded_run::interact(run, show).then(|| stopper.stop()));
    }

    server.until_stopped().map_err(failure)?;
    Ok(CommandOutput::Text(if console.quiet {
        String::new()
    } else {
        "Stopped the simulated cluster\n".to_owned()
    }))
}

fn spec(args: &UpArgs) -> Result<ClusterSpec, Failure> {
    let omits = |component| args.without.contains(&component);
    Ok(ClusterSpec {
        version: args.kubernetes_version,
        scenario: args.scenario.as_deref().map(super::scenario_input::read).transpose()?,
        manifests: args.manifests.clone(),
        repository: args.repository.options(),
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
            .hint("choose another file with --kubeconfig, or remove the existing kubeconfig file")
    })
}

fn plan_failure(error: PlanError) -> Failure {
    let usage = Failure::usage(error.to_string());
    match error {
        PlanError::Source(error) => error.into(),
        PlanError::Authority(error) => Failure::internal(error.to_string()),
        PlanError::Manifests { more: more @ 1.., .. } => {
            usage.hint(format!("the manifests contain {}; only the first error is shown", report::plural(more, "more error")))
        }
        PlanError::OpenState(_) => usage.hint("use a separate --state directory for each cluster"),
        PlanError::NodesWithoutKubelets(_) => {
            usage.hint("remove --nodes; you can create Node objects with kubectl after the simulated cluster has started")
        }
        PlanError::NoDumpTime => usage
            .hint("pass objects that were exported from a cluster with --manifests, or pass a --state directory that already contains exported objects"),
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
    let message = format!("{}: the API server rejected {what}: {}", given.place, first.error);
    let failure = Failure::usage(message);
    Err(match refused.len() {
        1 => failure,
        all => failure.hint(format!("the API server rejected {all} of {} objects", objects.len())),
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
        Some(file) => writeln!(text, "  kubectl --kubeconfig {} get nodes", pipeline::files::quoted(file)),
        None => writeln!(
            text,
            "  kubectl --server {} --token {} --insecure-skip-tls-verify get nodes\n  \
             (--kubeconfig FILE writes a kubeconfig with the token and the CA certificate)",
            access.url, access.token
        ),
    };
    text.push_str("Press Ctrl-C to stop\n");
    text
}

fn failure(error: ServeError) -> Failure {
    let message = error.to_string();
    match error {
        ServeError::Listen { source, .. } if source.kind() == std::io::ErrorKind::AddrInUse => {
            Failure::usage(message)
                .hint("another process is using the port, possibly an earlier seaworthy up; use --listen 127.0.0.1:0 to pick a free port")
        }
        ServeError::Listen { .. } => {
            Failure::usage(message).hint("--listen requires an address of this machine, such as 127.0.0.1:6443")
        }
        ServeError::Cluster(_) | ServeError::Scenario(_) | ServeError::ThreadDied | ServeError::EndedEarly | ServeError::State(_) => Failure::usage(message),
        ServeError::StartTimeout { .. } => {
            Failure::usage(message).hint("check the field `faults` in the scenario file; a simulated failure may prevent the API server from starting")
        }
        ServeError::Aborted(_) | ServeError::System(_) | ServeError::Authority(_) => Failure::internal(message),
    }
}
