//! The kinds of `storage.k8s.io`, such as StorageClasses, CSIDrivers and VolumeAttachments.
//!
//! Upstream: `pkg/apis/storage/validation`, `pkg/api/storage`.

use super::path::{ErrorList, PathRef};
use super::pod::warnings::old_label;
use super::strategy::{Strategy, differs_outside_metadata};
use super::{go_format, resource_lists, rules, storage};
use crate::edit::{canonical_quantities, canonical_quantity, default_to, keep};
use crate::field_error::FieldError;
use object::{ObjectExt, QuantityError, Time, Value, names, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
const PARAMETERS_MAX: usize = 512;
/// The maximum size of a class's parameters or of attachment metadata.
const PARAMETER_BYTES_MAX: usize = 256 * 1024;
/// The maximum length of a volume error message.
const MESSAGE_LENGTH_MAX: usize = 1024;
/// The maximum length of a CSI node ID.
const NODE_ID_LENGTH_MAX: usize = 256;

pub(super) struct StorageClass;

impl Strategy for StorageClass {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["reclaimPolicy"], "Delete");
        default_to(object, &["volumeBindingMode"], "Immediate");
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        provisioner(object["provisioner"].str(), &PathRef::root("provisioner"), errors);
        parameters(&object["parameters"], &PathRef::root("parameters"), errors);
        if !object["reclaimPolicy"].is_empty() {
            rules::one_of(
                &object["reclaimPolicy"],
                &["Delete", "Retain"],
                &PathRef::root("reclaimPolicy"),
                errors,
            );
        }
        let modes = ["Immediate", "WaitForFirstConsumer"];
        rules::one_of(&object["volumeBindingMode"], &modes, &PathRef::root("volumeBindingMode"), errors);
        topologies(&object["allowedTopologies"], errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        self.validate(new, errors);
        for field in ["parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"] {
            rules::unchanged(&new[field], &old[field], &PathRef::root(field), errors);
        }
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        for (index, term) in new["allowedTopologies"].items().iter().enumerate() {
            for (inner, rule) in term["matchLabelExpressions"].items().iter().enumerate() {
                if let Some(text) = old_label(rule["key"].str()) {
                    warnings.push(format!(
                        "allowedTopologies[{index}].matchLabelExpressions[{inner}].key: {text}"
                    ));
                }
            }
        }
    }
}

fn provisioner(name: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if name.is_empty() {
        at.required(errors, "");
    } else {
        let name = name.to_lowercase();
        at.messages(errors, &name, names::qualified_name_errors(&name));
    }
}

fn parameters(parameters: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if parameters.entries().count() > PARAMETERS_MAX {
        return errors.push(FieldError::too_long(at, PARAMETERS_MAX));
    }
    for _ in parameters.entries().filter(|(key, _)| key.as_str().is_empty()) {
        at.invalid(errors, "", "field can not be empty.");
    }
    if bytes(parameters) > PARAMETER_BYTES_MAX {
        errors.push(FieldError::too_long(at, PARAMETER_BYTES_MAX));
    }
}

fn bytes(texts: &Value) -> usize {
    texts.entries().map(|(key, text)| key.as_str().len() + text.str().len()).sum()
}

fn topologies(terms: &Value, errors: &mut ErrorList) {
    let root = PathRef::root("allowedTopologies");
    let terms = terms.items();
    for (index, term) in terms.iter().enumerate() {
        let rules = term["matchLabelExpressions"].items();
        let at = root.index(index);
        let rules_at = at.field("matchLabelExpressions");
        for (index, rule) in rules.iter().enumerate() {
            let at = rules_at.index(index);
            let values = rule["values"].items();
            let values_at = at.field("values");
            if values.is_empty() {
                values_at.required(errors, "");
            }
            for (index, found) in
                values.iter().enumerate().filter(|(index, found)| values[..*index].contains(found))
            {
                values_at.index(index).duplicate(errors, found.str());
            }
            rules::qualified(rule["key"].str(), &at.field("key"), errors);
            if rules[..index].iter().any(|other| other["key"] == rule["key"]) {
                at.field("key").duplicate(errors, rule["key"].str());
            }
        }
        // Upstream compares a term with as many empty ones as there are terms, too.
        let empty = if rules.is_empty() { terms.len() } else { 0 };
        let same = terms[..index].iter().filter(|other| same_choice(other, term)).count();
        for _ in 0..empty + same {
            rules_at.duplicate(errors, "");
        }
    }
}

/// Returns whether two topology terms are equal, ignoring order.
fn same_choice(one: &Value, other: &Value) -> bool {
    let choices = |term: &Value| {
        let rules = term["matchLabelExpressions"].items().iter();
        let mut list: Vec<(String, Vec<String>)> = rules
            .map(|rule| {
                let mut values: Vec<String> =
                    rule["values"].items().iter().map(|text| text.str().to_owned()).collect();
                values.sort_unstable();
                (rule["key"].str().to_owned(), values)
            })
            .collect();
        list.sort_unstable();
        list
    };
    choices(one) == choices(other)
}

pub(super) struct VolumeAttributesClass;

