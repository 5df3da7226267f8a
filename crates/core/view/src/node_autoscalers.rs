//! Recognizes the programs that add nodes for Pending pods
//! (<https://kubernetes.io/docs/concepts/cluster-administration/node-autoscaling/>).

use crate::View;
use object::{ObjectExt, Value};

/// Karpenter's NodePools, in any version.
pub const NODE_POOLS: &str = "nodepools.karpenter.sh";
const STATUS: &str = "cluster-autoscaler-status";

/// A program that adds nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeAutoscaler {
    /// Also EKS Auto Mode and AKS node auto-provisioning, which run it outside the cluster.
    Karpenter,
    ClusterAutoscaler,
}

impl NodeAutoscaler {
    pub const ALL: [Self; 2] = [Self::Karpenter, Self::ClusterAutoscaler];

    /// Returns whether a cluster shows any sign of this autoscaler.
    pub fn is_installed(self, view: &View) -> bool {
        let has_controller = || self.controllers(view).next().is_some();
        if self == Self::ClusterAutoscaler {
            return has_controller() || cluster_autoscaler_status(view).is_some();
        }

        let would_list_pools = view.listed(NODE_POOLS).is_ok()
            && view.get("customresourcedefinitions.apiextensions.k8s.io", "", NODE_POOLS).is_some();
        view.count(NODE_POOLS) > 0
            || view.list("nodes").any(|node| karpenter_pool(node).is_some())
            || !would_list_pools && has_controller()
    }

    /// Returns the Deployments that run this autoscaler, or its pods if the view has no Deployments.
    pub fn controllers(self, view: &View) -> impl Iterator<Item = &Value> {
        let resource = if view.count("deployments.apps") > 0 { "deployments.apps" } else { "pods" };
        view.list(resource).filter(move |object| self.is_run_by(object))
    }

    /// Returns whether a Deployment or a pod runs this autoscaler.
    pub fn is_run_by(self, object: &Value) -> bool {
        let name = object.name();
        let has_image = |part: &str| containers(object).iter().any(|of| of["image"].str().contains(part));

        match self {
            Self::Karpenter => {
                let hash = object.label("pod-template-hash");
                let workload = hash.and_then(|hash| name.split(hash).next()?.strip_suffix('-'));
                workload.unwrap_or(name).rsplit('-').next() == Some("karpenter")
                    || has_image("karpenter/controller")
            }
            // Every OpenShift cluster has cluster-autoscaler-operator, which adds no nodes itself.
            Self::ClusterAutoscaler => {
                name.contains("cluster-autoscaler") && !name.contains("cluster-autoscaler-operator")
                    || has_image("/cluster-autoscaler:")
            }
        }
    }
}

/// Returns the containers of a pod or a Deployment.
pub fn containers(object: &Value) -> &[Value] {
    let pod = if object.kind() == "Pod" { object } else { &object["spec"]["template"] };
    pod["spec"]["containers"].items()
}

/// Returns the name of the Karpenter NodePool that created a node, or of its predecessor, the Provisioner.
pub fn karpenter_pool(node: &Value) -> Option<&str> {
    node.label("karpenter.sh/nodepool").or_else(|| node.label("karpenter.sh/provisioner-name"))
}

/// Returns the ConfigMap in which Cluster Autoscaler lists its node groups.
pub fn cluster_autoscaler_status(view: &View) -> Option<&Value> {
    let own_namespaces = NodeAutoscaler::ClusterAutoscaler.controllers(view).map(ObjectExt::namespace);
    own_namespaces.chain(["kube-system"]).find_map(|namespace| view.get("configmaps", namespace, STATUS))
}
