//! Restarts caused by liveness and startup probes, which otherwise look like crashes.

use object::Value;

use super::container::ContainerRef;
use crate::container::probe_times;
use crate::context::CheckContext;
use crate::events;

/// Event messages of a probe that causes a restart (`kubelet/prober/prober.go`, `kuberuntime_manager.go`).
const KILLING: [&str; 2] = ["Liveness probe", "Startup probe"];

/// Returns the Event of the probe that makes the kubelet kill a container.
pub(super) fn killed_by<'a>(context: &CheckContext<'a>, place: ContainerRef<'_, 'a>) -> Option<&'a Value> {
    let probes = [&place.container.spec["livenessProbe"], &place.container.spec["startupProbe"]];

    // A container that exited before a probe could give up ended by itself.
    let end = place.container.last_end().map_or(&Value::Null, |(end, _)| end);
    let ran =
        end["finishedAt"].as_time().zip(end["startedAt"].as_time()).map(|(end, start)| end.since(start));
    let may_have_killed = |probe: &&Value| {
        let (_, last_attempt) = probe_times(probe);
        !probe.is_null()
            && ran.is_none_or(|ran| i64::try_from(ran.as_secs()).is_ok_and(|ran| ran + 1 >= last_attempt))
    };
    if !probes.iter().any(may_have_killed) {
        return None;
    }

    let container = format!("{{{}}}", place.container.name);
    events::most_informative(context, place.pod, |event| {
        let field = event["involvedObject"]["fieldPath"].str();
        let is_about_container = field.is_empty() || field.ends_with(&container);
        is_about_container
            && event["reason"] == "Unhealthy"
            && KILLING.iter().any(|probe| events::message(event).starts_with(probe))
    })
}
