//! The pods that workloads create after an upgrade, which no simulated drain shows if they run none now.

use object::{ObjectExt, Value, json, value};
use report::ObjectRef;
use report::claims::Event;
use rules::harm::object_of;
use scenario::simulation::claims;
use view::{PodTemplate, View};

/// A pod as the template of its workload describes it.
pub(crate) struct NextPod {
    pub(crate) workload: ObjectRef,
    /// Has only a `spec`.
    pub(crate) pod: Value,
    /// Whether the workload is meant to have no pods now.
    pub(crate) is_idle: bool,
}

impl NextPod {
    /// Returns one for each workload with a pod template, except the Jobs that have finished.
    pub(crate) fn all(view: &View) -> Vec<Self> {
        let workloads = claims::list(Event::Upgrade, view);
        workloads.iter().filter_map(|claim| Self::of(view, &claim.object)).collect()
    }

    pub(crate) fn of(view: &View, workload: &ObjectRef) -> Option<Self> {
        let object = object_of(view, workload)?;
        if workload.kind == "Job"
            && (object.is_condition_true("Complete") || object.is_condition_true("Failed"))
        {
            return None;
        }

        let spec = PodTemplate::of(object)?.spec().value;
        let mut pod = value!({"spec": spec});

        // Admission adds the node selector of a RuntimeClass.
        if let Some(name) = spec["runtimeClassName"].as_str()
            && let Some(class) = view.get("runtimeclasses.node.k8s.io", "", name)
        {
            for (key, label) in class["scheduling"]["nodeSelector"].entries() {
                pod.set(&["spec", "nodeSelector", key.as_str()], label.clone());
            }
        }

        Some(Self { workload: workload.clone(), pod, is_idle: claims::wants_no_pods(object) })
    }
}

/// Returns what a pod demands of the labels and taints of a node, as text. A large cluster has few different demands.
pub(crate) fn node_demands(pod: &Value) -> String {
    let spec = &pod["spec"];
    let constraints = spec["topologySpreadConstraints"].items().iter();
    let spread: Value =
        constraints.map(|it| value!([&it["topologyKey"], &it["whenUnsatisfiable"]])).collect();

    json::to_string(&value!([
        &spec["nodeSelector"],
        &spec["affinity"]["nodeAffinity"],
        &spec["tolerations"],
        spread
    ]))
}
