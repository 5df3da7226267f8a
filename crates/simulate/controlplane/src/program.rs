//! Real programs that run as simulated processes, beside or instead of the simulated components.
//!
//! This module must never know how such a program is built or executed.

use crate::behaviour::ContainerSelector;
use crate::constants::{CONTAINER_BACKOFF_MAX, CONTAINER_BACKOFF_MIN, CONTAINER_BACKOFF_RESET};
use crate::feature_gates::is_known_gate;
use crate::http_client::HttpClient;
use crate::pod_programs::PlayedContainer;
use crate::relay::RealServers;
use crate::world::{ProgramFailure, World};
use schema::KubernetesVersion;
use sim::{Ctx, Instant};
use std::collections::BTreeMap;
use std::fmt;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// How long a restarted program must run before an earlier orderly exit no longer counts as a failure.
const SETTLED: Duration = Duration::from_secs(60);

/// The prefix of Kubernetes's own programs, followed by the version.
pub const KUBERNETES: &str = "kubernetes@";

/// A program that can be a process of the simulation.
pub trait Program: Send + Sync {
    /// Runs one incarnation of its process, until it ends.
    fn run(&self, ctx: Ctx, context: ProgramContext) -> Pin<Box<dyn Future<Output = ()>>>;

    /// Returns a variant of the program for runs that share their history up to `until`, so that they can
    /// reuse each other's work. `None` if that is not supported.
    fn remembering(&self, until: Instant) -> Option<Arc<dyn Program>>;

    /// Returns the module and the commit from which the program was built, if it says so.
    fn source(&self) -> Option<&str> {
        None
    }
}

/// A program that does nothing, in place of one that is not loaded yet.
#[derive(Debug)]
pub struct Placeholder;

impl Program for Placeholder {
    fn run(&self, _: Ctx, _: ProgramContext) -> Pin<Box<dyn Future<Output = ()>>> {
        Box::pin(std::future::pending())
    }

    fn remembering(&self, _: Instant) -> Option<Arc<dyn Program>> {
        None
    }
}

/// The environment in which a program runs.
pub struct ProgramContext {
    /// The connection to the API servers.
    pub client: Rc<HttpClient>,
    /// The state outside the processes, where a program reports how it exited.
    pub world: Rc<World>,
    /// Its configuration.
    pub options: ComponentOptions,
    /// How it is supervised.
    pub hosting: Hosting,
    /// The container that it plays, if it runs in a pod.
    pub container: Option<Rc<PlayedContainer>>,
}

impl ProgramContext {
    /// Returns whether the program is a controller of the user's, whose health is under test.
    pub fn is_operator(&self) -> bool {
        self.options.component.is_none() && self.container.is_none()
    }

    /// Records the start of an incarnation. If it keeps running, earlier orderly exits are forgiven.
    pub fn begin(&self, ctx: &Ctx) {
        ctx.control().supervise(ctx.process(), None);
        if self.hosting.must_end {
            self.world.unfinished.borrow_mut().insert(ctx.process_name().to_string());
        }
        if !self.hosting.is_restarted {
            return;
        }
        let settling = ctx.clone();
        let world = self.world.clone();
        ctx.spawn("settled", async move {
            settling.sleep(SETTLED).await;
            let process = settling.process_name();
            world.failures.borrow_mut().retain(|failure| failure.is_crash || failure.process != *process);
            settling.sleep(CONTAINER_BACKOFF_RESET).await;
            world.restarts.borrow_mut().remove(&*process);
        });
    }

    /// Records the end of an incarnation and schedules the restart.
    pub fn end(&self, ctx: &Ctx, failure: Option<ProgramFailure>) {
        self.world.failures.borrow_mut().extend(failure);
        self.world.unfinished.borrow_mut().remove(&*ctx.process_name());
        if !self.hosting.is_restarted {
            return;
        }
        let mut restarts = self.world.restarts.borrow_mut();
        let count = restarts.entry(ctx.process_name().to_string()).or_default();
        // The first restart is immediate.
        let doubled = count.checked_sub(1).map(|doubled| CONTAINER_BACKOFF_MIN * 2_u32.pow(doubled.min(8)));
        let wait = doubled.unwrap_or(Duration::from_secs(1)).min(CONTAINER_BACKOFF_MAX);
        *count += 1;
        ctx.control().supervise(ctx.process(), Some(wait));
    }
}

/// The settings of a component, which upstream takes as flags.
#[derive(Clone, Debug, Default)]
pub struct ComponentOptions {
    /// Which component of Kubernetes it is; `None` for a program of the user's own.
    pub component: Option<Component>,
    /// The feature gates that were set explicitly.
    pub gates: BTreeMap<String, bool>,
    /// Whether it uses leader election.
    pub elect: bool,
    /// The controllers that run, by name; `None` for all.
    pub controllers: Option<Vec<String>>,
    /// Controllers that do not run.
    pub without_controllers: Vec<String>,
    /// Whether force detach is disabled.
    pub keeps_volumes: bool,
}

/// A Kubernetes component that can be a real program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Component {
    ControllerManager,
    Scheduler,
}

impl Component {
    pub const ALL: [Self; 2] = [Self::ControllerManager, Self::Scheduler];

