//! The pods that drains move, grouped by what their replacements need.

use super::nodes::{Nodes, SetId};
use super::reservation::occupied;
use super::{HOSTNAME, REQUIRED, domain_keys, hard_constraints};
use object::{ObjectExt, Selector, Value, value};
use std::collections::BTreeMap;
use view::placement::{Resources, requests_by};
use view::{PodSpec, View};

const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
const ZONE_LABELS: [&str; 2] = ["topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone"];

pub(super) struct Group<'a> {
    /// The first of its pods.
    pub(super) pod: &'a Value,
    /// The node of each pod; empty for a Pending pod, which is a group of its own.
    pub(super) nodes: Vec<usize>,
    /// The most that one of the pods or a replacement takes. No amount is zero.
    pub(super) request: Resources,
    pub(super) usable: SetId,
    /// The parts of `usable` to which a constraint may confine a replacement.
    domains: Vec<SetId>,
    /// How many nodes other pods can close to it, whatever their room.
    pub(super) avoided: usize,
    /// Whether it prefers some nodes even if they are fuller than others.
    pub(super) has_preference: bool,
}

pub(super) struct Groups<'a> {
    pub(super) all: Vec<Group<'a>>,
    by_key: BTreeMap<&'a str, usize>,
}

impl<'a> Groups<'a> {
    pub(super) fn of(whole: &'a View, nodes: &mut Nodes<'a>) -> Self {
        let mut all: Vec<Group<'a>> = Vec::new();
        let mut by_key = BTreeMap::new();

        for pod in whole.list("pods").filter(|pod| steps::is_evicted_by_drain(pod)) {
            let at = *by_key.entry(key(pod)).or_insert(all.len());
            if at == all.len() {
                all.push(Group::of(whole, nodes, pod));
            } else {
                all[at].request.raise_to(&occupied(pod));
            }
            all[at].nodes.extend(nodes.position(pod.node_name()));
        }

        let with_ports: usize = all.iter().filter(|group| has_host_port(group.pod)).map(Group::count).sum();
        for group in &mut all {
            group.request.0.retain(|_, amount| *amount > 0);
            if has_host_port(group.pod) {
                group.avoided += with_ports;
            }
        }
        Self { all, by_key }
    }

    pub(super) fn position(&self, pod: &Value) -> Option<usize> {
        self.by_key.get(key(pod)).copied()
    }
}

impl<'a> Group<'a> {
    fn of(whole: &View, nodes: &mut Nodes<'_>, pod: &'a Value) -> Self {
        let template = template(whole, pod).unwrap_or(pod);
        let mut request = occupied(pod);
        request.raise_to(&admitted_requests(whole, pod.namespace(), template));
        request.0.retain(|_, amount| *amount > 0);

        // The template may have changed since the pod was created, and admission may add what it lacks.
        let mut replacement = pod.clone();
        for field in ["affinity", "nodeSelector", "topologySpreadConstraints"] {
            let wanted = &template["spec"][field];
            if !wanted.is_empty() && *wanted != pod["spec"][field] {
                replacement.set(&["spec", field], wanted);
            }
        }

        let usable = nodes.usable(&replacement, &request, &volume_selectors(whole, pod));
        let usable = nodes.large_enough(usable, &request);
        let domains =
            domain_keys(&replacement).into_iter().flat_map(|key| nodes.domains(usable, key)).collect();

        let affinity = &replacement["spec"]["affinity"];
        Self {
            pod,
            nodes: Vec::new(),
            request,
            usable,
            domains,
            avoided: avoided_nodes(whole, &replacement).unwrap_or(nodes.all.len()),
            has_preference: !affinity["nodeAffinity"][PREFERRED].is_empty()
                || !affinity["podAffinity"].is_empty(),
        }
    }

    pub(super) fn count(&self) -> usize {
        self.nodes.len().max(1)
    }

