//! The objects that the breaking changes of an add-on's new version affect.
//!
//! A change also applies when new settings within its range of versions affect more objects.

use object::{ObjectExt, OrderBy};
use report::{Finding, ObjectRef, Outcome};
use view::View;

use super::changes::merge;
use super::crd_versions;
use super::data::UpgradeData;
use super::installations::{Running, installations, running, settings};
use crate::Parameters;
use crate::codes;
use crate::indexes::ViewIndexes;
use crate::rule_file::upgrade_data::AddOnChange;
use crate::rule_file::upgrade_data::version_range::{Version, VersionRange};
use crate::rule_file::{AddOnSettings, Extras, Gap, GraceSettings, RuleResult};
use crate::workload::Template;

/// The kinds that come with the manifests of an add-on, so that its upgrade replaces them.
const OWN_KINDS: [&str; 4] = ["ClusterRole", "DaemonSet", "Deployment", "Role"];

/// Returns the objects of `after` that are affected by a breaking change of an add-on that has an older version in `before`.
///
/// For any add-on, that includes manifests with an API version that a CRD no longer serves. Both views must have the whole cluster. A change that cannot be checked is the warning `UPGRADE_ADDON_UNKNOWN`.
pub fn add_on_change_findings(before: &View, after: &View, parameters: &Parameters) -> Vec<Finding> {
    let data = UpgradeData::of(parameters.rules());
    let running_before = running(before);
    let running_after = running(after);

    let changes = data.add_on_changes();
    let with_changes =
        data.add_ons().into_iter().filter(|row| changes.iter().any(|change| change.facts.add_on == row.name));

    let mut findings = Vec::new();
    for row in with_changes {
        let old = installations(&running_before, &row.facts);

        for template in old.values() {
            let same = ObjectRef::of(template.workload);
            let mut now = running_after.iter().filter(|of| of.template.workload.name() == same.name);
            let is_lost = |of: &&Running<'_>| {
                ObjectRef::of(of.template.workload) == same
                    && installations(std::slice::from_ref(*of), &row.facts).is_empty()
            };

            findings.extend(
                now.find(is_lost)
                    .map(|of| not_checked(&row.name, &of.template, "its new image has an unknown name")),
            );
        }

        for (key, template) in installations(&running_after, &row.facts) {
            // The new version may run beside the old one, as a revision of Istio does.
            let (namespace, to) = &key;
            let previous =
                old.get_key_value(&key).or_else(|| old.iter().find(|((own, _), _)| own == namespace));
            let Some(((_, from), old_template)) = previous.or_else(|| old.iter().next()) else { continue };

            if let (Some(from), Some(to)) = (from, to) {
                let change = VersionChange { add_on: &row.name, template, from, to };
                findings.extend(change.check(after, data));
                findings.extend(change.check_settings(before, *old_template, after, data));
            } else if !old.contains_key(&key) {
                findings.push(not_checked(&row.name, &template, "its image tag and labels show no version"));
            }
        }
    }

    // A row about the same objects says more, such as which version of the add-on serves both API versions.
    let mut unserved = crd_versions::no_longer_served(before, after);
    let is_known = |object: &ObjectRef| {
        findings.iter().any(|known| known.outcome == Outcome::Fail && known.affected.contains(object))
    };
    unserved.retain(|finding| !finding.affected.iter().all(is_known));
    findings.extend(unserved);

    findings.order_by(|one, other| one.identity.cmp(&other.identity));
    findings.dedup_by(|one, other| one.identity == other.identity);
    findings
}

/// An upgrade of one installation of an add-on.
pub(super) struct VersionChange<'a> {
    /// The name of its row in the upgrade data.
    pub(super) add_on: &'a str,
    pub(super) template: Template<'a>,
    pub(super) from: &'a Version,
    pub(super) to: &'a Version,
}

