//! Table rows of Services, endpoints, Ingresses and other networking kinds.

use super::cells::{Cells, cells, first_of, joined_with, labels, or_none, selector, text_or};
use crate::age::age;
use object::{Time, Value};

/// The maximum number of addresses, ports or hosts in a cell.
const SHOWN: usize = 3;

fn name(object: &Value) -> &str {
    object["metadata"]["name"].str()
}

pub(super) fn service(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let ports: Vec<String> = spec["ports"].items().iter().map(service_port).collect();
    cells![
        name(object),
        spec["type"].str(),
        spec["clusterIPs"].items().first().map_or("<none>", Value::str),
        external_ip(spec, &object["status"]),
        or_none(&ports.join(",")),
        age(object, now),
        labels(&spec["selector"]),
    ]
}

fn service_port(port: &Value) -> String {
    let number = port["port"].int();
    let protocol = port["protocol"].str();
    match port["nodePort"].int() {
        node_port if node_port > 0 => format!("{number}:{node_port}/{protocol}"),
        _ => format!("{number}/{protocol}"),
    }
}

fn external_ip(spec: &Value, status: &Value) -> String {
    let external = joined_with(",", spec["externalIPs"].items().iter().map(Value::str));
    match spec["type"].str() {
        "ClusterIP" | "NodePort" => or_none(&external).to_owned(),
        "LoadBalancer" => {
            let balancer = load_balancer(status);
            match (balancer.is_empty(), external.is_empty()) {
                (true, true) => "<pending>".to_owned(),
                (false, false) => format!("{balancer},{external}"),
                _ => balancer + &external,
            }
        }
        "ExternalName" => spec["externalName"].str().to_owned(),
        _ => "<unknown>".to_owned(),
    }
}

/// Lists the distinct addresses of a load balancer in order.
fn load_balancer(status: &Value) -> String {
    let address = |ingress: &Value| -> String {
        let ip = ingress["ip"].str();
        if ip.is_empty() { ingress["hostname"].str() } else { ip }.to_owned()
    };
    let mut addresses: Vec<String> = status["loadBalancer"]["ingress"].items().iter().map(address).collect();
    addresses.retain(|address| !address.is_empty());
    addresses.sort();
    addresses.dedup();
    addresses.join(",")
}

pub(super) fn ingress(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    cells![
        name(object),
        text_or(&spec["ingressClassName"], "<none>"),
        hosts(spec["rules"].items()),
        load_balancer(&object["status"]),
        if spec["tls"].items().is_empty() { "80" } else { "80, 443" },
        age(object, now),
    ]
}

/// Lists hosts. Rules without a host count toward the omitted ones.
fn hosts(rules: &[Value]) -> String {
    let mut shown: Vec<&str> = Vec::new();
    let mut more = false;
    for rule in rules {
        more |= shown.len() == SHOWN;
        if !more && !rule["host"].str().is_empty() {
            shown.push(rule["host"].str());
        }
    }
    match shown.join(",") {
        hosts if hosts.is_empty() => "*".to_owned(),
        hosts if more => format!("{hosts} + {} more...", rules.len() - SHOWN),
        hosts => hosts,
    }
}

pub(super) fn ingress_class(object: &Value, now: Time) -> Cells {
    let is_default =
        object["metadata"]["annotations"]["ingressclass.kubernetes.io/is-default-class"] == "true";
    let parameters = match &object["spec"]["parameters"] {
        Value::Null => "<none>".to_owned(),
        parameters => {
            let group = parameters["apiGroup"].as_str().map_or_else(String::new, |group| format!(".{group}"));
            format!("{}{group}/{}", parameters["kind"].str(), parameters["name"].str())
        }
    };
    cells![
        format!("{}{}", name(object), if is_default { " (default)" } else { "" }),
        object["spec"]["controller"].str(),
        parameters,
        age(object, now),
    ]
}

pub(super) fn endpoints(object: &Value, now: Time) -> Cells {
    let subsets = object["subsets"].items();
    let mut addresses = Vec::new();
    for subset in subsets {
        let ips = || subset["addresses"].items().iter().map(|address| address["ip"].str());
        if subset["ports"].items().is_empty() {
            addresses.extend(ips().map(str::to_owned));
        }
        for port in subset["ports"].items() {
            addresses.extend(ips().map(|ip| host_port(ip, port["port"].int())));
        }
    }
    let empty = if subsets.is_empty() { "<none>" } else { "" };
    cells![name(object), first_of(&addresses, SHOWN, empty), age(object, now)]
}

fn host_port(ip: &str, port: i64) -> String {
    if ip.contains(':') { format!("[{ip}]:{port}") } else { format!("{ip}:{port}") }
}

pub(super) fn endpoint_slice(object: &Value, now: Time) -> Cells {
    let port = |port: &Value| match port["port"].as_i64() {
        Some(number) => number.to_string(),
        None => text_or(&port["name"], "*").to_owned(),
    };
    let ports: Vec<String> = object["ports"].items().iter().map(port).collect();
    let endpoints = object["endpoints"].items().iter();
    let addresses: Vec<String> = endpoints
        .flat_map(|endpoint| endpoint["addresses"].items())
        .map(|address| address.str().to_owned())
        .collect();
    cells![name(object), object["addressType"].str(), listed(&ports), listed(&addresses), age(object, now)]
}

/// Joins the first strings, or returns `<unset>` if the result is empty.
pub(super) fn listed(texts: &[String]) -> String {
    let listed = first_of(texts, SHOWN, "");
    if listed.is_empty() { "<unset>".to_owned() } else { listed }
}

pub(super) fn network_policy(object: &Value, now: Time) -> Cells {
    cells![name(object), selector(&object["spec"]["podSelector"]), age(object, now)]
}

pub(super) fn service_cidr(object: &Value, now: Time) -> Cells {
    let cidrs = object["spec"]["cidrs"].items().iter().map(Value::str);
    cells![name(object), joined_with(",", cidrs), age(object, now)]
}

/// Returns the cells of an IPAddress: one more than there are columns, as upstream does.
pub(super) fn ip_address(object: &Value, now: Time) -> Cells {
    let parent = &object["spec"]["parentRef"];
    let parent = if parent.is_null() {
        "<none>".to_owned()
    } else {
        let group = parent["group"].str();
        let namespace = parent["namespace"].str();
        let group = if group.is_empty() { String::new() } else { format!(".{group}") };
        let namespace = if namespace.is_empty() { String::new() } else { format!("/{namespace}") };
        let resource = format!("{}{group}", parent["resource"].str()).to_lowercase();
        format!("{resource}{namespace}/{}", parent["name"].str())
    };
    cells![name(object), parent, age(object, now)]
}
