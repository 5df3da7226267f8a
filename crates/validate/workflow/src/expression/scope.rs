//! What names stand for at one time of a run.

use super::functions;
use super::{EvalError, Expression, value};
use object::Value;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// A function that only answers while something runs, such as `file`.
type RuntimeFunctions = Arc<dyn Fn(&str, &[Value]) -> Option<Result<Value, EvalError>> + Send + Sync>;

/// Names with their values. Those that are missing may become known later.
#[derive(Clone, Default)]
pub struct Scope {
    values: BTreeMap<String, Value>,
    /// Beginnings of names of which all are known: what is missing there is an empty text.
    closed_prefixes: Vec<&'static str>,
    runtime_functions: Option<RuntimeFunctions>,
}

impl fmt::Debug for Scope {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_map().entries(&self.values).finish()
    }
}

impl Scope {
    /// Says what a name stands for; its parts may be names, too: `config.replicas`.
    pub fn set(&mut self, name: impl Into<String>, value: impl Into<Value>) {
        self.values.insert(name.into(), value.into());
    }

    /// The same, for a chain of them.
    #[must_use]
    pub fn with(mut self, name: impl Into<String>, value: impl Into<Value>) -> Self {
        self.set(name, value);
        self
    }

    /// Forgets all names that begin so, and says that there are no others than those that are set from now on.
    pub fn close_prefix(&mut self, prefix: &'static str) {
        self.values.retain(|name, _| !name.starts_with(prefix));
        self.closed_prefixes.push(prefix);
    }

    /// Adds the functions that only answer while something runs.
    pub fn set_runtime_functions(&mut self, function: RuntimeFunctions) {
        self.runtime_functions = Some(function);
    }

    /// Gives all names that begin so, without their beginning.
    pub fn with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a Value)> {
        self.values.iter().filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value)))
    }

    /// Gives what a name stands for, as far as it is known.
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

    /// Calls a function; nothing comes of one that is not known, or not yet.
    pub(super) fn call(&self, name: &str, arguments: &[Value]) -> Option<Result<Expression, EvalError>> {
        let runtime_functions =
            self.runtime_functions.as_ref().and_then(|function| function(name, arguments));
        match runtime_functions {
            Some(result) => Some(result.map(Expression::Value)),
            None => functions::call(name, arguments, self),
        }
    }
}

/// Gives a part of a value; nothing where there is none and may never be. `*` stands for that part of every item.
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
        // Text is looked into nowhere.
        _ => None,
    }
}
