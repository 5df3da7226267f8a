//! The values of parameters: their types, patterns and bounds are held to, which Testkube itself does not do.

use crate::expression::{Scope, text};
use document::unknown;
use object::{Value, json};
use regex::Regex;

/// Adds the names of all parameters to `names`, with what was given or their defaults.
///
/// # Errors
/// With all that is wrong.
pub(crate) fn bind_parameters(parameters: &Value, overrides: &[(String, Value)], scope: &Scope) -> Result<Scope, String> {
    let (mut bound_scope, mut errors) = (scope.clone(), Vec::new());
    let known: Vec<&str> = parameters.entries().map(|(name, _)| name.as_str()).collect();
    for (name, _) in overrides.iter().filter(|(name, _)| !known.contains(&name.as_str())) {
        errors.push(unknown("parameter", name, &known));
    }
    for (name, parameter) in parameters.entries() {
        let name = name.as_str();
        let provided = overrides.iter().rfind(|(overrides, _)| overrides == name).map(|(_, value)| value.clone());
        let value = match (provided, &parameter["default"]) {
            (Some(value), _) => value,
            (None, Value::Null) => {
                let about =
                    parameter["description"].as_str().map_or(String::new(), |about| format!(" ({about})"));
                errors.push(format!("parameter {name} has no default and was not given{about}"));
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
            Err(why) => {
                let value = if parameter["sensitive"].bool() {
                    "its value".to_owned()
                } else {
                    json::to_string(&value)
                };
                errors.push(format!("parameter {name}: {value} {why}"));
            }
        }
    }
    if errors.is_empty() { Ok(bound_scope) } else { Err(errors.join("; ")) }
}

/// Gives the value as the parameter has it.
///
/// # Errors
/// With what is wrong about it.
pub(crate) fn coerce(parameter: &Value, value: &Value) -> Result<Value, String> {
    let value = convert(parameter, value)?;
    check_bounds(parameter, &value).map(|()| value)
}

/// Gives the value as the type that the parameter has.
fn convert(parameter: &Value, value: &Value) -> Result<Value, String> {
    let string = text(value);
    let number = || string.trim().parse::<f64>().ok().filter(|number| number.is_finite());
    // What is only known later cannot be looked at now.
    if string.contains("{{") {
        return Ok(value.clone());
    }
    match parameter["type"].str() {
        "integer" => {
            let whole = string.trim().parse::<i64>().ok();
            whole
                .or(number().filter(|number| number.fract() == 0.0).map(|number| number as i64))
                .map(Value::Int)
                .ok_or("is no whole number")
        }
        "number" => number().map(Value::Float).ok_or("is no number"),
        "boolean" => string.trim().parse().map(Value::Bool).map_err(|_| "is neither true nor false"),
        _ => Ok(Value::from(string)),
    }
    .map_err(str::to_owned)
}

/// Whether a size keeps to a bound.
type Holds = fn(f64, f64) -> bool;

fn check_bounds(parameter: &Value, value: &Value) -> Result<(), String> {
    let string = text(value);
    if string.contains("{{") {
        return Ok(());
    }
    let allowed = parameter["enum"].items();
    if !allowed.is_empty() && !allowed.iter().any(|one| text(one) == string) {
        return Err(format!("is none of {}", allowed.iter().map(text).collect::<Vec<_>>().join(", ")));
    }
    if let Some(pattern) = parameter["pattern"].as_str() {
        let pattern = Regex::new(pattern).map_err(|error| error.to_string())?;
        if !pattern.is_match(&string) {
            return Err(format!("does not match {pattern}"));
        }
    }
    let (length, size) = (string.chars().count() as f64, string.trim().parse::<f64>().unwrap_or(f64::NAN));
    let bounds: [(&str, Holds, f64, &str); 7] = [
        ("minLength", |it, bound| it >= bound, length, "is shorter than"),
        ("maxLength", |it, bound| it <= bound, length, "is longer than"),
        ("minimum", |it, bound| it >= bound, size, "is less than"),
        ("maximum", |it, bound| it <= bound, size, "is more than"),
        ("exclusiveMinimum", |it, bound| it > bound, size, "is not more than"),
        ("exclusiveMaximum", |it, bound| it < bound, size, "is not less than"),
        ("multipleOf", |it, bound| (it / bound).fract() == 0.0, size, "is no multiple of"),
    ];
    for (name, holds, it, says) in bounds {
        let bound = parameter[name].as_i64().map(|bound| bound as f64);
        if bound.is_some_and(|bound| !holds(it, bound)) {
            return Err(format!("{says} {}", text(&parameter[name])));
        }
    }
    Ok(())
}
