//! Finds the object for a run that a user starts, if the task's command uses a triggering object.

use crate::engine::Engine;
use crate::platform::ClusterError;
use crate::task::Task;
use crate::trigger::WatchTarget;
use kubeclient::escape;
use object::{Value, names, value};

/// The limit of Kubernetes on the name of an object.
const NAME_BYTES_MAX: usize = 253;

/// The object that a user has named. A field that was left out is empty.
pub(crate) struct NamedObject {
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

/// The reason why a task cannot run for an object.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ManualError {
    #[error("the task needs the {0} of an object")]
    Missing(&'static str),
    #[error("{value:?} is not a valid {field}")]
    Invalid { field: &'static str, value: String },
    #[error("the kind must be one of: {}", .0.join(", "))]
    Kind(Vec<String>),
    #[error("the object does not exist")]
    NotFound,
    #[error("no trigger of the task selects this object; check the triggers' namespace, name and selector")]
    NotSelected,
    #[error("the object could not be read: {0}")]
    Cluster(#[from] ClusterError),
}

impl Task {
    /// Returns the kinds that the triggers watch.
    pub(crate) fn kinds(&self) -> Vec<String> {
        let mut kinds: Vec<String> = self.triggers.iter().map(|of| of.target.kind.clone()).collect();
        kinds.sort();
        kinds.dedup();
        kinds
    }

    /// Returns the fields of [`NamedObject`] that the task needs.
    pub(crate) fn object_fields(&self) -> Vec<&'static str> {
        let is_used = |field: &&str| {
            !self.triggers.is_empty()
                || self.variables.iter().any(|(name, _)| name.eq_ignore_ascii_case(field))
        };
        ["kind", "namespace", "name"].into_iter().filter(is_used).collect()
    }
}

impl NamedObject {
    fn validate(&self, required: &[&str]) -> Result<(), ManualError> {
        // The names of RBAC objects may have colons and capitals.
        let is_name = |text: &str| {
            text.len() <= NAME_BYTES_MAX
                && text.starts_with(|first: char| first.is_ascii_alphanumeric())
                && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-._:".contains(letter))
        };
        for (field, value, is_valid) in [
            ("kind", &self.kind, is_name(&self.kind)),
            ("namespace", &self.namespace, names::dns1123_label_errors(&self.namespace).is_empty()),
            ("name", &self.name, is_name(&self.name)),
        ] {
            if value.is_empty() && required.contains(&field) {
                return Err(ManualError::Missing(field));
            }
            if !value.is_empty() && !is_valid {
                return Err(ManualError::Invalid { field, value: value.clone() });
            }
        }
        Ok(())
    }
}

impl Engine {
    /// Returns the object from the cluster, if a trigger of the task selects it. For a task without triggers, and for a
    /// deleted object, the result has only the user's fields.
    pub(crate) async fn object_for(&self, task: &Task, named: &NamedObject) -> Result<Value, ManualError> {
        let NamedObject { kind, namespace, name } = named;
        let stub = |kind: &str, namespace: &str| value!({"kind": kind, "metadata": {"namespace": namespace, "name": name}});
        if task.triggers.is_empty() {
            return named.validate(&task.object_fields()).map(|()| stub(kind, namespace));
        }

        named.validate(&["name"])?;
        let kinds = task.kinds();
        let matches_kind = |own: &str| own.eq_ignore_ascii_case(kind) || kind.is_empty() && kinds.len() == 1;
        let mut error = ManualError::Kind(kinds.clone());
        for trigger in task.triggers.iter().filter(|trigger| matches_kind(&trigger.target.kind)) {
            let own = &trigger.target.namespace;
            if !own.is_empty() && !namespace.is_empty() && own != namespace {
                error = ManualError::NotSelected;
                continue;
            }

            let namespace = if own.is_empty() { namespace } else { own };
            let target = WatchTarget { namespace: namespace.clone(), ..trigger.target.clone() };
            let (path, is_namespaced) = self.discover(&target).await?.ok_or(ClusterError::KindNotServed)?;
            if is_namespaced && namespace.is_empty() {
                return Err(ManualError::Missing("namespace"));
            }

            // A trigger has the permission to list, but not necessarily to get.
            let list = self
                .get(&format!("{path}?fieldSelector={}", escape(&format!("metadata.name={name}"))))
                .await?;
            let list = kubeclient::expect_list(list).map_err(ClusterError::from)?;
            let found = list["items"].items().first();
            if found.is_none() && !trigger.is_deletion() {
                error = ManualError::NotFound;
                continue;
            }

            let mut object = found
                .cloned()
                .unwrap_or_else(|| stub("", if is_namespaced { namespace.as_str() } else { "" }));
            object.set(&["apiVersion"], Value::from(&target.api_version));
            object.set(&["kind"], Value::from(&target.kind));
            if trigger.covers(&object) && (found.is_none() || trigger.matches_labels(&object)) {
                return Ok(object);
            }
            error = ManualError::NotSelected;
        }

        Err(error)
    }
}
