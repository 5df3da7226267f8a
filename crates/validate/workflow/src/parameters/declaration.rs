//! Converts a value to the type of its parameter and checks it. Testkube calls the schema "OpenAPI-like", so
//! the keywords mean what they mean there: `pattern` is not anchored, and lengths count characters.

use crate::error::{ConstraintError, ParameterError};
use crate::expression::{DEFERRED_CHECK, Expression, normalize_numbers, text};
use object::Value;
use regex::Regex;
use std::cmp::Ordering;

/// The fields of a declaration that [`Declaration::check`] reads.
const KEYWORDS: [&str; 11] = [
    "type",
    "sensitive",
    "enum",
    "pattern",
    "minLength",
    "maxLength",
    "minimum",
    "maximum",
    "exclusiveMinimum",
    "exclusiveMaximum",
    "multipleOf",
];

/// One entry of `spec.config`. An undeclared parameter has no fields, and so is a string without constraints.
pub(crate) struct Declaration<'a> {
    pub name: &'a str,
    fields: &'a Value,
}

impl<'a> Declaration<'a> {
    pub(crate) fn new(name: &'a str, fields: &'a Value) -> Self {
        Self { name, fields }
    }

    pub(crate) fn default(&self) -> &'a Value {
        &self.fields["default"]
    }

    pub(crate) fn is_sensitive(&self) -> bool {
        self.fields["sensitive"].bool()
    }

    /// Keeps a value out of all further output if the parameter is declared as sensitive, or is named like a secret.
    pub(super) fn mask_if_sensitive(&self, value: &Value) {
        if self.is_sensitive() {
            redact::register(&text(value));
        } else {
            redact::learn_parameter(self.name, &text(value));
        }
    }

    /// Returns the error for a required parameter that was not set.
    pub(super) fn missing(&self) -> ParameterError {
        let description = self.fields["description"].as_str().filter(|description| !description.is_empty());
        ParameterError::Missing { name: self.name.to_owned(), description: description.map(str::to_owned) }
    }

    /// Checks a known value now. A late one is wrapped in a call that checks it when it becomes known.
    pub(super) fn apply(&self, value: Expression) -> Result<Expression, ParameterError> {
        if let Expression::Value(known) = &value {
            return self.check(known).map(Expression::Value);
        }

        // Converting is enough for a string that needs neither a check nor a mask, and is easier to read in `workflow show`.
        let constraints = self.constraints();
        if constraints.is_empty() && !redact::suggests_secret(self.name) {
            return Ok(Expression::call("string", vec![value]));
        }

        let name = Expression::Value(self.name.into());
        Ok(Expression::call(DEFERRED_CHECK, vec![name, Expression::Value(constraints), value]))
    }

    /// Returns the keywords that make this more than a plain string.
    fn constraints(&self) -> Value {
        let mut constraints = Value::map();

        for keyword in KEYWORDS {
            match self.fields.get(keyword) {
                Some(setting) if keyword == "type" && *setting == "string" => {}
                Some(setting) => constraints.set(&[keyword], setting),
                None => {}
            }
        }
        constraints
    }

    /// Returns a value in the parameter's type. A sensitive value is masked from now on, even if it is invalid.
    pub(crate) fn check(&self, value: &Value) -> Result<Value, ParameterError> {
        self.mask_if_sensitive(value);

        let checked = self.validate(value).map_err(|source| {
            let name = self.name.to_owned();
            if self.is_sensitive() || redact::suggests_secret(self.name) {
                ParameterError::InvalidSensitive { name, source }
            } else {
                ParameterError::Invalid { name, value: normalize_numbers(value), source }
            }
        })?;

        // The conversion may have changed the spelling, as from `012345` to `12345`.
        self.mask_if_sensitive(&checked);
        Ok(checked)
    }

    /// Returns a value in the parameter's type, or the first constraint that it violates.
    pub(crate) fn validate(&self, value: &Value) -> Result<Value, ConstraintError> {
        let value = self.convert(value)?;

        self.check_enum(&value)?;
        self.check_text(&text(&value))?;
        self.check_bounds(&value)?;
        Ok(value)
    }

    /// Converts by way of text, so that a value means the same in a file and on the command line.
    fn convert(&self, value: &Value) -> Result<Value, ConstraintError> {
        let text = text(&normalize_numbers(value));

        match self.fields["type"].str() {
            "integer" => match parse_number(&text) {
                Some(integer @ Value::Int(_)) => Ok(integer),
                _ => Err(ConstraintError::NotAnInteger),
            },
            "number" => parse_number(&text).ok_or(ConstraintError::NotANumber),
            "boolean" => text.trim().parse().map(Value::Bool).map_err(|_| ConstraintError::NotABoolean),
            _ => Ok(text.into()),
        }
    }

    fn check_enum(&self, value: &Value) -> Result<(), ConstraintError> {
        let allowed = self.fields["enum"].items();
        let is_value = |item: &Value| self.convert(item).is_ok_and(|item| item == *value);

        if allowed.is_empty() || allowed.iter().any(is_value) {
            Ok(())
        } else {
            Err(ConstraintError::NotInEnum { allowed: allowed.iter().map(text).collect() })
        }
    }

    fn check_text(&self, text: &str) -> Result<(), ConstraintError> {
        if let Some(pattern) = self.fields["pattern"].as_str()
            && !Regex::new(pattern)?.is_match(text)
        {
            return Err(ConstraintError::PatternMismatch { pattern: pattern.to_owned() });
        }

        let length = text.chars().count() as i64;
        match (self.limit("minLength"), self.limit("maxLength")) {
            (Some(min), _) if length < min => Err(ConstraintError::MinLength(min)),
            (_, Some(max)) if length > max => Err(ConstraintError::MaxLength(max)),
            _ => Ok(()),
        }
    }

    /// Checks the constraints on numbers. Values of other types pass.
    fn check_bounds(&self, value: &Value) -> Result<(), ConstraintError> {
        let violated = |field: &str, is_violation: fn(Ordering) -> bool| {
            self.limit(field).filter(|limit| compare(value, *limit).is_some_and(is_violation))
        };

        if let Some(limit) = violated("minimum", Ordering::is_lt) {
            return Err(ConstraintError::Minimum(limit));
        }
        if let Some(limit) = violated("maximum", Ordering::is_gt) {
            return Err(ConstraintError::Maximum(limit));
        }
        if let Some(limit) = violated("exclusiveMinimum", Ordering::is_le) {
            return Err(ConstraintError::ExclusiveMinimum(limit));
        }
        if let Some(limit) = violated("exclusiveMaximum", Ordering::is_ge) {
            return Err(ConstraintError::ExclusiveMaximum(limit));
        }

        // A factor below 1 is an error of the declaration, which validation reports.
        let Some(factor) = self.limit("multipleOf").filter(|factor| *factor > 0) else { return Ok(()) };
        match value {
            Value::Int(number) if number % factor != 0 => Err(ConstraintError::MultipleOf(factor)),
            Value::Float(number) if number % factor as f64 != 0.0 => Err(ConstraintError::MultipleOf(factor)),
            _ => Ok(()),
        }
    }

    /// Returns an integer field. For a late value it has been through an expression, where numbers are floats.
    fn limit(&self, field: &str) -> Option<i64> {
        match self.fields[field] {
            Value::Int(limit) => Some(limit),
            Value::Float(limit) => Some(limit as i64),
            _ => None,
        }
    }
}

/// Parses a finite number. A whole number becomes an integer, because expressions write a million as `1e+06`.
fn parse_number(text: &str) -> Option<Value> {
    let text = text.trim();
    if let Ok(integer) = text.parse() {
        return Some(Value::Int(integer));
    }

    let number = text.parse::<f64>().ok().filter(|number| number.is_finite())?;
    Some(normalize_numbers(&Value::Float(number)))
}

/// Compares a number with a limit. Returns `None` for any other value.
fn compare(value: &Value, limit: i64) -> Option<Ordering> {
    match value {
        Value::Int(number) => Some(number.cmp(&limit)),
        Value::Float(number) => number.partial_cmp(&(limit as f64)),
        _ => None,
    }
}
