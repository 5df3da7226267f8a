//! Evaluation and comparison of RBAC policy rules.
//!
//! Upstream: `pkg/apis/rbac/v1/evaluation_helpers.go` and `policy_comparator.go` of
//! `k8s.io/component-helpers`.

use super::Attributes;
use object::{Value, value};
use std::collections::BTreeSet;

fn has(list: &Value, text: &str) -> bool {
    list.items().iter().any(|item| *item == text)
}

fn has_or_all(list: &Value, text: &str) -> bool {
    has(list, "*") || has(list, text)
}

/// Returns whether a rule allows a request.
pub(super) fn allows(rule: &Value, wanted: &Attributes<'_>) -> bool {
    if !has_or_all(&rule["verbs"], &wanted.verb) {
        return false;
    }
    let Some(resource) = &wanted.resource else {
        return rule["nonResourceURLs"].items().iter().any(|url| path_covers(url.str(), &wanted.path));
    };
    let names = &rule["resourceNames"];
    has_or_all(&rule["apiGroups"], &resource.group)
        && resource_covers(&rule["resources"], &resource.resource, &resource.subresource)
        && (names.is_empty() || has(names, &resource.name))
}

/// Returns whether a rule's resources include this one. `*/x` matches the subresource `x` of any resource.
fn resource_covers(resources: &Value, resource: &str, subresource: &str) -> bool {
    if subresource.is_empty() {
        return has_or_all(resources, resource);
    }
    has_or_all(resources, &format!("{resource}/{subresource}")) || has(resources, &format!("*/{subresource}"))
}

fn path_covers(allowed: &str, path: &str) -> bool {
    let begins = |prefix: &str| path.starts_with(prefix.trim_end_matches('*'));
    allowed == path || allowed.strip_suffix('*').is_some_and(begins)
}

/// Splits a rule into rules with one verb and one resource or URL each.
fn parts(rule: &Value) -> Vec<Value> {
    let mut parts = Vec::new();
    let names = rule["resourceNames"].items();
    for verb in rule["verbs"].items() {
        for group in rule["apiGroups"].items() {
            for resource in rule["resources"].items() {
                let part = value!({"apiGroups": [group], "resources": [resource], "verbs": [verb]});
                if names.is_empty() {
                    parts.push(part);
                } else {
                    parts.extend(
                        names.iter().map(|name| part.clone().with(&["resourceNames"], value!([name]))),
                    );
                }
            }
        }
        let urls = rule["nonResourceURLs"].items().iter();
        parts.extend(urls.map(|url| value!({"nonResourceURLs": [url], "verbs": [verb]})));
    }
    parts
}

/// Returns whether a rule allows everything that `part` allows.
fn covers(rule: &Value, part: &Value) -> bool {
    if !has_or_all(&rule["verbs"], part["verbs"][0].str()) {
        return false;
    }
    if let Some(url) = part["nonResourceURLs"][0].as_str() {
        return rule["nonResourceURLs"].items().iter().any(|own| path_covers(own.str(), url));
    }
    let resource = part["resources"][0].str();
    let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
    let names = &rule["resourceNames"];
    let name = &part["resourceNames"][0];
    has_or_all(&rule["apiGroups"], part["apiGroups"][0].str())
        && resource_covers(&rule["resources"], resource, subresource)
        && (names.is_empty() || (!name.is_null() && has(names, name.str())))
}

/// Describes the permissions in `wanted` that `held` lacks, one line per resource.
pub(super) fn missing(held: &[Value], wanted: &[Value]) -> Vec<String> {
    let lacking = wanted.iter().flat_map(parts).filter(|part| !held.iter().any(|rule| covers(rule, part)));
    let mut joined: Vec<Value> = Vec::new();
    for part in lacking {
        let same = |other: &&mut Value| {
            ["apiGroups", "resources", "resourceNames"].iter().all(|field| other[*field] == part[*field])
        };
        let is_resource = part["nonResourceURLs"].is_null();
        match joined.iter_mut().find(same).filter(|_| is_resource) {
            Some(other) => other.push(&["verbs"], &part["verbs"][0]),
            None => joined.push(part),
        }
    }
    let lines: BTreeSet<String> = joined.iter().map(described).collect();
    lines.into_iter().collect()
}

