//! Programs that run as processes of the simulation in the place of a model.
//!
//! This module must never know what such a program is made of, nor how it runs.

use crate::constants::{CONTAINER_BACKOFF_MAX, CONTAINER_BACKOFF_MIN, CONTAINER_BACKOFF_RESET};
use crate::feature_gates::is_known_gate;
use crate::http_client::HttpClient;
use crate::world::{Failure, World};
use schema::KubernetesVersion;
use sim::{Ctx, Instant};
use std::collections::BTreeMap;
use std::fmt;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// How long a program must run until an orderly end before that is forgotten: it was no use yet, and a new start mended it.
const SETTLED: Duration = Duration::from_secs(60);

/// What names Kubernetes's own programs, before the release.
pub const KUBERNETES: &str = "kubernetes@";

/// A program that can be a process of the simulation.
pub trait Program: Send + Sync {
    /// Runs one incarnation of its process, until it ends.
    fn run(&self, ctx: Ctx, place: Place) -> Pin<Box<dyn Future<Output = ()>>>;

    /// Gives the same program for runs that have their past in common up to a time: what one of them found out about it the
    /// others need not do again. None if it has no such way.
    fn remembering(&self, until: Instant) -> Option<Arc<dyn Program>>;
}

/// A program that does nothing: it stands for one that is not loaded yet.
#[derive(Debug)]
pub struct Placeholder;

impl Program for Placeholder {
    fn run(&self, _: Ctx, _: Place) -> Pin<Box<dyn Future<Output = ()>>> {
        Box::pin(std::future::pending())
    }

    fn remembering(&self, _: Instant) -> Option<Arc<dyn Program>> {
        None
    }
}

/// What a program finds where it runs.
pub struct Place {
    /// The way to the API servers.
    pub client: Rc<HttpClient>,
    /// What lies outside the processes: here a program says how it ended.
    pub world: Rc<World>,
    /// What it is told to do.
    pub orders: Orders,
    /// How it is kept running.
    pub hosting: Hosting,
}

impl Place {
    /// Takes note that an incarnation begins: if it lasts, it makes good how earlier ones ended.
    pub fn begin(&self, ctx: &Ctx) {
        ctx.control().supervise(ctx.process(), None);
        if self.hosting.must_end {
            self.world.unfinished.borrow_mut().insert(ctx.process_name().to_string());
        }
        if !self.hosting.is_restarted {
            return;
        }
        let (settling, world) = (ctx.clone(), self.world.clone());
        ctx.spawn("settled", async move {
            settling.sleep(SETTLED).await;
            let process = settling.process_name();
            world.failures.borrow_mut().retain(|failure| failure.is_crash || failure.process != *process);
            settling.sleep(CONTAINER_BACKOFF_RESET).await;
            world.restarts.borrow_mut().remove(&*process);
        });
    }

    /// Takes note that an incarnation ended, and has the next one started when it is its turn.
    pub fn end(&self, ctx: &Ctx, failure: Option<Failure>) {
        self.world.failures.borrow_mut().extend(failure);
        self.world.unfinished.borrow_mut().remove(&*ctx.process_name());
        if !self.hosting.is_restarted {
            return;
        }
        let mut restarts = self.world.restarts.borrow_mut();
        let count = restarts.entry(ctx.process_name().to_string()).or_default();
        // The first start comes at once.
        let doubled = count.checked_sub(1).map(|doubled| CONTAINER_BACKOFF_MIN * 2_u32.pow(doubled.min(8)));
        let wait = doubled.unwrap_or(Duration::from_secs(1)).min(CONTAINER_BACKOFF_MAX);
        *count += 1;
        ctx.control().supervise(ctx.process(), Some(wait));
    }
}

/// What a component is told to do, which upstream's take as flags.
#[derive(Clone, Debug, Default)]
pub struct Orders {
    /// Which component of Kubernetes it is; none for a program of the user's own.
    pub component: Option<Component>,
    /// Feature gates that were set, whatever their defaults.
    pub gates: BTreeMap<String, bool>,
    /// Whether it takes part in an election.
    pub elect: bool,
    /// The controllers that run, by name; none for all.
    pub controllers: Option<Vec<String>>,
    /// Controllers that do not run.
    pub without_controllers: Vec<String>,
    /// Whether volumes are never taken by force from nodes that still use them.
    pub keeps_volumes: bool,
}

