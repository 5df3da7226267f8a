//! Matches requests against the rules and selectors of webhooks and policies.
//!
//! Upstream: `pkg/admission/plugin/webhook/predicates` and `plugin/policy/matching` of `k8s.io/apiserver`.

use crate::call::{AdmissionRequest, Call, Operation};
use crate::driver::{Driver, ReadAt};
use crate::resources::NAMESPACES;
use crate::status::StatusError;
use crate::watch::in_version;
use api::{Request, User, Verb};
use object::{ObjectExt, Selector, Text, Value, value};
use schema::Resource;

/// The resource version that a rule matched. Objects are converted to it.
#[derive(Clone, Copy)]
pub(super) struct MatchedResource<'a> {
    resource: &'a Resource,
}

impl Operation {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Create => "CREATE",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
        }
    }
}

impl<'c, D: Driver> Call<'c, D> {
    /// Returns whether the request is for an admission configuration, which bypasses webhooks and policies.
    pub(super) fn configures_admission(&self) -> bool {
        &*self.storage.group == "admissionregistration.k8s.io"
    }

    /// Returns whether the namespace selector and object selector match.
    pub(super) async fn is_selected(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
        selectors: &Value,
    ) -> Result<bool, StatusError> {
        let wanted = Selector::from_label_selector(&selectors["objectSelector"]);
        let wanted = wanted.map_err(|error| StatusError::internal_error(error.to_string()))?;
        let has = |object: &Value| !object.is_null() && wanted.matches(object.labels());
        if !selectors["objectSelector"].is_empty() && !has(object) && !has(admission.old) {
            return Ok(false);
        }
        let is_namespace = self.storage.group.is_empty() && &*self.storage.resource == "namespaces";
        if selectors["namespaceSelector"].is_empty() || (self.request.namespace.is_empty() && !is_namespace) {
            return Ok(true);
        }
        let wanted = Selector::from_label_selector(&selectors["namespaceSelector"]);
        let wanted = wanted.map_err(|error| StatusError::internal_error(error.to_string()))?;
        if is_namespace {
            let object = if admission.operation == Operation::Delete { admission.old } else { object };
            return Ok(wanted.matches(object.labels()));
        }
        Ok(wanted.matches(self.namespace_object().await?.labels()))
    }

    pub(super) async fn namespace_object(&self) -> Result<Value, StatusError> {
        let namespaces = &*NAMESPACES;
        let name = &*self.request.namespace;
        if name.is_empty() {
            return Ok(Value::Null);
        }
        let held = self.read_other(namespaces, "", name, ReadAt::Any).await?;
        held.ok_or_else(|| StatusError::not_found(namespaces, name))
    }

