//! An existing cluster as the initial state of a run.

mod addresses;
mod assumed;
mod differences;
mod import;

pub(crate) use assumed::DRIVER as ASSUMED_DRIVER;
pub(crate) use differences::{Difference, DifferenceKind};

use crate::format::ObjectImporter;
use crate::run::Run;
use apiserver::StorageLocator;
use controlplane::{ClusterConfig, RejectedWrites, StandIns};
use import::{Rejections, blind, separate_uids, take_all};
use object::{GroupResource, ObjectExt, Text, Time, Value};
use schema::{KubernetesVersion, Schema};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use store::{Indexes, Snapshot};
use view::View;

/// How much each object of a copy raises the kernel's limits.
const ROOM_PER_OBJECT: usize = 100;

/// The objects, clock and versions of a cluster. Clones share their objects.
#[derive(Clone, Debug)]
pub struct InitialState {
    /// The contents of etcd.
    stored: Snapshot,
    /// The contents of etcd when the copy last had another version. That version accepts these objects unchanged.
    accepted: BTreeMap<KubernetesVersion, Snapshot>,
    now: Time,
    version: KubernetesVersion,
    /// The releases of its API servers.
    apiservers: Vec<KubernetesVersion>,
    /// The release of its other components.
    components: KubernetesVersion,
    /// What admission has rejected in the runs that led to this state.
    rejected_writes: RejectedWrites,
    origin: Arc<Origin>,
}

/// Facts that are derived from the input once and apply to every later state of the copy.
#[derive(Clone, Debug)]
struct Origin {
    input: View,
    stand_ins: Arc<StandIns>,
    /// Objects that are not simulated, such as custom resources. Checks see them unchanged.
    inert: Snapshot,
    skipped: Vec<SkippedObjects>,
    differences: Vec<Difference>,
    /// The kinds, namespaces and names of the objects that were assumed to exist.
    assumed: BTreeSet<(String, String, String)>,
    without_controllers: Vec<&'static str>,
}

/// Objects that could not be imported.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SkippedObjects {
    /// Their kind, as in `BGPPeer (crd.projectcalico.org/v1)`.
    pub what: String,
    pub kind: String,
    pub api_version: String,
    pub why: String,
    pub count: usize,
}

/// A field that an API server does not know, and drops on the next update of the object.
#[derive(Clone, Debug, PartialEq)]
pub struct LostField {
    pub kind: String,
    /// The field, as in `spec.template.spec.resources`.
    pub field: String,
    /// The objects that have it.
    pub objects: Vec<Value>,
}

/// The objects and fields that API servers of another version cannot read.
#[derive(Clone, Debug, Default)]
pub struct Unreadable {
    pub objects: Vec<SkippedObjects>,
    /// Status fields are ignored, because controllers write them again.
    pub fields: Vec<LostField>,
}

impl InitialState {
    /// Imports a view.
    ///
    /// Objects from a cluster are restored as they were stored, and other manifests are created. Dependencies
    /// that the view does not list are assumed to exist, and whatever does not run in the simulator gets a
    /// stand-in.
    pub fn of(view: &View, version: KubernetesVersion) -> Self {
        Self::with_stand_ins(view, version, StandIns::learn)
    }

    pub(crate) fn with_stand_ins(
        view: &View,
        version: KubernetesVersion,
        learn: fn(&View, &mut Vec<Value>) -> StandIns,
    ) -> Self {
        let mut importer = ObjectImporter::new(version, view.now());
        let given: Vec<Value> = view.snapshot().iter().map(|(_, object)| object.clone()).collect();
        let mut assumed = assumed::references(view, &given, &given);
        let (mut objects, inert, skipped) = take_all(&mut importer, assumed.iter().chain(&given));
        let surroundings = [assumed::namespaces(&objects), assumed::nodes(&objects, version)].concat();
        objects.extend(take_all(&mut importer, surroundings.iter()).0);
        assumed.extend(surroundings);
        separate_uids(&mut objects);

        let unadapted = objects.clone();
        addresses::replace_redacted(&mut objects);
        let stand_ins = Arc::new(learn(view, &mut objects));

        // The objects must not change after this comparison.
        let objects = objects.into_boxed_slice();
        let mut differences = differences::of_storage(&importer, &given, &inert);
        differences.extend(differences::of_adaptation(&unadapted, &objects));

        let without_controllers = blind(&objects);
        let assumed = assumed.iter().map(identity).collect();
        let inert = in_view(view, inert);
        let stored = with_objects(Snapshot::empty(), version, &objects);
        let origin = Arc::new(Origin {
            input: view.clone(),
            stand_ins,
            inert,
            skipped,
            differences,
            assumed,
            without_controllers,
        });
        let now = view.now();
        let apiservers = vec![version];
        let accepted = BTreeMap::new();
        Self {
            stored,
            accepted,
            now,
            version,
            apiservers,
            components: version,
            rejected_writes: RejectedWrites::default(),
            origin,
        }
    }

