//! Tests whether the nodes of the target cluster enforce egress policies, without connecting to anything outside it.
//!
//! A policy in a temporary namespace allows one of a server's two ports. On each node, a client must fail to reach the other port
//! from its first instant, as a workload would, and must reach it once the policy is deleted. The active check `policies` asks
//! less: it tests one node, and waits for a policy to take effect.

use super::consumer::TASK_LABEL;
use super::egress::{EgressError, policies_path};
use super::{CONCURRENCY, RETRY, until_interrupted};
use futures_util::{StreamExt, TryStreamExt, stream};
use kubeclient::pods::{self, PodError, PodRunner, Until};
use kubeclient::{Client, escape};
use object::sha256::sha256_hex;
use object::{ObjectExt, Value, value};
use std::time::Duration;
use steps::temporary_pod::{RunAs, TemporaryPod};

const NAMESPACES: &str = "/api/v1/namespaces";
const TEST_POLICY: &str = "one-port";
const UPGRADE_TASK: &str = "isolation-upgrade";
/// How many seconds an upgrade waits until the namespace is gone.
const DELETION_SECONDS: usize = 30;
const DENIED_PORT: i64 = 8080;
const ALLOWED_PORT: i64 = 8081;

/// A container that runs a script with BusyBox. The result is its termination message, which a simulated pod lacks.
struct Script {
    container: &'static str,
    text: &'static str,
}

const SERVE: Script =
    Script { container: "server", text: "nc -ll -p $DENIED -e true & nc -ll -p $ALLOWED -e true" };

/// The allowed port shows that the network is up, so that only the policy can explain a failure.
const WITH_POLICY: Script = Script {
    container: "with-policy",
    text: "if reach $DENIED; then
  for try in $(seq 10); do sleep 1; reach $DENIED || result late; done
  result connected
fi
await $ALLOWED || result unreachable
if reach $DENIED || reach $DENIED; then result connected; fi
result denied",
};

const WITHOUT_POLICY: Script =
    Script { container: "without-policy", text: "until reach $DENIED; do sleep 1; done; result connected" };

const FUNCTIONS: &str = r#"reach() { nc -w 2 "$SERVER" $1 </dev/null; }
await() { for try in $(seq 20); do reach $1 && return; sleep 1; done; false; }
result() { echo $1 >/dev/termination-log; exit 0; }
"#;

/// The test that nodes enforce egress policies.
pub struct EnforcementTest<'a> {
    pub client: &'a Client,
    pub image: &'a str,
    /// The limit of each wait for a pod.
    pub timeout: Duration,
    pub nodes: &'a [String],
}

