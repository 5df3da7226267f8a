//! The objects that stand for the cluster if only the base revision of a change is known.

use super::kinds::Kinds;
use super::requests::{CRD, Key};
use super::units::Unit;
use super::{Change, hooks};
use object::{ObjectExt, Value};
use schema::{KubernetesVersion, Schema, split_api_version};
use std::collections::BTreeSet;
use view::{PodSpec, View};

impl Change {
    /// Returns the objects that the base of the changed units has created, and those of the context that they depend on.
    pub fn installed_objects(&self) -> Vec<Value> {
        let empty = View::from_objects(Vec::<Value>::new(), self.today);
        let previous = self.units.iter().flat_map(|unit| unit.previous.iter().flatten());
        let schema = Schema::for_version(KubernetesVersion::LATEST);
        let kinds = Kinds::new(&empty, schema, self.all_manifests().chain(previous));

        let mut installed = Vec::new();
        let mut needs = Needs::default();
        for source in &self.units {
            let unit = Unit::new(source, &empty, &kinds);
            unit.manifests.iter().chain(&unit.previous).for_each(|manifest| needs.add(manifest));

            if !unit.previous.is_empty() {
                installed.extend_from_slice(source.crds().unwrap_or_default());
            }
            installed.extend(unit.previous.iter().filter(|it| hooks::remains(unit.tool, it)).cloned());
        }
        installed.extend(kinds.context_of(self).into_iter().filter(|object| needs.contains(object)));

        let mut seen = BTreeSet::new();
        installed.retain(|object| seen.insert(Key::of(object)));
        installed.iter().map(super::requests::without_server_fields).collect()
    }
}

/// What decides whether some manifests are admitted, and whether their pods start.
#[derive(Default)]
struct Needs {
    objects: BTreeSet<Key>,
    namespaces: BTreeSet<String>,
    node_ports: BTreeSet<i64>,
    /// The kinds of the manifests, each as `Kind.group`.
    used_kinds: BTreeSet<String>,
    /// The kinds that their CRDs define.
    defined_kinds: BTreeSet<String>,
}

impl Needs {
    fn add(&mut self, manifest: &Value) {
        self.objects.insert(Key::of(manifest));
        self.namespaces.insert(manifest.namespace().to_owned());
        self.node_ports.extend(node_ports(manifest));
        self.used_kinds.insert(kind_of(manifest));
        if manifest.kind() == CRD {
            self.defined_kinds.insert(defined_kind(manifest));
        }

        for reference in PodSpec::of(manifest).map(|spec| spec.references()).unwrap_or_default() {
            let namespace = if reference.kind.is_namespaced() { manifest.namespace() } else { "" };
            self.objects.insert(Key::new("v1", reference.kind.name(), namespace, reference.name));
        }
    }

    fn contains(&self, object: &Value) -> bool {
        let is_needed = match object.kind() {
            CRD => self.used_kinds.contains(&defined_kind(object)),
            "Namespace" => self.namespaces.contains(object.name()),
            "LimitRange" | "ResourceQuota" => self.namespaces.contains(object.namespace()),
            "PersistentVolume" => true,
            "Service" if node_ports(object).any(|port| self.node_ports.contains(&port)) => true,
            _ => self.defined_kinds.contains(&kind_of(object)),
        };
        is_needed || self.objects.contains(&Key::of(object))
    }
}

fn node_ports(service: &Value) -> impl Iterator<Item = i64> {
    service["spec"]["ports"].items().iter().filter_map(|port| port["nodePort"].as_i64())
}

fn kind_of(object: &Value) -> String {
    format!("{}.{}", object.kind(), split_api_version(object.api_version()).0)
}

fn defined_kind(crd: &Value) -> String {
    format!("{}.{}", crd["spec"]["names"]["kind"].str(), crd["spec"]["group"].str())
}
