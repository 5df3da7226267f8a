//! ResourceQuotas and LimitRanges.
//!
//! Upstream: `ValidateResourceQuota` and `ValidateLimitRange` of `pkg/apis/core/validation`.

use super::path::{ErrorList, PathRef};
use super::resource_lists::{self, AllowedResources};
use super::rules;
use super::strategy::Strategy;
use crate::edit::{canonical_quantities, default_to, try_each};
use crate::field_error::FieldError;
use object::{ObjectExt, Quantity, QuantityError, Time, Value, names, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
const SCOPES: [&str; 7] = [
    "Terminating",
    "NotTerminating",
    "BestEffort",
    "NotBestEffort",
    "PriorityClass",
    "VolumeAttributesClass",
    "CrossNamespacePodAffinity",
];

pub(super) struct ResourceQuota;

impl Strategy for ResourceQuota {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec"], value!({}));
        canonical_quantities(object, &["spec", "hard"])
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        canonical_quantities(object, &["status", "hard"])?;
        canonical_quantities(object, &["status", "used"])?;
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        resource_lists::map(&spec["hard"], AllowedResources::Quota, &SPEC.field("hard"), errors);
        scopes(spec, errors);
        scope_selector(spec, errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if new["spec"].same(&old["spec"]) {
            return;
        }
        self.validate(new, errors);
        let now = &new["spec"]["scopes"];
        let before = &old["spec"]["scopes"];
        let within =
            |one: &Value, other: &Value| one.items().iter().all(|scope| other.items().contains(scope));
        if !within(now, before) || !within(before, now) {
            SPEC.field("scopes").invalid(errors, now, rules::IMMUTABLE);
        }
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        let at = PathRef::root("status");
        for field in ["hard", "used"] {
            resource_lists::map(&new["status"][field], AllowedResources::Quota, &at.field(field), errors);
        }
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        let hard = &new["spec"]["hard"];
        if old.is_some() || hard.is_null() {
            return;
        }
        for name in ["cpu", "memory", "storage", "ephemeral-storage"] {
            let mut request = format!("requests.{name}");
            let limit = format!("limits.{name}");
            if hard[request.as_str()].is_null() && matches!(name, "cpu" | "memory") {
                name.clone_into(&mut request);
            }
            let requested = &hard[request.as_str()];
            let most = &hard[limit.as_str()];
            if !requested.is_null()
                && !most.is_null()
                && resource_lists::read(requested) > resource_lists::read(most)
            {
                let requested = requested.str();
                let most = most.str();
                warnings.push(format!(
                    "ResourceQuota {request} ({requested}) should be less than {limit} ({most})"
                ));
            }
        }
    }
}

/// Returns whether a quota scope supports a resource.
fn scope_fits(scope: &str, resource: &str) -> bool {
    let computed = ["cpu", "memory", "limits.cpu", "limits.memory", "requests.cpu", "requests.memory"];
    match scope {
        "Terminating"
        | "NotTerminating"
        | "NotBestEffort"
        | "PriorityClass"
        | "CrossNamespacePodAffinity" => resource == "pods" || computed.contains(&resource),
        "BestEffort" => resource == "pods",
        "VolumeAttributesClass" => matches!(resource, "persistentvolumeclaims" | "requests.storage"),
        _ => true,
    }
}

/// Counts the resources that a scope does not support.
fn misfits(scope: &str, hard: &Value) -> usize {
    let names = hard.entries().map(|(key, _)| key.as_str());
    names.filter(|name| resource_lists::is_for_quotas(name) && !scope_fits(scope, name)).count()
}

fn scopes(spec: &Value, errors: &mut ErrorList) {
    let scopes = &spec["scopes"];
    let at = SPEC.field("scopes");
    for scope in scopes.items() {
        if !SCOPES.contains(&scope.str()) {
            at.invalid(errors, scopes, "unsupported scope");
        }
        for _ in 0..misfits(scope.str(), &spec["hard"]) {
            at.invalid(errors, scopes, "unsupported scope applied to resource");
        }
    }
    conflicts(scopes.items().iter().map(Value::str), scopes, &at, errors);
}

fn conflicts<'a>(
    found: impl Iterator<Item = &'a str> + Clone,
    scopes: &Value,
    at: &PathRef<'_>,
    errors: &mut ErrorList,
) {
    for scope in ["BestEffort", "Terminating"] {
        let has = |name: &str| found.clone().any(|found| found == name);
        if has(scope) && has(&format!("Not{scope}")) {
            at.invalid(errors, scopes, "conflicting scopes");
        }
    }
}

