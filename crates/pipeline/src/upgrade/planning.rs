//! Which upgrade `rehearse` and `trial` test, and with which controllers.

use super::real::RealControlPlane;
use crate::config::Config;
use crate::failure::Failure;
use crate::files;
use crate::frontend::Frontend;
use rehearse::{Plan, Release, SmokeTest};
use report::{Basis, Chapter, Finding};
use scenario::simulation::RealControllerManager;
use schema::{ClusterVersion, KubernetesVersion};
use std::cell::RefCell;
use std::ops::Range;
use std::path::PathBuf;
use view::View;

const PLAN_BYTES_MAX: u64 = 4 << 20;
const SEEDS_MAX: u64 = 1000;

/// Which controllers run in a simulated upgrade.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Controllers {
    /// The real ones, which are built on first use.
    Real,
    /// The real ones if they are already built, and otherwise simulated ones.
    #[default]
    IfBuilt,
    Model,
}

impl Controllers {
    /// Returns the controller manager of a release. Adds to `notes` why a real one is not available.
    pub(crate) fn find(
        self,
        release: Release,
        frontend: &dyn Frontend,
        notes: &RefCell<Vec<String>>,
    ) -> Option<RealControllerManager> {
        match self {
            Self::Real => frontend.build_controllers(release, &mut notes.borrow_mut()),
            Self::IfBuilt => frontend.built_controllers(release),
            Self::Model => None,
        }
    }
}

/// The upgrade that the user asks for. The fields are the flags of the same names.
#[derive(Clone, Debug, Default)]
pub struct UpgradeOptions {
    pub to: Option<String>,
    pub from: Option<String>,
    pub platform: Option<String>,
    pub plan: Option<PathBuf>,
    pub emulate: bool,
    pub full_simulation: bool,
    pub controllers: Controllers,
    /// The shell command for the steps of a generated plan.
    pub command: Option<String>,
    /// The user's tests, which follow those of a generated plan.
    pub tests: Vec<SmokeTest>,
    pub seeds: Range<u64>,
    /// The directory with the binaries of a real control plane.
    pub binaries: Option<PathBuf>,
    /// Whether the user asks for a runbook, which needs the simulation.
    pub needs_runbook: bool,
}

/// The options with the plan file, which is read before the cluster so that a mistake in it is reported at once.
pub struct Upgrade {
    pub(crate) options: UpgradeOptions,
    pub(super) given: Option<Plan>,
}

impl Upgrade {
    pub fn read(options: UpgradeOptions, config: &Config) -> Result<Self, Failure> {
        if options.seeds.end - options.seeds.start > SEEDS_MAX {
            return Err(Failure::usage(format!("--seeds: too many seeds; the limit is {SEEDS_MAX}")));
        }

        let Some(path) = &options.plan else { return Ok(Self { options, given: None }) };

        let text = files::read(path, PLAN_BYTES_MAX)?;
        let plan = Plan::parse_with(&path.display().to_string(), &text, config.parameters.clone());
        Ok(Self { given: Some(plan.map_err(|error| Failure::usage(error.to_string()))?), options })
    }

    /// Returns whether an option changes the plan from the default, which is the next minor version.
    pub(crate) fn is_chosen(&self) -> bool {
        let UpgradeOptions { to, from, platform, plan, emulate, command, tests, .. } = &self.options;
        let adds_commands = command.is_some() || !tests.is_empty();

        to.is_some() || from.is_some() || platform.is_some() || plan.is_some() || *emulate || adds_commands
    }

    /// Returns how many simulations run at the same time.
    pub(crate) fn parallel_runs(&self) -> u64 {
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
        cores.min(self.options.seeds.end - self.options.seeds.start)
    }

