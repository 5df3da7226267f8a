//! The RBAC roles that `--rbac` prints.

use object::{Value, value, yaml};
use std::collections::{BTreeMap, BTreeSet};

const GROUP: &str = "rbac.authorization.k8s.io";
const API_VERSION: &str = "rbac.authorization.k8s.io/v1";

/// One rule of a role, for one API group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyRule {
    /// Empty for the core group.
    pub api_group: String,
    pub resources: Vec<String>,
    /// Empty for all objects.
    pub resource_names: Vec<String>,
    pub verbs: Vec<String>,
}

impl PolicyRule {
    pub fn new(api_group: &str, resources: &[&str], verbs: &[&str]) -> Self {
        let owned = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
        Self {
            api_group: api_group.to_owned(),
            resources: owned(resources),
            resource_names: Vec::new(),
            verbs: owned(verbs),
        }
    }

    /// Limits the rule to the object with this name. An empty name does not limit it.
    pub fn named(mut self, name: &str) -> Self {
        self.resource_names.extend((!name.is_empty()).then(|| name.to_owned()));
        self
    }

    /// Returns one `list` rule per API group for resources such as `pods` and `deployments.apps`.
    pub fn to_list<'a>(resources: impl IntoIterator<Item = &'a str>) -> Vec<Self> {
        let mut groups: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for resource in resources {
            let (name, group) = resource.split_once('.').unwrap_or((resource, ""));
            groups.entry(group).or_default().insert(name);
        }
        groups.into_iter().map(|(group, names)| Self::new(group, &Vec::from_iter(names), &["list"])).collect()
    }

    fn to_value(&self) -> Value {
        let list = |words: &[String]| words.iter().map(|word| Value::from(word.as_str())).collect::<Value>();
        let mut rule = value!({
            "apiGroups": [self.api_group.as_str()], "resources": list(&self.resources), "verbs": list(&self.verbs),
        });
        if !self.resource_names.is_empty() {
            rule.set(&["resourceNames"], list(&self.resource_names));
        }
        rule
    }
}

/// A Role, or a ClusterRole if `namespace` is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Role {
    pub name: String,
    pub namespace: String,
    pub rules: Vec<PolicyRule>,
}

impl Role {
    pub fn new(name: &str, namespace: &str, rules: impl IntoIterator<Item = PolicyRule>) -> Self {
        Self { name: name.to_owned(), namespace: namespace.to_owned(), rules: rules.into_iter().collect() }
    }

    pub fn kind(&self) -> &'static str {
        if self.namespace.is_empty() { "ClusterRole" } else { "Role" }
    }

    pub fn to_value(&self) -> Value {
        let rules: Value = self.rules.iter().map(PolicyRule::to_value).collect();
        self.object(self.kind(), &self.name).with(&["rules"], rules)
    }

    /// Returns a RoleBinding or ClusterRoleBinding that grants the role to a subject.
    pub fn binding(&self, name: &str, subject: Value) -> Value {
        self.object(&format!("{}Binding", self.kind()), name)
            .with(&["roleRef"], value!({"apiGroup": GROUP, "kind": self.kind(), "name": self.name.as_str()}))
            .with(&["subjects"], value!([subject]))
    }

    /// Formats the role with one line per list, which keeps a role with many resources readable. Groups, resources
    /// and verbs are not quoted, so they must not come from users.
    pub fn to_compact_yaml(&self) -> String {
        let mut text = yaml::to_string(&self.object(self.kind(), &self.name)) + "rules:\n";
        for rule in &self.rules {
            let group = if rule.api_group.is_empty() { "\"\"" } else { &rule.api_group };
            text += &format!("- apiGroups: [{group}]\n  resources: [{}]\n", rule.resources.join(", "));
            if !rule.resource_names.is_empty() {
                text += &format!("  resourceNames: {:?}\n", rule.resource_names);
            }
            text += &format!("  verbs: [{}]\n", rule.verbs.join(", "));
        }
        text
    }

    fn object(&self, kind: &str, name: &str) -> Value {
        let mut object = value!({"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}});
        object.set_or_omit(&["metadata", "namespace"], self.namespace.as_str());
        object
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compact_yaml_describes_the_same_role() {
        let named = PolicyRule::new("", &["secrets"], &["get", "delete"]).named("a: \"b\"");
        let rules = PolicyRule::to_list(["pods", "deployments.apps", "nodes"]).into_iter().chain([named]);
        let role = Role::new("reader", "", rules);
        assert_eq!(role.rules[0].resources, ["nodes", "pods"]);
        assert_eq!(yaml::parse_all(&role.to_compact_yaml()).unwrap(), [role.to_value()]);
        assert_eq!(role.binding("b", value!({}))["kind"], "ClusterRoleBinding");
    }
}
