//! What the user's tool would do with each manifest, and in which order.

use super::edits::changed_fields;
use super::helm::{self, Release};
use super::hooks::{self, Phase};
use super::kinds::{Disposition, Kinds, rank};
use super::requests::{CRD, CRDS, Item, Key};
use super::results::{Doubt, Results};
use super::units::Unit;
use super::{Change, Tool, precedents, retries};
use crate::codes;
use crate::references::is_custom_version;
use object::{CollectMap, ObjectExt, OrderBy, Value};
use report::{Finding, ObjectRef, Outcome, plural};
use schema::Schema;
use std::collections::{BTreeMap, BTreeSet};
use view::View;

const CRDS_ON_INSTALL: &str = "Helm applies the directory crds/ only when it installs a release";

pub(super) struct Plan<'a> {
    pub(super) cluster: &'a View,
    pub(super) schema: &'static Schema,
    pub(super) units: Vec<Unit<'a>>,
    /// All manifests with their namespaces, including those that are not sent.
    pub(super) given: Vec<Value>,
    /// The manifests of the same units in the base.
    pub(super) previous: Vec<Value>,
    /// The manifests of the unchanged units.
    pub(super) context: Vec<Value>,
    /// The position in `units` for each manifest and each deleted object.
    pub(super) owners: BTreeMap<Key, usize>,
    /// The positions in `previous`.
    previous_at: BTreeMap<Key, usize>,
    unchanged: BTreeSet<Key>,
    /// Whether the objects are earlier revisions, which replace the current ones entirely.
    pub(super) is_rollback: bool,
    /// The Namespaces and CRDs that come before everything else.
    pub(super) first: Vec<Item>,
    /// In the order in which they run within a phase.
    pub(super) hooks: Vec<Item>,
    pub(super) objects: Vec<Item>,
    pub(super) deleted: Vec<Item>,
    /// The objects that stay although the manifests no longer have them.
    pub(super) kept: Vec<Item>,
}

impl<'a> Plan<'a> {
    /// Sorts the manifests into phases. Those that would not be sent go to `results`.
    pub(super) fn new(
        cluster: &'a View,
        schema: &'static Schema,
        change: &'a Change,
        results: &mut Results,
    ) -> Self {
        results.findings.extend_from_slice(&change.findings);
        results.gaps.extend_from_slice(&change.gaps);

        let kinds = Kinds::new(cluster, schema, change.all_manifests());
        let units: Vec<Unit<'a>> = change.units.iter().map(|unit| Unit::new(unit, cluster, &kinds)).collect();

        let mut plan = Self::empty(cluster, schema, units.clone());
        plan.context = kinds.context_of(change);
        for (at, unit) in units.iter().enumerate() {
            plan.given.extend_from_slice(&unit.manifests);
            plan.previous.extend_from_slice(&unit.previous);
            plan.owners.extend(unit.manifests.iter().map(|manifest| (Key::of(manifest), at)));
        }
        plan.previous_at = plan.previous.iter().enumerate().map(|(at, old)| (Key::of(old), at)).collect_map();
        plan.unchanged =
            plan.given.iter().filter(|new| plan.in_base(new) == Some(*new)).map(Key::of).collect();

        for (at, unit) in units.iter().enumerate() {
            plan.distribute(at, unit, results);
        }
        plan.add_namespaces(results);
        plan.first.order_by_key(|item| item.object.kind() != "Namespace");
        plan.prune(results);
        plan
    }

