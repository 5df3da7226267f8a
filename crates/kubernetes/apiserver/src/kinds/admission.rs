//! What decides about requests: webhooks and policies.
//!
//! Upstream: `pkg/apis/admissionregistration/validation`.

mod matching;
mod policies;
mod webhooks;

pub(super) use policies::{Binding, MutatingPolicy, ValidatingPolicy};
pub(super) use webhooks::Webhooks;
