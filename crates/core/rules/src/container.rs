//! The containers of a pod, each with its status and its role.

use object::{ObjectExt, Time, Value};

use crate::age::created_at;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ContainerRole {
    /// Runs once before the others.
    Init,
    /// An init container that keeps running: `restartPolicy: Always` (KEP-753).
    Sidecar,
    /// Runs as long as the pod.
    Main,
}

#[derive(Clone, Copy)]
pub(crate) struct Container<'a> {
    pub(crate) name: &'a str,
    pub(crate) role: ContainerRole,
    pub(crate) spec: &'a Value,
    pub(crate) status: &'a Value,
    /// `initContainerStatuses` or `containerStatuses`.
    list: &'static str,
    index: usize,
    /// `initContainers` or `containers`.
    spec_list: &'static str,
    spec_index: usize,
}

impl<'a> Container<'a> {
    /// Returns the JSON pointer of a status field.
    pub(crate) fn pointer(&self, field: &str) -> String {
        format!("/status/{}/{}/{field}", self.list, self.index)
    }

    /// Returns the JSON pointer of a spec field.
    pub(crate) fn spec_pointer(&self, field: &str) -> String {
        format!("/spec/{}/{}/{field}", self.spec_list, self.spec_index)
    }

    pub(crate) fn noun(&self) -> &'static str {
        match self.role {
            ContainerRole::Init => "init container",
            ContainerRole::Sidecar => "sidecar",
            ContainerRole::Main => "container",
        }
    }

    pub(crate) fn waiting(&self) -> &'a Value {
        &self.status["state"]["waiting"]
    }

    pub(crate) fn waiting_reason(&self) -> &'a str {
        self.waiting()["reason"].str()
    }

    pub(crate) fn running_since(&self) -> Option<Time> {
        self.status["state"]["running"]["startedAt"].as_time()
    }

    pub(crate) fn is_running(&self) -> bool {
        !self.status["state"]["running"].is_null()
    }

    pub(crate) fn restarts(&self) -> u64 {
        u64::try_from(self.status["restartCount"].int()).unwrap_or(0)
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.status["ready"].bool()
    }

    /// Returns the most recent termination, from `state` or `lastState`, with its JSON pointer.
    pub(crate) fn last_end(&self) -> Option<(&'a Value, String)> {
        let ends = ["state", "lastState"].map(|field| (field, &self.status[field]["terminated"]));
        let (field, end) = ends.into_iter().find(|(_, end)| !end.is_null())?;
        Some((end, self.pointer(&format!("{field}/terminated"))))
    }

    /// Returns the container's own restart policy, or else the pod's (KEP-5307, on by default since 1.35).
    pub(crate) fn restart_policy(&self, pod: &'a Value) -> &'a str {
        self.spec["restartPolicy"].as_str().or(pod["spec"]["restartPolicy"].as_str()).unwrap_or("Always")
    }

    /// Returns whether the container completed and will not restart.
    pub(crate) fn is_done(&self, pod: &Value) -> bool {
        let ended = &self.status["state"]["terminated"];
        let succeeded = !ended.is_null() && ended["exitCode"].int() == 0;
        match self.role {
            ContainerRole::Sidecar => false,
            ContainerRole::Init => succeeded,
            ContainerRole::Main => succeeded && matches!(self.restart_policy(pod), "Never" | "OnFailure"),
        }
    }
}

/// The container names of proxies and agents that do not exit by themselves.
pub(crate) const SIDECARS: [&str; 20] = [
    "alloydb-auth-proxy",
    "cloud-sql-proxy",
    "cloudsql-proxy",
    "consul-dataplane",
    "daprd",
    "datadog-agent",
    "envoy",
    "envoy-sidecar",
    "filebeat",
    "fluent-bit",
    "fluentd",
    "istio-proxy",
    "jaeger-agent",
    "kuma-sidecar",
    "linkerd-proxy",
    "otc-container",
    "otel-collector",
    "pgbouncer",
    "vault-agent",
    "xray-daemon",
];

/// Returns a pod's containers in start order, without ephemeral containers.
pub(crate) fn containers(pod: &Value) -> Vec<Container<'_>> {
    let lists = [("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")];
    let mut all = Vec::new();
    for (specs, list) in lists {
        let statuses = pod["status"][list].items();
        for (spec_index, spec) in pod["spec"][specs].items().iter().enumerate() {
            let name = spec["name"].str();
            let Some(index) = statuses.iter().position(|status| status["name"] == name) else { continue };
            let role = match (specs, spec["restartPolicy"].str()) {
                ("containers", _) => ContainerRole::Main,
                (_, "Always") => ContainerRole::Sidecar,
                _ => ContainerRole::Init,
            };
            let status = &statuses[index];
            all.push(Container { name, role, spec, status, list, index, spec_list: specs, spec_index });
        }
    }
    all
}

/// Returns since when the pod is not Ready, if it is not and a timestamp says so.
pub(crate) fn unready_since(pod: &Value) -> Option<Time> {
    let ready = pod.condition("Ready");
    if ready["status"] == "True" {
        return None;
    }
    ready["lastTransitionTime"].as_time().or_else(|| created_at(pod))
}

/// Formats the exit code and the reason of a `terminated` state: `code 1 (Error)`.
pub(crate) fn exit_status(terminated: &Value) -> String {
    format!("code {} ({})", terminated["exitCode"].int(), terminated["reason"].as_str().unwrap_or("Error"))
}

/// Returns the spec of the container that `kubectl logs` would choose, if it is no well-known sidecar.
pub(crate) fn primary(pod: &Value) -> &Value {
    let all = pod["spec"]["containers"].items();
    let default = pod.annotation("kubectl.kubernetes.io/default-container");

    let named = all.iter().find(|container| container["name"].as_str() == default);
    let first = || all.iter().find(|container| !SIDECARS.contains(&container["name"].str()));
    named.or_else(first).or(all.first()).unwrap_or(&Value::Null)
}

/// Returns the last part of an image's repository: `nginx` for `docker.io/library/nginx:1.27`.
pub(crate) fn image_name(container: &Value) -> &str {
    let name = container["image"].str().rsplit('/').next().unwrap_or_default();
    name.split([':', '@']).next().unwrap_or_default()
}

/// Returns the seconds until a probe's first attempt and until its final failure (`core/v1.Probe` has the
/// defaults).
pub(crate) fn probe_times(probe: &Value) -> (i64, i64) {
    let or = |field: &str, default| probe[field].as_i64().filter(|seconds| *seconds > 0).unwrap_or(default);
    let first = or("initialDelaySeconds", 0);
    (first, first.saturating_add(or("periodSeconds", 10).saturating_mul(or("failureThreshold", 3) - 1)))
}
