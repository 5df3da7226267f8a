//! Allocation of cluster IPs and node ports for Services.
//!
//! Upstream: `pkg/registry/core/service/{ipallocator,portallocator}`. The allocated values are read from the
//! stored Services, and the driver's randomness selects a free one.

use crate::call::Call;
use crate::driver::{Driver, ReadAt};
use crate::field_error::{FieldError, FieldPath};
use crate::kinds::{needs_health_port, settle_families};
use crate::server::ServerOptions;
use crate::status::StatusError;
use object::{GroupResource, ObjectExt, Text, Value, value};
use std::collections::BTreeSet;

const ALLOCATED: &str = "provided port is already allocated";

/// The configured ranges and their allocated values.
pub(crate) struct Ranges<'a> {
    options: &'a ServerOptions,
    addresses: BTreeSet<u32>,
    ports: BTreeSet<u16>,
}

impl<D: Driver> Call<'_, D> {
    /// Reads the allocations of other Services. Returns `None` for other resources.
    pub async fn ranges(&self) -> Result<Option<Ranges<'_>>, StatusError> {
        if !self.storage.group.is_empty() || &*self.storage.resource != "services" {
            return Ok(None);
        }
        let services = GroupResource::new("", "services");
        let snapshot = self.list_other(&services, ReadAt::Latest).await?;
        let mut ranges =
            Ranges { options: self.server.options(), addresses: BTreeSet::new(), ports: BTreeSet::new() };
        for service in snapshot.list(&services, None) {
            let itself =
                (service.namespace(), service.name()) == (&*self.request.namespace, &*self.request.name);
            if !itself {
                ranges.addresses.extend(address(service["spec"]["clusterIP"].str()));
                ranges.ports.extend(node_ports(service));
            }
        }
        Ok(Some(ranges))
    }

    /// Assigns the IP families, cluster IP and node ports that a Service lacks. `old` is the stored Service.
    ///
    /// # Errors
    /// Status 422 if a requested value is taken or out of range, and 500 if a range is exhausted.
    pub fn allocate(
        &self,
        ranges: Option<&Ranges<'_>>,
        service: &mut Value,
        old: Option<&Value>,
    ) -> Result<(), StatusError> {
        let Some(ranges) = ranges else { return Ok(()) };
        let mut errors = Vec::new();
        settle_families(service, old, &mut errors);
        if errors.is_empty() {
            let had_address = old.is_some_and(|old| old["spec"]["type"] != "ExternalName");
            if service["spec"]["type"] != "ExternalName" && !had_address {
                self.allocate_address(ranges, service, &mut errors)?;
            }
        }
        let mut own = old.into_iter().flat_map(node_ports).collect();
        if errors.is_empty() && matches!(service["spec"]["type"].str(), "NodePort" | "LoadBalancer") {
            self.allocate_ports(ranges, service, &mut own, &mut errors)?;
        }
        if !errors.is_empty() {
            return Err(StatusError::invalid(&self.group_kind(), service.name(), &errors));
        }
        if needs_health_port(service) && !old.is_some_and(needs_health_port) {
            self.allocate_health_port(ranges, service, &own)?;
        }
        Ok(())
    }

    fn allocate_address(
        &self,
        ranges: &Ranges<'_>,
        service: &mut Value,
        errors: &mut Vec<FieldError>,
    ) -> Result<(), StatusError> {
        match service["spec"]["clusterIP"].str() {
            "None" => {}
            "" => {
                let free = ranges.free_address(number(&self.driver.name_suffix()));
                let free = free.ok_or_else(|| {
                    let name = service.name();
                    StatusError::internal_error(format!(
                        "failed to allocate a serviceIP for Service {name:?}: range is full"
                    ))
                })?;
                let text = std::net::Ipv4Addr::from(free).to_string();
                service.set(&["spec", "clusterIPs"], value!([&text]));
                service.set(&["spec", "clusterIP"], text);
            }
            requested => {
                if let Some(reason) = ranges.address_error(requested, self.request.options.is_dry_run()) {
                    let path = FieldPath::new("spec").child("clusterIPs");
                    let detail = format!("failed to allocate IP {requested}: {reason}");
                    errors.push(FieldError::invalid(&path, &service["spec"]["clusterIPs"], &detail));
                }
            }
        }
        Ok(())
    }

    /// Assigns node ports. `own` are those that the Service already has.
    fn allocate_ports(
        &self,
        ranges: &Ranges<'_>,
        service: &mut Value,
        own: &mut BTreeSet<u16>,
        errors: &mut Vec<FieldError>,
    ) -> Result<(), StatusError> {
        // Some load balancers reach pods without node ports.
        let skips_allocation = service["spec"]["type"] == "LoadBalancer"
            && service["spec"]["allocateLoadBalancerNodePorts"].as_bool() == Some(false);
        let kept: BTreeSet<u16> = own.clone();
        // Ports with the same number and different protocols share one node port.
        let mut shared: Vec<(i64, u16)> = Vec::new();

        for at in 0..service["spec"]["ports"].items().len() {
            let port = &service["spec"]["ports"][at];
            let service_port = port["port"].int();
            let requested = port["nodePort"].int();
            if requested != 0 {
                let requested = u16::try_from(requested).unwrap_or(0);
                let is_duplicate = own.contains(&requested) && !shared.contains(&(service_port, requested));
                let detail = ranges.port_error(requested, self.request.options.is_dry_run());
                let detail = detail.or_else(|| is_duplicate.then(|| ALLOCATED.to_owned()));
                if let Some(detail) = detail.filter(|_| !kept.contains(&requested)) {
                    let path = FieldPath::new("spec").child("ports").index(at).child("nodePort");
                    errors.push(FieldError::invalid(&path, i64::from(requested), &detail));
                    return Ok(());
                }
                own.insert(requested);
                shared.push((service_port, requested));
                continue;
            }

            if skips_allocation {
                continue;
            }

            let known =
                shared.iter().find(|(inside, _)| *inside == service_port).map(|(_, outside)| *outside);
            let chosen = match known {
                Some(port) => port,
                None => self.free_port(ranges, own, "failed to allocate a nodePort")?,
            };

            own.insert(chosen);
            shared.push((service_port, chosen));
            if let Some(port) =
                service.slot(&["spec", "ports"]).items_mut().and_then(|ports| ports.get_mut(at))
            {
                port.set(&["nodePort"], u32::from(chosen));
            }
        }

        Ok(())
    }

    fn free_port(&self, ranges: &Ranges<'_>, own: &BTreeSet<u16>, what: &str) -> Result<u16, StatusError> {
        let taken = |port: &u16| ranges.ports.contains(port) || own.contains(port);
        let free = ranges.free_port(number(&self.driver.name_suffix()), taken);
        free.ok_or_else(|| StatusError::internal_error(format!("{what}: range is full")))
    }

    fn allocate_health_port(
        &self,
        ranges: &Ranges<'_>,
        service: &mut Value,
        own: &BTreeSet<u16>,
    ) -> Result<(), StatusError> {
        let requested = service["spec"]["healthCheckNodePort"].int();
        if requested == 0 {
            let free = self.free_port(ranges, own, "failed to allocate a HealthCheck NodePort 0")?;
            service.set(&["spec", "healthCheckNodePort"], u32::from(free));
            return Ok(());
        }
        let port = u16::try_from(requested).unwrap_or(0);
        match ranges.port_error(port, self.request.options.is_dry_run()) {
            None => Ok(()),
            Some(detail) => Err(StatusError::internal_error(format!(
                "failed to allocate requested HealthCheck NodePort {requested}: {detail}"
            ))),
        }
    }
}

