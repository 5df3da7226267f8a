//! Turns the charts and manifests of a plan into the commands of a live upgrade or rollback.

use super::AddOns;
use super::backup::Backup;
use super::commands::Helm;
use super::manifests::Manifests;
use super::tools::Tools;
use crate::failure::Failure;
use crate::stages::Cluster;
use crate::upgrade::LiveUpgrade;
use kubeclient::ClientConfig;
use object::{ObjectExt, Value, value};
use rehearse::{Direction, Plan};
use report::ObjectRef;
use std::path::PathBuf;
use view::View;

/// How many objects a note names.
const NAMED_MAX: usize = 20;

/// What the commands of the steps need while they run.
pub(in crate::upgrade) struct LiveAddOns {
    tools: Tools,
    backup: Backup,
    direction: Direction,
    /// The CRDs, PVCs and other objects with data that Helm will delete.
    deleted: Vec<ObjectRef>,
    /// Those that manifests have created, and that the rollback keeps.
    kept: Vec<ObjectRef>,
}

impl LiveUpgrade {
    /// Gives each step with `with` that will run its command, and saves what a rollback needs in the file `backup`.
    pub(in crate::upgrade) fn prepare_add_ons(
        &self,
        cluster: &Cluster<'_>,
        access: &ClientConfig,
        plan: &mut Plan,
        backup: PathBuf,
        is_new_upgrade: bool,
    ) -> Result<Option<LiveAddOns>, Failure> {
        let add_ons = AddOns::of_plan(plan, &cluster.input.repository)?;
        if add_ons.is_empty() {
            return Ok(None);
        }

        let Cluster { pipeline, frontend, .. } = *cluster;
        let direction = self.direction;
        let view = &cluster.loaded.view;
        let client = frontend.block_on(kubeclient::Client::open(access));
        let client = client.map_err(|error| Failure::unchecked(error.to_string()))?;
        let mut live = LiveAddOns {
            tools: Tools::new(client.config())?,
            backup: Backup::open(backup, view, is_new_upgrade)?,
            direction,
            deleted: Vec::new(),
            kept: Vec::new(),
        };

        let timeout = plan.drain_timeout;
        let mut with_manifests = 0;
        for (at, change) in add_ons.in_plan(plan) {
            let step = &mut plan.steps[at];
            let number = at + 1;
            with_manifests += i64::from(!change.is_chart());

            let (runs, has_command) = match direction {
                Direction::Forward { from } => {
                    (number >= from, step.run.is_some() && step.run_back.is_some())
                }
                Direction::Back { from } => (number <= from, step.run_back.is_some()),
            };
            if !runs || has_command {
                continue;
            }

            let (namespace, release) = change.target(view, &pipeline.options.input, frontend)?;
            if release.is_some() && !change.is_chart() {
                return Err(Failure::usage(format!(
                    "step {number} has rendered manifests of a release, which Helm cannot apply"
                ))
                .hint("name the chart in `with`, or give the step the commands `run` and `runBack`"));
            }
            let helm = release.as_deref().map(|release| Helm { namespace: &namespace, release, timeout });
            let manifests =
                Manifests { tools: &live.tools, view, step: with_manifests, namespace: &namespace, timeout };

            if let Direction::Back { .. } = direction {
                let rollback = match &helm {
                    Some(helm) => roll_back_release(helm, view, &live.backup),
                    None => manifests.rollback(&live.backup)?,
                };
                let (command, with_data) = rollback.ok_or_else(|| no_backup(number, &live.backup))?;

                if helm.is_some() { &mut live.deleted } else { &mut live.kept }.extend(with_data);
                step.run_back = Some(command);
                continue;
            }

            let rendered = change.render_accepted(view, &pipeline.options.input, frontend)?;
            let rendered: Vec<_> = rendered.manifests().cloned().collect();
            let command = match &helm {
                Some(helm) => {
                    back_up_release(helm, view, &live.tools, &mut live.backup)?;
                    live.deleted.extend(pruned(helm, view, &rendered));
                    helm.upgrade(step.change.as_ref().expect("the step has `with`"))
                }
                None => manifests.upgrade(&rendered, &mut live.backup)?,
            };
            step.run.get_or_insert(command);
        }

        if let Some(notice) = live.notice() {
            frontend.announce(&notice);
            if !self.is_confirmed && !frontend.confirm() {
                return Err(Failure::usage("you did not confirm the deletion, so no step was started")
                    .hint("to keep an object, annotate it with helm.sh/resource-policy=keep"));
            }
        }

        if let Direction::Forward { .. } = direction {
            live.backup.save()?;
        }
        Ok(Some(live))
    }
}

