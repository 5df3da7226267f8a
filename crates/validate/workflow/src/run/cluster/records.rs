//! Records of the Jobs that runs have created, so that a crash leaves none behind.
//!
//! A record is a JSON file that is written before its Job is created. The run holds an exclusive lock on it, so a record
//! without one belongs to a run that has ended. Labels could not replace this: the runner may not list Jobs, and a label
//! does not show whether its run is alive.

use super::api::{self, Api};
use super::{CancelToken, ClusterError, HEARTBEAT_MARGIN};
use kubeclient::{Client, ClientConfig, Impersonation, RequestError, Retry, Target, pods};
use object::{ObjectExt, Time, Value, json, value};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The environment variable that names the directory of a server's records.
pub const JOB_RECORDS_VARIABLE: &str = "SEAWORTHY_JOB_RECORDS";

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// After this time, a record whose Job cannot be deleted is dropped. The Job's default deadline has passed by then.
const AGE_MAX: Duration = Duration::from_hours(25);

/// Where a run keeps its records.
pub(super) enum Records {
    /// In the state directory of a server, which repeats interrupted runs and must never run a step twice at once.
    Server(PathBuf),
    /// In the user's temporary directory. These records never fail a run, because Jobs also expire by themselves.
    User,
}

impl Records {
    fn directory(&self) -> io::Result<PathBuf> {
        match self {
            Self::Server(directory) => Ok(directory.clone()),
            Self::User => host::files::shared_directory("jobs"),
        }
    }

    /// Records a Job that is about to be created.
    pub(super) fn add(&self, api: &Api, job: &str) -> io::Result<Option<Record>> {
        match self.directory().and_then(|directory| Record::write(&directory, api, job)) {
            Err(error) if matches!(self, Self::User) => {
                tracing::debug!(job, %error, "could not record the Job");
                Ok(None)
            }
            written => written.map(Some),
        }
    }

    /// Deletes the abandoned Jobs in the namespace of a sandbox. The run of a server also waits until their pods have stopped.
    pub(super) fn clear_namespace(&self, api: &Api, cancel: &CancelToken) -> Result<(), ClusterError> {
        let Ok(directory) = self.directory() else { return Ok(()) };

        for job in abandoned(&directory) {
            let is_here = job.content["namespace"] == api.namespace.as_str()
                && job.content["server"] == api.client.server().as_str();

            match self {
                Self::Server(_) if is_here => job.await_removal(api, cancel)?,
                Self::User if is_here => {
                    match api.request(&job.action(), cancel, async || job.delete(&api.client).await) {
                        Ok(()) => job.forget(),
                        Err(error) => {
                            // The other deletions would fail in the same way, perhaps each after a timeout.
                            tracing::warn!("{error}");
                            break;
                        }
                    }
                }
                Self::User if job.is_expired() => job.forget(),
                _ => {}
            }
        }
        Ok(())
    }
}

/// The locked record of a Job that is in use. Dropping it leaves the Job to the next run or to [`remove_abandoned_jobs`].
pub(super) struct Record {
    path: PathBuf,
    _lock: File,
}

impl Record {
    fn write(directory: &Path, api: &Api, job: &str) -> io::Result<Self> {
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

        // Without a name, the deletion would apply to all Jobs of the namespace.
        (!content["job"].str().is_empty()).then_some(Abandoned { path, content })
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

    fn pods(&self) -> Target {
        api::pods_of(self.content["namespace"].str(), self.content["job"].str())
    }

    async fn delete(&self, client: &Client) -> Result<(), RequestError> {
        let path = api::path("jobs", self.content["namespace"].str(), Some(self.content["job"].str()));
        pods::begin_deletion(client, &path, Retry::NEVER).await.map(|_| ())
    }

    fn forget(&self) {
        drop(fs::remove_file(&self.path));
    }

    /// Deletes the Job, and waits until none of its steps can still be running.
    fn await_removal(&self, api: &Api, cancel: &CancelToken) -> Result<(), ClusterError> {
        tracing::info!("waiting for the pods of Job {} of an earlier run to stop", self.content["job"].str());

        api.wait(&self.pods(), Duration::MAX, cancel, |_| {
            let is_gone = api.request(&self.action(), cancel, async || self.remove(&api.client).await)?;
            Ok(is_gone.then_some(()))
        })
    }

    /// Deletes the Job. Once its pods have stopped, also deletes the record and returns true.
    async fn remove(&self, client: &Client) -> Result<bool, RequestError> {
        self.delete(client).await?;

        // A pod on an unreachable node stays Terminating, but exits by itself when it gets no heartbeats.
        let lifetime =
            Duration::from_secs(self.content["patienceSeconds"].int().unsigned_abs()) + HEARTBEAT_MARGIN;
        let has_stopped = |pod: &Value| {
            let deleted = Time::parse(pod["metadata"]["deletionTimestamp"].str()).ok();
            pod.is_finished()
                || client.server_time().zip(deleted).is_some_and(|(now, then)| now.since(then) > lifetime)
        };

        let is_gone = client.list(&self.pods().list_path()).await?.iter().all(has_stopped);
        if is_gone {
            self.forget();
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
            Err(_) if job.is_expired() => job.forget(),
            Err(error) => result = Err(error),
            Ok(_) => {}
        }
    }
    result
}
