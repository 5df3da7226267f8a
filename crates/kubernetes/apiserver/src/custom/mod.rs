//! Custom resources: schemas, pruning, defaulting, validation and conversion as defined by a CRD.
//!
//! Upstream: `k8s.io/apiextensions-apiserver/pkg/apiserver/customresource_handler.go`.

mod cache;
mod conversion;
mod definition;
mod embedded;
mod formats;
mod lists;
mod metadata;
mod object;
mod path;
mod prune;
mod rules;
mod scale;
mod schema;
mod shape;
mod validate;

pub(crate) use self::cache::{CustomResourceCache, definitions};
pub(crate) use self::conversion::Converter;
pub(crate) use self::definition::{Approval, CrdStrategy, approval};

use self::rules::Rules;
use self::scale::Scale;
use self::schema::Schema;
use crate::decode::error::DecodeError;
use crate::status::StatusError;
use ::api_formats::table::Printer;
use ::object::{FieldSelector, ObjectExt, Text, Time, Value};
use ::schema::{CustomType, Resource, Subresource, TypeRef, Verb, Verbs};

/// One compiled version of a CRD.
#[derive(Debug)]
pub(crate) struct CustomResource {
    /// Its names, scope, verbs and subresources.
    pub resource: Resource,
    /// The warning for clients that use this version.
    pub deprecation: Option<String>,
    /// The time at which the CRD was established.
    pub established: Option<Time>,
    /// The paths of `selectableFields`.
    pub selectable: Vec<Text>,
    /// The printer columns.
    pub printer: Printer,
    /// The same resource in the other versions that are served.
    pub equivalents: Vec<Resource>,
    /// The conversion webhook. Without one, conversion changes only `apiVersion`.
    pub converter: Option<Converter>,
    schema: Schema,
    /// The schema of the storage version, if that is a different version.
    stored: Option<Schema>,
    ty: CustomType,
    rules: Option<Rules>,
    scale: Option<Scale>,
}

impl CustomResource {
    /// Compiles a version of a CRD, or returns `None` if it is not served. `metadata` is the `ObjectMeta`
    /// type.
    pub fn read(definition: &Value, version: &str, metadata: Option<TypeRef<'_>>) -> Option<Self> {
        let spec = &definition["spec"];
        let entry = spec["versions"].items().iter().find(|entry| entry["name"] == *version)?;
        let names = &definition["status"]["acceptedNames"];
        if !is_served(definition, version) {
            return None;
        }

        let text = |value: &Value| value.as_text().cloned().unwrap_or_default();
        let texts = |value: &Value| value.items().iter().map(text).collect::<Vec<Text>>();
        let group = text(&spec["group"]);
        let kind = text(&names["kind"]);

        let subresource = |name: &str, group: &str, version: &str, kind: &str| Subresource {
            name: name.into(),
            group: group.into(),
            version: version.into(),
            kind: kind.into(),
            verbs: [Verb::Get, Verb::Patch, Verb::Update].into_iter().collect(),
        };
        let mut subresources = Vec::new();
        if !entry["subresources"]["status"].is_null() {
            subresources.push(subresource("status", &group, version, &kind));
        }
        if !entry["subresources"]["scale"].is_null() {
            subresources.push(subresource("scale", "autoscaling", "v1", "Scale"));
        }

        let schema = &entry["schema"]["openAPIV3Schema"];
        let read = Schema::read(schema);
        let resource = Resource {
            group: group.clone(),
            version: version.into(),
            kind: kind.clone(),
            plural: text(&names["plural"]),
            singular: text(&names["singular"]),
            short_names: texts(&names["shortNames"]),
            categories: texts(&names["categories"]),
            namespaced: spec["scope"] == "Namespaced",
            verbs: Verbs::ALL,
            subresources,
        };

        let others = spec["versions"].items().iter().map(|other| other["name"].str());
        let others = others.filter(|other| *other != version && is_served(definition, other));
        Some(Self {
            deprecation: deprecation(entry, &group, &kind, spec["versions"].items()),
            established: definition.condition("Established")["lastTransitionTime"].as_time(),
            selectable: entry["selectableFields"]
                .items()
                .iter()
                .map(|field| text(&field["jsonPath"]))
                .collect(),
            printer: Printer::custom(&entry["additionalPrinterColumns"]),
            ty: CustomType::read(&kind, schema, metadata),
            rules: Rules::of(&read, true),
            scale: Scale::read(&entry["subresources"]["scale"]),
            stored: spec["versions"]
                .items()
                .iter()
                .find(|other| other["storage"].bool() && other["name"] != *version)
                .map(|other| Schema::read(&other["schema"]["openAPIV3Schema"])),
            schema: read,
            converter: Converter::read(definition),
            equivalents: others.map(|other| Resource { version: other.into(), ..resource.clone() }).collect(),
            resource,
        })
    }

