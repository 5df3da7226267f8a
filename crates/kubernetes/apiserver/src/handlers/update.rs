//! The update verb, and the retry loop that all changes to stored objects use.
//!
//! Upstream: `Store.Update` and `GuaranteedUpdate` of `k8s.io/apiserver`.

use super::managed_fields::settled;
use super::service_allocation::Ranges;
use crate::call::{AdmissionRequest, Call, commit_error_status};
use crate::driver::{CommitError, Driver, ReadAt};
use crate::field_error::{Exemption, FieldError, FieldPath};
use crate::object_meta;
use crate::response::Response;
use crate::status::{OPTIMISTIC_LOCK, StatusError};
use object::{GroupKind, ObjectExt, Text, Value, value};
use store::{Op, Precondition, Transaction};

/// The maximum number of retries after conflicts. The real server retries indefinitely.
const ATTEMPTS_MAX: usize = 1_000;

/// The part of an object that a write may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UpdateScope {
    /// Everything except the parts that have a subresource.
    Main,
    /// The `status` subresource.
    Status,
    /// The `approval` subresource of a CSR.
    Approval,
    /// The `finalize` subresource of a Namespace.
    Finalize,
    /// The `ephemeralcontainers` subresource of a pod.
    Debug,
    /// The `resize` subresource of a pod.
    Resize,
}

