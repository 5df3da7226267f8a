//! Applies a plan to a live cluster.

mod prober;

use super::planning::{Upgrade, refuse};
use super::state_file::StateFile;
use super::target;
use crate::command_reports::CommandReports;
use crate::config::Config;
use crate::failure::Failure;
use crate::files;
use crate::stages::{Cluster, Job, Needs};
use live_cluster::StartError;
use object::ObjectExt;
use prober::ClusterProber;
use rehearse::{Direction, Observers, Plan, PlanStep, StateStore, UpgradeState};
use report::{Chapter, Draft, Finding, Gap, GapKind, Headline, Outcome, Problem, ProblemKind};
use std::collections::BTreeSet;
use std::time::Duration;
use view::View;

const STOPPED: &str = "stopped before it was complete";
/// How long a probe pod may take, as in `check --probe`.
const PROBE_POD_TIMEOUT: Duration = Duration::from_mins(2);

/// The upgrade or the rollback of a live cluster. If it stops early, its report has the commands that resume it.
pub struct LiveUpgrade {
    pub upgrade: Upgrade,
    pub direction: Direction,
    /// Whether `--start-at` was given.
    pub is_resumed: bool,
    /// Whether the user has agreed to lose unmanaged pods and emptyDir data.
    pub is_confirmed: bool,
    /// The context or the UID of the cluster that may be changed although it is not a copy.
    pub allowed_cluster: Option<String>,
    /// The image of the pods that probe the calls, and the Secrets with which it is pulled.
    pub image: String,
    pub pull_secrets: Vec<String>,
    /// Whether the user has chosen the image, so that a command that resumes must repeat it.
    pub is_image_named: bool,
}

impl LiveUpgrade {
    fn is_rollback(&self) -> bool {
        matches!(self.direction, Direction::Back { .. })
    }

    /// Announces what the drains lose, even with `--quiet`, and asks on a terminal.
    fn confirm(&self, cluster: &Cluster<'_>, plan: &Plan) -> Result<(), Failure> {
        let lossy = plan.lossy_evictions(&cluster.loaded.view, self.direction);
        if lossy.is_empty() || lossy.iter().any(|eviction| eviction.forbidden_by(plan).is_some()) {
            return Ok(());
        }

        cluster.frontend.announce(&rehearse::lossy_eviction_notice(&lossy));
        if self.is_confirmed || cluster.frontend.confirm() {
            return Ok(());
        }
        Err(Failure::usage("you did not confirm the pod evictions, so Seaworthy did not change the cluster")
            .hint("to evict the pods without a confirmation prompt, pass --yes"))
    }

    /// Returns the commands that continue from the step at which the run stopped.
    fn resume_commands(&self, cluster: &Cluster<'_>, step: usize) -> Vec<String> {
        let mut words = vec!["seaworthy rehearse --live".to_owned()];
        words.extend(self.upgrade.options.plan.iter().map(|path| format!("--plan {}", files::quoted(path))));
        words.extend(
            cluster.input.context.iter().map(|name| format!("--context {}", redact::shell_word(name))),
        );
        words.extend(
            cluster.input.kubeconfig.iter().map(|path| format!("--kubeconfig {}", files::quoted(path))),
        );
        words.extend(
            self.allowed_cluster.iter().map(|name| format!("--allow-cluster {}", redact::shell_word(name))),
        );
        words.extend(cluster.pipeline.options.command_line());
        if self.is_image_named {
            words.push(format!("--image {}", redact::shell_word(&self.image)));
        }
        let again = words.join(" ");

        if self.is_rollback() {
            return vec![format!("{again} --back-from {step}     # resume the rollback")];
        }
        vec![
            format!("{again} --start-at {step}      # retry this step and continue"),
            format!("{again} --back-from {step}     # roll back"),
        ]
    }
}

