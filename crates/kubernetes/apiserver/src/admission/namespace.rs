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
                let why = "this namespace may not be deleted";
                return Err(StatusError::forbidden(&self.storage, admission.old.name(), why));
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
        let asked = &*self.request.namespace;
        let held = self.read_other(namespaces, "", asked, ReadAt::Any).await?;
        // Released run keys depend on this second read after an etcd outage.
        let found = match held.filter(|_| !self.driver.is_unconfirmed(namespaces)) {
            Some(found) => found,
            None => {
                let read = self.read_other(namespaces, "", asked, ReadAt::Latest).await?;
                read.ok_or_else(|| StatusError::not_found(namespaces, asked))?
            }
        };
        if !found.is_deleting() && found.phase() != "Terminating" {
            return Ok(());
        }
        let why = format!("unable to create new content in namespace {asked} because it is being terminated");
        Err(self.forbidden(object, &why).with_cause(value!({
            "reason": "NamespaceTerminating", "message": format!("namespace {asked} is being terminated"),
            "field": "metadata.namespace",
        })))
    }
}
