//! The validated contents of a scenario.

use super::expression::Scalar;
use super::fault::FaultPlan;
use controlplane::NodeConfig;
use object::Value;
use rules::RuleSet;
use rules::property::{Outcome, Property};
use schema::KubernetesVersion;
use std::collections::BTreeMap;
use std::time::Duration;
use steps::Step;

/// A scenario with its parameters substituted: everything that a run needs except the seed.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The name that run keys use.
    pub name: String,
    pub title: String,
    /// The upstream issue that it reproduces, if any.
    pub issue: String,
    pub description: String,
    pub parameters: BTreeMap<String, Scalar>,
    /// The Kubernetes version of all components.
    pub version: KubernetesVersion,
    /// Feature gates that differ from the version's defaults.
    pub gates: BTreeMap<String, bool>,
    /// The wall-clock time at the start, if the objects come from a real cluster.
    pub start_time: Option<object::Time>,
    /// When the clocks are advanced, and by how much.
    pub clock_advances: Vec<(Duration, Duration)>,
    pub topology: Topology,
    /// The load of a real cluster, whose clients and objects are among those of this scenario.
    pub observed: Option<super::ObservedSummary>,
    /// Objects that exist from the start.
    pub objects: Vec<Value>,
    /// How simulated containers behave.
    pub behaviours: Vec<BehaviourRule>,
    /// The keys of the problems that do not count. A final `*` matches any rest.
    pub accepted_problems: Vec<String>,
    pub steps: Vec<Step>,
    pub faults: Vec<FaultPlan>,
    /// The user's own rules.
    pub rules: RuleSet,
    pub properties: Vec<PropertySpec>,
    pub deadlines: Deadlines,
    pub figures: Vec<FigureSpec>,
    /// The expected results.
    pub expectations: Vec<Expectation>,
}

impl Scenario {
    /// Returns the settings of all feature gates.
    ///
    /// # Panics
    /// If a gate is unknown, which parsing has ruled out.
    pub(crate) fn feature_gates(&self) -> controlplane::FeatureGates {
        let mut gates = controlplane::FeatureGates::of(self.version);
        for (name, on) in &self.gates {
            gates.set(name, *on).expect("checked when the file was read");
        }
        gates
    }
}

/// The processes of a cluster.
#[derive(Clone, Debug)]
pub struct Topology {
    pub apiservers: usize,
    pub controller_managers: usize,
    /// Whether a single controller manager still uses leader election.
    pub leader_elect: bool,
    /// The processes and components that are real programs, by name: `guest:kubernetes@1.36.3`,
    /// `guest:operator.wasm`.
    pub components: BTreeMap<String, String>,
    /// The configuration of the user's own programs, by process name.
    pub places: BTreeMap<String, ProgramConfig>,
    /// The containers that each of the remaining components plays.
    pub pod_programs: BTreeMap<String, controlplane::behaviour::ContainerSelector>,
    /// The controllers that run; `None` for all.
    pub controllers: Option<Vec<String>>,
    /// The controllers that do not run.
    pub without_controllers: Vec<String>,
    /// Whether nodes that no fault affects skip their heartbeats.
    pub nodes_rest: bool,
    /// Whether components take shortcuts that change the trace, but not the outcome.
    pub fast_paths: bool,
    /// Whether stand-ins are learned from the objects, which come from a cluster.
    pub stand_ins: bool,
    /// The bugs that are enabled in the models.
    pub bugs: Vec<String>,
    /// Processing costs; `None` if work takes no time.
    pub costs: Option<controlplane::Costs>,
    /// The limits of the control plane, if `costs` turns the capacity model on.
    pub capacity: Option<controlplane::Capacity>,
    pub clients: Vec<controlplane::Clients>,
    /// The processes that bypass the load balancer, each with its API server.
    pub apiserver_of: Vec<(String, String)>,
    /// Constant background load.
    pub load: Option<controlplane::Traffic>,
    pub schedulers: usize,
    /// Nodes that kubelets register.
    pub nodes: Vec<NodeConfig>,
    /// Whether each Node gets a kubelet.
    pub kubelets: bool,
    /// Whether PVCs are provisioned dynamically.
    pub provisioner: bool,
    /// Whether a CSI attacher runs.
    pub attacher: bool,
    /// Whether a CSI resizer runs, and the default StorageClass allows expansion.
    pub volume_expansion: bool,
    /// Whether a rule under `behaviours` changes only the fields that it sets.
    pub merge_behaviours: bool,
    /// Whether a volume that a NotReady node still uses is force-detached after six minutes.
    pub force_detach: bool,
    /// The minimum and maximum latency of an etcd write.
    pub etcd_write: (Duration, Duration),
    /// How events of the same instant are ordered.
    pub strategy: sim::Strategy,
    /// The retry delay for a sync that was skipped because of a stale cache; `None` for upstream's backoff.
    pub stale_retry: Option<Duration>,
    /// Deliberate defects in the models, for mutation tests.
    pub mutants: controlplane::Mutants,
}

