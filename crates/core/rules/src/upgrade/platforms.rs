//! Detects the control plane of a cluster, and the pool of each node.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use object::{ObjectExt, OrderBy, Value};
use view::View;
use view::externally_managed::is_virtual_node;

use super::data::UpgradeData;
use super::pool::Pool;
use super::{CHECK, PLATFORM};
use crate::Parameters;
use crate::rule_file::upgrade_data::{ControlPlane, NodeUpgrade, Platform, Row};

/// The platform and the control plane that have no sign of any other.
const UNKNOWN: &str = "unknown";
const KUBEADM: &str = "kubeadm";
const VIRTUAL_NODE: &str = "virtual-node";
/// The provider IDs of test clusters.
const LOCAL_PROVIDERS: [&str; 2] = ["kind://", "kwok://"];
const CONTROL_PLANE_ROLES: [&str; 2] =
    ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];

/// The parameter `upgrade-readiness.platform`, or a row, names a platform or a control plane that does not exist.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct UnknownPlatform(String);

/// The control plane and the pools of a cluster.
pub struct NodePlatforms<'a> {
    control_planes: Vec<&'a Row<ControlPlane>>,
    pools: Vec<Pool<'a>>,
    chosen: Option<&'a Row<Platform>>,
    /// The index of each node's pool.
    by_node: BTreeMap<&'a str, usize>,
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
        let detector = Detector::new(view, data, chosen)?;
        let pools = detector.pools();

        let mut by_node = BTreeMap::new();
        for (at, pool) in pools.iter().enumerate() {
            by_node.extend(pool.nodes.iter().map(|node| (*node, at)));
        }
        Ok(Self { control_planes: detector.control_planes(), pools, chosen: detector.chosen, by_node })
    }

    /// Returns whether a node has the role of the control plane.
    pub fn is_control_plane(node: &Value) -> bool {
        CONTROL_PLANE_ROLES.iter().any(|role| node.label(role).is_some())
    }

    pub fn control_plane(&self) -> &'a Row<ControlPlane> {
        self.control_planes[0]
    }

    /// Returns whether a cloud provider without a row seems to run the control plane.
    pub fn has_unknown_provider(&self, view: &View) -> bool {
        let is_in_cloud = |node: &Value| {
            let id = node["spec"]["providerID"].str();
            !id.is_empty() && !LOCAL_PROVIDERS.iter().any(|start| id.starts_with(*start))
        };

        self.control_plane().name == UNKNOWN
            && !view.list("nodes").any(Self::is_control_plane)
            && view.list("nodes").any(is_in_cloud)
    }

    /// Returns all rows that describe the control plane, the most specific first: a user's own may refine a provider's.
    pub fn control_plane_rows(&self) -> &[&'a Row<ControlPlane>] {
        &self.control_planes
    }

    /// Returns the platform that the user has named, or the one that all pools share.
    pub fn common_platform(&self) -> Option<&'a str> {
        let first = self.pools[0].base;
        let is_shared = self.pools.iter().all(|pool| pool.is(first) || pool.is(VIRTUAL_NODE));

        self.chosen.map(|row| row.name.as_str()).or(is_shared.then_some(first))
    }

    /// Returns the pools, first those of the known platform with the most machines. A cluster without nodes has one empty pool.
    pub fn pools(&self) -> &[Pool<'a>] {
        &self.pools
    }

    pub fn pools_mut(&mut self) -> impl Iterator<Item = &mut Pool<'a>> {
        self.pools.iter_mut()
    }

    pub fn of(&self, node: &str) -> Option<&Pool<'a>> {
        self.by_node.get(node).map(|at| &self.pools[*at])
    }

    /// Like [`Self::of`], but a node that only a simulation has belongs to the first pool.
    pub fn of_simulated(&self, node: &str) -> &Pool<'a> {
        self.of(node).unwrap_or(&self.pools[0])
    }

    pub fn upgrade_of(&self, node: &str) -> Option<NodeUpgrade> {
        self.of(node).map(Pool::upgrade)
    }
}

struct Detector<'a> {
    view: &'a View,
    platforms: Vec<&'a Row<Platform>>,
    control_planes: Vec<&'a Row<ControlPlane>>,
    chosen: Option<&'a Row<Platform>>,
    /// The platform of the nodes that have no sign.
    default: &'a Row<Platform>,
    nodes: Vec<DetectedNode<'a>>,
}

struct DetectedNode<'a> {
    object: &'a Value,
    /// The first platform of which the node has a sign.
    by_signs: Option<&'a Row<Platform>>,
}

impl<'a> Detector<'a> {
    fn new(view: &'a View, data: UpgradeData<'a>, chosen: &str) -> Result<Self, UnknownPlatform> {
        let platforms = data.platforms();
        let control_planes = data.control_planes();

        for row in &platforms {
            let in_row = |error| UnknownPlatform(format!("the row {:?}: {error}", row.name));
            if let Some(name) = &row.facts.variant_of {
                named(&platforms, "platform", name).map_err(in_row)?;
            }
            if let Some(name) = &row.facts.control_plane {
                named(&control_planes, "control plane", name).map_err(in_row)?;
            }
        }

        let chosen = (!chosen.is_empty()).then(|| named(&platforms, "platform", chosen)).transpose()?;
        let default = named(&platforms, "platform", UNKNOWN)?;
        let mut detector = Self { view, platforms, control_planes, chosen, default, nodes: Vec::new() };

        for object in view.list("nodes") {
            let by_signs = detector.bases().find(|row| row.facts.has_node(object));
            detector.nodes.push(DetectedNode { object, by_signs });
        }

        // A worker may lack the signs of its installer, which the control plane then shows.
        let of_cluster = || detector.bases().find(|row| row.facts.signs.match_cluster(view));
        let default = detector.of_control_plane_nodes().or_else(of_cluster).unwrap_or(default);
        Ok(Self { default, ..detector })
    }

