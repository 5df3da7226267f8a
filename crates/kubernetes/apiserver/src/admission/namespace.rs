//! The NamespaceLifecycle admission plugin, which rejects creation in missing and terminating namespaces.

use crate::call::{AdmissionRequest, Call, Operation};
use crate::driver::{Driver, ReadAt};
use crate::resources::NAMESPACES;
use crate::status::StatusError;
use object::{ObjectExt, Value, value};

/// The namespaces that cannot be deleted.
const IMMORTAL: [&str; 3] = ["default", "kube-system", "kube-public"];

impl<D: Driver> Call<'_, D> {
    pub(super) async fn admit_namespace(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<(), StatusError> {
        if self.is_for_resource("", "namespaces") {
            if admission.operation == Operation::Delete && IMMORTAL.contains(&admission.old.name()) {
                let message = "this namespace may not be deleted";
                return Err(StatusError::forbidden(&self.storage, admission.old.name(), message));
            }
            return Ok(());
        }
        if admission.creates() && !self.request.namespace.is_empty() {
            self.check_namespace(object).await
        } else {
            Ok(())
        }
    }

    /// Checks that the request's namespace exists and is not terminating. `object` is only used in the error.
    pub async fn check_namespace(&self, object: &Value) -> Result<(), StatusError> {
        let namespaces = &*NAMESPACES;
        let name = &*self.request.namespace;
        let cached = self.read_other(namespaces, "", name, ReadAt::Any).await?;
        // Released run keys depend on this second read after an etcd outage.
        let found = match cached.filter(|_| !self.driver.is_unconfirmed(namespaces)) {
            Some(found) => found,
            None => {
                let read = self.read_other(namespaces, "", name, ReadAt::Latest).await?;
                read.ok_or_else(|| StatusError::not_found(namespaces, name))?
            }
        };
        if !found.is_deleting() && found.phase() != "Terminating" {
            return Ok(());
        }
        let message =
            format!("unable to create new content in namespace {name} because it is being terminated");
        Err(self.forbidden(object, &message).with_cause(value!({
            "reason": "NamespaceTerminating", "message": format!("namespace {name} is being terminated"),
            "field": "metadata.namespace",
        })))
    }
}
