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

#[derive(Clone, Debug)]
enum Variable {
    Known(Value),
    /// Stands for an expression that only a later scope can evaluate.
    Late(Expression),
    /// A parameter whose default has not been evaluated yet.
    Pending,
}

/// Variables and their values. A missing variable may be defined in a later scope.
#[derive(Clone, Default)]
pub struct Scope {
    variables: BTreeMap<String, Variable>,
    /// Prefixes whose variables are all defined. A missing one evaluates to an empty string.
    closed_prefixes: Vec<&'static str>,
    runtime_functions: Option<RuntimeFunctions>,
    /// Whether a missing `config.NAME` is an error.
    requires_parameters: bool,
    /// Set by [`Expression::evaluate`], which needs a value now. Functions then use their fallbacks instead of waiting.
    pub(super) is_final: bool,
}

impl fmt::Debug for Scope {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Values may be secret.
        out.debug_set().entries(self.variables.keys()).finish()
    }
}

impl Scope {
    /// Defines a variable. The name may be dotted, as in `config.replicas`.
    pub fn set(&mut self, name: impl Into<String>, value: impl Into<Value>) {
        self.variables.insert(name.into(), Variable::Known(value.into()));
    }

    /// Defines a variable as the result of an evaluation, which may be partial.
    pub(crate) fn set_expression(&mut self, name: String, expression: Expression) {
        let variable = match expression {
            Expression::Value(value) => Variable::Known(value),
            late => Variable::Late(late),
        };
        self.variables.insert(name, variable);
    }

    /// Makes every use of a variable fail with [`EvalError::Pending`] until it is set.
    pub(crate) fn set_pending(&mut self, name: String) {
        self.variables.insert(name, Variable::Pending);
    }

    /// Makes the use of a parameter that is not set an error, because no later scope will set it.
    pub(crate) fn require_parameters(&mut self) {
        self.requires_parameters = true;
    }

    /// The builder form of [`Self::set`].
    #[must_use]
    pub fn with(mut self, name: impl Into<String>, value: impl Into<Value>) -> Self {
        self.set(name, value);
        self
    }

    /// Removes all variables with this prefix. From now on, one that is not set again evaluates to an empty
    /// string.
    pub fn close_prefix(&mut self, prefix: &'static str) {
        self.variables.retain(|name, _| !name.starts_with(prefix));
        self.closed_prefixes.push(prefix);
    }

    /// Adds the functions that need a running sandbox.
    pub fn set_runtime_functions(&mut self, function: RuntimeFunctions) {
        self.runtime_functions = Some(function);
    }

    /// Returns the value of a variable or of one of its members, if it is known.
    pub fn find(&self, name: &str) -> Option<Value> {
        match self.lookup(name) {
            Some((Variable::Known(value), path)) => member(value, path),
            Some(_) => None,
            None => self.closed_prefixes.iter().any(|prefix| name.starts_with(prefix)).then(|| "".into()),
        }
    }

    /// Returns the variable that the longest prefix of a dotted name refers to, and the remaining components.
    fn lookup<'a>(&self, name: &'a str) -> Option<(&Variable, impl Iterator<Item = &'a str> + Clone)> {
        let mut ends = [name.len()].into_iter().chain(name.rmatch_indices('.').map(|(at, _)| at));
        ends.find_map(|end| Some((self.variables.get(&name[..end])?, name[end..].split('.').skip(1))))
    }

    /// Returns what a name stands for, which is the name itself if a later scope may define it.
    pub(super) fn substitute(&self, name: &str) -> Result<Expression, EvalError> {
        match (self.lookup(name), name.strip_prefix("config.")) {
            // The expression is not evaluated here: its names belong to the scope that it came from.
            (Some((Variable::Late(expression), path)), _) => Ok(path
                .fold(expression.clone(), |operand, step| {
                    Expression::Member(operand.into(), step.to_owned())
                })),
            (Some((Variable::Pending, _)), _) => Err(EvalError::Pending { name: name.to_owned() }),
            (None, Some(parameter)) if self.requires_parameters => {
                Err(EvalError::UnsetParameter { name: parameter.to_owned() })
            }
            _ => Ok(self.find(name).map_or_else(|| Expression::Name(name.to_owned()), Expression::Value)),
        }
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
