//! The Priority admission plugin, which resolves a pod's PriorityClass.

use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::edit::keep;
use crate::resources::PRIORITY_CLASSES;
use crate::status::StatusError;
use object::{ObjectExt, Value, value};

impl<D: Driver> Call<'_, D> {
    pub(super) async fn set_priority(
        &self,
        admission: AdmissionRequest<'_>,
        pod: &mut Value,
    ) -> Result<(), StatusError> {
        if !self.is_for_resource("", "pods") {
            return Ok(());
        }
        if admission.updates() {
            for field in ["priority", "preemptionPolicy"] {
                if pod["spec"][field].is_null() {
                    keep(pod, admission.old, &["spec", field]);
                }
            }
        }
        if admission.creates() { self.resolve_priority(pod).await } else { Ok(()) }
    }

    async fn resolve_priority(&self, pod: &mut Value) -> Result<(), StatusError> {
        let name = pod["spec"]["priorityClassName"].str().to_owned();
        let class = if name.is_empty() {
            self.default_priority_class().await?
        } else {
            let classes = &*PRIORITY_CLASSES;
            let found =
                self.read_other(classes, "", &name, ReadAt::Any).await?.or_else(|| system_class(&name));
            let refuse = || self.forbidden(pod, &format!("no PriorityClass with name {name} was found"));
            Some(found.ok_or_else(refuse)?)
        };
        let (priority, policy) = match &class {
            Some(class) => (class["value"].int(), class["preemptionPolicy"].str()),
            None => (0, ""),
        };
        let policy = if policy.is_empty() { "PreemptLowerPriority" } else { policy };
        self.check_priority(pod, priority, policy)?;
        if let (true, Some(class)) = (name.is_empty(), &class) {
            pod.set(&["spec", "priorityClassName"], class.name());
        }
        pod.set(&["spec", "priority"], priority);
        pod.set(&["spec", "preemptionPolicy"], policy);
        Ok(())
    }

    fn check_priority(&self, pod: &Value, priority: i64, policy: &str) -> Result<(), StatusError> {
        let spec = &pod["spec"];
        let refuse = |message: String| Err(self.forbidden(pod, &message));
        if spec["priority"].as_i64().is_some_and(|given| given != priority) {
            return refuse(format!(
                "the integer value of priority ({}) must not be provided in pod spec; priority admission controller \
                 computed {priority} from the given PriorityClass name",
                spec["priority"].int()
            ));
        }
        if spec["preemptionPolicy"].as_str().is_some_and(|given| given != policy) {
            return refuse(format!(
                "the string value of PreemptionPolicy ({}) must not be provided in pod spec; priority admission \
                 controller computed {policy} from the given PriorityClass name",
                spec["preemptionPolicy"].str()
            ));
        }
        Ok(())
    }

    /// Returns the default PriorityClass. If there are several, the lowest value wins.
    async fn default_priority_class(&self) -> Result<Option<Value>, StatusError> {
        let classes = &*PRIORITY_CLASSES;
        let snapshot = self.list_other(classes, ReadAt::Any).await?;
        let defaults = snapshot.list(classes, None).filter(|class| class["globalDefault"].bool());
        Ok(defaults.min_by_key(|class| class["value"].int()).cloned())
    }

    /// Rejects a second default PriorityClass.
    pub(super) async fn validate_priority_class(
        &self,
        admission: AdmissionRequest<'_>,
        class: &Value,
    ) -> Result<(), StatusError> {
        let is_write = admission.creates() || admission.updates();
        if !is_write
            || !class["globalDefault"].bool()
            || !self.is_for_resource("scheduling.k8s.io", "priorityclasses")
        {
            return Ok(());
        }
        match self.default_priority_class().await? {
            Some(other) if admission.creates() || other.name() != class.name() => {
                let message = format!(
                    "PriorityClass {} is already marked as default. Only one default can exist",
                    other.name()
                );
                Err(self.forbidden(class, &message))
            }
            _ => Ok(()),
        }
    }
}

/// Returns one of the two system PriorityClasses, which a real server creates at startup.
fn system_class(name: &str) -> Option<Value> {
    let number: i64 = match name {
        "system-node-critical" => 2_000_001_000,
        "system-cluster-critical" => 2_000_000_000,
        _ => return None,
    };
    Some(value!({"metadata": {"name": name}, "value": number}))
}
