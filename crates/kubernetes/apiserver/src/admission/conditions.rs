//! Evaluation of the CEL expressions of admission webhooks and policies.
//!
//! Upstream: `pkg/admission/plugin/cel` and `plugin/webhook/matchconditions` of `k8s.io/apiserver`.

use super::matching::MatchedResource;
use crate::access::{Attributes, ResourceAttributes, Roles};
use crate::call::{AdmissionRequest, Call};
use crate::driver::Driver;
use crate::server::Server;
use crate::status::StatusError;
use api::User;
use cel::{AccessRequest, Authorizer, COST_MAX, Check, Decision, EvalError, Issues, Program, Scope, Val};
use object::{ObjectExt, Text, Value};
use std::fmt;
use std::rc::Rc;

/// The values of the CEL variables.
#[derive(Debug, Default)]
pub(super) struct ExpressionInputs {
    pub object: Value,
    pub old: Value,
    pub request: Value,
    pub namespace: Value,
    pub params: Value,
    pub asker: RequestAuthorizer,
}

/// Implements the CEL `authorizer` variable.
#[derive(Default)]
pub(super) struct RequestAuthorizer {
    pub roles: Option<Roles>,
    pub user: User,
    /// The resource of the request being admitted.
    pub resource: AccessRequest,
}

impl fmt::Debug for RequestAuthorizer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "access of {:?}", self.user.name)
    }
}

impl Authorizer for RequestAuthorizer {
    fn decide(&self, question: &AccessRequest) -> Decision {
        let account = question.service_account.as_ref().map(|(namespace, name)| {
            let groups = ["system:serviceaccounts", &format!("system:serviceaccounts:{namespace}")];
            User::new(&format!("system:serviceaccount:{namespace}:{name}"), &groups).authenticated()
        });
        let resource = question.path.is_none().then(|| ResourceAttributes {
            group: question.group.clone(),
            version: "*".to_owned(),
            namespace: question.namespace.clone(),
            resource: question.resource.clone(),
            subresource: question.subresource.clone(),
            name: question.name.clone(),
        });
        let wanted = Attributes {
            user: account.as_ref().unwrap_or(&self.user),
            verb: question.verb.clone(),
            path: question.path.clone().unwrap_or_default(),
            resource,
        };
        let (allowed, reason) = match &self.roles {
            Some(roles) => roles.decide(&wanted),
            None => (wanted.user.is_master(), String::new()),
        };
        Decision { allowed, reason, error: String::new() }
    }
}

impl<D: Driver> Call<'_, D> {
    /// Builds the CEL inputs for the request. RBAC roles are read only if an expression uses the authorizer.
    pub(super) async fn inputs(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
        matched: &MatchedResource<'_>,
        uses_authorizer: bool,
    ) -> Result<ExpressionInputs, StatusError> {
        let roles = if uses_authorizer { Roles::read(self.driver).await } else { None };
        let is_namespace = self.storage.group.is_empty() && &*self.storage.resource == "namespaces";
        let name = if self.request.name.is_empty() { object.name() } else { &*self.request.name };
        let [shown, old] = self.convert_to_matched(matched, object, admission.old).await?;
        Ok(ExpressionInputs {
            object: shown,
            old,
            request: self.described(admission, object, matched),
            namespace: if is_namespace { Value::Null } else { self.namespace_object().await? },
            params: Value::Null,
            asker: RequestAuthorizer {
                roles,
                user: self.sender(object),
                resource: AccessRequest {
                    group: self.storage.group.to_string(),
                    resource: self.storage.resource.to_string(),
                    subresource: self.request.subresource.to_string(),
                    namespace: self.request.namespace.to_string(),
                    name: name.to_owned(),
                    ..AccessRequest::default()
                },
            },
        })
    }
}

/// The policy variables evaluated so far.
#[derive(Debug)]
struct VariableScope<'a> {
    name: &'a str,
    value: Result<Val<'a>, EvalError>,
    before: Option<&'a VariableScope<'a>>,
}

impl Scope for VariableScope<'_> {
    fn get<'b>(&'b self, name: &str) -> Option<Result<Val<'b>, EvalError>> {
        if name == self.name { Some(self.value.clone()) } else { self.before?.get(name) }
    }
}

#[derive(Debug)]
struct EmptyScope;

impl Scope for EmptyScope {
    fn get<'a>(&'a self, _: &str) -> Option<Result<Val<'a>, EvalError>> {
        None
    }
}

/// An expression and its program or compile errors.
pub(super) struct CompiledExpression {
    source: String,
    program: Rc<Result<Program, Issues>>,
}

/// An expression that does not compile or fails at runtime.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExpressionError {
    #[error("compilation failed: {0}")]
    Compile(Issues),
    #[error("expression '{expression}' resulted in error: {source}")]
    Evaluate { expression: String, source: EvalError },
}

/// The errors of all match conditions that could not be evaluated. Never empty.
#[derive(Debug)]
pub(super) struct ConditionErrors(Vec<ExpressionError>);

impl fmt::Display for ConditionErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0[..] {
            [error] => write!(f, "{error}"),
            errors => {
                write!(f, "[{}]", errors.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))
            }
        }
    }
}

impl CompiledExpression {
    pub fn new(server: &Server, source: &str) -> Self {
        Self { source: source.to_owned(), program: server.program(source) }
    }

