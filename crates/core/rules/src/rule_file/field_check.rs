//! Checks the fields that a rule reads against the built-in schemas and those of CRDs.

use object::Value;
use schema::{Form, KubernetesVersion, Scalar, Schema, TypeRef};

use super::field_uses::{FieldUse, JsonType, Source, Step};
use super::spelling::is_misspelling;
use super::{KindName, path};

/// Why a field can never have the value that an expression expects.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct FieldError {
    /// The number of valid steps. Of several kinds and versions, the one that fits best is reported.
    depth: usize,
    /// Whether the name is close to a known one.
    pub(super) is_typo: bool,
    pub(super) message: String,
}

impl FieldError {
    pub(super) fn typo(message: String) -> Self {
        Self { depth: 0, is_typo: true, message }
    }
}

/// A string that the schemas allow neither as a value of a field nor as a key.
pub(super) struct UnknownConstant {
    pub(super) message: String,
    /// Whether it is close to an allowed one. Otherwise, a version that is not known here may have it.
    pub(super) is_typo: bool,
}

/// A place in a schema.
#[derive(Clone, Copy)]
enum Shape<'a> {
    BuiltIn(TypeRef<'static>),
    OpenApi(&'a Value),
    Any,
}

impl<'a> Shape<'a> {
    /// Returns `None` if the value can have several types.
    fn json_type(self) -> Option<JsonType> {
        Some(match self {
            Self::BuiltIn(ty) => match ty.form() {
                Form::Object | Form::Map(_) => JsonType::Map,
                Form::List(_) => JsonType::List,
                Form::Scalar(Scalar::String | Scalar::Byte | Scalar::Time | Scalar::MicroTime) => {
                    JsonType::String
                }
                Form::Scalar(Scalar::Int32 | Scalar::Int64 | Scalar::Double) => JsonType::Number,
                Form::Scalar(Scalar::Boolean) => JsonType::Boolean,
                Form::Scalar(_) => return None,
            },
            Self::OpenApi(schema) if !schema["x-kubernetes-int-or-string"].bool() => {
                match schema["type"].str() {
                    "object" => JsonType::Map,
                    "array" => JsonType::List,
                    "string" => JsonType::String,
                    "integer" | "number" => JsonType::Number,
                    "boolean" => JsonType::Boolean,
                    _ => return None,
                }
            }
            _ => return None,
        })
    }

    fn is_number_or_string(self) -> bool {
        match self {
            Self::BuiltIn(ty) => matches!(ty.scalar(), Some(Scalar::Quantity | Scalar::IntOrString)),
            Self::OpenApi(schema) => schema["x-kubernetes-int-or-string"].bool(),
            Self::Any => false,
        }
    }

    /// Returns the items of a list, or the values of a map.
    fn values(self) -> Self {
        match self {
            Self::BuiltIn(ty) => ty.items().or(ty.values()).map_or(Self::Any, Self::BuiltIn),
            Self::OpenApi(schema) => {
                Self::OpenApi(schema.get("items").unwrap_or(&schema["additionalProperties"]))
            }
            Self::Any => Self::Any,
        }
    }

    fn fields(self) -> Vec<(&'a str, Self)> {
        match self {
            Self::BuiltIn(ty) => ty.fields().map(|field| (field.name(), Self::BuiltIn(field.ty()))).collect(),
            Self::OpenApi(schema) => schema["properties"]
                .entries()
                .map(|(name, field)| (name.as_str(), Self::OpenApi(field)))
                .collect(),
            Self::Any => Vec::new(),
        }
    }

    /// Follows one step. The error continues a sentence about this place.
    fn child(self, step: &Step) -> Result<Self, String> {
        match (self.json_type(), step) {
            (Some(JsonType::List), Step::Named(name)) if name.parse::<isize>().is_err() => Err(format!(
                "is a list, so it has no field {name:?}; use an index such as [0], all() or exists()"
            )),
            (Some(JsonType::List), _) | (_, Step::AnyValue) => Ok(self.values()),
            (Some(JsonType::Map), Step::Named(name)) => self.field(name),
            (scalar, Step::Named(name)) if scalar.is_some() || self.is_number_or_string() => Err(format!(
                "is not a map, so it has no field {name:?}; write a key with dots in brackets, as in \
                 data[\"tls.crt\"]"
            )),
            _ => Ok(Self::Any),
        }
    }

    fn has(self, keyword: &str) -> bool {
        matches!(self, Self::OpenApi(schema) if schema[keyword].bool() || schema[keyword].as_map().is_some())
    }

    fn allows_other_fields(self) -> bool {
        self.has("x-kubernetes-preserve-unknown-fields") || self.has("additionalProperties")
    }

    fn field(self, name: &str) -> Result<Self, String> {
        if self.has("x-kubernetes-embedded-resource") && ["apiVersion", "kind", "metadata"].contains(&name) {
            return Ok(Self::Any);
        }

        let fields = self.fields();
        if let Some((_, field)) = fields.iter().find(|(known, _)| *known == name) {
            return Ok(*field);
        }
        if fields.is_empty() || self.allows_other_fields() {
            return Ok(self.values());
        }

        let names: Vec<&str> = fields.iter().map(|(name, _)| *name).collect();
        Err(format!("has no field {name:?}; {}", document::suggestion(name, &names)))
    }

    fn has_path(mut self, steps: &[Step]) -> bool {
        for step in steps {
            // `child` would search for a similar name, which is slow.
            if let (Self::BuiltIn(ty), Step::Named(name)) = (self, step)
                && ty.fields().next().is_some()
                && !ty.fields().any(|field| field.name() == name)
            {
                return false;
            }

            let Ok(child) = self.child(step) else { return false };
            self = child;
        }
        true
    }

    fn has_similar_field(self, step: &Step) -> bool {
        let Step::Named(name) = step else { return false };
        self.fields().iter().any(|(known, _)| is_misspelling(name, known))
    }

    /// Returns the values of a field that is an enumeration, or a list of one.
    fn allowed_values(self, name: &str) -> Vec<&'a str> {
        match self {
            Self::BuiltIn(ty) => {
                let fields = ty.fields().filter(|field| field.name() == name);
                fields.flat_map(|field| field.enum_values()).map(|value| &**value).collect()
            }
            Self::OpenApi(schema) => {
                let field = &schema["properties"][name];
                field.get("items").unwrap_or(field)["enum"].items().iter().map(Value::str).collect()
            }
            Self::Any => Vec::new(),
        }
    }

    /// Returns the strings that a path can yield, which are none if it can yield any. Returns `None` for an invalid path.
    fn allowed_at(mut self, steps: &[Step]) -> Option<Vec<&'a str>> {
        let mut allowed = Vec::new();
        for step in steps {
            allowed = match step {
                _ if self.json_type() == Some(JsonType::List) => allowed,
                Step::Named(name) => self.allowed_values(name),
                Step::Element if !self.allows_other_fields() => {
                    self.fields().into_iter().map(|(name, _)| name).collect()
                }
                Step::Element | Step::AnyValue => Vec::new(),
            };
            self = self.child(step).ok()?;
        }
        Some(allowed)
    }

    fn check(mut self, kind: &KindName, steps: &[Step], field: &FieldUse) -> Result<(), FieldError> {
        let error = |depth: usize, problem: String| FieldError {
            depth,
            is_typo: false,
            message: format!("{} {problem}", describe_place(kind, &steps[..depth])),
        };
        for (depth, step) in steps.iter().enumerate() {
            self = self.child(step).map_err(|problem| FieldError {
                is_typo: self.has_similar_field(step),
                ..error(depth, problem)
            })?;
        }

        let Some((own, other)) =
            self.json_type().zip(field.compared_with).filter(|(own, other)| own != other)
        else {
            return Ok(());
        };
        let advice = match (own, other) {
            (JsonType::Number | JsonType::Boolean, JsonType::String) => {
                "; remove the quotes, or use string()"
            }
            (JsonType::String, _) => "; put the value in quotes, or convert the field",
            _ => "",
        };
        Err(error(
            steps.len(),
            format!("is a {}, but is compared with a {}{advice}", own.name(), other.name()),
        ))
    }
}

