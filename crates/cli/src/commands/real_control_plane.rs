//! `seaworthy rehearse --control-plane real`: the options, and the test on real binaries that follows the simulation.

use crate::console::Console;
use crate::failure::Failure;
use crate::runtime::block_on;
use clap::{Args, ValueEnum};
use real_control_plane::{Binaries, BinariesError, StartingVersion, Version};
use rehearse::Plan;
use report::{Chapter, Draft, Headline, Problem, ProblemKind};
use schema::KubernetesVersion;
use std::future::poll_fn;
use std::path::PathBuf;
use std::pin::pin;
use std::task::Poll;
use view::View;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ControlPlane {
    /// Only simulate the upgrade
    Model,
    /// Also run etcd, kube-apiserver and kube-controller-manager of each version on this machine
    Real,
}

#[derive(Args, Debug)]
pub(super) struct RealControlPlaneArgs {
    /// Choose whether the upgrade and the rollback are also tested on real Kubernetes binaries. With `real`, --controllers
    /// defaults to `model`
    #[arg(
        long,
        value_name = "KIND",
        default_value = "model",
        requires_if("real", "binaries"),
        help_heading = "Real control plane"
    )]
    control_plane: ControlPlane,

    /// Directory that has kube-apiserver and kube-controller-manager in DIR/VERSION/ or DIR/VERSION/bin/. etcd may also
    /// be on PATH
    #[arg(
        long,
        value_name = "DIR",
        conflicts_with_all = ["live", "plan_only", "emulate"],
        help_heading = "Real control plane"
    )]
    binaries: Option<PathBuf>,
}

/// A test whose binaries were found.
pub(super) struct RealControlPlane {
    binaries: Binaries,
    /// The starting or target version, if the simulator does not know it.
    not_simulated: Option<Version>,
}

pub(super) fn binaries_failure(error: BinariesError) -> Failure {
    let remedies = error.remedies().into_iter().map(|remedy| remedy.replace('\n', "\n  "));
    Failure::usage(error.to_string()).with_hints(remedies)
}

/// Runs a test on a local control plane. SIGINT and SIGTERM drop it, which stops its processes.
pub(super) fn until_interrupted<T>(test: impl Future<Output = T>) -> Result<T, Failure> {
    let result = block_on(async {
        let (mut interrupted, mut test) = (pin!(host::shutdown::requested()), pin!(test));
        poll_fn(|context| match interrupted.as_mut().poll(context) {
            Poll::Ready(()) => Poll::Ready(None),
            Poll::Pending => test.as_mut().poll(context).map(Some),
        })
        .await
    });
    result.ok_or_else(|| Failure::unchecked("the test was interrupted; the control plane was stopped"))
}

impl RealControlPlaneArgs {
    /// Finds the binaries, so that a missing one is reported before the simulation starts.
    pub(super) fn prepare(
        &self,
        view: &View,
        from: Option<&str>,
        to: Option<&str>,
        plan: Option<&Plan>,
    ) -> Result<Option<RealControlPlane>, Failure> {
        let Some(directory) = &self.binaries else { return Ok(None) };
        if self.control_plane != ControlPlane::Real {
            return Err(Failure::usage("--binaries is used only by a real control plane")
                .hint("add --control-plane real"));
        }
        let parse = |text: &str| text.parse::<Version>().map_err(|error| Failure::usage(error.to_string()));
        let last_step =
            plan.map(|plan| plan.steps.iter().map(|step| step.to).max().unwrap_or(plan.from).to_string());
        let to = parse(last_step.as_deref().or(to).unwrap_or_default())?;
        let from = match plan.map(|plan| plan.from.to_string()).as_deref().or(from) {
            Some(given) => StartingVersion::Given(parse(given)?),
            None => StartingVersion::detect(view).ok_or_else(|| {
                Failure::usage(rehearse::PlanError::UnknownVersion.to_string())
                    .hint("set the cluster's current Kubernetes version with --from")
            })?,
        };
        let binaries = Binaries::find(directory, from, to).map_err(binaries_failure)?;
        let is_unknown = |version: &Version| KubernetesVersion::from_minor(version.minor.into()).is_none();
        let not_simulated = [from.version(), to].into_iter().find(is_unknown);
        Ok(Some(RealControlPlane { binaries, not_simulated }))
    }
}

impl RealControlPlane {
    /// Returns whether the upgrade can be simulated too.
    pub(super) fn has_simulation(&self) -> bool {
        self.not_simulated.is_none()
    }

    /// Adds the chapters. Call it after the simulation: from now on, SIGINT and SIGTERM no longer end this process.
    pub(super) fn run(&self, view: &View, console: &Console, draft: &mut Draft) -> Result<(), Failure> {
        let bar = console.progress("real control plane");
        let progress = |step: &str| bar.set_message(step.to_owned());
        let result = until_interrupted(real_control_plane::rehearse(view, &self.binaries, &progress));
        bar.finish_and_clear();
        let result = result?;

        if let Some(version) = self.not_simulated {
            let mut simulation = Chapter::new("simulation", "Simulated upgrade");
            simulation.skipped = Some(format!(
                "the simulator does not know Kubernetes {version}, so the preflight checks, node drains and Service outages were not tested"
            ));
            draft.chapters.push(simulation);
        }
        match result {
            Ok(chapters) => draft.chapters.extend(chapters),
            Err(error) => draft.problems.push(Problem::new(
                ProblemKind::CouldNotLook,
                format!("the upgrade was not tested on a real control plane: {error}"),
            )),
        }
        draft.notes.extend(self.binaries.notes.iter().cloned());
        Ok(())
    }

    pub(super) fn headline(&self) -> Headline {
        let to = self.binaries.target();
        let passed = match self.not_simulated {
            None => format!("Upgrade to {to} passed in simulation and on a real control plane"),
            Some(_) => {
                format!("Control plane upgrade to {to} passed on real binaries; nodes were not tested")
            }
        };
        Headline::default().passed(passed).blocked(format!("Upgrade to {to}"))
    }
}
