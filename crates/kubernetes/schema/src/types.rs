//! The types of objects: fields, lists, maps, and how each is merged and defaulted.

use object::{Key, Map, OrderBy, Text, Value};
use std::borrow::Cow;
use std::sync::OnceLock;

/// A type within the graph of one release.
#[derive(Clone, Copy)]
pub struct TypeRef<'a> {
    graph: &'a TypeGraph,
    shape: &'a Shape,
}

/// The structure of a type.
#[derive(Clone, Copy, Debug)]
pub enum Form<'a> {
    Scalar(Scalar),
    /// An object with known fields.
    Object,
    /// A list of items of one type.
    List(TypeRef<'a>),
    /// A map from strings to values of one type.
    Map(TypeRef<'a>),
}

/// A leaf type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scalar {
    String,
    Int32,
    Int64,
    /// A floating-point number.
    Double,
    Boolean,
    /// Bytes, as a base64 string.
    Byte,
    /// A quantity such as `500m` or `1Gi`, as a string or a number.
    Quantity,
    /// An integer, or a string such as `25%`.
    IntOrString,
    /// An RFC 3339 time with second precision.
    Time,
    /// An RFC 3339 time with microsecond precision.
    MicroTime,
    /// An object whose fields are unknown and preserved, such as an embedded object.
    Raw,
    /// Any JSON value.
    Any,
}

impl Scalar {
    fn go_type(self) -> &'static str {
        match self {
            Self::String => "string",
            Self::Int32 => "int32",
            Self::Int64 => "int64",
            Self::Double => "float64",
            Self::Boolean => "bool",
            Self::Byte => "[]uint8",
            Self::Quantity => "resource.Quantity",
            Self::IntOrString => "intstr.IntOrString",
            Self::Time => "v1.Time",
            Self::MicroTime => "v1.MicroTime",
            Self::Raw => "runtime.RawExtension",
            Self::Any => "v1.JSON",
        }
    }
}

/// How a list is merged when several managers own parts of it (`x-kubernetes-list-type`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ListType {
    /// The list is replaced as a whole. This is the default.
    #[default]
    Atomic,
    /// The items are unique scalars.
    Set,
    /// Its items are objects, identified by the fields of [`TypeRef::map_keys`].
    Map,
}

/// How strategic merge patch treats a field (`x-kubernetes-patch-strategy`).
///
/// By default, objects are merged and lists are replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PatchStrategy {
    /// A list is merged: by [`Field::merge_key`] if its items are objects, as a set otherwise.
    pub merge: bool,
    /// Fields of the object, or of the list's items, that the patch's `$retainKeys` does not name are dropped.
    pub retain_keys: bool,
    /// An object is replaced whole.
    pub replace: bool,
}

/// A field of an object type.
#[derive(Clone, Copy)]
pub struct Field<'a> {
    graph: &'a TypeGraph,
    data: &'a FieldData,
}

impl<'a> TypeRef<'a> {
    pub(crate) fn new(graph: &'a TypeGraph, shape: &'a Shape) -> Self {
        Self { graph, shape }
    }

