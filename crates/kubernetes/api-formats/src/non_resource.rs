//! Non-resource paths: discovery, OpenAPI, the version and health checks.
//!
//! [`answer`] maps a [`NonResourceRequest`] to a [`NonResourceResponse`]. The HTTP layer converts errors to a
//! `Status`.

use std::sync::Arc;
use std::time::Duration;

use object::{Time, Value, json, yaml};

use crate::accept::{self, Encoding};
use crate::digest;
use crate::discovery;
use crate::health::HealthEndpoint;
use crate::node::{Fields, Node};
use crate::openapi_cache::{self, CachedDocument};
use crate::presenter::NotAcceptable;
use crate::served::ServedApis;

/// A request for a path that is not a resource.
#[derive(Clone, Copy, Debug)]
pub struct NonResourceRequest<'a> {
    /// The method, in upper case.
    pub method: &'a str,
    /// The path, decoded, without the query.
    pub path: &'a str,
    /// The query's names and values, decoded, in order.
    pub query: &'a [(String, String)],
    /// The `Accept` header, or empty.
    pub accept: &'a str,
    /// The `If-None-Match` header, or empty.
    pub if_none_match: &'a str,
    /// Whether to indent JSON.
    pub pretty: bool,
    /// The server's address as seen by clients, such as `127.0.0.1:6443`.
    pub server_address: &'a str,
    /// The current time, from which cache expiry is calculated.
    pub now: Time,
}

/// The response to a [`NonResourceRequest`].
#[derive(Clone, Debug, PartialEq)]
pub enum NonResourceResponse {
    Document(Document),
    /// A plain-text 404.
    NoSuchPath,
    /// A 404 `Status`.
    NoSuchResource,
    /// A 405 `Status`.
    MethodNotAllowed,
    /// A 406 `Status`.
    NotAcceptable(NotAcceptable),
}

/// A response body with its status code and headers.
#[derive(Clone, Debug, PartialEq)]
pub struct Document {
    /// The status: 200, 301, 304, 404 or 406.
    pub code: u16,
    /// The headers, names in lower case.
    pub headers: Vec<(&'static str, String)>,
    /// The body, shared between requests.
    pub body: Arc<[u8]>,
}

impl Document {
    fn new(code: u16, body: impl Into<Arc<[u8]>>) -> Self {
        Self { code, headers: Vec::new(), body: body.into() }
    }

    fn with(mut self, header: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((header, value.into()));
        self
    }

