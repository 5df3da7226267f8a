//! The CRD controllers: they accept names, establish CRDs and delete the objects of a deleted CRD.
//!
//! Upstream: the controllers `status`, `establish`, `apiapproval` and `finalizer` of
//! `k8s.io/apiextensions-apiserver/pkg/controller`, which run inside the API server.

use crate::custom::{Approval, approval, definitions};
use crate::driver::{Driver, ReadAt};
use crate::server::Server;
use api::Request;
use object::{GroupResource, GroupVersionResource, ObjectExt, Text, Time, Value, value};
use std::collections::BTreeSet;

/// The finalizer that keeps a CRD until its objects are deleted.
const FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";

/// The maximum number of passes over all CRDs. Each pass writes at least one.
const ROUNDS_MAX: usize = 10_000;

/// The next action for a CRD.
#[derive(Debug, PartialEq)]
enum CrdAction {
    /// Write this updated CRD.
    Write(Value),
    /// Delete its objects, then the CRD.
    Empty,
}

impl Server {
    /// Reconciles all CRDs: accepts names, establishes CRDs and deletes the objects of deleted ones. Returns
    /// whether a CRD is still waiting for its objects to be deleted.
    ///
    /// The real server does this in the background. Call it after writes.
    pub async fn tend_definitions(&self, driver: &impl Driver) -> bool {
        let mut is_waiting = false;
        for _ in 0..ROUNDS_MAX {
            let Ok(snapshot) = driver.list(&definitions(), ReadAt::Latest).await else { return true };
            let all: Vec<&Value> = snapshot.list(&definitions(), None).collect();
            let mut is_done = true;
            is_waiting = false;
            for definition in &all {
                let done = match step(definition, &all, driver.now()) {
                    None => continue,
                    // After a conflict, the other write triggers another pass.
                    Some(CrdAction::Write(new)) => self.write_definition(driver, new).await,
                    Some(CrdAction::Empty) => {
                        let done = self.empty(driver, definition).await;
                        is_waiting |= !done;
                        done
                    }
                };
                is_done &= !done;
                if done {
                    // Restart, because the names of other CRDs depend on this one.
                    break;
                }
            }
            if is_done {
                break;
            }
        }
        is_waiting
    }

    /// Returns whether the CRD has changed or is gone.
    async fn write_definition(&self, driver: &impl Driver, new: Value) -> bool {
        let revision = new["metadata"]["resourceVersion"].clone();
        let resource = GroupVersionResource::new("apiextensions.k8s.io", "v1", "customresourcedefinitions");
        let request = Request::update_status(&resource, new).by(&"kube-apiserver/v1.36.3".into());
        let response = self.handle(driver, request).await;
        let metadata = &response.value()["metadata"];
        let is_last = !metadata["deletionTimestamp"].is_null() && metadata["finalizers"].is_empty();
        response.code == 200 && (is_last || metadata["resourceVersion"] != revision)
    }

    /// Deletes a CRD's objects and removes its finalizer once none remain.
    async fn empty(&self, driver: &impl Driver, definition: &Value) -> bool {
        let now = driver.now();
        let is_established = definition.is_condition_true("Established");
        let (reason, message) = if is_established {
            if !self.delete_objects(driver, definition).await {
                return false;
            }
            ("InstanceDeletionCompleted", "removed all instances")
        } else {
            ("NeverEstablished", "resource was never established")
        };
        let mut last = definition.clone();
        set_condition(&mut last, "Terminating", false, reason, message, now);
        let others = last["metadata"]["finalizers"].items().iter().filter(|name| **name != *FINALIZER);
        let others: Vec<Value> = others.cloned().collect();
        last.set_or_omit(&["metadata", "finalizers"], others);
        self.write_definition(driver, last).await
    }

    /// Returns whether no objects remain.
    async fn delete_objects(&self, driver: &impl Driver, definition: &Value) -> bool {
        let spec = &definition["spec"];
        let plural = definition["status"]["acceptedNames"]["plural"].str();
        let stored = GroupResource::new(spec["group"].str(), plural);
        // The storage version needs no conversion webhook, which may already be gone.
        let served = spec["versions"].items().iter().filter(|version| version["served"].bool());
        let Some(version) = served.min_by_key(|version| !version["storage"].bool()) else {
            return true;
        };
        let resource = GroupVersionResource::new(spec["group"].str(), version["name"].str(), plural);
        let Ok(before) = driver.list(&stored, ReadAt::Latest).await else { return false };
        let namespaces: BTreeSet<&str> = before.list(&stored, None).map(ObjectExt::namespace).collect();
        for namespace in namespaces {
            self.handle(driver, Request::delete_collection(&resource, namespace)).await;
        }
        let after = driver.list(&stored, ReadAt::Latest).await;
        after.is_ok_and(|after| after.list(&stored, None).next().is_none())
    }
}

/// Marks a CRD as terminating and adds the cleanup finalizer.
pub(crate) fn marked_for_deletion(definition: &Value, now: Time) -> Value {
    let mut marked = definition.clone();
    marked.set(&["metadata", "deletionTimestamp"], now);
    if !definition.has_finalizer(FINALIZER) {
        marked.push(&["metadata", "finalizers"], FINALIZER);
    }
    let message = "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon";
    set_condition(&mut marked, "Terminating", true, "InstanceDeletionPending", message, now);
    marked
}

