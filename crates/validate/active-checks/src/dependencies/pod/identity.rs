//! What the network can tell about a caller. Callers with the same identity share a probe pod.

use super::{has_other_policies, is_of_mesh, is_other_policy, source_selectors};
use object::{ObjectExt, Selector, Value};
use rules::calls::Caller;
use view::{PodSpec, View};

/// The fields that decide how a pod resolves names, and in which node pool it runs.
const SPEC_FIELDS: [&str; 4] = ["dnsConfig", "dnsPolicy", "hostAliases", "tolerations"];
/// The annotation of a pod that has its own security groups on EKS.
const OWN_INTERFACE: &str = "vpc.amazonaws.com/pod-eni";

#[derive(Clone, PartialEq)]
pub(super) struct Identity {
    namespace: String,
    /// Whether each selector of the NetworkPolicies matches.
    matches: Vec<bool>,
    fields: [Value; 4],
    node_labels: Vec<String>,
    node_affinity: Value,
}

impl Identity {
    /// Returns `None` if something that is not evaluated may depend on the caller's labels or ServiceAccount.
    pub(super) fn of(view: &View, caller: &Caller<'_>, running: Option<&Value>) -> Option<Self> {
        let may_have_other_policies = has_other_policies(view)
            || view.unread().iter().any(|unread| is_other_policy(&unread.resource))
            || running.is_some_and(|pod| pod.annotation(OWN_INTERFACE).is_some());
        if may_have_other_policies || may_be_in_mesh(view, caller, running) || reads_own_labels(caller) {
            return None;
        }

        let mut matches = Vec::new();
        for selector in source_selectors(view, caller.namespace()) {
            matches.push(Selector::from_label_selector(selector).ok()?.matches(caller.labels()));
        }

        // The nodes of a pool share a pod, and a node's name selects no pool.
        let selected = caller.spec["nodeSelector"].entries();
        let of_pool = selected.filter(|(key, _)| key.as_str() != "kubernetes.io/hostname");

        Some(Self {
            namespace: caller.namespace().to_owned(),
            matches,
            fields: SPEC_FIELDS.map(|field| caller.spec[field].clone()),
            node_labels: of_pool.map(|(key, value)| format!("{}={value}", key.as_str())).collect(),
            node_affinity: caller.spec["affinity"]["nodeAffinity"].clone(),
        })
    }
}

pub(super) fn may_be_in_mesh(view: &View, caller: &Caller<'_>, running: Option<&Value>) -> bool {
    let count = |spec: &Value| PodSpec::new(spec).all_containers().count();
    let has_injected_container = running.is_some_and(|pod| count(&pod["spec"]) > count(caller.spec));

    let is_marked = |metadata: &Value| {
        let mut entries = metadata["labels"].entries().chain(metadata["annotations"].entries());
        entries.any(|(key, _)| is_of_mesh(key.as_str()) || key.as_str() == "istio-injection")
    };
    let mut objects = view.get("namespaces", "", caller.namespace()).into_iter().chain(running);

    has_injected_container
        || is_marked(caller.metadata)
        || objects.any(|object| is_marked(&object["metadata"]))
}

/// Returns whether a variable has one of the pod's labels or its ServiceAccount, for example as the name of a database.
fn reads_own_labels(caller: &Caller<'_>) -> bool {
    let variables = PodSpec::new(caller.spec).all_containers().flat_map(|container| container["env"].items());
    let mut paths = variables.map(|variable| variable["valueFrom"]["fieldRef"]["fieldPath"].str());

    paths.any(|path| path.starts_with("metadata.labels") || path == "spec.serviceAccountName")
}
