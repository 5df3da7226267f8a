//! `trial --fixes`: repeats the trial on patched copies, and writes the patches that pass.

mod directory;
mod source_diffs;

use crate::failure::Failure;
use crate::files;
use crate::frontend::show_stage;
use crate::input::Input;
use crate::stages::Cluster;
use crate::upgrade::Upgrade;
use directory::FixDirectory;
use indicatif::ProgressBar;
use rehearse::Plan;
use report::{Draft, Fixes, Headline, Outcome};
use rules::Parameters;
use scenario::InitialState;
use scenario::simulation::ControllerManagerLookup;
use source::Origins;
use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::path::Path;
use std::sync::OnceLock;
use trial::{Destination, FixSearch, TestedChange, TrialRun, UpgradeTest};
use view::View;

/// The most trials with patches. One is enough if every patch works.
const TRIALS_MAX: usize = 10;

/// Where the patches are written, and the state of the cluster for which they are meant.
pub struct FixRequest {
    directory: FixDirectory,
    change: OnceLock<AppliedChange>,
}

struct AppliedChange {
    /// The cluster afterwards, or `None` if the change was not applied as it is written.
    view: Option<View>,
    origins: Origins,
}

impl FixRequest {
    pub fn new(directory: &Path) -> Self {
        Self { directory: FixDirectory::new(directory), change: OnceLock::new() }
    }

    pub(crate) fn prepare(&self) -> Result<(), Failure> {
        self.directory.clear()
    }

    /// Makes the patches follow a change, so that they also fix what it breaks, and can edit its files.
    pub(crate) fn follow(&self, tested: &TestedChange, origins: &Origins) {
        let mut findings = tested.chapter.findings.iter();
        let is_rejected =
            findings.any(|it| it.code == trial::codes::ARRIVAL_REFUSED && it.outcome == Outcome::Fail);

        let view = tested.changed.clone().filter(|_| !is_rejected);
        self.change.get_or_init(|| AppliedChange { view, origins: origins.clone() });
    }
}

/// A trial that is repeated on other states of a cluster.
struct RepeatedTrial<'a> {
    parameters: &'a Parameters,
    /// `None` tests the next minor version.
    plan: Option<&'a Plan>,
    is_full: bool,
    seeds: &'a Range<u64>,
    managers: ControllerManagerLookup<'a>,
    bar: &'a ProgressBar,
}

impl RepeatedTrial<'_> {
    fn run(&self, view: &View, copy: &InitialState) -> Result<TrialRun, String> {
        let Self { parameters, plan, is_full, seeds, managers, bar } = *self;
        let seed = seeds.start;
        bar.unset_length();
        bar.set_position(0);

        let mut chapters = vec![
            trial::validate(view, parameters, None),
            trial::test_resilience(view, copy, parameters, seed, managers, is_full),
        ];

        let test = UpgradeTest {
            view,
            copy,
            seeds,
            context: None,
            managers,
            progress: &|stage| show_stage(bar, stage),
        };
        let (of_upgrade, runbook) = match plan {
            Some(plan) => {
                let (chapters, runbook) = test.run(plan).map_err(|error| error.to_string())?;
                (chapters, Some(runbook))
            }
            None => test.next_version(parameters, is_full),
        };
        chapters.extend(of_upgrade);

        trial::merge_repeats(view, &mut chapters);
        Ok(TrialRun { chapters, runbook, hidden: Vec::new() })
    }
}

/// Searches for the patches that fix the findings of a draft, writes them, and adds them to the draft.
pub(crate) fn add(
    request: &FixRequest,
    upgrade: &Upgrade,
    seed: u64,
    cluster: &Cluster<'_>,
    draft: &mut Draft,
) -> Result<(), Failure> {
    let directory = &request.directory;
    let (view, origins) = match request.change.get() {
        None => (&cluster.loaded.view, cluster.loaded.origins.clone()),
        Some(AppliedChange { view: Some(view), origins }) => (view, origins.or(&cluster.loaded.origins)),
        Some(AppliedChange { view: None, .. }) => {
            draft.fixes = Some(not_tested("the change could not be applied"));
            return Ok(());
        }
    };

    let config = &cluster.pipeline.config;
    let plan = upgrade.is_chosen().then(|| upgrade.plan(view, config)).transpose()?;

    // The report already has the notes about the controllers.
    let notes = RefCell::new(Vec::new());
    let managers = &|release| upgrade.options.controllers.find(release, cluster.frontend, &notes);
    let bar = &cluster.frontend.progress("testing fixes");
    let is_full = upgrade.options.full_simulation;
    let seeds = &upgrade.options.seeds;
    let repeated =
        RepeatedTrial { parameters: &config.parameters, plan: plan.as_ref(), is_full, seeds, managers, bar };

    let reviewed = |state: &View, copy: &InitialState| -> Result<TrialRun, String> {
        let mut run = repeated.run(state, copy)?;
        for chapter in &mut run.chapters {
            let (hidden, _) = cluster.review(chapter, state, host::clock::now());
            run.hidden.extend(hidden);
        }
        Ok(run)
    };

    let trials = Cell::new(0);
    let trial = |patched: &View, copy: &InitialState| {
        bar.set_prefix(match trials.replace(trials.get() + 1) {
            0 => "testing fixes, control run".to_owned(),
            number => format!("testing fixes, trial {number} of at most {TRIALS_MAX}"),
        });
        reviewed(patched, copy)
    };

    // The report on a change has only what is new with it, whereas the patches are compared with a whole trial.
    let mut unpatched = draft.clone();
    if request.change.get().is_some() {
        match reviewed(view, &scenario::simulation::import(view)) {
            Ok(run) => {
                unpatched.chapters = run.chapters;
                unpatched.runbook = run.runbook;
                unpatched.headline = Headline::default();
            }
            Err(error) => {
                draft.fixes = Some(not_tested(&error));
                return Ok(());
            }
        }
    }

    let destination = Destination {
        directory: directory.path.to_string_lossy().into_owned(),
        kubectl: kubectl(cluster.input),
    };
    let search = FixSearch {
        view,
        draft: &unpatched,
        is_selected: &|object| cluster.scope.has_object(object),
        trial: &trial,
        trials_max: TRIALS_MAX,
        destination: Some(&destination),
        seed,
    };
    let (mut fixes, mut patch_files) = search.run();
    bar.finish_and_clear();

    let diffs = source_diffs::of(&mut fixes, &patch_files, &origins, &directory.path);
    patch_files.extend(diffs);

    // The trial itself is still worth reporting.
    match directory.write(&patch_files) {
        Ok(()) => draft.fixes = Some(fixes),
        Err(failure) => draft.problems.push(failure.problem()),
    }
    Ok(())
}

fn not_tested(reason: &str) -> Fixes {
    Fixes { summary: format!("No patch could be tested: {reason}."), ..Fixes::default() }
}

/// Returns kubectl with the flags that select the cluster that was read, so that a pasted command reaches no other.
fn kubectl(input: &Input) -> String {
    let kubeconfig = input.kubeconfig.iter().map(|path| format!(" --kubeconfig {}", files::quoted(path)));
    let context = input.contexts().into_iter().map(|name| format!(" --context {}", redact::shell_word(name)));

    ["kubectl".to_owned()].into_iter().chain(kubeconfig).chain(context).collect()
}
