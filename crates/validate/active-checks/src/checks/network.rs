//! Checks that each node starts pods, and that they reach each other, a Service and cluster DNS.

use super::{Check, CheckResults, node, nodes, parse_lines};
use crate::canary::{OK, PORT, is_dns_failure};
use crate::codes;
use crate::pod::CanaryPod;
use crate::resources::{SERVICES, TestResources};
use futures_util::future::join_all;
use object::{Value, value};
use report::{Code, ObjectRef};
use std::collections::BTreeMap;

pub(super) static CHECK: Check = Check {
    name: "network",
    layer: "networking",
    proves: "each node can start a pod, and pods can reach other nodes' pods, a Service and cluster DNS",
    makes: "1 Service, and 2 pods per node (at most 12 nodes)",
    rules: codes::network::RULES,
    run: |resources, results| Box::pin(run(resources, results)),
};

/// The number of nodes that are tested. Every node probes every other.
const NODES_MAX: usize = 12;
const ROLE: &str = "network";

async fn run(resources: &TestResources<'_>, mut results: CheckResults) -> CheckResults {
    let nodes = match nodes(resources, NODES_MAX).await {
        Ok(nodes) if nodes.is_empty() => {
            return results.skip("every Linux node is NotReady, cordoned or tainted");
        }
        Ok(nodes) => nodes,
        Err(error) => return results.fail(&error),
    };

    let service = value!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "network"},
        "spec": {"selector": {"role": ROLE}, "ports": [{"port": 80, "targetPort": i64::from(PORT)}]},
    });
    let service = match resources.create_in_namespace(SERVICES, service).await {
        Ok(service) => service,
        Err(error) => return results.fail(&error),
    };

    let names: Vec<String> = (0..nodes.len()).map(|nth| format!("network-{nth}")).collect();
    let started = join_all(nodes.iter().zip(&names).map(async |(node, name)| {
        let pod = CanaryPod { node: Some(node), role: ROLE, ..CanaryPod::new(name, &["serve", node]) };
        resources.start_server(&pod).await
    }));
    let mut nodes_by_url: BTreeMap<String, &str> = BTreeMap::new();
    for (name, started) in nodes.iter().zip(started.await) {
        match started {
            Ok(pod) => {
                nodes_by_url.insert(url(&pod["status"]["podIP"], PORT), name);
            }
            Err(error) => results.add_finding(
                codes::ACTIVE_POD_NOT_STARTED,
                node(name),
                format!("the test pod did not become Ready on this node: {error}"),
            ),
        }
    }
    if nodes_by_url.is_empty() {
        return results;
    }

    // A client on each node connects to every server pod, and to the Service by IP address and by name.
    let by_address = url(&service["spec"]["clusterIP"], 80);
    let by_name = format!("http://network.{}.svc/", resources.namespace);
    let requests = nodes_by_url.keys().chain([&by_address, &by_name]).map(|url| format!("reach={url}"));
    let requests: Vec<String> = requests.collect();
    let args: Vec<&str> = ["ask"].into_iter().chain(requests.iter().map(String::as_str)).collect();
    let clients = join_all(nodes_by_url.values().map(async |name| {
        let pod_name = format!("asks-{}", nodes.iter().position(|node| node == name).unwrap_or_default());
        let pod = CanaryPod { node: Some(name), ..CanaryPod::new(&pod_name, &args) };
        (*name, resources.run_pod(&resources.namespace, &pod).await)
    }));

    // The failures by destination: pods on a node, the Service's IP address, and its DNS name.
    let mut pods = BTreeMap::<&str, Failures<'_>>::new();
    let mut services = Failures::new();
    let mut names = Failures::new();
    for (from, output) in clients.await {
        let text = match output {
            Ok(text) => text,
            Err(error) => {
                results.add_finding(
                    codes::ACTIVE_POD_NOT_STARTED,
                    node(from),
                    format!("the client test pod did not complete on this node: {error}"),
                );
                continue;
            }
        };
        for (request, reason) in parse_lines(&text).filter(|(_, reason)| *reason != OK) {
            let target_url = request.trim_start_matches("reach=");
            let failures = match nodes_by_url.get(target_url) {
                Some(to) => pods.entry(to).or_default(),
                None if target_url == by_address => &mut services,
                // If the name resolves, an unreachable Service is not a DNS problem.
                None if is_dns_failure(reason) => &mut names,
                None => continue,
            };
            failures.insert(from, reason.to_owned());
        }
    }

    let all: Vec<&str> = nodes_by_url.into_values().collect();
    report_unreachable_nodes(&mut results, pods, &all);

    let cluster_dns = ObjectRef::new("v1", "Service", "kube-system", "kube-dns");
    report_failures(
        &mut results,
        codes::ACTIVE_NAME_UNKNOWN,
        "resolve the name of the test Service",
        names,
        &all,
        cluster_dns,
    );

    let any_service = ObjectRef::new("v1", "Service", "", "*");
    report_failures(
        &mut results,
        codes::ACTIVE_SERVICE_UNREACHABLE,
        "reach the ClusterIP of the test Service",
        services,
        &all,
        any_service,
    );
    results
}

/// Reports each node whose pod could not be reached. `all` lists the nodes that have a server pod.
fn report_unreachable_nodes(results: &mut CheckResults, pods: BTreeMap<&str, Failures<'_>>, all: &[&str]) {
    for (to, failures) in pods {
        let others = all.iter().filter(|name| **name != to).count();
        let is_cut_off = others > 0 && failures.keys().filter(|name| **name != to).count() == others;
        let from = if is_cut_off {
            "any other node".to_owned()
        } else {
            failures.keys().copied().collect::<Vec<_>>().join(", ")
        };
        let reason = failures.into_values().next().unwrap_or_default();
        let title = format!("pods on this node are unreachable from {from}: {reason}");
        results.add_finding(codes::ACTIVE_POD_UNREACHABLE, node(to), title);
    }
}

/// The nodes from which a destination is unreachable, each with the reason.
type Failures<'a> = BTreeMap<&'a str, String>;

/// Adds one finding per node, or a single finding on `needed` if all nodes fail.
fn report_failures(
    results: &mut CheckResults,
    code: Code,
    action: &str,
    failures: Failures<'_>,
    all: &[&str],
    needed: ObjectRef,
) {
    if failures.len() == all.len() && all.len() > 1 {
        let reason = failures.into_values().next().unwrap_or_default();
        return results.add_finding(
            code,
            needed,
            format!("pods on all tested nodes cannot {action}: {reason}"),
        );
    }
    for (name, reason) in failures {
        results.add_finding(code, node(name), format!("pods on this node cannot {action}: {reason}"));
    }
}

fn url(address: &Value, port: u16) -> String {
    let address = address.str();
    if address.contains(':') {
        format!("http://[{address}]:{port}/")
    } else {
        format!("http://{address}:{port}/")
    }
}
