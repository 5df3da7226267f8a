//! A real cluster on which an upgrade is rehearsed: its API, and the commands of its team on this machine.
//!
//! What is done there, and when it stops, is decided by [`rehearse::upgrade`].
//!
//! This crate must never decide what is wrong with a cluster, or show anything.

mod call;
mod command;
mod steps_file;

pub use steps_file::{Done, carry_out};

use apiserver::{ApiError, Request};
use object::Value;
use rehearse::{Direction, Plan, Say, Staging, Upgraded};
use source::{Access, Connection, Options};
use std::cell::Cell;
use std::time::{Duration, Instant};
use view::View;

struct RealCluster<'a> {
    connection: Connection,
    /// The resources that are looked at.
    reads: &'a [&'a str],
    began: Instant,
    /// Whether the last request got no answer that says something about the cluster.
    is_silent: Cell<bool>,
    command_timeout: Duration,
}

impl<'a> RealCluster<'a> {
    fn new(connection: Connection, reads: &'a [&'a str], command_timeout: Duration) -> Self {
        Self { connection, reads, began: Instant::now(), is_silent: Cell::new(false), command_timeout }
    }
}

/// Upgrades a cluster by a plan, or rolls it back; `reads` are the resources that are looked at.
///
/// # Errors
/// When the cluster cannot be reached or looked at before the first step; nothing was changed then.
pub fn upgrade(
    access: &Access,
    reads: &[&str],
    plan: &Plan,
    direction: Direction,
    say: Say<'_>,
) -> Result<Upgraded, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| error.to_string())?.block_on(async {
        let connection = Connection::open(access).await.map_err(|error| error.to_string())?;
        let cluster = RealCluster::new(connection, reads, plan.command_timeout);
        rehearse::upgrade(&cluster, plan, direction, say).await
    })
}

impl steps::Client for RealCluster<'_> {
    async fn request(&self, request: Request) -> Result<Value, ApiError> {
        let (method, path, body) = call::of(&request);
        let body = body.as_ref().map(|(media_type, body)| (*media_type, body));
        let answer = self.connection.send(method, &path, body).await;
        self.is_silent.set(answer.as_ref().is_err_and(|refusal| [0, 401, 403].contains(&refusal.code)));
        answer.map_err(call::error)
    }

    async fn sleep(&self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    async fn look(&self) -> Result<View, String> {
        let options = Options { resources: Some(self.reads), ..Options::default() };
        let loaded = self.connection.read(&options).await.map_err(|error| error.to_string())?;
        Ok(loaded.view)
    }

    async fn run(&self, command: &str, variables: &[(&str, &str)]) -> Result<String, String> {
        command::run(command, variables, self.command_timeout).await
    }
}

impl Staging for RealCluster<'_> {
    async fn version(&self) -> Option<String> {
        let answer = self.connection.send(http::Method::GET, "/version", None).await.ok()?;
        answer["gitVersion"].as_str().map(str::to_owned)
    }
}
