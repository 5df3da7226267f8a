//! What Seaworthy knows about Kubernetes versions, platforms and add-ons: the files in `upgrade-data/`, and those of the user.

use std::sync::LazyLock;

use object::Time;

use crate::rule_file::upgrade_data::version_range::Version;
use crate::rule_file::upgrade_data::{
    AddOn, AddOnChange, Change, ControlPlane, DataFile, Platform, Regression, RemovedFlags, RemovedLabel, Row,
};
use crate::rule_file::{Owners, RuleSet};

/// Kubernetes has three releases a year.
const RELEASE_CYCLE_MONTHS: u64 = 4;
const MONTH_SECONDS: u64 = 365 * 24 * 60 * 60 / 12;

macro_rules! files {
    ($($name:literal),*) => {
        [$((concat!($name, ".yaml"), include_str!(concat!("../../upgrade-data/", $name, ".yaml")))),*]
    };
}

static BUILT_IN: LazyLock<RuleSet> = LazyLock::new(|| {
    let mut all = RuleSet::default();
    for (name, text) in files![
        "add-on-changes/argo-cd",
        "add-on-changes/cert-manager",
        "add-on-changes/cilium",
        "add-on-changes/coredns",
        "add-on-changes/external-dns",
        "add-on-changes/external-secrets",
        "add-on-changes/ingress-nginx",
        "add-on-changes/istio",
        "add-on-changes/karpenter",
        "add-on-changes/longhorn",
        "add-on-changes/strimzi",
        "add-on-changes/traefik",
        "add-ons",
        "control-plane",
        "flags",
        "generated-flags",
        "node-replacement",
        "nodes",
        "objects",
        "platforms",
        "regressions",
        "storage",
        "workloads"
    ] {
        all.extend(
            RuleSet::parse_for(name, text, Owners::only(&super::CHECK))
                .unwrap_or_else(|error| panic!("built-in data is invalid: {error}")),
        );
    }
    all
});

/// The built-in rows and those of the user.
#[derive(Clone, Copy)]
pub struct UpgradeData<'a>(&'a RuleSet);

impl<'a> UpgradeData<'a> {
    pub fn of(user_rules: &'a RuleSet) -> Self {
        Self(user_rules)
    }

    /// Returns the user's rows, and then the built-in rows that have other names.
    fn rows<T: 'a>(self, of: fn(&DataFile) -> &[Row<T>]) -> Vec<&'a Row<T>> {
        let mut rows: Vec<&Row<T>> = self.0.upgrade_data().flat_map(of).collect();
        let is_new = |row: &&Row<T>| rows.iter().all(|own| own.name != row.name);
        let built_in: Vec<&Row<T>> = BUILT_IN.upgrade_data().flat_map(of).filter(is_new).collect();
        rows.extend(built_in);
        rows
    }

    pub(super) fn control_planes(self) -> Vec<&'a Row<ControlPlane>> {
        self.rows(|file| &file.control_planes)
    }

    pub fn platforms(self) -> Vec<&'a Row<Platform>> {
        self.rows(|file| &file.platforms)
    }

    pub(super) fn add_ons(self) -> Vec<&'a Row<AddOn>> {
        self.rows(|file| &file.add_ons)
    }

    pub(super) fn removed_flags(self) -> Vec<&'a Row<RemovedFlags>> {
        self.rows(|file| &file.removed_flags)
    }

    pub(super) fn changes(self) -> Vec<&'a Row<Change>> {
        self.rows(|file| &file.changes)
    }

    pub(super) fn add_on_changes(self) -> Vec<&'a Row<AddOnChange>> {
        self.rows(|file| &file.add_on_changes)
    }

    pub(super) fn removed_labels(self) -> Vec<&'a Row<RemovedLabel>> {
        self.rows(|file| &file.removed_labels)
    }

    pub(super) fn regressions(self) -> Vec<&'a Row<Regression>> {
        self.rows(|file| &file.regressions)
    }

    /// Returns the known regressions of a release such as `1.34.0`. A minor version alone has none.
    pub fn regressions_of(self, release: &str) -> Vec<&'a Row<Regression>> {
        let release = Version::find(release).filter(Version::has_patch);
        let mut rows = self.regressions();
        rows.retain(|row| release.as_ref().is_some_and(|release| row.facts.versions.contains(release)));
        rows
    }

    /// Returns the mistakes in the user's rows that one file alone does not reveal.
    pub(super) fn mistakes(self, view: &view::View) -> Vec<String> {
        let platforms: Vec<&str> = self.platforms().iter().map(|row| row.name.as_str()).collect();
        let add_ons: Vec<&str> = self.add_ons().iter().map(|row| row.name.as_str()).collect();
        let unknown = |place: &str, what: &str, name: &str, known: &[&str]| {
            (!known.contains(&name)).then(|| format!("{place}: {}", document::unknown(what, name, known)))
        };

        let mut errors = Vec::new();
        for file in self.0.upgrade_data() {
            for Change { platforms: names, rule, .. } in file.changes.iter().map(|row| &row.facts) {
                let place = format!("{}:{}", rule.file, rule.line);
                errors.extend(names.iter().filter_map(|name| unknown(&place, "platform", name, &platforms)));
            }

            for AddOnChange { add_on, rule, .. } in file.add_on_changes.iter().map(|row| &row.facts) {
                errors.extend(unknown(&format!("{}:{}", rule.file, rule.line), "add-on", add_on, &add_ons));
            }

            let of_labels = file
                .removed_labels
                .iter()
                .flat_map(|row| row.facts.platforms.iter().map(|name| (&row.name, name)));
            let of_add_ons = file
                .add_ons
                .iter()
                .flat_map(|row| row.facts.bundled.iter().map(|of| (&row.name, &of.platform)));
            for (row, name) in of_labels.chain(of_add_ons) {
                errors.extend(unknown(&format!("the row {row:?}"), "platform", name, &platforms));
            }

            errors.extend(file.rules().flat_map(|rule| rule.mistakes(view).errors));
        }
        errors
    }

    /// Returns the dates of the oldest and the newest source.
    fn dates(self) -> [&'a str; 2] {
        fn days<T>(rows: Vec<&Row<T>>) -> impl Iterator<Item = &str> {
            rows.into_iter().map(|row| row.checked.as_str())
        }
        let all = days(self.platforms()).chain(days(self.add_ons())).chain(days(self.removed_flags()));
        let all = all.chain(days(self.add_on_changes())).chain(days(self.removed_labels()));
        let all: Vec<&str> = all.chain(days(self.changes())).chain(days(self.regressions())).collect();
        [all.iter().min(), all.iter().max()].map(|day| day.copied().unwrap_or_default())
    }

    /// Says how old the data is.
    pub fn describe_age(self) -> String {
        let [oldest, newest] = self.dates();
        format!(
            "the data on platforms, add-ons and Kubernetes versions is from sources dated {oldest} to \
             {newest}"
        )
    }
}

/// Returns a notice if the built-in data is older than a release cycle. The user's rows do not make it any newer.
pub(super) fn outdated_at(now: Time) -> Option<String> {
    let no_rules = RuleSet::default();
    let [_, newest] = UpgradeData::of(&no_rules).dates();
    let months = now.since(Time::parse(&format!("{newest}T00:00:00Z")).ok()?).as_secs() / MONTH_SECONDS;

    (months >= RELEASE_CYCLE_MONTHS)
        .then(|| format!("the upgrade data is {months} months old ({newest}); update Seaworthy"))
}