    /// Adds what new objects may rely on: the built-in roles, and any referenced objects that the input does
    /// not rule out. Karpenter's stand-in follows the NodePools among them.
    #[must_use]
    pub fn prepared_for(mut self, new: &[Value]) -> Self {
        let all: Vec<Value> = self.objects().chain(new).cloned().collect();
        let known: BTreeSet<_> = all.iter().map(identity).collect();
        let is_role = |object: &Value| object.kind().ends_with("Role") && !known.contains(&identity(object));
        // A namespace that does not exist yet contains nothing but the new objects.
        let input = &self.origin.input;
        let is_new = |object: &&Value| {
            object.kind() == "Namespace"
                && input.readable("namespaces").is_ok()
                && !self
                    .objects()
                    .any(|of| of.namespace() == object.name() || identity(of) == identity(object))
        };
        let namespaces: Vec<Text> =
            new.iter().filter(is_new).map(|namespace| namespace.name().into()).collect();
        if !namespaces.is_empty() {
            let input = input.clone().map_unread(|mut unread| {
                unread.given_in.extend(namespaces.iter().cloned());
                Some(unread)
            });
            Arc::make_mut(&mut self.origin).input = input;
        }
        let Origin { input, stand_ins, .. } = Arc::make_mut(&mut self.origin);
        let stand_ins = Arc::make_mut(stand_ins);
        stand_ins.apply_node_pools(input, new);
        stand_ins.expect_ephemeral_volumes(new);

        let mut assumed = assumed::references(&self.origin.input, &all, new);
        assumed.extend(apiserver::initial_objects(self.now).into_iter().filter(is_role));
        self.assuming(&assumed)
    }

    /// Serves the kinds of the CRDs that the input has as manifests. An API server establishes a CRD only when one is written.
    #[must_use]
    pub fn with_established_crds(self) -> Self {
        let mut established = Vec::new();

        for crd in self.stored.list("customresourcedefinitions.apiextensions.k8s.io", None) {
            if crd["status"]["conditions"].is_empty() {
                let mut crd = crd.clone().with(&["status", "acceptedNames"], &crd["spec"]["names"]);
                for condition in ["NamesAccepted", "Established"] {
                    crd.push(
                        &["status", "conditions"],
                        object::value!({"type": condition, "status": "True"}),
                    );
                }
                established.push(crd);
            }
        }
        Self { stored: with_objects(self.stored, self.version, &established), ..self }
    }

    /// Returns the copy with the surge nodes that a platform adds when these nodes are drained, wave by wave. For a node that gets a
    /// surge node, `pool_of` returns its pool and the labels of a new node.
    #[must_use]
    pub fn with_surge_nodes(
        self,
        waves: &[&[String]],
        pool_of: impl Fn(&Value) -> Option<(String, Value)>,
    ) -> Self {
        let nodes = assumed::surge_nodes(self.stored.list("nodes", None), waves, pool_of);
        self.assuming(&nodes)
    }

