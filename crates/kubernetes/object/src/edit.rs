//! Copy-on-write edits. Only the nodes on the edited path are copied; the rest stays shared.

use crate::{List, Value};
use std::sync::Arc;

impl Value {
    /// Returns a mutable reference to the node at `path`. Missing or non-map nodes on the path become maps.
    pub fn slot(&mut self, path: &[&str]) -> &mut Value {
        let mut node = self;
        for key in path {
            if !matches!(node, Self::Map(_)) {
                *node = Self::map();
            }
            let Self::Map(map) = node else { unreachable!("just made a map") };
            node = map.slot(key);
        }
        node
    }

    /// Sets the value at `path`, creating missing maps.
    pub fn set(&mut self, path: &[&str], value: impl Into<Value>) {
        *self.slot(path) = value.into();
    }

    /// Like [`Value::set`], but chainable.
    #[must_use]
    pub fn with(mut self, path: &[&str], value: impl Into<Value>) -> Self {
        self.set(path, value);
        self
    }

    /// Sets `path`, or removes it when `value` is null, empty, false or zero, as Go's `omitempty` does.
    pub fn set_or_omit(&mut self, path: &[&str], value: impl Into<Value>) {
        let value = value.into();
        let empty = value.is_empty() || matches!(value, Self::Bool(false) | Self::Int(0));
        if empty {
            self.remove(path);
        } else {
            self.set(path, value);
        }
    }

    /// Removes and returns the value at `path`. Its parent maps are kept.
    pub fn remove(&mut self, path: &[&str]) -> Option<Value> {
        let (last, parents) = path.split_last()?;
        self.at(parents).get(last)?;
        match self.slot(parents) {
            Self::Map(map) => map.remove(last),
            _ => None,
        }
    }

    /// Appends to the list at `path`, creating it if necessary.
    pub fn push(&mut self, path: &[&str], item: impl Into<Value>) {
        let slot = self.slot(path);
        *slot = slot.items().iter().cloned().chain([item.into()]).collect();
    }

    /// Returns the items of a list as a mutable slice, or `None` if this is not a list.
    pub fn items_mut(&mut self) -> Option<&mut [Value]> {
        if let Self::List(List(items)) = self { Some(Arc::make_mut(items)) } else { None }
    }
}