    #[inline]
    pub fn form(self) -> Form<'a> {
        match self.shape {
            Shape::Scalar(scalar) => Form::Scalar(*scalar),
            Shape::Object { .. } => Form::Object,
            Shape::List { items, .. } => Form::List(self.to(items)),
            Shape::Map { values, .. } => Form::Map(self.to(values)),
        }
    }

    #[inline]
    fn to(self, shape: &'a Shape) -> Self {
        Self { graph: self.graph, shape }
    }

    #[inline]
    fn object(self) -> Option<&'a ObjectData> {
        match self.shape {
            Shape::Object { index, .. } => Some(&self.graph.objects[*index]),
            _ => None,
        }
    }

    /// Finds another object type of the same release by its name, such as `meta.v1.ObjectMeta`.
    pub fn sibling(self, name: &str) -> Option<Self> {
        self.graph.named(name)
    }

    /// Returns an object type's short name, such as `core.v1.PodSpec` or `meta.v1.ObjectMeta`.
    pub fn name(self) -> Option<&'a str> {
        self.object().map(|object| &*object.name)
    }

    /// Returns the JSON of the type's Go zero value. For an object, it contains the fields that are never
    /// omitted.
    pub fn zero(self) -> Value {
        match self.form() {
            Form::Object => {
                let written = self.fields().filter(|field| field.is_always_written());
                written.map(|field| (field.key().clone(), field.zero())).collect()
            }
            Form::List(_) | Form::Map(_) => Value::Null,
            Form::Scalar(scalar) => match scalar {
                Scalar::String | Scalar::Byte => Value::from(""),
                Scalar::Int32 | Scalar::Int64 | Scalar::Double | Scalar::IntOrString => Value::from(0),
                Scalar::Boolean => Value::from(false),
                Scalar::Quantity => Value::from("0"),
                Scalar::Time | Scalar::MicroTime | Scalar::Raw | Scalar::Any => Value::Null,
            },
        }
    }

    /// Returns the Go type name for messages, derived from the shape. A named string type appears as
    /// `string`.
    pub fn go_type(self) -> Cow<'a, str> {
        let name = match self.form() {
            Form::List(items) => return Cow::Owned(format!("[]{}", items.go_type())),
            Form::Map(values) => return Cow::Owned(format!("map[string]{}", values.go_type())),
            Form::Object => {
                let name = self.name().unwrap_or_default();
                name.split_once('.').map_or(name, |(_, rest)| rest)
            }
            Form::Scalar(scalar) => scalar.go_type(),
        };
        Cow::Borrowed(name)
    }

    /// Lists the kinds (group, version, kind) of this type, in order. Most types have one or none.
    pub fn kinds(self) -> impl Iterator<Item = [&'a str; 3]> {
        let index = self.object_index();
        let of_type = self.graph.kinds.iter().filter(move |(_, known)| index == Some(*known));
        of_type.map(|(names, _)| names.each_ref().map(|name| &**name))
    }

    /// Returns the kind of this type if every group-version has it, such as `DeleteOptions`.
    pub fn common_kind(self) -> Option<&'a str> {
        let index = self.object_index()?;
        let is_it = |shape: &Shape| matches!(shape, Shape::Object { index: known, .. } if *known == index);
        self.graph.common_kinds.iter().find(|(_, shape)| is_it(shape)).map(|(kind, _)| &**kind)
    }

    fn object_index(self) -> Option<usize> {
        match self.shape {
            Shape::Object { index, .. } => Some(*index),
            _ => None,
        }
    }

    #[inline]
    pub fn scalar(self) -> Option<Scalar> {
        match self.shape {
            Shape::Scalar(scalar) => Some(*scalar),
            _ => None,
        }
    }

    /// Finds a field of an object type.
    pub fn field(self, name: &str) -> Option<Field<'a>> {
        let object = self.object()?;
        let found = object.index().positions.get(name)?.int();
        Some(Field { graph: self.graph, data: &object.fields[found as usize] })
    }

    /// Lists the fields that Go's encoder [always writes](Field::is_always_written), sorted by name.
    #[inline]
    pub fn always_written_fields(self) -> impl Iterator<Item = Field<'a>> {
        let (positions, fields) = self
            .object()
            .map_or((&[][..], &[][..]), |object| (&object.index().always_written, &object.fields));
        positions.iter().map(move |at| Field { graph: self.graph, data: &fields[*at] })
    }

    /// Lists the fields of an object type, sorted by name. Other types have none.
    #[inline]
    pub fn fields(self) -> impl ExactSizeIterator<Item = Field<'a>> {
        let fields = self.object().map_or(&[][..], |object| &object.fields);
        fields.iter().map(move |data| Field { graph: self.graph, data })
    }

    pub(crate) fn named_order(self) -> &'a [Text] {
        self.object().map_or(&[], |object| &object.named_order)
    }

    /// Lists the fields of an object type in the order in which Go's encoder writes them.
    pub fn written_fields(self) -> impl ExactSizeIterator<Item = Field<'a>> {
        let object = self.object();
        let order = object.map_or(&[][..], |object| &object.order);
        let fields = object.map_or(&[][..], |object| &object.fields);
        order.iter().map(move |at| Field { graph: self.graph, data: &fields[*at] })
    }

    /// Returns the type of a list's items.
    pub fn items(self) -> Option<Self> {
        match self.form() {
            Form::List(items) => Some(items),
            _ => None,
        }
    }

    /// Returns the type of a map's values.
    pub fn values(self) -> Option<Self> {
        match self.form() {
            Form::Map(values) => Some(values),
            _ => None,
        }
    }

    /// Follows a path. In an object, a segment names a field. In a list or map, any segment selects the
    /// element type.
    pub fn at(self, path: &[&str]) -> Option<Self> {
        path.iter().try_fold(self, |at, part| match at.form() {
            Form::List(inner) | Form::Map(inner) => Some(inner),
            Form::Object => at.field(part).map(Field::ty),
            Form::Scalar(_) => None,
        })
    }

    /// Returns whether an object or a map is replaced whole when several managers own it
    /// (`x-kubernetes-map-type: atomic`).
    pub fn is_atomic(self) -> bool {
        match self.shape {
            Shape::Object { index, atomic } => *atomic || self.graph.objects[*index].atomic,
            Shape::Map { atomic, .. } => *atomic,
            Shape::Scalar(_) | Shape::List { .. } => false,
        }
    }

    /// Returns how a list is merged. Other types are reported as atomic.
    pub fn list_type(self) -> ListType {
        match self.shape {
            Shape::List { list_type, .. } => *list_type,
            _ => ListType::Atomic,
        }
    }

    /// Returns the key fields of a list of type [`ListType::Map`].
    pub fn map_keys(self) -> &'a [Text] {
        match self.shape {
            Shape::List { keys, .. } => keys,
            _ => &[],
        }
    }

    /// Returns whether unknown fields are preserved (`x-kubernetes-preserve-unknown-fields`). A custom
    /// resource may also declare fields there.
    pub fn preserves_unknown_fields(self) -> bool {
        matches!(self.scalar(), Some(Scalar::Raw | Scalar::Any)) || self.keeps_unknown_fields()
    }

    /// Returns whether an object may have undeclared fields.
    pub fn keeps_unknown_fields(self) -> bool {
        self.object().is_some_and(|object| object.open)
    }
}

