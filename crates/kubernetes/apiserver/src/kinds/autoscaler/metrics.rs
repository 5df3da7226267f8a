//! Validation of HPA metrics.

use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::resource_lists::{self, AllowedResources};
use crate::kinds::rules;
use object::{GroupVersion, Quantity, Value};

/// The metric source fields, in the order in which upstream checks them.
pub const SOURCES: [&str; 5] = ["object", "external", "pods", "resource", "containerResource"];
const KINDS: [&str; 5] = ["ContainerResource", "External", "Object", "Pods", "Resource"];

pub fn validate(metric: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let kind = metric["type"].str();
    let type_at = at.field("type");
    if kind.is_empty() {
        type_at.required(errors, "must specify a metric source type");
    }
    if !KINDS.contains(&kind) {
        type_at.unsupported(errors, kind, &KINDS);
    }
    let present: Vec<&str> = SOURCES.into_iter().filter(|source| !metric[*source].is_null()).collect();
    if let Some(first) = present.first() {
        source(first, &metric[*first], &at.field(first), errors);
    }
    let expected = match kind {
        "Object" => "object",
        "Pods" => "pods",
        "Resource" => "resource",
        "External" => "external",
        "ContainerResource" => "containerResource",
        _ => {
            type_at.unsupported(errors, kind, &KINDS);
            ""
        }
    };
    if !expected.is_empty() && !present.contains(&expected) {
        at.field(expected).required(errors, "must populate information for the given metric source");
    }
    if present.len() != 1 {
        for other in present.into_iter().filter(|source| *source != expected) {
            at.field(other).forbidden(errors, "must populate the given metric source only");
        }
    }
}

fn source(kind: &str, source: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let target = &source["target"];
    let target_at = at.field("target");
    let lacks = |field: &str| target[field].is_null();
    let value_at = target_at.field("averageValue");

    match kind {
        "object" => {
            reference(&source["describedObject"], Some(false), &at.field("describedObject"), errors);
            identifier(&source["metric"], &at.field("metric"), errors);
            validate_target(target, &target_at, errors);
            if lacks("value") && lacks("averageValue") {
                value_at.required(errors, "must set either a target value or averageValue");
            }
        }
        "external" => {
            identifier(&source["metric"], &at.field("metric"), errors);
            validate_target(target, &target_at, errors);
            if lacks("value") && lacks("averageValue") {
                value_at.required(errors, "must set either a target value for metric or a per-pod target");
            }
            if !lacks("value") && !lacks("averageValue") {
                let detail = "may not set both a target value for metric and a per-pod target";
                target_at.field("value").forbidden(errors, detail);
            }
        }
        "pods" => {
            identifier(&source["metric"], &at.field("metric"), errors);
            validate_target(target, &target_at, errors);
            if lacks("averageValue") {
                value_at.required(errors, "must specify a positive target averageValue");
            }
        }
        _ => {
            resource(kind, source, at, errors);
            validate_target(target, &target_at, errors);
            if lacks("averageUtilization") && lacks("averageValue") {
                let detail = "must set either a target raw value or a target utilization";
                target_at.field("averageUtilization").required(errors, detail);
            }
            if !lacks("averageUtilization") && !lacks("averageValue") {
                value_at.forbidden(errors, "may not set both a target raw value and a target utilization");
            }
        }
    }
}

fn resource(kind: &str, source: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let name = source["name"].str();
    let container = source["container"].str();
    if name.is_empty() {
        at.field("name").required(errors, "must specify a resource name");
    } else if kind == "containerResource" {
        resource_lists::name(name, AllowedResources::Container, &at.field("name"), errors);
    }
    if kind == "containerResource" {
        if container.is_empty() {
            at.field("container").required(errors, "must specify a container");
        } else {
            rules::label(container, &at.field("container"), errors);
        }
    }
}

fn validate_target(target: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let kind = target["type"].str();
    let type_at = at.field("type");
    if kind.is_empty() {
        type_at.required(errors, "must specify a metric target type");
    }
    if !matches!(kind, "Utilization" | "Value" | "AverageValue") {
        type_at.invalid(errors, kind, "must be either Utilization, Value, or AverageValue");
    }
    for field in ["value", "averageValue"] {
        let amount = resource_lists::read(&target[field]);
        if !target[field].is_null() && amount <= Quantity::ZERO {
            at.field(field).invalid(errors, &*amount.to_string(), "must be positive");
        }
    }
    let percent = &target["averageUtilization"];
    if !percent.is_null() && percent.int() < 1 {
        at.field("averageUtilization").invalid(errors, percent.int(), "must be greater than 0");
    }
}

fn identifier(metric: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let name = metric["name"].str();
    let at = at.field("name");
    if name.is_empty() {
        at.required(errors, "must specify a metric name");
    } else {
        at.messages(errors, name, rules::path_segment_errors(name));
    }
}

/// Validates a cross-version object reference. `needs_group` selects how its `apiVersion` is checked.
pub fn reference(reference: &Value, needs_group: Option<bool>, at: &PathRef<'_>, errors: &mut ErrorList) {
    for field in ["kind", "name"] {
        rules::given_segment(reference[field].str(), &at.field(field), errors);
    }
    let Some(needs_group) = needs_group else { return };
    let text = reference["apiVersion"].str();
    let at = at.field("apiVersion");
    if text.matches('/').count() > 1 {
        at.invalid(errors, text, &format!("unexpected GroupVersion string: {text}"));
    } else if needs_group && GroupVersion::parse(text).map_or(true, |version| version.group.is_empty()) {
        at.invalid(errors, text, "apiVersion must specify API group");
    }
}
