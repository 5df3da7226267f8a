//! The kinds of `admissionregistration.k8s.io`: webhook configurations, policies and bindings.
//!
//! Upstream: `pkg/apis/admissionregistration/validation`.

mod environment;
mod matching;
mod policies;
mod webhooks;

pub(crate) use environment::{environment, mutation_environment};
pub(super) use policies::{Binding, MutatingPolicy, ValidatingPolicy};
pub(super) use webhooks::Webhooks;