/// Returns the next action for a CRD.
fn step(definition: &Value, all: &[&Value], now: Time) -> Option<CrdAction> {
    let mut new = definition.clone();
    if definition.is_deleting()
        && definition["metadata"]["finalizers"].items().iter().any(|name| *name == *FINALIZER)
    {
        let condition = definition.condition("Terminating");
        if condition["reason"] == "InstanceDeletionInProgress" {
            return Some(CrdAction::Empty);
        }
        let reason = "InstanceDeletionInProgress";
        let message = "CustomResource deletion is in progress";
        set_condition(&mut new, "Terminating", true, reason, message, now);
        return Some(CrdAction::Write(new));
    }
    if let Some((state, message)) = approval(definition) {
        let (status, reason) = match state {
            Approval::Missing => (false, "MissingAnnotation"),
            Approval::Invalid => (false, "InvalidAnnotation"),
            Approval::Bypassed => (false, "UnapprovedAnnotation"),
            Approval::Approved => (true, "ApprovedAnnotation"),
        };
        set_condition(&mut new, "KubernetesAPIApprovalPolicyConformant", status, reason, &message, now);
        if new != *definition {
            return Some(CrdAction::Write(new));
        }
    }
    accept_names(&mut new, all, now);
    if new != *definition {
        return Some(CrdAction::Write(new));
    }
    let is = |name: &str| definition.is_condition_true(name);
    if is("NamesAccepted") && !is("Established") {
        let message = "the initial names have been accepted";
        set_condition(&mut new, "Established", true, "InitialNamesAccepted", message, now);
        return Some(CrdAction::Write(new));
    }
    None
}

/// Accepts the requested names that no other CRD in the group uses.
fn accept_names(definition: &mut Value, all: &[&Value], now: Time) {
    let wanted = definition["spec"]["names"].clone();
    let mut accepted = definition["status"]["acceptedNames"].clone();
    if wanted == accepted {
        return;
    }

    let group = definition["spec"]["group"].clone();
    let mut resources = BTreeSet::new();
    let mut kinds = BTreeSet::new();
    for other in all.iter().filter(|other| other["spec"]["group"] == group) {
        let names = &other["status"]["acceptedNames"];
        resources.extend([names["plural"].str(), names["singular"].str()]);
        resources.extend(names["shortNames"].items().iter().map(Value::str));
        kinds.extend([names["kind"].str(), names["listKind"].str()]);
    }

    let mut conflict: Option<(&str, String)> = None;
    for (field, reason, used) in [
        ("plural", "PluralConflict", &resources),
        ("singular", "SingularConflict", &resources),
        ("shortNames", "ShortNamesConflict", &resources),
        ("kind", "KindConflict", &kinds),
        ("listKind", "ListKindConflict", &kinds),
    ] {
        let name = &wanted[field];
        let own = &accepted[field];
        if field == "shortNames" {
            let taken =
                name.items().iter().filter(|name| !own.items().contains(name) && used.contains(name.str()));
            let taken: Vec<String> = taken.map(|name| in_use(name.str())).collect();
            match taken.as_slice() {
                [] => accepted.set_or_omit(&[field], name.clone()),
                [one] => conflict = Some((reason, one.clone())),
                several => conflict = Some((reason, format!("[{}]", several.join(", ")))),
            }
        } else if name.str() != own.str() && used.contains(name.str()) {
            conflict = Some((reason, in_use(name.str())));
        } else {
            accepted.set_or_omit(&[field], name.clone());
        }
    }
    accepted.set_or_omit(&["categories"], wanted["categories"].clone());

    let is_accepted = conflict.is_none();
    let (reason, message) = conflict.unwrap_or(("NoConflicts", "no conflicts found".to_owned()));
    let condition = definition.condition("NamesAccepted");
    let is_known = condition["reason"] == *reason && condition["message"] == *message;
    if is_known && accepted == definition["status"]["acceptedNames"] {
        return;
    }

    definition.set(&["status", "acceptedNames"], accepted);
    set_condition(definition, "NamesAccepted", is_accepted, reason, &message, now);

    let established = definition.condition("Established").clone();
    if established["status"] != "True" && is_accepted {
        let message = "the initial names have been accepted";
        set_condition(definition, "Established", false, "Installing", message, now);
    } else if established.is_null() {
        set_condition(definition, "Established", false, "NotAccepted", "not all names are accepted", now);
    }
}

fn in_use(name: &str) -> String {
    format!("{name:?} is already in use")
}

/// Sets a condition, updating `lastTransitionTime` if its status changes.
fn set_condition(definition: &mut Value, name: &str, status: bool, reason: &str, message: &str, now: Time) {
    let status = if status { "True" } else { "False" };
    let mut conditions: Vec<Value> = definition.conditions().to_vec();
    let since: Text = now.rfc3339().into();
    let new = |since: Value| value!({"type": name, "status": status, "lastTransitionTime": since, "reason": reason, "message": message});
    match conditions.iter_mut().find(|condition| condition["type"] == *name) {
        Some(old) if old["status"] == *status => *old = new(old["lastTransitionTime"].clone()),
        Some(old) => *old = new(since.into()),
        None => conditions.push(new(since.into())),
    }
    definition.set(&["status", "conditions"], conditions);
}
