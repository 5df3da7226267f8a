//! Objects whose meaning changes with the upgrade, or that block it.

use std::collections::BTreeSet;

use object::{ObjectExt, Selector, Value};
use report::{Evidence, ObjectRef, Outcome};
use schema::metrics_gone;
use view::{PodSpec, View, is_static_pod};

use super::Upgrade;
use crate::codes;
use crate::context::CheckContext;
use crate::format::{kubectl, listed, quoted_names};

const CLUSTER_ROLES: &str = "clusterroles.rbac.authorization.k8s.io";
const ROLES: &str = "roles.rbac.authorization.k8s.io";
const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";
/// The suffixes of a Prometheus histogram.
const SUFFIXES: [&str; 3] = ["_bucket", "_count", "_sum"];

pub(super) fn judge(context: &mut CheckContext<'_>, upgrade: Upgrade) {
    if upgrade.reaches(35) {
        permissions(context);
    }
    if upgrade.reaches(34) || upgrade.reaches(37) {
        static_pods(context);
    }
    metrics(context, upgrade);
    stored_versions(context);
    webhooks(context);
}

/// Returns whether a rule's list contains a value or `*`.
fn has(list: &Value, wanted: &str) -> bool {
    list.items().iter().any(|item| *item == wanted || *item == "*")
}

/// Reports roles that allow `get` but not `create` on a pod's streaming subresources.
fn permissions(context: &mut CheckContext<'_>) {
    let view = context.view();
    const STREAMS: [&str; 3] = ["pods/attach", "pods/exec", "pods/portforward"];
    for role in view.list(CLUSTER_ROLES).chain(view.list(ROLES)) {
        let rules_for = |verb: &'static str| {
            let rules = role["rules"].items().iter();
            rules
                .filter(move |rule| has(&rule["apiGroups"], "") && has(&rule["verbs"], verb))
                .map(|rule| &rule["resources"])
        };
        // A read-only role with a wildcard is not meant to give a shell, so only named subresources count.
        let less = STREAMS.into_iter().filter(|stream| {
            rules_for("get").any(|resources| resources.items().iter().any(|resource| resource == stream))
                && !rules_for("create").any(|resources| has(resources, stream))
        });
        let less: Vec<&str> = less.collect();
        // The API server reconciles its built-in roles at startup.
        if less.is_empty() || role.label("kubernetes.io/bootstrapping").is_some() {
            continue;
        }
        let title = format!(
            "role allows get but not create on {}; Kubernetes 1.35 and later require create",
            listed(&less)
        );
        let finding = context
            .finding(codes::UPGRADE_RIGHTS_SHRINK, role, title)
            .evidence(Evidence::new("/rules", "get").expected("create"));
        context.report(finding.remedy(kubectl("edit", &ObjectRef::of(role))));
    }
}

fn static_pods(context: &mut CheckContext<'_>) {
    for pod in context.view().list("pods").filter(|pod| is_static_pod(pod)) {
        let references = PodSpec::of_pod(pod).configuration();
        let Some(reference) = references.min_by_key(|reference| reference.place) else { continue };

        let title = format!(
            "static pod references a {}, which the kubelet rejects from Kubernetes 1.34",
            reference.kind.name()
        );
        let finding = context
            .finding(codes::UPGRADE_STATIC_POD_REFUSED, pod, title)
            .evidence(Evidence::new("/spec", reference.field));
        context.report(finding);
    }
}

/// Reports alerts and dashboards that query removed metrics.
fn metrics(context: &mut CheckContext<'_>, upgrade: Upgrade) {
    let Some((from, to)) = upgrade.tables() else { return };
    let gone: Vec<&str> = metrics_gone(from, to).collect();
    let view = context.view();
    if gone.is_empty() {
        return;
    }
    for object in view.list("prometheusrules.monitoring.coreos.com").chain(view.list("configmaps")) {
        let mut found = BTreeSet::new();
        let texts = if object.kind() == "ConfigMap" { &object["data"] } else { &object["spec"] };
        walk(texts, &mut |text| found.extend(gone.iter().filter(|metric| mentions_metric(text, metric))));
        if found.is_empty() {
            continue;
        }
        let found: Vec<&str> = found.into_iter().copied().collect();
        let title =
            format!("a query uses {}, which Kubernetes {} no longer exports", listed(&found), upgrade.to);
        let finding = context.finding(codes::UPGRADE_METRIC_GONE, object, title);
        context.report(finding.remedy(kubectl("edit", &ObjectRef::of(object))));
    }
}

fn walk(value: &Value, see: &mut impl FnMut(&str)) {
    value.items().iter().for_each(|item| walk(item, see));
    value.entries().for_each(|(_, item)| walk(item, see));
    if let Some(text) = value.as_str() {
        see(text);
    }
}

/// Returns whether a text contains exactly this metric name, not a longer one.
fn mentions_metric(text: &str, metric: &str) -> bool {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
    text.match_indices(metric).any(|(at, _)| {
        let rest = &text[at + metric.len()..];
        let rest = SUFFIXES.iter().find_map(|suffix| rest.strip_prefix(suffix)).unwrap_or(rest);
        !text[..at].ends_with(is_name) && !rest.starts_with(is_name)
    })
}