    pub fn object_type(&self) -> TypeRef<'_> {
        self.ty.ty()
    }

    /// Prunes and defaults an object read from storage with the current schema.
    pub fn completed(&self, object: &Value) -> Value {
        if prune::is_complete(object, &self.schema, true) {
            return object.clone();
        }
        let pruned = prune::prune(object, &self.schema, None, &mut Vec::new());
        pruned.map_or_else(|_| object.clone(), |pruned| prune::default(&pruned, &self.schema))
    }

    /// Prunes an object from a request body and collects the paths of its unknown fields. In a version that the CRD does
    /// not define, every field is unknown.
    pub fn pruned(
        &self,
        object: &Value,
        is_this_version: bool,
        metadata: Option<TypeRef<'_>>,
        unknown: &mut Vec<String>,
    ) -> Result<Value, DecodeError> {
        let empty = Schema::default();
        prune::prune(object, if is_this_version { &self.schema } else { &empty }, metadata, unknown)
    }

    /// Applies the defaults of the schema.
    pub fn with_defaults(&self, object: &Value) -> Value {
        prune::default(object, &self.schema)
    }

    /// Prunes an object for storage, unless a webhook has to convert it first.
    pub fn stored(&self, object: &Value) -> Value {
        if self.converter.is_some() { object.clone() } else { self.pruned_for_storage(object) }
    }

    /// Prunes an object with the schema of the storage version.
    pub fn pruned_for_storage(&self, object: &Value) -> Value {
        let pruned = self.stored.as_ref().map(|schema| prune::prune(object, schema, None, &mut Vec::new()));
        pruned.and_then(Result::ok).unwrap_or_else(|| object.clone())
    }

    /// Checks that a field selector uses only selectable fields.
    ///
    /// # Errors
    /// Status 400 if it does not.
    pub fn check_fields(&self, selector: &FieldSelector) -> Result<(), StatusError> {
        let is_known = |field: &str| {
            matches!(field, "metadata.name" | "metadata.namespace")
                || self.selectable.iter().any(|path| path.strip_prefix('.') == Some(field))
        };
        match selector.requirements().iter().find(|requirement| !is_known(&requirement.field)) {
            Some(unknown) => {
                Err(StatusError::bad_request(format!("field label not supported: {}", unknown.field)))
            }
            None => Ok(()),
        }
    }

    /// Returns the `Scale` of an object.
    ///
    /// # Errors
    /// Status 500 if the object has no desired replica count.
    pub fn scale_of(&self, object: &Value) -> Result<Value, StatusError> {
        self.scale.as_ref().ok_or_else(StatusError::no_such_resource)?.show(object)
    }

    /// Returns the path of the desired replica count, which is empty without a `scale` subresource.
    pub fn replicas_path(&self) -> Vec<&str> {
        self.scale.as_ref().map_or_else(Vec::new, Scale::replicas_path)
    }

    pub fn rescale(&self, object: &mut Value, replicas: i64) {
        if let Some(scale) = &self.scale {
            scale.set(object, replicas);
        }
    }
}

/// Returns whether a CRD serves a version.
fn is_served(definition: &Value, version: &str) -> bool {
    let is = |name: &str| definition.is_condition_true(name);
    let versions = definition["spec"]["versions"].items();
    (is("NamesAccepted") || is("Established"))
        && versions.iter().any(|found| found["name"] == *version && found["served"].bool())
}

/// Returns the warning for a deprecated version.
fn deprecation(version: &Value, group: &str, kind: &str, versions: &[Value]) -> Option<String> {
    if !version["deprecated"].bool() {
        return None;
    }
    if let Some(own) = version["deprecationWarning"].as_str() {
        return Some(own.to_owned());
    }
    let name = version["name"].str();
    let newer = versions
        .iter()
        .filter(|other| other["served"].bool() && !other["deprecated"].bool())
        .map(|other| other["name"].str())
        .max_by_key(|other| ::schema::version_rank(other))
        .filter(|other| ::schema::version_rank(other) > ::schema::version_rank(name));
    let instead = newer.map_or_else(String::new, |newer| format!("; use {group}/{newer} {kind}"));
    Some(format!("{group}/{name} {kind} is deprecated{instead}"))
}
