//! Resolves references among a set of objects, in which each pod template counts as a pod.

use super::built_in::template_of;
use super::producers::{self, Product};
use super::{By, Edge, Part, Target, destination_of, is_custom, is_idle, namespace_of};
use object::{ObjectExt, Selector, Value};
use std::collections::{BTreeMap, BTreeSet};
use view::{BackendPort, PodSpec};

/// The labels that say which application a pod belongs to. They come from its template, and are not set at run time.
///
/// Source: `concepts/overview/working-with-objects/common-labels`, and the names that older Helm charts use.
const APPLICATION_LABELS: [&str; 5] = ["app", "chart", "heritage", "helm.sh/chart", "release"];
const APPLICATION_LABEL_PREFIX: &str = "app.kubernetes.io/";

/// What a reference leads to.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Resolution<'a> {
    /// The target, the workload whose template it is, or the object that creates it.
    Found(&'a Value),
    /// Such an object is there, but without the key or port.
    LacksPart(&'a Value),
    Missing,
}

impl<'a> Resolution<'a> {
    pub(crate) fn found(self) -> Option<&'a Value> {
        match self {
            Self::Found(object) => Some(object),
            Self::LacksPart(_) | Self::Missing => None,
        }
    }
}

/// Something that a reference can lead to.
struct Node<'a> {
    /// The object that is it, has its template or creates it.
    source: &'a Value,
    /// The object or the template; null for a product.
    content: &'a Value,
    /// `None` if they are unknown.
    keys: Option<BTreeSet<&'a str>>,
}

type ByName<'a> = BTreeMap<String, Vec<Node<'a>>>;

#[derive(Default)]
pub(crate) struct Graph<'a> {
    /// By kind and namespace.
    nodes: BTreeMap<&'a str, BTreeMap<&'a str, ByName<'a>>>,
    /// The names of the nodes of any kind and namespace, by the key and the value of a label.
    labeled: BTreeMap<&'a str, BTreeMap<&'a str, BTreeSet<String>>>,
    /// The custom resources, by the namespace in which they act.
    custom: BTreeMap<&'a str, Vec<&'a Value>>,
}

impl<'a> Graph<'a> {
    pub(crate) fn of(objects: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut graph = Self::default();

        for source in objects {
            let namespace = namespace_of(source);
            let itself = Node { source, content: source, keys: keys_of(source) };
            graph.insert(source.kind(), namespace, source.name().to_owned(), itself);

            if let Some(template) = template_of(source).filter(|_| source.kind() != "Pod") {
                let pod = Node { source, content: template.value, keys: None };
                graph.insert("Pod", namespace, source.name().to_owned(), pod);
            }
            for Product { kind, name, namespace, keys } in producers::products(source) {
                graph.insert(kind, namespace, name, Node { source, content: &Value::Null, keys });
            }
            if is_custom(source) {
                graph.custom.entry(destination_of(source)).or_default().push(source);
            }
        }
        graph
    }

    fn insert(&mut self, kind: &'a str, namespace: &'a str, name: String, node: Node<'a>) {
        let content: &'a Value = node.content;
        for (key, value) in content.labels().entries() {
            self.labeled
                .entry(key.as_str())
                .or_default()
                .entry(value.str())
                .or_default()
                .insert(name.clone());
        }

        self.nodes.entry(kind).or_default().entry(namespace).or_default().entry(name).or_default().push(node);
    }

