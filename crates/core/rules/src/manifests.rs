//! Manifest validation: whether the API server would accept objects that never were in a cluster.
//!
//! A view does not keep objects as they were written, and this crate has no API server. So the rule is declared here, and
//! the caller that has both evaluates it: see `trial::validate_manifests`.

use crate::check::{Check, Layer, Stage};
use crate::codes;

/// The check of manifests. [`run_all`](crate::run_all) can only skip it.
pub const CHECK: Check = Check {
    name: "manifest-validation",
    source: "reference/using-api/api-concepts",
    layer: Layer::Compute,
    stages: &[Stage::Provisioning],
    description: "the API server would accept every manifest in the input files",
    parameters: &[],
    reads: &["customresourcedefinitions.apiextensions.k8s.io"],
    explains: &[],
    rules: codes::manifests::RULES,
    evaluate: |context| context.skip("the input has no manifests"),
};
