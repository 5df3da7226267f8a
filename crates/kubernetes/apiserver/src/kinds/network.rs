//! Ingresses and their classes, NetworkPolicies, IPAddresses, ServiceCIDRs.

use super::addresses::{self, Range};
use super::path::{ErrorList, PathRef};
use super::strategy::Strategy;
use super::{go_format, rules, service};
use crate::edit::{default_to, each};
use crate::field_error::FieldError;
use object::{QuantityError, Value, names, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
const CLASS: &str = "kubernetes.io/ingress.class";
/// The maximum length of an IngressClass's controller name.
const CONTROLLER_LENGTH_MAX: usize = 250;

pub(super) struct Ingress;

impl Strategy for Ingress {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec"], value!({}));
        each(object, &["spec", "rules"], |rule| {
            each(rule, &["http", "paths"], |path| crate::edit::omit_zeros(path, &["path"]));
        });
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status", "loadBalancer"], value!({}));
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        ingress_spec(&object["spec"], errors);
        let old = &object["metadata"]["annotations"][CLASS];
        let new = &object["spec"]["ingressClassName"];
        if !old.is_null() && !new.is_null() && old != new {
            let detail = "must match `ingressClassName` when both are specified";
            PathRef::root("annotations").field(CLASS).invalid(errors, old.str(), detail);
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["spec"].same(&old["spec"]) {
            ingress_spec(&new["spec"], errors);
        }
    }

    fn validate_status(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        let at = PathRef::root("status");
        let at = at.field("loadBalancer");
        let at = at.field("ingress");
        let list = |object: &'_ Value| object["status"]["loadBalancer"]["ingress"].clone();
        let now = list(new);
        let before = list(old);
        for (index, entry) in now.items().iter().enumerate() {
            service::balancer_address(entry, &before, &at.index(index), errors);
            service::balancer_name(entry["hostname"].str(), &at.index(index), errors);
        }
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        let is_silent = old.is_some() || !new["spec"]["ingressClassName"].is_null();
        if !is_silent && new["metadata"]["annotations"].get(CLASS).is_some() {
            let text = "annotation \"kubernetes.io/ingress.class\" is deprecated, please use 'spec.ingressClassName' \
                        instead";
            warnings.push(text.to_owned());
        }
    }
}

fn ingress_spec(spec: &Value, errors: &mut ErrorList) {
    let rules = spec["rules"].items();
    let default = &spec["defaultBackend"];
    if rules.is_empty() && default.is_null() {
        let detail = "either `defaultBackend` or `rules` must be specified";
        SPEC.invalid(errors, &spec["rules"], detail);
    }
    if !default.is_null() {
        backend(default, &SPEC.field("defaultBackend"), errors);
    }

    let rules_at = SPEC.field("rules");
    for (index, rule) in rules.iter().enumerate() {
        let at = rules_at.index(index);
        let name = rule["host"].str();
        if !name.is_empty() {
            if addresses::parse(name).is_some() {
                at.field("host").invalid(errors, name, "must be a DNS name, not an IP address");
            }
            host(name, &at.field("host"), errors);
        }

        let http = &rule["http"];
        if http.is_null() {
            continue;
        }
        let at = at.field("http");
        let at = at.field("paths");
        if http["paths"].is_empty() {
            at.required(errors, "");
        }
        for (index, entry) in http["paths"].items().iter().enumerate() {
            path(entry, &at.index(index), errors);
        }
    }

    let tls_at = SPEC.field("tls");
    for (index, tls) in spec["tls"].items().iter().enumerate() {
        let at = tls_at.index(index);
        let hosts_at = at.field("hosts");
        for (index, name) in tls["hosts"].items().iter().enumerate() {
            host(name.str(), &hosts_at.index(index), errors);
        }
        super::rules::any_subdomain(tls["secretName"].str(), &at.field("secretName"), errors);
    }

    if !spec["ingressClassName"].is_null() {
        super::rules::subdomain(spec["ingressClassName"].str(), &SPEC.field("ingressClassName"), errors);
    }
}

/// Validates a host name whose first label may be a wildcard.
fn host(name: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !name.contains('*') {
        return rules::subdomain(name, at, errors);
    }
    let good = name.strip_prefix("*.").is_some_and(|rest| names::dns1123_subdomain_errors(rest).is_empty());
    if !good {
        let detail = "a wildcard DNS-1123 subdomain must start with '*.', followed by a valid DNS subdomain, which must \
                     consist of lower case alphanumeric characters, '-' or '.' and end with an alphanumeric character \
                     (e.g. '*.example.com', regex used for validation is \
                     '\\*\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";
        at.invalid(errors, name, detail);
    }
}

fn path(entry: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let kind = &entry["pathType"];
    let path = entry["path"].str();
    let path_at = at.field("path");
    if kind.is_null() {
        return at.field("pathType").required(errors, "pathType must be specified");
    }
    let is_absolute = path.starts_with('/');
    match kind.str() {
        "Exact" | "Prefix" => {
            if !is_absolute {
                path_at.invalid(errors, path, "must be an absolute path");
            }
            for part in ["//", "/./", "/../", "%2f", "%2F"].into_iter().filter(|part| path.contains(part)) {
                path_at.invalid(errors, path, &format!("must not contain '{part}'"));
            }
            for part in ["/..", "/."].into_iter().filter(|part| path.ends_with(part)) {
                path_at.invalid(errors, path, &format!("cannot end with '{part}'"));
            }
        }
        "ImplementationSpecific" => {
            if !path.is_empty() && !is_absolute {
                path_at.invalid(errors, path, "must be an absolute path");
            }
        }
        other => {
            let kinds = ["Exact", "ImplementationSpecific", "Prefix"];
            at.field("pathType").unsupported(errors, other, &kinds);
        }
    }
    backend(&entry["backend"], &at.field("backend"), errors);
}

fn backend(backend: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let service = &backend["service"];
    let resource = &backend["resource"];
    match (service.is_null(), resource.is_null()) {
        (false, false) => return at.invalid(errors, "", "cannot set both resource and service backends"),
        (true, true) => return at.invalid(errors, "", "resource or service backend is required"),
        (true, false) => return typed_reference(resource, &at.field("resource"), errors),
        (false, true) => {}
    }
    let service_at = at.field("service");
    rules::given_label(service["name"].str(), &service_at.field("name"), errors);
    let name = service["port"]["name"].str();
    let number = &service["port"]["number"];
    let port_at = service_at.field("port");
    match (name.is_empty(), number.int() == 0) {
        (false, false) => at.invalid(errors, "", "cannot set both port name & port number"),
        (false, true) => port_at.field("name").messages(errors, name, rules::port_name_errors(name)),
        (true, false) => rules::port_number(number, &port_at.field("number"), errors),
        (true, true) => at.required(errors, "port name or number is required"),
    }
}

/// Checks a reference to an object of any kind.
fn typed_reference(reference: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !reference["apiGroup"].is_null() {
        rules::subdomain(reference["apiGroup"].str(), &at.field("apiGroup"), errors);
    }
    for field in ["kind", "name"] {
        rules::given_segment(reference[field].str(), &at.field(field), errors);
    }
}

pub(super) struct IngressClass;

impl Strategy for IngressClass {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec"], value!({}));
        let parameters = &object["spec"]["parameters"];
        if !parameters.is_null() && parameters["scope"].is_null() {
            object.set(&["spec", "parameters", "scope"], "Cluster");
        }
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        let controller = spec["controller"].str();
        let at = SPEC.field("controller");
        if controller.len() > CONTROLLER_LENGTH_MAX {
            errors.push(FieldError::too_long(&at, CONTROLLER_LENGTH_MAX));
        }
        rules::domain_path(controller, &at, errors);
        let parameters = &spec["parameters"];
        let at = SPEC.field("parameters");
        if parameters.is_null() {
            return;
        }
        typed_reference(parameters, &at, errors);
        let scope = &parameters["scope"];
        let namespace = &parameters["namespace"];
        let namespace_at = at.field("namespace");
        rules::one_of(scope, &["Cluster", "Namespace"], &at.field("scope"), errors);
        match (scope.str(), namespace.as_str()) {
            ("Namespace", None) => {
                namespace_at.required(errors, "`parameters.scope` is set to 'Namespace'");
            }
            ("Namespace", Some(name)) => rules::label(name, &namespace_at, errors),
            ("Cluster", Some(_)) => {
                namespace_at.forbidden(errors, "`parameters.scope` is set to 'Cluster'");
            }
            _ => {}
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        let now = &new["spec"]["controller"];
        let before = &old["spec"]["controller"];
        rules::unchanged(now, before, &SPEC.field("controller"), errors);
        if !new["spec"].same(&old["spec"]) {
            self.validate(new, errors);
        }
    }
}

pub(super) struct NetworkPolicy;

impl Strategy for NetworkPolicy {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        for direction in ["ingress", "egress"] {
            each(object, &["spec", direction], |rule| {
                each(rule, &["ports"], |port| default_to(port, &["protocol"], "TCP"));
            });
        }
        default_to(object, &["spec", "podSelector"], value!({}));
        let both = !object["spec"]["egress"].is_empty();
        let types = if both { value!(["Ingress", "Egress"]) } else { value!(["Ingress"]) };
        if object["spec"]["policyTypes"].is_empty() {
            object.set(&["spec", "policyTypes"], types);
        }
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        rules::selector(&spec["podSelector"], &SPEC.field("podSelector"), errors);
        for (direction, peers) in [("ingress", "from"), ("egress", "to")] {
            let at = SPEC.field(direction);
            for (index, rule) in spec[direction].items().iter().enumerate() {
                let at = at.index(index);
                let ports_at = at.field("ports");
                for (index, port) in rule["ports"].items().iter().enumerate() {
                    policy_port(port, &ports_at.index(index), errors);
                }
                let peers_at = at.field(peers);
                for (index, peer) in rule[peers].items().iter().enumerate() {
                    policy_peer(peer, &peers_at.index(index), errors);
                }
            }
        }
        let types = &spec["policyTypes"];
        let at = SPEC.field("policyTypes");
        if types.items().len() > 2 {
            return at.invalid(errors, types, "may not specify more than two policyTypes");
        }
        for (index, kind) in types.items().iter().enumerate() {
            rules::one_of(kind, &["Ingress", "Egress"], &at.index(index), errors);
        }
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        for (direction, peers) in [("ingress", "from"), ("egress", "to")] {
            let at = SPEC.field(direction);
            for (index, rule) in new["spec"][direction].items().iter().enumerate() {
                let at = at.index(index);
                let at = at.field(peers);
                for (index, peer) in rule[peers].items().iter().enumerate() {
                    let block = &peer["ipBlock"];
                    let at = at.index(index);
                    let at = at.field("ipBlock");
                    addresses::warn_range(block["cidr"].str(), &at.field("cidr"), warnings);
                    let except_at = at.field("except");
                    for (index, except) in block["except"].items().iter().enumerate() {
                        addresses::warn_range(except.str(), &except_at.index(index), warnings);
                    }
                }
            }
        }
    }
}

