//! Parameter values. Unlike Testkube, this enforces their declared types, patterns and bounds.

use crate::error::{ConstraintError, ParameterError, PlanError};
use crate::expression::{CHECK_PARAMETER, EvalError, Expression, Scope, Template, text};
use object::Value;
use regex::Regex;

/// The fields of a declaration that do not restrict the value.
const DESCRIPTIVE_FIELDS: [&str; 4] = ["description", "example", "default", "format"];

/// Parses a default or an argument of a template, which may contain expressions.
pub(crate) fn parse_value(value: &Value) -> Result<Expression, EvalError> {
    match value.as_str() {
        Some(source) if source.contains("{{") => Ok(Template::parse(source)?.to_expression()),
        _ => Ok(Expression::Value(value.clone())),
    }
}

/// Returns the scope with a `config.NAME` variable for each argument, declared or not, and for each default.
/// All errors are reported together.
pub(crate) fn bind_parameters(
    parameters: &Value,
    arguments: &[(String, Expression)],
    scope: &Scope,
) -> Result<Scope, PlanError> {
    let (mut bound, mut errors) = (scope.clone(), Vec::new());
    let mut bind = |bound: &mut Scope, name: &str, value: Result<Expression, EvalError>| {
        let value = value.map_err(|source| ParameterError::Expression { name: name.to_owned(), source });
        let value = value.and_then(|value| declare(name, &parameters[name], value)).unwrap_or_else(|error| {
            errors.push(error);
            Expression::Name(format!("config.{name}"))
        });
        bound.set_expression(format!("config.{name}"), value);
    };
    for (at, (name, value)) in arguments.iter().enumerate() {
        if arguments[at + 1..].iter().all(|(later, _)| later != name) {
            bind(&mut bound, name, Ok(value.clone()));
        }
    }
    let (mut defaults, mut unbound) = (Vec::new(), Vec::new());
    for (name, parameter) in parameters.entries() {
        let name = name.as_str();
        if arguments.iter().any(|(given, _)| given == name) {
            continue;
        }
        if parameter["default"].is_null() {
            let description = parameter["description"].as_str().map(str::to_owned);
            unbound.push(ParameterError::Missing { name: name.to_owned(), description });
            bound.set_expression(format!("config.{name}"), Expression::Name(format!("config.{name}")));
        } else {
            defaults.push((name, &parameter["default"]));
        }
    }
    // A default may use other parameters, which are bound first.
    while let Some(&(first, _)) = defaults.first() {
        let is_ready =
            |(_, default): &(&str, &Value)| !defaults.iter().any(|(other, _)| uses(default.str(), other));
        let Some(at) = defaults.iter().position(is_ready) else {
            unbound.push(ParameterError::Circular { name: first.to_owned() });
            break;
        };
        let (name, default) = defaults.remove(at);
        let value = parse_value(default).and_then(|value| value.resolve(&bound));
        bind(&mut bound, name, value);
    }
    errors.extend(unbound);
    if errors.is_empty() { Ok(bound) } else { Err(PlanError::Parameters(errors)) }
}

/// Returns whether a text contains the variable of a parameter.
pub(crate) fn mentions(source: &str, parameter: &str) -> bool {
    let name = format!("config.{parameter}");
    source.match_indices(&name).any(|(at, _)| {
        !source[at + name.len()..].starts_with(|next: char| next.is_ascii_alphanumeric() || next == '_')
    })
}

/// Returns whether an expression in a default uses a parameter.
fn uses(default: &str, parameter: &str) -> bool {
    Template::parse(default).is_ok_and(|template| {
        template.expressions().any(|expression| mentions(&expression.to_string(), parameter))
    })
}

/// Applies a declaration to a value. If the value is not known yet, the returned expression does so later.
fn declare(name: &str, parameter: &Value, value: Expression) -> Result<Expression, ParameterError> {
    if let Expression::Value(value) = &value {
        return accept(name, parameter, value).map(Expression::Value);
    }
    let rules = parameter.entries().filter(|(field, rule)| {
        !DESCRIPTIVE_FIELDS.contains(&field.as_str()) && rule.as_str() != Some("string")
    });
    let rules: Value = rules.map(|(field, rule)| (field.clone(), rule.clone())).collect();
    if rules.entries().next().is_none() && !redact::suggests_secret(name) {
        return Ok(value);
    }
    let arguments = [Expression::Value(Value::from(name)), Expression::Value(rules), value];
    Ok(Expression::Call(CHECK_PARAMETER.to_owned(), arguments.map(|argument| (argument, false)).into()))
}

/// Masks the value of a parameter if it is secret, and checks it against the declaration.
pub(crate) fn accept(name: &str, parameter: &Value, value: &Value) -> Result<Value, ParameterError> {
    let is_sensitive = parameter["sensitive"].bool();
    if is_sensitive {
        redact::register(&text(value));
    } else if !name.to_lowercase().ends_with("secret") {
        // A parameter such as `tlsSecret` holds the name of a Secret.
        redact::learn_variable(name, &text(value));
    }
    coerce(parameter, value).map_err(|source| {
        if is_sensitive {
            ParameterError::InvalidSensitive { name: name.to_owned(), source }
        } else {
            ParameterError::Invalid { name: name.to_owned(), value: value.clone(), source }
        }
    })
}

/// Converts a value to the parameter's type and checks its constraints.
pub(crate) fn coerce(parameter: &Value, value: &Value) -> Result<Value, ConstraintError> {
    let value = convert(parameter, value)?;
    check_bounds(parameter, &value).map(|()| value)
}

fn convert(parameter: &Value, value: &Value) -> Result<Value, ConstraintError> {
    let string = text(value);
    let number = || string.trim().parse::<f64>().ok().filter(|number| number.is_finite());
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
