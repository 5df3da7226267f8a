//! `--probe`: adds the probes of calls and routes to the health checks.

use super::CheckOptions;
use crate::failure::Failure;
use crate::stages::Cluster;
use active_checks::dependencies::{Probes, Reach, Settings};
use report::{Chapter, CheckResult, Draft, GapKind, ProbeStatus, Report, plural};

fn plan<'a>(
    cluster: &'a Cluster<'_>,
    options: &'a CheckOptions,
    reach: Reach,
    previous: Option<&'a Report>,
) -> Probes<'a> {
    let settings = Settings {
        reach,
        is_partial: !cluster.input.namespaces().is_empty(),
        is_in_cluster: cluster.input.live().is_some_and(|access| access.is_own_cluster()),
        namespaces: &options.probe_namespaces,
        previous,
        only_changed: options.probe_changed,
    };
    Probes::plan(&cluster.loaded.view, settings, &|object| cluster.scope.has_object(object))
}

/// Returns the chapter that lists the probes of a dry run.
pub(super) fn dry_run(cluster: &Cluster<'_>, options: &CheckOptions) -> Option<Chapter> {
    options.probe.filter(|_| options.dry_run).map(|reach| plan(cluster, options, reach, None).describe())
}

/// Adds the checks of the probes to `health`, if the options ask for them.
pub(super) fn run(
    cluster: &Cluster<'_>,
    options: &CheckOptions,
    previous: Option<&Report>,
    health: &mut Vec<CheckResult>,
    draft: &mut Draft,
) -> Result<(), Failure> {
    let Some(reach) = options.probe.filter(|_| !options.dry_run) else { return Ok(()) };
    let probes = plan(cluster, options, reach, previous);

    let access = cluster.input.live().ok_or_else(|| {
        Failure::usage("--probe needs a live cluster").hint("to list the probes for files, add --dry-run")
    })?;

    let progress = |line: &str| cluster.frontend.log(line);
    let ran = cluster.frontend.block_on(probes.run(&access, options.for_pods(), &progress, health));
    ran.map_err(|error| Failure::unchecked(format!("cannot start the probes: {error}")))?;

    record_untested(health, draft);
    Ok(())
}

/// Keeps a run from being `proven` while a probe that the user has asked for has no result.
fn record_untested(checks: &[CheckResult], draft: &mut Draft) {
    let mut count = 0;
    for check in checks {
        if check.skipped.is_some() || check.gaps.iter().any(|gap| gap.kind == GapKind::NotVerified) {
            count += check.probes.iter().filter(|record| record.status == ProbeStatus::NotTested).count();
        }
    }

    if count > 0 {
        let earlier = draft.omission.take().map(|text| format!("; {text}")).unwrap_or_default();
        draft.omission = Some(format!("{} without a result{earlier}", plural(count, "probe")));
        draft.is_partial = true;
    }

    // A probe can pass and still leave something open, such as the server's certificate.
    let mut gaps = checks.iter().filter(|check| !check.probes.is_empty()).flat_map(|check| &check.gaps);
    if !draft.is_partial && gaps.any(|gap| gap.kind == GapKind::NotVerified && !gap.objects().is_empty()) {
        draft.omission.get_or_insert_with(|| "partly probed".to_owned());
        draft.is_partial = true;
    }
}
