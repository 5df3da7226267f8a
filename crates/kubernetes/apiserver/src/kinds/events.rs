//! Events, which two groups serve with different rules.
//!
//! Upstream: `pkg/apis/core/validation/events.go`.

use super::path::{ErrorList, PathRef};
use super::strategy::Strategy;
use super::{go_format, rules};
use crate::edit::default_to;
use crate::field_error::FieldError;
use object::{ObjectExt, QuantityError, Value, names, value};

/// The maximum length of the reason, action and reporting instance.
const TEXT_LENGTH_MAX: usize = 128;
/// The maximum length of the message.
const NOTE_LENGTH_MAX: usize = 1024;

/// The strategy of Events, which works on their core form.
pub(super) struct Event {
    /// Whether the request is for `events.k8s.io`, which validates more strictly.
    pub is_strict: bool,
}

impl Strategy for Event {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        for field in ["involvedObject", "source"] {
            default_to(object, &[field], value!({}));
        }
        for field in ["firstTimestamp", "lastTimestamp", "eventTime"] {
            default_to(object, &[field], Value::Null);
        }
        for field in ["reportingComponent", "reportingInstance"] {
            default_to(object, &[field], "");
        }
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        self.validate_common(object, errors);
        if !self.is_strict {
            return;
        }
        series(&object["series"], errors);
        if object["eventTime"].is_null() {
            PathRef::root("eventTime").required(errors, "");
        }
        let kind = object["type"].str();
        if !matches!(kind, "Normal" | "Warning") {
            PathRef::root("type").invalid(errors, "", &format!("has invalid value: {kind}"));
        }
        for field in ["firstTimestamp", "lastTimestamp", "count", "source"] {
            if !object[field].is_empty() && object[field] != 0 {
                PathRef::root(field).invalid(errors, "", "needs to be unset");
            }
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if new.same(old) {
            return;
        }

        self.validate_common(new, errors);
        if !self.is_strict {
            return;
        }

        if new["series"] != old["series"] {
            series(&new["series"], errors);
        }

        // Upstream checks the reason twice.
        for (field, structure) in [
            ("involvedObject", "core.ObjectReference"),
            ("reason", ""),
            ("message", ""),
            ("source", "core.EventSource"),
            ("firstTimestamp", ""),
            ("lastTimestamp", ""),
            ("count", ""),
            ("reason", ""),
            ("type", ""),
            ("eventTime", ""),
            ("action", ""),
            ("related", "core.ObjectReference"),
            ("reportingComponent", ""),
            ("reportingInstance", ""),
        ] {
            let now = &new[field];
            let before = &old[field];
            if now == before || (now.is_empty() && before.is_empty()) {
                continue;
            }

            let shown = match structure {
                "" if now.is_null() && field == "count" => "0".to_owned(),
                "" if now.is_null() && !field.ends_with("Time") => "\"\"".to_owned(),
                "" => object::json::to_string(now),
                name => go_format::shown_pointer(name, now),
            };
            let field = if field == "reportingComponent" { "reportingController" } else { field };
            errors.push(FieldError::invalid_shown(&PathRef::root(field), &shown, rules::IMMUTABLE));
        }
    }
}

impl Event {
    fn validate_common(&self, object: &Value, errors: &mut ErrorList) {
        let namespace = object.namespace();
        let about = object["involvedObject"]["namespace"].str();
        let about_at = PathRef::root("involvedObject");
        let is_timed = !object["eventTime"].is_null();
        let fits = match (about, is_timed) {
            ("", false) => namespace == "default",
            ("", true) => matches!(namespace, "default" | "kube-system"),
            (about, false) => namespace == about,
            (_, true) => true,
        };
        if !fits {
            about_at.field("namespace").invalid(errors, about, "does not match event.namespace");
        }
        if is_timed {
            let reporter =
                PathRef::root(if self.is_strict { "reportingController" } else { "reportingComponent" });
            let name = object["reportingComponent"].str();
            if name.is_empty() {
                reporter.required(errors, "");
            }
            reporter.messages(errors, name, names::qualified_name_errors(name));
            for field in ["reportingInstance", "action", "reason"] {
                let text = object[field].str();
                let at = PathRef::root(field);
                if text.is_empty() {
                    at.required(errors, "");
                }
                if text.len() > TEXT_LENGTH_MAX {
                    at.invalid(errors, "", &format!("can have at most {TEXT_LENGTH_MAX} characters"));
                }
            }
            if object["message"].str().len() > NOTE_LENGTH_MAX {
                let detail = format!("can have at most {NOTE_LENGTH_MAX} characters");
                PathRef::root("message").invalid(errors, "", &detail);
            }
        }
    }
}

fn series(series: &Value, errors: &mut ErrorList) {
    if series.is_null() {
        return;
    }
    if series["count"].int() < 2 {
        PathRef::root("series.count").invalid(errors, "", "should be at least 2");
    }
    if series["lastObservedTime"].is_null() {
        PathRef::root("series.lastObservedTime").required(errors, "");
    }
}
