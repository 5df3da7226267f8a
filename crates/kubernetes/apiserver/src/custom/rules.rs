//! CEL validation rules (`x-kubernetes-validations`), compiled once and evaluated on every write.
//!
//! Upstream: `cel/compilation.go` and `cel/validation.go` in
//! `k8s.io/apiextensions-apiserver/pkg/apiserver/schema`.

use super::path;
use super::schema::{Rule, Schema};
use super::shape::shape;
use crate::field_error::{FieldError, FieldPath};
use cel::{COST_MAX, Environment, EvalError, Issues, Program, Shape, ShapeKind, Type, Val};
use object::{Key, Value};
use std::sync::Arc;

/// The total runtime cost limit per object (upstream: `RuntimeCELCostBudget`).
pub(crate) const BUDGET: u64 = 10_000_000;

/// The maximum length of the result of a `messageExpression`.
const MESSAGE_BYTES_MAX: usize = 5 * 1024;

const OUT_OF_BUDGET: &str =
    "validation failed due to running out of cost budget, no further validation rules will be run";

/// The compiled rules of a schema and its children.
#[derive(Debug)]
pub(crate) struct Rules {
    shape: Arc<Shape>,
    ty: String,
    rules: Vec<CompiledRule>,
    properties: Vec<(Key, Rules)>,
    additional: Option<Box<Rules>>,
    items: Option<Box<Rules>>,
}

#[derive(Debug)]
pub(crate) struct CompiledRule {
    pub rule: Rule,
    pub program: Result<Program, CompileError>,
    pub message: Option<Result<Program, CompileError>>,
    pub uses_old_self: bool,
    /// The resolved `fieldPath` of the rule.
    field: Option<String>,
}

/// A validation rule that does not compile.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CompileError {
    #[error("compilation failed: {0}")]
    Rule(Issues),
    #[error("cel expression must evaluate to a bool")]
    RuleNotBool,
    #[error("messageExpression compilation failed: {0}")]
    Message(Issues),
    #[error("messageExpression must evaluate to a string")]
    MessageNotString,
}

/// Compiles a rule in which `self` has the given shape.
pub(crate) fn compile(rule: &Rule, schema: &Schema, shape: &Arc<Shape>) -> CompiledRule {
    let old = if rule.optional_old_self == Some(true) {
        Arc::new(Shape::new(ShapeKind::Optional(shape.clone())))
    } else {
        shape.clone()
    };
    let environment = Environment::new().with("self", shape.clone()).with("oldSelf", old);
    let program =
        environment.compile(&rule.rule).map_err(CompileError::Rule).and_then(|program| {
            match program.output() {
                Type::Bool => Ok(program),
                _ => Err(CompileError::RuleNotBool),
            }
        });
    let message = (!rule.message_expression.is_empty() && program.is_ok()).then(|| {
        environment.compile(&rule.message_expression).map_err(CompileError::Message).and_then(|program| {
            match program.output() {
                Type::String => Ok(program),
                _ => Err(CompileError::MessageNotString),
            }
        })
    });
    let uses_old_self = program.as_ref().is_ok_and(|program| program.uses("oldSelf"));
    let field = (!rule.field_path.is_empty()).then(|| path::resolve(&rule.field_path, schema, true).ok());
    CompiledRule {
        rule: rule.clone(),
        program,
        message,
        uses_old_self,
        field: field.flatten().map(|(path, _)| path),
    }
}

impl Rules {
    /// Compiles all rules of a schema, `None` if there are none.
    pub fn of(schema: &Schema, root: bool) -> Option<Self> {
        schema.has_rules().then(|| Self::below(schema, root, "object")).flatten()
    }

    fn below(schema: &Schema, root: bool, name: &str) -> Option<Self> {
        if !schema.has_rules() {
            return None;
        }
        let shape = Arc::new(shape(schema, root, name)?);
        let inner = |schema: &Schema| Self::below(schema, schema.embedded, name);
        Some(Self {
            rules: schema.rules.iter().map(|rule| compile(rule, schema, &shape)).collect(),
            shape,
            ty: schema.ty.to_string(),
            properties: schema
                .properties
                .iter()
                .filter_map(|(key, property)| Some((key.clone(), inner(property)?)))
                .collect(),
            additional: schema
                .additional
                .as_ref()
                .and_then(|additional| inner(additional.schema.as_ref()?))
                .map(Box::new),
            items: schema.items.as_deref().and_then(inner).map(Box::new),
        })
    }

    /// Evaluates the rules and returns errors and warnings. Failures on values unchanged from `old` are
    /// ratcheted to warnings.
    pub fn validate(
        &self,
        value: &Value,
        old: Option<&Value>,
        schema: &Schema,
        path: &FieldPath,
    ) -> (Vec<FieldError>, Vec<String>) {
        let mut run = RuleEvaluator { budget: Some(BUDGET), errors: Vec::new(), warnings: Vec::new() };
        run.node(self, value, old, schema, path, false);
        (run.errors, run.warnings)
    }
}

struct RuleEvaluator {
    /// The remaining cost budget, or `None` once it is exceeded.
    budget: Option<u64>,
    errors: Vec<FieldError>,
    warnings: Vec<String>,
}

