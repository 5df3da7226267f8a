//! Hash tables that are deterministic: their order depends only on the order of insertions and removals.

use object::{Text, Value};
use rustc_hash::FxBuildHasher;

pub type Map<K, V> = indexmap::IndexMap<K, V, FxBuildHasher>;
pub type Set<T> = indexmap::IndexSet<T, FxBuildHasher>;

/// Returns a key that shares its memory with a string; an empty one for any other value.
#[inline]
pub fn text(value: &Value) -> Text {
    value.as_text().cloned().unwrap_or_default()
}
