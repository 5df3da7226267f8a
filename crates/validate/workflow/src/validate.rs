//! Validates a manifest against the schema in [`crate::fields`], at every nesting level.

use crate::expression::{Expression, ParseError, Scope, Template, is_function, known_functions};
use crate::fields::{EXECUTED, Field, FieldType, ObjectType, PARAMETER, RUN, TEMPLATE, TEMPLATE_REFERENCES};
use crate::parameters::Declaration;
use document::{Document, DocumentError, unknown};
use object::yaml::Position;
use object::{GoDuration, Value, json};
use schema::{Form, KubernetesVersion, Scalar, Schema, TypeRef};

/// The first components of valid variable names.
const BUILTIN_VARIABLES: [&str; 29] = [
    "config",
    "always",
    "never",
    "passed",
    "failed",
    "success",
    "error",
    "status",
    "self",
    "env",
    "execution",
    "workflow",
    "labels",
    "resource",
    "organization",
    "environment",
    "dashboard",
    "namespace",
    "services",
    "step",
    "pvcs",
    "workingDir",
    "index",
    "count",
    "matrixIndex",
    "matrixCount",
    "shardIndex",
    "shardCount",
    "tarball",
];

/// Validates one YAML document.
pub(crate) struct Validator<'a> {
    pub document: &'a Document,
    /// The text of the whole file.
    pub text: &'a str,
    /// Templates cannot use other templates.
    pub is_template: bool,
    /// The names of the declared parameters.
    pub parameters: Vec<&'a str>,
    pub errors: Vec<DocumentError>,
    /// Errors that only `lint` reports, because they do not prevent a run.
    pub lint_errors: &'a mut Vec<DocumentError>,
    pub warnings: &'a mut Vec<DocumentError>,
}

