//! What the user's tool would do with each manifest, and in which order.

use super::helm::{self, Release};
use super::kinds::{Disposition, Kinds, rank};
use super::requests::{CRD, CRDS, Item};
use super::results::{Doubt, Results};
use super::{Change, hooks};
use crate::codes;
use object::{GroupVersionResource, ObjectExt, OrderBy, Value, value};
use report::{Finding, Gap, GapKind, ObjectRef, Outcome, plural};
use scenario::simulation::abbreviate;
use schema::Schema;
use std::collections::{BTreeMap, BTreeSet};
use view::View;

const CRDS_ON_INSTALL: &str = "Helm applies the directory crds/ only when it installs a release";

pub(super) struct Plan<'a> {
    pub(super) cluster: &'a View,
    pub(super) schema: &'static Schema,
    /// The number of manifests.
    pub(super) given: usize,
    /// The release that the user has named.
    pub(super) release: Option<Release<'a>>,
    pub(super) is_helm: bool,
    pub(super) is_upgrade: bool,
    /// Whether the objects are earlier revisions, which replace the current ones entirely.
    pub(super) is_rollback: bool,
    /// The Namespaces and CRDs that come before everything else.
    pub(super) first: Vec<Item>,
    /// In the order in which they run within a phase.
    pub(super) hooks: Vec<Item>,
    pub(super) objects: Vec<Item>,
    /// The objects that the release no longer has, including those that Helm keeps.
    pub(super) leftovers: Vec<Item>,
}

impl<'a> Plan<'a> {
    /// Sorts the manifests into phases. Those that would not be sent go to `results`.
    pub(super) fn new(
        cluster: &'a View,
        schema: &'static Schema,
        change: &'a Change,
        results: &mut Results,
    ) -> Self {
        let chart_crds = change.release.as_ref().and_then(|release| release.crds.as_deref());
        let mut manifests = [chart_crds.unwrap_or_default(), &change.manifests[..]].concat();
        let kinds = Kinds::new(cluster, schema, &manifests);
        for (at, manifest) in manifests.iter_mut().enumerate() {
            kinds.complete(manifest, &change.namespace, at);
        }

        let release = change.release.as_ref().map(|it| Release::find(cluster, &change.namespace, &it.name));
        let is_helm = release.is_some() || manifests.iter().any(helm::is_from_chart);
        let likely = release.or_else(|| likely_release(cluster, &kinds, &manifests).filter(|_| is_helm));
        let is_upgrade = match release {
            Some(release) => release.is_installed(),
            None => likely.is_some() || existing(cluster, &kinds, &manifests).next().is_some(),
        };

        let mut plan = Self {
            cluster,
            schema,
            given: manifests.len(),
            release,
            is_helm,
            is_upgrade,
            is_rollback: false,
            first: Vec::new(),
            hooks: Vec::new(),
            objects: Vec::new(),
            leftovers: Vec::new(),
        };
        plan.distribute(&manifests, chart_crds.map(<[_]>::len), results);
        plan.add_namespaces(results);
        plan.sort();

        if let Some(likely) = likely.filter(|_| is_upgrade) {
            plan.prune(&likely, &manifests, results);
        }
        plan
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sent().next().is_none() && self.leftovers.is_empty()
    }

    /// Returns the objects that are created or updated.
    pub(super) fn sent(&self) -> impl Iterator<Item = &Item> {
        self.first.iter().chain(&self.hooks).chain(&self.objects)
    }

    pub(super) fn manifests(&self) -> Vec<Value> {
        self.sent().map(|item| item.object.clone()).collect()
    }

    pub(super) fn pruned(&self) -> impl Iterator<Item = &Item> {
        self.leftovers.iter().filter(|item| !helm::is_kept(&item.object))
    }

    /// Returns the names of the hook phases before and after the ordinary objects.
    pub(super) fn phases(&self) -> [&'static str; 2] {
        if self.is_upgrade { ["pre-upgrade", "post-upgrade"] } else { ["pre-install", "post-install"] }
    }

    /// The first `chart_crds` manifests are from `crds/`, if that is known.
    fn distribute(&mut self, manifests: &[Value], chart_crds: Option<usize>, results: &mut Results) {
        let is_in_crds = |at: usize, manifest: &Value| match (chart_crds, &self.release) {
            (Some(count), _) => at < count,
            // Helm does not mark these as its own.
            (None, Some(release)) => {
                let live = self.cluster.get(CRDS, "", manifest.name());
                manifest.kind() == CRD && live.is_some_and(|live| release.conflict(live).is_some())
            }
            (None, None) => false,
        };
        let in_crds: Vec<bool> = manifests.iter().enumerate().map(|(at, it)| is_in_crds(at, it)).collect();

        // Helm resolves all kinds before it applies a template, so a CRD among the templates comes too late.
        let early = match chart_crds {
            Some(count) if !self.is_upgrade => &manifests[..count],
            Some(_) => &[],
            None => manifests,
        };
        let early_kinds = Kinds::new(self.cluster, self.schema, early);
        let all_kinds = Kinds::new(self.cluster, self.schema, manifests);

        for (manifest, is_in_crds) in manifests.iter().zip(in_crds) {
            let name = ObjectRef::of(manifest);
            let events = manifest.annotation(helm::HOOK).filter(|_| !is_in_crds);
            if let Some(events) = events
                && !self.phases().iter().any(|phase| hooks::runs_in(manifest, phase))
            {
                results.doubt(
                    Doubt::NotApplied,
                    name,
                    format!("Helm creates this object only for the hook {events}"),
                );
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
                Err(Disposition::Unserved { message, remedy }) => {
                    results.reject(name, message, remedy);
                    continue;
                }
                Err(Disposition::NotTried(reason)) => {
                    results.doubt(Doubt::NotSimulated, name, reason);
                    continue;
                }
            };

            let item = Item { resource, object: manifest.clone() };
            let live = item.find(self.cluster);
            if is_in_crds && (self.is_upgrade || live.is_some()) {
                let reason =
                    if self.is_upgrade { CRDS_ON_INSTALL } else { "Helm does not replace a CRD from crds/" };
                results.doubt(Doubt::NotApplied, name, reason);
            } else if is_in_crds {
                self.first.push(item);
            } else if events.is_some() {
                self.hooks.push(item);
            } else {
                self.add_ordinary(item, chart_crds.is_none(), results);
            }
        }
    }

