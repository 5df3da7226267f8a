//! The RBAC kinds.
//!
//! Upstream: `pkg/apis/rbac/validation`.

use super::path::{ErrorList, PathRef};
use super::strategy::{Strategy, differs_outside_metadata};
use super::{go_format, rules};
use crate::edit::{default_to, each};
use crate::field_error::FieldError;
use object::{QuantityError, Selector, Value, names};

const GROUP: &str = "rbac.authorization.k8s.io";

/// The strategy of Roles and ClusterRoles.
pub(super) struct Role {
    pub is_namespaced: bool,
}

impl Strategy for Role {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["rules"], Value::Null);
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let root = PathRef::root("rules");
        for (index, rule) in object["rules"].items().iter().enumerate() {
            self.validate_rule(rule, &root.index(index), errors);
        }
        let aggregation = &object["aggregationRule"];
        let at = PathRef::root("aggregationRule");
        if self.is_namespaced || aggregation.is_null() {
            return;
        }
        let at = at.field("clusterRoleSelectors");
        if aggregation["clusterRoleSelectors"].is_empty() {
            at.required(errors, "at least one clusterRoleSelector required if aggregationRule is non-nil");
        }
        for (index, selector) in aggregation["clusterRoleSelectors"].items().iter().enumerate() {
            rules::selector(selector, &at.index(index), errors);
            if Selector::from_label_selector(selector).is_err() {
                at.index(index).invalid(errors, &Value::Null, "invalid label selector.");
            }
        }
    }
}

impl Role {
    fn validate_rule(&self, rule: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
        let lacks = |field: &str| rule[field].is_empty();
        if lacks("verbs") {
            at.field("verbs").required(errors, "verbs must contain at least one value");
        }
        if !lacks("nonResourceURLs") {
            let paths = &rule["nonResourceURLs"];
            let at = at.field("nonResourceURLs");
            if self.is_namespaced {
                at.invalid(errors, paths, "namespaced rules cannot apply to non-resource URLs");
            }
            if !lacks("apiGroups") || !lacks("resources") || !lacks("resourceNames") {
                at.invalid(
                    errors,
                    paths,
                    "rules cannot apply to both regular resources and non-resource URLs",
                );
            }
            return;
        }
        for (field, what) in [("apiGroups", "api group"), ("resources", "resource")] {
            if lacks(field) {
                at.field(field).required(errors, &format!("resource rules must supply at least one {what}"));
            }
        }
    }
}

/// The strategy of RoleBindings and ClusterRoleBindings.
pub(super) struct Binding {
    pub is_namespaced: bool,
}

impl Strategy for Binding {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        if object["roleRef"]["apiGroup"].is_empty() {
            object.set(&["roleRef", "apiGroup"], GROUP);
        }
        each(object, &["subjects"], |subject| {
            if subject["apiGroup"].is_empty() && matches!(subject["kind"].str(), "User" | "Group") {
                subject.set(&["apiGroup"], GROUP);
            }
        });
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let role = &object["roleRef"];
        let at = PathRef::root("roleRef");
        rules::one_of(&role["apiGroup"], &[GROUP], &at.field("apiGroup"), errors);
        let kinds: &[&str] = if self.is_namespaced { &["Role", "ClusterRole"] } else { &["ClusterRole"] };
        rules::one_of(&role["kind"], kinds, &at.field("kind"), errors);
        rules::given_segment(role["name"].str(), &at.field("name"), errors);
        let root = PathRef::root("subjects");
        for (index, subject) in object["subjects"].items().iter().enumerate() {
            self.validate_subject(subject, &root.index(index), errors);
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !differs_outside_metadata(new, old) {
            return;
        }
        self.validate(new, errors);
        if new["roleRef"] != old["roleRef"] {
            let shown = go_format::shown("rbac.RoleRef", &new["roleRef"]);
            errors.push(FieldError::invalid_shown(
                &PathRef::root("roleRef"),
                &shown,
                "cannot change roleRef",
            ));
        }
    }
}

impl Binding {
    fn validate_subject(&self, subject: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
        let name = subject["name"].str();
        let group_at = at.field("apiGroup");
        if name.is_empty() {
            at.field("name").required(errors, "");
        }
        match subject["kind"].str() {
            "ServiceAccount" => {
                if !name.is_empty() {
                    at.field("name").messages(errors, name, names::dns1123_subdomain_errors(name));
                }
                if !subject["apiGroup"].is_empty() {
                    group_at.unsupported(errors, subject["apiGroup"].str(), &[""]);
                }
                if !self.is_namespaced && subject["namespace"].is_empty() {
                    at.field("namespace").required(errors, "");
                }
            }
            "User" | "Group" => rules::one_of(&subject["apiGroup"], &[GROUP], &group_at, errors),
            kind => at.field("kind").unsupported(errors, kind, &["ServiceAccount", "User", "Group"]),
        }
    }
}
