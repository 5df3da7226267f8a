//! Runtime values. Parts of an object are borrowed from it and converted on access.
//!
//! Upstream: `k8s.io/apiserver/pkg/cel/common/valuesunstructured.go` and `common/types` of `cel-go`.

use crate::authorizer::{Check, Decision};
use crate::library::{cidr::Cidr, format::NamedFormat, semver::Semver, url::Url};
use crate::shape::{ANY, ListIdentity, Shape, ShapeKind};
use object::{GoDuration, Map, Quantity, Text, Time, Value};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::net::IpAddr;
use std::ops::Deref;
use std::rc::Rc;

/// A runtime error of an expression.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EvalError {
    /// An error value, with the message of `cel-go`.
    Message(Cow<'static, str>),
    /// No overload of a function accepts the arguments. Holds the call where upstream names it.
    NoSuchOverload(Option<Box<str>>),
    /// The runtime cost limit was exceeded.
    CostLimitExceeded,
}

impl EvalError {
    pub fn new(message: impl Into<Cow<'static, str>>) -> Self {
        Self::Message(message.into())
    }

    pub(crate) fn no_overload() -> Self {
        Self::NoSuchOverload(None)
    }

    /// Converts the error of a library function.
    pub(crate) fn of(error: impl std::error::Error) -> Self {
        Self::new(error.to_string())
    }
}

impl std::fmt::Display for EvalError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Message(message) => message,
            Self::NoSuchOverload(None) => "no such overload",
            Self::NoSuchOverload(Some(call)) => return write!(f, "no such overload: {call}"),
            Self::CostLimitExceeded => "operation cancelled: actual cost limit exceeded",
        })
    }
}

impl std::error::Error for EvalError {}

pub(crate) type EvalResult<'a> = Result<Val<'a>, EvalError>;

/// A string that is either borrowed from the input or computed.
#[derive(Clone, Debug)]
pub enum Str<'a> {
    Borrowed(&'a str),
    Shared(Rc<str>),
}

impl Deref for Str<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Self::Borrowed(text) => text,
            Self::Shared(text) => text,
        }
    }
}

/// Named values that are computed on access, such as the variables of an admission policy.
pub trait Scope: std::fmt::Debug {
    /// Returns the value of a name, or `None` if it is undefined.
    fn get<'a>(&'a self, name: &str) -> Option<Result<Val<'a>, EvalError>>;
}

