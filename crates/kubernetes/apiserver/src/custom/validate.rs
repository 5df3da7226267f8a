//! OpenAPI schema validation of custom resources, with upstream's error messages.
//!
//! Upstream: `k8s.io/kube-openapi/pkg/validation/validate` and `errors`; `validation.go` and `ratcheting.go`
//! in `k8s.io/apiextensions-apiserver/pkg/apiserver/validation`.

use super::formats;
use super::schema::{Limits, Schema};
use crate::field_error::{FieldError, FieldPath};
use cel::number_text;
use object::Value;

#[derive(Debug, Default)]
struct ValidationResult {
    problems: Vec<Violation>,
    /// The number of checks that ran. Among failed alternatives, the one with the most checks is reported.
    checks: usize,
}

#[derive(Clone, Debug)]
struct Violation {
    error: FieldError,
    /// The key for deduplication.
    text: String,
}

impl ValidationResult {
    /// Keeps the failed alternative with the most checks.
    fn keep_if_best(self, best: &mut Option<Self>) {
        if best.as_ref().is_none_or(|best| self.checks > best.checks) {
            *best = Some(self);
        }
    }

    fn merge(&mut self, other: Self) {
        self.checks += other.checks;
        for problem in other.problems {
            self.add(problem);
        }
    }

    fn add(&mut self, problem: Violation) {
        if self.problems.iter().all(|known| known.text != problem.text) {
            self.problems.push(problem);
        }
    }
}

/// Validates the value at `place`. Errors in parts that are unchanged from `old` are ratcheted.
pub(crate) fn validate(
    value: &Value,
    old: Option<&Value>,
    schema: &Schema,
    place: &FieldPath,
) -> Vec<FieldError> {
    let validate_object = Validator { path: "", place };
    validate_object.ratcheted(value, old, schema).problems.into_iter().map(|problem| problem.error).collect()
}

#[derive(Clone, Copy)]
struct Validator<'a> {
    /// The path relative to the validated value, which messages show.
    path: &'a str,
    /// The path of the validated value.
    place: &'a FieldPath,
}

