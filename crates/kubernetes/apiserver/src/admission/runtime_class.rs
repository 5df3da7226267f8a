//! The RuntimeClass admission plugin.

use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::status::StatusError;
use object::{GroupResource, Value};

impl<D: Driver> Call<'_, D> {
    /// Applies the overhead and scheduling constraints of its RuntimeClass to a new pod.
    pub(super) async fn set_overhead(
        &self,
        admission: AdmissionRequest<'_>,
        pod: &mut Value,
    ) -> Result<(), StatusError> {
        let Some(class) = self.runtime_class(admission, pod).await? else { return Ok(()) };
        let overhead = &class["overhead"]["podFixed"];
        if !overhead.is_null() {
            if !pod["spec"]["overhead"].is_empty() && pod["spec"]["overhead"] != *overhead {
                return Err(self.overhead_differs(pod));
            }
            pod.set(&["spec", "overhead"], overhead);
        }
        let scheduling = &class["scheduling"];
        for (key, wanted) in scheduling["nodeSelector"].entries() {
            let key = key.as_str();
            let found = &pod["spec"]["nodeSelector"][key];
            if !found.is_null() && found != wanted {
                let message = format!(
                    "conflict: runtimeClass.scheduling.nodeSelector[{key}] = {}; pod.spec.nodeSelector[{key}] = {}",
                    wanted.str(),
                    found.str()
                );
                return Err(self.forbidden(pod, &message));
            }
            pod.set(&["spec", "nodeSelector", key], wanted);
        }
        if !scheduling.is_null() {
            let merged = merged(pod["spec"]["tolerations"].items(), scheduling["tolerations"].items());
            pod.set_or_omit(&["spec", "tolerations"], merged);
        }
        Ok(())
    }

    /// Checks that a new pod's overhead equals that of its RuntimeClass.
    pub(super) async fn validate_overhead(
        &self,
        admission: AdmissionRequest<'_>,
        pod: &Value,
    ) -> Result<(), StatusError> {
        let class = self.runtime_class(admission, pod).await?.unwrap_or_default();
        let wanted = &class["overhead"]["podFixed"];
        let found = &pod["spec"]["overhead"];
        if !admission.creates() || !self.is_for_resource("", "pods") || wanted == found {
            return Ok(());
        }
        if !class["overhead"].is_null() {
            return Err(self.overhead_differs(pod));
        }
        let message = "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead";
        Err(self.forbidden(pod, message))
    }

    fn overhead_differs(&self, pod: &Value) -> StatusError {
        self.forbidden(pod, "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead")
    }

    async fn runtime_class(
        &self,
        admission: AdmissionRequest<'_>,
        pod: &Value,
    ) -> Result<Option<Value>, StatusError> {
        if !admission.creates() || !self.is_for_resource("", "pods") {
            return Ok(None);
        }
        let Some(name) = pod["spec"]["runtimeClassName"].as_str() else { return Ok(None) };
        let classes = GroupResource::new("node.k8s.io", "runtimeclasses");
        let held = self.read_other(&classes, "", name, ReadAt::Any).await?;
        let found = match held {
            Some(held) => Some(held),
            None => self.read_other(&classes, "", name, ReadAt::Latest).await?,
        };
        let refuse = || self.forbidden(pod, &format!("pod rejected: RuntimeClass {name:?} not found"));
        found.map(Some).ok_or_else(refuse)
    }
}

/// Merges two lists of tolerations, dropping those that another one covers.
///
/// Upstream: `MergeTolerations` in `pkg/util/tolerations`.
fn merged(first: &[Value], second: &[Value]) -> Value {
    let all: Vec<&Value> = first.iter().chain(second).collect();
    let mut merged: Vec<&Value> = Vec::new();
    for (at, toleration) in all.iter().enumerate() {
        let is_kept = merged.iter().any(|kept| covers(kept, toleration));
        let comes = all[at + 1..].iter().any(|later| later != toleration && covers(later, toleration));
        if !is_kept && !comes {
            merged.push(toleration);
        }
    }
    merged.into_iter().cloned().collect()
}

/// Returns whether `wider` tolerates every taint that `toleration` does.
fn covers(wider: &Value, toleration: &Value) -> bool {
    if wider == toleration {
        return true;
    }
    let exists = wider["operator"] == "Exists";
    let key_fits = toleration["key"].str() == wider["key"].str() || (wider["key"].is_empty() && exists);
    let effect_fits = toleration["effect"].str() == wider["effect"].str() || wider["effect"].is_empty();
    let lasts = |seconds: i64| toleration["tolerationSeconds"].as_i64().is_some_and(|own| own <= seconds);
    let limit = wider["tolerationSeconds"].as_i64().filter(|_| wider["effect"] == "NoExecute");
    let value_fits =
        exists || (toleration["operator"] == "Equal" && toleration["value"].str() == wider["value"].str());
    key_fits && effect_fits && limit.is_none_or(lasts) && value_fits
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn redundant_tolerations_are_dropped() {
        let check = |first: Value, second: Value, expected: Value| {
            assert_eq!(merged(first.items(), second.items()), expected);
        };
        let all = value!({"operator": "Exists"});
        let one = value!({"key": "a", "operator": "Equal", "value": "1", "effect": "NoExecute"});
        check(value!([&one]), value!([&all]), value!([&all]));
        check(value!([&all]), value!([&one]), value!([&all]));
        let short = one.clone().with(&["tolerationSeconds"], 5);
        check(value!([&one]), value!([&short]), value!([&one]));
        check(value!([&one]), value!([&one]), value!([&one]));
        let other = value!({"key": "b", "operator": "Exists"});
        check(value!([&short]), value!([&other]), value!([&short, &other]));
    }
}
