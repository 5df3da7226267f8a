//! OpenAPI v2: a single document for all groups.

use std::collections::BTreeMap;

use base64ct::{Base64Url, Encoding};
use object::OrderBy;

use super::components::{Components, OpenApiVersion};
use super::custom;
use super::routes::{self, Operation, Parameter, ParameterDescriptions, Paths, ResponseType};
use super::v3::{other_paths, split_common};
use crate::node::{Fields, Node};
use crate::served::ServedApis;

/// The order of methods in a path's entry.
const METHODS: [&str; 7] = ["get", "put", "post", "delete", "options", "head", "patch"];

/// Parameters that are defined once and referenced, by a name that contains a hash of their content.
type SharedParameters<'a> = BTreeMap<String, Node<'a>>;

pub(crate) fn document<'a>(served: &ServedApis<'a>) -> Node<'a> {
    let mut paths = other_paths(served);
    for (group, version, _) in served.schema.group_versions().filter(|(_, _, on)| *on) {
        paths.append(&mut routes::built_in(served.schema, group, version, served.built_in(group, version)));
    }
    // Kinds common to all group-versions are listed for every group-version compiled into this Kubernetes
    // version.
    let known = served.schema.descriptions().group_versions();
    let mut components = Components::new(served.schema, OpenApiVersion::V2, known.collect());
    for custom in served.custom {
        custom::add(custom, ParameterDescriptions(served.schema.descriptions()), &mut paths, &mut components);
    }
    write(paths, components, served.schema.version().to_string())
}

fn write<'a>(paths: Paths<'a>, mut components: Components<'a>, release: String) -> Node<'a> {
    let mut shared = SharedParameters::new();
    let mut item = |(path, operations): (String, Vec<Operation<'a>>)| {
        (path.into(), path_item(operations, &mut components, &mut shared))
    };
    let paths: Vec<_> = paths.into_iter().map(&mut item).collect();
    let bearer = Fields::new()
        .with("description", "Bearer Token authentication")
        .with("type", "apiKey")
        .with("name", "authorization")
        .with("in", "header");
    Fields::new()
        .with("swagger", "2.0")
        .with("info", Fields::new().with("title", "Kubernetes").with("version", release))
        .with("paths", Fields(paths))
        .with("definitions", components.finish())
        .with("parameters", Fields(shared.into_iter().map(|(name, node)| (name.into(), node)).collect()))
        .with("securityDefinitions", Fields::new().with("BearerToken", bearer))
        .with("security", vec![Fields::new().with("BearerToken", Node::List(Vec::new())).into()])
        .into()
}

fn path_item<'a>(
    operations: Vec<Operation<'a>>,
    components: &mut Components<'a>,
    shared: &mut SharedParameters<'a>,
) -> Node<'a> {
    let (mut operations, common) = split_common(operations);
    operations.order_by_key(|operation| METHODS.iter().position(|method| *method == operation.method));
    let mut fields = Fields::new();
    for operation in operations {
        fields = fields.with(operation.method, operation_fields(operation, components, shared));
    }
    fields.with_list("parameters", common.into_iter().map(|it| parameter(it, shared)).collect()).into()
}

fn operation_fields<'a>(
    operation: Operation<'a>,
    components: &mut Components<'a>,
    shared: &mut SharedParameters<'a>,
) -> Node<'a> {
    let mut parameters: Vec<(String, Node<'a>)> = Vec::new();
    if let Some(body) = operation.body {
        let generic = body.of.starts_with("meta.");
        let fields = Fields::new()
            .with("name", "body")
            .with("in", "body")
            .with_some("required", body.required.then_some(true))
            .with("schema", components.refer(body.of));
        parameters
            .push(("body".to_owned(), if generic { share("body", fields, shared) } else { fields.into() }));
    }
    parameters.extend(operation.parameters.into_iter().map(|it| (it.name.to_owned(), parameter(it, shared))));
    parameters.order_by(|(a, _), (b, _)| a.cmp(b));

    let mut responses = Fields::new();
    for (code, text) in operation.codes {
        let schema = match &operation.returns {
            ResponseType::Type(name) => components.refer(name.clone()),
            ResponseType::Text => Fields::new().with("type", "string").into(),
            ResponseType::Unspecified => continue,
        };
        responses = responses.with(*code, Fields::new().with("description", *text).with("schema", schema));
    }
    let responses = responses.with("401", Fields::new().with("description", "Unauthorized"));
    let fields = Fields::new()
        .with("description", Node::Text(operation.description))
        .with_list("consumes", operation.consumes.iter().map(|name| Node::from(*name)).collect())
        .with("produces", Node::texts(operation.produces.iter().copied()))
        .with("schemes", Node::texts(["https"]))
        .with("tags", Node::texts([operation.tag]))
        .with("operationId", operation.id)
        .with_list("parameters", parameters.into_iter().map(|(_, node)| node).collect())
        .with("responses", responses);
    match operation.action {
        Some((action, [group, version, kind])) => {
            // Upstream merges the documents of three servers, two of which have already sorted these keys.
            let of = Fields::new().with("group", group);
            let of = match group {
                "apiregistration.k8s.io" => of.with("version", version).with("kind", kind),
                _ => of.with("kind", kind).with("version", version),
            };
            fields.with("x-kubernetes-action", action).with("x-kubernetes-group-version-kind", of).into()
        }
        None => fields.into(),
    }
}

fn parameter<'a>(parameter: Parameter<'a>, shared: &mut SharedParameters<'a>) -> Node<'a> {
    let fields = Fields::new()
        .with("uniqueItems", true)
        .with("type", parameter.type_name)
        .with("description", Node::Text(parameter.text))
        .with("name", parameter.name)
        .with("in", if parameter.in_path { "path" } else { "query" })
        .with_some("required", parameter.in_path.then_some(true));
    // Clients expect the last two inline in the operation.
    if matches!(parameter.name, "name" | "fieldValidation" | "dryRun") {
        return fields.into();
    }
    share(parameter.name, fields, shared)
}

/// Returns a reference to a shared parameter (`pkg/builder/parameters.go` of `kube-openapi`).
fn share<'a>(name: &str, fields: Fields<'a>, shared: &mut SharedParameters<'a>) -> Node<'a> {
    let node = Node::from(fields);
    let digest = fnv(node.to_json().as_bytes()).to_be_bytes();
    let name = format!("{name}-{}", Base64Url::encode_string(&digest[..6]));
    let reference = Fields::new().with("$ref", format!("#/parameters/{name}"));
    shared.entry(name).or_insert(node);
    reference.into()
}

/// FNV-1 of 64 bits.
fn fnv(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| hash.wrapping_mul(0x0100_0000_01b3) ^ u64::from(*byte))
}
