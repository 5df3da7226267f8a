//! The platform that upgrades each node.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use object::{ObjectExt, Value};
use view::View;

use super::data::UpgradeData;
use super::{CHECK, PLATFORM};
use crate::Parameters;
use crate::rule_file::upgrade_data::{NodeUpgrade, Platform, Row};

/// The parameter `upgrade-readiness.platform` names no platform.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct UnknownPlatform(String);

pub struct NodePlatforms<'a> {
    by_node: BTreeMap<&'a str, &'a Row<Platform>>,
    in_use: Vec<&'a Row<Platform>>,
}

impl<'a> NodePlatforms<'a> {
    /// Detects the platforms from the labels of the nodes, unless the parameter `upgrade-readiness.platform` names one.
    pub fn of_cluster(view: &'a View, parameters: &'a Parameters) -> Result<Self, UnknownPlatform> {
        Self::new(
            view,
            UpgradeData::of(parameters.rules()),
            &parameters.of(CHECK.name, CHECK.parameters).text(PLATFORM.name),
        )
    }

    pub(super) fn new(view: &'a View, data: UpgradeData<'a>, chosen: &str) -> Result<Self, UnknownPlatform> {
        let known = data.platforms();
        let default = UpgradeData::platform_of(&known, chosen, &Value::Null).ok_or_else(|| {
            let names: Vec<&str> = known.iter().map(|row| row.name.as_str()).collect();
            UnknownPlatform(document::unknown("platform", chosen, &names))
        })?;
        let of = |node: &'a Value| {
            (node.name(), UpgradeData::platform_of(&known, chosen, node).unwrap_or(default))
        };
        let by_node: BTreeMap<&str, &Row<Platform>> = view.list("nodes").map(of).collect();
        let count = |row: &Row<Platform>| by_node.values().filter(|own| own.name == row.name).count();
        let mut in_use: Vec<&Row<Platform>> = known.iter().copied().filter(|row| count(row) > 0).collect();
        // A managed cluster may also have nodes without a label of its platform, and nodes that are never drained.
        in_use.sort_by_cached_key(|row| {
            (row.name == default.name, row.facts.nodes == NodeUpgrade::PerPod, Reverse(count(row)))
        });
        in_use.extend(by_node.is_empty().then_some(default));
        Ok(Self { by_node, in_use })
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
