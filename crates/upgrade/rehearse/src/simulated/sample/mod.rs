//! Leaves out of a large copy the Deployments whose claims need no simulation.
//!
//! A Deployment can be left out if nothing constrains its pods (`deployments`), they have room to move (`room`), and a new one is
//! admitted and starts (`replacement`), so that the effect of the drains is known (`drain`). Those that the controllers cannot tell
//! apart form a class (`class`), of which one stays. If something goes wrong in the rehearsal that could also hold for omitted
//! Deployments (`surprises`), it is repeated with those (`sampler`).

mod admission;
mod admission_input;
mod bystanders;
mod class;
mod deployments;
mod drain;
mod failures;
mod preconditions;
mod replacement;
mod room;
mod sampler;
mod surprises;
mod waves;

pub use bystanders::Bystanders;
pub(super) use room::hard_constraints;
pub(super) use sampler::Sampler;

use admission::Webhook;
use drain::{Drained, Effect};
use object::Value;
use report::{ObjectRef, plural};
use room::Room;
use rules::harm::Subject;
use scenario::InitialState;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Mutex;
use std::time::Duration;
use surprises::Surprises;
use view::View;
use waves::PER_POD;

/// Leaving out fewer pods than this saves too little time to give up the full simulation.
const OMITTED_PODS_MIN: usize = 300;

/// A copy without the Deployments that need no simulation.
pub(crate) struct Sample<'a> {
    pub(super) state: InitialState,
    /// The whole copy.
    pub(super) whole: &'a View,
    omitted: Vec<Drained<'a>>,
    /// For each pod that is left out, its Deployment's position in `omitted`, by the name of its node.
    by_node: BTreeMap<&'a str, Vec<(&'a Value, usize)>>,
    classes: Vec<Class>,
    /// For each object of a representative, the position of its class.
    class_of: BTreeMap<ObjectRef, usize>,
    room: &'a Room<'a>,
    webhooks: Vec<Webhook>,
    drain_timeout: Duration,
    surprises: Mutex<Surprises>,
}

/// A Deployment that is simulated for others.
struct Class {
    representative: ObjectRef,
    /// The positions of the others in [`Sample::omitted`].
    omitted: Range<usize>,
    stays_up: bool,
}

/// A Service or Deployment that loses all its pods in one wave.
pub(super) struct OmittedOutage<'a> {
    pub(super) subject: Subject,
    /// One of those pods.
    pub(super) pod: &'a Value,
    /// How often that may happen, in this wave and later ones.
    pub(super) times: u32,
    /// Whether its new pods may have to wait for the drained nodes.
    pub(super) may_wait: bool,
}

impl<'a> Sample<'a> {
    /// Returns whether a copy is so large that a sample could be worthwhile.
    pub(super) fn suits(whole: &View) -> bool {
        whole.count("pods") >= OMITTED_PODS_MIN
    }

    /// Returns each representative with the Deployments that it stands for.
    pub(super) fn equivalents(&self) -> Vec<(&ObjectRef, Vec<ObjectRef>)> {
        let mut all = Vec::new();
        for class in &self.classes {
            let others =
                self.omitted[class.omitted.clone()].iter().map(|it| ObjectRef::of(it.deployment.object));
            all.push((&class.representative, others.collect()));
        }
        all
    }

    /// Returns the pods on a node that are left out.
    pub(super) fn pods_on(&self, node: &str) -> impl Iterator<Item = &'a Value> {
        self.by_node.get(node).into_iter().flatten().map(|(pod, _)| *pod)
    }

    /// Returns the outages that a drain of these nodes causes in what is left out.
    pub(super) fn outages(&self, nodes: &[String]) -> Vec<OmittedOutage<'a>> {
        let mut outages = Vec::new();

        for drained in self.deployments_on(nodes).filter(|it| it.effect == Effect::GoesDown) {
            let outage = |subject| OmittedOutage {
                subject,
                pod: drained.deployment.pods[0],
                times: drained.evictions,
                may_wait: self.room.may_wait(drained.deployment.pods[0]),
            };
            outages.extend(drained.subjects().into_iter().map(outage));
        }
        outages
    }

    /// Returns the Services and Deployments that have such an outage. They recover if their representatives do.
    pub(super) fn omitted_subjects(&self) -> BTreeSet<ObjectRef> {
        let down = self.omitted.iter().filter(|it| it.effect == Effect::GoesDown);
        down.flat_map(Drained::subjects).map(|subject| subject.object).collect()
    }

    /// Returns how long the controllers need to replace the pods on these nodes that are left out.
    pub(super) fn backlog(&self, nodes: &[String]) -> Duration {
        let pods = nodes.iter().map(|node| self.pods_on(node).count()).sum::<usize>();
        PER_POD * u32::try_from(pods).unwrap_or(u32::MAX)
    }

    /// Returns how long the pods that are left out could hold up the drains of these nodes, apart from the backlog.
    pub(super) fn drain_time(&self, nodes: &[String]) -> Duration {
        self.deployments_on(nodes).map(|drained| drained.time).max().unwrap_or_default()
    }

    fn deployments_on(&self, nodes: &[String]) -> impl Iterator<Item = &Drained<'a>> {
        self.positions_on(nodes).into_iter().map(|at| &self.omitted[at])
    }

    fn positions_on(&self, nodes: &[String]) -> BTreeSet<usize> {
        let pods = nodes.iter().filter_map(|node| self.by_node.get(node.as_str())).flatten();
        pods.map(|(_, at)| *at).collect()
    }

    /// Returns the paragraph that tells the user what was not simulated.
    fn describe(&self) -> String {
        format!(
            "The simulation had {} of {}. It left out {} whose new pods are admitted, have room and can start, and kept {} \
             to stand for them. To simulate every pod, pass --full-simulation.",
            self.state.stored().count("pods"),
            plural(self.whole.count("pods"), "pod"),
            plural(self.omitted.len(), "Deployment"),
            self.classes.len(),
        )
    }
}
