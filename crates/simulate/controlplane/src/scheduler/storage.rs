//! What the filters see of the simulated cluster, apart from pods and nodes.

use crate::indexes::Grouping;
use crate::machinery::Lister;
use object::{Time, Value};
use store::Snapshot;
use view::View;
use view::placement::{StorageCache, available_class};

/// Returns the view in which the filters look up objects. They do not read its time.
pub(super) fn view_of(stored: Snapshot) -> View {
    View::new(stored, Time::from_nanos(0))
}

/// The informers of a running scheduler for the objects that it writes or waits for.
pub(super) struct StorageListers {
    pub(super) claims: Lister,
    pub(super) volumes: Lister,
    pub(super) classes: Lister,
}

impl StorageCache for StorageListers {
    fn claim(&self, namespace: &str, name: &str) -> Option<Value> {
        self.claims.get(namespace, name)
    }

    fn volume(&self, name: &str) -> Option<Value> {
        self.volumes.get("", name)
    }

    fn class(&self, name: &str) -> Option<Value> {
        self.classes.get("", name)
    }

    fn available_volumes(&self, class: &str) -> Vec<Value> {
        self.volumes.grouped::<AvailableByClass>(class).values().cloned().collect()
    }
}

struct AvailableByClass;

impl Grouping for AvailableByClass {
    fn group_of(volume: &Value) -> Option<impl AsRef<str>> {
        available_class(volume)
    }
}
