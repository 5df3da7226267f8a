//! Chooses what a rehearsal leaves out, and repeats it until its result stands.

use super::deployments::{self, Deployment};
use super::drain::{Drained, Effect};
use super::preconditions::{ChangingLabels, has_own_content};
use super::replacement::Replacements;
use super::room::Room;
use super::waves::Waves;
use super::{Class, OMITTED_PODS_MIN, Sample, admission, class};
use crate::pod_times::WorkloadTimes;
use crate::smoke_tests::choice;
use crate::{Forecast, Plan};
use object::{ObjectExt, OrderBy, Value};
use report::{Chapter, ObjectRef, plural};
use rules::NodePlatforms;
use scenario::InitialState;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;
use view::View;

/// After this many samples with a surprise, the whole copy is simulated.
const SAMPLES_MAX: usize = 3;

/// The result of each seed.
type Runs = Vec<(Vec<Chapter>, Forecast)>;

pub(in crate::simulated) struct Sampler<'a> {
    pub(in crate::simulated) copy: &'a InitialState,
    /// The view of the copy.
    pub(in crate::simulated) whole: &'a View,
    /// The cluster as it was read.
    pub(in crate::simulated) input: &'a View,
    pub(in crate::simulated) plan: &'a Plan,
    pub(in crate::simulated) platforms: &'a NodePlatforms<'a>,
    pub(in crate::simulated) times: &'a WorkloadTimes<'a>,
    pub(in crate::simulated) has_real_controllers: bool,
}

