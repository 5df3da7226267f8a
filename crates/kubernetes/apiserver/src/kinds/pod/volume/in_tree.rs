//! In-tree volume sources that CSI drivers have replaced. The API still accepts them.

use super::{VolumeOwner, given};
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::rules;
use object::Value;

const NUMBER_MAX: i64 = 255;
/// The maximum length of a Quobyte tenant.
const TENANT_LENGTH_MAX: usize = 64;

/// Validates one in-tree source.
pub fn validate(
    name: &str,
    source: &Value,
    owner: VolumeOwner<'_>,
    at: &PathRef<'_>,
    errors: &mut ErrorList,
) {
    match name {
        "gitRepo" => {
            given(source, &["repository"], at, errors);
            rules::descending_path(source["directory"].str(), &at.field("directory"), errors);
        }
        "gcePersistentDisk" => partitioned(source, "pdName", at, errors),
        "awsElasticBlockStore" => partitioned(source, "volumeID", at, errors),
        "glusterfs" => given(source, &["endpoints", "path"], at, errors),
        "vsphereVolume" => given(source, &["volumePath"], at, errors),
        "photonPersistentDisk" => given(source, &["pdID"], at, errors),
        "portworxVolume" => given(source, &["volumeID"], at, errors),
        "scaleIO" => given(source, &["gateway", "system", "volumeName"], at, errors),
        "rbd" => given(source, &["monitors", "image"], at, errors),
        "cephfs" => given(source, &["monitors"], at, errors),
        "azureFile" => given(source, &["secretName", "shareName"], at, errors),
        "cinder" => {
            given(source, &["volumeID"], at, errors);
            secret(source, owner, at, errors);
        }
        "storageos" => {
            rules::given_label(source["volumeName"].str(), &at.field("volumeName"), errors);
            if !source["volumeNamespace"].is_empty() {
                rules::label(source["volumeNamespace"].str(), &at.field("volumeNamespace"), errors);
            }
            secret(source, owner, at, errors);
        }
        "flocker" => flocker(source, at, errors),
        "fc" => fibre(source, at, errors),
        "flexVolume" => flexible(source, at, errors),
        "quobyte" => quobyte(source, at, errors),
        "azureDisk" => azure_disk(source, at, errors),
        "iscsi" => iscsi(source, at, errors),
        _ => {}
    }
}

fn secret(source: &Value, owner: VolumeOwner<'_>, at: &PathRef<'_>, errors: &mut ErrorList) {
    let secret = &source["secretRef"];
    if !secret.is_null() {
        let fields = if owner == VolumeOwner::Persistent { &["name", "namespace"][..] } else { &["name"] };
        given(secret, fields, &at.field("secretRef"), errors);
    }
}

fn partitioned(source: &Value, name: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    given(source, &[name], at, errors);
    let partition = source["partition"].int();
    if !(0..=NUMBER_MAX).contains(&partition) {
        at.field("partition").invalid(errors, partition, "must be between 1 and 255, inclusive");
    }
}

fn flocker(source: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let name = source["datasetName"].str();
    let uuid = source["datasetUUID"].str();
    match (name, uuid) {
        ("", "") => at.required(errors, "one of datasetName and datasetUUID is required"),
        ("", _) | (_, "") => {}
        _ => {
            let detail = "datasetName and datasetUUID can not be specified simultaneously";
            at.invalid(errors, "resource", detail);
        }
    }
    if name.contains('/') {
        at.field("datasetName").invalid(errors, name, "must not contain '/'");
    }
}

fn fibre(source: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let targets = &source["targetWWNs"];
    let ids = &source["wwids"];
    let targets_at = at.field("targetWWNs");
    if targets.is_empty() && ids.is_empty() {
        targets_at.required(errors, "must specify either targetWWNs or wwids, but not both");
    }
    if !targets.is_empty() && !ids.is_empty() {
        let detail = "targetWWNs and wwids can not be specified simultaneously";
        targets_at.invalid(errors, targets, detail);
    }
    if !targets.is_empty() {
        if source["lun"].is_null() {
            at.field("lun").required(errors, "lun is required if targetWWNs is specified");
        } else {
            unit(&source["lun"], &at.field("lun"), errors);
        }
    }
}

