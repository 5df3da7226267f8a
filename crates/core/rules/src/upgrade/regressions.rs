//! The known regressions of the target release, and the workloads that they affect.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value};
use report::{Evidence, Finding, ObjectRef, Outcome, count_of};
use view::View;

use super::Upgrade;
use super::changes::{merge, violations};
use super::data::UpgradeData;
use crate::codes;
use crate::context::CheckContext;
use crate::rule_file::Extras;
use crate::rule_file::upgrade_data::version_range::Version;
use crate::rule_file::upgrade_data::{Regression, Row};

/// `target` is the release as the user wrote it, with or without a patch version.
pub(super) fn judge(context: &mut CheckContext<'_>, upgrade: Upgrade, target: &str, data: UpgradeData<'_>) {
    let release = Version::find(target).unwrap_or_else(|| Version::of_kubernetes(upgrade.to.minor));
    let is_exact = release.has_patch();

    let distinct = distinct_pods(context.view());
    let is_wanted =
        |object: &Value| object.kind() != "Pod" || distinct.contains(&(object.namespace(), object.name()));

    for row in data.regressions().into_iter().filter(|row| row.facts.versions.contains(&release)) {
        let Regression { versions, fixed_in, rule, .. } = &row.facts;
        let safe = first_safe_release(data, fixed_in);
        let remedy = if is_exact {
            format!("upgrade to {safe} or later instead")
        } else {
            format!("upgrade to {safe} or later")
        };

        // Most users get a late patch version, so without one, only what would stop a workload is worth a warning.
        let Some(rule) = rule.as_ref().filter(|rule| is_exact || rule.severity == Outcome::Fail) else {
            if is_exact && let Some(finding) = of_release(context, row, target) {
                context.report(finding.remedy(remedy));
            }
            continue;
        };

        let found = violations(context, rule, Extras { is_wanted: Some(&is_wanted), ..Extras::default() });
        for mut finding in merge(context.view(), row, found, |_| false) {
            finding.title =
                format!("{} on Kubernetes {versions} (known regression, fixed in {fixed_in})", finding.title);
            finding.remedy.insert(0, remedy.clone());
            if !is_exact {
                finding.outcome = Outcome::Warn;
            }
            context.report(finding);
        }
    }
}

/// Returns one pod for each revision of a workload and each number of injected containers. A rule that reads every variable of
/// every replica would exceed its cost limit in a large cluster.
fn distinct_pods(view: &View) -> BTreeSet<(&str, &str)> {
    let mut by_template = BTreeMap::new();

    for pod in view.list("pods").filter(|pod| crate::workload::is_live(pod, false)) {
        let owner = pod.controller_of().map_or(("Pod", pod.name()), |owner| (owner.kind, owner.name));
        let containers = ["initContainers", "containers"].map(|list| pod["spec"][list].items().len());

        let template = (pod.namespace(), owner, pod.label("controller-revision-hash"), containers);
        by_template.entry(template).or_insert((pod.namespace(), pod.name()));
    }

    by_template.into_values().collect()
}

/// Returns the first release from `fixed_in` on that has no other known regression.
fn first_safe_release<'a>(data: UpgradeData<'a>, fixed_in: &'a str) -> &'a str {
    let next = |release: &&'a str| {
        let fixes = data.regressions_of(release).into_iter().map(|row| row.facts.fixed_in.as_str());
        fixes.max_by_key(|fix| Version::find(fix)).filter(|fix| Version::find(fix) > Version::find(release))
    };

    std::iter::successors(Some(fixed_in), next).last().unwrap_or(fixed_in)
}

/// Returns the warning for a regression without a rule, unless the cluster lacks the affected resource.
fn of_release(context: &CheckContext<'_>, row: &Row<Regression>, release: &str) -> Option<Finding> {
    let Regression { resource, fixed_in, effect, .. } = &row.facts;
    let count = context.view().count(resource);
    if count == 0 && !resource.is_empty() && context.view().readable(resource).is_ok() {
        return None;
    }

    let object = ObjectRef::new("", "Kubernetes", "", release);
    let title = format!("known regression, fixed in {fixed_in}: {effect}");
    let mut finding =
        context.finding_on(codes::UPGRADE_KNOWN_REGRESSION, object, title).evidence(row.evidence());
    finding.outcome = Outcome::Warn;
    if count > 0 {
        finding = finding.evidence(Evidence::new(resource.as_str(), count_of(count as u64, "object")));
    }

    Some(finding.about([row.name.as_str()]))
}
