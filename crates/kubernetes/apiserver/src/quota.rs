//! The ResourceQuota admission plugin, and the usage calculation that it shares with the quota controller.
//!
//! Current usage is read from each quota's status, which the controller recalculates periodically with the
//! public functions of this module. Upstream: `k8s.io/apiserver/pkg/admission/plugin/resourcequota`.

mod evaluate;

pub(crate) use evaluate::pod_amounts;
pub use evaluate::{Usage, amounts, counts, in_scope, is_alive, is_terminating, usage_of};

use crate::call::{AdmissionRequest, Call, commit_error_status};
use crate::driver::{CommitError, Driver, ReadAt};
use crate::resources::QUOTAS;
use crate::status::StatusError;
use object::{GroupResource, ObjectExt, Quantity, Value};
use std::collections::BTreeMap;
use store::{Precondition, Transaction};

/// The maximum number of attempts after conflicts, as upstream.
const ATTEMPTS_MAX: usize = 3;

impl<D: Driver> Call<'_, D> {
    /// Charges the additional usage of a write to the namespace's quotas, or rejects the write.
    pub async fn charge_quota(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<(), StatusError> {
        let quotas = &*QUOTAS;
        let namespace = &*self.request.namespace;
        if namespace.is_empty() || !self.may_use_more(admission, object) {
            return Ok(());
        }
        let held = self.list_other(quotas, ReadAt::Any).await?;
        if held.count_in(quotas, namespace) == 0 {
            return Ok(());
        }
        let usage = usage_of(&self.storage, object, self.driver.now());
        for attempt in 1..=ATTEMPTS_MAX {
            let present = self.list_other(quotas, ReadAt::Latest).await?;
            let mut charged = Vec::new();
            for quota in present.list(quotas, Some(namespace)) {
                charged.extend(self.charged(admission, quota, object, &usage)?);
            }
            if self.request.options.is_dry_run() {
                return Ok(());
            }
            match self.store_charges(quotas, charged).await? {
                true => return Ok(()),
                false if attempt == ATTEMPTS_MAX => break,
                false => {}
            }
        }
        Err(StatusError::conflict(quotas, object.name(), crate::status::OPTIMISTIC_LOCK))
    }

    /// Returns whether the write can increase usage (`Handles` of upstream's evaluators).
    fn may_use_more(&self, admission: AdmissionRequest<'_>, object: &Value) -> bool {
        let is_core = self.storage.group.is_empty();
        match (&*self.request.subresource, &*self.storage.resource) {
            // Setting `activeDeadlineSeconds` can change a pod's scope.
            ("", "pods") if is_core && admission.updates() => {
                is_terminating(object) != is_terminating(admission.old)
            }
            ("resize", "pods") if is_core => admission.updates(),
            ("", "services" | "persistentvolumeclaims") if is_core => {
                admission.creates() || admission.updates()
            }
            ("", "events") => false,
            ("", _) => admission.creates(),
            _ => false,
        }
    }

    /// Returns the quota with the new usage added, or `None` if it does not apply to the object.
    fn charged(
        &self,
        admission: AdmissionRequest<'_>,
        quota: &Value,
        object: &Value,
        usage: &Usage,
    ) -> Result<Option<Value>, StatusError> {
        let is_pod = self.storage.group.is_empty() && &*self.storage.resource == "pods";
        if !in_scope(quota, &self.storage, object) {
            return Ok(None);
        }

        let hard = amounts(&quota["status"]["hard"]);
        let used = amounts(&quota["status"]["used"]);
        let mut counted: Usage = usage
            .iter()
            .filter(|(name, _)| hard.contains_key(*name))
            .map(|(name, amount)| (name.clone(), *amount))
            .collect();

        let refuse = |message: String| Err(self.forbidden(object, &message));
        let tracked: Vec<&str> =
            hard.keys().filter(|name| counts(&self.storage, name)).map(String::as_str).collect();

        // With pod-level resources, containers need not declare their own.
        if is_pod && object["spec"]["resources"].is_empty() {
            let lacking = lacking_amounts(object, &hard);
            if !lacking.is_empty() {
                return refuse(format!("failed quota: {}: must specify {lacking}", quota.name()));
            }
        }
        if tracked.iter().any(|name| !used.contains_key(*name)) {
            let list = tracked.join(",");
            return refuse(format!("status unknown for quota: {}, resources: {list}", quota.name()));
        }

        // An update is charged only for the increase.
        if !admission.old.is_null() && in_scope(quota, &self.storage, admission.old) {
            let before = usage_of(&self.storage, admission.old, self.driver.now());
            for (name, amount) in &mut counted {
                // The quota controller releases decreased usage.
                *amount = (*amount - *before.get(name).unwrap_or(&Quantity::ZERO)).max(Quantity::ZERO);
            }
        }
        counted.retain(|_, amount| !amount.is_zero());
        if counted.is_empty() {
            return Ok(None);
        }

        let zero = Quantity::ZERO;
        let sum = |name: &String, amount: &Quantity| *used.get(name).unwrap_or(&zero) + *amount;
        let exceeds = |name: &String, amount: &Quantity| {
            amount.nano_value() > 0 && hard.get(name).is_some_and(|hard| sum(name, amount) > *hard)
        };
        let exceeded: Vec<&String> =
            counted.iter().filter(|(name, amount)| exceeds(name, amount)).map(|(name, _)| name).collect();
        if !exceeded.is_empty() {
            let listed = |amounts: &Usage| {
                let one = |name: &&String| format!("{name}={}", amounts.get(*name).unwrap_or(&zero));
                exceeded.iter().map(one).collect::<Vec<_>>().join(",")
            };
            return refuse(format!(
                "exceeded quota: {}, requested: {}, used: {}, limited: {}",
                quota.name(),
                listed(&counted),
                listed(&used),
                listed(&hard)
            ));
        }

        let mut charged = quota.clone();
        for (name, amount) in &counted {
            charged.set(&["status", "used", name], sum(name, amount).to_string());
        }
        Ok((charged != *quota).then_some(charged))
    }

    /// Stores the updated quotas. Returns false after a conflict.
    async fn store_charges(&self, quotas: &GroupResource, charged: Vec<Value>) -> Result<bool, StatusError> {
        for quota in charged {
            let precondition = Precondition::revision(quota.revision());
            match self.driver.commit(Transaction::put(quotas, quota).when(precondition)).await {
                Ok(_) => {}
                Err(CommitError::Conflict(_)) => return Ok(false),
                Err(error) => return Err(commit_error_status(error)),
            }
        }
        Ok(true)
    }
}