    fn plain(text: &str) -> NonResourceResponse {
        let document = Self::new(200, text.as_bytes()).with("content-type", "text/plain; charset=utf-8");
        NonResourceResponse::Document(document.with("x-content-type-options", "nosniff"))
    }
}

const JSON: &str = "application/json";
const AGGREGATED: &str = "g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
const ROUTED: &str = "406: Not Acceptable\n\nAvailable representations: ";

/// How long clients may cache a document whose URL contains its hash.
const KEPT: Duration = Duration::from_hours(365 * 24);

/// Serves a non-resource request.
///
/// As upstream, only some paths check the method: those that are routes rather than wrapping handlers.
pub fn answer(served: &ServedApis<'_>, request: &NonResourceRequest<'_>) -> NonResourceResponse {
    let path = request.path;
    let trimmed = path.strip_suffix('/').unwrap_or(path);
    let parts: Vec<&str> = trimmed.split('/').skip(1).collect();

    match parts[..] {
        [] | ["index.html"] if path != "/index.html/" => indented(&root(served)),
        ["api"] => aggregated_or(served, request, true),
        ["apis"] => aggregated_or(served, request, false),
        ["apis", group] => match discovery::group(served, group) {
            Some(node) => negotiated(request, &node),
            None => NonResourceResponse::NoSuchPath,
        },
        ["api", version] => resources(served, request, "", version),
        ["apis", group, version] => resources(served, request, group, version),
        ["version"] => routed(request, &[Encoding::Json], |_| indented(&version(served))),
        [".well-known", "openid-configuration"] => keys(JSON, &issuer(request.server_address)),
        ["openid", "v1", "jwks"] => {
            keys("application/jwk-set+json", &Fields::new().with("keys", Vec::new()).into())
        }
        ["metrics"] if path == trimmed => metrics(served),
        ["openapi", "v2"] if path == trimmed => {
            let document = openapi_cache::v2(served);
            published(request, &document, "v2", || document.v2_protobuf(served))
        }
        ["openapi", "v3"] if path == trimmed => {
            let document = Document::new(200, openapi_cache::index(served).into_bytes())
                .with("content-type", "text/plain; charset=utf-8");
            NonResourceResponse::Document(document)
        }
        ["openapi", "v3", ..] => {
            let name = path.strip_prefix("/openapi/v3/").unwrap_or_default();
            match openapi_cache::v3(served, name) {
                Some(document) => published(request, &document, "v3", || document.v3_protobuf(served, name)),
                None => NonResourceResponse::Document(Document::new(404, Vec::new())),
            }
        }
        ["api", ..] => NonResourceResponse::NoSuchResource,
        [family, ..] if path == trimmed => {
            match HealthEndpoint::ALL.into_iter().find(|it| it.name() == family) {
                Some(family) => health(family, &parts[1..].join("/"), request.query),
                None => NonResourceResponse::NoSuchPath,
            }
        }
        _ => NonResourceResponse::NoSuchPath,
    }
}

fn indented(node: &Node<'_>) -> NonResourceResponse {
    NonResourceResponse::Document(
        Document::new(200, node.to_json_indented().into_bytes()).with("content-type", JSON),
    )
}

/// Returns `GET /`, the list of paths.
fn root<'a>(served: &ServedApis<'a>) -> Node<'a> {
    let others = "/.well-known/openid-configuration /api /api/v1 /apis /apis/ /flagz /metrics /metrics/slis /openapi/v2 \
                  /openapi/v3 /openapi/v3/ /openid/v1/jwks /statusz /version";
    let mut paths: Vec<String> = others.split(' ').map(str::to_owned).collect();
    for group in served.groups() {
        paths.push(format!("/apis/{}", group.name));
        paths.extend(group.versions.iter().map(|version| format!("/apis/{}/{version}", group.name)));
    }
    for family in HealthEndpoint::ALL {
        paths.push(format!("/{}", family.name()));
        paths.extend(family.checks().map(|check| format!("/{}/{check}", family.name())));
    }
    paths.sort_unstable();
    Fields::new().with("paths", Node::texts(paths)).into()
}

/// Returns `GET /version`, with the build information of an official release.
fn version(served: &ServedApis<'_>) -> Node<'static> {
    let release = served.schema.version();
    let minor = release.minor();
    let since_1_33 = |number: u8| (minor >= 33).then(|| number.to_string());
    Fields::new()
        .with("major", "1")
        .with("minor", minor.to_string())
        .with_some("emulationMajor", since_1_33(1))
        .with_some("emulationMinor", since_1_33(minor))
        .with_some("minCompatibilityMajor", since_1_33(1))
        .with_some("minCompatibilityMinor", since_1_33(minor - 1))
        .with("gitVersion", served.schema.patch_version())
        .with("gitCommit", "$Format:%H$")
        .with("gitTreeState", "clean")
        .with("buildDate", "1970-01-01T00:00:00Z")
        .with("goVersion", "go1.26.8")
        .with("compiler", "gc")
        .with("platform", "linux/amd64")
        .into()
}

/// Returns the OpenID configuration, which locates the signing keys of ServiceAccount tokens.
fn issuer(server_address: &str) -> Node<'_> {
    Fields::new()
        .with("issuer", "https://kubernetes.default.svc")
        .with("jwks_uri", format!("https://{server_address}/openid/v1/jwks"))
        .with("response_types_supported", Node::texts(["id_token"]))
        .with("subject_types_supported", Node::texts(["public"]))
        .with("id_token_signing_alg_values_supported", Node::texts(["RS256"]))
        .into()
}

fn keys(content_type: &str, node: &Node<'_>) -> NonResourceResponse {
    let document = Document::new(200, node.to_json().into_bytes()).with("content-type", content_type);
    NonResourceResponse::Document(document.with("cache-control", "public, max-age=3600"))
}

