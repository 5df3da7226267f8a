//! IP addresses that a support bundle has redacted. The API server would reject every update of an object that has one.

use object::{ObjectExt, Value};
use std::net::{IpAddr, Ipv4Addr};

/// The first replacement; the range 198.18.0.0/15 is reserved for tests (RFC 2544).
const FIRST: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 1);

/// Replaces invalid addresses of pods, nodes and Services with valid ones.
pub(super) fn replace_redacted(objects: &mut [Value]) {
    let mut count = 0;
    let mut next = || {
        count += 1;
        Ipv4Addr::from_bits(FIRST.to_bits() + count).to_string()
    };

    for object in objects {
        match object.kind() {
            "Pod" => {
                for (one, list) in [("podIP", "podIPs"), ("hostIP", "hostIPs")] {
                    if is_redacted(&object["status"][one]) {
                        object.set(&["status", one], next());
                        object.remove(&["status", list]);
                    }
                }
            }
            "Service"
                if object["spec"]["clusterIP"] != "None" && is_redacted(&object["spec"]["clusterIP"]) =>
            {
                let address = next();
                object.set(&["spec", "clusterIPs"], vec![Value::from(address.as_str())]);
                object.set(&["spec", "clusterIP"], address);
            }
            "Node" => {
                let network = object["spec"]["podCIDR"].str().split('/').next().unwrap_or_default();
                if is_redacted(&network.into()) {
                    object.remove(&["spec", "podCIDR"]);
                    object.remove(&["spec", "podCIDRs"]);
                }

                let is_ip =
                    |entry: &Value| entry["type"].str().ends_with("IP") && is_redacted(&entry["address"]);
                if object["status"]["addresses"].items().iter().any(is_ip) {
                    let entries = object.slot(&["status", "addresses"]).items_mut().unwrap_or_default();
                    for entry in entries.iter_mut().filter(|entry| is_ip(entry)) {
                        entry.set(&["address"], next());
                    }
                }
            }
            _ => {}
        }
    }
}

fn is_redacted(address: &Value) -> bool {
    !address.str().is_empty() && address.str().parse::<IpAddr>().is_err()
}
