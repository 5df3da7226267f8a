//! Probes: a container that its kubelet kills because it does not answer looks as if it crashed.

use object::Value;

use super::container::Place;
use crate::events;
use crate::look::Look;

/// What the kubelet writes when a probe leads to a restart (`kubelet/prober/prober.go`, `kuberuntime_manager.go`).
const KILLING: [&str; 2] = ["Liveness probe", "Startup probe"];

/// Gives the event that tells which probe makes the kubelet kill a container, if one does.
pub(super) fn killed_by<'a>(look: &Look<'a>, place: Place<'_, 'a>) -> Option<&'a Value> {
    let probes = [&place.container.spec["livenessProbe"], &place.container.spec["startupProbe"]];
    if probes.iter().all(|probe| probe.is_null()) {
        return None;
    }
    let container = format!("{{{}}}", place.container.name);
    events::telling(look, place.pod, |event| {
        let field = event["involvedObject"]["fieldPath"].str();
        let is_its = field.is_empty() || field.ends_with(&container);
        is_its
            && event["reason"] == "Unhealthy"
            && KILLING.iter().any(|probe| events::said(event).starts_with(probe))
    })
}
