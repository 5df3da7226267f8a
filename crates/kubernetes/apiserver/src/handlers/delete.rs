//! The delete verbs: preconditions, grace periods, finalizers and propagation policies.
//!
//! Upstream: `rest.BeforeDelete` and `Store.Delete` of `k8s.io/apiserver`, and the `Delete` method of
//! Namespaces.

use super::crd_lifecycle;
use crate::call::{AdmissionRequest, Call, commit_error_status};
use crate::driver::{CommitError, Driver, ReadAt};
use crate::kinds::set_pod_condition;
use crate::object_meta::{FOREGROUND, ORPHAN};
use crate::resource_traits::Dependents;
use crate::response::{Body, Response};
use crate::status::{OPTIMISTIC_LOCK, StatusError};
use api::{Options, Preconditions};
use object::{GroupResource, ObjectExt, Time, Value, value};
use std::time::Duration;
use store::{ConflictReason, Op, Precondition, Transaction};

/// The maximum number of retries after conflicts.
const ATTEMPTS_MAX: usize = 1_000;

pub(crate) struct Deleted {
    /// The last state of the object.
    pub object: Value,
    /// Whether the object was removed rather than only marked for deletion.
    pub gone: bool,
}

/// The effect of a delete request on a stored object.
enum DeleteAction {
    /// Store this object, marked for deletion.
    Mark(Value),
    /// Store this marked object, then remove it.
    MarkAndRemove(Value),
    Remove,
    /// Do nothing, because deletion is already in progress.
    Pending,
}

