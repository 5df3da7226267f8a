//! Finds the workloads that do not recover from the loss of a node, a zone or a webhook's pods. Each loss is
//! simulated on its own copy, and compared with a control run.

use object::{GroupVersionResource, ObjectExt, Selector, Value};
use report::{Chapter, Code, Evidence, Finding, Gap, GapKind, Impact, ObjectRef, Outcome, Table, plural};
use rules::Parameters;
use rules::calls::CallGraph;
use scenario::simulation::{self, RuleComparison, SimulationError};
use scenario::{InitialState, RecordOptions, ScenarioBuilder, Settings};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steps::{Action, Step, Target};
use view::View;
use view::externally_managed::{is_per_node_pod, is_virtual_node};

/// When the loss begins.
const BEGIN: Duration = Duration::from_secs(60);
/// How long it lasts: a node is NotReady after 50 s, its pods are evicted 5 minutes later, and their volumes are detached by
/// force 6 minutes after that.
const LOSS_DURATION: Duration = Duration::from_secs(15 * 60);
/// When a cloud controller manager deletes the Node of a machine that no longer exists.
const NODE_DELETED: Duration = Duration::from_secs(180);
/// The `providerID` prefixes of the clouds that delete such Nodes.
const CLOUDS: [&str; 9] =
    ["aws:", "azure:", "digitalocean:", "gce:", "hcloud:", "ibm:", "linode:", "ocid1.", "openstack:"];
const ZONE: &str = "topology.kubernetes.io/zone";
/// The maximum number of workloads in a title. The finding lists all as affected.
const NAMED_MAX: usize = 4;

/// One failure to simulate.
struct Loss {
    what: String,
    object: ObjectRef,
    /// What is displayed instead of `object`, for a zone, which is not an object.
    shown_as: Option<String>,
    /// The names of the nodes that are lost.
    nodes: Vec<String>,
    scenario: ScenarioBuilder,
    remedy: &'static str,
}

