//! Waives a finding that lists several workloads or Services only if each of them is waived.

use crate::stages::COLLECTIVE;
use report::{Chapter, Finding, Standing};
use std::collections::BTreeSet;

/// How many different reasons a waived finding shows.
const REASONS_MAX: usize = 3;

/// Returns a finding for each listed object, or none if the finding is not a list.
pub(crate) fn parts(finding: &Finding) -> Vec<Finding> {
    // The loss of a node is about that node. In the other lists, the object is only the first item.
    let is_list = COLLECTIVE.iter().any(|code| finding.code == *code)
        && finding.code != report::codes::LOSS_NOT_SURVIVED
        && finding.affected.iter().any(|object| *object != finding.object);
    if !is_list {
        return Vec::new();
    }

    let objects = finding.affected.iter().cloned();
    objects.map(|object| Finding::unregistered(finding.code.as_str(), finding.outcome, object, "")).collect()
}

/// Calls `waive` on the chapter with the parts of its lists added, and gives each list the standing of its parts.
pub(crate) fn waive_each<T>(chapter: &mut Chapter, waive: impl FnOnce(&mut Chapter) -> T) -> T {
    let own = chapter.findings.len();
    let lists: Vec<Vec<Finding>> =
        chapter.findings.iter().map(|it| if it.counts() { parts(it) } else { Vec::new() }).collect();
    let lengths: Vec<usize> = lists.iter().map(Vec::len).collect();
    chapter.findings.extend(lists.into_iter().flatten());

    let result = waive(chapter);

    let mut added = chapter.findings.split_off(own).into_iter();
    for (list, length) in chapter.findings.iter_mut().zip(lengths).filter(|(_, length)| *length > 0) {
        let reviewed: Vec<Finding> = added.by_ref().take(length).collect();

        if reviewed.iter().any(Finding::counts) {
            list.standing = Standing::Counted;
            list.standing_reason = None;
        } else {
            let reasons: BTreeSet<String> =
                reviewed.into_iter().filter_map(|it| it.standing_reason).collect();
            list.set_standing(Standing::Waived, report::first_items(reasons, REASONS_MAX).join("; "));
        }
    }

    // What remains are the findings about expired waivers.
    chapter.findings.extend(added);
    result
}
