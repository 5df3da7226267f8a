//! Labels the upgrade from or to a version that the simulator does not know.
//!
//! Drains hardly depend on the version, and the preflight checks need only its number. The control plane steps run with the
//! nearest known API on both sides, so they prove nothing, and a rollback is not simulated at all.

use crate::Release;
use crate::codes;
use report::{Chapter, Finding, Gap, GapKind, ObjectRef, Outcome};
use scenario::simulation;

/// The name under which a control plane upgrade that was not rehearsed is reported.
pub const CONTROL_PLANE_UPGRADE: &str = "control-plane-upgrade";

/// Keeps the chapter of an upgrade from passing if one of its versions is not known.
pub(super) fn label(chapter: &mut Chapter, from: Release, to: Release) {
    let Some(unknown) = [to, from].into_iter().find(|release| !release.minor.is_known()) else { return };
    let reason = format!("Kubernetes {} was simulated with the API of {}", unknown.minor, unknown.api());

    let entry = simulation::check_entry(CONTROL_PLANE_UPGRADE, "the control plane upgrade restarts no pods");
    chapter.checks.push(entry.with_skipped(&reason));
    super::claims::remark(chapter, reason);

    let advice = format!("only --control-plane real tests {}", unknown.minor);
    let subject = format!("control plane upgrade to {}", to.minor);
    chapter.gaps.push(Gap::new(GapKind::NotSimulated, subject, advice));

    let object = ObjectRef::new("", "Kubernetes", "", &to.minor.to_string());
    let title = format!(
        "the control plane upgrade and its rollback were not simulated, because the simulator does not know {}",
        unknown.minor
    );
    let finding = Finding::new(codes::UPGRADE_STEP_NOT_SIMULATED, Outcome::Warn, object, title)
        .because("only the preflight checks and the node drains say something about this upgrade")
        .remedy("test the binaries of both versions with seaworthy rehearse --control-plane real");
    chapter.findings.push(finding);
}
