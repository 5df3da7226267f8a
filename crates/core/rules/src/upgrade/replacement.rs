//! What is lost where an upgrade replaces the machines: their disks, their names, and labels that were set by hand.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Selector, Value};
use report::{Finding, ObjectRef, Outcome};
use view::{View, stays_on_node};

use super::platforms::NodePlatforms;
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::harm::host_data;
use crate::rule_file::upgrade_data::NodeUpgrade;
use crate::workload::{self, DesiredState, Template, templates};

const NAME_THE_PLATFORM: &str = "find out how your nodes are upgraded, and name a platform that does the same \
    with --platform, or with the parameter upgrade-readiness.platform";
const HOSTNAME: &str = "kubernetes.io/hostname";
/// The domains of labels that Kubernetes, a provider or an agent sets on each node.
const AUTOMATIC_LABEL_DOMAINS: [&str; 10] = [
    "amazonaws.com",
    "aws",
    "aws.com",
    "azure.com",
    "gke.io",
    "google.com",
    "k8s.io",
    "karpenter.sh",
    "kubernetes.io",
    "nvidia.com",
];

/// Whether the upgrade replaces the nodes in question.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Replacement {
    Certain,
    /// Their platform is unknown.
    Possible,
}

impl Replacement {
    /// Reports a loss. One that is only possible is a warning that says so.
    fn report(self, context: &mut CheckContext<'_>, mut finding: Finding) {
        if self == Self::Possible {
            finding.outcome = Outcome::Warn;
            finding.title = format!("the platform is unknown; if it replaces nodes: {}", finding.title);
            finding.remedy.insert(0, NAME_THE_PLATFORM.to_owned());
        }
        context.report(finding);
    }
}

pub(super) fn judge(context: &mut CheckContext<'_>, platforms: &NodePlatforms<'_>) {
    for (upgrades, replacement) in [
        (&[NodeUpgrade::Replaced, NodeUpgrade::Reimaged][..], Replacement::Certain),
        (&[NodeUpgrade::Unknown][..], Replacement::Possible),
    ] {
        let is_meant =
            |node: &&Value| platforms.upgrade_of(node.name()).is_some_and(|own| upgrades.contains(&own));
        let nodes: Vec<&Value> = context.view().list("nodes").filter(is_meant).collect();

        if !nodes.is_empty() {
            local_data(context, &nodes, replacement);
            placement(context, &nodes, platforms, replacement);
        }
    }
}

/// Reports the workloads that select the nodes by their names, or by labels that were set by hand.
fn placement(
    context: &mut CheckContext<'_>,
    nodes: &[&Value],
    platforms: &NodePlatforms<'_>,
    replacement: Replacement,
) {
    let renamed =
        nodes.iter().filter(|node| platforms.upgrade_of(node.name()) != Some(NodeUpgrade::Reimaged));
    let names: BTreeSet<&str> = renamed.flat_map(|node| host_names(node)).collect();
    let manual = manual_labels(nodes, platforms);

    for template in templates(context.view())
        .filter(|of| matches!(of.wants, DesiredState::Pods | DesiredState::Sometimes))
    {
        let selected =
            [HOSTNAME, "metadata.name"].into_iter().filter_map(|key| required_values(&template, key));
        let node_name = template.spec["nodeName"].as_str().filter(|name| !name.is_empty());
        let hosts: Vec<&str> = selected.flatten().chain(node_name).collect();
        if !hosts.is_empty() && hosts.iter().all(|host| names.contains(host)) {
            let title = format!(
                "can run only on {}, which the upgrade replaces with a node of another name",
                listed(&hosts)
            );
            let finding = context.finding(codes::UPGRADE_POD_PINNED, template.workload, title);
            replacement.report(context, finding);
        }
        report_lost_labels(context, &template, &manual, replacement);
    }
}

/// Reports a workload that needs a label which only the current nodes have.
fn report_lost_labels(
    context: &mut CheckContext<'_>,
    template: &Template<'_>,
    manual: &ManualLabels<'_>,
    replacement: Replacement,
) {
    let keys: BTreeSet<&str> = manual.keys().map(|(key, _)| *key).collect();
    let mut needed: BTreeMap<String, bool> = BTreeMap::new();
    for key in keys {
        let Some(values) = required_values(template, key) else { continue };
        let is_accepted = |value: &&str| values.is_empty() || values.contains(value);
        let labels = context
            .view()
            .list("nodes")
            .filter_map(|node| Some((node.name(), node.label(key).filter(is_accepted)?)));
        let lost: Option<Vec<(String, bool)>> = labels
            .map(|(node, value)| Some((format!("{key}={value}"), *manual.get(&(key, node))?)))
            .collect();
        needed.extend(lost.into_iter().flatten());
    }
    if needed.is_empty() {
        return;
    }
    let labels = listed(&needed.keys().collect::<Vec<_>>());
    let is_certain = needed.values().all(|certain| *certain);
    let title = if is_certain {
        format!("selects nodes by {labels}, which was set with kubectl; new nodes will not have it")
    } else {
        format!(
            "selects nodes by {labels}, which only some nodes of their pool have; new nodes may not have it"
        )
    };
    let finding = context.finding(codes::UPGRADE_NODE_LABEL_LOST, template.workload, title);
    replacement.report(context, finding);
}

