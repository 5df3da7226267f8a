//! The local control plane, its users, and the pods that requests read and write.

use crate::client::{Call, Client, drain};
use crate::{CalibrationError, Result, Subject};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::Method;
use object::{Value, json, value};
use real_control_plane::LocalApiServer;
use std::cell::Cell;
use std::time::Duration;
use tokio::task::JoinSet;

pub(crate) const NAMESPACE: &str = "load";
const PODS: &str = "/api/v1/namespaces/load/pods";
pub(crate) const CONFIG_MAPS: &str = "/api/v1/namespaces/load/configmaps";
/// A tenth of the pods have each value of this label.
pub(crate) const LABEL: &str = "group";
pub(crate) const LABEL_VALUES: usize = 10;
/// The server's seats: a fifth of the default, because it has few cores.
pub(crate) const READS_MAX: u32 = 80;
pub(crate) const WRITES_MAX: u32 = 40;
/// The `timeout` of each request. It may wait in a queue for a quarter of that.
pub(crate) const TIMEOUT_S: u64 = 4;
/// How often the server counts its objects, for the seats of a list.
const COUNT_PERIOD: Duration = Duration::from_secs(1);
/// The group of all users, which may do everything.
const GROUP: &str = "calibration";

/// A user, with the group by which the default FlowSchemas assign its priority level.
#[derive(Clone, Copy, Debug)]
pub(crate) struct User {
    pub name: &'static str,
    pub group: &'static str,
}

pub(crate) const WORKLOAD_LOW: User =
    User { name: "system:serviceaccount:load:agent", group: "system:serviceaccounts" };
pub(crate) const WORKLOAD_HIGH: User =
    User { name: "system:serviceaccount:kube-system:controller", group: "system:serviceaccounts" };
pub(crate) const SYSTEM: User = User { name: "system:node:node-1", group: "system:nodes" };
pub(crate) const GLOBAL_DEFAULT: User = User { name: "developer", group: "developers" };
/// Its priority level runs one request at a time, and rejects the others.
pub(crate) const THROTTLED: User = User { name: "throttled", group: "developers" };

pub(crate) struct Cluster {
    server: LocalApiServer,
    admin: Client,
    pub pods: usize,
    /// The bytes of a pod's JSON.
    pub pod_bytes: usize,
    /// The number of the next get or patch.
    sequence: Cell<usize>,
}

impl Cluster {
    pub(crate) async fn start(subject: &Subject<'_>) -> Result<Self> {
        (subject.progress)("starting etcd and kube-apiserver");
        let users = [WORKLOAD_LOW, WORKLOAD_HIGH, SYSTEM, GLOBAL_DEFAULT, THROTTLED]
            .map(|it| (it.name, vec![it.group, GROUP]));
        let mut flags = vec![
            format!("--max-requests-inflight={READS_MAX}"),
            format!("--max-mutating-requests-inflight={WRITES_MAX}"),
            format!("--etcd-count-metric-poll-period={}s", COUNT_PERIOD.as_secs()),
            // client-go would open more connections instead.
            "--http2-max-streams-per-connection=10000".to_owned(),
        ];
        // Without snapshots, a list at an exact revision is read from etcd.
        flags.extend(
            (subject.version.minor() >= 34).then(|| "--feature-gates=ListFromCacheSnapshot=false".to_owned()),
        );
        let server = LocalApiServer::start(subject.binaries, &users, flags, subject.cores).await?;
        let admin = Client::connect(&server, None).await?;
        let cluster = Self { server, admin, pods: 0, pod_bytes: 0, sequence: Cell::new(0) };
        let binding = value!({
            "metadata": {"name": GROUP}, "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "Group", "name": GROUP}],
        });
        cluster.create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", &binding).await?;
        cluster.create("/api/v1/namespaces", &value!({"metadata": {"name": NAMESPACE}})).await?;
        cluster
            .create("/api/v1/namespaces/load/serviceaccounts", &value!({"metadata": {"name": "default"}}))
            .await?;
        Ok(cluster)
    }

    pub(crate) async fn connect(&self, user: User) -> Result<Client> {
        Client::connect(&self.server, Some(user.name)).await
    }

    async fn create(&self, path: &str, object: &Value) -> Result<String> {
        self.admin.text(&Call::new(Method::POST, path.to_owned(), Some(object))).await
    }