fn policy_port(port: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    rules::any_one_of(&port["protocol"], &["TCP", "UDP", "SCTP"], &at.field("protocol"), errors);
    let first = &port["port"];
    let last = &port["endPort"];
    let last_at = at.field("endPort");
    if first.is_null() {
        if !last.is_null() {
            last_at.invalid(errors, last.int(), "may not be specified when `port` is not specified");
        }
    } else if first.as_str().is_some() {
        if !last.is_null() {
            last_at.invalid(errors, last.int(), "may not be specified when `port` is non-numeric");
        }
        rules::port(first, &at.field("port"), errors);
    } else {
        rules::port(first, &at.field("port"), errors);
        if !last.is_null() {
            if last.int() < first.int() {
                last_at.invalid(errors, first.int(), "must be greater than or equal to `port`");
            }
            rules::port_number(last, &last_at, errors);
        }
    }
}

fn policy_peer(peer: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let mut count = 0;
    for field in ["podSelector", "namespaceSelector"] {
        if !peer[field].is_null() {
            count += 1;
            rules::selector(&peer[field], &at.field(field), errors);
        }
    }
    let block = &peer["ipBlock"];
    if block.is_null() {
        if count == 0 {
            at.required(errors, "must specify a peer");
        }
        return;
    }
    ip_block(block, &at.field("ipBlock"), errors);
    if count > 0 {
        at.forbidden(errors, "may not specify both ipBlock and another peer");
    }
}

