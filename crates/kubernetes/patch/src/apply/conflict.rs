//! Conflicts between field managers, and their messages.
//!
//! Upstream: `managedfields/internal/conflict.go` of apimachinery.

use super::go::quoted;
use super::managers::{ManagerId, Operation};
use super::set::display_path;
use object::Key;

/// A field that another manager owns with a different value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The manager that owns the field.
    pub with: ManagerId,
    pub(super) steps: Vec<Key>,
}

impl Conflict {
    /// Returns the field's path, such as `.spec.template.spec.containers[name="c"].image`.
    pub fn field(&self) -> String {
        display_path(&self.steps)
    }

    /// Describes the owner: `"ctl" with subresource "status" using apps/v1`.
    pub fn manager(&self) -> String {
        let ManagerId { manager, operation, api_version, subresource } = &self.with;
        let mut description = quoted(manager);
        if !subresource.is_empty() {
            description.push_str(&format!(" with subresource {}", quoted(subresource)));
        }
        if *operation == Operation::Update {
            description.push_str(&format!(" using {api_version}"));
        }
        description
    }

    /// Formats all conflicts, grouped by manager.
    pub fn message(conflicts: &[Self]) -> String {
        if let [only] = conflicts {
            return format!(
                "Apply failed with 1 conflict: conflict with {}: {}",
                only.manager(),
                only.field()
            );
        }
        let mut lines: Vec<String> = Vec::new();
        for (at, conflict) in conflicts.iter().enumerate() {
            if at == 0 || conflicts[at - 1].with != conflict.with {
                lines.push(format!("conflicts with {}:", conflict.manager()));
            }
            lines.push(format!("- {}", conflict.field()));
        }
        format!("Apply failed with {} conflicts: {}", conflicts.len(), lines.join("\n"))
    }
}
