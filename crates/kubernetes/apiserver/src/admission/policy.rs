//! The ValidatingAdmissionPolicy admission plugin.
//!
//! Upstream: `pkg/admission/plugin/policy` of `k8s.io/apiserver`. The `Audit` action does not affect
//! responses.

use super::conditions::{CompiledExpression, ExpressionValue};
use super::matching::MatchedResource;
use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::resources::{POLICIES, POLICY_BINDINGS};
use crate::server::Server;
use crate::status::StatusError;
use object::{GroupResource, ObjectExt, Selector, SelectorError, Text, Value, value};
use store::Snapshot;

/// The maximum length of the result of a `messageExpression`.
const MESSAGE_BYTES_MAX: usize = 5 * 1024;

/// A failed validation.
struct Denial {
    message: String,
    reason: Text,
}

/// The compiled expressions of a policy.
pub(super) struct CompiledPolicy {
    pub conditions: Vec<CompiledExpression>,
    pub variables: Vec<(Text, CompiledExpression)>,
    validations: Vec<CompiledExpression>,
    messages: Vec<CompiledExpression>,
}

/// A binding whose `paramRef` cannot be resolved.
#[derive(Debug, thiserror::Error)]
pub(super) enum ParamError {
    #[error("paramKind kind `&ParamKind{{APIVersion:{api_version},Kind:{kind},}}` not known")]
    UnknownKind { api_version: String, kind: String },
    #[error("paramRef.namespace must not be provided for a cluster-scoped `paramKind`")]
    NamespaceForClusterScopedKind,
    #[error("cannot use namespaced paramRef in policy binding that matches cluster-scoped resources")]
    NoNamespace,
    #[error(transparent)]
    Selector(SelectorError),
    #[error("no params found for policy binding with `Deny` parameterNotFoundAction")]
    NotFound,
}

impl CompiledPolicy {
    pub fn of(server: &Server, policy: &Value) -> Self {
        let spec = &policy["spec"];
        let compiled = |list: &str, field: &str| {
            let items = spec[list].items().iter();
            items.map(|item| CompiledExpression::new(server, item[field].str())).collect::<Vec<_>>()
        };
        let names =
            spec["variables"].items().iter().map(|v| v["name"].as_text().cloned().unwrap_or_default());
        let messages = spec["validations"].items().iter().map(|validation| {
            let source = validation["messageExpression"].str();
            CompiledExpression::new(server, if source.is_empty() { "''" } else { source })
        });
        Self {
            conditions: compiled("matchConditions", "expression"),
            variables: names.zip(compiled("variables", "expression")).collect(),
            validations: compiled("validations", "expression"),
            messages: messages.collect(),
        }
    }
}

