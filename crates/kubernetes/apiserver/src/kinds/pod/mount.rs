//! Validation of volume mounts and raw block devices.

use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::rules;
use object::Value;

/// Finds a valid volume by name.
fn volume<'a>(volumes: &'a [&'a Value], name: &str) -> Option<&'a Value> {
    volumes.iter().find(|volume| volume["name"] == name).copied()
}

fn has(list: &Value, field: &str, text: &str) -> bool {
    list.items().iter().any(|item| item[field].str() == text)
}

/// Validates `volumeMounts`.
pub fn mounts(container: &Value, volumes: &[&Value], at: &PathRef<'_>, errors: &mut ErrorList) {
    let devices = &container["volumeDevices"];
    let list = container["volumeMounts"].items();
    for (index, mount) in list.iter().enumerate() {
        let item = at.index(index);
        let name = mount["name"].str();
        let path = mount["mountPath"].str();
        let name_at = item.field("name");
        let path_at = item.field("mountPath");

        if name.is_empty() {
            name_at.required(errors, "");
        }
        if volume(volumes, name).is_none() {
            errors.push(FieldError::not_found(&name_at, name));
        }
        if path.is_empty() {
            path_at.required(errors, "");
        }
        if list[..index].iter().any(|other| other["mountPath"].str() == path) {
            path_at.invalid(errors, path, "must be unique");
        }
        if has(devices, "name", name) {
            name_at.invalid(errors, name, "must not already exist in volumeDevices");
        }
        if has(devices, "devicePath", path) {
            path_at.invalid(errors, path, "must not already exist as a path in volumeDevices");
        }

        let sub_path = mount["subPath"].str();
        let expression = mount["subPathExpr"].str();
        if !sub_path.is_empty() {
            rules::descending_path(sub_path, &at.field("subPath"), errors);
        }
        if !expression.is_empty() {
            if !sub_path.is_empty() {
                let detail = "subPathExpr and subPath are mutually exclusive";
                item.field("subPathExpr").invalid(errors, expression, detail);
            }
            rules::descending_path(expression, &at.field("subPathExpr"), errors);
        }

        propagation(mount, container, &at.field("mountPropagation"), errors);
        recursion(mount, &at.field("recursiveReadOnly"), errors);
    }
}

fn propagation(mount: &Value, container: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let found = &mount["mountPropagation"];
    rules::any_one_of(found, &["Bidirectional", "HostToContainer", "None"], at, errors);
    if *found == "Bidirectional" && !container["securityContext"]["privileged"].bool() {
        let detail = "Bidirectional mount propagation is available only to privileged containers";
        at.forbidden(errors, detail);
    }
}

fn recursion(mount: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    match mount["recursiveReadOnly"].as_str() {
        None | Some("Disabled") => {}
        Some("Enabled" | "IfPossible") => {
            if !mount["readOnly"].bool() {
                at.forbidden(errors, "may only be specified when readOnly is true");
            }
            if !matches!(mount["mountPropagation"].str(), "" | "None") {
                at.forbidden(errors, "may only be specified when mountPropagation is None or not specified");
            }
        }
        Some(other) => at.unsupported(errors, other, &["Disabled", "Enabled", "IfPossible"]),
    }
}

/// Validates `volumeDevices`.
pub fn devices(container: &Value, volumes: &[&Value], at: &PathRef<'_>, errors: &mut ErrorList) {
    let mounts = &container["volumeMounts"];
    let list = container["volumeDevices"].items();
    for (index, device) in list.iter().enumerate() {
        let item = at.index(index);
        let name = device["name"].str();
        let path = device["devicePath"].str();
        let name_at = item.field("name");
        let path_at = item.field("devicePath");

        if name.is_empty() {
            name_at.required(errors, "");
        } else if list[..index].iter().any(|other| other["name"] == name) {
            name_at.invalid(errors, name, "must be unique");
        }
        match volume(volumes, name) {
            None => errors.push(FieldError::not_found(&name_at, name)),
            Some(volume) if volume["persistentVolumeClaim"].is_null() && volume["ephemeral"].is_null() => {
                let detail =
                    "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode";
                name_at.invalid(errors, name, detail);
            }
            Some(_) => {}
        }

        if path.is_empty() {
            path_at.required(errors, "");
        }
        if list[..index].iter().any(|other| other["devicePath"].str() == path) {
            path_at.invalid(errors, path, "must be unique");
        }
        if path.split('/').any(|part| part == "..") {
            path_at.invalid(errors, path, "can not contain backsteps ('..')");
        }

        if has(mounts, "name", name) {
            name_at.invalid(errors, name, "must not already exist in volumeMounts");
        }
        if has(mounts, "mountPath", path) {
            path_at.invalid(errors, path, "must not already exist as a path in volumeMounts");
        }
    }
}
