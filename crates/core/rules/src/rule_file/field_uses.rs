//! Finds the fields that an expression reads, and what it compares them with.
//!
//! CEL's type checker cannot do this: a rule may have several kinds and versions, `field()` takes its path as a string,
//! and CRDs are not known when the rule is compiled. What cannot be followed here, such as `dyn(object)`, is not checked.

use std::collections::BTreeSet;

use cel::ast::{Call, Expr, Fold, Literal, Node};

use super::cluster::EVENT;
use super::kind_guards::{self, KindGuard};
use super::{KindName, path};

/// A value with more possible sources is not followed, because each variable could double their number.
const SOURCES_MAX: usize = 64;
/// Longer paths are not followed.
const STEPS_MAX: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    /// A field, a key or an index.
    Named(String),
    /// Any item of a list or value of a map.
    AnyValue,
    /// The variable of a comprehension: an item of a list, or a key of a map.
    Element,
}

/// A field of a kind.
pub(super) type Source = (KindName, Vec<Step>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum JsonType {
    String,
    Number,
    Boolean,
    List,
    Map,
}

/// A read of a field. It is valid if it fits one of its sources.
#[derive(Debug, PartialEq)]
pub(super) struct FieldUse {
    pub(super) sources: BTreeSet<Source>,
    pub(super) compared_with: Option<JsonType>,
    /// The string that it is compared with.
    pub(super) constant: Option<String>,
}

impl FieldUse {
    /// Returns `type` or `status`, if it reads that field of a condition.
    pub(super) fn part_of_condition(&self) -> Option<&str> {
        let (_, steps) = self.sources.first()?;
        let [.., Step::Named(list), _, Step::Named(part)] = &steps[..] else { return None };

        (list == "conditions" && (part == "type" || part == "status")).then_some(part.as_str())
    }
}

/// What is known about the value of an expression.
#[derive(Clone, Debug)]
pub(super) enum Origin {
    Unknown,
    /// `null`, `[]` or `{}`.
    Empty,
    Constant(Literal),
    Computed(JsonType),
    /// One of these fields, or the constant that stands for an absent field.
    Field(BTreeSet<Source>, Option<Literal>),
    ListOf(Box<Origin>),
    /// The result of `condition()` or a field of it, which exists whatever the schema says.
    Condition(Box<Origin>),
}

impl Origin {
    pub(super) fn object(kinds: impl IntoIterator<Item = KindName>) -> Self {
        Self::Field(kinds.into_iter().map(|kind| (kind, Vec::new())).collect(), None)
    }

    pub(super) fn list(self) -> Self {
        Self::ListOf(Box::new(self))
    }

    fn child(self, step: &Step) -> Self {
        match self {
            Self::Field(sources, _) if sources.iter().all(|(_, steps)| steps.len() < STEPS_MAX) => {
                let extend = |(kind, mut steps): Source| {
                    steps.push(step.clone());
                    (kind, steps)
                };
                Self::Field(sources.into_iter().map(extend).collect(), None)
            }
            Self::ListOf(item) => *item,
            Self::Condition(inner) => Self::Condition(Box::new(inner.child(step))),
            _ => Self::Unknown,
        }
    }

    /// Describes a value that may come from either origin.
    fn or(self, other: Self) -> Self {
        match (self, other) {
            (Self::Empty, only) | (only, Self::Empty) => only,
            (Self::Field(sources, None), Self::Constant(default)) => Self::Field(sources, Some(default)),
            (Self::Field(one, None), Self::Field(other, default))
                if one.len() + other.len() <= SOURCES_MAX =>
            {
                Self::Field(&one | &other, default)
            }
            (Self::ListOf(item), list) | (list, Self::ListOf(item)) => {
                item.or(list.child(&Step::Element)).list()
            }
            _ => Self::Unknown,
        }
    }
}

/// Follows the expressions of one rule. Offsets are those of characters in the last expression.
#[derive(Default)]
pub(super) struct Tracer {
    /// The variables in scope, the innermost last.
    pub(super) variables: Vec<(String, Origin)>,
    pub(super) uses: Vec<(usize, FieldUse)>,
    /// The comparisons of a string with the type or the status of a condition.
    pub(super) conditions: Vec<FieldUse>,
    /// Whether `it.kind == 'Job'` restricts `it` to that kind in the operands that it guards.
    pub(super) follows_kind_guards: bool,
}

impl Tracer {
    pub(super) fn trace(&mut self, expr: &Expr) -> Origin {
        match &expr.node {
            Node::Literal(Literal::Null) => Origin::Empty,
            Node::Literal(literal) => Origin::Constant(literal.clone()),
            Node::Ident(name, _) => {
                let variable = self.variables.iter().rfind(|(known, _)| **known == **name);
                variable.map_or(Origin::Unknown, |(_, origin)| origin.clone())
            }
            Node::Select { operand, field, test } => {
                let operand = self.trace(operand);
                let field = self.select(expr, operand, [field]);
                if *test { Origin::Computed(JsonType::Boolean) } else { field }
            }
            Node::Call(call) => self.call(expr, call),
            Node::Fold(fold) => self.comprehension(fold),
            Node::List(items) => {
                items.iter().map(|(item, _)| self.trace(item).list()).fold(Origin::Empty, Origin::or)
            }
            Node::Map(entries) if entries.is_empty() => Origin::Empty,
            Node::Map(_) | Node::Faulty => {
                for part in expr.node.parts() {
                    self.trace(part);
                }
                Origin::Unknown
            }
        }
    }

    fn record(
        &mut self,
        at: &Expr,
        origin: &Origin,
        compared_with: Option<JsonType>,
        constant: Option<String>,
    ) {
        if let Origin::Field(sources, _) = origin {
            self.uses.push((at.at as usize, FieldUse { sources: sources.clone(), compared_with, constant }));
        }
    }

    fn select(&mut self, at: &Expr, of: Origin, names: impl IntoIterator<Item: ToString>) -> Origin {
        let field = names.into_iter().fold(of, |origin, name| origin.child(&Step::Named(name.to_string())));
        self.record(at, &field, None, None);
        field
    }

    fn argument(&mut self, call: &Call, index: usize) -> Origin {
        let outer = self.variables.len();
        let guards = if self.follows_kind_guards { kind_guards::guarding(call, index) } else { Vec::new() };

        for KindGuard { variable, kind } in guards {
            let known = self.variables.iter().rfind(|(name, _)| *name == variable);
            let Some((_, Origin::Field(mut sources, None))) = known.cloned() else { continue };

            // The `kind` of a nested value, such as an owner reference, is not that of the object.
            sources.retain(|(name, steps)| !steps.is_empty() || name.kind == kind);
            let origin = if sources.is_empty() { Origin::Unknown } else { Origin::Field(sources, None) };
            self.variables.push((variable, origin));
        }

        let origin = self.trace(&call.args[index]);
        self.variables.truncate(outer);
        origin
    }

    fn call(&mut self, expr: &Expr, call: &Call) -> Origin {
        use Origin::{Computed, Constant, Unknown};

        let args: Vec<Origin> = (0..call.args.len()).map(|index| self.argument(call, index)).collect();
        let object = |kind: &str| KindName::parse(kind).map_or(Unknown, |kind| Origin::object([kind]));

        match (&*call.function, &args[..]) {
            ("field", [of, Constant(Literal::Str(path)), default]) => match path::parse(path) {
                Ok(segments) => self.select(&call.args[1], of.clone(), segments).or(default.clone()),
                Err(_) => Unknown,
            },
            ("_[_]" | "_[?_]" | "_?._", [of, Constant(Literal::Str(key))]) => {
                self.select(expr, of.clone(), [key])
            }
            ("_[_]" | "_[?_]", [of, _]) => of.clone().child(&Step::AnyValue),
            ("condition", [of, name]) => {
                let named = |name: &str| Step::Named(name.to_owned());
                let item =
                    of.clone().child(&named("status")).child(&named("conditions")).child(&Step::AnyValue);
                let condition = Origin::Condition(Box::new(item));

                self.compare(expr, &condition.clone().child(&named("type")), name);
                condition
            }
            ("lookup", [Constant(Literal::Str(kind)), ..]) => object(kind),
            ("objects" | "allObjects", [Constant(Literal::Str(kind)), ..])
            | ("owners" | "owned", [_, Constant(Literal::Str(kind))]) => object(kind).list(),
            ("events", _) => object(EVENT).or(object("Event.events.k8s.io")).list(),
            ("_+_", [_, Constant(_)]) => Unknown,
            ("_+_" | "orValue" | "_?_:_", [.., one, other]) => one.clone().or(other.clone()),
            ("value" | "@sortByAssociatedKeys", [same, ..]) => same.clone(),
            ("label" | "annotation" | "string", _) => Computed(JsonType::String),
            ("size" | "int", _) => Computed(JsonType::Number),
            ("_==_" | "_!=_" | "_<_" | "_<=_" | "_>_" | "_>=_", [left, right]) => {
                self.compare(expr, left, right);
                self.compare(expr, right, left);
                Computed(JsonType::Boolean)
            }
            ("@in", [item, list]) => {
                self.compare(expr, &list.clone().child(&Step::Element), item);
                if let Node::List(candidates) = &call.args[1].node {
                    for (candidate, _) in candidates {
                        if let Node::Literal(literal) = &candidate.node {
                            self.compare(candidate, item, &Constant(literal.clone()));
                        }
                    }
                }
                Computed(JsonType::Boolean)
            }
            _ => Unknown,
        }
    }

    fn compare(&mut self, at: &Expr, field: &Origin, other: &Origin) {
        // `field('spec.replicas', '') == ''` tests whether the field is absent. With '1', the quotes are a mistake.
        if let (Origin::Field(_, Some(default)), Origin::Constant(constant)) = (field, other)
            && default == constant
            && !matches!(constant, Literal::Str(text) if text.parse::<u64>().is_ok() || text.parse::<bool>().is_ok())
        {
            return;
        }

        let other_type = match other {
            Origin::Constant(Literal::Str(_)) => JsonType::String,
            Origin::Constant(Literal::Bool(_)) => JsonType::Boolean,
            Origin::Constant(Literal::Int(_) | Literal::Uint(_) | Literal::Double(_)) => JsonType::Number,
            Origin::Computed(computed) => *computed,
            _ => return,
        };
        let constant =
            if let Origin::Constant(Literal::Str(text)) = other { Some(text.to_string()) } else { None };
        if let Some(constant) = &constant {
            self.record_condition(field, constant);
        }
        self.record(at, field, Some(other_type), constant);
    }

    fn record_condition(&mut self, origin: &Origin, constant: &str) {
        match origin {
            Origin::Condition(inner) => self.record_condition(inner, constant),
            Origin::Field(sources, _) => {
                let field = FieldUse {
                    sources: sources.clone(),
                    compared_with: None,
                    constant: Some(constant.to_owned()),
                };
                self.conditions.extend(field.part_of_condition().is_some().then_some(field));
            }
            _ => {}
        }
    }

    fn comprehension(&mut self, fold: &Fold) -> Origin {
        let range = self.trace(&fold.range);
        let start = self.trace(&fold.start);
        let outer = self.variables.len();

        self.variables.push((fold.result_name.to_string(), start));
        match &fold.names {
            (item, None) => self.variables.push((item.to_string(), range.child(&Step::Element))),
            (key, Some(value)) => {
                self.variables.push((key.to_string(), Origin::Unknown));
                self.variables.push((value.to_string(), range.child(&Step::AnyValue)));
            }
        }

        // One iteration shows what the accumulator collects.
        self.variables[outer].1 = self.trace(&fold.step);
        let result = self.trace(&fold.result);
        self.variables.truncate(outer);
        result
    }
}
