//! The objects that a mutation of an admission policy constructs: `Object{…}`, `Object.spec{…}` and `JSONPatch{…}`.
//!
//! The parser turns an initializer into a call of [`INITIALIZER`] with the type's name and a map of the fields. The
//! result is that map with one more key, the type. Upstream: `k8s.io/apiserver/pkg/cel/mutation`.

use super::NativeFunction;
use super::strings::text;
use crate::types::Type;
use crate::value::{EvalError, EvalResult, Val};
use std::rc::Rc;

pub(crate) const INITIALIZER: &str = "@object";
/// The namespace of the functions that only mutations have.
pub(crate) const NAMESPACE: &str = "jsonpatch";

pub(super) fn find(name: &str) -> Option<NativeFunction> {
    Some(match name {
        INITIALIZER => construct,
        "jsonpatch.escapeKey" => |args| Ok(Val::text(text(args, 0)?.replace('~', "~0").replace('/', "~1"))),
        _ => return None,
    })
}

/// Returns whether a mutation can construct objects of this type.
pub(crate) fn is_patch_type(name: &str) -> bool {
    matches!(name, "JSONPatch" | "Object") || name.starts_with("Object.")
}

/// Returns the type of a field of such an object, or `None` if it has no such field.
pub(crate) fn field_type(name: &str, field: &str) -> Option<Type> {
    match (name, field) {
        ("JSONPatch", "op" | "path" | "from") => Some(Type::String),
        ("JSONPatch", field) if field != "value" => None,
        _ => Some(Type::Dyn),
    }
}

fn construct<'a>(args: &[Val<'a>]) -> EvalResult<'a> {
    let [_, Val::Entries(fields)] = args else { return Err(EvalError::no_overload()) };

    let mut entries = vec![(Val::Type(text(args, 0)?.into()), Val::Null)];
    entries.extend(fields.iter().cloned());
    Ok(Val::Entries(Rc::new(entries)))
}

impl Val<'_> {
    /// Returns the type's name if an initializer constructed the value. Its first pair is then not a field.
    pub fn object_type(&self) -> Option<&str> {
        let Self::Entries(entries) = self else { return None };
        match entries.first()? {
            (Self::Type(name), _) => Some(&**name),
            _ => None,
        }
    }
}