/// The runtime configuration of a user's program, as its Deployment would specify it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProgramConfig {
    /// When it starts and whether it is restarted.
    pub hosting: controlplane::Hosting,
    /// Arguments, appended to those in the component value.
    pub args: Vec<String>,
    /// Empty directories.
    pub directories: Vec<String>,
    /// Environment variables, in addition to those in the component value.
    pub environment: BTreeMap<String, String>,
    /// File contents by path.
    pub files: BTreeMap<String, String>,
    /// Directories that get a serving certificate, in addition to controller-runtime's default.
    pub certificates: Vec<String>,
    /// The namespace and name of its ServiceAccount, to which RBAC applies. Without one it has full access.
    pub account: Option<(String, String)>,
}

/// The behaviour of matching containers from a given time on.
#[derive(Clone, Debug, PartialEq)]
pub struct BehaviourRule {
    pub at: Duration,
    pub target: controlplane::behaviour::ContainerSelector,
    pub behaviour: controlplane::behaviour::BehaviourPatch,
}

/// Times from the start of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadlines {
    /// When all faults end and the timeout of `eventually` properties starts.
    pub faults_stop: Duration,
    pub run_length: Duration,
}

/// A property as the scenario declares it.
#[derive(Clone, Debug)]
pub struct PropertySpec {
    pub name: String,
    pub rule: String,
    pub parameters: Value,
    /// When it must hold.
    pub kind: rules::property::Kind,
    /// Set if the rule applies to the whole run rather than to each state.
    pub of_run: Option<super::RunRule>,
    /// Whether the rule may apply to nothing, provided that another property is tested.
    pub is_optional: bool,
}

impl PropertySpec {
    /// Creates the property with the scenario's `rules`; `None` if its rule applies to the whole run.
    ///
    /// # Panics
    /// If the rule or its parameters are invalid, which parsing has ruled out.
    pub fn make(&self, rules: &RuleSet) -> Option<Property> {
        if self.of_run.is_some() {
            return None;
        }
        let property =
            Property::among(rules, &self.rule, &self.parameters).expect("checked when the file was read");
        Some(property.named(&self.name).must_hold(self.kind))
    }
}

/// A measurement as the scenario declares it.
#[derive(Clone, Debug, PartialEq)]
pub struct FigureSpec {
    pub name: String,
    pub of: FigureKind,
}

/// What a figure measures.
#[derive(Clone, Debug, PartialEq)]
pub enum FigureKind {
    /// The peak number of live pods of the matching owners.
    MaxLivePods(ObjectSelector),
    /// The final number of live pods of the matching owners.
    LivePods(ObjectSelector),
    /// Committed writes.
    Writes {
        /// Only of this resource; empty for all.
        resource: String,
        /// Only by user agents with this prefix.
        writer: String,
        /// Only of this kind; `None` for all.
        kind: Option<store::EventKind>,
    },
    /// Controller writes to the matching owners and their pods, per change and replica.
    Amplification(ObjectSelector),
    /// Seconds from the end of the faults until a property held permanently.
    TimeToRecover(String),
    /// The sum of the counters whose names have this suffix.
    Counter(String),
    /// The final value of an expression on the first matching object.
    Value(ObjectSelector, String),
    /// The longest time, in seconds, from a change of an owner's `spec` until its status shows that the
    /// controller observed it.
    ReactionTime(ObjectSelector),
    Load(super::LoadFigure),
}

/// Selects objects. An empty field matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectSelector {
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

/// The expected results for certain feature gates.
#[derive(Clone, Debug, PartialEq)]
pub struct Expectation {
    /// The expectation applies only if the gates have these values.
    pub gates: BTreeMap<String, bool>,
    /// Inclusive bounds of figures.
    pub figures: BTreeMap<String, (f64, f64)>,
    pub properties: BTreeMap<String, Outcome>,
}
