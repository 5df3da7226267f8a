//! Path-copying edits: what lies beside the path is shared with the tree from before.

use crate::{List, Value};
use std::sync::Arc;

impl Value {
    /// Gives the node at `path` of map keys to change; whatever is absent or no map on the way becomes a map.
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

    /// Sets what stands at `path` of map keys, making the maps on the way that are absent.
    pub fn set(&mut self, path: &[&str], value: impl Into<Value>) {
        *self.slot(path) = value.into();
    }

    /// Gives this tree with `path` set: the form for building objects in one expression.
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

    /// Removes what stands at `path` and gives it; the maps on the way stay.
    pub fn remove(&mut self, path: &[&str]) -> Option<Value> {
        let (last, parents) = path.split_last()?;
        self.at(parents).get(last)?;
        match self.slot(parents) {
            Self::Map(map) => map.remove(last),
            _ => None,
        }
    }

    /// Appends to the list at `path`, making it when absent.
    pub fn push(&mut self, path: &[&str], item: impl Into<Value>) {
        let slot = self.slot(path);
        *slot = slot.items().iter().cloned().chain([item.into()]).collect();
    }

    /// Gives the items of a list to change in place, `None` when this is no list.
    pub fn items_mut(&mut self) -> Option<&mut [Value]> {
        if let Self::List(List(items)) = self { Some(Arc::make_mut(items)) } else { None }
    }
}
