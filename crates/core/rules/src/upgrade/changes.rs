//! Applies the rules of the [data](super::data) that an upgrade reaches.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use object::{ObjectExt, Value};
use report::{Finding, ObjectRef};
use view::View;

use super::Upgrade;
use super::data::UpgradeData;
use super::platforms::NodePlatforms;
use super::pool::Pool;
use super::replicas::Replicas;
use crate::context::CheckContext;
use crate::rule_file::upgrade_data::version_range::{Version, VersionRange};
use crate::rule_file::upgrade_data::{Change, Row};
use crate::rule_file::{Extras, FileRule, Gap, GraceSettings, RuleResult};
use crate::workload;

impl Upgrade {
    /// Returns whether the upgrade enters a minor version of a range. Without limits, a patch upgrade counts too.
    pub(super) fn reaches_any(self, range: &VersionRange) -> bool {
        *range == VersionRange::default()
            || (self.from.minor + 1..=self.to.minor)
                .any(|minor| range.contains(&Version::of_kubernetes(minor)))
    }
}

/// Returns whether a row with a list of `platforms` applies to a pool.
pub(super) fn applies_to(wanted: &[String], pool: &Pool<'_>) -> bool {
    // kubeadm is the most likely installer of nodes that show no other.
    wanted.is_empty() || wanted.iter().any(|name| pool.is(name) || name == "kubeadm" && pool.is("unknown"))
}

pub(super) fn apply_rules(
    context: &mut CheckContext<'_>,
    upgrade: Upgrade,
    data: UpgradeData<'_>,
    platforms: &NodePlatforms<'_>,
) {
    let view = context.view();
    for mistake in data.mistakes(view) {
        context.error(mistake);
    }

    let replicas = LazyCell::new(|| Replicas::of(view));

    for row in data.changes() {
        let Change { kubernetes, platforms: wanted, is_same_for_replicas, spares_forced_pods, rule } =
            &row.facts;
        let is_in_use = platforms.pools().iter().any(|pool| applies_to(wanted, pool));
        if !upgrade.reaches_any(kubernetes) || !is_in_use {
            continue;
        }

        let is_on_platform = |finding: &Finding| {
            let ObjectRef { kind, namespace, name, .. } = &finding.object;
            let node = match kind.as_str() {
                "Node" => name,
                "Pod" => view.get("pods", namespace, name).map_or("", ObjectExt::node_name),
                _ => return true,
            };
            let Some(pool) = platforms.of(node) else { return wanted.is_empty() };

            let is_forced = kind == "Pod" && pool.grace_period.is_some();
            applies_to(wanted, pool) && !(is_forced && *spares_forced_pods)
        };
        let findings = if *is_same_for_replicas {
            violations_of_replicas(context, rule, &replicas)
        } else {
            violations(context, rule, Extras::default())
        };
        let findings = findings.into_iter().filter(is_on_platform);

        for finding in merge(view, row, findings, |object| object.kind == "Node") {
            context.report(finding);
        }
    }
}

/// Like [`violations`], but reads the other replicas of a pod only if it violates the rule.
fn violations_of_replicas(
    context: &mut CheckContext<'_>,
    rule: &FileRule,
    replicas: &Replicas<'_>,
) -> Vec<Finding> {
    let is_first = |object: &Value| replicas.is_first(object);
    let mut findings = violations(context, rule, Extras { is_wanted: Some(&is_first), ..Extras::default() });

    let others = replicas.others(&findings);
    if !others.is_empty() {
        let is_other =
            |object: &Value| object.kind() == "Pod" && others.contains(&(object.namespace(), object.name()));
        findings.extend(violations(
            context,
            rule,
            Extras { is_wanted: Some(&is_other), ..Extras::default() },
        ));
    }

    findings
}

/// Returns the findings of a rule, and reports what it could not check.
pub(super) fn violations(
    context: &mut CheckContext<'_>,
    rule: &FileRule,
    extras: Extras<'_>,
) -> Vec<Finding> {
    let view = context.view();
    let indexes = crate::indexes::ViewIndexes::of(view);
    let mut result = RuleResult::default();
    rule.evaluate_with(view, &indexes, GraceSettings::default(), extras, &mut result);

    for error in result.errors {
        context.error(error);
    }
    for gap in &result.gaps {
        if let Gap::Failed(unread) = gap {
            context.note(format!("{} was not checked completely: {unread}", rule.code));
        }
    }

    result.findings.into_iter().chain(result.uncertain).collect()
}

/// Merges the equal findings of a workload's pods, of static pods, and of all objects that `is_grouped` selects.
pub(super) fn merge<T>(
    view: &View,
    row: &Row<T>,
    findings: impl IntoIterator<Item = Finding>,
    is_grouped: fn(&ObjectRef) -> bool,
) -> Vec<Finding> {
    let mut merged: BTreeMap<(String, String), Finding> = BTreeMap::new();
    for mut finding in findings {
        let own = finding.object.clone();
        if let Some(pod) = view.get("pods", &own.namespace, &own.name).filter(|_| own.kind == "Pod") {
            finding.object = workload::of_pod(view, pod);
        }

        let is_grouped = is_grouped(&own);
        let subject = if is_grouped { String::new() } else { finding.object.to_string() };
        let known = merged.entry((subject.clone(), finding.title.clone())).or_insert_with(|| {
            if finding.why.is_empty() {
                finding.why = super::CHECK.rule(&finding.code).map_or("", |rule| rule.why).to_owned();
            }
            finding.evidence = vec![row.evidence()];
            let title = if is_grouped { finding.title.clone() } else { String::new() };
            finding.about([row.name.as_str(), &subject, &title])
        });

        if own != known.object || is_grouped {
            known.affected.push(own);
        }
    }
    merged.into_values().collect()
}