impl<'a> Sampler<'a> {
    /// Rehearses with as few pods as the claims need. Also returns the paragraph that tells the user which.
    pub(in crate::simulated) fn rehearse(&self, run: &dyn Fn(Option<&Sample<'_>>) -> Runs) -> (Runs, String) {
        let in_full = |reason: &str| (run(None), format!("The simulation had every pod, because {reason}."));

        if has_own_content(self.plan, self.input) {
            return in_full("your own tests, steps or faults can be about any object");
        }
        let Some(waves) = Waves::of(self.plan, self.whole, self.input) else {
            return in_full("the plan drains a node in different waves");
        };
        let room = Room::of(self.copy, self.whole, &waves);

        let mut put_back = BTreeSet::new();
        let mut surprise: Option<String> = None;
        for _ in 0..SAMPLES_MAX {
            let Some(sample) = self.sample(self.candidates(&waves, &room, &put_back), &room) else { break };
            let runs = run(Some(&sample));

            let Some(correction) = sample.correction() else {
                let more = plural(put_back.len(), "more Deployment");
                let repeat = surprise.map(|reason| format!(" {}", repeated_with(&more, &reason)));
                return (runs, sample.describe() + &repeat.unwrap_or_default());
            };

            surprise = Some(correction.reason);
            if correction.concerns_most {
                break;
            }
            put_back.extend(correction.deployments);
        }

        match surprise {
            Some(reason) => (run(None), repeated_with("every pod", &reason)),
            None if room.has_shortage() => in_full("the nodes have little room during a drain"),
            None => in_full(&format!("fewer than {OMITTED_PODS_MIN} of them could be left out")),
        }
    }

    /// Returns the Deployments whose claims need no simulation.
    fn candidates(
        &self,
        waves: &Waves<'_>,
        room: &Room<'a>,
        put_back: &BTreeSet<ObjectRef>,
    ) -> Vec<Drained<'a>> {
        let Self { copy, whole, input, plan, platforms, times, .. } = *self;

        let versions: BTreeSet<_> =
            plan.steps.iter().map(|step| step.to.api()).chain([plan.from.api()]).collect();
        let replacements = Replacements::of(copy, &Vec::from_iter(versions));
        let labels = ChangingLabels::of(input, platforms);
        let tested = choice::deployment(input).map(ObjectRef::of);
        let timeout = self.drain_timeout();

        // Only a simulation shows what happens without an eviction.
        let is_deleted = |pod: &&Value| platforms.of_simulated(pod.node_name()).deletes_after(pod).is_some();

        let examine = |deployment: Deployment<'a>| {
            let name = ObjectRef::of(deployment.object);
            if put_back.contains(&name)
                || tested == Some(name)
                || !room.can_omit(&deployment)
                || labels.constrain(deployment.pods[0])
                || deployment.pods.iter().any(is_deleted)
            {
                return None;
            }

            let objects = deployment.objects(whole);
            if objects.iter().any(|object| plan.parameters.rules_could_read(whole, object))
                || !replacements.survive_conversion(&objects)
            {
                return None;
            }

            let replacement = replacements.admitted(whole, &deployment)?;
            Drained::of(deployment, &replacement, waves, times, timeout)
        };
        deployments::unconstrained(copy, whole).into_iter().filter_map(examine).collect()
    }

    /// Leaves out all candidates but one of each class. Returns `None` if that saves too little.
    fn sample<'s>(&'s self, mut candidates: Vec<Drained<'s>>, room: &'s Room<'s>) -> Option<Sample<'s>> {
        let webhooks = admission::webhooks(self.whole);

        // The rollbacks drain only the canary, so it keeps a pod to move.
        let on_canary = (0..candidates.len()).filter(|at| candidates[*at].is_on_canary);
        if let Some(at) = on_canary.min_by_key(|at| candidates[*at].deployment.pods.len()) {
            candidates.remove(at);
        }

        let mut alike: BTreeMap<_, Vec<Drained<'s>>> = BTreeMap::new();
        for drained in candidates {
            let mut class = class::of(&drained.deployment);
            if self.has_real_controllers {
                class += &class::for_real_controllers(&drained.deployment);
            }

            // The outage of a webhook then harms no representative of the Deployments that do not need it.
            let needs: Vec<bool> =
                webhooks.iter().map(|it| it.scope.covers(self.whole, &drained.deployment)).collect();
            alike.entry((class, needs, drained.effect)).or_default().push(drained);
        }

        let ample_time = self.drain_timeout() / 2;
        let mut omitted = Vec::new();
        let mut classes = Vec::new();
        let mut class_of = BTreeMap::new();
        for mut members in alike.into_values().filter(|members| members.len() > 1) {
            // The slowest would be the first to block a drain. If all have ample time, the smallest is enough.
            members.order_by_key(|member| {
                ((member.time > ample_time).then_some(member.time), Reverse(member.deployment.pods.len()))
            });
            let kept = members.pop().expect("the class has members");

            for object in kept.deployment.objects(self.whole) {
                class_of.insert(ObjectRef::of(object), classes.len());
            }
            classes.push(Class {
                representative: ObjectRef::of(kept.deployment.object),
                omitted: omitted.len()..omitted.len() + members.len(),
                stays_up: kept.effect <= Effect::StaysUp,
            });
            omitted.append(&mut members);
        }

        let mut by_node: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for (at, drained) in omitted.iter().enumerate() {
            for pod in &drained.deployment.pods {
                by_node.entry(pod.node_name()).or_default().push((*pod, at));
            }
        }
        if by_node.values().map(Vec::len).sum::<usize>() < OMITTED_PODS_MIN {
            return None;
        }

        Some(Sample {
            state: room.leave_out(self.copy, omitted.iter().map(|drained| &drained.deployment)),
            whole: self.whole,
            omitted,
            by_node,
            classes,
            class_of,
            room,
            webhooks,
            drain_timeout: self.drain_timeout(),
            surprises: Mutex::default(),
        })
    }

    /// A replacement may land in any pool, so the shortest timeout counts.
    fn drain_timeout(&self) -> Duration {
        let timeouts = self.platforms.pools().iter().map(|pool| self.plan.drain_timeout_of(pool));
        timeouts.min().unwrap_or(self.plan.drain_timeout)
    }
}

fn repeated_with(what: &str, reason: &str) -> String {
    format!("The upgrade was repeated with {what}, because {reason} in a smaller copy.")
}
