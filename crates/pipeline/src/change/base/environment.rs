//! Turns the units of one environment into the change to simulate.

use super::pairs::{Pair, is_plain};
use super::snapshot::Snapshot;
use super::{charts, dependents};
use crate::change::units::change_units;
use object::Value;
use report::{Finding, Gap, GapKind, ObjectRef, Outcome};
use source::repository::{Rendered, RenderedChart, Rendering, Unit};
use source::{Duplicate, LoadProblem, Origins};
use std::path::Path;
use trial::ChangeUnit;

/// An environment that differs from the base.
pub(crate) struct Environment {
    pub(crate) name: String,
    /// Its Secrets still have their values.
    pub(crate) change: trial::Change,
    pub(crate) origins: Origins,
    /// The objects of the directories `crds/` in the base, which an upgrade leaves as they are.
    pub(super) old_crds: Vec<Value>,
}

/// The units of an environment in both revisions.
pub(super) struct Units<'a> {
    pub(super) pairs: &'a [Pair],
    pub(super) snapshot: &'a Snapshot,
    /// The namespace of the units that name none.
    pub(super) namespace: &'a str,
}

impl Units<'_> {
    /// Returns `None` if there is nothing to test or report.
    pub(super) fn compare(&self, name: &str) -> Option<Environment> {
        let mut change = trial::Change::new(host::clock::now());
        let mut context = Vec::new();

        for pair in self.pairs {
            if !super::is_touched(pair, self.snapshot) {
                context.extend(&pair.new);
                continue;
            }

            charts::compare(pair, self.snapshot, &mut change);

            let is_usable = match &pair.new {
                Some(new) => self.check_files(pair.old.as_ref(), new, &mut change),
                None => self.check_removal(pair.unit(), &mut change),
            };
            if !is_usable {
                // What cannot be rendered is not applied, so its old objects stay.
                context.extend(&pair.old);
            } else if pair.deploys_the_same() == Some(true) {
                context.extend(&pair.new);
            } else {
                change.gaps.extend(pair.new.iter().flat_map(source::repository_gaps));
                change.units.extend(self.to_apply(pair));
            }
        }

        if self.pairs.iter().any(|pair| is_plain(pair.unit()) && super::is_touched(pair, self.snapshot)) {
            let old = all_plain(self.pairs.iter().flat_map(|pair| &pair.old));
            change.findings.extend(self.new_duplicates(Some(&old), &all_plain(self.current())));
        }
        if change.units.is_empty() && change.findings.is_empty() && change.gaps.is_empty() {
            return None;
        }

        change.context = context.into_iter().flat_map(|unit| change_units(unit, self.namespace)).collect();

        let current: Vec<&Unit> = self.current().collect();
        let deployers = dependents::remote_deployers(&current);
        change.context.extend((!deployers.is_empty()).then(|| ChangeUnit::new(deployers, self.namespace)));
        change.gaps.extend(dependents::unverified_removals(&change.units, &current));

        let origins = Origins::of_change(&self.snapshot.work_tree, self.current(), &self.snapshot.edited);

        let old = self.pairs.iter().flat_map(|pair| &pair.old).flat_map(Unit::objects);
        let old_crds = old.filter(|it| it.is_in_crds).map(|it| it.object.clone()).collect();
        Some(Environment { name: name.to_owned(), change, origins, old_crds })
    }

    /// Returns the chart, if the environment is one chart that stands alone.
    pub(super) fn chart(&self) -> Option<&RenderedChart> {
        let [Pair { new: Some(unit), .. }] = self.pairs else { return None };
        unit.charts().first().filter(|_| super::is_lone_chart(unit)).map(|chart| &**chart)
    }

    fn current(&self) -> impl Iterator<Item = &Unit> {
        self.pairs.iter().filter_map(|pair| pair.new.as_ref())
    }

    /// Reports what is newly wrong with the files of a unit. Returns whether its objects can be applied.
    fn check_files(&self, old: Option<&Unit>, new: &Unit, change: &mut trial::Change) -> bool {
        let work_tree = &self.snapshot.work_tree;

        let rendered = match &new.rendering {
            Rendering::Done(rendered) => rendered,
            Rendering::Failed(problem) => {
                // A new chart or Kustomize base may be incomplete on purpose.
                if old.map_or(new.declared_by.is_some(), is_rendered) {
                    change.findings.push(not_rendered(new, problem, work_tree));
                } else {
                    change.gaps.push(Gap::new(GapKind::Unreadable, new.shown_name(), problem.to_string()));
                }
                return false;
            }
            Rendering::Unknown(_) | Rendering::Skipped => {
                change.gaps.extend(source::repository_gaps(new));
                return false;
            }
        };

        if old.is_some_and(|old| !is_rendered(old)) {
            let cause = match old.map(|old| &old.rendering) {
                Some(Rendering::Failed(problem)) => problem.to_string(),
                Some(Rendering::Unknown(reason)) => reason.clone(),
                _ => "it was not rendered".to_owned(),
            };
            let reason = format!("the change was tested as a first installation: {cause}");
            change.gaps.push(Gap::new(
                GapKind::NotVerified,
                format!("{} in the base", new.shown_name()),
                reason,
            ));
        }

        if !is_plain(new) {
            change.findings.extend(self.new_duplicates(old, new));
        }

        let mut is_usable = true;
        for problem in &rendered.problems {
            let file = new.inputs.iter().find(|file| Path::new(&problem.file).ends_with(file));
            if file.is_some_and(|file| !self.snapshot.has_changed(file)) {
                continue;
            }

            let is_alike =
                |known: &LoadProblem| file.is_none_or(|file| Path::new(&known.file).ends_with(file));
            if old.is_some_and(|old| problems_of(old).iter().any(is_alike)) {
                change.gaps.push(Gap::new(GapKind::Unreadable, &problem.file, &problem.message));
            } else {
                change.findings.push(not_rendered(new, problem, work_tree));
                is_usable = false;
            }
        }
        is_usable
    }

    fn new_duplicates(&self, old: Option<&Unit>, new: &Unit) -> Vec<Finding> {
        let known = old.map(|old| Duplicate::in_unit(&self.snapshot.root, old)).unwrap_or_default();

        let mut duplicates = Duplicate::in_unit(&self.snapshot.work_tree, new);
        duplicates.retain(|duplicate| !known.iter().any(|known| known.is_same(duplicate)));
        crate::repository::duplicate_findings(&duplicates)
    }

    /// Returns whether the removal of a unit can be simulated, and records a gap otherwise.
    fn check_removal(&self, old: &Unit, change: &mut trial::Change) -> bool {
        let may_declare = |unit: &Unit| {
            let has_file = old.declared_in.as_ref().is_some_and(|file| unit.inputs.contains(file));
            let is_whole = is_rendered(unit) && problems_of(unit).is_empty();
            !is_whole && has_file
        };
        let is_newly_broken = |pair: &Pair| {
            pair.old.as_ref().is_some_and(is_rendered)
                && pair.new.as_ref().is_some_and(|new| !is_rendered(new))
        };

        // A unit that cannot be rendered hides those that it declares, and has a finding or gap of its own.
        if old.declared_by.is_some() && self.pairs.iter().any(is_newly_broken) {
            return false;
        }

        let is_declared_without_pruning = |unit: &Unit| {
            !unit.prunes && unit.objects().iter().any(|it| Some(ObjectRef::of(&it.object)) == old.declared_by)
        };
        let reason = if self.current().any(may_declare) {
            "the files that declared it cannot be rendered"
        } else if !is_rendered(old) {
            "it was removed, and its objects are unknown because it cannot be rendered"
        } else if self.current().next().is_none()
            || self.pairs.iter().flat_map(|pair| &pair.old).any(is_declared_without_pruning)
        {
            "it was removed, but nothing in the repository deletes its objects"
        } else {
            return true;
        };
        change.gaps.push(Gap::new(GapKind::NotSimulated, old.shown_name(), reason));
        false
    }

    fn to_apply(&self, pair: &Pair) -> Vec<ChangeUnit> {
        let convert = |unit: &Option<Unit>| {
            unit.as_ref().map(|unit| change_units(unit, self.namespace)).unwrap_or_default()
        };
        let mut old = convert(&pair.old).into_iter();
        let mut units = convert(&pair.new);

        for unit in &mut units {
            let previous = old.next();
            unit.previous_namespace = previous.as_ref().map(|previous| previous.namespace.clone());
            unit.previous = Some(previous.map(|previous| previous.manifests).unwrap_or_default());
        }
        for mut removed in old {
            removed.previous = Some(std::mem::take(&mut removed.manifests));
            units.push(removed);
        }
        units
    }
}

