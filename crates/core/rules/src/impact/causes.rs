//! Links findings about pods that have one cause, so that a report shows them as one entry.
//!
//! If the cause has no finding of its own, the most urgent finding of the group stands for it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use object::{CollectMap, ObjectExt, OrderBy, Value};
use report::{Code, Finding, Outcome};
use view::View;
use view::placement::{matches_node, repels};

use super::{pods_of, since};
use crate::codes;
use crate::events;
use crate::indexes::ViewIndexes;

/// Restarts that follow each other within this time belong to one event, such as an installation or a reboot.
const RESTART_GAP: Duration = Duration::from_mins(5);
/// Restarts of fewer workloads than this may be a coincidence.
const RESTARTED_WORKLOADS_MIN: usize = 3;

/// The ends of `/etc/cni/net.d` and `/opt/cni/bin`, the default directories of network plugins.
const CNI_DIRECTORIES: [&str; 2] = ["/cni/net.d", "/cni/bin"];
/// The reasons of the kubelet's Events about a pod that gets no network.
const NO_NETWORK: [&str; 2] = ["FailedCreatePodSandBox", "NetworkNotReady"];

/// The indexes of a symptom and its cause.
type Link = (usize, usize);

pub(super) fn link<'a>(view: &'a View, indexes: &ViewIndexes<'a>, findings: &mut [&mut Finding]) {
    // From here on, the first finding of any group is its most urgent one.
    findings.order_by_key(|finding| (Reverse(finding.outcome), finding.impact.is_none(), finding.impact));
    let all: Vec<&Finding> = findings.iter().map(|finding| &**finding).collect();

    let links = [
        network_plugins(view, indexes, &all),
        broken_nodes(view, &all),
        no_ready_node(view, indexes, &all),
        control_plane(&all),
        same_images(view, &all),
        simultaneous_restarts(view, &all),
    ];

    for (symptom, cause) in links.into_iter().flatten() {
        // A failure must not disappear behind a warning.
        if symptom != cause && findings[cause].outcome >= findings[symptom].outcome {
            let identity = findings[cause].identity.clone();
            findings[symptom].caused_by.get_or_insert(identity);
        }
    }
}

fn with_code<'f>(findings: &[&'f Finding], code: Code) -> impl Iterator<Item = (usize, &'f Finding)> {
    findings.iter().copied().enumerate().filter(move |(_, finding)| finding.code == code)
}

/// Links pods that cannot start to the broken network plugin of their nodes.
fn network_plugins<'a>(view: &'a View, indexes: &ViewIndexes<'a>, findings: &[&Finding]) -> Vec<Link> {
    let mut broken: BTreeMap<&str, usize> = BTreeMap::new();
    for (at, finding) in findings.iter().enumerate().filter(|(_, finding)| finding.outcome == Outcome::Fail) {
        for agent in pods_of(view, finding).filter(|pod| is_network_agent(pod) && !pod.is_ready()) {
            broken.entry(agent.node_name()).or_insert(at);
        }
    }

    let mut links = Vec::new();
    for (at, finding) in with_code(findings, codes::NODE_NETWORK_UNAVAILABLE) {
        links.push((at, *broken.entry(&finding.object.name).or_insert(at)));
    }

    for (at, finding) in with_code(findings, codes::POD_STUCK_CREATING) {
        let cause =
            |pod: &Value| broken.get(pod.node_name()).copied().filter(|_| may_wait_for_network(indexes, pod));
        let causes: Option<Vec<usize>> = pods_of(view, finding).map(cause).collect();
        links.extend(causes.into_iter().flatten().min().map(|cause| (at, cause)));
    }

    links
}

fn is_network_agent(pod: &Value) -> bool {
    let is_cni_directory = |volume: &Value| {
        let path = volume["hostPath"]["path"].str().trim_end_matches('/');
        CNI_DIRECTORIES.iter().any(|directory| path.ends_with(directory))
    };

    pod["spec"]["hostNetwork"].bool() && pod["spec"]["volumes"].items().iter().any(is_cni_directory)
}

/// Returns false if the pod needs no network plugin, or if its Events name only other causes.
fn may_wait_for_network(indexes: &ViewIndexes<'_>, pod: &Value) -> bool {
    let warnings = indexes.events_naming(pod).iter().filter(|event| events::is_warning(event));
    let reasons: Vec<&str> =
        warnings.map(|event| event["reason"].str()).filter(|reason| *reason != "FailedScheduling").collect();

    !pod["spec"]["hostNetwork"].bool()
        && (reasons.is_empty() || reasons.iter().any(|reason| NO_NETWORK.contains(reason)))
}

