//! Types of custom resources, built from CRD schemas.
//!
//! They have the same representation as built-in types, so code that merges, applies or prints objects
//! handles both alike.

use crate::types::{
    Field, FieldData, Form, GoField, ListType, ObjectData, PatchStrategy, Scalar, Shape, TypeGraph, TypeRef,
};
use object::{Key, OrderBy, Text, Value};
use std::cmp::Reverse;

/// The maximum schema depth. Deeper values are untyped.
const DEPTH_MAX: usize = 64;

/// The type of a custom resource's objects.
#[derive(Debug)]
pub struct CustomType {
    graph: TypeGraph,
    root: Shape,
}

impl CustomType {
    /// Builds the type from a version's `openAPIV3Schema`. `metadata` is the built-in `ObjectMeta` type.
    pub fn read(kind: &str, schema: &Value, metadata: Option<TypeRef<'_>>) -> Self {
        let mut builder = TypeBuilder::default();
        let own = metadata.map_or(Shape::Scalar(Scalar::Raw), |metadata| builder.copy(metadata));
        let root = builder.object(schema, kind, Some(own), 0);
        Self { graph: TypeGraph { objects: builder.objects, ..TypeGraph::default() }, root }
    }

    pub fn ty(&self) -> TypeRef<'_> {
        TypeRef::new(&self.graph, &self.root)
    }
}

#[derive(Default)]
struct TypeBuilder {
    objects: Vec<ObjectData>,
    /// The names of copied built-in types, with the indexes of their copies.
    copied: Vec<(Text, usize)>,
}

impl TypeBuilder {
    /// Copies a built-in type and all types that it references.
    fn copy(&mut self, ty: TypeRef<'_>) -> Shape {
        match ty.form() {
            Form::Scalar(scalar) => Shape::Scalar(scalar),
            Form::List(items) => Shape::List {
                items: Box::new(self.copy(items)),
                list_type: ty.list_type(),
                keys: ty.map_keys().to_vec(),
            },
            Form::Map(values) => Shape::Map { values: Box::new(self.copy(values)), atomic: ty.is_atomic() },
            Form::Object => {
                let name = ty.name().unwrap_or_default();
                if let Some((_, index)) = self.copied.iter().find(|(copied, _)| **copied == *name) {
                    return Shape::Object { index: *index, atomic: false };
                }
                let index = self.objects.len();
                self.copied.push((name.into(), index));
                self.objects.push(ObjectData {
                    name: name.into(),
                    atomic: ty.is_atomic(),
                    open: ty.preserves_unknown_fields(),
                    named_order: ty.named_order().to_vec(),
                    ..ObjectData::default()
                });
                let fields: Vec<FieldData> = ty.fields().map(|field| self.copy_field(field)).collect();
                self.objects[index].set_fields(fields);
                Shape::Object { index, atomic: false }
            }
        }
    }

    fn copy_field(&mut self, field: Field<'_>) -> FieldData {
        FieldData {
            name: field.key().clone(),
            shape: self.copy(field.ty()),
            required: field.is_required(),
            patch: field.patch_strategy(),
            merge_key: field.merge_key().map(Text::from),
            default: field.default().cloned(),
            enum_values: field.enum_values().to_vec(),
            go: field.go_field().clone(),
        }
    }

    /// Builds an object type. `metadata` is set for full resources, which also get the standard top-level
    /// fields.
    fn object(&mut self, schema: &Value, name: &str, metadata: Option<Shape>, depth: usize) -> Shape {
        let required = schema["required"].items();
        let mut fields: Vec<FieldData> = Vec::new();
        let whole = metadata.is_some();
        for (key, property) in schema["properties"].entries() {
            if whole && matches!(key.as_str(), "apiVersion" | "kind" | "metadata") {
                continue;
            }
            let allowed = property["enum"].items().iter().filter_map(Value::as_text).cloned().collect();
            fields.push(FieldData {
                name: key.clone(),
                shape: self.shape(property, &format!("{name}.{key}"), depth + 1),
                required: required.iter().any(|name| *name == key.as_str()),
                patch: PatchStrategy::default(),
                merge_key: None,
                default: property.get("default").cloned(),
                enum_values: allowed,
                go: GoField::default(),
            });
        }
        if let Some(metadata) = metadata {
            fields.push(plain("metadata", metadata));
            fields.push(plain("apiVersion", Shape::Scalar(Scalar::String)));
            fields.push(plain("kind", Shape::Scalar(Scalar::String)));
        }
        fields.order_by(|a, b| a.name.cmp(&b.name));
        let open = schema["x-kubernetes-preserve-unknown-fields"].bool();
        let atomic = schema["x-kubernetes-map-type"] == "atomic";
        let index = self.objects.len();
        let mut object = ObjectData { name: name.into(), atomic, open, ..ObjectData::default() };
        object.set_fields(fields);
        self.objects.push(object);
        Shape::Object { index, atomic: false }
    }