#[derive(Clone, Debug)]
pub enum Val<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    Str(Str<'a>),
    Bytes(Rc<[u8]>),
    /// A duration in nanoseconds.
    Duration(i64),
    Timestamp(Time),
    /// A borrowed list, with the shape and identity of its items.
    Array(&'a [Value], &'a Shape, &'a ListIdentity),
    /// A borrowed map or object, with its declared shape.
    Dict(&'a Map, &'a ShapeKind),
    /// A computed list, with the identity of its items.
    List(Rc<Vec<Val<'a>>>, &'a ListIdentity),
    /// A computed map, in insertion order.
    Entries(Rc<Vec<(Val<'a>, Val<'a>)>>),
    /// An optional value.
    Optional(Option<Rc<Val<'a>>>),
    /// A type, by its name.
    Type(Text),
    Quantity(Quantity),
    Url(Rc<Url>),
    Ip(IpAddr),
    Cidr(Cidr),
    Semver(Rc<Semver>),
    Format(NamedFormat),
    /// An authorization check that is still being built.
    Check(Rc<Check<'a>>),
    Decision(Rc<Decision>),
    /// Named values that are computed on access.
    Scope(&'a dyn Scope),
}

impl<'a> Val<'a> {
    /// Borrows a value with a declared shape.
    ///
    /// # Errors
    /// If the value has a different type.
    pub fn bind(value: &'a Value, shape: &'a Shape) -> Result<Self, EvalError> {
        let wrong = |expected: &str| Err(EvalError::new(format!("invalid data, expected {expected}")));

        Ok(match (&shape.form, value) {
            (ShapeKind::Any, _) => Self::native(value),
            (_, Value::Null) if shape.nullable => Self::Null,
            (_, Value::Null) => {
                return Err(EvalError::new("invalid data, got null for schema with nullable=false"));
            }
            (ShapeKind::IntOrString, Value::Int(_) | Value::Str(_)) => Self::native(value),
            (ShapeKind::IntOrString, _) => {
                return wrong("XIntOrString value to be either a string or integer");
            }
            (ShapeKind::Bool, Value::Bool(flag)) => Self::Bool(*flag),
            (ShapeKind::Int, Value::Int(number)) => Self::Int(*number),
            (ShapeKind::Double, Value::Int(_) | Value::UInt(_) | Value::Float(_)) => {
                Self::Double(value.as_f64().unwrap_or_default())
            }
            (ShapeKind::String, Value::Str(text)) => Self::Str(Str::Borrowed(text)),
            (ShapeKind::Bytes, Value::Str(text)) => match object::base64::decode(text) {
                Some(bytes) => Self::Bytes(bytes.into()),
                None => return Err(EvalError::new(format!("Invalid byte formatted string {text}"))),
            },
            (ShapeKind::Duration, Value::Str(text)) => match GoDuration::parse(text) {
                Ok(duration) => Self::Duration(duration.as_nanos()),
                Err(error) => return Err(EvalError::new(format!("Invalid duration {text}: {error}"))),
            },
            (ShapeKind::Date, Value::Str(text)) => match Time::parse(&format!("{text}T00:00:00Z")) {
                Ok(time) => Self::Timestamp(time),
                Err(_) => return Err(EvalError::new(format!("Invalid date formatted string {text}"))),
            },
            (ShapeKind::Timestamp, Value::Str(text)) => match Time::parse(text) {
                Ok(time) => Self::Timestamp(time),
                Err(_) => return Err(EvalError::new(format!("Invalid date-time formatted string {text}"))),
            },
            (ShapeKind::List(items, identity), Value::List(list)) => {
                Self::Array(list.as_slice(), items, identity)
            }
            (form @ (ShapeKind::Map(_) | ShapeKind::Object(_)), Value::Map(map)) => Self::Dict(map, form),
            (ShapeKind::Optional(inner), _) => Self::Optional(Some(Rc::new(Self::bind(value, inner)?))),
            (form, _) => return wrong(form_name(form)),
        })
    }

    /// Borrows a value with a dynamic type.
    pub fn native(value: &'a Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Bool(flag) => Self::Bool(*flag),
            Value::Int(number) => Self::Int(*number),
            Value::UInt(number) => Self::Uint(*number),
            Value::Float(number) => Self::Double(*number),
            Value::Str(text) => Self::Str(Str::Borrowed(text)),
            Value::List(list) => Self::Array(list.as_slice(), &ANY, &ListIdentity::Place),
            Value::Map(map) => Self::Dict(map, &ANY.form),
        }
    }

    pub fn text(text: impl Into<Rc<str>>) -> Self {
        Self::Str(Str::Shared(text.into()))
    }

    pub fn list(items: Vec<Self>) -> Self {
        Self::List(Rc::new(items), &ListIdentity::Place)
    }

    /// Creates an optional that has a value.
    pub fn some(value: Self) -> Self {
        Self::Optional(Some(Rc::new(value)))
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Self::Str(text) = self { Some(text) } else { None }
    }

    pub fn as_bool(&self) -> Option<bool> {
        if let Self::Bool(flag) = self { Some(*flag) } else { None }
    }

    /// Returns the name of the value's type.
    pub fn type_name(&self) -> &str {
        match self {
            Self::Null => "null_type",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Uint(_) => "uint",
            Self::Double(_) => "double",
            Self::Str(_) => "string",
            Self::Bytes(_) => "bytes",
            Self::Duration(_) => "google.protobuf.Duration",
            Self::Timestamp(_) => "google.protobuf.Timestamp",
            Self::Array(..) | Self::List(..) => "list",
            Self::Dict(..) | Self::Entries(_) | Self::Scope(_) => "map",
            Self::Optional(_) => "optional_type",
            Self::Type(_) => "type",
            Self::Quantity(_) => "kubernetes.Quantity",
            Self::Url(_) => "kubernetes.URL",
            Self::Ip(_) => "net.IP",
            Self::Cidr(_) => "net.CIDR",
            Self::Semver(_) => "kubernetes.Semver",
            Self::Format(_) => "kubernetes.NamedFormat",
            Self::Check(check) => check.type_name(),
            Self::Decision(_) => "kubernetes.authorization.Decision",
        }
    }

    /// Returns the number of items, entries, characters or bytes, or `None` for other types.
    pub fn size(&self) -> Option<usize> {
        Some(match self {
            Self::Str(text) if text.is_ascii() => text.len(),
            Self::Str(text) => text.chars().count(),
            Self::Bytes(bytes) => bytes.len(),
            Self::Array(items, ..) => items.len(),
            Self::Dict(map, _) => map.len(),
            Self::List(items, _) => items.len(),
            Self::Entries(entries) => entries.len(),
            _ => return None,
        })
    }

    /// Returns the items of a list, or `None` for other types.
    pub fn items(&self) -> Option<Result<Vec<Self>, EvalError>> {
        match self {
            Self::Array(items, shape, _) => Some(items.iter().map(|item| Self::bind(item, shape)).collect()),
            Self::List(items, _) => Some(Ok(items.to_vec())),
            _ => None,
        }
    }

    /// Returns a list item by index.
    pub(crate) fn item(&self, at: usize) -> Option<EvalResult<'a>> {
        match self {
            Self::Array(items, shape, _) => items.get(at).map(|item| Self::bind(item, shape)),
            Self::List(items, _) => items.get(at).cloned().map(Ok),
            _ => None,
        }
    }

    /// Returns the entries of a map with escaped field names, or `None` for other types.
    pub fn pairs(&self) -> Option<Result<Vec<(Self, Self)>, EvalError>> {
        match self {
            Self::Dict(map, form) => {
                let pairs = map.iter().filter_map(|(key, value)| {
                    let key = key.as_str();
                    let (name, shape) = match form {
                        ShapeKind::Map(values) => (key, &**values),
                        ShapeKind::Object(fields) => {
                            let field = fields.keyed(key)?;
                            (&*field.name, &*field.shape)
                        }
                        _ => (key, &*ANY),
                    };
                    Some(Self::bind(value, shape).map(|value| (Self::Str(Str::Borrowed(name)), value)))
                });
                Some(pairs.collect())
            }
            Self::Entries(entries) => Some(Ok(entries.to_vec())),
            _ => None,
        }
    }

    /// Looks up a key in a map or object.
    ///
    /// # Errors
    /// If the value is neither.
    pub(crate) fn find(&self, key: &Self) -> Result<Option<Self>, EvalError> {
        match (self, key) {
            (Self::Dict(map, form), Self::Str(name)) => {
                let (value, shape) = match form {
                    ShapeKind::Map(values) => (map.get(name), &**values),
                    ShapeKind::Object(fields) => match fields.find(name) {
                        // A declared field that is null counts as absent.
                        Some(field) => (map.get(&field.key).filter(|value| !value.is_null()), &*field.shape),
                        None => (None, &*ANY),
                    },
                    _ => (map.get(name), &*ANY),
                };
                value.map(|value| Self::bind(value, shape)).transpose()
            }
            (Self::Dict(..), _) => Ok(None),
            (Self::Entries(entries), _) => {
                Ok(entries.iter().find(|(found, _)| found.equals(key)).map(|(_, value)| value.clone()))
            }
            (Self::Scope(scope), Self::Str(name)) => scope.get(name).transpose(),
            _ => Err(EvalError::no_overload()),
        }
    }

    /// Tests equality. Values of different types are unequal, except that numbers compare numerically.
    pub fn equals(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Null, Self::Null) => true,
            (Self::Str(a), Self::Str(b)) => **a == **b,
            (Self::Bool(a), Self::Bool(b)) => a == b,
            (Self::Array(a, _, of), Self::Array(b, _, with)) if of == with && same(a, b) => true,
            (Self::Dict(a, _), Self::Dict(b, _)) if std::ptr::eq(*a, *b) => true,
            (Self::Array(_, _, identity) | Self::List(_, identity), _)
                if **identity != ListIdentity::Place =>
            {
                equal_unordered(self, other, identity)
            }
            (Self::Array(..) | Self::List(..), Self::Array(..) | Self::List(..)) => {
                self.size() == other.size()
                    && (0..self.size().unwrap_or_default()).all(|at| match (self.item(at), other.item(at)) {
                        (Some(Ok(a)), Some(Ok(b))) => a.equals(&b),
                        _ => false,
                    })
            }
            (Self::Dict(a, ShapeKind::Any), Self::Dict(b, ShapeKind::Any)) => {
                a.len() == b.len() && a.iter().eq(b.iter())
            }
            (Self::Dict(..) | Self::Entries(_), Self::Dict(..) | Self::Entries(_)) => {
                let Some(Ok(pairs)) = self.pairs() else { return false };
                self.size() == other.size()
                    && pairs.iter().all(
                        |(key, value)| matches!(other.find(key), Ok(Some(found)) if value.equals(&found)),
                    )
            }
            (Self::Optional(a), Self::Optional(b)) => match (a, b) {
                (Some(a), Some(b)) => a.equals(b),
                (a, b) => a.is_none() && b.is_none(),
            },
            (Self::Type(a), Self::Type(b)) => a == b,
            (Self::Url(a), Self::Url(b)) => a.text == b.text,
            (Self::Ip(a), Self::Ip(b)) => a == b,
            (Self::Cidr(a), Self::Cidr(b)) => a == b,
            (Self::Format(a), Self::Format(b)) => a == b,
            _ => self.compare(other) == Some(Ordering::Equal),
        }
    }

    /// Compares two values, or returns `None` if they are not ordered.
    pub fn compare(&self, other: &Self) -> Option<Ordering> {
        Some(match (self, other) {
            (Self::Int(a), Self::Int(b)) => a.cmp(b),
            (Self::Uint(a), Self::Uint(b)) => a.cmp(b),
            (Self::Int(a), Self::Uint(b)) => i128::from(*a).cmp(&i128::from(*b)),
            (Self::Uint(a), Self::Int(b)) => i128::from(*a).cmp(&i128::from(*b)),
            (Self::Double(a), Self::Double(b)) => return a.partial_cmp(b),
            (Self::Int(a), Self::Double(b)) => return (*a as f64).partial_cmp(b),
            (Self::Uint(a), Self::Double(b)) => return (*a as f64).partial_cmp(b),
            (Self::Double(a), Self::Int(b)) => return a.partial_cmp(&(*b as f64)),
            (Self::Double(a), Self::Uint(b)) => return a.partial_cmp(&(*b as f64)),
            (Self::Str(a), Self::Str(b)) => (**a).cmp(&**b),
            (Self::Bool(a), Self::Bool(b)) => a.cmp(b),
            (Self::Bytes(a), Self::Bytes(b)) => a.cmp(b),
            (Self::Duration(a), Self::Duration(b)) => a.cmp(b),
            (Self::Timestamp(a), Self::Timestamp(b)) => a.cmp(b),
            (Self::Quantity(a), Self::Quantity(b)) => a.cmp(b),
            (Self::Semver(a), Self::Semver(b)) => a.compare(b),
            _ => return None,
        })
    }
}

