//! What keeps an unschedulable pod off each node. Since 1.34 the scheduler's message does not even name the taint.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, OrderBy, Selector, Value, value};
use report::{Finding, ObservationKind, abbreviate, plural};
use view::View;
use view::placement::{Resources, matches_selector, matches_term, requests, tolerated};

use super::{Diagnoser, advise, observe};
use crate::codes;
use crate::format::{label_selector, requirement};
use crate::workload::is_live;

/// How many groups of nodes a diagnosis names.
const GROUPS_MAX: usize = 4;
/// How many nodes of a group it names.
const NODES_MAX: usize = 3;

/// The scheduler's reasons that are not diagnosed for each node, each with its fix.
const VOLUME_FIXES: [(&str, &str); 4] = [
    (
        "exceed max volume count",
        "add a node, or use fewer volumes; `kubectl describe csinodes` shows each node's limit",
    ),
    (
        "ReadWriteOncePod access mode already in-use",
        "give the pod its own PVC, or stop the other pod first, as the Recreate strategy does",
    ),
    (
        "did not have enough free storage",
        "request a smaller volume, or add storage; `kubectl get csistoragecapacities -A` lists the pools",
    ),
    (
        "had no available volume zone",
        "add a node in the zone that the labels of the pod's PersistentVolume name",
    ),
];

/// Why a node cannot take a pod.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Exclusion {
    /// The position of the test. A node that fails a later one is nearer to being suitable.
    stage: usize,
    reason: String,
    fix: String,
}

struct Placement<'a, 'd> {
    diagnoser: &'d Diagnoser<'a, 'd>,
    pod: &'a Value,
    requests: Resources,
    /// Each required term of the pod's affinity or anti-affinity, and the domains that have a matching pod.
    neighbors: Vec<(bool, &'a Value, BTreeSet<&'a str>)>,
}

pub(super) fn explain<'a>(diagnoser: &Diagnoser<'a, '_>, finding: &mut Finding, pod: &'a Value) {
    if finding.code != codes::POD_UNSCHEDULABLE || pod.condition("PodScheduled")["reason"] != "Unschedulable"
    {
        return;
    }

    let placement =
        Placement { diagnoser, pod, requests: requests(pod), neighbors: neighbors(diagnoser, pod) };
    let mut groups: BTreeMap<Exclusion, Vec<&Value>> = BTreeMap::new();
    for node in diagnoser.view.list("nodes") {
        if let Some(exclusion) = placement.exclusion(node) {
            groups.entry(exclusion).or_default().push(node);
        }
    }

    let mut groups: Vec<(Exclusion, Vec<&Value>)> = groups.into_iter().collect();
    groups.order_by_key(|(exclusion, nodes)| Reverse((exclusion.stage, nodes.len())));

    for (exclusion, nodes) in groups.iter().take(GROUPS_MAX) {
        let names = abbreviate(nodes.iter().map(|node| node.name()), NODES_MAX);
        let detail = placement.most_free(exclusion, nodes).unwrap_or_default();
        let text = format!("{} ({names}): {}{detail}", plural(nodes.len(), "node"), exclusion.reason);
        observe(finding, ObservationKind::Cause, text);
    }

    // If some node has no known obstacle, the scheduler's own reason for it is the one to fix.
    let is_complete =
        groups.iter().map(|(_, nodes)| nodes.len()).sum::<usize>() == diagnoser.view.count("nodes");
    let message = pod.condition("PodScheduled")["message"].str();
    if let Some((nearest, _)) = groups.into_iter().next().filter(|_| is_complete) {
        advise(finding, nearest.fix);
    } else if let Some((_, fix)) = VOLUME_FIXES.iter().find(|(reason, _)| message.contains(reason)) {
        advise(finding, (*fix).to_owned());
    }
}

type Reason = Option<(String, String)>;

impl Placement<'_, '_> {
    fn exclusion(&self, node: &Value) -> Option<Exclusion> {
        let tests =
            [Self::labels, Self::volumes, Self::taints, Self::neighbors, Self::host_ports, Self::resources];

        tests.iter().enumerate().find_map(|(stage, test)| {
            let (reason, fix) = test(self, node)?;
            Some(Exclusion { stage, reason, fix })
        })
    }