    /// Returns the platforms that are no variant of another.
    fn bases(&self) -> impl Iterator<Item = &'a Row<Platform>> {
        self.platforms.iter().copied().filter(|row| row.facts.variant_of.is_none())
    }

    fn of_control_plane_nodes(&self) -> Option<&'a Row<Platform>> {
        let mut nodes = self.nodes.iter().filter(|node| NodePlatforms::is_control_plane(node.object));
        nodes.find_map(|node| node.by_signs)
    }

    /// Returns the variant of a platform that a node has. Only earlier rows count, so a user's row also replaces the variants.
    fn refined(&self, base: &'a Row<Platform>, node: &Value) -> &'a Row<Platform> {
        let mut earlier = self.platforms.iter().copied().take_while(|row| row.name != base.name);
        earlier
            .find(|row| row.facts.variant_of.as_ref() == Some(&base.name) && row.facts.has_node(node))
            .unwrap_or(base)
    }

    fn base_of(&self, platform: &'a Row<Platform>) -> &'a Row<Platform> {
        let mut rows = self.platforms.iter().copied();
        rows.find(|row| platform.facts.variant_of.as_ref() == Some(&row.name)).unwrap_or(platform)
    }

    fn pools(&self) -> Vec<Pool<'a>> {
        let mut pools: BTreeMap<(&str, &str), Pool<'a>> = BTreeMap::new();

        for &DetectedNode { object: node, by_signs } in &self.nodes {
            // No installer upgrades a virtual node.
            let chosen = self.chosen.filter(|_| !is_virtual_node(node));
            let platform = self.refined(chosen.or(by_signs).unwrap_or(self.default), node);

            let pool = Pool::new(platform, self.base_of(platform), Some(node));
            pools.entry((pool.name, &platform.name)).or_insert(pool).nodes.push(node.name());
        }

        let mut pools: Vec<Pool<'a>> = pools.into_values().collect();
        if pools.is_empty() {
            let platform = self.chosen.unwrap_or(self.default);
            pools.push(Pool::new(platform, self.base_of(platform), None));
        }

        let mut sizes: BTreeMap<&str, usize> = BTreeMap::new();
        for pool in &mut pools {
            pool.read_settings(self.view);
            *sizes.entry(pool.base).or_default() += pool.nodes.len();
        }

        pools.order_by_key(|pool| {
            let upgrade = pool.upgrade();
            let row = self.platforms.iter().position(|row| row.name == pool.base);
            (upgrade == NodeUpgrade::PerPod, upgrade == NodeUpgrade::Unknown, Reverse(sizes[pool.base]), row)
        });
        pools
    }

    /// Returns the known control plane that the nodes of a platform imply. Karpenter, for example, implies none.
    fn implied_by(&self, platform: &'a Row<Platform>) -> Option<&'a Row<ControlPlane>> {
        [platform, self.base_of(platform)].into_iter().find_map(|platform| {
            let name = platform.facts.control_plane.as_ref().unwrap_or(&platform.name);
            self.control_planes.iter().copied().find(|row| row.name == *name && row.name != UNKNOWN)
        })
    }

    /// Returns the rows that fit the control plane, by the strength of their evidence. The number of nodes plays no part.
    fn control_planes(&self) -> Vec<&'a Row<ControlPlane>> {
        let view = self.view;
        let mut in_use = BTreeMap::new();
        for node in &self.nodes {
            let platform = self.refined(node.by_signs.unwrap_or(self.default), node.object);
            in_use.insert(self.platforms.iter().position(|row| row.name == platform.name), platform);
        }

        let of_nodes = self.of_control_plane_nodes().into_iter().chain(in_use.values().copied());
        let mut found: Vec<_> = of_nodes.filter_map(|platform| self.implied_by(platform)).collect();

        let mut marked = self.control_planes.clone();
        marked.retain(|row| {
            let signs = &row.facts.signs;
            signs.match_cluster(view) || view.list("nodes").any(|node| signs.match_node(node))
        });
        found.extend(&marked);

        // A provider without a row may use an installer that its users cannot run.
        if found.is_empty() && in_use.values().all(|platform| platform.name != UNKNOWN) {
            found.extend(self.implied_by(self.default));
        }

        // Plans of earlier releases name kubeadm for every self-managed cluster.
        let chosen = self.chosen.and_then(|platform| self.implied_by(platform));
        let chosen = chosen.filter(|row| row.name != KUBEADM || marked.is_empty());

        let unknown = self.control_planes.iter().copied().filter(|row| row.name == UNKNOWN);
        chosen.into_iter().chain(found).chain(unknown).collect()
    }
}

fn named<'a, T>(rows: &[&'a Row<T>], what: &str, name: &str) -> Result<&'a Row<T>, UnknownPlatform> {
    rows.iter().copied().find(|row| row.name == name).ok_or_else(|| {
        let names: Vec<&str> = rows.iter().map(|row| row.name.as_str()).collect();
        UnknownPlatform(document::unknown(what, name, &names))
    })
}
