//! CEL expressions that users write about objects.

use crate::{FieldError, ScenarioKinds};
use cel::{COST_MAX, Environment, EvalError, Issues, Program, Shape, Type, Val};
use object::{ObjectExt, Value};
use view::View;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormulaError {
    #[error("{0}")]
    Compile(Issues),
    #[error("the CEL expression must return true or false")]
    NotBoolean,
    #[error("{0}")]
    Evaluate(EvalError),
    #[error("the CEL expression returned a value of the wrong type")]
    WrongType,
}

impl FormulaError {
    /// Returns whether the expression has read a field or an item that is absent. The messages are those of cel-go.
    pub(crate) fn is_absent_field(&self) -> bool {
        let Self::Evaluate(EvalError::Message(message)) = self else { return false };
        message.starts_with("no such key") || message.starts_with("index out of bounds")
    }
}

/// An expression with the variables `object` and `owned`, the objects that it owns.
pub struct Formula(Program);

impl Formula {
    pub fn new(text: &str) -> Result<Self, FormulaError> {
        let environment = Environment::new().with("object", Shape::any()).with("owned", Shape::any());
        environment.compile(text).map(Self).map_err(FormulaError::Compile)
    }

    /// Compiles an expression whose result can be a boolean.
    pub fn boolean(text: &str) -> Result<Self, FormulaError> {
        let formula = Self::new(text)?;
        matches!(formula.0.output(), Type::Bool | Type::Dyn)
            .then_some(formula)
            .ok_or(FormulaError::NotBoolean)
    }

    /// Fails if it reads a field that `object`, of this kind, or `owned` cannot have, or compares one with a value of another type.
    pub fn check_fields(&self, kind: &str, kinds: &ScenarioKinds<'_>) -> Result<(), FieldError> {
        kinds.check_expression(kind, self.0.syntax())
    }

    /// Evaluates it as a boolean. A missing field is an error.
    pub fn holds(&self, object: &Value, view: &View) -> Result<bool, FormulaError> {
        self.evaluate(object, view, |value| match value {
            Val::Bool(holds) => Some(holds),
            _ => None,
        })
    }

    /// Evaluates it as a number.
    pub fn number(&self, object: &Value, view: &View) -> Result<f64, FormulaError> {
        self.evaluate(object, view, |value| match value {
            Val::Int(number) => Some(number as f64),
            Val::Uint(number) => Some(number as f64),
            Val::Double(number) => Some(number),
            Val::Bool(holds) => Some(f64::from(u8::from(holds))),
            _ => None,
        })
    }

    fn evaluate<T>(
        &self,
        object: &Value,
        view: &View,
        read: impl FnOnce(Val<'_>) -> Option<T>,
    ) -> Result<T, FormulaError> {
        let owned: Value = if self.0.uses("owned") && !object.uid().is_empty() {
            view.owned_by(object.uid()).map(|(_, owned)| owned.clone()).collect()
        } else {
            Value::from(Vec::<Value>::new())
        };
        let outcome = self.0.evaluate(&[Some(Val::native(object)), Some(Val::native(&owned))], COST_MAX);
        let value = outcome.value.map_err(FormulaError::Evaluate)?;
        read(value).ok_or(FormulaError::WrongType)
    }
}
