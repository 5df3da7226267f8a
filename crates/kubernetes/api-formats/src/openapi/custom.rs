//! Custom resources in OpenAPI documents.
//!
//! Follows `pkg/controller/openapi/builder/builder.go` of `apiextensions-apiserver`: the CRD's schema plus
//! the standard object fields, a list type, and the operations.

use object::{OrderBy, Value};
use schema::Resource;

use super::components::{Components, OpenApiVersion, WHOLE};
use super::routes::{self, Body, Operation, ParameterDescriptions, Paths, ResponseType};
use crate::node::{Fields, Node};
use crate::served::CustomVersion;

/// The depth at which a schema is truncated. Validation rejects CRDs long before that.
const SCHEMA_DEPTH_MAX: usize = 512;

/// The output order of schema fields. The `x-kubernetes-…` extensions follow, sorted by name.
const ORDER: [&str; 31] = [
    "id",
    "description",
    "type",
    "nullable",
    "format",
    "title",
    "default",
    "maximum",
    "exclusiveMaximum",
    "minimum",
    "exclusiveMinimum",
    "maxLength",
    "minLength",
    "pattern",
    "maxItems",
    "minItems",
    "uniqueItems",
    "multipleOf",
    "enum",
    "maxProperties",
    "minProperties",
    "required",
    "items",
    "allOf",
    "oneOf",
    "anyOf",
    "not",
    "properties",
    "additionalProperties",
    "externalDocs",
    "example",
];

const METADATA: &str = "Standard object's metadata. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#metadata";
const LIST_METADATA: &str = "Standard list metadata. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds";
const EMBEDDED_API_VERSION: &str = "apiVersion defines the versioned schema of this representation of an object. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources";
const EMBEDDED_KIND: &str = "kind is a string value representing the type of this object. In CamelCase. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds";

/// Returns the OpenAPI name of a custom kind, such as `io.sea.v1.Ship`.
fn model_name(resource: &Resource, kind: &str) -> String {
    let group: Vec<&str> = resource.group.rsplit('.').collect();
    format!("{}.{}.{kind}", group.join("."), resource.version)
}

/// Adds the operations and schemas of a custom resource.
pub(crate) fn add<'a>(
    custom: &'a CustomVersion,
    texts: ParameterDescriptions<'a>,
    paths: &mut Paths<'a>,
    components: &mut Components<'a>,
) {
    let object = model_name(&custom.resource, &custom.resource.kind);
    let list = model_name(&custom.resource, &custom.list_kind);
    let [object_type, list_type] =
        [&object, &list].map(|name| ResponseType::Type(format!("{WHOLE}{name}").into()));
    add_paths(custom, texts, &object_type, &list_type, paths);
    let node = object_schema(custom, components);
    components.add(object.clone(), node);
    let node = list_schema(custom, &object, components);
    components.add(list, node);
}

