//! Runs steps and upgrade plans against a real cluster.
//!
//! This crate implements [`steps::Client`] and [`rehearse::LiveClient`] with a [`kubeclient::Client`] for API requests and
//! `/bin/sh` for the user's commands. [`upgrade`] applies an upgrade plan; [`run_steps`] runs a file of kind `Steps`.
//!
//! # Invariants
//!
//! - Each write request is sent once. Only the step that issued it decides whether to retry.
//! - Every command has a timeout, after which its process group is killed.
//! - kubectl and Helm in a command reach the same cluster as the client, unless the command names another.
//! - What an upgrade does and when it stops is decided by [`rehearse`], in the same way for every cluster.

mod command;
mod request;
mod steps_file;

pub use steps_file::{CreatedFileError, run_steps};

use api::{ApiError, Request};
use document::DocumentError;
use kubeclient::{Changes, ClientConfig, OpenError, RequestError, Target, path_of};
use object::Value;
use rehearse::{Direction, LiveClient, Observers, Plan, Prober, StateStore, UpgradeError, UpgradeResult};
use source::Options;
use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::{Duration, Instant};
use steps::{ClientError, StepError};
use view::View;
use view::logs::{LogName, Logs};

/// Why a run has no result. Unless it was interrupted, the cluster has not been upgraded, and no step of a file has run.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The state or the logs of the cluster before the upgrade could not be read.
    #[error(transparent)]
    Baseline(#[from] UpgradeError),
    #[error("API discovery (GET /apis) failed: {0}")]
    Discovery(#[source] Box<RequestError>),
    #[error(transparent)]
    InvalidSteps(#[from] DocumentError),
    /// A field that a step expects to change could not be read.
    #[error(transparent)]
    InitialValues(#[from] StepError),
    #[error(transparent)]
    CreatedFile(#[from] CreatedFileError),
    /// A signal has ended an upgrade, which may have begun. The error says why cordons may remain.
    #[error("the run was interrupted{}", .0.as_ref().map(|error| format!(", and nodes may still be cordoned: {error}")).unwrap_or_default())]
    Interrupted(Option<UpgradeError>),
}

struct LiveCluster<'a> {
    client: kubeclient::Client,
    /// The resources that a snapshot lists.
    resources: &'a [&'a str],
    /// The environment variables that every command gets.
    variables: &'a [(&'a str, &'a str)],
    started: Instant,
    /// Whether the last request got no response, or 401 or 403.
    lacks_access: Cell<bool>,
    command_timeout: Duration,
}

impl<'a> LiveCluster<'a> {
    fn new(
        client: kubeclient::Client,
        resources: &'a [&'a str],
        variables: &'a [(&'a str, &'a str)],
        command_timeout: Duration,
    ) -> Self {
        Self {
            client,
            resources,
            variables,
            started: Instant::now(),
            lacks_access: Cell::new(false),
            command_timeout,
        }
    }
}

/// Applies an upgrade plan to a cluster, or rolls it back. `resources` are listed for the checks after each step, and
/// every command of the plan gets the environment `variables`.
///
/// SIGINT and SIGTERM end the run, after the cordons and Jobs of a canary are removed. A running command is left to finish,
/// because a node that is half upgraded is worse.
pub async fn upgrade(
    config: &ClientConfig,
    resources: &[&str],
    variables: &[(&str, &str)],
    plan: &Plan,
    direction: Direction,
    store: StateStore<'_>,
    observers: Observers<'_, impl Prober>,
) -> Result<UpgradeResult, StartError> {
    let client = kubeclient::Client::open(config).await?;
    let cluster = LiveCluster::new(client, resources, variables, plan.command_timeout);

    let mut interrupted = pin!(host::shutdown::requested());
    let mut work = pin!(rehearse::upgrade(&cluster, plan, direction, store, observers));
    let finished = poll_fn(|context| match interrupted.as_mut().poll(context) {
        Poll::Ready(()) => Poll::Ready(None),
        Poll::Pending => work.as_mut().poll(context).map(Some),
    });

    match finished.await {
        Some(result) => Ok(result?),
        None => Err(StartError::Interrupted(rehearse::clean_up(&cluster).await.err())),
    }
}

impl steps::Client for LiveCluster<'_> {
    async fn request(&self, request: Request) -> Result<Value, ApiError> {
        let (method, path, body) = request::to_http(&request);
        let body = body.as_ref().map(|(content_type, body)| (*content_type, body));
        let mut response = self.client.send(method, &path, body).await;
        if request.verb == api::Verb::List {
            response = response.and_then(kubeclient::expect_list);
        }

        self.lacks_access
            .set(response.as_ref().is_err_and(|error| matches!(error.code(), None | Some(401 | 403))));
        response.map_err(request::to_api_error)
    }

    async fn sleep(&self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    fn watch(&self, target: &steps::Target) -> impl AsyncFnMut(Duration) {
        let collection = path_of(&target.resource, &target.namespace, None);
        let mut changes =
            Changes::new(&self.client, &Target::Named { collection, name: target.name.clone() });

        async move |limit: Duration| changes.next(limit).await
    }

    fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    async fn snapshot(&self) -> Result<View, ClientError> {
        let options = Options { resources: Some(self.resources), ..Options::default() };
        let loaded = source::read_cluster(&self.client, &options).await;
        Ok(loaded.map_err(|error| ClientError::Snapshot(error.into()))?.view)
    }

    async fn run_command(&self, command: &str, variables: &[(&str, &str)]) -> Result<String, ClientError> {
        let variables = [self.variables, variables].concat();
        let stdout = command::run(self.client.config(), command, &variables, self.command_timeout).await;
        stdout.map_err(|error| ClientError::Command(error.into()))
    }
}

impl LiveClient for LiveCluster<'_> {
    async fn version(&self) -> Option<String> {
        let response = self.client.get("/version").await.ok()?;
        response["gitVersion"].as_str().map(str::to_owned)
    }

    async fn logs(&self, names: &[LogName]) -> Logs {
        source::read_logs(&self.client, names).await
    }

    fn exit_code(&self, error: &ClientError) -> Option<i32> {
        let ClientError::Command(error) = error else { return None };
        match error.downcast_ref()? {
            command::CommandError::ExitCode { code, .. } => Some(*code),
            _ => None,
        }
    }
}
