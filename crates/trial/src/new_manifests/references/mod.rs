//! Compares the references before and after a change.
//!
//! Manifests are never a whole cluster, so a missing object proves little. A reference that resolved and no longer does is
//! better evidence.

mod describe;
mod ports;
mod revisions;

pub(super) use describe::link_outages;
pub(super) use revisions::Revisions;

use super::apply::Comparison;
use super::plan::Plan;
use super::requests::Key;
use super::results::Results;
use crate::references::{Edge, Graph, Need, Resolution, Target, is_custom, is_idle, namespace_of};
use object::{ObjectExt, Value};
use report::claims::Assumption;
use report::{Gap, GapKind, ObjectRef, Outcome};
use std::collections::BTreeSet;
use view::{View, Workload};

/// The kinds that an application usually brings along.
const OWN_KINDS: [&str; 5] = ["ConfigMap", "PersistentVolumeClaim", "Secret", "Service", "ServiceAccount"];

/// The graphs of both revisions.
pub(super) struct References<'a> {
    plan: &'a Plan<'a>,
    revisions: &'a Revisions,
    base: Graph<'a>,
    head: Graph<'a>,
}

/// A reference that does not resolve after the change.
struct Unresolved<'a> {
    referrer: &'a Value,
    edge: Edge<'a>,
    /// The target, if it only lacks the key or port.
    incomplete: Option<&'a Value>,
    history: History<'a>,
    /// What may have been meant.
    similar: Option<&'a Value>,
    /// The custom resource whose operator may create the target.
    producer: Option<&'a Value>,
    /// Whether the target stays in a cluster that has it already.
    lingers: bool,
}