impl<D: Driver> Call<'_, D> {
    pub async fn delete(&self) -> Result<Response, StatusError> {
        let options = &self.request.options;
        let deleted = self.delete_named(&self.request.name, options).await?;
        let code = if !deleted.gone && options.orphan_dependents == Some(false) { 202 } else { 200 };
        let mut response = Response::object(code, self.deletion_body(deleted));
        response.warnings.extend(self.orphan_warning(options));
        Ok(response)
    }

    /// Returns the response body, which for most kinds is a `Status` once the object is removed.
    fn deletion_body(&self, deleted: Deleted) -> Value {
        if !deleted.gone || self.traits.returns_deleted {
            return self.shown(deleted.object);
        }
        let mut details = value!({"name": deleted.object.name(), "kind": &self.storage.resource});
        details.set_or_omit(&["group"], &self.storage.group);
        details.set_or_omit(&["uid"], deleted.object.uid());
        value!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details})
    }

    fn orphan_warning(&self, options: &Options) -> Option<String> {
        let silent = options.propagation_policy.is_none() && options.orphan_dependents.is_none();
        let is_job = (&*self.storage.group, &*self.storage.resource) == ("batch", "jobs");
        (silent && is_job).then(|| {
            "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove \
             them or set propagationPolicy=Orphan to suppress this warning"
                .to_owned()
        })
    }

    /// Deletes all matching objects and responds with their list.
    pub async fn delete_collection(&self) -> Result<Response, StatusError> {
        let list = self.listed().await?;
        for object in &list.items {
            match self.delete_in(object.namespace(), object.name(), &self.request.options, None).await {
                Ok(_) => {}
                Err(refusal) if refusal.code() == 404 => {}
                Err(refusal) => return Err(refusal),
            }
        }
        Ok(Response {
            code: 200,
            body: Body::List(Box::new(list)),
            warnings: Vec::new(),
            retry_after_s: None,
        })
    }

    /// Deletes an object by name in the request's namespace.
    pub async fn delete_named(&self, name: &str, options: &Options) -> Result<Deleted, StatusError> {
        self.delete_in(&self.request.namespace, name, options, None).await
    }

    /// Like [`Self::delete_named`] for a pod, and sets a condition in the write that marks it for deletion.
    pub async fn delete_with_condition(
        &self,
        name: &str,
        options: &Options,
        condition: &Value,
    ) -> Result<Deleted, StatusError> {
        self.delete_in(&self.request.namespace, name, options, Some(condition)).await
    }

    async fn delete_in(
        &self,
        namespace: &str,
        name: &str,
        options: &Options,
        condition: Option<&Value>,
    ) -> Result<Deleted, StatusError> {
        let absent = || StatusError::not_found(&self.storage, name);
        let mut read = self.read_other(&self.storage, namespace, name, ReadAt::Latest).await?;
        self.convert(read.as_mut_slice()).await?;
        let mut object = read.ok_or_else(absent)?;

        let admission = AdmissionRequest::delete(&object);
        self.run_mutating_admission(admission, &mut Value::Null).await?;
        self.run_validating_admission(admission, &Value::Null).await?;

        let mut preconditions = options.preconditions.clone();
        if self.has_custom_deletion() && preconditions.uid.is_none() {
            preconditions.uid = object["metadata"]["uid"].as_text().cloned();
        }

        for _ in 0..ATTEMPTS_MAX {
            self.check_preconditions(&object, &preconditions)?;
            let mut step = self.deletion_step(&object, options);
            if let (Some(condition), DeleteAction::Mark(marked) | DeleteAction::MarkAndRemove(marked)) =
                (condition, &mut step)
            {
                set_pod_condition(marked, condition.clone(), self.driver.now());
            }

            if options.is_dry_run() {
                return Ok(match step {
                    DeleteAction::Mark(marked) => Deleted { object: marked, gone: false },
                    DeleteAction::MarkAndRemove(marked) => Deleted { object: marked, gone: true },
                    DeleteAction::Remove => Deleted { object, gone: true },
                    DeleteAction::Pending => Deleted { object, gone: false },
                });
            }

            let outcome = match step {
                DeleteAction::Pending => return Ok(Deleted { object, gone: false }),
                DeleteAction::Remove => return self.remove(object, &preconditions, false).await,
                DeleteAction::Mark(marked) => self.mark(&object, marked).await?.map(|object| (object, false)),
                // Watchers already know that the pod is terminating.
                DeleteAction::MarkAndRemove(marked)
                    if object.is_deleting() && self.driver.merges_writes() =>
                {
                    let mut transaction = self.put(marked.clone(), Precondition::revision(object.revision()));
                    transaction.op = Op::Delete { final_object: Some(marked) };
                    match self.write(transaction).await? {
                        Ok(object) => return Ok(Deleted { object, gone: true }),
                        Err(current) => Err(current),
                    }
                }
                DeleteAction::MarkAndRemove(marked) => {
                    self.mark(&object, marked).await?.map(|object| (object, true))
                }
            };

            match outcome {
                Ok((marked, false)) => return Ok(Deleted { object: marked, gone: false }),
                Ok((marked, true)) => {
                    if preconditions.resource_version.is_some() {
                        // Our own write changed the resourceVersion.
                        preconditions.resource_version =
                            marked["metadata"]["resourceVersion"].as_text().cloned();
                    }
                    return self.remove(marked, &preconditions, true).await;
                }
                // Another write came first, so decide again on the current object.
                Err(current) => object = current.ok_or_else(absent)?,
            }
        }

        Err(StatusError::conflict(&self.storage, name, OPTIMISTIC_LOCK))
    }

    fn is_namespaces(&self) -> bool {
        self.storage.group.is_empty() && &*self.storage.resource == "namespaces"
    }

    pub fn is_definitions(&self) -> bool {
        &*self.storage.group == "apiextensions.k8s.io"
            && &*self.storage.resource == "customresourcedefinitions"
    }

    fn has_custom_deletion(&self) -> bool {
        self.is_namespaces() || self.is_definitions()
    }

    /// Checks the UID and resourceVersion preconditions.
    pub fn check_preconditions(
        &self,
        object: &Value,
        preconditions: &Preconditions,
    ) -> Result<(), StatusError> {
        if self.has_custom_deletion() {
            return self.check_own_preconditions(object, preconditions);
        }
        // As upstream, the message has the kind in place of the resource.
        let kind =
            || GroupResource { group: self.storage.group.clone(), resource: self.resource.kind.clone() };
        if let Some(uid) = preconditions.uid.as_ref().filter(|uid| ***uid != *object.uid()) {
            let message = format!(
                "the UID in the precondition ({uid}) does not match the UID in record ({}). The object might have been \
                 deleted and then recreated",
                object.uid()
            );
            return Err(StatusError::conflict(&kind(), object.name(), &message));
        }
        let recorded = object["metadata"]["resourceVersion"].str();
        if let Some(expected) =
            preconditions.resource_version.as_ref().filter(|expected| ***expected != *recorded)
        {
            let message = format!(
                "the ResourceVersion in the precondition ({expected}) does not match the ResourceVersion in record \
                 ({recorded}). The object might have been modified"
            );
            return Err(StatusError::conflict(&kind(), object.name(), &message));
        }
        Ok(())
    }

    /// Checks preconditions for Namespaces and CRDs, which have their own delete logic and messages.
    fn check_own_preconditions(&self, object: &Value, expected: &Preconditions) -> Result<(), StatusError> {
        let recorded = object["metadata"]["resourceVersion"].str();
        for (name, expected, found) in
            [("UID", &expected.uid, object.uid()), ("ResourceVersion", &expected.resource_version, recorded)]
        {
            if let Some(expected) = expected.as_ref().filter(|expected| ***expected != *found) {
                let message = format!(
                    "Precondition failed: {name} in precondition: {expected}, {name} in object meta: {found}"
                );
                return Err(StatusError::conflict(&self.storage, object.name(), &message));
            }
        }
        Ok(())
    }

    /// Decides the action for the stored object.
    fn deletion_step(&self, object: &Value, options: &Options) -> DeleteAction {
        let now = self.driver.now();
        if self.is_namespaces() {
            return self.namespace_step(object, options, now);
        }
        if self.is_definitions() && !object.is_deleting() {
            return DeleteAction::Mark(crd_lifecycle::marked_for_deletion(object, now));
        }
        let is_pod = self.storage.group.is_empty() && &*self.storage.resource == "pods";
        let finalizers = self.finalizers_for(object, options);
        let grace = if is_pod { GracePeriod::of(object, options, now) } else { GracePeriod::Unknown };
        match grace {
            GracePeriod::Pending => DeleteAction::Pending,
            GracePeriod::Set { seconds, deadline } => {
                let mut marked = object.clone();
                set_finalizers(&mut marked, finalizers);
                if !object.is_deleting() && object.generation() > 0 {
                    marked.set(&["metadata", "generation"], object.generation() + 1);
                }
                marked.set(&["metadata", "deletionTimestamp"], deadline);
                marked.set(&["metadata", "deletionGracePeriodSeconds"], seconds);
                if seconds == 0 && marked["metadata"]["finalizers"].is_empty() {
                    DeleteAction::MarkAndRemove(marked)
                } else {
                    DeleteAction::Mark(marked)
                }
            }
            GracePeriod::Unknown => {
                let mut marked = object.clone();
                set_finalizers(&mut marked, finalizers);
                if marked["metadata"]["finalizers"].is_empty() {
                    return DeleteAction::Remove;
                }
                mark_as_deleting(&mut marked, now);
                if marked == *object { DeleteAction::Pending } else { DeleteAction::Mark(marked) }
            }
        }
    }

    /// Decides the action for a Namespace, which its controller must empty first.
    fn namespace_step(&self, object: &Value, options: &Options, now: Time) -> DeleteAction {
        if object.is_deleting() {
            return if object["spec"]["finalizers"].is_empty() {
                let mut marked = object.clone();
                set_finalizers(&mut marked, self.finalizers_for(object, options));
                if marked["metadata"]["finalizers"].is_empty() {
                    DeleteAction::Remove
                } else {
                    DeleteAction::Pending
                }
            } else {
                DeleteAction::Pending
            };
        }
        let mut marked = object.clone();
        set_finalizers(&mut marked, self.finalizers_for(object, options));
        marked.set(&["metadata", "deletionTimestamp"], now);
        marked.set(&["status", "phase"], "Terminating");
        DeleteAction::Mark(marked)
    }

    /// Returns the object's finalizers, with `orphan` and `foregroundDeletion` adjusted to the propagation
    /// policy.
    fn finalizers_for(&self, object: &Value, options: &Options) -> Vec<Value> {
        let has = |name: &str| object.has_finalizer(name);
        let known = self.traits.dependents != Dependents::None;
        let default = self.traits.dependents == Dependents::Orphan;
        let (orphan, foreground) = match (options.orphan_dependents, options.propagation_policy.as_deref()) {
            _ if !known => (false, false),
            (Some(orphan), _) => (orphan, false),
            (_, Some("Orphan")) => (true, false),
            (_, Some("Foreground")) => (false, true),
            (_, Some(_)) => (false, false),
            _ if has(ORPHAN) => (true, false),
            _ if has(FOREGROUND) => (false, true),
            _ => (default, false),
        };
        let others = object["metadata"]["finalizers"].items().iter();
        let mut finalizers: Vec<Value> =
            others.filter(|name| !matches!(name.str(), ORPHAN | FOREGROUND)).cloned().collect();
        finalizers.extend(orphan.then(|| ORPHAN.into()));
        finalizers.extend(foreground.then(|| FOREGROUND.into()));
        finalizers
    }

    /// Stores the marked object. After a conflict, returns the currently stored object instead.
    async fn mark(&self, object: &Value, marked: Value) -> Result<Result<Value, Option<Value>>, StatusError> {
        self.write(self.put(marked, Precondition::revision(object.revision()))).await
    }

    async fn write(&self, transaction: Transaction) -> Result<Result<Value, Option<Value>>, StatusError> {
        match self.commit(transaction).await? {
            Ok(committed) => Ok(Ok(committed.object)),
            Err(CommitError::Conflict(conflict)) => Ok(Err(conflict.current)),
            Err(error) => Err(commit_error_status(error)),
        }
    }

    /// Removes the object. If `marked`, this request already marked it, and a concurrent removal is not an
    /// error.
    async fn remove(
        &self,
        object: Value,
        preconditions: &Preconditions,
        marked: bool,
    ) -> Result<Deleted, StatusError> {
        let revision = preconditions.resource_version.as_ref().and_then(|text| text.parse().ok());
        let precondition = Precondition { exists: Some(true), revision, uid: preconditions.uid.clone() };
        let transaction = Transaction {
            resource: self.storage.clone(),
            namespace: object.namespace().into(),
            name: object.name().into(),
            op: Op::Delete { final_object: None },
            precondition,
        };
        match self.commit(transaction).await? {
            Ok(committed) => Ok(Deleted { object: committed.object, gone: true }),
            Err(CommitError::Conflict(conflict)) => match conflict.unmet {
                ConflictReason::NotFound if marked => Ok(Deleted { object, gone: true }),
                ConflictReason::NotFound => Err(StatusError::not_found(&self.storage, object.name())),
                _ => {
                    let current = conflict.current.unwrap_or_default();
                    let refused = self.check_preconditions(&current, preconditions);
                    Err(refused.err().unwrap_or_else(|| {
                        StatusError::conflict(&self.storage, object.name(), OPTIMISTIC_LOCK)
                    }))
                }
            },
            Err(error) => Err(commit_error_status(error)),
        }
    }
}