/// Why a loss does not apply to a cluster.
#[derive(Clone, Copy)]
struct Skipped(&'static str);

/// Simulates the losses, and reports the workloads that do not recover and the user's rules that a loss violates.
pub(crate) fn judge(chapter: &mut Chapter, state: &InitialState, parameters: &Parameters, seed: u64) {
    let before = state.view();
    let movable = movable(&before);
    let nodes: Vec<&Value> = before.list("nodes").filter(|node| !is_virtual_node(node)).collect();
    let has_nodes = if state.made_nodes() == 0 { Ok(()) } else { Err(Skipped("the input has no Nodes")) };
    let parts = [
        ("node-loss", "a node", has_nodes.and_then(|()| node(&before, &nodes, &movable))),
        ("zone-loss", "a zone", has_nodes.and_then(|()| zone(&before, &nodes, &movable))),
        ("webhook-loss", "a webhook's pods", webhook(&before)),
    ];

    let mut losses = Vec::new();
    for (name, what, loss) in parts {
        let part = simulation::check_entry(name, &format!("workloads recover from the loss of {what}"));
        match loss {
            Ok(loss) => losses.push((part, loss)),
            Err(Skipped(reason)) => chapter.checks.push(part.with_skipped(reason)),
        }
    }

    let lost: BTreeSet<&String> = losses.iter().flat_map(|(_, loss)| &loss.nodes).collect();
    let untried = nodes.iter().filter(|node| !lost.contains(&node.name().to_owned())).count();
    let skipped =
        chapter.checks.iter().find(|check| check.name == "node-loss").and_then(|check| check.skipped.clone());
    if let Some(reason) = &skipped {
        chapter.gaps.push(Gap::new(GapKind::NotSimulated, "node loss", reason));
        chapter.headline = format!("no node loss was simulated: {reason}");
    } else if untried > 0 {
        let subject = format!("the loss of {untried} of {} nodes", nodes.len());
        chapter.gaps.push(Gap::new(
            GapKind::NotSimulated,
            subject,
            "only the busiest node and zone are tried",
        ));
    }
    if losses.is_empty() {
        chapter.skipped = skipped;
        return;
    }

    // A control run without a loss shows what is missing anyway.
    let scenarios: Vec<ScenarioBuilder> =
        losses.iter().map(|(_, loss)| loss.scenario.clone()).chain([scenario()]).collect();
    let mut ends = scenario::for_each(&scenarios, |scenario| -> Result<View, SimulationError> {
        let run = simulation::run_scenario(
            state,
            scenario.clone(),
            &Settings::default(),
            seed,
            &RecordOptions::default(),
        )?;
        Ok(state.after(&run).view())
    });
    let control = match ends.pop().expect("the control run is the last") {
        Ok(control) => control,
        Err(error) => return chapter.errors.push(format!("the control run failed: {error}")),
    };

    let title = format!("Pods that have not recovered {} minutes after a loss", LOSS_DURATION.as_secs() / 60);
    let mut table = Table::new(title, ["simulated loss", "not recovered"]);
    let mut comparison = RuleComparison::new(parameters, [before.clone(), control.clone()]);
    let graph = LazyCell::new(|| CallGraph::of(&before));
    let mut survived = Vec::new();
    let mut fatal = Vec::new();
    for ((part, loss), end) in losses.into_iter().zip(ends) {
        let end = match end {
            Ok(end) => end,
            Err(error) => {
                chapter.errors.push(format!("the loss of {} could not be simulated: {error}", loss.what));
                continue;
            }
        };

        let missing = missing(&movable, &control, &end);
        table.row([&loss.what, &named(&missing)]);
        let found = comparison.caused(|| end.clone(), &part.name, &format!("if {} is lost", loss.what));
        let found = found.into_iter().filter(|finding| {
            !simulation::is_about_assumed(state, finding) && !is_lost(&loss, &end, &finding.object)
        });
        // Like every result of a loss, this is a risk and not a present failure.
        chapter.findings.extend(found.map(|mut finding| {
            finding.outcome = Outcome::Warn;
            finding.impact = Some(Impact::AtRisk);
            finding
        }));

        if missing.is_empty() {
            chapter.checks.push(part);
            survived.push(loss.what);
        } else {
            let mut finding = finding(&loss, missing);
            add_callers(&mut finding, &graph, &end);
            chapter.findings.push(finding);
            fatal.push(loss.what);
        }
    }

    chapter.headline = match (survived.is_empty(), fatal.is_empty()) {
        (true, true) => "no loss could be simulated".to_owned(),
        (false, true) => format!("workloads recover from the loss of {}", survived.join(" or ")),
        (_, false) => format!("some workloads do not recover from the loss of {}", fatal.join(" or ")),
    };
    chapter.errors.extend(comparison.take_errors());
    chapter.tables.push(table);
}

/// Returns whether an object is a lost node or a pod on one. Such an object is unhealthy by the definition of the loss.
fn is_lost(loss: &Loss, end: &View, object: &ObjectRef) -> bool {
    let node = match object.kind.as_str() {
        "Node" => Some(object.name.as_str()),
        "Pod" => end.get("pods", &object.namespace, &object.name).map(ObjectExt::node_name),
        _ => None,
    };
    loss.nodes.iter().any(|lost| node == Some(lost))
}

/// Owners whose pods are not expected to move: DaemonSet and static pods belong to their node, and a Job's
/// pods terminate.
const BOUND: [&str; 3] = ["DaemonSet", "Job", "Node"];

/// Counts the Ready pods and all pods of each workload. Pods whose controller has a kind in `without` are
/// ignored.
pub(crate) fn count(view: &View, without: &[&str]) -> BTreeMap<ObjectRef, (usize, usize)> {
    let mut counts: BTreeMap<ObjectRef, (usize, usize)> = BTreeMap::new();
    for pod in view.list("pods").filter(|pod| rules::property::is_live(pod, true)) {
        if !pod.controller_of().is_some_and(|owner| without.contains(&owner.kind)) {
            let count = counts.entry(rules::workload_of(view, pod)).or_default();
            count.0 += usize::from(pod.is_ready());
            count.1 += 1;
        }
    }
    counts
}

/// Returns the workloads that should recover on other nodes, each with whether it runs at most one pod per node or zone.
/// Those with unready pods are left out, because the effect of a loss on them is unclear.
fn movable(view: &View) -> BTreeMap<ObjectRef, bool> {
    let counts = count(view, &BOUND);
    let pods = view.list("pods").filter(|pod| {
        pod["spec"]["restartPolicy"] == "Always" && !is_per_node_pod(pod) && !waits_longer(&pod["spec"])
    });
    let workloads = pods.map(|pod| (rules::workload_of(view, pod), is_spread(&pod["spec"])));
    workloads.filter(|(workload, _)| counts.get(workload).is_some_and(|(ready, all)| ready == all)).collect()
}

/// Returns whether a pod stays on an unreachable node for a limited time, but for longer than the default of 300 s.
fn waits_longer(spec: &Value) -> bool {
    let mut tolerations = spec["tolerations"].items().iter();
    tolerations.any(|of| of["key"] == "node.kubernetes.io/unreachable" && of["tolerationSeconds"].int() > 300)
}

fn is_spread(spec: &Value) -> bool {
    let mut ports = spec["containers"].items().iter().flat_map(|container| container["ports"].items());
    !spec["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"].is_empty()
        || spec["topologySpreadConstraints"]
            .items()
            .iter()
            .any(|of| of["whenUnsatisfiable"] == "DoNotSchedule")
        || ports.any(|port| port["hostPort"].int() > 0)
}

/// Returns the workloads that have fewer Ready pods than in the control run, with the difference. A workload that is spread by
/// a hard constraint is designed to run with fewer pods, and only counts if it has none.
fn missing(movable: &BTreeMap<ObjectRef, bool>, control: &View, after: &View) -> Vec<(ObjectRef, usize)> {
    let counts = [control, after].map(|view| count(view, &BOUND));
    let missing = movable.iter().filter_map(|(workload, is_spread)| {
        let [expected, ready] =
            counts.each_ref().map(|counts| counts.get(workload).map_or(0, |(ready, _)| *ready));
        (ready < expected && (ready == 0 || !is_spread)).then(|| (workload.clone(), expected - ready))
    });
    missing.collect()
}

fn named(missing: &[(ObjectRef, usize)]) -> String {
    let named = missing
        .iter()
        .take(NAMED_MAX)
        .map(|(workload, count)| format!("{} of {workload}", plural(*count, "pod")));
    let mut named: Vec<String> = named.collect();
    match missing.len().checked_sub(NAMED_MAX) {
        _ if missing.is_empty() => return "none".to_owned(),
        Some(more @ 1..) => named.push(format!("and pods of {}", plural(more, "more workload"))),
        _ => {}
    }
    named.join(", ")
}

fn finding(loss: &Loss, missing: Vec<(ObjectRef, usize)>) -> Finding {
    let title = format!("if {} is lost, these pods do not recover: {}", loss.what, named(&missing));
    let mut finding = Finding::new(Code::LOSS_NOT_SURVIVED, Outcome::Warn, loss.object.clone(), title)
        .because(
            "these pods stay down until an operator intervenes or new nodes are added (the simulation adds \
             none)",
        )
        .affecting(missing.into_iter().map(|(workload, _)| workload))
        .evidence(Evidence::new("", format!("not Ready after {} minutes", LOSS_DURATION.as_secs() / 60)))
        .remedy(loss.remedy);
    finding.impact = Some(Impact::AtRisk);
    match &loss.shown_as {
        Some(shown) => finding.shown_as(shown.clone()),
        None => finding,
    }
}

/// Adds what depends on the workloads that have no Ready pod at the end. The others still serve.
fn add_callers(finding: &mut Finding, graph: &CallGraph<'_>, end: &View) {
    let counts = count(end, &BOUND);
    let workloads = finding.affected.clone();
    let down = workloads.iter().filter(|workload| counts.get(workload).is_none_or(|(ready, _)| *ready == 0));

    let with_callers = down.filter_map(|workload| {
        let affected = graph.affected_by_workload(workload);
        Some((workload, affected.names(&workload.namespace)?, affected))
    });
    for (workload, names, affected) in with_callers.take(NAMED_MAX) {
        finding.consequences.push(format!("{workload} stays down, which affects {names}"));
        affected.add_paths(finding, &[finding.shown_object()]);
    }
}

fn scenario() -> ScenarioBuilder {
    ScenarioBuilder::new("loss", "A part of the cluster is lost").run_length(BEGIN + LOSS_DURATION)
}

/// Returns the scenario in which the machines of some nodes are lost.
fn without_machines(nodes: &[&Value]) -> ScenarioBuilder {
    let in_cloud =
        nodes.iter().filter(|node| CLOUDS.iter().any(|of| node["spec"]["providerID"].str().starts_with(of)));
    let deletions = in_cloud.map(|node| {
        let resource = GroupVersionResource::new("", "v1", "nodes");
        let target = Target { resource, namespace: String::new(), name: node.name().to_owned() };
        Step::new(node.name(), Action::Delete { target, propagation: None, grace_s: None }).at(NODE_DELETED)
    });
    nodes.iter().fold(scenario().steps(deletions), |scenario, node| {
        scenario.machine_down(node.name(), BEGIN, LOSS_DURATION)
    })
}

/// Counts the pods on some nodes that should recover elsewhere.
fn count_movable(view: &View, movable: &BTreeMap<ObjectRef, bool>, nodes: &[&Value]) -> usize {
    let pods = nodes.iter().flat_map(|node| view.pods_on_node(node.name()));
    pods.filter(|pod| movable.contains_key(&rules::workload_of(view, pod))).count()
}

/// Chooses the node with the most pods that should recover elsewhere.
fn node(view: &View, nodes: &[&Value], movable: &BTreeMap<ObjectRef, bool>) -> Result<Loss, Skipped> {
    let pods = |node: &Value| count_movable(view, movable, &[node]);
    let most = nodes.iter().max_by_key(|node| (pods(node), std::cmp::Reverse(node.name())));
    let most = most.filter(|_| nodes.len() > 1).ok_or(Skipped("the cluster has fewer than two nodes"))?;
    if pods(most) == 0 {
        return Err(Skipped("no node has Ready pods that could be rescheduled"));
    }
    Ok(Loss {
        what: format!("node {}", most.name()),
        object: ObjectRef::of(most),
        shown_as: None,
        nodes: vec![most.name().to_owned()],
        scenario: without_machines(&[most]),
        remedy: "keep one node's worth of spare capacity, and avoid node-local volumes; the pods of a StatefulSet only move \
                 once the Node is deleted or tainted node.kubernetes.io/out-of-service",
    })
}

/// Chooses the zone with the most such pods.
fn zone(view: &View, nodes: &[&Value], movable: &BTreeMap<ObjectRef, bool>) -> Result<Loss, Skipped> {
    let names: BTreeSet<&str> = nodes.iter().filter_map(|node| node.label(ZONE)).collect();
    let in_zone =
        |name: &str| nodes.iter().copied().filter(|node| node.label(ZONE) == Some(name)).collect::<Vec<_>>();
    let zones = names.iter().map(|name| (name, in_zone(name)));
    let most = zones.max_by_key(|(_, nodes)| count_movable(view, movable, nodes));
    let (name, nodes) =
        most.filter(|_| names.len() > 1).ok_or(Skipped("the nodes are in fewer than two zones"))?;
    if nodes.len() == 1 {
        return Err(Skipped("the busiest zone has one node, so its loss is the loss of a node"));
    }
    Ok(Loss {
        what: format!("zone {name}"),
        object: ObjectRef::of(nodes[0]),
        shown_as: Some(format!("Zone {name}")),
        nodes: nodes.iter().map(|node| node.name().to_owned()).collect(),
        scenario: without_machines(&nodes),
        remedy: "spread replicas over zones with topologySpreadConstraints, and keep one zone's worth of \
            spare capacity",
    })
}

/// Chooses a webhook that the API server must call before it creates a pod, and that runs in pods itself.
fn webhook(view: &View) -> Result<Loss, Skipped> {
    const GROUP: &str = "admissionregistration.k8s.io";
    let resources = ["validatingwebhookconfigurations", "mutatingwebhookconfigurations"];
    let configurations =
        resources.iter().flat_map(|name| view.list(format!("{name}.{GROUP}").as_str()).collect::<Vec<_>>());
    let webhooks =
        configurations.flat_map(|object| object["webhooks"].items().iter().map(move |of| (object, of)));
    for (configuration, webhook) in webhooks.filter(|(_, webhook)| rules::guards_pods(webhook)) {
        let service = &webhook["clientConfig"]["service"];
        let namespace = service["namespace"].str();
        let name = service["name"].str();
        let Some(service) = view.get("services", namespace, name) else { continue };
        let selects = Selector::from_map(&service["spec"]["selector"]);
        let Some(pod) = view.pods_matching(namespace, &selects).next() else { continue };
        let runs = rules::workload_of(view, pod);
        let scalable = [("Deployment", "deployments"), ("StatefulSet", "statefulsets")];
        let Some((_, resource)) = scalable.iter().find(|(kind, _)| *kind == runs.kind) else { continue };
        let resource = GroupVersionResource::new("apps", "v1", resource);
        let Some(workload) = view.get(&resource.group_resource(), namespace, &runs.name) else { continue };
        let target = Target { resource, namespace: namespace.to_owned(), name: runs.name };
        let scale = |at: Duration, replicas: i64| {
            Step::new(format!("scale to {replicas}"), Action::Scale { target: target.clone(), replicas })
                .at(at)
        };
        return Ok(Loss {
            what: format!("every pod of webhook {}", webhook["name"].str()),
            object: ObjectRef::of(configuration),
            shown_as: None,
            nodes: Vec::new(),
            scenario: scenario()
                .steps([scale(BEGIN, 0), scale(2 * BEGIN, workload["spec"]["replicas"].int())]),
            remedy: "exclude the webhook's own namespace with a namespaceSelector, or set failurePolicy: Ignore",
        });
    }
    Err(Skipped("no webhook that runs in the cluster can block the creation of pods"))
}
