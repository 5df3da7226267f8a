//! The TaintNodesByCondition and PodTopologyLabels admission plugins.

use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::resources::NODES;
use crate::status::StatusError;
use object::{ObjectExt, Value, value};

/// The node labels that are copied to pods.
const TOPOLOGY_LABELS: [&str; 2] = ["topology.kubernetes.io/zone", "topology.kubernetes.io/region"];

impl<D: Driver> Call<'_, D> {
    /// Taints a new node as not ready until the node lifecycle controller has observed it.
    pub(super) fn taint_new_node(&self, admission: AdmissionRequest<'_>, node: &mut Value) {
        if !admission.creates() || !self.is_for_resource("", "nodes") {
            return;
        }
        let taint = value!({"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"});
        let same = |found: &Value| found["key"] == taint["key"] && found["effect"] == taint["effect"];
        if !node["spec"]["taints"].items().iter().any(same) {
            node.push(&["spec", "taints"], taint);
        }
    }

    /// Copies topology labels to a new pod that already has a node, or to a Binding, which passes them to the
    /// pod.
    pub(super) async fn set_topology_labels(
        &self,
        admission: AdmissionRequest<'_>,
        object: &mut Value,
    ) -> Result<(), StatusError> {
        if !admission.creates() || !self.storage.group.is_empty() || &*self.storage.resource != "pods" {
            return Ok(());
        }
        let node = match &*self.request.subresource {
            "" => &object["spec"]["nodeName"],
            "binding" if object["target"]["kind"] == "Node" => &object["target"]["name"],
            _ => return Ok(()),
        };
        if node.is_empty() {
            return Ok(());
        }
        let nodes = &*NODES;
        let found = self.read_other(nodes, "", node.str(), ReadAt::Any).await?.unwrap_or_default();
        for key in TOPOLOGY_LABELS {
            if !found.labels()[key].is_null() {
                object.set(&["metadata", "labels", key], &found.labels()[key]);
            }
        }
        Ok(())
    }
}