fn ip_block(block: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let text = block["cidr"].str();
    if text.is_empty() {
        return at.field("cidr").required(errors, "");
    }
    addresses::range(text, &at.field("cidr"), errors);
    let Some(range) = Range::parse(text) else { return };
    let except_at = at.field("except");
    for (index, except) in block["except"].items().iter().enumerate() {
        let at = except_at.index(index);
        addresses::range(except.str(), &at, errors);
        if Range::parse(except.str()).is_some_and(|inner| !range.holds(inner)) {
            at.invalid(errors, except.str(), "must be a strict subset of `cidr`");
        }
    }
}

pub(super) struct IpAddress;

impl Strategy for IpAddress {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec"], value!({}));
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let parent = &object["spec"]["parentRef"];
        let at = SPEC.field("parentRef");
        if parent.is_null() {
            return at.required(errors, "");
        }
        rules::any_subdomain(parent["group"].str(), &at.field("group"), errors);
        rules::given_segment(parent["resource"].str(), &at.field("resource"), errors);
        rules::given_segment(parent["name"].str(), &at.field("name"), errors);
        let namespace = parent["namespace"].str();
        at.field("namespace").messages(errors, namespace, rules::path_segment_errors(namespace));
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        let now = &new["spec"]["parentRef"];
        let before = &old["spec"]["parentRef"];
        if now != before {
            let shown = go_format::shown_pointer("networking.ParentReference", now);
            errors.push(FieldError::invalid_shown(&SPEC.field("parentRef"), &shown, rules::IMMUTABLE));
        }
    }
}

