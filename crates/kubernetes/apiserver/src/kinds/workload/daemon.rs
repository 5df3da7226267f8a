//! DaemonSets.

use super::{SPEC, STATUS, collisions, selector_unchanged, shape};
use crate::edit::{default_to, omit_zeros};
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::pod::{spec, warnings};
use crate::kinds::strategy::Strategy;
use crate::kinds::{go_format, rules, template};
use object::{ObjectExt, QuantityError, Selector, Time, Value};

pub(in crate::kinds) struct DaemonSet;

/// The annotation that counts template changes, for clients that predate ControllerRevisions.
const TEMPLATE_GENERATION: &str = "deprecated.daemonset.template.generation";

impl Strategy for DaemonSet {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let spec = object.slot(&["spec"]);
        if spec["updateStrategy"]["type"].is_empty() {
            spec.set(&["updateStrategy", "type"], "RollingUpdate");
        }
        if spec["updateStrategy"]["type"] == "RollingUpdate" {
            default_to(spec, &["updateStrategy", "rollingUpdate", "maxUnavailable"], 1);
            default_to(spec, &["updateStrategy", "rollingUpdate", "maxSurge"], 0);
        }
        default_to(spec, &["revisionHistoryLimit"], 10);
        omit_zeros(spec, &["minReadySeconds"]);
        template::default(spec.slot(&["template"]))
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        let always =
            ["currentNumberScheduled", "numberMisscheduled", "desiredNumberScheduled", "numberReady"];
        let omitted =
            ["observedGeneration", "updatedNumberScheduled", "numberAvailable", "numberUnavailable"];
        shape(object, &always, &omitted);
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        object.set(&["metadata", "annotations", TEMPLATE_GENERATION], "1");
        spec::drop_disabled(object.slot(&["spec", "template", "spec"]));
    }

    fn prepare_update(&self, new: &mut Value, old: &Value) {
        let mut generation: i64 =
            old.annotation(TEMPLATE_GENERATION).and_then(|text| text.parse().ok()).unwrap_or(0);
        if new["spec"]["template"] != old["spec"]["template"] {
            generation += 1;
        }
        if generation > 0 {
            let text = generation.to_string();
            if new.annotation(TEMPLATE_GENERATION) != Some(&text) {
                new.set(&["metadata", "annotations", TEMPLATE_GENERATION], text);
            }
        }
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        let template_at = SPEC.field("template");
        let selector = &spec["selector"];
        let selector_at = SPEC.field("selector");
        rules::selector(selector, &selector_at, errors);
        if let Ok(parsed) = Selector::from_label_selector(selector) {
            template::matches(&parsed, &spec["template"], &template_at, errors);
        }
        if !selector.is_null() && rules::selects_all(selector) {
            let shown = go_format::shown("meta.LabelSelector", selector);
            let detail = "empty selector is invalid for daemonset";
            errors.push(FieldError::invalid_shown(&selector_at, &shown, detail));
        }
        template::validate(&spec["template"], &template_at, errors);
        template::validate_long_running(&spec["template"], "DaemonSet", &template_at, errors);
        rules::none_negative(spec, &["minReadySeconds"], &SPEC, errors);
        strategy(&spec["updateStrategy"], &SPEC.field("updateStrategy"), errors);
        rules::none_negative(spec, &["revisionHistoryLimit"], &SPEC, errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["spec"].same(&old["spec"]) {
            selector_unchanged(new, old, errors);
            self.validate(new, errors);
        }
    }

    fn validate_status(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        let fields = [
            "currentNumberScheduled",
            "numberMisscheduled",
            "desiredNumberScheduled",
            "numberReady",
            "observedGeneration",
            "updatedNumberScheduled",
            "numberAvailable",
            "numberUnavailable",
            "collisionCount",
        ];
        rules::none_negative(&new["status"], &fields, &STATUS, errors);
        collisions(new, old, errors);
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        if old.is_none_or(|old| old["spec"]["template"] != new["spec"]["template"]) {
            warnings::of_template(&new["spec"]["template"], &SPEC.field("template"), warnings);
        }
    }
}

fn strategy(strategy: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    match strategy["type"].str() {
        "OnDelete" => {}
        "RollingUpdate" => {
            let rolling = &strategy["rollingUpdate"];
            let at = at.field("rollingUpdate");
            let fields = ["maxUnavailable", "maxSurge"];
            for field in fields {
                rules::amount_or_percent(&rolling[field], &at.field(field), errors);
            }
            for field in fields {
                rules::at_most_all(&rolling[field], &at.field(field), errors);
            }
            match fields.map(|field| rules::bare_number(&rolling[field]) != 0) {
                [true, true] => {
                    let detail = "may not be set when maxUnavailable is non-zero";
                    at.field("maxSurge").invalid(errors, &rolling["maxSurge"], detail);
                }
                [false, false] => {
                    at.field("maxUnavailable").required(errors, "cannot be 0 when maxSurge is 0");
                }
                _ => {}
            }
        }
        _ => {
            let shown = go_format::shown("apps.DaemonSetUpdateStrategy", strategy);
            errors.push(FieldError::not_supported_shown(at, &shown, &["RollingUpdate", "OnDelete"]));
        }
    }
}
