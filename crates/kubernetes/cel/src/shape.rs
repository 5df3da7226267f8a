//! What is declared of a value before it is there: its type, its fields and how large it may be.
//!
//! Upstream: `DeclType` of `k8s.io/apiserver/pkg/cel`.

use crate::escape::{escape, is_reserved};
use crate::types::Type;
use object::Text;
use std::sync::{Arc, LazyLock};

/// The largest request in bytes, from which it follows how often anything can occur in an object.
pub const REQUEST_BYTES_MAX: u64 = 3 * 1024 * 1024;

/// A declared type.
#[derive(Clone, Debug)]
pub struct Shape {
    /// What it is made of.
    pub form: ShapeKind,
    /// How many characters, items or entries it may have.
    pub elements_max: u64,
    /// How many bytes it takes at least, as JSON.
    pub bytes_min: u64,
    /// Whether it may be null.
    pub nullable: bool,
}

/// What a declared type is made of.
#[derive(Clone, Debug)]
pub enum ShapeKind {
    /// Any value, typed by what is found.
    Any,
    /// A whole number or text.
    IntOrString,
    /// True or false.
    Bool,
    /// A whole number.
    Int,
    /// A number, which is a floating point number also where it is whole.
    Double,
    /// Text.
    String,
    /// Bytes, written as Base64.
    Bytes,
    /// A span of time, written as Go does.
    Duration,
    /// A day.
    Date,
    /// A moment.
    Timestamp,
    /// A list.
    List(Arc<Shape>, ListIdentity),
    /// A map from text to values of one type.
    Map(Arc<Shape>),
    /// An object with known fields.
    Object(Arc<Fields>),
    /// A value that may be absent.
    Optional(Arc<Shape>),
    /// A value of a library.
    Library(Type),
}

/// By what the items of a list are compared (`x-kubernetes-list-type`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ListIdentity {
    /// By their place.
    #[default]
    Place,
    /// By themselves.
    Set,
    /// By the values of fields.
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
    /// The name in expressions.
    pub name: Text,
    /// The name in objects.
    pub key: Text,
    /// What it holds.
    pub shape: Arc<Shape>,
}

impl Fields {
    /// Makes an object type of a name with fields in any order.
    pub fn new(name: &str, mut fields: Vec<Field>) -> Self {
        fields.sort_by(|a, b| a.name.cmp(&b.name));
        Self { name: name.into(), fields }
    }

    /// Gives the type's name, by which types are told apart.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Finds a field by its name in expressions. Words that the language keeps for itself need no escaping where only
    /// a field can stand.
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

    /// Lists the fields by name.
    pub fn iter(&self) -> std::slice::Iter<'_, Field> {
        self.fields.iter()
    }

    pub(crate) fn is(&self, other: &Self) -> bool {
        std::ptr::eq(self, other) || self.name == other.name
    }
}

impl Shape {
    /// Makes a shape of a form that has no size.
    pub fn new(form: ShapeKind) -> Self {
        let (elements_max, bytes_min) = match form {
            ShapeKind::Bool => (0, 4),
            ShapeKind::Int | ShapeKind::Double | ShapeKind::Any | ShapeKind::IntOrString => (0, 1),
            _ => (0, 2),
        };
        Self { form, elements_max, bytes_min, nullable: false }
    }

    /// Makes text of at most so many bytes.
    pub fn text(bytes_max: u64) -> Self {
        Self { elements_max: bytes_max, ..Self::new(ShapeKind::String) }
    }

    /// Makes a shape for any value.
    pub fn any() -> Self {
        Self { elements_max: REQUEST_BYTES_MAX, nullable: true, ..Self::new(ShapeKind::Any) }
    }

    /// Gives the type that expressions see.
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

/// The shape of any value, for what lies below the declared.
pub(crate) static ANY: LazyLock<Shape> = LazyLock::new(Shape::any);
