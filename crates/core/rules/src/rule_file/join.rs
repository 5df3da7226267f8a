//! Recognizes an expression that searches a list of objects for those that belong to the checked object.
//!
//! `objects('PodDisruptionBudget').exists(pdb, selects(pdb.spec.selector, object.spec.template.metadata.labels))` reads every PDB
//! for every Deployment. Its result is the same if `objects()` returns only the PDBs that an index offers for those labels.

use cel::ast::{Expr, Fold, Node, Slot};
use object::{Text, Value};
use view::{FieldContent, LookupField};

/// A comparison without which an item of a list has no effect on the result.
#[derive(Debug)]
pub(super) struct Join {
    /// The argument of `objects()` or `allObjects()`.
    pub(super) kind: Text,
    /// The field of the listed objects.
    pub(super) field: LookupField,
    /// The path of the checked object's field.
    own_path: Vec<Text>,
}

impl Join {
    /// Returns the joins of an expression. A kind that it lists twice has none, because a call does not know its position.
    pub(super) fn all_of(expression: &Expr) -> Vec<Self> {
        let mut joins = Vec::new();
        let mut listed = Vec::new();

        let mut open = vec![expression];
        while let Some(next) = open.pop() {
            listed.extend(listed_kind(next));
            if let Node::Fold(fold) = &next.node {
                joins.extend(Self::of(fold));
            }
            open.extend(next.node.parts());
        }

        joins.retain(|join| listed.iter().filter(|kind| ***kind == join.kind).count() == 1);
        joins
    }

    fn of(fold: &Fold) -> Option<Self> {
        let kind = listed_kind(&fold.range)?;
        let (item, None) = &fold.names else { return None };
        let is_result = |expression: &Expr| expression.as_ident() == Some(&fold.result_name);

        // These are the steps of `exists`, of `all`, and of `filter`, `map` and `exists_one`.
        let (field, own_path) = match call(&fold.step)? {
            ("_||_", [result, predicate]) if is_result(result) => deciding(predicate, false, item)?,
            ("_&&_", [result, predicate]) if is_result(result) => deciding(predicate, true, item)?,
            ("_?_:_", [predicate, _, result]) if is_result(result) => deciding(predicate, false, item)?,
            _ => return None,
        };
        Some(Self { kind: kind.clone(), field, own_path })
    }

    /// Returns what to look up for the checked object. If its field is missing or has another type, this returns `None`, so that
    /// the expression reports that as usual.
    pub(super) fn strings<'a>(&self, object: &'a Value) -> Option<Vec<&'a str>> {
        let own = self.own_path.iter().fold(object, |value, name| &value[name.as_ref()]);

        Some(match self.field.content {
            FieldContent::String => vec![own.as_str()?],
            _ if own.as_map().is_none() => return None,
            FieldContent::Labels => view::required_values(own).into_iter().map(|value| &**value).collect(),
            FieldContent::Selector => own.entries().map(|(_, value)| value.str()).collect(),
        })
    }
}

/// Finds a comparison of `item` with the checked object whose mismatch gives a predicate this `value`.
fn deciding(predicate: &Expr, value: bool, item: &str) -> Option<(LookupField, Vec<Text>)> {
    let compare = |of_item: &Expr, of_object: &Expr, content| {
        let path = path_from(of_item, &|name, slot| name == item && matches!(slot, Slot::Local(_)))?;
        let own_path = path_from(of_object, &|_, slot| matches!(slot, Slot::Input(0)))?;
        Some((LookupField { path, content }, own_path))
    };

    match (call(predicate)?, value) {
        (("!_", [inner]), _) => deciding(inner, !value, item),
        (("_&&_", parts), false) | (("_||_", parts), true) => {
            parts.iter().find_map(|part| deciding(part, value, item))
        }
        (("selects", [selector, labels]), false) => compare(selector, labels, FieldContent::Selector)
            .or_else(|| compare(labels, selector, FieldContent::Labels)),
        (("_==_", [one, other]), false) | (("_!=_", [one, other]), true) => {
            compare(one, other, FieldContent::String).or_else(|| compare(other, one, FieldContent::String))
        }
        _ => None,
    }
}

/// Returns the fields in `root.a.b`.
fn path_from(expression: &Expr, is_root: &dyn Fn(&str, &Slot) -> bool) -> Option<Vec<Text>> {
    match &expression.node {
        Node::Ident(name, slot) if is_root(name, slot) => Some(Vec::new()),
        Node::Select { operand, field, test: false } => {
            let mut path = path_from(operand, is_root)?;
            path.push(field.clone());
            Some(path)
        }
        _ => None,
    }
}

/// Returns the kind in `objects(KIND)` or `allObjects(KIND)`.
fn listed_kind(expression: &Expr) -> Option<&Text> {
    match call(expression)? {
        ("objects" | "allObjects", [kind]) => kind.as_text(),
        _ => None,
    }
}

fn call(expression: &Expr) -> Option<(&str, &[Expr])> {
    match &expression.node {
        Node::Call(call) => Some((&call.function, &call.args)),
        _ => None,
    }
}