impl<D: Driver> Call<'_, D> {
    /// Evaluates every bound policy. The first denial becomes the error.
    pub(super) async fn validate_with_policies(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<(), StatusError> {
        if self.configures_admission() {
            return Ok(());
        }
        let snapshot = self.list_other(&POLICIES, ReadAt::Any).await?;
        if snapshot.count(&*POLICIES) == 0 {
            return Ok(());
        }
        Box::pin(self.evaluate_policies(admission, object, &snapshot)).await
    }

    async fn evaluate_policies(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
        snapshot: &Snapshot,
    ) -> Result<(), StatusError> {
        let bindings = &*POLICY_BINDINGS;
        let bound = self.list_other(bindings, ReadAt::Any).await?;
        let mut refusal = None;
        for policy in snapshot.list(&*POLICIES, None) {
            let constraints = &policy["spec"]["matchConstraints"];
            let Some(matched) = self.constrained(admission, object, constraints).await? else { continue };
            let program = CompiledPolicy::of(self.server, policy);
            for binding in bound.list(bindings, None) {
                if !self.binds(admission, object, policy, binding).await? {
                    continue;
                }
                for denial in self.denials(admission, object, policy, binding, &program, &matched).await? {
                    self.act(policy, binding, denial, object, &mut refusal);
                }
            }
        }
        refusal.map_or(Ok(()), Err)
    }

    /// Applies the binding's `validationActions` to a denial.
    fn act(
        &self,
        policy: &Value,
        binding: &Value,
        denial: Denial,
        object: &Value,
        refusal: &mut Option<StatusError>,
    ) {
        let policy = policy.name();
        let name = binding.name();
        for action in binding["spec"]["validationActions"].items() {
            match action.str() {
                "Deny" if refusal.is_none() => {
                    let message = format!(
                        "ValidatingAdmissionPolicy '{policy}' with binding '{name}' denied request: {}",
                        denial.message
                    );
                    *refusal = Some(denied(&self.forbidden(object, &message), &message, &denial.reason));
                }
                "Warn" => self.warn(format!(
                    "Validation failed for ValidatingAdmissionPolicy '{policy}' with binding '{name}': {}",
                    denial.message
                )),
                _ => {}
            }
        }
    }

    /// Returns whether a binding applies a policy to the request.
    pub(super) async fn binds(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
        policy: &Value,
        binding: &Value,
    ) -> Result<bool, StatusError> {
        let resources = &binding["spec"]["matchResources"];
        Ok(binding["spec"]["policyName"] == policy.name()
            && !self.driver.skips_binding(binding, !self.sender(object).name.is_empty())
            && (resources.is_null() || self.constrained(admission, object, resources).await?.is_some()))
    }

    /// Returns the matched resource version if the constraints match the request.
    pub(super) async fn constrained(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
        constraints: &Value,
    ) -> Result<Option<MatchedResource<'_>>, StatusError> {
        let exactly = constraints["matchPolicy"] == "Exact";
        if !self.is_selected(admission, object, constraints).await?
            || self.matched(admission, &constraints["excludeResourceRules"], exactly).is_some()
        {
            return Ok(None);
        }
        let rules = &constraints["resourceRules"];
        Ok(if rules.is_empty() {
            Some(self.requested_resource())
        } else {
            self.matched(admission, rules, exactly)
        })
    }

    async fn denials(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
        policy: &Value,
        binding: &Value,
        program: &CompiledPolicy,
        matched: &MatchedResource<'_>,
    ) -> Result<Vec<Denial>, StatusError> {
        let fails_open = policy["spec"]["failurePolicy"] == "Ignore";
        let invalid = |message: String| Denial { message, reason: "Invalid".into() };

        let params = match self.params(policy, binding).await? {
            Ok(params) => params,
            Err(_) if fails_open => return Ok(Vec::new()),
            Err(cause) => return Ok(vec![invalid(format!("failed to configure binding: {cause}"))]),
        };

        let uses_authorizer =
            program.conditions.iter().chain(&program.validations).any(CompiledExpression::uses_authorizer);
        let mut inputs = self.inputs(admission, object, matched, uses_authorizer).await?;

        let mut denials = Vec::new();
        for params in params {
            inputs.params = params;
            match inputs.meets(&program.conditions) {
                Ok(true) => {}
                Ok(false) => continue,
                Err(_) if fails_open => continue,
                Err(error) => {
                    denials.push(invalid(error.to_string()));
                    continue;
                }
            }

            let outcomes = inputs.evaluate_all(&program.variables, &program.validations);
            let messages = inputs.evaluate_all(&program.variables, &program.messages);
            let validations = policy["spec"]["validations"].items();
            for ((validation, outcome), message) in validations.iter().zip(outcomes).zip(messages) {
                match outcome {
                    Ok(ExpressionValue::True) => {}
                    Ok(_) => {
                        let reason = validation["reason"].as_text().cloned();
                        let message = message_of(validation, message.ok());
                        denials.push(Denial { message, reason: reason.unwrap_or_else(|| "Invalid".into()) });
                    }
                    Err(_) if fails_open => {}
                    Err(error) => denials.push(invalid(error.to_string())),
                }
            }
        }

        Ok(denials)
    }

    /// Resolves the parameters of a binding. Without parameters, returns a single null so that the policy
    /// runs once.
    pub(super) async fn params(
        &self,
        policy: &Value,
        binding: &Value,
    ) -> Result<Result<Vec<Value>, ParamError>, StatusError> {
        let kind = &policy["spec"]["paramKind"];
        let reference = &binding["spec"]["paramRef"];
        if kind.is_null() || reference.is_null() {
            // A policy without parameters is evaluated once, with `params` set to null.
            return Ok(Ok(vec![Value::Null]));
        }

        let (group, version) = schema::split_api_version(kind["apiVersion"].str());
        let Some((resource, namespaced)) = self.resource_of_kind(group, version, kind.kind()).await? else {
            return Ok(Err(ParamError::UnknownKind {
                api_version: kind.api_version().to_owned(),
                kind: kind.kind().to_owned(),
            }));
        };

        let own = reference["namespace"].str();
        let namespace = match (namespaced, own, &*self.request.namespace) {
            (false, "", _) => "",
            (false, _, _) => return Ok(Err(ParamError::NamespaceForClusterScopedKind)),
            (true, "", "") => return Ok(Err(ParamError::NoNamespace)),
            (true, "", namespace) => namespace,
            (true, namespace, _) => namespace,
        };

        let snapshot = self.list_other(&resource, ReadAt::Any).await?;
        let name = reference["name"].str();
        let found: Vec<Value> = if name.is_empty() {
            let selector = match Selector::from_label_selector(&reference["selector"]) {
                Ok(selector) => selector,
                Err(error) => return Ok(Err(ParamError::Selector(error))),
            };
            let all = snapshot.list(&resource, namespaced.then_some(namespace));
            all.filter(|object| selector.matches(object.labels())).cloned().collect()
        } else {
            snapshot.get(&resource, namespace, name).cloned().into_iter().collect()
        };

        if found.is_empty() && reference["parameterNotFoundAction"] == "Deny" {
            return Ok(Err(ParamError::NotFound));
        }
        Ok(Ok(found))
    }

    /// Returns the resource of a built-in or custom kind, and whether it is namespaced.
    async fn resource_of_kind(
        &self,
        group: &str,
        version: &str,
        kind: &str,
    ) -> Result<Option<(GroupResource, bool)>, StatusError> {
        if let Some(found) = self.server.schema().resource_for_kind(group, version, kind) {
            return Ok(Some((found.group_resource(), found.namespaced)));
        }
        let definitions = GroupResource::new("apiextensions.k8s.io", "customresourcedefinitions");
        let snapshot = self.list_other(&definitions, ReadAt::Any).await?;
        let found = snapshot.list(&definitions, None).find(|definition| {
            definition["spec"]["group"] == group && definition["spec"]["names"]["kind"] == kind
        });
        Ok(found.map(|definition| {
            let plural = definition["spec"]["names"]["plural"].str();
            (GroupResource::new(group, plural), definition["spec"]["scope"] == "Namespaced")
        }))
    }
}