    /// Returns the component of a process, by its name.
    pub fn of(process: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|component| process.starts_with(component.name()))
    }

    /// Returns the component's name, which its processes begin with.
    pub fn name(self) -> &'static str {
        match self {
            Self::ControllerManager => "kube-controller-manager",
            Self::Scheduler => "kube-scheduler",
        }
    }
}

impl ComponentOptions {
    /// Returns the upstream flags for a version, omitting feature gates that the version lacks.
    pub fn flags(&self, version: KubernetesVersion) -> Vec<String> {
        let gates = self.gates.iter().filter(|(name, _)| is_known_gate(name, version));
        let gates: Vec<String> = gates.map(|(name, on)| format!("{name}={on}")).collect();
        // Health endpoints are never queried, so none are served.
        let mut flags = vec![
            "--master=http://kubernetes.default.svc".to_owned(),
            "--secure-port=0".to_owned(),
            format!("--leader-elect={}", self.elect),
        ];
        if !gates.is_empty() {
            flags.push(format!("--feature-gates={}", gates.join(",")));
        }
        if self.component == Some(Component::ControllerManager) {
            let wanted = self.controllers.clone().unwrap_or_else(|| vec!["*".to_owned()]);
            let without = self.without_controllers.iter().map(|name| format!("-{name}"));
            let wanted: Vec<String> = wanted.into_iter().chain(without).collect();
            flags.push(format!("--controllers={}", wanted.join(",")));
            flags.push(format!("--disable-force-detach-on-timeout={}", self.keeps_volumes));
        }
        flags
    }
}

/// How a user's program is supervised, as by its Deployment, and how it is reached.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hosting {
    /// When it is started for the first time.
    pub start_at: Duration,
    /// Whether it is restarted after each exit, with the kubelet's backoff.
    pub is_restarted: bool,
    /// Whether it fails unless it exits before the run ends, as a test does.
    pub must_end: bool,
    /// The namespace and name of the Service through which webhook calls reach it. Without one, a sole
    /// program serves every Service that has no endpoints.
    pub service: Option<(String, String)>,
}

/// Real programs by process name or component name.
#[derive(Clone, Default)]
pub struct Programs {
    by_name: BTreeMap<String, Option<Arc<dyn Program>>>,
    hosting: BTreeMap<String, Hosting>,
    /// The containers of the programs that run in pods.
    pods: BTreeMap<String, ContainerSelector>,
    real_servers: Option<Arc<dyn RealServers>>,
}

impl Programs {
    /// Sets how a program is supervised.
    pub fn host(&mut self, name: &str, hosting: Hosting) {
        self.hosting.insert(name.to_owned(), hosting);
    }

    pub(crate) fn hosting(&self, name: &str) -> Hosting {
        self.hosting.get(name).cloned().unwrap_or_default()
    }

    /// Makes a program play the matching containers, instead of being one process.
    pub fn play_pods(&mut self, name: &str, containers: ContainerSelector) {
        self.pods.insert(name.to_owned(), containers);
    }

    /// Returns the programs that play containers.
    pub(crate) fn in_pods(&self) -> impl Iterator<Item = (&str, &ContainerSelector, &Arc<dyn Program>)> {
        self.pods
            .iter()
            .filter_map(|(name, containers)| Some((&**name, containers, self.by_name.get(name)?.as_ref()?)))
    }

    /// Sets the program of a process or component; `None` for the simulated one.
    pub fn set(&mut self, name: &str, program: Option<Arc<dyn Program>>) {
        self.by_name.insert(name.to_owned(), program);
    }

    /// Replaces etcd and the API servers.
    pub fn set_real_servers(&mut self, servers: Arc<dyn RealServers>) {
        self.real_servers = Some(servers);
    }

    pub fn real_servers(&self) -> Option<&Arc<dyn RealServers>> {
        self.real_servers.as_ref()
    }

    /// Returns whether all processes are simulated.
    pub fn is_empty(&self) -> bool {
        self.by_name.values().all(Option::is_none) && self.real_servers.is_none()
    }

    /// Returns whether a process or component has an entry.
    pub fn names(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    /// Applies [`Program::remembering`] to each program.
    #[must_use]
    pub fn remembering(&self, until: Instant) -> Self {
        let each = self.by_name.iter().map(|(name, program)| {
            let program = program.as_ref();
            (
                name.clone(),
                program.map(|program| program.remembering(until).unwrap_or_else(|| program.clone())),
            )
        });
        Self { by_name: each.collect(), ..self.clone() }
    }

    /// Returns the program of one process of a component; `None` if it is simulated.
    pub(crate) fn of(&self, component: Component, process: &str) -> Option<Arc<dyn Program>> {
        self.by_name.get(process).or_else(|| self.by_name.get(component.name())).cloned().flatten()
    }

    /// Returns the programs that are neither Kubernetes components nor in pods.
    pub fn others(&self) -> impl Iterator<Item = (&str, &Arc<dyn Program>)> {
        let programs = self.by_name.iter().filter_map(|(name, program)| Some((&**name, program.as_ref()?)));
        programs.filter(|(name, _)| Component::of(name).is_none() && !self.pods.contains_key(*name))
    }
}

/// Compares only the names, because the other settings of a run determine the programs.
impl PartialEq for Programs {
    fn eq(&self, other: &Self) -> bool {
        self.by_name.keys().eq(other.by_name.keys())
    }
}

impl fmt::Debug for Programs {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_set().entries(self.by_name.keys()).finish()
    }
}