fn add_paths<'a>(
    custom: &'a CustomVersion,
    texts: ParameterDescriptions<'a>,
    object: &ResponseType<'a>,
    list: &ResponseType<'a>,
    paths: &mut Paths<'a>,
) {
    let resource = &custom.resource;
    let kind = &*resource.kind;
    let article = routes::article(&resource.kind);
    let title = routes::title(&resource.group, Some(&resource.version));
    let tag = routes::tag(&resource.group, Some(&resource.version));
    let namespaced = if resource.namespaced { "Namespaced" } else { "" };
    let root = routes::root(&resource.group, &resource.version);
    let within = if resource.namespaced { "/namespaces/{namespace}" } else { "" };
    let make = |method: &'static str,
                action: &'static str,
                [verb, name]: [&str; 2],
                description: String,
                returns: &ResponseType<'a>| {
        let of = [&*resource.group, &*resource.version, kind];
        let mut it = routes::discovery("", format!("{verb}{title}{name}"), tag.clone(), "");
        (it.method, it.action, it.description) = (method, Some((action, of)), description.into());
        (it.returns, it.consumes, it.produces) =
            (returns.clone(), routes::CUSTOM_MEDIA, routes::CUSTOM_MEDIA);
        it
    };
    let in_path = |named: bool| texts.in_path(resource.namespaced, named.then_some(kind));
    let status = ResponseType::Type("meta.v1.Status".into());
    let plural = &resource.plural;
    let listing = |name: String, parameters| {
        let mut get = make("get", "list", ["list", &name], format!("list objects of kind {kind}"), list);
        get.parameters = parameters;
        get
    };
    if resource.namespaced {
        let all = listing(format!("{kind}ForAllNamespaces"), texts.query(routes::LIST));
        paths.insert(format!("{root}/{plural}"), vec![all]);
    }
    let here = listing(format!("{namespaced}{kind}"), [in_path(false), texts.query(routes::LIST)].concat());
    let mut post = make(
        "post",
        "post",
        ["create", &format!("{namespaced}{kind}")],
        format!("create{article}{kind}"),
        object,
    );
    post.parameters = [in_path(false), texts.query(routes::WRITE)].concat();
    (post.body, post.codes) = (routes::body(object), routes::CREATE_CODES);
    let name = ["delete", &format!("Collection{namespaced}{kind}")];
    let mut all = make("delete", "deletecollection", name, format!("delete collection of {kind}"), &status);
    all.parameters = [in_path(false), texts.query(routes::LIST)].concat();
    paths.insert(format!("{root}{within}/{plural}"), vec![here, post, all]);

    let one = |of: &str, suffix: &str, returns: &ResponseType<'a>| -> Vec<Operation<'a>> {
        let name = format!("{namespaced}{kind}{suffix}");
        let mut get = make("get", "get", ["read", &name], format!("read {of}the specified {kind}"), returns);
        get.parameters = [in_path(true), texts.query(&["resourceVersion"])].concat();
        let mut put =
            make("put", "put", ["replace", &name], format!("replace {of}the specified {kind}"), returns);
        put.parameters = [in_path(true), texts.query(routes::WRITE)].concat();
        (put.body, put.codes) = (routes::body(returns), routes::UPDATE_CODES);
        let description = format!("partially update {of}the specified {kind}");
        let mut patch = make("patch", "patch", ["patch", &name], description, returns);
        patch.parameters = [in_path(true), texts.patch()].concat();
        patch.body = Some(Body { of: "meta.v1.Patch".into(), required: true });
        patch.consumes = routes::CUSTOM_PATCHES;
        vec![get, put, patch]
    };
    let mut item = one("", "", object);
    let description = format!("delete{article}{kind}");
    let mut delete =
        make("delete", "delete", ["delete", &format!("{namespaced}{kind}")], description, &status);
    delete.parameters = [in_path(true), texts.query(routes::DELETE)].concat();
    delete.body = Some(Body { of: "meta.v1.DeleteOptions".into(), required: false });
    delete.codes = routes::DELETE_CODES;
    item.push(delete);
    let path = format!("{root}{within}/{plural}/{{name}}");
    for sub in &resource.subresources {
        let scale = &*sub.name == "scale";
        let returns = if scale { ResponseType::Type("autoscaling.v1.Scale".into()) } else { object.clone() };
        let operations = one(&format!("{} of ", sub.name), if scale { "Scale" } else { "Status" }, &returns);
        paths.insert(format!("{path}/{}", sub.name), operations);
    }
    paths.insert(path, item);
}

/// Returns the CRD's schema plus the standard object fields.
fn object_schema<'a>(custom: &'a CustomVersion, components: &mut Components<'a>) -> Node<'a> {
    let mut fields = Fields::new().with("type", "object");
    let blurred = components.edition() == OpenApiVersion::V2
        && custom.schema["x-kubernetes-preserve-unknown-fields"] == true;
    if !custom.schema.is_null() && !blurred {
        fields = convert(&custom.schema, components, 0);
        let metadata = components.described_reference("meta.v1.ObjectMeta", METADATA);
        let [api_version, kind] = components.type_meta();
        set_properties(&mut fields, [("apiVersion", api_version), ("kind", kind), ("metadata", metadata)]);
    }
    let kind = kind_of(&custom.resource, &custom.resource.kind);
    extend(&mut fields, "x-kubernetes-group-version-kind", vec![kind].into());
    if let Some(selectable) = selectable_fields(custom) {
        extend(&mut fields, "x-kubernetes-selectable-fields", selectable);
    }
    fields.into()
}