fn unit(number: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !(0..=NUMBER_MAX).contains(&number.int()) {
        at.invalid(errors, number.int(), "must be between 0 and 255, inclusive");
    }
}

fn flexible(source: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    given(source, &["driver"], at, errors);
    let options = at.field("options");
    for (key, _) in source["options"].entries() {
        let key = key.as_str();
        let domain = format!(".{}", key.split('/').next().unwrap_or(key).to_lowercase());
        if domain.ends_with(".kubernetes.io") || domain.ends_with(".k8s.io") {
            let detail = "kubernetes.io and k8s.io namespaces are reserved";
            options.key(key).invalid(errors, key, detail);
        }
    }
}

fn quobyte(source: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let detail = "must be a host:port pair or multiple pairs separated by commas";
    let registry = source["registry"].str();
    let registry_at = at.field("registry");
    if registry.is_empty() {
        registry_at.required(errors, detail);
    } else if source["tenant"].str().len() > TENANT_LENGTH_MAX {
        let detail = "must be a UUID and may not exceed a length of 64 characters";
        at.field("tenant").required(errors, detail);
    } else {
        for _ in registry.split(',').filter(|pair| pair.matches(':').count() != 1) {
            registry_at.invalid(errors, registry, detail);
        }
    }
    given(source, &["volume"], at, errors);
}

fn azure_disk(source: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    given(source, &["diskName", "diskURI"], at, errors);
    let kind = &source["kind"];
    let address = source["diskURI"].str();
    let modes = ["None", "ReadOnly", "ReadWrite"];
    rules::any_one_of(&source["cachingMode"], &modes, &at.field("cachingMode"), errors);
    rules::any_one_of(kind, &["Dedicated", "Managed", "Shared"], &at.field("kind"), errors);
    let (prefix, form) = if *kind == "Managed" {
        let path = "resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}";
        ("/subscriptions/", format!("/subscriptions/{{sub-id}}/{path}"))
    } else {
        let path = "{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd";
        ("https://", format!("https://{path}"))
    };
    if !kind.is_null() && !address.starts_with(prefix) {
        errors.push(FieldError::not_supported(&at.field("diskURI"), address, &[&form]));
    }
}

fn iscsi(source: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    given(source, &["targetPortal", "iqn"], at, errors);
    let name = source["iqn"].str();
    let known = ["iqn", "eui", "naa"].iter().any(|prefix| name.starts_with(prefix));
    if !name.is_empty() && !known {
        at.field("iqn").invalid(errors, name, "must be valid format starting with iqn, eui, or naa");
    } else if !name.is_empty() && !is_initiator(name) {
        at.field("iqn").invalid(errors, name, "must be valid format");
    }
    unit(&source["lun"], &at.field("lun"), errors);
    let secured = source["chapAuthDiscovery"].bool() || source["chapAuthSession"].bool();
    if secured && source["secretRef"].is_null() {
        at.field("secretRef").required(errors, "");
    }
}

/// Returns whether an iSCSI name is well-formed: `iqn.2001-04.com.example:disk`, or `eui.` or `naa.` followed
/// by digits.
fn is_initiator(name: &str) -> bool {
    let digits =
        |text: &str, length: usize| text.len() == length && text.bytes().all(|b| b.is_ascii_alphanumeric());
    if let Some(rest) = name.strip_prefix("eui.") {
        return digits(rest, 16);
    }
    if let Some(rest) = name.strip_prefix("naa.") {
        return digits(rest, 32);
    }
    let Some((date, rest)) = name.strip_prefix("iqn.").and_then(|rest| rest.split_once('.')) else {
        return false;
    };
    let numbers = |text: &str| text.bytes().all(|b| b.is_ascii_digit());
    let dated = date
        .split_once('-')
        .is_some_and(|(year, month)| year.len() == 4 && month.len() == 2 && numbers(year) && numbers(month));
    let Some((domain, disk)) = rest.split_once(':') else { return false };
    let named = domain.bytes().all(|b| b.is_ascii_alphanumeric() || b"-.".contains(&b));
    let fine = disk.bytes().all(|b| !b",;*&$|".contains(&b) && !b.is_ascii_whitespace());
    dated && !domain.is_empty() && named && !disk.is_empty() && fine
}