/// Lists the resources that a quota limits and a container does not declare.
fn lacking_amounts(pod: &Value, hard: &Usage) -> String {
    let mut lacking: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for name in hard.keys() {
        let (list, amount) = match name.split_once('.') {
            Some((list @ ("requests" | "limits"), amount)) => (list, amount),
            None if matches!(name.as_str(), "cpu" | "memory") => ("requests", name.as_str()),
            _ => continue,
        };
        if !matches!(amount, "cpu" | "memory") {
            continue;
        }
        let containers = [&pod["spec"]["initContainers"], &pod["spec"]["containers"]];
        for container in containers.iter().flat_map(|list| list.items()) {
            if container["resources"][list][amount].is_null() {
                lacking.entry(name.clone()).or_default().push(container["name"].str());
            }
        }
    }
    let texts = lacking.into_iter().map(|(name, containers)| format!("{name} for: {}", containers.join(",")));
    texts.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn containers_must_specify_tracked_resources() {
        let pod = value!({"spec": {"containers": [
            {"name": "a", "resources": {"requests": {"cpu": "1"}}}, {"name": "b"},
        ]}});
        let hard = amounts(&value!({"requests.cpu": "4", "limits.memory": "1Gi", "pods": "9"}));
        assert_eq!(lacking_amounts(&pod, &hard), "limits.memory for: a,b; requests.cpu for: b");
    }
}
