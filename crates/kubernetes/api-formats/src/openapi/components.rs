//! The schemas that OpenAPI documents reference.
//!
//! Upstream: the generated `zz_generated.openapi.go`, as `kube-openapi` serves it in each version.

use std::borrow::Cow;
use std::collections::BTreeMap;

use object::{Text, Value};
use schema::{
    Field, FieldDescription, Form, ListType, PatchStrategy, Scalar, Schema, TypeDescription, TypeRef,
};

use crate::node::{Fields, Node};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpenApiVersion {
    /// `/openapi/v2`: one document for everything.
    V2,
    /// `/openapi/v3`: a document for each group-version.
    V3,
}

/// Types with a fixed, hand-written schema, by short name.
const KEPT: [(&str, ScalarSchema); 11] = [
    ("api.resource.Quantity", ScalarSchema::Either(["string", "number"], None)),
    ("util.intstr.IntOrString", ScalarSchema::Either(["integer", "string"], Some("int-or-string"))),
    ("meta.v1.Time", ScalarSchema::Formatted("string", "date-time")),
    ("meta.v1.MicroTime", ScalarSchema::Formatted("string", "date-time")),
    ("meta.v1.FieldsV1", ScalarSchema::Object),
    ("meta.v1.Patch", ScalarSchema::Object),
    ("runtime.RawExtension", ScalarSchema::Object),
    ("apiextensions.v1.JSON", ScalarSchema::Anything),
    ("apiextensions.v1.JSONSchemaPropsOrArray", ScalarSchema::Anything),
    ("apiextensions.v1.JSONSchemaPropsOrBool", ScalarSchema::Anything),
    ("apiextensions.v1.JSONSchemaPropsOrStringArray", ScalarSchema::Anything),
];

#[derive(Clone, Copy)]
enum ScalarSchema {
    /// Either of two types. OpenAPI v2 declares a string.
    Either([&'static str; 2], Option<&'static str>),
    Formatted(&'static str, &'static str),
    Object,
    Anything,
}

/// The first minor version that omits the zero-value default of list items.
const ITEMS_WITHOUT_DEFAULTS_SINCE: u8 = 37;

/// The schemas of a document and all schemas they reference, by full name.
pub(crate) struct Components<'a> {
    schema: &'a Schema,
    edition: OpenApiVersion,
    /// The document's group-versions, needed for kinds that exist in each of them, such as `DeleteOptions`.
    group_versions: Vec<[&'a str; 2]>,
    found: BTreeMap<String, Node<'a>>,
    /// Short names of referenced types that are not in `found` yet.
    wanted: Vec<Cow<'a, str>>,
}

impl<'a> Components<'a> {
    pub(crate) fn new(
        schema: &'a Schema,
        edition: OpenApiVersion,
        group_versions: Vec<[&'a str; 2]>,
    ) -> Self {
        Self { schema, edition, group_versions, found: BTreeMap::new(), wanted: Vec::new() }
    }

    /// Returns a reference to a type and adds the type to the document.
    pub(crate) fn refer(&mut self, short_name: Cow<'a, str>) -> Node<'a> {
        let name = full_name(&short_name);
        self.wanted.push(short_name);
        let place =
            if self.edition == OpenApiVersion::V2 { "#/definitions/" } else { "#/components/schemas/" };
        Fields::new().with("$ref", format!("{place}{name}")).into()
    }

    pub(crate) fn edition(&self) -> OpenApiVersion {
        self.edition
    }

    /// Returns a reference with a description.
    pub(crate) fn described_reference(&mut self, short_name: &'a str, text: &'a str) -> Node<'a> {
        self.reference(short_name.into(), Fields::new().with("description", text), None)
    }

    /// Returns the properties `apiVersion` and `kind` that every object has.
    pub(crate) fn type_meta(&self) -> [Node<'a>; 2] {
        let docs = self.schema.descriptions().of_type("core.v1.Pod");
        ["apiVersion", "kind"].map(|name| {
            let text = docs.and_then(|docs| docs.field(name)).map(|field| &*field.text);
            Fields::new().with_some("description", text).with("type", "string").into()
        })
    }

    /// Adds a schema that the caller built.
    pub(crate) fn add(&mut self, name: String, node: Node<'a>) {
        self.found.insert(name, node);
    }

    /// Returns all types by their full names.
    pub(crate) fn finish(mut self) -> Node<'a> {
        while let Some(short_name) = self.wanted.pop() {
            let name = full_name(&short_name);
            if !self.found.contains_key(&name) {
                // Insert a placeholder first, because types can be recursive.
                self.found.insert(name.clone(), Node::Bool(true));
                let node = self.component(&short_name);
                self.found.insert(name, node);
            }
        }
        Node::Map(Fields(self.found.into_iter().map(|(name, node)| (name.into(), node)).collect()))
    }

