//! A container may listen on a port that it does not declare, but its probes show where it does listen.

use super::{References, Unresolved};
use crate::new_manifests::templates::{PROBES, names_port};
use crate::references::Part;
use object::{ObjectExt, Value};
use view::{BackendPort, PodSpec};

impl References<'_> {
    /// Returns whether a Service led to a probed port, and now leads instead to a number that its pods do not mention.
    pub(super) fn leaves_probed_port(&self, unresolved: &Unresolved<'_>) -> bool {
        let service = unresolved.referrer;
        let Some(Part::Port(BackendPort::Number(number))) = unresolved.edge.part else { return false };
        let Some(workload) = unresolved.incomplete.filter(|_| service.kind() == "Service") else {
            return false;
        };
        let Some((old_service, old_workload)) = self.earlier(service).zip(self.earlier(workload)) else {
            return false;
        };

        // A new container may be a proxy, whose port is in its configuration.
        let [old, new] = [old_workload, workload].map(containers);
        new.len() <= old.len()
            && reaches_probed_port(old_service, &old) == Some(true)
            && reaches_probed_port(service, &new) == Some(false)
            && !new.iter().any(|container| names_port(container, number))
    }
}

fn containers(workload: &Value) -> Vec<&Value> {
    PodSpec::of(workload).map(|spec| spec.long_running_containers().collect()).unwrap_or_default()
}

/// Returns `None` if no probe has a port.
fn reaches_probed_port(service: &Value, containers: &[&Value]) -> Option<bool> {
    let number_of = |port: &Value| {
        let mut declared = containers.iter().flat_map(|container| container["ports"].items());
        port.as_i64().or_else(|| declared.find(|it| it["name"] == *port)?["containerPort"].as_i64())
    };

    let mut probed = Vec::new();
    for container in containers {
        for probe in PROBES {
            probed
                .extend(container[probe].entries().find_map(|(_, handler)| number_of(handler.get("port")?)));
        }
    }

    let ports = service["spec"]["ports"].items().iter();
    let mut targets = ports.filter_map(|port| number_of(port.get("targetPort").unwrap_or(&port["port"])));
    (!probed.is_empty()).then(|| targets.any(|target| probed.contains(&target)))
}
