//! The backends of APIServices that lack a permission which they need only to start, so that their running pods prove nothing.

use super::{Dependencies, Subject};
use object::{ObjectExt, Selector, Value};
use store::Snapshot;
use view::{PodSpec, View};

const NAMESPACE: &str = "kube-system";
const CONFIG_MAP: &str = "extension-apiserver-authentication";
const READER: &str = "extension-apiserver-authentication-reader";

const ROLES: &str = "roles.rbac.authorization.k8s.io";
const BINDINGS: &str = "rolebindings.rbac.authorization.k8s.io";
const CLUSTER_ROLES: &str = "clusterroles.rbac.authorization.k8s.io";
const CLUSTER_BINDINGS: &str = "clusterrolebindings.rbac.authorization.k8s.io";

/// With one of these flags, a server starts without the permission.
const EXEMPTING_FLAGS: [&str; 3] = [
    "--authentication-kubeconfig",
    "--authentication-skip-lookup",
    "--authentication-tolerate-lookup-failure",
];

pub(super) struct ExtensionServers<'a> {
    stored: &'a Snapshot,
    /// The Services of the APIServices. Empty if RBAC was not read.
    services: Vec<&'a Value>,
}

impl<'a> ExtensionServers<'a> {
    pub(super) fn of(input: &View, after: &'a View) -> Self {
        let stored = after.snapshot();
        let mut services = Vec::new();

        for api in stored.list("apiservices.apiregistration.k8s.io", None) {
            let reference = &api["spec"]["service"];
            services.extend(stored.get("services", reference["namespace"].str(), reference["name"].str()));
        }

        let is_read = |resource: &str| input.readable_in(resource, NAMESPACE).is_ok();
        let has_rbac = input.snapshot().count(CLUSTER_BINDINGS) > 0
            && [ROLES, BINDINGS, CLUSTER_ROLES, CLUSTER_BINDINGS].into_iter().all(is_read);
        services.retain(|service| has_rbac && !service["spec"]["selector"].is_empty());
        Self { stored, services }
    }

    pub(super) fn mark(&self, subject: &Subject<'_>, found: &mut Dependencies) {
        let Some(pod) = subject.pods.last() else { return };
        let is_backend = self.services.iter().any(|service| {
            service.namespace() == pod.namespace()
                && Selector::from_map(&service["spec"]["selector"]).matches(pod.labels())
        });

        if is_backend && !is_exempt(pod) && !self.may_read(pod) {
            found.doubt(
                format!("the permissions of {}", subject.object),
                format!("it serves an APIService, so it reads ConfigMap {NAMESPACE}/{CONFIG_MAP} at start, which RBAC does not allow"),
                &format!("bind its ServiceAccount to the Role {READER} in {NAMESPACE}"),
            );
        }
    }

    fn may_read(&self, pod: &Value) -> bool {
        let bindings =
            self.stored.list(BINDINGS, Some(NAMESPACE)).chain(self.stored.list(CLUSTER_BINDINGS, None));

        bindings.filter(|binding| binds(binding, pod)).any(|binding| {
            let name = binding["roleRef"]["name"].str();
            let role = match binding["roleRef"].kind() {
                "Role" => self.stored.get(ROLES, NAMESPACE, name),
                _ => self.stored.get(CLUSTER_ROLES, "", name),
            };

            // Manifests do not include the built-in roles.
            role.map_or(matches!(name, READER | "cluster-admin"), |role| {
                role["rules"].items().iter().any(allows)
            })
        })
    }
}

fn is_exempt(pod: &Value) -> bool {
    let containers = PodSpec::of_pod(pod).containers().iter();
    let words = containers.flat_map(|it| it["command"].items().iter().chain(it["args"].items()));

    words.map(Value::str).any(|word| {
        let (flag, value) = word.split_once('=').unwrap_or((word, ""));
        EXEMPTING_FLAGS.contains(&flag) && value != "false"
    })
}

fn binds(binding: &Value, pod: &Value) -> bool {
    let account = pod["spec"]["serviceAccountName"].as_str().unwrap_or("default");
    let user = controlplane::service_account(pod.namespace(), account).authenticated();

    binding["subjects"].items().iter().any(|subject| {
        let name = subject["name"].str();
        match subject.kind() {
            "User" => *user.name == *name,
            "Group" => user.groups.iter().any(|group| **group == *name),
            _ => {
                name == account
                    && subject["namespace"].as_str().unwrap_or(binding.namespace()) == pod.namespace()
            }
        }
    })
}

fn allows(rule: &Value) -> bool {
    let has = |field: &str, wanted: &str| rule[field].items().iter().any(|it| *it == "*" || *it == wanted);
    let names = rule["resourceNames"].items();

    has("verbs", "get")
        && has("apiGroups", "")
        && has("resources", "configmaps")
        && (names.is_empty() || names.iter().any(|name| *name == CONFIG_MAP))
}
