//! Reads which deprecated APIs clients have requested, from the API server's metrics.

use super::is_custom_group;
use kubeclient::Client;
use object::Text;
use std::collections::BTreeSet;
use view::RequestedApi;

/// The size limit for the API server's metrics: 128 MiB.
const METRICS_BYTES_MAX: usize = 128 << 20;
const METRIC: &str = "apiserver_requested_deprecated_apis{";

/// Returns the requested built-in APIs, or why they are unknown.
pub(super) async fn read(client: &Client) -> Result<Vec<RequestedApi>, Text> {
    match client.get_text("/metrics", METRICS_BYTES_MAX).await {
        Ok(metrics) => parse(&metrics)
            .ok_or_else(|| "the response to GET /metrics has no valid API server metrics".into()),
        Err(error) if error.code() == Some(403) => {
            Err("RBAC does not allow get on the non-resource URL /metrics".into())
        }
        Err(error) => Err(format!("GET /metrics failed: {error}").into()),
    }
}

/// The metric is absent until its first request, so only the other metrics show that the text is an API server's.
fn parse(metrics: &str) -> Option<Vec<RequestedApi>> {
    metrics.lines().find(|line| line.starts_with("apiserver_"))?;
    let mut requested = BTreeSet::new();
    for line in metrics.lines().filter_map(|line| line.strip_prefix(METRIC)) {
        // The values of these labels are names and version numbers, which need no escaping.
        let (labels, sample) = line.split_once('}')?;
        let label = |name: &str| {
            let value = labels.split(',').find_map(|pair| pair.trim().strip_prefix(name)?.strip_prefix('='));
            value.map(|value| value.trim_matches('"').to_owned())
        };
        let api = RequestedApi {
            group: label("group").unwrap_or_default(),
            version: label("version")?,
            resource: label("resource")?,
            removed_release: label("removed_release").unwrap_or_default(),
        };
        let is_set = sample.split_whitespace().next()?.parse::<f64>().ok()? > 0.0;
        // A CRD can deprecate its versions too, but no Kubernetes version removes them.
        if is_set && (!api.removed_release.is_empty() || !is_custom_group(&api.group)) {
            requested.insert(api);
        }
    }
    Some(requested.into_iter().collect())
}
