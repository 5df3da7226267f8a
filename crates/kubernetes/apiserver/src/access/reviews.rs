//! Token, access and rules reviews, which are evaluated immediately and never stored.
//!
//! Upstream: `pkg/registry/authorization` and `pkg/registry/authentication`.

use super::{Attributes, ResourceAttributes};
use crate::call::Call;
use crate::driver::Driver;
use crate::field_error::{FieldError, FieldPath};
use crate::response::Response;
use crate::status::StatusError;
use api::User;
use object::{GroupKind, ObjectExt, Selector, Text, Value, value};

impl<D: Driver> Call<'_, D> {
    /// Handles a review request.
    pub async fn review(&self) -> Result<Response, StatusError> {
        let body = self.body()?;
        let mut review = self.decoded(body, None)?;
        self.track(&mut review, None, &body["metadata"]["managedFields"]);
        let answered = match &*self.storage.resource {
            "selfsubjectreviews" => self.review_self(),
            "tokenreviews" => self.review_token(&review).await?,
            "selfsubjectrulesreviews" => self.review_rules(&review).await?,
            _ => {
                let status = self.review_access(&mut review).await?;
                review.with(&["status"], status)
            }
        };
        Ok(Response::object(201, self.shown(answered)))
    }

    fn review_self(&self) -> Value {
        value!({
            "metadata": {"creationTimestamp": self.driver.now()},
            "status": {"userInfo": user_info(&self.request.user)},
        })
    }

    async fn review_token(&self, review: &Value) -> Result<Value, StatusError> {
        let token = review["spec"]["token"].str();
        if token.is_empty() {
            return Err(StatusError::bad_request("token is required for TokenReview in authentication"));
        }
        let audiences: Vec<Text> =
            review["spec"]["audiences"].items().iter().filter_map(Value::as_text).cloned().collect();
        let status = match self.server.user_of_token(self.driver, token, &audiences).await {
            Ok(known) => value!({
                "authenticated": true, "user": user_info(&known.user),
                "audiences": known.audiences.into_iter().map(Value::from).collect::<Value>(),
            }),
            Err(error) => value!({"user": {}, "error": error.to_string()}),
        };
        Ok(review.clone().with(&["status"], status))
    }

    async fn review_rules(&self, review: &Value) -> Result<Value, StatusError> {
        let namespace = review["spec"]["namespace"].str();
        if namespace.is_empty() {
            return Err(StatusError::bad_request("no namespace on request"));
        }
        let user = &self.request.user;
        let grants = self.server.grants(self.driver, user, namespace).await;
        let mut rules: Vec<Value> = grants.rules.into_iter().map(|grant| grant.rule).collect();
        if user.is_master() {
            rules.insert(0, value!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}));
            rules.insert(1, value!({"verbs": ["*"], "nonResourceURLs": ["*"]}));
        }
        let chosen = |field: &str, fields: &[&str]| -> Value {
            let rules = rules.iter().filter(|rule| !rule[field].is_empty());
            rules
                .map(|rule| {
                    let present = fields.iter().filter(|field| !rule[**field].is_null());
                    present.map(|field| ((*field).into(), rule[*field].clone())).collect::<Value>()
                })
                .collect()
        };
        let mut status = value!({
            "resourceRules": chosen("resources", &["verbs", "apiGroups", "resources", "resourceNames"]),
            "nonResourceRules": chosen("nonResourceURLs", &["verbs", "nonResourceURLs"]),
            "incomplete": false,
        });
        status.set_or_omit(&["evaluationError"], grants.errors.join(", "));
        Ok(value!({"metadata": {}, "spec": {}, "status": status}))
    }

    async fn review_access(&self, review: &mut Value) -> Result<Value, StatusError> {
        let is_self = &*self.storage.resource == "selfsubjectaccessreviews";
        let is_local = &*self.storage.resource == "localsubjectaccessreviews";
        let errors = errors_of(review, is_self, is_local);
        if !errors.is_empty() {
            // Upstream also omits the kind here.
            let kind = GroupKind::new(&self.storage.group, "");
            return Err(StatusError::invalid(&kind, "", &errors));
        }
        let spec = &review["spec"];
        let text = |value: &Value| value.as_text().cloned().unwrap_or_default();
        let texts = |value: &Value| value.items().iter().map(text).collect::<Vec<Text>>();
        let named = User {
            name: text(&spec["user"]),
            uid: text(&spec["uid"]),
            groups: texts(&spec["groups"]),
            extra: spec["extra"].entries().map(|(key, list)| (key.as_str().into(), texts(list))).collect(),
        };
        let user = if is_self { &self.request.user } else { &named };
        let attributes = &spec["resourceAttributes"];
        let part = |field: &str| attributes[field].str().to_owned();
        let resource = (!attributes.is_null()).then(|| ResourceAttributes {
            group: part("group"),
            version: part("version"),
            namespace: part("namespace"),
            resource: part("resource"),
            subresource: part("subresource"),
            name: part("name"),
        });
        let path = &spec["nonResourceAttributes"];
        let verb = if resource.is_some() { part("verb") } else { path["verb"].str().to_owned() };
        let wanted = Attributes { user, verb, path: path["path"].str().to_owned(), resource };
        let (allowed, reason) = self.server.decide(self.driver, &wanted).await;
        let mut status = value!({"allowed": allowed});
        status.set_or_omit(&["reason"], reason);
        status.set_or_omit(&["evaluationError"], unread_selectors(attributes).join("; "));
        Ok(status)
    }
}

