//! The workloads whose new pods could start on another node than their data. A simulated pod is Ready without its data.

use super::{Dependencies, Subject, nodes};
use object::{ObjectExt, Value};
use rules::harm::{belongs_to_node, host_data, object_of};
use store::Snapshot;
use view::{PodSpec, View};

pub(super) fn mark(subject: &Subject<'_>, after: &View, found: &mut Dependencies) {
    let stored = after.snapshot();
    let template = object_of(after, subject.object).and_then(PodSpec::of);
    let named_node = template.map_or("", |spec| spec.value["nodeName"].str());

    for pod in subject.old_pods {
        let home = pod.node_name();
        if home.is_empty() || home == named_node || pod.controller_of().is_none() || belongs_to_node(pod) {
            continue;
        }

        // The real scheduler may choose another node than the simulated one.
        let could_leave = |pod: &Value| {
            stored.list("nodes", None).any(|node| node.name() != home && nodes::could_run(stored, pod, node))
        };

        for volume in PodSpec::of_pod(pod).volumes() {
            let Some(path) = host_data(pod, volume).or_else(|| path_of_claim(stored, pod, volume)) else {
                continue;
            };

            // A change may have pinned the new pods.
            let mut successors = subject.new_pods.to_vec();
            successors.retain(|new| PodSpec::of_pod(new).volumes().contains(volume));
            if successors.is_empty() {
                successors.push(pod);
            }

            if successors.into_iter().all(could_leave) {
                found.doubt(
                    format!("the local data of {}", subject.object),
                    format!("it writes to {path} on its node, and a new pod can start on another node"),
                    "use network storage, or a PV whose nodeAffinity names the node with the data",
                );
                return;
            }
        }
    }
}

/// Returns the directory on the node, if a volume is a writable PVC whose PV has one.
fn path_of_claim<'a>(stored: &'a Snapshot, pod: &Value, volume: &Value) -> Option<&'a str> {
    let name = view::claim_name(volume).filter(|_| !volume["persistentVolumeClaim"]["readOnly"].bool())?;
    let claim = stored.get("persistentvolumeclaims", pod.namespace(), name)?;
    let spec = &stored.get("persistentvolumes", "", claim["spec"]["volumeName"].str())?["spec"];

    spec["hostPath"]["path"].as_str().or_else(|| spec["local"]["path"].as_str())
}
