//! Decodes a request body as an object of the requested kind.

use crate::call::Call;
use crate::decode::conform::{Normalizer, WrongType};
use crate::decode::document::Node;
use crate::decode::error::{DecodeError, StrictError};
use crate::decode::{diagnose, former_groups};
use crate::driver::Driver;
use crate::status::StatusError;
use api::{BodySource, Options};
use object::{ObjectExt, Value, value};
use schema::{Schema, TypeRef, split_api_version};

/// How to handle unknown and duplicate fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FieldValidation {
    Ignore,
    Warn,
    Strict,
}

impl FieldValidation {
    pub fn of(options: &Options) -> Self {
        match &*options.field_validation {
            "Ignore" => Self::Ignore,
            "Strict" => Self::Strict,
            _ => Self::Warn,
        }
    }
}

/// A parsed body that is not yet decoded as its type.
pub(super) struct RawObject<'a> {
    pub tree: &'a Value,
    /// Returns the body with its original field order. Only needed to report errors.
    pub document: &'a dyn Fn() -> Node,
    /// Whether the body has a duplicate field.
    pub repeats: bool,
    /// Strict errors found while parsing.
    pub strict_errors: Vec<StrictError>,
}

/// The expected type of a request body: the resource's kind, or that of a subresource such as `scale`.
#[derive(Clone, Copy)]
pub(crate) struct BodyType<'a> {
    pub group: &'a str,
    pub version: &'a str,
    pub kind: &'a str,
    /// `None` if the kind has no built-in schema.
    pub ty: Option<TypeRef<'a>>,
}

/// Why a request body was rejected.
pub(crate) enum BodyError {
    /// The body names a kind but cannot be decoded. Patch and apply report `source` in their own words.
    Undecodable { kind: String, version: String, expected_kind: String, source: Box<DecodeError> },
    /// An error that all verbs report in the same way.
    Status(StatusError),
}

impl From<StatusError> for BodyError {
    fn from(status: StatusError) -> Self {
        Self::Status(status)
    }
}

impl From<BodyError> for StatusError {
    fn from(error: BodyError) -> Self {
        match error {
            BodyError::Undecodable { kind, version, expected_kind, source } => Self::bad_request(format!(
                "{kind} in version {version:?} cannot be handled as a {expected_kind}: {source}"
            )),
            BodyError::Status(status) => status,
        }
    }
}

