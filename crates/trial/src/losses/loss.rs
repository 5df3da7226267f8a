//! The losses that a cluster can suffer, and the timers that decide how soon it recovers.

use super::roles::{self, Webhook};
use super::workloads::{WorkloadId, Workloads};
use controlplane::constants::NODE_EVICTION_QPS;
use object::{CollectMap, ObjectExt, Value};
use report::ObjectRef;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;
use view::View;

/// How long after the loss a cloud controller manager deletes the Node of a machine that no longer exists.
pub(super) const NODE_DELETED: Duration = Duration::from_secs(120);
/// The `providerID` prefixes of the clouds that delete such Nodes.
const CLOUDS: [&str; 9] =
    ["aws:", "azure:", "digitalocean:", "gce:", "hcloud:", "ibm:", "linode:", "ocid1.", "openstack:"];
const ZONE_LABELS: [&str; 2] = ["topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Node,
    Zone,
    Webhook,
}

impl Kind {
    pub(super) fn noun(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Zone => "zone",
            Self::Webhook => "webhook",
        }
    }

    /// Returns the name of its check in reports.
    pub(super) fn check(self) -> String {
        format!("{}-loss", self.noun())
    }
}

/// One failure that lasts until an operator intervenes.
pub(super) struct Loss<'a> {
    pub(super) kind: Kind,
    pub(super) name: &'a str,
    /// The Node, the first Node of a zone, or the configuration of a webhook.
    pub(super) object: ObjectRef,
    /// The machines that lose power.
    pub(super) nodes: Vec<&'a Value>,
    /// The webhooks that lose their pods.
    pub(super) webhooks: Vec<&'a Value>,
    /// The Ready pods that are lost.
    pub(super) pods: BTreeMap<WorkloadId, Vec<&'a Value>>,
}

impl<'a> Loss<'a> {
    pub(super) fn of_node(node: &'a Value, workloads: &Workloads<'a>) -> Self {
        Self::of_nodes(Kind::Node, node.name(), vec![node], workloads)
    }

    pub(super) fn of_nodes(
        kind: Kind,
        name: &'a str,
        nodes: Vec<&'a Value>,
        workloads: &Workloads<'a>,
    ) -> Self {
        let pods = workloads.on_nodes(&nodes);
        Self { kind, name, object: ObjectRef::of(nodes[0]), nodes, webhooks: Vec::new(), pods }
    }

    /// Returns one loss for the webhooks that share their pods, and the names of those whose pods are unknown.
    pub(super) fn of_webhooks(view: &'a View, workloads: &Workloads<'a>) -> (Vec<Self>, BTreeSet<&'a str>) {
        let mut losses: Vec<Self> = Vec::new();
        let mut unknown = BTreeSet::new();

        for Webhook { configuration, webhook, backends } in roles::blocking_webhooks(view) {
            let name = webhook["name"].str();
            let ids = backends.iter().filter_map(|backend| workloads.find(backend));
            let pods: BTreeMap<_, _> = ids.map(|id| (id, workloads.all[id].pods.clone())).collect_map();

            if pods.is_empty() {
                unknown.insert(name);
            } else if let Some(loss) = losses.iter_mut().find(|loss| loss.pods.keys().eq(pods.keys())) {
                loss.webhooks.push(webhook);
            } else {
                let object = ObjectRef::of(configuration);
                losses.push(Self {
                    kind: Kind::Webhook,
                    name,
                    object,
                    nodes: Vec::new(),
                    webhooks: vec![webhook],
                    pods,
                });
            }
        }
        (losses, unknown)
    }

    pub(super) fn deletes_nodes(&self) -> bool {
        self.nodes.iter().all(|node| is_in_cloud(node))
    }

    /// Returns how much later the pods of the last node are evicted than those of the first.
    pub(super) fn eviction_spread(&self) -> Duration {
        if self.deletes_nodes() { Duration::ZERO } else { taint_delay(self.nodes.len() - 1) }
    }

    pub(super) fn pod_count(&self) -> usize {
        self.pods.values().map(Vec::len).sum()
    }
}

impl fmt::Display for Loss<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            Kind::Webhook => write!(f, "every pod of webhook {}", self.name),
            kind => write!(f, "{} {}", kind.noun(), self.name),
        }
    }
}

/// Groups the nodes that have a zone.
pub(super) fn zones<'a>(nodes: &[&'a Value]) -> BTreeMap<&'a str, Vec<&'a Value>> {
    let mut zones: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();

    for node in nodes {
        if let Some(zone) = ZONE_LABELS.iter().find_map(|key| node.label(key)) {
            zones.entry(zone).or_default().push(node);
        }
    }
    zones
}

/// Returns how long a node waits for its taint behind others of its zone.
pub(super) fn taint_delay(nodes_ahead: usize) -> Duration {
    Duration::from_secs_f64(nodes_ahead as f64 / NODE_EVICTION_QPS)
}

/// Returns whether the Node is deleted when its machine is gone.
pub(super) fn is_in_cloud(node: &Value) -> bool {
    CLOUDS.iter().any(|prefix| node["spec"]["providerID"].str().starts_with(prefix))
}