    /// Returns whether its pods are on one node, and can use no other.
    pub(super) fn has_one_node(&self, nodes: &Nodes<'_>) -> bool {
        let [only] = nodes.sets[self.usable].members[..] else { return false };
        !self.nodes.is_empty() && self.nodes.iter().all(|node| *node == only)
    }

    /// Returns the sets of nodes in each of which a replacement may need room.
    pub(super) fn sets(&self) -> impl Iterator<Item = SetId> {
        self.domains.iter().copied().chain([self.usable])
    }
}

/// Returns the UID that the pods of a group share. Only those of a ReplicaSet are known to be alike.
fn key(pod: &Value) -> &str {
    let set = pod.controller_of().filter(|owner| owner.kind == "ReplicaSet" && !pod.node_name().is_empty());
    set.map_or(pod.uid(), |set| set.uid)
}

fn template<'a>(whole: &'a View, pod: &Value) -> Option<&'a Value> {
    let owner = pod.controller_of()?;
    let resource = match owner.kind {
        "ReplicaSet" => "replicasets.apps",
        "StatefulSet" => "statefulsets.apps",
        _ => return None,
    };
    Some(&whole.get(resource, pod.namespace(), owner.name)?["spec"]["template"])
}

/// Returns the requests of a new pod, in which a missing one is its limit or else the default of a LimitRange.
fn admitted_requests(whole: &View, namespace: &str, template: &Value) -> Resources {
    let mut defaults = Resources::default();
    for limit in whole.list_in("limitranges", namespace).flat_map(|range| range["spec"]["limits"].items()) {
        defaults.raise_to(&Resources::of(&limit["defaultRequest"]));
    }

    requests_by(template, |container| {
        let mut requests = defaults.clone();
        requests.0.extend(Resources::of(&container["resources"]["limits"]).0);
        requests.0.extend(Resources::of(&container["resources"]["requests"]).0);
        requests
    })
}

/// Returns the node selectors of a pod's PVs.
fn volume_selectors(whole: &View, pod: &Value) -> Vec<Value> {
    let mut selectors = Vec::new();

    for name in PodSpec::of_pod(pod).claims() {
        let Some(claim) = whole.get("persistentvolumeclaims", pod.namespace(), name) else { continue };
        let Some(volume) = whole.get("persistentvolumes", "", claim["spec"]["volumeName"].str()) else {
            continue;
        };

        if let Some(required) = volume["spec"]["nodeAffinity"].get("required") {
            selectors.push(required.clone());
        } else if let Some(zones) = ZONE_LABELS.iter().find_map(|key| volume.label(key)) {
            let zones: Value = zones.split("__").map(Value::from).collect();
            let term =
                |key: &str| value!({"matchExpressions": [{"key": key, "operator": "In", "values": &zones}]});
            let terms: Value = ZONE_LABELS.into_iter().map(term).collect();
            selectors.push(value!({"nodeSelectorTerms": terms}));
        }
    }
    selectors
}

/// Counts the pods whose nodes a pod may have to avoid; `None` if its constraints could leave it any single node.
fn avoided_nodes(whole: &View, pod: &Value) -> Option<usize> {
    let is_by_node = |term: &&Value| term["topologyKey"] == HOSTNAME;
    if pod["spec"]["affinity"]["podAffinity"][REQUIRED].items().iter().any(|term| is_by_node(&term)) {
        return None;
    }

    let mut count = 0;
    for term in hard_constraints(&pod["spec"]).filter(is_by_node) {
        if !term["namespaces"].is_empty() || !term["namespaceSelector"].is_null() {
            return None;
        }
        let selector = Selector::from_label_selector(&term["labelSelector"]).ok()?;
        count += whole.pods_matching(pod.namespace(), &selector).count();
    }
    Some(count)
}

fn has_host_port(pod: &Value) -> bool {
    let mut ports = PodSpec::of_pod(pod).all_containers().flat_map(|container| container["ports"].items());
    ports.any(|port| port["hostPort"].int() > 0)
}
