//! What a user may list, so that a small role causes a few forbidden requests instead of one for each resource.

use super::discovery::{Discovered, Resource};
use super::is_namespace;
use super::list::{ListError, ListOutcome, Lister};
use super::page_size::PageSize;
use kubeclient::{Client, escape};
use object::{Value, value};
use std::cell::{Cell, OnceCell};

const REVIEWS: &str = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews";

/// The user's rules in one namespace, including those that apply to the whole cluster.
///
/// They show only what is denied: a RoleBinding can have rules for cluster-scoped resources, which grant nothing.
#[derive(Default)]
pub(super) struct Permissions {
    was_requested: Cell<bool>,
    rules: OnceCell<Value>,
}

impl Permissions {
    /// Sends a SelfSubjectRulesReview, once. If that fails, or a webhook authorizer makes it incomplete, nothing is known.
    pub(super) async fn review(&self, client: &Client, namespace: &str) {
        if self.was_requested.replace(true) {
            return;
        }

        let review = value!({
            "apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview", "spec": {"namespace": namespace},
        });
        if let Ok(review) = client.create(REVIEWS, &review).await
            && review["status"]["incomplete"].as_bool() == Some(false)
        {
            self.rules.get_or_init(|| review["status"]["resourceRules"].clone());
        }
    }

    pub(super) fn denies_list(&self, resource: &Resource) -> bool {
        let allows = |rule: &Value| {
            let has = |field: &str, wanted: &str| {
                rule[field].items().iter().any(|entry| *entry == "*" || *entry == wanted)
            };
            has("verbs", "list") && has("apiGroups", &resource.group) && has("resources", &resource.plural)
        };
        self.rules.get().is_some_and(|rules| !rules.items().iter().any(allows))
    }
}

impl Lister<'_> {
    /// Returns whether the user may list objects in the namespace of the kubeconfig context, but cannot find the others.
    pub(super) async fn is_confined(&self, discovered: &Discovered) -> bool {
        let namespaces = discovered.resources.iter().find(|resource| is_namespace(&resource.name()));
        let requested = (discovered.resources.iter()).filter(|resource| {
            resource.namespaced && !resource.is_extension && self.options.names_served(resource)
        });
        let typical = requested.min_by_key(|resource| ["Pod", "Service"].map(|kind| resource.kind != kind));
        let Some((namespaces, typical)) = namespaces.zip(typical) else { return false };

        for resource in [namespaces, typical] {
            if !self.try_list(resource, None).await.is_err_and(|error| error.is_forbidden()) {
                return false;
            }
        }

        // Without namespaces, only cluster-wide lists remain. The rules hold for those too.
        let namespace = self.client.namespace();
        self.permissions.review(self.client, namespace).await;
        self.try_list(typical, Some(namespace)).await.is_ok()
    }

    async fn try_list(&self, resource: &Resource, namespace: Option<&str>) -> Result<Value, ListError> {
        self.page(&self.path(resource, namespace), resource, &mut PageSize::new(Some(1))).await
    }

    /// Repairs the forbidden list of one Namespace. A RoleBinding to `view` allows only `get` on it.
    pub(super) async fn get_namespace(&self, name: &str, outcome: &mut ListOutcome<'_>) {
        match self.client.get(&format!("/api/v1/namespaces/{}", escape(name))).await {
            Ok(namespace) if namespace["kind"] == "Namespace" => {
                outcome.objects = self.redacted(vec![namespace]);
                outcome.error = None;
                self.count(1);
            }
            Err(error) if error.code() == Some(404) => outcome.error = None,
            _ => {}
        }
    }
}
