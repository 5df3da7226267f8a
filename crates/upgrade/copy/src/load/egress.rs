//! The NetworkPolicies that keep the pods of a copy from calling addresses outside the cluster.

use super::objects::is_system_namespace;
use super::{RETRY, ready};
use kubeclient::{APPLY_PATCH, Client, Method, Request, RequestError, escape};
use object::{ObjectExt, Selector, Value, value};
use std::collections::BTreeSet;
use view::{PodSpec, View};

/// The name of the policy in each namespace.
pub(super) const POLICY: &str = "seaworthy-block-egress";
const API: &str = "/apis/networking.k8s.io/v1";

/// Why the calls could not be blocked.
#[derive(Debug, thiserror::Error)]
pub enum EgressError {
    #[error("cannot read {what} in the target cluster for --block-egress: {source}")]
    Read { what: &'static str, source: Box<RequestError> },
    #[error("cannot create NetworkPolicy {namespace}/{POLICY}: {source}")]
    Create { namespace: String, source: Box<RequestError> },
}

/// Where connections out of the cluster are denied.
#[derive(Clone, Debug)]
pub struct Blocked {
    pub namespaces: Vec<String>,
    /// The workloads with `hostNetwork`, to which no policy applies, and the policies that allow more.
    pub exceptions: BTreeSet<String>,
}

impl Blocked {
    pub(super) fn new(copy: &View, policies: &Policies) -> Self {
        let namespaces = namespaces(copy);

        let objects = copy.snapshot().iter().map(|(_, object)| object);
        let on_host = objects.filter(|object| {
            namespaces.contains(object.namespace())
                && PodSpec::of(object).is_some_and(|spec| spec.value["hostNetwork"].bool())
        });
        let is_owned = |object: &Value| {
            object
                .controller_of()
                .is_some_and(|owner| owner.api_version == "apps/v1" || owner.api_version == "batch/v1")
        };
        let on_host = on_host
            .filter(|object| !is_owned(object))
            .map(|object| format!("{} (hostNetwork)", name_of(object)));

        let exceptions = on_host.chain(policies.0.iter().map(name_of)).collect();
        Self { namespaces: namespaces.into_iter().map(str::to_owned).collect(), exceptions }
    }
}

/// The other policies that may allow traffic out of the cluster. Policies only add allowances, so none can be overruled.
#[derive(Debug, Default)]
pub(super) struct Policies(Vec<Value>);

impl Policies {
    fn new<'a>(objects: impl Iterator<Item = &'a Value>) -> Self {
        let leaves_cluster = |rule: &Value| {
            rule["to"].is_empty() || rule["to"].items().iter().any(|peer| !peer["ipBlock"].is_null())
        };
        let is_dns = |rule: &Value| {
            !rule["ports"].is_empty() && rule["ports"].items().iter().all(|port| port["port"].int() == 53)
        };

        let may_allow = |policy: &&Value| {
            let rules = policy["spec"]["egress"].items();
            let types = policy["spec"]["policyTypes"].items();

            // The rules of a network plugin's own kinds, such as CiliumNetworkPolicy, are not evaluated.
            if !is_standard(policy) {
                return !rules.is_empty();
            }
            (types.is_empty() || types.iter().any(|kind| *kind == "Egress"))
                && rules.iter().any(|rule| leaves_cluster(rule) && !is_dns(rule))
        };

        let policies =
            objects.filter(|object| object.kind().ends_with("NetworkPolicy") && object.name() != POLICY);
        Self(policies.filter(may_allow).cloned().collect())
    }

    /// Returns the kind and name of a policy that may let pods with these labels out of the cluster.
    pub(super) fn allowing(&self, namespace: &str, labels: &Value) -> Option<String> {
        let selects = |policy: &&Value| {
            let selector = &policy["spec"]["podSelector"];
            let matches = || {
                selector.is_empty()
                    || Selector::from_label_selector(selector).is_ok_and(|selector| selector.matches(labels))
            };

            [namespace, ""].contains(&policy.namespace()) && (!is_standard(policy) || matches())
        };

        self.0.iter().find(selects).map(name_of)
    }
}

fn name_of(object: &Value) -> String {
    format!("{} {}", object.kind(), object.full_name())
}

fn is_standard(policy: &Value) -> bool {
    policy.api_version() == "networking.k8s.io/v1"
}

/// Returns the namespaces in which the copy has pods or workloads.
fn namespaces(copy: &View) -> BTreeSet<&str> {
    let with_pods = copy.snapshot().iter().filter(|(_, object)| PodSpec::of(object).is_some());

    with_pods
        .map(|(_, object)| object.namespace())
        .filter(|name| !name.is_empty() && !is_system_namespace(name))
        .collect()
}

/// Creates the policy in each namespace with workloads, and returns the policies that weaken it.
pub(super) async fn block(client: &Client, copy: &View) -> Result<Policies, EgressError> {
    let unreadable = |what| move |error| EgressError::Read { what, source: Box::new(error) };
    let namespaces = namespaces(copy);

    let path = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices?labelSelector=kubernetes.io%2Fservice-name%3Dkubernetes";
    let api_servers = client.list(path).await.map_err(unreadable("the addresses of the API server"))?;
    let existing = ready::list(client, &format!("{API}/networkpolicies"))
        .await
        .map_err(unreadable("NetworkPolicies"))?;

    for namespace in &namespaces {
        let path = format!(
            "{API}/namespaces/{}/networkpolicies/{POLICY}?fieldManager=seaworthy&force=true",
            escape(namespace)
        );
        let request = Request::new(Method::PATCH, &path).body(APPLY_PATCH, &policy(namespace, &api_servers));

        let applied = client.request(request.idempotent().retry(RETRY)).await;
        applied.map_err(|error| EgressError::Create {
            namespace: (*namespace).to_owned(),
            source: Box::new(error),
        })?;
    }

    let existing: Vec<Value> = existing["items"]
        .items()
        .iter()
        .map(|policy| policy.clone().with(&["apiVersion"], "networking.k8s.io/v1"))
        .collect();
    let all = copy.snapshot().iter().map(|(_, object)| object).chain(&existing);
    Ok(Policies::new(
        all.filter(|object| object.namespace().is_empty() || namespaces.contains(object.namespace())),
    ))
}

/// Returns a policy that allows connections only to pods, DNS servers and the API server, whose EndpointSlices are given.
fn policy(namespace: &str, api_servers: &[Value]) -> Value {
    let pods = value!({"to": [{"namespaceSelector": Value::map()}]});
    // A node-local DNS cache is not a pod, and its address depends on the installation.
    let dns = value!({"ports": [{"protocol": "UDP", "port": 53}, {"protocol": "TCP", "port": 53}]});
    let mut rules = vec![pods, dns];

    for slice in api_servers {
        let bits = if slice["addressType"] == "IPv6" { 128 } else { 32 };
        let addresses = slice["endpoints"].items().iter().flat_map(|endpoint| endpoint["addresses"].items());
        let peers: Value = addresses
            .map(|address| value!({"ipBlock": {"cidr": format!("{}/{bits}", address.str())}}))
            .collect();
        let ports: Value = slice["ports"]
            .items()
            .iter()
            .map(|port| value!({"protocol": "TCP", "port": &port["port"]}))
            .collect();

        // A rule without peers would allow every address.
        if !peers.is_empty() {
            rules.push(value!({"to": peers, "ports": ports}));
        }
    }

    value!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": POLICY, "namespace": namespace},
        "spec": {"podSelector": Value::map(), "policyTypes": ["Egress"], "egress": rules},
    })
}