/// Returns the only metric that is the same on every server of a version.
fn metrics(served: &ServedApis<'_>) -> NonResourceResponse {
    let labels: Vec<String> = match version(served) {
        Node::Map(fields) => fields
            .0
            .iter()
            .filter(|(name, _)| !name.contains("ulation") && !name.contains("Compat"))
            .map(|(name, value)| {
                let snake = name.chars().flat_map(|letter| {
                    letter.is_uppercase().then_some('_').into_iter().chain(letter.to_lowercase())
                });
                format!("{}={}", snake.collect::<String>(), value.to_json())
            })
            .collect(),
        _ => Vec::new(),
    };
    let text = format!(
        "# HELP kubernetes_build_info [ALPHA] A metric with a constant '1' value labeled by major, minor, git version, git \
         commit, git tree state, build date, Go version, and compiler from which Kubernetes was built, and platform on \
         which it is running.\n# TYPE kubernetes_build_info gauge\nkubernetes_build_info{{{}}} 1\n",
        labels.join(",")
    );
    let document = Document::new(200, text.into_bytes());
    NonResourceResponse::Document(document.with("content-type", "text/plain; version=0.0.4; charset=utf-8"))
}

fn health(family: HealthEndpoint, check: &str, query: &[(String, String)]) -> NonResourceResponse {
    if !check.is_empty() {
        let known = family.checks().any(|known| known == check);
        return if known { Document::plain("ok") } else { NonResourceResponse::NoSuchPath };
    }
    if query.iter().all(|(name, _)| name != "verbose") {
        return Document::plain("ok");
    }
    let excluded: Vec<String> =
        query.iter().filter(|(name, _)| name == "exclude").map(|(_, value)| value.clone()).collect();
    Document::plain(&family.verbose(&excluded))
}

/// Serves a route, which allows only `GET` and first checks the `Accept` header by media type name.
fn routed(
    request: &NonResourceRequest<'_>,
    produces: &[Encoding],
    serve: impl Fn(&NonResourceRequest<'_>) -> NonResourceResponse,
) -> NonResourceResponse {
    if request.method != "GET" {
        return NonResourceResponse::MethodNotAllowed;
    }
    let named = |clause: &str| {
        let name = clause.split(';').next().unwrap_or_default().trim();
        name == "*/*" || produces.iter().any(|encoding| encoding.media_type() == name)
    };
    if !request.accept.is_empty() && !request.accept.split(',').any(named) {
        let available: Vec<&str> = produces.iter().map(|encoding| encoding.media_type()).collect();
        return NonResourceResponse::NotAcceptable(NotAcceptable::by_router(format!(
            "{ROUTED}{}",
            available.join(", ")
        )));
    }
    serve(request)
}

/// Serves a document in the negotiated encoding.
fn negotiated(request: &NonResourceRequest<'_>, node: &Node<'_>) -> NonResourceResponse {
    let clauses = accept::clauses(request.accept);
    let chosen = if request.accept.is_empty() {
        Some(Encoding::Json)
    } else {
        let allows =
            |encoding, target: Option<accept::Target<'_>>| target.is_none() && encoding != Encoding::Protobuf;
        accept::choose(&clauses, None, allows).map(|(_, encoding)| encoding)
    };
    match chosen {
        Some(encoding) => written(request, node, encoding, encoding.media_type().to_owned()),
        None => NonResourceResponse::NotAcceptable(accept::nothing_fits()),
    }
}

fn written(
    request: &NonResourceRequest<'_>,
    node: &Node<'_>,
    encoding: Encoding,
    content_type: String,
) -> NonResourceResponse {
    let text = match encoding {
        Encoding::Yaml => yaml::to_string(&json::parse(node.to_json().as_bytes()).unwrap_or(Value::Null)),
        _ if request.pretty => node.to_json_indented(),
        _ => node.to_json() + "\n",
    };
    NonResourceResponse::Document(Document::new(200, text.into_bytes()).with("content-type", content_type))
}

fn resources(
    served: &ServedApis<'_>,
    request: &NonResourceRequest<'_>,
    group: &str,
    version: &str,
) -> NonResourceResponse {
    if let Some(node) = discovery::resource_list(served, group, version) {
        return routed(request, &Encoding::ALL, |request| negotiated(request, &node));
    }
    // Paths below an existing group are treated as resources.
    if group.is_empty() || discovery::group(served, group).is_some() {
        NonResourceResponse::NoSuchResource
    } else {
        NonResourceResponse::NoSuchPath
    }
}

/// Serves `/api` and `/apis` as aggregated discovery if the client accepts it, and as legacy discovery
/// otherwise.
fn aggregated_or(
    served: &ServedApis<'_>,
    request: &NonResourceRequest<'_>,
    core: bool,
) -> NonResourceResponse {
    let clauses = accept::clauses(request.accept);
    let is_aggregated = |target: &accept::Target<'_>| {
        (target.group, target.version, target.kind) == ("apidiscovery.k8s.io", "v2", "APIGroupDiscoveryList")
    };
    let allows = |encoding, target: Option<accept::Target<'_>>| {
        encoding != Encoding::Protobuf && target.is_none_or(|target| is_aggregated(&target))
    };
    let chosen = accept::choose(&clauses, None, allows).filter(|(clause, _)| clause.target().is_some());
    let serve = |request: &NonResourceRequest<'_>| match chosen {
        Some((_, encoding)) => aggregated(served, request, core, encoding),
        None if core => negotiated(request, &discovery::api_versions(request.server_address)),
        None => negotiated(request, &discovery::group_list(served)),
    };
    if core { routed(request, &Encoding::ALL, serve) } else { serve(request) }
}

