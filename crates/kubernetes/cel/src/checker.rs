//! The type checker, which also resolves identifiers and overloads.
//!
//! Upstream: `checker/checker.go` of `cel-go`.

use crate::ast::{Call, Expr, Fold, Literal, Node, Slot};
use crate::functions::{self, Overload};
use crate::host::HostFunctions;
use crate::issue::Issue;
use crate::library::{self, literals::Mixing, objects};
use crate::pattern::Pattern;
use crate::types::{Type, TypeBindings, more_general};
use object::Text;
use std::sync::Arc;

/// The checker's results for each node, by ID.
#[derive(Clone, Debug)]
pub(crate) struct CheckedExpr {
    pub types: Vec<Type>,
    pub overloads: Vec<Vec<&'static Overload>>,
}

/// Type-checks an expression and records in it what each identifier resolves to.
///
/// # Errors
/// All issues found.
pub(crate) fn check(
    expr: &mut Expr,
    ids: u32,
    variables: &[(Text, Type)],
    host: Option<&'static HostFunctions>,
    has_patch_types: bool,
) -> Result<CheckedExpr, Vec<Issue>> {
    let types = vec![Type::Error; ids as usize];
    let overloads = vec![Vec::new(); ids as usize];
    let mut checker = Checker {
        variables,
        host,
        has_patch_types,
        locals: Vec::new(),
        mapping: TypeBindings::default(),
        checked: CheckedExpr { types, overloads },
        issues: Vec::new(),
    };
    checker.check(expr);
    let Checker { mapping, mut checked, mut issues, .. } = checker;
    if issues.is_empty() {
        for ty in &mut checked.types {
            *ty = mapping.substitute(ty, true);
        }
        let mixing = if has_patch_types { Mixing::WithDyn } else { Mixing::Never };
        library::literals::check(expr, &checked.types, mixing, &mut issues);
    }
    if issues.is_empty() { Ok(checked) } else { Err(issues) }
}

struct Checker<'s> {
    variables: &'s [(Text, Type)],
    host: Option<&'static HostFunctions>,
    has_patch_types: bool,
    /// The comprehension variables in scope, outermost first, as in the interpreter.
    locals: Vec<(Text, Type)>,
    mapping: TypeBindings,
    checked: CheckedExpr,
    issues: Vec<Issue>,
}

