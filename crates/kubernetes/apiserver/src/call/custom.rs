//! Decodes and validates the body of a request for a custom resource.
//!
//! Upstream: `schemaCoercingDecoder` and `unstructuredDefaulter` in
//! `k8s.io/apiextensions-apiserver/pkg/apiserver/customresource_handler.go`.

use super::decode::BodyError;
use crate::call::Call;
use crate::custom::CustomResource;
use crate::decode::error::{DecodeError, StrictError};
use crate::driver::Driver;
use crate::field_error::{FieldError, FieldPath};
use crate::status::StatusError;
use api::Verb;
use object::{GroupKind, ObjectExt, Value};
use schema::split_api_version;
use std::time::Duration;

/// How long creates are delayed after a CRD is established, so that all servers have observed it.
const SETTLING: Duration = Duration::from_secs(2);

impl<D: Driver> Call<'_, D> {
    /// Delays the request if the CRD was just established.
    pub async fn settle(&self) {
        if let Some(since) = self.custom.and_then(|custom| custom.established)
            && self.driver.now().since(since) < SETTLING
        {
            self.driver.sleep(SETTLING).await;
        }
    }

    /// Decodes the body as a custom resource, with pruning and defaulting.
    pub fn decoded_custom(&self, custom: &CustomResource, body: &Value) -> Result<Value, BodyError> {
        let kind = body.kind();
        let api_version = body.api_version();
        let wanted = &self.resource.kind;
        let (group, version) = split_api_version(api_version);
        // A patch that changes `apiVersion` is rejected later, in validation.
        let is_requested_version = api_version == &*self.api_version || self.request.verb == Verb::Patch;
        if is_requested_version || group == &*self.resource.group {
            let mut unknown = Vec::new();
            let metadata = self.server.schema().type_named("meta.v1.ObjectMeta");
            let read = custom.pruned(body, is_requested_version, metadata, &mut unknown);
            let mut strict_errors = self.strict_errors_in_body();
            strict_errors.extend(unknown.into_iter().map(|path| StrictError::UnknownField { path }));
            let read = read.and_then(|read| self.apply_field_validation(strict_errors).map(|()| read));
            let read = read.map_err(|error| BodyError::Undecodable {
                kind: kind.to_owned(),
                version: version.to_owned(),
                expected_kind: wanted.to_string(),
                source: Box::new(error),
            })?;
            if is_requested_version {
                return Ok(custom.with_defaults(&read));
            }
        }
        let error = DecodeError::WrongVersion {
            found: api_version.to_owned(),
            expected: self.api_version.to_string(),
        };
        Err(StatusError::bad_request(error.to_string()).into())
    }

    /// Checks that the `kind` and `apiVersion` of a custom resource match the request.
    pub fn check_sent_type(&self, object: &Value) -> Result<(), StatusError> {
        if self.custom.is_none() {
            return Ok(());
        }
        let wanted = [("kind", &self.resource.kind), ("apiVersion", &self.api_version)];
        let wrong = wanted.into_iter().filter(|(field, wanted)| object[*field] != ***wanted);
        let errors: Vec<FieldError> = wrong
            .map(|(field, wanted)| {
                FieldError::invalid(&FieldPath::new(field), &object[field], &format!("must be {wanted}"))
            })
            .collect();
        if errors.is_empty() {
            return Ok(());
        }
        Err(StatusError::invalid(&GroupKind::new(&self.storage.group, object.kind()), object.name(), &errors))
    }

    /// Validates an update of a custom resource. Errors that the old object also had become warnings.
    pub fn validate_custom_update(
        &self,
        new: &Value,
        old: &Value,
        status: bool,
        errors: &mut Vec<FieldError>,
    ) {
        let Some(custom) = self.custom else { return };
        let (found, known) = custom.validate_object(new, Some(old), status);
        errors.extend(found);
        for text in known {
            self.warn(text);
        }
    }
}
