//! Chapters 3 and 4: the next release of Kubernetes, rehearsed on the cluster, and the way back.

use crate::rehearse::{NODE_DRAIN, Plan, Say, rehearse};
use crate::shakedown::Shakedown;
use crate::simulation::{STAND_INS, concerned};
use crate::withstand::Managers;
use object::{Selector, Value};
use report::{Chapter, Finding, ObjectRef, Standing, Table};
use rules::Parameters;
use std::collections::BTreeSet;
use view::View;

const IDS: [&str; 2] = ["rehearse", "way-back"];

/// Rehearses the next release on a copy of a cluster, and walks back.
pub fn rehearse_next(view: &View, seed: u64, managers: Managers<'_>, say: Say<'_>) -> Vec<Chapter> {
    let without = |why: String| {
        let mut chapter = Chapter::new(IDS[0], "Chapter 3: Upgrade");
        chapter.skipped = Some(why);
        chapter.judge();
        vec![chapter]
    };
    let Some(from) = rules::release_of(view) else {
        return without("which release the cluster runs is not known, or it cannot be simulated".to_owned());
    };
    let Some(to) = from.next() else { return without(format!("no release after {from} is known yet")) };
    let plan = Plan::new(view, Some(&from.to_string()), &to.to_string());
    let chapters = plan.and_then(|plan| rehearse(view, &plan, seed..seed + 1, managers, say));
    let mut chapters = match chapters {
        Ok(chapters) => chapters,
        Err(why) => return without(why.to_string()),
    };
    let titles = [format!("Chapter 3: Upgrade to {to}"), format!("Chapter 4: The way back to {from}")];
    for ((chapter, id), title) in chapters.iter_mut().zip(IDS).zip(titles) {
        (chapter.id, chapter.title) = (id.to_owned(), title);
        // What is wrong with the cluster today stands in chapter 1.
        chapter.checks.retain(|check| check.name == "upgrade-readiness" || check.name == NODE_DRAIN);
        chapter.judge();
    }
    chapters
}

/// Removes what the chapters of a trial would repeat: the table of stand-ins, and the warning about a PDB that is also reported
/// as a blocked drain.
pub fn merge_repeats(view: &View, chapters: &mut [Chapter]) {
    let findings = chapters.iter().flat_map(|chapter| &chapter.findings);
    let blocking: Vec<ObjectRef> = findings
        .filter(|finding| finding.code == "UPGRADE_DRAIN_BLOCKED")
        .map(|finding| finding.object.clone())
        .collect();
    let is_repeated = |finding: &Finding| {
        let ObjectRef { namespace, name, .. } = &finding.object;
        let budget = view.get("poddisruptionbudgets.policy", namespace, name);
        let selector =
            budget.and_then(|budget| Selector::from_label_selector(&budget["spec"]["selector"]).ok());
        finding.code == "BUDGET_BLOCKS_DRAIN"
            && selector.is_some_and(|selector| {
                view.pods_matching(namespace, &selector)
                    .any(|pod| blocking.contains(&rules::workload_of(view, pod)))
            })
    };
    let mut shown: Vec<Table> = Vec::new();
    for chapter in chapters {
        chapter.tables.retain(|table| !shown.contains(table));
        shown.extend(chapter.tables.iter().filter(|table| table.title == STAND_INS).cloned());
        let mut has_changed = false;
        for check in &mut chapter.checks {
            for finding in check.findings.extract_if(.., |finding| is_repeated(finding)) {
                check.notes.push(format!("{}: reported as a blocked drain in chapter 3", finding.object));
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

/// Does the same on the shakedown's cluster. What follows there from a fault that was planted, or from the shop's running one
/// pod of something, is no surprise; whatever else is found counts.
pub fn rehearse_shakedown(
    shakedown: &Shakedown,
    seed: u64,
    managers: Managers<'_>,
    say: Say<'_>,
) -> Vec<Chapter> {
    let view = &shakedown.view;
    let results = rules::run_all(view, None, &Parameters::default(), &[]);
    let found = results.iter().flat_map(|result| &result.findings);
    let sick: BTreeSet<ObjectRef> = found.flat_map(|finding| concerned(view, finding)).collect();
    let is_planned = |object: &ObjectRef| {
        let service =
            view.get("services", &object.namespace, &object.name).filter(|_| object.kind == "Service");
        let selects = service.map(|service| Selector::from_map(&service["spec"]["selector"]));
        let behind = selects.iter().flat_map(|selector| view.pods_matching(&object.namespace, selector));
        let behind: Vec<&Value> = behind.collect();
        sick.contains(object)
            || behind.len() == 1
            || behind.iter().any(|pod| sick.contains(&rules::workload_of(view, pod)))
    };
    let mut chapters = rehearse_next(view, seed, managers, say);
    for chapter in &mut chapters {
        let (mut planned, mut own) = (0, 0);
        for finding in chapter.all_findings_mut() {
            if concerned(view, finding).iter().all(is_planned) {
                finding
                    .set_standing(Standing::Expected, "it follows from a planted fault, or from a lone pod");
                planned += 1;
            } else {
                own += 1;
            }
        }
        chapter.judge();
        if planned + own > 0 {
            chapter.headline = format!(
                "{planned} findings that follow from planted faults and lone pods, {own} to answer for"
            );
        }
    }
    chapters
}