/// Returns the values of which a node must have one, for a label or a field. Empty if the label must only exist, and
/// `None` if the pods do not need it.
fn required_values<'a>(template: &Template<'a>, key: &str) -> Option<Vec<&'a str>> {
    if let Some(value) = template.spec["nodeSelector"][key].as_str() {
        return Some(vec![value]);
    }
    let required =
        &template.spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    let of_term = |term: &'a Value| {
        let mut requirements = term["matchExpressions"].items().iter().chain(term["matchFields"].items());
        let needs_key = |of: &&Value| of["key"] == key && matches!(of["operator"].str(), "In" | "Exists");
        requirements.find(needs_key).map(|of| of["values"].items())
    };
    // The terms are alternatives.
    let terms: Vec<&[Value]> =
        required["nodeSelectorTerms"].items().iter().map(of_term).collect::<Option<_>>()?;
    let accepts_any = terms.iter().any(|values| values.is_empty());
    (!terms.is_empty())
        .then(|| terms.into_iter().flatten().filter(|_| !accepts_any).map(Value::str).collect())
}

/// Returns whether the `managedFields` of a node attribute a label to kubectl.
pub fn is_label_set_with_kubectl(node: &Value, key: &str) -> bool {
    node["metadata"]["managedFields"].items().iter().any(|entry| {
        entry["manager"].str().starts_with("kubectl")
            && entry["fieldsV1"]["f:metadata"]["f:labels"].get(&format!("f:{key}")).is_some()
    })
}

/// The key and the node of each label that was set by hand, and whether that is certain.
type ManualLabels<'a> = BTreeMap<(&'a str, &'a str), bool>;

/// `managedFields` show which labels kubectl has set. A label of any field manager is also in doubt if other nodes of the
/// same pool lack it, or have another value.
fn manual_labels<'a>(nodes: &[&'a Value], platforms: &NodePlatforms<'_>) -> ManualLabels<'a> {
    let pool_of = |node: &'a Value| platforms.of(node.name()).map_or("", |pool| pool.name);
    let mut sizes = BTreeMap::<&str, usize>::new();
    let mut carriers = BTreeMap::<_, usize>::new();
    for node in nodes {
        *sizes.entry(pool_of(node)).or_default() += 1;
        for (key, value) in node.labels().entries() {
            *carriers.entry((pool_of(node), key.as_str(), value.str())).or_default() += 1;
        }
    }
    let mut manual = ManualLabels::new();
    for node in nodes {
        let pool = pool_of(node);
        // The nodes of a Karpenter NodePool have the labels that their first pods asked for.
        let is_uniform = !pool.is_empty() && node.label("karpenter.sh/nodepool").is_none();
        for (key, value) in node.labels().entries().map(|(key, value)| (key.as_str(), value.str())) {
            if is_label_set_with_kubectl(node, key) {
                manual.insert((key, node.name()), true);
            } else if is_uniform && carriers[&(pool, key, value)] < sizes[pool] && !is_automatic_label(key) {
                manual.insert((key, node.name()), false);
            }
        }
    }
    manual
}

/// Returns whether a node label is in a domain of Kubernetes, a provider or an agent.
pub fn is_automatic_label(label: &str) -> bool {
    let Some((domain, _)) = label.split_once('/') else { return false };
    let is_within =
        |known: &&str| domain.strip_suffix(*known).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    // A kubelet may not set its own role.
    domain != "node-role.kubernetes.io" && AUTOMATIC_LABEL_DOMAINS.iter().any(is_within)
}