fn list_schema<'a>(custom: &'a CustomVersion, object: &str, components: &mut Components<'a>) -> Node<'a> {
    let resource = &custom.resource;
    let list = &custom.list_kind;
    let text = format!(
        "List of {}. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md",
        resource.plural
    );
    let items = components.refer(format!("{WHOLE}{object}").into());
    let [api_version, kind] = components.type_meta();
    let metadata = components.described_reference("meta.v1.ListMeta", LIST_METADATA);
    let properties = Fields::new()
        .with("apiVersion", api_version)
        .with("items", Fields::new().with("description", text).with("type", "array").with("items", items))
        .with("kind", kind)
        .with("metadata", metadata);
    Fields::new()
        .with("description", format!("{list} is a list of {}", resource.kind))
        .with("type", "object")
        .with("required", Node::texts(["items"]))
        .with("properties", properties)
        .with("x-kubernetes-group-version-kind", vec![kind_of(resource, list)])
        .with_some("x-kubernetes-selectable-fields", selectable_fields(custom))
        .into()
}

fn kind_of<'a>(resource: &'a Resource, kind: &'a str) -> Node<'a> {
    Fields::new()
        .with("group", &*resource.group)
        .with("kind", kind)
        .with("version", &*resource.version)
        .into()
}

fn selectable_fields(custom: &CustomVersion) -> Option<Node<'_>> {
    let path = |field: &Value| {
        let path = field["jsonPath"].as_str().unwrap_or_default();
        Fields::new().with("fieldPath", path.trim_start_matches('.').to_owned()).into()
    };
    let fields: Vec<Node<'_>> = custom.selectable_fields.items().iter().map(path).collect();
    (!fields.is_empty()).then(|| fields.into())
}

/// Converts a CRD schema to output order.
fn convert<'a>(schema: &Value, components: &mut Components<'a>, depth: usize) -> Fields<'a> {
    let mut fields = Fields::new();
    if depth > SCHEMA_DEPTH_MAX {
        return fields;
    }

    let int_or_string = schema["x-kubernetes-int-or-string"] == true
        && schema["anyOf"].is_null()
        && schema["allOf"].is_null();
    let is_v2 = components.edition() == OpenApiVersion::V2;
    let mut inner = |schema: &Value| -> Node<'a> { convert(schema, components, depth + 1).into() };

    for name in ORDER {
        let value = &schema[name];
        if is_v2 && is_left_out(schema, name) {
            continue;
        }
        let node = match (name, value) {
            ("anyOf", Value::Null) if int_or_string => {
                let one = |of: &'static str| Fields::new().with("type", of).into();
                Node::List(vec![one("integer"), one("string")])
            }
            (_, Value::Null) => continue,
            ("required", Value::List(names)) if is_v2 => match required(schema, names.as_slice()) {
                names if names.is_empty() => continue,
                names => names.into(),
            },
            // Go omits zero values.
            ("nullable" | "exclusiveMaximum" | "exclusiveMinimum" | "uniqueItems", Value::Bool(false)) => {
                continue;
            }
            ("items" | "not" | "additionalProperties", Value::Map(_)) => inner(value),
            ("allOf" | "oneOf" | "anyOf", Value::List(_)) => {
                Node::List(value.items().iter().map(&mut inner).collect())
            }
            ("properties", Value::Map(properties)) => {
                let one =
                    |(name, schema): (&object::Key, &Value)| (name.as_str().to_owned().into(), inner(schema));
                Fields(properties.iter().map(one).collect()).into()
            }
            _ => Node::Tree(value.clone()),
        };
        fields = fields.with(name, node);
    }

    for (name, value) in schema.entries() {
        let is_set = *value != false && !value.is_null();
        if name.as_str().starts_with("x-kubernetes-") && is_set {
            let is_rules = name.as_str() == "x-kubernetes-validations" && !is_v2;
            let node = if is_rules { rules(value) } else { Node::Tree(value.clone()) };
            fields = fields.with(name.as_str().to_owned(), node);
        }
    }

    let embedded = schema["x-kubernetes-embedded-resource"] == true;
    let is_opaque =
        components.edition() == OpenApiVersion::V2 && schema["x-kubernetes-preserve-unknown-fields"] == true;
    // An embedded resource has type and object metadata, although its schema need not list them.
    if embedded && !is_opaque {
        let metadata = components.described_reference("meta.v1.ObjectMeta", METADATA);
        let text = |text: &'static str| Fields::new().with("description", text).with("type", "string").into();
        let own = [
            ("apiVersion", text(EMBEDDED_API_VERSION)),
            ("kind", text(EMBEDDED_KIND)),
            ("metadata", metadata),
        ];
        set_properties(&mut fields, own);
        require(&mut fields, ["kind", "apiVersion"]);
    }

    fields
}

