//! Which nodes have the images that they cannot pull.

use crate::hashed::{Map, Set, text};
use object::{ObjectExt, Text, Value};
use view::PodSpec;

/// A kubelet lists at most this many images (`nodeStatusMaxImages`).
const LISTED_MAX: usize = 50;

/// The images on the nodes of a cluster, from `status.images` and from the pods that run there.
#[derive(Debug, Default)]
pub struct NodeImages {
    by_name: Map<Text, Image>,
    /// The nodes that list all their images.
    complete: Set<Text>,
}

#[derive(Debug, Default)]
struct Image {
    nodes: Set<Text>,
    is_listed: bool,
    /// Whether a node lists it with a digest of its repository, as it does after a pull.
    is_pulled: bool,
}

impl NodeImages {
    pub(super) fn learn(objects: &[Value]) -> Self {
        let mut images = Self::default();

        for node in objects.iter().filter(|object| object.kind() == "Node") {
            images.add_node(node);
        }
        for pod in objects.iter().filter(|object| object.kind() == "Pod" && object.phase() == "Running") {
            for container in PodSpec::of_pod(pod).all_containers() {
                let name = container["image"].str();
                if container["imagePullPolicy"] == "Never" || images.is_preloaded(name) {
                    images.entry(name).nodes.insert(text(&pod["spec"]["nodeName"]));
                }
            }
        }
        images
    }

    fn add_node(&mut self, node: &Value) {
        let node_name = text(&node["metadata"]["name"]);
        let listed = node["status"]["images"].items();
        if (1..LISTED_MAX).contains(&listed.len()) {
            self.complete.insert(node_name.clone());
        }

        for names in listed.iter().map(|image| image["names"].items()) {
            for name in names.iter().map(Value::str) {
                let mut with_digest = names.iter().filter_map(|other| other.str().split_once('@'));

                let image = self.entry(name);
                image.is_listed = true;
                image.is_pulled |= with_digest.any(|(repository, _)| name.starts_with(repository));
                image.nodes.insert(node_name.clone());
            }
        }
    }

    fn entry(&mut self, image: &str) -> &mut Image {
        self.by_name.entry(short_name(image).into()).or_default()
    }

    /// Returns whether a node has an image, or `None` if the input does not show it.
    pub fn is_on(&self, image: &str, node: &str) -> Option<bool> {
        let image = self.by_name.get(short_name(image))?;
        if image.nodes.contains(node) {
            return Some(true);
        }

        // If no node lists it, the runtime may know it by another name.
        (image.is_listed && self.complete.contains(node)).then_some(false)
    }

    /// Returns whether an image is on some node, and nothing shows that it came from a registry.
    pub fn is_preloaded(&self, image: &str) -> bool {
        self.by_name.get(short_name(image)).is_some_and(|image| image.is_listed && !image.is_pulled)
    }
}

/// Returns the digest of an image, or else its name without the defaults that a container runtime adds.
fn short_name(image: &str) -> &str {
    match image.split_once('@') {
        Some((_, digest)) => digest,
        None => {
            image.trim_start_matches("docker.io/").trim_start_matches("library/").trim_end_matches(":latest")
        }
    }
}