    /// Prepares the test on real binaries, if the user asks for one.
    pub(crate) fn real_control_plane(
        &self,
        view: &View,
        has_change: bool,
    ) -> Result<Option<RealControlPlane>, Failure> {
        let Some(directory) = &self.options.binaries else { return Ok(None) };
        if has_change {
            return Err(Failure::usage("--control-plane real cannot test a chart or manifests")
                .hint("test the add-on and the real control plane in separate runs"));
        }

        let (from, to) = self.versions(view)?;
        RealControlPlane::prepare(directory, view, from.as_deref(), &to).map(Some)
    }

    /// Returns false for a finding of real binaries, if none of the chapters ran any.
    pub(crate) fn could_find(chapters: &[Chapter], earlier: &Finding) -> bool {
        earlier.basis != Some(Basis::RealBinaries) || rehearse::could_find(chapters, earlier)
    }

    /// Returns the starting version, if the user gave one, and the target version.
    pub(crate) fn versions(&self, view: &View) -> Result<(Option<String>, String), Failure> {
        let from = self.options.from.clone();
        let to = match (&self.given, &self.options.to) {
            (Some(plan), _) => return Ok((Some(plan.from.to_string()), plan.target().to_string())),
            (None, Some(to)) => to.clone(),
            (None, None) => Plan::next_version(view, from.as_deref()).map_err(refuse)?.to_string(),
        };
        Ok((from, to))
    }

    /// Returns the plan of the file, or generates one.
    pub(crate) fn plan(&self, view: &View, config: &Config) -> Result<Plan, Failure> {
        let plan = match &self.given {
            Some(plan) => plan.clone(),
            None => self.generated_plan(view, config)?,
        };
        Ok(Plan { simulates_every_pod: self.options.full_simulation, ..plan })
    }

    fn generated_plan(&self, view: &View, config: &Config) -> Result<Plan, Failure> {
        let mut parameters = config.parameters.clone();
        if let Some(platform) = &self.options.platform {
            parameters
                .set(rehearse::PLATFORM_PARAMETER, platform)
                .expect("the parameter exists, and is a text");
        }

        let (from, to) = self.versions(view)?;
        let mut plan = Plan::new(view, from.as_deref(), &to)
            .and_then(|plan| plan.with_parameters(view, parameters))
            .map_err(refuse)?;
        if self.options.emulate {
            plan = plan.emulating_on(view).map_err(refuse)?;
        }

        plan.tests.extend(self.options.tests.iter().cloned());
        Ok(match &self.options.command {
            Some(command) => plan.run_by(command),
            None => plan,
        })
    }

    /// Says where the simulation of a plan differs from what the user asked for.
    pub(crate) fn notes(&self, view: &View, plan: &Plan) -> Vec<String> {
        let mut notes = Vec::new();

        let from = plan.from;
        let is_replaced = |runs: &ClusterVersion| {
            runs.supported().is_none() && !Release::from(from.minor).is(&runs.to_string())
        };
        if let Some(runs) = rules::cluster_version(view).filter(is_replaced) {
            notes.push(format!(
                "the cluster runs Kubernetes {runs} and was simulated as {from}: no upgrade from {runs} was \
                 rehearsed"
            ));
        }
        if self.options.emulate && plan.from.minor < KubernetesVersion::V1_31 {
            let note = "--emulate has no effect on versions before 1.31, because kube-apiserver cannot \
                emulate those versions";
            notes.push(note.to_owned());
        } else if self.options.emulate
            && from.minor != plan.target().minor
            && plan.steps.iter().all(|step| step.emulate.is_none())
        {
            let note = "--emulate has no effect, because the provider of this control plane does not let you set \
                --emulated-version";
            notes.push(note.to_owned());
        }
        notes
    }
}

pub(crate) fn refuse(error: rehearse::PlanError) -> Failure {
    let failure = Failure::usage(error.to_string());
    match error {
        rehearse::PlanError::UnknownVersion => failure.hint(
            "set the cluster's current Kubernetes version with --from, or include the Nodes in the input",
        ),
        _ => failure,
    }
}