impl JsonType {
    fn name(self) -> &'static str {
        match self {
            Self::String => "string",
            Self::Number => "number",
            Self::Boolean => "boolean",
            Self::List => "list",
            Self::Map => "map",
        }
    }
}

pub(super) fn describe_place(kind: &KindName, steps: &[Step]) -> String {
    let text = |step: &Step| if let Step::Named(name) = step { format!(".{name}") } else { "[*]".to_owned() };
    let path: String = steps.iter().map(text).collect();

    if path.is_empty() { kind.to_string() } else { format!("{} of {kind}", path.trim_start_matches('.')) }
}

/// Returns the schema of each version of a kind. Those of older releases are loaded only if the caller gets that far.
fn versions<'a>(
    kind: &'a KindName,
    first: Option<&Step>,
    crd: Option<&'a Value>,
) -> Box<dyn Iterator<Item = Shape<'a>> + 'a> {
    let built_in = |group: &'a str, kind: &'a str| {
        Box::new(KubernetesVersion::SUPPORTED.iter().rev().flat_map(move |release| {
            let schema = Schema::for_version(*release);
            let versions = schema.group_versions().filter(move |(known, ..)| *known == group);
            versions.filter_map(move |(_, version, _)| {
                schema.type_for_kind(group, version, kind).map(Shape::BuiltIn)
            })
        }))
    };

    match (first, crd) {
        _ if kind.is_built_in() => built_in(&kind.group, &kind.kind),
        // These fields are the same in every kind, whatever its CRD says.
        (Some(Step::Named(name)), _) if ["apiVersion", "kind", "metadata"].contains(&name.as_str()) => {
            built_in("", "Pod")
        }
        (_, Some(crd)) if !crd["spec"]["preserveUnknownFields"].bool() => {
            let versions = crd["spec"]["versions"].items().iter();
            Box::new(versions.map(|version| Shape::OpenApi(&version["schema"]["openAPIV3Schema"])))
        }
        _ => Box::new(std::iter::empty()),
    }
}

