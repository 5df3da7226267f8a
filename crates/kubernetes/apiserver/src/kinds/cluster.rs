//! Nodes, Namespaces, Leases and RuntimeClasses.
//!
//! Upstream: `ValidateNode*` and `ValidateNamespace*` of `pkg/apis/core/validation`, `pkg/apis/coordination/validation`,
//! `pkg/apis/node/validation`.

use super::addresses::{self, Range};
use super::path::{ErrorList, PathRef};
use super::pod::scheduling;
use super::pod::warnings::old_label;
use super::resource_lists::{self, AllowedResources};
use super::strategy::{Strategy, differs_outside_metadata};
use super::{go_format, rules};
use crate::edit::{canonical_quantities, default_to, each, keep};
use crate::field_error::FieldError;
use object::{ObjectExt, QuantityError, Time, Value, names, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
const STATUS: PathRef<'static> = PathRef::root("status");
const METADATA: PathRef<'static> = PathRef::root("metadata");

pub(super) struct Node;

/// The fields of `status.nodeInfo` that Go serializes even when empty.
const NODE_INFO: [&str; 10] = [
    "machineID",
    "systemUUID",
    "bootID",
    "kernelVersion",
    "osImage",
    "containerRuntimeVersion",
    "kubeletVersion",
    "kubeProxyVersion",
    "operatingSystem",
    "architecture",
];

impl Strategy for Node {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec"], value!({}));
        let range = object["spec"]["podCIDR"].clone();
        let ranges = &object["spec"]["podCIDRs"];
        if !range.is_empty() && ranges[0] != range {
            object.set(&["spec", "podCIDRs"], value!([range]));
        } else if !ranges[0].is_null() {
            let first = ranges[0].clone();
            default_to(object, &["spec", "podCIDR"], first);
        }
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status", "daemonEndpoints", "kubeletEndpoint", "Port"], 0);
        for field in NODE_INFO {
            default_to(object, &["status", "nodeInfo", field], "");
        }
        for list in ["capacity", "allocatable"] {
            canonical_quantities(object, &["status", list])?;
        }
        let lacks_time = |condition: &Value| {
            ["lastHeartbeatTime", "lastTransitionTime"].iter().any(|time| condition.get(time).is_none())
        };
        if object.conditions().iter().any(lacks_time) {
            each(object, &["status", "conditions"], |condition| {
                default_to(condition, &["lastHeartbeatTime"], Value::Null);
                default_to(condition, &["lastTransitionTime"], Value::Null);
            });
        }
        // Allocatable defaults to capacity.
        let capacity = object["status"]["capacity"].clone();
        if !capacity.is_null() {
            default_to(object, &["status", "allocatable"], capacity);
        }
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        object.remove(&["spec", "configSource"]);
        object.remove(&["status", "config"]);
    }

    fn prepare_update(&self, new: &mut Value, old: &Value) {
        if old["spec"]["configSource"].is_null() {
            new.remove(&["spec", "configSource"]);
        }
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        scheduling::taints(&object["spec"]["taints"], &METADATA.field("taints"), errors);
        resources(object, errors);
        let ranges = object["spec"]["podCIDRs"].items();
        let at = SPEC.field("podCIDRs");
        for (index, range) in ranges.iter().enumerate() {
            addresses::range(range.str(), &at.index(index), errors);
        }
        if ranges.len() > 1 {
            if let Some(index) = ranges.iter().position(|range| Range::parse(range.str()).is_none()) {
                let text = ranges[index].str();
                let detail = format!(
                    "invalid PodCIDRs. failed to check with dual stack with error:invalid CIDR[{index}]: <nil> (invalid \
                     CIDR address: {text})"
                );
                errors.push(FieldError::internal(&at, &detail));
            }
            let families: Vec<bool> =
                ranges.iter().filter_map(|range| Range::parse(range.str())).map(Range::is_v6).collect();
            if ranges.len() > 2 || families.len() != 2 || families[0] == families[1] {
                let detail = "may specify no more than one CIDR for each IP family";
                at.invalid(errors, &object["spec"]["podCIDRs"], detail);
            }
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["spec"].same(&old["spec"]) {
            self.validate(new, errors);
            node_change(new, old, errors);
        }
    }

    fn validate_status(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["status"].same(&old["status"]) {
            node_change(new, old, errors);
        }
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        if !new["spec"]["externalID"].is_empty() {
            warnings
                .push("spec.externalID: this field is deprecated, and is unused by Kubernetes".to_owned());
        }
        let at = SPEC.field("podCIDRs");
        for (index, range) in new["spec"]["podCIDRs"].items().iter().enumerate() {
            addresses::warn_range(range.str(), &at.index(index), warnings);
        }
    }
}

fn resources(node: &Value, errors: &mut ErrorList) {
    for field in ["capacity", "allocatable"] {
        let at = STATUS.field(field);
        for (key, amount) in node["status"][field].entries() {
            resource_lists::quantity(key.as_str(), amount, &at.field(key.as_str()), errors);
        }
    }
}

fn node_change(new: &Value, old: &Value, errors: &mut ErrorList) {
    resources(new, errors);
    let list = new["status"]["addresses"].items();
    let at = STATUS.field("addresses");
    for (index, address) in
        list.iter().enumerate().filter(|(index, address)| list[..*index].contains(address))
    {
        let shown = go_format::shown("core.NodeAddress", address);
        errors.push(FieldError::duplicate_shown(&at.index(index), &shown));
    }
    let now = &new["spec"];
    let before = &old["spec"];
    let ranges = now["podCIDRs"].items();
    let old_ranges = before["podCIDRs"].items();
    if !old_ranges.is_empty() {
        let changed = if ranges.len() == old_ranges.len() {
            ranges.iter().zip(old_ranges).filter(|(now, before)| now != before).count()
        } else {
            1
        };
        for _ in 0..changed {
            let detail = "node updates may not change podCIDR except from \"\" to valid";
            SPEC.field("podCIDRs").forbidden(errors, detail);
        }
    }
    if !before["providerID"].is_empty() && now["providerID"] != before["providerID"] {
        let detail = "node updates may not change providerID except from \"\" to valid";
        SPEC.field("providerID").forbidden(errors, detail);
    }
    scheduling::taints(&now["taints"], &METADATA.field("taints"), errors);
    if now["externalID"] != before["externalID"] {
        SPEC.field("externalID").forbidden(errors, "may not be updated");
    }
}

pub(super) struct Namespace;

impl Strategy for Namespace {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec"], value!({}));
        label_with_name(object);
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status", "phase"], "Active");
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        object.set(&["status"], value!({"phase": "Active"}));
        let finalizers = &object["spec"]["finalizers"];
        if !finalizers.items().iter().any(|finalizer| *finalizer == "kubernetes") {
            object.push(&["spec", "finalizers"], "kubernetes");
        }
        label_with_name(object);
    }

    fn prepare_update(&self, new: &mut Value, old: &Value) {
        keep(new, old, &["spec", "finalizers"]);
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        for finalizer in object["spec"]["finalizers"].items() {
            validate_finalizer(finalizer.str(), &SPEC.field("finalizers"), errors);
        }
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        let phase = new.phase();
        let (expected, is) = if new.is_deleting() { ("Terminating", "is not") } else { ("Active", "is") };
        if phase != expected {
            let detail = format!("may only be '{expected}' if `deletionTimestamp` {is} empty");
            STATUS.field("Phase").invalid(errors, phase, &detail);
        }
    }
}

