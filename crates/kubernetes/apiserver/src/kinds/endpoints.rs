//! Endpoints and EndpointSlices.
//!
//! Upstream: `validateEndpointSubsets` of `pkg/apis/core/validation`, `pkg/apis/discovery/validation`.

use super::addresses::{self, warn_address};
use super::path::{ErrorList, PathRef};
use super::rules;
use super::strategy::{Strategy, differs_outside_metadata};
use crate::edit::{default_to, each};
use crate::field_error::FieldError;
use object::{ObjectExt, QuantityError, Time, Value, names, value};

const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
const PROTOCOLS: [&str; 3] = ["SCTP", "TCP", "UDP"];
const PORTS_MAX: usize = 20_000;
const ENDPOINTS_MAX: usize = 1_000;
const ADDRESSES_MAX: usize = 100;
const HINTS_MAX: usize = 8;

pub(super) struct Endpoints;

impl Strategy for Endpoints {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        each(object, &["subsets"], |subset| {
            each(subset, &["ports"], |port| default_to(port, &["protocol"], "TCP"));
        });
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let root = PathRef::root("subsets");
        for (index, subset) in object["subsets"].items().iter().enumerate() {
            let at = root.index(index);
            if subset["addresses"].is_empty() && subset["notReadyAddresses"].is_empty() {
                at.required(errors, "must specify `addresses` or `notReadyAddresses`");
            }
            for field in ["addresses", "notReadyAddresses"] {
                let at = at.field(field);
                for (index, address) in subset[field].items().iter().enumerate() {
                    subset_address(address, &at.index(index), errors);
                }
            }
            let ports = subset["ports"].items();
            let at = at.field("ports");
            for (index, port) in ports.iter().enumerate() {
                subset_port(port, ports.len() > 1, &at.index(index), errors);
            }
        }
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        if new.label("endpoints.kubernetes.io/managed-by") == Some("endpoint-controller") {
            return;
        }
        let root = PathRef::root("subsets");
        for (index, subset) in new["subsets"].items().iter().enumerate() {
            let at = root.index(index);
            for field in ["addresses", "notReadyAddresses"] {
                let at = at.field(field);
                for (index, address) in subset[field].items().iter().enumerate() {
                    warn_address(address["ip"].str(), &at.index(index).field("ip"), warnings);
                }
            }
        }
    }
}

fn subset_address(address: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let ip = address["ip"].str();
    let host = address["hostname"].str();
    let ip_at = at.field("ip");
    addresses::address(ip, &ip_at, errors);
    if !host.is_empty() {
        rules::label(host, &at.field("hostname"), errors);
    }
    if let Some(node) = address["nodeName"].as_str() {
        rules::subdomain(node, &at.field("nodeName"), errors);
    }
    addresses::endpoint(ip, &ip_at, errors);
}

fn subset_port(port: &Value, is_named: bool, at: &PathRef<'_>, errors: &mut ErrorList) {
    let name = port["name"].str();
    if is_named || !name.is_empty() {
        rules::given_label(name, &at.field("name"), errors);
    }
    rules::port_number(&port["port"], &at.field("port"), errors);
    rules::given_one_of(&port["protocol"], &PROTOCOLS, &at.field("protocol"), errors);
    if let Some(protocol) = port["appProtocol"].as_str() {
        rules::qualified(protocol, &at.field("appProtocol"), errors);
    }
}

pub(super) struct EndpointSlice;

impl Strategy for EndpointSlice {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        each(object, &["ports"], |port| {
            default_to(port, &["name"], "");
            default_to(port, &["protocol"], "TCP");
        });
        if object["endpoints"].items().iter().any(|endpoint| endpoint["conditions"].is_null()) {
            each(object, &["endpoints"], |endpoint| default_to(endpoint, &["conditions"], value!({})));
        }
        // Both lists are serialized even when empty.
        for list in ["endpoints", "ports"] {
            default_to(object, &[list], Value::Null);
        }
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        drop_topology(object);
    }

    fn prepare_update(&self, new: &mut Value, old: &Value) {
        if new["endpoints"] != old["endpoints"] {
            drop_topology(new);
        }
    }

    fn changes_spec(&self, new: &Value, old: &Value) -> bool {
        differs_outside_metadata(new, old) || new.labels() != old.labels()
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let family = &object["addressType"];
        rules::given_one_of(family, &["FQDN", "IPv4", "IPv6"], &PathRef::root("addressType"), errors);
        ports(object["ports"].items(), errors);
        let list = object["endpoints"].items();
        let root = PathRef::root("endpoints");
        if list.len() > ENDPOINTS_MAX {
            return errors.push(FieldError::too_many(&root, list.len(), ENDPOINTS_MAX));
        }
        for (index, endpoint) in list.iter().enumerate() {
            validate_endpoint(endpoint, family.str(), &root.index(index), errors);
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if differs_outside_metadata(new, old) {
            self.validate(new, errors);
            rules::unchanged(&new["addressType"], &old["addressType"], &PathRef::root("addressType"), errors);
        }
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        if old.is_none() && new["addressType"] == "FQDN" {
            warnings.push("spec.addressType: FQDN endpoints are deprecated".to_owned());
        }
        let controllers = ["endpointslice-controller.k8s.io", "endpointslicemirroring-controller.k8s.io"];
        if new.label(MANAGED_BY).is_some_and(|manager| controllers.contains(&manager)) {
            return;
        }
        let root = PathRef::root("endpoints");
        for (index, endpoint) in new["endpoints"].items().iter().enumerate() {
            let at = root.index(index);
            let at = at.field("addresses");
            for (index, address) in endpoint["addresses"].items().iter().enumerate() {
                warn_address(address.str(), &at.index(index), warnings);
            }
        }
    }
}