impl Job for LiveUpgrade {
    fn command(&self) -> &'static str {
        "rehearse"
    }

    fn needs(&self, config: &Config) -> Needs {
        Needs::of_simulation(config)
    }

    fn run(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure> {
        let Cluster { input, frontend, .. } = *cluster;
        if let Some(option) = input.narrows() {
            return Err(Failure::usage(format!(
                "{option} cannot be used with --live: a real upgrade always starts from the current state \
                 of the whole cluster"
            )));
        }
        let access = input.live().ok_or_else(target::needs_a_cluster)?;

        let view = &cluster.loaded.view;
        let plan = self.upgrade.plan(view, &cluster.pipeline.config)?;
        let announcement = target::check(&plan, cluster.loaded, self.allowed_cluster.as_deref())?;
        let (Direction::Forward { from } | Direction::Back { from }) = self.direction;
        plan.check_live(from, view.kubernetes_version().unwrap_or("no version")).map_err(refuse)?;

        let plan_path =
            self.upgrade.options.plan.as_deref().ok_or_else(|| Failure::usage("--live needs --plan"))?;
        let state_file = StateFile::beside(plan_path, access.context.as_deref().unwrap_or_default());
        let save = |state: &UpgradeState| state_file.write(state, frontend);
        let saved = state_file.read()?;

        // An earlier run may have replaced the nodes that the plan names.
        let is_first_run = self.direction == Direction::Forward { from: 1 } && !self.is_resumed;
        let plan = match saved.as_ref().filter(|state| state.is_continued_by(view, &plan, is_first_run)) {
            Some(state) => state.with_current_nodes(&plan, view),
            None => plan.check(view).map(|()| plan),
        };
        let mut plan = plan.map_err(refuse)?;
        let store = StateStore { saved, is_resumed: self.is_resumed, save: &save };

        frontend.announce(&announcement);
        self.confirm(cluster, &plan)?;

        let is_continued =
            store.saved.as_ref().is_some_and(|saved| saved.is_continued_by(view, &plan, is_first_run));
        let add_ons = self.prepare_add_ons(
            cluster,
            &access,
            &mut plan,
            state_file.of_add_ons(),
            is_first_run && !is_continued,
        )?;

        // An upgrade may take hours, and the canary's results matter before its end, so every line of progress stays.
        let bar = frontend.progress("upgrade");
        let progress = |what: &str| {
            if !bar.is_hidden() {
                bar.set_message(what.to_owned());
            }
            bar.suspend(|| frontend.log(what));
        };
        let review = |chapter: &mut Chapter, view: &View| drop(cluster.review(chapter, view, view.now()));
        let needs = self.needs(&cluster.pipeline.config);
        let pods = active_checks::Options {
            image: &self.image,
            pull_secrets: &self.pull_secrets,
            step_timeout: PROBE_POD_TIMEOUT,
        };

        let reports = CommandReports::new()?;
        let prober = ClusterProber { access: &access, pods, reports: &reports };
        let observers = Observers { prober: &prober, review: &review, progress: &progress };
        let upgraded = frontend.block_on(live_cluster::upgrade(
            &access,
            &needs.reads(),
            &[reports.variable()],
            &plan,
            self.direction,
            store,
            observers,
        ));
        bar.finish_and_clear();

        if matches!(upgraded, Err(StartError::Interrupted(None))) {
            // If this fails, the pods still expire, and the next test deletes their namespace.
            drop(frontend.block_on(prober.clean_up()));
        }

        let upgraded = upgraded.map_err(|error| match error {
            StartError::Interrupted(_) => Failure::unchecked(error.to_string())
                .hint("to resume or roll back, add --start-at or --back-from with the number of the last step shown"),
            _ => Failure::unchecked(format!("the upgrade was not started: {error}")),
        })?;
        draft.chapters = vec![upgraded.chapter];
        draft.next = upgraded.stopped.map(|step| self.resume_commands(cluster, step)).unwrap_or_default();

        let planned: BTreeSet<&str> =
            plan.steps.iter().flat_map(PlanStep::nodes).map(String::as_str).collect();
        let nodes = view.list("nodes").filter(|_| !plan.upgrades_only_add_ons());
        let unplanned: Vec<_> = nodes.filter(|node| !planned.contains(node.name())).collect();
        for node in &unplanned {
            draft.gaps.push(Gap::new(
                GapKind::Excluded,
                format!("node {}", node.name()),
                "the plan does not upgrade it",
            ));
        }

        let action = match self.direction {
            Direction::Back { .. } => "Rollback".to_owned(),
            Direction::Forward { .. } if plan.upgrades_only_add_ons() => "Add-on upgrade".to_owned(),
            Direction::Forward { .. } => format!("Upgrade to {}", plan.target()),
        };
        let ended = if draft.next.is_empty() { "completed with failures" } else { STOPPED };
        let passed = if self.is_rollback() && upgraded.repaired > 0 {
            format!("{action} completed and repaired {}", report::plural(upgraded.repaired, "failure"))
        } else {
            format!("{action} completed")
        };
        draft.headline = Headline::default().passed(passed).failed(format!("{action} {ended}"));
        if !unplanned.is_empty() && !self.is_rollback() {
            let nodes = report::plural(unplanned.len(), "node");
            draft.headline = draft.headline.clone().caveat(format!("the plan leaves out {nodes}"));
        }
        if upgraded.lacks_baseline {
            draft.headline =
                draft.headline.clone().caveat("no saved state shows the cluster before the upgrade");
        }
        draft.notes.push(state_file.note());
        draft
            .notes
            .extend(add_ons.into_iter().flat_map(|add_ons| add_ons.finish(upgraded.stopped.is_none())));
        Ok(())
    }

    fn finish(&self, _cluster: &Cluster<'_>, draft: &mut Draft) {
        rehearse::set_basis(&mut draft.chapters);

        // A live run has no claims, which a gap would leave unknown. Its tests are its evidence, so a generated test that
        // shows nothing counts too, although no claim of a simulation would depend on it.
        let mut of_run = draft.chapters.iter().flat_map(|chapter| &chapter.gaps);
        if of_run.any(|gap| gap.kind != GapKind::Excluded) || !draft.gap_subjects().is_empty() {
            draft.is_partial = true;
            draft.omission.get_or_insert_with(|| "not fully tested".to_owned());
        }

        // A waiver can accept the finding about a failed step, but the remaining steps have not run.
        let is_failure = |finding: &Finding| finding.counts() && finding.outcome == Outcome::Fail;
        let fails =
            |chapter: &Chapter| !chapter.errors.is_empty() || chapter.unranked_findings().any(is_failure);
        if !draft.next.is_empty() && !draft.chapters.iter().any(fails) {
            let action = if self.is_rollback() { "the rollback" } else { "the upgrade" };
            draft.problems.push(Problem::new(ProblemKind::CouldNotLook, format!("{action} {STOPPED}")));
        }
    }
}
