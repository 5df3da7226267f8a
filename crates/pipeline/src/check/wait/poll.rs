//! One read of the cluster, with or without the checks.

use super::jobs::JobErrors;
use super::rollouts::{RESOURCES, Rollouts};
use crate::check::Checks;
use crate::config::Config;
use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::stages::{Cluster, Job, Needs, Pipeline};
use crate::waivers::Accepted;
use object::Time;
use report::{Chapter, Code, Draft, Finding, Outcome, TooNew};
use rules::baseline::{Baseline, FindingChange};
use rules::codes;
use std::sync::{Mutex, OnceLock, PoisonError};
use view::View;

/// These are ordinary warnings at once, and failures if they last.
pub(super) const OUTAGES: [Code; 3] =
    [codes::ROUTE_NO_ENDPOINTS, codes::SERVICE_NO_ENDPOINTS, codes::SERVICE_UNAVAILABLE];

#[derive(Default)]
pub(super) struct State {
    pub rollouts: Rollouts,
    /// `None` if the checks did not run.
    pub health: Option<Health>,
}

/// What the checks have found, after the selection, the severities, the waivers and the baseline.
#[derive(Default)]
pub(super) struct Health {
    pub failures: Vec<Finding>,
    /// What fails if it outlasts its grace period.
    pub recent: Vec<Finding>,
    /// Warnings that the selection may not work, with which the result stays unknown.
    pub doubts: Vec<Finding>,
    /// A resource that could not be read, although RBAC allows it.
    pub unread: Option<String>,
}

impl Health {
    fn of(cluster: &Cluster<'_>, draft: &Draft) -> Self {
        let mut health = Self::default();
        let mut later = Chapter::of_checks("", "", []);

        for check in draft.chapters.iter().flat_map(|chapter| &chapter.checks) {
            // Some run of a CronJob may always be starting.
            let states = check.too_new.iter().filter(|state| state.object.kind != "CronJob");
            later.findings.extend(states.map(TooNew::to_finding));

            for mut finding in check.findings.iter().filter(|finding| finding.counts()).cloned() {
                if finding.outcome == Outcome::Fail {
                    health.failures.push(finding);
                } else if finding.too_new || OUTAGES.iter().any(|code| finding.code == *code) {
                    finding.too_new = false;
                    finding.outcome = Code::parse(&finding.code).map_or(Outcome::Fail, Code::outcome);
                    later.findings.push(finding);
                } else if is_doubt(cluster, &finding) {
                    health.doubts.push(finding);
                }
            }
        }

        let view = &cluster.loaded.view;
        cluster.review(&mut later, view, view.latest());
        health.recent = later.findings;
        health.recent.retain(Finding::counts);

        let warnings = health.recent.extract_if(.., |finding| finding.outcome != Outcome::Fail);
        health.doubts.extend(warnings.filter(|finding| is_doubt(cluster, finding)));

        let mut checks = draft.chapters.iter().flat_map(|chapter| &chapter.checks);
        if checks.any(|check| !check.errors.is_empty()) || !draft.problems.is_empty() {
            let unread = draft.unread.iter().find(|unread| !unread.not_given && !unread.forbidden);
            health.unread =
                unread.map(|unread| format!("could not read {}: {}", unread.resource, unread.reason));
        }
        health
    }
}

fn is_doubt(cluster: &Cluster<'_>, warning: &Finding) -> bool {
    let may_be_broken = match Code::parse(&warning.code) {
        Some(codes::POD_LOGS_ERRORS | codes::POD_PROCESS_OOM_KILLED | codes::CALL_PORT_MISSING) => true,
        // A namespace may have unused Services, but that of a named workload is meant to lead to it.
        Some(codes::SERVICE_SELECTS_NOTHING) if !cluster.pipeline.options.selection.objects.is_empty() => {
            true
        }
        _ => warning.impact == Some(report::Impact::Outage),
    };

    may_be_broken && cluster.scope.covers(warning)
}

pub(super) struct Poller<'a> {
    pub pipeline: &'a Pipeline,
    pub waivers: Accepted,
    pub baseline: Option<Baseline>,
    pub frontend: &'a dyn Frontend,
    pub job_errors: Mutex<JobErrors>,
}

impl Poller<'_> {
    pub(super) fn poll(&self, checks: Option<&Checks<'_>>) -> Result<(Draft, State), Failure> {
        let job = Poll { checks, job_errors: &self.job_errors, state: OnceLock::new() };
        let (draft, _) = self.pipeline.examine(
            &job,
            &self.pipeline.options.input,
            None,
            &self.waivers,
            self.baseline.as_ref(),
            self.frontend,
        )?;

        let state = job.state.into_inner().ok_or_else(|| Failure::unchecked("no objects could be read"))?;
        Ok((draft, state))
    }
}

struct Poll<'a> {
    checks: Option<&'a Checks<'a>>,
    job_errors: &'a Mutex<JobErrors>,
    state: OnceLock<State>,
}

impl Job for Poll<'_> {
    fn command(&self) -> &'static str {
        "check"
    }

    fn needs(&self, config: &Config) -> Needs {
        let mut needs = self.checks.map(|checks| checks.needs(config)).unwrap_or_default();
        needs.resources.extend(RESOURCES.into_iter().chain(["cronjobs.batch"]).map(str::to_owned));
        needs
    }

    fn checks(&self) -> Option<&[&str]> {
        self.checks?.checks()
    }

    fn run(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure> {
        if let Some(checks) = self.checks
            && let Some(logs) = checks.add_chapters(cluster, draft)?
        {
            let mut errors = self.job_errors.lock().unwrap_or_else(PoisonError::into_inner);
            errors.record(cluster, &logs);
            errors.explain(cluster, draft);
        }
        Ok(())
    }

    fn today(&self, view: &View) -> Time {
        view.latest()
    }

    fn finish(&self, cluster: &Cluster<'_>, draft: &mut Draft) {
        if let Some(checks) = self.checks {
            checks.finish(cluster, draft);
        }
    }

    fn compare(&self, baseline: &Baseline, view: &View, draft: &mut Draft) -> Vec<FindingChange> {
        self.checks.map(|checks| checks.compare(baseline, view, draft)).unwrap_or_default()
    }

    fn follow_up(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure> {
        let health = self.checks.map(|_| Health::of(cluster, draft));
        self.state.get_or_init(|| State { rollouts: Rollouts::of(cluster), health });
        Ok(())
    }
}
