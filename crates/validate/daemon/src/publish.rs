//! Publishes the result of a single run as Reports in the cluster and as metrics in a Pushgateway.

mod reports;

use crate::metrics::{DURATION, TIMESTAMP};
use api::rbac::PolicyRule;
use host::http::{self, HttpError, Method};
use kubeclient::{
    APPLY_PATCH, Client, ClientConfig, OpenError, Request, RequestError, Retry, escape, expect_list,
};
use object::{ObjectExt, Value, value};
use report::write::{Metrics, prometheus, prometheus_without_findings};
use report::{Report, plural};
use std::collections::BTreeMap;
use std::time::Duration;

/// The API versions of OpenReports and its predecessor, each with its namespaced kind.
const GROUPS: [(&str, &str); 2] =
    [("openreports.io/v1alpha1", "Report"), ("wgpolicyk8s.io/v1alpha2", "PolicyReport")];
/// The API server is briefly unavailable at the first list of a custom resource.
const RETRY: Retry = Retry::transient(10).when(|error| matches!(error.code(), Some(429 | 503)));
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";

/// The prefix of a Pushgateway group's path.
const GROUP_PATH: &str = "/metrics/job";

/// The reason why a result could not be published.
#[derive(Debug, thiserror::Error)]
pub enum PublishError {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Request(#[from] Box<RequestError>),
    #[error("ClusterRole {name} does not exist; pass an existing ClusterRole to --reports-owner")]
    MissingOwner { name: String },
    #[error("{kind} {name} already exists and is not managed by Seaworthy")]
    Unmanaged { kind: &'static str, name: String },
    #[error("could not publish all reports to the cluster: {} failed; first error: {first}", plural(*.count, "write"))]
    Rejected { count: usize, first: Box<Self> },
    #[error(transparent)]
    Push(#[from] HttpError),
    #[error("the Pushgateway returned HTTP status {status}")]
    PushStatus { status: u16 },
}

/// Replaces a Pushgateway group with the metrics of a run, so that resolved findings have no series. Deletes
/// the group if `run` is `None`.
pub async fn push(url: &str, run: Option<(&Report, Duration)>) -> Result<(), PublishError> {
    let group = if url.contains(GROUP_PATH) { String::new() } else { format!("{GROUP_PATH}/seaworthy") };
    let mut request = http::Request::new(Method::DELETE, format!("{}{group}", url.trim_end_matches('/')));
    if let Some((report, took)) = run {
        let mut metrics = Metrics::default();
        metrics.family(DURATION.0, DURATION.1);
        metrics.series(&[], took.as_secs_f64());

        let body = if report.verdict.exit_code <= 1 {
            metrics.family(TIMESTAMP.0, TIMESTAMP.1);
            for outcome in ["finished", "succeeded"] {
                metrics.series(&[("outcome", outcome)], host::clock::now().unix_seconds() as f64);
            }
            request.method = Method::PUT;
            prometheus(report)
        } else {
            // POST keeps the metrics that it omits: the findings and the time of the last complete run.
            request.method = Method::POST;
            prometheus_without_findings(report)
        };
        request = request.body(Metrics::MEDIA_TYPE, body + &metrics.into_text());
    }
    match http::Client::default().open(request).await?.status.as_u16() {
        200..300 => Ok(()),
        status => Err(PublishError::PushStatus { status }),
    }
}

/// Returns the RBAC permissions that [`write_reports`] needs.
pub fn rbac_rules(name: &str) -> Vec<PolicyRule> {
    let rule = |(api_version, kind): (&str, &str)| {
        let group = api_version.split('/').next().unwrap_or_default();
        let plural = kind.to_lowercase() + "s";
        PolicyRule::new(
            group,
            &[&format!("cluster{plural}"), &plural],
            &["list", "create", "patch", "delete"],
        )
        .named(name)
    };
    GROUPS.map(rule).into()
}

/// Updates the Reports with this name, using the newest installed API, or deletes them if `report` is `None`.
/// The ClusterRole `owner` becomes their owner for garbage collection. Returns a summary for the user.
pub async fn write_reports(
    config: &ClientConfig,
    name: &str,
    owner: Option<&str>,
    report: Option<&Report>,
) -> Result<String, PublishError> {
    let cluster = Client::open(config).await?;
    let mut metadata = value!({"name": name});
    metadata.set(&["labels", MANAGED_BY], Value::from("seaworthy"));
    if let Some(owner) = owner {
        let found = list_by_name(&cluster, "/apis/rbac.authorization.k8s.io/v1/clusterroles", owner).await?;
        let uid = found
            .first()
            .map(Value::uid)
            .ok_or_else(|| PublishError::MissingOwner { name: owner.to_owned() })?;
        let reference = value!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "name": owner, "uid": uid});
        metadata.set(&["ownerReferences"], std::iter::once(reference).collect::<Value>());
    }
    let mut report = report;
    let mut done = Vec::new();
    for (api_version, kind) in GROUPS {
        match send(&cluster, Method::GET, &format!("/apis/{api_version}"), None).await {
            Err(error) if error.code() == Some(404) => {}
            Err(error) => return Err(error.into()),
            Ok(_) => done.push(
                ReportWriter { cluster: &cluster, api_version, kind, metadata: &metadata }
                    .write(report.take())
                    .await?,
            ),
        }
    }
    let none = || {
        format!(
            "no Reports were written: the cluster has the CRDs of neither {} nor {}",
            GROUPS[0].0, GROUPS[1].0
        )
    };
    Ok(done.into_iter().next().unwrap_or_else(none))
}

/// Sends a request with retries, which is safe for server-side apply and deletion.
async fn send(
    cluster: &Client,
    method: Method,
    path: &str,
    object: Option<&Value>,
) -> Result<Value, Box<RequestError>> {
    let mut request = Request::new(method, path).idempotent().retry(RETRY);
    if let Some(object) = object {
        request = request.body(APPLY_PATCH, object);
    }
    Ok(cluster.request(request).await?)
}

/// Lists with a field selector on the name, which a role with `resourceNames` allows.
async fn list_by_name(cluster: &Client, path: &str, name: &str) -> Result<Vec<Value>, PublishError> {
    let path = format!("{path}?fieldSelector={}", escape(&format!("metadata.name={name}")));
    let response = send(cluster, Method::GET, &path, None).await?;
    Ok(expect_list(response).map_err(Box::new)?["items"].items().to_vec())
}

fn is_namespace_terminating(status: &Value) -> bool {
    status["details"]["causes"][0]["reason"] == "NamespaceTerminating"
}

struct ReportWriter<'a> {
    cluster: &'a Client,
    api_version: &'a str,
    kind: &'static str,
    metadata: &'a Value,
}

