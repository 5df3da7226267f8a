//! The DefaultStorageClass, StorageObjectInUseProtection, PersistentVolumeClaimResize and DefaultIngressClass
//! admission plugins.

use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::status::StatusError;
use object::{GroupResource, ObjectExt, Quantity, Value};

/// The legacy annotation for a PVC's StorageClass.
const OLD_CLASS: &str = "volume.beta.kubernetes.io/storage-class";

impl<D: Driver> Call<'_, D> {
    /// Sets the default StorageClass on a PVC that has none.
    pub(super) async fn set_storage_class(
        &self,
        admission: AdmissionRequest<'_>,
        claim: &mut Value,
    ) -> Result<(), StatusError> {
        if !admission.creates() || !self.is_for_resource("", "persistentvolumeclaims") {
            return Ok(());
        }
        if !claim["spec"]["storageClassName"].is_null() || claim.annotation(OLD_CLASS).is_some() {
            return Ok(());
        }
        let classes = GroupResource::new("storage.k8s.io", "storageclasses");
        if let Some(class) =
            self.default_class(&classes, "storageclass.kubernetes.io/is-default-class").await?
        {
            claim.set(&["spec", "storageClassName"], class);
        }
        Ok(())
    }

    /// Sets the default IngressClass on an Ingress that has none.
    pub(super) async fn set_ingress_class(
        &self,
        admission: AdmissionRequest<'_>,
        ingress: &mut Value,
    ) -> Result<(), StatusError> {
        if !admission.creates() || !self.is_for_resource("networking.k8s.io", "ingresses") {
            return Ok(());
        }
        let old_form = ingress.annotation("kubernetes.io/ingress.class").is_some();
        if !ingress["spec"]["ingressClassName"].is_null() || old_form {
            return Ok(());
        }
        let classes = GroupResource::new("networking.k8s.io", "ingressclasses");
        if let Some(class) =
            self.default_class(&classes, "ingressclass.kubernetes.io/is-default-class").await?
        {
            ingress.set(&["spec", "ingressClassName"], class);
        }
        Ok(())
    }

    /// Returns the class marked as default. If there are several, the newest wins, then the first by name.
    async fn default_class(
        &self,
        classes: &GroupResource,
        mark: &str,
    ) -> Result<Option<String>, StatusError> {
        let snapshot = self.list_other(classes, ReadAt::Any).await?;
        let defaults = snapshot.list(classes, None).filter(|class| class.annotation(mark) == Some("true"));
        let created = |class: &Value| class["metadata"]["creationTimestamp"].str().to_owned();
        let best = defaults.reduce(|best, next| if created(next) > created(best) { next } else { best });
        Ok(best.map(|class| class.name().to_owned()))
    }

    /// Adds the finalizer that protects storage objects while they are in use.
    pub(super) fn protect_storage(&self, admission: AdmissionRequest<'_>, object: &mut Value) {
        if !admission.creates() {
            return;
        }
        let finalizer = if self.is_for_resource("", "persistentvolumeclaims") {
            "kubernetes.io/pvc-protection"
        } else if self.is_for_resource("", "persistentvolumes") {
            "kubernetes.io/pv-protection"
        } else if self.is_for_resource("storage.k8s.io", "volumeattributesclasses") {
            "kubernetes.io/vac-protection"
        } else {
            return;
        };
        if !object.has_finalizer(finalizer) {
            object.push(&["metadata", "finalizers"], finalizer);
        }
    }

    /// Allows a PVC to grow only if its volume supports expansion.
    pub(super) async fn validate_pvc_resize(
        &self,
        admission: AdmissionRequest<'_>,
        claim: &Value,
    ) -> Result<(), StatusError> {
        if !admission.updates() || !self.is_for_resource("", "persistentvolumeclaims") {
            return Ok(());
        }
        let size = |claim: &Value| {
            Quantity::of(&claim["spec"]["resources"]["requests"]["storage"]).unwrap_or(Quantity::ZERO)
        };
        if size(claim) <= size(admission.old) {
            return Ok(());
        }
        if admission.old.phase() != "Bound" {
            return Err(self.forbidden(claim, "Only bound persistent volume claims can be expanded"));
        }
        let class_of = |claim: &Value| {
            let class =
                claim.annotation(OLD_CLASS).unwrap_or_else(|| claim["spec"]["storageClassName"].str());
            class.to_owned()
        };
        let class = class_of(claim);
        let old = class_of(admission.old);
        if !class.is_empty() && class == old {
            let classes = GroupResource::new("storage.k8s.io", "storageclasses");
            let found = self.read_other(&classes, "", &class, ReadAt::Any).await?.unwrap_or_default();
            if found["allowVolumeExpansion"].bool() {
                return Ok(());
            }
        }
        let message = "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must \
                   support resize";
        Err(self.forbidden(claim, message))
    }
}
