//! The field `detect` of a platform or a control plane: what its installer leaves on the nodes and in the cluster.

use document::{Node, Read};
use object::{ObjectExt, Value};
use view::View;

use super::{list, names};

/// Any one sign identifies the platform.
#[derive(Debug, Default)]
pub(crate) struct Signs {
    /// `KEY` or `KEY=VALUE`.
    labels: Vec<String>,
    /// The labels of nodes that belong to another platform despite their other signs.
    unless_labels: Vec<String>,
    /// The keys of a node's annotations.
    annotations: Vec<String>,
    /// Parts of the version of a kubelet or of the API server.
    versions: Vec<String>,
    /// Parts of a node's `osImage`.
    os_images: Vec<String>,
    /// Prefixes of a node's `providerID`.
    provider_ids: Vec<String>,
    /// Prefixes of a node's name.
    node_names: Vec<String>,
    /// Resources of which the cluster has an object.
    resources: Vec<String>,
    /// The names of ConfigMaps in `kube-system`.
    config_maps: Vec<String>,
    /// The keys of annotations of pods in `kube-system`.
    pod_annotations: Vec<String>,
}

impl Signs {
    pub(super) fn read(node: &Node<'_>) -> Read<Self> {
        let mut fields = node.fields()?;
        let mut read = |name: &'static str, item: fn(&Node<'_>) -> Read<String>| {
            fields.or(name, Vec::new(), |node| list(node, item))
        };

        let signs = Self {
            labels: read("labels", names::node_label)?,
            unless_labels: read("unlessLabels", names::node_label)?,
            annotations: read("annotations", non_empty)?,
            versions: read("versions", non_empty)?,
            os_images: read("osImages", non_empty)?,
            provider_ids: read("providerIDs", non_empty)?,
            node_names: read("nodeNames", non_empty)?,
            resources: read("resources", non_empty)?,
            config_maps: read("configMaps", non_empty)?,
            pod_annotations: read("podAnnotations", non_empty)?,
        };
        fields.finish().map(|()| signs)
    }

    pub(crate) fn match_node(&self, node: &Value) -> bool {
        let info = &node["status"]["nodeInfo"];
        let has_sign = self.labels.iter().any(|label| has_label(node, label))
            || self.annotations.iter().any(|key| node.annotation(key).is_some())
            || self.node_names.iter().any(|start| node.name().starts_with(start.as_str()))
            || self.match_version(info["kubeletVersion"].str())
            || self.os_images.iter().any(|part| info["osImage"].str().contains(part.as_str()))
            || self
                .provider_ids
                .iter()
                .any(|start| node["spec"]["providerID"].str().starts_with(start.as_str()));

        has_sign && !self.unless_labels.iter().any(|label| has_label(node, label))
    }

    /// Returns whether the cluster as a whole has a sign, which counts for the nodes that have none.
    pub(crate) fn match_cluster(&self, view: &View) -> bool {
        let kubelets = view.list("nodes").map(|node| node["status"]["nodeInfo"]["kubeletVersion"].str());
        let is_on_pod =
            |key: &String| view.list_in("pods", "kube-system").any(|pod| pod.annotation(key).is_some());
        // A resource that was not read is no gap, because most clusters do not have it.
        let has_objects = |name: &str| view.unread_of(name.into()).next().is_none() && view.count(name) > 0;

        let mut versions = kubelets.chain(view.kubernetes_version());
        !self.versions.is_empty() && versions.any(|version| self.match_version(version))
            || self.config_maps.iter().any(|name| view.get("configmaps", "kube-system", name).is_some())
            || self.pod_annotations.iter().any(is_on_pod)
            || self.resources.iter().any(|name| has_objects(name))
    }

    fn match_version(&self, version: &str) -> bool {
        self.versions.iter().any(|part| version.contains(part.as_str()))
    }
}

/// Returns whether a node has a label, which is written as `KEY` or `KEY=VALUE`.
pub(super) fn has_label(node: &Value, label: &str) -> bool {
    match label.split_once('=') {
        Some((key, value)) => node.label(key) == Some(value),
        None => node.label(label).is_some(),
    }
}

/// An empty text would match every node.
fn non_empty(node: &Node<'_>) -> Read<String> {
    match node.text()? {
        "" => Err(node.error("this text must not be empty")),
        text => Ok(text.to_owned()),
    }
}
