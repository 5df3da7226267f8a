//! CRD conversion webhooks.
//!
//! A request works on objects in the requested version: they are converted when read and converted back when
//! written. Upstream: `k8s.io/apiextensions-apiserver/pkg/apiserver/conversion/webhook_converter.go`.

use crate::driver::{Driver, WebhookError};
use crate::field_error::{FieldError, FieldPath};
use crate::object_meta;
use crate::status::StatusError;
use crate::webhook_client::{ANSWER_ANNOTATION, webhook_call};
use object::{ObjectExt, Value, value};

/// The timeout of a call (`defaultRequestTimeout` of `k8s.io/apiserver/pkg/util/webhook`).
const TIMEOUT_SECONDS: u64 = 30;

/// The conversion webhook of a CRD.
#[derive(Debug)]
pub(crate) struct Converter {
    client: Value,
    /// The `apiVersion` of the `ConversionReview` that the webhook accepts.
    review_version: String,
    /// The `apiVersion` in which objects are stored.
    pub storage_version: String,
}

/// A conversion webhook call that failed.
#[derive(Debug, thiserror::Error)]
enum ConversionError {
    #[error(transparent)]
    Request(#[from] WebhookError),
    #[error(
        "expected webhook response of {expected_version}, Kind=ConversionReview, got {api_version}, Kind={kind}"
    )]
    WrongKind { expected_version: String, api_version: String, kind: String },
    #[error("no response provided")]
    NoResponse,
    #[error("expected response.uid={expected:?}, got {found:?}")]
    WrongUid { expected: String, found: String },
    #[error("response.result.status was '{status}', not 'Success'")]
    Unsuccessful { status: String },
    #[error("{message}")]
    Rejected { message: String },
}

/// A change that a conversion webhook is not allowed to make.
#[derive(Debug, thiserror::Error)]
enum InvalidConversion {
    #[error("invalid {field} (expected {expected}, received {found})")]
    WrongType { field: &'static str, expected: String, found: String },
    #[error("must have the same {field}: {expected} != {found}")]
    ChangedIdentity { field: &'static str, expected: String, found: String },
    #[error("{0}")]
    Metadata(FieldError),
}

impl Converter {
    /// Reads the webhook of a CRD. Returns `None` if there is none, or if an annotation disables it.
    pub fn read(definition: &Value) -> Option<Self> {
        let spec = &definition["spec"];
        let conversion = &definition["spec"]["conversion"];
        if conversion["strategy"] != "Webhook" || definition.annotation(ANSWER_ANNOTATION) == Some("allow") {
            return None;
        }
        let mut reviews = conversion["webhook"]["conversionReviewVersions"].items().iter().map(Value::str);
        let review = reviews.find(|version| matches!(*version, "v1" | "v1beta1"))?;
        let storage = spec["versions"].items().iter().find(|version| version["storage"].bool())?;
        Some(Self {
            client: conversion["webhook"]["clientConfig"].clone(),
            review_version: format!("apiextensions.k8s.io/{review}"),
            storage_version: format!("{}/{}", spec["group"].str(), storage["name"].str()),
        })
    }

    /// Converts all objects of other versions in one call.
    pub async fn convert(
        &self,
        driver: &impl Driver,
        objects: &mut [Value],
        to: &str,
    ) -> Result<(), StatusError> {
        let others: Vec<&mut Value> =
            objects.iter_mut().filter(|object| !object.is_null() && object.api_version() != to).collect();
        let Some(first) = others.first() else { return Ok(()) };
        let about = format!("conversion webhook for {}, Kind={}", first.api_version(), first.kind());
        let refusal = |error: String| StatusError::internal(format!("{about} {error}"));
        let sent = others.iter().map(|object| (**object).clone()).collect();
        let answer = Box::pin(self.send_review(driver, sent, to)).await;
        let converted = answer.map_err(|error| refusal(format!("failed: {error}")))?;
        let converted = converted.items();
        if converted.len() != others.len() {
            return Err(refusal(format!("returned {} objects, expected {}", converted.len(), others.len())));
        }
        for (index, (object, converted)) in others.into_iter().zip(converted).enumerate() {
            *object = accept(object, converted, to)
                .map_err(|error| refusal(format!("returned invalid object at index {index}: {error}")))?;
        }
        Ok(())
    }

    /// Sends a `ConversionReview` and returns the converted objects.
    async fn send_review(
        &self,
        driver: &impl Driver,
        objects: Value,
        to: &str,
    ) -> Result<Value, ConversionError> {
        let uid = driver.uid();
        let version = self.review_version.as_str();
        let request = value!({"uid": &uid, "desiredAPIVersion": to, "objects": objects});
        let review = value!({"kind": "ConversionReview", "apiVersion": version, "request": request});
        let call = webhook_call(driver, &self.client, review, TIMEOUT_SECONDS).await?;
        let answer = driver.call_webhook(call).await?;
        let response = &answer["response"];
        let is_strict = version.ends_with("/v1");
        if is_strict && (answer.api_version(), answer.kind()) != (version, "ConversionReview") {
            return Err(ConversionError::WrongKind {
                expected_version: version.to_owned(),
                api_version: answer.api_version().to_owned(),
                kind: answer.kind().to_owned(),
            });
        }
        if response.is_null() {
            return Err(ConversionError::NoResponse);
        }
        if is_strict && response["uid"] != *uid {
            return Err(ConversionError::WrongUid {
                expected: uid.to_string(),
                found: response["uid"].str().to_owned(),
            });
        }
        match (response["result"]["status"].str(), response["result"]["message"].str()) {
            ("Success", _) => Ok(response["convertedObjects"].clone()),
            (status, "") => Err(ConversionError::Unsuccessful { status: status.to_owned() }),
            (_, message) => Err(ConversionError::Rejected { message: message.to_owned() }),
        }
    }
}

/// Validates a converted object. Of its metadata, the webhook may change only labels and annotations.
fn accept(original: &Value, converted: &Value, to: &str) -> Result<Value, InvalidConversion> {
    for (what, expected, found) in
        [("groupVersion", to, converted.api_version()), ("kind", original.kind(), converted.kind())]
    {
        if expected != found {
            return Err(InvalidConversion::WrongType {
                field: what,
                expected: expected.to_owned(),
                found: found.to_owned(),
            });
        }
    }
    let mut metadata = original["metadata"].clone();
    for (what, field) in [("name", "name"), ("namespace", "namespace"), ("UID", "uid")] {
        let expected = metadata[field].str();
        let found = converted["metadata"][field].str();
        if expected != found {
            return Err(InvalidConversion::ChangedIdentity {
                field: what,
                expected: expected.to_owned(),
                found: found.to_owned(),
            });
        }
    }
    for field in ["labels", "annotations"] {
        metadata.set_or_omit(&[field], &converted["metadata"][field]);
    }
    let mut errors = Vec::new();
    if metadata != original["metadata"] {
        object_meta::validate_embedded(&metadata, &FieldPath::new("metadata"), &mut errors);
        object_meta::drop_errors_exempt_for_custom_resources(&mut errors);
    }
    match errors.first() {
        Some(error) => Err(InvalidConversion::Metadata(error.clone())),
        None => Ok(converted.clone().with(&["metadata"], metadata)),
    }
}
