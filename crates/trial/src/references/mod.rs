//! The references between objects: names, keys, ports and selectors.
//!
//! [`Edge::all_of`] finds the references of one object, and a [`Graph`] resolves them among some objects. Neither needs a CRD or
//! a running pod, and neither claims that what it does not find is absent from the cluster.

mod annotations;
mod built_in;
mod graph;
mod producers;
mod selectors;
mod shapes;

pub(crate) use graph::{Graph, Resolution};
pub(crate) use selectors::unmatched_selectors;

use object::{ObjectExt, Selector, Value};
use std::borrow::Cow;
use std::fmt;
use view::{BackendPort, Workload};

/// The labels that controllers add to the pods of a template.
const CONTROLLER_LABELS: [&str; 7] = [
    "apps.kubernetes.io/pod-index",
    "batch.kubernetes.io/job-name",
    "controller-revision-hash",
    "job-name",
    "pod-template-hash",
    "rollouts-pod-template-hash",
    "statefulset.kubernetes.io/pod-name",
];

/// A reference in one field of an object.
#[derive(Clone, Debug)]
pub(crate) struct Edge<'a> {
    /// The JSON pointer of the field.
    pub(crate) pointer: String,
    pub(crate) target: Target<'a>,
    pub(crate) part: Option<Part<'a>>,
    pub(crate) need: Need,
}

/// The objects that a reference leads to.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Target<'a> {
    pub(crate) kind: Cow<'a, str>,
    /// Empty if the kind is cluster-scoped, or if any namespace will do.
    pub(crate) namespace: &'a str,
    pub(crate) by: By<'a>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum By<'a> {
    Name(&'a str),
    Labels(Selector),
}

/// What the target must have.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Part<'a> {
    Key(&'a str),
    /// A listener of a Gateway.
    Listener(&'a str),
    Port(BackendPort<'a>),
    /// The protocol of a port, if the pods declare that port.
    Protocol(BackendPort<'a>, &'a str),
}

/// What depends on a reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Need {
    /// Its object may work without the target.
    Optional,
    /// It matters while the target exists. A PDB, for example, is merely left over once its pods are gone.
    Serves,
    /// Its object does not work without the target.
    Required,
}

impl<'a> Edge<'a> {
    /// Returns the references of an object. Each key and port has an edge of its own, after that of its target.
    pub(crate) fn all_of(object: &'a Value) -> Vec<Self> {
        let mut found = Edges { object, edges: Vec::new() };

        built_in::add(&mut found);
        annotations::add(&mut found);
        if is_custom(object) {
            shapes::add(&mut found);
        }

        if is_idle(object) {
            found.edges.iter_mut().for_each(|edge| edge.need = Need::Optional);
        }
        found.edges
    }

    pub(crate) fn leads_to_same(&self, other: &Self) -> bool {
        self.target == other.target && self.part == other.part
    }

    /// Returns the field without its positions in lists, which shift between revisions. A variable or volume keeps its name.
    pub(crate) fn slot(&self, object: &Value) -> String {
        let mut slot = String::new();
        let mut value = object;

        for step in self.pointer.split('/').skip(1) {
            if let Some(item) = step.parse::<usize>().ok().and_then(|at| value.items().get(at)) {
                value = item;
                if slot.ends_with("/env") || slot.ends_with("/volumes") {
                    slot.push_str(&format!("/{}", item["name"].str()));
                }
            } else {
                value = &value[step];
                slot.push_str(&format!("/{step}"));
            }
        }
        slot
    }
}

impl<'a> Target<'a> {
    pub(crate) fn named(kind: impl Into<Cow<'a, str>>, namespace: &'a str, name: &'a str) -> Self {
        let kind = kind.into();
        Self { namespace: scope(&kind, namespace), kind, by: By::Name(name) }
    }

    /// Reads `NAMESPACE/NAME`, or a name in the given namespace.
    fn qualified(kind: &'a str, namespace: &'a str, text: &'a str) -> Self {
        let (namespace, name) = text.split_once('/').unwrap_or((namespace, text));
        Self::named(kind, namespace, name)
    }

    /// `selector` is a `LabelSelector` or a map of labels.
    fn selected(kind: impl Into<Cow<'a, str>>, namespace: &'a str, selector: &Value) -> Self {
        let is_map = selector.entries().all(|(_, value)| value.as_str().is_some());
        let parsed = if is_map {
            Selector::from_map(selector)
        } else {
            Selector::from_label_selector(selector).unwrap_or_default()
        };

        let mut requirements = parsed.requirements().to_vec();
        requirements.retain(|requirement| !CONTROLLER_LABELS.contains(&requirement.key()));
        Self { kind: kind.into(), namespace, by: By::Labels(Selector::from_requirements(requirements)) }
    }

    pub(crate) fn name(&self) -> Option<&'a str> {
        match self.by {
            By::Name(name) => Some(name),
            By::Labels(_) => None,
        }
    }

    /// Returns the name, or the values in the selector.
    fn words(&self) -> Vec<&str> {
        match &self.by {
            By::Name(name) => vec![*name],
            By::Labels(selector) => {
                let values = selector.requirements().iter().flat_map(|requirement| requirement.values());
                values.map(|value| &**value).collect()
            }
        }
    }

    fn may_be_in(&self, namespace: &str) -> bool {
        self.namespace == namespace || self.namespace.is_empty() || namespace.is_empty()
    }

    /// Returns whether no object can have its name. Only the kinds of RBAC allow more than a DNS subdomain.
    pub(crate) fn has_invalid_name(&self) -> bool {
        !self.kind.contains("Role")
            && self.name().is_some_and(|name| !object::names::dns1123_subdomain_errors(name).is_empty())
    }

    /// Returns whether Kubernetes itself creates it.
    fn is_in_every_cluster(&self) -> bool {
        let name = self.name().unwrap_or_default();

        match &*self.kind {
            "ClusterRole" => {
                name.starts_with("system:") || ["admin", "cluster-admin", "edit", "view"].contains(&name)
            }
            "ConfigMap" => name == "kube-root-ca.crt",
            "Namespace" => controlplane::SYSTEM_NAMESPACES.contains(&name),
            "PriorityClass" => name.starts_with("system-"),
            "Role" => name == "extension-apiserver-authentication-reader",
            "ServiceAccount" => name == "default",
            _ => false,
        }
    }
}

impl fmt::Display for Target<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, namespace, by } = self;

        match by {
            By::Name(name) if namespace.is_empty() => write!(f, "{kind} {name}"),
            By::Name(name) => write!(f, "{kind} {namespace}/{name}"),
            By::Labels(selector) if namespace.is_empty() => write!(f, "{kind} with {selector}"),
            By::Labels(selector) => write!(f, "{kind} with {selector} in namespace {namespace}"),
        }
    }
}

