//! CEL types and assignability.
//!
//! Unification follows `checker/types.go` of `cel-go` step by step, because error messages show the inferred
//! types.

use crate::shape::Fields;
use object::Text;
use std::fmt::{self, Display};
use std::sync::Arc;

/// The type of an expression.
#[derive(Clone, Debug)]
pub enum Type {
    /// Any value, checked at runtime.
    Dyn,
    /// The type of an invalid expression. It is compatible with everything, so that each error is reported
    /// once.
    Error,
    /// The type of `null`.
    Null,
    Bool,
    Int,
    Uint,
    Double,
    String,
    Bytes,
    Duration,
    Timestamp,
    /// A list of items of one type.
    List(Arc<Type>),
    /// A map from keys of one type to values of another.
    Map(Arc<(Type, Type)>),
    /// An object with known fields.
    Object(Arc<Fields>),
    /// A library type, such as `kubernetes.Quantity` or `optional_type(int)`.
    Opaque(Text, Arc<[Type]>),
    /// The type of a type.
    Kind(Option<Arc<Type>>),
    /// A type parameter.
    Param(u32),
}

/// The name of the optional type.
pub(crate) const OPTIONAL: &str = "optional_type";

impl Type {
    pub(crate) fn list(items: Self) -> Self {
        Self::List(Arc::new(items))
    }

    pub(crate) fn map(keys: Self, values: Self) -> Self {
        Self::Map(Arc::new((keys, values)))
    }

    /// Creates an optional type.
    pub fn optional(inner: Self) -> Self {
        Self::Opaque(OPTIONAL.into(), Arc::new([inner]))
    }

    /// Creates a library type.
    pub fn opaque(name: &str) -> Self {
        Self::Opaque(name.into(), Arc::new([]))
    }

    /// Returns the inner type of an optional type.
    pub(crate) fn unwrap_optional(&self) -> Option<&Self> {
        match self {
            Self::Opaque(name, inner) if &**name == OPTIONAL => inner.first(),
            _ => None,
        }
    }

    pub(crate) fn is_dyn(&self) -> bool {
        matches!(self, Self::Dyn)
    }

    fn is_dyn_or_error(&self) -> bool {
        matches!(self, Self::Dyn | Self::Error)
    }

    /// Returns whether `null` is assignable to the type.
    fn takes_null(&self) -> bool {
        matches!(
            self,
            Self::Opaque(..) | Self::Object(_) | Self::Duration | Self::Timestamp | Self::Null | Self::Dyn
        )
    }

    /// Returns whether both types are identical.
    pub(crate) fn is_exactly(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::List(a), Self::List(b)) => a.is_exactly(b),
            (Self::Map(a), Self::Map(b)) => a.0.is_exactly(&b.0) && a.1.is_exactly(&b.1),
            (Self::Object(a), Self::Object(b)) => a.is(b),
            (Self::Opaque(a, of), Self::Opaque(b, with)) => {
                a == b && of.len() == with.len() && of.iter().zip(with.iter()).all(|(a, b)| a.is_exactly(b))
            }
            (Self::Kind(Some(a)), Self::Kind(Some(b))) => a.is_exactly(b),
            (Self::Param(a), Self::Param(b)) => a == b,
            _ => std::mem::discriminant(self) == std::mem::discriminant(other),
        }
    }

    /// Returns whether the type equals the other or is less specific because of `dyn`.
    fn is_at_most_as_specific(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Dyn | Self::Param(_), _) => true,
            (_, Self::Dyn | Self::Param(_)) => false,
            (Self::List(a), Self::List(b)) => a.is_at_most_as_specific(b),
            (Self::Map(a), Self::Map(b)) => {
                a.0.is_at_most_as_specific(&b.0) && a.1.is_at_most_as_specific(&b.1)
            }
            (Self::Opaque(a, of), Self::Opaque(b, with)) => {
                a == b
                    && of.len() == with.len()
                    && of.iter().zip(with.iter()).all(|(a, b)| a.is_at_most_as_specific(b))
            }
            (Self::Kind(_), Self::Kind(_)) => true,
            _ => self.is_exactly(other),
        }
    }
}

impl Type {
    /// Returns the runtime name of the type, without its parameters.
    pub(crate) fn runtime_name(&self) -> &str {
        match self {
            Self::Dyn => "dyn",
            Self::Null => "null_type",
            Self::Bool => "bool",
            Self::Int => "int",
            Self::Uint => "uint",
            Self::Double => "double",
            Self::String => "string",
            Self::Bytes => "bytes",
            Self::Duration => "google.protobuf.Duration",
            Self::Timestamp => "google.protobuf.Timestamp",
            Self::List(_) => "list",
            Self::Map(_) => "map",
            Self::Object(fields) => fields.name(),
            Self::Opaque(name, _) => name,
            Self::Kind(_) => "type",
            Self::Error | Self::Param(_) => "!error!",
        }
    }
}

