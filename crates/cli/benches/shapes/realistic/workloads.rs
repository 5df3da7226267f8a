//! Deployments, StatefulSets and DaemonSets, with their Services and PDBs.

use super::infrastructure::claim_spec;
use super::pods::{appended, template};
use super::{App, CREATED, Cluster, HOST_LABEL, ZONE_LABEL, digits, integer, node_name, owned_by, zone_of};
use object::{ObjectExt, Value, value};

/// The default of the EndpointSlice controller.
const ENDPOINTS_PER_SLICE: usize = 100;
/// Larger workloads only prefer to have their pods on different nodes.
const REQUIRED_ANTI_AFFINITY_REPLICAS_MAX: usize = 6;
const REVISION: &str = "deployment.kubernetes.io/revision";

impl Cluster<'_> {
    pub(super) fn deployment(&mut self, app: &App<'_>) {
        let template = spread(app, template(app));
        let deployment = self.rolled_out_deployment(app, &template, "2");
        let previous = template.clone().with(&["metadata", "annotations", "checksum/config"], "previous");
        self.replica_set(app, &deployment, previous, "1", 0);
        let set = self.replica_set(app, &deployment, template, "2", app.replicas);
        let mut pods = Vec::new();
        for replica in 0..app.replicas {
            let node = self.place(app, replica);
            let name = format!("{}-{replica:05x}", set.name());
            pods.push((self.pod(&set, &set["spec"]["template"], &name, node), node));
        }
        self.surroundings(app, &pods);
    }

    pub(super) fn rolled_out_deployment(&mut self, app: &App<'_>, template: &Value, revision: &str) -> Value {
        let replicas = integer(app.replicas);
        let condition = |kind: &str, reason: &str| value!({"type": kind, "status": "True", "reason": reason, "lastUpdateTime": CREATED, "lastTransitionTime": CREATED});
        let conditions = value!([
            condition("Available", "MinimumReplicasAvailable"),
            condition("Progressing", "NewReplicaSetAvailable")
        ]);
        let strategy =
            value!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}});

        self.add(
            replicated(app, "Deployment", app.name, template, replicas)
                .with(&["metadata", "annotations", REVISION], revision)
                .with(&["spec", "strategy"], strategy)
                .with(&["spec", "progressDeadlineSeconds"], 600)
                .with(&["spec", "revisionHistoryLimit"], 10)
                .with(&["status", "updatedReplicas"], replicas)
                .with(&["status", "conditions"], conditions),
        )
    }

    pub(super) fn replica_set(
        &mut self,
        app: &App<'_>,
        owner: &Value,
        template: Value,
        revision: &str,
        replicas: usize,
    ) -> Value {
        let hash = &digits(self.objects)[..10];
        let template = template.with(&["metadata", "labels", "pod-template-hash"], hash);
        let annotations = value!({
            "deployment.kubernetes.io/desired-replicas": app.replicas.to_string(),
            "deployment.kubernetes.io/max-replicas": (app.replicas + app.replicas.div_ceil(4)).to_string(),
        });
        let set =
            replicated(app, "ReplicaSet", &format!("{}-{hash}", app.name), &template, integer(replicas))
                .with(&["metadata", "labels", "pod-template-hash"], hash)
                .with(&["metadata", "annotations"], annotations.with(&[REVISION], revision))
                .with(&["spec", "selector", "matchLabels", "pod-template-hash"], hash)
                .with(&["status", "fullyLabeledReplicas"], integer(replicas));
        self.add(owned_by(owner, set))
    }

    pub(super) fn stateful_set(&mut self, app: &App<'_>) {
        let template = spread(app, template(app));
        let replicas = integer(app.replicas);
        let hash = &digits(self.objects)[..10];
        let revision = format!("{}-{hash}", app.name);

        let claim = value!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": claim_spec()});
        let set = self.add(
            replicated(app, "StatefulSet", app.name, &template, replicas)
                .with(&["spec", "serviceName"], app.name)
                .with(&["spec", "podManagementPolicy"], "OrderedReady")
                .with(
                    &["spec", "updateStrategy"],
                    value!({"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}),
                )
                .with(&["spec", "volumeClaimTemplates"], value!([claim]))
                .with(&["status", "currentReplicas"], replicas)
                .with(&["status", "updatedReplicas"], replicas)
                .with(&["status", "currentRevision"], revision.as_str())
                .with(&["status", "updateRevision"], revision.as_str()),
        );
        self.revision(app, &set, "controller.kubernetes.io/hash", hash);

        let mut pods = Vec::new();
        for replica in 0..app.replicas {
            let node = self.place(app, replica);
            let name = format!("{}-{replica}", app.name);
            let claim = format!("data-{name}");
            self.volume(app, &claim, node);
            let volume = value!({"name": "data", "persistentVolumeClaim": {"claimName": claim}});
            let template = template
                .clone()
                .with(&["spec"], appended(template["spec"].clone(), "volumes", [volume]))
                .with(&["spec", "hostname"], name.as_str())
                .with(&["spec", "subdomain"], app.name)
                .with(&["metadata", "labels", "controller-revision-hash"], revision.as_str())
                .with(&["metadata", "labels", "statefulset.kubernetes.io/pod-name"], name.as_str())
                .with(&["metadata", "labels", "apps.kubernetes.io/pod-index"], replica.to_string());
            pods.push((self.pod(&set, &template, &name, node), node));
        }

        self.surroundings(app, &pods);
    }

    pub(super) fn daemon_set(&mut self, name: &str) {
        let app = &App { namespace: "kube-system", name, number: 1, replicas: self.pods_on.len() };
        let template = template(app).with(&["spec", "tolerations"], value!([{"operator": "Exists"}]));
        let nodes = integer(app.replicas);
        let spec = value!({
            "selector": {"matchLabels": app.selector()}, "template": template.clone(), "revisionHistoryLimit": 10,
            "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}},
        });
        let status = value!({
            "observedGeneration": 1, "desiredNumberScheduled": nodes, "currentNumberScheduled": nodes, "numberReady": nodes,
            "updatedNumberScheduled": nodes, "numberAvailable": nodes, "numberMisscheduled": 0,
        });
        let set = self.add(
            app.object("apps/v1", "DaemonSet", name)
                .with(&["metadata", "annotations", "deprecated.daemonset.template.generation"], "1")
                .with(&["spec"], spec)
                .with(&["status"], status),
        );
        let hash = &digits(self.objects)[..10];
        self.revision(app, &set, "controller-revision-hash", hash);
        let template = template
            .with(&["metadata", "labels", "controller-revision-hash"], hash)
            .with(&["metadata", "labels", "pod-template-generation"], "1");
        for node in 0..app.replicas {
            let term = value!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node_name(node)]}]});
            let affinity =
                value!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}});
            let template = template.clone().with(&["spec", "affinity", "nodeAffinity"], affinity);
            self.pod(&set, &template, &format!("{name}-{node:05x}"), node);
        }
        self.configuration(app);
    }

    fn revision(&mut self, app: &App<'_>, owner: &Value, label: &str, hash: &str) {
        let revision = app
            .object("apps/v1", "ControllerRevision", &format!("{}-{hash}", app.name))
            .with(&["metadata", "labels", label], hash)
            .with(
                &["data", "spec", "template"],
                owner["spec"]["template"].clone().with(&["$patch"], "replace"),
            )
            .with(&["revision"], 1);
        self.add(owned_by(owner, revision));
    }

    fn configuration(&mut self, app: &App<'_>) {
        self.add(app.object("v1", "ServiceAccount", app.name));
        let text = format!("upstream: {}\n", digits(app.number)).repeat(30);
        self.add(app.object("v1", "ConfigMap", app.name).with(&["data", "config.yaml"], text));
    }

    /// Adds the objects that accompany a workload. Each pod comes with its node.
    fn surroundings(&mut self, app: &App<'_>, pods: &[(Value, usize)]) {
        self.configuration(app);
        self.custom_resources(app);
        self.service(app, pods);
        let all = integer(app.replicas);
        let unavailable = integer(app.replicas.div_ceil(10));
        let condition = value!({
            "type": "DisruptionAllowed", "status": "True", "reason": "SufficientPods", "message": "",
            "observedGeneration": 1, "lastTransitionTime": CREATED,
        });
        let status = value!({
            "observedGeneration": 1, "expectedPods": all, "currentHealthy": all, "desiredHealthy": all - unavailable,
            "disruptionsAllowed": unavailable, "conditions": [condition],
        });
        self.add(
            app.object("policy/v1", "PodDisruptionBudget", app.name)
                .with(
                    &["spec"],
                    value!({"maxUnavailable": "10%", "selector": {"matchLabels": app.selector()}}),
                )
                .with(&["status"], status),
        );
    }

    pub(super) fn service(&mut self, app: &App<'_>, pods: &[(Value, usize)]) {
        let address = format!("10.96.{}.{}", app.number / 250 + 1, app.number % 250 + 1);
        let spec = value!({
            "type": "ClusterIP", "clusterIP": address.as_str(), "clusterIPs": [address], "selector": app.selector(),
            "ports": [{"name": "http", "port": 80, "protocol": "TCP", "targetPort": "http"}],
            "ipFamilies": ["IPv4"], "ipFamilyPolicy": "SingleStack", "internalTrafficPolicy": "Cluster", "sessionAffinity": "None",
        });
        let service = self.add(app.object("v1", "Service", app.name).with(&["spec"], spec));
        let endpoint = |(pod, node): &(Value, usize)| {
            value!({
                "addresses": [pod["status"]["podIP"].clone()], "nodeName": node_name(*node), "zone": zone_of(*node),
                "conditions": {"ready": true, "serving": true, "terminating": false},
                "targetRef": {"kind": "Pod", "namespace": app.namespace, "name": pod.name(), "uid": pod["metadata"]["uid"].clone()},
            })
        };
        for (number, pods) in pods.chunks(ENDPOINTS_PER_SLICE).enumerate() {
            let slice = app
                .object("discovery.k8s.io/v1", "EndpointSlice", &format!("{}-{number:05x}", app.name))
                .with(&["metadata", "labels", "kubernetes.io/service-name"], app.name)
                .with(
                    &["metadata", "labels", "endpointslice.kubernetes.io/managed-by"],
                    "endpointslice-controller.k8s.io",
                )
                .with(&["addressType"], "IPv4")
                .with(&["ports"], value!([{"name": "http", "port": 8080, "protocol": "TCP"}]))
                .with(&["endpoints"], pods.iter().map(endpoint).collect::<Value>());
            self.add(owned_by(&service, slice));
        }
    }
}

