//! The skeleton of a Go program that plays a container.

use std::str::FromStr;

const MAIN: &str = include_str!("../../../../guests/go/_skeleton/main.go");

/// A container, and the port to which an operator connects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skeleton {
    pub container: String,
    port: u16,
}

/// A container, and the WebAssembly module that plays it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodProgram {
    pub container: String,
    pub file: std::path::PathBuf,
}

/// An option does not have its form.
#[derive(Debug, thiserror::Error)]
#[error("expected {0}, where CONTAINER is the name of a container in the pods")]
pub struct FormError(&'static str);

/// Splits an option after the name of a container.
fn split(text: &str, separator: char) -> Option<(String, &str)> {
    let (container, rest) = text.split_once(separator)?;
    (object::names::dns1123_label_errors(container).is_empty() && !rest.is_empty())
        .then(|| (container.to_owned(), rest))
}

impl FromStr for Skeleton {
    type Err = FormError;

    fn from_str(text: &str) -> Result<Self, FormError> {
        let parsed =
            split(text, ':').and_then(|(container, port)| Some(Self { container, port: port.parse().ok()? }));
        parsed.ok_or(FormError("CONTAINER:PORT"))
    }
}

impl FromStr for PodProgram {
    type Err = FormError;

    fn from_str(text: &str) -> Result<Self, FormError> {
        let parsed = split(text, '=').map(|(container, file)| Self { container, file: file.into() });
        parsed.ok_or(FormError("CONTAINER=FILE.wasm"))
    }
}

/// Returns the name of the component that plays a container.
pub(crate) fn component_name(container: &str) -> String {
    format!("{container:.59}-pod")
}

impl Skeleton {
    /// Returns the name of its directory, which is also that of its component.
    pub fn directory(&self) -> String {
        component_name(&self.container)
    }

    /// Returns the names and the contents of its files. It is a module of its own, so it adds no dependency to the operator.
    pub fn files(&self) -> [(&'static str, String); 2] {
        let main = MAIN.replace("CONTAINER", &self.container).replace("PORT", &self.port.to_string());
        [("go.mod", format!("module {}\n\ngo 1.24\n", self.directory())), ("main.go", main)]
    }
}
