//! The admission policies of a copy: who sends each request, and what cannot be evaluated.

use super::{Duty, PROCESS, Purpose, StandIn, StandIns, workload_name};
use crate::{Component, service_account};
use apiserver::User;
use object::{ObjectExt, Value};
use view::View;

/// What the evaluation of an admission policy needs, beyond the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyNeed {
    /// The sender of the request, which is known for controllers but not for people.
    Sender,
    /// Parameters that the copy lacks.
    Parameters,
    /// Permissions that the copy cannot check.
    Permissions,
}

/// A bound policy that the copy skips for some requests, or for all.
#[derive(Clone, Debug)]
pub struct LimitedPolicy {
    pub policy: Value,
    pub binding: Value,
    pub need: PolicyNeed,
}

impl StandIns {
    pub fn limited_policies(&self) -> &[LimitedPolicy] {
        &self.limited_policies
    }

    pub(super) fn learn_policies(&mut self, dump: &View) {
        let input = dump.snapshot();

        for kind in ["mutating", "validating"] {
            let policies = format!("{kind}admissionpolicies.admissionregistration.k8s.io");
            let bindings = format!("{kind}admissionpolicybindings.admissionregistration.k8s.io");

            for binding in input.list(bindings.as_str(), None) {
                let name = binding["spec"]["policyName"].str();
                let Some(policy) = input.get(policies.as_str(), "", name) else { continue };
                let Some(need) = need_of(dump, policy, binding) else { continue };

                if need != PolicyNeed::Sender {
                    self.note(StandIn::Admission, format!("policy {name}"));
                }
                self.limited_policies.push(LimitedPolicy {
                    policy: policy.clone(),
                    binding: binding.clone(),
                    need,
                });
            }
        }
    }

    /// Returns whether a binding cannot be evaluated for a request.
    pub(crate) fn skips_binding(&self, binding: &Value, has_sender: bool) -> bool {
        self.limited_policies.iter().any(|limited| {
            limited.binding.kind() == binding.kind()
                && limited.binding.name() == binding.name()
                && !(limited.need == PolicyNeed::Sender && has_sender)
        })
    }

    /// Returns the user who would send a request of a simulated process in the real cluster, if that is known.
    pub(crate) fn sender(&self, process: &str, user_agent: &str, object: &Value) -> Option<User> {
        if self.purpose != Purpose::Trial {
            return None;
        }

        let process = process.split('/').next()?;
        let user = match Component::of(process) {
            Some(Component::Scheduler) => User::new("system:kube-scheduler", &[]),
            // With `--use-service-account-credentials`, each controller has the account that ends its user agent.
            Some(Component::ControllerManager) => match user_agent.rsplit('/').next()? {
                "leader-election" => User::new("system:kube-controller-manager", &[]),
                "node-lifecycle-controller" | "taint-eviction-controller" => {
                    service_account("kube-system", "node-controller")
                }
                controller => service_account("kube-system", controller),
            },
            None if process == PROCESS => {
                let operator = self.operators.get(&Duty::ReplacePods { workload: workload_name(object) })?;
                let (namespace, name) = operator.account()?;
                service_account(namespace, name)
            }
            None => {
                User::new(&format!("system:node:{}", process.strip_prefix("kubelet-")?), &["system:nodes"])
            }
        };
        Some(user.authenticated())
    }
}

fn need_of(dump: &View, policy: &Value, binding: &Value) -> Option<PolicyNeed> {
    if lacks_parameters(dump, policy, binding) {
        return Some(PolicyNeed::Parameters);
    }

    let spec = policy["spec"].to_string();
    if !spec.contains("authorizer") {
        return spec.contains("userInfo").then_some(PolicyNeed::Sender);
    }

    // The simulated API server reads no roles for the expressions of variables.
    let is_in_variable = policy["spec"]["variables"].to_string().contains("authorizer");
    let has_controller_roles = ["clusterroles", "clusterrolebindings"].iter().all(|plural| {
        let resource = format!("{plural}.rbac.authorization.k8s.io");
        dump.snapshot().get(resource.as_str(), "", "system:controller:replicaset-controller").is_some()
    });
    Some(if has_controller_roles && !is_in_variable { PolicyNeed::Sender } else { PolicyNeed::Permissions })
}

/// A copy stores no custom resources, and most of its ConfigMaps have no data.
fn lacks_parameters(dump: &View, policy: &Value, binding: &Value) -> bool {
    let kind = &policy["spec"]["paramKind"];
    let reference = &binding["spec"]["paramRef"];
    if kind.is_null() || reference.is_null() {
        return false;
    }
    if kind.api_version() != "v1" {
        return true;
    }

    let resource = dump.resource_of("", kind.kind());
    let all = dump.snapshot().list(&resource, reference["namespace"].as_str());
    let found: Vec<&Value> =
        all.filter(|object| reference["name"].is_empty() || reference["name"] == object.name()).collect();

    if found.is_empty() {
        return dump.unread_of((&resource).into()).next().is_some();
    }
    found.into_iter().any(view::is_metadata_only)
}
