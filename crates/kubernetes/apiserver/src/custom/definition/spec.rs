//! Validation of the names, versions, conversion, printer columns and subresources of a CRD.
//!
//! Upstream: `validation.go` of `k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation`.

use super::approval::{self, Approval};
use super::{defaults, go_format, openapi, shared, structural};
use crate::custom::path;
use crate::custom::schema::Schema;
use crate::field_error::{FieldError, FieldPath};
use object::{Value, names};

const COLUMN_TYPES: &str = "boolean,date,integer,number,string";
const COLUMN_FORMATS: &str = "byte,date,date-time,double,float,int32,int64,password";
const SELECTABLE_MAX: usize = 8;

/// The Go names of the fields allowed at the schema root if the `status` subresource is enabled.
const AT_ROOT: &str = "Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum MaxLength \
                       MinLength Pattern MaxItems MinItems UniqueItems MultipleOf Required Items Properties \
                       ExternalDocs Example XPreserveUnknownFields XValidations";

/// The fields that are not allowed there, in the order in which they are checked.
const NOT_AT_ROOT: [&str; 17] = [
    "nullable",
    "default",
    "enum",
    "maxProperties",
    "minProperties",
    "allOf",
    "oneOf",
    "anyOf",
    "not",
    "additionalProperties",
    "patternProperties",
    "x-kubernetes-embedded-resource",
    "x-kubernetes-int-or-string",
    "x-kubernetes-list-map-keys",
    "x-kubernetes-list-type",
    "x-kubernetes-map-type",
    "definitions",
];

fn invalid_if(path: &FieldPath, found: &Value, messages: &[String], errors: &mut Vec<FieldError>) {
    if !messages.is_empty() {
        errors.push(FieldError::invalid(path, found, &messages.join(",")));
    }
}

fn one_of(path: &FieldPath, found: &Value, accepted: &[&str], errors: &mut Vec<FieldError>) {
    if found.is_empty() {
        errors.push(FieldError::required(path, ""));
    } else if !accepted.contains(&found.str()) {
        errors.push(FieldError::not_supported(path, found, accepted));
    }
}

/// Validates the spec of a CRD.
pub(super) fn validate(spec: &Value, errors: &mut Vec<FieldError>) {
    let path = FieldPath::new("spec");
    let group = &spec["group"];
    if group.is_empty() {
        errors.push(FieldError::required(&path.child("group"), ""));
    } else {
        let messages = names::dns1123_subdomain_errors(group.str());
        invalid_if(&path.child("group"), group, &messages, errors);
        if messages.is_empty() && !group.str().contains('.') {
            let rule = "should be a domain with at least one dot";
            errors.push(FieldError::invalid(&path.child("group"), group, rule));
        }
    }

    one_of(&path.child("scope"), &spec["scope"], &["Cluster", "Namespaced"], errors);

    let versions = spec["versions"].items();
    let schema = shared(spec, "schema").map(|schema| &schema["openAPIV3Schema"]);
    for (at, version) in versions.iter().enumerate() {
        if schema.is_none_or(Value::is_null) && version["schema"]["openAPIV3Schema"].is_null() {
            let path = path.child("versions").index(at).child("schema").child("openAPIV3Schema");
            errors.push(FieldError::required(&path, ""));
        }
    }
    for (at, version) in versions.iter().enumerate() {
        validate_version(spec, version, &path.child("versions").index(at), errors);
    }
    validate_version_list(spec, &path, errors);

    for name in ["plural", "singular", "kind", "listKind"] {
        if spec["names"][name].is_empty() {
            errors.push(FieldError::required(&path.child("names").child(name), ""));
        }
    }
    validate_names(&spec["names"], &path.child("names"), errors);

    // Upstream moves what all versions share to the top of its internal spec, and reports it there.
    if let Some(schema) = schema {
        let has_status = versions.iter().any(|version| !version["subresources"]["status"].is_null());
        validate_schema(schema, has_status, &path.child("validation").child("openAPIV3Schema"), errors);
    }
    if let Some(subresources) = shared(spec, "subresources") {
        validate_subresources(subresources, &path.child("subresources"), errors);
    }
    if let Some(columns) = shared(spec, "additionalPrinterColumns") {
        validate_columns(columns, &path.child("additionalPrinterColumns"), errors);
    }
    if let Some(fields) = shared(spec, "selectableFields").filter(|fields| !fields.is_empty()) {
        let path = path.child("selectableFields");
        match schema {
            Some(schema) => validate_selectable(fields, schema, &path, errors),
            None => {
                let rule = "may only be set when validations.schema is included";
                errors.push(FieldError::invalid(&path, &Value::from(""), rule));
            }
        }
    }

    validate_conversion(&spec["conversion"], &path.child("conversion"), errors);
}

