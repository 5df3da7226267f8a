//! Server-side apply.
//!
//! Upstream: `applyPatcher` in `k8s.io/apiserver/pkg/endpoints/handlers/patch.go`.

use super::{set_entries, settled};
use crate::call::{AdmissionRequest, BodyError, Call, FieldValidation};
use crate::driver::{Driver, ReadAt};
use crate::handlers::patch::no_map;
use crate::handlers::update::UpdateScope;
use crate::response::Response;
use crate::status::StatusError;
use object::{ObjectExt, Value, value};
use patch::apply::{ApplyError, Conflict, FieldManager};

/// The prefix of the YAML library's error messages.
const CONVERTING: &str = "error converting YAML to JSON: ";

impl<D: Driver> Call<'_, D> {
    /// Applies the request, creating the object if it does not exist.
    pub async fn apply(&self, scope: UpdateScope) -> Result<Response, StatusError> {
        if self.request.subresource.is_empty() && self.read(ReadAt::Latest).await?.is_none() {
            match self.apply_new().await {
                // The object was created concurrently.
                Err(refusal) if refusal.reason() == "AlreadyExists" => {}
                outcome => return outcome,
            }
        }
        let ranges = if scope == UpdateScope::Main { self.ranges().await? } else { None };
        let applied = self.change(None, async |old| {
            let applied = self.applied(&self.shown(old.clone()))?;
            let entries = applied["metadata"]["managedFields"].clone();
            let mut new = self.decoded_apply(&applied, Some(old))?;
            self.ensure_namespace(&mut new)?;
            self.check_name(&new)?;
            set_entries(&mut new, entries);
            self.run_mutating_admission(AdmissionRequest::update(old), &mut new).await?;
            let new = self.prepared(new, old, scope, ranges.as_ref())?;
            self.run_validating_admission(AdmissionRequest::update(old), &new).await?;
            Ok(settled(new, old))
        });
        Ok(Response::object(200, self.shown(applied.await?)))
    }

    /// Creates the object from the applied configuration.
    async fn apply_new(&self) -> Result<Response, StatusError> {
        let applied = self.with_writer(|writer| self.applied_to(writer, writer.empty))?;
        let entries = applied["metadata"]["managedFields"].clone();
        let mut object = self.decoded_apply(&applied, None)?;
        if !object.uid().is_empty() {
            let message = format!(
                "uid mismatch: the provided object specified uid {}, and no existing object was found",
                object.uid()
            );
            return Err(StatusError::conflict(&self.storage, &self.request.name, &message));
        }
        self.ensure_namespace(&mut object)?;
        self.check_name(&object)?;
        object.remove(&["metadata", "resourceVersion"]);
        set_entries(&mut object, entries);
        let created = self.create_object(object).await?;
        Ok(Response::object(201, self.shown(created)))
    }

    /// Decodes an applied object and sets defaults. Like the real server, reports a decoding failure as an
    /// internal error.
    fn decoded_apply(&self, applied: &Value, old: Option<&Value>) -> Result<Value, StatusError> {
        self.decoded(applied, old).map_err(|error| {
            let message = match error {
                BodyError::Undecodable { source, .. } => source,
                BodyError::Status(status) => return status,
            };
            let config = self.request.body.as_ref().unwrap_or(applied);
            let (group, version) = schema::split_api_version(config.api_version());
            let kind = format!("{group}/{version}, Kind={}", config.kind());
            StatusError::internal(format!(
                "failed to convert new object ({}/{}; {kind}) to proper version: unable to convert unstructured object \
                 to {kind}: {message}",
                config.namespace(),
                config.name(),
            ))
        })
    }

    /// Merges the applied configuration into a live object and updates its managed fields.
    fn applied(&self, live: &Value) -> Result<Value, StatusError> {
        self.with_writer(|writer| self.applied_to(writer, live))
    }

    pub(super) fn applied_to(&self, writer: &FieldManager<'_>, live: &Value) -> Result<Value, StatusError> {
        let source = &self.request.source;
        if let Some(message) = &source.parse_error {
            return Err(StatusError::bad_request(format!("error decoding YAML: {CONVERTING}{message}")));
        }
        let config = self.request.body.clone().unwrap_or_default();
        if config.as_map().is_none() && !config.is_null() {
            return Err(StatusError::bad_request(format!(
                "error decoding YAML: error unmarshaling JSON: while decoding JSON: {}",
                no_map(&config)
            )));
        }
        let force = self.request.options.force.unwrap_or(false);
        let applied = writer.apply(live, &config, live.kind(), force).map_err(refusal)?;
        if FieldValidation::of(&self.request.options) == FieldValidation::Strict
            && !source.yaml_duplicate_fields.is_empty()
        {
            let repeats = source.yaml_duplicate_fields.join("\n  ");
            return Err(StatusError::bad_request(format!(
                "error strict decoding YAML: {CONVERTING}yaml: unmarshal errors:\n  {repeats}"
            )));
        }
        Ok(applied)
    }
}

fn refusal(error: ApplyError) -> StatusError {
    match error {
        ApplyError::BadRequest(message) => StatusError::bad_request(message),
        ApplyError::Unfit(message) => StatusError::internal(message),
        ApplyError::Conflicts(conflicts) => {
            let causes = conflicts.iter().map(|conflict| {
                value!({
                    "reason": "FieldManagerConflict",
                    "message": format!("conflict with {}", conflict.manager()),
                    "field": conflict.field(),
                })
            });
            let details = value!({"causes": causes.collect::<Value>()});
            StatusError::new(409, "Conflict", Conflict::message(&conflicts)).with_details(details)
        }
    }
}