    fn labels(&self, node: &Value) -> Reason {
        let spec = &self.pod["spec"];

        let unmet =
            spec["nodeSelector"].entries().find(|(key, wanted)| node.label(key.as_str()) != wanted.as_str());
        if let Some((key, wanted)) = unmet {
            let label = format!("{}={}", key.as_str(), wanted.str());
            let reason = format!("nodeSelector needs the label {label}{}", instead(node, key.as_str()));
            return Some((
                reason,
                format!("correct the pod's nodeSelector, or give a node the label {label}"),
            ));
        }

        let required = &spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        let reason = format!("nodeAffinity needs {}", unmet_requirement(required, node)?);
        Some((reason, "correct the pod's nodeAffinity, or add a node that satisfies it".to_owned()))
    }

    fn volumes(&self, node: &Value) -> Reason {
        let view = self.diagnoser.view;

        self.pod["spec"]["volumes"].items().iter().find_map(|volume| {
            let name = volume["persistentVolumeClaim"]["claimName"].as_str()?;
            let claim = view.get("persistentvolumeclaims", self.pod.namespace(), name)?;
            let bound = view.get("persistentvolumes", "", claim["spec"]["volumeName"].str())?;
            let needs = unmet_requirement(&bound["spec"]["nodeAffinity"]["required"], node)?;

            let reason =
                format!("the node affinity of PersistentVolume {} (PVC {name}) needs {needs}", bound.name());
            Some((reason, format!("add a node from which PersistentVolume {} is reachable", bound.name())))
        })
    }

    fn taints(&self, node: &Value) -> Reason {
        let tolerations = &self.pod["spec"]["tolerations"];
        let mut taints = node["spec"]["taints"].items().iter();
        let taint =
            taints.find(|taint| taint["effect"] != "PreferNoSchedule" && !tolerated(tolerations, taint))?;

        let key = taint["key"].str();
        let (reason, fix) = match key.strip_prefix("node.kubernetes.io/") {
            Some("unschedulable") => ("cordoned".to_owned(), "uncordon a node".to_owned()),
            Some("not-ready" | "unreachable") => {
                ("NotReady".to_owned(), "restore a NotReady node".to_owned())
            }
            _ => {
                let value = taint["value"].as_str().map(|value| format!("={value}")).unwrap_or_default();
                let taint = format!("{key}{value}:{}", taint["effect"].str());
                let fix = format!("add a toleration for {key} to the pod, or remove the taint from a node");
                (format!("the pod does not tolerate the taint {taint}"), fix)
            }
        };
        Some((reason, fix))
    }

    fn neighbors(&self, node: &Value) -> Reason {
        self.neighbors.iter().find_map(|(is_anti, term, domains)| {
            let key = term["topologyKey"].str();
            let has_neighbor = node.label(key).is_some_and(|domain| domains.contains(domain));
            let selector = label_selector(&term["labelSelector"]);

            match (is_anti, has_neighbor) {
                (true, true) => Some((
                    format!("podAntiAffinity forbids a pod with {selector} in the same {key}"),
                    "add a node, run fewer replicas, or make the podAntiAffinity preferred".to_owned(),
                )),
                (false, false) if node.label(key).is_none() => Some((
                    format!("podAffinity needs the node label {key}"),
                    "correct the topologyKey of the podAffinity, or label the nodes".to_owned(),
                )),
                (false, false) => Some((
                    format!("podAffinity needs a pod with {selector} in the same {key}"),
                    "correct the podAffinity, or start the pod that it needs".to_owned(),
                )),
                _ => None,
            }
        })
    }

    fn host_ports(&self, node: &Value) -> Reason {
        let wanted = host_ports(self.pod);
        let view = self.diagnoser.view;

        let mut others =
            view.pods_on_node(node.name()).filter(|other| !wanted.is_empty() && is_live(other, true));
        let (port, holder) =
            others.find_map(|other| Some((*host_ports(other).intersection(&wanted).next()?, other)))?;

        let holder = crate::workload::of_pod(view, holder);
        Some((
            format!("hostPort {} is taken by {holder}", port.0),
            "use another hostPort, or a Service".to_owned(),
        ))
    }

