//! Successful runs that make a failed Job irrelevant.

use object::{ObjectExt, Value};

use crate::age::created_at;
use crate::context::CheckContext;

/// Describes the successful run that supersedes a failed Job.
pub(crate) fn later_success(context: &CheckContext<'_>, job: &Value) -> Option<String> {
    if let Some(later) = later_sibling(context, job) {
        return Some(format!("the later Job {later} of its CronJob"));
    }

    let failed = job.condition("Failed")["lastTransitionTime"].as_time()?;
    if let Some(owner) = job.controller_of().filter(|owner| owner.kind == "CronJob") {
        // The successful Job may have been deleted already.
        let status = &context.view().get("cronjobs.batch", job.namespace(), owner.name)?["status"];
        let is_later = |field: &str| status[field].as_time() > Some(failed);
        return (is_later("lastScheduleTime") && is_later("lastSuccessfulTime"))
            .then(|| "a later run of its CronJob".to_owned());
    }

    let later = context.indexes().successes().after(job, failed)?;
    Some(format!("the later attempt {}", later.name()))
}

/// Returns the name of a later, completed Job of the same CronJob.
fn later_sibling<'a>(context: &CheckContext<'a>, job: &Value) -> Option<&'a str> {
    let cron_job = job.controller_of()?;
    let since = created_at(job)?;
    let is_later = |other: &&&Value| {
        other.controller_of().is_some_and(|owner| owner.uid == cron_job.uid)
            && created_at(other).is_some_and(|at| at > since)
            && other.is_condition_true("Complete")
    };
    let indexes = context.indexes();
    let jobs = indexes.controlled_by(job.namespace(), cron_job.kind, cron_job.name);
    jobs.iter().find(is_later).map(|job| job.name())
}