    fn add_ordinary(&mut self, mut item: Item, are_crds_first: bool, results: &mut Results) {
        if let Some(release) = &self.release {
            if let Some(message) = item.find(self.cluster).and_then(|live| release.conflict(live)) {
                let remedy = "rename or delete the object, or adopt it with helm upgrade --take-ownership";
                return results.reject(item.name(), message, remedy);
            }
            release.mark(&mut item.object);
        }

        let kind = item.object.kind();
        let is_first = kind == "Namespace" || kind == CRD && are_crds_first;
        if is_first { self.first.push(item) } else { self.objects.push(item) }
    }

    fn sort(&mut self) {
        self.first.order_by_key(|item| item.object.kind() != "Namespace");
        self.hooks.order_by_key(|item| hooks::order(&item.object));

        if self.release.is_some() {
            self.objects.order_by_key(|item| helm::install_order(&item.object));
        } else {
            self.objects.order_by_key(|item| rank(&item.object, self.schema));
        }
    }

    /// Only the user knows whether the manifests are a whole release, so nothing is pruned on a guess.
    fn prune(&mut self, release: &Release<'_>, manifests: &[Value], results: &mut Results) {
        let leftovers = release.leftovers(manifests);
        let subject = format!("the pruning of release {}", release.name);

        if self.release.is_none() && !leftovers.is_empty() {
            let names = abbreviate(leftovers.iter().map(Item::name));
            let reason =
                format!("pass --release if the manifests are the whole release, which also has {names}");
            results.gaps.push(Gap::new(GapKind::NotSimulated, subject, reason));
        } else if self.release.is_some() {
            self.leftovers = leftovers;
            if !release.has_manifests() {
                let reason = "its Secret is not in the input, so its objects were found by their annotations";
                let subject = format!("the manifests of release {}", release.name);

                // Helm annotates every object of a release, so none is missed.
                results.gaps.push(Gap::new(GapKind::NotInInput, subject, reason).affecting_no_claim());
            }
        }
    }

    /// Says how the manifests are applied, unless it is as with kubectl: `tested as an upgrade of release shop/cart`.
    pub(super) fn manner(&self) -> Option<String> {
        let action = if self.is_upgrade { "an upgrade" } else { "an installation" };
        match &self.release {
            Some(Release { namespace, name, .. }) => {
                Some(format!("tested as {action} of release {namespace}/{name}"))
            }
            None if self.hooks.is_empty() => None,
            None => Some(format!("tested with the hooks of {action}")),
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
            let object = value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
            if view.readable("namespaces").is_ok() {
                results.findings.push(missing_namespace(&object, users, self.is_helm));
            }
            created.push(Item { resource: GroupVersionResource::new("", "v1", "namespaces"), object });
        }
        self.first.extend(created);
    }
}

/// Returns the objects of the cluster that the manifests replace. Namespaces and CRDs often exist before a release.
fn existing<'a>(
    cluster: &'a View,
    kinds: &Kinds<'_>,
    manifests: &[Value],
) -> impl Iterator<Item = &'a Value> {
    let ordinary = manifests.iter().filter(|manifest| !matches!(manifest.kind(), "Namespace" | CRD));
    ordinary.filter_map(move |manifest| {
        cluster.get(&kinds.resource(manifest).ok()?.group_resource(), manifest.namespace(), manifest.name())
    })
}

/// Returns the installed release from whose chart the manifests seem to be.
fn likely_release<'a>(cluster: &'a View, kinds: &Kinds<'_>, manifests: &[Value]) -> Option<Release<'a>> {
    let annotated = existing(cluster, kinds, manifests).find_map(|live| Release::of(cluster, live));

    annotated.or_else(|| {
        let labeled = helm::installed_releases(cluster).find(|release| {
            manifests.iter().any(|manifest| {
                manifest.namespace() == release.namespace
                    && manifest.label("app.kubernetes.io/instance") == Some(release.name)
            })
        })?;
        Some(Release::find(cluster, labeled.namespace, labeled.name))
    })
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