    /// Creates the priority level of [`THROTTLED`].
    pub(crate) async fn throttle(&self) -> Result<()> {
        let limited = value!({"nominalConcurrencyShares": 1, "borrowingLimitPercent": 0, "limitResponse": {"type": "Reject"}});
        let level =
            value!({"metadata": {"name": THROTTLED.name}, "spec": {"type": "Limited", "limited": limited}});
        let everything =
            value!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"]});
        let rule = value!({"subjects": [{"kind": "User", "user": {"name": THROTTLED.name}}], "resourceRules": [everything]});
        let schema = value!({
            "metadata": {"name": THROTTLED.name},
            "spec": {"priorityLevelConfiguration": {"name": THROTTLED.name}, "rules": [rule]},
        });
        self.create("/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations", &level).await?;
        self.create("/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas", &schema).await.map(drop)
    }

    /// Replaces all pods. Their size grows with the number of their environment variables.
    pub(crate) async fn fill(&mut self, pods: usize, variables: usize) -> Result<()> {
        self.admin.text(&Call::new(Method::DELETE, PODS.to_owned(), None)).await?;
        let create = async |number: usize| self.create(PODS, &pod(number, variables)).await.map(drop);
        stream::iter(0..pods).map(create).buffer_unordered(8).try_collect::<()>().await?;
        self.pods = pods;
        // The first patch of each pod adds a field manager.
        let patch = async |_| self.admin.text(&self.patch()).await.map(|text| text.len());
        let sizes: Vec<usize> = stream::iter(0..pods).map(patch).buffer_unordered(8).try_collect().await?;
        self.pod_bytes = sizes.iter().sum::<usize>() / pods;
        tokio::time::sleep(2 * COUNT_PERIOD).await;
        Ok(())
    }

    pub(crate) async fn add_config_maps(&self, count: u32) -> Result<()> {
        let create = async |number: u32| {
            let object = value!({"metadata": {"name": format!("map-{number}"), "labels": {LABEL: "0"}}});
            self.create(CONFIG_MAPS, &object).await.map(drop)
        };
        stream::iter(0..count).map(create).buffer_unordered(8).try_collect().await
    }

    fn next_pod(&self) -> String {
        let number = self.sequence.replace(self.sequence.get() + 1) % self.pods;
        format!("{PODS}/pod-{number}?timeout={TIMEOUT_S}s")
    }

    pub(crate) fn get(&self) -> Call {
        Call::get(self.next_pod())
    }

    pub(crate) fn patch(&self) -> Call {
        let patch =
            value!({"metadata": {"annotations": {"seaworthy.dev/load": self.sequence.get().to_string()}}});
        Call::new(Method::PATCH, self.next_pod(), Some(&patch))
    }

    pub(crate) fn list(query: &str) -> Call {
        Call::get(format!("{PODS}?timeout={TIMEOUT_S}s&{query}"))
    }

    /// Returns the current revision of etcd.
    pub(crate) async fn revision(&self) -> Result<String> {
        let list = self.admin.text(&Self::list("limit=1")).await?;
        Ok(json::parse(list.as_bytes()).unwrap_or_default()["metadata"]["resourceVersion"].str().to_owned())
    }

    /// Opens watches of all pods, each on its own connection. They end when the result is dropped.
    pub(crate) async fn watch(&self, count: usize) -> Result<JoinSet<Result<()>>> {
        let call = Call::get(format!("{PODS}?watch=true&resourceVersion={}", self.revision().await?));
        let mut watches = JoinSet::new();
        for _ in 0..count {
            let response = self.connect(WORKLOAD_LOW).await?.open(&call).await?;
            if !response.status().is_success() {
                return Err(call.failed(response.status().as_u16(), "the watch did not start"));
            }
            watches.spawn(drain(response));
        }
        Ok(watches)
    }

    /// Returns the CPU time that the API server has used, in seconds.
    pub(crate) async fn cpu_seconds(&self) -> Result<f64> {
        let metrics = self.admin.text(&Call::get("/metrics".to_owned())).await?;
        let value = metrics.lines().find_map(|line| line.strip_prefix("process_cpu_seconds_total "));
        value.and_then(|value| value.parse().ok()).ok_or(CalibrationError::NoCpuMetric)
    }
}

pub(crate) fn pod(number: usize, variables: usize) -> Value {
    let variable = |at: usize| value!({"name": format!("SETTING_{at}"), "value": format!("https://service-{at}.example/v1")});
    let container = value!({
        "name": "app", "image": "registry.example/app:1", "env": (0..variables).map(variable).collect::<Value>(),
    });
    value!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": format!("pod-{number}"), "namespace": NAMESPACE, "labels": {LABEL: (number % LABEL_VALUES).to_string()}},
        "spec": {"containers": [container]},
    })
}
