//! Creates objects through the API once the cluster is up, as an administrator would.

use crate::frontend::{Frontend, NoResponse};
use apiserver::{HttpBody, HttpRequest, User};
use object::{GroupVersionError, GroupVersionKind, ObjectExt, OrderBy, Value, json, value};
use schema::Schema;
use std::time::Duration;

/// Maximum attempts per object. A pod may have to wait for its ServiceAccount, and a custom resource for its
/// CRD.
const TRIES_MAX: usize = 40;
/// The delay between attempts.
const PAUSE: Duration = Duration::from_millis(250);
/// The kinds that others need, in the order in which they are created.
const FIRST: &[&str] = &[
    "Namespace",
    "CustomResourceDefinition",
    "PriorityClass",
    "StorageClass",
    "RuntimeClass",
    "ServiceAccount",
    "Secret",
    "ConfigMap",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Node",
    "Service",
];

/// An object that could not be created.
#[derive(Debug)]
pub struct CreateFailure {
    /// The object's index among those given.
    pub index: usize,
    pub error: CreateError,
}

/// Why an object could not be created.
#[derive(Debug, thiserror::Error)]
pub enum CreateError {
    #[error(transparent)]
    InvalidKind(#[from] GroupVersionError),
    #[error("no matches for kind {kind:?} in version {api_version:?}")]
    UnknownKind { kind: String, api_version: String },
    #[error(transparent)]
    NoResponse(#[from] NoResponse),
    /// The API server responded with an error.
    #[error("{message}")]
    Rejected { code: u16, message: String },
}

impl CreateError {
    /// Returns whether a later attempt may succeed, because something that the object needs may still appear.
    fn is_retryable(&self) -> bool {
        !matches!(self, Self::InvalidKind(_) | Self::Rejected { code: 400 | 413 | 415 | 422, .. })
    }
}

/// Creates objects, leaving existing ones unchanged. Returns the final failures in input order.
pub(crate) async fn create(frontend: &Frontend, schema: &Schema, objects: &[Value]) -> Vec<CreateFailure> {
    let rank = |object: &Value| FIRST.iter().position(|kind| object.kind() == *kind).unwrap_or(FIRST.len());
    let mut left: Vec<usize> = (0..objects.len()).collect();
    left.order_by_key(|index| (rank(&objects[*index]), *index));
    let mut refused = Vec::new();
    for tried in 1..=TRIES_MAX {
        let mut later = Vec::new();
        for index in left {
            match create_one(frontend, schema, &objects[index]).await {
                Ok(()) => {}
                Err(error) if error.is_retryable() && tried < TRIES_MAX => later.push(index),
                Err(error) => refused.push(CreateFailure { index, error }),
            }
        }
        left = later;
        if left.is_empty() {
            break;
        }
        frontend.pause(PAUSE).await;
    }
    refused.order_by_key(|one| one.index);
    refused
}

async fn create_one(frontend: &Frontend, schema: &Schema, object: &Value) -> Result<(), CreateError> {
    let kind = GroupVersionKind::of(object)?;
    let built_in = schema.resource_for_kind(&kind.group, &kind.version, &kind.kind);
    let (plural, is_namespaced) = match built_in {
        Some(resource) => (resource.plural.to_string(), resource.namespaced),
        None => custom(frontend, &kind).await?,
    };
    let root = if kind.group.is_empty() { "/api".to_owned() } else { format!("/apis/{}", kind.group) };
    let namespace = if object.namespace().is_empty() { "default" } else { object.namespace() };
    let scope = if is_namespaced { format!("/namespaces/{namespace}") } else { String::new() };
    let path = format!("{root}/{}{scope}/{plural}", kind.version);
    let (code, answer) = send(frontend, "POST", &path, Some(object)).await?;
    match (code, answer["reason"].str()) {
        (200..300, _) | (_, "AlreadyExists") => Ok(()),
        _ => Err(CreateError::Rejected { code, message: answer["message"].str().to_owned() }),
    }
}

/// Looks up the plural and the scope of a custom kind in the server's CRDs.
async fn custom(frontend: &Frontend, kind: &GroupVersionKind) -> Result<(String, bool), CreateError> {
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    let (_, definitions) = send(frontend, "GET", path, None).await?;
    let is_meant = |definition: &&Value| {
        let spec = &definition["spec"];
        spec["group"] == *kind.group && spec["names"]["kind"] == *kind.kind
    };
    let found = definitions["items"].items().iter().find(is_meant);
    let found = found.ok_or_else(|| CreateError::UnknownKind {
        kind: kind.kind.to_string(),
        api_version: kind.api_version(),
    })?;
    let spec = &found["spec"];
    Ok((spec["names"]["plural"].str().to_owned(), spec["scope"] == "Namespaced"))
}

async fn send(
    frontend: &Frontend,
    method: &str,
    path: &str,
    body: Option<&Value>,
) -> Result<(u16, Value), NoResponse> {
    let request = HttpRequest {
        method: method.into(),
        target: path.into(),
        headers: vec![("content-type".into(), "application/json".into())],
        body: body.map(json::to_vec).unwrap_or_default(),
        certificate_user: Some(User::new("admin", &["system:masters"])),
    };
    let answered = frontend.request("seaworthy".to_owned(), request).await;
    let (answer, cancellation) = answered?;
    cancellation.disarm();
    let body = match answer.response.body {
        HttpBody::Object(object) => object,
        HttpBody::List(list) => list.to_value(),
        other => value!({"message": String::from_utf8_lossy(&other.into_bytes()).trim()}),
    };
    Ok((answer.response.code, body))
}
