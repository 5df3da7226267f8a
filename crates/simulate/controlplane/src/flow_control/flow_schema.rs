//! Matches requests with a FlowSchema (<https://kubernetes.io/docs/concepts/cluster-administration/flow-control/>).

use apiserver::{Request, User};
use object::{Text, Value, fnv};

/// What FlowSchemas select a request by.
pub(super) struct Attributes<'a> {
    pub user: &'a User,
    pub request: &'a Request,
}

pub(super) struct FlowSchema {
    name: Text,
    pub level: Text,
    pub precedence: i64,
    spec: Value,
}

impl FlowSchema {
    pub(super) fn new(name: &str, spec: &Value) -> Self {
        Self {
            name: name.into(),
            level: spec["priorityLevelConfiguration"]["name"].str().into(),
            precedence: spec["matchingPrecedence"].as_i64().filter(|it| *it > 0).unwrap_or(1000),
            spec: spec.clone(),
        }
    }

    pub(super) fn matches(&self, attributes: &Attributes<'_>) -> bool {
        self.spec["rules"].items().iter().any(|rule| {
            rule["subjects"].items().iter().any(|subject| is_subject(subject, attributes.user))
                && if attributes.request.resource.is_empty() {
                    // Simulated requests do not keep their path.
                    rule["nonResourceRules"].items().iter().any(|rule| lists(&rule["nonResourceURLs"], "*"))
                } else {
                    rule["resourceRules"].items().iter().any(|rule| covers(rule, attributes))
                }
        })
    }

    pub(super) fn flow(&self, attributes: &Attributes<'_>) -> u64 {
        let distinguisher = match self.spec["distinguisherMethod"]["type"].str() {
            "ByUser" => &attributes.user.name,
            "ByNamespace" => &attributes.request.namespace,
            _ => "",
        };
        fnv::digest(self.name.as_bytes().iter().chain(b"\0").chain(distinguisher.as_bytes()))
    }
}

fn fits(pattern: &Value, name: &str) -> bool {
    *pattern == "*" || *pattern == name
}

fn lists(patterns: &Value, name: &str) -> bool {
    patterns.items().iter().any(|pattern| fits(pattern, name))
}

fn is_subject(subject: &Value, user: &User) -> bool {
    match subject["kind"].str() {
        "User" => fits(&subject["user"]["name"], &user.name),
        "Group" => user.groups.iter().any(|group| fits(&subject["group"]["name"], group)),
        _ => user.service_account().is_some_and(|(namespace, name)| {
            subject["serviceAccount"]["namespace"] == namespace
                && fits(&subject["serviceAccount"]["name"], name)
        }),
    }
}

fn covers(rule: &Value, Attributes { request, .. }: &Attributes<'_>) -> bool {
    let is_in_scope = match &*request.namespace {
        "" => rule["clusterScope"].bool(),
        namespace => lists(&rule["namespaces"], namespace),
    };
    is_in_scope
        && lists(&rule["verbs"], request.verb.as_str())
        && lists(&rule["apiGroups"], &request.group)
        && match &*request.subresource {
            "" => lists(&rule["resources"], &request.resource),
            subresource => lists(&rule["resources"], &format!("{}/{subresource}", request.resource)),
        }
}