impl Strategy for VolumeAttributesClass {
    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        provisioner(object["driverName"].str(), &PathRef::root("driverName"), errors);
        let at = PathRef::root("parameters");
        parameters(&object["parameters"], &at, errors);
        if object["parameters"].is_empty() {
            at.required(errors, "must contain at least one key/value pair");
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        for field in ["driverName", "parameters"] {
            if new[field] != old[field] {
                PathRef::root(field).forbidden(errors, &format!("updates to {field} are forbidden."));
            }
        }
        self.validate(new, errors);
    }
}

pub(super) struct CsiDriver;

impl Strategy for CsiDriver {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let spec = object.slot(&["spec"]);
        default_to(spec, &["attachRequired"], true);
        for field in ["podInfoOnMount", "storageCapacity", "requiresRepublish", "seLinuxMount"] {
            default_to(spec, &[field], false);
        }
        default_to(spec, &["fsGroupPolicy"], "ReadWriteOnceWithFSType");
        if spec["volumeLifecycleModes"].is_empty() {
            spec.set(&["volumeLifecycleModes"], value!(["Persistent"]));
        }
        Ok(())
    }

    /// The generation increases on updates but is not set on create.
    fn prepare_update(&self, new: &mut Value, old: &Value) {
        if new["spec"] != old["spec"] {
            new.set(&["metadata", "generation"], old.generation() + 1);
        }
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        let policies = ["File", "None", "ReadWriteOnceWithFSType"];
        rules::any_one_of(&spec["fsGroupPolicy"], &policies, &SPEC.field("fsGroupPolicy"), errors);
        let requests = spec["tokenRequests"].items();
        let requests_at = SPEC.field("tokenRequests");
        for (index, request) in requests.iter().enumerate() {
            let audience = &request["audience"];
            let at = requests_at.index(index);
            if requests[..index].iter().any(|other| other["audience"].str() == audience.str()) {
                at.field("audience").duplicate(errors, audience.str());
                continue;
            }
            let seconds = &request["expirationSeconds"];
            let at = at.field("expirationSeconds");
            if !seconds.is_null() && seconds.int() < 600 {
                at.invalid(errors, seconds.int(), "may not specify a duration less than 10 minutes");
            }
            if seconds.int() > 1 << 32 {
                at.invalid(errors, seconds.int(), "may not specify a duration larger than 2^32 seconds");
            }
        }
        let modes_at = SPEC.field("volumeLifecycleModes");
        for mode in spec["volumeLifecycleModes"].items() {
            rules::one_of(mode, &["Persistent", "Ephemeral"], &modes_at, errors);
        }
        let period = &spec["nodeAllocatableUpdatePeriodSeconds"];
        if !period.is_null() && period.int() < 10 {
            let detail = "must be greater than or equal to 10 seconds";
            SPEC.field("nodeAllocatableUpdatePeriodSeconds").invalid(errors, period.int(), detail);
        }
        let in_secrets = &spec["serviceAccountTokenInSecrets"];
        if !in_secrets.is_null() && requests.is_empty() {
            let detail = "serviceAccountTokenInSecrets is set but no tokenRequests are specified";
            SPEC.field("serviceAccountTokenInSecrets").invalid(errors, in_secrets, detail);
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !differs_outside_metadata(new, old) {
            return;
        }
        self.validate(new, errors);
        for (field, shown) in
            [("attachRequired", "attachedRequired"), ("volumeLifecycleModes", "volumeLifecycleModes")]
        {
            rules::unchanged(&new["spec"][field], &old["spec"][field], &SPEC.field(shown), errors);
        }
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        let spec = &new["spec"];
        let requests = &new["spec"]["tokenRequests"];
        let is_new = old.is_none_or(|old| old["spec"]["tokenRequests"] != *requests);
        if is_new && !requests.is_empty() && spec["serviceAccountTokenInSecrets"].is_null() {
            let text = "spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to true to \
                        prevent possible logging of tokens in volume attributes";
            warnings.push(text.to_owned());
        }
    }
}

pub(super) struct CsiNode;

impl Strategy for CsiNode {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec", "drivers"], Value::Null);
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let drivers = object["spec"]["drivers"].items();
        let drivers_at = SPEC.field("drivers");
        for (index, driver) in drivers.iter().enumerate() {
            let at = drivers_at.index(index);
            let name = driver["name"].str();
            let id = driver["nodeID"].str();
            storage::driver_name(name, &at.field("name"), errors);
            if id.is_empty() {
                at.field("nodeID").required(errors, "");
            } else if id.len() > NODE_ID_LENGTH_MAX {
                let detail = format!("must be {NODE_ID_LENGTH_MAX} characters or less");
                at.field("nodeID").invalid(errors, id, &detail);
            }
            let count_at = at.field("allocatable");
            rules::not_negative(&driver["allocatable"]["count"], &count_at.field("count"), errors);
            if drivers[..index].iter().any(|other| other["name"].str() == name) {
                at.field("name").duplicate(errors, name);
            }
            let keys = driver["topologyKeys"].items();
            for (index, key) in keys.iter().enumerate() {
                if key.is_empty() {
                    at.required(errors, "");
                }
                if keys[..index].contains(key) {
                    at.duplicate(errors, key.str());
                }
                rules::qualified(key.str(), &at, errors);
            }
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !differs_outside_metadata(new, old) {
            return;
        }
        self.validate(new, errors);
        for before in old["spec"]["drivers"].items() {
            for now in new["spec"]["drivers"].items().iter().filter(|now| now["name"] == before["name"]) {
                let mut kept = now.clone();
                keep(&mut kept, before, &["allocatable"]);
                if kept != *before {
                    kept.remove(&["allocatable"]);
                    let shown = go_format::shown("storage.CSINodeDriver", &kept);
                    let at = SPEC.field("drivers");
                    errors.push(FieldError::invalid_shown(&at, &shown, rules::IMMUTABLE));
                }
            }
        }
    }
}

