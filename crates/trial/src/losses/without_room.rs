//! Remembers the pods for which a loss has left no room, so that a full cluster is not searched again for each workload.

use object::Value;
use view::View;
use view::placement::{Resources, repels, requests};

/// The most pods that are remembered.
const PODS_MAX: usize = 64;

/// What it knows holds only until a pod leaves a node.
pub(super) struct WithoutRoom<'a> {
    /// Each taint of the cluster once.
    taints: Vec<&'a Value>,
    pods: Vec<(Value, Resources)>,
}

impl<'a> WithoutRoom<'a> {
    pub(super) fn new(view: &'a View) -> Self {
        let mut taints = Vec::new();
        for taint in view.list("nodes").flat_map(|node| node["spec"]["taints"].items()) {
            if !taints.contains(&taint) {
                taints.push(taint);
            }
        }
        Self { taints, pods: Vec::new() }
    }

    pub(super) fn clear(&mut self) {
        self.pods.clear();
    }

    pub(super) fn add(&mut self, pod: &Value) {
        self.pods.insert(0, (pod.clone(), requests(pod)));
        self.pods.truncate(PODS_MAX);
    }

    /// Returns whether a pod requests at least as much as a known one, and can use no other nodes.
    pub(super) fn covers(&self, pod: &Value) -> bool {
        if self.pods.is_empty() {
            return false;
        }
        let spec = &pod["spec"];
        let requested = requests(pod);

        self.pods.iter().any(|(known, amounts)| {
            let known = &known["spec"];
            let opens =
                |taint: &&Value| repels(taint, &known["tolerations"]) && !repels(taint, &spec["tolerations"]);

            amounts.0.iter().all(|(name, amount)| requested.get(name.as_str()) >= *amount)
                && spec["nodeSelector"] == known["nodeSelector"]
                && spec["affinity"]["nodeAffinity"] == known["affinity"]["nodeAffinity"]
                && !self.taints.iter().any(opens)
        })
    }
}
