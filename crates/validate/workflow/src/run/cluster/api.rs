//! The requests of one sandbox. They wait while the API server is unavailable, because the steps keep running meanwhile.

use super::super::{CancelReason, CancelToken};
use super::records::Records;
use super::{ClusterError, POLL};
use kubeclient::pods::{self, API_STARTUP_TIME};
use kubeclient::{Changes, Client, RequestError, Retry, Target, path_of};
use object::{GroupVersionResource, ObjectExt, Value};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use steps::temporary_pod::RunAs;
use tokio::runtime::Handle;
use tokio::time::sleep;

/// The timeout of a command of the agent, such as a transfer or a clone.
const EXEC_TIMEOUT: Duration = Duration::from_mins(60);
/// How long a command of the agent may continue after the run is canceled.
const CANCEL_GRACE: Duration = Duration::from_secs(3);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The longest pause of a wait. The rejection of a Job's pod changes no pod, so no watch reports it.
const PAUSE_MAX: Duration = Duration::from_secs(3);
/// How long a deletion is retried if no server will do that later.
const DELETE_TIMEOUT: Duration = Duration::from_secs(60);

/// The client of one sandbox, shared by all threads that use it.
pub(super) struct Api {
    pub client: Client,
    pub namespace: String,
    pub runtime: Handle,
    /// The longest outage that the sandbox waits for.
    pub patience: Duration,
    pub records: Records,
    pub outages: Mutex<Outages>,
}

/// When the API server was unavailable.
#[derive(Debug, Default)]
pub(super) struct Outages {
    /// The start of the current outage.
    since: Option<Instant>,
    last_failure: Option<Instant>,
    /// The length of all earlier ones.
    past: Duration,
    /// Whether requests fail at once, until one succeeds.
    has_given_up: bool,
}

impl Outages {
    /// Returns the state for a cluster that has never responded, whose address may simply be wrong.
    pub(super) fn before_first_response() -> Self {
        Self { has_given_up: true, ..Self::default() }
    }

    fn current(&self) -> Duration {
        self.since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    fn total(&self) -> Duration {
        self.past + self.current()
    }
}

/// Measures time without the outages.
pub(super) struct Stopwatch<'a> {
    api: &'a Api,
    started: Instant,
    lost_before: Duration,
}

impl Stopwatch<'_> {
    pub(super) fn elapsed(&self) -> Duration {
        let lost = self.api.outages().total().saturating_sub(self.lost_before);
        self.started.elapsed().saturating_sub(lost)
    }
}

impl Api {
    pub(super) fn path(&self, resource: &str, name: Option<&str>) -> String {
        path(resource, &self.namespace, name)
    }

