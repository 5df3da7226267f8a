//! The interpreter, which evaluates a checked expression and tracks its runtime cost.
//!
//! Upstream: `interpreter/` of `cel-go`. Costs follow `interpreter/runtimecost.go` and
//! `k8s.io/apiserver/pkg/cel/library/cost.go`, without upstream's constant folding.

use crate::ast::{Call, Expr, Fold, Literal, Node, Slot};
use crate::host::Host;
use crate::library;
use crate::value::{EvalError, EvalResult, Str, Val};
use std::rc::Rc;

const LIST_COST: u64 = 10;
const MAP_COST: u64 = 30;

/// The state of one evaluation.
pub(crate) struct Interpreter<'i, 'a> {
    pub inputs: &'i [Option<Val<'a>>],
    pub host: Option<&'i dyn Host<'a>>,
    /// The comprehension variables, outermost first.
    pub locals: Vec<EvalResult<'a>>,
    pub cost: u64,
    pub cost_max: u64,
}

impl<'a> Interpreter<'_, 'a> {
    pub fn spend(&mut self, cost: u64) -> Result<(), EvalError> {
        self.cost = self.cost.saturating_add(cost);
        if self.cost > self.cost_max { Err(EvalError::CostLimitExceeded) } else { Ok(()) }
    }

    pub fn eval(&mut self, expr: &'a Expr) -> EvalResult<'a> {
        match &expr.node {
            Node::Literal(literal) => Ok(literal_value(literal)),
            Node::Ident(name, slot) => {
                self.spend(1)?;
                match slot {
                    Slot::Local(at) => self.locals[*at].clone(),
                    Slot::Input(at) => match (self.inputs.get(*at), self.host) {
                        (Some(Some(value)), _) => Ok(value.clone()),
                        (_, Some(host)) => host.variable(*at),
                        _ => Err(EvalError::new(format!("no such attribute(s): {name}"))),
                    },
                    Slot::Type => Ok(Val::Type(name.clone())),
                    Slot::Unknown => Err(EvalError::new(format!("no such attribute(s): {name}"))),
                }
            }
            Node::Select { operand, field, test } => self.select(operand, field, *test),
            Node::Call(call) => self.call(call),
            Node::List(items) => self.list(items),
            Node::Map(entries) => self.map(entries),
            Node::Fold(fold) => self.fold(fold),
            Node::Faulty => Err(EvalError::no_overload()),
        }
    }

    fn select(&mut self, operand: &'a Expr, field: &'a str, test: bool) -> EvalResult<'a> {
        let operand = self.eval(operand)?;
        self.spend(u64::from(!test))?;
        let key = Val::Str(Str::Borrowed(field));
        if let Val::Optional(inner) = &operand {
            let found = inner.as_ref().map(|inner| inner.find(&key)).transpose()?.flatten();
            return Ok(if test { Val::Bool(found.is_some()) } else { Val::Optional(found.map(Rc::new)) });
        }
        if test && matches!(operand, Val::Array(..) | Val::List(..)) {
            return Err(EvalError::new("unsupported index type 'string' in list"));
        }
        if test && !matches!(operand, Val::Dict(..) | Val::Entries(_) | Val::Scope(_)) {
            return Ok(Val::Bool(false));
        }
        let found = match operand.find(&key) {
            // A field is present even if its value is invalid.
            Err(EvalError::Message(_) | EvalError::NoSuchOverload(_))
                if test && matches!(operand, Val::Dict(..)) =>
            {
                return Ok(Val::Bool(true));
            }
            found => found.map_err(|error| match operand {
                Val::Dict(..) | Val::Entries(_) | Val::Scope(_) => error,
                _ => EvalError::new(format!("no such key: {field}")),
            })?,
        };
        if test {
            return Ok(Val::Bool(found.is_some()));
        }
        found.ok_or_else(|| EvalError::new(format!("no such key: {field}")))
    }

    fn call(&mut self, call: &'a Call) -> EvalResult<'a> {
        // These functions cannot have their arguments evaluated in advance.
        match &*call.function {
            "_&&_" => return self.logical(&call.args, false),
            "_||_" => return self.logical(&call.args, true),
            "_?_:_" => {
                let Val::Bool(yes) = self.eval(&call.args[0])? else { return Err(EvalError::no_overload()) };
                return self.eval(&call.args[if yes { 1 } else { 2 }]);
            }
            "@not_strictly_false" => {
                let found = self.eval(&call.args[0]);
                self.spend(1)?;
                return match found {
                    Err(EvalError::CostLimitExceeded) => Err(EvalError::CostLimitExceeded),
                    Ok(Val::Bool(false)) => Ok(Val::Bool(false)),
                    _ => Ok(Val::Bool(true)),
                };
            }
            "_+_" if let Some(appended) = self.append(call) => return appended,
            _ => {}
        }

        let mut args = Vec::with_capacity(call.args.len());
        for arg in &call.args {
            args.push(self.eval(arg)?);
        }

        if let (None, Some(host)) = (call.native, self.host) {
            let (result, cost) = host.call(&call.function, &args)?;
            self.spend(cost)?;
            return Ok(result);
        }

        let result = match (&call.pattern, call.native) {
            (Some(pattern), _) => library::strings::with_pattern(&call.function, &args, pattern),
            (None, Some(native)) => native(&args),
            (None, None) => Err(EvalError::no_overload()),
        };

        let result = result.map_err(|error| {
            self.cost += 1;
            if error == EvalError::no_overload() { no_overload_for(&call.function, &args) } else { error }
        })?;

        self.spend(library::cost::of_call(&call.function, &args, &result))?;
        Ok(result)
    }

    /// Appends an item to a comprehension's accumulator without copying it.
    fn append(&mut self, call: &'a Call) -> Option<EvalResult<'a>> {
        let [into, one] = call.args.as_slice() else { return None };
        let (Node::Ident(name, Slot::Local(at)), Node::List(items)) = (&into.node, &one.node) else {
            return None;
        };
        let [(item, false)] = items.as_slice() else { return None };
        if !name.starts_with('@') || !matches!(self.locals[*at], Ok(Val::List(..))) {
            return None;
        }
        let item = match self.eval(item) {
            Ok(item) => item,
            Err(error) => return Some(Err(error)),
        };
        if let Err(error) = self.spend(2 + LIST_COST) {
            return Some(Err(error));
        }
        let Ok(Val::List(mut list, identity)) = std::mem::replace(&mut self.locals[*at], Ok(Val::Null))
        else {
            return Some(Err(EvalError::no_overload()));
        };
        Rc::make_mut(&mut list).push(item);
        Some(Ok(Val::List(list, identity)))
    }

    /// Evaluates `&&` or `||`. A decisive operand wins even if others fail.
    fn logical(&mut self, args: &'a [Expr], decisive: bool) -> EvalResult<'a> {
        let mut error = None;
        for arg in args {
            match self.eval(arg) {
                Ok(Val::Bool(found)) if found == decisive => return Ok(Val::Bool(decisive)),
                Ok(Val::Bool(_)) => {}
                Err(EvalError::CostLimitExceeded) => return Err(EvalError::CostLimitExceeded),
                Err(found) => error = error.or(Some(found)),
                Ok(_) => error = error.or_else(|| Some(EvalError::no_overload())),
            }
        }
        match error {
            Some(error) => Err(error),
            None => Ok(Val::Bool(!decisive)),
        }
    }

    fn list(&mut self, items: &'a [(Expr, bool)]) -> EvalResult<'a> {
        let mut list = Vec::with_capacity(items.len());
        for (item, optional) in items {
            match self.eval(item)? {
                Val::Optional(inner) if *optional => list.extend(inner.map(|inner| (*inner).clone())),
                value => list.push(value),
            }
        }
        let constant = items.iter().all(|(item, _)| matches!(item.node, Node::Literal(_)));
        self.spend(if constant { 0 } else { LIST_COST })?;
        Ok(Val::list(list))
    }

    fn map(&mut self, entries: &'a [(Expr, Expr, bool)]) -> EvalResult<'a> {
        let mut map: Vec<(Val<'a>, Val<'a>)> = Vec::with_capacity(entries.len());
        for (key, value, optional) in entries {
            let key = self.eval(key)?;
            map.retain(|(known, _)| !known.equals(&key));
            match self.eval(value)? {
                Val::Optional(inner) if *optional => map.extend(inner.map(|inner| (key, (*inner).clone()))),
                value => map.push((key, value)),
            }
        }
        let is_literal = |expr: &Expr| matches!(expr.node, Node::Literal(_));
        let constant = entries.iter().all(|(key, value, _)| is_literal(key) && is_literal(value));
        self.spend(if constant { 0 } else { MAP_COST })?;
        Ok(Val::Entries(Rc::new(map)))
    }

    fn fold(&mut self, fold: &'a Fold) -> EvalResult<'a> {
        let range = self.eval(&fold.range)?;
        let start = self.eval(&fold.start);
        if matches!(start, Err(EvalError::CostLimitExceeded)) {
            return start;
        }
        let outside = self.locals.len();
        self.locals.push(start);
        let outcome = self.steps(fold, &range, outside);
        self.locals.truncate(outside + 1);
        let result = outcome.and_then(|()| self.eval(&fold.result));
        self.locals.truncate(outside);
        result
    }

    fn steps(&mut self, fold: &'a Fold, range: &Val<'a>, slot: usize) -> Result<(), EvalError> {
        let two = fold.names.1.is_some();
        let pairs = match range {
            Val::Dict(..) | Val::Entries(_) => range.pairs().transpose()?,
            Val::Array(..) | Val::List(..) => None,
            other => return Err(EvalError::new(format!("got '{}', expected iterable type", go_type(other)))),
        };
        let count = pairs.as_ref().map_or_else(|| range.size().unwrap_or_default(), Vec::len);
        for at in 0..count {
            self.locals.truncate(slot + 1);
            match &pairs {
                Some(pairs) => {
                    self.locals.push(Ok(pairs[at].0.clone()));
                    if two {
                        self.locals.push(Ok(pairs[at].1.clone()));
                    }
                }
                None => {
                    if two {
                        self.locals.push(Ok(Val::Int(at as i64)));
                    }
                    self.locals.push(range.item(at).unwrap_or(Ok(Val::Null)));
                }
            }
            match self.eval(&fold.condition)? {
                Val::Bool(true) => {}
                _ => break,
            }
            let next = self.eval(&fold.step);
            if matches!(next, Err(EvalError::CostLimitExceeded)) {
                return Err(EvalError::CostLimitExceeded);
            }
            self.locals[slot] = next;
        }
        Ok(())
    }
}

/// Returns the error for arguments that match no overload. For some functions it lists their types.
fn no_overload_for(function: &str, args: &[Val<'_>]) -> EvalError {
    match function {
        "size" => EvalError::NoSuchOverload(Some("size".into())),
        "startsWith" | "endsWith" | "contains" | "matches" => EvalError::no_overload(),
        // This is how upstream reports a string that is not an IP address.
        "containsIP" if matches!(args, [Val::Cidr(_), Val::Str(_)]) => EvalError::no_overload(),
        operator if !operator.starts_with(|first: char| first.is_ascii_alphabetic()) => {
            EvalError::no_overload()
        }
        _ => {
            let args: Vec<&str> = args.iter().map(Val::type_name).collect();
            EvalError::NoSuchOverload(Some(format!("{function}({})", args.join(", ")).into()))
        }
    }
}

/// Returns the name that a value's type has in Go.
fn go_type(value: &Val<'_>) -> &'static str {
    match value {
        Val::Null => "types.Null",
        Val::Bool(_) => "types.Bool",
        Val::Int(_) => "types.Int",
        Val::Uint(_) => "types.Uint",
        Val::Double(_) => "types.Double",
        Val::Str(_) => "types.String",
        Val::Bytes(_) => "types.Bytes",
        Val::Duration(_) => "types.Duration",
        Val::Timestamp(_) => "types.Timestamp",
        _ => "*types.Type",
    }
}

fn literal_value(literal: &Literal) -> Val<'_> {
    match literal {
        Literal::Null => Val::Null,
        Literal::Bool(flag) => Val::Bool(*flag),
        Literal::Int(number) => Val::Int(*number),
        Literal::Uint(number) => Val::Uint(*number),
        Literal::Double(number) => Val::Double(*number),
        Literal::Str(text) => Val::Str(Str::Borrowed(text)),
        Literal::Bytes(bytes) => Val::Bytes(bytes.as_slice().into()),
    }
}