impl Validator<'_> {
    fn report(&mut self, pointer: &str, message: impl Into<String>) {
        self.errors.push(self.document.error(pointer, message));
    }

    /// Reports a syntax error at its position within a string.
    fn report_syntax_error(&mut self, pointer: &str, text: &str, syntax: &ParseError) {
        let mut error = self.document.error(pointer, syntax.to_string());
        if let Some(position) = &mut error.position {
            let lines = text[..syntax.at].matches('\n').count();
            let last = text[..syntax.at].rsplit('\n').next().unwrap_or_default();
            let line = self.text.lines().nth(position.line.saturating_sub(1)).unwrap_or_default();
            // A block scalar starts on the line after its `|`, and keeps its line breaks.
            if line.chars().nth(position.column.saturating_sub(1)) == Some('|') {
                let line = position.line + 1 + lines;
                let indent =
                    self.text.lines().nth(line - 1).map_or(0, |line| line.len() - line.trim_start().len());
                let own = text.lines().nth(lines).map_or(0, |line| line.len() - line.trim_start().len());
                *position = Position { line, column: indent.saturating_sub(own) + last.chars().count() + 1 };
            }
        }
        self.errors.push(error);
    }

    pub(crate) fn check_object(&mut self, value: &Value, pointer: &str, object_type: &ObjectType) {
        let Some(map) = value.as_map() else {
            return self
                .report(pointer, format!("{} must be a map, not {}", object_type.name, describe(value)));
        };
        for (key, value) in map.iter() {
            let name = key.as_str();
            let below = child_pointer(pointer, name);
            let field_type = object_type.field_type(name);
            if self.is_template && TEMPLATE_REFERENCES.contains(&name) && !value.is_null() {
                self.errors.push(
                    self.document
                        .key_error(&below, format!("{name}: a template cannot use another template")),
                );
                continue;
            }
            match field_type {
                Some(field_type) if !value.is_null() => self.check_value(value, &below, field_type),
                Some(_) => {}
                None => {
                    let known: Vec<&str> = object_type.fields().map(|(name, _): &Field| *name).collect();
                    let suggestion = document::suggestion(name, &known);
                    self.errors.push(self.document.key_error(
                        &below,
                        format!("unknown field {name:?} in {}; {suggestion}", object_type.name),
                    ));
                }
            }
        }
        self.check_constraints(value, pointer, object_type);
    }

    /// Checks the constraints that involve several fields.
    fn check_constraints(&mut self, value: &Value, pointer: &str, object_type: &ObjectType) {
        let has = |name: &str| !value[name].is_null();
        if let Some(required) =
            object_type.required_field().filter(|field| !has(field) && !pointer.contains("/git/"))
        {
            self.report(pointer, format!("{required} is missing in {}", object_type.name));
        }
        if object_type.is(&RUN) && has("shell") && (has("command") || has("args")) {
            self.report(pointer, "run cannot have shell together with command or args");
        }
        if object_type.is(&EXECUTED) && has("name") == has("selector") {
            self.report(pointer, "an item of execute.workflows needs exactly one of name and selector");
        }
        if object_type.is(&PARAMETER) {
            self.check_parameter(value, pointer);
        }
    }

    fn check_parameter(&mut self, fields: &Value, pointer: &str) {
        if let Some(error) = fields["pattern"].as_str().and_then(|pattern| regex::Regex::new(pattern).err()) {
            return self
                .report(&format!("{pointer}/pattern"), format!("invalid regular expression: {error}"));
        }

        // A default with expressions is checked when it has been evaluated.
        let declaration = Declaration::new(pointer.rsplit('/').next().unwrap_or_default(), fields);
        let default = declaration.default();
        if default.is_null() || default.str().contains("{{") {
            return;
        }

        if let Err(error) = declaration.validate(default) {
            let subject =
                if declaration.is_sensitive() { "the default".to_owned() } else { describe(default) };
            self.report(&format!("{pointer}/default"), format!("{subject} {error}"));
        }
    }

    fn check_value(&mut self, value: &Value, pointer: &str, field_type: FieldType) {
        let name = pointer.rsplit('/').next().unwrap_or_default().to_owned();
        let mut expect = |is_valid: bool, what: &str| {
            if !is_valid {
                self.errors.push(
                    self.document.error(pointer, format!("{name} must be {what}, not {}", describe(value))),
                );
            }
            is_valid
        };

        match field_type {
            FieldType::Text => {
                if expect(value.as_str().is_some(), "a string (quote it if it looks like a number)") {
                    self.check_template(value.str(), pointer);
                }
            }

            FieldType::Plain if name == "id" => {
                let is_id = |id: &str| {
                    let mut characters = id.bytes();
                    let is_first =
                        |character: u8| character.is_ascii_lowercase() || character.is_ascii_digit();
                    characters.next().is_some_and(is_first)
                        && characters.all(|character| is_first(character) || character == b'_')
                };
                expect(value.as_str().is_some_and(is_id), "lowercase letters, digits and underscores");
            }
            FieldType::Plain => drop(expect(value.as_str().is_some(), "a string")),

            FieldType::Expression => {
                if expect(value.as_str().is_some(), "an expression, in quotes") {
                    self.check_expression(value.str(), pointer);
                }
            }
            FieldType::Count if value.as_i64().is_some() => {}
            FieldType::Count => {
                if expect(value.as_str().is_some(), "an integer or an expression") {
                    self.check_expression(value.str(), pointer);
                }
            }

            FieldType::Scalar => {
                if expect(value.as_map().is_none() && value.as_list().is_none(), "a single value") {
                    self.check_template(value.str(), pointer);
                }
            }
            FieldType::Int(min, max) => {
                let what = if max == i64::MAX {
                    "an integer".to_owned()
                } else {
                    format!("an integer from {min} to {max}")
                };
                expect(value.as_i64().is_some_and(|number| (min..=max).contains(&number)), &what);
            }
            FieldType::Bool => drop(expect(value.as_bool().is_some(), "true or false")),
            FieldType::Duration => {
                let text = value.str();
                if expect(
                    parse_duration(text).is_some() || text.contains("{{"),
                    "a duration such as 90s or 1h30m",
                ) {
                    self.check_template(text, pointer);
                }
            }
            FieldType::OneOf(words) => {
                let text = value.str();
                if !text.contains("{{") && !words.contains(&text) {
                    self.report(pointer, unknown(&name, text, words));
                }
            }

            FieldType::Items if value.as_str().is_some() => self.check_expression(value.str(), pointer),
            FieldType::Texts | FieldType::Items => {
                if expect(value.as_list().is_some(), "a list") {
                    for (at, item) in value.items().iter().enumerate() {
                        let field_type = if matches!(field_type, FieldType::Texts) {
                            FieldType::Text
                        } else {
                            FieldType::Any
                        };
                        self.check_value(item, &format!("{pointer}/{at}"), field_type);
                    }
                }
            }

            FieldType::Opaque => {}
            FieldType::Any => match value {
                Value::Str(text) => self.check_template(text, pointer),
                _ => for_each_child(value, pointer, |item, below| {
                    self.check_value(item, below, FieldType::Any)
                }),
            },

            FieldType::Api(name) => self.check_kubernetes_type(value, pointer, type_of(name)),
            FieldType::One(object_type) => self.check_object(value, pointer, object_type),
            FieldType::Scalars | FieldType::ItemsByName | FieldType::ApisByName(_) | FieldType::ByName(_) => {
                if expect(value.as_map().is_some(), "a map") {
                    let field_type = match field_type {
                        FieldType::Scalars => FieldType::Scalar,
                        FieldType::ItemsByName => FieldType::Items,
                        FieldType::ApisByName(name) => FieldType::Api(name),
                        FieldType::ByName(object_type) => FieldType::One(object_type),
                        other => other,
                    };
                    for_each_child(value, pointer, |item, below| self.check_value(item, below, field_type));
                }
            }

            // Testkube's documentation writes a single template without the enclosing list.
            FieldType::Many(object_type) if object_type.is(&TEMPLATE) && value.as_map().is_some() => {
                self.check_object(value, pointer, object_type)
            }
            FieldType::Apis(_) | FieldType::Many(_) => {
                if expect(value.as_list().is_some(), "a list") {
                    let field_type = match field_type {
                        FieldType::Apis(name) => FieldType::Api(name),
                        FieldType::Many(object_type) => FieldType::One(object_type),
                        other => other,
                    };
                    for_each_child(value, pointer, |item, below| self.check_value(item, below, field_type));
                }
            }
        }
    }

    /// Checks a value against a type of the Kubernetes schema.
    fn check_kubernetes_type(&mut self, value: &Value, pointer: &str, ty: TypeRef<'_>) {
        match (ty.form(), value) {
            (_, Value::Null) => {}
            (_, Value::Str(text)) if text.contains("{{") => self.check_template(text, pointer),
            (Form::Object, Value::Map(map)) => {
                for (key, value) in map.iter() {
                    let below = child_pointer(pointer, key.as_str());
                    if let Some(field) = ty.field(key.as_str()) {
                        self.check_kubernetes_type(value, &below, field.ty());
                    } else if !ty.keeps_unknown_fields() {
                        let known: Vec<&str> = ty.fields().map(|field| field.name()).collect();
                        let message = unknown("field", key.as_str(), &known);
                        self.errors.push(self.document.key_error(&below, message));
                    }
                }
            }
            (Form::List(ty), Value::List(_)) | (Form::Map(ty), Value::Map(_)) => {
                for_each_child(value, pointer, |item, below| self.check_kubernetes_type(item, below, ty))
            }
            (Form::Scalar(scalar), _) if matches_scalar(scalar, value) => {}
            (form, _) => {
                let what = match form {
                    Form::Object | Form::Map(_) => "a map".to_owned(),
                    Form::List(_) => "a list".to_owned(),
                    Form::Scalar(_) => ty.go_type().into_owned(),
                };
                let name = pointer.rsplit('/').next().unwrap_or_default();
                self.report(pointer, format!("{name} must be {what}, not {}", describe(value)));
            }
        }
    }

    fn check_template(&mut self, text: &str, pointer: &str) {
        match Template::parse(text) {
            Ok(template) => {
                template.expressions().for_each(|expression| self.check_references(expression, pointer))
            }
            Err(error) => self.report_syntax_error(pointer, text, &error),
        }
    }

    fn check_expression(&mut self, text: &str, pointer: &str) {
        let inner = text.trim().strip_prefix("{{").and_then(|text| text.strip_suffix("}}"));
        if let Some(inner) = inner {
            return self.report(
                pointer,
                format!("this field is already an expression; write {:?} without the braces", inner.trim()),
            );
        }
        match Expression::parse(text) {
            Ok(expression) => self.check_references(&expression, pointer),
            Err(error) => self.report_syntax_error(pointer, text, &error),
        }
    }

    /// Checks that every variable and function can be defined at some point of a run.
    fn check_references(&mut self, expression: &Expression, pointer: &str) {
        let mut collect_references = Vec::new();
        // A branch that a constant excludes needs no variables.
        let simplified = expression.resolve(&Scope::default());
        simplified.as_ref().unwrap_or(expression).collect_references(&mut collect_references);
        for (name, is_call) in collect_references {
            let (first, rest) = name.split_once('.').unwrap_or((&name, ""));
            if is_call {
                if !is_function(&name) {
                    let known: Vec<&str> = known_functions().collect();
                    self.report(pointer, unknown("function", &name, &known));
                }
            } else if first == "config" && !pointer.contains("/config/") {
                let parameter = rest.split('.').next().unwrap_or_default();
                if !self.parameters.contains(&parameter) {
                    if document::nearest(parameter, &self.parameters).is_some() {
                        let message = unknown("parameter", parameter, &self.parameters);
                        self.lint_errors.push(self.document.error(pointer, message));
                    } else {
                        let message = format!(
                            "parameter {parameter} is not declared in `spec.config`, so every caller must set it"
                        );
                        self.warnings.push(self.document.error(pointer, message));
                    }
                }
            } else if !BUILTIN_VARIABLES.contains(&first) && !["matrix", "shard", "_"].contains(&first) {
                self.report(pointer, unknown("variable", &name, &BUILTIN_VARIABLES));
            }
        }
    }
}

