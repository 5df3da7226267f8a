//! The test on real binaries that follows the simulation.

use crate::failure::Failure;
use crate::frontend::{Frontend, until_interrupted};
use real_control_plane::{Binaries, BinariesError, StartingVersion, Version};
use rehearse::Release;
use report::claims::Event;
use report::{Chapter, Draft, Gap, GapKind, Headline, Problem, ProblemKind};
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
            // A control plane without kubelets starts no pod, so it settles no claim.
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
