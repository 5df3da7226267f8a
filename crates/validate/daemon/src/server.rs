//! Runs the engine and the web UI on a real machine.

use crate::engine::Engine;
use crate::log::log_line;
use crate::notify::Reply;
use crate::platform::{ClusterError, Platform, RunSpec, WatchStream};
use crate::runner::{ProcessRunner, RunError};
use crate::store::{Store, StoreError};
use crate::task::Config;
use crate::web::{PathPrefix, ProxySignIn, Tokens, WebServer};
use futures::future::LocalBoxFuture;
use host::http::{HttpError, Request};
use kubeclient::{Client, ClientConfig, OpenError};
use object::{Time, Value, value};
use redact::Secret;
use report::Report;
use ring::rand::{SystemRandom, generate};
use std::fs::{DirBuilder, File};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

pub(crate) const DATABASE: &str = "state.db";
/// The directory with one subdirectory per run.
pub(crate) const RUNS: &str = "runs";
/// The subdirectory of the state with the records of workflows' Jobs.
const JOBS: &str = "jobs";
const JOBS_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub struct ServeOptions {
    /// The state directory, with the database and the files of runs.
    pub state: PathBuf,
    /// The size limit of all runs' files together.
    pub files_bytes_max: u64,
    /// The working directory of runs.
    pub directory: PathBuf,
    /// The address of the web UI and the metrics.
    pub listen: SocketAddr,
    /// The read-only token, instead of the generated one in the state directory.
    pub token: Option<Secret>,
    /// The token for starting and stopping runs.
    pub admin_token: Option<Secret>,
    /// Directories with HTML reports and bug reports from elsewhere.
    pub pages: Vec<PathBuf>,
    pub path_prefix: PathPrefix,
    pub proxy_sign_in: Option<ProxySignIn>,
    pub client_config: ClientConfig,
}

/// The reason why the server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error("{0}; select a cluster with --kubeconfig and --context")]
    Cluster(#[from] OpenError),
    #[error("cannot use {}: {source}; fix this error, or choose another directory with --state", .path.display())]
    State { path: PathBuf, source: StateError },
    #[error("the state directory belongs to kubeconfig context {stored}, not {current}. Pass --context {stored}, or choose another directory with --state. If you renamed the context, delete the file {}", .path.display())]
    ContextChanged { stored: String, current: String, path: PathBuf },
    #[error("could not generate a token: the operating system returned no random bytes")]
    NoRandomness,
    #[error("a token must have at least {chars_min} characters; generate one with: openssl rand -hex 32")]
    TokenTooShort { chars_min: usize },
    #[error("cannot listen on {address}: {source}; choose another address with --listen")]
    Listen { address: SocketAddr, source: io::Error },
}

/// The reason why a path in the state directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the state directory is locked by another `seaworthy serve` process")]
    Locked,
}

struct LocalPlatform {
    /// `None` if there is no kubeconfig and nothing needs to be watched.
    cluster: Option<Client>,
    runner: ProcessRunner,
    http: host::http::Client,
}

impl LocalPlatform {
    fn cluster(&self) -> Result<&Client, ClusterError> {
        self.cluster.as_ref().ok_or(ClusterError::NoKubeconfig)
    }
}

impl Platform for LocalPlatform {
    fn now(&self) -> Time {
        host::clock::now()
    }

    fn get<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<Value, ClusterError>> {
        Box::pin(async { Ok(self.cluster()?.get(path).await?) })
    }

    fn watch<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<WatchStream, ClusterError>> {
        Box::pin(async {
            let body = self.cluster()?.watch(path).await?;
            Ok(Box::pin(futures::stream::unfold(body, async |mut body| Some((body.next().await?, body))))
                as WatchStream)
        })
    }

    fn run(&self, spec: RunSpec) -> LocalBoxFuture<'_, Result<Report, RunError>> {
        Box::pin(self.runner.run(spec))
    }

    fn has_disk_space(&self) -> bool {
        self.runner.has_disk_space()
    }

    fn delete_run_files(&self, id: i64) {
        self.runner.delete_run_files(id);
    }

    fn has_job(&self, name: &str) -> bool {
        self.runner.has_job(name)
    }

    fn send(&self, request: Request) -> LocalBoxFuture<'_, Result<Reply, HttpError>> {
        Box::pin(Reply::receive(&self.http, request))
    }
}

fn unusable(path: &Path, error: impl Into<StateError>) -> ServeError {
    ServeError::State { path: path.to_owned(), source: error.into() }
}

/// Returns a file's content. A missing or empty file is first written with `first`, readable only by its
/// owner.
fn read_or_create(path: &Path, first: &str) -> Result<String, ServeError> {
    let keep = || {
        if path.metadata().is_ok_and(|about| about.len() > 0) {
            return std::fs::read_to_string(path);
        }
        let mut file = File::options().create(true).append(true).mode(0o600).open(path)?;
        file.write_all(first.as_bytes())?;
        file.sync_all().map(|()| first.to_owned())
    };
    keep().map_err(|error| unusable(path, error))
}

/// Returns the path of the generated read-only token.
pub fn token_file(state: &Path) -> PathBuf {
    state.join("token")
}

pub(crate) fn random_token() -> Result<String, ServeError> {
    let random: [u8; 32] = generate(&SystemRandom::new()).map_err(|_| ServeError::NoRandomness)?.expose();
    Ok(object::sha256::sha256_hex(&random))
}

