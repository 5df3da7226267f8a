//! Checks that act: they start pods, write volumes and set policies of their own, and take all of it away again.
//!
//! A cluster may show everything green and not do its work. What it does is seen by asking for it: does each node start a
//! pod, do pods reach each other, does a volume keep what was written, does a policy deny? Each check is a module under
//! [`checks`], and a row of [`CHECKS`] that says beforehand what it makes.
//!
//! Everything lies in a namespace of its own, or has the label [`LABEL`]. [`run`] ends with a look that nothing with that
//! label is left, also when it is broken off; what a run that was killed left behind, the next one removes first.
//!
//! The pods run this same program: what it does there is [`inside`].
//!
//! This crate must never change an object that it did not make, or judge what the objects of a cluster say.

pub mod canary;
pub mod checks;
mod pod;
mod remote_job;
mod resources;

pub use checks::{CHECKS, Check};
pub use pod::{USER, lacks_image, why};
pub use remote_job::{FOLDER, run_in};
pub use resources::LABEL;

use futures_util::future::{Either, join_all, select};
use report::{Chapter, CheckResult};
use resources::Scratch;
use source::{Access, Connection};
use std::pin::pin;
use std::time::Duration;

/// What is to be done.
#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    /// The image with this program, as the cluster's nodes can pull it.
    pub image: &'a str,
    /// How long one step may take, such as the start of a pod.
    pub limit: Duration,
}

/// What active checks need to be allowed: the group, its resources, and the verbs.
pub const RIGHTS: [(&str, &str, &str); 9] = [
    ("", "namespaces", "get, list, create, patch, delete"),
    ("", "pods", "get, list, create, delete"),
    ("", "pods/log", "get"),
    ("", "nodes", "list"),
    ("", "services, persistentvolumeclaims", "list, create"),
    ("", "persistentvolumes", "list, patch"),
    ("apps", "deployments", "get, create, patch"),
    ("networking.k8s.io", "networkpolicies", "list, create"),
    ("storage.k8s.io", "storageclasses", "list"),
];

/// Is told what happens.
pub type Say<'a> = &'a dyn Fn(&str);

/// Runs checks on a live cluster until they are done or somebody breaks them off, and cleans up in any case.
///
/// # Errors
/// When the cluster cannot be reached, or nothing may be made there.
pub fn run(
    access: &Access,
    checks: &[&'static Check],
    options: Options<'_>,
    say: Say<'_>,
) -> Result<Chapter, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| error.to_string())?.block_on(async {
        let connection = Connection::open(access).await.map_err(|error| error.to_string())?;
        let scratch = Scratch::new(&connection, options);
        scratch.clear_old(say).await?;
        say(&format!("in namespace {}, gone at the end:", scratch.namespace));
        for check in checks {
            say(&format!("  {}: {}", check.name, check.makes));
        }
        let work = async {
            scratch.begin().await?;
            Ok(join_all(checks.iter().map(|check| check.run(&scratch))).await)
        };
        // Who ends this wants it to end, not to leave its things behind.
        let ended = async {
            select(pin!(broken_off()), pin!(scratch.renew())).await;
        };
        let done: Option<Result<Vec<CheckResult>, String>> = match select(pin!(work), pin!(ended)).await {
            Either::Left((done, _)) => Some(done),
            Either::Right(_) => None,
        };
        say("cleaning up");
        let left = scratch.clear().await;
        let mut chapter = match done {
            Some(Ok(results)) => Chapter::of_checks("active", "Active checks", results),
            Some(Err(reason)) => {
                let mut chapter = Chapter::new("active", "Active checks");
                chapter.errors.push(reason);
                chapter
            }
            None => {
                let mut chapter = Chapter::new("active", "Active checks");
                chapter.errors.push("it was broken off".to_owned());
                chapter
            }
        };
        match left {
            Ok(said) => chapter.headline = said,
            Err(reason) => chapter.errors.push(reason),
        }
        Ok(chapter)
    })
}

/// Waits until somebody wants this program to end: by Ctrl-C, or as a pod is ended.
async fn broken_off() {
    #[cfg(unix)]
    {
        use tokio::signal::unix::{SignalKind, signal};
        if let Ok(mut ended) = signal(SignalKind::terminate()) {
            select(pin!(tokio::signal::ctrl_c()), pin!(ended.recv())).await;
            return;
        }
    }
    drop(tokio::signal::ctrl_c().await);
}
