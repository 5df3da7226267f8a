//! OpenAPI v3: one document per group-version.

use super::components::{Components, OpenApiVersion};
use super::custom;
use super::routes::{self, Operation, Parameter, ParameterDescriptions, Paths, ResponseType};
use crate::node::{Fields, Node};
use crate::served::ServedApis;
use object::OrderBy;

/// The documents that belong to no group.
const OTHERS: [&str; 5] = [".well-known/openid-configuration", "api", "apis", "openid/v1/jwks", "version"];

/// The title of the documents of built-in APIs.
const OWN: &str = "Kubernetes";

/// Lists the document names, which are the URL paths after `/openapi/v3/`.
pub(crate) fn names(served: &ServedApis<'_>) -> Vec<String> {
    let mut names: Vec<String> = OTHERS.map(str::to_owned).into();
    names.push("api/v1".to_owned());
    let own = |group: &str| served.schema.preferred_version(group).is_some();
    for group in served.groups() {
        // CRD groups have documents only for their versions.
        if own(group.name) {
            names.push(format!("apis/{}", group.name));
        }
        names.extend(group.versions.iter().map(|version| format!("apis/{}/{version}", group.name)));
    }
    names.sort_unstable();
    names
}

/// Returns a document by its name.
pub(crate) fn document<'a>(served: &ServedApis<'a>, name: &'a str) -> Option<Node<'a>> {
    let parts: Vec<&str> = name.split('/').collect();
    let (group, version) = match parts[..] {
        ["api", version] => ("", version),
        ["apis", group, version] => (group, version),
        _ => return other(served, name),
    };
    let mut own = served.built_in(group, version).peekable();
    let custom = served.custom(group, version);
    let everywhere = if custom.is_empty() { vec![[group, version]] } else { known_to_clients(served) };
    let mut components = Components::new(served.schema, OpenApiVersion::V3, everywhere);
    let (mut paths, title, release) = if own.peek().is_some() {
        (routes::built_in(served.schema, group, version, own), OWN, served.schema.version().to_string())
    } else if !custom.is_empty() {
        (Paths::new(), "Kubernetes CRD Swagger", "v0.1.0".to_owned())
    } else {
        return None;
    };
    let texts = ParameterDescriptions(served.schema.descriptions());
    for custom in custom {
        custom::add(custom, texts, &mut paths, &mut components);
    }
    Some(write(paths, components, title, release))
}

/// Lists the group-versions known to client-go, which upstream uses to build the documents of CRDs.
fn known_to_clients<'a>(served: &ServedApis<'a>) -> Vec<[&'a str; 2]> {
    const OF_SERVERS: [&str; 4] =
        ["admission.k8s.io", "apiextensions.k8s.io", "apiregistration.k8s.io", "imagepolicy.k8s.io"];
    served.schema.descriptions().group_versions().filter(|[group, _]| !OF_SERVERS.contains(group)).collect()
}

/// Returns the document of a discovery path.
fn other<'a>(served: &ServedApis<'a>, name: &'a str) -> Option<Node<'a>> {
    let paths = Paths::from([(format!("/{name}/"), vec![other_operation(served, name)?])]);
    let components = Components::new(served.schema, OpenApiVersion::V3, Vec::new());
    Some(write(paths, components, OWN, served.schema.version().to_string()))
}

/// Lists the discovery paths other than those of group-versions.
pub(crate) fn other_paths<'a>(served: &ServedApis<'a>) -> Paths<'a> {
    let groups = served.schema.group_versions().filter(|(group, _, on)| *on && !group.is_empty());
    let of_groups = groups.map(|(group, _, _)| format!("apis/{group}"));
    let names = OTHERS.iter().map(|name| (*name).to_owned()).chain(of_groups);
    names.filter_map(|name| Some((format!("/{name}/"), vec![other_operation(served, &name)?]))).collect()
}

fn other_operation<'a>(served: &ServedApis<'a>, name: &str) -> Option<Operation<'a>> {
    let parts: Vec<&str> = name.split('/').collect();
    let mut operation = match parts[..] {
        ["api"] => routes::discovery(
            "get available API versions",
            "getCoreAPIVersions".to_owned(),
            "core".to_owned(),
            "meta.v1.APIVersions",
        ),
        ["apis"] => routes::discovery(
            "get available API versions",
            "getAPIVersions".to_owned(),
            "apis".to_owned(),
            "meta.v1.APIGroupList",
        ),
        ["apis", group] => {
            served.schema.preferred_version(group)?;
            let id = format!("get{}APIGroup", routes::title(group, None));
            routes::discovery("get information of a group", id, routes::tag(group, None), "meta.v1.APIGroup")
        }
        ["version"] => {
            let text = "get the version information for this server";
            routes::discovery(text, "getCodeVersion".to_owned(), "version".to_owned(), "version.Info")
        }
        [".well-known", "openid-configuration"] => {
            let text =
                "get service account issuer OpenID configuration, also known as the 'OIDC discovery doc'";
            routes::discovery(
                text,
                "getServiceAccountIssuerOpenIDConfiguration".to_owned(),
                "WellKnown".to_owned(),
                "",
            )
        }
        ["openid", "v1", "jwks"] => {
            let text = "get service account issuer OpenID JSON Web Key Set (contains public token verification keys)";
            routes::discovery(text, "getServiceAccountIssuerOpenIDKeyset".to_owned(), "openid".to_owned(), "")
        }
        _ => return None,
    };

    match parts[0] {
        "version" => {
            (operation.consumes, operation.produces) = (&["application/json"], &["application/json"])
        }
        "openid" | ".well-known" => {
            let keys = parts[0] == "openid";
            operation.produces = if keys { &["application/jwk-set+json"] } else { &["application/json"] };
            (operation.consumes, operation.returns) = (&[], ResponseType::Text);
        }
        _ => {}
    }

    Some(operation)
}

