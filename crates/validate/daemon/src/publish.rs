//! Where a run without a server leaves its result: as Reports in the cluster, and as metrics in a Pushgateway.

mod reports;

use crate::metrics::{DURATION, TIMESTAMP};
use http::Method;
use object::{ObjectExt, Value, value};
use report::write::{Metrics, prometheus};
use report::{Report, plural};
use source::{Access, Connection, Outgoing, Refusal, escape};
use std::collections::BTreeMap;
use std::time::Duration;

/// The group of OpenReports and the one before it, each with its kind in a namespace.
const GROUPS: [(&str, &str); 2] =
    [("openreports.io/v1alpha1", "Report"), ("wgpolicyk8s.io/v1alpha2", "PolicyReport")];
const RETRIES_MAX: usize = 10;
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";

/// The path of a group of metrics in a Pushgateway begins so.
const GROUP_PATH: &str = "/metrics/job";

fn block_on<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| error.to_string())?
        .block_on(work)
}

/// Replaces a group of a Pushgateway by the metrics of a run, so that what was mended has no series. Without a run, deletes it.
pub fn push(url: &str, run: Option<(&Report, Duration)>) -> Result<(), String> {
    let group = if url.contains(GROUP_PATH) { String::new() } else { format!("{GROUP_PATH}/seaworthy") };
    let mut request = Outgoing {
        method: Method::DELETE,
        url: format!("{}{group}", url.trim_end_matches('/')),
        ..Outgoing::default()
    };
    if let Some((report, took)) = run {
        let mut metrics = Metrics::default();
        metrics.family(DURATION.0, DURATION.1);
        metrics.series(&[], took.as_secs_f64());
        let mut body = prometheus(report);
        let method = if report.verdict.exit_code <= 1 {
            metrics.family(TIMESTAMP.0, TIMESTAMP.1);
            for outcome in ["finished", "succeeded"] {
                metrics.series(&[("outcome", outcome)], source::clock().unix_seconds() as f64);
            }
            Method::PUT
        } else {
            // POST keeps the families that it does not name: the findings of the last verdict, and its time.
            body = body.split_inclusive('\n').filter(|line| !line.contains("seaworthy_findings")).collect();
            Method::POST
        };
        request = Outgoing {
            method,
            media_type: Metrics::MEDIA_TYPE,
            body: body + &metrics.into_text(),
            ..request
        };
    }
    match block_on(request.send())? {
        200..300 => Ok(()),
        status => Err(format!("it answers {status}")),
    }
}

/// Writes the rules that a role needs for [`write_reports`].
pub fn rights(name: &str) -> String {
    let rule = |(api_version, kind): (&str, &str)| {
        let (group, plural) = (api_version.split('/').next().unwrap_or_default(), kind.to_lowercase() + "s");
        format!(
            "- apiGroups: [{group}]\n  resources: [cluster{plural}, {plural}]\n  resourceNames: [{name:?}]\n  verbs: [list, create, patch, delete]\n"
        )
    };
    GROUPS.map(rule).concat()
}

/// Brings the Reports of this name up to date, in the newest kind that is installed; without a report, deletes them. They go
/// with the ClusterRole `owner`. Gives what was done, in words.
pub fn write_reports(
    access: &Access,
    name: &str,
    owner: Option<&str>,
    report: Option<&Report>,
) -> Result<String, String> {
    block_on(async {
        let cluster = Connection::open(access).await.map_err(|error| error.to_string())?;
        let mut metadata = value!({"name": name});
        metadata.set(&["labels", MANAGED_BY], Value::from("seaworthy"));
        if let Some(owner) = owner {
            let found = named(&cluster, "/apis/rbac.authorization.k8s.io/v1/clusterroles", owner).await?;
            let uid = found
                .first()
                .map(Value::uid)
                .ok_or_else(|| format!("there is no ClusterRole {owner} to own them"))?;
            let reference = value!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "name": owner, "uid": uid});
            metadata.set(&["ownerReferences"], std::iter::once(reference).collect::<Value>());
        }
        let (mut report, mut done) = (report, Vec::new());
        for (api_version, kind) in GROUPS {
            match ask(&cluster, Method::GET, &format!("/apis/{api_version}"), None).await {
                Err(Refusal { code: 404, .. }) => {}
                Err(refusal) => return Err(refusal.reason),
                Ok(_) => done.push(
                    Writer { cluster: &cluster, api_version, kind, metadata: &metadata }
                        .write(report.take())
                        .await?,
                ),
            }
        }
        let none = || {
            format!("no Reports were written: the cluster has neither {} nor {}", GROUPS[0].0, GROUPS[1].0)
        };
        Ok(done.into_iter().next().unwrap_or_else(none))
    })
}