/// Formats the type as error messages show it.
impl Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Dyn => "dyn",
            Self::Error => "!error!",
            Self::Null => "null",
            Self::Bool => "bool",
            Self::Int => "int",
            Self::Uint => "uint",
            Self::Double => "double",
            Self::String => "string",
            Self::Bytes => "bytes",
            Self::Duration => "duration",
            Self::Timestamp => "timestamp",
            Self::List(items) => return write!(f, "list({items})"),
            Self::Map(entry) => return write!(f, "map({}, {})", entry.0, entry.1),
            Self::Object(fields) => fields.name(),
            Self::Opaque(name, inner) if inner.is_empty() => name,
            Self::Opaque(name, inner) => {
                let inner: Vec<String> = inner.iter().map(ToString::to_string).collect();
                return write!(f, "{name}({})", inner.join(", "));
            }
            Self::Kind(None) => "type",
            Self::Kind(Some(of)) => return write!(f, "type({of})"),
            Self::Param(number) => return write!(f, "_var{number}"),
        })
    }
}

/// The inferred values of type parameters.
#[derive(Clone, Debug, Default)]
pub(crate) struct TypeBindings(Vec<Option<Type>>);

impl TypeBindings {
    pub fn fresh(&mut self) -> Type {
        self.0.push(None);
        Type::Param(self.0.len() as u32 - 1)
    }

    fn find(&self, ty: &Type) -> Option<&Type> {
        match ty {
            Type::Param(number) => self.0.get(*number as usize)?.as_ref(),
            _ => None,
        }
    }

    fn add(&mut self, param: &Type, known: Type) {
        if let Type::Param(number) = param
            && let Some(place) = self.0.get_mut(*number as usize)
        {
            *place = Some(known);
        }
    }

    /// Substitutes bound type parameters. With `to_dyn`, unbound ones become `dyn`.
    pub fn substitute(&self, ty: &Type, to_dyn: bool) -> Type {
        if let Some(known) = self.find(ty) {
            return self.substitute(known, to_dyn);
        }
        match ty {
            Type::Param(_) if to_dyn => Type::Dyn,
            Type::List(items) => Type::list(self.substitute(items, to_dyn)),
            Type::Map(entry) => {
                Type::map(self.substitute(&entry.0, to_dyn), self.substitute(&entry.1, to_dyn))
            }
            Type::Opaque(name, inner) => {
                Type::Opaque(name.clone(), inner.iter().map(|ty| self.substitute(ty, to_dyn)).collect())
            }
            Type::Kind(Some(of)) => Type::Kind(Some(Arc::new(self.substitute(of, to_dyn)))),
            _ => ty.clone(),
        }
    }

    /// Like [`Self::assign`], for pairs of types.
    pub fn assign_all(&mut self, from: &[Type], to: &[Type]) -> bool {
        let mut tried = self.clone();
        let fits = tried.fits_all(from, to);
        if fits {
            *self = tried;
        }
        fits
    }

    /// Returns whether `from` is assignable to `to`, and if so records the resulting bindings.
    pub fn assign(&mut self, from: &Type, to: &Type) -> bool {
        self.assign_all(std::slice::from_ref(from), std::slice::from_ref(to))
    }

    fn fits_all(&mut self, from: &[Type], to: &[Type]) -> bool {
        from.len() == to.len() && from.iter().zip(to).all(|(from, to)| self.fits(from, to))
    }

    fn fits(&mut self, from: &Type, to: &Type) -> bool {
        if matches!(to, Type::Param(_)) {
            let (valid, known) = self.try_bind(from, to);
            if valid || known {
                return valid;
            }
        }
        match (from, to) {
            (Type::Param(_), _) => self.try_bind(to, from).0,
            _ if from.is_dyn_or_error() || to.is_dyn_or_error() => true,
            (Type::Null, other) | (other, Type::Null) => other.takes_null(),
            (Type::List(a), Type::List(b)) => self.fits(a, b),
            (Type::Map(a), Type::Map(b)) => self.fits(&a.0, &b.0) && self.fits(&a.1, &b.1),
            (Type::Opaque(a, of), Type::Opaque(b, with)) => a == b && self.fits_all(of, with),
            (Type::Kind(_), Type::Kind(_)) => true,
            _ => from.is_exactly(to),
        }
    }

    /// Returns whether `param` can be bound to `ty`, and whether it was already bound.
    fn try_bind(&mut self, ty: &Type, param: &Type) -> (bool, bool) {
        if ty.is_exactly(param) {
            return (true, true);
        }
        if let Some(known) = self.find(param).cloned() {
            if ty.is_exactly(&known) {
                return (true, true);
            }
            if !self.fits(ty, &known) {
                return (false, true);
            }
            let general = more_general(ty, &known);
            if !self.occurs(param, &general) {
                self.add(param, general);
            }
            return (true, true);
        }
        let free = !self.occurs(param, ty);
        if free {
            self.add(param, ty.clone());
        }
        (free, false)
    }

    /// Returns whether a type parameter occurs in a type.
    fn occurs(&self, param: &Type, within: &Type) -> bool {
        if param.is_exactly(within) {
            return true;
        }
        match within {
            Type::Param(_) => self.find(within).is_some_and(|known| self.occurs(param, known)),
            Type::List(items) => self.occurs(param, items),
            Type::Map(entry) => self.occurs(param, &entry.0) || self.occurs(param, &entry.1),
            Type::Opaque(_, inner) => inner.iter().any(|ty| self.occurs(param, ty)),
            Type::Kind(Some(of)) => self.occurs(param, of),
            _ => false,
        }
    }
}

/// Returns the less specific of two compatible types.
pub(crate) fn more_general(a: &Type, b: &Type) -> Type {
    if a.is_at_most_as_specific(b) { a.clone() } else { b.clone() }
}
