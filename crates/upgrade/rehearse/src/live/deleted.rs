//! Finds the workloads and PVCs that are gone after a step. The checks cannot, because they judge only what exists.

use crate::codes;
use crate::{ClusterPart, PlanStep};
use object::{ObjectExt, Value};
use report::{Finding, ObjectRef, Outcome};
use std::collections::BTreeSet;
use view::View;

const CLAIMS: &str = "persistentvolumeclaims";
const RESOURCES: [&str; 5] =
    ["cronjobs.batch", "daemonsets.apps", "deployments.apps", "statefulsets.apps", CLAIMS];

/// Returns the objects that an upgrade must keep. Those with an owner may come and go with it.
pub(super) fn lasting_objects(view: &View) -> BTreeSet<ObjectRef> {
    let is_of_test = |object: &Value| object.name().starts_with(crate::smoke_tests::CLAIM_PREFIX);
    let is_lasting =
        |object: &&Value| object.owners().next().is_none() && !object.is_deleting() && !is_of_test(object);

    RESOURCES
        .into_iter()
        .flat_map(|resource| view.list(resource))
        .filter(is_lasting)
        .map(ObjectRef::of)
        .collect()
}

/// Returns a finding for each of the `expected` objects that is gone or being deleted.
///
/// A new version of an add-on may drop a workload, so that is a warning, and the workload is no longer expected.
pub(super) fn findings(expected: &mut BTreeSet<ObjectRef>, after: &View, step: &PlanStep) -> Vec<Finding> {
    let exists = |object: &ObjectRef| {
        let resource = after.resource_of(schema::split_api_version(&object.api_version).0, &object.kind);
        let found = after.get(&resource, &object.namespace, &object.name);
        found.is_some_and(|found| !found.is_deleting()) || after.listed(&resource).is_err()
    };

    let mut findings = Vec::new();
    expected.retain(|object| {
        if exists(object) {
            return true;
        }

        let may_be_intended = step.part == ClusterPart::AddOns && object.kind != "PersistentVolumeClaim";
        let outcome = if may_be_intended { Outcome::Warn } else { Outcome::Fail };
        let finding = Finding::new(codes::UPGRADE_OBJECT_DELETED, outcome, object.clone(), "was deleted during the upgrade")
            .because("nothing recreates it, and a rollback of Kubernetes does not restore it")
            .remedy("find the command or the controller that deleted it, and restore it from its manifest or a backup");
        findings.push(finding);
        !may_be_intended
    });
    findings
}
