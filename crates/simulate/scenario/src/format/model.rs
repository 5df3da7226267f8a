//! What a scenario says, read and checked.

use super::expression::Scalar;
use super::fault::FaultPlan;
use controlplane::NodeConfig;
use object::Value;
use rules::property::{Outcome, Property};
use schema::KubernetesVersion;
use std::collections::BTreeMap;
use std::time::Duration;
use steps::Step;

/// A scenario with the values of its parameters put in: everything a run needs but the seed.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The name, by which replay keys call it.
    pub name: String,
    /// One line for people.
    pub title: String,
    /// The upstream issue that it reproduces, if any.
    pub issue: String,
    /// What happens, and what is to be learnt from it.
    pub description: String,
    /// The values of the parameters.
    pub parameters: BTreeMap<String, Scalar>,
    /// The Kubernetes version of all components.
    pub version: KubernetesVersion,
    /// Feature gates that differ from the version's defaults.
    pub gates: BTreeMap<String, bool>,
    /// The time of day at which it begins, where its objects come from a cluster.
    pub start_time: Option<object::Time>,
    /// Which processes there are.
    pub topology: Topology,
    /// Objects that are there from the beginning.
    pub objects: Vec<Value>,
    /// What the programs in containers do.
    pub behaviours: Vec<BehaviourRule>,
    /// What users do.
    pub steps: Vec<Step>,
    /// What goes wrong.
    pub faults: Vec<FaultPlan>,
    /// What must hold.
    pub properties: Vec<PropertySpec>,
    /// How long everything takes.
    pub deadlines: Deadlines,
    /// What is measured.
    pub figures: Vec<FigureSpec>,
    /// What is known to come out.
    pub expectations: Vec<Expectation>,
}

/// Which processes a cluster has.
#[derive(Clone, Debug)]
pub struct Topology {
    /// API servers.
    pub apiservers: usize,
    /// Controller managers.
    pub controller_managers: usize,
    /// Whether a lone controller manager takes part in an election all the same.
    pub leader_elect: bool,
    /// What processes and components are that are no models, by name: `guest:kubernetes@1.36.3`, `guest:operator.wasm`.
    pub components: BTreeMap<String, String>,
    /// What programs of users' own find where they run, by the process.
    pub places: BTreeMap<String, ProgramPlace>,
    /// The controllers that run; nothing means all.
    pub controllers: Option<Vec<String>>,
    /// The controllers that do not run.
    pub without_controllers: Vec<String>,
    /// Whether nodes that nothing disturbs send no heartbeats.
    pub nodes_rest: bool,
    /// Whether stand-ins are learned from the objects, which come from a cluster.
    pub stand_ins: bool,
    /// The bugs that the models have.
    pub bugs: Vec<String>,
    /// What work costs; nothing if it takes no time.
    pub costs: Option<controlplane::Costs>,
    /// The requests that come all the time.
    pub load: Option<controlplane::Traffic>,
    /// Schedulers.
    pub schedulers: usize,
    /// Nodes that kubelets register.
    pub nodes: Vec<NodeConfig>,
    /// Whether each Node gets a kubelet.
    pub kubelets: bool,
    /// Whether claims get volumes made for them.
    pub provisioner: bool,
    /// Whether volumes that have to be attached are.
    pub attacher: bool,
    /// Whether a volume is taken from an unready node that still uses it after six minutes.
    pub force_detach: bool,
    /// The least and the most time a write of etcd takes.
    pub etcd_write: (Duration, Duration),
    /// How events of the same instant are ordered.
    pub strategy: sim::Strategy,
    /// After how long a sync is tried again that a stale cache prevented; nothing for upstream's back-off.
    pub stale_retry: Option<Duration>,
    /// Deliberate errors of the models.
    pub mutants: controlplane::Mutants,
}

/// What a program of a user's own finds where it runs, as its Deployment says it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProgramPlace {
    /// How it is kept running.
    pub hosting: controlplane::Hosting,
    /// Its arguments, after those that stand behind the program.
    pub args: Vec<String>,
    /// Folders that are there, and empty.
    pub folders: Vec<String>,
    /// Variables of its environment, beside those that stand before the program.
    pub environment: BTreeMap<String, String>,
    /// Files by their paths, with what stands in them.
    pub files: BTreeMap<String, String>,
    /// Folders in which it finds a certificate to serve with, beside that of controller-runtime.
    pub certificates: Vec<String>,
    /// Its service account, by namespace and name, whose roles say what it may do; without one it may do anything.
    pub account: Option<(String, String)>,
}

/// What the programs in some containers do from a time on.
#[derive(Clone, Debug, PartialEq)]
pub struct BehaviourRule {
    /// From when on.
    pub at: Duration,
    /// Which containers.
    pub target: controlplane::behaviour::Target,
    /// What they do.
    pub behaviour: controlplane::behaviour::Behaviour,
}

/// How long everything takes, from the beginning of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadlines {
    /// When every fault ends and the time of what must come eventually begins.
    pub faults_stop: Duration,
    /// When the run ends.
    pub run_length: Duration,
}

/// What must hold.
#[derive(Clone, Debug)]
pub struct PropertySpec {
    /// The name.
    pub name: String,
    /// The rule.
    pub rule: String,
    /// Its parameters.
    pub parameters: Value,
    /// When it must hold.
    pub kind: rules::property::Kind,
    /// The rule, if it is about the run as a whole.
    pub of_run: Option<super::RunRule>,
}

impl PropertySpec {
    /// Makes the property, unless it is about the run as a whole.
    ///
    /// # Panics
    /// When the rule or its parameters are wrong, which reading the file has checked.
    pub fn make(&self) -> Option<Property> {
        if self.of_run.is_some() {
            return None;
        }
        let property = Property::new(&self.rule, &self.parameters).expect("checked when the file was read");
        Some(property.named(&self.name).must_hold(self.kind))
    }
}

/// Something to measure.
#[derive(Clone, Debug, PartialEq)]
pub struct FigureSpec {
    /// The name.
    pub name: String,
    /// What it is.
    pub of: FigureKind,
}

/// What a figure measures.
#[derive(Clone, Debug, PartialEq)]
pub enum FigureKind {
    /// The most live pods at one time of the owners that match.
    MaxLivePods(Owner),
    /// The live pods at the end of the owners that match.
    LivePods(Owner),
    /// Committed writes.
    Writes {
        /// Only of this resource; empty for all.
        resource: String,
        /// Only by user agents that begin like this.
        writer: String,
        /// Only of this kind; nothing for all.
        kind: Option<store::EventKind>,
    },
    /// Writes of controllers to the pods and the objects of the owners that match, per change and replica.
    Amplification(Owner),
    /// Seconds from the end of the faults until a property held for good.
    TimeToRecover(String),
    /// The sum of the counters whose names end like this.
    Counter(String),
    /// What an expression comes to in the end, of the first object that matches.
    Value(Owner, String),
    /// The longest time in seconds from a change of an owner's `spec` until its status says that the controller saw it.
    ReactionTime(Owner),
    /// Something about overload.
    Load(super::LoadFigure),
}

/// Which controllers' pods count; empty texts match all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Owner {
    /// The kind.
    pub kind: String,
    /// The namespace.
    pub namespace: String,
    /// The name.
    pub name: String,
}

/// What is known to come out under certain settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Expectation {
    /// The gates that must be set so.
    pub gates: BTreeMap<String, bool>,
    /// Bounds of figures, both included.
    pub figures: BTreeMap<String, (f64, f64)>,
    /// How properties come out.
    pub properties: BTreeMap<String, Outcome>,
}
