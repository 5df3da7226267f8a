//! The steps of a plan that upgrade an add-on from a chart or from manifests.

mod backup;
mod commands;
mod live;
mod manifests;
mod simulated;
mod tools;

pub(super) use simulated::headline;

use super::planning::{Upgrade, UpgradeOptions, refuse};
use crate::change::{Change, ChangeOptions};
use crate::config::Config;
use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::input::Input;
use crate::stages::Needs;
use rehearse::{AddOnChange, Plan, PlanError};
use std::path::{Path, PathBuf};
use view::View;

/// The changes of `--with` or of a plan file.
pub struct AddOns {
    /// One for each step that has `with`, in the order of the plan.
    changes: Vec<Change>,
    /// The flags, if the change comes from the command line.
    flags: Option<AddOnChange>,
}

impl AddOns {
    /// Reads the charts and the manifests, so that a mistake is reported before the cluster is read.
    pub fn read(flags: &ChangeOptions, upgrade: &Upgrade) -> Result<Self, Failure> {
        let Some(plan) = &upgrade.given else {
            let changes = Vec::from_iter(Change::read_step(flags)?);
            return Ok(Self { flags: (!changes.is_empty()).then(|| as_fields(flags)), changes });
        };

        Self::of_plan(plan, &flags.repository)
    }

    fn of_plan(plan: &Plan, repository: &source::RepositoryOptions) -> Result<Self, Failure> {
        let mut changes = Vec::new();
        for (at, fields) in steps_of(plan) {
            let change = Change::read_step(&as_flags(fields, repository)).map_err(|failure| {
                let message = format!("step {} of the upgrade plan: {}", at + 1, failure.message);
                Failure { message, ..failure }
                    .hint("the paths in a plan are relative to the working directory")
            })?;
            changes.extend(change.map(|change| change.in_step(at, fields.namespace.clone())));
        }
        Ok(Self { changes, flags: None })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    pub(super) fn add_needs(&self, needs: &mut Needs) {
        for change in &self.changes {
            change.add_needs(needs);
        }
    }

    /// Returns the plan of an upgrade. A change of the command line is its first step, and without `--to` its only one.
    pub(super) fn plan(
        &self,
        upgrade: &Upgrade,
        view: &View,
        config: &Config,
        input: &Input,
        frontend: &dyn Frontend,
    ) -> Result<Plan, Failure> {
        let Some(flags) = &self.flags else { return upgrade.plan(view, config) };

        let plan = match upgrade.options.to {
            Some(_) => upgrade.plan(view, config)?,
            None => without_steps(upgrade, view, config)?,
        };

        let (namespace, release) = self.changes[0].target(view, input, frontend)?;
        Ok(plan.starting_with(AddOnChange { release, namespace: Some(namespace), ..flags.clone() }))
    }

    /// Checks that a plan file can stand for the flags: it must not hold a secret, nor name a pipe.
    pub(super) fn check_printable(
        &self,
        view: &View,
        input: &Input,
        frontend: &dyn Frontend,
    ) -> Result<(), Failure> {
        let Some(flags) = &self.flags else { return Ok(()) };

        let is_lasting = |path: &Path| path.is_file() || path.is_dir() || path == Path::new("/dev/null");
        if let Some(path) = flags.with.iter().chain(&flags.values).find(|path| !is_lasting(Path::new(path))) {
            return Err(Failure::usage(format!("a plan cannot name {path}, which can be read only once"))
                .hint("save it in a file first"));
        }

        // Rendering finds the mistakes in the values, and shows which of them end up in a Secret.
        self.changes[0].render_accepted(view, input, frontend)?;
        match flags.set.iter().find_map(|argument| secret_key(argument)) {
            Some(key) => {
                Err(Failure::usage(format!("--set {key} may be a secret, which a plan must not contain"))
                    .hint("put it in a file, and pass that with --values"))
            }
            None => Ok(()),
        }
    }

    /// Returns the index of each step that has `with`, and its change.
    fn in_plan<'a>(&'a self, plan: &Plan) -> Vec<(usize, &'a Change)> {
        steps_of(plan).map(|(at, _)| at).zip(&self.changes).collect()
    }
}

fn steps_of(plan: &Plan) -> impl Iterator<Item = (usize, &AddOnChange)> {
    plan.steps.iter().enumerate().filter_map(|(at, step)| Some((at, step.change.as_ref()?)))
}

/// Returns a generated plan with its tests, for a cluster that keeps its version.
fn without_steps(upgrade: &Upgrade, view: &View, config: &Config) -> Result<Plan, Failure> {
    let runs = || rules::cluster_version(view).map(|version| version.to_string());
    let to = upgrade.options.from.clone().or_else(runs).ok_or_else(|| refuse(PlanError::UnknownVersion))?;

    let idle = Upgrade::read(UpgradeOptions { to: Some(to), ..upgrade.options.clone() }, config)?;
    Ok(Plan { steps: Vec::new(), ..idle.plan(view, config)? })
}

/// Returns the first key in an argument of `--set` whose value may be a secret.
fn secret_key(argument: &str) -> Option<&str> {
    let mut key = "";
    for part in argument.split(',') {
        // The items of a list have no key of their own.
        let value;
        (key, value) = part.split_once('=').unwrap_or((key, part));

        let is_switch = matches!(value, "" | "true" | "false" | "null");
        let name = key.rsplit('.').next().unwrap_or(key);
        if !is_switch && (redact::suggests_secret(name) || redact::text(value) != value) {
            return Some(key);
        }
    }
    None
}

fn as_fields(flags: &ChangeOptions) -> AddOnChange {
    let texts = |paths: &[PathBuf]| paths.iter().map(|path| path.display().to_string()).collect();
    AddOnChange {
        with: texts(&flags.paths),
        release: flags.release.clone(),
        namespace: None,
        values: texts(&flags.values),
        set: flags.set.clone(),
    }
}

fn as_flags(fields: &AddOnChange, repository: &source::RepositoryOptions) -> ChangeOptions {
    let paths = |texts: &[String]| texts.iter().map(PathBuf::from).collect();
    ChangeOptions {
        paths: paths(&fields.with),
        release: fields.release.clone(),
        values: paths(&fields.values),
        set: fields.set.clone(),
        repository: repository.clone(),
        server_dry_run: false,
    }
}
