//! Restarts caused by liveness and startup probes, which otherwise look like crashes.

use object::Value;

use super::container::ContainerRef;
use crate::context::CheckContext;
use crate::events;

/// Event messages of a probe that causes a restart (`kubelet/prober/prober.go`, `kuberuntime_manager.go`).
const KILLING: [&str; 2] = ["Liveness probe", "Startup probe"];

/// Returns the Event of the probe that makes the kubelet kill a container.
pub(super) fn killed_by<'a>(context: &CheckContext<'a>, place: ContainerRef<'_, 'a>) -> Option<&'a Value> {
    let probes = [&place.container.spec["livenessProbe"], &place.container.spec["startupProbe"]];
    if probes.iter().all(|probe| probe.is_null()) {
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