    /// Makes new pods of the same workloads as these pods take at least the given time to become Ready.
    #[must_use]
    pub fn with_start_times<'a>(mut self, times: impl Iterator<Item = (&'a Value, Duration)>) -> Self {
        let stand_ins = Arc::make_mut(&mut Arc::make_mut(&mut self.origin).stand_ins);
        for (pod, time) in times.filter(|(_, time)| !time.is_zero()) {
            stand_ins.set_start_time(pod, time);
        }
        self
    }

    /// Returns the copy in which no autoscaler can add a node in a zone. The nodes that are there stay up.
    #[must_use]
    pub fn without_zone(mut self, zone: &str) -> Self {
        Arc::make_mut(&mut Arc::make_mut(&mut self.origin).stand_ins).take_zone_down(zone);
        self
    }

    fn assuming(mut self, objects: &[Value]) -> Self {
        let (imported, ..) = take_all(&mut ObjectImporter::new(self.version, self.now), objects.iter());
        Arc::make_mut(&mut self.origin).assumed.extend(objects.iter().map(identity));
        Self { stored: with_objects(self.stored, self.version, &imported), ..self }
    }

    /// Returns the cluster at the end of a run. Its objects were stored by API servers, so they are not
    /// validated again.
    #[must_use]
    pub fn after(&self, run: &Run) -> Self {
        let now = self.now + run.result.virtual_time;
        let renewed = run.state.list("leases.coordination.k8s.io", None).filter_map(|lease| {
            Some(self.origin.stand_ins.at(lease, now)).filter(|renewed| !renewed.same(lease))
        });
        let stored = with_objects(run.state.clone(), self.version, &renewed.collect::<Vec<_>>());
        Self { stored, now, ..self.clone() }.with_rejected_writes(&run.rejected_writes)
    }

    #[must_use]
    pub fn with_rejected_writes(mut self, writes: &RejectedWrites) -> Self {
        self.rejected_writes.extend(writes);
        self
    }

    pub fn rejected_writes(&self) -> &RejectedWrites {
        &self.rejected_writes
    }

    /// Converts the cluster to another release. Also returns what this release cannot read.
    pub fn at(&self, version: KubernetesVersion) -> (Self, Unreadable) {
        let mut next = self.clone().amid(&[version], version);
        next.accepted.insert(self.version, self.stored.clone());
        next.version = version;
        let accepted = next.accepted.remove(&version).unwrap_or_else(Snapshot::empty);
        let mut importer = ObjectImporter::new(version, self.now);
        let mut converted = Vec::new();
        let mut rejected = Rejections::default();
        let mut lost: BTreeMap<(&str, String), Vec<Value>> = BTreeMap::new();
        for (resource, object) in self.stored.iter() {
            let namespace = object.namespace();
            let name = object.name();
            if accepted.get(resource, namespace, name).is_some_and(|known| known.same(object)) {
                continue;
            }
            match importer.take(object.clone()) {
                Ok(imported) if imported == *object => continue,
                Ok(imported) => converted.push(imported),
                Err(error) => rejected.add(object, &error),
            }
            next.stored.remove(resource, namespace, name);
            let fields = importer.unknown_fields(object).into_iter();
            for field in fields.filter(|field| !field.starts_with("status")) {
                lost.entry((object.kind(), field)).or_default().push(object.clone());
            }
        }
        next.stored = with_objects(next.stored, version, &converted);
        let fields = lost.into_iter();
        let fields =
            fields.map(|((kind, field), objects)| LostField { kind: kind.to_owned(), field, objects });
        (next, Unreadable { objects: rejected.summary(), fields: fields.collect() })
    }

    /// Adapts the configuration of a simulated cluster to this copy.
    pub(crate) fn configure(&self, config: &mut ClusterConfig) {
        config.state = Some(self.stored.clone());
        // The limits that catch a runaway simulation must leave room for every object.
        let limits = &mut config.sim.limits;
        let room = ROOM_PER_OBJECT * self.stored.len();
        for limit in [
            &mut limits.choice_keys_max,
            &mut limits.tasks_max,
            &mut limits.ready_max,
            &mut limits.messages_per_connection,
        ] {
            *limit += room;
        }
        limits.events_per_instant_max += room as u64;
        // No run key can replay a run of a copy.
        limits.choices_recorded_max = 0;
        if self.stored.count("replicationcontrollers") > 0 {
            config.without_controllers.retain(|name| name != controlplane::controllers::REPLICATION);
        }
        config.nodes_rest = config.programs.is_empty();
        config.api_versions = self.apiservers.clone();
        config.api.assumes_service_accounts = false;
        config.without_controllers.extend(self.without_controllers().iter().map(ToString::to_string));
        self.origin.stand_ins.configure(config);
        config.storage.installed.push(assumed::DRIVER.to_owned());
    }

    /// Returns the cluster in the middle of an upgrade or rollback: with API servers of several releases, of
    /// which its own is the newest, and other components of another release.
    #[must_use]
    pub fn amid(mut self, apiservers: &[KubernetesVersion], components: KubernetesVersion) -> Self {
        self.apiservers = apiservers.to_vec();
        self.components = components;
        self
    }

    /// Returns the cluster with only the matching objects.
    #[must_use]
    pub fn only(&self, is_kept: impl Fn(&Value) -> bool) -> Self {
        let mut some = self.clone();
        let (kept, dropped): (Vec<_>, Vec<_>) = self.stored.iter().partition(|(_, object)| is_kept(object));

        if kept.len() >= dropped.len() {
            for (resource, object) in dropped {
                some.stored.remove(resource, object.namespace(), object.name());
            }
            return some;
        }

        let indexes = Indexes::kubernetes();
        some.stored = Snapshot::empty_at(self.stored.revision());
        for (resource, object) in kept {
            some.stored.insert(resource, object.clone(), &indexes).expect("it was stored before");
        }
        some
    }

    /// Replaces some stored objects, without validating them.
    #[must_use]
    pub fn with_changed(self, objects: &[Value]) -> Self {
        Self { stored: with_objects(self.stored, self.version, objects), ..self }
    }

    /// Sets the kubelet version of some nodes.
    #[must_use]
    pub(crate) fn with_kubelets<'a>(
        self,
        nodes: impl Iterator<Item = (&'a String, &'a KubernetesVersion)>,
    ) -> Self {
        let upgraded = nodes.filter_map(|(name, version)| {
            let release = Schema::for_version(*version).patch_version();
            Some(
                self.stored
                    .get("nodes", "", name)?
                    .clone()
                    .with(&["status", "nodeInfo", "kubeletVersion"], release),
            )
        });
        let upgraded: Vec<Value> = upgraded.collect();
        self.with_changed(&upgraded)
    }

    /// Returns how many nodes were generated because the input had none.
    pub fn made_nodes(&self) -> usize {
        self.origin.assumed.iter().filter(|(kind, ..)| kind == "Node").count()
    }

    /// Returns whether an object was assumed to exist or is a node that an autoscaler added, and is not in the input.
    pub fn is_assumed(&self, kind: &str, namespace: &str, name: &str) -> bool {
        self.origin.assumed.contains(&(kind.to_owned(), namespace.to_owned(), name.to_owned()))
            || kind == "Node" && self.stored.get("nodes", "", name).is_some_and(|node| self.is_added(node))
    }

    /// Returns whether the stand-in for an autoscaler added a node. The input may be an export of an earlier simulation.
    pub(crate) fn is_added(&self, node: &Value) -> bool {
        StandIns::added_by(node).is_some() && self.origin.input.get("nodes", "", node.name()).is_none()
    }

    /// Returns the kind and the name of every object that was assumed to exist.
    pub fn assumed(&self) -> impl Iterator<Item = (&str, &str)> {
        self.origin.assumed.iter().map(|(kind, _, name)| (kind.as_str(), name.as_str()))
    }

    /// Returns the objects of the input that are not simulated, with the reasons.
    pub fn skipped(&self) -> &[SkippedObjects] {
        &self.origin.skipped
    }

    pub(crate) fn differences(&self) -> &[Difference] {
        &self.origin.differences
    }

    /// Returns the cluster as it was read.
    pub fn input(&self) -> &View {
        &self.origin.input
    }

    pub fn stand_ins(&self) -> &Arc<StandIns> {
        &self.origin.stand_ins
    }

    /// Returns the controllers that must not run, because they would treat an object that was not read as deleted.
    pub fn without_controllers(&self) -> &[&'static str] {
        &self.origin.without_controllers
    }

    /// Returns the copy as a view for checks, with the same coverage as the input.
    pub fn view(&self) -> View {
        let Origin { input, inert, .. } = &*self.origin;
        View::new(self.stored.clone().with_resources_of(inert), self.now)
            .with_coverage_of(input)
            .with_kubernetes_version(&self.version.to_string())
    }

    /// Returns the simulated objects, by resource and name.
    pub fn objects(&self) -> impl Iterator<Item = &Value> {
        self.stored.iter().map(|(_, object)| object)
    }

    /// Returns the contents of etcd.
    pub fn stored(&self) -> &Snapshot {
        &self.stored
    }

    pub fn now(&self) -> Time {
        self.now
    }

    /// Returns the releases of its API servers.
    pub fn apiservers(&self) -> &[KubernetesVersion] {
        &self.apiservers
    }

    /// Returns the release of its other components.
    pub fn components(&self) -> KubernetesVersion {
        self.components
    }

    /// Returns the version of the newest API server.
    pub fn version(&self) -> KubernetesVersion {
        self.version
    }
}

