//! Borrowed field paths, which allocate only when an error is reported.

use crate::field_error::{ErrorValue, FieldError};
use std::fmt::{self, Display};

/// The validation errors found so far.
pub type ErrorList = Vec<FieldError>;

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
    /// Creates the path of a top-level field. An empty name denotes the object itself.
    pub const fn root(name: &'a str) -> Self {
        Self { up: None, step: Segment::Field(name) }
    }

    /// Appends a field name.
    pub const fn field<'b>(&'b self, name: &'b str) -> PathRef<'b> {
        PathRef { up: Some(self), step: Segment::Field(name) }
    }

    /// Appends a list index.
    pub const fn index(&self, at: usize) -> PathRef<'_> {
        PathRef { up: Some(self), step: Segment::Index(at) }
    }

    /// Appends a map key.
    pub const fn key<'b>(&'b self, key: &'b str) -> PathRef<'b> {
        PathRef { up: Some(self), step: Segment::Key(key) }
    }

    pub fn required(&self, errors: &mut ErrorList, detail: &str) {
        errors.push(FieldError::required(self, detail));
    }

    pub fn forbidden(&self, errors: &mut ErrorList, detail: &str) {
        errors.push(FieldError::forbidden(self, detail));
    }

    pub fn invalid(&self, errors: &mut ErrorList, found: impl ErrorValue, detail: &str) {
        errors.push(FieldError::invalid(self, found, detail));
    }

    /// Adds an invalid-value error for each message.
    pub fn messages(&self, errors: &mut ErrorList, found: &str, messages: Vec<String>) {
        errors.extend(messages.iter().map(|detail| FieldError::invalid(self, found, detail)));
    }

    pub fn unsupported(&self, errors: &mut ErrorList, found: impl ErrorValue, supported: &[&str]) {
        errors.push(FieldError::not_supported(self, found, supported));
    }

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
    fn field_paths_match_the_api_server() {
        let object = PathRef::root("");
        let containers = object.field("spec").field("containers").to_string();
        assert_eq!(containers, "spec.containers");
        let spec = PathRef::root("spec");
        let limits = spec.field("limits");
        let first = limits.index(0);
        assert_eq!(first.field("max").key("cpu").to_string(), "spec.limits[0].max[cpu]");
    }
}
