//! Upstream's internal Go types. The API server uses them when it prints whole structs in messages.
//!
//! `xtask/src/codegen/internal.rs` documents the format of `internal.txt`.

use crate::table::{TableError, lines};
use object::Text;
use std::collections::BTreeMap;
use std::sync::LazyLock;

static STRUCTS: LazyLock<BTreeMap<Text, Vec<InternalField>>> = LazyLock::new(|| {
    // A test checks that the committed table parses.
    read(include_str!("../tables/internal.txt")).unwrap_or_default()
});

/// A field of a Go struct.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InternalField {
    /// The field's Go name, or `-` for an embedded struct.
    pub name: Text,
    pub shape: InternalShape,
}

/// The type of a Go field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InternalShape {
    Pointer(Box<InternalShape>),
    /// A slice.
    List(Box<InternalShape>),
    /// A map with string keys.
    Map(Box<InternalShape>),
    Text,
    Number,
    Bool,
    Quantity,
    /// A value that has the same internal and external representation.
    Any,
    /// A struct, by its name.
    Struct(Text),
}

/// Returns the fields of one of upstream's internal structs, such as `core.PodSpec`, in their order.
pub fn internal_struct(name: &str) -> Option<&'static [InternalField]> {
    STRUCTS.get(name).map(Vec::as_slice)
}

fn read(text: &str) -> Result<BTreeMap<Text, Vec<InternalField>>, TableError> {
    let mut structs = BTreeMap::new();
    let mut open: Option<(Text, Vec<InternalField>)> = None;
    for (number, line) in lines(text) {
        if let Some(name) = line.strip_prefix("struct ") {
            structs.extend(open.replace((name.into(), Vec::new())));
            continue;
        }
        let field = line.strip_prefix(' ').and_then(|line| line.split_once(' '));
        let (Some((name, shape)), Some((_, fields))) = (field, &mut open) else {
            return Err(TableError::new("internal.txt", number, line));
        };
        fields.push(InternalField { name: name.into(), shape: InternalShape::parse(shape) });
    }
    structs.extend(open);
    Ok(structs)
}

impl InternalShape {
    fn parse(text: &str) -> Self {
        let inner = |rest: &str| Box::new(Self::parse(rest));
        if let Some(rest) = text.strip_prefix('*') {
            return Self::Pointer(inner(rest));
        }
        if let Some(rest) = text.strip_prefix("[]") {
            return Self::List(inner(rest));
        }
        if let Some(rest) = text.strip_prefix("{}") {
            return Self::Map(inner(rest));
        }
        match text {
            "string" => Self::Text,
            "number" => Self::Number,
            "bool" => Self::Bool,
            "quantity" => Self::Quantity,
            "any" | "bytes" => Self::Any,
            name => Self::Struct(name.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_parses_and_has_no_dangling_references() {
        let structs = read(include_str!("../tables/internal.txt")).expect("the table reads");
        let spec = internal_struct("core.PodSpec").expect("pods have a spec");
        assert_eq!((&*spec[0].name, &*spec[1].name), ("Volumes", "InitContainers"));
        let mut shapes: Vec<&InternalShape> = structs.values().flatten().map(|field| &field.shape).collect();
        while let Some(shape) = shapes.pop() {
            match shape {
                InternalShape::Pointer(inner) | InternalShape::List(inner) | InternalShape::Map(inner) => {
                    shapes.push(inner);
                }
                InternalShape::Struct(name) => {
                    // Top-level kinds are not in the table. Only StatefulSet embeds one.
                    let is_left_out = name.starts_with("meta.") || **name == *"core.PersistentVolumeClaim";
                    assert!(structs.contains_key(name) || is_left_out, "{name}");
                }
                _ => {}
            }
        }
    }
}