impl RuleEvaluator {
    /// Evaluates the rules of a value and its children. `same` is true if an enclosing value is unchanged.
    fn node(
        &mut self,
        rules: &Rules,
        value: &Value,
        old: Option<&Value>,
        schema: &Schema,
        path: &FieldPath,
        same: bool,
    ) {
        if value.is_null() || self.budget.is_none() {
            return;
        }

        let old = old.filter(|old| !old.is_null());
        let same = match old {
            Some(old) => old == value,
            None => same,
        };

        self.rules(rules, value, old, path, same);
        match value {
            Value::Map(map) => {
                if let (Some(inner), Some(schema)) =
                    (&rules.additional, schema.additional.as_ref().and_then(|more| more.schema.as_deref()))
                {
                    for (key, field) in map.iter() {
                        let before = old.and_then(|old| old.get(key.as_str()));
                        self.node(inner, field, before, schema, &path.key(key.as_str()), same);
                    }
                }
                for (key, inner) in &rules.properties {
                    let name = key.as_str();
                    if let (Some(field), Some(schema)) = (map.get(name), schema.property(name)) {
                        let before = old.and_then(|old| old.get(name));
                        self.node(inner, field, before, schema, &path.child(name), same);
                    }
                }
            }
            Value::List(list) => {
                let (Some(inner), Some(items)) = (&rules.items, &schema.items) else { return };
                for (at, item) in list.iter().enumerate() {
                    let before = old.and_then(|old| schema.correlated(item, old.items()));
                    self.node(inner, item, before, items, &path.index(at), same);
                }
            }
            _ => {}
        }
    }

    fn rules(&mut self, rules: &Rules, value: &Value, old: Option<&Value>, path: &FieldPath, same: bool) {
        let invalid =
            |detail: &str| FieldError::invalid(&path.or_nil(), &Value::from(rules.ty.as_str()), detail);
        if rules.rules.is_empty() {
            return;
        }

        let self_ = Val::bind(value, &rules.shape);
        let old_self = old.map(|old| Val::bind(old, &rules.shape)).transpose();
        let (self_, old_self) = match (self_, old_self) {
            (Ok(self_), Ok(old_self)) => (self_, old_self),
            (Err(error), _) | (_, Err(error)) => {
                self.errors
                    .push(invalid(&format!("{error} evaluating rule: {}", rules.rules[0].rule.shown())));
                return;
            }
        };

        let plain = [Some(self_.clone()), old_self.clone()];
        let optional = [Some(self_), Some(old_self.map_or(Val::Optional(None), Val::some))];

        for compiled in &rules.rules {
            let rule = &compiled.rule;
            let program = match &compiled.program {
                Ok(program) => program,
                Err(cause) => {
                    self.errors.push(invalid(&format!("rule compile error: {cause}")));
                    continue;
                }
            };

            let is_old_optional = rule.optional_old_self == Some(true);
            // A transition rule needs an old value, unless it sets `optionalOldSelf`.
            if compiled.uses_old_self && old.is_none() && !is_old_optional {
                continue;
            }

            let inputs = if is_old_optional { &optional } else { &plain };
            let outcome = program.evaluate(inputs, COST_MAX);
            if !self.spend(outcome.cost) {
                self.errors.push(invalid(OUT_OF_BUDGET));
                return;
            }

            match outcome.value {
                Ok(Val::Bool(true)) => continue,
                Ok(_) => {}
                Err(error) => {
                    let shown = rule.shown();
                    let detail = match &error {
                        EvalError::CostLimitExceeded => format!(
                            "'{error}': no further validation rules will be run due to call cost exceeds limit for rule: {shown}"
                        ),
                        EvalError::NoSuchOverload(_) => format!(
                            "'{error}': call arguments did not match a supported operator, function or macro \
                             signature for rule: {shown}"
                        ),
                        EvalError::Message(_) => format!("{error} evaluating rule: {shown}"),
                    };
                    self.errors.push(invalid(&detail));
                    if error == EvalError::CostLimitExceeded {
                        self.budget = None;
                        return;
                    }
                    continue;
                }
            }

            let detail = self.message(compiled, &plain);
            let at = match &compiled.field {
                Some(field) => path.child(field),
                None => path.or_nil(),
            };
            let error = error_for(rule, &rules.ty, &at, value, &detail);
            // Ratcheting: an unchanged value that fails a rule gets only a warning.
            if same && !compiled.uses_old_self {
                self.warnings.push(error.to_string());
            } else {
                self.errors.push(error);
            }
        }
    }

    fn spend(&mut self, cost: u64) -> bool {
        self.budget = self.budget.and_then(|budget| budget.checked_sub(cost));
        self.budget.is_some()
    }

    /// Returns the message of a failed rule.
    fn message(&mut self, compiled: &CompiledRule, inputs: &[Option<Val<'_>>]) -> String {
        if let Some(Ok(program)) = &compiled.message {
            let outcome = program.evaluate(inputs, COST_MAX);
            self.spend(outcome.cost);
            let text = outcome.value.ok().and_then(|value| value.as_str().map(|text| text.trim().to_owned()));
            let good =
                |text: &String| !text.is_empty() && text.len() <= MESSAGE_BYTES_MAX && !text.contains('\n');
            if let Some(text) = text.filter(good) {
                return text;
            }
        }
        let rule = &compiled.rule;
        if rule.message.is_empty() {
            format!("failed rule: {}", rule.shown())
        } else {
            rule.shown().to_owned()
        }
    }
}

fn error_for(rule: &Rule, ty: &str, path: &FieldPath, value: &Value, detail: &str) -> FieldError {
    let whole = matches!(ty, "object" | "array");
    match &*rule.reason {
        "FieldValueForbidden" => FieldError::forbidden(path, detail),
        "FieldValueRequired" => FieldError::required(path, detail),
        "FieldValueDuplicate" if whole => FieldError::duplicate_omitted(path),
        "FieldValueDuplicate" => FieldError::duplicate(path, value),
        _ if whole => FieldError::invalid_omitted(path, detail),
        _ => FieldError::invalid(path, value, detail),
    }
}