pub(super) struct CsiStorageCapacity;

impl Strategy for CsiStorageCapacity {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["storageClassName"], "");
        for field in ["capacity", "maximumVolumeSize"] {
            canonical_quantity(object, &[field])?;
        }
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        rules::selector(&object["nodeTopology"], &PathRef::root("nodeTopology"), errors);
        rules::subdomain(object["storageClassName"].str(), &PathRef::root("storageClassName"), errors);
        let size = resource_lists::read(&object["capacity"]);
        if size.is_negative() {
            PathRef::root("capacity").invalid(errors, &*size.to_string(), rules::NEGATIVE);
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !differs_outside_metadata(new, old) {
            return;
        }
        self.validate(new, errors);
        for field in ["nodeTopology", "storageClassName"] {
            rules::unchanged(&new[field], &old[field], &PathRef::root(field), errors);
        }
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        let topology = &new["nodeTopology"];
        for (index, rule) in topology["matchExpressions"].items().iter().enumerate() {
            let key = rule["key"].str();
            if let Some(text) = old_label(key) {
                warnings.push(format!("nodeTopology.matchExpressions[{index}].key: {key} is {text}"));
            }
        }
        for (key, _) in topology["matchLabels"].entries() {
            if let Some(text) = old_label(key.as_str()) {
                warnings.push(format!("nodeTopology.matchLabels.{}: {text}", key.as_str()));
            }
        }
    }
}

pub(super) struct VolumeAttachment;

impl Strategy for VolumeAttachment {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let volume = ["spec", "source", "inlineVolumeSpec"];
        if !object.at(&volume).is_null() {
            super::pod::volume::default_source(object.slot(&volume));
            canonical_quantities(object.slot(&volume), &["capacity"])?;
        }
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status", "attached"], false);
        Ok(())
    }

    fn prepare_status(&self, new: &mut Value, old: &Value, _: Time) {
        keep(new, old, &["spec"]);
        for field in ["labels", "annotations", "finalizers", "ownerReferences"] {
            keep(new, old, &["metadata", field]);
        }
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        let source_at = SPEC.field("source");
        storage::driver_name(spec["attacher"].str(), &SPEC.field("attacher"), errors);
        let inline = &spec["source"]["inlineVolumeSpec"];
        let name = &spec["source"]["persistentVolumeName"];
        let one = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
        match (inline.is_null(), name.as_str()) {
            (true, None) => source_at.required(errors, one),
            (false, Some(_)) => source_at.forbidden(errors, one),
            (true, Some("")) => {
                let detail = "must specify non empty persistentVolumeName";
                source_at.field("persistentVolumeName").required(errors, detail);
            }
            (true, Some(_)) => {}
            (false, None) => {
                storage::validate_volume_spec(inline, true, &source_at.field("inlineVolumeSpec"), errors);
            }
        }
        rules::subdomain(spec["nodeName"].str(), &SPEC.field("nodeName"), errors);
        status(&object["status"], errors);
        if !name.is_null() {
            rules::subdomain(name.str(), &source_at.field("persistentVolumeName"), errors);
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["spec"].same(&old["spec"]) {
            self.validate(new, errors);
            if new["spec"] != old["spec"] {
                let shown = go_format::shown("storage.VolumeAttachmentSpec", &new["spec"]);
                errors.push(FieldError::invalid_shown(&SPEC, &shown, rules::IMMUTABLE));
            }
        }
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        status(&new["status"], errors);
    }
}

fn status(status: &Value, errors: &mut ErrorList) {
    let at = PathRef::root("status");
    if bytes(&status["attachmentMetadata"]) > PARAMETER_BYTES_MAX {
        errors.push(FieldError::too_long(&at.field("attachmentMetadata"), PARAMETER_BYTES_MAX));
    }
    for field in ["attachError", "detachError"] {
        let error = &status[field];
        let at = at.field(field);
        if error["message"].str().len() > MESSAGE_LENGTH_MAX {
            // Upstream reports a different limit than the one it checks.
            errors.push(FieldError::too_long(&at.field("message"), PARAMETER_BYTES_MAX));
        }
        if error["errorCode"].int() < 0 {
            let detail = "must be between 0 and 2147483647, inclusive";
            at.field("errorCode").invalid(errors, error["errorCode"].int(), detail);
        }
    }
}