/// Asks again while the server is busy, as it is at the first list of a custom kind. Applying and deleting bear that.
async fn ask(
    cluster: &Connection,
    method: Method,
    path: &str,
    object: Option<&Value>,
) -> Result<Value, Refusal> {
    let once =
        || cluster.send(method.clone(), path, object.map(|object| ("application/apply-patch+yaml", object)));
    for _ in 0..RETRIES_MAX {
        match once().await {
            Err(Refusal { code: 429 | 503, .. }) => tokio::time::sleep(Duration::from_secs(1)).await,
            answer => return answer,
        }
    }
    once().await
}

/// Lists by name, which a role with `resourceNames` allows.
async fn named(cluster: &Connection, path: &str, name: &str) -> Result<Vec<Value>, String> {
    let path = format!("{path}?fieldSelector={}", escape(&format!("metadata.name={name}")));
    Ok(ask(cluster, Method::GET, &path, None).await.map_err(|refusal| refusal.reason)?["items"]
        .items()
        .to_vec())
}

struct Writer<'a> {
    cluster: &'a Connection,
    api_version: &'a str,
    kind: &'a str,
    metadata: &'a Value,
}

impl Writer<'_> {
    /// A Report that is refused does not keep the others from being written.
    async fn write(&self, report: Option<&Report>) -> Result<String, String> {
        let Self { cluster, api_version, kind, metadata } = *self;
        let (name, resource) = (metadata["name"].str(), kind.to_lowercase() + "s");
        let mut stored = BTreeMap::new();
        for scope in ["cluster", ""] {
            let objects = named(cluster, &format!("/apis/{api_version}/{scope}{resource}"), name).await?;
            stored.extend(objects.into_iter().map(|object| (object.namespace().to_owned(), object)));
        }
        let is_ours = |object: &Value| object.label(MANAGED_BY) == Some("seaworthy");
        let before: Vec<&Value> = stored.values().filter(|of| is_ours(of)).collect();
        let wanted = report.map(|report| reports::of(report, &before)).unwrap_or_default();
        let path = |namespace: &str| match namespace {
            "" => format!("/apis/{api_version}/cluster{resource}/{name}"),
            _ => format!("/apis/{api_version}/namespaces/{}/{resource}/{name}", escape(namespace)),
        };
        let (mut requests, mut refused) = (Vec::new(), Vec::new());
        for (namespace, content) in &wanted {
            let object = self.object(namespace, content);
            let is_same = |before: &Value| {
                [&["summary"][..], &["results"], &["configuration"], &["metadata", "ownerReferences"]]
                    .iter()
                    .all(|at| before.at(at) == object.at(at))
            };
            match stored.remove(namespace) {
                Some(other) if !is_ours(&other) => {
                    refused.push(format!("{kind} {} is not Seaworthy's", other.full_name()))
                }
                Some(before) if is_same(&before) => {}
                _ => requests.push((
                    Method::PATCH,
                    path(namespace) + "?fieldManager=seaworthy&force=true",
                    Some(object),
                )),
            }
        }
        requests.extend(
            stored.values().filter(|of| is_ours(of)).map(|of| (Method::DELETE, path(of.namespace()), None)),
        );
        let (mut written, mut deleted) = (0, 0);
        for (method, path, object) in requests {
            match ask(cluster, method, &path, object.as_ref()).await {
                Ok(_) if object.is_some() => written += 1,
                Ok(_) => deleted += 1,
                Err(Refusal { code: 0, reason, .. }) => return Err(reason),
                // Its namespace is gone, or on its way.
                Err(of)
                    if of.code == 404
                        || of.status["details"]["causes"][0]["reason"].str() == "NamespaceTerminating" => {}
                Err(refusal) => refused.push(refusal.reason),
            }
        }
        match refused.first() {
            Some(first) => Err(format!("{} refused: {first}", plural(refused.len(), "write"))),
            None => Ok(format!(
                "{} of {api_version}: {written} written, {deleted} deleted",
                plural(wanted.len(), kind)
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