    /// Finds the first rule that matches the request or, unless `exactly`, an equivalent version of it.
    pub(super) fn matched(
        &self,
        admission: AdmissionRequest<'_>,
        rules: &Value,
        exactly: bool,
    ) -> Option<MatchedResource<'c>> {
        let means = |resource: &Resource| {
            rules.items().iter().any(|rule| self.rule_matches(admission, rule, resource))
        };
        if means(self.resource) {
            return Some(MatchedResource { resource: self.resource });
        }
        if exactly {
            return None;
        }
        let schema = self.server.schema();
        let others = schema.resources().iter().filter(|other| {
            other.plural == self.resource.plural
                && other.group == self.resource.group
                && other.version != self.resource.version
                && self.server.resource(&other.group, &other.version, &other.plural).is_some()
        });
        let custom = self.custom.into_iter().flat_map(|custom| &custom.equivalents);
        custom.chain(others).find(|other| means(other)).map(|resource| MatchedResource { resource })
    }

    /// Converts the new and old object to the matched version.
    pub(super) async fn convert_to_matched(
        &self,
        matched: &MatchedResource<'_>,
        object: &Value,
        old: &Value,
    ) -> Result<[Value; 2], StatusError> {
        let version = Text::from(matched.resource.api_version());
        let kind = &matched.resource.kind;
        let mut objects = [object.clone(), old.clone()];
        if let Some(converter) = self.converter() {
            converter.convert(self.driver, &mut objects, &version).await?;
        }
        Ok(objects.map(|object| if object.is_null() { object } else { in_version(object, &version, kind) }))
    }

    /// Converts a mutated object back from the matched version, and applies defaults.
    pub(super) async fn decoded_after_mutation(&self, mut patched: Value) -> Result<Value, StatusError> {
        self.convert(std::slice::from_mut(&mut patched)).await?;
        self.decoded(&self.shown(patched), None).map_err(|error| {
            let status = StatusError::from(error).to_status();
            StatusError::internal_error(status["message"].str())
        })
    }

    /// Returns the resource and version of the request itself.
    pub(super) fn requested_resource(&self) -> MatchedResource<'c> {
        MatchedResource { resource: self.resource }
    }

    /// Returns the user that webhooks and policies see.
    pub(super) fn sender(&self, object: &Value) -> User {
        self.driver.real_sender(&self.request.user_agent, object).unwrap_or_else(|| self.request.user.clone())
    }

    /// Builds the `request` that webhooks and policies see, without its objects.
    ///
    /// Upstream: `CreateV1AdmissionReview` in `plugin/webhook/request`.
    pub(super) fn described(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
        matched: &MatchedResource<'_>,
    ) -> Value {
        let found = matched.resource;
        let own = self.resource;
        let subresource = own.subresource(&self.request.subresource);
        let kind = |resource: &Resource| match subresource {
            Some(sub) => value!({"group": &sub.group, "version": &sub.version, "kind": &sub.kind}),
            None => value!({"group": &resource.group, "version": &resource.version, "kind": &resource.kind}),
        };
        let resource = |resource: &Resource| value!({"group": &resource.group, "version": &resource.version, "resource": &resource.plural});
        let mut request = value!({
            "kind": kind(found), "resource": resource(found), "requestKind": kind(own),
            "requestResource": resource(own), "operation": admission.operation.as_str(),
            "userInfo": crate::access::user_info(&self.sender(object)), "dryRun": self.request.options.is_dry_run(),
            "options": options_of(self.request),
        });
        let name = if self.request.name.is_empty() { object.name() } else { &*self.request.name };
        let is_namespace = own.group.is_empty() && &*own.plural == "namespaces";
        let namespace = if is_namespace { name } else { &*self.request.namespace };
        request.set_or_omit(&["name"], name);
        request.set_or_omit(&["namespace"], namespace);
        request.set_or_omit(&["subResource"], &self.request.subresource);
        request.set_or_omit(&["requestSubResource"], &self.request.subresource);
        request
    }

    fn rule_matches(&self, admission: AdmissionRequest<'_>, rule: &Value, resource: &Resource) -> bool {
        let has = |field: &str, wanted: &str| {
            rule[field].items().iter().any(|item| *item == "*" || *item == wanted)
        };
        let is_namespace = resource.group.is_empty() && &*resource.plural == "namespaces";
        let is_in_namespace = !is_namespace && !self.request.namespace.is_empty();
        let scope = match rule["scope"].str() {
            "Namespaced" => is_in_namespace,
            "Cluster" => !is_in_namespace,
            _ => true,
        };
        let names = &rule["resourceNames"];
        let name = &*self.request.name;
        scope
            && has("operations", admission.operation.as_str())
            && has("apiGroups", &resource.group)
            && has("apiVersions", &resource.version)
            && rule["resources"].items().iter().any(|wanted| {
                let (plural, sub) = wanted.str().split_once('/').unwrap_or((wanted.str(), ""));
                (plural == "*" || *plural == *resource.plural)
                    && (sub == "*" || *sub == *self.request.subresource)
            })
            && (names.is_empty() || names.items().iter().any(|wanted| *wanted == name))
    }
}

/// Converts the request's options to an options object.
fn options_of(request: &Request) -> Value {
    let options = &request.options;
    let kind = match request.verb {
        Verb::Create => "CreateOptions",
        Verb::Patch => "PatchOptions",
        Verb::Delete | Verb::DeleteCollection => "DeleteOptions",
        _ => "UpdateOptions",
    };
    let mut shown = value!({"kind": kind, "apiVersion": "meta.k8s.io/v1"});
    let dry_run: Value = options.dry_run.iter().map(Value::from).collect();
    shown.set_or_omit(&["dryRun"], dry_run);
    if kind == "DeleteOptions" {
        if let Some(seconds) = options.grace_period_seconds {
            shown.set(&["gracePeriodSeconds"], seconds);
        }
        shown.set_or_omit(&["propagationPolicy"], options.propagation_policy.clone());
        if let Some(orphan) = options.orphan_dependents {
            shown.set(&["orphanDependents"], orphan);
        }
        shown.set_or_omit(&["preconditions", "uid"], options.preconditions.uid.clone());
        shown.set_or_omit(
            &["preconditions", "resourceVersion"],
            options.preconditions.resource_version.clone(),
        );
        return shown;
    }
    shown.set_or_omit(&["fieldManager"], &options.field_manager);
    shown.set_or_omit(&["fieldValidation"], &options.field_validation);
    if let Some(force) = options.force {
        shown.set(&["force"], force);
    }
    shown
}
