//! The engine on a real machine: its folder, its cluster, its port, and the signals that end it.

use crate::engine::Engine;
use crate::platform::{Chunks, Host, Launch, Refused};
use crate::runner::Children;
use crate::store::Store;
use crate::task::Config;
use crate::web::{Site, Tokens};
use futures::future::LocalBoxFuture;
use object::{Time, Value, value};
use redact::Secret;
use report::Report;
use ring::rand::{SystemRandom, generate};
use source::{Access, Connection, Outgoing, Refusal};
use std::fs::{DirBuilder, File};
use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use tokio::signal::unix::{SignalKind, signal};

/// How [`serve`] is set up.
#[derive(Debug)]
pub struct Options {
    /// The folder in which everything is kept.
    pub state: PathBuf,
    /// How much the files of runs may take.
    pub files_bytes_max: u64,
    /// The folder in which commands run.
    pub folder: PathBuf,
    /// Where the page and the metrics are served.
    pub listen: SocketAddr,
    /// The token for reading, instead of the one in the state folder.
    pub token: Option<Secret>,
    /// The token for starting and stopping runs.
    pub admin_token: Option<Secret>,
    /// Folders with reports and bugs that were made elsewhere.
    pub pages: Vec<PathBuf>,
    /// How the cluster is reached.
    pub access: Access,
    /// Writes a line of the log.
    pub say: fn(&str),
}

struct Machine {
    /// None where there is no kubeconfig and nothing is watched.
    cluster: Option<Connection>,
    children: Children,
    say: fn(&str),
}

impl From<Refusal> for Refused {
    fn from(refusal: Refusal) -> Self {
        Self { code: refusal.code, reason: refusal.reason }
    }
}

impl Machine {
    fn cluster(&self) -> Result<&Connection, Refused> {
        self.cluster.as_ref().ok_or_else(|| Refused { code: 0, reason: "there is no kubeconfig".to_owned() })
    }
}

impl Host for Machine {
    fn now(&self) -> Time {
        source::clock()
    }

    fn get<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<Value, Refused>> {
        Box::pin(async { Ok(self.cluster()?.send(http::Method::GET, path, None).await?) })
    }

    fn watch<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<Chunks, Refused>> {
        Box::pin(async {
            let body = self.cluster()?.watch(path).await?;
            Ok(Box::pin(futures::stream::unfold(body, async |mut body| Some((body.next().await?, body))))
                as Chunks)
        })
    }

    fn run(&self, launch: Launch) -> LocalBoxFuture<'_, Result<Report, String>> {
        Box::pin(self.children.run(launch))
    }

    fn has_room(&self) -> Result<(), String> {
        self.children.has_room()
    }

    fn forget(&self, id: i64) {
        self.children.forget(id);
    }

    fn send(&self, request: Outgoing) -> LocalBoxFuture<'_, Result<u16, String>> {
        request.send()
    }

    fn say(&self, line: &str) {
        (self.say)(&format!("{} {}", self.now(), line.replace(char::is_control, " ")));
    }
}

fn unusable(path: &Path, why: impl std::fmt::Display) -> String {
    format!("{} cannot be used: {why}; mend that, or name another folder by --state", path.display())
}

/// Gives what a file holds, which is written if it is not there yet. Only its owner may read it.
fn kept(path: &Path, first: &str) -> Result<String, String> {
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

/// Gives the file of a state folder that holds the token for reading.
pub fn token_file(state: &Path) -> PathBuf {
    state.join("token")
}

fn own_token(state: &Path) -> Result<Secret, String> {
    let random: [u8; 32] =
        generate(&SystemRandom::new()).map_err(|_| "this machine gives no random numbers")?.expose();
    Ok(Secret::new(kept(&token_file(state), &object::sha256::hex(&random))?.trim()))
}

/// Gives the kubeconfigs of commands. The first names the context, so that `kubectl config use-context` does not turn them to
/// another cluster.
fn kubeconfigs(state: &Path, access: &Access, cluster: Option<&Connection>) -> Result<Vec<PathBuf>, String> {
    let given = access.kubeconfigs.iter().filter_map(|path| std::path::absolute(path).ok());
    let context =
        cluster.map(Connection::context).filter(|context| !access.in_cluster || *context != "in-cluster");
    let Some(context) = context else { return Ok(given.collect()) };
    let path = state.join("context.yaml");
    let chosen = value!({"apiVersion": "v1", "kind": "Config", "current-context": context});
    let before = object::yaml::parse(&kept(&path, &object::yaml::to_string(&chosen))?).unwrap_or_default();
    if before != chosen {
        return Err(format!(
            "this state is of the context {}, not of {context}; give that --context or another --state, or delete {} if the cluster is the same",
            before["current-context"].str(),
            path.display()
        ));
    }
    Ok(std::iter::once(path).chain(given).collect())
}

/// Runs tasks and serves the page until SIGTERM or Ctrl-C.
pub fn serve(config: Config, options: &Options) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    tokio::task::LocalSet::new().block_on(&runtime.map_err(|error| error.to_string())?, run(config, options))
}

async fn run(config: Config, options: &Options) -> Result<(), String> {
    let Options { access, listen, say, .. } = options;
    let cluster = match Connection::open(access).await {
        Err(source::SourceError::Open(source::OpenError::NoKubeconfig { .. }))
            if !config.watches() && !access.all_must_exist =>
        {
            None
        }
        opened => {
            Some(opened.map_err(|error| format!("{error}; name the cluster by --kubeconfig and --context"))?)
        }
    };
    let state = std::path::absolute(&options.state).map_err(|error| unusable(&options.state, error))?;
    let (runs, database) = (state.join("runs"), state.join("state.db"));
    let lock = DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&runs)
        .and_then(|()| File::options().create(true).append(true).open(state.join("lock")));
    let lock = lock.map_err(|error| unusable(&state, error))?;
    lock.try_lock().map_err(|_| unusable(&state, "another seaworthy serve has it"))?;
    let store = Store::open(&database).map_err(|why| unusable(&database, why))?;
    let tokens = Tokens::new(
        options.token.clone().map_or_else(|| own_token(&state), Ok)?,
        options.admin_token.clone(),
    )?;
    let children = Children::new(&runs, options, &kubeconfigs(&state, access, cluster.as_ref())?, &store);
    let machine =
        Rc::new(Machine { cluster, children: children.map_err(|error| unusable(&runs, error))?, say: *say });

    let unbound =
        |error| format!("{listen} cannot be listened on: {error}; name another address by --listen");
    let listener = tokio::net::TcpListener::bind(listen).await.map_err(unbound)?;
    let [ended, interrupted] = [SignalKind::terminate(), SignalKind::interrupt()]
        .map(|kind| signal(kind).map_err(|error| error.to_string()));
    let (mut ended, mut interrupted) = (ended?, interrupted?);
    machine.say(&format!(
        "{}; the page is at http://{}",
        report::plural(config.tasks.len(), "task"),
        listener.local_addr().map_err(unbound)?
    ));
    if options.token.is_none() {
        machine.say(&format!("its token is in {}", token_file(&options.state).display()));
    }
    let engine = Engine::new(machine.clone(), store, config);
    tokio::task::spawn_local(engine.clone().offer_testkube());
    let site = Rc::new(Site { engine: engine.clone(), tokens, runs, pages: options.pages.clone() });
    tokio::select! {
        biased;
        _ = ended.recv() => {}
        _ = interrupted.recv() => {}
        () = engine.run() => {}
        () = site.serve(listener) => {}
    }
    machine.children.end_all().await;
    machine.say("stopped");
    Ok(())
}
