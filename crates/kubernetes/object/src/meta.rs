//! Accessors for `apiVersion`, `kind`, `metadata` and other common fields.

use crate::Value;

/// Accessors for fields that many Kubernetes objects have.
pub trait ObjectExt {
    /// Returns `kind`, `""` when absent.
    fn kind(&self) -> &str;
    /// Returns `apiVersion`, `""` when absent.
    fn api_version(&self) -> &str;
    /// Returns `metadata.name`, `""` when absent.
    fn name(&self) -> &str;
    /// Returns `metadata.namespace`, `""` when absent.
    fn namespace(&self) -> &str;
    /// Returns `metadata.uid`, `""` when absent.
    fn uid(&self) -> &str;
    /// Returns `metadata.resourceVersion` as a number, 0 when absent or not decimal.
    fn revision(&self) -> u64;
    /// Returns `metadata.generation`, 0 when absent.
    fn generation(&self) -> i64;
    /// Returns the value of a label.
    fn label(&self, key: &str) -> Option<&str>;
    /// Returns the value of an annotation.
    fn annotation(&self, key: &str) -> Option<&str>;
    /// Returns `metadata.labels`, null when absent.
    fn labels(&self) -> &Value;
    /// Returns whether `metadata.deletionTimestamp` is set.
    fn is_deleting(&self) -> bool;
    /// Returns whether a finalizer is present.
    fn has_finalizer(&self, finalizer: &str) -> bool;
    /// Returns the owner that has `controller: true`.
    fn controller_of(&self) -> Option<OwnerReference<'_>>;
    /// Returns all owners.
    fn owners(&self) -> impl Iterator<Item = OwnerReference<'_>>;
    /// Returns the condition of `status.conditions` with this type, null when absent.
    fn condition(&self, kind: &str) -> &Value;
    /// Returns whether the condition of this type has the status `True`.
    fn is_condition_true(&self, kind: &str) -> bool {
        self.condition(kind)["status"] == "True"
    }
    /// Returns whether the `Ready` condition is `True`. It is not if it is `Unknown` or absent.
    fn is_ready(&self) -> bool {
        self.is_condition_true("Ready")
    }
    /// Returns `namespace/name`, or the name alone of a cluster-scoped object.
    fn full_name(&self) -> String;
    /// Returns `status.phase`, or an empty string.
    fn phase(&self) -> &str;
    /// Returns `spec.nodeName`, or an empty string for a pod that is not scheduled.
    fn node_name(&self) -> &str;
    /// Returns whether a pod's phase is `Succeeded` or `Failed`.
    fn is_finished(&self) -> bool {
        matches!(self.phase(), "Succeeded" | "Failed")
    }
    /// Returns the items of `status.conditions`.
    fn conditions(&self) -> &[Value];
}

/// One entry of `metadata.ownerReferences`, borrowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OwnerReference<'a> {
    pub api_version: &'a str,
    pub kind: &'a str,
    pub name: &'a str,
    pub uid: &'a str,
    /// Whether the owner is the managing controller.
    pub controller: bool,
    /// Whether foreground deletion of the owner waits for this object.
    pub block_owner_deletion: bool,
}

impl<'a> OwnerReference<'a> {
    fn read(value: &'a Value) -> Self {
        Self {
            api_version: value["apiVersion"].str(),
            kind: value["kind"].str(),
            name: value["name"].str(),
            uid: value["uid"].str(),
            controller: value["controller"].bool(),
            block_owner_deletion: value["blockOwnerDeletion"].bool(),
        }
    }
}

impl ObjectExt for Value {
    fn kind(&self) -> &str {
        self["kind"].str()
    }

    fn api_version(&self) -> &str {
        self["apiVersion"].str()
    }

    fn name(&self) -> &str {
        self["metadata"]["name"].str()
    }

    fn namespace(&self) -> &str {
        self["metadata"]["namespace"].str()
    }

    fn uid(&self) -> &str {
        self["metadata"]["uid"].str()
    }

    fn revision(&self) -> u64 {
        self["metadata"]["resourceVersion"].str().parse().unwrap_or(0)
    }

    fn generation(&self) -> i64 {
        self["metadata"]["generation"].int()
    }

    fn label(&self, key: &str) -> Option<&str> {
        self["metadata"]["labels"][key].as_str()
    }

    fn annotation(&self, key: &str) -> Option<&str> {
        self["metadata"]["annotations"][key].as_str()
    }

    fn labels(&self) -> &Value {
        &self["metadata"]["labels"]
    }

    fn is_deleting(&self) -> bool {
        !self["metadata"]["deletionTimestamp"].is_null()
    }

    fn has_finalizer(&self, finalizer: &str) -> bool {
        self["metadata"]["finalizers"].items().iter().any(|f| *f == finalizer)
    }

    fn controller_of(&self) -> Option<OwnerReference<'_>> {
        self.owners().find(|owner| owner.controller)
    }

    fn owners(&self) -> impl Iterator<Item = OwnerReference<'_>> {
        self["metadata"]["ownerReferences"].items().iter().map(OwnerReference::read)
    }

    fn condition(&self, kind: &str) -> &Value {
        static ABSENT: Value = Value::Null;
        self["status"]["conditions"].items().iter().find(|c| c["type"] == kind).unwrap_or(&ABSENT)
    }

    fn phase(&self) -> &str {
        self["status"]["phase"].str()
    }

    fn node_name(&self) -> &str {
        self["spec"]["nodeName"].str()
    }

    fn conditions(&self) -> &[Value] {
        self["status"]["conditions"].items()
    }

    fn full_name(&self) -> String {
        if self.namespace().is_empty() {
            self.name().to_owned()
        } else {
            format!("{}/{}", self.namespace(), self.name())
        }
    }
}