impl Validator<'_> {
    fn field(&self) -> FieldPath {
        if self.path.is_empty() { self.place.or_nil() } else { self.place.child(self.path) }
    }

    fn invalid(&self, value: &Value, rule: &str) -> Violation {
        let text = format!("{} in body {rule}", self.path);
        Violation { error: FieldError::invalid(&self.field(), value, &text), text }
    }

    /// Returns a violation that upstream attaches to no field.
    fn general(&self, text: String) -> Violation {
        Violation { error: FieldError::invalid(&self.place.or_nil(), &Value::from(""), &text), text }
    }

    fn wrong_type(&self, wanted: &str, found: &str) -> Violation {
        let text = format!("{} in body must be of type {wanted}: {found:?}", self.path);
        Violation { error: FieldError::type_invalid(&self.field(), &Value::from(found), &text), text }
    }

    /// Validates a value, ignoring errors if it is unchanged.
    fn ratcheted(&self, value: &Value, old: Option<&Value>, schema: &Schema) -> ValidationResult {
        let mut found = self.value(value, old, schema);
        if !found.problems.is_empty() && old.is_some_and(|old| old == value) {
            found.problems.clear();
        }
        found
    }

    fn value(&self, value: &Value, old: Option<&Value>, schema: &Schema) -> ValidationResult {
        let mut found = ValidationResult::default();
        found.merge(self.ty(value, schema));
        if value.is_null() {
            found.merge(self.enumeration(value, &schema.limits));
            return found;
        }
        found.merge(self.junctors(value, old, schema));
        found.checks += 2;
        let limits = &schema.limits;
        match value {
            Value::Str(text) => {
                found.checks += 1;
                if let Some(problem) = self.text(value, text, limits) {
                    found.add(problem);
                }
                if !schema.format.is_empty() && formats::is_recognised(&schema.format, &schema.ty) {
                    found.checks += 1;
                    if !formats::holds(&schema.format, text) {
                        let text =
                            format!("{} in body must be of type {}: {text:?}", self.path, schema.format);
                        let error = FieldError::type_invalid(&self.field(), value, &text);
                        found.add(Violation { error, text });
                    }
                }
            }
            Value::Int(_) | Value::UInt(_) | Value::Float(_) => self.number(value, schema, &mut found),
            Value::List(_) => self.list(value.items(), old, schema, &mut found),
            _ => {}
        }
        found.merge(self.enumeration(value, limits));
        if value.as_map().is_some() {
            self.object(value, old, schema, &mut found);
        }
        found.checks += 1;
        found
    }

    fn ty(&self, value: &Value, schema: &Schema) -> ValidationResult {
        let mut found = ValidationResult { checks: 1, ..ValidationResult::default() };
        let wanted = if schema.int_or_string { "integer,string" } else { &schema.ty };
        let is = |name: &str| wanted.split(',').any(|ty| ty == name);
        let recognised = !schema.format.is_empty() && formats::is_recognised(&schema.format, wanted);
        if wanted.is_empty() {
            return found;
        }
        let (name, whole) = match value {
            Value::Null if schema.nullable => return found,
            Value::Null => ("null", false),
            Value::Bool(_) => ("boolean", false),
            Value::Int(_) | Value::UInt(_) => ("integer", true),
            Value::Float(number) => ("number", number.fract() == 0.0),
            Value::Str(_) => ("string", false),
            Value::List(_) => ("array", false),
            Value::Map(_) => ("object", false),
        };
        if is(name) || (whole && is("integer")) || (name == "integer" && is("number")) {
            return found;
        }
        // A format implies its type.
        let problem = match name {
            "boolean" | "integer" | "number" | "object" if recognised => {
                let format = match name {
                    "integer" => "int64",
                    "number" => "float64",
                    _ => "",
                };
                self.wrong_type(&schema.format, format)
            }
            "string" | "array" if recognised && !is("number") && !is("integer") => return found,
            _ => self.wrong_type(wanted, name),
        };
        found.add(problem);
        found
    }

    fn enumeration(&self, value: &Value, limits: &Limits) -> ValidationResult {
        let mut found = ValidationResult::default();
        let same = |allowed: &Value| {
            allowed == value || matches!((allowed.as_f64(), value.as_f64()), (Some(a), Some(b)) if a == b)
        };
        if limits.enumeration.is_empty() || limits.enumeration.iter().any(same) {
            return found;
        }
        let shown = |allowed: &Value| {
            allowed.as_str().map_or_else(|| object::json::to_string(allowed), str::to_owned)
        };
        let allowed: Vec<String> = limits.enumeration.iter().map(shown).collect();
        let allowed: Vec<&str> = allowed.iter().map(String::as_str).collect();
        let error = FieldError::not_supported(&self.field(), value, &allowed);
        found.add(Violation { text: format!("{} in body should be one of {allowed:?}", self.path), error });
        found
    }

    fn text(&self, value: &Value, text: &str, limits: &Limits) -> Option<Violation> {
        let length = text.chars().count() as i64;
        if let Some(max) = limits.length_max.filter(|max| length > *max) {
            let rule = format!("{} in body should be at most {max} chars long", self.path);
            let error = FieldError::too_long(&self.field(), max as usize);
            return Some(Violation { error, text: rule });
        }
        if let Some(min) = limits.length_min.filter(|min| length < *min) {
            return Some(self.invalid(value, &format!("should be at least {min} chars long")));
        }
        match limits.pattern.as_ref()? {
            (written, Ok(pattern)) => {
                (!pattern.is_match(text)).then(|| self.invalid(value, &format!("should match '{written}'")))
            }
            (written, Err(cause)) => Some(
                self.invalid(value, &format!("should match '{written}, but pattern is invalid: {cause}'")),
            ),
        }
    }

    fn number(&self, value: &Value, schema: &Schema, found: &mut ValidationResult) {
        found.checks += 2;
        let limits = &schema.limits;
        let number = value.as_f64().unwrap_or_default();

        let integer = &*schema.ty == "integer";
        let range = match &*schema.format {
            "int32" => f64::from(i32::MIN)..=f64::from(i32::MAX),
            _ => i64::MIN as f64..=i64::MAX as f64,
        };
        if integer && (number.fract() != 0.0 || !range.contains(&number)) {
            let format = match &*schema.format {
                format @ ("int32" | "int64") => format!("with format {format}"),
                _ => "(default format)".to_owned(),
            };
            let text = format!("Checked value must be of type integer {format} in {}", self.path);
            found.add(self.general(text));
        }

        let is_whole = value.as_i64().is_some();
        // The limits of an integer are printed as integers.
        let shown = |limit: f64| if is_whole { (limit as i64).to_string() } else { number_text(limit) };

        if let Some(factor) = limits.multiple_of {
            let factor = if is_whole { factor.trunc() } else { factor };
            if factor <= 0.0 {
                let text = format!(
                    "factor MultipleOf declared for {} must be positive: {}",
                    self.path,
                    shown(factor)
                );
                let found_factor = if is_whole { Value::Int(factor as i64) } else { factor.into() };
                let error = FieldError::invalid(&self.field(), &found_factor, &text);
                found.add(Violation { error, text });
            } else if (number / factor).fract() != 0.0 {
                found.add(self.invalid(value, &format!("should be a multiple of {}", shown(factor))));
            }
        }

        if let Some(min) = limits.minimum {
            let limit = if is_whole { min.trunc() } else { min };
            let (holds, rule) = if limits.exclusive_minimum {
                (number > limit, "greater than")
            } else {
                (number >= limit, "greater than or equal to")
            };
            if !holds {
                found.add(self.invalid(value, &format!("should be {rule} {}", shown(min))));
            }
        }

        if let Some(max) = limits.maximum {
            let limit = if is_whole { max.trunc() } else { max };
            let (holds, rule) = if limits.exclusive_maximum {
                (number < limit, "less than")
            } else {
                (number <= limit, "less than or equal to")
            };
            if !holds {
                found.add(self.invalid(value, &format!("should be {rule} {}", shown(max))));
            }
        }
    }

    fn list(&self, items: &[Value], old: Option<&Value>, schema: &Schema, found: &mut ValidationResult) {
        found.checks += 2;
        if let Some(inner) = &schema.items {
            for (at, item) in items.iter().enumerate() {
                let path = format!("{}[{at}]", self.path);
                let validate_object = Validator { path: &path, ..*self };
                let before = old.and_then(|old| schema.correlated(item, old.items()));
                found.merge(validate_object.ratcheted(item, before, inner));
            }
        }
        let count = items.len() as i64;
        if let Some(min) = schema.limits.items_min.filter(|min| count < *min) {
            found.add(self.invalid(&count.into(), &format!("should have at least {min} items")));
        }
        if let Some(max) = schema.limits.items_max.filter(|max| count > *max) {
            let text = format!("{} in body should have at most {max} items", self.path);
            found.add(Violation { error: FieldError::too_many(&self.field(), count, max), text });
        }
    }

    fn below(&self, name: &str) -> String {
        if self.path.is_empty() { name.to_owned() } else { format!("{}.{name}", self.path) }
    }

    /// Validates an object field or map entry.
    fn member(&self, name: &str, field: &Value, old: Option<&Value>, inner: &Schema) -> ValidationResult {
        let path = self.below(name);
        // `kind` and `apiVersion` count as unchanged, whichever version was sent.
        let counts = !self.path.is_empty() || !matches!(name, "kind" | "apiVersion");
        let before = old.filter(|_| counts).and_then(|old| old.get(name));
        Validator { path: &path, ..*self }.ratcheted(field, before, inner)
    }

    fn object(&self, value: &Value, old: Option<&Value>, schema: &Schema, found: &mut ValidationResult) {
        found.checks += 1;
        let limits = &schema.limits;
        let count = value.entries().count() as i64;
        if let Some(min) = limits.properties_min.filter(|min| count < *min) {
            found.add(self.invalid(&count.into(), &format!("should have at least {min} properties")));
        }
        if let Some(max) = limits.properties_max.filter(|max| count > *max) {
            let text = format!("{} in body should have at most {max} properties", self.path);
            found.add(Violation { error: FieldError::too_many(&self.field(), count, max), text });
        }

        match &schema.additional {
            Some(additional) if !additional.allowed => {
                for (name, _) in value.entries().filter(|(name, _)| schema.property(name.as_str()).is_none())
                {
                    let text = format!("{}.{name} in body is a forbidden property", self.path);
                    let error = FieldError::invalid(&self.field(), &Value::from(name.as_str()), &text);
                    found.add(Violation { error, text });
                }
            }
            Some(additional) => {
                if let Some(inner) = &additional.schema {
                    for (name, field) in value.entries() {
                        if schema.property(name.as_str()).is_none() {
                            found.merge(self.member(name.as_str(), field, old, inner));
                        }
                    }
                }
            }
            None => {}
        }

        for (name, inner) in &schema.properties {
            if let Some(field) = value.get(name.as_str()) {
                found.merge(self.member(name.as_str(), field, old, inner));
            }
        }

        for name in limits.required.iter().filter(|name| value.get(name).is_none()) {
            let path = self.below(name);
            let error = FieldError::required(&self.place.child(&path), "");
            found.add(Violation { error, text: format!("{path} in body is required") });
        }
    }

    fn junctors(&self, value: &Value, old: Option<&Value>, schema: &Schema) -> ValidationResult {
        let mut found = ValidationResult::default();
        let path = self.path;

        if !schema.any_of.is_empty() {
            self.any_of(value, old, schema, &mut found);
        }
        if !schema.one_of.is_empty() {
            self.one_of(value, old, schema, &mut found);
        }
        if !schema.all_of.is_empty() {
            self.all_of(value, old, schema, &mut found);
        }

        if let Some(not) = &schema.not
            && self.value(value, old, not).problems.is_empty()
        {
            found.add(self.general(format!("{path:?} must not validate the schema (not)")));
        }

        found.checks += 1;
        found
    }

    fn any_of(&self, value: &Value, old: Option<&Value>, schema: &Schema, found: &mut ValidationResult) {
        let path = self.path;
        let mut best = None;
        let mut good = None;
        for one in &schema.any_of {
            let next = self.value(value, old, one);
            if next.problems.is_empty() {
                good = Some(next);
                break;
            }
            next.keep_if_best(&mut best);
        }
        if good.is_none() {
            found.add(self.general(format!("{path:?} must validate at least one schema (anyOf)")));
        }
        found.merge(good.or(best).unwrap_or_default());
    }

    fn one_of(&self, value: &Value, old: Option<&Value>, schema: &Schema, found: &mut ValidationResult) {
        let path = self.path;
        let mut best = None;
        let mut count = 0;
        let mut first = None;
        for one in &schema.one_of {
            let next = self.value(value, old, one);
            if next.problems.is_empty() {
                count += 1;
                first = first.or(Some(next));
            } else if count == 0 {
                next.keep_if_best(&mut best);
            }
        }
        if count == 1 {
            found.merge(first.unwrap_or_default());
        } else {
            let what = match count {
                0 => "Found none valid".to_owned(),
                count => format!("Found {count} valid alternatives"),
            };
            let rule = format!("{path:?} must validate one and only one schema (oneOf). {what}");
            found.add(self.general(rule));
            found.merge(best.filter(|_| count == 0).unwrap_or_default());
        }
    }

    fn all_of(&self, value: &Value, old: Option<&Value>, schema: &Schema, found: &mut ValidationResult) {
        let path = self.path;
        let mut good = 0;
        for one in &schema.all_of {
            let next = self.value(value, old, one);
            good += usize::from(next.problems.is_empty());
            found.merge(next);
        }
        if good != schema.all_of.len() {
            let none = if good == 0 { ". None validated" } else { "" };
            found.add(self.general(format!("{path:?} must validate all the schemas (allOf){none}")));
        }
    }
}
