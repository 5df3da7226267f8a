//! Names and quantities of resources: `cpu`, `memory`, `example.com/gpu`.
//!
//! Upstream: `pkg/apis/core/helper/helpers.go`, and `validateResourceRequirements` of `pkg/apis/core/validation`.

use super::path::{ErrorList, PathRef};
use super::rules;
use crate::field_error::FieldError;
use object::{Quantity, Value, names};

const COUNTED: [&str; 9] = [
    "configmaps",
    "persistentvolumeclaims",
    "pods",
    "replicationcontrollers",
    "resourcequotas",
    "secrets",
    "services",
    "services.loadbalancers",
    "services.nodeports",
];

const MEASURED: [&str; 9] = [
    "cpu",
    "ephemeral-storage",
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
];

/// Returns whether a resource is native to Kubernetes.
pub fn is_native(name: &str) -> bool {
    !name.contains('/') || name.contains("kubernetes.io/")
}

fn is_huge_page(name: &str) -> bool {
    name.starts_with("hugepages-")
}

/// Returns whether a resource is an extended resource, such as one from a device plugin.
pub fn is_extended(name: &str) -> bool {
    !is_native(name)
        && !name.starts_with("requests.")
        && names::qualified_name_errors(&format!("requests.{name}")).is_empty()
}

/// Returns whether requests may differ from limits.
pub fn can_overcommit(name: &str) -> bool {
    is_native(name) && !is_huge_page(name)
}

/// Returns whether this is a standard quota resource, which needs no domain prefix.
pub fn is_for_quotas(name: &str) -> bool {
    let pages = is_huge_page(name) || name.starts_with("requests.hugepages-");
    pages || COUNTED.contains(&name) || MEASURED.contains(&name) || name == "requests.storage"
}

/// The resource names that a list allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AllowedResources {
    Any,
    /// Container resources.
    Container,
    /// Pod-level resources.
    Pod,
    /// Quota resources.
    Quota,
}

/// Checks the name of a resource.
pub fn name(name: &str, allowed: AllowedResources, at: &PathRef<'_>, errors: &mut ErrorList) {
    let before = errors.len();
    rules::qualified(name, at, errors);
    let plain = !name.contains('/');
    if errors.len() == before && plain && !is_for_quotas(name) && name != "storage" {
        at.invalid(errors, name, "must be a standard resource type or fully qualified");
    }
    let is_fine = errors.len() == before;
    match allowed {
        AllowedResources::Any => {}
        AllowedResources::Container if plain => {
            if !matches!(name, "cpu" | "memory" | "ephemeral-storage") && !is_huge_page(name) {
                at.invalid(errors, name, "must be a standard resource for containers");
            }
        }
        AllowedResources::Container => {
            if !is_native(name) && !is_extended(name) {
                at.invalid(errors, name, "doesn't follow extended resource name standard");
            }
        }
        AllowedResources::Pod => {
            if is_fine && !matches!(name, "cpu" | "memory") && !is_huge_page(name) {
                at.unsupported(errors, name, &["cpu", "hugepages-", "memory"]);
            }
        }
        AllowedResources::Quota => {
            if plain && !is_for_quotas(name) {
                at.invalid(errors, name, "must be a standard resource for quota");
            }
        }
    }
}

/// Parses a quantity that has already been validated.
pub fn read(value: &Value) -> Quantity {
    Quantity::of(value).unwrap_or(Quantity::ZERO)
}

/// Checks that a quantity is not negative, and is an integer if the resource requires one.
pub fn quantity(name: &str, value: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let amount = read(value);
    if amount.is_negative() {
        at.invalid(errors, &*amount.to_string(), rules::NEGATIVE);
    }
    if (COUNTED.contains(&name) || is_extended(name)) && is_fractional(value) {
        at.invalid(errors, &*amount.to_string(), "must be an integer");
    }
}

/// Returns whether a quantity has a fractional part.
pub fn is_fractional(value: &Value) -> bool {
    !value.is_null() && read(value).nano_value() % 1_000_000_000 != 0
}

