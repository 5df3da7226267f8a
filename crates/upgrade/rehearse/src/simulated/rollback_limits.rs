//! Keeps a simulated rollback from passing where the real platform may not perform it.

use crate::runbook::is_launch_blocked;
use report::{Chapter, Finding, Gap, GapKind};
use rules::{NodePlatforms, Pauses, Pool};
use view::View;

pub(super) fn is_replacement_blocked(
    view: &View,
    platforms: &NodePlatforms<'_>,
    predicted: &[Finding],
) -> bool {
    let is_blocked = |pool: &Pool<'_>| {
        matches!(pool.pauses, Pauses::Lasting | Pauses::Invalid) || is_launch_blocked(view, pool)
    };

    predicted.iter().any(|finding| finding.code == rules::codes::UPGRADE_REPLACEMENT_BLOCKED)
        || platforms.pools().iter().any(is_blocked)
}

/// Keeps a rollback from passing, and leaves the decision to the upgrade.
pub(super) fn skip_rollback(chapter: &mut Chapter, part: &str, reason: &str) {
    let gap = Gap::new(GapKind::NotVerified, format!("rollback of {part}"), reason);
    chapter.gaps.push(gap.affecting_no_claim());
    chapter.skipped.get_or_insert_with(|| reason.to_owned());
}
