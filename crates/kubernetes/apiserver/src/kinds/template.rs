//! Pod templates in workloads, and the PodTemplate kind.

use super::path::{ErrorList, PathRef};
use super::pod::{annotations, spec, warnings};
use super::strategy::Strategy;
use super::{go_format, rules};
use crate::edit::default_to;
use crate::field_error::FieldError;
use crate::object_meta::validate_annotations;
use object::{QuantityError, Selector, Value, value};

pub(super) struct PodTemplate;

impl Strategy for PodTemplate {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default(object.slot(&["template"]))
    }

    fn prepare_create(&self, object: &mut Value, _: object::Time) {
        spec::drop_disabled(object.slot(&["template", "spec"]));
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        validate(&object["template"], &PathRef::root("template"), errors);
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        warnings::of_template(&new["template"], &PathRef::root("template"), warnings);
    }
}

pub fn default(template: &mut Value) -> Result<(), QuantityError> {
    default_to(template, &["metadata"], value!({}));
    spec::default(template.slot(&["spec"]))
}

/// Validates a template.
///
/// Upstream: `ValidatePodTemplateSpec`.
pub fn validate(template: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let metadata = &template["metadata"];
    rules::labels(&metadata["labels"], &at.field("labels"), errors);
    let annotations_at = at.field("annotations");
    validate_annotations(&metadata["annotations"], &annotations_at, errors);
    annotations::validate(&metadata["annotations"], &template["spec"], &annotations_at, errors);
    spec::validate(&template["spec"], "", &at.field("spec"), errors);
    annotations::match_fields(&metadata["annotations"], &template["spec"], &at.field("spec"), errors);
    if !template["spec"]["ephemeralContainers"].is_empty() {
        let at = at.field("spec");
        let detail = "ephemeral containers not allowed in pod template";
        at.field("ephemeralContainers").forbidden(errors, detail);
    }
}

/// Validates the template of a workload whose pods always restart. `kind` is its name in messages.
pub fn validate_long_running(template: &Value, kind: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    let spec = &template["spec"];
    let at = at.field("spec");
    if spec["restartPolicy"] != "Always" {
        at.field("restartPolicy").unsupported(errors, spec["restartPolicy"].str(), &["Always"]);
    }
    if !spec["activeDeadlineSeconds"].is_null() {
        let detail = format!("activeDeadlineSeconds in {kind} is not Supported");
        at.field("activeDeadlineSeconds").forbidden(errors, &detail);
    }
}

/// Checks that a selector is not empty, and returns it if it is valid.
pub fn selector(spec: &Value, kind: &str, at: &PathRef<'_>, errors: &mut ErrorList) -> Option<Selector> {
    let selector = &spec["selector"];
    let at = at.field("selector");
    if selector.is_null() {
        at.required(errors, "");
    } else {
        rules::selector(selector, &at, errors);
        if rules::selects_all(selector) {
            let detail = format!("empty selector is invalid for {kind}");
            errors.push(FieldError::invalid_shown(
                &at,
                &go_format::shown("meta.LabelSelector", selector),
                &detail,
            ));
        }
    }
    let parsed = Selector::from_label_selector(selector).ok();
    if parsed.is_none() {
        let shown = go_format::shown("meta.LabelSelector", selector);
        let detail = if kind == "statefulset" { "" } else { "invalid label selector" };
        errors.push(FieldError::invalid_shown(&at, &shown, detail));
    }
    parsed
}

/// Checks that a selector matches the labels of its template.
pub fn matches(selector: &Selector, template: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let labels = &template["metadata"]["labels"];
    if !selector.matches(labels) {
        let at = at.field("metadata");
        at.field("labels").invalid(errors, labels, "`selector` does not match template `labels`");
    }
}
