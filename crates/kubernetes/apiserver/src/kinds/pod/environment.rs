//! Validation of container environment variables.

use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::rules;
use object::{Quantity, Value, names};

const FIELDS: [&str; 9] = [
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];

/// The field paths that upstream can convert, in addition to [`FIELDS`].
const CONVERTIBLE: [&str; 6] = [
    "metadata.annotations",
    "metadata.labels",
    "spec.restartPolicy",
    "spec.schedulerName",
    "status.phase",
    "spec.host",
];

const RESOURCES: [&str; 6] = [
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
];

/// Checks the variables of a container.
pub fn variables(list: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for (index, variable) in list.items().iter().enumerate() {
        let at = at.index(index);
        let name = variable["name"].str();
        if name.is_empty() {
            at.field("name").required(errors, "");
        } else {
            at.field("name").messages(errors, name, rules::variable_name_errors(name));
        }
        if !variable["valueFrom"].is_null() {
            source(variable, &at.field("valueFrom"), errors);
        }
    }
}

fn source(variable: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let from = &variable["valueFrom"];
    let mut count = 0;
    let mut has = |name: &str| {
        let given = !from[name].is_null();
        count += usize::from(given);
        given
    };
    if has("fieldRef") {
        field_reference(&from["fieldRef"], &FIELDS, &at.field("fieldRef"), errors);
    }
    if has("resourceFieldRef") {
        resource_reference(&from["resourceFieldRef"], false, &at.field("resourceFieldRef"), errors);
    }
    for reference in ["configMapKeyRef", "secretKeyRef"] {
        if has(reference) {
            key_reference(&from[reference], &at.field(reference), errors);
        }
    }
    if has("fileKeyRef") {
        file_reference(&from["fileKeyRef"], &at.field("fileKeyRef"), errors);
    }
    let detail = match count {
        0 => {
            "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`"
        }
        _ if !variable["value"].str().is_empty() => "may not be specified when `value` is not empty",
        1 => return,
        _ => "may not have more than one field specified at a time",
    };
    at.invalid(errors, "", detail);
}

fn key_reference(reference: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    rules::subdomain(reference["name"].str(), &at.field("name"), errors);
    let key = reference["key"].str();
    let at = at.field("key");
    if key.is_empty() {
        at.required(errors, "");
    } else {
        at.messages(errors, key, rules::config_key_errors(key));
    }
}

fn file_reference(reference: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let key = reference["key"].str();
    let key_at = at.field("key");
    if key.is_empty() {
        key_at.required(errors, "");
    } else {
        key_at.messages(errors, key, rules::variable_name_errors(key));
    }
    rules::given_label(reference["volumeName"].str(), &at.field("volumeName"), errors);
    let path = reference["path"].str();
    let path_at = at.field("path");
    if path.is_empty() {
        path_at.required(errors, "");
    } else {
        rules::no_backsteps(path, &path_at, errors);
    }
}

/// Checks a reference to a field of the pod.
pub fn field_reference(reference: &Value, allowed: &[&str], at: &PathRef<'_>, errors: &mut ErrorList) {
    let version = reference["apiVersion"].str();
    let path = reference["fieldPath"].str();
    if version.is_empty() {
        return at.field("apiVersion").required(errors, "");
    }
    let path_at = at.field("fieldPath");
    if path.is_empty() {
        return path_at.required(errors, "");
    }

    let subscript = path.strip_suffix("']").and_then(|path| path.split_once("['"));
    let plain = subscript.map_or(path, |(plain, _)| plain);
    let known = match subscript {
        None => FIELDS.contains(&path) || CONVERTIBLE.contains(&path),
        Some(_) => matches!(plain, "metadata.annotations" | "metadata.labels"),
    };

    if version != "v1" {
        let detail = format!("error converting fieldPath: unsupported pod version: {version}");
        return path_at.invalid(errors, path, &detail);
    }
    if !known {
        let detail = if subscript.is_some() {
            format!("error converting fieldPath: field label does not support subscript: {path}")
        } else {
            format!("error converting fieldPath: field label not supported: {path}")
        };
        return path_at.invalid(errors, path, &detail);
    }

    match (plain, subscript) {
        ("metadata.annotations", Some((_, key))) => {
            let key = key.to_lowercase();
            at.messages(errors, &key, names::qualified_name_errors(&key));
        }
        (_, Some((_, key))) => at.messages(errors, key, names::qualified_name_errors(key)),
        (_, None) => {
            // `spec.host` is the former name of `spec.nodeName`.
            let path = if path == "spec.host" { "spec.nodeName" } else { path };
            if !allowed.contains(&path) {
                path_at.unsupported(errors, path, allowed);
            }
        }
    }
}