fn identity(object: &Value) -> (String, String, String) {
    (object.kind().to_owned(), object.namespace().to_owned(), object.name().to_owned())
}

/// Writes imported objects to the contents of etcd, each with a new revision.
fn with_objects(mut stored: Snapshot, version: KubernetesVersion, objects: &[Value]) -> Snapshot {
    let locator = StorageLocator::of(Schema::for_version(version), objects);
    let indexes = Indexes::kubernetes();
    for (resource, object) in objects.iter().filter_map(|object| locator.place(object)) {
        let object = object.with(&["metadata", "resourceVersion"], (stored.revision() + 1).to_string());
        // Only an assumed object can have a name that is not a valid key, and no API server could have stored it.
        let _ = stored.insert(&resource, object, &indexes);
    }
    stored
}

/// Returns some objects of a view as a snapshot.
fn in_view(view: &View, objects: Vec<Value>) -> Snapshot {
    let mut resources: BTreeMap<(String, String), GroupResource> = BTreeMap::new();
    let mut snapshot = Snapshot::empty();
    let indexes = Indexes::kubernetes();
    for object in objects {
        let (group, _) = schema::split_api_version(object.api_version());
        let resource = resources.entry((group.to_owned(), object.kind().to_owned()));
        let resource = resource.or_insert_with_key(|(group, kind)| view.resource_of(group, kind));
        // Only an assumed object can have an invalid name, and no check needs it.
        let _ = snapshot.insert(resource, object, &indexes);
    }
    snapshot
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn kinds_that_no_api_server_stores_are_skipped_with_one_reason() {
        let status =
            |name: &str| value!({"apiVersion": "v1", "kind": "ComponentStatus", "metadata": {"name": name}});
        let view = View::from_objects([status("etcd-0"), status("scheduler")], Time::from_unix_seconds(0));
        let state = InitialState::of(&view, KubernetesVersion::V1_36);
        let skipped: Vec<(&str, usize)> =
            state.skipped().iter().map(|left| (&*left.what, left.count)).collect();
        assert_eq!(skipped, [("ComponentStatus (v1)", 2)]);
    }

    #[test]
    fn namespaces_are_imported_in_any_order_and_created_if_missing() {
        let object = |kind: &str, namespace: &str, name: &str| value!({"apiVersion": "v1", "kind": kind, "metadata": {"namespace": namespace, "name": name}});
        let given = value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": {"team": "web"}}});
        // Resources are sorted by name, so the ConfigMap comes before its namespace.
        let objects = [object("ConfigMap", "shop", "a"), object("ConfigMap", "bank", "b"), given];
        let view = View::from_objects(objects, Time::from_unix_seconds(0));
        let initial_state = InitialState::of(&view, KubernetesVersion::V1_36);
        assert_eq!(initial_state.skipped(), []);
        let namespaces = initial_state.objects().filter(|object| object.kind() == "Namespace");
        let teams: Vec<_> = namespaces.map(|object| (object.name(), object.label("team"))).collect();
        assert_eq!(teams, [("bank", None), ("shop", Some("web"))]);
    }
}
