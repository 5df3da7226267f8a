//! The history limits of a CronJob.

use super::{CronJobController, CronJobSync};
use crate::kinds::JOBS;
use crate::machinery::{DeleteOptions, EventType};
use object::{ObjectExt, OrderBy, Value};

/// Returns whether a Job has finished.
pub(super) fn is_finished(job: &Value) -> bool {
    job.is_condition_true("Complete") || job.is_condition_true("Failed")
}

impl CronJobController {
    /// Deletes the oldest finished Jobs beyond the history limits (`cleanupFinishedJobs`).
    pub(super) async fn clean_up(&self, work: &mut CronJobSync, jobs: &[Value]) {
        for (kind, limit) in
            [("Complete", "successfulJobsHistoryLimit"), ("Failed", "failedJobsHistoryLimit")]
        {
            let Some(kept) = work.cronjob()["spec"][limit].as_i64() else { continue };
            let mut ended: Vec<&Value> = jobs.iter().filter(|job| job.is_condition_true(kind)).collect();
            let started = |job: &Value| job["status"]["startTime"].str().to_owned();
            // Jobs that never started come last.
            ended.order_by_key(|job| (started(job).is_empty(), started(job), job.name().to_owned()));
            let beyond = ended.len().saturating_sub(usize::try_from(kept).unwrap_or(0));
            for job in ended.into_iter().take(beyond) {
                self.delete_job(work, job).await;
            }
        }
    }

    /// Deletes a Job with its pods; returns whether that was accepted.
    pub(super) async fn delete_job(&self, work: &mut CronJobSync, job: &Value) -> bool {
        let options = DeleteOptions { propagation: Some("Background"), ..DeleteOptions::default() };
        if let Err(error) = self.client.delete(&JOBS, job.namespace(), job.name(), &options).await {
            let name = job.full_name();
            self.context.sim().trace("delete-failed", "cronjob", || format!("{name}: {error}"));
            return false;
        }
        work.remove_active(job.uid());
        let deleted = format!("Deleted job {}", job.name());
        self.client.record(work.cronjob(), "", EventType::Normal, "SuccessfulDelete", deleted);
        true
    }
}