fn scope_selector(spec: &Value, errors: &mut ErrorList) {
    let selector = &spec["scopeSelector"];
    let at = SPEC.field("scopeSelector");
    let at = at.field("matchExpressions");
    let expressions = selector["matchExpressions"].items();

    for rule in expressions {
        let scope = rule["scopeName"].str();
        let operator = rule["operator"].str();
        let values = &rule["values"];

        if !SCOPES.contains(&scope) {
            at.field("scopeName").invalid(errors, scope, "unsupported scope");
        }
        // The error is repeated for each resource that the scope does not apply to.
        for _ in 0..misfits(scope, &spec["hard"]) {
            let shown = super::go_format::shown("core.ScopeSelector", selector);
            let detail = "unsupported scope applied to resource";
            errors.push(FieldError::invalid_shown(&at, &shown, detail));
        }

        let is_plain = SCOPES.contains(&scope) && !matches!(scope, "PriorityClass" | "VolumeAttributesClass");
        if is_plain && operator != "Exists" {
            let detail = "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, \
                         ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, \
                         ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity";
            at.field("operator").invalid(errors, operator, detail);
        }

        match operator {
            "In" | "NotIn" if values.is_empty() => {
                let detail =
                    "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector";
                at.field("values").required(errors, detail);
            }
            "Exists" | "DoesNotExist" if !values.is_empty() => {
                let detail =
                    "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector";
                at.field("values").invalid(errors, values, detail);
            }
            "In" | "NotIn" | "Exists" | "DoesNotExist" => {}
            _ => at.field("operator").invalid(errors, operator, "not a valid selector operator"),
        }
    }

    conflicts(expressions.iter().map(|rule| rule["scopeName"].str()), &spec["scopes"], &at, errors);
}

pub(super) struct LimitRange;

/// The maps of a LimitRange item, in the order in which upstream checks them.
const MAPS: [&str; 5] = ["max", "min", "default", "defaultRequest", "maxLimitRequestRatio"];

impl Strategy for LimitRange {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec", "limits"], Value::Null);
        try_each(object, &["spec", "limits"], |limit| {
            for map in MAPS {
                canonical_quantities(limit, &[map])?;
            }
            if limit["type"] == "Container" {
                for (from, to) in
                    [("max", "default"), ("default", "defaultRequest"), ("min", "defaultRequest")]
                {
                    for (key, amount) in limit[from].clone().entries() {
                        default_to(limit, &[to, key.as_str()], amount);
                    }
                }
            }
            Ok(())
        })
    }

    /// Names an unnamed object. Upstream picks a random name; here it is derived from the UID.
    fn prepare_create(&self, object: &mut Value, _: Time) {
        if object.name().is_empty() {
            let name: String =
                object.uid().chars().map(|c| if c == '-' { c } else { other_digit(c) }).collect();
            object.set(&["metadata", "name"], name);
        }
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let limits = object["spec"]["limits"].items();
        let at = SPEC.field("limits");
        for (index, limit) in limits.iter().enumerate() {
            let at = at.index(index);
            validate_limit(limit, &limits[..index], &at, errors);
        }
    }
}

fn other_digit(digit: char) -> char {
    digit.to_digit(16).and_then(|number| char::from_digit(15 - number, 16)).unwrap_or(digit)
}

