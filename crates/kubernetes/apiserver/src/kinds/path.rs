//! Places in an object, made of borrowed parts: naming one costs nothing until something is wrong there.

use crate::field_error::{FieldError, Shown};
use std::fmt::{self, Display};

/// What was found wrong so far.
pub type Errors = Vec<FieldError>;

/// The path of a field, such as `spec.containers[0].name`.
#[derive(Clone, Copy, Debug)]
pub struct At<'a> {
    up: Option<&'a At<'a>>,
    step: Step<'a>,
}

#[derive(Clone, Copy, Debug)]
enum Step<'a> {
    Field(&'a str),
    Index(usize),
    Key(&'a str),
}

impl<'a> At<'a> {
    /// Begins at a field of the object; the empty name is the object itself.
    pub const fn root(name: &'a str) -> Self {
        Self { up: None, step: Step::Field(name) }
    }

    /// Goes on to a field.
    pub const fn field<'b>(&'b self, name: &'b str) -> At<'b> {
        At { up: Some(self), step: Step::Field(name) }
    }

    /// Goes on to an item of a list.
    pub const fn index(&self, at: usize) -> At<'_> {
        At { up: Some(self), step: Step::Index(at) }
    }

    /// Goes on to an entry of a map.
    pub const fn key<'b>(&'b self, key: &'b str) -> At<'b> {
        At { up: Some(self), step: Step::Key(key) }
    }

    /// Says that the field must be given.
    pub fn required(&self, errors: &mut Errors, detail: &str) {
        errors.push(FieldError::required(self, detail));
    }

    /// Says that the field may not be given, or not be changed.
    pub fn forbidden(&self, errors: &mut Errors, detail: &str) {
        errors.push(FieldError::forbidden(self, detail));
    }

    /// Says that the field has a value that it may not have.
    pub fn invalid(&self, errors: &mut Errors, found: impl Shown, detail: &str) {
        errors.push(FieldError::invalid(self, found, detail));
    }

    /// Says of a text all that is wrong with it.
    pub fn faults(&self, errors: &mut Errors, found: &str, faults: Vec<String>) {
        errors.extend(faults.iter().map(|fault| FieldError::invalid(self, found, fault)));
    }

    /// Says that the value is none of those that are supported.
    pub fn unsupported(&self, errors: &mut Errors, found: impl Shown, supported: &[&str]) {
        errors.push(FieldError::not_supported(self, found, supported));
    }

    /// Says that the value occurs twice.
    pub fn duplicate(&self, errors: &mut Errors, found: impl Shown) {
        errors.push(FieldError::duplicate(self, found));
    }
}

impl Display for At<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(up) = self.up {
            up.fmt(f)?;
        }
        let is_inner = self.up.is_some_and(|up| up.up.is_some() || !matches!(up.step, Step::Field("")));
        match self.step {
            Step::Field(name) if is_inner => write!(f, ".{name}"),
            Step::Field(name) => f.write_str(name),
            Step::Index(at) => write!(f, "[{at}]"),
            Step::Key(key) => write!(f, "[{key}]"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::At;

    #[test]
    fn paths_read_as_the_api_server_writes_them() {
        let object = At::root("");
        let containers = object.field("spec").field("containers").to_string();
        assert_eq!(containers, "spec.containers");
        let spec = At::root("spec");
        let limits = spec.field("limits");
        let first = limits.index(0);
        assert_eq!(first.field("max").key("cpu").to_string(), "spec.limits[0].max[cpu]");
    }
}