/// Returns whether a schema field is dropped in OpenAPI v2 (upstream:
/// `pkg/controller/openapi/v2/conversion.go`).
fn is_left_out(schema: &Value, name: &str) -> bool {
    let unsure = schema["nullable"].bool() || schema["x-kubernetes-preserve-unknown-fields"].bool();
    match name {
        "allOf" | "oneOf" | "anyOf" | "not" | "nullable" | "default" => true,
        "items" | "properties" => unsure,
        "type" if schema["type"] == "array" => unsure || schema["items"].is_null(),
        "type" => schema["nullable"].bool() || unsure && schema["type"] == "object",
        _ => false,
    }
}

/// Lists the required fields that are not nullable.
fn required(schema: &Value, names: &[Value]) -> Vec<Node<'static>> {
    if schema["additionalProperties"]["nullable"].bool() {
        return Vec::new();
    }
    let is_sure = |name: &&Value| !schema["properties"][name.str()]["nullable"].bool();
    names.iter().filter(is_sure).map(|name| Node::Tree(name.clone())).collect()
}

/// Converts validation rules to output order.
fn rules(rules: &Value) -> Node<'static> {
    const ORDER: [&str; 6] =
        ["rule", "message", "messageExpression", "reason", "fieldPath", "optionalOldSelf"];
    let one = |rule: &Value| {
        let present = ORDER.into_iter().filter(|name| !rule[*name].is_null());
        Fields(present.map(|name| (name.into(), Node::Tree(rule[name].clone()))).collect()).into()
    };
    Node::List(rules.items().iter().map(one).collect())
}

/// Inserts properties into a schema, sorted by name.
fn set_properties<'a>(fields: &mut Fields<'a>, own: [(&'static str, Node<'a>); 3]) {
    let place = place_of(fields, "properties");
    if !matches!(fields.0.get(place), Some((name, _)) if name == "properties") {
        fields.0.insert(place, ("properties".into(), Fields::new().into()));
    }
    if let Node::Map(Fields(properties)) = &mut fields.0[place].1 {
        properties.retain(|(name, _)| own.iter().all(|(own, _)| name != own));
        properties.extend(own.map(|(name, node)| (name.into(), node)));
        properties.order_by(|(a, _), (b, _)| a.cmp(b));
    }
}

/// Adds names to `required` unless they are already there.
fn require(fields: &mut Fields<'_>, names: [&'static str; 2]) {
    let place = place_of(fields, "required");
    let mut required: Vec<Node<'_>> = match fields.0.get(place) {
        Some((name, Node::Tree(list))) if name == "required" => {
            list.items().iter().map(|it| Node::Tree(it.clone())).collect()
        }
        _ => {
            fields.0.insert(place, ("required".into(), Node::Bool(true)));
            Vec::new()
        }
    };
    for name in names {
        let known = required.iter().any(|it| matches!(it, Node::Tree(text) if *text == name));
        if !known {
            required.push(name.into());
        }
    }
    fields.0[place].1 = required.into();
}

/// Returns the position or insertion point of a field.
fn place_of(fields: &Fields<'_>, name: &str) -> usize {
    let rank = |name: &str| ORDER.iter().position(|known| *known == name).unwrap_or(ORDER.len());
    fields.0.iter().position(|(known, _)| rank(known) >= rank(name)).unwrap_or(fields.0.len())
}

/// Inserts an `x-kubernetes-…` extension, sorted by name.
fn extend<'a>(fields: &mut Fields<'a>, name: &'static str, node: Node<'a>) {
    let after = |(known, _): &(std::borrow::Cow<'_, str>, Node<'_>)| {
        known.starts_with("x-kubernetes-") && known.as_ref() > name
    };
    let place = fields.0.iter().position(after).unwrap_or(fields.0.len());
    fields.0.insert(place, (name.into(), node));
}