pub(super) struct ServiceCidr;

impl Strategy for ServiceCidr {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec"], value!({}));
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let ranges = object["spec"]["cidrs"].items();
        let at = SPEC.field("cidrs");
        if ranges.is_empty() {
            return at.required(errors, "at least one CIDR required");
        }
        if ranges.len() > 2 {
            let shown = go_format::shown("networking.ServiceCIDRSpec", &object["spec"]);
            return errors.push(FieldError::invalid_shown(&at, &shown, "may only hold up to 2 values"));
        }
        for (index, range) in ranges.iter().enumerate() {
            addresses::canonical_range(range.str(), &at.index(index), errors);
        }
        let families: Vec<bool> = ranges.iter().map(|range| range.str().contains(':')).collect();
        if let [first, second] = families[..]
            && first == second
        {
            let detail =
                "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64";
            at.invalid(errors, &object["spec"]["cidrs"], detail);
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        let now = new["spec"]["cidrs"].items();
        let before = old["spec"]["cidrs"].items();
        let at = SPEC.field("cidrs");
        // A second IP family may be added.
        let grows = (before.len(), now.len()) == (1, 2);
        if !grows && now.len() != before.len() {
            return at.invalid(errors, &new["spec"]["cidrs"], rules::IMMUTABLE);
        }
        for (index, (now, before)) in now.iter().zip(before).enumerate() {
            rules::unchanged(now, before, &at.index(index), errors);
        }
        if grows {
            self.validate(new, errors);
        }
    }
}
