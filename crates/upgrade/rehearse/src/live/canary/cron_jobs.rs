//! Runs the plan's CronJobs before the upgrade and on the upgraded nodes, and compares the two runs.
//!
//! They run one after another, because their schedules may be all that keeps them apart.

use super::job::{self, JobResult};
use super::results::Trial;
use super::{Canary, CanaryState, Nodes, node_release, snapshot};
use crate::Plan;
use crate::live::{LiveClient, UpgradeError};
use object::ObjectExt;
use report::{Finding, Gap, GapKind, ObjectRef};
use std::collections::BTreeSet;
use view::View;

/// A run that differs is repeated, because a Job would usually retry too.
const ATTEMPTS: usize = 2;

struct Runner<'a, C> {
    cluster: &'a C,
    plan: &'a Plan,
    progress: &'a (dyn Fn(&str) + Sync),
    /// It is read again after each Job, because the isolation must hold when the next one starts.
    view: View,
    nodes: BTreeSet<String>,
    /// How the progress describes the nodes.
    place: &'static str,
}

impl<C: LiveClient> Runner<'_, C> {
    async fn run(&mut self, cron_job: &ObjectRef) -> Result<JobResult, UpgradeError> {
        let timeout = self.plan.drain_timeout;
        let job = match job::prepare(&self.view, cron_job, self.nodes.clone(), timeout) {
            Ok(job) => job,
            Err(reason) => return Ok(JobResult::NotRun(reason)),
        };

        (self.progress)(&format!("running {cron_job} on {}", self.place));
        let result = job::run(self.cluster, cron_job, job, timeout).await?;

        self.view = snapshot(self.cluster).await?;
        Ok(result)
    }
}

impl CanaryState {
    /// Runs the CronJobs that have no baseline yet on the nodes that are not upgraded.
    pub(in crate::live) async fn record_cron_jobs(
        &mut self,
        cluster: &impl LiveClient,
        plan: &Plan,
        progress: &(dyn Fn(&str) + Sync),
    ) -> Result<(), UpgradeError> {
        let Some(release) = node_release(plan).filter(|_| plan.has_canary && !plan.cron_jobs.is_empty())
        else {
            return Ok(());
        };

        let view = snapshot(cluster).await?;
        let all: BTreeSet<String> = view.list("nodes").map(|node| node.name().to_owned()).collect();
        let nodes = &all - &Nodes::of(&view, release).upgraded;
        let mut runner = Runner { cluster, plan, progress, view, nodes, place: "an old node" };

        for cron_job in &plan.cron_jobs {
            if self.cron_jobs.contains_key(&cron_job.full_name()) {
                continue;
            }

            let reason = match runner.run(cron_job).await? {
                JobResult::Completed { observed, .. } => {
                    self.cron_jobs.insert(cron_job.full_name(), observed);
                    continue;
                }
                JobResult::Failed(failure) => format!("it fails on the old nodes: {failure}"),
                JobResult::NotRun(job::NotRun::DoesNotFit) => "it fits on no old node".to_owned(),
                JobResult::NotRun(reason) => reason.to_string(),
            };
            self.without_baseline.insert(cron_job.clone(), reason);
        }
        Ok(())
    }
}

impl<C: LiveClient> Canary<'_, C> {
    /// Runs these CronJobs on the upgraded nodes.
    pub(super) async fn run_cron_jobs(
        &mut self,
        cron_jobs: Vec<&ObjectRef>,
    ) -> Result<Vec<Finding>, UpgradeError> {
        if cron_jobs.is_empty() {
            return Ok(Vec::new());
        }

        let Self { cluster, plan, progress, .. } = *self;
        let view = snapshot(cluster).await?;
        let mut nodes = Nodes::of(&view, self.release).upgraded;
        nodes.retain(|node| self.enforces_policies(node));
        let mut runner = Runner { cluster, plan, progress, view, nodes, place: "an upgraded node" };

        let mut findings = Vec::new();
        for cron_job in cron_jobs {
            if let Some(title) = self.compare_runs(&mut runner, cron_job).await? {
                let finding = self.fail(cron_job.clone(), title)
                    .because("its scheduled runs would do the same after the upgrade")
                    .remedy("to read its log, cordon the old nodes and run it with kubectl create job --from=cronjob/NAME");
                findings.push(finding);
            }
        }
        Ok(findings)
    }

    /// Returns the title of a finding if a CronJob does worse than before, and records any other result.
    async fn compare_runs(
        &mut self,
        runner: &mut Runner<'_, C>,
        cron_job: &ObjectRef,
    ) -> Result<Option<String>, UpgradeError> {
        let Some(before) = self.state.cron_jobs.get(&cron_job.full_name()) else { return Ok(None) };

        let mut title = None;
        for _ in 0..ATTEMPTS {
            let (comparison, nodes) = match runner.run(cron_job).await? {
                JobResult::Completed { observed, nodes } => (before.compare(&observed), nodes),
                JobResult::Failed(failure) => {
                    title = Some(format!(
                        "completed before the upgrade, and fails on an upgraded node: {failure}"
                    ));
                    continue;
                }
                JobResult::NotRun(reason) => {
                    self.results.skip(cron_job.clone(), reason.to_string());
                    break;
                }
            };

            let Some(difference) = comparison.differences.first() else {
                if title.is_some() {
                    let reason = "only the second of its two runs on an upgraded node worked as before";
                    self.results.gaps.push(Gap::new(GapKind::NotVerified, cron_job.to_string(), reason));
                }

                self.results.gaps.extend(comparison.gaps());
                self.results.set(cron_job.clone(), Trial::Completed);
                for node in &nodes {
                    self.state.add_start(node, &self.release.to_string(), cron_job.clone());
                }
                return Ok(None);
            };
            title = Some(format!("behaves differently on an upgraded node: {difference}"));
        }
        Ok(title)
    }
}
