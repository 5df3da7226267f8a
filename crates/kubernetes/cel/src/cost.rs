//! Static cost estimation from the declared shapes of variables.
//!
//! The real server rejects CRDs whose rules are estimated to be too expensive, so every step follows
//! `checker/cost.go` of `cel-go`.

mod calls;

use crate::ast::{Call, Expr, Fold, Literal, Node, Slot};
use crate::checker::CheckedExpr;
use crate::shape::{Shape, ShapeKind};
use crate::types::Type;
use object::Text;
use std::collections::BTreeMap;
use std::sync::Arc;

const LIST: Range = Range::fixed(10);
const MAP: Range = Range::fixed(30);

/// The lower and upper bound of a size or cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Range {
    min: u64,
    max: u64,
}

impl Range {
    const UNKNOWN: Self = Self { min: 0, max: u64::MAX };

    const fn fixed(number: u64) -> Self {
        Self { min: number, max: number }
    }

    fn plus(self, other: Self) -> Self {
        Self { min: self.min.saturating_add(other.min), max: self.max.saturating_add(other.max) }
    }

    fn times(self, other: Self) -> Self {
        Self { min: self.min.saturating_mul(other.min), max: self.max.saturating_mul(other.max) }
    }

    /// Multiplies by a factor and rounds up.
    fn scaled(self, factor: f64) -> Self {
        let scale = |number: u64| (number as f64 * factor).ceil() as u64;
        Self { min: scale(self.min), max: scale(self.max) }
    }

    fn union(self, other: Self) -> Self {
        Self { min: self.min.min(other.min), max: self.max.max(other.max) }
    }
}

/// Sizes of the keys and of the values of a list or map.
#[derive(Clone, Copy, Debug)]
struct Entry {
    list: bool,
    key: Range,
    value: Range,
}

impl Entry {
    fn union(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        let one = one?;
        let other = other?;
        Some(Self { list: one.list, key: one.key.union(other.key), value: one.value.union(other.value) })
    }
}

/// The estimates for a comprehension variable.
#[derive(Clone, Debug)]
struct Local {
    path: Vec<Text>,
    size: Option<Range>,
    entry: Option<Entry>,
}

struct Estimate<'s> {
    checked: &'s CheckedExpr,
    variables: &'s [(Text, Arc<Shape>)],
    locals: Vec<Local>,
    paths: BTreeMap<u32, Vec<Text>>,
    sizes: BTreeMap<u32, Range>,
    entries: BTreeMap<u32, Entry>,
}

/// Returns the minimum and maximum cost of an expression.
pub(crate) fn estimate(expr: &Expr, checked: &CheckedExpr, variables: &[(Text, Arc<Shape>)]) -> (u64, u64) {
    let mut estimate = Estimate {
        checked,
        variables,
        locals: Vec::new(),
        paths: BTreeMap::new(),
        sizes: BTreeMap::new(),
        entries: BTreeMap::new(),
    };
    let cost = estimate.cost(expr);
    (cost.min, cost.max)
}

