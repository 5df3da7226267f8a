//! Chapters 3 and 4: the upgrade to the next minor version, and its rollback.

use object::Selector;
use rehearse::{CONTROL_PLANE_UPGRADE, NODE_DRAIN, Plan, PlanError, Progress, rehearse_copy};
use report::claims::Event;
use report::runbook::Runbook;
use report::{Chapter, Finding, Gap, GapKind, Note, ObjectRef, Outcome, Table};
use rules::Parameters;
use scenario::InitialState;
use scenario::simulation::{ControllerManagerLookup, STAND_INS, claims};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use view::View;

const TITLE: &str = "Upgrade";
const IDS: [&str; 2] = ["rehearse", "way-back"];

/// The upgrade test of a trial.
#[derive(Clone, Copy)]
pub struct UpgradeTest<'a> {
    pub view: &'a View,
    pub copy: &'a InitialState,
    pub seeds: &'a Range<u64>,
    /// The kubeconfig context for the commands of the runbook.
    pub context: Option<&'a str>,
    pub managers: ControllerManagerLookup<'a>,
    pub progress: Progress<'a>,
}

impl UpgradeTest<'_> {
    /// Rehearses the next minor version and its rollback.
    pub fn next_version(
        self,
        parameters: &Parameters,
        simulates_every_pod: bool,
    ) -> (Vec<Chapter>, Option<Runbook>) {
        let view = self.view;
        let to = match Plan::next_version(view, None) {
            Ok(to) => to,
            Err(error) => return (vec![skipped(view, error.to_string())], None),
        };

        let plan = Plan::new(view, None, &to.to_string())
            .and_then(|plan| plan.with_parameters(view, parameters.clone()));
        match plan.and_then(|plan| self.run(&Plan { simulates_every_pod, ..plan })) {
            Ok((chapters, runbook)) => (chapters, Some(runbook)),
            Err(error) => (vec![failed(view, &error)], None),
        }
    }

    /// Rehearses a plan and its rollback.
    pub fn run(self, plan: &Plan) -> Result<(Vec<Chapter>, Runbook), PlanError> {
        let rehearsed =
            rehearse_copy(self.view, self.copy, plan, self.seeds.clone(), self.managers, self.progress)?;
        let (mut chapters, runbook) = rehearsed.with_runbook(self.view, plan, self.context)?;

        // The first upgrade and its rollback have IDs that do not depend on the version.
        let to = plan.steps.first().map_or(plan.from, |step| step.to);
        for (at, chapter) in chapters.iter_mut().enumerate() {
            if at == 0 {
                chapter.id = IDS[0].to_owned();
                chapter.title = format!("{TITLE} to {to}");
                chapter.checks.retain(|check| plan.parameters.rules().rule(&check.name).is_none());
                remove_health_checks(chapter);
                if runbook.steps.is_empty() {
                    chapter.skipped = Some("there is nothing to upgrade".to_owned());
                }
            } else if chapter.id == format!("back-from-{}", to.minor) {
                chapter.id = IDS[1].to_owned();
                chapter.title = format!("Rollback to {}", plan.from.minor);
            }
        }
        Ok((chapters, runbook))
    }
}

/// Removes the preflight checks whose findings the health chapter has too, and names their codes in the headline.
fn remove_health_checks(chapter: &mut Chapter) {
    let own = ["upgrade-readiness", NODE_DRAIN, CONTROL_PLANE_UPGRADE];
    let repeated = chapter.checks.extract_if(.., |check| !own.contains(&check.name.as_str()));
    let repeated: Vec<Finding> = repeated.flat_map(|check| check.findings).collect();
    let codes: BTreeSet<&str> = repeated.iter().map(|finding| finding.code.as_str()).collect();

    chapter.judge();
    if let Some(claims) = chapter.claims.as_mut().filter(|_| !codes.is_empty()) {
        let codes = codes.into_iter().collect::<Vec<_>>().join(", ");
        claims.remarks.push(format!("before the upgrade, also fix {codes} (listed under Health)"));
    }

    // `rehearse` would fail here, so the section must not pass.
    if chapter.outcome == Outcome::Pass && repeated.iter().any(|finding| finding.outcome == Outcome::Fail) {
        chapter.skipped = Some("a failure under Health blocks the upgrade".to_owned());
        chapter.judge();
    }
}

fn not_simulated(view: &View, reason: &str) -> Chapter {
    let mut chapter = Chapter::of_claims(IDS[0], TITLE, claims::list(Event::Upgrade, view));
    chapter.gaps.push(Gap::new(GapKind::NotSimulated, "the upgrade", reason));
    chapter
}

fn skipped(view: &View, reason: String) -> Chapter {
    let mut chapter = not_simulated(view, &reason);
    chapter.skipped = Some(reason);
    chapter.judge();
    chapter
}

fn failed(view: &View, error: &PlanError) -> Chapter {
    let mut chapter = not_simulated(view, &error.to_string());
    chapter.errors.push(error.to_string());
    chapter.judge();
    chapter
}

/// Removes what the chapters of a trial would repeat: the table of stand-ins, and the warning about a PDB that is also reported
/// as a blocked drain.
pub fn merge_repeats(view: &View, chapters: &mut [Chapter]) {
    let workloads_of = |budget: &ObjectRef| -> Vec<ObjectRef> {
        let found = view.get("poddisruptionbudgets.policy", &budget.namespace, &budget.name);
        let selector = found.and_then(|found| Selector::from_label_selector(&found["spec"]["selector"]).ok());
        let pods = selector.iter().flat_map(|selector| view.pods_matching(&budget.namespace, selector));
        pods.map(|pod| rules::workload_of(view, pod)).collect()
    };

    // Overlapping PDBs are a failure by themselves, so they stay, as the cause of the blocked drain.
    let mut overlaps = BTreeMap::new();
    for finding in chapters
        .iter()
        .flat_map(Chapter::unranked_findings)
        .filter(|finding| finding.code == rules::codes::BUDGETS_OVERLAP)
    {
        overlaps.extend(
            workloads_of(&finding.object).into_iter().map(|workload| (workload, finding.identity.clone())),
        );
    }

    let mut blocking = BTreeSet::new();
    for finding in chapters
        .iter_mut()
        .flat_map(|chapter| &mut chapter.findings)
        .filter(|finding| finding.code == rehearse::codes::UPGRADE_DRAIN_BLOCKED)
    {
        finding.caused_by = overlaps.get(&finding.object).cloned();
        blocking.insert(finding.object.clone());
    }
    let is_repeated = |finding: &Finding| {
        finding.code == rules::codes::BUDGET_BLOCKS_DRAIN
            && workloads_of(&finding.object).iter().any(|workload| blocking.contains(workload))
    };

    let mut shown: Vec<Table> = Vec::new();
    for chapter in chapters {
        chapter.tables.retain(|table| !shown.contains(table));
        shown.extend(chapter.tables.iter().filter(|table| table.title == STAND_INS).cloned());
        let mut has_changed = false;
        for check in &mut chapter.checks {
            for finding in check.findings.extract_if(.., |finding| is_repeated(finding)) {
                let text = format!("{}: reported as UPGRADE_DRAIN_BLOCKED under Upgrade", finding.object);
                check.notes.push(Note::about([finding.object], text));
                has_changed = true;
            }
        }
        if has_changed {
            let counted = Chapter::of_checks(&chapter.id, &chapter.title, chapter.checks.clone());
            chapter.headline = counted.headline;
        }
        chapter.judge();
    }
}