fn local_data(context: &mut CheckContext<'_>, nodes: &[&Value], replacement: Replacement) {
    let view = context.view();

    // By workload, and by whether the data is in PVCs.
    let mut lost: BTreeMap<(ObjectRef, bool), (BTreeSet<String>, Vec<ObjectRef>)> = BTreeMap::new();
    let mut mounted = BTreeSet::new();
    for node in nodes {
        for pod in view.pods_on_node(node.name()).filter(|pod| !pod.is_finished() && !stays_on_node(pod)) {
            for volume in pod["spec"]["volumes"].items() {
                let claim = local_claim(view, pod, volume, node).map(|name| (name, true));
                let Some((name, is_claim)) = claim.or_else(|| Some((host_data(pod, volume)?, false))) else {
                    continue;
                };
                mounted.extend(is_claim.then_some((pod.namespace(), name)));
                let (names, pods) = lost.entry((workload::of_pod(view, pod), is_claim)).or_default();
                names.insert(name.to_owned());
                pods.extend(Some(ObjectRef::of(pod)).filter(|pod| pods.last() != Some(pod)));
            }
        }
    }

    for (workload, paths) in host_data_without_pods(view, nodes) {
        lost.entry((workload, false)).or_default().0.extend(paths);
    }

    // The PVCs of DaemonSets, of CronJobs and of workloads that are scaled to zero.
    let hosts: BTreeSet<&str> = nodes.iter().flat_map(|node| host_names(node)).collect();
    for claim in
        view.list("persistentvolumeclaims").filter(|of| !mounted.contains(&(of.namespace(), of.name())))
    {
        let volume = view.get("persistentvolumes", "", claim["spec"]["volumeName"].str());
        let is_ephemeral = view::is_controlled_by(claim, "Pod");
        if let Some(volume) =
            volume.filter(|of| !is_ephemeral && only_node(of).is_some_and(|node| hosts.contains(node)))
        {
            lost.entry((ObjectRef::of(claim), true)).or_default().0.insert(volume.name().to_owned());
        }
    }

    for ((workload, is_claim), (names, pods)) in lost {
        let what = if is_claim { "local PersistentVolumes" } else { "hostPath volumes" };
        let names = listed(&Vec::from_iter(names));
        let title = match replacement {
            Replacement::Certain => {
                format!("the data in its {what} is lost when the upgrade replaces their nodes ({names})")
            }
            Replacement::Possible => format!("the data in its {what} is lost ({names})"),
        };
        let subject = workload.to_string();
        let mut finding =
            context.finding_on(codes::UPGRADE_LOCAL_DATA_LOST, workload, title).about([&*subject, what]);
        if !is_claim {
            // A host directory is often only a cache.
            finding.outcome = Outcome::Warn;
        }
        replacement.report(context, finding.affecting(pods));
    }
}

/// Returns the host directories with data of the workloads that can run on these nodes, and whose pods are not in the input.
fn host_data_without_pods(view: &View, nodes: &[&Value]) -> BTreeMap<ObjectRef, Vec<String>> {
    let mut found = BTreeMap::new();

    for Template { workload, spec, wants, .. } in templates(view) {
        let pod = view::PodTemplate::in_spec(&workload["spec"]).value;
        let volumes = spec["volumes"].items().iter();
        let paths: Vec<String> =
            volumes.filter_map(|volume| host_data(pod, volume)).map(str::to_owned).collect();
        if paths.is_empty() || workload.kind() == "DaemonSet" || !matches!(wants, DesiredState::Pods) {
            continue;
        }

        let own = Selector::from_map(pod.labels());
        let has_pods = view.pods_matching(workload.namespace(), &own).next().is_some();
        let is_selected = |node: &&Value| {
            spec["nodeSelector"].entries().all(|(key, value)| node.labels()[key.as_str()] == *value)
        };
        if !has_pods && nodes.iter().any(is_selected) {
            found.insert(ObjectRef::of(workload), paths);
        }
    }
    found
}

/// Returns the name of a volume's PVC, if its data is on the node.
fn local_claim<'a>(view: &View, pod: &Value, volume: &'a Value, node: &Value) -> Option<&'a str> {
    let name = view::claim_name(volume)?;
    let claim = view.get("persistentvolumeclaims", pod.namespace(), name)?;
    let volume = view.get("persistentvolumes", "", claim["spec"]["volumeName"].str())?;
    let is_bound_to_node = host_names(node).any(|host| only_node(volume) == Some(host));
    (!volume["spec"]["local"].is_null() || !volume["spec"]["hostPath"].is_null() || is_bound_to_node)
        .then_some(name)
}

fn host_names(node: &Value) -> impl Iterator<Item = &str> {
    [node.name()].into_iter().chain(node.label(HOSTNAME))
}

/// Returns the only value in the node affinity of a PersistentVolume. For a local disk, including those of CSI drivers
/// such as TopoLVM, that is the name of its node.
fn only_node(volume: &Value) -> Option<&str> {
    let terms = volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"].items().iter();
    let mut values =
        terms.flat_map(|term| term["matchExpressions"].items()).flat_map(|of| of["values"].items());
    values.next().filter(|_| values.next().is_none()).map(Value::str)
}