impl Estimate<'_> {
    fn ty(&self, expr: &Expr) -> &Type {
        &self.checked.types[expr.id as usize]
    }

    fn cost(&mut self, expr: &Expr) -> Range {
        match &expr.node {
            Node::Literal(_) | Node::Faulty => Range::fixed(0),
            Node::Ident(name, _) => {
                let path = self.path(expr).unwrap_or_else(|| vec![name.clone()]);
                self.paths.insert(expr.id, path);
                Range::fixed(1)
            }
            // Kubernetes makes presence tests free.
            Node::Select { operand, test: true, .. } => self.cost(operand),
            Node::Select { operand, field, .. } => {
                let inner = self.cost(operand);
                let counts = matches!(self.ty(operand), Type::Map(_) | Type::Object(_) | Type::Param(_));
                let mut path = self.path(operand).unwrap_or_default();
                path.push(field.clone());
                self.paths.insert(expr.id, path);
                inner.plus(Range::fixed(u64::from(counts)))
            }
            Node::Call(call) => self.call(expr, call),
            Node::List(items) => {
                let mut item = Range { min: if items.is_empty() { 0 } else { u64::MAX }, max: 0 };
                let mut sum = LIST;
                for (part, _) in items {
                    sum = sum.plus(self.cost(part));
                    item = item.union(self.size_or_unknown(part));
                }
                self.entries.insert(expr.id, Entry { list: true, key: Range::fixed(1), value: item });
                sum
            }
            Node::Map(entries) => {
                let start = Range { min: if entries.is_empty() { 0 } else { u64::MAX }, max: 0 };
                let mut keys = start;
                let mut values = start;
                let mut sum = MAP;
                for (key, value, _) in entries {
                    sum = sum.plus(self.cost(key)).plus(self.cost(value));
                    keys = keys.union(self.size_or_unknown(key));
                    values = values.union(self.size_or_unknown(value));
                }
                self.entries.insert(expr.id, Entry { list: false, key: keys, value: values });
                sum
            }
            Node::Fold(fold) => self.fold(expr, fold),
        }
    }

    fn fold(&mut self, expr: &Expr, fold: &Fold) -> Range {
        let mut sum = self.cost(&fold.range).plus(self.cost(&fold.start));
        let depth = self.locals.len();
        let path = self.path(&fold.start).unwrap_or_default();
        let size = self.size(&fold.start);
        let entry = self.entry(&fold.start);
        self.locals.push(Local { path, size, entry });

        if &*fold.names.0 == "#unused" {
            // This is `cel.bind`, which only names a value.
            sum = sum.plus(self.cost(&fold.result));
            self.locals.truncate(depth);
            self.copy(expr, &fold.result);
            return sum;
        }

        let entry = self.entry(&fold.range);
        let list = entry.map_or(matches!(self.ty(&fold.range), Type::List(_)), |entry| entry.list);
        let path = self.path(&fold.range).unwrap_or_default();
        let mut declare = |name: &str, size: Option<Range>| {
            let path = path.iter().cloned().chain([name.into()]).collect();
            self.locals.push(Local { path, size, entry: None });
        };
        let key = entry.map(|entry| entry.key);
        let value = entry.map(|entry| entry.value);
        match (fold.names.1.is_some(), list) {
            (true, true) => {
                declare("@indices", key);
                declare("@items", value);
            }
            (true, false) => {
                declare("@keys", key);
                declare("@values", value);
            }
            (false, true) => declare("@items", value),
            (false, false) => declare("@keys", key),
        }

        let each = self.cost(&fold.condition).plus(self.cost(&fold.step));
        self.locals.truncate(depth + 1);
        sum = sum.plus(self.cost(&fold.result));
        self.locals.truncate(depth);

        let count = self.size_or_unknown(&fold.range);
        match &fold.start.node {
            Node::Literal(_) => self.set_size(expr, self.size(&fold.start)),
            Node::List(_) | Node::Map(_) => {
                self.set_size(expr, Some(count));
                if let Some(entry) = self.entry(&fold.step) {
                    self.entries.insert(expr.id, entry);
                }
            }
            _ => {}
        }

        // The condition and the step run once for each element.
        sum.plus(count.times(each))
    }

    fn call(&mut self, expr: &Expr, call: &Call) -> Range {
        if &*call.function == "dyn" {
            let cost = self.cost(&call.args[0]);
            self.copy(expr, &call.args[0]);
            return cost.plus(Range::fixed(1));
        }
        let first = usize::from(call.member);
        let costs: Vec<Range> = call.args[first..].iter().map(|arg| self.cost(arg)).collect();
        let target = if call.member { self.cost(&call.args[0]) } else { Range::fixed(0) };
        let overloads = &self.checked.overloads[expr.id as usize];
        if overloads.is_empty() {
            return Range::fixed(0);
        }
        let mut cost = Range { min: u64::MAX, max: 0 };
        let mut result: Option<Range> = None;
        for overload in overloads {
            let (of_call, size) = self.of_call(expr, call, &overload.id, &costs);
            cost = cost.union(of_call);
            if let Some(size) = size {
                result = Some(result.map_or(size, |known| known.union(size)));
            }
            let part = match &*overload.id {
                "index_list" => Some("@items"),
                "index_map" => Some("@values"),
                _ => None,
            };
            if let Some(part) = part {
                result = self.entry(&call.args[0]).map(|entry| entry.value);
                let mut path = self.path(&call.args[0]).unwrap_or_default();
                path.push(part.into());
                self.paths.insert(expr.id, path);
            }
            result = result.or_else(|| self.size(expr));
        }
        self.set_size(expr, result);
        target.plus(cost)
    }

    /// Returns the field path from a variable to this node.
    fn path(&self, expr: &Expr) -> Option<Vec<Text>> {
        if let Node::Ident(_, Slot::Local(at)) = expr.node {
            return Some(self.locals.get(at)?.path.clone());
        }
        self.paths.get(&expr.id).cloned()
    }

    fn size_or_unknown(&mut self, expr: &Expr) -> Range {
        self.size(expr).unwrap_or(Range::UNKNOWN)
    }

    fn set_size(&mut self, expr: &Expr, size: Option<Range>) {
        if let Some(size) = size {
            self.sizes.insert(expr.id, size);
        }
    }

    fn copy(&mut self, to: &Expr, from: &Expr) {
        self.set_size(to, self.size(from));
        if let Some(entry) = self.entry(from) {
            self.entries.insert(to.id, entry);
        }
    }

    fn entry(&self, expr: &Expr) -> Option<Entry> {
        let known = self.entries.get(&expr.id).copied();
        known.or_else(|| match expr.node {
            Node::Ident(_, Slot::Local(at)) => self.locals.get(at)?.entry,
            _ => None,
        })
    }

    fn size(&self, expr: &Expr) -> Option<Range> {
        if let Some(known) = self.sizes.get(&expr.id) {
            return Some(*known);
        }
        let written = match &expr.node {
            Node::Literal(Literal::Str(text)) => Some(text.chars().count()),
            Node::Literal(Literal::Bytes(bytes)) => Some(bytes.len()),
            Node::Literal(_) => Some(1),
            Node::List(items) => Some(items.len()),
            Node::Map(entries) => Some(entries.len()),
            _ => None,
        };
        written
            .map(|size| Range::fixed(size as u64))
            .or_else(|| self.declared(&self.path(expr)?))
            .or_else(|| is_scalar(self.ty(expr)).then_some(Range::fixed(1)))
            .or_else(|| match expr.node {
                Node::Ident(_, Slot::Local(at)) => self.locals.get(at)?.size,
                _ => None,
            })
    }

    /// Returns the declared size of the value at a path.
    fn declared(&self, path: &[Text]) -> Option<Range> {
        let (first, rest) = path.split_first()?;
        let known = self.variables.iter().find(|(name, _)| name == first);
        // Upstream resolves type names to the first variable. Otherwise comparing types would be too
        // expensive.
        let (_, root) = known.or_else(|| self.variables.first())?;
        let root = if let ShapeKind::Optional(inner) = &root.form { inner } else { root };
        let shape = rest.iter().try_fold(&**root, |shape, name| shape.step(name))?;
        Some(Range { min: 0, max: shape.elements_max })
    }
}

fn is_scalar(ty: &Type) -> bool {
    match ty {
        Type::Bool | Type::Double | Type::Duration | Type::Int | Type::Timestamp | Type::Uint => true,
        _ => ty.unwrap_optional().is_some_and(is_scalar),
    }
}