impl<'a> Part<'a> {
    /// Reads the name or number of a port.
    fn port(port: &'a Value) -> Option<Self> {
        let port = match port.as_str() {
            Some(text) => text.parse().map_or(BackendPort::Name(text), BackendPort::Number),
            None => BackendPort::Number(port.as_i64()?),
        };
        Some(Self::Port(port))
    }
}

impl fmt::Display for Part<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(key) => write!(f, "key {key:?}"),
            Self::Listener(name) => write!(f, "listener {name:?}"),
            Self::Port(port) => write!(f, "port {port}"),
            Self::Protocol(port, protocol) => write!(f, "port {port}/{protocol}"),
        }
    }
}

/// The references of one object, while they are collected.
struct Edges<'a> {
    object: &'a Value,
    edges: Vec<Edge<'a>>,
}

impl<'a> Edges<'a> {
    fn add(&mut self, pointer: impl Into<String>, target: &Target<'a>, need: Need) {
        self.push(Edge { pointer: pointer.into(), target: target.clone(), part: None, need });
    }

    fn add_part(&mut self, pointer: String, target: &Target<'a>, part: Option<Part<'a>>, need: Need) {
        let is_given = match part {
            Some(
                Part::Key(text)
                | Part::Listener(text)
                | Part::Protocol(_, text)
                | Part::Port(BackendPort::Name(text)),
            ) => is_literal(text),
            Some(Part::Port(BackendPort::Number(number))) => number != 0,
            None => false,
        };
        if is_given {
            self.push(Edge { pointer, target: target.clone(), part, need });
        }
    }

    fn push(&mut self, edge: Edge<'a>) {
        let target = &edge.target;
        let words = target.words();

        // Many operators fill in templates of their own, so their fields may hold more than names.
        let is_template = is_custom(self.object) && target.has_invalid_name();
        let is_known = !words.is_empty() && words.into_iter().all(is_literal) && !is_template;

        if is_known && !target.kind.is_empty() && !target.is_in_every_cluster() {
            self.edges.push(edge);
        }
    }
}

/// Returns whether a text is there, and has no variable that a deployment tool has yet to replace.
fn is_literal(text: &str) -> bool {
    !text.is_empty() && !text.contains('$')
}

/// Returns whether a workload is not meant to start any pod.
pub(crate) fn is_idle(object: &Value) -> bool {
    let spec = &object["spec"];
    let has_ended = || object.is_condition_true("Complete") || object.is_condition_true("Failed");
    let is_test = object.annotation("helm.sh/hook").is_some_and(|events| events.starts_with("test"));

    Workload::of(object).is_some()
        && (spec["replicas"] == 0 || spec["suspend"].bool() || object.is_finished() || has_ended() || is_test)
}

pub(crate) fn is_custom(object: &Value) -> bool {
    is_custom_version(object.api_version())
}

pub(crate) fn is_custom_version(api_version: &str) -> bool {
    let group = schema::split_api_version(api_version).0;
    let built_in = schema::Schema::for_version(schema::KubernetesVersion::LATEST);

    group.contains('.')
        && !(group.ends_with(".k8s.io") && built_in.group_versions().any(|(of, ..)| of == group))
}

/// Returns the namespace of an object, or none if its kind is cluster-scoped.
pub(crate) fn namespace_of(object: &Value) -> &str {
    scope(object.kind(), object.namespace())
}

/// Without its CRD, a cluster-scoped object gets a namespace like any other, so the name of its kind decides.
fn scope<'a>(kind: &str, namespace: &'a str) -> &'a str {
    let is_global = kind.starts_with("Cluster") && kind != "Cluster" || kind.ends_with("Class");
    if is_global && kind != "SecretProviderClass" { "" } else { namespace }
}

/// Returns the namespace in which a custom resource, such as a HelmRelease, creates objects.
fn destination_of(object: &Value) -> &str {
    let spec = &object["spec"];
    spec["targetNamespace"]
        .as_str()
        .or(spec["destination"]["namespace"].as_str())
        .unwrap_or(namespace_of(object))
}