impl Checker<'_> {
    fn report(&mut self, at: u32, message: String) -> Type {
        self.issues.push(Issue { at: at as usize, message });
        Type::Error
    }

    fn mismatch(&mut self, at: u32, expected: &Type, found: &Type) -> Type {
        self.report(at, format!("expected type '{expected}' but found '{found}'"))
    }

    fn ty(&self, expr: &Expr) -> Type {
        self.checked.types[expr.id as usize].clone()
    }

    fn known(&self, ty: &Type) -> Type {
        self.mapping.substitute(ty, false)
    }

    fn check(&mut self, expr: &mut Expr) -> Type {
        let at = expr.at;
        let qualified = match &expr.node {
            Node::Select { test: false, .. } => expr.qualified_name().and_then(|name| type_named(&name)),
            _ => None,
        };
        if let Some((name, ty)) = qualified {
            expr.node = Node::Ident(name.into(), Slot::Type);
            self.checked.types[expr.id as usize] = ty.clone();
            return ty;
        }
        let ty = match &mut expr.node {
            Node::Literal(literal) => literal_type(literal),
            Node::Ident(name, slot) => self.ident(at, name, slot),
            Node::Select { operand, field, test } => {
                let operand = self.check(operand);
                let found = self.field(at, &operand, field, false);
                if *test { Type::Bool } else { self.known(&found) }
            }
            Node::Call(call) => self.call(expr.id, at, call),
            Node::List(items) => self.list(items),
            Node::Map(entries) => self.map(entries),
            Node::Fold(fold) => self.fold(fold),
            Node::Faulty => Type::Error,
        };
        self.checked.types[expr.id as usize] = ty.clone();
        ty
    }

    fn ident(&mut self, at: u32, name: &Text, slot: &mut Slot) -> Type {
        if let Some(found) = self.locals.iter().rposition(|(known, _)| known == name) {
            *slot = Slot::Local(found);
            return self.locals[found].1.clone();
        }
        if let Some(found) = self.variables.iter().position(|(known, _)| known == name) {
            *slot = Slot::Input(found);
            return self.variables[found].1.clone();
        }
        if let Some((_, ty)) = type_named(name) {
            *slot = Slot::Type;
            return ty;
        }
        self.report(at, format!("undeclared reference to '{name}' (in container '')"))
    }

    /// Returns the type of a field. Selecting from an optional yields an optional.
    fn field(&mut self, at: u32, operand: &Type, field: &str, optional: bool) -> Type {
        let operand = self.known(operand);
        let inner = operand.unwrap_optional();
        let found = match inner.unwrap_or(&operand) {
            Type::Map(entry) => entry.1.clone(),
            Type::Object(fields) => match fields.find(field) {
                Some(field) => field.shape.ty(),
                None => self.report(at, format!("undefined field '{field}'")),
            },
            Type::Opaque(name, _) if objects::is_patch_type(name) => self.patch_field(at, name, field),
            param @ Type::Param(_) => {
                self.mapping.assign(&Type::Dyn, param);
                Type::Dyn
            }
            Type::Dyn | Type::Error => Type::Dyn,
            other => {
                self.report(at, format!("type '{other}' does not support field selection"));
                Type::Dyn
            }
        };
        if optional || inner.is_some() { Type::optional(found) } else { found }
    }

    fn patch_field(&mut self, at: u32, name: &str, field: &str) -> Type {
        objects::field_type(name, field)
            .unwrap_or_else(|| self.report(at, format!("undefined field '{field}'")))
    }

    /// Checks `Name{field: value}`.
    fn initializer(&mut self, at: u32, call: &mut Call) -> Type {
        call.native = library::find(&call.function);
        let name = call.args[0].as_text().cloned().unwrap_or_default();
        if !self.has_patch_types || !objects::is_patch_type(&name) {
            return self.report(at, format!("undeclared reference to '{name}' (in container '')"));
        }

        let Node::Map(fields) = &mut call.args[1].node else { return Type::Error };
        for (key, value, optional) in fields {
            let field = key.as_text().cloned().unwrap_or_default();
            let found = self.item(value, *optional);
            let wanted = self.patch_field(key.at, &name, &field);
            if !self.mapping.assign(&wanted, &found) {
                let message =
                    format!("expected type of field '{field}' is '{wanted}' but provided type is '{found}'");
                self.report(key.at, message);
            }
        }
        Type::opaque(&name)
    }

    fn call(&mut self, id: u32, at: u32, call: &mut Call) -> Type {
        if &*call.function == objects::INITIALIZER {
            return self.initializer(at, call);
        }
        if &*call.function == "_?._" {
            call.native = library::find(&call.function);
            let operand = self.check(&mut call.args[0]);
            self.check(&mut call.args[1]);
            let field = call.args[1].as_text().cloned().unwrap_or_default();
            let found = self.field(at, &operand, &field, true);
            self.checked.overloads[id as usize] =
                functions::overloads("_?._").into_iter().flatten().collect();
            return self.known(&found);
        }
        if call.member
            && let Some(prefix) = call.args[0].qualified_name()
            && (self.has_patch_types || prefix != objects::NAMESPACE)
            && functions::overloads(&format!("{prefix}.{}", call.function)).is_some()
        {
            // The receiver is actually the namespace of the function name.
            call.function = format!("{prefix}.{}", call.function).into();
            call.member = false;
            call.args.remove(0);
        }
        // Upstream checks the receiver last.
        let first = usize::from(call.member);
        for arg in &mut call.args[first..] {
            self.check(arg);
        }
        if call.member {
            self.check(&mut call.args[0]);
        }
        let of_host = || self.host?.overloads(&call.function);
        let Some(overloads) = functions::overloads(&call.function).or_else(of_host) else {
            let name = &call.function;
            return self.report(at, format!("undeclared reference to '{name}' (in container '')"));
        };
        call.native = library::find(&call.function);
        if matches!(&*call.function, "matches" | "find" | "findAll") {
            call.pattern = call.args.get(1).and_then(Expr::as_text).and_then(|text| Pattern::new(text).ok());
        }
        self.resolve(id, at, call, overloads)
    }

    fn resolve(&mut self, id: u32, at: u32, call: &Call, overloads: &'static [Overload]) -> Type {
        let args: Vec<Type> = call.args.iter().map(|arg| self.ty(arg)).collect();
        if matches!(&*call.function, "_&&_" | "_||_") {
            let mut result = Type::Bool;
            for (arg, ty) in call.args.iter().zip(&args) {
                if !self.mapping.assign(ty, &Type::Bool) {
                    result = self.mismatch(arg.at, &Type::Bool, ty);
                }
            }
            self.checked.overloads[id as usize] = overloads.iter().collect();
            return result;
        }
        let mut result: Option<Type> = None;
        for overload in overloads.iter().filter(|overload| overload.member == call.member) {
            let params: Vec<Type> = (0..overload.params).map(|_| self.mapping.fresh()).collect();
            let wanted: Vec<Type> = overload.args.iter().map(|ty| instance(ty, &params)).collect();
            if !self.mapping.assign_all(&args, &wanted) {
                continue;
            }
            self.checked.overloads[id as usize].push(overload);
            let found = self.known(&instance(&overload.result, &params));
            result = Some(match result {
                None => found,
                Some(before) if before.is_dyn() || found.is_exactly(&before) => before,
                Some(_) => Type::Dyn,
            });
        }
        result.unwrap_or_else(|| {
            let shown: Vec<String> =
                args.iter().map(|ty| self.mapping.substitute(ty, true).to_string()).collect();
            let signature = match shown.split_first() {
                Some((target, rest)) if call.member => format!("{target}.({})", rest.join(", ")),
                _ => format!("({})", shown.join(", ")),
            };
            let name = &call.function;
            self.report(at, format!("found no matching overload for '{name}' applied to '{signature}'"))
        })
    }

    /// Returns the type of a literal's item, unwrapped if it is marked optional.
    fn item(&mut self, expr: &mut Expr, optional: bool) -> Type {
        let ty = self.check(expr);
        if !optional {
            return ty;
        }
        match ty.unwrap_optional() {
            Some(inner) => inner.clone(),
            None if ty.is_dyn() => ty,
            None => self.mismatch(expr.at, &Type::optional(ty.clone()), &ty),
        }
    }

    /// Joins two item types. Homogeneity is checked later, except in the arguments of `format`.
    fn join(&mut self, before: Option<Type>, next: Type) -> Type {
        let Some(before) = before else { return next };
        if self.mapping.assign(&before, &next) { more_general(&before, &next) } else { Type::Dyn }
    }

    fn list(&mut self, items: &mut [(Expr, bool)]) -> Type {
        let mut joined = None;
        for (item, optional) in items {
            let ty = self.item(item, *optional);
            joined = Some(self.join(joined, ty));
        }
        Type::list(joined.unwrap_or_else(|| self.mapping.fresh()))
    }

    fn map(&mut self, entries: &mut [(Expr, Expr, bool)]) -> Type {
        let mut keys = None;
        let mut values = None;
        for (key, value, optional) in entries {
            let ty = self.check(key);
            keys = Some(self.join(keys, ty));
            let ty = self.item(value, *optional);
            values = Some(self.join(values, ty));
        }
        let keys = keys.unwrap_or_else(|| self.mapping.fresh());
        Type::map(keys, values.unwrap_or_else(|| self.mapping.fresh()))
    }

    fn fold(&mut self, fold: &mut Fold) -> Type {
        let range = self.check(&mut fold.range);
        let start = self.check(&mut fold.start);
        let range = self.known(&range);
        let two = fold.names.1.is_some();
        let (first, second) = match &range {
            Type::List(items) if two => (Type::Int, (**items).clone()),
            Type::List(items) => ((**items).clone(), Type::Error),
            Type::Map(entry) => (entry.0.clone(), entry.1.clone()),
            Type::Dyn | Type::Error | Type::Param(_) => {
                self.mapping.assign(&Type::Dyn, &range);
                (Type::Dyn, Type::Dyn)
            }
            other => {
                let message = format!(
                    "expression of type '{other}' cannot be range of a comprehension (must be list, map, or dynamic)"
                );
                (self.report(fold.range.at, message), Type::Error)
            }
        };
        let outside = self.locals.len();
        self.locals.push((fold.result_name.clone(), start.clone()));
        self.locals.push((fold.names.0.clone(), first));
        if let Some(name) = &fold.names.1 {
            self.locals.push((name.clone(), second));
        }
        for (part, wanted) in [(&mut fold.condition, &Type::Bool), (&mut fold.step, &start)] {
            let ty = self.check(part);
            if !self.mapping.assign(wanted, &ty) {
                self.mismatch(part.at, wanted, &ty);
            }
        }
        self.locals.truncate(outside + 1);
        let result = self.check(&mut fold.result);
        self.locals.truncate(outside);
        self.known(&result)
    }
}