/// Links to a broken node the problems of its pods, and the pods that are confined to broken nodes.
fn broken_nodes(view: &View, findings: &[&Finding]) -> Vec<Link> {
    let broken = with_code(findings, codes::NODE_NOT_READY).chain(with_code(findings, codes::NODE_SILENT));
    let broken: BTreeMap<&str, usize> =
        broken.map(|(at, finding)| (finding.object.name.as_str(), at)).collect_map();
    if broken.is_empty() {
        return Vec::new();
    }

    let cause_of = |pod: &Value| {
        let causes: Option<Vec<usize>> = match pod.node_name() {
            "" => view
                .list("nodes")
                .filter(|node| is_meant_for(pod, node))
                .map(|node| broken.get(node.name()).copied())
                .collect(),
            node => broken.get(node).map(|cause| vec![*cause]),
        };
        causes?.into_iter().min()
    };

    let is_symptom = |finding: &Finding| {
        // A crash or a missing image is the pod's own problem, wherever it runs.
        let codes = [
            codes::POD_NODE_LOST,
            codes::POD_NOT_READY,
            codes::POD_STUCK_CREATING,
            codes::POD_TERMINATING_STUCK,
            codes::POD_UNSCHEDULABLE,
        ];
        codes.iter().any(|code| finding.code == *code)
    };

    let mut links = Vec::new();
    for (at, finding) in findings.iter().enumerate().filter(|(_, finding)| is_symptom(finding)) {
        let causes: Option<Vec<usize>> = pods_of(view, finding).map(cause_of).collect();
        links.extend(causes.into_iter().flatten().min().map(|cause| (at, cause)));
    }
    links
}

/// Returns whether a pod may run on a node, apart from the taints that Kubernetes derives from the node's state.
fn is_meant_for(pod: &Value, node: &Value) -> bool {
    let allows = |taint: &Value| {
        taint["key"].str().starts_with("node.kubernetes.io/") || !repels(taint, &pod["spec"]["tolerations"])
    };
    matches_node(pod, node) && node["spec"]["taints"].items().iter().all(allows)
}

/// Links the work that a stopped scheduler or controller manager leaves undone.
fn control_plane(findings: &[&Finding]) -> Vec<Link> {
    let mut links = Vec::new();

    for (cause, finding) in with_code(findings, codes::CONTROLLER_SILENT) {
        links.extend(with_code(findings, codes::CLUSTER_LEASES_STALE).map(|(of_all, _)| (cause, of_all)));

        let symptoms: &[Code] = match finding.object.name.as_str() {
            "kube-scheduler" => &[codes::POD_NOT_SCHEDULED],
            _ => &[
                codes::SERVICE_ENDPOINT_GONE,
                codes::SERVICE_ENDPOINTS_STALE,
                codes::SERVICE_NO_ENDPOINTS,
                codes::WORKLOAD_MISCOUNTED,
            ],
        };
        links.extend(symptoms.iter().flat_map(|code| with_code(findings, *code)).map(|(at, _)| (at, cause)));
    }
    links
}

/// Links unschedulable pods to a broken node, if the cluster has no other nodes.
fn no_ready_node(view: &View, indexes: &ViewIndexes<'_>, findings: &[&Finding]) -> Vec<Link> {
    let codes = [codes::NODE_NOT_READY, codes::NODE_SILENT, codes::POD_NODE_LOST];
    let Some((cause, _)) = codes.into_iter().find_map(|code| with_code(findings, code).next()) else {
        return Vec::new();
    };
    if view.readable("nodes").is_err() || view.list("nodes").any(|node| indexes.is_ready_node(node.name())) {
        return Vec::new();
    }

    with_code(findings, codes::POD_UNSCHEDULABLE).map(|(at, _)| (at, cause)).collect()
}

/// Links the containers of a namespace that cannot pull the same image. Pull secrets differ between namespaces.
fn same_images(view: &View, findings: &[&Finding]) -> Vec<Link> {
    let mut first = BTreeMap::new();
    let mut links = Vec::new();

    for (at, finding) in with_code(findings, codes::POD_IMAGE_PULL) {
        let images: BTreeSet<&str> = pods_of(view, finding)
            .flat_map(|pod| {
                ["initContainerStatuses", "containerStatuses"].map(|list| pod["status"][list].items())
            })
            .flatten()
            .filter(|status| !["", "PodInitializing"].contains(&status["state"]["waiting"]["reason"].str()))
            .filter_map(|status| status["image"].as_str())
            .collect();

        if images.len() == 1 {
            links.push((at, *first.entry((&finding.object.namespace, images)).or_insert(at)));
        }
    }

    links
}

/// Groups restarts that are over. A pod that is still down has a problem of its own.
fn simultaneous_restarts(view: &View, findings: &[&Finding]) -> Vec<Link> {
    let mut restarts: Vec<_> = with_code(findings, codes::POD_RESTARTS)
        .filter(|(_, finding)| pods_of(view, finding).all(ObjectExt::is_ready))
        .filter_map(|(at, finding)| Some((since(finding)?, at)))
        .collect();
    restarts.sort_unstable();

    let mut links = Vec::new();
    for burst in restarts.chunk_by(|(earlier, _), (later, _)| later.since(*earlier) <= RESTART_GAP) {
        let members = || burst.iter().map(|(_, at)| *at);
        let workloads: BTreeSet<_> =
            members().map(|at| findings[at].owner.as_ref().unwrap_or(&findings[at].object)).collect();

        if let Some(first) = members().min().filter(|_| workloads.len() >= RESTARTED_WORKLOADS_MIN) {
            links.extend(members().map(|at| (at, first)));
        }
    }

    links
}
