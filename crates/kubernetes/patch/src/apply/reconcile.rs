//! Reconciles managed fields with a schema that has changed, or that a client did not follow.
//!
//! Upstream: `typed/reconcile_schema.go` of structured-merge-diff.

use super::element::field_of;
use super::set::{FieldSet, below, node};
use super::types::Type;
use object::{Key, Value};

/// Replaces ownership of part of an atomic value with ownership of the whole value.
pub(super) fn reconciled(ty: Type<'_>, fields: &FieldSet) -> FieldSet {
    match reconciled_below(ty, fields.root()) {
        Some(nodes) => FieldSet::from_nodes(nodes),
        None => fields.clone(),
    }
}

/// Returns the reconciled nodes, or `None` if they need no change.
fn reconciled_below(ty: Type<'_>, nodes: &Value) -> Option<Vec<(Key, Value)>> {
    let mut changed = false;
    let mut kept = Vec::new();
    for (step, found) in below(nodes) {
        let inner = match field_of(step.as_str()) {
            Some(name) => ty.field(name),
            None => ty.items(),
        };
        let is_parted = below(found).next().is_some();
        let new = match inner {
            Some(inner) if is_parted && inner.is_atomic() => Some(Value::map()),
            Some(inner) if is_parted => {
                reconciled_below(inner, found).and_then(|below| node(super::set::is_member(found), below))
            }
            _ => None,
        };
        changed |= new.is_some();
        kept.push((step.clone(), new.unwrap_or_else(|| found.clone())));
    }
    changed.then_some(kept)
}