/// Returns the node ports of a Service.
fn node_ports(service: &Value) -> impl Iterator<Item = u16> {
    let ports: Vec<i64> =
        service["spec"]["ports"].items().iter().map(|port| port["nodePort"].int()).collect();
    let all = ports.into_iter().chain([service["spec"]["healthCheckNodePort"].int()]);
    all.filter_map(|port| u16::try_from(port).ok()).filter(|port| *port != 0)
}

impl Ranges<'_> {
    fn first_address(&self) -> u32 {
        u32::from_be_bytes(self.options.service_range_start)
    }

    /// Returns the number of usable addresses, which excludes the first and last of the range.
    fn address_count(&self) -> u32 {
        let host_bits = 32 - u32::from(self.options.service_range_prefix.clamp(1, 30));
        (1_u32 << host_bits) - 2
    }

    /// Returns a free address. The lower band is used last, because it is meant for static allocation.
    fn free_address(&self, entropy: u32) -> Option<u32> {
        let first = self.first_address() + 1;
        let count = self.address_count();
        let lower = if count < 16 { 0 } else { (count / 16).clamp(16, 256) };
        let upper = count - lower;
        let from_upper = (0..upper).map(|step| lower + (entropy + step) % upper);
        let from_lower = (0..lower).map(|step| (entropy + step) % lower);
        from_upper
            .chain(from_lower)
            .map(|offset| first + offset)
            .find(|address| !self.addresses.contains(address))
    }

    /// Returns why an address cannot be allocated. A dry run has different messages and does not check
    /// whether the address is free.
    fn address_error(&self, text: &str, is_dry_run: bool) -> Option<String> {
        let first = self.first_address() + 1;
        let Some(address) = address(text).filter(|ip| (first..first + self.address_count()).contains(ip))
        else {
            let mismatch = "the provided network does not match the current range".to_owned();
            let range = std::net::Ipv4Addr::from(self.first_address());
            let prefix = self.options.service_range_prefix;
            let outside = format!(
                "the provided IP ({text}) is not in the valid range. The range of valid IPs is {range}/{prefix}"
            );
            return Some(if is_dry_run { outside } else { mismatch });
        };
        let is_taken = !is_dry_run && self.addresses.contains(&address);
        is_taken.then(|| "provided IP is already allocated".to_owned())
    }

    fn free_port(&self, entropy: u32, taken: impl Fn(&u16) -> bool) -> Option<u16> {
        let low = self.options.node_port_min;
        let high = self.options.node_port_max;
        let count = u32::from(high.saturating_sub(low)) + 1;
        let offsets = (0..count).map(|step| (entropy + step) % count);
        offsets.filter_map(|offset| low.checked_add(u16::try_from(offset).ok()?)).find(|port| !taken(port))
    }

    /// Returns why a port cannot be allocated. A dry run does not check the range.
    fn port_error(&self, port: u16, is_dry_run: bool) -> Option<String> {
        let low = self.options.node_port_min;
        let high = self.options.node_port_max;
        if !is_dry_run && !(low..=high).contains(&port) {
            return Some(format!(
                "provided port is not in the valid range. The range of valid ports is {low}-{high}"
            ));
        }
        self.ports.contains(&port).then(|| ALLOCATED.to_owned())
    }
}

