//! Checks that create pods, volumes and NetworkPolicies in a live cluster, and remove them again.
//!
//! A cluster can report that it is healthy and still not work. These checks exercise it: each node must start a pod, pods
//! must reach each other, a volume must keep its data, and a NetworkPolicy must deny traffic. To add a check, write a module
//! below [`checks`] and list it in [`CHECKS`], with a description of the objects that it creates.
//!
//! The pods run this same binary; [`canary`] is their side. [`run_remote_job`] runs any other command of the binary in a pod,
//! and [`dependencies`] probes the servers that the cluster's workloads call.
//!
//! # Invariants
//!
//! - Every created object is in the run's own namespace or has the label [`LABEL`].
//! - [`run`] returns only after it has verified that nothing with that label remains, or reports what does. This also holds
//!   after SIGINT or SIGTERM. The next run removes the objects of a run that was killed.
//! - The crate never changes an object that it did not create.
//! - A pod with a workload's labels receives none of its traffic, and its controller does not adopt it.

pub mod canary;
pub mod checks;
pub mod codes;
pub mod dependencies;
mod error;
mod identity;
#[cfg(test)]
mod manual_tests;
mod pod;
mod remote_job;
mod resources;

pub use checks::{CHECKS, Check};
pub use error::ActiveCheckError;
pub use remote_job::{FILES_DIRECTORY, run_remote_job};
pub use resources::LABEL;

use api::rbac::PolicyRule;
use futures_util::future::{Either, join_all, select};
use kubeclient::{Client, ClientConfig};
use report::{Chapter, Examined, Gap, GapKind, plural};
use resources::TestResources;
use std::pin::pin;
use std::time::Duration;

/// Settings for the pods of a run.
#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    /// The image that contains this binary, in a registry that the nodes can pull from.
    pub image: &'a str,
    /// The Secrets with which it is pulled in namespaces that the run has not created.
    pub pull_secrets: &'a [String],
    /// The timeout of one step, such as the start of a pod.
    pub step_timeout: Duration,
}

/// Returns the RBAC permissions that active checks need.
pub fn rbac_rules() -> Vec<PolicyRule> {
    vec![
        PolicyRule::new("", &["namespaces"], &["get", "list", "create", "patch", "delete"]),
        PolicyRule::new("", &["pods"], &["get", "list", "watch", "create", "delete"]),
        PolicyRule::new("", &["pods/log"], &["get"]),
        PolicyRule::new("", &["nodes"], &["list"]),
        PolicyRule::new("", &["services", "persistentvolumeclaims"], &["list", "create"]),
        PolicyRule::new("", &["persistentvolumes"], &["list", "patch"]),
        PolicyRule::new("apps", &["deployments"], &["get", "watch", "create", "patch"]),
        PolicyRule::new("networking.k8s.io", &["networkpolicies"], &["list", "create"]),
        PolicyRule::new("storage.k8s.io", &["storageclasses"], &["list"]),
    ]
}

/// Receives progress messages for the user.
pub type Progress<'a> = &'a dyn Fn(&str);

/// Runs checks until they finish or the process gets SIGINT or SIGTERM, and always cleans up.
///
/// # Errors
/// If the cluster is unreachable or earlier runs cannot be cleaned up. Later errors are part of the chapter.
pub async fn run(
    config: &ClientConfig,
    checks: &[&'static Check],
    options: Options<'_>,
    progress: Progress<'_>,
) -> Result<Chapter, ActiveCheckError> {
    let client = Client::open(config).await?;
    let resources = TestResources::new(&client, options);
    resources.remove_abandoned_runs(progress).await?;

    progress(&format!(
        "creating temporary test objects in namespace {}, which is deleted afterwards:",
        resources.namespace
    ));
    for check in checks {
        progress(&format!("  {}: {}", check.name, check.makes));
    }

    let shutdown = host::shutdown::requested();
    let work = async {
        resources.set_up().await?;
        Ok::<_, ActiveCheckError>(join_all(checks.iter().map(|check| check.run(&resources))).await)
    };
    let interrupted = async {
        select(pin!(shutdown), pin!(resources.send_heartbeats())).await;
    };

    let failed = |error: String| {
        let mut chapter = Chapter::new("active", "Active checks", Examined::NOTHING);
        chapter.errors.push(error);
        chapter
    };
    let mut chapter = match select(pin!(work), pin!(interrupted)).await {
        Either::Left((Ok(results), _)) => Chapter::of_checks("active", "Active checks", results),
        Either::Left((Err(error), _)) => failed(error.to_string()),
        Either::Right(_) => failed("the active checks were interrupted".to_owned()),
    };

    let untested = resources.non_linux_nodes().len();
    if untested > 0 {
        let subject = format!("active checks on {}", plural(untested, "Windows node"));
        chapter.gaps.push(Gap::new(GapKind::NotVerified, subject, "test pods need Linux"));
    }

    progress("cleaning up");
    match resources.clean_up().await {
        Ok(summary) => chapter.headline = summary,
        Err(error) => chapter.errors.push(error.to_string()),
    }
    Ok(chapter)
}