/// Converts a user to a `UserInfo`.
pub(crate) fn user_info(user: &User) -> Value {
    let texts = |texts: &[Text]| texts.iter().map(Value::from).collect::<Value>();
    let mut info = value!({});
    info.set_or_omit(&["username"], &user.name);
    info.set_or_omit(&["uid"], &user.uid);
    info.set_or_omit(&["groups"], texts(&user.groups));
    let extra: Value = user.extra.iter().map(|(key, list)| ((&**key).into(), texts(list))).collect();
    if !user.extra.is_empty() {
        info.set(&["extra"], extra);
    }
    info
}

/// Validates an access review.
///
/// Upstream: `pkg/apis/authorization/validation`.
fn errors_of(review: &Value, is_self: bool, is_local: bool) -> Vec<FieldError> {
    let spec = &review["spec"];
    let path = FieldPath::new("spec");
    let resource = &spec["resourceAttributes"];
    let non_resource = &spec["nonResourceAttributes"];
    let mut errors = Vec::new();

    if !resource.is_null() && !non_resource.is_null() {
        let detail = "cannot be specified in combination with resourceAttributes";
        errors.push(FieldError::invalid(
            &path.child("nonResourceAttributes"),
            &internal(non_resource),
            detail,
        ));
    }
    if resource.is_null() && non_resource.is_null() {
        let detail = "exactly one of nonResourceAttributes or resourceAttributes must be specified";
        errors.push(FieldError::invalid(&path.child("resourceAttributes"), &Value::Null, detail));
    }
    if !is_self && spec["user"].is_empty() && spec["groups"].is_empty() {
        let detail = "at least one of user or group must be specified";
        errors.push(FieldError::invalid(&path.child("user"), &value!(""), detail));
    }

    for selector in ["fieldSelector", "labelSelector"] {
        validate_selector(
            &resource[selector],
            &path.child("resourceAttributes").child(selector),
            &mut errors,
        );
    }

    let allowed = if is_local { &["namespace", "managedFields"][..] } else { &["managedFields"] };
    if review["metadata"]
        .entries()
        .any(|(field, found)| !allowed.contains(&field.as_str()) && !found.is_empty())
    {
        let detail = if is_local { "must be empty except for namespace" } else { "must be empty" };
        errors.push(FieldError::invalid(&FieldPath::new("metadata"), &review["metadata"], detail));
    }

    if is_local && !resource.is_null() && resource["namespace"].str() != review.namespace() {
        let path = path.child("resourceAttributes").child("namespace");
        errors.push(FieldError::invalid(
            &path,
            &value!(resource["namespace"].str()),
            "must match metadata.namespace",
        ));
    }
    if is_local && !non_resource.is_null() {
        let detail = "disallowed on this kind of request";
        errors.push(FieldError::invalid(
            &path.child("nonResourceAttributes"),
            &internal(non_resource),
            detail,
        ));
    }

    errors
}

/// Formats non-resource attributes as the internal type, with Go field names.
fn internal(attributes: &Value) -> Value {
    value!({"Path": attributes["path"].str(), "Verb": attributes["verb"].str()})
}

fn validate_selector(selector: &Value, path: &FieldPath, errors: &mut Vec<FieldError>) {
    let raw = &selector["rawSelector"];
    let requirements = &selector["requirements"];
    if !raw.is_empty() && !requirements.is_empty() {
        let detail = "may not specified at the same time as requirements";
        errors.push(FieldError::invalid(&path.child("rawSelector"), raw, detail));
    }
    if !selector.is_null() && raw.is_empty() && requirements.is_empty() {
        let detail = format!("when {path} is specified, requirements or rawSelector is required");
        errors.push(FieldError::required(&path.child("requirements"), &detail));
    }
}

/// Lists the selectors that cannot be parsed. They do not affect the decision, because RBAC ignores
/// selectors.
fn unread_selectors(resource: &Value) -> Vec<&'static str> {
    let raw = |selector: &str| resource[selector]["rawSelector"].str().to_owned();
    let mut unread = Vec::new();
    if object::FieldSelector::parse(&raw("fieldSelector")).is_err() {
        unread.push("spec.resourceAttributes.fieldSelector ignored due to parse error");
    }
    if Selector::parse(&raw("labelSelector")).is_err() {
        unread.push("spec.resourceAttributes.labelSelector ignored due to parse error");
    }
    unread
}
