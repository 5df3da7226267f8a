//! TaintNodesByCondition and PodTopologyLabels.

use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::status::StatusError;
use object::{GroupResource, ObjectExt, Value, value};

/// The labels of nodes that pods inherit.
const TOPOLOGY_LABELS: [&str; 2] = ["topology.kubernetes.io/zone", "topology.kubernetes.io/region"];

impl<D: Driver> Call<'_, D> {
    /// Nothing is scheduled to a node before its controller has seen that it is ready.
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

    /// Labels a new pod that has its node already, or a binding, whose labels go to the pod.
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
        let nodes = GroupResource::new("", "nodes");
        let found = self.read_other(&nodes, "", node.str(), ReadAt::Any).await?.unwrap_or_default();
        for key in TOPOLOGY_LABELS {
            if !found.labels()[key].is_null() {
                object.set(&["metadata", "labels", key], &found.labels()[key]);
            }
        }
        Ok(())
    }
}