    fn component(&mut self, short_name: &str) -> Node<'a> {
        let schema = self.schema;
        let docs = schema.descriptions().of_type(short_name);
        let text = docs.map(|docs| &*docs.text).filter(|text| !text.is_empty());
        if let Some((_, kept)) = KEPT.iter().find(|(name, _)| *name == short_name) {
            return self.kept(*kept, text);
        }
        let Some(of) = schema.type_named(short_name) else { return Fields::new().into() };
        let mut required: Vec<&str> =
            of.fields().filter(|field| field.is_required()).map(Field::name).collect();
        if let Some(order) = docs.map(|docs| &docs.required).filter(|order| !order.is_empty()) {
            required = order.iter().map(|name| &**name).collect();
        }
        let properties: Vec<_> =
            of.fields().map(|field| (field.name().into(), self.property(field, docs))).collect();
        Fields::new()
            .with_some("description", text)
            .with("type", "object")
            .with_list("required", required.into_iter().map(Node::from).collect())
            .with_some("properties", Some(Fields(properties)).filter(|properties| !properties.0.is_empty()))
            .with_list("x-kubernetes-group-version-kind", self.kinds(of))
            .with_some("x-kubernetes-map-type", of.is_atomic().then_some("atomic"))
            .with_some(
                "x-kubernetes-unions",
                docs.map(|docs| &docs.unions).filter(|unions| !unions.is_null()),
            )
            .into()
    }