fn same(a: &[Value], b: &[Value]) -> bool {
    std::ptr::eq(a, b)
}

/// Compares `set` or `map` lists, ignoring order.
fn equal_unordered(list: &Val<'_>, other: &Val<'_>, identity: &ListIdentity) -> bool {
    let (Some(Ok(items)), Some(Ok(others))) = (list.items(), other.items()) else { return false };
    let alike = |a: &Val<'_>, b: &Val<'_>| match identity {
        ListIdentity::Keys(keys) => keys.iter().all(|key| {
            let key = Val::Str(Str::Borrowed(key));
            match (a.find(&key), b.find(&key)) {
                (Ok(Some(a)), Ok(Some(b))) => a.equals(&b),
                (Ok(None), Ok(None)) => true,
                _ => false,
            }
        }),
        _ => a.equals(b),
    };
    items.len() == others.len()
        && others.iter().all(|other| items.iter().any(|item| alike(item, other) && item.equals(other)))
}

fn form_name(form: &ShapeKind) -> &'static str {
    match form {
        ShapeKind::Bool => "bool",
        ShapeKind::Int => "int",
        ShapeKind::Double => "float",
        ShapeKind::List(..) => "an array for the provided schema with type=array",
        ShapeKind::Map(_) | ShapeKind::Object(_) => "a map for the provided schema with type=object",
        _ => "string",
    }
}
