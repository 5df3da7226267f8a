//! Whether pods start on each node and reach each other, a Service and the names of the cluster.

use super::{Check, Look, answers, node, nodes};
use crate::canary::{OK, PORT};
use crate::pod::Pod;
use crate::resources::{SERVICES, Scratch};
use futures_util::future::join_all;
use object::{Value, value};
use probe::fails;
use report::ObjectRef;
use std::collections::BTreeMap;

pub(super) static CHECK: Check = Check {
    name: "network",
    layer: "networking",
    proves: "each node starts a pod; pods reach each other across nodes, a Service and the names of the cluster",
    makes: "two pods on each node, of at most 12 nodes, and a Service",
    rules: &[
        fails(
            "ACTIVE_POD_NOT_STARTED",
            "a node does not start a pod",
            "whatever is scheduled there waits, though the node says that it is ready",
            "kubectl describe node, and the log of its kubelet, say more",
        ),
        fails(
            "ACTIVE_POD_UNREACHABLE",
            "pods on one node do not reach pods on another",
            "some requests to a Service fail, depending on where both pods run",
            "look at the network plugin on both nodes, at firewalls and routes between them",
        ),
        fails(
            "ACTIVE_SERVICE_UNREACHABLE",
            "pods on a node do not reach a Service",
            "pods are well, and whoever calls them by their Service fails",
            "look at kube-proxy, or what stands in its place, on that node",
        ),
        fails(
            "ACTIVE_NAME_UNKNOWN",
            "pods on a node do not resolve the name of a Service",
            "nearly every program calls others by their names",
            "look at the pods of the cluster's DNS, and at the way to them",
        ),
    ],
    run: |scratch, look| Box::pin(run(scratch, look)),
};

/// So many nodes are tried; each asks each.
const NODES_MAX: usize = 12;
const ROLE: &str = "network";

async fn run(scratch: &Scratch<'_>, mut look: Look) -> Look {
    let nodes = match nodes(scratch, NODES_MAX).await {
        Ok(nodes) if nodes.is_empty() => return look.skip("no node takes pods that tolerate no taint"),
        Ok(nodes) => nodes,
        Err(reason) => return look.miss(reason),
    };
    let service = value!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "network"},
        "spec": {"selector": {"role": ROLE}, "ports": [{"port": 80, "targetPort": i64::from(PORT)}]},
    });
    let service = match scratch.make(SERVICES, service).await {
        Ok(service) => service,
        Err(reason) => return look.miss(reason),
    };
    let names: Vec<String> = (0..nodes.len()).map(|nth| format!("network-{nth}")).collect();
    let started = join_all(nodes.iter().zip(&names).map(async |(node, name)| {
        let pod = Pod { node: Some(node), role: ROLE, ..Pod::new(name, &["serve", node]) };
        scratch.serve(&pod).await
    }));
    let mut there: BTreeMap<String, &str> = BTreeMap::new();
    for (name, started) in nodes.iter().zip(started.await) {
        match started {
            Ok(pod) => {
                there.insert(url(&pod["status"]["podIP"], PORT), name);
            }
            Err(why) => {
                look.find("ACTIVE_POD_NOT_STARTED", node(name), format!("no pod becomes ready there: {why}"))
            }
        }
    }
    if there.is_empty() {
        return look;
    }
    let by_address = url(&service["spec"]["clusterIP"], 80);
    let by_name = format!("http://network.{}.svc/", scratch.namespace);
    let questions = there.keys().chain([&by_address, &by_name]).map(|url| format!("reach={url}"));
    let questions: Vec<String> = questions.collect();
    let words: Vec<&str> = ["ask"].into_iter().chain(questions.iter().map(String::as_str)).collect();
    let asked = join_all(there.values().map(async |name| {
        let pod_name = format!("asks-{}", nodes.iter().position(|node| node == name).unwrap_or_default());
        let pod = Pod { node: Some(name), ..Pod::new(&pod_name, &words) };
        (*name, scratch.answer(&scratch.namespace, &pod).await)
    }));
    // Who or what is not reached, from which nodes and why.
    let (mut pods, mut services, mut names) = (BTreeMap::<&str, Lost<'_>>::new(), Lost::new(), Lost::new());
    for (from, answer) in asked.await {
        let text = match answer {
            Ok(text) => text,
            Err(why) => {
                look.find(
                    "ACTIVE_POD_NOT_STARTED",
                    node(from),
                    format!("a second pod does not end there: {why}"),
                );
                continue;
            }
        };
        for (question, reason) in answers(&text).filter(|(_, reason)| *reason != OK) {
            let asked = question.trim_start_matches("reach=");
            let lost = match there.get(asked) {
                Some(to) => pods.entry(to).or_default(),
                None if asked == by_address => &mut services,
                // A name that is known and leads to a Service that does not answer is well.
                None if reason.starts_with("name") => &mut names,
                None => continue,
            };
            lost.insert(from, reason.to_owned());
        }
    }
    let all: Vec<&str> = there.into_values().collect();
    for (to, lost) in pods {
        let others = all.iter().filter(|name| **name != to).count();
        let is_cut_off = others > 0 && lost.keys().filter(|name| **name != to).count() == others;
        let from = if is_cut_off {
            "any other node".to_owned()
        } else {
            lost.keys().copied().collect::<Vec<_>>().join(", ")
        };
        let reason = lost.into_values().next().unwrap_or_default();
        let title = format!("pods there are not reached from {from}: {reason}");
        look.find("ACTIVE_POD_UNREACHABLE", node(to), title);
    }
    let of_cluster = ObjectRef::new("v1", "Service", "kube-system", "kube-dns");
    tell(&mut look, "ACTIVE_NAME_UNKNOWN", names, &all, of_cluster);
    let own = ObjectRef::new("v1", "Service", "", "*");
    tell(&mut look, "ACTIVE_SERVICE_UNREACHABLE", services, &all, own);
    look
}

/// The nodes from which something is not reached, each with the reason.
type Lost<'a> = BTreeMap<&'a str, String>;

/// What fails on every node is one finding, about what all of them need.
fn tell(look: &mut Look, code: &str, lost: Lost<'_>, all: &[&str], needed: ObjectRef) {
    if lost.len() == all.len() && all.len() > 1 {
        let reason = lost.into_values().next().unwrap_or_default();
        return look.find(code, needed, format!("on every node: {reason}"));
    }
    for (name, reason) in lost {
        look.find(code, node(name), reason);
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
