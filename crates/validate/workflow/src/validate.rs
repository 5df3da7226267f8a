//! What is wrong with a file, on all of its levels.

use crate::expression::{Expression, Flaw, Template, is_function, known_functions};
use crate::fields::{Field, Kind, OF_WORKFLOWS, PARAMETER, Shape, TEMPLATE};
use crate::parameters::fit;
use document::{Document, DocumentError, unknown};
use object::yaml::Position;
use object::{GoDuration, Value, json};
use schema::{Form, KubernetesVersion, Scalar, Schema, TypeRef};

/// What names may begin with, beside those of parameters.
const NAMES: [&str; 29] = [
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

/// Looks at one document.
pub(crate) struct Checker<'a> {
    pub document: &'a Document,
    /// The text of its file.
    pub text: &'a str,
    /// Whether it is a template, which uses no others.
    pub is_template: bool,
    /// The parameters it has.
    pub parameters: Vec<&'a str>,
    pub errors: Vec<DocumentError>,
}

impl Checker<'_> {
    fn refuse(&mut self, pointer: &str, message: impl Into<String>) {
        self.errors.push(self.document.error(pointer, message));
    }

    /// Says what is wrong at a place within a text.
    fn refuse_text(&mut self, pointer: &str, text: &str, flaw: &Flaw) {
        let mut error = self.document.error(pointer, flaw.message.clone());
        if let Some(position) = &mut error.position {
            let (lines, last) = (
                text[..flaw.at].matches('\n').count(),
                text[..flaw.at].rsplit('\n').next().unwrap_or_default(),
            );
            let line = self.text.lines().nth(position.line.saturating_sub(1)).unwrap_or_default();
            // The lines of a block stand below its sign, each as it is.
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

    /// Looks at a map with known fields.
    pub(crate) fn shape(&mut self, value: &Value, pointer: &str, shape: &Shape) {
        let Some(map) = value.as_map() else {
            return self.refuse(pointer, format!("{} must be a map, not {}", shape.name, brief(value)));
        };
        for (key, value) in map.iter() {
            let name = key.as_str();
            let below = format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1"));
            let kind = shape.kind(name);
            if self.is_template && OF_WORKFLOWS.contains(&name) && !value.is_null() {
                self.errors.push(
                    self.document.key_error(&below, format!("{name}: a template cannot use another one")),
                );
                continue;
            }
            match kind {
                Some(kind) if !value.is_null() => self.value(value, &below, kind),
                Some(_) => {}
                None => {
                    let known: Vec<&str> = shape.fields().map(|(name, _): &Field| *name).collect();
                    let message = unknown("field", name, &known);
                    let (head, tail) = message.split_once(';').unwrap_or((&message, ""));
                    self.errors
                        .push(self.document.key_error(&below, format!("{head} in {};{tail}", shape.name)));
                }
            }
        }
        self.together(value, pointer, shape);
    }

    /// Looks at what only holds of several fields together.
    fn together(&mut self, value: &Value, pointer: &str, shape: &Shape) {
        let has = |name: &str| !value[name].is_null();
        let required = match shape.name {
            "a variable" | "a template" => "name",
            "a file" => "path",
            "cronjob" => "cron",
            "retry" => "count",
            "a tarball" => "url",
            "git" => "uri",
            "a transfer" => "from",
            _ => "",
        };
        if !required.is_empty() && !has(required) && !pointer.contains("/git/") {
            self.refuse(pointer, format!("{required} is missing in {}", shape.name));
        }
        if shape.name == "run" && has("shell") && (has("command") || has("args")) {
            self.refuse(pointer, "run has either a shell script, or command and args, not both");
        }
        if shape.name == "a workflow to execute" && has("name") == has("selector") {
            self.refuse(pointer, "a workflow to execute has either a name or a selector");
        }
        if std::ptr::eq(shape, &raw const PARAMETER) {
            if let Some(error) =
                value["pattern"].as_str().and_then(|pattern| regex::Regex::new(pattern).err())
            {
                return self
                    .refuse(&format!("{pointer}/pattern"), format!("it is no regular expression: {error}"));
            }
            let default = &value["default"];
            if let Some(why) = fit(value, default).err().filter(|_| !default.is_null()) {
                self.refuse(&format!("{pointer}/default"), format!("{} {why}", brief(default)));
            }
        }
    }

    fn value(&mut self, value: &Value, pointer: &str, kind: Kind) {
        let name = pointer.rsplit('/').next().unwrap_or_default().to_owned();
        let mut expect = |holds: bool, what: &str| {
            if !holds {
                self.errors.push(
                    self.document.error(pointer, format!("{name} must be {what}, not {}", brief(value))),
                );
            }
            holds
        };
        match kind {
            Kind::Text => {
                if expect(value.as_str().is_some(), "a text, in quotes if it looks like a number") {
                    self.template(value.str(), pointer);
                }
            }
            Kind::Plain if name == "id" => {
                let is_id = |id: &str| {
                    let mut letters = id.bytes();
                    let is_first = |letter: u8| letter.is_ascii_lowercase() || letter.is_ascii_digit();
                    letters.next().is_some_and(is_first)
                        && letters.all(|letter| is_first(letter) || letter == b'_')
                };
                expect(value.as_str().is_some_and(is_id), "lower-case letters, digits and underscores");
            }
            Kind::Plain => drop(expect(value.as_str().is_some(), "a text")),
            Kind::Code => {
                if expect(value.as_str().is_some(), "an expression, in quotes") {
                    self.code(value.str(), pointer);
                }
            }
            Kind::Count if value.as_i64().is_some() => {}
            Kind::Count => {
                if expect(value.as_str().is_some(), "a whole number or an expression") {
                    self.code(value.str(), pointer);
                }
            }
            Kind::Scalar => {
                if expect(value.as_map().is_none() && value.as_list().is_none(), "a single value") {
                    self.template(value.str(), pointer);
                }
            }
            Kind::Int(min, max) => {
                let what = if max == i64::MAX {
                    "a whole number".to_owned()
                } else {
                    format!("a whole number from {min} to {max}")
                };
                expect(value.as_i64().is_some_and(|number| (min..=max).contains(&number)), &what);
            }
            Kind::Bool => drop(expect(value.as_bool().is_some(), "true or false")),
            Kind::Wait => {
                let text = value.str();
                if expect(is_wait(text) || text.contains("{{"), "a length of time such as 90s or 1h30m") {
                    self.template(text, pointer);
                }
            }
            Kind::Word(words) => {
                let text = value.str();
                if !text.contains("{{") && !words.contains(&text) {
                    self.refuse(pointer, unknown(&name, text, words));
                }
            }
            Kind::Texts | Kind::Items if value.as_str().is_some() && matches!(kind, Kind::Items) => {
                self.code(value.str(), pointer)
            }
            Kind::Texts | Kind::Items => {
                if expect(value.as_list().is_some(), "a list") {
                    for (at, item) in value.items().iter().enumerate() {
                        let kind = if matches!(kind, Kind::Texts) { Kind::Text } else { Kind::Any };
                        self.value(item, &format!("{pointer}/{at}"), kind);
                    }
                }
            }
            Kind::Any => match value {
                Value::Str(text) => self.template(text, pointer),
                _ => each(value, pointer, |item, below| self.value(item, below, Kind::Any)),
            },
            Kind::Api(name) => self.api(value, pointer, type_of(name)),
            Kind::One(shape) => self.shape(value, pointer, shape),
            Kind::Scalars | Kind::ItemsByName | Kind::ApisByName(_) | Kind::ByName(_) => {
                if expect(value.as_map().is_some(), "a map") {
                    let kind = match kind {
                        Kind::Scalars => Kind::Scalar,
                        Kind::ItemsByName => Kind::Items,
                        Kind::ApisByName(name) => Kind::Api(name),
                        Kind::ByName(shape) => Kind::One(shape),
                        other => other,
                    };
                    each(value, pointer, |item, below| self.value(item, below, kind));
                }
            }
            // Testkube's own documentation writes one template without the list around it.
            Kind::Many(shape) if std::ptr::eq(shape, &raw const TEMPLATE) && value.as_map().is_some() => {
                self.shape(value, pointer, shape)
            }
            Kind::Apis(_) | Kind::Many(_) => {
                if expect(value.as_list().is_some(), "a list") {
                    let kind = match kind {
                        Kind::Apis(name) => Kind::Api(name),
                        Kind::Many(shape) => Kind::One(shape),
                        other => other,
                    };
                    each(value, pointer, |item, below| self.value(item, below, kind));
                }
            }
        }
    }

    /// Looks at what Kubernetes defines.
    fn api(&mut self, value: &Value, pointer: &str, ty: TypeRef<'_>) {
        match (ty.form(), value) {
            (_, Value::Null) => {}
            (_, Value::Str(text)) if text.contains("{{") => self.template(text, pointer),
            (Form::Object, Value::Map(map)) => {
                for (key, value) in map.iter() {
                    let below = format!("{pointer}/{}", key.as_str().replace('~', "~0").replace('/', "~1"));
                    if let Some(field) = ty.field(key.as_str()) {
                        self.api(value, &below, field.ty());
                    } else if !ty.keeps_unknown_fields() {
                        let known: Vec<&str> = ty.fields().map(|field| field.name()).collect();
                        let message = unknown("field", key.as_str(), &known);
                        self.errors.push(self.document.key_error(&below, message));
                    }
                }
            }
            (Form::List(ty), Value::List(_)) | (Form::Map(ty), Value::Map(_)) => {
                each(value, pointer, |item, below| self.api(item, below, ty))
            }
            (Form::Scalar(scalar), _) if fits(scalar, value) => {}
            (form, _) => {
                let what = match form {
                    Form::Object | Form::Map(_) => "a map".to_owned(),
                    Form::List(_) => "a list".to_owned(),
                    Form::Scalar(_) => ty.go_type().into_owned(),
                };
                let name = pointer.rsplit('/').next().unwrap_or_default();
                self.refuse(pointer, format!("{name} must be {what}, not {}", brief(value)));
            }
        }
    }

    fn template(&mut self, text: &str, pointer: &str) {
        match Template::parse(text) {
            Ok(template) => template.expressions().for_each(|expression| self.names(expression, pointer)),
            Err(flaw) => self.refuse_text(pointer, text, &flaw),
        }
    }

    fn code(&mut self, text: &str, pointer: &str) {
        let inner = text.trim().strip_prefix("{{").and_then(|text| text.strip_suffix("}}"));
        if let Some(inner) = inner {
            return self.refuse(
                pointer,
                format!("it is an expression itself: write {:?}, without braces", inner.trim()),
            );
        }
        match Expression::parse(text) {
            Ok(expression) => self.names(&expression, pointer),
            Err(flaw) => self.refuse_text(pointer, text, &flaw),
        }
    }

    /// Looks whether names and functions can ever be known.
    fn names(&mut self, expression: &Expression, pointer: &str) {
        let mut open = Vec::new();
        expression.open(&mut open);
        for (name, is_call) in open {
            let (first, rest) = name.split_once('.').unwrap_or((&name, ""));
            if is_call {
                if !is_function(&name) {
                    let known: Vec<&str> = known_functions().collect();
                    self.refuse(pointer, unknown("function", &name, &known));
                }
            } else if first == "config" && !pointer.contains("/config/") {
                let parameter = rest.split('.').next().unwrap_or_default();
                if !self.parameters.contains(&parameter) {
                    let message = unknown("parameter", parameter, &self.parameters);
                    self.refuse(pointer, message);
                }
            } else if !NAMES.contains(&first) && !["matrix", "shard", "_"].contains(&first) {
                self.refuse(pointer, unknown("name", &name, &NAMES));
            }
        }
    }
}

fn type_of(name: &str) -> TypeRef<'static> {
    let ty = Schema::for_version(KubernetesVersion::LATEST).type_named(name);
    ty.unwrap_or_else(|| panic!("the table of fields names {name}, which Kubernetes has"))
}

fn each(value: &Value, pointer: &str, mut look: impl FnMut(&Value, &str)) {
    for (at, item) in value.items().iter().enumerate() {
        look(item, &format!("{pointer}/{at}"));
    }
    for (key, item) in value.entries() {
        look(item, &format!("{pointer}/{}", key.as_str().replace('~', "~0").replace('/', "~1")));
    }
}

fn fits(scalar: Scalar, value: &Value) -> bool {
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

/// Tells whether a text is a length of time as Testkube writes it.
pub(crate) fn is_wait(text: &str) -> bool {
    !text.is_empty() && !text.starts_with('-') && GoDuration::parse(text).is_ok()
}

fn brief(value: &Value) -> String {
    match value {
        Value::Map(_) => "a map".to_owned(),
        Value::List(_) => "a list".to_owned(),
        other => json::to_string(other),
    }
}
