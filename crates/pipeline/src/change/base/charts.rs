//! Compares the charts of a unit in both revisions, for what their objects do not show.

use super::pairs::Pair;
use super::snapshot::Snapshot;
use crate::change::chart::{Comparison, lookup_gap};
use object::Value;
use report::{Finding, Gap, GapKind};
use source::Origins;
use source::repository::{OpenChart, RenderedChart, Tool, Unit};

/// A chart in one revision.
struct Version<'a> {
    rendered: &'a RenderedChart,
    open: OpenChart,
}

impl<'a> Version<'a> {
    fn open(rendered: &'a RenderedChart) -> Option<Self> {
        Some(Self { rendered, open: rendered.open()? })
    }

    fn name(&self) -> &str {
        self.open.contents.metadata["name"].str()
    }

    fn is_same(&self, other: &Self) -> bool {
        self.open.contents == other.open.contents
            && self.open.input.merged_values() == other.open.input.merged_values()
    }

    fn findings_since(&self, old: &Self) -> Vec<Finding> {
        let old_objects: Vec<Value> = old.rendered.objects.iter().map(|it| it.object.clone()).collect();

        let comparison = Comparison {
            input: &self.open.input,
            old: &old.open.contents,
            new: &self.open.contents,
            old_objects: &old_objects,
            new_objects: &self.rendered.objects,
        };
        comparison.findings()
    }
}

pub(super) fn compare(pair: &Pair, snapshot: &Snapshot, change: &mut trial::Change) {
    let Some(unit) = pair.new.as_ref().filter(|unit| !unit.charts().is_empty()) else { return };
    let (Some(old_charts), Some(new_charts)) = (open_all(pair.old.as_ref()), open_all(Some(unit))) else {
        change.gaps.push(Gap::new(
            GapKind::Unreadable,
            unit.shown_name(),
            "its chart could not be read again",
        ));
        return;
    };

    let deploys_the_same = pair.deploys_the_same() == Some(true);

    // An encrypted file may have new values that Helm was not given.
    let mut values_files = unit.values_files.iter().filter(|file| unit.declared_in.as_ref() != Some(*file));
    let has_edited_values = values_files.any(|file| snapshot.has_changed(file));

    for new in &new_charts {
        // An Application may have several charts.
        let is_only = old_charts.len() == 1 && new_charts.len() == 1;
        let old = old_charts.iter().find(|old| {
            is_only || old.name() == new.name() && old.rendered.release() == new.rendered.release()
        });

        match old {
            Some(old) if !deploys_the_same => {
                change.findings.extend(located(new.findings_since(old), unit, snapshot))
            }
            Some(old) if new.is_same(old) && !has_edited_values => continue,
            // The edit may take effect only with the values that are unknown.
            Some(_) => change.gaps.extend(source::repository_gaps(unit)),
            None => {}
        }

        // With Argo CD, `lookup` never finds anything.
        if unit.tool == Tool::Helm && new.open.contents.uses_lookup(&new.open.input.merged_values()) {
            change.gaps.push(lookup_gap(unit.shown_name()));
        }
    }
}

fn open_all(unit: Option<&Unit>) -> Option<Vec<Version<'_>>> {
    unit.into_iter().flat_map(Unit::charts).map(|chart| Version::open(chart)).collect()
}

/// A release is not among the objects of its environment, so only its own unit leads to its values.
fn located(findings: Vec<Finding>, unit: &Unit, snapshot: &Snapshot) -> Vec<Finding> {
    let mut chapter = super::without_simulation(String::new());
    chapter.findings = findings;

    Origins::of_units(&snapshot.work_tree, [unit]).locate(std::slice::from_mut(&mut chapter));
    chapter.findings
}
