//! `--probe`: adds the probes of calls and routes to the health checks.

use super::CheckOptions;
use crate::failure::Failure;
use crate::stages::Cluster;
use active_checks::dependencies::{Probes, Reach};
use report::{Chapter, CheckResult};

/// Adds the checks of the probes to `health`. A dry run leaves it as it is, and returns a chapter that lists the probes.
pub(super) fn run(
    cluster: &Cluster<'_>,
    reach: Reach,
    options: &CheckOptions,
    health: &mut Vec<CheckResult>,
) -> Result<Option<Chapter>, Failure> {
    let is_partial = !cluster.input.namespaces().is_empty();
    let probes =
        Probes::plan(&cluster.loaded.view, reach, is_partial, &|object| cluster.scope.has_object(object));
    if options.dry_run {
        return Ok(Some(probes.describe()));
    }

    let access = cluster.input.live().ok_or_else(|| {
        Failure::usage("--probe needs a live cluster").hint("to list the probes for files, add --dry-run")
    })?;

    let progress = |line: &str| cluster.frontend.log(line);
    let ran = cluster.frontend.block_on(probes.run(&access, options.for_pods(), &progress, health));
    ran.map(|()| None).map_err(|error| Failure::unchecked(format!("cannot start the probes: {error}")))
}