/// Returns a workload whose replicas are all available.
fn replicated(app: &App<'_>, kind: &str, name: &str, template: &Value, replicas: i64) -> Value {
    let spec = value!({"replicas": replicas, "selector": {"matchLabels": app.selector()}, "template": template.clone()});
    let status = value!({"observedGeneration": 1, "replicas": replicas, "readyReplicas": replicas, "availableReplicas": replicas});
    app.object("apps/v1", kind, name).with(&["spec"], spec).with(&["status"], status)
}

/// Keeps the pods of a workload apart: half of the workloads by topology spread, and half by anti-affinity.
fn spread(app: &App<'_>, template: Value) -> Value {
    let selector = value!({"matchLabels": app.selector()});
    if app.number.is_multiple_of(2) {
        let constraint = |key: &str, otherwise: &str| value!({"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": otherwise, "labelSelector": selector.clone()});
        let constraints =
            value!([constraint(ZONE_LABEL, "DoNotSchedule"), constraint(HOST_LABEL, "ScheduleAnyway")]);
        return template.with(&["spec", "topologySpreadConstraints"], constraints);
    }
    let term = value!({"topologyKey": HOST_LABEL, "labelSelector": selector});
    let rule = if app.replicas <= REQUIRED_ANTI_AFFINITY_REPLICAS_MAX {
        value!({"requiredDuringSchedulingIgnoredDuringExecution": [term]})
    } else {
        value!({"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "podAffinityTerm": term}]})
    };
    template.with(&["spec", "affinity", "podAntiAffinity"], rule)
}