    fn kept(&self, kept: ScalarSchema, text: Option<&'a str>) -> Node<'a> {
        let fields = Fields::new().with_some("description", text);
        let fields = match kept {
            ScalarSchema::Either(_, format) if self.edition == OpenApiVersion::V2 => {
                fields.with("type", "string").with_some("format", format)
            }
            ScalarSchema::Either(types, format) => {
                let one = |name: &'static str| Fields::new().with("type", name).into();
                fields.with_some("format", format).with("oneOf", Node::List(types.map(one).into()))
            }
            ScalarSchema::Formatted(name, format) => fields.with("type", name).with("format", format),
            ScalarSchema::Object => fields.with("type", "object"),
            ScalarSchema::Anything => fields,
        };
        fields.into()
    }

    /// Lists the kinds of a type. Kinds that exist in every group-version are listed for the document's
    /// group-versions.
    fn kinds(&self, of: TypeRef<'a>) -> Vec<Node<'a>> {
        let one = |[group, version, kind]: [&'a str; 3]| -> Node<'a> {
            Fields::new().with("group", group).with("kind", kind).with("version", version).into()
        };
        let Some(common) = of.common_kind() else { return of.kinds().map(one).collect() };
        let mut kinds = vec![["", "v1", common]];
        kinds.extend(self.group_versions.iter().map(|[group, version]| [*group, *version, common]));
        kinds.sort_unstable();
        kinds.dedup();
        kinds.into_iter().map(one).collect()
    }

    fn property(&mut self, field: Field<'a>, owner: Option<&'a TypeDescription>) -> Node<'a> {
        let docs = owner.and_then(|owner| owner.field(field.name()));
        let empty = docs.is_some_and(|docs| docs.defaults_to_empty);
        let default = match field.default() {
            Some(default) => Some(Node::Tree(default.clone())),
            None => empty.then(|| Fields::new().into()),
        };
        let text = docs.map(|docs| &*docs.text).filter(|text| !text.is_empty());
        let fields = self.shape(field.ty(), text, default, field.enum_values(), docs);
        let Node::Map(fields) = fields else { return fields };
        let declared = |mark: fn(&FieldDescription) -> bool| docs.is_some_and(mark);
        let list_type = match field.list_type() {
            ListType::Set => Some("set"),
            ListType::Map => Some("map"),
            ListType::Atomic => declared(|docs| docs.declared_atomic).then_some("atomic"),
        };
        let atomic = field.ty().is_atomic() && !self.is_atomic_itself(field.ty());
        let map_type = if atomic {
            Some("atomic")
        } else {
            declared(|docs| docs.declared_granular).then_some("granular")
        };
        fields
            .with_list(
                "x-kubernetes-list-map-keys",
                field.map_keys().iter().map(|key| Node::from(&**key)).collect(),
            )
            .with_some("x-kubernetes-list-type", list_type)
            .with_some("x-kubernetes-map-type", map_type)
            .with_some("x-kubernetes-patch-merge-key", field.merge_key())
            .with_some("x-kubernetes-patch-strategy", strategy(field.patch_strategy()))
            .into()
    }

    /// Returns whether the type itself is atomic, regardless of the field that uses it.
    fn is_atomic_itself(&self, of: TypeRef<'a>) -> bool {
        of.name().and_then(|name| self.schema.type_named(name)).is_some_and(TypeRef::is_atomic)
    }

    fn shape(
        &mut self,
        of: TypeRef<'a>,
        text: Option<&'a str>,
        default: Option<Node<'a>>,
        values: &'a [Text],
        docs: Option<&'a FieldDescription>,
    ) -> Node<'a> {
        let default = default.filter(|_| self.edition == OpenApiVersion::V3);
        let fields = Fields::new().with_some("description", text);
        let allowed = || values.iter().map(|value| Node::from(&**value)).collect();

        let fields = match of.form() {
            Form::List(items) => {
                let default = self.default_of_items(items);
                let items = self.shape(items, None, default, values, docs);
                fields.with("type", "array").with("items", items)
            }
            Form::Map(items) => {
                let default = self.default_of_items(items);
                let items = self.shape(items, None, default, values, docs);
                fields.with("type", "object").with("additionalProperties", items)
            }
            Form::Scalar(scalar) => match plain(scalar) {
                Some((name, format)) => fields
                    .with("type", name)
                    .with_some("format", format)
                    .with_some("default", default)
                    .with_list("enum", allowed()),
                None => match referred(scalar, docs) {
                    Some(name) => return self.reference(name.into(), fields, default),
                    None => fields.with("type", "object"),
                },
            },
            Form::Object => {
                let name = of.name().unwrap_or_default();
                return self.reference(name.into(), fields, default);
            }
        };

        fields.into()
    }

    /// Returns a reference. OpenAPI v3 allows no siblings of `$ref`, so there it is wrapped.
    fn reference(&mut self, name: Cow<'a, str>, fields: Fields<'a>, default: Option<Node<'a>>) -> Node<'a> {
        let reference = self.refer(name);
        let fields = fields.with_some("default", default);
        match reference {
            reference if fields.0.is_empty() => reference,
            Node::Map(Fields(mut reference)) if self.edition == OpenApiVersion::V2 => {
                let mut fields = fields;
                fields.0.append(&mut reference);
                fields.into()
            }
            reference => fields.with("allOf", vec![reference]).into(),
        }
    }

    fn default_of_items(&self, items: TypeRef<'a>) -> Option<Node<'a>> {
        if self.schema.version().minor() >= ITEMS_WITHOUT_DEFAULTS_SINCE {
            return None;
        }
        match items.form() {
            Form::Object => Some(Fields::new().into()),
            Form::Scalar(Scalar::String) => Some("".into()),
            Form::Scalar(Scalar::Int32 | Scalar::Int64) => Some(Node::Int(0)),
            Form::Scalar(Scalar::Boolean) => Some(false.into()),
            _ => None,
        }
    }
}

/// Returns the type and format of a scalar that has no named schema.
fn plain(scalar: Scalar) -> Option<(&'static str, Option<&'static str>)> {
    Some(match scalar {
        Scalar::String => ("string", None),
        Scalar::Int32 => ("integer", Some("int32")),
        Scalar::Int64 => ("integer", Some("int64")),
        Scalar::Double => ("number", Some("double")),
        Scalar::Boolean => ("boolean", None),
        Scalar::Byte => ("string", Some("byte")),
        _ => return None,
    })
}

/// Returns the short name of a scalar's named schema.
fn referred(scalar: Scalar, docs: Option<&FieldDescription>) -> Option<&str> {
    match scalar {
        Scalar::Quantity => Some("api.resource.Quantity"),
        Scalar::IntOrString => Some("util.intstr.IntOrString"),
        Scalar::Time => Some("meta.v1.Time"),
        Scalar::MicroTime => Some("meta.v1.MicroTime"),
        _ => docs.and_then(|docs| docs.kept_as.as_deref()),
    }
}

fn strategy(strategy: PatchStrategy) -> Option<String> {
    let words =
        [(strategy.merge, "merge"), (strategy.retain_keys, "retainKeys"), (strategy.replace, "replace")];
    let words: Vec<&str> = words.into_iter().filter(|(on, _)| *on).map(|(_, word)| word).collect();
    (!words.is_empty()).then(|| words.join(","))
}

/// Returns the name of a type in OpenAPI documents.
pub(crate) fn full_name(short_name: &str) -> String {
    if let Some(whole) = short_name.strip_prefix(WHOLE) {
        return whole.to_owned();
    }
    let place = match short_name.split_once('.').map_or(short_name, |(first, _)| first) {
        "meta" => "apimachinery.pkg.apis",
        "api" | "runtime" | "util" | "version" => "apimachinery.pkg",
        "apiextensions" => "apiextensions-apiserver.pkg.apis",
        "apiregistration" => "kube-aggregator.pkg.apis",
        _ => "api",
    };
    format!("io.k8s.{place}.{short_name}")
}

/// The prefix of names that are already fully qualified, such as those of custom resources.
pub(crate) const WHOLE: char = '=';

impl<'a> From<&'a Value> for Node<'a> {
    fn from(tree: &'a Value) -> Self {
        Self::Tree(tree.clone())
    }
}