/// Validates the names of the versions and the choice of the storage version.
fn validate_version_list(spec: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) {
    let versions = spec["versions"].items();
    let all = || {
        // Upstream treats a missing spec differently from an empty list of versions.
        if spec["versions"].is_null() && spec["group"].is_empty() {
            "null".to_owned()
        } else {
            go_format::versions(&without_shared(spec))
        }
    };
    let is_duplicate = |at: usize| versions[..at].iter().any(|other| other["name"] == versions[at]["name"]);
    let versions_path = path.child("versions");
    if (0..versions.len()).any(is_duplicate) {
        let rule = "must contain unique version names";
        errors.push(FieldError::invalid_shown(&versions_path, &all(), rule));
    }
    if versions.iter().filter(|version| version["storage"].bool()).count() != 1 {
        let rule = "must have exactly one version marked as storage version";
        errors.push(FieldError::invalid_shown(&versions_path, &all(), rule));
    }
    if let Some(first) = versions.first() {
        let messages = names::dns1035_label_errors(first["name"].str());
        invalid_if(&path.child("version"), &first["name"], &messages, errors);
    }
}

/// Returns the versions as the internal type holds them, without their shared fields.
fn without_shared(spec: &Value) -> Vec<Value> {
    let mut versions = spec["versions"].items().to_vec();
    for field in ["schema", "subresources", "additionalPrinterColumns", "selectableFields"] {
        if shared(spec, field).is_some() {
            for version in &mut versions {
                version.remove(&[field]);
            }
        }
    }
    versions
}

fn validate_version(spec: &Value, version: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) {
    let messages = names::dns1035_label_errors(version["name"].str());
    invalid_if(&path.child("name"), &version["name"], &messages, errors);

    let warning = &version["deprecationWarning"];
    let mut report =
        |rule: &str| errors.push(FieldError::invalid(&path.child("deprecationWarning"), warning, rule));
    match warning.as_str() {
        Some(_) if !version["deprecated"].bool() => report("can only be set for deprecated versions"),
        Some("") => report("must not be an empty string"),
        Some(text) => {
            if text.len() > 256 {
                report("must be <= 256 characters long");
            }
            if let Some((at, _)) = text.char_indices().find(|(_, c)| c.is_control()) {
                report(&format!(
                    "must only contain printable UTF-8 characters; non-printable character found at index {at}"
                ));
            }
        }
        None => {}
    }

    let schema = &version["schema"]["openAPIV3Schema"];
    let own = |field: &str| shared(spec, field).is_none() && !version[field].is_null();
    if own("schema") && !schema.is_null() {
        let has_status = !version["subresources"]["status"].is_null();
        validate_schema(schema, has_status, &path.child("schema").child("openAPIV3Schema"), errors);
    }
    if own("subresources") {
        validate_subresources(&version["subresources"], &path.child("subresources"), errors);
    }
    if own("additionalPrinterColumns") {
        let path = path.child("additionalPrinterColumns");
        validate_columns(&version["additionalPrinterColumns"], &path, errors);
    }
    if own("selectableFields") && !version["selectableFields"].is_empty() {
        let path = path.child("selectableFields");
        if own("schema") {
            validate_selectable(&version["selectableFields"], schema, &path, errors);
        } else {
            let rule = "may only be set when `version.schema.openAPIV3Schema` is not included";
            errors.push(FieldError::invalid(&path, &Value::from(""), rule));
        }
    }
}

fn validate_names(names: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) {
    for name in ["plural", "singular"] {
        if !names[name].is_empty() {
            let messages = names::dns1035_label_errors(names[name].str());
            invalid_if(&path.child(name), &names[name], &messages, errors);
        }
    }
    for name in ["kind", "listKind"] {
        let messages = names::dns1035_label_errors(&names[name].str().to_lowercase());
        if !names[name].is_empty() && !messages.is_empty() {
            let rule = format!("may have mixed case, but should otherwise match: {}", messages.join(","));
            errors.push(FieldError::invalid(&path.child(name), &names[name], &rule));
        }
    }
    let each = |list: &str, errors: &mut Vec<FieldError>| {
        for (at, name) in names[list].items().iter().enumerate() {
            invalid_if(&path.child(list).index(at), name, &names::dns1035_label_errors(name.str()), errors);
        }
    };
    each("shortNames", errors);
    if !names["kind"].is_empty() && names["kind"] == names["listKind"] {
        let rule = "kind and listKind may not be the same";
        errors.push(FieldError::invalid(&path.child("listKind"), &names["listKind"], rule));
    }
    each("categories", errors);
}

