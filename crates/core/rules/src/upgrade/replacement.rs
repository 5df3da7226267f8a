//! What is lost where an upgrade replaces the machines: their disks, their names, and labels that were set by hand.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value};
use report::{Code, ObjectRef, Outcome};
use view::View;

use super::data::NodeUpgrade;
use super::is_static;
use super::platforms::NodePlatforms;
use crate::context::CheckContext;
use crate::format::listed;
use crate::workload::{self, DesiredState, Template, templates};

const HOSTNAME: &str = "kubernetes.io/hostname";
/// Host directories that have no application data.
const SYSTEM_PATHS: [&str; 15] = [
    "/boot",
    "/dev",
    "/etc",
    "/lib",
    "/opt/cni",
    "/proc",
    "/run",
    "/sys",
    "/tmp",
    "/usr",
    "/var/lib/containerd",
    "/var/lib/docker",
    "/var/lib/kubelet",
    "/var/log",
    "/var/run",
];

pub(super) fn judge(context: &mut CheckContext<'_>, platforms: &NodePlatforms<'_>) {
    let loses_disk = |node: &&Value| {
        matches!(platforms.upgrade_of(node.name()), Some(NodeUpgrade::Replaced | NodeUpgrade::Reimaged))
    };
    let nodes: Vec<&Value> = context.view().list("nodes").filter(loses_disk).collect();
    if nodes.is_empty() {
        return;
    }
    local_data(context, &nodes);
    let renamed =
        nodes.iter().filter(|node| platforms.upgrade_of(node.name()) == Some(NodeUpgrade::Replaced));
    let names: BTreeSet<&str> =
        renamed.flat_map(|node| [node.name()].into_iter().chain(node.label(HOSTNAME))).collect();
    let manual = manual_labels(&nodes);
    for template in templates(context.view())
        .filter(|of| matches!(of.wants, DesiredState::Pods | DesiredState::Sometimes))
    {
        let hosts =
            required_values(&template, HOSTNAME).into_iter().chain(template.spec["nodeName"].as_str());
        let hosts: Vec<&str> = hosts.chain(required_values(&template, "metadata.name")).collect();
        if !hosts.is_empty() && hosts.iter().all(|host| names.contains(host)) {
            let title = format!(
                "can run only on {}, which the upgrade replaces with a node of another name",
                listed(&hosts)
            );
            context.report(context.finding(Code::UPGRADE_POD_PINNED, template.workload, title));
        }
        let is_needed = |(key, value): &&(&str, &str)| required_values(&template, key).contains(value);
        let needed: Vec<String> =
            manual.iter().filter(is_needed).map(|(key, value)| format!("{key}={value}")).collect();
        if !needed.is_empty() {
            let title = format!(
                "selects nodes by {}, which was set with kubectl; new nodes will not have it",
                listed(&needed)
            );
            context.report(context.finding(Code::UPGRADE_NODE_LABEL_LOST, template.workload, title));
        }
    }
}

/// Returns the values of which a node must have one, for a label or a field. Empty if any value will do.
fn required_values<'a>(template: &Template<'a>, key: &str) -> Vec<&'a str> {
    if let Some(value) = template.spec["nodeSelector"][key].as_str() {
        return vec![value];
    }
    let required =
        &template.spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    let of_term = |term: &'a Value| {
        let mut requirements = term["matchExpressions"].items().iter().chain(term["matchFields"].items());
        requirements.find(|of| of["key"] == key && of["operator"] == "In").map(|of| of["values"].items())
    };
    // The terms are alternatives.
    let values: Option<Vec<&[Value]>> = required["nodeSelectorTerms"].items().iter().map(of_term).collect();
    values.into_iter().flatten().flatten().map(Value::str).collect()
}

