//! Services. Cluster IPs and node ports are allocated in `handlers::service_allocation`.

mod families;

pub(crate) use families::settle as settle_families;

use super::path::{ErrorList, PathRef};
use super::strategy::Strategy;
use super::{addresses, go_format, rules};
use crate::edit::{default_to, each, keep, omit_zeros};
use crate::field_error::FieldError;
use object::{QuantityError, Value, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
/// The maximum session affinity timeout.
const AFFINITY_SECONDS_MAX: i64 = 86_400;
const OLD_TOPOLOGY: &str = "service.kubernetes.io/topology-aware-hints";
const TOPOLOGY: &str = "service.kubernetes.io/topology-mode";
const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";

pub(super) struct Service;

/// Returns whether a Service has cluster IPs or is headless.
fn has_addresses(service: &Value) -> bool {
    service["spec"]["type"] != "ExternalName"
}

fn has_node_ports(service: &Value) -> bool {
    matches!(service["spec"]["type"].str(), "NodePort" | "LoadBalancer")
}

/// Returns whether a Service is reachable from outside the cluster.
fn is_external(spec: &Value) -> bool {
    matches!(spec["type"].str(), "NodePort" | "LoadBalancer")
        || spec["type"] == "ClusterIP" && !spec["externalIPs"].is_empty()
}

/// Returns whether a Service needs a `healthCheckNodePort`.
pub(crate) fn needs_health_port(service: &Value) -> bool {
    service["spec"]["type"] == "LoadBalancer" && service["spec"]["externalTrafficPolicy"] == "Local"
}

fn is_headless(spec: &Value) -> bool {
    spec["clusterIPs"].items().len() == 1 && spec["clusterIPs"][0] == "None"
}

impl Strategy for Service {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let spec = object.slot(&["spec"]);
        if spec["sessionAffinity"].is_empty() {
            spec.set(&["sessionAffinity"], "None");
        }
        if spec["sessionAffinity"] == "None" {
            spec.remove(&["sessionAffinityConfig"]);
        } else if spec["sessionAffinity"] == "ClientIP" {
            default_to(spec, &["sessionAffinityConfig", "clientIP", "timeoutSeconds"], 10_800);
        }

        if spec["type"].is_empty() {
            spec.set(&["type"], "ClusterIP");
        }

        each(spec, &["ports"], |port| {
            if port["protocol"].is_empty() {
                port.set(&["protocol"], "TCP");
            }
            if port["targetPort"].is_empty() || port["targetPort"] == 0 {
                let number = port["port"].int();
                port.set(&["targetPort"], number);
            }
            default_to(port, &["port"], 0);
            omit_zeros(port, &["nodePort", "name"]);
        });

        omit_zeros(
            spec,
            &[
                "clusterIP",
                "externalName",
                "loadBalancerIP",
                "publishNotReadyAddresses",
                "healthCheckNodePort",
                "externalTrafficPolicy",
            ],
        );

        if is_external(spec) {
            default_to(spec, &["externalTrafficPolicy"], "Cluster");
        }
        if matches!(spec["type"].str(), "NodePort" | "LoadBalancer" | "ClusterIP") {
            default_to(spec, &["internalTrafficPolicy"], "Cluster");
        }
        if spec["type"] == "LoadBalancer" {
            default_to(spec, &["allocateLoadBalancerNodePorts"], true);
            each(object, &["status", "loadBalancer", "ingress"], |entry| {
                if !entry["ip"].is_empty() {
                    default_to(entry, &["ipMode"], "VIP");
                }
            });
        }
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status", "loadBalancer"], value!({}));
        if object["spec"]["type"] == "LoadBalancer" {
            let lacks_mode = |entry: &Value| !entry["ip"].is_empty() && entry["ipMode"].is_null();
            if object["status"]["loadBalancer"]["ingress"].items().iter().any(lacks_mode) {
                each(object, &["status", "loadBalancer", "ingress"], |entry| {
                    if lacks_mode(entry) {
                        entry.set(&["ipMode"], "VIP");
                    }
                });
            }
        }
        Ok(())
    }

    /// Keeps allocated values that the client omitted, and drops those that the new type does not need.
    fn prepare_update(&self, new: &mut Value, old: &Value) {
        if new["spec"].same(&old["spec"]) {
            return;
        }
        keep_allocated(new, old);
        drop_unneeded(new, old);
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        validate(object, &Value::Null, errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if new["spec"].same(&old["spec"]) {
            return;
        }
        families::validate_change(&new["spec"], &old["spec"], errors);
        let is_balanced = |service: &Value| service["spec"]["type"] == "LoadBalancer";
        let class = |service: &Value| service["spec"]["loadBalancerClass"].clone();
        if is_balanced(new) && is_balanced(old) && class(new) != class(old) {
            SPEC.field("loadBalancerClass").invalid(errors, &class(new), "may not change once set");
        }
        balancer_class(&new["spec"], errors);
        let port = "healthCheckNodePort";
        let both = needs_health_port(new) && needs_health_port(old);
        if both && new["spec"][port] != old["spec"][port] {
            SPEC.field(port).forbidden(errors, rules::IMMUTABLE);
        }
        validate(new, old, errors);
    }

    fn validate_status(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        let at = PathRef::root("status");
        let at = at.field("loadBalancer");
        let at = at.field("ingress");
        let now = &new["status"]["loadBalancer"]["ingress"];
        let before = &old["status"]["loadBalancer"]["ingress"];
        if new["spec"]["type"] != "LoadBalancer" && !now.is_empty() {
            return at.forbidden(errors, "may only be used when `spec.type` is 'LoadBalancer'");
        }
        for (index, entry) in now.items().iter().enumerate() {
            let at = at.index(index);
            let ip = entry["ip"].str();
            let mode = &entry["ipMode"];
            let mode_at = at.field("ipMode");
            balancer_address(entry, before, &at, errors);
            if mode.is_null() {
                if !ip.is_empty() {
                    mode_at.required(errors, "must be specified when `ip` is set");
                }
            } else if ip.is_empty() {
                mode_at.forbidden(errors, "may not be specified when `ip` is not set");
            } else {
                rules::one_of(mode, &["Proxy", "VIP"], &mode_at, errors);
            }
            balancer_name(entry["hostname"].str(), &at, errors);
        }
    }

    fn warn(&self, new: &Value, _: Option<&Value>, warnings: &mut Vec<String>) {
        warn(new, warnings);
    }
}

/// Validates a load balancer IP, unless it is unchanged.
pub(super) fn balancer_address(entry: &Value, before: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let ip = entry["ip"].str();
    if !ip.is_empty() && !before.items().iter().any(|other| other["ip"] == ip) {
        addresses::address(ip, &at.field("ip"), errors);
    }
}

/// Validates a load balancer host name.
pub(super) fn balancer_name(name: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !name.is_empty() {
        rules::subdomain(name, &at.field("hostname"), errors);
        if addresses::parse(name).is_some() {
            at.field("hostname").invalid(errors, name, "must be a DNS name, not an IP address");
        }
    }
}

/// Upstream: `patchAllocatedValues` and `normalizeClusterIPs` of the service's storage.
fn keep_allocated(new: &mut Value, old: &Value) {
    let before = old["spec"]["clusterIP"].clone();
    if has_addresses(new) && has_addresses(old) {
        if new["spec"]["clusterIP"].is_empty() {
            keep(new, old, &["spec", "clusterIP"]);
        }
        if new["spec"]["clusterIPs"].is_empty() {
            keep(new, old, &["spec", "clusterIPs"]);
        }
    }
    let now = new["spec"]["clusterIP"].clone();
    if now != before && new["spec"]["clusterIPs"] == old["spec"]["clusterIPs"] {
        if now.is_empty() {
            new.remove(&["spec", "clusterIPs"]);
        } else {
            new.set(&["spec", "clusterIPs"], value!([now]));
        }
    }
    if has_node_ports(new) && has_node_ports(old) {
        let ports = |service: &Value| -> Vec<i64> {
            service["spec"]["ports"].items().iter().map(|port| port["nodePort"].int()).collect()
        };
        let now = ports(new);
        let before = ports(old);
        each(new, &["spec", "ports"], |port| {
            let same = |other: &&Value| other["name"].str() == port["name"].str();
            let known =
                old["spec"]["ports"].items().iter().rfind(same).map_or(0, |other| other["nodePort"].int());
            let used = now.contains(&known) && before.contains(&known);
            if port["nodePort"].int() == 0 && known != 0 && !used {
                port.set(&["nodePort"], known);
            }
        });
    }
    if needs_health_port(new) && needs_health_port(old) && new["spec"]["healthCheckNodePort"].int() == 0 {
        keep(new, old, &["spec", "healthCheckNodePort"]);
    }
}

/// Upstream: `dropTypeDependentFields` of the service's strategy.
fn drop_unneeded(new: &mut Value, old: &Value) {
    let same =
        |new: &Value, fields: &[&str]| fields.iter().all(|field| new["spec"][*field] == old["spec"][*field]);
    let mut gone: Vec<&str> = Vec::new();
    if has_addresses(old) && !has_addresses(new) {
        if same(new, &["clusterIP", "clusterIPs"]) || new["spec"]["clusterIP"].is_null() {
            gone.extend(["clusterIP", "clusterIPs"]);
        }
        gone.extend(["ipFamilies", "ipFamilyPolicy"].iter().filter(|field| same(new, &[**field])));
    }
    if has_node_ports(old) && !has_node_ports(new) {
        let before: Vec<&Value> = old["spec"]["ports"].items().iter().map(|port| &port["nodePort"]).collect();
        if new["spec"]["ports"].items().iter().all(|port| before.contains(&&port["nodePort"])) {
            each(new, &["spec", "ports"], |port| drop(port.remove(&["nodePort"])));
        }
    }
    let was_balanced = old["spec"]["type"] == "LoadBalancer" && new["spec"]["type"] != "LoadBalancer";
    let outside = is_external(&old["spec"]) && !is_external(&new["spec"]);
    for (field, applies) in [
        ("healthCheckNodePort", needs_health_port(old) && !needs_health_port(new)),
        ("allocateLoadBalancerNodePorts", was_balanced),
        ("loadBalancerClass", was_balanced),
        ("externalTrafficPolicy", outside),
    ] {
        if applies && same(new, &[field]) {
            gone.push(field);
        }
    }
    for field in gone {
        new.remove(&["spec", field]);
    }
    if !has_addresses(new) {
        new.remove(&["spec", "internalTrafficPolicy"]);
    }
    if new["spec"]["type"] != "LoadBalancer" && !new["status"]["loadBalancer"].is_empty() {
        new.set(&["status", "loadBalancer"], value!({}));
    }
}

fn balancer_class(spec: &Value, errors: &mut ErrorList) {
    let class = &spec["loadBalancerClass"];
    let at = SPEC.field("loadBalancerClass");
    if class.is_null() {
        return;
    }
    if spec["type"] == "LoadBalancer" {
        rules::qualified(class.str(), &at, errors);
    } else {
        at.forbidden(errors, "may only be used when `type` is 'LoadBalancer'");
    }
}

/// Validates a service; `old` is null for a new one.
///
/// Upstream: `validateService`, in its order.
fn validate(service: &Value, old: &Value, errors: &mut ErrorList) {
    let spec = &service["spec"];
    let annotations = &service["metadata"]["annotations"];
    if let (Some(mode), Some(hints)) = (annotations.get(TOPOLOGY), annotations.get(OLD_TOPOLOGY))
        && mode != hints
    {
        let at = PathRef::root("metadata");
        let detail = format!("must match annotations[{OLD_TOPOLOGY}] when both are specified");
        at.field("annotations").key(TOPOLOGY).invalid(errors, mode.str(), &detail);
    }

    let ports = spec["ports"].items();
    let ports_at = SPEC.field("ports");
    let kind = spec["type"].str();
    if ports.is_empty() && !is_headless(spec) && kind != "ExternalName" {
        ports_at.required(errors, "");
    }
    by_type(spec, errors);
    validate_ports(ports, &ports_at, errors);

    rules::labels(&spec["selector"], &SPEC.field("selector"), errors);
    affinity(spec, errors);
    families::validate(spec, &old["spec"], errors);
    external_ips(spec, old, errors);

    let kinds = ["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"];
    rules::given_one_of(&spec["type"], &kinds, &SPEC.field("type"), errors);
    node_ports(spec, &ports_at, errors);
    source_ranges(service, old, errors);

    let allocates = &spec["allocateLoadBalancerNodePorts"];
    if !allocates.is_null() && kind != "LoadBalancer" {
        let detail = "may only be used when `type` is 'LoadBalancer'";
        SPEC.field("allocateLoadBalancerNodePorts").forbidden(errors, detail);
    }
    balancer_class(spec, errors);
    traffic(service, errors);
}

fn validate_ports(ports: &[Value], ports_at: &PathRef<'_>, errors: &mut ErrorList) {
    for (index, port) in ports.iter().enumerate() {
        let at = ports_at.index(index);
        let name = port["name"].str();
        if name.is_empty() && ports.len() > 1 {
            at.field("name").required(errors, "");
        } else if !name.is_empty() {
            rules::label(name, &at.field("name"), errors);
            if ports[..index].iter().any(|other| other["name"] == name) {
                at.field("name").duplicate(errors, name);
            }
        }
        rules::port_number(&port["port"], &at.field("port"), errors);
        rules::given_one_of(&port["protocol"], &["SCTP", "TCP", "UDP"], &at.field("protocol"), errors);
        rules::port(&port["targetPort"], &at.field("targetPort"), errors);
        if !port["appProtocol"].is_null() {
            rules::qualified(port["appProtocol"].str(), &at.field("appProtocol"), errors);
        }
    }
}

fn external_ips(spec: &Value, old: &Value, errors: &mut ErrorList) {
    let externals = SPEC.field("externalIPs");
    for (index, ip) in spec["externalIPs"].items().iter().enumerate() {
        let at = externals.index(index);
        let before = errors.len();
        // An address that the Service already has is not held to stricter format rules.
        if !old["spec"]["externalIPs"].items().contains(ip) {
            addresses::address(ip.str(), &at, errors);
        }
        if errors.len() == before {
            addresses::endpoint(ip.str(), &at, errors);
        }
    }
}

fn by_type(spec: &Value, errors: &mut ErrorList) {
    match spec["type"].str() {
        kind @ ("LoadBalancer" | "NodePort") if is_headless(spec) => {
            let detail = format!("may not be set to 'None' for {kind} services");
            SPEC.field("clusterIPs").index(0).invalid(errors, "None", &detail);
        }
        "ExternalName" => {
            for field in ["clusterIPs", "ipFamilies", "ipFamilyPolicy"] {
                if !spec[field].is_empty() {
                    SPEC.field(field).forbidden(errors, "may not be set for ExternalName services");
                }
            }
            let name = spec["externalName"].str();
            let name = name.strip_suffix('.').unwrap_or(name);
            rules::given_subdomain(name, &SPEC.field("externalName"), errors);
        }
        _ => {}
    }
}

fn affinity(spec: &Value, errors: &mut ErrorList) {
    let kind = &spec["sessionAffinity"];
    let config = &spec["sessionAffinityConfig"];
    rules::given_one_of(kind, &["ClientIP", "None"], &SPEC.field("sessionAffinity"), errors);
    let at = SPEC.field("sessionAffinityConfig");
    if *kind == "None" && !config.is_null() {
        at.forbidden(errors, "must not be set when session affinity is None");
    } else if *kind == "ClientIP" {
        let seconds = &config["clientIP"]["timeoutSeconds"];
        if !(1..=AFFINITY_SECONDS_MAX).contains(&seconds.int()) {
            let detail = format!("must be greater than 0 and less than {AFFINITY_SECONDS_MAX}");
            at.field("clientIP").field("timeoutSeconds").invalid(errors, seconds, &detail);
        }
    }
}

fn node_ports(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let ports = spec["ports"].items();
    let given = || ports.iter().enumerate().filter(|(_, port)| port["nodePort"].int() != 0);
    if spec["type"] == "ClusterIP" {
        for (index, _) in given() {
            let detail = "may not be used when `type` is 'ClusterIP'";
            at.index(index).field("nodePort").forbidden(errors, detail);
        }
    }
    let same = |a: &Value, b: &Value, field: &str| a["protocol"] == b["protocol"] && a[field] == b[field];
    for (index, port) in given() {
        if ports[..index].iter().any(|other| same(other, port, "nodePort")) {
            at.index(index).field("nodePort").duplicate(errors, port["nodePort"].int());
        }
    }
    for (index, port) in ports.iter().enumerate() {
        if ports[..index].iter().any(|other| same(other, port, "port")) {
            let key = value!({"protocol": &port["protocol"], "port": &port["port"]});
            let shown = go_format::shown("core.ServicePort", &key);
            errors.push(FieldError::duplicate_shown(&at.index(index), &shown));
        }
    }
}

fn source_ranges(service: &Value, old: &Value, errors: &mut ErrorList) {
    let spec = &service["spec"];
    let detail = "may only be used when `type` is 'LoadBalancer'";
    let ranges = &spec["loadBalancerSourceRanges"];
    let at = SPEC.field("LoadBalancerSourceRanges");
    if !ranges.is_empty() {
        if spec["type"] != "LoadBalancer" {
            at.forbidden(errors, detail);
        }
        let before = old["spec"]["loadBalancerSourceRanges"].items();
        for (index, range) in ranges.items().iter().enumerate().filter(|(_, range)| !before.contains(range)) {
            addresses::range(range.str().trim(), &at.index(index), errors);
        }
        return;
    }
    let Some(text) = service["metadata"]["annotations"].get(SOURCE_RANGES) else { return };
    let at = PathRef::root("metadata");
    let at = at.field("annotations");
    let at = at.key(SOURCE_RANGES);
    if spec["type"] != "LoadBalancer" {
        at.forbidden(errors, detail);
    }
    if old["metadata"]["annotations"][SOURCE_RANGES] != *text && !text.str().trim().is_empty() {
        for range in text.str().split(',') {
            addresses::range(range.trim(), &at, errors);
        }
    }
}

fn traffic(service: &Value, errors: &mut ErrorList) {
    let spec = &service["spec"];
    let outer = &spec["externalTrafficPolicy"];
    let at = SPEC.field("externalTrafficPolicy");
    let policies = ["Cluster", "Local"];
    if is_external(spec) {
        rules::given_one_of(outer, &policies, &at, errors);
    } else if !outer.is_null() {
        at.invalid(errors, outer.str(), "may only be set for externally-accessible services");
    }
    let port = &spec["healthCheckNodePort"];
    let at = SPEC.field("healthCheckNodePort");
    if needs_health_port(service) {
        if port.int() == 0 {
            at.required(errors, "");
        } else {
            rules::port_number(port, &at, errors);
        }
    } else if port.int() != 0 {
        let detail = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
        at.invalid(errors, port.int(), detail);
    }
    let at = SPEC.field("internalTrafficPolicy");
    rules::any_one_of(&spec["internalTrafficPolicy"], &policies, &at, errors);
    let distributions = ["PreferClose", "PreferSameZone", "PreferSameNode"];
    rules::any_one_of(
        &spec["trafficDistribution"],
        &distributions,
        &SPEC.field("trafficDistribution"),
        errors,
    );
}

/// Upstream: `GetWarningsForService`.
fn warn(service: &Value, warnings: &mut Vec<String>) {
    let spec = &service["spec"];
    let mut warn_if = |applies: bool, text: &str| {
        if applies {
            warnings.push(text.to_owned());
        }
    };

    let text = format!("annotation {OLD_TOPOLOGY} is deprecated, please use {TOPOLOGY} instead");
    warn_if(service["metadata"]["annotations"].get(OLD_TOPOLOGY).is_some(), &text);

    let headless = spec["type"] == "ClusterIP" && spec["clusterIP"] == "None";
    let is_name = spec["type"] == "ExternalName";
    let externals = !spec["externalIPs"].is_empty();
    warn_if(
        headless && !spec["loadBalancerIP"].is_empty(),
        "spec.loadBalancerIP is ignored for headless services",
    );
    warn_if(headless && externals, "spec.externalIPs is ignored for headless services");
    let affinity = headless && spec["sessionAffinity"] != "None";
    warn_if(affinity, "spec.SessionAffinity is ignored for headless services");

    let at = SPEC.field("externalIPs");
    for (index, ip) in spec["externalIPs"].items().iter().enumerate() {
        addresses::warn_address(ip.str(), &at.index(index), warnings);
    }
    let mut warn_if = |applies: bool, text: &str| {
        if applies {
            warnings.push(text.to_owned());
        }
    };
    let text = "spec.externalIPs is deprecated and may no longer be implemented in some clusters";
    warn_if(externals && !headless && !is_name, text);

    if !spec["loadBalancerIP"].is_empty() {
        addresses::warn_address(spec["loadBalancerIP"].str(), &SPEC.field("loadBalancerIP"), warnings);
    }
    let at = SPEC.field("loadBalancerSourceRanges");
    for (index, range) in spec["loadBalancerSourceRanges"].items().iter().enumerate() {
        addresses::warn_range(range.str(), &at.index(index), warnings);
    }

    if is_name && externals {
        warnings.push("spec.externalIPs is ignored when spec.type is \"ExternalName\"".to_owned());
    }
    if !is_name && !spec["externalName"].is_empty() {
        warnings.push("spec.externalName is ignored when spec.type is not \"ExternalName\"".to_owned());
    }
    if spec["trafficDistribution"] == "PreferClose" {
        let text = "spec.trafficDistribution: \"PreferClose\" is deprecated; use \"PreferSameZone\"";
        warnings.push(text.to_owned());
    }
}
