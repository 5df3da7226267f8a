//! Serves non-resource paths: discovery, OpenAPI, the version and health checks.

use super::response::{HttpBody, HttpResponse};
use crate::driver::{Driver, ReadAt};
use crate::handlers::metrics;
use crate::http_request::{HttpRequest, percent_decode};
use crate::response::Response;
use crate::server::Server;
use crate::status::StatusError;
use api_formats::{CustomVersion, NonResourceRequest, NonResourceResponse, ServedApis, accept};
use object::GroupResource;

/// The server address if the request has no `Host` header.
const ADDRESS: &str = "127.0.0.1:6443";

impl Server {
    /// Serves a request for a non-resource path.
    pub(crate) async fn serve_non_resource_path(
        &self,
        driver: &impl Driver,
        http: &HttpRequest,
    ) -> Result<HttpResponse, Response> {
        let (path, query) = http.target.split_once('?').unwrap_or((&http.target, ""));
        let pair = |pair: &str| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (percent_decode(name, true), percent_decode(value, true))
        };
        let query: Vec<(String, String)> =
            query.split('&').filter(|pair| !pair.is_empty()).map(pair).collect();
        let pretty = query.iter().find(|(name, _)| name == "pretty").map(|(_, value)| &**value);

        // Health endpoints must not depend on storage.
        let mut custom = Vec::new();
        if !path.ends_with('z') {
            custom = custom_versions(driver).await;
            custom.extend(metrics::versions(driver).await);
        }

        let request = NonResourceRequest {
            method: &http.method,
            path: &percent_decode(path, false),
            query: &query,
            accept: http.header("accept").unwrap_or_default(),
            if_none_match: http.header("if-none-match").unwrap_or_default(),
            pretty: accept::wants_pretty(pretty, http.header("user-agent").unwrap_or_default()),
            server_address: http.header("host").unwrap_or(ADDRESS),
            now: driver.now(),
        };

        let served = ServedApis { schema: self.schema(), custom: &custom };
        let document = match api_formats::answer(&served, &request) {
            NonResourceResponse::Document(document) => document,
            NonResourceResponse::NoSuchPath => return Err(Response::text(404, "404 page not found\n")),
            NonResourceResponse::NoSuchResource => return Err(StatusError::no_such_resource().into()),
            NonResourceResponse::MethodNotAllowed => return Err(StatusError::method_not_allowed().into()),
            NonResourceResponse::NotAcceptable(refusal) => {
                return Err(Response::object(refusal.code(), refusal.status()));
            }
        };

        let mut headers = document.headers;
        if headers.iter().all(|(name, _)| *name != "cache-control") {
            headers.push(("cache-control", "no-cache, private".to_owned()));
        }
        Ok(HttpResponse { code: document.code, headers, body: HttpBody::Bytes(document.body.to_vec()) })
    }
}

/// Lists the served versions of all CRDs. Empty if storage is unavailable.
async fn custom_versions(driver: &impl Driver) -> Vec<CustomVersion> {
    let definitions = GroupResource::new("apiextensions.k8s.io", "customresourcedefinitions");
    match driver.list(&definitions, ReadAt::Any).await {
        Ok(snapshot) => snapshot.list(&definitions, None).flat_map(CustomVersion::all).collect(),
        Err(_) => Vec::new(),
    }
}
