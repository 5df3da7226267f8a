//! Makes, judges, counts and shows the runs of a search or a replay.

use super::directory::write_logs;
use crate::Frontend;
use crate::failure::{Failure, did_you_mean};
use explore::external::{self, Baseline, Observed, Plan, Progress, Recording, TestResult};
use real_run::external::{Comparison, Run, Runner};
use report::{Draft, Gap, GapKind, plural};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// Without the operator, a test may take twice as long as in the baseline, and this much more.
const TEST_MARGIN: Duration = Duration::from_secs(5);

pub(super) struct Runs<'a> {
    pub runner: Runner<'a>,
    pub progress: Progress,
    pub frontend: &'a dyn Frontend,
    /// Where the logs of each run replace those of the one before.
    pub last_run_directory: Option<PathBuf>,
    /// A failure whose repetitions have not ended. It is not saved, so a resumed search tries its fault again.
    pub unconfirmed: Option<String>,
}

/// The runs without faults.
pub(super) struct Reference {
    pub baseline: Baseline,
    recording: Recording,
    test_duration: Duration,
}

pub(super) struct JudgedRun {
    pub run: Run,
    pub failure: Option<external::Failure>,
}

impl JudgedRun {
    /// Returns whether it shows nothing, because the test failed after it had been held.
    pub(super) fn is_inconclusive(&self) -> bool {
        self.failure.is_none() && self.run.is_test_disturbed && !self.run.has_recovered_late
    }

    pub(super) fn has_passed(&self) -> bool {
        self.failure.is_none() && !self.is_inconclusive()
    }
}

pub(super) const DISTURBED: &str =
    "the test failed after one of its deletions was held to read the state; increase the test's own timeouts";

fn has_trigger(run: &Run, plan: &Plan) -> bool {
    let exchanges = &run.recording.exchanges;
    exchanges.iter().enumerate().any(|(at, request)| plan.trigger.selects(&exchanges[..at], request))
}

impl<'a> Runs<'a> {
    pub(super) fn new(runner: Runner<'a>, progress: Progress, frontend: &'a dyn Frontend) -> Self {
        Self { runner, progress, frontend, last_run_directory: None, unconfirmed: None }
    }

    async fn run(
        &mut self,
        label: &str,
        plan: Option<&Plan>,
        comparison: Option<Comparison<'_>>,
    ) -> Result<Run, Failure> {
        let began = Instant::now();
        let bar = self.frontend.progress(&format!("{label}:"));
        let run = self.runner.run(plan, comparison, &|step| bar.set_message(step)).await;
        bar.finish_and_clear();

        self.progress.runs += usize::from(run.is_ok());
        self.progress.seconds += began.elapsed().as_secs_f64();
        let run = run?;

        if let Some(path) = &self.last_run_directory {
            write_logs(path, &run)?;
        }
        Ok(run)
    }

    pub(super) async fn baseline(&mut self) -> Result<Reference, Failure> {
        let first = self.record("Baseline 1 of 2").await?;
        let second = self.record("Baseline 2 of 2").await?;
        let test_duration = first.test_duration.max(second.test_duration);

        let mut baseline = Baseline::of([first.recording.clone(), second.recording]);
        for mask in &self.runner.options.masks {
            baseline.add_mask(mask);
            self.warn_about_unknown_kind(mask, &baseline);
        }
        Ok(Reference { baseline, recording: first.recording, test_duration })
    }

    /// This is no error, because objects of the kind may appear only with a fault.
    fn warn_about_unknown_kind(&self, mask: &str, baseline: &Baseline) {
        let kind = mask.split(':').next().unwrap_or_default();
        let kinds = Vec::from_iter(baseline.kinds());
        if kinds.contains(&kind) {
            return;
        }

        let hint = did_you_mean(kind, kinds.iter().copied())
            .unwrap_or_else(|| format!("their kinds are {}", kinds.join(", ")));
        self.frontend.warn(&format!("--mask {mask} matches no object of the runs without faults"), &hint);
    }

    async fn record(&mut self, label: &str) -> Result<Run, Failure> {
        let run = self.run(label, None, None).await?;
        self.progress.ending = external::ending(&run.recording);

        let obstacle = match (run.operator_exit, run.test) {
            (Some(status), _) => {
                Some(format!("the operator exited ({status}), but it must keep running in the foreground"))
            }
            (None, TestResult::Passed) => external::obstacle(&run.recording),
            (None, failed) => Some(failed.to_string()),
        };
        if let Some(obstacle) = obstacle {
            self.frontend.log(&format!("{label}: failed"));
            return Err(Failure::unchecked(format!("without faults, {obstacle}{}", run.quote_logs())));
        }

        self.frontend.log(&format!("{label}: passed"));
        Ok(run)
    }

    /// Fails if the test also passes without the operator, because it would then pass with a broken one.
    pub(super) async fn check_test_needs_operator(&mut self, reference: &Reference) -> Result<(), Failure> {
        const LABEL: &str = "Without the operator:";
        let limit = (2 * reference.test_duration + TEST_MARGIN).min(self.runner.options.test_timeout);

        let began = Instant::now();
        let bar = self.frontend.progress(LABEL);
        bar.set_message("running the test");
        let has_passed = self.runner.passes_without_operator(limit).await;
        bar.finish_and_clear();

        self.progress.runs += usize::from(has_passed.is_ok());
        self.progress.seconds += began.elapsed().as_secs_f64();

        if has_passed? {
            self.frontend.log(&format!("{LABEL} the test still passed"));
            return Err(Failure::unchecked(
                "the result is inconclusive, because the test also passes without the operator; it must wait for the operator's result",
            ));
        }
        self.frontend.log(&format!("{LABEL} the test did not pass, as expected"));
        Ok(())
    }

