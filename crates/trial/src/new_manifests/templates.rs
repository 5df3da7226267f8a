//! What the simulation cannot run in a changed pod template. A field counts as not simulated unless it is listed here.

use super::edits::{Edit, changed_fields, changed_metadata};
use object::{ObjectExt, Quantity, Value};
use report::ObjectRef;
use report::claims::Assumption;
use scenario::simulation::abbreviate;
use std::collections::BTreeSet;
use view::{PodSpec, PodTemplate};

/// The fields of a pod on which only the scheduler acts, and the lists of containers, which are compared one by one.
const SIMULATED: [&str; 8] = [
    "affinity",
    "containers",
    "initContainers",
    "nodeName",
    "nodeSelector",
    "schedulingGates",
    "tolerations",
    "topologySpreadConstraints",
];

/// The fields of a workload whose effect only a rollout shows.
const ROLLOUT: [&str; 4] = ["minReadySeconds", "progressDeadlineSeconds", "strategy", "updateStrategy"];

pub(super) const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

/// Returns the pod template of a workload, or a pod itself.
pub(super) fn template_of(workload: &Value) -> &Value {
    if workload.kind() == "Pod" { workload } else { PodTemplate::in_spec(&workload["spec"]).value }
}

/// Returns the assumption that some fields of an object work, if there are any.
pub(super) fn new_settings(object: &ObjectRef, fields: &BTreeSet<&str>) -> Option<Assumption> {
    // None is left out, because any of them may be the one that matters.
    let subject = format!("{object} ({})", fields.iter().copied().collect::<Vec<_>>().join(", "));
    (!fields.is_empty()).then(|| Assumption::new("the new settings work in", subject))
}

/// Returns what must be true for real pods to do as well as the simulated ones.
pub(super) fn assumptions(edit: &Edit<'_>) -> Vec<Assumption> {
    let [old, new] = [edit.old, edit.new].map(template_of);
    let mut images = BTreeSet::new();
    let mut fields = BTreeSet::new();

    for container in PodSpec::of_pod(new).all_containers() {
        let earlier = same_container(old, container);
        if earlier["image"] != container["image"] {
            images.extend(container["image"].str().rsplit('/').next());
        }
        if !earlier.is_null() {
            fields.extend(changed_fields(earlier, container, &["image", "resources"]));
            fields.extend(changed_fields(&earlier["resources"], &container["resources"], &["requests"]));
            fields.extend(lowers_requests(earlier, container).then_some("requests"));
        }
    }

    if edit.is_update() {
        fields.extend(changed_fields(&old["spec"], &new["spec"], &SIMULATED));
        fields.extend(changed_metadata(old, new));
        fields.extend(changed_metadata(edit.old, edit.new));
        fields.extend(changed_settings(edit.old, edit.new, old != new));

        if container_names(old) != container_names(new) {
            fields.insert("containers");
        }
    }

    let mut assumptions = Vec::from_iter(new_settings(&edit.name, &fields));
    if !images.is_empty() {
        let subject = format!("{} ({})", edit.name, abbreviate(images.iter()));
        assumptions.push(Assumption::new("the new image works in", subject));
    }
    assumptions
}

/// The scheduler shows whether a higher request fits, but nothing shows whether a lower one is enough.
fn lowers_requests(old: &Value, new: &Value) -> bool {
    let mut requests = old["resources"]["requests"].entries();
    requests.any(|(name, amount)| {
        Quantity::of(&new["resources"]["requests"][name.as_str()]).unwrap_or_default()
            < Quantity::of(amount).unwrap_or_default()
    })
}

/// Returns the changed fields around a template that act later, such as a schedule or a retention policy.
fn changed_settings<'a>(old: &'a Value, new: &'a Value, rolls_out: bool) -> BTreeSet<&'a str> {
    let [old, new] = [&old["spec"], &new["spec"]];
    let mut fields = BTreeSet::new();

    for field in changed_fields(old, new, &["containers", "replicas", "template"]) {
        // A CronJob contains the spec of its Jobs.
        if !new[field]["spec"].is_null() {
            fields.extend(changed_settings(&old[field], &new[field], rolls_out));
        } else if !rolls_out || !ROLLOUT.contains(&field) {
            fields.insert(field);
        }
    }
    fields
}

fn container_names(template: &Value) -> [Vec<&str>; 2] {
    let spec = PodSpec::of_pod(template);
    [spec.init_containers(), spec.containers()].map(|list| list.iter().map(|it| it["name"].str()).collect())
}

fn same_container<'a>(template: &'a Value, container: &Value) -> &'a Value {
    let mut all = PodSpec::of_pod(template).all_containers();
    all.find(|other| other["name"] == container["name"]).unwrap_or(&Value::Null)
}

/// Returns what speaks against the assumptions: a probe whose port has stopped matching the rest of the template.
pub(super) fn contradiction(edit: &Edit<'_>) -> Option<String> {
    let [old, new] = [edit.old, edit.new].map(|workload| stray_probes(template_of(workload)));
    let StrayProbe { container, probe, port } =
        new.iter().find(|it| old.iter().all(|known| known.port != it.port))?;

    Some(format!(
        "the {probe} of container {container} uses port {port}, but the pod declares only other ports"
    ))
}

/// A probe of a port that its pod neither declares nor passes to a program.
struct StrayProbe<'a> {
    container: &'a str,
    probe: &'static str,
    port: i64,
}

fn stray_probes(template: &Value) -> Vec<StrayProbe<'_>> {
    let containers = PodSpec::of_pod(template).long_running_containers();
    let mut stray = Vec::new();

    for container in containers.clone().filter(|container| !container["ports"].is_empty()) {
        for probe in PROBES {
            let port = container[probe].entries().find_map(|(_, handler)| handler["port"].as_i64());

            if let Some(port) = port
                && !containers.clone().any(|container| names_port(container, port))
            {
                stray.push(StrayProbe { container: container["name"].str(), probe, port });
            }
        }
    }
    stray
}

pub(super) fn names_port(container: &Value, port: i64) -> bool {
    container["ports"].items().iter().any(|declared| declared["containerPort"].int() == port)
        || passed_texts(container).flat_map(numbers_in).any(|number| number == port)
}

/// Returns the variables, the command and the arguments of a container.
pub(super) fn passed_texts(container: &Value) -> impl Iterator<Item = &Value> {
    let variables = container["env"].items().iter().map(|variable| &variable["value"]);
    variables.chain(container["command"].items()).chain(container["args"].items())
}

pub(super) fn numbers_in(text: &Value) -> impl Iterator<Item = i64> {
    text.str().split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok())
}