fn aggregated(
    served: &ServedApis<'_>,
    request: &NonResourceRequest<'_>,
    core: bool,
    encoding: Encoding,
) -> NonResourceResponse {
    let items = discovery::aggregated(served, core);
    let bare = Fields::new().with("metadata", Fields::new()).with("items", items);
    let etag = format!("{:?}", digest::document(Node::from(bare.clone()).to_json().as_bytes()));
    let with_cache_headers = |document: Document| {
        let document = document.with("etag", etag.clone()).with("vary", "Accept");
        NonResourceResponse::Document(document.with("cache-control", "public"))
    };
    if request.if_none_match == etag {
        return with_cache_headers(Document::new(304, Vec::new()));
    }
    let mut list =
        Fields::new().with("kind", "APIGroupDiscoveryList").with("apiVersion", "apidiscovery.k8s.io/v2");
    list.0.extend(bare.0);
    match written(request, &list.into(), encoding, format!("{};{AGGREGATED}", encoding.media_type())) {
        NonResourceResponse::Document(document) => with_cache_headers(document),
        other => other,
    }
}

/// Serves an OpenAPI document (upstream: `pkg/handler` and `pkg/handler3` of `kube-openapi`).
fn published(
    request: &NonResourceRequest<'_>,
    document: &CachedDocument,
    version: &str,
    to_protobuf: impl FnOnce() -> Arc<[u8]>,
) -> NonResourceResponse {
    let protobuf = format!("application/com.github.proto-openapi.spec.{version}.v1.0+protobuf");
    let older = format!("application/com.github.proto-openapi.spec.{version}@v1.0+protobuf");
    let header = if request.accept.is_empty() { "*/*" } else { request.accept };
    let clauses = accept::clauses(header);
    let wants = |name: &str| clauses.iter().position(|clause| clause.names(name));
    let as_json = wants(JSON);
    let as_protobuf = [wants(&protobuf), wants(&older)].into_iter().flatten().min();

    let vary = |document: Document| NonResourceResponse::Document(document.with("vary", "Accept"));
    let (content_type, body) = match (as_json, as_protobuf) {
        (None, None) => return vary(Document::new(406, Vec::new())),
        (Some(json), other) if other.is_none_or(|other| json <= other) => {
            (JSON.to_owned(), document.text.clone())
        }
        _ => (protobuf, to_protobuf()),
    };

    let etag = format!("{:?}", document.digest);
    // The OpenAPI v3 index links to each document by its hash, and an outdated link is redirected.
    let hash =
        request.query.iter().find(|(name, value)| version == "v3" && name == "hash" && !value.is_empty());
    if hash.is_some_and(|(_, hash)| *hash != document.digest) {
        let location = format!("{}?hash={}", request.path, document.digest);
        let moved = Document::new(301, Vec::new()).with("content-type", content_type);
        return vary(moved.with("etag", etag).with("location", location));
    }

    let found = if request.if_none_match == etag {
        Document::new(304, Vec::new())
    } else {
        Document::new(200, body).with("content-type", content_type)
    };
    let found = found.with("etag", etag);
    if hash.is_none() {
        return vary(found);
    }

    // The content behind a current hash never changes, so clients may cache it.
    let expires = (request.now + KEPT).rfc1123();
    vary(found.with("cache-control", "public, immutable").with("expires", expires))
}