impl<D: Driver> Call<'_, D> {
    pub fn target(&self) -> BodyType<'_> {
        let resource = self.resource;
        match resource.subresource(&self.request.subresource) {
            Some(part) if part.kind != resource.kind => {
                let group = &*part.group;
                let version = &*part.version;
                let kind = &*part.kind;
                BodyType {
                    group,
                    version,
                    kind,
                    ty: self.server.schema().type_for_kind(group, version, kind),
                }
            }
            _ => BodyType {
                group: &resource.group,
                version: &resource.version,
                kind: &resource.kind,
                ty: self.object_type.filter(|_| self.custom.is_none()),
            },
        }
    }

    /// Decodes the body as the resource's kind and applies defaults. `old` is the stored object.
    pub fn decoded(&self, body: &Value, old: Option<&Value>) -> Result<Value, BodyError> {
        if let Some(custom) = self.custom {
            self.check_kind_is_text(body)?;
            return self.decoded_custom(custom, body);
        }
        let object = self.typed(body, old.unwrap_or(&Value::Null))?;
        self.with_defaults(object, old).map_err(|error| self.cannot_be_handled(body, error))
    }

    /// Decodes the body as the expected kind, without defaults.
    pub fn typed(&self, body: &Value, known: &Value) -> Result<Value, BodyError> {
        self.check_kind_is_text(body)?;
        let source = &self.request.source;
        let document = || body_document(source, body);
        let yaml = &source.yaml_duplicate_fields;
        let strict_errors = if yaml.is_empty() {
            Vec::new()
        } else {
            vec![StrictError::DuplicateYamlKeys { messages: yaml.clone() }]
        };
        let undecoded = RawObject {
            tree: body,
            document: &document,
            repeats: source.has_duplicate_fields,
            strict_errors,
        };
        self.decode(undecoded, known).map_err(|error| match error {
            DecodeError::WrongVersion { .. } => StatusError::bad_request(error.to_string()).into(),
            _ => self.cannot_be_handled(body, error),
        })
    }

    /// Decodes a parsed body as the expected kind.
    ///
    /// The body is first decoded as the kind it declares and then converted, so decoding errors take
    /// precedence.
    pub(super) fn decode(&self, undecoded: RawObject<'_>, known: &Value) -> Result<Value, DecodeError> {
        let target = self.target();
        let tree = undecoded.tree;
        let kind = if tree.kind().is_empty() { target.kind } else { tree.kind() };
        let (group, version) = match tree.api_version() {
            "" => (target.group, target.version),
            // Evictions are also accepted in their removed version.
            "policy/v1beta1" if kind == "Eviction" => (target.group, target.version),
            api_version => split_api_version(api_version),
        };

        let is_same = (group, version, kind) == (target.group, target.version, target.kind);
        if is_same {
            if let Some(ty) = target.ty {
                return self.conformed(undecoded, ty, known);
            }
            let strict_errors =
                if undecoded.repeats { diagnose::duplicates(&(undecoded.document)()) } else { Vec::new() };
            self.apply_field_validation(strict_errors)?;
            return Ok(tree.clone());
        }

        // The body has another type than the endpoint. What follows only selects the error.
        let ty = self.server.schema().type_for_kind(group, version, kind);
        let api_version = schema::api_version(group, version);
        let other_version = || DecodeError::WrongVersion {
            found: api_version.clone(),
            expected: schema::api_version(target.group, target.version),
        };
        let converts =
            kind == target.kind && former_groups::group(group, version, kind) == Some(target.group);

        match ty {
            Some(ty) => {
                self.conformed(undecoded, ty, known)?;
                if converts || (kind == target.kind && group == target.group) {
                    return Err(other_version());
                }
            }
            None if converts => return Err(other_version()),
            None if kind == "List" && api_version == "v1" => {}
            None => {
                return Err(DecodeError::NotRegistered { kind: kind.to_owned(), api_version });
            }
        }

        let package = target.group.split('.').next().filter(|name| !name.is_empty()).unwrap_or("core");
        Err(DecodeError::UnknownConversion {
            from: format!("{version}.{kind}"),
            to: format!("{package}.{}", target.kind),
        })
    }

    /// Normalizes a body to its type, without adding the zero values that Go serializes.
    pub(super) fn conformed(
        &self,
        undecoded: RawObject<'_>,
        ty: TypeRef<'_>,
        known: &Value,
    ) -> Result<Value, DecodeError> {
        let validation = FieldValidation::of(&self.request.options);
        let (outcome, has_unknown) = self.normalized(undecoded.tree, ty, known);
        let mut strict_errors = undecoded.strict_errors;
        let has_strict_errors = has_unknown || undecoded.repeats;
        if outcome.is_err() || (has_strict_errors && validation != FieldValidation::Ignore) {
            strict_errors.extend(diagnose::explain(&(undecoded.document)(), ty)?);
        }
        let object = outcome.map_err(|_| DecodeError::WrongType)?;
        self.apply_field_validation(strict_errors)?;
        Ok(object)
    }

    /// Runs the first pass over a body, and also returns whether it has unknown fields. `known` is the stored object.
    pub(super) fn normalized(
        &self,
        body: &Value,
        ty: TypeRef<'_>,
        known: &Value,
    ) -> (Result<Value, WrongType>, bool) {
        let completes_status = self.traits.completes_status && !known.is_null();
        let mut conform = Normalizer { completes_status, ..Normalizer::default() };
        let outcome = conform.object(body, ty, known);
        let status =
            outcome.as_ref().ok().filter(|_| completes_status).map(|object| object["status"].clone());
        self.completed_status.replace(status.unwrap_or_default());
        (outcome, conform.has_unknown)
    }

    /// Reports unknown and duplicate fields as the `fieldValidation` option requires.
    pub fn apply_field_validation(&self, strict_errors: Vec<StrictError>) -> Result<(), DecodeError> {
        match FieldValidation::of(&self.request.options) {
            FieldValidation::Strict if !strict_errors.is_empty() => Err(DecodeError::Strict(strict_errors)),
            FieldValidation::Warn => {
                for complaint in strict_errors {
                    match complaint {
                        StrictError::DuplicateYamlKeys { messages } => {
                            for message in messages {
                                self.warn(message);
                            }
                        }
                        other => self.warn(other.to_string()),
                    }
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Applies the kind's defaults and adds the fields that Go always serializes.
    pub(super) fn with_defaults(&self, mut object: Value, old: Option<&Value>) -> Result<Value, DecodeError> {
        if object.api_version().is_empty() {
            object.set(&["apiVersion"], &self.api_version);
        }
        if object.kind().is_empty() {
            object.set(&["kind"], &self.resource.kind);
        }
        let mut object = crate::kinds::to_stored(object, &self.api_version);
        if object["metadata"].as_map().is_none() {
            object.set(&["metadata"], value!({}));
        }
        let known =
            |field: &str| old.is_some_and(|old| old[field].same(&object[field]) && !old[field].is_null());
        let spec_known = known("spec");
        let status_known = known("status");
        let strategy = self.strategy;
        // Defaults depend only on the spec, except for a Namespace's name label, which depends on its
        // metadata.
        let has_defaults = spec_known && (known("metadata") || &*self.resource.plural != "namespaces");
        let outcome = if has_defaults { Ok(()) } else { strategy.default(&mut object) };
        let outcome =
            outcome.and_then(|()| if status_known { Ok(()) } else { strategy.normalize_status(&mut object) });
        outcome?;
        let old = old.unwrap_or(&Value::Null);
        let status = self.completed_status.take();
        if status_known || !object["status"].same(&status) || status.is_null() {
            return Ok(self.completed(object, old));
        }
        Ok(self.completed(object, &old.clone().with(&["status"], status)))
    }

    /// Returns an object as Go serializes it. Subtrees shared with `known` are already in that form and are
    /// skipped.
    pub fn completed(&self, object: Value, known: &Value) -> Value {
        if self.custom.is_some() || object.same(&self.completed_object.borrow()) {
            return object;
        }
        let ty = if object["apiVersion"] == *self.api_version {
            self.object_type
        } else {
            // The object is stored in another version.
            let (group, version) = split_api_version(object.api_version());
            self.server.schema().type_for_kind(group, version, &self.resource.kind)
        };
        let Some(ty) = ty else { return object };
        let mut conform = Normalizer { completes: true, ..Normalizer::default() };
        let object = conform.object(&object, ty, known).unwrap_or(object);
        self.completed_object.replace(object.clone());
        object
    }

    /// Checks that `kind` and `apiVersion` can be read, which precedes all other decoding.
    fn check_kind_is_text(&self, body: &Value) -> Result<(), StatusError> {
        match type_meta_error(body) {
            None => self.check_names(body),
            Some(error) => Err(self.unrecognized(&error.to_string())),
        }
    }

    fn check_names(&self, body: &Value) -> Result<(), StatusError> {
        let api_version = body.api_version();
        if self.custom.is_some() && body.kind().is_empty() {
            // A custom resource has no default kind.
            let text = self.request.source.text.as_deref().map(String::from_utf8_lossy);
            let text = text.map_or_else(|| body.to_string(), String::from);
            return Err(self.unrecognized(&format!("Object 'Kind' is missing in '{text}'")));
        }
        if api_version.split('/').nth(2).is_none() {
            return Ok(());
        }
        Err(self.unrecognized(&format!("unexpected GroupVersion string: {api_version}")))
    }

    fn unrecognized(&self, message: &str) -> StatusError {
        StatusError::bad_request(format!(
            "the object provided is unrecognized (must be of type {}): {message} ({})",
            self.target().kind,
            body_summary(&self.request.source)
        ))
    }

    fn cannot_be_handled(&self, body: &Value, error: DecodeError) -> BodyError {
        let target = self.target();
        let kind = if body.kind().is_empty() { target.kind } else { body.kind() };
        let version = match body.api_version() {
            "" => target.version,
            api_version => split_api_version(api_version).1,
        };
        BodyError::Undecodable {
            kind: kind.to_owned(),
            version: version.to_owned(),
            expected_kind: target.kind.to_owned(),
            source: Box::new(error),
        }
    }

    /// Returns the request body.
    ///
    /// # Errors
    /// Status 400 if it is missing or could not be parsed.
    pub fn body(&self) -> Result<&Value, StatusError> {
        self.request.body.as_ref().ok_or_else(|| {
            let source = &self.request.source;
            let frame = if source.is_json || source.text.is_none() {
                "couldn't get version/kind; json parse error: "
            } else {
                ""
            };
            let message = source.parse_error.as_deref().unwrap_or("unexpected end of JSON input");
            self.unrecognized(&format!("{frame}{message}"))
        })
    }

    /// Sets the object's namespace to that of the request.
    ///
    /// # Errors
    /// Status 400 if the object names a different namespace.
    pub fn ensure_namespace(&self, object: &mut Value) -> Result<(), StatusError> {
        let requested = &self.request.namespace;
        if !self.resource.namespaced {
            object.remove(&["metadata", "namespace"]);
        } else if object.namespace().is_empty() {
            object.set(&["metadata", "namespace"], requested);
        } else if object.namespace() != &**requested {
            let message =
                "the namespace of the provided object does not match the namespace sent on the request";
            return Err(StatusError::bad_request(message));
        }
        Ok(())
    }
}

/// The number of body bytes quoted in an error message.
const SHOWN_BYTES: usize = 30;

/// Returns the error of upstream's `SimpleMetaFactory` if `kind` or `apiVersion` cannot be read.
fn type_meta_error(body: &Value) -> Option<DecodeError> {
    let name = |value: &Value| diagnose::name(&Node::from(value)).to_owned();
    let message = if body.as_map().is_none() && !body.is_null() {
        let go_type = r#"struct { APIVersion string "json:\"apiVersion,omitempty\""; Kind string "json:\"kind,omitempty\"" }"#;
        DecodeError::WrongValueType { found: name(body), go_type: go_type.to_owned() }
    } else {
        let is_wrong = |field: &&str| body[*field].as_str().is_none() && !body[*field].is_null();
        let field = ["apiVersion", "kind"].into_iter().find(is_wrong)?;
        DecodeError::WrongFieldType {
            found: name(&body[field]),
            structure: String::new(),
            path: field.to_owned(),
            go_type: "string".to_owned(),
        }
    };
    Some(DecodeError::TypeMeta(Box::new(message)))
}

/// Checks that the body of a delete request is a valid `DeleteOptions`. This precedes any lookup of the
/// object.
pub(crate) fn check_delete_options(
    body: &Value,
    source: &BodySource,
    schema: &Schema,
) -> Result<(), DecodeError> {
    if let Some(error) = type_meta_error(body) {
        return Err(error);
    }
    if !matches!(body.kind(), "" | "DeleteOptions") {
        return Err(DecodeError::NotRegistered {
            kind: body.kind().to_owned(),
            api_version: body.api_version().to_owned(),
        });
    }
    let Some(ty) = schema.type_named("meta.v1.DeleteOptions") else { return Ok(()) };
    if Normalizer::default().object(body, ty, &Value::Null).is_ok() {
        return Ok(());
    }
    diagnose::explain(&body_document(source, body), ty).map(drop)
}

/// Returns a body with its fields in their original JSON order, or sorted by name if it was not JSON.
fn body_document(source: &BodySource, body: &Value) -> Node {
    match source.text.as_deref().filter(|_| source.is_json).map(Node::parse) {
        Some(Ok(document)) => document,
        _ => Node::from(body),
    }
}

/// Returns the start of the body, like upstream's `summarizeData`.
fn body_summary(source: &BodySource) -> String {
    let text = source.text.as_deref().unwrap_or_default();
    let shown = &text[..text.len().min(SHOWN_BYTES)];
    let rest = if text.len() > SHOWN_BYTES { " ..." } else { "" };
    match text.first() {
        None => "<empty>".to_owned(),
        Some(b'{') => format!("{}{rest}", String::from_utf8_lossy(shown)),
        Some(_) => shown.iter().map(|byte| format!("{byte:02x}")).collect::<String>() + rest,
    }
}
