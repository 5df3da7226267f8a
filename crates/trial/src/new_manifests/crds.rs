//! Finds the existing custom resources that a changed CRD rejects. An API server accepts the CRD without looking at them.

use super::apply::Comparison;
use super::plan::Plan;
use super::requests::{CRD, Item, essence};
use super::results::{Doubt, Results};
use crate::codes;
use crate::manifests::rejections;
use object::{ObjectExt, Value};
use report::{Finding, ObjectRef, Outcome, plural};

pub(super) fn check(plan: &Plan<'_>, comparison: &Comparison, results: &mut Results) {
    for item in plan.sent().filter(|item| item.object.kind() == CRD) {
        let (Some(old), Some(new)) = (item.find(&comparison.before), item.find(&comparison.after)) else {
            continue;
        };
        if old["spec"] == new["spec"] {
            continue;
        }

        if let Err(unread) = plan.cluster.listed(new.name()) {
            let reason = format!("its existing objects are unknown: {unread}");
            results.doubt(Doubt::Essential, item.name(), reason);
            continue;
        }

        // The change itself updates or deletes some of the objects.
        let is_replaced = |live: &Value| {
            let is_it = |item: &Item| {
                item.resource.group_resource().to_string() == new.name()
                    && item.object.full_name() == live.full_name()
            };
            plan.sent().chain(plan.pruned()).any(is_it)
        };
        let existing: Vec<&Value> = plan.cluster.list(new.name()).filter(|live| !is_replaced(live)).collect();

        let rejected = newly_rejected(&existing, old, new, comparison);
        results.findings.extend(finding(item.name(), rejected));
    }

    for item in
        plan.pruned().filter(|item| item.object.kind() == CRD && comparison.reached.contains(&item.name()))
    {
        let is_pruned = |live: &&Value| plan.pruned().any(|item| item.name() == ObjectRef::of(live));
        let lost = plan.cluster.list(item.object.name()).filter(|live| !is_pruned(live));
        let lost: Vec<ObjectRef> = lost.map(ObjectRef::of).collect();

        if !lost.is_empty() {
            let title = format!(
                "would be deleted with {}, because the manifests no longer have it",
                plural(lost.len(), "existing object")
            );
            let finding = Finding::new(codes::ARRIVAL_BREAKS_RESOURCES, Outcome::Fail, item.name(), title)
                .because("deleting a CRD deletes all of its custom resources")
                .remedy(plan.pruning(&item.name()).how_to_keep);
            results.findings.push(finding.affecting(lost));
        }
    }
}

/// Returns whether a finding about an API version that is no longer served names only objects that the new CRD is known to reject.
pub(super) fn is_reported(finding: &Finding, results: &Results) -> bool {
    let is_rejected = |object: &ObjectRef| {
        let mut rejections =
            results.findings.iter().filter(|known| known.code == codes::ARRIVAL_BREAKS_RESOURCES);
        rejections.any(|known| known.affected.contains(object))
    };

    finding.code == rules::codes::UPGRADE_API_REMOVED
        && finding.affected.iter().chain([&finding.object]).all(is_rejected)
}

/// Returns the objects that the new CRD rejects for another reason than the old one, with the API server's message.
fn newly_rejected(
    existing: &[&Value],
    old: &Value,
    new: &Value,
    comparison: &Comparison,
) -> Vec<(ObjectRef, String)> {
    let manifests: Vec<Value> = existing.iter().map(|live| essence(live)).collect();
    let before = rejections(&comparison.before, &manifests);
    let mut after = rejections(&comparison.after, &manifests);

    // Without a conversion webhook, the next write stores the same fields under the new storage version.
    if storage_version(old) != storage_version(new) && new["spec"]["conversion"]["strategy"] != "Webhook" {
        let api_version = schema::api_version(new["spec"]["group"].str(), storage_version(new));
        let stored: Vec<Value> = manifests
            .iter()
            .map(|manifest| manifest.clone().with(&["apiVersion"], api_version.as_str()))
            .collect();

        for (message, as_stored) in after.iter_mut().zip(rejections(&comparison.after, &stored)) {
            *message = message.take().or(as_stored);
        }
    }

    let changed = existing.iter().zip(before).zip(after).filter(|((_, before), after)| before != after);
    changed.filter_map(|((live, _), after)| Some((ObjectRef::of(live), after?))).collect()
}

fn storage_version(crd: &Value) -> &str {
    let mut versions = crd["spec"]["versions"].items().iter();
    versions.find(|version| version["storage"].bool()).map_or("", |version| version["name"].str())
}

fn finding(crd: ObjectRef, rejected: Vec<(ObjectRef, String)>) -> Option<Finding> {
    let (first, message) = rejected.first()?;
    let title =
        format!("would reject {}, first {first}: {message}", plural(rejected.len(), "existing object"));

    let finding = Finding::new(codes::ARRIVAL_BREAKS_RESOURCES, Outcome::Fail, crd, title)
        .because("the objects could no longer be applied or restored, and would lose the fields that the schema drops")
        .remedy("correct these objects first, or put the new schema in a new version and keep serving the old one");
    Some(finding.affecting(rejected.into_iter().map(|(object, _)| object)))
}
