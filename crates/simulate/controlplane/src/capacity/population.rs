//! The objects of one resource that the capacity model counts, and which of its background objects a request selects.

use object::{FieldSelector, Selector, Value};
use std::time::Duration;

/// The objects of one resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Population {
    /// The bytes of one object; `None` for the average of the simulated objects.
    pub size: Option<u64>,
    /// Objects that cost like the simulated ones, but that no client sees. They are spread evenly over the nodes.
    pub background: u64,
    /// The namespaces over which the background objects are spread evenly. Without any, they are in `default`.
    pub namespaces: Vec<String>,
    /// The labels of every background object.
    pub labels: Value,
    /// The time of one event in an informer of the controller manager; `None` for [`Costs::client_event`](crate::Costs).
    pub controller_event: Option<Duration>,
}

impl Population {
    /// Returns the number of background objects that match a label selector in a namespace, which is empty for all.
    pub fn selected(&self, namespace: &str, labels: &Selector) -> u64 {
        self.matching(namespace, labels, &FieldSelector::default())
    }

    /// Like [`Self::selected`], with a field selector. A node that it names counts as the node of every object.
    pub(crate) fn matching(&self, namespace: &str, labels: &Selector, fields: &FieldSelector) -> u64 {
        if !labels.matches(&self.labels) {
            return 0;
        }

        let default = ["default".to_owned()];
        let namespaces = if self.namespaces.is_empty() { &default[..] } else { &self.namespaces };
        let node = fields.exact("spec.nodeName").filter(|node| !node.is_empty()).unwrap_or("(background)");
        let is_selected = |own: &&String| {
            let read = |field: &str| match field {
                "metadata.name" => "(background)",
                "metadata.namespace" => own.as_str(),
                "spec.nodeName" => node,
                "status.phase" => "Running",
                _ => "",
            };
            (namespace.is_empty() || namespace == own.as_str()) && fields.matches(read)
        };
        self.background * namespaces.iter().filter(is_selected).count() as u64 / namespaces.len() as u64
    }
}
