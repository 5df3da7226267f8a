//! Selectors on a node label that the upgrade removes.

use object::{ObjectExt, Value};
use report::{Evidence, Outcome};

use super::Upgrade;
use super::changes::applies_to;
use super::data::UpgradeData;
use super::platforms::NodePlatforms;
use crate::codes;
use crate::context::CheckContext;
use crate::rule_file::upgrade_data::RemovedLabel;
use crate::settings::{names, selects};
use crate::workload;

pub(super) fn judge(
    context: &mut CheckContext<'_>,
    upgrade: Upgrade,
    data: UpgradeData<'_>,
    platforms: &NodePlatforms<'_>,
) {
    let view = context.view();

    for row in data.removed_labels().into_iter().filter(|row| upgrade.reaches_any(&row.facts.kubernetes)) {
        let RemovedLabel { label, replacement, platforms: wanted, .. } = &row.facts;

        // A label that is already gone is the finding `LABEL_GONE`.
        let loses_label = |node: &Value| {
            node.label(label).is_some()
                && platforms.of(node.name()).is_some_and(|pool| applies_to(wanted, pool))
        };
        if !view.list("nodes").any(loses_label) {
            continue;
        }

        for (resource, object) in view.snapshot().iter() {
            // A dependent of a built-in workload repeats its owner's template.
            let is_dependent =
                object.controller_of().is_some_and(|owner| workload::resource_of(owner.kind).is_some());
            if is_dependent || matches!(&*resource.resource, "nodes" | "events" | "secrets") {
                continue;
            }

            // An object that names both labels works with either.
            let Some(path) =
                selector_path(object, label).filter(|_| selector_path(object, replacement).is_none())
            else {
                continue;
            };

            let title =
                format!("selects nodes by {label}, which the upgrade to Kubernetes {} removes", upgrade.to);
            let mut finding = context
                .finding(codes::UPGRADE_LABEL_REMOVED, object, title)
                .about([object.kind(), object.namespace(), object.name(), label])
                .evidence(Evidence::new(path, label.as_str()).expected(replacement.as_str()))
                .evidence(row.evidence())
                .remedy(format!("before the upgrade, select the nodes by {replacement}"));
            if object.kind() == "ConfigMap" {
                // The format of the text is unknown, so the label may be part of a toleration.
                finding.outcome = Outcome::Warn;
            }
            context.report(finding);
        }
    }
}

/// Returns the JSON pointer of a field that selects nodes by a label.
fn selector_path(object: &Value, label: &str) -> Option<String> {
    if object.kind() != "ConfigMap" {
        return selects(&object["spec"], label).map(|path| format!("/spec{path}"));
    }

    let is_selector = |text: &str| names(text, label) && text.to_lowercase().contains("selector");
    object["data"]
        .entries()
        .find(|(_, text)| is_selector(text.str()))
        .map(|(key, _)| format!("/data/{}", key.as_str()))
}
