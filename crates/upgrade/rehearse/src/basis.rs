//! Says how each finding of an upgrade test was established.

use crate::codes;
use report::{Basis, Chapter, Code, Finding};

/// The start of the IDs of the chapters about a real control plane.
const REAL_CONTROL_PLANE: &str = "real-control-plane";
/// The ID of the chapter about the upgrade of a live cluster.
const LIVE_UPGRADE: &str = "upgrade";
/// The findings that a simulated upgrade takes from the input, because they do not depend on how the simulation goes.
const LOOKED_UP: [Code; 3] =
    [codes::UPGRADE_POD_LOST, codes::UPGRADE_DATA_LOST, codes::UPGRADE_JOB_INTERRUPTED];

/// Sets the basis of each finding that has none.
pub fn set_basis(chapters: &mut [Chapter]) {
    for chapter in chapters {
        let of_chapter = basis_of(chapter);
        let of_checks = if of_chapter == Basis::RealBinaries { of_chapter } else { Basis::LookedUp };
        for finding in chapter.checks.iter_mut().flat_map(|check| &mut check.findings) {
            finding.basis.get_or_insert(of_checks);
        }
        for finding in &mut chapter.findings {
            let is_about_waiver = finding.code == rules::codes::WAIVER_EXPIRED;
            let basis = if is_about_waiver || of_chapter == Basis::Simulated && is_looked_up(finding) {
                Basis::LookedUp
            } else {
                of_chapter
            };
            finding.basis.get_or_insert(basis);
        }
    }
}

/// Returns whether the run that produced some chapters could have found a finding of an earlier run again.
pub fn could_find(chapters: &[Chapter], earlier: &Finding) -> bool {
    // The preflight checks are part of a simulated upgrade.
    let needed = earlier.basis.map(|basis| if basis == Basis::LookedUp { Basis::Simulated } else { basis });
    chapters.iter().any(|chapter| chapter.skipped.is_none() && Some(basis_of(chapter)) == needed)
}

fn basis_of(chapter: &Chapter) -> Basis {
    match chapter.id.as_str() {
        LIVE_UPGRADE => Basis::LiveCluster,
        id if id.starts_with(REAL_CONTROL_PLANE) => Basis::RealBinaries,
        _ => Basis::Simulated,
    }
}

fn is_looked_up(finding: &Finding) -> bool {
    let is_last_longhorn_replica =
        finding.code == codes::UPGRADE_DRAIN_BLOCKED && finding.object.kind == "Volume";
    LOOKED_UP.iter().any(|code| finding.code == *code) || is_last_longhorn_replica
}
