//! Flags and feature gates of Kubernetes components that the next version rejects.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value, yaml};
use report::Evidence;
use schema::{feature_gate, is_feature_gate};
use view::externally_managed::is_virtual_kubelet;
use view::is_static_pod;

use super::Upgrade;
use super::command_lines::{CommandLine, command_lines};
use crate::context::CheckContext;
use crate::nodes::{BEHIND_MAX, minor};
use crate::{ControlPlane, Row, codes};

/// kubeadm's ConfigMaps with component configuration: name, key and component.
const CONFIGURATIONS: [(&str, &str, &str); 2] =
    [("kubelet-config", "kubelet", "kubelet"), ("kube-proxy", "config.conf", "kube-proxy")];

/// Gates that upstream's lists of 1.32 to 1.35 call by their Go constants: the name that users set, and the constant.
const LISTED_AS: [(&str, &str); 2] = [
    ("CustomCPUCFSQuotaPeriod", "CPUCFSQuotaPeriod"),
    ("RuntimeClassInImageCriApi", "RuntimeClassInImageCriAPI"),
];

pub(super) fn judge(context: &mut CheckContext<'_>, upgrade: Upgrade) {
    let view = context.view();
    // A component has one pod per control plane node, and gets one finding.
    let mut seen = BTreeSet::new();
    let is_of_component = |line: &CommandLine<'_>| {
        line.is_certain && (line.object.kind() != "Pod" || is_static_pod(line.object))
    };
    for line in command_lines(view).into_iter().filter(is_of_component) {
        let lists = line.arguments.iter().filter_map(|word| word.strip_prefix("--feature-gates="));
        let gates = lists.flat_map(|list| list.split(',')).filter_map(|gate| gate.split_once('='));
        let gates = gates.map(|(name, on)| (name.trim().to_owned(), on.trim() == "true"));

        let new = gates.filter(|gate| seen.insert((line.component, gate.clone()))).collect();
        refused(context, upgrade, line.object, line.component, new);
    }

    for (name, key, component) in CONFIGURATIONS {
        let Some(config) = view.get("configmaps", "kube-system", name) else { continue };
        let Ok(settings) = yaml::parse(config["data"][key].str()) else {
            context.error(format!("ConfigMap kube-system/{name}: key {key:?} is not valid YAML"));
            continue;
        };
        let gates = settings["featureGates"].entries().map(|(name, on)| (name.to_string(), on.bool()));
        refused(context, upgrade, config, component, gates.collect());
    }
}

pub(super) fn old_kubelets(
    context: &mut CheckContext<'_>,
    upgrade: Upgrade,
    control_plane: &Row<ControlPlane>,
) {
    // The version skew policy allows kubelets older than 1.25 to be only two minor versions behind.
    let to = u64::from(upgrade.to.minor);
    let upstream = if to < 28 { 2 } else { BEHIND_MAX };
    let ControlPlane { title: provider, kubelet_skew, .. } = &control_plane.facts;
    let oldest = to.saturating_sub(upstream.min(*kubelet_skew));
    let product = if *kubelet_skew < upstream { provider.as_str() } else { "Kubernetes" };

    for node in context.view().list("nodes").filter(|node| !is_virtual_kubelet(node)) {
        let version = node["status"]["nodeInfo"]["kubeletVersion"].str();
        let Some(own) = minor(version).filter(|own| *own < oldest) else { continue };

        let title = format!(
            "kubelet 1.{own} is too old for {product} {}, which requires kubelet 1.{oldest} or later",
            upgrade.to
        );
        let evidence = Evidence::new("/status/nodeInfo/kubeletVersion", version)
            .expected(format!("1.{oldest} or later"));
        let finding = context.finding(codes::UPGRADE_KUBELET_TOO_OLD, node, title).evidence(evidence);
        context.report(finding.remedy(kubelet_remedy(node.name(), oldest, upgrade)));
    }
}

/// A kubelet must not be newer than the current API server, nor too old for the next one.
fn kubelet_remedy(node: &str, oldest: u64, upgrade: Upgrade) -> String {
    let current = u64::from(upgrade.from.minor);
    if oldest > current {
        return format!(
            "upgrade the control plane one minor version at a time, and upgrade the kubelet on \
             {node} to 1.{oldest} or later before the control plane reaches {}",
            upgrade.to
        );
    }
    let versions = if oldest == current {
        format!("1.{current}")
    } else {
        format!("a version from 1.{oldest} to 1.{current}")
    };
    format!("upgrade the kubelet on {node} to {versions} before you upgrade the control plane")
}

/// Reports feature gates that the next version has removed or locked to another value.
fn refused(
    context: &mut CheckContext<'_>,
    upgrade: Upgrade,
    object: &Value,
    component: &str,
    gates: BTreeMap<String, bool>,
) {
    let Some((_, to)) = upgrade.tables() else { return };
    for (name, on) in gates.iter().filter(|(name, _)| is_feature_gate(name)) {
        let constant = LISTED_AS.iter().find(|(gate, _)| gate == name);
        let title = match feature_gate(name, to).or_else(|| feature_gate(constant?.1, to)) {
            None => format!(
                "{component} sets feature gate {name}, which does not exist in Kubernetes {}",
                upgrade.to
            ),
            Some(gate) if gate.locked && gate.on != *on => {
                format!(
                    "{component} sets feature gate {name}={on}, but Kubernetes {} locks the gate to {}",
                    upgrade.to, gate.on
                )
            }
            Some(_) => continue,
        };
        let evidence = Evidence::new("featureGates", format!("{name}={on}"));
        let finding = context.finding(codes::UPGRADE_GATE_REFUSED, object, title).evidence(evidence);
        context.report(finding.about([component, name]));
    }
}