    fn resources(&self, node: &Value) -> Reason {
        let free = self.free(node);
        if !node["status"]["allocatable"]["pods"].is_null() && free.get("pods") <= 0 {
            return Some(("at the limit of pods".to_owned(), "add a node".to_owned()));
        }

        let mut wanted = self.requests.0.iter().filter(|_| !node["status"]["allocatable"].is_empty());
        let (name, amount) = wanted.find(|(name, amount)| **amount > free.get(name.as_str()).max(0))?;
        let name = name.as_str();
        Some((
            format!("too little {name} for the pod's request of {}", quantity(name, *amount)),
            format!("lower the pod's resources.requests for {name}, or add a node that has enough"),
        ))
    }

    fn free(&self, node: &Value) -> Resources {
        let load = self.diagnoser.indexes.load(node.name());

        let mut free = Resources::of(&node["status"]["allocatable"]);
        free.subtract(&load.requested);
        free.subtract(&Resources::of(&value!({"pods": load.pods})));
        free
    }

    /// Says how much of the lacking resource the best of some nodes has.
    fn most_free(&self, exclusion: &Exclusion, nodes: &[&Value]) -> Option<String> {
        let name = exclusion.reason.strip_prefix("too little ")?.split(' ').next()?;
        let most = nodes.iter().map(|node| self.free(node).get(name)).max()?;

        Some(format!("; at most {} is free", quantity(name, most.max(0))))
    }
}

fn neighbors<'a>(diagnoser: &Diagnoser<'a, '_>, pod: &'a Value) -> Vec<(bool, &'a Value, BTreeSet<&'a str>)> {
    let view: &'a View = diagnoser.view;
    let mut found = Vec::new();

    for (is_anti, field) in [(true, "podAntiAffinity"), (false, "podAffinity")] {
        for term in pod["spec"]["affinity"][field]["requiredDuringSchedulingIgnoredDuringExecution"].items() {
            // The pods of other namespaces may not have been read.
            let is_local = term["namespaces"].is_empty() && term["namespaceSelector"].is_null();
            let Some(selector) =
                Selector::from_label_selector(&term["labelSelector"]).ok().filter(|_| is_local)
            else {
                continue;
            };

            let pods = diagnoser
                .indexes
                .pods(pod.namespace(), &selector)
                .into_iter()
                .filter(|other| is_live(other, true));
            let nodes = pods.filter_map(|other| view.get("nodes", "", other.node_name()));
            let domains: BTreeSet<&str> =
                nodes.filter_map(|node| node.label(term["topologyKey"].str())).collect();

            // The first of several pods that need each other may go anywhere.
            if is_anti || !domains.is_empty() || !selector.matches(pod.labels()) {
                found.push((is_anti, term, domains));
            }
        }
    }
    found
}

/// Describes the first requirement of a `core/v1.NodeSelector` that a node does not meet.
fn unmet_requirement(selector: &Value, node: &Value) -> Option<String> {
    if selector.is_null() || matches_selector(selector, node) {
        return None;
    }

    let term = &selector["nodeSelectorTerms"][0];
    let unmet = |list: &'static str| {
        let holds = |rule: &Value| matches_term(&Value::map().with(&[list], value!([rule.clone()])), node);
        term[list].items().iter().find(|rule| !holds(rule))
    };
    let rule = unmet("matchExpressions").or_else(|| unmet("matchFields"))?;

    Some(format!("{}{}", requirement(rule), instead(node, rule["key"].str())))
}

/// Names the value that a node has for a label, unless each node has its own.
fn instead(node: &Value, key: &str) -> String {
    let value = node.label(key).filter(|_| key != "kubernetes.io/hostname");
    value.map(|value| format!(", not {value}")).unwrap_or_default()
}

fn host_ports(pod: &Value) -> BTreeSet<(i64, &str)> {
    let ports = pod["spec"]["containers"].items().iter().flat_map(|container| container["ports"].items());
    let bound = ports.filter(|port| port["hostPort"].int() > 0);
    bound.map(|port| (port["hostPort"].int(), port["protocol"].as_str().unwrap_or("TCP"))).collect()
}

/// Formats an amount of [`Resources`].
fn quantity(name: &str, amount: i64) -> String {
    const MI: i64 = 1 << 20;
    const GI: i64 = 1 << 30;

    match name {
        "cpu" if amount % 1000 == 0 => (amount / 1000).to_string(),
        "cpu" => format!("{amount}m"),
        _ if amount < MI => amount.to_string(),
        _ if amount % GI == 0 || amount >= 10 * GI => format!("{}Gi", amount / GI),
        _ => format!("{}Mi", amount / MI),
    }
}
