//! Converts between the API types that steps use and HTTP requests and errors.

use api::{ApiError, PatchType, Request, Verb};
use kubeclient::{
    APPLY_PATCH, JSON, JSON_PATCH, MERGE_PATCH, Method, RequestError, STRATEGIC_MERGE_PATCH, escape, path_of,
};
use object::{GroupVersionResource, Value, value};

/// Returns the method, the path with its query, and the body with its content type.
pub(crate) fn to_http(request: &Request) -> (Method, String, Option<(&'static str, Value)>) {
    let Request { verb, group, version, resource, namespace, name, subresource, options, body, .. } = request;
    let resource = GroupVersionResource::new(group, version, resource);
    let mut path = path_of(&resource, namespace, Some(&**name).filter(|name| !name.is_empty()));
    if !subresource.is_empty() {
        path.push_str(&format!("/{subresource}"));
    }

    let dry_run = options.dry_run.first().cloned().unwrap_or_default();
    let query = [
        ("dryRun", &dry_run),
        ("labelSelector", &options.label_selector),
        ("fieldSelector", &options.field_selector),
        ("resourceVersion", &options.resource_version),
        ("fieldManager", &options.field_manager),
        ("force", &options.force.map_or("", |force| if force { "true" } else { "false" }).into()),
    ];
    let query = query.into_iter().filter(|(_, value)| !value.is_empty());
    for (at, (name, value)) in query.enumerate() {
        path.push_str(&format!("{}{name}={}", if at == 0 { '?' } else { '&' }, escape(value)));
    }

    let patch_type = match request.patch_type {
        Some(PatchType::Json) => JSON_PATCH,
        Some(PatchType::StrategicMerge) => STRATEGIC_MERGE_PATCH,
        Some(PatchType::Apply) => APPLY_PATCH,
        Some(PatchType::Merge) | None => MERGE_PATCH,
    };
    let body = |media_type| body.clone().map(|body| (media_type, body));

    match verb {
        Verb::Create => (Method::POST, path, body(JSON)),
        Verb::Update => (Method::PUT, path, body(JSON)),
        Verb::Patch => (Method::PATCH, path, body(patch_type)),
        Verb::Delete | Verb::DeleteCollection => {
            let mut delete_options = value!({"apiVersion": "v1", "kind": "DeleteOptions"});
            if let Some(seconds) = options.grace_period_seconds {
                delete_options.set(&["gracePeriodSeconds"], seconds);
            }
            if let Some(policy) = &options.propagation_policy {
                delete_options.set(&["propagationPolicy"], &**policy);
            }
            if let Some(uid) = &options.preconditions.uid {
                delete_options.set(&["preconditions", "uid"], &**uid);
            }
            (Method::DELETE, path, Some((JSON, delete_options)))
        }
        _ => (Method::GET, path, None),
    }
}

/// Converts an error to the type that a simulated cluster returns.
pub(crate) fn to_api_error(error: RequestError) -> ApiError {
    // Without a response it is unknown whether the server processed the request.
    let Some(code) = error.code() else { return ApiError::Disconnected };
    let mut status = error.status().cloned().unwrap_or_default();
    status.set(&["code"], i64::from(code));
    if status["message"].str().is_empty() {
        status.set(&["message"], error.to_string());
    }
    ApiError::from_status(&status)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_converted_to_http() {
        let pods = GroupVersionResource::new("", "v1", "pods");
        let sets = GroupVersionResource::new("apps", "v1", "statefulsets");
        let eviction = value!({"kind": "Eviction", "metadata": {"namespace": "shop", "name": "cart-0"}});
        let evict = Request::create(&pods, eviction).named("cart-0").with_subresource("eviction");
        let on_node = Request::list(&pods, "").with(|of| of.field_selector = "spec.nodeName=n 1".into());
        let delete =
            Request::delete(&sets, "shop", "db").with(|of| of.propagation_policy = Some("Orphan".into()));
        for (request, method, path, media_type) in [
            (evict, "POST", "/api/v1/namespaces/shop/pods/cart-0/eviction", "application/json"),
            (on_node, "GET", "/api/v1/pods?fieldSelector=spec.nodeName%3Dn%201", ""),
            (delete, "DELETE", "/apis/apps/v1/namespaces/shop/statefulsets/db", "application/json"),
            (
                Request::patch(&pods, "a", "b", PatchType::Merge, value!({})),
                "PATCH",
                "/api/v1/namespaces/a/pods/b",
                "application/merge-patch+json",
            ),
            (
                Request::patch(&pods, "a", "b", PatchType::Apply, value!({})).with(|of| {
                    of.field_manager = "me".into();
                    of.force = Some(true);
                }),
                "PATCH",
                "/api/v1/namespaces/a/pods/b?fieldManager=me&force=true",
                "application/apply-patch+yaml",
            ),
        ] {
            let (made, at, body) = to_http(&request);
            let (media, body) = body.unwrap_or_default();
            assert_eq!((made.as_str(), at.as_str(), media), (method, path, media_type));
            assert_eq!(body["propagationPolicy"].str(), if method == "DELETE" { "Orphan" } else { "" });
        }
    }
}
