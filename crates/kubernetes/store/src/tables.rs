//! The tables of all resources.

use crate::key::ResourceName;
use crate::table::Table;
use object::GroupResource;
use std::sync::Arc;

/// Tables by resource, sorted by group and name. A write copies the list of tables, but shares their names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tables {
    /// Each resource with its fingerprint.
    names: Arc<Vec<(u32, GroupResource)>>,
    tables: Vec<Arc<Table>>,
}

/// Returns a number that tells most resources apart.
fn fingerprint(name: ResourceName<'_>) -> u32 {
    let resource = name.resource.as_bytes();
    let byte = |at: usize| resource.get(at).copied().unwrap_or(0);
    u32::from_le_bytes([resource.len() as u8, name.group.len() as u8, byte(0), byte(resource.len() / 2)])
}

impl Tables {
    fn position(&self, name: ResourceName<'_>) -> Option<usize> {
        let wanted = fingerprint(name);
        self.names.iter().position(|(found, resource)| {
            *found == wanted && *resource.resource == *name.resource && *resource.group == *name.group
        })
    }

    pub(crate) fn get(&self, name: ResourceName<'_>) -> Option<&Table> {
        self.position(name).map(|at| &*self.tables[at])
    }

    /// Returns the table of a resource, and adds `new` if there is none.
    pub(crate) fn entry(&mut self, resource: &GroupResource, new: impl FnOnce() -> Table) -> &mut Table {
        let at = self.position(resource.into()).unwrap_or_else(|| {
            let at = self.names.partition_point(|(_, other)| other < resource);
            Arc::make_mut(&mut self.names).insert(at, (fingerprint(resource.into()), resource.clone()));
            self.tables.insert(at, Arc::new(new()));
            at
        });
        Arc::make_mut(&mut self.tables[at])
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&GroupResource, &Table)> {
        self.names.iter().zip(&self.tables).map(|((_, resource), table)| (resource, &**table))
    }
}