/// A component of Kubernetes that may be a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Component {
    /// The controller manager.
    ControllerManager,
    /// The scheduler.
    Scheduler,
}

impl Component {
    /// All of them.
    pub const ALL: [Self; 2] = [Self::ControllerManager, Self::Scheduler];

    /// Gives the component that a process is, by its name.
    pub fn of(process: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|component| process.starts_with(component.name()))
    }

    /// Gives the component's name, which its processes begin with.
    pub fn name(self) -> &'static str {
        match self {
            Self::ControllerManager => "kube-controller-manager",
            Self::Scheduler => "kube-scheduler",
        }
    }
}

impl Orders {
    /// Gives upstream's flags for a release. Where releases are mixed, each is told of the gates that it has.
    pub fn flags(&self, version: KubernetesVersion) -> Vec<String> {
        let gates = self.gates.iter().filter(|(name, _)| is_known_gate(name, version));
        let gates: Vec<String> = gates.map(|(name, on)| format!("{name}={on}")).collect();
        // Nobody asks a program how it is: it serves nothing.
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

/// How a program of a user's own is kept running, as its Deployment would, and where it is found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hosting {
    /// When it is started for the first time.
    pub start_at: Duration,
    /// Whether it is started again each time it ends, with the kubelet's back-off.
    pub is_restarted: bool,
    /// Whether it has failed unless it ends before the run does, as tests have.
    pub must_end: bool,
    /// The Service by which webhooks reach it, by namespace and name. Without one a lone program is behind every Service that has
    /// no endpoints.
    pub service: Option<(String, String)>,
}

/// Programs by the process that they are, or by the component that all its processes are.
#[derive(Clone, Default)]
pub struct Programs(BTreeMap<String, Option<Arc<dyn Program>>>, BTreeMap<String, Hosting>);

impl Programs {
    /// Says how a program is kept running.
    pub fn host(&mut self, name: &str, hosting: Hosting) {
        self.1.insert(name.to_owned(), hosting);
    }

    /// Gives how a program is kept running.
    pub(crate) fn hosting(&self, name: &str) -> Hosting {
        self.1.get(name).cloned().unwrap_or_default()
    }

    /// Says which program a process or a component is; none for a model.
    pub fn set(&mut self, name: &str, program: Option<Arc<dyn Program>>) {
        self.0.insert(name.to_owned(), program);
    }

    /// Tells whether all processes are models.
    pub fn is_empty(&self) -> bool {
        self.0.values().all(Option::is_none)
    }

    /// Tells whether it was said what a process or a component is.
    pub fn names(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Gives the same programs for runs that have their past in common up to a time.
    #[must_use]
    pub fn remembering(&self, until: Instant) -> Self {
        let each = self.0.iter().map(|(name, program)| {
            let program = program.as_ref();
            (
                name.clone(),
                program.map(|program| program.remembering(until).unwrap_or_else(|| program.clone())),
            )
        });
        Self(each.collect(), self.1.clone())
    }

    /// Gives the program of one process of a component; none if it is a model.
    pub(crate) fn of(&self, component: Component, process: &str) -> Option<Arc<dyn Program>> {
        self.0.get(process).or_else(|| self.0.get(component.name())).cloned().flatten()
    }

    /// Gives the programs that are no component of Kubernetes.
    pub fn others(&self) -> impl Iterator<Item = (&str, &Arc<dyn Program>)> {
        let programs = self.0.iter().filter_map(|(name, program)| Some((&**name, program.as_ref()?)));
        programs.filter(|(name, _)| Component::of(name).is_none())
    }
}

/// Two are equal if they name the same: which program that is follows from what else a run is made with.
impl PartialEq for Programs {
    fn eq(&self, other: &Self) -> bool {
        self.0.keys().eq(other.0.keys())
    }
}

impl fmt::Debug for Programs {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_set().entries(self.0.keys()).finish()
    }
}
