//! The RBAC authorizer.
//!
//! Upstream: `plugin/pkg/auth/authorizer/rbac` and `pkg/registry/rbac/validation/rule.go`.

use super::rules::{allows, go_list, missing};
use super::{Attributes, ResourceAttributes};
use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::server::Server;
use crate::status::StatusError;
use api::User;
use object::{GroupResource, ObjectExt, Value, value};
use store::Snapshot;

const GROUP: &str = "rbac.authorization.k8s.io";

/// A rule and the binding that grants it.
pub(super) struct Grant {
    pub rule: Value,
    binding: Value,
    subject: usize,
}

/// The RBAC rules of a user in a namespace, and errors from resolving roles.
#[derive(Default)]
pub(super) struct Grants {
    pub rules: Vec<Grant>,
    pub errors: Vec<String>,
    /// The names of bound roles that do not exist.
    pub missing: Vec<String>,
}

/// A snapshot of all roles and bindings.
pub(crate) struct Roles {
    cluster_bindings: Snapshot,
    bindings: Snapshot,
    cluster_roles: Snapshot,
    roles: Snapshot,
}

/// A `roleRef` that cannot be resolved.
#[derive(Debug, thiserror::Error)]
enum RoleRefError {
    #[error("unsupported role reference kind: {0:?}")]
    UnsupportedKind(String),
    #[error("{kind}.rbac.authorization.k8s.io {name:?} not found")]
    NotFound { kind: &'static str, name: String },
}

impl Roles {
    /// Reads the roles and bindings, or returns `None` if storage is unavailable.
    pub async fn read(driver: &impl Driver) -> Option<Self> {
        let read =
            async |plural: &str| driver.list(&GroupResource::new(GROUP, plural), ReadAt::Any).await.ok();
        Some(Self {
            cluster_bindings: read("clusterrolebindings").await?,
            bindings: read("rolebindings").await?,
            cluster_roles: read("clusterroles").await?,
            roles: read("roles").await?,
        })
    }

    /// Returns the rules of the role that a `roleRef` names.
    fn rules_of(&self, reference: &Value, namespace: &str) -> Result<Value, RoleRefError> {
        let name = reference["name"].str();
        let (found, kind) = match reference["kind"].str() {
            "Role" => (self.roles.get(&GroupResource::new(GROUP, "roles"), namespace, name), "role"),
            "ClusterRole" => {
                (self.cluster_roles.get(&GroupResource::new(GROUP, "clusterroles"), "", name), "clusterrole")
            }
            other => return Err(RoleRefError::UnsupportedKind(other.to_owned())),
        };
        found
            .map(|role| role["rules"].clone())
            .ok_or_else(|| RoleRefError::NotFound { kind, name: name.to_owned() })
    }

    /// Returns whether the request is allowed, and the reason.
    pub fn decide(&self, wanted: &Attributes<'_>) -> (bool, String) {
        if wanted.user.is_master() {
            return (true, String::new());
        }
        let namespace = wanted.resource.as_ref().map_or("", |resource| &resource.namespace);
        let grants = self.grants(wanted.user, namespace);
        if let Some(grant) = grants.rules.iter().find(|grant| allows(&grant.rule, wanted)) {
            return (true, format!("RBAC: allowed by {}", grant.source()));
        }
        let reason = match &grants.errors[..] {
            [] => String::new(),
            errors => format!("RBAC: {}", aggregate(errors)),
        };
        (false, reason)
    }

    fn grants(&self, user: &User, namespace: &str) -> Grants {
        let mut grants = Grants::default();
        for binding in self.cluster_bindings.list(&GroupResource::new(GROUP, "clusterrolebindings"), None) {
            self.add(&mut grants, binding, user, "");
        }
        if !namespace.is_empty() {
            for binding in self.bindings.list(&GroupResource::new(GROUP, "rolebindings"), Some(namespace)) {
                self.add(&mut grants, binding, user, namespace);
            }
        }
        grants
    }

    fn add(&self, grants: &mut Grants, binding: &Value, user: &User, namespace: &str) {
        let subjects = binding["subjects"].items();
        let Some(subject) = subjects.iter().position(|subject| applies(subject, user, namespace)) else {
            return;
        };
        match self.rules_of(&binding["roleRef"], namespace) {
            Ok(rules) => grants.rules.extend(rules.items().iter().map(|rule| Grant {
                rule: rule.clone(),
                binding: binding.clone(),
                subject,
            })),
            Err(error) => {
                grants.errors.push(error.to_string());
                grants.missing.push(binding["roleRef"]["name"].str().to_owned());
            }
        }
    }
}

/// Returns whether a binding's subject is the user or one of the user's groups.
fn applies(subject: &Value, user: &User, namespace: &str) -> bool {
    let name = subject["name"].str();
    match subject["kind"].str() {
        "User" => *user.name == *name,
        "Group" => user.is_in(name),
        "ServiceAccount" => {
            let own = subject["namespace"].str();
            let namespace = if own.is_empty() { namespace } else { own };
            !namespace.is_empty() && *user.name == *format!("system:serviceaccount:{namespace}:{name}")
        }
        _ => false,
    }
}

impl Grant {
    /// Describes the binding that grants the rule.
    fn source(&self) -> String {
        let binding = &self.binding;
        let reference = &self.binding["roleRef"];
        let subject = &binding["subjects"][self.subject];
        let kind = subject["kind"].str();
        let name = subject["name"].str();
        let to = if kind == "ServiceAccount" {
            let own = subject["namespace"].str();
            format!("{name}/{}", if own.is_empty() { binding.namespace() } else { own })
        } else {
            name.to_owned()
        };
        // Upstream puts the name before the namespace.
        let (what, name) = match binding.namespace() {
            "" => ("ClusterRoleBinding", binding.name().to_owned()),
            namespace => ("RoleBinding", format!("{}/{namespace}", binding.name())),
        };
        let role_kind = reference["kind"].str();
        let role = reference["name"].str();
        format!("{what} {name:?} of {role_kind} {role:?} to {kind} {to:?}")
    }
}

/// Joins errors as upstream's aggregate does.
fn aggregate(errors: &[String]) -> String {
    if let [error] = errors { error.clone() } else { format!("[{}]", errors.join(", ")) }
}

impl Server {
    /// Returns whether the request is allowed, and the reason.
    pub(super) async fn decide(&self, driver: &impl Driver, wanted: &Attributes<'_>) -> (bool, String) {
        if wanted.user.is_master() {
            return (true, String::new());
        }
        match Roles::read(driver).await {
            Some(roles) => roles.decide(wanted),
            None => (false, String::new()),
        }
    }

