//! The variables that are defined at one point of a run.

use super::functions;
use super::{EvalError, Expression, value};
use object::Value;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Evaluates the functions that need a running sandbox, such as `file`. Returns `None` for any other
/// function.
type RuntimeFunctions = Arc<dyn Fn(&str, &[Value]) -> Option<Result<Value, EvalError>> + Send + Sync>;

/// Variables and their values. A missing variable may be defined in a later scope.
#[derive(Clone, Default)]
pub struct Scope {
    values: BTreeMap<String, Value>,
    /// Variables that stand for an expression, which a later scope evaluates.
    deferred: BTreeMap<String, Expression>,
    /// Whether every parameter is bound, so that any other `config.NAME` is an error.
    pub(crate) has_all_parameters: bool,
    /// Whether no later scope follows, so that a missing variable stays missing.
    pub(super) is_final: bool,
    /// Prefixes whose variables are all defined. A missing one evaluates to an empty string.
    closed_prefixes: Vec<&'static str>,
    runtime_functions: Option<RuntimeFunctions>,
}

impl fmt::Debug for Scope {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_map().entries(&self.values).finish()
    }
}

impl Scope {
    /// Defines a variable. The name may be dotted, as in `config.replicas`.
    pub fn set(&mut self, name: impl Into<String>, value: impl Into<Value>) {
        self.values.insert(name.into(), value.into());
    }

    /// The builder form of [`Self::set`].
    #[must_use]
    pub fn with(mut self, name: impl Into<String>, value: impl Into<Value>) -> Self {
        self.set(name, value);
        self
    }

    /// Defines a variable as an expression that may not be fully evaluated yet.
    pub(crate) fn set_expression(&mut self, name: String, expression: Expression) {
        match expression {
            Expression::Value(value) => self.set(name, value),
            unresolved => drop(self.deferred.insert(name, unresolved)),
        }
    }

    /// Returns what a variable stands for. An undefined variable stands for itself.
    pub(super) fn substitute(&self, name: &str) -> Result<Expression, EvalError> {
        let found = self.deferred.get(name).cloned().or_else(|| self.find(name).map(Expression::Value));
        match (found, name.strip_prefix("config.")) {
            (Some(found), _) => Ok(found),
            (None, Some(parameter)) if self.has_all_parameters => {
                Err(EvalError::UnsetParameter { name: parameter.to_owned() })
            }
            (None, _) => Ok(Expression::Name(name.to_owned())),
        }
    }

    /// Removes all variables with this prefix. From now on, one that is not set again evaluates to an empty
    /// string.
    pub fn close_prefix(&mut self, prefix: &'static str) {
        self.values.retain(|name, _| !name.starts_with(prefix));
        self.closed_prefixes.push(prefix);
    }

    /// Adds the functions that need a running sandbox.
    pub fn set_runtime_functions(&mut self, function: RuntimeFunctions) {
        self.runtime_functions = Some(function);
    }

    /// Returns the variables with this prefix, with the prefix removed from their names.
    pub fn with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a Value)> {
        self.values.iter().filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value)))
    }

    /// Returns the value of a variable or of one of its members, if it is defined.
    pub fn find(&self, name: &str) -> Option<Value> {
        let ends = name.match_indices('.').map(|(at, _)| at).chain([name.len()]);
        let ends: Vec<usize> = ends.collect();
        for end in ends.into_iter().rev() {
            if let Some(value) = self.values.get(&name[..end]) {
                return member(value, name[end..].split('.').skip(1));
            }
        }
        let is_closed = self.closed_prefixes.iter().any(|prefix| name.starts_with(prefix));
        is_closed.then(|| Value::from(""))
    }

    /// Returns a variable as a string, or an empty string if it is undefined.
    pub fn text(&self, name: &str) -> String {
        self.find(name).map(|found| value::text(&found)).unwrap_or_default()
    }

    /// Calls a function. Returns `None` if it is unknown or not available yet.
    pub(super) fn call(&self, name: &str, arguments: &[Value]) -> Option<Result<Expression, EvalError>> {
        let runtime_functions =
            self.runtime_functions.as_ref().and_then(|function| function(name, arguments));
        match runtime_functions {
            Some(result) => Some(result.map(Expression::Value)),
            None => functions::call(name, arguments, self),
        }
    }
}

/// Returns the member at a path, or `None` if the path cannot be resolved. `*` selects the member of every
/// item.
pub(super) fn member<'a>(value: &Value, mut path: impl Iterator<Item = &'a str> + Clone) -> Option<Value> {
    let Some(step) = path.next() else { return Some(value.clone()) };
    match value {
        Value::List(items) if step == "*" => {
            items.iter().map(|item| member(item, path.clone())).collect::<Option<Value>>()
        }
        Value::Map(map) if step == "*" => {
            map.iter().map(|(_, item)| member(item, path.clone())).collect::<Option<Value>>()
        }
        Value::List(items) => member(items.as_slice().get(step.parse::<usize>().ok()?)?, path),
        Value::Map(map) => member(map.get(step).unwrap_or(&Value::Null), path),
        Value::Null => Some(Value::Null),
        // Scalars have no members.
        _ => None,
    }
}
