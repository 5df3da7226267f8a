//! The create verb.

use crate::call::{AdmissionRequest, Call, FieldValidation, commit_error_status};
use crate::driver::{CommitError, Driver};
use crate::object_meta;
use crate::response::Response;
use crate::status::StatusError;
use object::{ObjectExt, Value, value};
use store::{ConflictReason, Precondition};

/// The maximum number of attempts to generate an unused name.
const NAME_ATTEMPTS_MAX: usize = 8;

impl<D: Driver> Call<'_, D> {
    pub async fn create(&self) -> Result<Response, StatusError> {
        self.settle().await;
        let body = self.body()?;
        let mut object = self.decoded_for_create(body)?;
        self.ensure_namespace(&mut object)?;
        self.track(&mut object, None, &body["metadata"]["managedFields"]);
        let created = self.create_object(object).await?;
        Ok(Response::object(201, self.shown(created)))
    }

    /// Decodes the body. The spec of a pod is decoded only once per template.
    fn decoded_for_create(&self, body: &Value) -> Result<Value, StatusError> {
        let prefix = body["metadata"]["generateName"].as_text();
        let spec = &body["spec"];
        let Some(prefix) = prefix.filter(|_| {
            self.custom.is_none()
                && &*self.storage.resource == "pods"
                && self.request.source.text.is_none()
                && FieldValidation::of(&self.request.options) == FieldValidation::Warn
                && body["status"].is_null()
        }) else {
            return Ok(self.decoded(body, None)?);
        };
        let templates = self.server.pod_templates();
        if let Some(decoded) = templates.get(prefix, spec) {
            let known = value!({"spec": &decoded});
            return Ok(self.decoded(&body.clone().with(&["spec"], decoded), Some(&known))?);
        }
        let pod = self.decoded(body, None)?;
        if !self.has_warnings() {
            templates.put(prefix, spec, &pod["spec"]);
        }
        Ok(pod)
    }

    /// Stores a decoded object as a new one.
    pub async fn create_object(&self, mut object: Value) -> Result<Value, StatusError> {
        if object.get("metadata").is_some_and(|metadata| !metadata["resourceVersion"].is_empty()) {
            return Err(StatusError::internal("resourceVersion should not be set on objects to be created"));
        }
        for field in ["deletionTimestamp", "deletionGracePeriodSeconds", "selfLink", "generation"] {
            object.remove(&["metadata", field]);
        }
        object.remove(&["metadata", "uid"]);
        object.remove(&["metadata", "creationTimestamp"]);
        self.run_mutating_admission(AdmissionRequest::CREATE, &mut object).await?;
        object.set(&["metadata", "uid"], self.driver.uid());
        object.set(&["metadata", "creationTimestamp"], self.driver.now());
        let base = object["metadata"]["generateName"].str().to_owned();
        let generates = object.name().is_empty() && !base.is_empty();
        for attempt in 1.. {
            let mut object = object.clone();
            if generates {
                object.set(
                    &["metadata", "name"],
                    object_meta::generated_name(&base, &self.driver.name_suffix()),
                );
            }
            let name = object.name().to_owned();
            match self.create_named(object).await? {
                Some(created) => return Ok(created),
                None if !generates => return Err(StatusError::already_exists(&self.storage, &name)),
                None if attempt == NAME_ATTEMPTS_MAX => {
                    return Err(StatusError::name_not_generated(&self.storage, &name));
                }
                None => {}
            }
        }
        unreachable!("the loop ends by returning")
    }

    /// Stores an object under its current name. Returns `None` if the name is taken.
    async fn create_named(&self, mut object: Value) -> Result<Option<Value>, StatusError> {
        let decoded = object.clone();
        let traits = self.traits;
        // A kubelet registers its Node together with its status.
        if traits.splits_status && &*self.resource.plural != "nodes" {
            object.remove(&["status"]);
        }
        if traits.tracks_generation {
            object.set(&["metadata", "generation"], 1);
        }
        self.strategy.prepare_create(&mut object, self.driver.now());
        if &*self.resource.kind == "CertificateSigningRequest" {
            crate::kinds::set_certificate_requester(&self.request.user, &mut object);
        }

        self.strategy
            .normalize_status(&mut object)
            .map_err(|error| StatusError::bad_request(error.to_string()))?;

        let ranges = self.ranges().await?;
        self.allocate(ranges.as_ref(), &mut object, None)?;
        self.check_sent_type(&object)?;
        let object = self.completed(object, &decoded);

        let mut errors = Vec::new();
        object_meta::validate(&object, traits.name, &mut errors);
        if self.custom.is_some() {
            object_meta::drop_errors_exempt_for_custom_resources(&mut errors);
        }
        self.strategy.validate(&object, &mut errors);
        self.reject_if_invalid(errors, object.name())?;
        self.add_warnings(&object, None);

        self.run_validating_admission(AdmissionRequest::CREATE, &object).await?;
        let object = self.custom.map(|custom| custom.stored(&object)).unwrap_or(object);

        if self.request.options.is_dry_run() {
            let taken = self.read_named(object.name(), crate::driver::ReadAt::Latest).await?.is_some();
            return Ok((!taken).then_some(object));
        }

        match self.commit(self.put(object, Precondition::absent())).await? {
            Ok(committed) => Ok(Some(committed.object)),
            Err(CommitError::Conflict(conflict)) if conflict.unmet == ConflictReason::Exists => Ok(None),
            Err(error) => Err(commit_error_status(error)),
        }
    }
}
