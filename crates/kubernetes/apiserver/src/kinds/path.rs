//! Places in an object, made of borrowed parts: naming one costs nothing until something is wrong there.

use crate::field_error::{ErrorValue, FieldError};
use std::fmt::{self, Display};

/// What was found wrong so far.
pub type ErrorList = Vec<FieldError>;

/// The path of a field, such as `spec.containers[0].name`.
#[derive(Clone, Copy, Debug)]
pub struct PathRef<'a> {
    up: Option<&'a PathRef<'a>>,
    step: Segment<'a>,
}

#[derive(Clone, Copy, Debug)]
enum Segment<'a> {
    Field(&'a str),
    Index(usize),
    Key(&'a str),
}

impl<'a> PathRef<'a> {
    /// Begins at a field of the object; the empty name is the object itself.
    pub const fn root(name: &'a str) -> Self {
        Self { up: None, step: Segment::Field(name) }
    }

    /// Goes on to a field.
    pub const fn field<'b>(&'b self, name: &'b str) -> PathRef<'b> {
        PathRef { up: Some(self), step: Segment::Field(name) }
    }

    /// Goes on to an item of a list.
    pub const fn index(&self, at: usize) -> PathRef<'_> {
        PathRef { up: Some(self), step: Segment::Index(at) }
    }

    /// Goes on to an entry of a map.
    pub const fn key<'b>(&'b self, key: &'b str) -> PathRef<'b> {
        PathRef { up: Some(self), step: Segment::Key(key) }
    }

    /// Says that the field must be given.
    pub fn required(&self, errors: &mut ErrorList, detail: &str) {
        errors.push(FieldError::required(self, detail));
    }

    /// Says that the field may not be given, or not be changed.
    pub fn forbidden(&self, errors: &mut ErrorList, detail: &str) {
        errors.push(FieldError::forbidden(self, detail));
    }

    /// Says that the field has a value that it may not have.
    pub fn invalid(&self, errors: &mut ErrorList, found: impl ErrorValue, detail: &str) {
        errors.push(FieldError::invalid(self, found, detail));
    }

    /// Says of a text all that is wrong with it.
    pub fn messages(&self, errors: &mut ErrorList, found: &str, messages: Vec<String>) {
        errors.extend(messages.iter().map(|fault| FieldError::invalid(self, found, fault)));
    }

    /// Says that the value is none of those that are supported.
    pub fn unsupported(&self, errors: &mut ErrorList, found: impl ErrorValue, supported: &[&str]) {
        errors.push(FieldError::not_supported(self, found, supported));
    }

    /// Says that the value occurs twice.
    pub fn duplicate(&self, errors: &mut ErrorList, found: impl ErrorValue) {
        errors.push(FieldError::duplicate(self, found));
    }
}

impl Display for PathRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(up) = self.up {
            up.fmt(f)?;
        }
        let is_inner = self.up.is_some_and(|up| up.up.is_some() || !matches!(up.step, Segment::Field("")));
        match self.step {
            Segment::Field(name) if is_inner => write!(f, ".{name}"),
            Segment::Field(name) => f.write_str(name),
            Segment::Index(at) => write!(f, "[{at}]"),
            Segment::Key(key) => write!(f, "[{key}]"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::PathRef;

    #[test]
    fn paths_read_as_the_api_server_writes_them() {
        let object = PathRef::root("");
        let containers = object.field("spec").field("containers").to_string();
        assert_eq!(containers, "spec.containers");
        let spec = PathRef::root("spec");
        let limits = spec.field("limits");
        let first = limits.index(0);
        assert_eq!(first.field("max").key("cpu").to_string(), "spec.limits[0].max[cpu]");
    }
}