impl<D: Driver> Call<'_, D> {
    pub async fn update(&self, scope: UpdateScope) -> Result<Response, StatusError> {
        let body = self.body()?;
        if self.request.source.text.is_some() && self.custom.is_none() {
            // The body is decoded first, so that its errors take precedence over NotFound.
            match self.custom {
                Some(_) => self.decoded(body, None)?,
                None => self.typed(body, &Value::Null)?,
            };
        }

        self.check_name(body)?;
        let mut probe = body.clone();
        self.ensure_namespace(&mut probe)?;
        let uid = body["metadata"]["uid"].as_text().filter(|uid| !uid.is_empty()).cloned();

        if scope == UpdateScope::Main
            && self.traits.create_on_update
            && self.read(ReadAt::Latest).await?.is_none()
        {
            let mut object = self.decoded(body, None)?;
            self.ensure_namespace(&mut object)?;
            self.track(&mut object, None, &body["metadata"]["managedFields"]);
            object.remove(&["metadata", "resourceVersion"]);
            match Box::pin(self.create_object(object)).await {
                Ok(created) => return Ok(Response::object(201, self.shown(created))),
                // The object was created concurrently, so update it instead.
                Err(refusal) if refusal.reason() == "AlreadyExists" => {}
                Err(refusal) => return Err(refusal),
            }
        }

        let ranges = if scope == UpdateScope::Main { self.ranges().await? } else { None };
        let updated = self.change(uid.as_ref(), async |old| {
            let mut new = self.decoded(body, Some(old))?;
            self.ensure_namespace(&mut new)?;
            self.track(&mut new, Some(old), &body["metadata"]["managedFields"]);
            self.run_mutating_admission(AdmissionRequest::update(old), &mut new).await?;
            let new = self.prepared(new, old, scope, ranges.as_ref())?;
            self.run_validating_admission(AdmissionRequest::update(old), &new).await?;
            Ok(settled(new, old))
        });
        let updated = updated.await?;
        Ok(Response::object(200, self.shown(updated)))
    }

    /// Checks that the name in the body matches the name in the path.
    pub fn check_name(&self, body: &Value) -> Result<(), StatusError> {
        let found = body.name();
        let requested = &self.request.name;
        if found.is_empty() {
            return Err(StatusError::bad_request(format!(
                "the name of the object ({requested} based on URL) was undeterminable: name must be provided"
            )));
        }
        if found == &**requested {
            return Ok(());
        }
        Err(StatusError::bad_request(format!(
            "the name of the object ({found}) does not match the name on the URL ({requested})"
        )))
    }

    /// Prepares a submitted object for storage: checks its resourceVersion, restores the fields that the
    /// client cannot change, and runs the kind's strategy.
    pub fn prepared(
        &self,
        mut new: Value,
        old: &Value,
        scope: UpdateScope,
        ranges: Option<&Ranges<'_>>,
    ) -> Result<Value, StatusError> {
        self.check_revision(&mut new, old)?;
        self.check_sent_type(&new)?;
        object_meta::keep_system_fields(&mut new, old);

        let now = self.driver.now();
        match scope {
            UpdateScope::Main => {
                if self.traits.splits_status {
                    crate::edit::keep(&mut new, old, &["status"]);
                }
                self.strategy.prepare_update(&mut new, old);
                self.allocate(ranges, &mut new, Some(old))?;
                if self.traits.tracks_generation && self.strategy.changes_spec(&new, old) {
                    new.set(&["metadata", "generation"], old.generation() + 1);
                }
            }
            UpdateScope::Status => self.strategy.prepare_status(&mut new, old, now),
            UpdateScope::Approval => {
                self.strategy.prepare_status(&mut new, old, now);
                crate::edit::keep(&mut new, old, &["status", "certificate"]);
            }
            UpdateScope::Finalize => crate::edit::keep(&mut new, old, &["status"]),
            UpdateScope::Debug | UpdateScope::Resize => {
                new = crate::kinds::part_of_pod(&new, old, scope == UpdateScope::Resize);
                if new["spec"] != old["spec"] {
                    new.set(&["metadata", "generation"], old.generation() + 1);
                }
            }
        }

        let mut errors = Vec::new();
        object_meta::validate_update(&new, old, self.traits.metadata_checks, &mut errors);
        if self.custom.is_some() {
            object_meta::drop_errors_exempt_for_custom_resources(&mut errors);
        }
        match scope {
            _ if self.custom.is_some() => {
                self.validate_custom_update(&new, old, scope == UpdateScope::Status, &mut errors)
            }
            UpdateScope::Main => self.strategy.validate_update(&new, old, &mut errors),
            UpdateScope::Status => self.strategy.validate_status(&new, old, &mut errors),
            UpdateScope::Approval => crate::kinds::validate_certificate_approval(&new, old, &mut errors),
            UpdateScope::Finalize => crate::kinds::validate_namespace_finalizers(&new, &mut errors),
            UpdateScope::Debug => crate::kinds::validate_ephemeral_containers(&new, old, &mut errors),
            UpdateScope::Resize => crate::kinds::validate_resize(&new, old, &mut errors),
        }

        self.reject_if_invalid(errors, old.name())?;
        if scope == UpdateScope::Main {
            self.add_warnings(&new, Some(old));
        }
        Ok(self.custom.map(|custom| custom.stored(&new)).unwrap_or(new))
    }

    /// Fails with Invalid if any errors remain after exemptions.
    pub fn reject_if_invalid(&self, mut errors: Vec<FieldError>, name: &str) -> Result<(), StatusError> {
        if self.server.options().allow_privileged {
            errors.retain(|error| !error.has_exemption(Exemption::PrivilegedContainer));
        }
        if errors.is_empty() { Ok(()) } else { Err(StatusError::invalid(&self.group_kind(), name, &errors)) }
    }

    /// Adds the strategy's warnings to the response.
    pub fn add_warnings(&self, new: &Value, old: Option<&Value>) {
        let mut warnings = Vec::new();
        self.strategy.warn(new, old, &mut warnings);
        for text in warnings {
            self.warn(text);
        }
    }

    /// Checks the submitted resourceVersion and sets the current one.
    fn check_revision(&self, new: &mut Value, old: &Value) -> Result<(), StatusError> {
        let sent = new["metadata"]["resourceVersion"].str();
        let present = old["metadata"]["resourceVersion"].str();
        if matches!(sent, "" | "0") {
            if !self.traits.unconditional_update {
                let path = FieldPath::new("metadata").child("resourceVersion");
                let error = FieldError::invalid(&path, &value!(0), "must be specified for an update");
                // As upstream, the message has the resource in place of the kind.
                let kind = GroupKind::new(&self.storage.group, &self.storage.resource);
                return Err(StatusError::invalid(&kind, &self.request.name, &[error]));
            }
            new.set(&["metadata", "resourceVersion"], present);
        } else if sent != present {
            return Err(StatusError::conflict(&self.storage, &self.request.name, OPTIMISTIC_LOCK));
        }
        Ok(())
    }

    /// Updates the requested object and returns the result.
    ///
    /// The change is first computed from the cached object. It is recomputed from a consistent read if that
    /// yields an error or no change, or if the write conflicts.
    pub async fn change(
        &self,
        uid: Option<&Text>,
        make: impl AsyncFnMut(&Value) -> Result<Value, StatusError>,
    ) -> Result<Value, StatusError> {
        self.change_named(&self.request.name, uid, make).await
    }

    /// Like [`Call::change`], for an object with the given name.
    pub async fn change_named(
        &self,
        name: &str,
        uid: Option<&Text>,
        mut make: impl AsyncFnMut(&Value) -> Result<Value, StatusError>,
    ) -> Result<Value, StatusError> {
        let absent = || StatusError::not_found(&self.storage, name);
        let (current, mut is_latest) = match self.read_named(name, ReadAt::Any).await? {
            Some(current) => (Some(current), false),
            None => (self.read_named(name, ReadAt::Latest).await?, true),
        };
        let mut old = current.ok_or_else(absent)?;

        for _ in 0..ATTEMPTS_MAX {
            let outcome = match self.check_uid(&old, uid) {
                Ok(()) => make(&old).await,
                Err(refusal) => Err(refusal),
            };
            let outcome = outcome.map(|new| self.completed(new, &old));
            let unfinished = match &outcome {
                Err(_) => true,
                Ok(new) => *new == old,
            };
            if unfinished && !is_latest {
                // The cached object may be stale, so neither an error nor a no-op may be based on it.
                old = self.read_named(name, ReadAt::Latest).await?.ok_or_else(absent)?;
                is_latest = true;
                continue;
            }

            let new = outcome?;
            if unfinished || self.request.options.is_dry_run() {
                return Ok(new);
            }
            if self.is_end(&new, &old) {
                return self.remove_changed(new, uid).await;
            }

            let transaction = self.put(new, Precondition::revision(old.revision()));
            match self.commit(transaction).await? {
                Ok(committed) => return Ok(committed.object),
                Err(CommitError::Conflict(conflict)) => {
                    old = conflict.current.ok_or_else(absent)?;
                    is_latest = true;
                }
                Err(error) => return Err(commit_error_status(error)),
            }
        }

        Err(StatusError::conflict(&self.storage, name, OPTIMISTIC_LOCK))
    }

    fn check_uid(&self, old: &Value, uid: Option<&Text>) -> Result<(), StatusError> {
        let Some(uid) = uid.filter(|uid| ***uid != *old.uid()) else { return Ok(()) };
        let key = crate::call::etcd_key(&self.storage, old.namespace(), old.name());
        let message = format!(
            "StorageError: invalid object, Code: 4, Key: {key}, ResourceVersion: 0, AdditionalErrorMsg: Precondition \
             failed: UID in precondition: {uid}, UID in object meta: {}",
            old.uid()
        );
        Err(StatusError::conflict(&self.storage, old.name(), &message))
    }

    /// Returns whether an update removes the last finalizer of a terminating object.
    fn is_end(&self, new: &Value, old: &Value) -> bool {
        let namespace_is_kept = &*self.resource.plural == "namespaces"
            && self.resource.group.is_empty()
            && !new["spec"]["finalizers"].is_empty();
        old.is_deleting()
            && new["metadata"]["finalizers"].is_empty()
            && old["metadata"]["deletionGracePeriodSeconds"].int() == 0
            && !namespace_is_kept
    }

    /// Removes an object whose update finalized it. The client receives the updated object, and watchers the
    /// stored one.
    async fn remove_changed(&self, new: Value, uid: Option<&Text>) -> Result<Value, StatusError> {
        let precondition = match uid {
            Some(uid) => Precondition::uid(uid),
            None => Precondition::present(),
        };
        let transaction = Transaction {
            resource: self.storage.clone(),
            namespace: new.namespace().into(),
            name: new.name().into(),
            op: Op::Delete { final_object: None },
            precondition,
        };
        match self.commit(transaction).await? {
            Ok(_) => Ok(new),
            // A concurrent request also removed the last finalizer.
            Err(CommitError::Conflict(conflict)) if conflict.current.is_none() => Ok(new),
            Err(CommitError::Conflict(_)) => {
                Err(StatusError::conflict(&self.storage, new.name(), OPTIMISTIC_LOCK))
            }
            Err(error) => Err(commit_error_status(error)),
        }
    }
}
