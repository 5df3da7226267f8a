//! Creating and deleting pods on behalf of an owner (`pkg/controller/controller_utils.go`).

use crate::kinds::PODS;
use crate::machinery::{ApiError, Client, DeleteOptions, EventType};
use object::{ObjectExt, Value, value};
use std::rc::Rc;

/// Returns the reference by which an owner controls an object (`metav1.NewControllerRef`).
pub fn controller_reference(owner: &Value) -> Value {
    value!({
        "apiVersion": owner.api_version(), "kind": owner.kind(), "name": owner.name(), "uid": owner.uid(),
        "controller": true, "blockOwnerDeletion": true,
    })
}

/// Creates a pod from a template, controlled by `owner` (`GetPodFromTemplate`).
pub fn pod_from_template(template: &Value, owner: &Value) -> Value {
    let mut pod = value!({"apiVersion": "v1", "kind": "Pod", "metadata": {
        "generateName": format!("{}-", owner.name()), "namespace": owner.namespace(),
        "ownerReferences": [controller_reference(owner)],
    }});
    for field in ["labels", "annotations", "finalizers"] {
        pod.set_or_omit(&["metadata", field], &template["metadata"][field]);
    }
    pod.set(&["spec"], &template["spec"]);
    pod
}

/// Returns a stub of a pod's controller, built from its owner reference.
fn owner_of(pod: &Value) -> Option<Value> {
    let mut owners = pod["metadata"]["ownerReferences"].items().iter();
    let owner = owners.find(|owner| owner["controller"].bool())?;
    Some(value!({
        "apiVersion": &owner["apiVersion"], "kind": &owner["kind"],
        "metadata": {"name": &owner["name"], "uid": &owner["uid"], "namespace": pod.namespace()},
    }))
}

/// Called with the owner and the revision of each successful write (KEP-5647's `OnWrite`).
pub(super) type OnWrite = Box<dyn Fn(&Value, u64)>;

/// Writes pods for one controller and reports the revision of each write.
pub struct PodControl {
    client: Rc<Client>,
    on_write: OnWrite,
}

impl PodControl {
    pub fn new(client: &Rc<Client>, on_write: impl Fn(&Value, u64) + 'static) -> Self {
        Self { client: client.clone(), on_write: Box::new(on_write) }
    }

    pub async fn create(&self, pod: &Value, owner: &Value) -> Result<Value, ApiError> {
        let created = self.client.create(&PODS, pod).await;
        match &created {
            Ok(created) => {
                (self.on_write)(owner, created.revision());
                let message = format!("Created pod: {}", created.name());
                self.client.record(owner, "", EventType::Normal, "SuccessfulCreate", message);
            }
            Err(error) if error.is_namespace_terminating() => {}
            Err(error) => {
                let message = format!("Error creating: {error}");
                self.client.record(owner, "", EventType::Warning, "FailedCreate", message);
            }
        }
        created
    }

    /// Deletes a pod. NotFound is returned like any other error. As upstream, the revision is not recorded.
    pub async fn delete(&self, pod: &Value) -> Result<(), ApiError> {
        let options = DeleteOptions::default();
        self.client.delete(&PODS, pod.namespace(), pod.name(), &options).await?;
        if let Some(owner) = owner_of(pod) {
            let message = format!("Deleted pod: {}", pod.name());
            self.client.record(&owner, "", EventType::Normal, "SuccessfulDelete", message);
        }
        Ok(())
    }

    pub async fn update(&self, pod: &Value, owner: &Value) -> Result<Value, ApiError> {
        let updated = self.client.update(&PODS, pod).await?;
        (self.on_write)(owner, updated.revision());
        Ok(updated)
    }

    /// Removes a finalizer from a pod, keeping those that others added. Fails as Invalid if the pod's
    /// finalizers differ from the cached ones.
    pub async fn remove_finalizer(
        &self,
        pod: &Value,
        owner: &Value,
        finalizer: &str,
    ) -> Result<(), ApiError> {
        let finalizers = pod["metadata"]["finalizers"].items();
        let Some(at) = finalizers.iter().position(|present| *present == finalizer) else { return Ok(()) };
        let path = format!("/metadata/finalizers/{at}");
        let patch = value!([
            {"op": "test", "path": &path, "value": finalizer},
            {"op": "remove", "path": &path},
        ]);
        let patched = self.client.json_patch(&PODS, pod.namespace(), pod.name(), patch).await?;
        (self.on_write)(owner, patched.revision());
        Ok(())
    }
}