fn stored_versions(context: &mut CheckContext<'_>) {
    for definition in context.view().list(DEFINITIONS) {
        let stored: Vec<&str> =
            definition["status"]["storedVersions"].items().iter().map(Value::str).collect();
        let versions = definition["spec"]["versions"].items();
        let Some(current) = versions.iter().find(|version| version["storage"].bool()) else { continue };
        let old: Vec<&str> = stored.into_iter().filter(|version| current["name"] != *version).collect();
        // If the CRD lacks the stored version, another rule reports that.
        if old.is_empty() || !old.iter().all(|old| versions.iter().any(|version| version["name"] == *old)) {
            continue;
        }
        let title = format!(
            "custom resources may still be stored as {}, although the storage version of the CRD \
             is {}",
            listed(&old),
            current["name"].str()
        );
        let evidence = Evidence::new("/status/storedVersions", listed(&old)).expected(current["name"].str());
        let finding = context.finding(codes::UPGRADE_VERSION_STORED, definition, title).evidence(evidence);
        context.report(finding);
    }
}

/// Reports fail-closed pod webhooks whose pods are all on one node.
fn webhooks(context: &mut CheckContext<'_>) {
    let view = context.view();
    const RESOURCES: [&str; 2] = ["mutatingwebhookconfigurations", "validatingwebhookconfigurations"];
    if view.count("nodes") < 2 {
        return;
    }
    for resource in RESOURCES {
        for configuration in view.list(format!("{resource}.admissionregistration.k8s.io").as_str()) {
            let webhooks = configuration["webhooks"].items().iter().enumerate();
            let alone: Vec<(usize, &Value, &Value)> = webhooks
                .filter(|(_, webhook)| guards_pods(webhook))
                .filter_map(|(at, webhook)| Some((at, webhook, pod_on_only_node(context, webhook)?)))
                .collect();
            let Some(&(first, _, pod)) = alone.first() else { continue };
            let node = pod.node_name();
            let names: Vec<&str> = alone.iter().map(|(_, webhook, _)| webhook["name"].str()).collect();
            let mut title = format!(
                "pod creation depends on {} (failurePolicy: Fail), whose ready pods are all on node \
                 {node}",
                quoted_names("webhook", &names)
            );
            let evidence = Evidence::new(format!("/webhooks/{first}/failurePolicy"), "Fail");
            let is_deadlock = alone.iter().any(|(_, webhook, pod)| must_admit(view, webhook, pod));
            if is_deadlock {
                title += "; the webhook must admit its own replacement, so it cannot recover from a drain";
            }
            let mut finding =
                context.finding(codes::UPGRADE_WEBHOOK_ALONE, configuration, title).evidence(evidence);
            finding.outcome = if is_deadlock { Outcome::Fail } else { Outcome::Warn };
            context.report(finding.affecting([ObjectRef::new("v1", "Node", "", node)]));
        }
    }
}

/// Returns whether a webhook is certain to be called for the replacement of an evicted pod.
pub fn must_admit(view: &View, webhook: &Value, pod: &Value) -> bool {
    let selects = |field: &str, labels: &Value| {
        webhook[field].is_empty()
            || Selector::from_label_selector(&webhook[field]).is_ok_and(|of| of.matches(labels))
    };
    // Without the Namespace, its labels are unknown.
    let is_in_scope = match view.get("namespaces", "", pod.namespace()) {
        Some(namespace) => selects(
            "namespaceSelector",
            &namespace.labels().clone().with(&["kubernetes.io/metadata.name"], pod.namespace()),
        ),
        None => webhook["namespaceSelector"].is_empty(),
    };
    let is_evicted = !view::stays_on_node(pod);
    is_evicted
        && is_in_scope
        && selects("objectSelector", pod.labels())
        && webhook["matchConditions"].is_empty()
}

/// Returns a ready pod behind a webhook's Service, if all of them are on one node.
fn pod_on_only_node<'a>(context: &CheckContext<'a>, webhook: &Value) -> Option<&'a Value> {
    let service = &webhook["clientConfig"]["service"];
    let namespace = service["namespace"].str();
    let service = context.view().get("services", namespace, service["name"].str())?;
    let pods = context.indexes().pods(namespace, &Selector::from_map(&service["spec"]["selector"]));
    let mut ready = pods.into_iter().filter(|pod| pod.is_ready());
    ready.next().filter(|first| ready.all(|pod| pod.node_name() == first.node_name()))
}

/// Returns whether a webhook must respond before any pod can be created.
pub fn guards_pods(webhook: &Value) -> bool {
    let mut rules = webhook["rules"].items().iter();
    webhook["failurePolicy"] != "Ignore"
        && rules.any(|rule| has(&rule["resources"], "pods") && has(&rule["operations"], "CREATE"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_matches_only_by_its_whole_name() {
        let metric = "scheduler_pod_scheduling_duration_seconds";
        for asking in [
            "rate(scheduler_pod_scheduling_duration_seconds[5m])",
            "histogram_quantile(0.9, scheduler_pod_scheduling_duration_seconds_bucket{})",
            metric,
        ] {
            assert!(mentions_metric(asking, metric), "{asking}");
        }
        for other in [
            "my_scheduler_pod_scheduling_duration_seconds",
            "scheduler_pod_scheduling_duration_seconds_total",
        ] {
            assert!(!mentions_metric(other, metric), "{other}");
        }
    }
}
