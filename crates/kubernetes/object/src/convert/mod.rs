//! Converts between trees and typed structs in one pass, without serializing to text.

mod de;
mod ser;
mod visit;

use crate::Value;
use serde::{Deserialize, Serialize};
use std::fmt;

pub(crate) use visit::ValueSeed;

/// A mismatch between a tree and a type, with the path at which it occurred.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConvertError {
    path: String,
    message: String,
}

impl ConvertError {
    fn new(message: impl fmt::Display) -> Self {
        Self { path: String::new(), message: message.to_string() }
    }

    /// Prepends a segment to the error's path.
    fn within(mut self, step: &str) -> Self {
        let joint = if self.path.is_empty() || self.path.starts_with('[') { "" } else { "." };
        self.path = format!("{step}{joint}{}", self.path);
        self
    }

    /// Returns the path of the error, such as `spec.containers[0].name`, or `""` at the root.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns the message without the path.
    pub fn message(&self) -> &str {
        &self.message
    }
}

impl fmt::Display for ConvertError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() {
            f.write_str(&self.message)
        } else {
            write!(f, "{}: {}", self.path, self.message)
        }
    }
}

impl std::error::Error for ConvertError {}

impl serde::ser::Error for ConvertError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(message)
    }
}

impl serde::de::Error for ConvertError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(message)
    }
}

/// Serializes a value into a tree.
///
/// # Errors
/// If a map key is not a string, number or boolean, if a number does not fit in 64 bits, or if the type's
/// `Serialize` fails.
pub fn to_value<T: Serialize + ?Sized>(item: &T) -> Result<Value, ConvertError> {
    item.serialize(ser::Writer)
}

/// Deserializes a value from a tree. Strings may be borrowed from the tree.
pub fn from_value<'de, T: Deserialize<'de>>(value: &'de Value) -> Result<T, ConvertError> {
    T::deserialize(value)
}
