//! Why an HPA cannot compute a replica count. The texts are upstream's and appear in conditions and Events.

use object::SelectorError;

const NO_CUSTOM_METRICS: &str =
    "unable to fetch metrics from custom metrics API: no known available metric versions found";

/// Why the metrics of an HPA yield no recommendation.
#[derive(Debug, thiserror::Error)]
pub(super) enum RecommendError {
    #[error("selector is required")]
    MissingSelector,
    #[error("couldn't convert selector into a corresponding internal selector object: {0}")]
    InvalidSelector(#[from] SelectorError),
    #[error("invalid metrics ({invalid} invalid out of {total}), first error is: {}", first.error)]
    InvalidMetrics { invalid: usize, total: usize, first: Box<MetricFailure> },
}

/// Why one metric yields no proposal, with the reason for the condition and the Event.
#[derive(Debug)]
pub(super) struct MetricFailure {
    pub reason: &'static str,
    pub error: MetricError,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum MetricError {
    #[error("failed to get {resource} usage: {source}")]
    Usage { resource: String, source: CalculationError },
    #[error("failed to get {resource} utilization: {source}")]
    Utilization { resource: String, source: CalculationError },
    #[error(transparent)]
    Calculation(#[from] CalculationError),
    #[error("unable to get metric {metric}: {NO_CUSTOM_METRICS}")]
    NoPodsMetric { metric: String },
    /// `object` is `NAMESPACE/NAME`.
    #[error("unable to get metric {metric}: {kind} on {kind} {object}: {NO_CUSTOM_METRICS}")]
    NoObjectMetric { metric: String, kind: String, object: String },
    #[error(
        "unable to get external metric {metric}: unable to fetch metrics from external metrics API: the server \
         could not find the requested resource (get {metric}.external.metrics.k8s.io)"
    )]
    NoExternalMetric { metric: String },
    #[error("unknown metric source type {0:?}")]
    UnknownType(String),
}

/// Why the replica calculator cannot use the values of a metric.
#[derive(Debug, thiserror::Error)]
pub(super) enum CalculationError {
    #[error(
        "unable to get metrics for resource {resource}: unable to fetch metrics from resource metrics API: the \
         server could not find the requested resource (get pods.metrics.k8s.io)"
    )]
    NoMetricsApi { resource: String },
    #[error("no pods returned by selector while calculating replica count")]
    NoPods,
    #[error("did not receive metrics for targeted pods (pods might be unready)")]
    NoMetrics,
    #[error("no metrics returned matched known pods")]
    NoMatchingPods,
    #[error("container {container} not found in Pod {pod}")]
    NoContainer { container: String, pod: String },
    #[error("missing request for {resource} in container {container} of Pod {pod}")]
    MissingRequest { resource: String, container: String, pod: String },
}