fn stored_token(state: &Path) -> Result<Secret, ServeError> {
    Ok(Secret::new(read_or_create(&token_file(state), &random_token()?)?.trim()))
}

/// Creates the state directory if it is missing, and locks it until the returned file is closed.
pub(crate) fn lock(state: &Path) -> Result<File, StateError> {
    DirBuilder::new().recursive(true).mode(0o700).create(state)?;
    let lock = File::options().create(true).append(true).open(state.join("lock"))?;
    lock.try_lock().map_err(|_| StateError::Locked)?;
    Ok(lock)
}

/// Returns the kubeconfigs for runs. The first pins the context, so that `kubectl config use-context` cannot
/// redirect runs to another cluster.
fn kubeconfigs(
    state: &Path,
    client_config: &ClientConfig,
    cluster: Option<&Client>,
) -> Result<Vec<PathBuf>, ServeError> {
    let given = client_config.kubeconfigs.iter().filter_map(|path| std::path::absolute(path).ok());
    let context =
        cluster.map(Client::context).filter(|context| !client_config.in_cluster || *context != "in-cluster");
    let Some(context) = context else { return Ok(given.collect()) };
    let path = state.join("context.yaml");
    let chosen = value!({"apiVersion": "v1", "kind": "Config", "current-context": context});
    let before =
        object::yaml::parse(&read_or_create(&path, &object::yaml::to_string(&chosen))?).unwrap_or_default();
    if before != chosen {
        return Err(ServeError::ContextChanged {
            stored: before["current-context"].str().to_owned(),
            current: context.to_owned(),
            path,
        });
    }
    Ok(std::iter::once(path).chain(given).collect())
}

/// Deletes the Jobs of workflows whose process was killed, or could not reach the API server when it ended.
async fn remove_abandoned_jobs(engine: &Engine, records: &Path) {
    loop {
        engine.track_problem("workflow Jobs", workflow::run::remove_abandoned_jobs(records).await);
        tokio::time::sleep(JOBS_INTERVAL).await;
    }
}

/// Runs tasks and serves the web UI until SIGTERM or SIGINT. Must run inside a `tokio::task::LocalSet`.
pub async fn serve(mut config: Config, options: &ServeOptions) -> Result<(), ServeError> {
    if !config.url.is_empty() && !config.url.ends_with(&options.path_prefix.0) {
        config.url += &options.path_prefix.0;
    }
    let ServeOptions { client_config, listen, .. } = options;
    let cluster = match Client::open(client_config).await {
        Err(OpenError::NoKubeconfig { .. }) if !config.watches() && !client_config.all_must_exist => None,
        opened => Some(opened?),
    };
    let state = std::path::absolute(&options.state).map_err(|error| unusable(&options.state, error))?;
    let runs = state.join(RUNS);
    let database = state.join(DATABASE);
    let _lock = lock(&state).map_err(|error| unusable(&state, error))?;
    DirBuilder::new().recursive(true).mode(0o700).create(&runs).map_err(|error| unusable(&runs, error))?;
    let jobs = state.join(JOBS);
    DirBuilder::new().recursive(true).mode(0o700).create(&jobs).map_err(|error| unusable(&jobs, error))?;
    let store = Store::open(&database).map_err(|error| unusable(&database, error))?;
    let tokens = Tokens::new(
        options.token.clone().map_or_else(|| stored_token(&state), Ok)?,
        options.admin_token.clone(),
        options.proxy_sign_in.clone(),
    )?;
    let runner = ProcessRunner::new(
        &runs,
        &jobs,
        options,
        &kubeconfigs(&state, client_config, cluster.as_ref())?,
        &store,
    );
    let platform = Rc::new(LocalPlatform {
        cluster,
        runner: runner.map_err(|error| unusable(&runs, error))?,
        http: host::http::Client::default(),
    });

    let unbound = |source| ServeError::Listen { address: *listen, source };
    let listener = tokio::net::TcpListener::bind(listen).await.map_err(unbound)?;
    let shutdown = host::shutdown::requested();
    let address = listener.local_addr().map_err(unbound)?;
    let message = format!(
        "loaded {}; the web UI is at http://{address}{}",
        report::plural(config.tasks.len(), "task"),
        options.path_prefix.0
    );
    tracing::info!(%address, "{}", log_line(platform.now(), message));
    if options.token.is_none() {
        let message = format!("the login token is in {}", token_file(&options.state).display());
        tracing::info!("{}", log_line(platform.now(), message));
    }
    let engine = Engine::new(platform.clone(), store, config);
    tokio::task::spawn_local(engine.clone().suggest_testkube());
    let web = Rc::new(WebServer {
        engine: engine.clone(),
        tokens,
        runs,
        summaries: crate::results::SummaryCache::default(),
        pages: options.pages.clone(),
        prefix: options.path_prefix.clone(),
    });
    tokio::select! {
        biased;
        () = shutdown => {}
        () = engine.clone().run() => {}
        () = web.serve(listener) => {}
        () = remove_abandoned_jobs(&engine, &jobs) => {}
    }
    platform.runner.end_all().await;
    tracing::info!("{}", log_line(platform.now(), "stopped"));
    Ok(())
}
