//! Resolves the `clientConfig` of an admission or conversion webhook.

use crate::driver::{Driver, ReadAt, WebhookCall, WebhookError, WebhookService};
use object::{GroupResource, Text, Value};
use std::time::Duration;

/// The annotation that sets a webhook's response without a real call.
///
/// On a pod it is `allow`, `deny`, or `hang` for no response. On a webhook configuration or CRD it is
/// `allow`, which keeps a copy of a cluster from calling the original's webhooks.
pub const ANSWER_ANNOTATION: &str = "webhook.seaworthy.dev/answer";

/// Builds the call to the URL or Service in a `clientConfig`.
pub(crate) async fn webhook_call(
    driver: &impl Driver,
    client: &Value,
    body: Value,
    seconds: u64,
) -> Result<WebhookCall, WebhookError> {
    let mut call = WebhookCall {
        url: String::new(),
        address: Text::default(),
        service: None,
        ca_bundle: client["caBundle"].str().into(),
        body,
        timeout: Duration::from_secs(seconds),
    };

    let service = &client["service"];
    if service.is_null() {
        let url = client["url"].str();
        let separator = if url.contains('?') { '&' } else { '?' };
        let host = url.split(['/', '?']).nth(2).unwrap_or_default();
        // Skip an IPv6 literal, whose colons do not introduce a port.
        let has_port = host.rsplit(']').next().is_some_and(|end| end.contains(':'));
        call.address = if has_port { host.into() } else { format!("{host}:443").into() };
        call.url = format!("{url}{separator}timeout={seconds}s");
        return Ok(call);
    }

    let namespace = service["namespace"].str();
    let name = service["name"].str();
    let port = service["port"].as_i64().unwrap_or(443);
    let path = service["path"].str().trim_start_matches('/');
    call.url = format!("https://{name}.{namespace}.svc:{port}/{path}?timeout={seconds}s");

    let services = GroupResource::new("", "services");
    let found = driver.get(&services, namespace, name, ReadAt::Any).await.ok().flatten();
    let found = found.ok_or_else(|| call.failed(format_args!("service {name:?} not found")))?;

    // Upstream: `ResolveCluster` in `k8s.io/apiserver/pkg/util/proxy`.
    let spec = &found["spec"];
    if spec["type"] == "ExternalName" {
        call.address = format!("{}:{port}", spec["externalName"].str()).into();
        return Ok(call);
    }
    if spec["clusterIP"] == "None" {
        return Err(call.failed("cannot route to service with ClusterIP \"None\""));
    }
    if !spec["ports"].items().iter().any(|served| served["port"] == port) {
        return Err(call.failed(format_args!("no service port {port} found for service {name:?}")));
    }

    call.address = format!("{}:{port}", spec["clusterIP"].str()).into();
    call.service = Some(WebhookService { namespace: namespace.into(), name: name.into(), port });
    Ok(call)
}