fn set_finalizers(object: &mut Value, finalizers: Vec<Value>) {
    if object["metadata"]["finalizers"].items() == finalizers {
        return;
    }
    object.set_or_omit(&["metadata", "finalizers"], Value::from(finalizers));
}

/// Marks an object without graceful deletion. It is removed with its last finalizer.
fn mark_as_deleting(object: &mut Value, now: Time) {
    let metadata = &object["metadata"];
    let first = metadata["deletionGracePeriodSeconds"].is_null();
    let generation = object.generation();
    let sooner = Time::parse(metadata["deletionTimestamp"].str()).is_ok_and(|set| set <= now);
    if first && generation > 0 {
        object.set(&["metadata", "generation"], generation + 1);
    }
    if !sooner {
        object.set(&["metadata", "deletionTimestamp"], now);
    }
    if object["metadata"]["deletionGracePeriodSeconds"] != 0 {
        object.set(&["metadata", "deletionGracePeriodSeconds"], 0);
    }
}

/// The grace period of a pod deletion.
#[derive(Debug, PartialEq, Eq)]
enum GracePeriod {
    /// There is nothing to wait for, so the pod can be removed.
    Unknown,
    /// Deletion is in progress and its grace period is unchanged.
    Pending,
    /// The grace period, counted from the start of the deletion.
    Set { seconds: i64, deadline: Time },
}

