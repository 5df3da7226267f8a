//! The references of custom resources, which are recognized by the name and the shape of a field.
//!
//! A field that only looks like a reference does little harm, because it resolves in neither revision.

use super::built_in::template_of;
use super::{Edges, Need, Part, Target, destination_of, namespace_of};
use object::{ObjectExt, Value};
use std::borrow::Cow;

/// Fields below this depth are not searched.
const DEPTH_MAX: usize = 16;

/// The endings of the fields whose string is a name, in lowercase. A field such as `clientSecret` may hold the secret itself.
const NAME_FIELDS: [(&str, &str); 11] = [
    ("claimname", "PersistentVolumeClaim"),
    ("configmap", "ConfigMap"),
    ("configmapname", "ConfigMap"),
    ("configmaps", "ConfigMap"),
    ("configsecret", "Secret"),
    ("existingclaim", "PersistentVolumeClaim"),
    ("existingsecret", "Secret"),
    ("fromsecret", "Secret"),
    ("secretname", "Secret"),
    ("serviceaccountname", "ServiceAccount"),
    ("servicename", "Service"),
];

/// The fields whose references are read only once, or belong to other objects.
const SKIPPED: [&str; 6] =
    ["bootstrap", "dataSource", "dataSourceRef", "metadata", "patches", "postRenderers"];

/// A field of a custom resource. The items of a list have the name of the list.
#[derive(Clone)]
struct Field<'a> {
    name: &'a str,
    value: &'a Value,
    pointer: String,
    /// The namespace of the references that name none.
    namespace: &'a str,
    need: Need,
    depth: usize,
}

pub(super) fn add(found: &mut Edges<'_>) {
    let object = found.object;
    add_selectors(found);
    add_destination(found);

    let spec = Field {
        name: "spec",
        value: &object["spec"],
        pointer: "/spec".to_owned(),
        namespace: namespace_of(object),
        need: Need::Required,
        depth: 0,
    };
    search(found, spec);

    if deploys_elsewhere(object) {
        found.edges.retain(|edge| {
            !matches!(&*edge.target.kind, "Namespace" | "ServiceAccount")
                && !edge.pointer.contains("/values/")
                && !edge.pointer.contains("/valuesObject/")
        });
    }
}

/// Returns whether a Flux or Argo CD object deploys to another cluster than its own.
fn deploys_elsewhere(object: &Value) -> bool {
    let destination = &object["spec"]["destination"];
    let cluster = destination["server"].as_str().or(destination["name"].as_str());
    let is_own = |cluster: &str| cluster == "in-cluster" || cluster.contains("//kubernetes.default");

    !object["spec"]["kubeConfig"].is_null() || object.kind() == "Application" && !cluster.is_none_or(is_own)
}

/// Adds the namespace to which an object deploys, unless it creates that.
fn add_destination(found: &mut Edges<'_>) {
    let object = found.object;
    let spec = &object["spec"];
    let options = spec["syncPolicy"]["syncOptions"].items();
    if spec["install"]["createNamespace"].bool()
        || options.iter().any(|option| *option == "CreateNamespace=true")
    {
        return;
    }

    found.add(
        "/spec/targetNamespace",
        &Target::named("Namespace", "", spec["targetNamespace"].str()),
        Need::Required,
    );
    found.add(
        "/spec/destination/namespace",
        &Target::named("Namespace", "", spec["destination"]["namespace"].str()),
        Need::Required,
    );
}

fn search<'a>(found: &mut Edges<'a>, mut field: Field<'a>) {
    let value = field.value;
    if let Some(name) = value.as_str() {
        return add_name(found, &field, name);
    }

    // Pod templates and the backends of routes have been read already.
    let is_template = template_of(found.object).is_some_and(|template| template.pointer == field.pointer);
    let is_read = is_template || field.name == "backendRefs" && field.pointer.starts_with("/spec/rules/");
    let is_unused = value["enabled"] == false || value["weight"] == 0;
    if is_read || is_unused || field.depth > DEPTH_MAX || SKIPPED.contains(&field.name) {
        return;
    }

    if matches!(field.name, "values" | "valuesObject") {
        field.namespace = destination_of(found.object);
    }
    if let Some(namespace) = value["namespace"].as_str() {
        field.namespace = namespace;
    }
    if value["optional"].bool() || field.name == "imagePullSecrets" {
        field.need = Need::Optional;
    }
    add_object(found, &field);

    let depth = field.depth + 1;
    for (at, value) in value.items().iter().enumerate() {
        search(found, Field { value, pointer: format!("{}/{at}", field.pointer), depth, ..field });
    }
    for (key, value) in value.entries() {
        let name = key.as_str();
        let pointer = format!("{}/{}", field.pointer, name.replace('~', "~0").replace('/', "~1"));
        search(found, Field { name, value, pointer, depth, ..field });
    }
}

/// Adds a field such as `secretName: tls`.
fn add_name<'a>(found: &mut Edges<'a>, field: &Field<'a>, name: &'a str) {
    let lowercase = field.name.to_ascii_lowercase();
    let pointer = &field.pointer;

    if let Some((_, kind)) = NAME_FIELDS.iter().find(|(ending, _)| lowercase.ends_with(*ending)) {
        found.add(pointer, &Target::named(*kind, field.namespace, name), field.need);
    } else if field.name == "secrets" && field.depth == 2 {
        found.add(pointer, &Target::named("Secret", field.namespace, name), field.need);
    } else if field.name == "gateways" && name != "mesh" && !name.contains('.') {
        found.add(pointer, &Target::qualified("Gateway", field.namespace, name), field.need);
    } else if pointer == "/spec/project" && found.object.kind() == "Application" && name != "default" {
        found.add(pointer, &Target::named("AppProject", "", name), field.need);
    } else if let Some(class) = field.name.strip_suffix("Name").filter(|stem| stem.ends_with("Class")) {
        found.add(pointer, &Target::named(capitalized(class), "", name), Need::Optional);
    }
}

