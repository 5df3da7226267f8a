//! The MutatingAdmissionPolicy admission plugin.
//!
//! Upstream: `pkg/admission/plugin/policy/mutating` and `policy/generic/policy_dispatcher.go` of `k8s.io/apiserver`.

use super::conditions::{CompiledExpression, ExpressionInputs};
use super::matching::MatchedResource;
use super::mutation::{Mutation, MutationError};
use super::policy::CompiledPolicy;
use super::webhook::ReinvocationState;
use crate::call::{AdmissionRequest, Call, Operation};
use crate::driver::{Driver, ReadAt};
use crate::resources::{MUTATING_POLICIES, MUTATING_POLICY_BINDINGS};
use crate::status::StatusError;
use object::{ObjectExt, Value, value};
use schema::TypeRef;

/// A policy with one of its bindings and one of that binding's parameters.
struct Invocation<'a> {
    policy: Value,
    binding: Value,
    params: Value,
    matched: MatchedResource<'a>,
}

impl Invocation<'_> {
    fn id(&self) -> String {
        format!("{} {}", self.binding.name(), self.params.full_name())
    }
}

/// The errors of the policies with `failurePolicy: Fail`, each with the `reason` of the response.
#[derive(Default)]
struct Failures(Vec<(&'static str, String)>);

impl Failures {
    fn add(&mut self, policy: &Value, binding: &Value, reason: &'static str, error: impl std::fmt::Display) {
        if policy["spec"]["failurePolicy"] != "Ignore" {
            let message = format!(
                "policy '{}' with binding '{}' denied request: {error}",
                policy.name(),
                binding.name()
            );
            self.0.push((reason, message));
        }
    }
}

impl<D: Driver> Call<'_, D> {
    /// Applies every bound policy in order, and returns whether a mutation ran.
    pub(super) async fn mutate_with_policies(
        &self,
        admission: AdmissionRequest<'_>,
        object: &mut Value,
        rounds: &mut ReinvocationState,
    ) -> Result<bool, StatusError> {
        if admission.operation == Operation::Delete
            || self.configures_admission()
            || !self.driver.applies_mutating_policies(&MUTATING_POLICY_BINDINGS)
        {
            return Ok(false);
        }
        Box::pin(self.invoke_policies(admission, object, rounds)).await
    }

    async fn invoke_policies(
        &self,
        admission: AdmissionRequest<'_>,
        object: &mut Value,
        rounds: &mut ReinvocationState,
    ) -> Result<bool, StatusError> {
        let mut failures = Failures::default();
        let mut has_mutated = false;

        for invocation in self.invocations(admission, object, &mut failures).await? {
            let Invocation { policy, binding, .. } = &invocation;
            let program = CompiledPolicy::of(self.server, policy);

            let inputs = self.mutation_inputs(admission, object, &invocation).await?;
            match inputs.meets(&program.conditions) {
                Ok(true) => {}
                Ok(false) => continue,
                Err(error) => {
                    failures.add(policy, binding, "Invalid", error);
                    continue;
                }
            }
            if !rounds.invokes_policy(invocation.id(), policy["spec"]["reinvocationPolicy"] == "IfNeeded") {
                continue;
            }

            for mutation in policy["spec"]["mutations"].items() {
                // Each mutation sees the result of the one before.
                let inputs = self.mutation_inputs(admission, object, &invocation).await?;
                let ty = self.type_of(&inputs.object);
                match Mutation::of(self.server, mutation).apply(
                    &inputs,
                    &program.variables,
                    ty,
                    self.custom.is_some(),
                ) {
                    Ok(patched) => {
                        has_mutated = true;
                        if patched != inputs.object {
                            *object = self.decoded_mutation(patched).await?;
                        }
                    }
                    Err(error @ MutationError::Undecodable(_)) => {
                        return Err(StatusError::internal_error(error));
                    }
                    Err(error) => failures.add(policy, binding, "Invalid", error),
                }
            }
        }

        self.denial(object, &failures).map_or(Ok(has_mutated), Err)
    }

    /// Lists what matches the request. Selectors see the object as it is before the first policy.
    async fn invocations(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
        failures: &mut Failures,
    ) -> Result<Vec<Invocation<'_>>, StatusError> {
        let policies = self.list_other(&MUTATING_POLICIES, ReadAt::Any).await?;
        let bindings = self.list_other(&MUTATING_POLICY_BINDINGS, ReadAt::Any).await?;

        let mut invocations = Vec::new();
        for policy in policies.list(&*MUTATING_POLICIES, None) {
            let constraints = &policy["spec"]["matchConstraints"];
            let Some(matched) = self.constrained(admission, object, constraints).await? else { continue };

            for binding in bindings.list(&*MUTATING_POLICY_BINDINGS, None) {
                if !self.binds(admission, object, policy, binding).await? {
                    continue;
                }
                match self.params(policy, binding).await? {
                    Ok(found) => invocations.extend(found.into_iter().map(|params| Invocation {
                        policy: policy.clone(),
                        binding: binding.clone(),
                        params,
                        matched,
                    })),
                    Err(cause) => {
                        failures.add(
                            policy,
                            binding,
                            "Forbidden",
                            format!("failed to configure binding: {cause}"),
                        );
                    }
                }
            }
        }
        Ok(invocations)
    }

    async fn mutation_inputs(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
        invocation: &Invocation<'_>,
    ) -> Result<ExpressionInputs, StatusError> {
        let spec = &invocation.policy["spec"];
        let checks = ["matchConditions", "variables"].into_iter().flat_map(|list| spec[list].items());
        let mut sources = checks
            .map(|check| check["expression"].str())
            .chain(spec["mutations"].items().iter().map(Mutation::source));
        let uses_authorizer = sources.any(CompiledExpression::mentions_authorizer);

        let mut inputs = self.inputs(admission, object, &invocation.matched, uses_authorizer).await?;
        inputs.params = invocation.params.clone();
        if self.has_kind_of_subresource() {
            inputs.object = object.clone();
        }
        Ok(inputs)
    }

    /// Returns whether the object is of another kind than the resource, such as a Binding.
    fn has_kind_of_subresource(&self) -> bool {
        self.target().kind != &*self.resource.kind
    }

    fn type_of(&self, object: &Value) -> Option<TypeRef<'_>> {
        if self.custom.is_some() {
            return self.object_type;
        }
        let (group, version) = schema::split_api_version(object.api_version());
        self.server.schema().type_for_kind(group, version, object.kind())
    }

    async fn decoded_mutation(&self, patched: Value) -> Result<Value, StatusError> {
        if self.has_kind_of_subresource() {
            return Ok(self.typed(&patched, &Value::Null)?);
        }
        self.decoded_after_mutation(patched).await
    }

    /// Returns the response to a request that policies failed on. It has the first error, and all of them as causes.
    fn denial(&self, object: &Value, failures: &Failures) -> Option<StatusError> {
        let (reason, message) = failures.0.first()?;

        let mut status = self.forbidden(object, message).to_status();
        status.set(&["reason"], *reason);
        status.set(&["message"], message);
        for (_, message) in &failures.0 {
            status.push(&["details", "causes"], value!({"message": message}));
        }
        Some(StatusError::given(403, status))
    }
}