    /// Makes a run in which a wrong state has `patience` to become right.
    pub(super) async fn judge(
        &mut self,
        label: &str,
        reference: &Reference,
        plan: Option<&Plan>,
        patience: Duration,
    ) -> Result<JudgedRun, Failure> {
        let Reference { baseline, recording, .. } = reference;
        let run =
            self.run(label, plan, Some(Comparison { baseline, recording, patience, held_at: None })).await?;

        let mut failure = baseline.failure(Observed {
            test: if run.is_test_disturbed && run.differences.is_empty() {
                TestResult::Passed
            } else {
                run.test
            },
            differences: run.differences.clone(),
            exchanges: &run.recording.exchanges,
            operator_gave_up: run.operator_exit.is_some(),
            operator_log: &run.operator_log,
            test_log: &run.test_log,
        });

        if let Some(failure) = failure.as_mut().filter(|_| !run.missing_watches.is_empty()) {
            failure.notes.push(format!(
                "the operator did not reopen its watches of {}",
                run.missing_watches.join(", ")
            ));
        }

        let result = match &failure {
            Some(failure) => format!("failed: {}", failure.title),
            None if !run.has_fired && plan.is_some_and(|plan| !has_trigger(&run, plan)) => {
                "that request was not sent".to_owned()
            }
            None if plan.is_some() && !run.has_fired => "the fault had no effect".to_owned(),
            None if run.has_recovered_late => "recovered late".to_owned(),
            None if run.is_test_disturbed => "inconclusive".to_owned(),
            None => "passed".to_owned(),
        };
        self.frontend.log(&format!("{label}: {result}"));
        Ok(JudgedRun { run, failure })
    }

    /// Returns whether a run without a fault passes. If the `failed` run waited for its state, this one waits there too.
    pub(super) async fn control(
        &mut self,
        reference: &Reference,
        failed: &JudgedRun,
    ) -> Result<bool, Failure> {
        const LABEL: &str = "  Without the fault";
        let patience = self.runner.options.settle;
        let symptoms = &failed.run.differences;
        let Some(moment) = symptoms.first().map(|it| it.moment).filter(|_| failed.run.has_test_passed())
        else {
            return Ok(self.judge(LABEL, reference, None, patience).await?.has_passed());
        };

        let Reference { baseline, recording, .. } = reference;
        let run = self
            .run(LABEL, None, Some(Comparison { baseline, recording, patience, held_at: Some(moment) }))
            .await?;

        // The baseline did not wait, so other differences at that moment come from the time that has passed.
        let has_passed = run.has_test_passed()
            && run.differences.iter().all(|it| it.moment >= moment && !it.is_among(symptoms));
        self.frontend.log(&format!("{LABEL}: {}", if has_passed { "passed" } else { "failed" }));
        Ok(has_passed)
    }

    /// Like [`Self::judge`], but tries a fault that had no effect once more.
    pub(super) async fn inject(
        &mut self,
        label: &str,
        reference: &Reference,
        plan: &Plan,
        patience: Duration,
    ) -> Result<JudgedRun, Failure> {
        let judged = self.judge(label, reference, Some(plan), patience).await?;
        if judged.run.has_fired || judged.failure.is_some() {
            return Ok(judged);
        }
        self.judge("  Second attempt", reference, Some(plan), patience).await
    }

    pub(super) async fn replay(
        &mut self,
        reference: &Reference,
        plan: &Plan,
        patience: Duration,
    ) -> Result<JudgedRun, Failure> {
        let judged = self.inject(&format!("Replay ({plan})"), reference, plan, patience).await?;
        if judged.is_inconclusive() {
            return Err(Failure::unchecked(DISTURBED));
        }

        if judged.run.has_fired && judged.has_passed() {
            self.check_test_needs_operator(reference).await?;
        }
        Ok(judged)
    }

    /// Stops the cluster, and records why the work ended early and what could not be read.
    pub(super) fn finish(self, result: Result<(), Failure>, draft: &mut Draft) -> Progress {
        let Self { runner, mut progress, unconfirmed, .. } = self;

        let mut reasons = Vec::from_iter(result.err().map(|failure| failure.message));
        reasons.extend(runner.cleanup_error.as_ref().map(ToString::to_string));
        reasons.extend(unconfirmed);
        progress.stopped = (!reasons.is_empty()).then(|| reasons.join("\n"));

        for mask in &runner.options.masks {
            draft.gaps.push(Gap::new(GapKind::NotVerified, mask, "not compared, because of --mask"));
        }
        for (resource, error) in &runner.unreadable {
            let reason = format!("neither compared nor checked for leftovers: {error}");
            draft.gaps.push(Gap::new(GapKind::NotVerified, resource, reason));
        }

        if !runner.unreadable.is_empty() {
            let mut omissions = Vec::from_iter(draft.omission.take());
            omissions.push(format!("{} could not be listed", plural(runner.unreadable.len(), "resource")));
            draft.omission = Some(omissions.join("; "));
            draft.is_partial = true;
        }
        progress
    }
}