impl VersionChange<'_> {
    /// Like [`VersionChange::check`], for a view that still has the manifests of the old version.
    pub(super) fn predict(&self, view: &View, data: UpgradeData<'_>) -> Vec<Finding> {
        let mut findings = self.check(view, data);

        findings.retain(|finding| {
            finding.code == codes::UPGRADE_ADDON_UNKNOWN || !OWN_KINDS.contains(&finding.object.kind.as_str())
        });
        findings
    }

    /// Evaluates the rules of the ranges of versions that the add-on enters.
    fn check(&self, view: &View, data: UpgradeData<'_>) -> Vec<Finding> {
        self.evaluate(view, data, |versions| !versions.contains(self.from))
    }

    /// Returns the objects that an earlier breaking change affects only now, because the settings that spared them are gone.
    fn check_settings(
        &self,
        before: &View,
        old: Template<'_>,
        after: &View,
        data: UpgradeData<'_>,
    ) -> Vec<Finding> {
        if settings(before, &old, None) == settings(after, &self.template, None) {
            return Vec::new();
        }

        let unchanged = VersionChange { add_on: self.add_on, template: old, from: self.from, to: self.from };
        let known = unchanged.evaluate(before, data, |_| true);

        let mut findings = self.evaluate(after, data, |versions| versions.contains(self.from));
        findings.retain(|finding| {
            let earlier = known.iter().find(|earlier| earlier.identity == finding.identity);

            finding.code == codes::UPGRADE_ADDON_UNKNOWN
                || earlier.is_none_or(|earlier| {
                    finding.affected.iter().any(|object| !earlier.affected.contains(object))
                })
        });
        findings
    }

    /// Evaluates the rules of the selected ranges that have the new version.
    fn evaluate(
        &self,
        view: &View,
        data: UpgradeData<'_>,
        is_selected: impl Fn(&VersionRange) -> bool,
    ) -> Vec<Finding> {
        let mut rows = data.add_on_changes();
        rows.retain(|row| {
            let AddOnChange { add_on, versions, .. } = &row.facts;
            add_on == self.add_on && versions.contains(self.to) && is_selected(versions)
        });
        if rows.is_empty() {
            return Vec::new();
        }

        let indexes = ViewIndexes::of(view);
        let settings = self.settings(view, data);
        let extras = Extras { add_ons: Some(&settings), ..Extras::default() };

        let mut findings = Vec::new();
        for row in rows {
            let rule = &row.facts.rule;
            let mut result = RuleResult::default();
            rule.evaluate_with(view, &indexes, GraceSettings::default(), extras, &mut result);

            let unread = result.gaps.iter().filter_map(|gap| match gap {
                Gap::Failed(unread) => Some(unread.to_string()),
                Gap::NotGiven(_) | Gap::OtherNamespaces(_) => None,
            });
            let problems = result.errors.into_iter().chain(unread);
            findings
                .extend(problems.take(1).map(|problem| not_checked(self.add_on, &self.template, &problem)));

            // One change often affects hundreds of objects in the same way.
            findings.extend(merge(view, row, result.findings.into_iter().chain(result.uncertain), |_| true));
        }
        findings
    }

    /// Returns the settings of all add-ons, in which this one has its new version.
    fn settings(&self, view: &View, data: UpgradeData<'_>) -> AddOnSettings {
        let running = running(view);

        let mut all = AddOnSettings::new();
        for row in data.add_ons() {
            let installed = installations(&running, &row.facts);
            let texts =
                installed.iter().map(|((_, version), template)| settings(view, template, version.as_ref()));
            all.insert(row.name.clone(), texts.collect());
        }

        all.insert(self.add_on.to_owned(), settings(view, &self.template, Some(self.to)));
        all
    }
}

fn not_checked(add_on: &str, template: &Template<'_>, reason: &str) -> Finding {
    let title = format!("the breaking changes of {add_on} were not all checked: {reason}");

    Finding::new(codes::UPGRADE_ADDON_UNKNOWN, Outcome::Warn, ObjectRef::of(template.workload), title)
        .about([add_on, template.workload.namespace(), "breaking changes"])
        .because("the new version may stop serving objects that work today")
        .remedy(format!("read the upgrade notes of {add_on}"))
}