fn validate_limit(limit: &Value, before: &[Value], at: &PathRef<'_>, errors: &mut ErrorList) {
    let kind = limit["type"].str();
    let kind_at = at.field("type");
    let messages = names::qualified_name_errors(kind);
    let is_standard = matches!(kind, "Pod" | "Container" | "PersistentVolumeClaim");
    if messages.is_empty() && !kind.contains('/') && !is_standard {
        kind_at.invalid(errors, kind, "must be a standard limit type or fully qualified");
    }
    kind_at.messages(errors, kind, messages);
    if before.iter().any(|other| other["type"].str() == kind) {
        kind_at.duplicate(errors, kind);
    }

    let allowed =
        if matches!(kind, "Pod" | "Container") { AllowedResources::Container } else { AllowedResources::Any };
    let mut keys: Vec<&str> = Vec::new();
    for map in MAPS {
        let map_at = at.field(map);
        if map == "maxLimitRequestRatio"
            && kind == "PersistentVolumeClaim"
            && limit["min"]["storage"].is_null()
            && limit["max"]["storage"].is_null()
        {
            let detail = "either minimum or maximum storage value is required, but neither was provided";
            at.field("limits").required(errors, detail);
        }
        if kind == "Pod" && matches!(map, "default" | "defaultRequest") {
            if !limit[map].is_empty() {
                map_at.forbidden(errors, "may not be specified when `type` is 'Pod'");
            }
            continue;
        }
        for (key, _) in limit[map].entries() {
            resource_lists::name(key.as_str(), allowed, &map_at.key(key.as_str()), errors);
            keys.push(key.as_str());
        }
    }

    keys.sort_unstable();
    keys.dedup();
    for key in keys {
        compare(limit, key, at, errors);
    }
}

/// Checks that the bounds and defaults of one resource are consistent.
fn compare(limit: &Value, key: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    let is_pod = limit["type"] == "Pod";
    let amount = |map: &str| {
        let ignored = is_pod && matches!(map, "default" | "defaultRequest");
        let found = &limit[map][key];
        (!found.is_null() && !ignored).then(|| resource_lists::read(found))
    };
    let [max, min, default, request, ratio] = MAPS.map(amount);

    let mut exceeds =
        |low: (Option<Quantity>, &str), high: (Option<Quantity>, &str), map: &str, shown_low: bool| {
            if let (Some(less), Some(more)) = (low.0, high.0)
                && less > more
            {
                let detail = format!("{} value {less} is greater than {} value {more}", low.1, high.1);
                let shown = if shown_low { less } else { more };
                at.field(map).key(key).invalid(errors, &*shown.to_string(), &detail);
            }
        };
    exceeds((min, "min"), (max, "max"), "min", true);
    exceeds((min, "min"), (request, "default request"), "defaultRequest", false);
    exceeds((request, "default request"), (max, "max"), "defaultRequest", true);
    exceeds((request, "default request"), (default, "default limit"), "defaultRequest", true);
    exceeds((min, "min"), (default, "default"), "default", true);
    exceeds((default, "default"), (max, "max"), "default", false);

    if let Some(ratio) = ratio {
        let ratio_at = at.field("maxLimitRequestRatio");
        let ratio_at = ratio_at.key(key);
        if ratio < Quantity::parse("1").unwrap_or(Quantity::ZERO) {
            ratio_at.invalid(errors, &*ratio.to_string(), &format!("ratio {ratio} is less than 1"));
        }
        if let (Some(min), Some(max)) = (min, max) {
            let most = max.approximate() / min.approximate();
            if ratio.approximate() > most {
                let detail = format!("ratio {ratio} is greater than max/min = {most:.6}");
                ratio_at.invalid(errors, &*ratio.to_string(), &detail);
            }
        }
    }

    if let (Some(default), Some(request)) = (default, request)
        && !resource_lists::can_overcommit(key)
        && default != request
    {
        let detail = format!("default value {default} must equal to defaultRequest value {request} in {key}");
        at.field("defaultRequest").key(key).invalid(errors, &*request.to_string(), &detail);
    }
}
