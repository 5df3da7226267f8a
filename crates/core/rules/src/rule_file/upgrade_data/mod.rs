//! The rows of an `UpgradeData` document. `docs/reference/upgrade-data.md` describes the format.

mod names;
mod platform_signs;
mod platforms;
pub(crate) mod version_range;

use document::{Fields, Node, Read};
use object::Time;
use report::Evidence;

use super::FileRule;
use super::parse::one_or_more;
pub use platforms::{AfterTimeout, ControlPlane, NodeUpgrade, Platform};
use version_range::{Version, VersionRange};

/// The rows of one file.
#[derive(Default)]
pub(crate) struct DataFile {
    pub(crate) control_planes: Vec<Row<ControlPlane>>,
    pub(crate) platforms: Vec<Row<Platform>>,
    pub(crate) add_ons: Vec<Row<AddOn>>,
    pub(crate) removed_flags: Vec<Row<RemovedFlags>>,
    pub(crate) regressions: Vec<Row<Regression>>,
    pub(crate) changes: Vec<Row<Change>>,
    pub(crate) add_on_changes: Vec<Row<AddOnChange>>,
    pub(crate) removed_labels: Vec<Row<RemovedLabel>>,
}

/// A fact with its source.
#[derive(Debug)]
pub struct Row<T> {
    pub name: String,
    pub source: String,
    /// The date of the source as it was read, such as `2026-08-21`.
    pub checked: String,
    pub facts: T,
}

pub(crate) struct AddOn {
    pub(crate) images: Vec<String>,
    pub(crate) charts: Vec<String>,
    /// Whether its charts have the same version number as the add-on.
    pub(crate) has_chart_version: bool,
    /// Whether the ranges are what the project tests, and not what it supports.
    pub(crate) is_tested: bool,
    /// Its versions, ascending, each with its Kubernetes versions.
    pub(crate) versions: Vec<(VersionRange, VersionRange)>,
    /// For an add-on that has the version numbers of Kubernetes.
    pub(crate) minors_behind_max: Option<usize>,
    pub(crate) bundled: Vec<Bundled>,
}

/// The version of an add-on that a platform installs with a version of Kubernetes.
pub(crate) struct Bundled {
    pub(crate) platform: String,
    pub(crate) kubernetes: VersionRange,
    pub(crate) version: Version,
}

/// A requirement on objects that applies when an add-on enters a range of its versions.
pub(crate) struct AddOnChange {
    /// The name of a row of `addOns`.
    pub(crate) add_on: String,
    pub(crate) versions: VersionRange,
    pub(crate) rule: FileRule,
}

/// A label that an upgrade removes from the nodes.
pub(crate) struct RemovedLabel {
    pub(crate) label: String,
    pub(crate) replacement: String,
    pub(crate) kubernetes: VersionRange,
    /// Empty for all platforms.
    pub(crate) platforms: Vec<String>,
}

pub(crate) struct RemovedFlags {
    pub(crate) components: Vec<String>,
    pub(crate) kubernetes: VersionRange,
    /// `--flag`, or `--flag=VALUE` for one item of a list.
    pub(crate) flags: Vec<String>,
}

#[derive(Debug)]
pub struct Regression {
    pub(crate) versions: VersionRange,
    pub fixed_in: String,
    pub effect: String,
    /// The resource whose objects it affects. Empty if it can affect any cluster.
    pub(crate) resource: String,
    /// The feature gate that simulates the regression when it is off. May be empty.
    pub lacks_feature_gate: String,
    pub repeats_on_rollback: bool,
    /// What an object must satisfy to be unaffected. With it, the findings name the objects instead of the release.
    pub(crate) rule: Option<FileRule>,
}

/// A requirement on objects that applies to some upgrades.
pub(crate) struct Change {
    /// The rule applies if the upgrade reaches one of these versions.
    pub(crate) kubernetes: VersionRange,
    /// Empty for all platforms.
    pub(crate) platforms: Vec<String>,
    /// Whether the rule reads only what the replicas of a pod have in common.
    pub(crate) is_same_for_replicas: bool,
    /// Whether the rule spares the pods of pools that delete them after a `terminationGracePeriod`.
    pub(crate) spares_forced_pods: bool,
    pub(crate) rule: FileRule,
}

impl<T> Row<T> {
    pub(crate) fn evidence(&self) -> Evidence {
        Evidence::new("source", format!("{} (checked {})", self.source, self.checked))
    }
}