impl ReportWriter<'_> {
    /// Writes and deletes Reports. One rejected write does not stop the others.
    async fn write(&self, report: Option<&Report>) -> Result<String, PublishError> {
        let Self { cluster, api_version, kind, metadata } = *self;
        let name = metadata["name"].str();
        let resource = kind.to_lowercase() + "s";

        let mut stored = BTreeMap::new();
        for scope in ["cluster", ""] {
            let objects =
                list_by_name(cluster, &format!("/apis/{api_version}/{scope}{resource}"), name).await?;
            stored.extend(objects.into_iter().map(|object| (object.namespace().to_owned(), object)));
        }

        let is_ours = |object: &Value| object.label(MANAGED_BY) == Some("seaworthy");
        let before: Vec<&Value> = stored.values().filter(|of| is_ours(of)).collect();
        let desired = report.map(|report| reports::of(report, &before)).unwrap_or_default();
        let path = |namespace: &str| match namespace {
            "" => format!("/apis/{api_version}/cluster{resource}/{name}"),
            _ => format!("/apis/{api_version}/namespaces/{}/{resource}/{name}", escape(namespace)),
        };

        let mut requests = Vec::new();
        let mut rejected = Vec::new();
        for (namespace, content) in &desired {
            let object = self.object(namespace, content);
            let is_same = |before: &Value| {
                [&["summary"][..], &["results"], &["configuration"], &["metadata", "ownerReferences"]]
                    .iter()
                    .all(|at| before.at(at) == object.at(at))
            };
            match stored.remove(namespace) {
                Some(other) if !is_ours(&other) => {
                    rejected.push(PublishError::Unmanaged { kind, name: other.full_name() })
                }
                Some(before) if is_same(&before) => {}
                _ => requests.push((
                    Method::PATCH,
                    path(namespace) + "?fieldManager=seaworthy&force=true",
                    Some(object),
                )),
            }
        }

        // The objects that are still in `stored` are no longer desired.
        requests.extend(
            stored.values().filter(|of| is_ours(of)).map(|of| (Method::DELETE, path(of.namespace()), None)),
        );

        let mut written = 0;
        let mut deleted = 0;
        for (method, path, object) in requests {
            match send(cluster, method, &path, object.as_ref()).await {
                Ok(_) if object.is_some() => written += 1,
                Ok(_) => deleted += 1,
                Err(error) if error.code().is_none() => return Err(error.into()),
                // The namespace is gone or terminating.
                Err(error)
                    if error.code() == Some(404) || error.status().is_some_and(is_namespace_terminating) => {}
                Err(error) => rejected.push(error.into()),
            }
        }

        let count = rejected.len();
        match rejected.into_iter().next() {
            Some(first) => Err(PublishError::Rejected { count, first: Box::new(first) }),
            None => Ok(format!(
                "{} ({api_version}): {written} written, {deleted} deleted",
                plural(desired.len(), kind)
            )),
        }
    }

    fn object(&self, namespace: &str, content: &Value) -> Value {
        let mut object = content.clone();
        object.set(&["apiVersion"], Value::from(self.api_version));
        object.set(
            &["kind"],
            Value::from(format!("{}{}", if namespace.is_empty() { "Cluster" } else { "" }, self.kind)),
        );
        object.set(&["metadata"], self.metadata.clone());
        if self.api_version != GROUPS[0].0 {
            for newer in ["source", "configuration"] {
                object.remove(&[newer]);
            }
        }
        object
    }
}