/// Joins the plain directories, as `kubectl apply --recursive` does. Applications that share a namespace often each define it.
fn all_plain<'a>(units: impl Iterator<Item = &'a Unit>) -> Unit {
    let objects = units.filter(|unit| is_plain(unit)).flat_map(Unit::objects);
    let objects = objects.filter(|it| it.object["kind"] != "Namespace").cloned().collect();

    Unit { rendering: Rendering::Done(Rendered { objects, ..Rendered::default() }), ..Unit::default() }
}

fn is_rendered(unit: &Unit) -> bool {
    matches!(unit.rendering, Rendering::Done(_))
}

fn problems_of(unit: &Unit) -> &[LoadProblem] {
    match &unit.rendering {
        Rendering::Done(rendered) => &rendered.problems,
        _ => &[],
    }
}

fn not_rendered(unit: &Unit, problem: &LoadProblem, root: &Path) -> Finding {
    let object = unit.declared_by.clone().unwrap_or_else(|| ObjectRef::new("", "Directory", "", &unit.name));
    let title = format!("cannot be rendered: {problem}");

    let mut finding = Finding::new(trial::codes::ARRIVAL_NOT_RENDERED, Outcome::Fail, object, title)
        .about([unit.name.as_str(), problem.file.as_str()])
        .because("the deployment stops at this error");
    finding.location = source::location(&root.join(&problem.file), problem.line.unwrap_or(1));
    if problem.line.is_none() {
        finding.field_location = source::location_in_error(&problem.message, root, &unit.inputs);
    }

    let remedy =
        format!("correct {}", finding.field_location.as_ref().map_or(&problem.file, |named| &named.file));
    finding.remedy(remedy)
}
