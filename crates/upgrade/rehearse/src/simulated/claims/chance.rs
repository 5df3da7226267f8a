//! The outages that depend on where the scheduler puts evicted pods.
//!
//! A replacement may land on a node that is drained later, so the pods of a workload can meet in one wave. A sample has other
//! placements than the whole copy, so it reports every workload that nothing protects from that.

use super::conditions::{NO_BUDGET, evictions_allowed};
use super::{Upgraded, is_moved};
use crate::blocked_drains::budgets_of;
use crate::simulated::runner::Runner;
use crate::simulated::sample::hard_constraints;
use crate::{Downtime, DurationRange, PlanStep, outages};
use object::{ObjectExt, Selector, Value};
use report::claims::{Assumption, Claim, ClaimResult, Claims};
use report::{Finding, ObjectRef};
use rules::ProviderObjects;
use rules::harm::{Availability, Harm, RunningWorkload, Subject};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// A workload that one wave can leave with too few pods.
struct Exposed {
    subject: Subject,
    services: BTreeSet<ObjectRef>,
    /// Whether its pods are in one wave to begin with, so that no chance is involved.
    is_together: bool,
}

/// What a Service selects.
#[derive(Default)]
struct Backends {
    workloads: usize,
    /// How many Ready pods it keeps during any wave.
    remaining: usize,
}

/// The waves of an upgrade, and the zones or other domains that they cover.
struct Topology<'a> {
    whole: &'a View,
    steps: &'a [PlanStep],
    step_of: BTreeMap<&'a str, usize>,
    /// The most values that a node label has in one wave.
    widths: BTreeMap<String, usize>,
}

impl Runner<'_> {
    /// Returns the findings for what can be down, and makes that a condition of the claims that stay up.
    pub(super) fn possible_outages(
        &self,
        claims: &mut Claims,
        upgraded: &Upgraded<'_>,
        whole: &View,
        drained: &BTreeSet<&str>,
    ) -> Vec<Finding> {
        let mut topology = Topology::of(whole, upgraded.steps);
        let mut availability = Availability::of(whole);
        let mut exposed = Vec::new();
        let mut backends: BTreeMap<ObjectRef, Backends> = BTreeMap::new();

        for workload in RunningWorkload::all(whole) {
            let pods = &workload.pods;
            let services =
                variants(pods).flat_map(|pod| whole.services_selecting(pod.namespace(), pod.labels()));
            let services: BTreeSet<ObjectRef> = services.map(ObjectRef::of).collect();
            let Some(subject) = workload.subject(whole) else { continue };

            let members =
                if workload.has_unready_pods { availability.pods(&subject).len() } else { pods.len() };
            let mut remaining = self.pods_never_evicted(pods, members, drained);
            if remaining < subject.needed {
                remaining = remaining.max(pods.len() - topology.most_in_one_wave(pods));
            }

            for service in &services {
                let known = backends.entry(service.clone()).or_default();
                known.workloads += 1;
                known.remaining += remaining;
            }
            if remaining < subject.needed {
                exposed.push(Exposed { subject, services, is_together: topology.are_together(pods) });
            }
        }

        let downtimes = upgraded.forecasts.iter().flat_map(|step| &step.downtimes);
        let reported: BTreeSet<&ObjectRef> = downtimes.map(|downtime| &downtime.subject.object).collect();
        let of_provider = ProviderObjects::of(self.input);
        let mut possible = BTreeMap::new();

        for workload in exposed {
            let name = &workload.subject.object;
            let result = claims.get(name).and_then(Claim::result);
            if result == Some(ClaimResult::NeverRecovers) {
                continue;
            }

            if let Some(claim) = claims.get_mut(name)
                && result == Some(ClaimResult::StaysUp)
                && !of_provider.contains(name)
            {
                claim.assumptions.insert(Assumption::new(NO_BUDGET, name.to_string()));
            }

            for downtime in workload.downtimes(&backends) {
                let object = &downtime.subject.object;
                if !(workload.is_together && reported.contains(object)) {
                    possible.insert(object.clone(), downtime);
                }
            }
        }
        outages::possible_findings(possible.into_values().collect(), &of_provider)
    }

    /// Returns how many of the Ready `pods` remain, even if all nodes are drained at once. `members` also counts the unready ones.
    fn pods_never_evicted(&self, pods: &[&Value], members: usize, drained: &BTreeSet<&str>) -> usize {
        let unmoved = pods.iter().filter(|pod| !is_moved(pod, drained)).count();

        let budgets = variants(pods).flat_map(|pod| budgets_of(self.input, pod));
        let Some(allowed) = budgets.filter_map(|budget| evictions_allowed(budget, members)).max() else {
            return unmoved;
        };

        let deleted =
            pods.iter().filter(|pod| is_moved(pod, drained) && !self.is_evicted(pod, drained)).count();
        unmoved.max(members.saturating_sub(allowed + deleted))
    }
}