/// Validates a Namespace's `spec.finalizers`.
pub(crate) fn validate_finalizers(namespace: &Value, errors: &mut ErrorList) {
    let at = SPEC.field("finalizers");
    for (index, finalizer) in namespace["spec"]["finalizers"].items().iter().enumerate() {
        validate_finalizer(finalizer.str(), &at.index(index), errors);
    }
}

fn validate_finalizer(name: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    at.messages(errors, name, names::qualified_name_errors(name));
    if !name.contains('/') && !matches!(name, "kubernetes" | "orphan" | "foregroundDeletion") {
        let detail = "name is neither a standard finalizer name nor is it fully qualified";
        at.invalid(errors, name, detail);
    }
}

/// Sets the label that lets selectors match a Namespace by name.
fn label_with_name(object: &mut Value) {
    let key = "kubernetes.io/metadata.name";
    if !object.name().is_empty() && object.label(key) != Some(object.name()) {
        let name = object.name().to_owned();
        object.set(&["metadata", "labels", key], name);
    }
}

pub(super) struct Lease;

impl Strategy for Lease {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec"], value!({}));
        // Coordinated leader election is disabled.
        for field in ["strategy", "preferredHolder"] {
            object.remove(&["spec", field]);
        }
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let duration = &object["spec"]["leaseDurationSeconds"];
        let transitions = &object["spec"]["leaseTransitions"];
        if !duration.is_null() && duration.int() <= 0 {
            let at = SPEC.field("leaseDurationSeconds");
            at.invalid(errors, duration.int(), "must be greater than 0");
        }
        rules::not_negative(transitions, &SPEC.field("leaseTransitions"), errors);
    }
}

pub(super) struct RuntimeClass;

impl Strategy for RuntimeClass {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        canonical_quantities(object, &["overhead", "podFixed"])
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        rules::given_label(object["handler"].str(), &PathRef::root("handler"), errors);
        if !object["overhead"].is_null() {
            let limits = value!({"limits": &object["overhead"]["podFixed"]});
            resource_lists::requirements(
                &limits,
                AllowedResources::Container,
                &PathRef::root("overhead"),
                errors,
            );
        }
        let scheduling = &object["scheduling"];
        let at = PathRef::root("scheduling");
        rules::labels(&scheduling["nodeSelector"], &at.field("nodeSelector"), errors);
        let list = &scheduling["tolerations"];
        let at = at.field("tolerations");
        scheduling::tolerations(list, &at, errors);
        let list = list.items();
        for (index, toleration) in list.iter().enumerate() {
            let same = |other: &Value| {
                let fields = ["key", "operator", "value", "effect"];
                fields.iter().all(|field| other[*field].str() == toleration[*field].str())
            };
            if list[..index].iter().any(same) {
                let shown = go_format::shown("core.Toleration", toleration);
                errors.push(FieldError::duplicate_shown(&at.index(index), &shown));
            }
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if differs_outside_metadata(new, old) {
            self.validate(new, errors);
            rules::unchanged(&new["handler"], &old["handler"], &PathRef::root("handler"), errors);
        }
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        for (key, _) in new["scheduling"]["nodeSelector"].entries() {
            if let Some(text) = old_label(key.as_str()) {
                warnings.push(format!("scheduling.nodeSelector: {text}"));
            }
        }
    }
}