/// Validates a schema's root, structure, defaults, contents and rules.
fn validate_schema(schema: &Value, has_status: bool, path: &FieldPath, errors: &mut Vec<FieldError>) {
    let before = errors.len();
    if has_status {
        if schema["type"] != "object" && !schema["type"].is_empty() {
            let rule = "only \"object\" is allowed as the type at the root of the schema if the status subresource is \
                        enabled";
            errors.push(FieldError::invalid(&path.child("type"), &schema["type"], rule));
        } else if NOT_AT_ROOT.iter().any(|name| !matches!(&schema[*name], Value::Null | Value::Bool(false))) {
            let rule = format!(
                "only [{AT_ROOT}] fields are allowed at the root of the schema if the status subresource is enabled"
            );
            errors.push(FieldError::invalid_shown(path, &go_format::schema(schema), &rule));
        }
    }
    if schema["nullable"].bool() {
        errors.push(FieldError::forbidden(&path.child("nullable"), "nullable cannot be true at the root"));
    }
    let read = Schema::read(schema);
    let unsupported = structural::unsupported(schema);
    let mut good = unsupported.is_none();
    if good {
        let found = structural::validate(&read, path);
        good = found.is_empty();
        errors.extend(found);
    }
    if good {
        let mut found = Vec::new();
        defaults::validate(&read, path, true, &mut found);
        good = found.is_empty();
        errors.extend(found);
    }
    errors.extend(openapi::validate(schema, path, good));
    if errors.len() == before
        && let Some(name) = unsupported
    {
        let rule = format!("OpenAPIV3Schema '{name}' is not supported");
        errors.push(FieldError::invalid(path, &Value::from(""), &rule));
    }
}

fn validate_simple_path(found: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) -> bool {
    let good = found.str().starts_with('.');
    if !good {
        errors.push(FieldError::invalid(path, found, "must be a simple json path starting with ."));
    }
    good
}

fn validate_subresources(subresources: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) {
    let scale = &subresources["scale"];
    if scale.is_null() {
        return;
    }
    let path = path.child("scale");
    for (name, below) in [("specReplicasPath", ".spec"), ("statusReplicasPath", ".status")] {
        let found = &scale[name];
        let path = path.child(name);
        if found.is_empty() {
            errors.push(FieldError::required(&path, ""));
        } else if validate_simple_path(found, &path, errors) && !found.str().starts_with(&format!("{below}."))
        {
            errors.push(FieldError::invalid(&path, found, &format!("should be a json path under {below}")));
        }
    }
    let found = &scale["labelSelectorPath"];
    let path = path.child("labelSelectorPath");
    let is_below = [".spec.", ".status."].iter().any(|below| found.str().starts_with(below));
    if !found.is_empty() && validate_simple_path(found, &path, errors) && !is_below {
        errors.push(FieldError::invalid(&path, found, "should be a json path under either .spec or .status"));
    }
}

fn validate_columns(columns: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) {
    for (at, column) in columns.items().iter().enumerate() {
        let path = path.index(at);
        if column["name"].is_empty() {
            errors.push(FieldError::required(&path.child("name"), ""));
        }
        let rule = format!("must be one of {COLUMN_TYPES}");
        if column["type"].is_empty() {
            errors.push(FieldError::required(&path.child("type"), &rule));
        } else if !COLUMN_TYPES.split(',').any(|ty| column["type"] == ty) {
            errors.push(FieldError::invalid(&path.child("type"), &column["type"], &rule));
        }
        if !column["format"].is_empty() && !COLUMN_FORMATS.split(',').any(|format| column["format"] == format)
        {
            let rule = format!("must be one of {COLUMN_FORMATS}");
            errors.push(FieldError::invalid(&path.child("format"), &column["format"], &rule));
        }
        if column["jsonPath"].is_empty() {
            errors.push(FieldError::required(&path.child("JSONPath"), ""));
        } else {
            validate_simple_path(&column["jsonPath"], &path.child("JSONPath"), errors);
        }
    }
}

