//! Makes a plan follow the platform of the cluster, and describes that platform.

use crate::plan::duration_text;
use crate::pod_times::WorkloadTimes;
use crate::runbook::{Emulation, emulation_of};
use crate::waves::drainable;
use crate::{ClusterPart, Plan, PlanError, PlanStep};
use object::{ObjectExt, OrderBy};
use rules::{AfterTimeout, NodePlatforms, NodeUpgrade, Parameters, Platform};
use view::View;

/// The parameter that overrides the detected platform.
pub const PLATFORM_PARAMETER: &str = "upgrade-readiness.platform";

impl Plan {
    /// Sets the parameters of a generated plan, and with them its platform and its drain timeout.
    pub fn with_parameters(mut self, view: &View, mut parameters: Parameters) -> Result<Self, PlanError> {
        let platforms = NodePlatforms::of_cluster(view, &parameters)?;
        // Naming one platform of several would apply it to all nodes.
        self.platform = (platforms.in_use().len() == 1).then(|| platforms.main().name.clone());
        // Without a timeout of the platform, a drain may have to wait for one slow pod after another.
        let default = crate::plan::DRAIN_TIMEOUT + 2 * WorkloadTimes::of_cluster(view).slowest_start();
        self.drain_timeout = platforms.main().facts.drain_timeout.unwrap_or(default);
        self.plan_only_node(view, &platforms);
        if let Some(platform) = &self.platform {
            parameters.set(PLATFORM_PARAMETER, platform).expect("the parameter exists, and is a text");
        }
        Ok(Self { parameters, ..self })
    }

    /// Drains the only node of a cluster if, and only if, its platform first adds a node to which the pods can move.
    fn plan_only_node(&mut self, view: &View, platforms: &NodePlatforms<'_>) {
        let [node] = drainable(view)[..] else { return };
        let is_idle = self.target().is(&self.from.to_string());
        let has_surge = !is_idle && platforms.of(node.name()).is_some_and(|row| row.facts.surge);

        let mut steps = Vec::new();
        for of_minor in self.steps.chunk_by(|one, next| one.to.minor == next.to.minor) {
            steps.extend(of_minor.iter().filter(|step| step.nodes().is_empty()).cloned());
            if has_surge && of_minor.iter().any(|step| step.part == ClusterPart::ApiServers) {
                steps.push(PlanStep::new(ClusterPart::Nodes(vec![node.name().to_owned()]), of_minor[0].to));
            }
        }
        self.steps = steps;
    }

    /// Like [`Self::emulating`], but as the control plane of a cluster allows it. The plan is unchanged if its provider
    /// has no such setting.
    pub fn emulating_on(self, view: &View) -> Result<Self, PlanError> {
        let emulation = emulation_of(view, &NodePlatforms::of_cluster(view, &self.parameters)?);
        let mut plan = if emulation == Emulation::Unavailable { self } else { self.emulating() };

        if emulation == Emulation::EndsBeforeNodes {
            plan.steps.order_by_key(|step| (step.to.minor, !step.nodes().is_empty()));
        }
        Ok(plan)
    }
}

/// Returns the keys of the labels that a new machine does not get from its predecessor.
pub(crate) fn lost_labels<'a>(view: &'a View, node: &str) -> impl Iterator<Item = &'a str> {
    view.get("nodes", "", node).into_iter().flat_map(|node| {
        let keys = node.labels().entries().map(|(key, _)| key.as_str());
        keys.filter(|key| rules::is_label_set_with_kubectl(node, key))
    })
}

/// Returns a paragraph on how the nodes are upgraded.
pub(crate) fn describe(platforms: &NodePlatforms<'_>, plan: &Plan) -> String {
    let titles: Vec<&str> = platforms.in_use().iter().map(|row| row.facts.title.as_str()).collect();
    let nodes = match platforms.main().facts.nodes {
        NodeUpgrade::InPlace => "Nodes are upgraded in place",
        NodeUpgrade::Reimaged => "Nodes are reimaged, and lose their disks",
        NodeUpgrade::Replaced => "Nodes are replaced with new machines",
        NodeUpgrade::PerPod => "Each pod gets a new node when it is next recreated",
        NodeUpgrade::Unknown => {
            "Nodes were simulated as upgraded in place, and the preflight checks warn of what replacing them would lose; \
             name the platform with --platform"
        }
    };
    format!(
        "Platform: {}. {nodes}. A simulated drain may take {}.",
        titles.join(", "),
        report::duration::minutes_and_seconds(plan.drain_timeout)
    )
}

/// Returns why a blocked drain matters on a platform.
pub(crate) fn after_blocked_drain(platform: &Platform) -> String {
    let title = &platform.title;
    let timeout = duration_text(platform.drain_timeout.unwrap_or(crate::plan::DRAIN_TIMEOUT));
    match platform.after_timeout {
        AfterTimeout::Fail => {
            format!("on {title}, the upgrade fails if a node is not drained within {timeout}")
        }
        AfterTimeout::Force => {
            format!("on {title}, pods that are not evicted within {timeout} are deleted, regardless of PDBs")
        }
        AfterTimeout::Wait => {
            "a node must be drained before it is upgraded, so the upgrade hangs at this node".to_owned()
        }
    }
}
