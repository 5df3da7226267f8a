//! The test on real binaries that follows the simulation.

use crate::failure::Failure;
use crate::frontend::{Frontend, until_interrupted};
use real_control_plane::{Binaries, BinariesError, StartingVersion, Version};
use rehearse::Release;
use report::claims::{ClaimResult, Event};
use report::{Chapter, Draft, Gap, GapKind, Headline, Outcome, Problem, ProblemKind};
use std::path::Path;
use view::View;

/// A test whose binaries were found.
pub(crate) struct RealControlPlane {
    binaries: Binaries,
    /// The starting or target version, if it is too far from those that the simulator knows.
    not_simulated: Option<Version>,
    /// Whether the simulator has the APIs of both versions.
    has_known_apis: bool,
}

pub fn binaries_failure(error: BinariesError) -> Failure {
    let remedies = error.remedies().into_iter().map(|remedy| remedy.replace('\n', "\n  "));
    Failure::usage(error.to_string()).with_hints(remedies)
}

impl RealControlPlane {
    /// Finds the binaries, so that a missing one is reported before the simulation starts.
    pub(crate) fn prepare(
        directory: &Path,
        view: &View,
        from: Option<&str>,
        to: &str,
    ) -> Result<Self, Failure> {
        let parse = |text: &str| text.parse::<Version>().map_err(|error| Failure::usage(error.to_string()));
        let to = parse(to)?;
        let from = match from {
            Some(given) => StartingVersion::Given(parse(given)?),
            None => StartingVersion::detect(view).ok_or_else(|| {
                Failure::usage(rehearse::PlanError::UnknownVersion.to_string())
                    .hint("set the cluster's current Kubernetes version with --from")
            })?,
        };
        let binaries = Binaries::find(directory, from, to).map_err(binaries_failure)?;

        let versions = [from.version(), to];
        let release = |version: &Version| Release::parse(&version.to_string()).ok();
        let not_simulated = versions.into_iter().find(|version| release(version).is_none());
        let has_known_apis =
            versions.iter().all(|version| release(version).is_some_and(|it| it.minor.is_known()));
        Ok(Self { binaries, not_simulated, has_known_apis })
    }

    /// Returns whether the upgrade can be simulated too.
    pub(crate) fn has_simulation(&self) -> bool {
        self.not_simulated.is_none()
    }

    /// Adds the chapters. Call it after the simulation: from now on, SIGINT and SIGTERM no longer end this process.
    pub(crate) fn run(&self, view: &View, frontend: &dyn Frontend, draft: &mut Draft) -> Result<(), Failure> {
        let bar = frontend.progress("real control plane");
        let progress = |step: &str| bar.set_message(step.to_owned());
        let result =
            until_interrupted(frontend, real_control_plane::rehearse(view, &self.binaries, &progress));
        bar.finish_and_clear();
        let result = result?;

        if let Some(version) = self.not_simulated {
            // A control plane without kubelets starts no pod, so it proves no claim.
            let claims = scenario::simulation::claims::list(Event::Upgrade, view);
            let mut simulation = Chapter::of_claims("simulation", "Simulated upgrade", claims);
            simulation.skipped = Some(format!(
                "the simulator does not know Kubernetes {version}, so the preflight checks, node drains and \
                 Service outages were not tested"
            ));
            let reason = format!("the simulator does not know Kubernetes {version}");
            simulation.gaps.push(Gap::new(GapKind::NotSimulated, "node drains", reason));
            draft.chapters.push(simulation);
        }
        match result {
            Ok(mut chapters) => {
                rehearse::set_basis(&mut chapters);
                record_failures(&mut draft.chapters, &chapters, view);
                draft.chapters.extend(chapters);
            }
            Err(error) => draft.problems.push(Problem::new(
                ProblemKind::CouldNotLook,
                format!("the upgrade was not tested on a real control plane: {error}"),
            )),
        }
        draft.notes.extend(self.binaries.notes.iter().cloned());
        Ok(())
    }

    pub(crate) fn headline(&self) -> Headline {
        let to = self.binaries.target();
        let passed = match self.not_simulated {
            None if self.has_known_apis => {
                format!("Upgrade to {to} passed in simulation and on a real control plane")
            }
            None => format!(
                "Upgrade to {to} passed on a real control plane; the simulation used another version's API"
            ),
            Some(_) => {
                format!("Control plane upgrade to {to} passed on real binaries; nodes were not tested")
            }
        };
        Headline::default().passed(passed).blocked(format!("Upgrade to {to}"))
    }
}

/// Adds the failures on real binaries to the claims of the last simulated upgrade, which must not say that their workloads stay up.
fn record_failures(simulated: &mut [Chapter], real: &[Chapter], view: &View) {
    let mut all = simulated.iter_mut().filter_map(|chapter| chapter.claims.as_mut());
    let Some(claims) = all.rfind(|claims| claims.event == Event::Upgrade) else { return };

    for finding in real.iter().flat_map(|chapter| &chapter.findings).filter(|it| it.outcome == Outcome::Fail)
    {
        for object in scenario::simulation::affected_objects(view, finding) {
            if let Some(claim) = claims.get_mut(&object) {
                claim.violate(ClaimResult::Fails, &finding.title, Some(finding));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use report::claims::{Claim, Claims};
    use report::{Examined, Finding, ObjectRef};

    #[test]
    fn a_failure_on_real_binaries_violates_only_the_claim_of_its_workload() {
        let [db, web] = ["db", "web"].map(|name| ObjectRef::new("apps/v1", "StatefulSet", "shop", name));
        let mut simulated =
            [Chapter::of_claims("rehearse", "Upgrade", Claims::new(Event::Upgrade, [db.clone(), web]))];

        let mut real = Chapter::new("real", "Real control plane", Examined::NOTHING);
        real.findings.push(Finding::new(
            rehearse::codes::UPGRADE_RESTARTS_PODS,
            Outcome::Fail,
            db,
            "restarts",
        ));
        record_failures(&mut simulated, &[real], &View::from_objects([], object::Time::default()));

        let results: Vec<_> = simulated[0].claims.iter().flat_map(Claims::iter).map(Claim::result).collect();
        assert_eq!(results, [Some(ClaimResult::Fails), None]);
    }
}