fn type_of(name: &str) -> TypeRef<'static> {
    let ty = Schema::for_version(KubernetesVersion::LATEST).type_named(name);
    ty.unwrap_or_else(|| panic!("the table of fields names {name}, which Kubernetes has"))
}

/// Appends a key to a JSON pointer.
fn child_pointer(pointer: &str, key: &str) -> String {
    format!("{pointer}/{}", key.replace('~', "~0").replace('/', "~1"))
}

fn for_each_child(value: &Value, pointer: &str, mut visit: impl FnMut(&Value, &str)) {
    for (at, item) in value.items().iter().enumerate() {
        visit(item, &format!("{pointer}/{at}"));
    }
    for (key, item) in value.entries() {
        visit(item, &child_pointer(pointer, key.as_str()));
    }
}

fn matches_scalar(scalar: Scalar, value: &Value) -> bool {
    match scalar {
        Scalar::String | Scalar::Byte | Scalar::Time | Scalar::MicroTime => value.as_str().is_some(),
        Scalar::Int32 | Scalar::Int64 => value.as_i64().is_some(),
        Scalar::Double => value.as_f64().is_some() || value.as_i64().is_some(),
        Scalar::Boolean => value.as_bool().is_some(),
        Scalar::Quantity | Scalar::IntOrString => {
            value.as_str().is_some() || value.as_i64().is_some() || value.as_f64().is_some()
        }
        Scalar::Raw | Scalar::Any => true,
    }
}

/// Parses a duration as Testkube does: Go's syntax, but not negative.
pub(crate) fn parse_duration(text: &str) -> Option<std::time::Duration> {
    let is_allowed = !text.is_empty() && !text.starts_with('-');
    GoDuration::parse(text).ok().filter(|_| is_allowed).map(GoDuration::to_std)
}

fn describe(value: &Value) -> String {
    match value {
        Value::Map(_) => "a map".to_owned(),
        Value::List(_) => "a list".to_owned(),
        other => json::to_string(other),
    }
}