impl DataFile {
    /// Adds the rows of one document. `rule` reads a rule.
    pub(crate) fn read(
        &mut self,
        fields: &mut Fields<'_>,
        rule: impl Fn(&Node<'_>) -> Read<FileRule>,
    ) -> Read<()> {
        self.read_platforms(fields)?;
        self.add_ons.extend(rows(fields, "addOns", add_on)?);
        self.regressions.extend(rows(fields, "regressions", |fields| regression(fields, &rule))?);
        self.removed_flags.extend(rows(fields, "removedFlags", |fields| {
            Ok(RemovedFlags {
                components: one_or_more(&fields.require("component")?)?
                    .iter()
                    .map(names::component)
                    .collect::<Read<_>>()?,
                kubernetes: VersionRange::read(&fields.require("kubernetes")?)?,
                flags: flags(&fields.require("flags")?)?,
            })
        })?);
        self.changes.extend(rows(fields, "changes", |fields| {
            Ok(Change {
                kubernetes: fields.or("kubernetes", VersionRange::default(), VersionRange::read)?,
                platforms: fields.or("platforms", Vec::new(), texts)?,
                is_same_for_replicas: fields.or("sameForReplicas", false, Node::bool)?,
                spares_forced_pods: fields.or("unlessForced", false, Node::bool)?,
                rule: rule(&fields.require("rule")?)?,
            })
        })?);
        self.add_on_changes.extend(rows(fields, "addOnChanges", |fields| {
            Ok(AddOnChange {
                add_on: text(fields, "addOn")?,
                versions: VersionRange::read(&fields.require("versions")?)?,
                rule: rule(&fields.require("rule")?)?,
            })
        })?);
        self.removed_labels.extend(rows(fields, "removedLabels", |fields| {
            Ok(RemovedLabel {
                label: names::label_key(&fields.require("label")?)?,
                replacement: names::label_key(&fields.require("replacement")?)?,
                kubernetes: VersionRange::read(&fields.require("kubernetes")?)?,
                platforms: fields.or("platforms", Vec::new(), texts)?,
            })
        })?);
        Ok(())
    }

    /// Returns the rules of all rows.
    pub(crate) fn rules(&self) -> impl Iterator<Item = &FileRule> {
        let of_changes = self.changes.iter().map(|row| &row.facts.rule);
        let of_add_ons = self.add_on_changes.iter().map(|row| &row.facts.rule);
        let of_regressions = self.regressions.iter().filter_map(|row| row.facts.rule.as_ref());

        of_changes.chain(of_add_ons).chain(of_regressions)
    }
}

fn rows<T>(
    fields: &mut Fields<'_>,
    list: &'static str,
    facts: impl Fn(&mut Fields<'_>) -> Read<T>,
) -> Read<Vec<Row<T>>> {
    let row = |node: &Node<'_>| {
        let mut fields = node.fields()?;
        let day = fields.require("checked")?;
        let checked = day.text()?.to_owned();
        if Time::parse(&format!("{checked}T00:00:00Z")).is_err() {
            return Err(day.error("checked must be a date such as 2026-12-26"));
        }
        let name = text(&mut fields, "name")?;
        let source = text(&mut fields, "source")?;
        let facts = facts(&mut fields)?;
        fields.finish()?;
        Ok(Row { name, source, checked, facts })
    };
    fields.or(list, Vec::new(), Node::items)?.iter().map(row).collect()
}

fn text(fields: &mut Fields<'_>, name: &'static str) -> Read<String> {
    Ok(fields.require(name)?.text()?.to_owned())
}

fn texts(node: &Node<'_>) -> Read<Vec<String>> {
    list(node, |item| item.text().map(str::to_owned))
}

fn list(node: &Node<'_>, item: fn(&Node<'_>) -> Read<String>) -> Read<Vec<String>> {
    node.items()?.iter().map(item).collect()
}

fn flags(node: &Node<'_>) -> Read<Vec<String>> {
    let flags = list(node, names::flag)?;
    if flags.is_empty() { Err(node.error("this list must not be empty")) } else { Ok(flags) }
}

fn add_on(fields: &mut Fields<'_>) -> Read<AddOn> {
    let mut versions = Vec::new();
    for (own, kubernetes) in fields.or("versions", Vec::new(), Node::entries)? {
        versions.push((VersionRange::parse(own, &kubernetes)?, VersionRange::read(&kubernetes)?));
    }
    versions.sort();
    let minors_behind_max = fields.maybe("minorsBehindMax", |node| node.count(100))?;
    if versions.is_empty() == minors_behind_max.is_none() {
        return Err(fields.node().error("an add-on needs either `versions` or `minorsBehindMax`"));
    }

    let images = list(&fields.require("images")?, names::image)?;
    let charts = fields.or("charts", Vec::new(), |node| list(node, names::chart))?;
    if images.is_empty() && charts.is_empty() {
        return Err(fields.node().error("an add-on needs an entry in `images` or `charts`"));
    }

    Ok(AddOn {
        images,
        charts,
        has_chart_version: fields.or("hasChartVersion", false, Node::bool)?,
        is_tested: fields.or("tested", false, Node::bool)?,
        versions,
        minors_behind_max,
        bundled: fields.or("bundled", Vec::new(), Node::items)?.iter().map(bundled).collect::<Read<_>>()?,
    })
}

fn bundled(node: &Node<'_>) -> Read<Bundled> {
    let mut fields = node.fields()?;
    let platform = text(&mut fields, "platform")?;
    let kubernetes = VersionRange::read(&fields.require("kubernetes")?)?;
    let version = fields.require("version")?;
    fields.finish()?;

    let version = Version::find(version.value.str())
        .ok_or_else(|| version.error(r#"expected a version in quotes, such as "3.3""#))?;
    Ok(Bundled { platform, kubernetes, version })
}

fn regression(fields: &mut Fields<'_>, rule: &impl Fn(&Node<'_>) -> Read<FileRule>) -> Read<Regression> {
    Ok(Regression {
        versions: VersionRange::read(&fields.require("versions")?)?,
        fixed_in: text(fields, "fixedIn")?,
        effect: text(fields, "effect")?,
        resource: fields.or("resource", String::new(), names::resource)?,
        lacks_feature_gate: fields.text("lacksFeatureGate")?,
        repeats_on_rollback: fields.or("repeatsOnRollback", false, Node::bool)?,
        rule: fields.maybe("rule", |node| rule(node))?,
    })
}