    /// Returns the nodes that have the kind and the namespace of a target.
    fn around(&self, target: &Target<'_>) -> Vec<&ByName<'a>> {
        let namespaces = self.nodes.get(&*target.kind).into_iter().flatten();
        namespaces.filter(|(namespace, _)| target.may_be_in(namespace)).map(|(_, nodes)| nodes).collect()
    }

    /// Returns the nodes that a target means, with the products last.
    fn matching(&self, target: &Target<'_>) -> Vec<&Node<'a>> {
        let mut matching: Vec<&Node<'a>> = Vec::new();

        for nodes in self.around(target) {
            match &target.by {
                By::Name(name) => matching.extend(nodes.get(*name).into_iter().flatten()),
                By::Labels(selector) => {
                    let candidates: Vec<&Node<'a>> = match self.with_rarest_label(selector) {
                        Some(names) if names.len() < nodes.len() => {
                            names.iter().filter_map(|name| nodes.get(name)).flatten().collect()
                        }
                        _ => nodes.values().flatten().collect(),
                    };
                    matching.extend(
                        candidates.into_iter().filter(|node| selector.matches(node.content.labels())),
                    );
                }
            }
        }

        let (products, objects): (Vec<_>, Vec<_>) =
            matching.into_iter().partition(|node| node.content.is_null());
        [objects, products].concat()
    }

    /// Returns some names that include those of all the nodes that a selector matches.
    fn with_rarest_label(&self, selector: &Selector) -> Option<&BTreeSet<String>> {
        let requirements = selector.requirements().iter();
        let sets = requirements.filter_map(|it| self.labeled.get(it.key())?.get(selector.exact(it.key())?));
        sets.min_by_key(|names| names.len())
    }

    pub(crate) fn find(&self, target: &Target<'_>) -> Option<&'a Value> {
        self.matching(target).first().map(|node| node.source)
    }

    pub(crate) fn resolve(&self, edge: &Edge<'_>) -> Resolution<'a> {
        let mut nodes = self.matching(&edge.target);

        if let Some(Part::Protocol(port, _)) = edge.part {
            nodes.retain(|node| !node.declarations(port).is_empty());
        }

        // A Secret gets the keys that its owner declares.
        if nodes.iter().any(|node| node.content.is_null() && node.keys.is_some()) {
            nodes.retain(|node| node.content.controller_of().is_none());
        }

        match (nodes.iter().find(|node| edge.part.is_none_or(|part| node.has(part))), nodes.first()) {
            (Some(node), _) => Resolution::Found(node.source),
            (None, Some(node)) => Resolution::LacksPart(node.source),
            (None, None) => Resolution::Missing,
        }
    }

    /// Returns the object whose manifest says that it creates a target.
    pub(crate) fn producer(&self, target: &Target<'_>) -> Option<&'a Value> {
        self.matching(target).iter().find(|node| node.content.is_null()).map(|node| node.source)
    }

    /// Returns the custom resources for which an operator may create any object in a namespace or, if that is empty, anywhere.
    pub(crate) fn operated_in(&self, namespace: &str) -> Vec<&'a Value> {
        let namespaces = self.custom.iter().filter(|(other, _)| namespace.is_empty() || **other == namespace);
        let custom = namespaces.flat_map(|(_, objects)| objects).copied();
        custom.filter(|object| producers::has_unknown_products(object)).collect()
    }

    /// Returns those of [`Graph::operated_in`] after which a target is named, as `orders-app` is after the database `orders`.
    pub(crate) fn possible_producers(&self, target: &Target<'_>) -> Vec<&'a Value> {
        let words = format!("-{}-", target.words().join("-"));

        let mut operated = self.operated_in(target.namespace);
        operated.retain(|object| {
            let spec = &object["spec"];
            let names = [object.name(), spec["releaseName"].str(), spec["values"]["fullnameOverride"].str()];
            names
                .iter()
                .any(|name| words.replace('.', "-").contains(&format!("-{}-", name.replace('.', "-"))))
        });
        operated
    }

    /// Returns the workloads whose roles allow them to create a resource, in a namespace or, if that is empty, in any.
    pub(crate) fn allowed_to_create(&self, resource: &'static str, namespace: &str) -> Vec<&'a Value> {
        let mut accounts = Vec::new();

        for binding in ["ClusterRoleBinding", "RoleBinding"].iter().flat_map(|kind| self.all(kind, namespace))
        {
            let role = &binding["roleRef"];
            let role = self.find(&Target::named(role.kind(), binding.namespace(), role["name"].str()));
            if !role.is_some_and(|role| producers::may_create(role, resource)) {
                continue;
            }

            for subject in binding["subjects"].items() {
                let namespace = subject["namespace"].as_str().unwrap_or(binding.namespace());
                accounts.push(Target::named(subject.kind(), namespace, subject["name"].str()));
            }
        }

        let mut workloads = self.all("Pod", "");
        workloads.retain(|&workload| {
            let Some(spec) = PodSpec::of(workload).filter(|_| !is_idle(workload)) else { return false };
            let name = spec.value["serviceAccountName"].as_str().unwrap_or("default");
            accounts.contains(&Target::named("ServiceAccount", workload.namespace(), name))
        });
        workloads
    }

    /// Returns the objects that are or create one of a kind, in a namespace or, if that is empty, in all.
    pub(crate) fn all(&self, kind: &str, namespace: &str) -> Vec<&'a Value> {
        let around = self.around(&Target::named(kind, namespace, ""));
        around.into_iter().flat_map(BTreeMap::values).flatten().map(|node| node.source).collect()
    }

    /// Returns the object that a missing target was probably meant to be. `referrer` has the reference.
    pub(crate) fn similar(&self, target: &Target<'_>, referrer: &Value) -> Option<&'a Value> {
        let nearby = match &target.by {
            By::Name(name) => self.with_similar_name(target, name),
            By::Labels(selector) => self.with_similar_labels(target, selector, referrer),
        };

        let elsewhere = || {
            let nodes = self.matching(&Target { namespace: "", ..target.clone() });
            nodes.iter().find(|node| node.is_declared()).map(|node| node.source)
        };
        nearby.or_else(elsewhere)
    }

    fn with_similar_name(&self, target: &Target<'_>, name: &str) -> Option<&'a Value> {
        let nodes = self.around(target).into_iter().flatten();
        let declared = nodes.filter(|(_, nodes)| nodes.iter().any(Node::is_declared));
        let names: Vec<&str> = declared.map(|(name, _)| name.as_str()).collect();

        self.find(&Target::named(&*target.kind, target.namespace, document::nearest(name, &names)?))
    }

    fn with_similar_labels(
        &self,
        target: &Target<'_>,
        selector: &Selector,
        referrer: &Value,
    ) -> Option<&'a Value> {
        let requirements = selector.requirements();
        let is_own = |node: &Node<'_>| belongs_to(referrer, node.source);

        // A label that no template has may be set at run time, as the role of a database pod is.
        let has_keys = |node: &Node<'_>| requirements.iter().all(|it| node.content.label(it.key()).is_some());
        let matches =
            |node: &Node<'_>| requirements.iter().filter(|it| it.matches(node.content.labels())).count();

        let lacks_only_application_labels = |node: &Node<'_>| {
            let mut unmet = requirements.iter().filter(|it| !it.matches(node.content.labels()));
            matches(node) > 0
                && unmet.all(|it| is_application_label(it.key()) && node.content.label(it.key()).is_none())
        };
        let is_close = |node: &Node<'_>| has_keys(node) || lacks_only_application_labels(node);

        let nodes = self.around(target).into_iter().flat_map(BTreeMap::values).flatten();
        let candidates = nodes.filter(|node| is_own(node) || is_close(node) && !target.namespace.is_empty());
        candidates.max_by_key(|node| (is_own(node), matches(node))).map(|node| node.source)
    }
}

impl Node<'_> {
    /// Returns false for what is only inferred, such as a word among the arguments of a Job.
    fn is_declared(&self) -> bool {
        !self.content.is_null() || is_custom(self.source)
    }

    fn has(&self, part: Part<'_>) -> bool {
        let spec = &self.content["spec"];
        let port = match part {
            Part::Key(key) => return self.keys.as_ref().is_none_or(|keys| keys.contains(key)),
            Part::Protocol(port, protocol) => {
                return self
                    .declarations(port)
                    .iter()
                    .any(|it| it["protocol"].as_str().unwrap_or("TCP") == protocol);
            }
            Part::Listener(name) => return spec["listeners"].items().iter().any(|it| it["name"] == name),
            Part::Port(port) => port,
        };

        let Some(pod) = PodSpec::of(self.content).filter(|_| self.source.kind() != "Service") else {
            let ports = spec["ports"].items();
            return ports.is_empty()
                || spec["type"] == "ExternalName"
                || ports.iter().any(|it| port.matches(it));
        };

        let declares_none = pod.all_containers().all(|container| container["ports"].is_empty());
        declares_none && matches!(port, BackendPort::Number(_)) || !self.declarations(port).is_empty()
    }

    /// Returns the container ports of a pod that have a name or number.
    fn declarations(&self, port: BackendPort<'_>) -> Vec<&Value> {
        let all =
            PodSpec::of_pod(self.content).all_containers().flat_map(|container| container["ports"].items());
        let is_it = |declared: &&Value| match port {
            BackendPort::Name(name) => declared["name"] == name,
            BackendPort::Number(number) => declared["containerPort"].int() == number,
        };
        all.filter(is_it).collect()
    }
}

/// Returns whether an object has the name of another, or is the Service that governs that StatefulSet.
pub(super) fn belongs_to(object: &Value, other: &Value) -> bool {
    let governs = object.kind() == "Service"
        && other.kind() == "StatefulSet"
        && other["spec"]["serviceName"] == object.name();
    governs || object.name() == other.name()
}

fn is_application_label(key: &str) -> bool {
    key.starts_with(APPLICATION_LABEL_PREFIX) || APPLICATION_LABELS.contains(&key)
}

/// Returns the keys of a ConfigMap or Secret. One without any is filled at run time, or was read without its data.
fn keys_of(object: &Value) -> Option<BTreeSet<&str>> {
    let entries = ["binaryData", "data", "stringData"].into_iter().flat_map(|field| object[field].entries());
    let keys: BTreeSet<&str> = entries.map(|(key, _)| key.as_str()).collect();

    (!keys.is_empty()).then_some(keys)
}
