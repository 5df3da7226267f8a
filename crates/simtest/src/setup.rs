//! What every run of a test is made of: seeds, cluster, and what must hold.

use crate::judge::Rule;
use crate::report::{Run, Summary};
use crate::sim::Sim;
use crate::sweep;
use crate::typed::View;
use controlplane::{ClusterConfig, NodeConfig};
use object::Value;
use rules::faultless::Mask;
use rules::property::{Kind, Property};
use schema::{KubernetesVersion, Schema};
use serde::Serialize;
use std::fmt;
use std::future::Future;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// The longest that a scenario may last unless somebody says otherwise, in virtual time.
const TIME_LIMIT: Duration = Duration::from_hours(24);

/// How a scenario or a program may end: with nothing, or with a `Result` whose error is a failure.
pub trait Ending {
    /// Gives what went wrong, if anything did.
    fn failure(self) -> Option<String>;
}

impl Ending for () {
    fn failure(self) -> Option<String> {
        None
    }
}

impl<T: Ending, E: fmt::Debug> Ending for Result<T, E> {
    fn failure(self) -> Option<String> {
        match self {
            Ok(ended) => ended.failure(),
            Err(error) => Some(format!("{error:?}")),
        }
    }
}

/// A scenario without its type, so that what drives it is compiled once and not for each test.
pub(crate) type Scenario<'a> = &'a (dyn Fn(Sim) -> Pin<Box<dyn Future<Output = Option<String>> + 'a>> + Sync);

/// Waits for an end; gives what went wrong, if anything did.
pub(crate) async fn ended(course: impl Future<Output: Ending>) -> Option<String> {
    course.await.failure()
}

type Change = Arc<dyn Fn(&mut ClusterConfig) + Send + Sync>;

/// One of Seaworthy's properties, to be made anew for each run.
#[derive(Clone)]
struct Named {
    rule: String,
    parameters: Value,
    kind: Option<Kind>,
}

/// What every run of a test is made of.
///
/// Without further words that is one seed and a cluster of one node with all controllers.
#[derive(Clone)]
pub struct Setup {
    pub(crate) seeds: RangeInclusive<u64>,
    pub(crate) time_limit: Duration,
    pub(crate) always: Vec<(Arc<str>, Rule)>,
    /// How long after the scenario a run is compared with the one without faults, and what may differ.
    pub(crate) faultless: Option<(Duration, Vec<Mask>)>,
    properties: Vec<Named>,
    version: KubernetesVersion,
    changes: Vec<Change>,
}

impl Default for Setup {
    fn default() -> Self {
        Self {
            seeds: 1..=1,
            time_limit: TIME_LIMIT,
            always: Vec::new(),
            faultless: None,
            properties: Vec::new(),
            version: KubernetesVersion::V1_36,
            changes: Vec::new(),
        }
    }
}

impl fmt::Debug for Setup {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rules = self.properties.len() + self.always.len();
        write!(out, "Setup(seeds {:?}, {rules} rules)", self.seeds)
    }
}

impl Setup {
    /// Begins with the defaults.
    pub fn new() -> Self {
        Self::default()
    }

    /// Says which seeds are run. `SEAWORTHY_SEED` in the environment names others: `17`, or `1-10000`.
    #[must_use]
    pub fn seeds(mut self, seeds: RangeInclusive<u64>) -> Self {
        self.seeds = seeds;
        self
    }

    /// Adds a rule of your own, judged after every write to what it looks at. An error says what is wrong.
    #[must_use]
    pub fn always<R>(mut self, name: &str, rule: R) -> Self
    where
        R: Fn(&View) -> Result<(), String> + Send + Sync + 'static,
    {
        self.always.push((name.into(), Arc::new(rule)));
        self
    }

    /// Adds one of Seaworthy's properties by its name in [`rules::property::LIBRARY`], such as `no-orphans`, with its
    /// parameters, or `()` for their defaults.
    ///
    /// What must hold eventually has ten minutes from the end of the scenario, at which all faults at the API end.
    ///
    /// # Panics
    /// If there is no such property, or it has no such parameter.
    #[must_use]
    pub fn property(self, name: &str, parameters: impl Serialize) -> Self {
        self.with(name, &parameters, None)
    }

