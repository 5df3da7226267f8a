//! Detects RBAC permissions that exceed their declaration.

use object::{ObjectExt, Value};

/// The kinds that grant permissions.
pub(crate) const KINDS: [&str; 4] = ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"];

/// Describes one permission that the running object grants and the declared one does not, if there is any.
pub(crate) fn widened(declared: &Value, running: &Value) -> Option<String> {
    match running.kind() {
        // Its rules are aggregated from other ClusterRoles.
        "ClusterRole" if !running["aggregationRule"].is_null() => None,
        "ClusterRole" | "Role" => {
            running["rules"].items().iter().find_map(|rule| first_extra_permission(declared, rule))
        }
        "ClusterRoleBinding" | "RoleBinding" => {
            let is_new = |subject: &&Value| !declared["subjects"].items().contains(subject);
            let role = &running["roleRef"];
            let subject = running["subjects"].items().iter().find(is_new)?;
            Some(format!(
                "{} {} now has the permissions of {} {}",
                subject["kind"].str(),
                subject["name"].str(),
                role["kind"].str(),
                role["name"].str()
            ))
        }
        _ => None,
    }
}

/// Describes the first permission of a rule that no declared rule grants.
fn first_extra_permission(declared: &Value, rule: &Value) -> Option<String> {
    let all = |field: &str| -> Vec<String> {
        rule[field].items().iter().map(|item| item.str().to_owned()).collect()
    };
    let has = |rule: &Value, field: &str, wanted: &str| {
        rule[field].items().iter().any(|item| *item == wanted || *item == "*")
    };
    let names = rule["resourceNames"].items();
    let covers_names = |other: &Value| {
        let others = other["resourceNames"].items();
        others.is_empty() || !names.is_empty() && names.iter().all(|name| others.contains(name))
    };
    let rules = declared["rules"].items();
    for verb in all("verbs") {
        for url in all("nonResourceURLs") {
            if !rules.iter().any(|other| has(other, "verbs", &verb) && has(other, "nonResourceURLs", &url)) {
                return Some(format!("the role now allows {verb} on {url}"));
            }
        }
        for group in all("apiGroups") {
            for resource in all("resources") {
                let is_allowed = rules.iter().any(|other| {
                    has(other, "verbs", &verb)
                        && has(other, "apiGroups", &group)
                        && has(other, "resources", &resource)
                        && covers_names(other)
                });
                if !is_allowed {
                    let dot = if group.is_empty() { "" } else { "." };
                    return Some(format!("the role now allows {verb} on {resource}{dot}{group}"));
                }
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn only_new_permissions_are_reported() {
        let role = |rules: Value| value!({"kind": "Role", "rules": rules});
        let rule = |verbs: &[&str], resources: &[&str], names: &[&str]| {
            let list = |texts: &[&str]| texts.iter().map(|text| Value::from(*text)).collect::<Value>();
            value!({"apiGroups": [""], "verbs": list(verbs), "resources": list(resources), "resourceNames": list(names)})
        };
        let check = |before: Value, after: Value, expected: Option<&str>| {
            assert_eq!(widened(&role(before), &role(after)).as_deref(), expected);
        };
        let read = || rule(&["get", "list"], &["pods"], &[]);
        check(
            value!([read()]),
            value!([rule(&["get"], &["pods"], &[]), rule(&["list"], &["pods"], &[])]),
            None,
        );
        check(value!([rule(&["*"], &["*"], &[])]), value!([read()]), None);
        check(
            value!([read()]),
            value!([rule(&["get"], &["pods", "secrets"], &[])]),
            Some("the role now allows get on secrets"),
        );
        check(
            value!([rule(&["get"], &["pods"], &["a"])]),
            value!([read()]),
            Some("the role now allows get on pods"),
        );
    }
}