impl Exposed {
    /// Returns what a simulation would report. A Service stands for its workload, unless another one may keep it up.
    fn downtimes(&self, backends: &BTreeMap<ObjectRef, Backends>) -> Vec<Downtime> {
        let downtime =
            |subject, harm| Downtime { subject, harm, duration: DurationRange::default(), recovers: true };

        let silent = self.services.iter().filter(|service| backends[*service].remaining == 0);
        let mut all: Vec<Downtime> =
            silent.map(|it| downtime(Subject::service(it.clone()), Harm::Down)).collect();

        if self.subject.needed > 1 {
            all.push(downtime(self.subject.clone(), Harm::BelowMajority));
        } else if self.services.iter().all(|service| backends[service].workloads > 1) {
            all.push(downtime(self.subject.clone(), Harm::Down));
        }
        all
    }
}

impl<'a> Topology<'a> {
    fn of(whole: &'a View, steps: &'a [PlanStep]) -> Self {
        let mut step_of = BTreeMap::new();
        for (at, step) in steps.iter().enumerate() {
            step_of.extend(step.nodes().iter().map(|node| (node.as_str(), at)));
        }
        Self { whole, steps, step_of, widths: BTreeMap::new() }
    }

    fn are_together(&self, pods: &[&Value]) -> bool {
        let first = self.step_of.get(pods[0].node_name());
        pods.iter().all(|pod| self.step_of.get(pod.node_name()) == first)
    }

    /// Returns how many pods of a workload its anti-affinity and spread constraints allow in one wave.
    fn most_in_one_wave(&mut self, pods: &[&Value]) -> usize {
        let spec = &pods[0]["spec"];
        let attracting =
            spec["affinity"]["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"].items();

        let mut most = pods.len();
        for term in hard_constraints(spec).filter(|term| !attracting.contains(term)) {
            if let Some(in_domain) = self.most_in_one_domain(pods, term) {
                most = most.min(in_domain.saturating_mul(self.width(term["topologyKey"].str())));
            }
        }
        most
    }

    fn most_in_one_domain(&self, pods: &[&Value], term: &Value) -> Option<usize> {
        let selector = Selector::from_label_selector(&term["labelSelector"]).ok()?;
        let is_about_own_pods = term["namespaces"].is_empty()
            && term["namespaceSelector"].is_empty()
            && variants(pods).all(|pod| selector.matches(pod.labels()));
        if !is_about_own_pods {
            return None;
        }

        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for pod in pods {
            let domain = self.whole.get("nodes", "", pod.node_name())?.label(term["topologyKey"].str())?;
            *counts.entry(domain).or_default() += 1;
        }
        let present = counts.values().copied().max()?;
        let Some(skew) = term["maxSkew"].as_i64() else { return Some(present) };

        // A domain takes a pod while it is less than the skew above the emptiest. With `Honor`, cordoned ones do not count.
        let selected = self.whole.pods_matching(pods[0].namespace(), &selector).count();
        let allowed = selected.saturating_sub(1) / counts.len() + usize::try_from(skew).ok()?;
        (term["nodeTaintsPolicy"] != "Honor").then_some(present.max(allowed))
    }

    fn width(&mut self, key: &str) -> usize {
        let whole = self.whole;
        let of_step = |step: &PlanStep| {
            // No constraint limits the pods on a node without the label.
            let values: Option<BTreeSet<&str>> =
                step.nodes().iter().map(|name| whole.get("nodes", "", name)?.label(key)).collect();
            values.map_or(usize::MAX, |values| values.len())
        };

        let steps = self.steps;
        *self
            .widths
            .entry(key.to_owned())
            .or_insert_with(|| steps.iter().map(of_step).max().unwrap_or_default())
    }
}

/// Returns the pods whose labels differ from those of the pod before.
fn variants<'a>(pods: &[&'a Value]) -> impl Iterator<Item = &'a Value> {
    pods.chunk_by(|one, next| one.labels() == next.labels()).map(|alike| alike[0])
}
