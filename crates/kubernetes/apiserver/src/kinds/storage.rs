//! PersistentVolumes and PersistentVolumeClaims.
//!
//! Upstream: `pkg/api/persistentvolume`, `pkg/api/persistentvolumeclaim`, `ValidatePersistentVolume*` of
//! `pkg/apis/core/validation`.

use super::path::{ErrorList, PathRef};
use super::pod::volume::{self, VolumeOwner};
use super::pod::{scheduling, warnings as pod_warnings};
use super::strategy::{Strategy, differs_outside_metadata};
use super::{go_format, resource_lists, rules};
use crate::edit::{canonical_quantities, default_to, inside, keep};
use crate::field_error::FieldError;
use object::{ObjectExt, Quantity, QuantityError, Time, Value, names, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
const ACCESS_MODES: [&str; 4] = ["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"];
const OLD_CLASS: &str = "volume.beta.kubernetes.io/storage-class";
const OLD_OPTIONS: &str = "volume.beta.kubernetes.io/mount-options";
const SNAPSHOTS: &str = "snapshot.storage.k8s.io";
/// The message for a field that an inline volume may not have.
const INLINE: &str = "may not be specified in the context of inline volumes";
/// The maximum length of a CSI driver name.
const DRIVER_LENGTH_MAX: usize = 63;

/// Defaults a PVC spec, whether in a PVC, a StatefulSet or an ephemeral volume.
pub fn default_claim_spec(claim: &mut Value) -> Result<(), QuantityError> {
    default_to(claim, &["spec", "volumeMode"], "Filesystem");
    canonical_quantities(claim, &["spec", "resources", "requests"])?;
    canonical_quantities(claim, &["spec", "resources", "limits"])?;
    Ok(())
}

/// Validates a PVC spec.
pub fn validate_claim_spec(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if spec["accessModes"].is_empty() {
        at.field("accessModes").required(errors, "at least 1 access mode is required");
    }
    rules::selector(&spec["selector"], &at.field("selector"), errors);
    access_modes(&spec["accessModes"], &at.field("accessModes"), errors);
    let size = &spec["resources"]["requests"]["storage"];
    let size_at = at.field("resources");
    let size_at = size_at.key("storage");
    if size.is_null() {
        size_at.required(errors, "");
    } else {
        positive(size, &size_at, errors);
    }
    rules::any_subdomain(spec["storageClassName"].str(), &at.field("storageClassName"), errors);
    rules::any_one_of(&spec["volumeMode"], &["Block", "Filesystem"], &at.field("volumeMode"), errors);
    let source = &spec["dataSource"];
    let reference = &spec["dataSourceRef"];
    for (source, field) in [(source, "dataSource"), (reference, "dataSourceRef")] {
        if !source.is_null() {
            data_source(source, &at.field(field), errors);
        }
    }
    if !source.is_null() && !reference.is_null() {
        let same = ["apiGroup", "kind", "name"].iter().all(|field| source[*field] == reference[*field]);
        let detail = if !reference["namespace"].is_empty() {
            Some("may not be specified when dataSourceRef.namespace is specified")
        } else {
            (!same).then_some("must match dataSourceRef")
        };
        if let Some(detail) = detail {
            errors.push(FieldError::invalid_shown(at, "{}", detail));
        }
    }
    let class = spec["volumeAttributesClassName"].str();
    rules::any_subdomain(class, &at.field("volumeAttributesClassName"), errors);
}

/// Warns about a fractional storage size.
pub fn warn_of_claim_spec(spec: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let at = at.field("resources");
    for list in ["requests", "limits"] {
        resource_lists::warn_fraction(
            &spec["resources"][list]["storage"],
            &at.field(list).key("storage"),
            warnings,
        );
    }
}

/// Validates a CSI driver name.
pub fn driver_name(name: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if name.is_empty() {
        return at.required(errors, "");
    }
    if name.len() > DRIVER_LENGTH_MAX {
        errors.push(FieldError::too_long(at, DRIVER_LENGTH_MAX));
    }
    at.messages(errors, name, names::dns1123_subdomain_errors(&name.to_lowercase()));
}

fn access_modes(modes: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for mode in modes.items() {
        rules::one_of(mode, &ACCESS_MODES, at, errors);
    }
    let single = |mode: &Value| *mode == "ReadWriteOncePod";
    let other = |mode: &Value| !single(mode) && ACCESS_MODES.contains(&mode.str());
    if modes.items().iter().any(single) && modes.items().iter().any(other) {
        at.forbidden(errors, "may not use ReadWriteOncePod with other access modes");
    }
}

fn positive(size: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let size = resource_lists::read(size);
    if size <= Quantity::ZERO {
        at.invalid(errors, &*size.to_string(), "must be greater than zero");
    }
}

fn data_source(source: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for field in ["name", "kind"] {
        if source[field].is_empty() {
            at.field(field).required(errors, "");
        }
    }
    let group = source["apiGroup"].str();
    let kind = source["kind"].str();
    if group.is_empty() && kind != "PersistentVolumeClaim" {
        let detail = "must be 'PersistentVolumeClaim' when referencing the default apiGroup";
        at.invalid(errors, kind, detail);
    }
    rules::any_subdomain(group, &at.field("apiGroup"), errors);
    let namespace = source["namespace"].str();
    if !namespace.is_empty() {
        rules::label(namespace, &at.field("namespace"), errors);
    }
}

/// Synchronizes `dataSource` and `dataSourceRef`.
fn agree_on_source(spec: &mut Value, old: &Value) {
    let in_use = !old["dataSource"].is_null() || !old["dataSourceRef"].is_null();
    if !spec["dataSourceRef"]["namespace"].is_empty() && old["dataSourceRef"].is_null() {
        spec.remove(&["dataSourceRef"]);
    }
    let source = &spec["dataSource"];
    let known = match (source["kind"].str(), source["apiGroup"].str()) {
        ("PersistentVolumeClaim", "") => true,
        ("VolumeSnapshot", group) => group == SNAPSHOTS,
        _ => false,
    };
    if !in_use && !known && spec["dataSourceRef"].is_null() && !source.is_null() {
        spec.remove(&["dataSource"]);
    }
    for field in ["dataSource", "dataSourceRef"] {
        inside(spec, &[field], |source| default_to(source, &["apiGroup"], Value::Null));
    }
    let source = spec["dataSource"].clone();
    let reference = spec["dataSourceRef"].clone();
    if reference.is_null() && !source.is_null() {
        spec.set(&["dataSourceRef"], source);
    } else if source.is_null() && !reference.is_null() && reference["namespace"].is_empty() {
        let mut source = reference;
        source.remove(&["namespace"]);
        spec.set(&["dataSource"], source);
    }
}

pub(super) struct PersistentVolumeClaim;

impl Strategy for PersistentVolumeClaim {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_claim_spec(object)
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status", "phase"], "Pending");
        for field in ["capacity", "allocatedResources"] {
            canonical_quantities(object, &["status", field])?;
        }
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        agree_on_source(object.slot(&["spec"]), &Value::Null);
    }

    fn prepare_update(&self, new: &mut Value, old: &Value) {
        if !new["spec"].same(&old["spec"]) {
            agree_on_source(new.slot(&["spec"]), &old["spec"]);
        }
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        validate_claim_spec(&object["spec"], &SPEC, errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if new["spec"].same(&old["spec"])
            && new["metadata"]["annotations"].same(&old["metadata"]["annotations"])
        {
            return;
        }
        validate_claim_spec(&new["spec"], &SPEC, errors);
        claim_change(new, old, errors);
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        let status = PathRef::root("status");
        for field in ["capacity", "allocatedResources"] {
            let at = status.field(field);
            for (key, size) in new["status"][field].entries() {
                let size = resource_lists::read(size);
                if size.is_negative() {
                    let detail = "must be a valid resource quantity";
                    at.key(key.as_str()).invalid(errors, size.value(), detail);
                }
            }
        }
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        if new["metadata"]["annotations"].get(OLD_CLASS).is_some() {
            warnings.push(format!(
                "metadata.annotations[{OLD_CLASS}]: deprecated since v1.8; use \"storageClassName\" attribute instead"
            ));
        }
        warn_of_claim_spec(&new["spec"], &SPEC, warnings);
    }
}

/// Checks that a PVC update changes only the mutable fields.
fn claim_change(new: &Value, old: &Value, errors: &mut ErrorList) {
    let now = &new["spec"];
    let before = &old["spec"];
    let class_now = new.annotation(OLD_CLASS);
    let class_before = old.annotation(OLD_CLASS);

    // Remove every permitted change. Any remaining difference is an error.
    let mut kept = now.clone();
    let mut reference = before.clone();
    if before["volumeName"].is_empty() {
        keep(&mut reference, now, &["volumeName"]);
    }

    // The class may move from the beta annotation to the field, or be set for the first time.
    let unnamed = before["storageClassName"].is_null();
    let named = now["storageClassName"].as_str();
    if class_before.is_some()
        && unnamed
        && named == class_before
        && class_now.is_none_or(|now| Some(now) == named)
    {
        kept.remove(&["storageClassName"]);
    } else {
        if class_now.unwrap_or("") != class_before.unwrap_or("") {
            let at = PathRef::root("metadata");
            let at = at.field("annotations");
            at.field(OLD_CLASS).invalid(errors, class_now.unwrap_or(""), rules::IMMUTABLE);
        }
        if unnamed && named.is_some() && class_before.is_none_or(|before| Some(before) == named) {
            kept.remove(&["storageClassName"]);
        }
    }

    let size = ["resources", "requests", "storage"];
    if new.phase() == "Bound" {
        keep(&mut kept, before, &size);
        keep(&mut kept, before, &["volumeAttributesClassName"]);
    }

    if kept != reference {
        let difference = go_format::difference("core.PersistentVolumeClaimSpec", &reference, &kept);
        let detail = format!(
            "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound \
             claims\n{difference}"
        );
        SPEC.forbidden(errors, &detail);
    }

    // A request may shrink after a failed expansion, but must stay above the current capacity.
    let size_now = resource_lists::read(now.at(&size));
    if size_now < resource_lists::read(before.at(&size))
        && size_now <= resource_lists::read(&old["status"]["capacity"]["storage"])
    {
        let at = SPEC.field("resources");
        let at = at.field("requests");
        at.field("storage").forbidden(errors, "field can not be less than status.capacity");
    }

    rules::unchanged(&now["volumeMode"], &before["volumeMode"], &PathRef::root("volumeMode"), errors);
    let class = "volumeAttributesClassName";
    if now[class] != before[class] && !old["status"]["currentVolumeAttributesClassName"].is_null() {
        let what =
            if now[class].is_null() { Some("nil") } else { now[class].is_empty().then_some("empty string") };
        if let Some(what) = what {
            let detail = format!(
                "update to {what} is forbidden when status.currentVolumeAttributesClassName is not nil"
            );
            SPEC.field(class).forbidden(errors, &detail);
        }
    }
}

pub(super) struct PersistentVolume;

impl Strategy for PersistentVolume {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec", "persistentVolumeReclaimPolicy"], "Retain");
        default_to(object, &["spec", "volumeMode"], "Filesystem");
        volume::default_source(object.slot(&["spec"]));
        canonical_quantities(object, &["spec", "capacity"])
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status", "phase"], "Pending");
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, now: Time) {
        object.set(&["status"], value!({"phase": "Pending", "lastPhaseTransitionTime": now}));
    }

    fn prepare_status(&self, new: &mut Value, old: &Value, now: Time) {
        keep(new, old, &["spec"]);
        let time = "lastPhaseTransitionTime";
        let keeps_time = new["status"][time].is_null() || new["status"][time] == old["status"][time];
        if new["status"]["phase"] != old["status"]["phase"] {
            if keeps_time {
                new.set(&["status", time], now);
            }
        } else if new["status"][time].is_null() {
            keep(new, old, &["status", time]);
        }
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        validate_volume_spec(&object["spec"], false, &SPEC, errors);
        let mountable = [
            "gcePersistentDisk",
            "awsElasticBlockStore",
            "glusterfs",
            "nfs",
            "rbd",
            "quobyte",
            "iscsi",
            "cinder",
            "cephfs",
            "azureFile",
            "vsphereVolume",
            "azureDisk",
            "photonPersistentDisk",
        ];
        let has_options = object["metadata"]["annotations"].get(OLD_OPTIONS).is_some();
        if has_options && mountable.iter().all(|source| object["spec"][*source].is_null()) {
            let at = PathRef::root("metadata");
            let at = at.field("annotations");
            at.field(OLD_OPTIONS).forbidden(errors, "may not specify mount options for this volume type");
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !differs_outside_metadata(new, old) {
            return;
        }
        self.validate(new, errors);
        validate_volume_spec(&new["spec"], false, &SPEC, errors);
        volume_change(&new["spec"], &old["spec"], errors);
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        for (key, detail) in [
            (OLD_CLASS, "deprecated since v1.8; use \"storageClassName\" attribute instead"),
            (OLD_OPTIONS, "deprecated since v1.31; use \"mountOptions\" attribute instead"),
        ] {
            if new["metadata"]["annotations"].get(key).is_some() {
                warnings.push(format!("metadata.annotations[{key}]: {detail}"));
            }
        }
        let spec = &new["spec"];
        if spec["persistentVolumeReclaimPolicy"] == "Recycle" {
            warnings.push(
                "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the recommended \
                 approach is to use dynamic provisioning."
                    .to_owned(),
            );
        }
        let terms_at = SPEC.field("nodeAffinity");
        let terms_at = terms_at.field("required");
        let terms_at = terms_at.field("nodeSelectorTerms");
        for (index, term) in spec["nodeAffinity"]["required"]["nodeSelectorTerms"].items().iter().enumerate()
        {
            pod_warnings::node_term(term, false, &terms_at.index(index), warnings);
        }
        for source in ["cephfs", "photonPersistentDisk", "scaleIO", "storageos", "glusterfs", "rbd"] {
            let old = pod_warnings::OLD_VOLUMES.iter().find(|(name, ..)| *name == source);
            if let (Some((_, shown, text)), false) = (old, spec[source].is_null()) {
                warnings.push(format!("spec.{shown}: {text}"));
            }
        }
    }
}

/// Validates a PV spec. An inline spec in a VolumeAttachment allows fewer fields.
///
/// Upstream: `ValidatePersistentVolumeSpec`.
pub fn validate_volume_spec(spec: &Value, is_inline: bool, at: &PathRef<'_>, errors: &mut ErrorList) {
    if is_inline {
        for field in ["claimRef", "capacity"].into_iter().filter(|field| !spec[*field].is_empty()) {
            at.field(field).forbidden(errors, INLINE);
        }
        if spec["csi"].is_null() {
            at.field("csi").required(errors, "has to be specified in the context of inline volumes");
        }
    }

    if spec["accessModes"].is_empty() {
        at.field("accessModes").required(errors, "");
    }
    access_modes(&spec["accessModes"], &at.field("accessModes"), errors);
    if !is_inline {
        capacity(&spec["capacity"], &at.field("capacity"), errors);
    }

    let policy = &spec["persistentVolumeReclaimPolicy"];
    let policy_at = at.field("persistentVolumeReclaimPolicy");
    if !is_inline {
        rules::any_one_of(policy, &["Delete", "Recycle", "Retain"], &policy_at, errors);
    } else if !matches!(policy.str(), "" | "Retain") {
        policy_at.forbidden(errors, "may only be Retain in the context of inline volumes");
    }

    let affinity = &spec["nodeAffinity"];
    let affinity_at = at.field("nodeAffinity");
    if is_inline && !affinity.is_null() {
        affinity_at.forbidden(errors, INLINE);
    } else if !affinity.is_null() {
        let at = affinity_at.field("required");
        if affinity["required"].is_null() {
            at.required(errors, "must specify required node constraints");
        } else {
            scheduling::node_selector(&affinity["required"], &at, errors);
        }
    }

    volume::sources(spec, VolumeOwner::Persistent, at, errors);
    if !spec["local"].is_null() && affinity.is_null() {
        affinity_at.required(errors, "Local volume requires node affinity");
    }
    let is_root = |path: &str| path.starts_with('/') && path.split('/').all(|part| matches!(part, "" | "."));
    if is_root(spec["hostPath"]["path"].str()) && *policy == "Recycle" {
        policy_at.forbidden(errors, "may not be 'recycle' for a hostPath mount of '/'");
    }

    let class = spec["storageClassName"].str();
    let mode = &spec["volumeMode"];
    if !is_inline {
        rules::any_subdomain(class, &at.field("storageClassName"), errors);
        rules::any_one_of(mode, &["Block", "Filesystem"], &at.field("volumeMode"), errors);
        return attributes_class(spec, at, errors);
    }
    if !class.is_empty() {
        at.field("storageClassName").forbidden(errors, INLINE);
    }
    if !matches!(mode.str(), "" | "Filesystem") {
        let detail = "may not specify volumeMode other than Filesystem in the context of inline volumes";
        at.field("volumeMode").forbidden(errors, detail);
    }
}

fn capacity(capacity: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if capacity.is_empty() {
        at.required(errors, "");
    }
    if capacity["storage"].is_null() || capacity.entries().count() > 1 {
        at.unsupported(errors, capacity, &["storage"]);
    }
    for (key, size) in capacity.entries() {
        let at = at.key(key.as_str());
        let amount = resource_lists::read(size);
        if amount.value() < 0 {
            at.invalid(errors, amount.value(), "must be a valid resource quantity");
        }
        positive(size, &at, errors);
    }
}

fn attributes_class(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let Some(class) = spec["volumeAttributesClassName"].as_str() else { return };
    let class_at = at.field("volumeAttributesClassName");
    if class.is_empty() {
        class_at.required(errors, "an empty string is disallowed");
    }
    rules::any_subdomain(class, &class_at, errors);
    if spec["csi"].is_null() {
        at.field("csi").required(errors, "has to be specified when using volumeAttributesClassName");
    }
}

fn volume_change(now: &Value, before: &Value, errors: &mut ErrorList) {
    let expansion = ["csi", "controllerExpandSecretRef"];
    let mut kept = now.clone();
    if !before["csi"].is_null() && before.at(&expansion).is_null() {
        kept.remove(&expansion);
    }
    if volume::PERSISTENT.iter().any(|source| kept[*source] != before[*source]) {
        let difference = go_format::difference("core.PersistentVolumeSource", before, &kept);
        let detail = format!("spec.persistentvolumesource is immutable after creation\n{difference}");
        SPEC.field("persistentvolumesource").forbidden(errors, &detail);
    }
    rules::unchanged(&now["volumeMode"], &before["volumeMode"], &PathRef::root("volumeMode"), errors);
    let affinity = &now["nodeAffinity"];
    let old = &before["nodeAffinity"];
    if !old.is_null() && affinity != old && !only_renamed(affinity, old) {
        let shown = go_format::shown_pointer("core.VolumeNodeAffinity", affinity);
        let detail = "field is immutable, except for updating from beta label to GA";
        errors.push(FieldError::invalid_shown(&PathRef::root("nodeAffinity"), &shown, detail));
    }
    let class = "volumeAttributesClassName";
    if !before[class].is_null() && now[class].is_null() {
        SPEC.field(class).forbidden(errors, "update from non-nil value to nil is forbidden");
    }
}

/// Returns whether two node affinities differ only in renamed node labels.
fn only_renamed(now: &Value, before: &Value) -> bool {
    let mut renamed = before.clone();
    crate::edit::each(&mut renamed, &["required", "nodeSelectorTerms"], |term| {
        crate::edit::each(term, &["matchExpressions"], |rule| {
            let new = match rule["key"].str() {
                "failure-domain.beta.kubernetes.io/zone" => "topology.kubernetes.io/zone",
                "failure-domain.beta.kubernetes.io/region" => "topology.kubernetes.io/region",
                "beta.kubernetes.io/os" => "kubernetes.io/os",
                "beta.kubernetes.io/arch" => "kubernetes.io/arch",
                "beta.kubernetes.io/instance-type" => "node.kubernetes.io/instance-type",
                _ => return,
            };
            rule.set(&["key"], new);
        });
    });
    *now == renamed
}