/// Drops `deprecatedTopology`, which is kept only for readers of old API versions.
fn drop_topology(slice: &mut Value) {
    if slice["endpoints"].items().iter().any(|endpoint| endpoint.get("deprecatedTopology").is_some()) {
        each(slice, &["endpoints"], |endpoint| drop(endpoint.remove(&["deprecatedTopology"])));
    }
}

fn ports(ports: &[Value], errors: &mut ErrorList) {
    let root = PathRef::root("ports");
    if ports.len() > PORTS_MAX {
        return errors.push(FieldError::too_many(&root, ports.len(), PORTS_MAX));
    }
    for (index, port) in ports.iter().enumerate() {
        let at = root.index(index);
        let name = port["name"].str();
        if !name.is_empty() {
            rules::label(name, &at.field("name"), errors);
        }
        if ports[..index].iter().any(|other| other["name"].str() == name) {
            at.field("name").duplicate(errors, name);
        }
        rules::one_of(&port["protocol"], &PROTOCOLS, &at.field("protocol"), errors);
        if let Some(protocol) = port["appProtocol"].as_str() {
            rules::qualified(protocol, &at.field("appProtocol"), errors);
        }
    }
}

fn validate_endpoint(endpoint: &Value, family: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    let list = endpoint["addresses"].items();
    let list_at = at.field("addresses");
    if list.is_empty() {
        list_at.required(errors, "must contain at least 1 address");
    } else if list.len() > ADDRESSES_MAX {
        errors.push(FieldError::too_many(&list_at, list.len(), ADDRESSES_MAX));
    }

    for (index, address) in list.iter().enumerate() {
        let text = address.str();
        let at = list_at.index(index);
        match family {
            "IPv4" | "IPv6" => {
                let before = errors.len();
                let is_v6 = family == "IPv6";
                if is_v6 {
                    addresses::canonical_address(text, &at, errors);
                } else {
                    addresses::address(text, &at, errors);
                }
                if errors.len() == before {
                    if addresses::parse(text).is_some_and(|address| address.ip.is_ipv6() != is_v6) {
                        list_at.invalid(errors, text, &format!("must be an {family} address"));
                    }
                    addresses::endpoint(text, &at, errors);
                }
            }
            "FQDN" => full_name(text, &at, errors),
            _ => {}
        }
    }

    if let Some(node) = endpoint["nodeName"].as_str() {
        rules::subdomain(node, &at.field("nodeName"), errors);
    }
    if let Some(host) = endpoint["hostname"].as_str() {
        rules::label(host, &at.field("hostname"), errors);
    }

    let at = at.field("hints");
    hints(endpoint["hints"]["forZones"].items(), names::label_value_errors, &at.field("forZones"), errors);
    hints(
        endpoint["hints"]["forNodes"].items(),
        names::dns1123_subdomain_errors,
        &at.field("forNodes"),
        errors,
    );
}

/// Validates a fully qualified domain name, which needs at least two labels.
fn full_name(name: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if name.is_empty() {
        return at.required(errors, "");
    }
    let name = name.strip_suffix('.').unwrap_or(name);
    let messages = names::dns1123_subdomain_errors(name);
    if !messages.is_empty() {
        return at.invalid(errors, name, &messages.join(","));
    }
    if !name.contains('.') {
        return at.invalid(errors, name, "should be a domain with at least two segments separated by dots");
    }
    let wrong = name.split('.').map(|label| (label, names::dns1123_label_errors(label)));
    if let Some((label, messages)) = wrong.into_iter().find(|(_, messages)| !messages.is_empty()) {
        at.invalid(errors, label, &messages.join(","));
    }
}

fn hints(list: &[Value], messages: impl Fn(&str) -> Vec<String>, at: &PathRef<'_>, errors: &mut ErrorList) {
    if list.len() > HINTS_MAX {
        return errors.push(FieldError::too_many(at, list.len(), HINTS_MAX));
    }
    for (index, hint) in list.iter().enumerate() {
        let at = at.index(index);
        let name = hint["name"].str();
        if list[..index].iter().any(|other| other["name"].str() == name) {
            at.field("name").duplicate(errors, name);
        }
        at.field("name").messages(errors, name, messages(name));
    }
}