fn address(text: &str) -> Option<u32> {
    text.parse::<std::net::Ipv4Addr>().ok().map(u32::from)
}

/// Derives a number from a name suffix, so that the driver needs only one source of randomness.
fn number(suffix: &Text) -> u32 {
    suffix.bytes().fold(0, |sum: u32, byte| sum.wrapping_mul(31).wrapping_add(byte.into())) % (1 << 24)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ranges<'a>(options: &'a ServerOptions, taken: &[&str], ports: &[u16]) -> Ranges<'a> {
        Ranges {
            options,
            addresses: taken.iter().filter_map(|text| address(text)).collect(),
            ports: ports.iter().copied().collect(),
        }
    }

    #[test]
    fn cluster_ips_are_unique_and_from_the_upper_band() {
        let options = ServerOptions {
            service_range_start: [10, 0, 0, 0],
            service_range_prefix: 29,
            ..ServerOptions::default()
        };
        let mut taken: Vec<String> = Vec::new();
        for _ in 0..6 {
            let texts: Vec<&str> = taken.iter().map(String::as_str).collect();
            let free = ranges(&options, &texts, &[]).free_address(4).expect("six fit");
            taken.push(std::net::Ipv4Addr::from(free).to_string());
        }
        assert_eq!(taken, ["10.0.0.5", "10.0.0.6", "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"]);
        let texts: Vec<&str> = taken.iter().map(String::as_str).collect();
        assert_eq!(ranges(&options, &texts, &[]).free_address(4), None);
        let wide = ServerOptions::default();
        assert_eq!(ranges(&wide, &[], &[]).free_address(0), address("10.96.1.1"));
    }

    #[test]
    fn requested_ips_and_ports_must_be_free_and_in_range() {
        let options = ServerOptions::default();
        let ranges = ranges(&options, &["10.96.0.1"], &[30_001]);
        assert_eq!(
            ranges.address_error("10.96.0.1", false).as_deref(),
            Some("provided IP is already allocated")
        );
        assert!(
            ranges.address_error("10.95.0.1", false).is_some_and(|reason| reason.contains("current range"))
        );
        assert_eq!(ranges.address_error("10.96.0.2", false), None);
        assert_eq!(ranges.port_error(30_001, false).as_deref(), Some("provided port is already allocated"));
        assert!(ranges.port_error(80, false).is_some_and(|reason| reason.ends_with("30000-32767")));
        assert_eq!(ranges.free_port(1, |port| ranges.ports.contains(port)), Some(30_002));
    }
}
