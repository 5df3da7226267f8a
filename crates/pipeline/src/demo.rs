//! A trial of a simulated cluster with injected faults.

use crate::failure::Failure;
use crate::frontend::{Frontend, show_stage};
use crate::trial::parts;
use crate::waivers::Accepted;
use report::{Draft, Fixes, Headline, Report, Source};
use rules::Parameters;
use trial::{DemoCluster, DemoError, FixSearch, Retrial, TrialRun, UpgradeTest};
use view::View;

/// The most trials with patches. It is lower than for `--fixes`, to keep the demo short.
const FIX_TRIALS_MAX: usize = 3;

/// Two reports on the same run.
pub struct Demo {
    /// What the owner of the cluster would get.
    pub report: Report,
    /// Whether the injected problems, and only those, were found. This decides the exit code.
    pub self_test: Report,
}

/// Simulates the demo cluster without the faults in `without`, and runs the trial on it.
pub fn run(
    command: &str,
    seed: u64,
    without: &[String],
    waivers: &Accepted,
    frontend: &dyn Frontend,
) -> Result<Demo, Failure> {
    sim::quiet_panics();
    let bar = frontend.progress(command);
    let begin = parts(&bar, command, 5);

    begin(1, "simulating the demo cluster");
    let demo = trial::run_demo(seed, &without.iter().cloned().collect()).map_err(|error| match error {
        DemoError::UnknownFault { .. } => Failure::usage(format!("--without: {error}")),
        _ => Failure::internal(error.to_string()),
    })?;
    let view = &demo.view;
    let parameters = &Parameters::default();
    let mut report = draft(command, seed, &demo);
    let mut self_test = report.clone();

    begin(2, "running checks");
    let compared = trial::validate_demo(&demo);
    let mut health = trial::validate(view, parameters, None);
    health.prose = compared.prose.clone();
    health.tables = compared.tables.clone();
    report.chapters.push(health);

    self_test.strict = true;
    self_test.headline = Headline::default()
        .passed(trial::self_test_summary(&demo, &compared))
        .failed("Demo self-test failed: this is a bug in Seaworthy");
    self_test.chapters.push(compared);

    begin(3, "simulating failures");
    let copy = &scenario::simulation::import(view);
    let managers = &|release| frontend.built_controllers(release);
    report.chapters.push(trial::test_resilience(view, copy, parameters, seed, managers, false));
    self_test.chapters.push(trial::reproduce_stalled_watch(copy, seed, managers));

    begin(4, "rehearsing the upgrade");
    let test = UpgradeTest {
        view,
        copy,
        seeds: &(seed..seed + 1),
        context: Some("demo"),
        managers,
        progress: &|stage| show_stage(&bar, stage),
    };
    let (chapters, runbook) = test.next_version(parameters, false);

    // The self-test is about Seaworthy, so it has no decision on the upgrade.
    self_test.chapters.extend(trial::expect_demo_upgrade(&demo, chapters.clone()));
    self_test.take_gaps();
    self_test.chapters.iter_mut().for_each(report::Chapter::drop_claims);

    report.chapters.extend(chapters);
    report.runbook = runbook;
    report.records_coverage = true;
    trial::merge_repeats(view, &mut report.chapters);

    begin(5, "testing fixes");
    report.fixes = Some(fixes(&demo, seed, waivers));
    bar.finish_and_clear();

    Ok(Demo { report: waivers.conclude(report), self_test: waivers.conclude(self_test) })
}

/// Searches for the patches of the findings under Health. Repeating the other sections would make the demo three times as long.
fn fixes(demo: &DemoCluster, seed: u64, waivers: &Accepted) -> Fixes {
    let health = |view: &View| {
        let mut chapter = trial::validate(view, &Parameters::default(), None);
        waivers.mark(&mut chapter, host::clock::now());
        vec![chapter]
    };

    let mut draft = draft("demo", seed, demo);
    draft.chapters = health(&demo.view);

    let repeat = |view: &View, _: &scenario::InitialState| {
        Ok(TrialRun { chapters: health(view), runbook: None, hidden: Vec::new() })
    };
    let search = FixSearch {
        view: &demo.view,
        draft: &draft,
        is_selected: &|_| true,
        trial: Retrial::Cluster(&repeat),
        trials_max: FIX_TRIALS_MAX,
        destination: None,
        seed,
    };
    let (mut fixes, _) = search.run();
    fixes.summary +=
        " The demo tests patches only against Health. On your cluster, --fixes repeats the whole trial.";
    fixes
}

fn draft(command: &str, seed: u64, demo: &DemoCluster) -> Draft {
    let mut source =
        Source::new("simulation", format!("demo cluster, seed {seed}")).objects(demo.view.snapshot().len());
    source.kubernetes_version = demo.view.kubernetes_version().map(str::to_owned);

    let mut draft = Draft::new(command, source);
    draft.now = Some(demo.view.now().rfc3339());
    draft.next = vec![
        "seaworthy check                  # check your own cluster (read-only)".to_owned(),
        "seaworthy trial --context NAME   # also simulate failures and an upgrade".to_owned(),
    ];
    draft
}