    pub fn of_mutation(server: &Server, source: &str) -> Self {
        Self { source: source.to_owned(), program: server.mutation(source) }
    }

    /// Returns whether the expression uses the authorizer.
    pub fn uses_authorizer(&self) -> bool {
        Self::mentions_authorizer(&self.source)
    }

    pub fn mentions_authorizer(source: &str) -> bool {
        source.contains("authorizer")
    }

    fn evaluate<'a>(&'a self, inputs: &'a [Option<Val<'a>>]) -> Result<Val<'a>, ExpressionError> {
        let program = (*self.program).as_ref().map_err(|issues| ExpressionError::Compile(issues.clone()))?;
        let outcome = program.evaluate(inputs, COST_MAX);
        outcome.value.map_err(|source| ExpressionError::Evaluate { expression: self.source.clone(), source })
    }
}

impl ExpressionInputs {
    fn values<'a>(&'a self, variables: &'a dyn Scope) -> [Option<Val<'a>>; 8] {
        let asker: &'a dyn Authorizer = &self.asker;
        [
            Some(Val::native(&self.object)),
            Some(Val::native(&self.old)),
            Some(Val::native(&self.request)),
            Some(Val::native(&self.namespace)),
            Some(Val::native(&self.params)),
            Some(Val::Scope(variables)),
            Some(Check::begin(asker)),
            Some(Check::of_resource(asker, self.asker.resource.clone())),
        ]
    }

    /// Returns whether all match conditions are true.
    ///
    /// # Errors
    /// If no condition is false and at least one fails to evaluate.
    pub fn meets(&self, conditions: &[CompiledExpression]) -> Result<bool, ConditionErrors> {
        let values = self.values(&EmptyScope);
        let mut errors = Vec::new();
        for condition in conditions {
            match condition.evaluate(&values) {
                Ok(value) if value.as_bool() == Some(false) => return Ok(false),
                Ok(_) => {}
                Err(error) => errors.push(error),
            }
        }
        if errors.is_empty() { Ok(true) } else { Err(ConditionErrors(errors)) }
    }

    /// Evaluates expressions with a policy's variables in scope.
    pub fn evaluate_all(
        &self,
        variables: &[(Text, CompiledExpression)],
        expressions: &[CompiledExpression],
    ) -> Vec<Result<ExpressionValue, ExpressionError>> {
        self.after(variables, None, expressions, &ExpressionValue::of)
    }

    /// Like [`Self::evaluate_all`] for one expression, whose result is passed to `read`.
    pub fn evaluate_one<T>(
        &self,
        variables: &[(Text, CompiledExpression)],
        expression: &CompiledExpression,
        read: impl Fn(&Val<'_>) -> T,
    ) -> Result<T, ExpressionError> {
        self.after(variables, None, std::slice::from_ref(expression), &read).remove(0)
    }

    fn after<T>(
        &self,
        variables: &[(Text, CompiledExpression)],
        known: Option<&VariableScope<'_>>,
        expressions: &[CompiledExpression],
        read: &dyn Fn(&Val<'_>) -> T,
    ) -> Vec<Result<T, ExpressionError>> {
        let scope: &dyn Scope = known.map_or(&EmptyScope, |known| known);
        let values = self.values(scope);
        let Some(((name, variable), rest)) = variables.split_first() else {
            let found =
                expressions.iter().map(|expression| expression.evaluate(&values).map(|value| read(&value)));
            return found.collect();
        };
        // Each variable can reference the variables before it.
        let value = variable.evaluate(&values).map_err(|error| EvalError::new(error.to_string()));
        self.after(rest, Some(&VariableScope { name, value, before: known }), expressions, read)
    }
}

/// The result of an expression, reduced to what policies need.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ExpressionValue {
    True,
    Text(String),
    Other,
}

impl ExpressionValue {
    fn of(value: &Val<'_>) -> Self {
        match (value.as_bool(), value.as_str()) {
            (Some(true), _) => Self::True,
            (_, Some(text)) => Self::Text(text.to_owned()),
            _ => Self::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn check(expression: &str, expected: Result<ExpressionValue, &str>) {
        let server = Server::new(schema::KubernetesVersion::LATEST);
        let inputs = ExpressionInputs {
            object: value!({"data": {"a": "b", "c": "d"}}),
            request: value!({"userInfo": {"username": "alice"}}),
            ..ExpressionInputs::default()
        };
        let variables = [
            ("n".into(), CompiledExpression::new(&server, "object.data.size()")),
            ("m".into(), CompiledExpression::new(&server, "variables.n + 1")),
        ];
        let found = inputs.evaluate_all(&variables, &[CompiledExpression::new(&server, expression)]);
        let found: Vec<_> =
            found.into_iter().map(|result| result.map_err(|error| error.to_string())).collect();
        assert_eq!(found, [expected.map_err(str::to_owned)], "{expression}");
    }

    #[test]
    fn expressions_see_the_request_and_variables_in_order() {
        check("variables.m == 3 && request.userInfo.username == 'alice'", Ok(ExpressionValue::True));
        check("'n is ' + string(variables.n)", Ok(ExpressionValue::Text("n is 2".to_owned())));
        check("object.none == 1", Err("expression 'object.none == 1' resulted in error: no such key: none"));
        check("authorizer.group('').resource('pods').check('get').allowed()", Ok(ExpressionValue::True));
    }
}