fn write<'a>(paths: Paths<'a>, mut components: Components<'a>, title: &'a str, release: String) -> Node<'a> {
    let paths: Vec<_> = paths
        .into_iter()
        .map(|(path, operations)| (path.into(), path_item(operations, &mut components)))
        .collect();
    // The server that builds CRD documents has no bearer token configuration.
    let is_own = title == OWN;
    let bearer = Fields::new()
        .with("type", "apiKey")
        .with("description", "Bearer Token authentication")
        .with("name", "authorization")
        .with("in", "header");
    let components = Fields::new()
        .with_some(
            "schemas",
            Some(components.finish()).filter(|schemas| *schemas != Node::from(Fields::new())),
        )
        .with_some("securitySchemes", is_own.then(|| Fields::new().with("BearerToken", bearer)));
    Fields::new()
        .with("openapi", "3.0.0")
        .with("info", Fields::new().with("title", title).with("version", release))
        .with("paths", Fields(paths))
        .with("components", components)
        .into()
}

/// The order of methods in a path's entry.
const METHODS: [&str; 7] = ["get", "put", "post", "delete", "options", "head", "patch"];

fn path_item<'a>(operations: Vec<Operation<'a>>, components: &mut Components<'a>) -> Node<'a> {
    let (mut operations, common) = split_common(operations);
    operations.order_by_key(|operation| METHODS.iter().position(|method| *method == operation.method));
    let mut fields = Fields::new();
    for operation in operations {
        fields = fields.with(operation.method, operation_fields(operation, components));
    }
    fields.with_list("parameters", common.into_iter().map(parameter).collect()).into()
}

/// Extracts the parameters common to all operations of a path. The remaining ones are sorted by name.
pub(crate) fn split_common(mut operations: Vec<Operation<'_>>) -> (Vec<Operation<'_>>, Vec<Parameter<'_>>) {
    let key = |parameter: &Parameter<'_>| (parameter.name.to_owned(), !parameter.in_path);
    let everywhere = |parameter: &Parameter<'_>| {
        operations
            .iter()
            .all(|operation| operation.parameters.iter().any(|other| key(other) == key(parameter)))
    };
    let mut common: Vec<Parameter<'_>> = match operations.first() {
        Some(first) => first.parameters.iter().filter(|parameter| everywhere(parameter)).cloned().collect(),
        None => Vec::new(),
    };
    common.order_by_key(key);
    for operation in &mut operations {
        operation.parameters.retain(|parameter| common.iter().all(|other| key(other) != key(parameter)));
        operation.parameters.order_by_key(key);
    }
    (operations, common)
}

fn operation_fields<'a>(operation: Operation<'a>, components: &mut Components<'a>) -> Node<'a> {
    let body = operation.body.map(|body| {
        let content = media(operation.consumes, &ResponseType::Type(body.of), components);
        Fields::new().with("content", content).with_some("required", body.required.then_some(true))
    });
    let mut responses = Fields::new();
    if !matches!(operation.returns, ResponseType::Unspecified) {
        for (code, text) in operation.codes {
            let content = media(operation.produces, &operation.returns, components);
            responses =
                responses.with(*code, Fields::new().with("description", *text).with("content", content));
        }
    }
    let responses = responses.with("401", Fields::new().with("description", "Unauthorized"));
    let fields = Fields::new()
        .with("tags", Node::texts([operation.tag]))
        .with("description", Node::Text(operation.description))
        .with("operationId", operation.id)
        .with_list("parameters", operation.parameters.into_iter().map(parameter).collect())
        .with_some("requestBody", body)
        .with("responses", responses);
    match operation.action {
        Some((action, [group, version, kind])) => {
            let kind = Fields::new().with("group", group).with("version", version).with("kind", kind);
            fields.with("x-kubernetes-action", action).with("x-kubernetes-group-version-kind", kind).into()
        }
        None => fields.into(),
    }
}

/// Returns the schema of a body for each media type.
fn media<'a>(
    types: &'static [&'static str],
    of: &ResponseType<'a>,
    components: &mut Components<'a>,
) -> Node<'a> {
    let mut types = types.to_vec();
    types.sort_unstable();
    let schema = match of {
        ResponseType::Type(name) => components.refer(name.clone()),
        _ => Fields::new().with("type", "string").into(),
    };
    let one = |name: &'static str| (name.into(), Fields::new().with("schema", schema.clone()).into());
    Fields(types.into_iter().map(one).collect()).into()
}

fn parameter(parameter: Parameter<'_>) -> Node<'_> {
    let schema = Fields::new().with("type", parameter.type_name).with("uniqueItems", true);
    Fields::new()
        .with("name", parameter.name)
        .with("in", if parameter.in_path { "path" } else { "query" })
        .with("description", Node::Text(parameter.text))
        .with_some("required", parameter.in_path.then_some(true))
        .with("schema", schema)
        .into()
}