/// Substitutes a call's type parameters into an overload's type.
fn instance(ty: &Type, params: &[Type]) -> Type {
    match ty {
        Type::Param(number) => params[*number as usize].clone(),
        Type::List(items) => Type::list(instance(items, params)),
        Type::Map(entry) => Type::map(instance(&entry.0, params), instance(&entry.1, params)),
        Type::Opaque(name, inner) => {
            Type::Opaque(name.clone(), inner.iter().map(|ty| instance(ty, params)).collect())
        }
        Type::Kind(Some(of)) => Type::Kind(Some(Arc::new(instance(of, params)))),
        _ => ty.clone(),
    }
}

fn literal_type(literal: &Literal) -> Type {
    match literal {
        Literal::Null => Type::Null,
        Literal::Bool(_) => Type::Bool,
        Literal::Int(_) => Type::Int,
        Literal::Uint(_) => Type::Uint,
        Literal::Double(_) => Type::Double,
        Literal::Str(_) => Type::String,
        Literal::Bytes(_) => Type::Bytes,
    }
}

/// Looks up a type by identifier and returns it with its runtime name.
fn type_named(name: &str) -> Option<(&'static str, Type)> {
    let (name, ty) = match name {
        "bool" => ("bool", Type::Bool),
        "bytes" => ("bytes", Type::Bytes),
        "double" => ("double", Type::Double),
        "int" => ("int", Type::Int),
        "list" => ("list", Type::list(Type::Dyn)),
        "map" => ("map", Type::map(Type::Dyn, Type::Dyn)),
        "null_type" => ("null_type", Type::Null),
        "string" => ("string", Type::String),
        "type" => ("type", Type::Kind(None)),
        "uint" => ("uint", Type::Uint),
        "optional_type" => ("optional_type", Type::optional(Type::Dyn)),
        "google.protobuf.Duration" => ("google.protobuf.Duration", Type::Duration),
        "google.protobuf.Timestamp" => ("google.protobuf.Timestamp", Type::Timestamp),
        "net.IP" => ("net.IP", Type::opaque("net.IP")),
        "net.CIDR" => ("net.CIDR", Type::opaque("net.CIDR")),
        "kubernetes.Quantity" => ("kubernetes.Quantity", Type::opaque("kubernetes.Quantity")),
        "kubernetes.URL" => ("kubernetes.URL", Type::opaque("kubernetes.URL")),
        "kubernetes.Semver" => ("kubernetes.Semver", Type::opaque("kubernetes.Semver")),
        _ => return None,
    };
    Some((name, Type::Kind(Some(Arc::new(ty)))))
}
