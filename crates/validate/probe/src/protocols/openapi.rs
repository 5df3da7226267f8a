//! Checks that an API responds as its OpenAPI 3 document says, and that the document is compatible with an
//! earlier one.

mod contract;
mod schema;

use super::http::{HttpClient, path};
use super::{Protocol, Session};
use crate::codes;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::ProbeResult;
use crate::target::Target;
use async_trait::async_trait;
use object::{Value, json, yaml};
use report::count_of;
use std::sync::Arc;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "openapi:",
    schemes: &[],
    proves: "the API matches its OpenAPI document; with --contract, the probe also looks for breaking changes",
    query: "a JSON pointer into the OpenAPI document (default: /info/version)",
    options: &[],
    variables: &[],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

/// The number of operations that are called. Only GET operations whose required parameters have examples
/// qualify.
const REQUESTS_MAX: usize = 20;
/// The number of breaking changes that are reported individually.
const BREAKS_MAX: usize = 10;

struct OpenApiSession {
    http: HttpClient,
    target: Arc<Target>,
    document: Value,
}

/// The reason why a text is not a usable OpenAPI document.
#[derive(Debug, thiserror::Error)]
pub enum ContractError {
    #[error(transparent)]
    NotUtf8(#[from] std::str::Utf8Error),
    #[error(transparent)]
    Syntax(#[from] yaml::YamlError),
    #[error("the API specification is not in OpenAPI 3 format")]
    UnsupportedVersion,
    #[error("to check an API against an OpenAPI document, put `openapi:` before the URL")]
    WrongProtocol,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum OpenApiError {
    #[error(transparent)]
    InvalidDocument(ContractError),
    #[error("the OpenAPI document has no value at {pointer}")]
    PointerNotFound { pointer: String },
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let http = HttpClient::open(context, true).await?;
    let target = context.target.clone();
    Ok(Box::new(OpenApiSession { http, target, document: Value::Null }))
}

/// Parses an OpenAPI 3 document in JSON or YAML.
pub(crate) fn read(text: &[u8]) -> Result<Value, ContractError> {
    let parsed =
        json::parse(text).or_else(|_| Ok::<_, ContractError>(yaml::parse(std::str::from_utf8(text)?)?))?;
    let version = parsed["openapi"].as_str().unwrap_or_default();
    if !version.starts_with("3.") {
        return Err(ContractError::UnsupportedVersion);
    }
    Ok(parsed)
}

impl OpenApiSession {
    /// Sends a GET request and validates the response against the document.
    async fn check_operation(
        &mut self,
        url: &str,
        operation: &Value,
        result: &mut ProbeResult,
    ) -> Result<(), ProbeError> {
        // The host in the document is ignored, because it may be a different environment.
        let reply = self.http.get(&format!("{}{url}", base(&self.document))).await?;

        let status = reply.status.to_string();
        let class = format!("{}XX", &status[..1]);
        let responses = &operation["responses"];
        let response = [status.as_str(), &class, "default"]
            .into_iter()
            .map(|key| &responses[key])
            .find(|response| !response.is_null());
        let Some(response) = response else {
            // Unauthenticated requests may be rejected everywhere, documented or not.
            if !matches!(reply.status, 401 | 403) {
                result.add_finding(
                    codes::SERVER_CONTRACT,
                    format!("GET {url} returned HTTP {status}, which the OpenAPI document does not list"),
                );
            }
            return Ok(());
        };

        let content = &contract::resolve(&self.document, response)["content"];
        let media = reply.header("content-type").split(';').next().unwrap_or_default().trim().to_owned();
        let media_types: Vec<&str> = contract::entries(content).map(|(kind, _)| kind).collect();
        if media_types.is_empty() {
            return Ok(());
        }

        if !media_types.iter().any(|kind| kind.eq_ignore_ascii_case(&media) || kind.contains('*')) {
            let title =
                format!("GET {url} returned content type {media:?}, expected {}", media_types.join(" or "));
            result.add_finding(codes::SERVER_CONTRACT, title);
        } else if media.ends_with("json") {
            let body = json::parse(&reply.body);
            let schema = &content[&*media]["schema"];
            let violation = body.map_or_else(
                |error| Some(format!("is not valid JSON: {error}")),
                |body| schema::first_violation(&self.document, schema, &body),
            );
            if let Some(violation) = violation {
                result.add_finding(codes::SERVER_CONTRACT, format!("GET {url}: the response {violation}"));
            }
        }

        Ok(())
    }
}

/// Returns the base path of the document's first server.
fn base(document: &Value) -> String {
    let url = document["servers"].items().first().map_or("", |server| server["url"].str());
    let path = match url.split_once("://") {
        Some((_, rest)) => rest.find('/').map_or("", |at| &rest[at..]),
        None => url,
    };
    // A path with server variables is not expanded.
    if path.contains('{') { String::new() } else { path.trim_end_matches('/').to_owned() }
}

/// Returns the GET operations, each with a URL built from the document's examples.
fn readable(document: &Value) -> Vec<(String, Value)> {
    let request = |(path, item): (&str, &Value)| {
        let operation = &item["get"];
        if operation.is_null() {
            return None;
        }
        let mut url = path.to_owned();
        let mut url_query = Vec::new();
        for parameter in item["parameters"].items().iter().chain(operation["parameters"].items()) {
            let parameter = contract::resolve(document, parameter);
            let schema = contract::resolve(document, &parameter["schema"]);
            let named = [&parameter["example"], &schema["example"], &schema["default"]];
            let value = named.into_iter().find(|value| !value.is_null());
            let text = value.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            let name = parameter["name"].str();
            match (parameter["in"].str(), text) {
                ("path", text) => url = url.replace(&format!("{{{name}}}"), &host::url::escape(&text?)),
                ("query", Some(text)) if parameter["required"] == true => {
                    url_query.push(format!("{}={}", host::url::escape(name), host::url::escape(&text)));
                }
                _ if parameter["required"] == true => return None,
                _ => {}
            }
        }
        let url_query =
            if url_query.is_empty() { String::new() } else { format!("?{}", url_query.join("&")) };
        Some((url + &url_query, operation.clone()))
    };
    contract::entries(&document["paths"]).filter_map(request).collect()
}

#[async_trait]
impl Session for OpenApiSession {
    async fn query(&mut self, query: &str) -> Result<String, ProbeError> {
        let reply = self.http.get(&path(&self.target)).await?;
        reply.check(&self.target)?;
        self.document = read(&reply.body).map_err(OpenApiError::InvalidDocument)?;
        let pointer = if query.is_empty() { "/info/version" } else { query };
        let found = self
            .document
            .pointer(pointer)
            .ok_or_else(|| OpenApiError::PointerNotFound { pointer: pointer.to_owned() })?;
        Ok(found.as_str().map_or_else(|| found.to_string(), str::to_owned))
    }

    async fn examine(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        if self.document.is_null() {
            return Ok(());
        }
        let result = &mut context.result;
        let info = &self.document["info"];
        result.add_fact(format!("{} {}", info["title"].str(), info["version"].str()).trim().to_owned());
        if let Some(contract) = &self.target.contract {
            let breaks = contract::breaks(contract, &self.document);
            for broken in breaks.iter().take(BREAKS_MAX) {
                result.add_finding(codes::SERVER_CONTRACT, broken.clone());
            }
            match breaks.len().saturating_sub(BREAKS_MAX) {
                0 if breaks.is_empty() => result.add_fact("no breaking changes"),
                0 => {}
                more => {
                    result.add_finding(codes::SERVER_CONTRACT, count_of(more as u64, "more breaking change"))
                }
            }
        }
        let mut tried = 0;
        for (url, operation) in readable(&self.document).into_iter().take(REQUESTS_MAX) {
            tried += 1;
            self.check_operation(&url, &operation, result).await?;
        }
        result.add_fact(format!("{} tested", count_of(tried, "GET operation")));
        Ok(())
    }
}