/// Returns the message of a failed validation: from `messageExpression`, `message` or the expression itself.
fn message_of(validation: &Value, computed: Option<ExpressionValue>) -> String {
    if let Some(ExpressionValue::Text(text)) = computed {
        let text = text.trim();
        if !text.is_empty() && text.len() <= MESSAGE_BYTES_MAX && !text.contains('\n') {
            return text.to_owned();
        }
    }
    match validation["message"].str().trim() {
        "" => format!("failed expression: {}", validation["expression"].str().trim()),
        message => message.to_owned(),
    }
}

/// Sets the policy's `reason` and the matching status code on an error.
fn denied(refusal: &StatusError, message: &str, reason: &str) -> StatusError {
    let code = match reason {
        "Forbidden" => 403,
        "Unauthorized" => 401,
        "RequestEntityTooLarge" => 413,
        _ => 422,
    };
    let mut status = refusal.to_status();
    status.set(&["reason"], reason);
    status.set(&["code"], u32::from(code));
    status.push(&["details", "causes"], value!({"message": message}));
    StatusError::given(code, status)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_fall_back_to_the_expression() {
        let check = |validation: Value, computed: Option<&str>, expected: &str| {
            let computed = computed.map(|text| ExpressionValue::Text(text.to_owned()));
            assert_eq!(message_of(&validation, computed), expected);
        };
        let validation = value!({"expression": " a == b "});
        check(validation.clone(), None, "failed expression: a == b");
        check(validation.clone().with(&["message"], "no"), Some("two\nlines"), "no");
        check(validation.with(&["message"], "no"), Some(" why "), "why");
    }
}