impl GracePeriod {
    /// Computes a pod's grace period. A later request can only shorten it.
    fn of(pod: &Value, options: &Options, now: Time) -> Self {
        let requested = options.grace_period_seconds.map(|seconds| if seconds < 0 { 1 } else { seconds });
        if pod.is_deleting() {
            let running = pod["metadata"]["deletionGracePeriodSeconds"].int();
            if running == 0 {
                return Self::Unknown;
            }
            let Some(seconds) = requested.filter(|requested| *requested < running) else {
                return Self::Pending;
            };
            let Ok(deadline) = Time::parse(pod["metadata"]["deletionTimestamp"].str()) else {
                return Self::Unknown;
            };
            let deadline = deadline - seconds_long(running) + seconds_long(seconds);
            return Self::Set { seconds, deadline };
        }
        let own = pod["spec"]["terminationGracePeriodSeconds"].int();
        let seconds = if pod.node_name().is_empty() || pod.is_finished() {
            0
        } else {
            match requested.unwrap_or(own) {
                negative if negative < 0 => 1,
                seconds => seconds,
            }
        };
        Self::Set { seconds, deadline: now + seconds_long(seconds) }
    }
}

fn seconds_long(seconds: i64) -> Duration {
    Duration::from_secs(seconds.unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_000;

    fn check(pod: Value, requested: Option<i64>, expected: Option<(i64, i64)>) {
        let options = Options { grace_period_seconds: requested, ..Options::default() };
        let found = GracePeriod::of(&pod, &options, Time::from_unix_seconds(NOW));
        let expected = expected.map_or(GracePeriod::Pending, |(seconds, deadline)| GracePeriod::Set {
            seconds,
            deadline: Time::from_unix_seconds(deadline),
        });
        assert_eq!(found, expected, "{pod:?} asked {requested:?}");
    }

    fn pod(node: &str, phase: &str, own: i64) -> Value {
        value!({
            "metadata": {}, "status": {"phase": phase},
            "spec": {"nodeName": node, "terminationGracePeriodSeconds": own},
        })
    }

    fn deleting(seconds: i64, deadline: i64) -> Value {
        pod("n", "Running", 30)
            .with(&["metadata", "deletionTimestamp"], Time::from_unix_seconds(deadline))
            .with(&["metadata", "deletionGracePeriodSeconds"], seconds)
    }

    #[test]
    fn pod_grace_period_is_computed() {
        check(pod("n", "Running", 30), None, Some((30, NOW + 30)));
        check(pod("n", "Running", 30), Some(5), Some((5, NOW + 5)));
        check(pod("n", "Running", 30), Some(90), Some((90, NOW + 90)));
        check(pod("n", "Running", 30), Some(0), Some((0, NOW)));
        check(pod("n", "Running", 30), Some(-7), Some((1, NOW + 1)));
        check(pod("n", "Running", -1), None, Some((1, NOW + 1)));
        check(pod("", "Pending", 30), Some(20), Some((0, NOW)));
        check(pod("n", "Succeeded", 30), None, Some((0, NOW)));
        check(pod("n", "Failed", 30), Some(9), Some((0, NOW)));
    }

    #[test]
    fn repeated_deletion_only_shortens_the_grace_period() {
        check(deleting(30, NOW + 20), None, None);
        check(deleting(30, NOW + 20), Some(30), None);
        check(deleting(30, NOW + 20), Some(60), None);
        // Deletion started 10 s ago, so a 5 s grace period ended 5 s ago.
        check(deleting(30, NOW + 20), Some(5), Some((5, NOW - 5)));
        check(deleting(30, NOW + 20), Some(0), Some((0, NOW - 10)));
        let options = Options::default();
        assert_eq!(
            GracePeriod::of(&deleting(0, NOW), &options, Time::from_unix_seconds(NOW)),
            GracePeriod::Unknown
        );
    }
}
