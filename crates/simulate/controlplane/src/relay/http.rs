//! Converts the requests of simulated clients to HTTP, and the responses back.

use super::RealResponse;
use apiserver::{Body, HttpRequest, List, PatchType, Request, Response, Verb};
use futures_util::StreamExt;
use object::{ObjectExt, Text, Value, json, value};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

pub(super) const JSON: &str = "application/json";
/// How much of the start of a list is searched for its metadata.
const LIST_HEAD_BYTES: usize = 4096;

fn escape(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

pub(super) fn encode(request: &Request) -> HttpRequest {
    let method = match request.verb {
        Verb::Get | Verb::List | Verb::Watch => "GET",
        Verb::Create => "POST",
        Verb::Update => "PUT",
        Verb::Patch => "PATCH",
        Verb::Delete | Verb::DeleteCollection => "DELETE",
    };
    let content_type = match request.patch_type {
        Some(PatchType::Json) => "application/json-patch+json",
        Some(PatchType::Merge) => "application/merge-patch+json",
        Some(PatchType::StrategicMerge) => "application/strategic-merge-patch+json",
        Some(PatchType::Apply) => "application/apply-patch+yaml",
        None => JSON,
    };

    let body = request.body.clone().or_else(|| (method == "DELETE").then(|| delete_options(request)));
    let headers = [("accept", JSON), ("content-type", content_type), ("user-agent", &*request.user_agent)];
    HttpRequest {
        method: method.into(),
        target: format!("{}?{}", path(request), query(request)).into(),
        headers: headers.map(|(name, value)| (name.into(), value.into())).into(),
        body: body.as_ref().map(json::to_vec).unwrap_or_default(),
        certificate_user: None,
    }
}

fn path(request: &Request) -> String {
    let root = if request.group.is_empty() { "api" } else { "apis" };
    let mut path = format!("/{root}/{}", request.api_version());

    if !request.namespace.is_empty() && &*request.resource != "namespaces" {
        path += &format!("/namespaces/{}", escape(&request.namespace));
    }
    for segment in [&request.resource, &request.name, &request.subresource] {
        if !segment.is_empty() {
            path += &format!("/{}", escape(segment));
        }
    }
    path
}

fn query(request: &Request) -> String {
    let options = &request.options;
    let shown = |is_set: bool, value: &dyn ToString| if is_set { value.to_string() } else { String::new() };
    let known = [
        ("watch", shown(request.verb == Verb::Watch, &true)),
        ("labelSelector", options.label_selector.to_string()),
        ("fieldSelector", options.field_selector.to_string()),
        ("resourceVersion", options.resource_version.to_string()),
        ("resourceVersionMatch", options.resource_version_match.to_string()),
        ("limit", shown(options.limit > 0, &options.limit)),
        ("continue", options.continue_token.to_string()),
        ("timeoutSeconds", options.timeout_s.map(|seconds| seconds.to_string()).unwrap_or_default()),
        ("allowWatchBookmarks", shown(options.allow_watch_bookmarks, &true)),
        ("sendInitialEvents", options.send_initial_events.map(|is_on| is_on.to_string()).unwrap_or_default()),
        ("dryRun", shown(options.is_dry_run(), &"All")),
        ("fieldManager", options.field_manager.to_string()),
        ("fieldValidation", options.field_validation.to_string()),
        ("force", options.force.map(|is_on| is_on.to_string()).unwrap_or_default()),
    ];

    let others = options.others.iter().map(|(name, value)| (&**name, value.to_string()));
    let pairs = known.into_iter().chain(others).filter(|(_, value)| !value.is_empty());
    pairs.map(|(name, value)| format!("{}={}", escape(name), escape(&value))).collect::<Vec<_>>().join("&")
}

fn delete_options(request: &Request) -> Value {
    let options = &request.options;
    let text = |text: &Option<Text>| text.as_ref().map_or(Value::Null, Value::from);
    value!({
        "apiVersion": "v1", "kind": "DeleteOptions",
        "gracePeriodSeconds": options.grace_period_seconds.map_or(Value::Null, Value::from),
        "propagationPolicy": text(&options.propagation_policy),
        "dryRun": options.dry_run.iter().map(Value::from).collect::<Value>(),
        "preconditions": {
            "uid": text(&options.preconditions.uid),
            "resourceVersion": text(&options.preconditions.resource_version),
        },
    })
}

/// Sets a query parameter. The API server uses the first of several values.
pub(super) fn set_parameter(request: &mut HttpRequest, name: &str, value: &str) {
    let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
    request.target = format!("{path}?{name}={}&{query}", escape(value)).into();
}

/// Reads a whole body; `None` if it broke off. With `drops_items`, a list is returned without its items.
pub(super) async fn read_body(response: &mut RealResponse, drops_items: bool) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    let mut is_complete = false;

    while let Some(chunk) = response.body.next().await {
        let chunk = chunk?;
        if is_complete {
            continue;
        }

        let was_short = body.len() < LIST_HEAD_BYTES;
        body.extend(chunk);
        if let Some(empty) = (drops_items && was_short).then(|| without_items(&body)).flatten() {
            body = empty;
            is_complete = true;
        }
    }
    Some(body)
}

/// Returns an empty list with the metadata that precedes the items. Lists of custom resources have it at their end.
fn without_items(start: &[u8]) -> Option<Vec<u8>> {
    let start = String::from_utf8_lossy(&start[..start.len().min(LIST_HEAD_BYTES)]);
    let (head, _) = start.split_once(r#""items":"#)?;
    head.contains(r#""resourceVersion""#).then(|| format!(r#"{head}"items":[]}}"#).into_bytes())
}

pub(super) fn decode(verb: Verb, response: &RealResponse, body: &[u8]) -> Response {
    let retry_after = response.headers.iter().find(|(name, _)| *name == "retry-after");
    let body = match json::parse(body) {
        Ok(list) if verb == Verb::List && response.code < 300 => Body::List(Box::new(decode_list(&list))),
        Ok(object) => Body::Object(object),
        Err(_) => Body::Text(String::from_utf8_lossy(body).into_owned()),
    };

    Response {
        code: response.code,
        body,
        warnings: Vec::new(),
        retry_after_s: retry_after.and_then(|(_, seconds)| seconds.parse().ok()),
    }
}

fn decode_list(list: &Value) -> List {
    let kind = list.kind().strip_suffix("List").unwrap_or_default();
    let typed = |item: &Value| item.clone().with(&["apiVersion"], list.api_version()).with(&["kind"], kind);
    let items = list["items"].items();

    List {
        kind: list.kind().into(),
        api_version: list.api_version().into(),
        revision: list.revision(),
        continue_token: list["metadata"]["continue"].str().to_owned(),
        remaining: None,
        is_custom: items.iter().any(|item| !item.kind().is_empty()),
        items: items.iter().map(typed).collect(),
    }
}
