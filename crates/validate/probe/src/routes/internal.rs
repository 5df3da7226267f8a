//! The addresses that exist only inside a cluster. From another network, they lead nowhere or to an unrelated server.

use super::Routes;
use object::Value;
use std::collections::BTreeSet;
use std::net::IpAddr;
use view::View;

/// A Service range usually has at most this many host bits, as in kubeadm's 10.96.0.0/12.
const SERVICE_RANGE_BITS: u32 = 20;

pub(super) struct InternalAddresses {
    of_services: BTreeSet<IpAddr>,
    of_pods: BTreeSet<IpAddr>,
    has_all_services: bool,
}

impl InternalAddresses {
    pub(super) fn of(view: &View) -> Self {
        let parse = |address: &Value| address.str().parse::<IpAddr>().ok();

        let mut of_services = BTreeSet::new();
        for spec in view.list("services").map(|service| &service["spec"]) {
            of_services
                .extend(spec["clusterIPs"].items().iter().chain([&spec["clusterIP"]]).filter_map(parse));
        }

        let mut of_pods = BTreeSet::new();
        for pod in view.list("pods").filter(|pod| !pod["spec"]["hostNetwork"].bool()) {
            of_pods.extend(pod["status"]["podIPs"].items().iter().filter_map(|entry| parse(&entry["ip"])));
        }

        Self { of_services, of_pods, has_all_services: view.recording().readable("services").is_ok() }
    }

    pub(super) fn contains(&self, host: &str) -> bool {
        let Ok(address) = host.trim_matches(['[', ']']).parse::<IpAddr>() else {
            let labels: Vec<&str> = host.trim_end_matches('.').split('.').collect();
            return matches!(labels[..], [.., "svc"] | [.., "cluster", "local"]);
        };

        // The ingress controller's Service is usually in a namespace that `--namespace` leaves out.
        let may_be_of_service =
            !self.has_all_services && self.of_services.iter().any(|known| is_near(*known, address));

        !address.is_loopback()
            && (may_be_of_service || self.of_services.contains(&address) || self.of_pods.contains(&address))
    }
}

fn is_near(first: IpAddr, second: IpAddr) -> bool {
    let range = |address| match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().to_bits() >> SERVICE_RANGE_BITS,
        IpAddr::V6(address) => address.to_bits() >> SERVICE_RANGE_BITS,
    };
    range(first) == range(second)
}

impl Routes {
    /// Leaves out the routes that a process outside the cluster must not connect to.
    pub fn leave_out_internal(&mut self, view: &View) {
        let internal = InternalAddresses::of(view);

        for route in std::mem::take(&mut self.probes) {
            let address = route.address();
            if internal.contains(address) {
                let reason = format!(
                    "{address} is in the cluster's own network; test it with `seaworthy probe --ingresses --from NAMESPACE`"
                );
                self.add_unverified(route.object, reason, false);
            } else {
                self.probes.push(route);
            }
        }
    }
}
