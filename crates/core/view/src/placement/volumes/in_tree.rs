//! The in-tree volume plugins whose disks the scheduler counts for a CSI driver (`k8s.io/csi-translation-lib`).

use super::zone::{BETA_REGION, BETA_ZONE, REGION, ZONE};
use object::{ObjectExt, Value, value};

/// On a CSINode: the in-tree plugins that its kubelet has replaced by CSI drivers.
const MIGRATED_PLUGINS: &str = "storage.alpha.kubernetes.io/migrated-plugins";

pub(super) struct Plugin {
    /// The field of a volume or of a PV's spec.
    pub(super) source: &'static str,
    /// The field of the source that identifies the disk.
    id: &'static str,
    pub(super) name: &'static str,
    pub(super) driver: &'static str,
    /// The driver's label for zones, if it replaces the usual one in a PV's node affinity.
    zone_label: Option<&'static str>,
}

pub(super) static PLUGINS: [Plugin; 5] = [
    Plugin {
        source: "awsElasticBlockStore",
        id: "volumeID",
        name: "kubernetes.io/aws-ebs",
        driver: "ebs.csi.aws.com",
        zone_label: Some("topology.ebs.csi.aws.com/zone"),
    },
    Plugin {
        source: "azureDisk",
        id: "diskURI",
        name: "kubernetes.io/azure-disk",
        driver: "disk.csi.azure.com",
        zone_label: None,
    },
    Plugin {
        source: "cinder",
        id: "volumeID",
        name: "kubernetes.io/cinder",
        driver: "cinder.csi.openstack.org",
        zone_label: Some("topology.cinder.csi.openstack.org/zone"),
    },
    Plugin {
        source: "gcePersistentDisk",
        id: "pdName",
        name: "kubernetes.io/gce-pd",
        driver: "pd.csi.storage.gke.io",
        zone_label: Some("topology.gke.io/zone"),
    },
    Plugin {
        source: "portworxVolume",
        id: "volumeID",
        name: "kubernetes.io/portworx-volume",
        driver: "pxd.portworx.com",
        zone_label: None,
    },
];

fn plugin_of(sources: &Value) -> Option<&'static Plugin> {
    PLUGINS.iter().find(|plugin| !sources[plugin.source].is_null())
}

/// Returns the CSI driver and the disk of a pod's volume or a PV's spec.
pub(super) fn disk(sources: &Value) -> Option<(&'static str, &str)> {
    let plugin = plugin_of(sources)?;
    let id = sources[plugin.source][plugin.id].str();

    // An EBS volume is written `vol-1` or `aws://zone/vol-1`.
    let short = id.strip_prefix("aws://").and_then(|path| path.rsplit('/').next());
    Some((plugin.driver, short.unwrap_or(id)))
}

/// Returns whether a node uses the CSI driver for an in-tree PV.
pub(super) fn is_migrated_on(volume: &Value, csi_node: Option<&Value>) -> bool {
    let migrated = csi_node.and_then(|csi_node| csi_node.annotation(MIGRATED_PLUGINS)).unwrap_or_default();
    plugin_of(&volume["spec"]).is_some_and(|plugin| migrated.split(',').any(|name| name == plugin.name))
}

/// Returns an in-tree PV with the labels of its CSI driver in its node affinity (`translateTopologyFromInTreeToCSI`).
pub(super) fn with_csi_topology(volume: &Value) -> Option<Value> {
    const TERMS: [&str; 4] = ["spec", "nodeAffinity", "required", "nodeSelectorTerms"];

    let zone_label = plugin_of(&volume["spec"])?.zone_label?;
    let mut terms = volume.at(&TERMS).items().to_vec();
    let mut has_zone = false;
    for term in &mut terms {
        for rule in term.slot(&["matchExpressions"]).items_mut().unwrap_or_default() {
            match rule["key"].str() {
                ZONE | BETA_ZONE => {
                    rule.set(&["key"], zone_label);
                    has_zone = true;
                }
                BETA_REGION => rule.set(&["key"], REGION),
                _ => {}
            }
        }
    }

    // Otherwise the zones in the PV's labels become a requirement.
    if let Some(zones) = volume.label(ZONE).or_else(|| volume.label(BETA_ZONE)).filter(|_| !has_zone) {
        let rule =
            value!({"key": zone_label, "operator": "In", "values": zones.split("__").collect::<Vec<_>>()});
        terms.resize(terms.len().max(1), Value::map());
        for term in &mut terms {
            term.push(&["matchExpressions"], &rule);
        }
    }

    (!terms.is_empty()).then(|| volume.clone().with(&TERMS, terms))
}