impl<'a> Field<'a> {
    #[inline]
    pub fn name(self) -> &'a str {
        self.data.name.as_str()
    }

    /// Returns the field's name as a map key.
    #[inline]
    pub fn key(self) -> &'a Key {
        &self.data.name
    }

    #[inline]
    pub fn ty(self) -> TypeRef<'a> {
        TypeRef { graph: self.graph, shape: &self.data.shape }
    }

    /// Returns whether upstream's OpenAPI marks the field as required. Validation requires more fields, but
    /// not those with defaults.
    pub fn is_required(self) -> bool {
        self.data.required
    }

    /// Returns the default in upstream's OpenAPI. Most defaults are implemented in code and are not listed
    /// there.
    ///
    /// Fields that Go's encoder never omits default to their zero value: `""`, `0` or `false`. The `{}`
    /// default of objects is not recorded.
    pub fn default(self) -> Option<&'a Value> {
        self.data.default.as_ref()
    }

    /// Lists the values that upstream declares for the field, or for the items of a list; empty if any are allowed.
    pub fn enum_values(self) -> &'a [Text] {
        &self.data.enum_values
    }

    /// Returns how strategic merge patch treats the field.
    pub fn patch_strategy(self) -> PatchStrategy {
        self.data.patch
    }

    /// Returns the merge key by which strategic merge patch identifies list items.
    pub fn merge_key(self) -> Option<&'a str> {
        self.data.merge_key.as_deref()
    }

    pub(crate) fn go_field(self) -> &'a GoField {
        &self.data.go
    }

    /// Returns whether the Go field is a pointer, so that its zero value differs from unset.
    #[inline]
    pub fn is_pointer(self) -> bool {
        self.data.go.pointer
    }

    /// Returns the JSON that Go writes for the unset field, or would write if it did not omit it.
    pub fn zero(self) -> Value {
        if self.is_pointer() { Value::Null } else { self.ty().zero() }
    }

    /// Returns whether Go's encoder writes the field even if it is zero or unset.
    #[inline]
    pub fn is_always_written(self) -> bool {
        self.data.go.kept
    }

    /// Returns the Go type name for messages, such as `[]v1.Container`. For a pointer, returns the target
    /// type.
    pub fn go_type(self) -> Cow<'a, str> {
        self.data.go.ty.as_deref().map_or_else(|| self.ty().go_type(), Cow::Borrowed)
    }

    /// Returns the protobuf field numbers that lead to the field: usually one, two for a field in an embedded
    /// message, and none if the field is not serialized.
    pub fn numbers(self) -> &'a [u32] {
        &self.data.go.numbers
    }

    /// Returns how server-side apply merges the field, if it is a list.
    pub fn list_type(self) -> ListType {
        self.ty().list_type()
    }

    /// Returns the key fields by which server-side apply identifies list items.
    pub fn map_keys(self) -> &'a [Text] {
        self.ty().map_keys()
    }
}

impl std::fmt::Debug for TypeRef<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.form() {
            Form::Scalar(scalar) => write!(f, "{scalar:?}"),
            Form::Object => f.write_str(self.name().unwrap_or_default()),
            Form::List(items) => write!(f, "[{items:?}]"),
            Form::Map(values) => write!(f, "{{{values:?}}}"),
        }
    }
}

