//! The platform that upgrades each node.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use object::{CollectMap, ObjectExt, OrderBy, Value};
use view::View;
use view::externally_managed::is_virtual_node;

use super::data::UpgradeData;
use super::{CHECK, PLATFORM};
use crate::Parameters;
use crate::rule_file::upgrade_data::{NodeUpgrade, Platform, Row};

/// The platform of nodes that have no sign of any other.
const UNKNOWN: &str = "unknown";
const CONTROL_PLANE_ROLES: [&str; 2] =
    ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];

/// The parameter `upgrade-readiness.platform` names no platform.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct UnknownPlatform(String);

pub struct NodePlatforms<'a> {
    by_node: BTreeMap<&'a str, &'a Row<Platform>>,
    in_use: Vec<&'a Row<Platform>>,
}

impl<'a> NodePlatforms<'a> {
    /// Detects the platforms of the nodes, unless the parameter `upgrade-readiness.platform` names one.
    pub fn of_cluster(view: &'a View, parameters: &'a Parameters) -> Result<Self, UnknownPlatform> {
        Self::new(
            view,
            UpgradeData::of(parameters.rules()),
            &parameters.of(CHECK.name, CHECK.parameters).text(PLATFORM.name),
        )
    }

    pub(super) fn new(view: &'a View, data: UpgradeData<'a>, chosen: &str) -> Result<Self, UnknownPlatform> {
        let known = data.platforms();
        let named = |name: &str| {
            known.iter().copied().find(|row| row.name == name).ok_or_else(|| {
                let names: Vec<&str> = known.iter().map(|row| row.name.as_str()).collect();
                UnknownPlatform(document::unknown("platform", name, &names))
            })
        };
        let chosen = (!chosen.is_empty()).then(|| named(chosen)).transpose()?;
        let of_node =
            |node: &Value| chosen.or_else(|| known.iter().copied().find(|row| row.facts.has_node(node)));

        // A worker may lack the signs of its installer, which the control plane then shows.
        let of_cluster = chosen
            .or_else(|| view.list("nodes").filter(|node| Self::is_control_plane(node)).find_map(&of_node))
            .or_else(|| known.iter().copied().find(|row| row.facts.signs.match_cluster(view)));
        let default = of_cluster.map_or_else(|| named(UNKNOWN), Ok)?;

        // No installer upgrades a virtual kubelet.
        let platform = |node: &'a Value| {
            let row = of_node(node).or_else(|| (!is_virtual_node(node)).then_some(default))?;
            Some((node.name(), row))
        };
        let by_node: BTreeMap<&str, &Row<Platform>> = view.list("nodes").filter_map(platform).collect_map();

        let count = |row: &Row<Platform>| by_node.values().filter(|own| own.name == row.name).count();
        let mut in_use: Vec<&Row<Platform>> = known.iter().copied().filter(|row| count(row) > 0).collect();
        // A managed cluster may also have nodes of an unknown platform, and nodes that are never drained.
        in_use.order_by_key(|row| {
            let nodes = row.facts.nodes;
            (nodes == NodeUpgrade::Unknown, nodes == NodeUpgrade::PerPod, Reverse(count(row)))
        });
        in_use.extend(by_node.is_empty().then_some(default));

        Ok(Self { by_node, in_use })
    }

    /// Returns whether a node has the role of the control plane.
    pub fn is_control_plane(node: &Value) -> bool {
        CONTROL_PLANE_ROLES.iter().any(|role| node.label(role).is_some())
    }

    /// Returns the platform that an upgrade plan follows.
    pub fn main(&self) -> &'a Row<Platform> {
        self.in_use[0]
    }

    /// Returns the platforms of the nodes, the main one first.
    pub fn in_use(&self) -> &[&'a Row<Platform>] {
        &self.in_use
    }

    pub fn of(&self, node: &str) -> Option<&'a Row<Platform>> {
        self.by_node.get(node).copied()
    }

    pub(super) fn upgrade_of(&self, node: &str) -> Option<NodeUpgrade> {
        self.of(node).map(|row| row.facts.nodes)
    }
}
