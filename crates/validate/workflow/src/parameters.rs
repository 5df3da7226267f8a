//! Parameter values. Unlike Testkube, this enforces their declared types, patterns and bounds.

use crate::error::{ConstraintError, ParameterError, PlanError};
use crate::expression::{Scope, text};
use object::Value;
use regex::Regex;

/// Returns the scope with a `config.NAME` variable for each parameter, from `overrides` or its default. All
/// errors are reported together.
pub(crate) fn bind_parameters(
    parameters: &Value,
    overrides: &[(String, Value)],
    scope: &Scope,
) -> Result<Scope, PlanError> {
    let (mut bound_scope, mut errors) = (scope.clone(), Vec::new());
    let known: Vec<String> = parameters.entries().map(|(name, _)| name.as_str().to_owned()).collect();
    for (name, _) in overrides.iter().filter(|(name, _)| !known.contains(name)) {
        errors.push(ParameterError::Unknown { name: name.clone(), known: known.clone() });
    }
    for (name, parameter) in parameters.entries() {
        let name = name.as_str();
        let provided =
            overrides.iter().rfind(|(overrides, _)| overrides == name).map(|(_, value)| value.clone());
        let value = match (provided, &parameter["default"]) {
            (Some(value), _) => value,
            (None, Value::Null) => {
                let description = parameter["description"].as_str().map(str::to_owned);
                errors.push(ParameterError::Missing { name: name.to_owned(), description });
                continue;
            }
            (None, default) => default.clone(),
        };
        if parameter["sensitive"].bool() {
            redact::register(&text(&value));
        } else if !name.to_lowercase().ends_with("secret") {
            // A parameter such as `tlsSecret` holds the name of a Secret.
            redact::learn_variable(name, &text(&value));
        }
        match coerce(parameter, &value) {
            Ok(value) => bound_scope.set(format!("config.{name}"), value),
            Err(source) if parameter["sensitive"].bool() => {
                errors.push(ParameterError::InvalidSensitive { name: name.to_owned(), source });
            }
            Err(source) => errors.push(ParameterError::Invalid { name: name.to_owned(), value, source }),
        }
    }
    if errors.is_empty() { Ok(bound_scope) } else { Err(PlanError::Parameters(errors)) }
}

/// Converts a value to the parameter's type and checks its constraints.
pub(crate) fn coerce(parameter: &Value, value: &Value) -> Result<Value, ConstraintError> {
    let value = convert(parameter, value)?;
    check_bounds(parameter, &value).map(|()| value)
}

fn convert(parameter: &Value, value: &Value) -> Result<Value, ConstraintError> {
    let string = text(value);
    let number = || string.trim().parse::<f64>().ok().filter(|number| number.is_finite());
    // An unresolved expression cannot be checked yet.
    if string.contains("{{") {
        return Ok(value.clone());
    }
    match parameter["type"].str() {
        "integer" => {
            let whole = string.trim().parse::<i64>().ok();
            whole
                .or(number().filter(|number| number.fract() == 0.0).map(|number| number as i64))
                .map(Value::Int)
                .ok_or(ConstraintError::NotAnInteger)
        }
        "number" => number().map(Value::Float).ok_or(ConstraintError::NotANumber),
        "boolean" => string.trim().parse().map(Value::Bool).map_err(|_| ConstraintError::NotABoolean),
        _ => Ok(Value::from(string)),
    }
}

/// A field with a bound, whether a value satisfies that bound, and the error if it does not.
type Bound<'a> = (&'a str, &'a dyn Fn(f64) -> bool, fn(i64) -> ConstraintError);

fn check_bounds(parameter: &Value, value: &Value) -> Result<(), ConstraintError> {
    let string = text(value);
    if string.contains("{{") {
        return Ok(());
    }
    let allowed = parameter["enum"].items();
    if !allowed.is_empty() && !allowed.iter().any(|one| text(one) == string) {
        return Err(ConstraintError::NotInEnum { allowed: allowed.iter().map(text).collect() });
    }
    if let Some(pattern) = parameter["pattern"].as_str()
        && !Regex::new(pattern)?.is_match(&string)
    {
        return Err(ConstraintError::PatternMismatch { pattern: pattern.to_owned() });
    }
    let (length, size) = (string.chars().count() as f64, string.trim().parse::<f64>().unwrap_or(f64::NAN));
    let bounds: [Bound<'_>; 7] = [
        ("minLength", &|bound| length >= bound, ConstraintError::MinLength),
        ("maxLength", &|bound| length <= bound, ConstraintError::MaxLength),
        ("minimum", &|bound| size >= bound, ConstraintError::Minimum),
        ("maximum", &|bound| size <= bound, ConstraintError::Maximum),
        ("exclusiveMinimum", &|bound| size > bound, ConstraintError::ExclusiveMinimum),
        ("exclusiveMaximum", &|bound| size < bound, ConstraintError::ExclusiveMaximum),
        ("multipleOf", &|bound| (size / bound).fract() == 0.0, ConstraintError::MultipleOf),
    ];
    for (field, is_satisfied, error) in bounds {
        if let Some(bound) = parameter[field].as_i64().filter(|bound| !is_satisfied(*bound as f64)) {
            return Err(error(bound));
        }
    }
    Ok(())
}
