//! Decides which nodes to add. Whether a pod fits is left to the scheduler's filters.

use super::model::{Model, ZONE, capacity};
use super::template::{Template, allows, listed};
use super::{ADDED_BY, Autoscaling, Pool};
use crate::controllers::daemon_pod;
use crate::scheduler::DryRun;
use object::{ObjectExt, OrderBy, Value};
use std::collections::BTreeSet;
use store::Snapshot;
use view::placement::{Resources, matches_node, repels, requests};

/// A node that a pool could add.
pub(super) struct NewNode {
    /// The index of the pool.
    pub(super) pool: usize,
    pub(super) model: Model,
    /// Why the real autoscaler might not add it.
    pub(super) doubt: Option<String>,
}

/// Plans nodes for one pod after another.
pub(super) struct Planner<'a> {
    autoscaling: &'a Autoscaling,
    state: &'a Snapshot,
    /// Built when a pool first offers a node, because that costs as much as the cluster has pods.
    dry_run: Option<DryRun>,
    /// The capacity of each pool, and of the cluster.
    used: Vec<Resources>,
    total: Resources,
    planned_count: usize,
}

/// Returns how many nodes the stand-in has added.
pub(super) fn added_count(state: &Snapshot) -> usize {
    state.list("nodes", None).filter(|node| node.annotation(ADDED_BY).is_some()).count()
}

/// Returns the pods that the DaemonSets would create on a node.
pub(super) fn daemon_pods(state: &Snapshot, node: &Value) -> Vec<Value> {
    let pods = state.list("daemonsets.apps", None).filter_map(|daemon_set| {
        let uid = format!("{}-{}", daemon_set.uid(), node.name());
        Some(
            daemon_pod(daemon_set, node)?
                .with(&["metadata", "uid"], uid)
                .with(&["spec", "nodeName"], node.name()),
        )
    });
    pods.collect()
}

fn is_within(limits: &Resources, used: &Resources, added: &Resources) -> bool {
    let mut limits = limits.0.iter().map(|(name, most)| (name.as_str(), *most));
    limits.all(|(name, most)| used.get(name).saturating_add(added.get(name)) <= most)
}

impl<'a> Planner<'a> {
    /// `deleted` are Nodes that still count against the limits.
    pub(super) fn new(autoscaling: &'a Autoscaling, state: &'a Snapshot, deleted: &[Value]) -> Self {
        let mut used: Vec<Resources> = autoscaling.pools.iter().map(|pool| pool.unlisted.clone()).collect();
        let mut total = Resources::default();
        for node in state.list("nodes", None).chain(deleted) {
            let capacity = capacity(node);
            total.add(&capacity);
            if let Some(at) = autoscaling.pools.iter().position(|pool| pool.has(node)) {
                used[at].add(&capacity);
            }
        }

        Self { autoscaling, state, dry_run: None, used, total, planned_count: 0 }
    }

    /// Places a pod, and returns the node that one of `pools` must add for it. Later pods may use that node too.
    pub(super) fn plan(&mut self, pod: &Value, pools: &[usize]) -> Option<NewNode> {
        if self.dry_run.as_mut().is_some_and(|dry_run| place(dry_run, pod)) {
            return None;
        }
        let new = self.node_for(pod, pools)?;

        self.suppose(&new.model);
        let bound = pod.clone().with(&["spec", "nodeName"], self.next_name());
        self.dry_run().put_pod(&bound);
        self.used[new.pool].add(&new.model.capacity);
        self.total.add(&new.model.capacity);
        self.planned_count += 1;
        Some(new)
    }

    /// Returns a new node that a pod would fit on, unless it fits on a present one.
    pub(super) fn node_for(&mut self, pod: &Value, pools: &[usize]) -> Option<NewNode> {
        let mut offers: Vec<NewNode> = pools.iter().flat_map(|at| self.offers(*at, pod)).collect();
        if offers.is_empty() || self.dry_run().place(pod).is_ok() {
            return None;
        }

        offers.order_by_key(|offer| offer.doubt.is_some());
        offers.into_iter().find(|offer| {
            let name = self.next_name();
            let daemons = self.suppose(&offer.model);

            let dry_run = self.dry_run();
            let fits = dry_run.fits(pod, &name);
            for daemon in &daemons {
                dry_run.remove_pod(daemon);
            }
            dry_run.remove_node(&name);
            fits
        })
    }

    fn dry_run(&mut self) -> &mut DryRun {
        self.dry_run.get_or_insert_with(|| DryRun::new(self.state))
    }

    fn next_name(&self) -> String {
        format!("planned-node-{}", self.planned_count)
    }

    /// Adds a node to the dry run, and returns its DaemonSet pods.
    fn suppose(&mut self, model: &Model) -> Vec<Value> {
        let name = self.next_name();
        let node = model.node(&name);
        let daemons = daemon_pods(self.state, &node);

        let dry_run = self.dry_run();
        dry_run.put_node(&node);
        dry_run.put_csi_node(&model.csi_node(&name));
        for daemon in &daemons {
            dry_run.put_pod(daemon);
        }
        daemons
    }