impl EnforcementTest<'_> {
    /// Runs the test, and deletes its namespace along with any that a killed load of the same `namespaces` has left.
    pub(super) async fn run(
        &self,
        namespaces: &[String],
        notes: &mut Vec<String>,
    ) -> Result<(), EgressError> {
        let task = format!("isolation-{}", &sha256_hex(namespaces.join(",").as_bytes())[..10]);
        let tested = until_interrupted(self.test(&task)).await.unwrap_or(Err(EgressError::Interrupted));

        let cleaned =
            until_interrupted(Self::clean_up(self.client, &task)).await.ok_or(EgressError::Interrupted)?;
        if let Err(error) = cleaned {
            notes.push(format!("A temporary namespace with the label {TASK_LABEL} may remain: {error}."));
        }
        tested
    }

    /// Runs the test during an upgrade, and waits until its namespace is gone, because the checks must not find its pods.
    pub async fn run_in_upgrade(&self) -> Result<(), EgressError> {
        let tested = self.test(UPGRADE_TASK).await;

        for _ in 0..DELETION_SECONDS {
            if matches!(Self::clean_up_upgrade(self.client).await, Ok(0)) {
                break;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        tested
    }

    /// Deletes the namespaces of [`Self::run_in_upgrade`], and returns how many there were.
    pub async fn clean_up_upgrade(client: &Client) -> Result<usize, kubeclient::RequestError> {
        Self::clean_up(client, UPGRADE_TASK).await
    }

    async fn test(&self, task: &str) -> Result<(), EgressError> {
        let first_node = self.nodes.first().ok_or(EgressError::NoNodes)?;

        // In a namespace of the copy, other policies would add to the one that is tested.
        let metadata = value!({"generateName": "seaworthy-isolation-", "labels": {TASK_LABEL: task}});
        let namespace = value!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
        let created = self.create(NAMESPACES, &namespace).await?;
        let namespace = created.name();
        self.create(&policies_path(namespace), &test_policy()).await?;

        // OpenShift assigns the user IDs after it has created the namespace.
        let current = pods::read_namespace(self.client, namespace).await.unwrap_or_default();
        let settings = TemporaryPod {
            run_as: RunAs::in_namespace(current.as_ref()),
            lifetime: Some(self.timeout.saturating_mul(3)),
            ..TemporaryPod::default()
        };

        let readiness = value!({"tcpSocket": {"port": DENIED_PORT}, "periodSeconds": 1});
        let server =
            pod("server", first_node, self.container(&SERVE, "").with(&["readinessProbe"], readiness));
        self.create(&pods::collection(namespace), &settings.build(server)).await?;
        let server = self.wait(namespace, "server", first_node, Until::Ready).await?;

        let address = server["status"]["podIP"].str();
        for (index, node) in self.nodes.iter().enumerate() {
            let mut client = pod(&client_name(index), node, self.container(&WITHOUT_POLICY, address));
            client.set(&["spec", "initContainers"], vec![self.container(&WITH_POLICY, address)]);
            self.create(&pods::collection(namespace), &settings.build(client)).await?;
        }
        self.expect(namespace, &WITH_POLICY, "denied").await?;

        let policy = format!("{}/{TEST_POLICY}", policies_path(namespace));
        let deleted = pods::begin_deletion(self.client, &policy, RETRY).await;
        deleted.map_err(EgressError::request("delete a temporary NetworkPolicy"))?;
        self.expect(namespace, &WITHOUT_POLICY, "connected").await
    }

    /// Waits until a script has ended with this result on every node.
    async fn expect(&self, namespace: &str, script: &Script, expected: &str) -> Result<(), EgressError> {
        let on_node = async |index: usize| {
            let node = self.nodes[index].clone();
            let pod =
                self.wait(namespace, &client_name(index), &node, Until::Exited(script.container)).await?;

            match pods::container_status(&pod, script.container)["state"]["terminated"]["message"]
                .str()
                .trim()
            {
                result if result == expected => Ok(()),
                "connected" => Err(EgressError::NotEnforced { node }),
                "late" => Err(EgressError::EnforcedLate { node }),
                "unreachable" => Err(EgressError::Unreachable { node }),
                _ => Err(EgressError::NoResult { node }),
            }
        };

        stream::iter(0..self.nodes.len()).map(on_node).buffered(CONCURRENCY).try_collect().await
    }

    async fn wait(
        &self,
        namespace: &str,
        name: &str,
        node: &str,
        until: Until<'_>,
    ) -> Result<Value, EgressError> {
        let waited =
            PodRunner::new(self.client, self.timeout).wait(&pods::named(namespace, name), until).await;
        let node = node.to_owned();

        waited.map_err(|error| match error {
            PodError::Failed { pod }
                if pods::lacks_image(&pod) || pod.is_finished() && pod["status"]["reason"].is_empty() =>
            {
                EgressError::Image { node, image: self.image.to_owned() }
            }
            PodError::TimedOut { pod } if pods::is_running_normally(&pod) => {
                EgressError::Unreachable { node }
            }
            source => EgressError::Pod { node, source },
        })
    }

    fn container(&self, script: &Script, server: &str) -> Value {
        let command = vec!["sh".to_owned(), "-c".to_owned(), [FUNCTIONS, script.text].concat()];

        value!({
            "name": script.container, "image": self.image, "imagePullPolicy": "IfNotPresent", "command": command,
            "env": [
                {"name": "SERVER", "value": server},
                {"name": "DENIED", "value": DENIED_PORT.to_string()},
                {"name": "ALLOWED", "value": ALLOWED_PORT.to_string()},
            ],
            "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"cpu": "500m", "memory": "64Mi"}},
        })
    }

    async fn create(&self, collection: &str, object: &Value) -> Result<Value, EgressError> {
        let created = pods::create(self.client, collection, object).await;
        created.map_err(EgressError::request(&format!("create a temporary {}", object.kind())))
    }

    async fn clean_up(client: &Client, task: &str) -> Result<usize, kubeclient::RequestError> {
        let selector = escape(&format!("{TASK_LABEL}={task}"));
        let namespaces = client.list(&format!("{NAMESPACES}?labelSelector={selector}")).await?;

        for namespace in &namespaces {
            if namespace.label(TASK_LABEL) == Some(task) && !namespace.is_deleting() {
                let path = format!("{NAMESPACES}/{}", escape(namespace.name()));
                pods::begin_deletion(client, &path, RETRY).await?;
            }
        }
        Ok(namespaces.len())
    }
}

fn client_name(index: usize) -> String {
    format!("client-{index}")
}

fn pod(name: &str, node: &str, container: Value) -> Value {
    value!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "labels": {TASK_LABEL: "isolation"}},
        "spec": {"nodeName": node, "tolerations": [{"operator": "Exists"}], "containers": [container]},
    })
}

fn test_policy() -> Value {
    let rule = value!({"to": [{"namespaceSelector": Value::map()}], "ports": [{"protocol": "TCP", "port": ALLOWED_PORT}]});

    value!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": TEST_POLICY},
        "spec": {"podSelector": Value::map(), "policyTypes": ["Egress"], "egress": [rule]},
    })
}
