//! Warnings that have no impact, because they are about the past, a leftover or a gap in Seaworthy's data.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use object::{ObjectExt, Selector, Value};
use report::{Code, Finding, Outcome};
use view::View;

use super::{pods_of, since};
use crate::age::Age;
use crate::codes;
use crate::indexes::ViewIndexes;

/// The kubelet resets the back-off of a container that has run this long.
const STABLE_AFTER: Duration = Duration::from_mins(10);
/// A container with this many restarts, and more than one a day, is expected to restart again.
const CHRONIC_RESTARTS: u32 = 10;
const DAY: Duration = Duration::from_hours(24);

/// Removes the impact of the warnings that need no action.
pub(super) fn clear<'a>(view: &'a View, indexes: &ViewIndexes<'a>, findings: &mut [&mut Finding]) {
    let mut unselected = BTreeMap::new();
    let mut governing = BTreeMap::new();

    for finding in findings.iter_mut().filter(|finding| finding.outcome == Outcome::Warn) {
        let Some(code) = Code::parse(&finding.code) else { continue };
        // The last run of a CronJob matters however long ago it failed.
        let is_scheduled = finding.owner.iter().chain(&finding.affected).any(|owner| owner.kind == "CronJob");

        let is_minor = match code {
            codes::BINDING_FOR_NOBODY
            | codes::CLAIM_BEYOND_REPLICAS
            | codes::CLAIM_UNUSED
            | codes::CONFIG_EDITED
            | codes::CUSTOM_RESOURCES_NOT_CHECKED
            | codes::NODE_POOL_MIXED
            | codes::OWNER_MISSING
            | codes::POLICY_SELECTS_NOTHING
            | codes::ROUTE_TLS_TYPE
            | codes::STATEFULSET_SERVICE_MISSING
            | codes::UPGRADE_ADDON_UNKNOWN
            | codes::UPGRADE_VERSION_STORED
            | codes::VOLUME_RELEASED => true,
            codes::JOB_FAILED | codes::POD_JOB_FAILED => !is_scheduled,
            codes::POD_FAILED => Age::of(view, since(finding)).has_reached(DAY),
            codes::POD_RESTARTS => pods_of(view, finding).all(|pod| is_stable(view, pod)),
            codes::SERVICE_SELECTS_NOTHING => {
                // The selector may have a typo if it could be meant for a pod that has no Service.
                let service = view.get("services", &finding.object.namespace, &finding.object.name);
                service.is_some_and(|service| {
                    let namespace = service.namespace();
                    let needed =
                        governing.entry(namespace).or_insert_with(|| governing_services(view, namespace));
                    if needed.contains(service.name()) {
                        return false;
                    }

                    let keys = unselected
                        .entry(namespace)
                        .or_insert_with(|| label_keys_without_service(view, indexes, namespace));
                    !service["spec"]["selector"].entries().any(|(key, _)| keys.contains(key.as_str()))
                })
            }
            _ => false,
        };

        if is_minor {
            finding.impact = None;
        }
    }
}

/// Returns the names of the Services from which the pods of StatefulSets get their DNS names.
fn governing_services<'a>(view: &'a View, namespace: &'a str) -> BTreeSet<&'a str> {
    let running =
        view.list_in("statefulsets.apps", namespace).filter(|set| view::Replicas::of(set).desired > 0);
    running.map(|set| set["spec"]["serviceName"].str()).collect()
}

/// Returns whether a pod's restarts are over.
fn is_stable(view: &View, pod: &Value) -> bool {
    let is_stable = |container: &Value| {
        let restarts = u32::try_from(container["restartCount"].int()).unwrap_or(u32::MAX);
        let is_chronic = restarts >= CHRONIC_RESTARTS && view.age(pod) / restarts < DAY;
        let started = container["state"]["running"]["startedAt"].as_time();

        !is_chronic && (started.is_none() || Age::of(view, started).has_reached(STABLE_AFTER))
    };

    let lists = ["initContainerStatuses", "containerStatuses"];
    pod.is_ready() && lists.into_iter().flat_map(|list| pod["status"][list].items()).all(is_stable)
}

/// Returns the label keys of the ready pods that no Service selects.
fn label_keys_without_service<'a>(
    view: &'a View,
    indexes: &ViewIndexes<'a>,
    namespace: &'a str,
) -> BTreeSet<&'a str> {
    let selected: BTreeSet<&str> = view
        .list_in("services", namespace)
        .map(|service| &service["spec"]["selector"])
        .filter(|labels| !labels.is_empty())
        .flat_map(|labels| indexes.pods(namespace, &Selector::from_map(labels)))
        .map(ObjectExt::name)
        .collect();

    view.list_in("pods", namespace)
        .filter(|pod| pod.is_ready() && !selected.contains(pod.name()))
        .flat_map(|pod| pod["metadata"]["labels"].entries().map(|(key, _)| key.as_str()))
        .collect()
}