    fn shape(&mut self, schema: &Value, name: &str, depth: usize) -> Shape {
        if schema["x-kubernetes-int-or-string"].bool() {
            return Shape::Scalar(Scalar::IntOrString);
        }
        if depth > DEPTH_MAX {
            return Shape::Scalar(Scalar::Any);
        }
        let additional = &schema["additionalProperties"];
        Shape::Scalar(match schema["type"].str() {
            "string" => Scalar::String,
            "integer" if schema["format"] == "int32" => Scalar::Int32,
            "integer" => Scalar::Int64,
            "number" => Scalar::Double,
            "boolean" => Scalar::Boolean,
            "array" => {
                let items = Box::new(self.shape(&schema["items"], name, depth + 1));
                let keys = schema["x-kubernetes-list-map-keys"].items().iter().filter_map(Value::as_text);
                let list_type = match schema["x-kubernetes-list-type"].str() {
                    "set" => ListType::Set,
                    "map" => ListType::Map,
                    _ => ListType::Atomic,
                };
                return Shape::List { items, list_type, keys: keys.cloned().collect() };
            }
            "object" if additional.as_map().is_some() => {
                let values = Box::new(self.shape(additional, name, depth + 1));
                return Shape::Map { values, atomic: schema["x-kubernetes-map-type"] == "atomic" };
            }
            "object" => return self.object(schema, name, None, depth),
            _ => Scalar::Any,
        })
    }
}

fn plain(name: &str, shape: Shape) -> FieldData {
    FieldData {
        name: Key::new(name),
        shape,
        required: false,
        patch: PatchStrategy::default(),
        merge_key: None,
        default: None,
        enum_values: Vec::new(),
        go: GoField::default(),
    }
}

/// Ranks an API version: stable above beta above alpha, newer above older, and all of these above other
/// names.
///
/// Upstream: `CompareKubeAwareVersionStrings` in `k8s.io/apimachinery/pkg/version/helpers.go`.
pub fn version_rank(version: &str) -> (u8, u64, u64, Reverse<&str>) {
    let number = |digits: &str| {
        let is_number = digits.starts_with(|first: char| matches!(first, '1'..='9'));
        if is_number && digits.bytes().all(|byte| byte.is_ascii_digit()) { digits.parse().ok() } else { None }
    };
    let parts = version.strip_prefix('v').and_then(|rest| {
        let staged = [("beta", 2), ("alpha", 1)].into_iter().find_map(|(word, stage)| {
            rest.split_once(word).map(|(major, minor)| (stage, number(major), number(minor)))
        });
        let (stage, major, minor) = staged.unwrap_or((3, number(rest), Some(0)));
        Some((stage, major?, minor?))
    });
    parts.map_or((0, 0, 0, Reverse(version)), |(stage, major, minor)| (stage, major, minor, Reverse("")))
}

#[cfg(test)]
mod tests {
    use super::CustomType;
    use crate::{KubernetesVersion, ListType, Scalar, Schema};
    use object::value;

    #[test]
    fn custom_types_look_like_built_in_ones() {
        let schema = value!({"type": "object", "properties": {"spec": {"type": "object", "required": ["size"],
            "x-kubernetes-preserve-unknown-fields": true, "properties": {
                "size": {"type": "integer", "format": "int32"},
                "port": {"x-kubernetes-int-or-string": true},
                "labels": {"type": "object", "additionalProperties": {"type": "string"}},
                "bells": {"type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["id"],
                          "items": {"type": "object", "properties": {"id": {"type": "string"}}}},
        }}}});
        let metadata = Schema::for_version(KubernetesVersion::V1_36).type_named("meta.v1.ObjectMeta");
        let custom = CustomType::read("Goat", &schema, metadata);
        let ty = custom.ty();
        let scalar = |path: &[&str]| ty.at(path).and_then(|ty| ty.scalar());
        assert_eq!(scalar(&["spec", "size"]), Some(Scalar::Int32));
        assert_eq!(scalar(&["spec", "port"]), Some(Scalar::IntOrString));
        assert_eq!(scalar(&["spec", "labels", "any"]), Some(Scalar::String));
        assert_eq!(scalar(&["metadata", "ownerReferences", "0", "uid"]), Some(Scalar::String));
        let bells = ty.at(&["spec", "bells"]).expect("a field");
        assert_eq!((bells.list_type(), &*bells.map_keys()[0]), (ListType::Map, "id"));
        assert!(ty.at(&["spec"]).is_some_and(|spec| spec.preserves_unknown_fields()));
        assert!(!ty.preserves_unknown_fields());
    }
}
