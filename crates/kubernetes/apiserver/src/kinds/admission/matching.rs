//! Defaulting and validation of the match rules and CEL expressions of webhooks and policies.

use super::environment::environment;
use crate::edit::{default_to, each};
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::rules;
use cel::{Environment, Type};
use object::{Value, names, value};

const OPERATIONS: [&str; 5] = ["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];
/// The maximum number of match conditions.
const CONDITIONS_MAX: usize = 64;

/// Defaults the matching fields that webhooks and policies share.
pub fn default(matching: &mut Value) {
    default_to(matching, &["matchPolicy"], "Equivalent");
    for selector in ["namespaceSelector", "objectSelector"] {
        default_to(matching, &[selector], value!({}));
    }
    for list in ["rules", "resourceRules", "excludeResourceRules"] {
        each(matching, &[list], |rule| default_to(rule, &["scope"], "*"));
    }
}

/// Validates `matchConstraints` or `matchResources`.
pub fn resources(matching: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    rules::one_of(&matching["matchPolicy"], &["Equivalent", "Exact"], &at.field("matchPolicy"), errors);
    for selector in ["namespaceSelector", "objectSelector"] {
        rules::selector(&matching[selector], &at.field(selector), errors);
    }
    for list in ["resourceRules", "excludeResourceRules"] {
        let list_at = at.field(list);
        for (index, found) in matching[list].items().iter().enumerate() {
            let at = list_at.index(index);
            let names = found["resourceNames"].items();
            let names_at = at.field("resourceNames");
            for (index, name) in names.iter().enumerate() {
                let at = names_at.index(index);
                at.messages(errors, name.str(), rules::path_segment_errors(name.str()));
                if names[..index].contains(name) {
                    at.duplicate(errors, name.str());
                }
            }
            rule(found, &at, errors);
        }
    }
}

/// Checks one rule: operations, groups, versions and resources.
pub fn rule(rule: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let stars = |field: &str, what: &str, errors: &mut ErrorList| {
        let list = &rule[field];
        let at = at.field(field);
        if list.is_empty() {
            at.required(errors, "");
        }
        if list.items().len() > 1 && list.items().iter().any(|item| *item == "*") {
            at.invalid(errors, list, &format!("if '*' is present, must not specify other {what}"));
        }
    };
    stars("operations", "operations", errors);
    let operations_at = at.field("operations");
    for (index, operation) in rule["operations"].items().iter().enumerate() {
        rules::one_of(operation, &OPERATIONS, &operations_at.index(index), errors);
    }
    stars("apiGroups", "API groups", errors);
    stars("apiVersions", "API versions", errors);
    let versions_at = at.field("apiVersions");
    for (index, _) in rule["apiVersions"].items().iter().enumerate().filter(|(_, version)| version.is_empty())
    {
        versions_at.index(index).required(errors, "");
    }
    resource_names(&rule["resources"], &at.field("resources"), errors);
    rules::any_one_of(&rule["scope"], &["*", "Cluster", "Namespaced"], &at.field("scope"), errors);
}

fn resource_names(list: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let names = list.items();
    if names.is_empty() {
        at.required(errors, "");
    }

    let mut with_any_subresource: Vec<&str> = Vec::new();
    let mut on_any_resource: Vec<&str> = Vec::new();
    let mut last_is_plain = false;
    for (index, name) in names.iter().enumerate() {
        let name = name.str();
        let at = at.index(index);
        if name.is_empty() {
            at.required(errors, "");
            continue;
        }
        let Some((resource, part)) = name.split_once('/') else {
            // Upstream remembers only the last of these.
            last_is_plain = name != "*";
            continue;
        };

        if with_any_subresource.contains(&resource) {
            at.invalid(errors, name, &format!("if '{resource}/*' is present, must not specify {name}"));
        }
        if on_any_resource.contains(&part) {
            at.invalid(errors, name, &format!("if '*/{part}' is present, must not specify {name}"));
        }
        if part == "*" {
            with_any_subresource.push(resource);
        }
        if resource == "*" {
            on_any_resource.push(part);
        }
    }

    let has = |wanted: &str| names.iter().any(|name| *name == wanted);
    if names.len() > 1 && has("*/*") {
        at.invalid(errors, list, "if '*/*' is present, must not specify other resources");
    }
    if has("*") && last_is_plain {
        let detail = "if '*' is present, must not specify other resources without subresources";
        at.invalid(errors, list, detail);
    }
}

/// Validates `matchConditions`.
pub fn conditions(list: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let list = list.items();
    if list.len() > CONDITIONS_MAX {
        errors.push(FieldError::too_many(at, list.len(), CONDITIONS_MAX));
    }
    for (index, condition) in list.iter().enumerate() {
        let name = condition["name"].str();
        let at = at.index(index);
        expression(condition, "expression", "", &[Type::Bool], &at, errors);
        if name.is_empty() {
            at.field("name").required(errors, "");
            continue;
        }
        at.field("name").messages(errors, name, names::qualified_name_errors(name));
        if list[..index].iter().any(|other| other["name"] == name) {
            at.field("name").duplicate(errors, name);
        }
    }
}

/// Checks that an expression compiles and has one of the given types, or any type if none are given.
///
/// This is more lenient than upstream, which declares types for the request, namespace and variables; here
/// they are dynamic. Upstream: `CompileCELExpression` in `pkg/admission/plugin/cel/compile.go` of
/// `k8s.io/apiserver`.
pub fn expression(
    holder: &Value,
    field: &str,
    missing: &str,
    types: &[Type],
    at: &PathRef<'_>,
    errors: &mut ErrorList,
) {
    let source = holder[field].str();
    let at = at.field(field);
    if source.trim().is_empty() {
        return at.required(errors, missing);
    }
    compile(&environment(), source, types, &at, errors);
}

/// Like [`expression`], in a given environment.
pub fn compile(
    environment: &Environment,
    source: &str,
    types: &[Type],
    at: &PathRef<'_>,
    errors: &mut ErrorList,
) {
    let detail = match environment.compile(source) {
        Err(issues) => format!("compilation failed: {issues}"),
        Ok(program) => match (program.output(), types) {
            (Type::Dyn, _) | (_, []) => return,
            (found, types) if types.iter().any(|one| one.to_string() == found.to_string()) => return,
            (found, [only]) => format!("must evaluate to {only} but got {found}"),
            (_, types) => {
                let name = |one: &Type| match one {
                    Type::Null => "null_type".to_owned(),
                    other => other.to_string(),
                };
                let names: Vec<String> = types.iter().map(name).collect();
                format!("must evaluate to one of [{}]", names.join(" "))
            }
        },
    };
    at.invalid(errors, source, &detail);
}
