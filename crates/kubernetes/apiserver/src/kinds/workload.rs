//! Deployments, ReplicaSets, StatefulSets, DaemonSets, ReplicationControllers, ControllerRevisions.

mod daemon;
mod stateful;

pub(super) use daemon::DaemonSet;
pub(super) use stateful::StatefulSet;

use super::path::{ErrorList, PathRef};
use super::pod::{spec, warnings};
use super::strategy::{Strategy, differs_outside_metadata};
use super::{go_format, rules, template};
use crate::edit::{default_to, keep, omit_zeros};
use crate::field_error::FieldError;
use object::{QuantityError, Selector, Time, Value, names, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
const STATUS: PathRef<'static> = PathRef::root("status");

/// Adds the status fields that Go always serializes, and removes zero values of those that it omits.
fn shape(object: &mut Value, always: &[&str], omitted: &[&str]) {
    default_to(object, &["status"], value!({}));
    for field in always {
        default_to(object, &["status", field], 0);
    }
    omit_zeros(object.slot(&["status"]), omitted);
}

/// Checks that no status counter is negative and that none of `parts` exceeds `replicas`.
fn counts(status: &Value, fields: &[&str], parts: &[&str], ready: &str, errors: &mut ErrorList) {
    rules::none_negative(status, fields, &STATUS, errors);
    let all = status["replicas"].int();
    for field in parts.iter().filter(|field| status[**field].int() > all) {
        STATUS.field(field).invalid(errors, status[*field].int(), "cannot be greater than status.replicas");
    }
    let available = status["availableReplicas"].int();
    if available > status["readyReplicas"].int() {
        let detail = format!("cannot be greater than {ready}");
        STATUS.field("availableReplicas").invalid(errors, available, &detail);
    }
}

/// Checks that `collisionCount` does not decrease.
fn collisions(new: &Value, old: &Value, errors: &mut ErrorList) {
    let now = &new["status"]["collisionCount"];
    let before = &old["status"]["collisionCount"];
    if !before.is_null() && now.int() < before.int() || now.is_null() && !before.is_null() {
        STATUS.field("collisionCount").invalid(errors, now.int(), "cannot be decremented");
    }
}

/// Validates a template whose pods always restart, and checks that `selector` matches it.
fn long_running_template(object: &Value, selector: Option<&Selector>, errors: &mut ErrorList) {
    let template = &object["spec"]["template"];
    let at = SPEC.field("template");
    let Some(selector) = selector else { return };
    if !selector.is_everything() {
        template::matches(selector, template, &at, errors);
    }
    template::validate(template, &at, errors);
    template::validate_long_running(template, "ReplicaSet", &at, errors);
}

fn warn(new: &Value, warnings: &mut Vec<String>) {
    warnings::of_template(&new["spec"]["template"], &SPEC.field("template"), warnings);
}

/// Warns about a name that is unsuitable for pod names.
pub(super) fn warn_name(new: &Value, warnings: &mut Vec<String>) {
    let messages = names::dns1123_label_errors(new["metadata"]["name"].str());
    if !messages.is_empty() {
        warnings.push(format!(
            "metadata.name: this is used in Pod names and hostnames, which can result in surprising behavior; a DNS \
             label is recommended: [{}]",
            messages.join(" ")
        ));
    }
}

pub(super) struct Deployment;

impl Strategy for Deployment {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let spec = object.slot(&["spec"]);
        default_to(spec, &["replicas"], 1);
        if spec["strategy"]["type"].is_empty() {
            spec.set(&["strategy", "type"], "RollingUpdate");
        }
        if spec["strategy"]["type"] == "RollingUpdate" {
            default_to(spec, &["strategy", "rollingUpdate", "maxUnavailable"], "25%");
            default_to(spec, &["strategy", "rollingUpdate", "maxSurge"], "25%");
        }
        default_to(spec, &["revisionHistoryLimit"], 10);
        default_to(spec, &["progressDeadlineSeconds"], 600);
        omit_zeros(spec, &["minReadySeconds", "paused"]);
        template::default(spec.slot(&["template"]))
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        let omitted = [
            "observedGeneration",
            "replicas",
            "updatedReplicas",
            "readyReplicas",
            "availableReplicas",
            "unavailableReplicas",
        ];
        shape(object, &[], &omitted);
        Ok(())
    }

    /// Annotations count too, because they hold the controller's revision.
    fn changes_spec(&self, new: &Value, old: &Value) -> bool {
        differs_outside_metadata(new, old) || new["metadata"]["annotations"] != old["metadata"]["annotations"]
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        spec::drop_disabled(object.slot(&["spec", "template", "spec"]));
    }

    fn prepare_status(&self, new: &mut Value, old: &Value, _: Time) {
        keep(new, old, &["spec"]);
        keep(new, old, &["metadata", "labels"]);
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        rules::none_negative(spec, &["replicas"], &SPEC, errors);
        let selector = template::selector(spec, "deployment", &SPEC, errors);
        long_running_template(object, selector.as_ref(), errors);
        validate_rolling(&spec["strategy"], &SPEC.field("strategy"), errors);
        rules::none_negative(spec, &["minReadySeconds", "revisionHistoryLimit"], &SPEC, errors);
        let progress = &spec["progressDeadlineSeconds"];
        let at = SPEC.field("progressDeadlineSeconds");
        if !progress.is_null() {
            rules::not_negative(progress, &at, errors);
            if progress.int() <= spec["minReadySeconds"].int() {
                at.invalid(errors, progress, "must be greater than minReadySeconds");
            }
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["spec"].same(&old["spec"]) {
            self.validate(new, errors);
            selector_unchanged(new, old, errors);
        }
    }

    fn validate_status(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        let fields = [
            "observedGeneration",
            "replicas",
            "updatedReplicas",
            "readyReplicas",
            "availableReplicas",
            "unavailableReplicas",
            "terminatingReplicas",
            "collisionCount",
        ];
        let parts = ["updatedReplicas", "readyReplicas", "availableReplicas"];
        counts(&new["status"], &fields, &parts, "readyReplicas", errors);
        collisions(new, old, errors);
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        if old.is_none() {
            warn_name(new, warnings);
        }
        if old.is_none_or(|old| old["metadata"]["generation"] != new["metadata"]["generation"]) {
            warn(new, warnings);
        }
    }
}

fn selector_unchanged(new: &Value, old: &Value, errors: &mut ErrorList) {
    let now = &new["spec"]["selector"];
    let before = &old["spec"]["selector"];
    if now != before {
        let shown = go_format::shown_pointer("meta.LabelSelector", now);
        errors.push(FieldError::invalid_shown(&SPEC.field("selector"), &shown, rules::IMMUTABLE));
    }
}

fn validate_rolling(strategy: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let rolling = &strategy["rollingUpdate"];
    let rolling_at = at.field("rollingUpdate");
    match strategy["type"].str() {
        "Recreate" if !rolling.is_null() => {
            rolling_at.forbidden(errors, "may not be specified when strategy `type` is 'Recreate'");
        }
        "Recreate" => {}
        "RollingUpdate" => {
            let off = &rolling["maxUnavailable"];
            let off_at = rolling_at.field("maxUnavailable");
            let surge = &rolling["maxSurge"];
            rules::amount_or_percent(off, &off_at, errors);
            rules::amount_or_percent(surge, &rolling_at.field("maxSurge"), errors);
            if rules::bare_number(off) == 0 && rules::bare_number(surge) == 0 {
                off_at.invalid(errors, off, "may not be 0 when `maxSurge` is 0");
            }
            rules::at_most_all(off, &off_at, errors);
        }
        _ => {
            let shown = go_format::shown("apps.DeploymentStrategy", strategy);
            errors.push(FieldError::not_supported_shown(at, &shown, &["Recreate", "RollingUpdate"]));
        }
    }
}

pub(super) struct ReplicaSet;

const REPLICA_ZEROS: [&str; 4] =
    ["fullyLabeledReplicas", "readyReplicas", "availableReplicas", "observedGeneration"];

/// The status counters of ReplicaSets and ReplicationControllers.
const REPLICA_COUNTS: [&str; 6] = [
    "replicas",
    "fullyLabeledReplicas",
    "readyReplicas",
    "availableReplicas",
    "observedGeneration",
    "terminatingReplicas",
];

const REPLICA_PARTS: [&str; 3] = ["fullyLabeledReplicas", "readyReplicas", "availableReplicas"];

/// Sets the defaults that ReplicaSets and ReplicationControllers share.
fn default_replicas_and_template(object: &mut Value) -> Result<(), QuantityError> {
    let spec = object.slot(&["spec"]);
    default_to(spec, &["replicas"], 1);
    omit_zeros(spec, &["minReadySeconds"]);
    if spec["template"].is_null() { Ok(()) } else { template::default(spec.slot(&["template"])) }
}

impl Strategy for ReplicaSet {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec", "template"], value!({}));
        default_replicas_and_template(object)
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        shape(object, &["replicas"], &REPLICA_ZEROS);
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        spec::drop_disabled(object.slot(&["spec", "template", "spec"]));
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        rules::none_negative(&object["spec"], &["replicas", "minReadySeconds"], &SPEC, errors);
        // Upstream's message says "deployment" here too.
        let selector = template::selector(&object["spec"], "deployment", &SPEC, errors);
        long_running_template(object, selector.as_ref(), errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["spec"].same(&old["spec"]) {
            self.validate(new, errors);
            selector_unchanged(new, old, errors);
        }
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        counts(&new["status"], &REPLICA_COUNTS, &REPLICA_PARTS, "readyReplicas", errors);
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        if old.is_none() {
            warn_name(new, warnings);
        }
        if old.is_none_or(|old| old["metadata"]["generation"] != new["metadata"]["generation"]) {
            warn(new, warnings);
        }
    }
}

pub(super) struct ReplicationController;

impl Strategy for ReplicationController {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let labels = object["spec"]["template"]["metadata"]["labels"].clone();
        if !labels.is_null() {
            if object["spec"]["selector"].is_empty() {
                object.set(&["spec", "selector"], &labels);
            }
            if object["metadata"]["labels"].is_empty() {
                object.set(&["metadata", "labels"], &labels);
            }
        }
        default_replicas_and_template(object)
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        shape(object, &["replicas"], &REPLICA_ZEROS);
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        let template_at = SPEC.field("template");
        rules::none_negative(spec, &["minReadySeconds"], &SPEC, errors);
        if spec["selector"].is_empty() {
            SPEC.field("selector").required(errors, "");
        }
        rules::none_negative(spec, &["replicas"], &SPEC, errors);
        let template = &spec["template"];
        if template.is_null() {
            return template_at.required(errors, "");
        }
        if !spec["selector"].is_empty() {
            template::matches(&Selector::from_map(&spec["selector"]), template, &template_at, errors);
        }
        template::validate(template, &template_at, errors);
        template::validate_long_running(template, "ReplicationController", &template_at, errors);
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        counts(&new["status"], &REPLICA_COUNTS[..5], &REPLICA_PARTS, "readyReplicas", errors);
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        if old.is_none() {
            warn_name(new, warnings);
        }
        if old.is_none_or(|old| old["metadata"]["generation"] != new["metadata"]["generation"]) {
            warn(new, warnings);
        }
    }
}

pub(super) struct ControllerRevision;

impl Strategy for ControllerRevision {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["revision"], 0);
        default_to(object, &["data"], Value::Null);
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        rules::none_negative(object, &["revision"], &PathRef::root(""), errors);
        let data = &object["data"];
        let at = PathRef::root("data");
        if data.is_null() {
            at.required(errors, "data is mandatory");
        } else if data.as_map().is_none() {
            at.required(errors, "data must be a valid JSON object");
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        rules::none_negative(new, &["revision"], &PathRef::root(""), errors);
        rules::unchanged(&new["data"], &old["data"], &PathRef::root("data"), errors);
    }
}