/// Checks the quantities of a map, and its names.
pub fn map(amounts: &Value, allowed: AllowedResources, at: &PathRef<'_>, errors: &mut ErrorList) {
    for (key, value) in amounts.entries() {
        let at = at.key(key.as_str());
        name(key.as_str(), allowed, &at, errors);
        quantity(key.as_str(), value, &at, errors);
    }
}

/// Validates requests and limits.
pub fn requirements(resources: &Value, allowed: AllowedResources, at: &PathRef<'_>, errors: &mut ErrorList) {
    let limits = &resources["limits"];
    let requests = &resources["requests"];
    let limits_at = at.field("limits");
    let requests_at = at.field("requests");

    for (key, value) in limits.entries() {
        let at = limits_at.key(key.as_str());
        name(key.as_str(), allowed, &at, errors);
        quantity(key.as_str(), value, &at, errors);
        whole_pages(key.as_str(), value, &at, errors);
    }

    for (key, value) in requests.entries() {
        let key = key.as_str();
        let at = requests_at.key(key);
        name(key, allowed, &at, errors);
        quantity(key, value, &at, errors);

        let requested = read(value);
        let limit = &limits[key];
        if limit.is_null() {
            if !can_overcommit(key) {
                limits_at.required(errors, "Limit must be set for non overcommitable resources");
            }
        } else {
            let allowed = read(limit);
            let relation = if !can_overcommit(key) && requested != allowed {
                Some("equal to")
            } else {
                (requested > allowed).then_some("less than or equal to")
            };
            if let Some(relation) = relation {
                let detail = format!("must be {relation} {key} limit of {allowed}");
                requests_at.invalid(errors, &*requested.to_string(), &detail);
            }
        }
        whole_pages(key, value, &at, errors);
    }

    let has = |wanted: fn(&str) -> bool| {
        limits.entries().chain(requests.entries()).any(|(key, _)| wanted(key.as_str()))
    };
    if has(is_huge_page) && !has(|name| matches!(name, "cpu" | "memory")) {
        at.forbidden(errors, "HugePages require cpu or memory");
    }
}

fn whole_pages(name: &str, value: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let Some(size) = name.strip_prefix("hugepages-") else { return };
    let size = Quantity::parse(size).map_or(0, Quantity::value);
    let amount = read(value);
    if size <= 0 || amount.value() % size != 0 {
        let detail = format!("{amount} is not positive integer multiple of {name}");
        at.invalid(errors, &*amount.to_string(), &detail);
    }
}

/// Validates a container's resource claims against those of the pod, which are `known`.
pub fn claims(claims: &Value, known: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let mut seen: Vec<String> = Vec::new();
    for (index, claim) in claims.items().iter().enumerate() {
        let at = at.index(index);
        let name = claim["name"].str();
        let request = claim["request"].str();
        if name.is_empty() {
            at.required(errors, "");
            continue;
        }
        let mut key = name.to_owned();
        if !request.is_empty() {
            rules::label(request, &at.field("request"), errors);
            key = format!("{name}/{request}");
        }
        let part = |other: &String| request.is_empty() && other.starts_with(&format!("{name}/"));
        if seen.contains(&key) || seen.iter().any(|other| other == name || part(other)) {
            at.duplicate(errors, &*key);
        }
        seen.push(key);
        let mut names: Vec<&str> = known.items().iter().map(|claim| claim["name"].str()).collect();
        if !names.contains(&name) {
            names.sort_unstable();
            let which = if names.is_empty() {
                " which is empty".to_owned()
            } else {
                format!(": {}", names.join(", "))
            };
            let detail = format!("must be one of the names in pod.spec.resourceClaims{which}");
            errors.push(FieldError::not_found(&at, name).with_detail(&detail));
        }
    }
}

/// Warns about a fractional number of bytes.
pub fn warn_fraction(value: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    if is_fractional(value) {
        let found = read(value).to_string();
        warnings.push(format!("{at}: fractional byte value {found:?} is invalid, must be an integer"));
    }
}
