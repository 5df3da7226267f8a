//! Subresource dispatch, and the `scale` and `binding` subresources.

use super::managed_fields::{set_entries, settled};
use super::update::UpdateScope;
use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::field_error::{FieldError, FieldPath, aggregate};
use crate::kinds::set_pod_condition;
use crate::response::Response;
use crate::status::StatusError;
use api::Verb;
use object::{GroupKind, GroupResource, ObjectExt, Selector, Value, value};

impl<D: Driver> Call<'_, D> {
    pub async fn subresource(&self) -> Result<Response, StatusError> {
        if self.request.verb == Verb::Patch && self.request.patch_type.is_none() {
            return Err(StatusError::unsupported_patch_type());
        }
        let name = &*self.request.subresource;
        let verb = self.request.verb;
        let scope = match name {
            "status" => Some(UpdateScope::Status),
            "approval" => Some(UpdateScope::Approval),
            "ephemeralcontainers" => Some(UpdateScope::Debug),
            "resize" => Some(UpdateScope::Resize),
            "finalize" if verb == Verb::Update => Some(UpdateScope::Finalize),
            _ => None,
        };
        match (scope, name, verb) {
            (Some(_), _, Verb::Get) => self.get().await,
            (Some(scope), _, Verb::Update) => Box::pin(self.update(scope)).await,
            (Some(scope), _, Verb::Patch) => Box::pin(self.patch(scope)).await,
            (_, "log" | "exec" | "attach" | "portforward" | "proxy", _) => {
                Box::pin(self.handle_connect()).await
            }
            (_, "scale", Verb::Get) => {
                Ok(Response::object(200, self.scale_of(&self.read_present(ReadAt::Latest).await?)?))
            }
            (_, "scale", Verb::Update | Verb::Patch) => Box::pin(self.rescale()).await,
            (_, "binding", Verb::Create) => Box::pin(self.bind()).await,
            (_, "eviction", Verb::Create) => Box::pin(self.evict()).await,
            (_, "token", Verb::Create) => Box::pin(self.issue_token()).await,
            _ => Err(StatusError::no_such_resource()),
        }
    }

    /// Updates the replica count.
    async fn rescale(&self) -> Result<Response, StatusError> {
        let changed = self.change(None, async |old| {
            let (scale, entries) = self.rescaled(old, &self.scale_of(old)?)?;
            self.check_name(&scale)?;
            self.check_scale(&scale, old)?;
            let mut new = old.clone();
            let replicas = scale["spec"]["replicas"].int();
            match self.custom {
                Some(custom) => custom.rescale(&mut new, replicas),
                None => new.set(&["spec", "replicas"], replicas),
            }
            new.set(&["metadata", "resourceVersion"], scale["metadata"]["resourceVersion"].str());
            set_entries(&mut new, entries);
            Ok(settled(self.prepared(new, old, UpdateScope::Main, None)?, old))
        });
        Ok(Response::object(200, self.scale_of(&changed.await?)?))
    }

    fn scale_of(&self, object: &Value) -> Result<Value, StatusError> {
        self.custom.map_or_else(|| Ok(scale_of(object)), |custom| custom.scale_of(object))
    }

    fn check_scale(&self, scale: &Value, old: &Value) -> Result<(), StatusError> {
        let replicas = &scale["spec"]["replicas"];
        // For a custom resource, its schema validates the count.
        if replicas.int() < 0 && self.custom.is_none() {
            let path = FieldPath::new("spec").child("replicas");
            let error = FieldError::invalid(&path, replicas, "must be greater than or equal to 0");
            return Err(StatusError::invalid(&GroupKind::new("autoscaling", "Scale"), old.name(), &[error]));
        }
        let uid = scale.uid();
        if !uid.is_empty() && uid != old.uid() {
            let resource =
                GroupResource::new(&self.storage.group, &format!("{}/scale", self.storage.resource));
            let detail =
                format!("Precondition failed: UID in precondition: {uid}, UID in object meta: {}", old.uid());
            return Err(StatusError::conflict(&resource, old.name(), &detail));
        }
        Ok(())
    }

    /// Binds a pod to a node.
    async fn bind(&self) -> Result<Response, StatusError> {
        let binding = &self.typed(self.body()?, &Value::Null)?;
        if binding.name() != &*self.request.name {
            return Err(StatusError::bad_request("name in URL does not match name in Binding object"));
        }

        let mut binding = binding.clone();
        self.run_mutating_admission(AdmissionRequest::CREATE, &mut binding).await?;
        check_target(&binding)?;
        self.run_validating_admission(AdmissionRequest::CREATE, &binding).await?;

        let node = &binding["target"]["name"];
        let uid = binding["metadata"]["uid"].as_text().filter(|uid| !uid.is_empty());
        let now = self.driver.now();
        let bound = self.change(uid, async |old| {
            let bindings = || GroupResource::new("", "pods/binding");
            let refuse = |message: String| Err(StatusError::conflict(&bindings(), old.name(), &message));
            let name = old.name();
            if old.is_deleting() {
                return refuse(format!("pod {name} is being deleted, cannot be assigned to a host"));
            }
            if !old.node_name().is_empty() {
                let assigned = old.node_name();
                return refuse(format!("pod {name} is already assigned to node {assigned:?}"));
            }
            if !old["spec"]["schedulingGates"].is_empty() {
                return refuse(format!("pod {name} has non-empty .spec.schedulingGates"));
            }

            let mut new = old.clone();
            new.set(&["spec", "nodeName"], node);
            for (key, text) in binding["metadata"]["annotations"].entries() {
                new.set(&["metadata", "annotations", key.as_str()], text);
            }
            for (key, text) in binding.labels().entries() {
                // Existing labels of the pod take precedence.
                crate::edit::default_to(&mut new, &["metadata", "labels", key.as_str()], text);
            }
            // A bound pod needs no nominated node (`ClearingNominatedNodeNameAfterBinding`, KEP-5278).
            new.remove(&["status", "nominatedNodeName"]);
            set_pod_condition(&mut new, value!({"type": "PodScheduled", "status": "True"}), now);
            Ok(new)
        });

        bound.await?;
        Ok(Response::success(201))
    }
}

fn check_target(binding: &Value) -> Result<(), StatusError> {
    let target = &binding["target"];
    let mut errors = Vec::new();
    if !matches!(target["kind"].str(), "" | "Node") {
        errors.push(FieldError::not_supported(&"target.kind", &target["kind"], &["Node", "<empty>"]));
    }
    if target["name"].is_empty() {
        errors.push(FieldError::required(&"target.name", ""));
    }
    // The real server reports these as internal errors.
    if errors.is_empty() { Ok(()) } else { Err(StatusError::internal(aggregate(&errors))) }
}

/// Returns the `Scale` of a workload.
fn scale_of(object: &Value) -> Value {
    let selector = &object["spec"]["selector"];
    let is_plain = object.kind() == "ReplicationController";
    let selector = if is_plain {
        Selector::from_map(selector)
    } else {
        Selector::from_label_selector(selector).unwrap_or_else(|_| Selector::nothing())
    };
    let mut metadata = value!({});
    for field in ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"] {
        crate::edit::keep(&mut metadata, &object["metadata"], &[field]);
    }
    let mut spec = value!({});
    spec.set_or_omit(&["replicas"], &object["spec"]["replicas"]);
    let mut status = value!({"replicas": object["status"]["replicas"].int()});
    status.set_or_omit(&["selector"], selector.to_string());
    value!({
        "kind": "Scale", "apiVersion": "autoscaling/v1", "metadata": metadata, "spec": spec, "status": status,
    })
}
