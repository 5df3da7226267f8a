//! Hash tables that are deterministic: their order depends only on the order of insertions and removals.

use rustc_hash::FxBuildHasher;

pub(crate) type Map<K, V> = indexmap::IndexMap<K, V, FxBuildHasher>;
pub(crate) type Set<T> = indexmap::IndexSet<T, FxBuildHasher>;
