//! Records of the Jobs that the runs of a server have created, so that a crash leaves none behind.
//!
//! A record is a JSON file that is written before its Job is created. The run holds an exclusive lock on it, so a record
//! without one belongs to a run that has ended. Labels could not replace this: the runner may not list Jobs, and a label
//! does not show whether its run is alive.

use super::api::{self, Api};
use super::{CancelToken, ClusterError, HEARTBEAT_MARGIN};
use kubeclient::{Client, ClientConfig, Impersonation, RequestError};
use object::{ObjectExt, Time, Value, json, value};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The environment variable that names the directory of the records.
pub const JOB_RECORDS_VARIABLE: &str = "SEAWORTHY_JOB_RECORDS";

const POLL: Duration = Duration::from_millis(500);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// After this time, a record whose Job cannot be deleted is dropped. The Job's default deadline has passed by then.
const AGE_MAX: Duration = Duration::from_hours(25);

/// The locked record of a Job that is in use. Dropping it leaves the Job to [`remove_abandoned_jobs`].
pub(super) struct Record {
    path: PathBuf,
    _lock: File,
}

impl Record {
    pub(super) fn write(directory: &Path, api: &Api, job: &str) -> io::Result<Self> {
        let config = api.client.config();
        let kubeconfigs = config.kubeconfigs.iter().filter_map(|path| std::path::absolute(path).ok());
        let content = value!({
            "kubeconfigs": kubeconfigs.map(|path| Value::from(path.display().to_string())).collect::<Value>(),
            "context": config.context.clone(), "server": api.client.server(),
            "namespace": api.namespace.as_str(), "job": job, "patienceSeconds": api.patience.as_secs() as i64,
        });

        // The record gets its name only when it is complete and locked.
        let path = directory.join(format!("{job}.json"));
        let unfinished = path.with_extension("new");
        let mut file = File::create_new(&unfinished)?;
        file.lock()?;
        file.write_all(&json::to_vec(&content))?;
        file.sync_all()?;
        fs::rename(unfinished, &path)?;
        Ok(Self { path, _lock: file })
    }

    pub(super) fn remove(&self) {
        // A record that stays only causes a needless deletion.
        drop(fs::remove_file(&self.path));
    }
}

/// The record of a Job whose run has ended.
struct Abandoned {
    path: PathBuf,
    content: Value,
}

fn abandoned(directory: &Path) -> impl Iterator<Item = Abandoned> {
    let paths = directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "json")).filter_map(|path| {
        // The lock is shared, so that the server and a new run do not mistake each other for the owner.
        let file = File::open(&path).ok()?;
        file.try_lock_shared().ok()?;
        let content = json::parse(io::read_to_string(file).ok()?.as_bytes()).ok()?;
        Some(Abandoned { path, content })
    })
}

impl Abandoned {
    fn action(&self) -> String {
        format!(
            "delete Job {}/{} of an earlier run",
            self.content["namespace"].str(),
            self.content["job"].str()
        )
    }

    /// Deletes the Job. Once its pods have stopped, also deletes the record and returns true.
    async fn remove(&self, client: &Client) -> Result<bool, RequestError> {
        let namespace = self.content["namespace"].str();
        let job = self.content["job"].str();
        api::delete(client, &api::path("jobs", namespace, Some(job))).await?;

        // A pod on an unreachable node stays Terminating, but exits by itself when it gets no heartbeats.
        let lifetime =
            Duration::from_secs(self.content["patienceSeconds"].int().unsigned_abs()) + HEARTBEAT_MARGIN;
        let has_stopped = |pod: &Value| {
            let deleted = Time::parse(pod["metadata"]["deletionTimestamp"].str()).ok();
            pod.is_finished()
                || client.server_time().zip(deleted).is_some_and(|(now, then)| now.since(then) > lifetime)
        };

        let is_gone = client.list(&api::pods_of(namespace, job).list_path()).await?.iter().all(has_stopped);
        if is_gone {
            drop(fs::remove_file(&self.path));
        }
        Ok(is_gone)
    }

    async fn open_and_remove(&self) -> Result<bool, ClusterError> {
        let config = ClientConfig {
            kubeconfigs: self.content["kubeconfigs"].items().iter().map(|path| path.str().into()).collect(),
            all_must_exist: false,
            context: self.content["context"].as_str().map(str::to_owned),
            in_cluster: self.content["context"].is_null(),
            request_timeout: REQUEST_TIMEOUT,
            impersonate: Impersonation::default(),
        };
        let client = Client::open(&config).await.map_err(|error| ClusterError::Open(Box::new(error)))?;
        self.remove(&client).await.map_err(ClusterError::request(self.action()))
    }

    fn is_expired(&self) -> bool {
        let written = self.path.metadata().and_then(|about| about.modified());
        written.is_ok_and(|written| written.elapsed().is_ok_and(|age| age > AGE_MAX))
    }
}

/// Deletes the Jobs of runs that have ended. Call it regularly, because it neither retries nor waits for their pods.
///
/// # Errors
/// The last deletion that failed.
pub async fn remove_abandoned_jobs(directory: &Path) -> Result<(), ClusterError> {
    let mut result = Ok(());
    for job in abandoned(directory) {
        match job.open_and_remove().await {
            Err(_) if job.is_expired() => drop(fs::remove_file(&job.path)),
            Err(error) => result = Err(error),
            Ok(_) => {}
        }
    }
    result
}

/// Deletes the abandoned Jobs in the namespace of a sandbox, and waits until none of their steps can still be running.
pub(super) fn clear_namespace(api: &Api, cancel: &CancelToken) -> Result<(), ClusterError> {
    let is_here = |job: &Abandoned| {
        job.content["namespace"] == api.namespace.as_str()
            && job.content["server"] == api.client.server().as_str()
    };

    for job in api.records.iter().flat_map(|directory| abandoned(directory)).filter(is_here) {
        tracing::info!("waiting for the pods of Job {} of an earlier run to stop", job.content["job"].str());
        while !api.request(&job.action(), cancel, async || job.remove(&api.client).await)? {
            if cancel.sleep(POLL).is_some() {
                return Err(ClusterError::Canceled);
            }
        }
    }
    Ok(())
}