/// Checks a reference to a resource of a container.
pub fn resource_reference(reference: &Value, in_volume: bool, at: &PathRef<'_>, errors: &mut ErrorList) {
    let name = reference["resource"].str();
    let is_huge = name.starts_with("limits.hugepages-") || name.starts_with("requests.hugepages-");
    if in_volume && reference["containerName"].str().is_empty() {
        at.field("containerName").required(errors, "");
    } else if name.is_empty() {
        at.field("resource").required(errors, "");
    } else if !RESOURCES.contains(&name) && !is_huge {
        at.field("resource").unsupported(errors, name, &RESOURCES);
    }
    let divisor = Quantity::of(&reference["divisor"]).unwrap_or(Quantity::ZERO);
    if divisor.is_zero() {
        return;
    }
    let divisor = divisor.to_string();
    let what = match name {
        "limits.cpu" | "requests.cpu" => {
            if !matches!(divisor.as_str(), "1m" | "1") {
                let detail = "only divisor's values 1m and 1 are supported with the cpu resource";
                at.field("divisor").invalid(errors, name, detail);
            }
            return;
        }
        "limits.memory" | "requests.memory" => "memory",
        "limits.ephemeral-storage" | "requests.ephemeral-storage" => "local ephemeral storage",
        _ if is_huge => "hugepages",
        _ => return,
    };
    let units = ["1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei"];
    if !units.contains(&divisor.as_str()) {
        let detail =
            format!("only divisor's values {} are supported with the {what} resource", units.join(", "));
        at.field("divisor").invalid(errors, name, &detail);
    }
}

/// Validates `envFrom`.
pub fn whole_sources(list: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for (index, source) in list.items().iter().enumerate() {
        let item = at.index(index);
        let prefix = source["prefix"].str();
        if !prefix.is_empty() {
            item.field("prefix").messages(errors, prefix, rules::variable_name_errors(prefix));
        }
        let given = ["configMapRef", "secretRef"].into_iter().filter(|name| !source[*name].is_null());
        let mut count = 0;
        for reference in given {
            count += 1;
            let name_at = item.field(reference);
            let name = source[reference]["name"].str();
            let name_at = name_at.field("name");
            if name.is_empty() {
                name_at.required(errors, "");
            } else {
                // Upstream validates the name as a prefix.
                name_at.messages(
                    errors,
                    name,
                    crate::resource_traits::NameRule::Subdomain.prefix_errors(name),
                );
            }
        }
        match count {
            0 => at.invalid(errors, "", "must specify one of: `configMapRef` or `secretRef`"),
            1 => {}
            _ => at.invalid(errors, "", "may not have more than one field specified at a time"),
        }
    }
}

/// Warns about variables that shadow earlier ones.
pub fn warn_hidden(list: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let items = list.items();
    for (index, variable) in items.iter().enumerate() {
        let name = &variable["name"];
        if !items[..index].iter().any(|other| other["name"] == *name) {
            continue;
        }
        let reference = format!("$({})", name.str());
        let text = variable["value"].str();
        if !variable["valueFrom"].is_null() || text == reference || !text.contains(&reference) {
            warnings.push(format!(
                "{}: hides previous definition of {:?}, which may be dropped when using apply",
                at.index(index),
                name.str()
            ));
        }
    }
}