    fn outages(&self) -> MutexGuard<'_, Outages> {
        self.outages.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn stopwatch(&self) -> Stopwatch<'_> {
        Stopwatch { api: self, started: Instant::now(), lost_before: self.outages().total() }
    }

    /// Stops waiting for the end of the current outage, if there is one.
    pub(super) fn give_up(&self) {
        let mut outages = self.outages();
        outages.has_given_up |= outages.since.is_some();
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.outages().has_given_up
    }

    /// Sends a request until the API server is available, or until shortly after `cancel` fires.
    pub(super) fn request<T>(
        &self,
        action: &str,
        cancel: &CancelToken,
        mut request: impl AsyncFnMut() -> Result<T, RequestError>,
    ) -> Result<T, ClusterError> {
        let canceled = async {
            interrupted(cancel).await;
            sleep(CANCEL_GRACE).await;
        };
        let limited = async || tokio::time::timeout(EXEC_TIMEOUT, request()).await.ok();

        self.runtime.block_on(async {
            tokio::select! {
                result = self.through_outage(action, cancel, limited) => result,
                () = canceled => Err(ClusterError::Canceled),
            }
        })
    }

    /// Calls `check` at once, whenever the pods may have changed and after `timeout`, until it returns a value or an error.
    ///
    /// `check` gets the time that has passed. Unlike in [`pods::PodRunner::wait`], outages do not count.
    pub(super) fn wait<T>(
        &self,
        pods: &Target,
        timeout: Duration,
        cancel: &CancelToken,
        mut check: impl FnMut(Duration) -> Result<Option<T>, ClusterError>,
    ) -> Result<T, ClusterError> {
        let started = self.stopwatch();
        let mut changes = Changes::new(&self.client, pods);

        while interruption(cancel).is_none() {
            if let Some(result) = check(started.elapsed())? {
                return Ok(result);
            }
            self.await_change(&mut changes, timeout.saturating_sub(started.elapsed()).min(PAUSE_MAX), cancel);
        }
        Err(ClusterError::Canceled)
    }

    /// Waits until a pod may have changed, `limit` has passed or `cancel` fires.
    pub(super) fn await_change(&self, changes: &mut Changes<'_>, limit: Duration, cancel: &CancelToken) {
        self.runtime.block_on(async {
            tokio::select! {
                () = changes.next(limit) => {}
                () = interrupted(cancel) => {}
            }
        });
    }

    /// Returns the IDs for pods in the namespace.
    pub(super) fn run_as(&self, cancel: &CancelToken) -> RunAs {
        let read = async || pods::read_namespace(&self.client, &self.namespace).await;

        // If the cluster is unreachable, the creation of the Job reports that.
        RunAs::in_namespace(self.request("get the namespace", cancel, read).unwrap_or_default().as_ref())
    }

    /// `request` returns `None` if it took too long.
    async fn through_outage<T>(
        &self,
        action: &str,
        cancel: &CancelToken,
        mut request: impl AsyncFnMut() -> Option<Result<T, RequestError>>,
    ) -> Result<T, ClusterError> {
        let mut first_failure = None;
        loop {
            let sent = Instant::now();
            let result = request().await.ok_or(ClusterError::Unresponsive)?;

            {
                let mut outages = self.outages();
                let is_starting = outages.last_failure.is_some_and(|last| last.elapsed() < API_STARTUP_TIME);
                match result {
                    Err(source) if source.is_outage() => {
                        outages.last_failure = Some(Instant::now());
                        let since = *first_failure.get_or_insert(*outages.since.get_or_insert(sent));
                        outages.has_given_up |= since.elapsed() > self.patience;

                        if outages.has_given_up || interruption(cancel).is_some() {
                            return Err(ClusterError::outage(action, since.elapsed(), source));
                        }
                    }
                    Err(error) if is_starting && matches!(error.code(), Some(401 | 403)) => {}
                    result => {
                        *outages = Outages {
                            past: outages.total(),
                            last_failure: outages.last_failure,
                            ..Outages::default()
                        };
                        return result.map_err(ClusterError::request(action));
                    }
                }
            }
            sleep(RETRY_DELAY).await;
        }
    }

    pub(super) fn create(
        &self,
        resource: &str,
        object: &Value,
        cancel: &CancelToken,
    ) -> Result<Value, ClusterError> {
        let action = format!("create {} {}/{}", object.kind(), self.namespace, object.name());
        let path = self.path(resource, None);

        // A request in progress is not canceled, because the object could then be neither used nor deleted.
        let create = async || Some(pods::create(&self.client, &path, object).await);
        self.runtime.block_on(self.through_outage(&action, cancel, create))
    }

    /// Deletes an object, and returns whether it is gone. Its name is random, so no other object can have taken it.
    pub(super) fn delete(&self, resource: &str, name: &str, cancel: &CancelToken) -> bool {
        let path = self.path(resource, Some(name));
        let began = Instant::now();
        let may_wait = || {
            !matches!(self.records, Records::Server(_))
                && cancel.reason() != Some(CancelReason::Canceled)
                && began.elapsed() < DELETE_TIMEOUT
        };

        loop {
            match self.runtime.block_on(pods::begin_deletion(&self.client, &path, Retry::NEVER)) {
                Ok(_) => return true,
                Err(error) if error.is_outage() && may_wait() => std::thread::sleep(RETRY_DELAY),
                Err(error) => {
                    tracing::warn!(
                        "could not delete {resource}/{name} in namespace {}: {error}",
                        self.namespace
                    );
                    return false;
                }
            }
        }
    }

    /// Returns the latest warning Event about an object.
    pub(super) fn warning(
        &self,
        object: &Value,
        cancel: &CancelToken,
    ) -> Result<Option<Value>, ClusterError> {
        self.request("list events", cancel, async || pods::last_warning(&self.client, object).await)
    }
}

pub(super) fn path(resource: &str, namespace: &str, name: Option<&str>) -> String {
    let group = if resource == "jobs" { "batch" } else { "" };
    path_of(&GroupVersionResource::new(group, "v1", resource), namespace, name)
}

/// Selects the pods of a Job.
pub(super) fn pods_of(namespace: &str, job: &str) -> Target {
    pods::labeled(namespace, &format!("job-name={job}"))
}

/// Returns why waiting must end. A worker that `failFast` cancels still gets its pod, and then skips its steps.
fn interruption(cancel: &CancelToken) -> Option<CancelReason> {
    cancel.reason().filter(|reason| *reason != CancelReason::FailedFast)
}

async fn interrupted(cancel: &CancelToken) {
    while interruption(cancel).is_none() {
        sleep(POLL).await;
    }
}
