//! What a user may list, so that a small role causes a few forbidden requests instead of one for each resource.

use super::discovery::{Discovered, Resource};
use super::is_namespace;
use super::list::{LISTS_AT_ONCE, ListError, ListOutcome, Lister};
use super::page_size::PageSize;
use futures::{StreamExt, stream};
use kubeclient::{Client, escape};
use object::{Value, value};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;

const RULES_REVIEWS: &str = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews";
const ACCESS_REVIEWS: &str = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";

/// Up to this many custom resources that are requested by name are listed without a review of the permissions.
const UNREVIEWED_MAX: usize = 20;

/// What the API server has said about the user's permissions. Nothing is inferred from one resource about another.
#[derive(Default)]
pub(super) struct Permissions {
    /// The rules in each reviewed namespace, including those for the whole cluster. `None` while they are unknown.
    rules: RefCell<BTreeMap<String, Option<Value>>>,
    /// The namespace whose rules limit every list of this read.
    only_namespace: OnceCell<String>,
    /// Whether a rules review has failed, or was incomplete because of a webhook authorizer.
    lacks_rules: Cell<bool>,
    lacks_access_reviews: Cell<bool>,
    /// Whether the list of a custom resource was forbidden. Until then, reviews would only add requests.
    pub was_custom_forbidden: Cell<bool>,
}

impl Permissions {
    /// Reads the rules of the only namespace in which lists are sent.
    pub(super) async fn review(&self, client: &Client, namespace: &str) {
        self.only_namespace.get_or_init(|| namespace.to_owned());
        self.read_rules(client, namespace).await;
    }

    pub(super) fn denies_list(&self, resource: &Resource) -> bool {
        self.only_namespace
            .get()
            .is_some_and(|namespace| self.rules_allow(resource, namespace) == Some(false))
    }

    /// Asks whether a list would be forbidden. Without a clear answer it returns false, so that the list is tried.
    pub(super) async fn would_forbid(
        &self,
        client: &Client,
        resource: &Resource,
        namespace: Option<&str>,
    ) -> bool {
        let reviewed = namespace.unwrap_or(client.namespace());
        self.read_rules(client, reviewed).await;

        match self.rules_allow(resource, reviewed) {
            Some(false) => true,
            // A rule may come from a RoleBinding, which grants nothing outside its namespace.
            Some(true) if namespace.is_some() => false,
            _ => self.access_review_denies(client, resource, namespace).await,
        }
    }

    async fn read_rules(&self, client: &Client, namespace: &str) {
        if self.lacks_rules.get() || self.rules.borrow().contains_key(namespace) {
            return;
        }
        self.rules.borrow_mut().insert(namespace.to_owned(), None);

        let review = value!({
            "apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview", "spec": {"namespace": namespace},
        });
        match client.create(RULES_REVIEWS, &review).await {
            Ok(review) if review["status"]["incomplete"].as_bool() == Some(false) => {
                let rules = review["status"]["resourceRules"].clone();
                self.rules.borrow_mut().insert(namespace.to_owned(), Some(rules));
            }
            _ => self.lacks_rules.set(true),
        }
    }

    fn rules_allow(&self, resource: &Resource, namespace: &str) -> Option<bool> {
        let allows = |rule: &Value| {
            let has = |field: &str, wanted: &str| {
                rule[field].items().iter().any(|entry| *entry == "*" || *entry == wanted)
            };
            has("verbs", "list") && has("apiGroups", &resource.group) && has("resources", &resource.plural)
        };

        let rules = self.rules.borrow();
        Some(rules.get(namespace)?.as_ref()?.items().iter().any(allows))
    }

    /// Unlike a rules review, a SelfSubjectAccessReview asks webhook authorizers too.
    async fn access_review_denies(
        &self,
        client: &Client,
        resource: &Resource,
        namespace: Option<&str>,
    ) -> bool {
        if self.lacks_access_reviews.get() {
            return false;
        }

        let attributes = value!({
            "verb": "list", "group": resource.group.as_str(), "version": resource.version.as_str(),
            "resource": resource.plural.as_str(), "namespace": namespace.unwrap_or_default(),
        });
        let review = value!({
            "apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": attributes},
        });
        let Ok(review) = client.create(ACCESS_REVIEWS, &review).await else {
            self.lacks_access_reviews.set(true);
            return false;
        };

        let status = &review["status"];
        status["allowed"].as_bool() == Some(false) && status["evaluationError"].str().is_empty()
    }
}

impl Lister<'_> {
    /// Lists a resource in one of many namespaces, after its cluster-wide list was forbidden.
    pub(super) async fn list_if_allowed<'r>(
        &self,
        resource: &'r Resource,
        namespace: &str,
    ) -> ListOutcome<'r> {
        let is_forbidden = self.permissions.would_forbid(self.client, resource, Some(namespace)).await;
        let namespace = Some(namespace.to_owned());

        if is_forbidden {
            ListOutcome { namespace, ..self.outcome(resource, Err(ListError::Forbidden)) }
        } else {
            self.list(resource, namespace).await
        }
    }

    pub(super) async fn list_each<'r>(&self, resources: Vec<&'r Resource>) -> Vec<ListOutcome<'r>> {
        let has_many_custom =
            resources.iter().filter(|resource| resource.is_extension).count() > UNREVIEWED_MAX;

        let lists = resources.into_iter().map(|resource| async move {
            if resource.is_extension && has_many_custom {
                self.list_custom_if_allowed(resource).await
            } else {
                self.list(resource, self.namespace_of(resource).map(str::to_owned)).await
            }
        });
        stream::iter(lists).buffer_unordered(LISTS_AT_ONCE).collect().await
    }

    /// Lists one of many custom resources that are requested by name.
    async fn list_custom_if_allowed<'r>(&self, resource: &'r Resource) -> ListOutcome<'r> {
        if self.is_custom_forbidden(resource).await {
            return self.outcome(resource, Err(ListError::Forbidden));
        }

        let mut outcome = self.list(resource, self.namespace_of(resource).map(str::to_owned)).await;
        if outcome.is_forbidden() {
            // The reason must not depend on which lists happened to be sent.
            outcome.error = Some(ListError::Forbidden);
        }
        outcome
    }

    pub(super) async fn is_custom_forbidden(&self, resource: &Resource) -> bool {
        self.permissions.denies_list(resource)
            || self.permissions.was_custom_forbidden.get()
                && self.permissions.would_forbid(self.client, resource, self.namespace_of(resource)).await
    }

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