impl LiveAddOns {
    /// Returns what to announce before the first step, if Helm will delete data.
    fn notice(&self) -> Option<String> {
        (!self.deleted.is_empty())
            .then(|| format!("Helm deletes these objects with their data: {}", named(&self.deleted)))
    }

    /// Returns the notes for the report. A complete rollback deletes the backup, which the next upgrade must not reuse.
    pub(in crate::upgrade) fn finish(self, is_complete: bool) -> Vec<String> {
        let mut notes = Vec::from_iter(self.notice());
        if !self.kept.is_empty() {
            notes.push(format!(
                "the rollback keeps these new objects, which may have data: {}",
                named(&self.kept)
            ));
        }

        match self.direction {
            Direction::Forward { .. } => {
                notes.push(format!("a rollback of the add-ons needs {}", self.backup.path.display()));
            }
            Direction::Back { .. } if is_complete => drop(std::fs::remove_file(&self.backup.path)),
            Direction::Back { .. } => {}
        }
        notes
    }
}

fn named(objects: &[ObjectRef]) -> String {
    report::abbreviate(objects.iter().map(ToString::to_string), NAMED_MAX)
}

fn no_backup(number: usize, backup: &Backup) -> Failure {
    Failure::usage(format!(
        "cannot roll back step {number}: {} does not say what was there before",
        backup.path.display()
    ))
    .hint("restore the file that the upgrade wrote, or give the step a command in `runBack`")
}

fn key(helm: &Helm<'_>) -> String {
    format!("{}/{}", helm.namespace, helm.release)
}

fn back_up_release(helm: &Helm<'_>, view: &View, tools: &Tools, backup: &mut Backup) -> Result<(), Failure> {
    if backup.release(&key(helm)).is_none() {
        let revision = tools.revision(helm.namespace, helm.release)?;
        let with_data: Vec<String> =
            with_data(helm, view).map(|object| ObjectRef::of(object).to_string()).collect();
        backup.add_release(&key(helm), value!({"revision": revision, "withData": with_data}));
    }
    Ok(())
}

/// Returns the command that restores a release and the objects with data that it deletes, unless the backup lacks it.
fn roll_back_release(helm: &Helm<'_>, view: &View, backup: &Backup) -> Option<(String, Vec<ObjectRef>)> {
    let entry = backup.release(&key(helm))?;
    let command = match entry["revision"].int() {
        0 => helm.uninstall(),
        revision => helm.rollback(Some(revision)),
    };

    let is_new = |object: &ObjectRef| !entry["withData"].items().contains(&object.to_string().into());
    Some((command, with_data(helm, view).map(ObjectRef::of).filter(is_new).collect()))
}

/// Returns the objects with data that a release loses in its upgrade to some manifests.
fn pruned(helm: &Helm<'_>, view: &View, manifests: &[Value]) -> Vec<ObjectRef> {
    let stays =
        |live: &Value| manifests.iter().any(|new| new.kind() == live.kind() && new.name() == live.name());
    with_data(helm, view).filter(|live| !stays(live)).map(ObjectRef::of).collect()
}

/// Returns the objects of a release that have data, except for those that Helm never deletes.
fn with_data<'a>(helm: &'a Helm<'_>, view: &'a View) -> impl Iterator<Item = &'a Value> {
    let Helm { namespace, release, .. } = *helm;
    view.snapshot().iter().map(|(_, object)| object).filter(move |object| {
        trial::KINDS_WITH_DATA.contains(&object.kind())
            && object.annotation("meta.helm.sh/release-name") == Some(release)
            && object.annotation("meta.helm.sh/release-namespace") == Some(namespace)
            && object.annotation("helm.sh/resource-policy") != Some("keep")
    })
}
