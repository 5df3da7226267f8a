//! The zone and region labels of PVs, which older provisioners set instead of a node affinity (`volumezone`).

use crate::placement::node::NodeInfo;
use crate::placement::profile::{Behavior, Profile};
use crate::placement::rejection::Rejection;
use object::{ObjectExt, Value};

pub(super) const ZONE: &str = "topology.kubernetes.io/zone";
pub(super) const REGION: &str = "topology.kubernetes.io/region";
pub(super) const BETA_ZONE: &str = "failure-domain.beta.kubernetes.io/zone";
pub(super) const BETA_REGION: &str = "failure-domain.beta.kubernetes.io/region";

/// Each label of a PV, and the label that a node may have instead.
const LABELS: [(&str, &str); 4] = [(BETA_ZONE, ZONE), (BETA_REGION, REGION), (ZONE, ZONE), (REGION, REGION)];

/// The labels that a pod's PVs have, each with its values.
#[derive(Default)]
pub(super) struct Zones(Vec<((&'static str, &'static str), Vec<String>)>);

impl Zones {
    pub(super) fn add(&mut self, volume: &Value) {
        for labels in LABELS {
            let Some(text) = volume.label(labels.0) else { continue };

            // A regional disk lists its zones. Upstream ignores a list with an empty item.
            let values: Vec<String> = text.split("__").map(str::to_owned).collect();
            if !values.iter().any(String::is_empty) {
                self.0.push((labels, values));
            }
        }
    }

    pub(super) fn check(&self, node: &NodeInfo, profile: &Profile) -> Result<(), Rejection> {
        let node = &node.node;
        let matches = self.0.iter().all(|((label, newer), values)| {
            let found = node.label(label).or_else(|| node.label(newer));
            found.is_some_and(|found| values.iter().any(|value| value == found))
        });

        // The nodes of a cluster with one zone may have none of the labels.
        let has_labels = || LABELS.iter().any(|(label, _)| node.label(label).is_some());
        if !matches && has_labels() && profile.has(Behavior::VolumeZone) {
            return Err(Rejection::VolumeZone);
        }
        Ok(())
    }
}
