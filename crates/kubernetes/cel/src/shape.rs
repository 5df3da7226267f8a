//! The declared type and size bounds of a value.
//!
//! Upstream: `DeclType` of `k8s.io/apiserver/pkg/cel`.

use crate::escape::{escape, is_reserved};
use crate::types::Type;
use object::{OrderBy, Text};
use std::sync::{Arc, LazyLock};

/// The maximum request size, which bounds the size of any value without a declared limit.
pub const REQUEST_BYTES_MAX: u64 = 3 * 1024 * 1024;

/// A declared type with its size bounds.
#[derive(Clone, Debug)]
pub struct Shape {
    pub form: ShapeKind,
    /// The maximum number of characters, items or entries.
    pub elements_max: u64,
    /// The minimum size as JSON.
    pub bytes_min: u64,
    /// Whether it may be null.
    pub nullable: bool,
}

/// The structure of a declared type.
#[derive(Clone, Debug)]
pub enum ShapeKind {
    /// Any value, typed dynamically.
    Any,
    /// An integer or string.
    IntOrString,
    Bool,
    Int,
    /// A number, which is a double even if it has no fraction.
    Double,
    String,
    /// Bytes, stored as base64.
    Bytes,
    /// A duration, stored in Go syntax.
    Duration,
    /// A date without a time.
    Date,
    Timestamp,
    List(Arc<Shape>, ListIdentity),
    /// A map with string keys.
    Map(Arc<Shape>),
    /// An object with known fields.
    Object(Arc<Fields>),
    /// An optional value.
    Optional(Arc<Shape>),
    /// A library type.
    Library(Type),
}

/// How the items of a list are identified (`x-kubernetes-list-type`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ListIdentity {
    /// By position.
    #[default]
    Place,
    /// By value.
    Set,
    /// By these key fields.
    Keys(Vec<Text>),
}

/// The fields of an object type.
#[derive(Debug)]
pub struct Fields {
    name: Text,
    fields: Vec<Field>,
}

/// A field of an object type.
#[derive(Clone, Debug)]
pub struct Field {
    /// The escaped name used in expressions.
    pub name: Text,
    /// The name in objects.
    pub key: Text,
    pub shape: Arc<Shape>,
}

impl Fields {
    /// Creates an object type. The fields may be in any order.
    pub fn new(name: &str, mut fields: Vec<Field>) -> Self {
        fields.order_by(|a, b| a.name.cmp(&b.name));
        Self { name: name.into(), fields }
    }

    /// Returns the name that identifies the type.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Finds a field by its escaped name. Reserved words need no escaping in field position.
    pub fn find(&self, name: &str) -> Option<&Field> {
        let found = |name: &str| self.fields.binary_search_by(|field| (*field.name).cmp(name)).ok();
        let at = found(name).or_else(|| found(&escape(name).filter(|_| is_reserved(name))?));
        at.map(|at| &self.fields[at])
    }

    /// Finds a field by its name in objects.
    pub fn keyed(&self, key: &str) -> Option<&Field> {
        match self.find(key) {
            Some(field) if &*field.key == key => Some(field),
            _ => self.fields.iter().find(|field| &*field.key == key),
        }
    }

    /// Iterates over the fields, sorted by name.
    pub fn iter(&self) -> std::slice::Iter<'_, Field> {
        self.fields.iter()
    }

    pub(crate) fn is(&self, other: &Self) -> bool {
        std::ptr::eq(self, other) || self.name == other.name
    }
}

impl Shape {
    /// Creates a shape without size bounds.
    pub fn new(form: ShapeKind) -> Self {
        let (elements_max, bytes_min) = match form {
            ShapeKind::Bool => (0, 4),
            ShapeKind::Int | ShapeKind::Double | ShapeKind::Any | ShapeKind::IntOrString => (0, 1),
            _ => (0, 2),
        };
        Self { form, elements_max, bytes_min, nullable: false }
    }

    /// Creates a string shape with a maximum length.
    pub fn text(bytes_max: u64) -> Self {
        Self { elements_max: bytes_max, ..Self::new(ShapeKind::String) }
    }

    /// Creates a shape for any value.
    pub fn any() -> Self {
        Self { elements_max: REQUEST_BYTES_MAX, nullable: true, ..Self::new(ShapeKind::Any) }
    }

    /// Returns the type that expressions see.
    pub fn ty(&self) -> Type {
        match &self.form {
            ShapeKind::Any | ShapeKind::IntOrString => Type::Dyn,
            ShapeKind::Bool => Type::Bool,
            ShapeKind::Int => Type::Int,
            ShapeKind::Double => Type::Double,
            ShapeKind::String => Type::String,
            ShapeKind::Bytes => Type::Bytes,
            ShapeKind::Duration => Type::Duration,
            ShapeKind::Date | ShapeKind::Timestamp => Type::Timestamp,
            ShapeKind::List(items, _) => Type::list(items.ty()),
            ShapeKind::Map(values) => Type::map(Type::String, values.ty()),
            ShapeKind::Object(fields) => Type::Object(fields.clone()),
            ShapeKind::Optional(inner) => Type::optional(inner.ty()),
            ShapeKind::Library(ty) => ty.clone(),
        }
    }

    /// Follows one step of a path through declared types: `@items`, `@values`, `@keys` or a field.
    pub(crate) fn step(&self, name: &str) -> Option<&Self> {
        static KEY: LazyLock<Shape> = LazyLock::new(|| Shape::new(ShapeKind::String));
        match (&self.form, name) {
            (ShapeKind::List(inner, _) | ShapeKind::Map(inner), "@items" | "@values") => Some(inner),
            (ShapeKind::Map(_), "@keys") => Some(&KEY),
            (ShapeKind::Object(fields), _) => fields.find(name).map(|field| &*field.shape),
            _ => None,
        }
    }
}

/// The dynamic shape, used below the declared levels.
pub(crate) static ANY: LazyLock<Shape> = LazyLock::new(Shape::any);