    pub(super) fn empty(cluster: &'a View, schema: &'static Schema, units: Vec<Unit<'a>>) -> Self {
        Self {
            cluster,
            schema,
            units,
            given: Vec::new(),
            previous: Vec::new(),
            context: Vec::new(),
            owners: BTreeMap::new(),
            previous_at: BTreeMap::new(),
            unchanged: BTreeSet::new(),
            is_rollback: false,
            first: Vec::new(),
            hooks: Vec::new(),
            objects: Vec::new(),
            deleted: Vec::new(),
            kept: Vec::new(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sent().next().is_none() && self.deleted.is_empty() && self.kept.is_empty()
    }

    /// Returns the objects that are created or updated.
    pub(super) fn sent(&self) -> impl Iterator<Item = &Item> {
        self.first.iter().chain(&self.hooks).chain(&self.objects)
    }

    pub(super) fn manifests(&self) -> Vec<Value> {
        self.sent().map(|item| item.object.clone()).collect()
    }

    pub(super) fn pruned(&self) -> impl Iterator<Item = &Item> {
        self.deleted.iter()
    }

    /// Returns the position of the unit that applies or deletes an object. The first unit creates the missing namespaces.
    pub(super) fn owner(&self, object: &ObjectRef) -> usize {
        let key = Key::new(&object.api_version, &object.kind, &object.namespace, &object.name);
        self.owners.get(&key).copied().unwrap_or_default()
    }

    pub(super) fn unit_of(&self, object: &ObjectRef) -> &Unit<'a> {
        &self.units[self.owner(object)]
    }

    pub(super) fn has_base(&self) -> bool {
        self.units.iter().any(|unit| unit.source.previous.is_some())
    }

    /// Returns the manifest of an object in the base.
    pub(super) fn in_base(&self, object: &Value) -> Option<&Value> {
        self.previous.get(*self.previous_at.get(&Key::of(object))?)
    }

    /// Returns whether the base has the same manifest for an object.
    pub(super) fn is_unchanged(&self, object: &Value) -> bool {
        self.unchanged.contains(&Key::of(object))
    }

    fn distribute(&mut self, position: usize, unit: &Unit<'_>, results: &mut Results) {
        let cluster = self.cluster;
        let chart_crds = unit.source.crds().map(<[_]>::len);
        results.findings.extend(unit.release.as_ref().and_then(helm::Release::refusal));

        let is_in_crds = |at: usize, manifest: &Value| match (chart_crds, &unit.release) {
            (Some(count), _) => at < count,
            // Helm does not mark these as its own.
            (None, Some(release)) => {
                let live = cluster.get(CRDS, "", manifest.name());
                manifest.kind() == CRD && live.is_some_and(|live| release.conflict(live).is_some())
            }
            (None, None) => false,
        };

        // Helm resolves all kinds before it applies a template, so a CRD among the templates comes too late.
        let early = match chart_crds {
            Some(count) if !unit.is_upgrade => &unit.manifests[..count],
            Some(_) => &[],
            None => &unit.manifests[..],
        };
        let of_others =
            self.given.iter().filter(|it| it.kind() == CRD && self.owners[&Key::of(it)] != position);
        let early_kinds = Kinds::new(cluster, self.schema, early.iter().chain(of_others));
        let all_kinds = Kinds::new(cluster, self.schema, &self.given);

        let first_hook = self.hooks.len();
        let first_object = self.objects.len();
        for (at, manifest) in unit.manifests.iter().enumerate() {
            let name = ObjectRef::of(manifest);
            let is_in_crds = is_in_crds(at, manifest);

            // Several units may have the same object, such as their Namespace, and the last one wins.
            if self.owner(&name) != position {
                if !self.unit_of(&name).manifests.contains(manifest) && !unit.previous.contains(manifest) {
                    results.doubt(
                        Doubt::NotSimulated,
                        name,
                        "it has several different manifests, and only one was tested",
                    );
                }
                continue;
            }

            let events = hooks::events(unit.tool, manifest).filter(|_| !is_in_crds);
            if let Some(events) = events
                && !Phase::ALL.iter().any(|phase| phase.runs(unit, manifest))
            {
                let reason = match unit.tool {
                    Tool::ArgoCd => format!("Argo CD does not apply the hook {events} in a successful sync"),
                    _ => format!("Helm creates this object only for the hook {events}"),
                };
                let differs = |old| !changed_fields(old, manifest, &["metadata"]).is_empty();
                let is_edited = self.in_base(manifest).is_some_and(differs);

                results.doubt(if is_edited { Doubt::NotSimulated } else { Doubt::NotApplied }, name, reason);
                continue;
            }

            let resource = match if events.is_some() { &all_kinds } else { &early_kinds }.resource(manifest) {
                Ok(resource) => resource.group_version_resource(),
                Err(Disposition::Unserved { message, .. }) if all_kinds.resource(manifest).is_ok() => {
                    let remedy = "apply the CRD before the chart: Helm installs crds/ only with a new release, and \
                                  cannot use a CRD of its templates in the same revision";
                    results.reject(name, message, remedy);
                    continue;
                }
                Err(disposition) => {
                    self.report_unsent(manifest, disposition, results);
                    continue;
                }
            };

            let item = Item { resource, object: manifest.clone() };
            let live = item.find(cluster);
            if let Some(reason) = unit.reason_to_skip(manifest, live) {
                results.doubt(Doubt::NotApplied, name, reason);
            } else if is_in_crds && (unit.is_upgrade || live.is_some()) {
                let reason =
                    if unit.is_upgrade { CRDS_ON_INSTALL } else { "Helm does not replace a CRD from crds/" };
                results.findings.extend(super::chart_crds::not_applied(cluster, manifest));
                results.doubt(Doubt::NotApplied, name, reason);
            } else if is_in_crds {
                self.first.push(item);
            } else if events.is_some() {
                self.hooks.push(item);
            } else {
                self.add_ordinary(unit, item, results);
            }
        }

        self.hooks[first_hook..].order_by_key(|item| hooks::order(unit.tool, &item.object));

        let schema = self.schema;
        let objects = &mut self.objects[first_object..];
        match unit.tool {
            _ if unit.release.is_some() => objects.order_by_key(|item| helm::install_order(&item.object)),
            Tool::ArgoCd => {
                objects.order_by_key(|item| {
                    (hooks::weight(unit.tool, &item.object), rank(&item.object, schema))
                });
            }
            _ => objects.order_by_key(|item| rank(&item.object, schema)),
        }
    }

    /// Reports a manifest whose kind the simulated API server does not serve.
    fn report_unsent(&self, manifest: &Value, disposition: Disposition, results: &mut Results) {
        let name = ObjectRef::of(manifest);
        let old = self.in_base(manifest).filter(|old| old.api_version() == manifest.api_version());

        match disposition {
            Disposition::Unserved { message, remedy } => {
                let kinds = Kinds::new(self.cluster, self.schema, &self.previous);
                if old.is_some_and(|old| kinds.resource(old).is_err()) {
                    retries::report_existing(self, manifest, &message, results);
                } else {
                    results.reject(name, message, remedy);
                }
            }
            Disposition::NotTried(_) if self.is_unchanged(manifest) => {}
            Disposition::NotTried(reason) => match self.invalid_metadata(manifest) {
                Some(message) => results.reject(name, message, "correct the manifest"),
                None => {
                    results.findings.extend(precedents::check(self, manifest));
                    results.doubt(Doubt::NotSimulated, name, reason);
                }
            },
        }
    }

    /// Returns what is newly wrong with the metadata of a custom resource, whose rules are the same for every CRD.
    fn invalid_metadata(&self, manifest: &Value) -> Option<String> {
        let has_unknown_values = self.unit_of(&ObjectRef::of(manifest)).source.has_unknown_values;
        if !is_custom_version(manifest.api_version())
            || has_unknown_values.is_some_and(|has| has(&manifest["metadata"]))
        {
            return None;
        }

        let rejection = |object: &Value| {
            crate::manifests::rejections(self.cluster, std::slice::from_ref(object)).pop().flatten()
        };
        let message = rejection(manifest)?;
        let of_base = self.in_base(manifest).and_then(rejection);

        of_base.is_none_or(|old| !retries::adds_no_problem(&message, &old)).then_some(message)
    }

    fn add_ordinary(&mut self, unit: &Unit<'_>, mut item: Item, results: &mut Results) {
        if let Some(release) = &unit.release {
            let live = item.find(self.cluster);
            if let Some(message) = live.and_then(|live| release.conflict(live)) {
                let remedy = "rename or delete the object, or adopt it with helm upgrade --take-ownership";
                return results.reject(item.name(), message, remedy);
            }

            // A manifest that stands for an installed object lacks the marks, so they would count as a change.
            if live.is_none_or(apiserver::was_stored) {
                release.mark(&mut item.object);
            }
        }

        // Another unit may wait for the CRDs among the templates of a chart.
        let are_crds_first = unit.source.crds().is_none() || self.units.len() > 1;
        let kind = item.object.kind();
        let is_first = kind == "Namespace" || kind == CRD && are_crds_first;
        if is_first { self.first.push(item) } else { self.objects.push(item) }
    }

    /// Says how the manifests are applied, unless it is as with kubectl: `tested as an upgrade of release shop/cart`.
    pub(super) fn manner(&self) -> Option<String> {
        let [unit] = &self.units[..] else { return None };
        let action = match unit.is_upgrade {
            true if unit.manifests.is_empty() && self.has_base() => "the removal",
            true => "an upgrade",
            false => "an installation",
        };

        match (&unit.release, unit.tool) {
            (Some(Release { namespace, name, .. }), _) => {
                Some(format!("tested as {action} of release {namespace}/{name}"))
            }
            (None, Tool::Flux | Tool::ArgoCd) => Some(format!("applied as {} would", unit.tool.name())),
            (None, _) if self.hooks.is_empty() => None,
            (None, _) => Some(format!("tested with the hooks of {action}")),
        }
    }

    /// Creates the namespaces that the manifests need, so that their objects can still be tried. Each is one finding if the
    /// input shows that it does not exist.
    fn add_namespaces(&mut self, results: &mut Results) {
        let view = self.cluster;
        let mut users: BTreeMap<&str, usize> = BTreeMap::new();
        for item in self.sent() {
            *users.entry(item.object.namespace()).or_default() += 1;
        }

        let mut existing: BTreeSet<&str> =
            view.snapshot().iter().map(|(_, object)| object.namespace()).collect();
        let namespaces = view.list("namespaces").chain(self.sent().map(|item| &item.object));
        existing.extend(namespaces.filter(|object| object.kind() == "Namespace").map(ObjectExt::name));
        existing.extend(controlplane::SYSTEM_NAMESPACES.iter().chain(&[""]));

        let mut created = Vec::new();
        for (name, users) in users.into_iter().filter(|(name, _)| !existing.contains(name)) {
            let namespace = Item::namespace(name);
            if view.readable("namespaces").is_ok()
                && !self.units.iter().any(|unit| unit.creates_namespace(name))
            {
                let mut contents = self.sent().filter(|item| item.object.namespace() == name);
                let is_chart = contents.any(|item| self.unit_of(&item.name()).tool.is_helm());

                let mut finding = missing_namespace(&namespace.object, users, is_chart);
                if self.previous.iter().any(|old| old.namespace() == name) {
                    finding.outcome = Outcome::Warn;
                }
                results.findings.push(finding);
            }
            created.push(namespace);
        }
        self.first.extend(created);
    }
}

/// `helm install --create-namespace` creates a namespace that a rendered chart does not contain, so a chart gets a warning.
fn missing_namespace(namespace: &Value, users: usize, is_chart: bool) -> Finding {
    let title =
        format!("the namespace does not exist, but the manifests create {} in it", plural(users, "object"));
    let outcome = if is_chart { Outcome::Warn } else { Outcome::Fail };

    let finding = Finding::new(codes::ARRIVAL_REFUSED, outcome, ObjectRef::of(namespace), title)
        .because(
            "the API server rejects objects in a namespace that does not exist; the simulation created the \
             namespace to test them",
        )
        .remedy(format!("kubectl create namespace {}", redact::name_argument(namespace.name())));
    if is_chart { finding.remedy("or install the chart with helm --create-namespace") } else { finding }
}