/// What a reference was before the change.
#[derive(Clone, Copy)]
enum History<'a> {
    /// This object was or created its target.
    TargetChanged(&'a Value),
    /// Its field had another value, which led to this object.
    Redirected(&'a Value),
    /// Its field had another value, which did not resolve either.
    Elsewhere,
    /// It did not resolve, and was optional.
    Optional,
    New,
}

impl<'a> References<'a> {
    pub(super) fn of(plan: &'a Plan<'a>, revisions: &'a Revisions) -> Self {
        Self {
            plan,
            revisions,
            base: Graph::of(revisions.base.values()),
            head: Graph::of(revisions.head.values()),
        }
    }

    /// Reports the references that the change breaks, unless a check has done so.
    pub(super) fn check(&self, results: &mut Results) {
        // A rollback restores references that have been in use.
        if self.plan.is_rollback {
            return;
        }

        let touched = self
            .revisions
            .base
            .iter()
            .chain(&self.revisions.head)
            .filter(|(key, _)| self.revisions.touched.contains(*key));
        let namespaces: BTreeSet<&str> = touched.map(|(_, object)| object.namespace()).chain([""]).collect();

        for (key, referrer) in &self.revisions.head {
            // An object with a controller repeats the references of that.
            if referrer.controller_of().is_some() || results.seen.rejected.contains(&ObjectRef::of(referrer))
            {
                continue;
            }

            let is_touched = self.revisions.touched.contains(key);
            let edges = Edge::all_of(referrer);

            for edge in edges.iter().filter(|edge| is_touched || namespaces.contains(edge.target.namespace)) {
                let Some(mut unresolved) = self.examine(referrer, edge, &edges) else { continue };

                if self.leaves_probed_port(&unresolved) {
                    unresolved.edge.need = Need::Required;
                    describe::report(&unresolved, Outcome::Fail, results);
                    continue;
                }

                let outcome = self.outcome(&unresolved);
                if outcome != Some(Outcome::Fail) {
                    self.doubt_new_service(&unresolved, results);
                }

                match outcome {
                    Some(outcome) => describe::report(&unresolved, outcome, results),
                    None => self.assume(&unresolved, results),
                }
            }
        }
    }

    /// Returns `None` if a reference resolves, or is no worse than before. `edges` are all those of the referrer.
    fn examine(&self, referrer: &'a Value, edge: &Edge<'a>, edges: &[Edge<'a>]) -> Option<Unresolved<'a>> {
        let incomplete = match self.head.resolve(edge) {
            Resolution::LacksPart(target) => Some(target),
            Resolution::Missing if edge.part.is_none() => None,
            Resolution::Found(_) | Resolution::Missing => return None,
        };

        // The real value of a variable that could not be read may well resolve.
        let written = Value::from(format!(
            "{} {}",
            edge.target,
            edge.part.map(|part| part.to_string()).unwrap_or_default()
        ));
        if self
            .plan
            .units
            .iter()
            .filter_map(|unit| unit.source.has_unknown_values)
            .any(|is_unknown| is_unknown(&written))
        {
            return None;
        }

        let history = self.history(referrer, edge, edges)?;
        let target = &edge.target;
        let mut unresolved = Unresolved {
            referrer,
            edge: edge.clone(),
            incomplete,
            history,
            similar: None,
            producer: None,
            lingers: false,
        };
        if incomplete.is_some() {
            return Some(unresolved);
        }

        unresolved.similar = self.head.similar(target, referrer);
        unresolved.producer = self.possible_producer(target).filter(|producer| match history {
            // A release that is given the name of a Secret does not begin to create one while the old one stays. Its
            // routes, however, often lead to its own Services.
            History::Redirected(former) if target.kind != "Service" => {
                *producer != referrer || !self.revisions.remains(former)
            }
            _ => true,
        });

        if let History::TargetChanged(former) = history {
            // What a Job or a StatefulSet has created outlives it.
            let is_product = target.name().is_some() && former.kind() != target.kind && !is_custom(former);
            unresolved.lingers = is_product || self.revisions.abandoned.contains(&Key::of(former));
        }
        Some(unresolved)
    }

    fn history(&self, referrer: &'a Value, edge: &Edge<'a>, edges: &[Edge<'a>]) -> Option<History<'a>> {
        let before = self.base.resolve(edge);
        if let Some(former) = before.found() {
            return Some(History::TargetChanged(former));
        }

        let Some(old) = self.earlier(referrer) else { return Some(History::New) };
        let old_edges = Edge::all_of(old);

        let same = old_edges.iter().filter(|old| old.leads_to_same(edge));
        if let Some(need) = same.map(|old| old.need).max() {
            let is_target_new = edge.part.is_some() && matches!(before, Resolution::Missing);
            let is_now_required = need == Need::Optional && edge.need == Need::Required && !is_idle(old);
            return if is_target_new {
                Some(History::New)
            } else {
                is_now_required.then_some(History::Optional)
            };
        }

        let slot = edge.slot(referrer);
        let mut history = History::New;
        for replaced in old_edges.iter().filter(|old_edge| old_edge.slot(old) == slot) {
            let is_copy = |other: &&Edge<'a>| other.leads_to_same(replaced);
            let had = old_edges.iter().filter(is_copy).filter(|other| other.slot(old) == slot).count();
            let has = edges.iter().filter(is_copy).filter(|other| other.slot(referrer) == slot).count();

            match self.base.resolve(replaced) {
                _ if has >= had => {}
                Resolution::Found(former) => history = History::Redirected(former),
                // A generated ConfigMap gets a new name with each edit, but lacks the same key.
                Resolution::LacksPart(_) if replaced.part == edge.part => return None,
                Resolution::LacksPart(_) | Resolution::Missing => return Some(History::Elsewhere),
            }
        }
        Some(history)
    }

    /// Returns an object as the base has it, also if the change moves it to another namespace.
    fn earlier(&self, object: &Value) -> Option<&'a Value> {
        let moved = || {
            let namesake = self.base.find(&Target::named(object.kind(), "", object.name()));
            namesake.filter(|old| !self.revisions.remains(old))
        };
        self.revisions.base.get(&Key::of(object)).or_else(moved)
    }

    /// Returns `None` if the target is assumed to exist elsewhere.
    fn outcome(&self, unresolved: &Unresolved<'a>) -> Option<Outcome> {
        let Unresolved { referrer, edge, incomplete, history, similar, producer, lingers } = unresolved;
        let target = &edge.target;

        let (History::TargetChanged(former) | History::Redirected(former)) = *history else {
            return self.outcome_if_never_resolved(unresolved);
        };

        // Classes and the objects of other namespaces often come with the cluster.
        let is_foreign = matches!(history, History::Redirected(_))
            && (target.namespace.is_empty()
                || ![referrer, &former].iter().any(|it| namespace_of(it) == target.namespace))
            && incomplete.or(*similar).is_none();

        // After a rename, the old object may stay, but the reference misses whatever is written to the new one.
        let is_replaced = !self.revisions.remains(former)
            && (self.has_successor(former)
                || target.name().is_some() && similar.is_some_and(|it| self.revisions.is_new(it)));
        let keeps_working = *lingers && !is_replaced;
        let is_in_doubt = is_foreign || producer.is_some() || keeps_working;

        let stops_working = match edge.need {
            _ if target.name().is_none() && is_idle(former) => false,
            Need::Optional => false,
            Need::Serves => self.revisions.remains(former) || is_replaced,
            Need::Required => true,
        };
        Some(if stops_working && !is_in_doubt { Outcome::Fail } else { Outcome::Warn })
    }

    fn outcome_if_never_resolved(&self, unresolved: &Unresolved<'a>) -> Option<Outcome> {
        let Unresolved { referrer, edge, incomplete, history, similar, producer, .. } = unresolved;
        let target = &edge.target;
        let is_required = edge.need == Need::Required;

        if edge.need == Need::Optional || producer.is_some() {
            return None;
        }
        if incomplete.is_some() || target.has_invalid_name() {
            // An injected container may have the port, and a field of a custom resource may mean something else.
            let is_certain = is_required && target.kind != "Pod" && !is_custom(referrer);
            return Some(if is_certain { Outcome::Fail } else { Outcome::Warn });
        }

        // The checks have judged these.
        let is_listed = self.is_listed(target);
        if is_listed && !is_custom(referrer) && referrer.kind() != "PodDisruptionBudget" {
            return None;
        }

        let is_own_kind = OWN_KINDS.contains(&&*target.kind);
        let is_added = match history {
            History::New => !self.revisions.is_new(referrer) && !is_custom(referrer),
            _ => matches!(history, History::Optional),
        };
        let has_rival = similar.is_some_and(|similar| self.revisions.touched.contains(&Key::of(similar)));
        let is_named = target.name().is_some() || self.head.operated_in(target.namespace).is_empty();

        (has_rival && is_named || is_required && is_own_kind && (is_added || is_listed))
            .then_some(Outcome::Warn)
    }

    /// A new Service that leads nowhere is no failure, because its pods or their labels may come later. It is no pass either.
    fn doubt_new_service(&self, unresolved: &Unresolved<'a>, results: &mut Results) {
        let Unresolved { referrer, edge, .. } = unresolved;
        let is_new_service =
            referrer.kind() == "Service" && !is_custom(referrer) && self.revisions.is_new(referrer);
        if !is_new_service || edge.target.kind != "Pod" || edge.need != Need::Required {
            return;
        }

        let service = ObjectRef::of(referrer);
        let has_failed =
            results.findings.iter().any(|it| it.object == service && it.outcome == Outcome::Fail);
        if has_failed || results.is_unverified(&service) {
            return;
        }

        let reason = match edge.part {
            Some(part) => format!("the pods that it selects do not declare {part}"),
            None => "its selector matches no pod or pod template".to_owned(),
        };
        let gap = Gap::new(GapKind::NotVerified, service.to_string(), reason).about(service);
        results.gaps.push(
            gap.remedy("correct the Service, or accept this gap if matching pods appear only at run time"),
        );
    }

    /// Makes a new reference to something outside the input a condition of the decision.
    fn assume(&self, unresolved: &Unresolved<'a>, results: &mut Results) {
        let Unresolved { referrer, edge, .. } = unresolved;

        // Any other object is not verified anyway, or has been tested by the simulation.
        if edge.need == Need::Required && Workload::of(referrer).is_some() && !self.is_listed(&edge.target) {
            let assumption = Assumption::new("the cluster has", edge.target.to_string());
            results.seen.assumptions.insert((ObjectRef::of(referrer), assumption));
        }
    }

    /// Returns whether the input would have a target if the cluster did.
    fn is_listed(&self, target: &Target<'_>) -> bool {
        let mut resources = self.plan.schema.resources_by_default();
        let resource = resources.find(|resource| *resource.kind == *target.kind);

        resource
            .is_some_and(|it| self.plan.cluster.readable_in(&it.group_resource(), target.namespace).is_ok())
    }

    /// Returns whether a removed object seems to go on under another name, kind or namespace.
    fn has_successor(&self, former: &Value) -> bool {
        let kind = if Workload::of(former).is_some() { "Pod" } else { former.kind() };

        self.head.all(kind, "").into_iter().any(|other| {
            (other.namespace() == former.namespace() || other.name() == former.name())
                && self.revisions.is_new(other)
        })
    }

    /// Returns the custom resource whose operator may create a target that no manifest declares.
    pub(super) fn possible_producer(&self, target: &Target<'_>) -> Option<&'a Value> {
        // One that stays as it is would have created the target already.
        let was_known = self.is_listed(target) || self.base.find(target).is_some();
        let mut candidates = self.head.possible_producers(target);
        candidates.retain(|object| !was_known || self.revisions.has_new_spec(object));

        // A new one may take over under any name, as when a chart replaces plain manifests.
        let operated = self.head.operated_in(target.namespace).into_iter();
        candidates.extend(operated.filter(|object| self.revisions.is_new(object)));

        // A custom resource that was renamed does not create its former self.
        candidates.retain(|object| object.kind() != target.kind);

        // The objects of a release that was rendered are known.
        let is_rendered = |object: &Value| {
            let name = object["spec"]["releaseName"].as_str().unwrap_or(object.name());
            let mut releases = self.plan.units.iter().filter_map(|unit| unit.source.release.as_ref());
            object.kind() == "HelmRelease" && releases.any(|release| release.name == name)
        };
        candidates.into_iter().find(|object| !is_rendered(object))
    }

    pub(super) fn head_has(&self, target: &Target<'_>) -> bool {
        self.head.find(target).is_some()
    }

    /// Returns the views in which to compare calls. Without a cluster, only the manifests have those of the unchanged units.
    pub(super) fn views(&self, comparison: &Comparison) -> [View; 2] {
        let cluster = self.plan.cluster;
        if self.plan.context.is_empty() || comparison.original.made_nodes() == 0 && cluster.count("pods") > 0
        {
            return [comparison.before.clone(), comparison.after.clone()];
        }

        let Revisions { base, head, abandoned, .. } = self.revisions;
        let remaining = abandoned.iter().filter_map(|key| base.get(key));
        let view = |objects: Vec<Value>| View::from_objects(objects, cluster.now()).with_coverage_of(cluster);
        [view(base.values().cloned().collect()), view(head.values().chain(remaining).cloned().collect())]
    }
}