/// Adds a field such as `secretKeyRef: {name: db, key: password}`.
fn add_object<'a>(found: &mut Edges<'a>, field: &Field<'a>) {
    let value = field.value;
    let pointer = &field.pointer;

    if field.name == "destination"
        && let Some(service) = service_of(value["host"].str(), field.namespace)
    {
        found.add(format!("{pointer}/host"), &service, field.need);
        found.add_part(format!("{pointer}/port"), &service, Part::port(&value["port"]["number"]), field.need);
    }

    let Some(name) = value["name"].as_str() else { return };
    let Some(kind) = kind_of(field, found.object) else { return };
    let is_attached = field.name.to_ascii_lowercase().contains("targetref");
    let need = if is_attached { field.need.min(Need::Serves) } else { field.need };

    let target = Target::named(kind, field.namespace, name);
    found.add(format!("{pointer}/name"), &target, need);

    match &*target.kind {
        "ConfigMap" | "Secret" => {
            for key in ["key", "valuesKey"] {
                found.add_part(format!("{pointer}/{key}"), &target, value[key].as_str().map(Part::Key), need);
            }
        }
        "Gateway" => {
            let listener = value["sectionName"].as_str().map(Part::Listener);
            found.add_part(format!("{pointer}/sectionName"), &target, listener, need);
        }
        "Service" => found.add_part(format!("{pointer}/port"), &target, Part::port(&value["port"]), need),
        _ => {}
    }
}

/// Returns the kind that a map with a `name` refers to.
fn kind_of<'a>(field: &Field<'a>, object: &'a Value) -> Option<Cow<'a, str>> {
    let singular = field.name.strip_suffix('s').unwrap_or(field.name);
    let stem = singular.strip_suffix("KeyRef").or(singular.strip_suffix("Ref"));
    let lowercase = stem.unwrap_or(singular).to_ascii_lowercase();

    // A map with further fields defines something, unless the name of its field says otherwise.
    let only_names = field.value.entries().all(|(key, _)| {
        matches!(key.as_str(), "key" | "kind" | "name" | "namespace" | "optional" | "port" | "weight")
    });
    let is_backend = field.name == "services" && !field.value["port"].is_null();
    if stem.is_none() && !only_names && !is_backend && !matches!(singular, "configMap" | "valuesFrom") {
        return None;
    }

    let kind = match lowercase.as_str() {
        _ if !field.value.kind().is_empty() => field.value.kind(),
        other if other.ends_with("configmap") => "ConfigMap",
        other if other.ends_with("secret") => "Secret",
        // In any other field, `key` may be a credential, which a finding must not quote.
        "credential" | "password" | "username" if !field.value["key"].is_null() => "Secret",
        "backend" => "Service",
        "certificate" => "Secret",
        "dependson" => object.kind(),
        "parent" => "Gateway",
        "scaletarget" => "Deployment",
        _ => return Some(capitalized(stem.unwrap_or(singular)).into()),
    };
    Some(kind.into())
}

fn service_of<'a>(host: &'a str, namespace: &'a str) -> Option<Target<'a>> {
    let labels: Vec<&str> = host.split('.').collect();

    match labels[..] {
        [name] => Some(Target::named("Service", namespace, name)),
        [name, namespace, "svc", ..] => Some(Target::named("Service", namespace, name)),
        _ => None,
    }
}

/// Adds the label selectors at the top of the spec, and the ports that a monitor scrapes.
fn add_selectors(found: &mut Edges<'_>) {
    let object = found.object;
    let spec = &object["spec"];
    let namespace = match spec["namespaceSelector"]["matchNames"].items() {
        [only] if !spec["namespaceSelector"]["any"].bool() => only.str(),
        _ if spec["namespaceSelector"].is_empty() => namespace_of(object),
        _ => "",
    };

    for (key, selector) in spec.entries() {
        let field = key.as_str();
        let pointer = format!("/spec/{field}");

        let kind = match field {
            "selector" if object.kind().contains("Service") && !spec["endpoints"].is_null() => "Service",
            "endpointSelector" | "podSelector" | "selector" => "Pod",
            _ => {
                // A field such as `serviceMonitorSelector` names its kind, but not always the namespaces.
                if let Some(stem) =
                    field.strip_suffix("Selector").filter(|stem| !["namespace", "node"].contains(stem))
                {
                    found.add(pointer, &Target::selected(capitalized(stem), "", selector), Need::Optional);
                }
                continue;
            }
        };

        let target = Target::selected(kind, namespace, selector);
        found.add(pointer, &target, Need::Serves);

        for list in ["endpoints", "podMetricsEndpoints"] {
            for (at, endpoint) in spec[list].items().iter().enumerate() {
                found.add_part(
                    format!("/spec/{list}/{at}/port"),
                    &target,
                    Part::port(&endpoint["port"]),
                    Need::Serves,
                );
            }
        }
    }
}

fn capitalized(word: &str) -> String {
    let mut letters = word.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}
