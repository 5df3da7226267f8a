//! Objects that are created through the API when the cluster is up, as an administrator would.

use crate::frontend::Front;
use apiserver::{HttpBody, HttpRequest, User};
use object::{GroupVersionKind, ObjectExt, Value, json, value};
use schema::Schema;
use std::time::Duration;

/// How often what could not be created is tried again: a pod waits for its service account, an object of a custom kind
/// for its definition.
const TRIES_MAX: usize = 40;
/// How long between two tries.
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotCreated {
    /// The object's place among those given.
    pub index: usize,
    /// What the server said.
    pub why: String,
}

/// Creates objects; those that exist stay as they are. Gives what was refused in the end, in the order given.
pub(crate) async fn create(front: &Front, schema: &Schema, objects: &[Value]) -> Vec<NotCreated> {
    let rank = |object: &Value| FIRST.iter().position(|kind| object.kind() == *kind).unwrap_or(FIRST.len());
    let mut left: Vec<usize> = (0..objects.len()).collect();
    left.sort_by_key(|index| (rank(&objects[*index]), *index));
    let mut refused = Vec::new();
    for tried in 1..=TRIES_MAX {
        let mut later = Vec::new();
        for index in left {
            match create_one(front, schema, &objects[index]).await {
                Ok(()) => {}
                Err(Refused::ForNow(_)) if tried < TRIES_MAX => later.push(index),
                Err(Refused::ForNow(why) | Refused::ForGood(why)) => refused.push(NotCreated { index, why }),
            }
        }
        left = later;
        if left.is_empty() {
            break;
        }
        tokio::time::sleep(PAUSE).await;
    }
    refused.sort_by_key(|one| one.index);
    refused
}

/// Why an object was not created.
enum Refused {
    /// What it needs may come yet.
    ForNow(String),
    /// Trying again would not help.
    ForGood(String),
}

async fn create_one(front: &Front, schema: &Schema, object: &Value) -> Result<(), Refused> {
    let kind = GroupVersionKind::of(object).map_err(|error| Refused::ForGood(error.to_string()))?;
    let built_in = schema.resource_for_kind(&kind.group, &kind.version, &kind.kind);
    let (plural, is_namespaced) = match built_in {
        Some(resource) => (resource.plural.to_string(), resource.namespaced),
        None => custom(front, &kind).await.map_err(Refused::ForNow)?,
    };
    let root = if kind.group.is_empty() { "/api".to_owned() } else { format!("/apis/{}", kind.group) };
    let namespace = if object.namespace().is_empty() { "default" } else { object.namespace() };
    let place = if is_namespaced { format!("/namespaces/{namespace}") } else { String::new() };
    let path = format!("{root}/{}{place}/{plural}", kind.version);
    let (code, answer) = ask(front, "POST", &path, Some(object)).await.map_err(Refused::ForNow)?;
    let why = answer["message"].str().to_owned();
    match (code, answer["reason"].str()) {
        (200..300, _) | (_, "AlreadyExists") => Ok(()),
        (400 | 413 | 415 | 422, _) => Err(Refused::ForGood(why)),
        _ => Err(Refused::ForNow(why)),
    }
}

/// Finds the resource of a custom kind among the definitions that the server holds.
async fn custom(front: &Front, kind: &GroupVersionKind) -> Result<(String, bool), String> {
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    let (_, definitions) = ask(front, "GET", path, None).await?;
    let is_meant = |definition: &&Value| {
        let spec = &definition["spec"];
        spec["group"] == *kind.group && spec["names"]["kind"] == *kind.kind
    };
    let found = definitions["items"].items().iter().find(is_meant);
    let found = found
        .ok_or_else(|| format!("no matches for kind {:?} in version {:?}", kind.kind, kind.api_version()))?;
    let spec = &found["spec"];
    Ok((spec["names"]["plural"].str().to_owned(), spec["scope"] == "Namespaced"))
}

async fn ask(front: &Front, method: &str, path: &str, body: Option<&Value>) -> Result<(u16, Value), String> {
    let request = HttpRequest {
        method: method.into(),
        target: path.into(),
        headers: vec![("content-type".into(), "application/json".into())],
        body: body.map(json::to_vec).unwrap_or_default(),
        certificate_user: Some(User::new("admin", &["system:masters"])),
    };
    let answered = front.ask("seaworthy".to_owned(), request).await;
    let (answer, cancellation) = answered.map_err(|lost| lost.to_string())?;
    cancellation.not_needed();
    let body = match answer.response.body {
        HttpBody::Object(object) => object,
        HttpBody::List(list) => list.to_value(),
        other => value!({"message": String::from_utf8_lossy(&other.into_bytes()).trim()}),
    };
    Ok((answer.response.code, body))
}
