//! Finds everything that the result of a rule can depend on.
//!
//! `field_uses` looks for typos, so it skips what it cannot follow. Here, such a value counts as read in full.

use std::collections::BTreeSet;

use cel::ast::{Call, Expr, Fold, Literal, Node, Slot};

use super::expression::Expression;
use super::path;

/// The keys that lead to a field. The empty path is the whole object.
pub(super) type FieldPath = Vec<String>;

#[derive(Debug, Default)]
pub(super) struct Inputs {
    /// The fields that are read, of the checked object or of any other.
    pub(super) fields: BTreeSet<FieldPath>,
    pub(super) has_time: bool,
    /// Whether a query can leave the namespace of the checked object.
    pub(super) has_other_namespaces: bool,
}

impl Inputs {
    pub(super) fn of<'e>(expressions: impl Iterator<Item = &'e Expression>) -> Self {
        let mut reader = Reader::default();
        for expression in expressions {
            reader.read(expression.program.syntax());
        }
        reader.inputs
    }

    /// Returns whether a field is read, alone, in part or with its parent.
    pub(super) fn has_field(&self, field: &[&str]) -> bool {
        self.fields.iter().any(|read| read.iter().zip(field).all(|(one, other)| one == other))
    }
}

/// What an expression returns.
enum Returned {
    Field(FieldPath),
    Objects,
    /// A value whose inputs are already recorded.
    Computed,
}

#[derive(Default)]
struct Reader {
    inputs: Inputs,
    /// The variables of the enclosing comprehensions that are objects.
    objects: Vec<String>,
}

impl Reader {
    fn read(&mut self, expr: &Expr) {
        let returned = self.follow(expr);
        self.record(returned);
    }

    fn record(&mut self, returned: Returned) {
        self.inputs.fields.extend(match returned {
            Returned::Field(path) => Some(path),
            Returned::Objects => Some(FieldPath::new()),
            Returned::Computed => None,
        });
    }

    fn follow(&mut self, expr: &Expr) -> Returned {
        match &expr.node {
            Node::Ident(name, _) if &**name == "object" || self.objects.contains(&name.to_string()) => {
                return Returned::Field(FieldPath::new());
            }
            Node::Ident(name, _) => self.inputs.has_time |= &**name == "now",
            Node::Select { operand, field, .. } => return self.select(operand, &[&**field]),
            Node::Call(call) => return self.call(call),
            Node::Fold(fold) => self.comprehension(fold),
            other => other.parts().into_iter().for_each(|part| self.read(part)),
        }
        Returned::Computed
    }

    fn select(&mut self, of: &Expr, keys: &[&str]) -> Returned {
        let mut returned = self.follow(of);
        if let Returned::Field(path) = &mut returned {
            path.extend(keys.iter().map(|key| (*key).to_owned()));
        }
        returned
    }

    fn call(&mut self, call: &Call) -> Returned {
        let key = call.args.get(1).and_then(Expr::as_text).map(|key| &**key);

        match (&*call.function, &call.args[..], key) {
            ("_[_]" | "_[?_]" | "_?._", [of, _], Some(key)) => self.select(of, &[key]),
            ("label", [of, _], Some(key)) => self.select(of, &["metadata", "labels", key]),
            ("annotation", [of, _], Some(key)) => self.select(of, &["metadata", "annotations", key]),
            ("condition", [of, _], Some(_)) => self.read_field(of, &["status", "conditions"]),
            ("field", [of, _, default], Some(path)) => {
                let segments = path::parse(path).unwrap_or_default();
                let keys: Vec<&str> = segments.iter().map(|segment| &**segment).collect();

                self.read(default);
                self.read_field(of, &keys)
            }
            // This path also stands for the init containers, and for those of a template.
            ("containers", [of], _) => self.read_field(of, &["spec", "containers"]),
            ("size", [of], _) => match self.follow(of) {
                Returned::Objects => Returned::Computed,
                other => other,
            },
            ("_==_" | "_!=_", [of, Expr { node: Node::Literal(Literal::Null), .. }], _) => {
                match self.follow(of) {
                    Returned::Field(path) if path.is_empty() => Returned::Computed,
                    other => other,
                }
            }
            _ => self.other_call(call),
        }
    }

    fn read_field(&mut self, of: &Expr, keys: &[&str]) -> Returned {
        let field = self.select(of, keys);
        self.record(field);
        Returned::Computed
    }

    fn other_call(&mut self, call: &Call) -> Returned {
        for argument in &call.args {
            self.read(argument);
        }

        let function = &*call.function;
        self.inputs.has_time |= matches!(function, "age" | "summary");
        self.inputs.has_other_namespaces |= match (function, &call.args[..]) {
            ("allObjects", _) | ("lookup", [_, _, _]) => true,
            // Another object than the checked one may be cluster-scoped.
            ("owned" | "events", [of, ..]) => !matches!(of.node, Node::Ident(_, Slot::Input(0))),
            _ => false,
        };

        match function {
            "lookup" => Returned::Field(FieldPath::new()),
            "objects" | "allObjects" | "owners" | "owned" | "events" => Returned::Objects,
            _ => Returned::Computed,
        }
    }

    fn comprehension(&mut self, fold: &Fold) {
        let outer = self.objects.len();
        let (first, second) = &fold.names;
        match self.follow(&fold.range) {
            Returned::Objects => self.objects.push(second.as_ref().unwrap_or(first).to_string()),
            other => self.record(other),
        }

        for part in [&fold.start, &fold.condition, &fold.step, &fold.result] {
            self.read(part);
        }
        self.objects.truncate(outer);
    }
}
