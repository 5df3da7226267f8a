//! Gives the parameters of a workflow or template their values, as `config.NAME` variables.
//!
//! A parameter takes the caller's argument, or else its default; without either it is an error. Arguments of
//! templates and defaults may contain expressions. If one needs a variable that exists only at run time, such
//! as `env.HOST`, the parameter is *late*: its expression is substituted for `config.NAME`, and the value is
//! checked in each step that uses it. An argument without a declaration is accepted as a string.
//!
//! The format is described in Testkube's documentation:
//!
//! - <https://docs.testkube.io/articles/test-workflows-examples-configuration>
//! - <https://docs.testkube.io/articles/test-workflows-examples-templates>
//! - <https://docs.testkube.io/articles/test-workflows-expressions>
//! - <https://docs.testkube.io/articles/test-executions>

mod declaration;

pub(crate) use declaration::Declaration;

use crate::error::{ParameterError, PlanError};
use crate::expression::{EvalError, Expression, Scope, Template};
use object::Value;
use std::collections::BTreeMap;

/// The values that a caller passes, by parameter name. They are already evaluated in the caller's scope.
pub(crate) type Arguments<'a> = BTreeMap<&'a str, Expression>;

/// Returns `outer` with a variable for each parameter, or all the errors. `config` is `spec.config`.
pub(crate) fn bind(config: &Value, arguments: Arguments<'_>, outer: &Scope) -> Result<Scope, PlanError> {
    let mut binder = Binder { scope: outer.clone(), errors: Vec::new() };
    let mut defaulted = Vec::new();

    for (name, fields) in config.entries() {
        let declaration = Declaration::new(name.as_str(), fields);
        // An overridden default is still a secret.
        declaration.mask_if_sensitive(declaration.default());

        if arguments.contains_key(declaration.name) {
            continue;
        }
        if declaration.default().is_null() {
            binder.define(declaration.name, Err(declaration.missing()));
        } else {
            binder.scope.set_pending(variable(declaration.name));
            defaulted.push(declaration);
        }
    }

    for (name, argument) in arguments {
        binder.define(name, Declaration::new(name, &config[name]).apply(argument));
    }
    binder.define_defaults(defaulted);

    if binder.errors.is_empty() { Ok(binder.scope) } else { Err(PlanError::Parameters(binder.errors)) }
}

/// Evaluates the arguments in the `config` field of a template reference, which the workflow's own parameters
/// have already been substituted into.
pub(crate) fn template_arguments(config: &Value) -> Result<Arguments<'_>, PlanError> {
    let arguments = config.entries().map(|(name, value)| match evaluate_field(value, &Scope::default()) {
        Ok(argument) => Ok((name.as_str(), argument)),
        Err(source) => {
            let name = name.as_str().to_owned();
            Err(PlanError::Parameters(vec![ParameterError::Expression { name, source }]))
        }
    });
    arguments.collect()
}

/// Evaluates a field that may contain `{{ expressions }}`, as far as the scope allows.
pub(crate) fn evaluate_field(value: &Value, scope: &Scope) -> Result<Expression, EvalError> {
    let Some(source) = value.as_str() else { return Ok(Expression::Value(value.clone())) };
    let template = Template::parse(source)?;

    match template.single_expression() {
        Some(expression) => expression.resolve(scope),
        None => template.to_expression().resolve(scope),
    }
}

/// Returns whether `config.NAME` occurs anywhere in a spec. The text is searched, and not its expressions,
/// because `eval`, `map` and `filter` take expressions in strings.
pub(crate) fn is_referenced(spec: &Value, name: &str) -> bool {
    let text = object::json::to_string(spec);
    let continues_name = |next: char| next.is_ascii_alphanumeric() || next == '_';

    text.split(&variable(name)).skip(1).any(|rest| !rest.starts_with(continues_name))
}

/// Returns the name of a parameter's variable.
pub(crate) fn variable(name: &str) -> String {
    format!("config.{name}")
}

struct Binder {
    scope: Scope,
    errors: Vec<ParameterError>,
}

impl Binder {
    fn define(&mut self, name: &str, value: Result<Expression, ParameterError>) {
        let value = value.unwrap_or_else(|error| {
            self.errors.push(error);
            // The variable stays unevaluated, so that the defaults that use it add no errors of their own.
            Expression::Name(variable(name))
        });
        self.scope.set_expression(variable(name), value);
    }

    /// Evaluates defaults, which may use each other in any order. One that needs a pending parameter is tried
    /// again in the next round, so a round without progress means a cycle.
    fn define_defaults(&mut self, mut pending: Vec<Declaration<'_>>) {
        loop {
            let count = pending.len();
            pending.retain(|declaration| !self.try_default(declaration));
            if pending.len() == count {
                break;
            }
        }

        let cycles = pending.iter().map(|blocked| ParameterError::Circular { name: blocked.name.to_owned() });
        self.errors.extend(cycles);
    }

    /// Defines a parameter from its default. Returns false if that needs a pending parameter.
    fn try_default(&mut self, declaration: &Declaration<'_>) -> bool {
        let value = match evaluate_field(declaration.default(), &self.scope) {
            Ok(default) => declaration.apply(default),
            Err(error) if error.is_pending() => return false,
            Err(source) => Err(ParameterError::Expression { name: declaration.name.to_owned(), source }),
        };
        self.define(declaration.name, value);
        true
    }
}