    /// Returns the nodes of a pool that are worth a dry run: they have the labels, taints and size for a pod.
    fn offers(&self, at: usize, pod: &Value) -> Vec<NewNode> {
        let pool = &self.autoscaling.pools[at];
        let offer = |model: Model, doubt: Option<String>| NewNode {
            pool: at,
            model,
            doubt: pool.doubt.clone().or(doubt),
        };

        let Some(template) = &pool.template else {
            let is_up = |model: &&Model| !self.autoscaling.zones_down.contains(model.labels[ZONE].str());
            let models = pool.models.iter().filter(is_up).filter(|model| self.suits(at, model, pod));
            return models.map(|model| offer(model.clone(), None)).collect();
        };
        if !tolerates_all(pod, &template.taints) {
            return Vec::new();
        }

        let mut offers = Vec::new();
        for requirements in template.alternatives(pod) {
            let zones: BTreeSet<&str> =
                self.autoscaling.zones.names().chain(listed(&requirements, ZONE)).collect();
            for zone in zones.into_iter().filter(|zone| !self.autoscaling.zones_down.contains(*zone)) {
                if !allows(&requirements, ZONE, Some(zone).filter(|zone| !zone.is_empty())) {
                    continue;
                }
                let Some((model, is_shown)) = self.machine(at, template, &requirements, zone, pod) else {
                    continue;
                };
                offers.push(offer(model, self.doubt(pool, template, zone, is_shown)));
            }
        }
        offers
    }

    fn doubt(&self, pool: &Pool, template: &Template, zone: &str, has_shown_type: bool) -> Option<String> {
        let subject = &pool.subject;
        if !has_shown_type {
            return Some(format!(
                "the input does not show whether {subject} has an instance type that suits it"
            ));
        }

        let is_known = self.autoscaling.zones.has_nodes(zone) || template.names_zone(zone);
        (!is_known).then(|| format!("the input does not show whether {subject} can add nodes in zone {zone}"))
    }

    /// Returns the first machine in a zone that suits a pod, and whether the input shows that it exists.
    fn machine(
        &self,
        at: usize,
        template: &Template,
        requirements: &[Value],
        zone: &str,
        pod: &Value,
    ) -> Option<(Model, bool)> {
        let requested = requests(pod);
        let may_suit =
            |cpu: i64, capacity: &Resources| cpu >= requested.get("cpu") && self.has_room(at, capacity);
        let label = |model: &mut Model, is_new_type: bool| {
            self.autoscaling.zones.locate(&mut model.labels, zone);
            template.complete(model, requirements, is_new_type)
        };

        let models = self.autoscaling.pools[at].models.iter();
        let models = models.filter(|model| may_suit(model.allocatable.get("cpu"), &model.capacity));
        let known = models.filter_map(|model| {
            let mut model = template.like(model)?;
            let is_shown = label(&mut model, false)?;
            Some((model, is_shown))
        });

        let sized = template.sizes.iter().filter_map(|size| {
            let mut model =
                Some(template.of_size(size)).filter(|model| may_suit(size.cpus * 1_000, &model.capacity))?;
            let has_shown_labels = label(&mut model, true)?;
            let needed = self.needed(&model, pod);
            let has_shown_size = size.equip(&mut model, &needed, template.is_open)?;
            Some((model, has_shown_labels && has_shown_size))
        });

        let mut doubtful = None;
        for (model, is_shown) in known.chain(sized).filter(|(model, _)| self.suits(at, model, pod)) {
            if is_shown {
                return Some((model, true));
            }
            doubtful.get_or_insert((model, false));
        }
        doubtful
    }

    /// Returns whether the limits allow a pool another node.
    pub(super) fn has_room(&self, at: usize, capacity: &Resources) -> bool {
        let pool = &self.autoscaling.pools[at];
        is_within(&pool.limits, &self.used[at], capacity)
            && is_within(&pool.controller.totals(), &self.total, capacity)
    }

    /// Returns the requests of a pod and of the DaemonSets beside it.
    fn needed(&self, model: &Model, pod: &Value) -> Resources {
        let mut needed = requests(pod);
        for daemon in daemon_pods(self.state, &model.node(&self.next_name())) {
            needed.add(&requests(&daemon));
        }
        needed
    }

    fn suits(&self, at: usize, model: &Model, pod: &Value) -> bool {
        self.has_room(at, &model.capacity)
            && tolerates_all(pod, &model.taints)
            && matches_node(pod, &model.node(&self.next_name()))
            && self
                .needed(model, pod)
                .0
                .iter()
                .all(|(name, amount)| *amount <= model.allocatable.get(name.as_str()))
    }
}

fn tolerates_all(pod: &Value, taints: &Value) -> bool {
    !taints.items().iter().any(|taint| repels(taint, &pod["spec"]["tolerations"]))
}

/// Counts a pod on a node that it fits on, and returns whether there is one.
pub(super) fn place(dry_run: &mut DryRun, pod: &Value) -> bool {
    let Ok(node) = dry_run.place(pod) else { return false };
    dry_run.put_pod(&pod.clone().with(&["spec", "nodeName"], node));
    true
}