/// Writes a rule as Go prints it: `{APIGroups:["apps"], Resources:["deployments"], Verbs:["get" "list"]}`.
fn described(rule: &Value) -> String {
    let fields = [
        ("APIGroups", "apiGroups"),
        ("Resources", "resources"),
        ("NonResourceURLs", "nonResourceURLs"),
        ("ResourceNames", "resourceNames"),
        ("Verbs", "verbs"),
    ];
    let present = fields.iter().filter(|(_, field)| !rule[*field].is_empty());
    let shown = present
        .map(|(name, field)| format!("{name}:{}", go_list(rule[*field].items().iter().map(Value::str))));
    format!("{{{}}}", shown.collect::<Vec<_>>().join(", "))
}

/// Formats strings like Go's `%q` formats a slice.
pub(super) fn go_list<'a>(texts: impl Iterator<Item = &'a str>) -> String {
    format!("[{}]", texts.map(|text| format!("{text:?}")).collect::<Vec<_>>().join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use api::User;

    fn check(rule: Value, method: &str, target: &str, expected: bool) {
        let user = User::default();
        assert_eq!(
            allows(&rule, &Attributes::parse(&user, method, target)),
            expected,
            "{rule:?} {method} {target}"
        );
    }

    #[test]
    fn rules_allow_verbs_on_resources() {
        let pods = value!({"apiGroups": [""], "resources": ["pods"], "verbs": ["get", "list"]});
        check(pods.clone(), "GET", "/api/v1/namespaces/a/pods", true);
        check(pods.clone(), "GET", "/api/v1/namespaces/a/pods/p", true);
        check(pods.clone(), "GET", "/api/v1/namespaces/a/pods/p/log", false);
        check(pods.clone(), "DELETE", "/api/v1/namespaces/a/pods/p", false);
        check(pods, "GET", "/apis/metrics.k8s.io/v1/pods", false);
        let scale = value!({"apiGroups": ["*"], "resources": ["*/scale"], "verbs": ["*"]});
        check(scale.clone(), "PUT", "/apis/apps/v1/namespaces/a/deployments/d/scale", true);
        check(scale, "PUT", "/apis/apps/v1/namespaces/a/deployments/d", false);
        let one =
            value!({"apiGroups": [""], "resources": ["secrets"], "verbs": ["*"], "resourceNames": ["s"]});
        check(one.clone(), "GET", "/api/v1/namespaces/a/secrets/s", true);
        check(one.clone(), "GET", "/api/v1/namespaces/a/secrets/t", false);
        check(one, "GET", "/api/v1/namespaces/a/secrets", false);
        let paths = value!({"nonResourceURLs": ["/healthz", "/apis/*"], "verbs": ["get"]});
        check(paths.clone(), "GET", "/apis/apps", true);
        check(paths.clone(), "GET", "/healthz", true);
        check(paths.clone(), "GET", "/healthz/etcd", false);
        check(paths, "GET", "/api/v1/pods", false);
    }

    #[test]
    fn missing_permissions_are_listed() {
        let held = [value!({"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]})];
        let wanted = [
            value!({"apiGroups": ["", "apps"], "resources": ["pods"], "verbs": ["get", "list", "watch"]}),
            value!({"nonResourceURLs": ["/x"], "verbs": ["get"]}),
        ];
        assert_eq!(
            missing(&held, &wanted),
            [
                "{APIGroups:[\"\"], Resources:[\"pods\"], Verbs:[\"list\" \"watch\"]}",
                "{APIGroups:[\"apps\"], Resources:[\"pods\"], Verbs:[\"get\" \"list\" \"watch\"]}",
                "{NonResourceURLs:[\"/x\"], Verbs:[\"get\"]}",
            ]
        );
        let all = [value!({"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]})];
        assert_eq!(missing(&all, &wanted[..1]), [""; 0]);
    }
}