    /// Returns the user's cluster-wide rules and those in a namespace.
    pub(super) async fn grants(&self, driver: &impl Driver, user: &User, namespace: &str) -> Grants {
        let roles = Roles::read(driver).await;
        roles.map(|roles| roles.grants(user, namespace)).unwrap_or_default()
    }
}

impl<D: Driver> Call<'_, D> {
    /// Rejects a role or binding that grants permissions the requesting user does not have.
    ///
    /// Upstream: `pkg/registry/rbac/*/policybased/storage.go`.
    pub(crate) async fn check_escalation(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<(), StatusError> {
        let user = &self.request.user;
        let is_write = admission.creates() || admission.updates();
        if &*self.storage.group != GROUP || !is_write || user.is_master() {
            return Ok(());
        }

        // An update that changes none of these fields, such as removing a finalizer, grants nothing.
        let unchanged = ["rules", "aggregationRule", "roleRef", "subjects"];
        if admission.updates() && unchanged.iter().all(|field| object[*field] == admission.old[*field]) {
            return Ok(());
        }

        // The `escalate` verb on a role, or `bind` on the referenced role, permits any grant.
        let plural = &*self.storage.resource;
        let is_binding = plural.ends_with("bindings");
        let namespace = &*self.request.namespace;
        let reference = &object["roleRef"];
        let (verb, of, name) = match (is_binding, reference["kind"].str()) {
            (false, _) => ("escalate", plural, &*self.request.name),
            (true, "Role") => ("bind", "roles", reference["name"].str()),
            (true, _) => ("bind", "clusterroles", reference["name"].str()),
        };
        let wanted = Attributes {
            user,
            verb: verb.to_owned(),
            path: String::new(),
            resource: Some(ResourceAttributes {
                group: GROUP.to_owned(),
                version: "*".to_owned(),
                namespace: namespace.to_owned(),
                resource: of.to_owned(),
                subresource: String::new(),
                name: name.to_owned(),
            }),
        };
        if self.server.decide(self.driver, &wanted).await.0 {
            return Ok(());
        }

        // Otherwise, users can grant only the permissions that they hold.
        let rules = if is_binding { self.bound_rules(reference).await? } else { object["rules"].clone() };
        let held = self.server.grants(self.driver, user, namespace).await;
        let unresolved = self.unresolved(&held.missing);
        let held: Vec<Value> = held.rules.into_iter().map(|grant| grant.rule).collect();
        let not_held = missing(&held, rules.items());
        if !not_held.is_empty() {
            let message = format!(
                "user {:?} (groups={}) is attempting to grant RBAC permissions not currently held:\n{}{unresolved}",
                &*user.name,
                go_list(user.groups.iter().map(|group| &**group)),
                not_held.join("\n")
            );
            return Err(StatusError::forbidden(&self.storage, object.name(), &message));
        }

        // An aggregation rule can select any ClusterRole, and so any permission.
        let aggregates = |role: &Value| !role["aggregationRule"]["clusterRoleSelectors"].is_empty();
        let everything = [
            value!({"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}),
            value!({"nonResourceURLs": ["*"], "verbs": ["*"]}),
        ];
        if (aggregates(object) || aggregates(admission.old)) && !missing(&held, &everything).is_empty() {
            let message = "must have cluster-admin privileges to use the aggregationRule";
            return Err(StatusError::forbidden(&self.storage, object.name(), message));
        }

        Ok(())
    }

    async fn bound_rules(&self, reference: &Value) -> Result<Value, StatusError> {
        let Some(roles) = Roles::read(self.driver).await else { return Ok(Value::Null) };
        // As upstream, the error names the resource being written rather than the missing role.
        let rules = roles.rules_of(reference, &self.request.namespace);
        rules.map_err(|_| StatusError::not_found(&self.storage, reference["name"].str()))
    }

    /// Formats the errors for bound roles that do not exist.
    fn unresolved(&self, missing: &[String]) -> String {
        if missing.is_empty() {
            return String::new();
        }
        let errors = missing.iter().map(|name| format!("{} {name:?} not found", self.storage));
        let errors: Vec<String> = errors.collect();
        let errors =
            if let [error] = &errors[..] { error.clone() } else { format!("[{}]", errors.join(", ")) };
        format!("; resolution errors: [{errors}]")
    }
}