impl std::fmt::Debug for Field<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {:?}", self.name(), self.ty())
    }
}

/// The object types of a release, which refer to each other by index, and their kinds.
#[derive(Debug, Default)]
pub(crate) struct TypeGraph {
    /// Sorted by name.
    pub(crate) objects: Vec<ObjectData>,
    /// Group, version and kind with the index of the object type, in order.
    pub(crate) kinds: Vec<([Text; 3], usize)>,
    /// Kinds of every group-version, such as `DeleteOptions`.
    pub(crate) common_kinds: Vec<(Text, Shape)>,
    /// One shape per object type, indexed by `kinds`.
    pub(crate) shapes: Vec<Shape>,
}

#[derive(Debug, Default)]
pub(crate) struct ObjectData {
    pub(crate) name: Text,
    pub(crate) atomic: bool,
    /// Whether undeclared fields are allowed.
    pub(crate) open: bool,
    /// Sorted by name.
    pub(crate) fields: Vec<FieldData>,
    /// The field indexes in Go's serialization order.
    pub(crate) order: Vec<usize>,
    /// The serialization order by name, if it differs from the order of the protobuf numbers.
    pub(crate) named_order: Vec<Text>,
    /// Built on first use, because a process needs few of the types.
    pub(crate) index: OnceLock<FieldIndex>,
}

/// Positions in [`ObjectData::fields`]. Decoding reads these instead of all the fields.
#[derive(Debug)]
pub(crate) struct FieldIndex {
    /// By name.
    positions: Map,
    always_written: Vec<usize>,
}

impl ObjectData {
    #[inline]
    fn index(&self) -> &FieldIndex {
        self.index.get_or_init(|| FieldIndex {
            positions: self
                .fields
                .iter()
                .enumerate()
                .map(|(at, field)| (field.name.clone(), at.into()))
                .collect(),
            always_written: (0..self.fields.len()).filter(|at| self.fields[*at].go.kept).collect(),
        })
    }

    /// Sets the fields, which must be sorted by name, and computes Go's serialization order from
    /// `named_order` or else from the protobuf numbers.
    pub(crate) fn set_fields(&mut self, fields: Vec<FieldData>) {
        self.order = (0..fields.len()).collect();
        let named = &self.named_order;
        if named.is_empty() {
            self.order.order_by_key(|at| (&fields[*at].go.numbers, fields[*at].name.as_str() != "kind"));
        } else {
            let place = |field: &FieldData| named.iter().position(|name| **name == *field.name.as_str());
            self.order.order_by_key(|at| place(&fields[*at]));
        }
        self.fields = fields;
        self.index.take();
    }
}

#[derive(Debug)]
pub(crate) enum Shape {
    Scalar(Scalar),
    Object { index: usize, atomic: bool },
    List { items: Box<Shape>, list_type: ListType, keys: Vec<Text> },
    Map { values: Box<Shape>, atomic: bool },
}

#[derive(Debug)]
pub(crate) struct FieldData {
    pub(crate) name: Key,
    pub(crate) shape: Shape,
    pub(crate) required: bool,
    pub(crate) patch: PatchStrategy,
    pub(crate) merge_key: Option<Text>,
    pub(crate) default: Option<Value>,
    pub(crate) enum_values: Vec<Text>,
    pub(crate) go: GoField,
}

/// Information from the field's Go declaration.
#[derive(Clone, Debug, Default)]
pub(crate) struct GoField {
    pub(crate) pointer: bool,
    pub(crate) kept: bool,
    /// The Go type name, if it cannot be derived from the shape.
    pub(crate) ty: Option<Text>,
    pub(crate) numbers: Vec<u32>,
}

impl TypeGraph {
    /// Finds the type of a kind.
    pub(crate) fn kind(&self, wanted: [&str; 3]) -> Option<TypeRef<'_>> {
        let compare = |(names, _): &([Text; 3], usize)| names.each_ref().map(|name| &**name).cmp(&wanted);
        let found = self.kinds.binary_search_by(compare).ok();
        let shape = match found {
            Some(found) => &self.shapes[self.kinds[found].1],
            None => &self.common_kinds.iter().find(|(kind, _)| **kind == *wanted[2])?.1,
        };
        Some(TypeRef { graph: self, shape })
    }

    /// Finds an object type by its name.
    pub(crate) fn named(&self, name: &str) -> Option<TypeRef<'_>> {
        let found = self.objects.binary_search_by(|object| (*object.name).cmp(name)).ok()?;
        Some(TypeRef { graph: self, shape: &self.shapes[found] })
    }
}
