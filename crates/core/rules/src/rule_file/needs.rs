//! Decides which objects a simulation of drains or losses must keep for a rule.

use object::{ObjectExt, Value};
use view::{PodSpec, View};

use super::{FileRule, Grace, KindName};

/// The kinds of which a drain or a loss changes only the status.
const DECLARED_KINDS: [&str; 11] = [
    "Deployment",
    "HorizontalPodAutoscaler",
    "Ingress",
    "LimitRange",
    "Namespace",
    "NetworkPolicy",
    "PodDisruptionBudget",
    "ReplicaSet",
    "ResourceQuota",
    "Service",
    "ServiceAccount",
];

/// Admission copies the labels with this prefix from a node to its pods.
const TOPOLOGY: &str = "topology.kubernetes.io/";

impl FileRule {
    /// See [`Parameters::rules_could_read`](crate::Parameters::rules_could_read).
    pub(crate) fn could_read(&self, view: &View, object: &Value) -> bool {
        let is_covered = self.covers(object.namespace());
        let is_kind = |name: &KindName| {
            let group = schema::split_api_version(object.api_version()).0;
            name.matches_in(view, group, object.kind())
        };

        // A simulation may reserve the room of the pods that it leaves out by making the nodes smaller.
        let reads_room = self.all_kinds().any(|name| name.matches("", "Node"))
            && ["allocatable", "capacity"].into_iter().any(|field| self.inputs.has_field(&["status", field]));
        if reads_room && object.kind() == "Pod" {
            return true;
        }

        let is_in_reach = is_covered || self.inputs.has_other_namespaces;
        if is_in_reach && self.related.values().any(|name| is_kind(name) || self.is_derived(name, object)) {
            return true;
        }

        is_covered
            && (self.kinds.iter().any(|name| self.is_derived(name, object))
                || self.kinds.iter().any(is_kind) && self.could_change_for(view, object))
    }

    /// Returns whether the control plane computes from an object what the rule reads of a kind.
    fn is_derived(&self, name: &KindName, from: &Value) -> bool {
        match name.kind.as_str() {
            "Event" => true,
            "Endpoints" | "EndpointSlice" | "IPAddress" => from.kind() == "Service",
            "ResourceQuota" => self.inputs.has_field(&["status"]),
            _ => name.matches("events.k8s.io", "Event") || name.matches("discovery.k8s.io", "EndpointSlice"),
        }
    }

    /// Returns whether an object of one of the rule's kinds, or its replacement, could begin to violate the rule.
    fn could_change_for(&self, view: &View, object: &Value) -> bool {
        if object.kind() != "Pod" {
            let is_constant = DECLARED_KINDS.contains(&object.kind()) && self.reads_only(is_declared);
            return self.selector.matches(object.labels()) && !is_constant;
        }

        let Some(template) = replacement_template(view, object) else { return true };
        let mut requirements = self.selector.requirements().iter();
        if !requirements.all(|it| is_inherited(object, template, &["metadata", "labels", it.key()])) {
            return true;
        }

        self.selector.matches(object.labels())
            && !self.reads_only(|field| is_inherited(object, template, field))
    }

    fn reads_only(&self, is_constant: impl Fn(&[&str]) -> bool) -> bool {
        // An autoscaler can resize a Deployment that is simulated.
        let is_constant_kind = |name: &KindName| {
            let kind = name.kind.as_str();
            name.is_built_in()
                && DECLARED_KINDS.contains(&kind)
                && !matches!(kind, "Deployment" | "ReplicaSet")
        };
        let mut fields = self.inputs.fields.iter();

        self.grace == Grace::None
            && !self.inputs.has_time
            && self.related.values().all(is_constant_kind)
            && fields.all(|field| is_constant(&field.iter().map(String::as_str).collect::<Vec<_>>()))
    }
}

fn is_declared(field: &[&str]) -> bool {
    matches!(field, ["kind" | "spec", ..] | ["metadata", "annotations" | "labels" | "name" | "namespace", ..])
}

/// Returns the template of a pod's ReplicaSet, unless an admission policy or a LimitRange could change the next pod.
fn replacement_template<'a>(view: &'a View, pod: &Value) -> Option<&'a Value> {
    let owner = pod.controller_of().filter(|owner| owner.kind == "ReplicaSet")?;
    let set = view.get("replicasets.apps", pod.namespace(), owner.name)?;

    let has_policies = view.count("mutatingadmissionpolicies.admissionregistration.k8s.io") > 0;
    let has_defaults = view.list_in("limitranges", pod.namespace()).next().is_some();
    (!has_policies && !has_defaults).then_some(&set["spec"]["template"])
}

/// Returns whether a pod has a field from its template, so that its replacement gets the same value.
fn is_inherited(pod: &Value, template: &Value, field: &[&str]) -> bool {
    match field {
        ["kind"] | ["metadata", "namespace"] => true,
        ["metadata", "labels", key] if key.starts_with(TOPOLOGY) => false,
        ["metadata", "annotations" | "labels", _] => pod.at(field) == template.at(field),
        ["spec", "hostIPC" | "hostNetwork" | "hostPID" | "securityContext", ..] => {
            pod.at(&field[..2]) == template.at(&field[..2])
        }
        ["spec", "containers" | "initContainers", ..] => {
            let running = PodSpec::of_pod(pod).all_containers().map(without_token);
            running.eq(PodSpec::new(&template["spec"]).all_containers().map(without_token))
        }
        _ => false,
    }
}

/// Removes the mount of the ServiceAccount's token, which admission adds under a random name.
fn without_token(container: &Value) -> Value {
    let mounts = container["volumeMounts"].items().iter();
    let own = mounts.filter(|mount| !mount["name"].str().starts_with("kube-api-access-"));

    container.clone().with(&["volumeMounts"], own.cloned().collect::<Value>())
}