    /// Adds one of Seaworthy's properties that must hold at the latest so long after the scenario.
    ///
    /// # Panics
    /// As [`Setup::property`].
    #[must_use]
    pub fn eventually(self, name: &str, parameters: impl Serialize, within: Duration) -> Self {
        self.with(name, &parameters, Some(Kind::Eventually { within }))
    }

    /// Has the same seed without faults judge each run. Some time after the scenario has ended, both must have the same objects,
    /// and must have created and deleted each of them equally often, but for what is masked.
    ///
    /// The scenario is played twice; the second time, the faults of [`Sim`] and [`crate::Program`] do nothing.
    #[must_use]
    pub fn same_as_faultless(mut self, after: Duration, masks: impl IntoIterator<Item = Mask>) -> Self {
        self.faultless = Some((after, masks.into_iter().collect()));
        self
    }

    fn with(mut self, name: &str, parameters: &impl Serialize, kind: Option<Kind>) -> Self {
        let parameters = object::to_value(parameters).expect("parameters are written as JSON");
        let named = Named { rule: name.to_owned(), parameters, kind };
        // A wrong name is told where it stands, not by a thread of a run.
        drop(named.make());
        self.properties.push(named);
        self
    }

    /// Says which release of Kubernetes the cluster is of; 1.36 without it.
    #[must_use]
    pub fn kubernetes_version(mut self, version: KubernetesVersion) -> Self {
        self.version = version;
        self
    }

    /// Changes how the cluster is made: its nodes, controllers, feature gates, latencies.
    #[must_use]
    pub fn cluster(mut self, change: impl Fn(&mut ClusterConfig) + Send + Sync + 'static) -> Self {
        self.changes.push(Arc::new(change));
        self
    }

    /// Says how long a scenario may last in virtual time; a day without it.
    #[must_use]
    pub fn time_limit(mut self, limit: Duration) -> Self {
        self.time_limit = limit;
        self
    }

    /// Runs a scenario once for each seed, on all cores, and stops at the first that fails.
    ///
    /// # Panics
    /// With a report of the failing run with the lowest seed; and when a property was never put to the test.
    pub fn run<F, Fut>(&self, scenario: F) -> Summary
    where
        F: Fn(Sim) -> Fut + Sync,
        Fut: Future<Output: Ending>,
    {
        let runs = sweep::all(self, true, &|sim| Box::pin(ended(scenario(sim))));
        Summary::of(&runs).unwrap_or_else(|failure| panic!("{failure}"))
    }

    /// Runs a scenario once for each seed, on all cores, whatever fails; gives all runs in the order of their seeds.
    ///
    /// # Panics
    /// If runs cannot be repeated on this machine.
    pub fn explore<F, Fut>(&self, scenario: F) -> Vec<Run>
    where
        F: Fn(Sim) -> Fut + Sync,
        Fut: Future<Output: Ending>,
    {
        sweep::all(self, false, &|sim| Box::pin(ended(scenario(sim))))
    }

    /// Makes the properties of one run.
    pub(crate) fn properties(&self) -> Vec<Property> {
        self.properties.iter().map(Named::make).collect()
    }

    /// Gives the cluster of one run.
    pub(crate) fn config(&self, seed: u64) -> ClusterConfig {
        let mut config = ClusterConfig::new(self.version, sim::Config::with_seed(seed));
        let start = object::Time::from_nanos(config.sim.epoch_unix_ns);
        config.api = apiserver::ServerOptions { assumes_service_accounts: true, ..Default::default() };
        config.keeps_past = true;
        config.objects = apiserver::initial_objects_of(self.version, start);
        config.nodes = vec![NodeConfig::new("node-1", Schema::for_version(self.version).patch_version())];
        for change in &self.changes {
            change(&mut config);
        }
        config
    }
}

impl Named {
    fn make(&self) -> Property {
        let property = Property::new(&self.rule, &self.parameters);
        let property = property.unwrap_or_else(|error| panic!("{error}"));
        match self.kind {
            Some(kind) => property.must_hold(kind),
            None => property,
        }
    }
}
