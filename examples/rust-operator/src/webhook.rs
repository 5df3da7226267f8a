//! The webhook that fills in what users leave out.

use crate::Backup;
use kube::core::DynamicObject;
use kube::core::admission::{
    AdmissionRequest, AdmissionResponse, AdmissionReview, ConvertAdmissionReviewError,
};
use serde_json::{Value, json};

/// How long copies are kept if nobody says.
const KEEP_DAYS: u32 = 30;

/// Answers the question of the API server about a Backup that is written.
pub fn fill_in(review: Value) -> Value {
    let answer = serde_json::from_value::<AdmissionReview<Backup>>(review)
        .map_err(|error| error.to_string())
        .and_then(|review| review.try_into().map_err(|error: ConvertAdmissionReviewError| error.to_string()))
        .map_or_else(AdmissionResponse::invalid, |request| answer(&request));
    let review: AdmissionReview<DynamicObject> = answer.into_review();
    serde_json::to_value(review).unwrap_or_default()
}

fn answer(request: &AdmissionRequest<Backup>) -> AdmissionResponse {
    let response = AdmissionResponse::from(request);
    if request.object.as_ref().is_none_or(|backup| backup.spec.keep_days.is_some()) {
        return response;
    }
    let patch = json!([{"op": "add", "path": "/spec/keepDays", "value": KEEP_DAYS}]);
    match serde_json::from_value(patch).map(|patch| response.clone().with_patch(patch)) {
        Ok(Ok(filled)) => filled,
        _ => response.deny("what is missing cannot be filled in"),
    }
}
