//! Generates the steps for a search of a cluster.

use object::{FieldPath, ObjectExt, OrderBy, Value, value};
use scenario::InitialState;
use scenario::ScenarioBuilder;
use std::collections::BTreeSet;

/// How long a change is given to take effect.
const SETTLE: &str = "30s";
/// The maximum number of changed workloads of each kind.
const WORKLOADS_MAX: usize = 3;

pub(super) fn target(object: &Value) -> Value {
    let mut target =
        value!({"apiVersion": object.api_version(), "kind": object.kind(), "name": object.name()});
    target.set_or_omit(&["namespace"], object.namespace());
    target
}

fn set(object: &Value, field: &FieldPath, to: &Value) -> [Value; 2] {
    let name = format!("set {field} of {} {} to {to}", object.kind(), object.full_name());
    let patch = target(object).with(&["merge"], field.replace(&Value::map(), to));
    [value!({"name": name, "patch": patch}), value!({"sleep": SETTLE})]
}

/// Returns a scenario that rolls out the largest workloads of a cluster and scales them up and down.
pub fn of_cluster(initial_state: &InitialState) -> ScenarioBuilder {
    let mut steps = Vec::new();
    for kind in ["Deployment", "StatefulSet", "DaemonSet"] {
        let size =
            |it: &Value| it["spec"]["replicas"].as_i64().unwrap_or(it["status"]["numberReady"].int().max(1));
        let mut workloads: Vec<&Value> =
            initial_state.objects().filter(|it| it.kind() == kind && size(it) > 0).collect();
        workloads.order_by_key(|it| -size(it));
        for workload in workloads.into_iter().take(WORKLOADS_MAX) {
            let restart =
                FieldPath::parse(r"spec.template.metadata.annotations.kubectl\.kubernetes\.io/restartedAt");
            // A StatefulSet keeps the PVCs of a pod, which a lagging controller never creates.
            let replicas = workload["spec"]["replicas"]
                .as_i64()
                .filter(|_| kind == "Deployment")
                .into_iter()
                .flat_map(|count| [count + 1, count]);
            let own =
                replicas.flat_map(|count| set(workload, &FieldPath::parse("spec.replicas"), &count.into()));
            let own = [value!({"sleep": SETTLE})].into_iter().chain(own).chain(set(
                workload,
                &restart,
                &initial_state.now().into(),
            ));
            let user = format!("user-of-{}-{}", workload.namespace(), workload.name());
            steps.extend(own.map(|step| step.with(&["as"], &user)));
        }
    }
    // A scenario needs the CRD of each custom kind.
    let schema = schema::Schema::for_version(initial_state.version());
    let customs: Vec<_> = initial_state
        .objects()
        .filter(|it| it.kind() == "CustomResourceDefinition")
        .flat_map(steps::crd_resources)
        .collect();
    let known: BTreeSet<_> =
        schema.resources().iter().chain(&customs).map(|it| (it.api_version(), &*it.kind)).collect();
    let is_known =
        |it: &&Value| it.kind() != "Event" && known.contains(&(it.api_version().to_owned(), it.kind()));
    let mut without = initial_state.without_controllers().to_vec();
    // A scenario file does not record that its Nodes are incomplete.
    if initial_state.view().readable("nodes").is_err() {
        without.push("pod-garbage-collector-controller");
    }
    if initial_state.objects().any(|it| it.kind() != "Event" && !is_known(&it)) {
        without.push("garbage-collector-controller");
    }
    let rules = [
        "replicaset-pods-bounded",
        "one-daemon-pod-per-node",
        "one-pod-per-statefulset-identity",
        "one-node-per-volume",
    ];
    let objects = initial_state.objects().filter(is_known).cloned().collect();
    let scenario =
        ScenarioBuilder::new("cluster", "The largest workloads of a cluster are scaled and rolled out")
            .version(initial_state.version())
            .copy_of(objects, initial_state.now(), &without)
            .section("steps", steps.into());

    let images = initial_state.stand_ins().images_with_misleading_names();
    let scenario = images.into_iter().fold(scenario, ScenarioBuilder::pullable_image);
    rules.into_iter().fold(scenario, ScenarioBuilder::property)
}