/// Returns the labels that `managedFields` attribute to kubectl on every node that has them.
fn manual_labels<'a>(nodes: &[&'a Value]) -> BTreeSet<(&'a str, &'a str)> {
    let mut labels: BTreeMap<(&str, &str), bool> = BTreeMap::new();
    for node in nodes {
        let managers = node["metadata"]["managedFields"].items().iter();
        let of_kubectl: Vec<&Value> =
            managers.filter(|entry| entry["manager"].str().starts_with("kubectl")).collect();
        for (key, value) in node.labels().entries() {
            let owns = |entry: &&Value| {
                entry["fieldsV1"]["f:metadata"]["f:labels"].get(&format!("f:{key}")).is_some()
            };
            *labels.entry((key.as_str(), value.str())).or_insert(true) &= of_kubectl.iter().any(owns);
        }
    }
    labels.into_iter().filter(|(_, is_manual)| *is_manual).map(|(label, _)| label).collect()
}

fn local_data(context: &mut CheckContext<'_>, nodes: &[&Value]) {
    let view = context.view();
    // By workload, and by whether the data is in PVCs.
    let mut lost: BTreeMap<(ObjectRef, bool), (BTreeSet<String>, Vec<ObjectRef>)> = BTreeMap::new();
    let is_daemon =
        |pod: &Value| is_static(pod) || pod.controller_of().is_some_and(|owner| owner.kind == "DaemonSet");
    for node in nodes {
        for pod in view.pods_on_node(node.name()).filter(|pod| !pod.is_finished() && !is_daemon(pod)) {
            for volume in pod["spec"]["volumes"].items() {
                let claim = local_claim(view, pod, volume, node).map(|name| (name, true));
                let Some((name, is_claim)) = claim.or_else(|| Some((host_data(pod, volume)?, false))) else {
                    continue;
                };
                let (names, pods) = lost.entry((workload::of_pod(view, pod), is_claim)).or_default();
                names.insert(name.to_owned());
                pods.extend(Some(ObjectRef::of(pod)).filter(|pod| pods.last() != Some(pod)));
            }
        }
    }
    for ((workload, is_claim), (names, pods)) in lost {
        let what = if is_claim { "local PersistentVolumes" } else { "hostPath volumes" };
        let names = listed(&Vec::from_iter(names));
        let title = format!("the data in its {what} is lost when the upgrade replaces their nodes ({names})");
        let subject = workload.to_string();
        let mut finding =
            context.finding_on(Code::UPGRADE_LOCAL_DATA_LOST, workload, title).about([&*subject, what]);
        if !is_claim {
            // A host directory is often only a cache.
            finding.outcome = Outcome::Warn;
        }
        context.report(finding.affecting(pods));
    }
}

/// Returns the name of a volume's PVC, if its data is on the node.
fn local_claim<'a>(view: &View, pod: &Value, volume: &'a Value, node: &Value) -> Option<&'a str> {
    let name = volume["persistentVolumeClaim"]["claimName"].as_str()?;
    let claim = view.get("persistentvolumeclaims", pod.namespace(), name)?;
    let spec = &view.get("persistentvolumes", "", claim["spec"]["volumeName"].str())?["spec"];
    // CSI drivers for local disks, such as TopoLVM, bind a volume to the name of its node.
    let terms = spec["nodeAffinity"]["required"]["nodeSelectorTerms"].items().iter();
    let mut values =
        terms.flat_map(|term| term["matchExpressions"].items()).flat_map(|of| of["values"].items());
    let is_bound_to_node = values.clone().count() == 1 && values.any(|value| *value == node.name());
    (!spec["local"].is_null() || !spec["hostPath"].is_null() || is_bound_to_node).then_some(name)
}

/// Returns the path of a `hostPath` volume, if the pod can keep data in it.
fn host_data<'a>(pod: &Value, volume: &'a Value) -> Option<&'a str> {
    let path = volume["hostPath"]["path"].as_str()?;
    let is_system = |system: &&str| {
        path.strip_prefix(*system).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let is_directory = matches!(volume["hostPath"]["type"].str(), "" | "Directory" | "DirectoryOrCreate");
    let mut mounts =
        pod["spec"]["containers"].items().iter().flat_map(|container| container["volumeMounts"].items());
    let is_written = mounts.any(|mount| mount["name"] == volume["name"] && !mount["readOnly"].bool());
    (is_directory && is_written && path != "/" && !SYSTEM_PATHS.iter().any(is_system)).then_some(path)
}