impl FieldUse {
    /// Succeeds if the use fits any version of any of its kinds, or if one of them has no known schema.
    pub(super) fn check<'v>(
        &self,
        crd_of: impl Fn(&KindName) -> Option<&'v Value>,
    ) -> Result<(), FieldError> {
        if let Some(UnknownConstant { message, is_typo: true }) = self.unknown_constant(&crd_of) {
            return Err(FieldError::typo(message));
        }

        let mut errors = Vec::new();
        for (kind, steps) in &self.sources {
            let mut versions = versions(kind, steps.first(), crd_of(kind)).peekable();
            if versions.peek().is_none() {
                return Ok(());
            }

            for version in versions {
                let Err(error) = version.check(kind, steps, self) else { return Ok(()) };
                errors.push(error);
            }
        }

        errors.into_iter().rev().max_by_key(|error| (error.depth, error.is_typo)).map_or(Ok(()), Err)
    }

    /// Returns the use without the built-in kinds that lack its field in the newest release.
    pub(super) fn for_newest_release(&self) -> Self {
        let has_field = |(kind, steps): &&Source| {
            versions(kind, steps.first(), None).next().is_none_or(|newest| newest.has_path(steps))
        };

        let sources = self.sources.iter().filter(has_field).cloned().collect();
        Self { sources, compared_with: self.compared_with, constant: self.constant.clone() }
    }

    /// Describes the constant if no version of any of the kinds allows it.
    pub(super) fn unknown_constant<'v>(
        &self,
        crd_of: impl Fn(&KindName) -> Option<&'v Value>,
    ) -> Option<UnknownConstant> {
        let constant = self.constant.as_deref().filter(|constant| !constant.is_empty())?;

        let mut known = Vec::new();
        let mut place = None;
        for (kind, steps) in &self.sources {
            let mut versions = versions(kind, steps.first(), crd_of(kind)).peekable();
            versions.peek()?;

            for (at, allowed) in versions.filter_map(|version| version.allowed_at(steps)).enumerate() {
                // The newest release comes first. Older ones declare fewer enumerations, although they validate the values too.
                let allows_any = allowed.is_empty() && (at == 0 || !kind.is_built_in());
                if allows_any || allowed.contains(&constant) {
                    return None;
                }
                known.extend(allowed);
                place.get_or_insert((kind, steps));
            }
        }

        let (kind, steps) = place?;
        let mut message = match &steps[..] {
            [container @ .., Step::Element] => {
                format!("{} never contains {constant:?}", describe_place(kind, container))
            }
            _ => format!("{} is never {constant:?}", describe_place(kind, steps)),
        };

        let meant = known.into_iter().find(|name| is_misspelling(constant, name));
        message.extend(meant.map(|meant| format!("; did you mean {meant:?}?")));
        Some(UnknownConstant { message, is_typo: meant.is_some() })
    }
}

impl KindName {
    /// Fails if the built-in schemas show that this kind has no such field. A path that selects several values passes.
    pub fn check_path(&self, path: &str) -> Result<(), FieldError> {
        let segments = path::parse(path).unwrap_or_default();
        let steps = segments.into_iter().map(|name| Step::Named(name.into_owned())).collect();

        FieldUse { sources: [(self.clone(), steps)].into(), compared_with: None, constant: None }
            .check(|_| None)
    }
}
