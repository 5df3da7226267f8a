//! Misconfigured liveness, readiness and startup probes.

use object::{ObjectExt, Selector, Value};
use report::{Evidence, ObjectRef};

use crate::codes;
use crate::container::probe_times;
use crate::context::CheckContext;
use crate::format::kubectl;
use crate::workload::{DesiredState, Template};

const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

pub(super) fn judge(context: &mut CheckContext<'_>, template: &Template<'_>) {
    if template.workload.is_deleting() || template.wants == DesiredState::Ended {
        return;
    }
    for (at, container) in template.spec["containers"].items().iter().enumerate() {
        let place = format!("{}/spec/containers/{at}", template.pointer());
        ports(context, template, container, &place);
        early_liveness_kill(context, template, container, &place);
    }
}

/// Reports a probe whose named port the container does not have. Such a probe always fails.
fn ports(context: &mut CheckContext<'_>, template: &Template<'_>, container: &Value, place: &str) {
    let workload = template.workload;
    let name = container["name"].str();
    for probe in PROBES {
        for kind in ["httpGet", "tcpSocket"] {
            let Some(port) = undefined_port(container, probe, kind) else { continue };
            let title = format!(
                "the {probe} of container {name:?} uses port {port:?}, which the container does not \
                 define"
            );
            let labels = Selector::from_map(template.labels);
            let mut pods = context.indexes().pods(workload.namespace(), &labels);
            pods.retain(|pod| crate::workload::of_pod(context.view(), pod) == ObjectRef::of(workload));

            // The pods of an earlier revision may not have the mistake.
            let has_it = |own: &Value| own["name"] == name && undefined_port(own, probe, kind).is_some();
            pods.retain(|pod| pod["spec"]["containers"].items().iter().any(has_it));

            let finding = context
                .finding(codes::PROBE_PORT_MISSING, workload, title)
                .about([workload.kind(), workload.namespace(), workload.name(), name, probe])
                .affecting(pods.into_iter().map(ObjectRef::of))
                .evidence(
                    Evidence::new(format!("{place}/{probe}/{kind}/port"), port)
                        .expected("a name in the container's ports"),
                );
            context.report(finding.remedy(kubectl("describe", &ObjectRef::of(workload))));
        }
    }
}

fn undefined_port<'a>(container: &'a Value, probe: &str, kind: &str) -> Option<&'a str> {
    let port = container[probe][kind]["port"].as_str()?;
    let is_declared = container["ports"].items().iter().any(|has| has["name"] == port);

    (!is_declared && port.parse::<u16>().is_err()).then_some(port)
}

/// Reports a container whose liveness probe kills it before its readiness probe expects it to be ready.
fn early_liveness_kill(
    context: &mut CheckContext<'_>,
    template: &Template<'_>,
    container: &Value,
    place: &str,
) {
    let liveness = &container["livenessProbe"];
    let readiness = &container["readinessProbe"];
    if liveness.is_null() || readiness.is_null() || !container["startupProbe"].is_null() {
        return;
    }
    let (_, killed) = probe_times(liveness);
    let (first_readiness, _) = probe_times(readiness);
    if killed >= first_readiness {
        return;
    }
    let workload = template.workload;
    let name = container["name"].str();
    let title = format!(
        "the livenessProbe can kill container {name:?} after {killed}s, before its readinessProbe starts at \
         {first_readiness}s"
    );
    let finding = context
        .finding(codes::PROBES_CONTRADICT, workload, title)
        .about([workload.kind(), workload.namespace(), workload.name(), name])
        .evidence(Evidence::new(
            format!("{place}/livenessProbe"),
            format!("reaches failureThreshold after {killed}s"),
        ));
    context.report(finding.remedy(kubectl("describe", &ObjectRef::of(workload))));
}