fn validate_selectable(fields: &Value, schema: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) {
    let schema = Schema::read(schema);
    let mut seen: Vec<String> = Vec::new();
    for (at, field) in fields.items().iter().enumerate() {
        let found = &field["jsonPath"];
        let path = path.index(at).child("jsonPath");
        if found.is_empty() {
            errors.push(FieldError::required(&path, ""));
            continue;
        }
        let (name, inner) = match path::resolve(found.str(), &schema, false) {
            Ok(resolved) => resolved,
            Err(error) => {
                errors.push(FieldError::invalid(&path, found, &format!("is an invalid path: {error}")));
                continue;
            }
        };
        if name.split('.').next() == Some("metadata") {
            errors.push(FieldError::invalid(&path, found, "must not point to fields in metadata"));
        }
        if !matches!(&*inner.ty, "string" | "boolean" | "integer") {
            let rule = "must point to a field of type string, boolean or integer. Enum string fields and strings with \
                        formats are allowed.";
            errors.push(FieldError::invalid(&path, found, rule));
        }
        if seen.contains(&name) {
            errors.push(FieldError::duplicate(&path, found));
        } else {
            seen.push(name);
        }
    }
    if seen.len() > SELECTABLE_MAX {
        errors.push(FieldError::too_many(path, seen.len() as i64, SELECTABLE_MAX as i64));
    }
}

fn validate_conversion(conversion: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) {
    if conversion.is_null() {
        return;
    }

    one_of(&path.child("strategy"), &conversion["strategy"], &["None", "Webhook"], errors);
    let webhook = &conversion["webhook"];
    let client_path = path.child("webhookClientConfig");
    let reviews_path = path.child("conversionReviewVersions");
    let client = &webhook["clientConfig"];
    let reviews = &webhook["conversionReviewVersions"];

    if conversion["strategy"] != "Webhook" {
        let rule = "should not be set when strategy is not set to Webhook";
        if !client.is_null() {
            errors.push(FieldError::forbidden(&client_path, rule));
        }
        if !reviews.is_empty() {
            errors.push(FieldError::forbidden(&reviews_path, rule));
        }
        return;
    }

    if client.is_null() {
        errors.push(FieldError::required(&client_path, "required when strategy is set to Webhook"));
    } else if client["url"].is_null() == client["service"].is_null() {
        errors.push(FieldError::required(&client_path, "exactly one of url or service is required"));
    } else if let Some(url) = client["url"].as_str() {
        let rule = "'https' is the only allowed URL scheme; desired format: https://host[/path]";
        if !url.starts_with("https://") {
            let scheme = url.split_once(':').map_or("", |(scheme, _)| scheme);
            errors.push(FieldError::invalid(&client_path.child("url"), &Value::from(scheme), rule));
        }
    } else {
        for name in ["name", "namespace"] {
            if client["service"][name].is_empty() {
                let rule = format!("service {name} is required");
                errors.push(FieldError::required(&client_path.child("service").child(name), &rule));
            }
        }
    }

    if reviews.is_empty() {
        errors.push(FieldError::required(&reviews_path, ""));
    } else if !reviews.items().iter().any(|version| matches!(version.str(), "v1" | "v1beta1")) {
        errors.push(FieldError::invalid(&reviews_path, reviews, "must include at least one of v1, v1beta1"));
    }
}

/// Checks that every entry of `status.storedVersions` is still in the spec.
pub(super) fn validate_stored_versions(object: &Value, errors: &mut Vec<FieldError>) {
    let path = FieldPath::new("status").child("storedVersions");
    let stored = &object["status"]["storedVersions"];
    if stored.is_empty() {
        errors.push(FieldError::invalid(&path, &Value::Null, "must have at least one stored version"));
        return;
    }
    let versions = object["spec"]["versions"].items();
    for version in versions.iter().filter(|version| version["storage"].bool()) {
        if !stored.items().contains(&version["name"]) {
            let rule = format!("must have the storage version {}", version["name"].str());
            errors.push(FieldError::invalid(&path, stored, &rule));
        }
    }
    for (at, name) in stored.items().iter().enumerate() {
        if !versions.iter().any(|version| version["name"] == *name) {
            let v = name.str();
            let rule = format!(
                "missing from spec.versions; {v} was previously a storage version, and must remain in spec.versions \
                 until a storage migration ensures no data remains persisted in {v} and removes {v} from \
                 status.storedVersions"
            );
            errors.push(FieldError::invalid(&path.index(at), name, &rule));
        }
    }
}

/// Checks the approval annotation of a CRD in one of Kubernetes' own API groups.
pub(super) fn validate_approval(object: &Value, errors: &mut Vec<FieldError>) {
    let path = FieldPath::new("metadata").child("annotations").key(approval::ANNOTATION);
    match approval::approval(object) {
        Some((Approval::Missing, detail)) => errors.push(FieldError::required(&path, &detail)),
        Some((Approval::Invalid, detail)) => {
            let found = &object["metadata"]["annotations"][approval::ANNOTATION];
            errors.push(FieldError::invalid(&path, found, &detail));
        }
        _ => {}
    }
}
