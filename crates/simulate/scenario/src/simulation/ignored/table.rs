//! The input that the simulator accepts and does not act on. `docs/DIVERGENCE.md` gives the background.

use super::{Entry, Input, Unless, unmatched};
use Input::{
    CustomResources, Field, Gates, InitialObjectsOfPolicies, Kinds, Missing, Patched, Setting, Unmatched,
};
use Unless::{Account, Capacity, Controller, Holds, NoKubelets, Operator, Real, StandIns};
use controlplane::Component::{ControllerManager, Scheduler};

const fn entry(input: Input, unless: &'static [Unless], reason: &'static str) -> Entry {
    Entry { input, unless, reason }
}

const NO_DRA: &str = "the simulated scheduler does not allocate devices through DRA";
const NO_GROUPS: &str = "the simulated scheduler does not schedule pods as a group";
const NO_CONTROLLER: &str = "its controller is not simulated";
const TURNED_OFF: &str = "`topology` turns its controller off";
const STARTS_ANYWAY: &str = "it is not in the scenario, but a simulated kubelet starts the pod without it";

#[rustfmt::skip]
pub(super) const TABLE: &[Entry] = &[
    // Kinds that no simulated component acts on.
    entry(CustomResources, &[Operator, StandIns], "no controller for it runs; add one under `topology.components`"),
    entry(Kinds(&["NetworkPolicy"]), &[], "the simulated network does not enforce NetworkPolicies"),
    entry(Kinds(&["Ingress"]), &[Operator], "no ingress controller runs"),
    entry(Kinds(&["APIService"]), &[], "the simulated API server forwards no requests to an aggregated API"),
    entry(Kinds(&["FlowSchema", "PriorityLevelConfiguration"]),
        &[Holds(|it| it.topology.capacity.as_ref().is_some_and(|it| it.server.priority_and_fairness))],
        "Priority and Fairness needs the capacity model, `topology.costs.apiserver`"),
    entry(Kinds(&["RoleBinding", "ClusterRoleBinding"]), &[Account], "RBAC applies only to a component that has an `account`"),
    entry(Kinds(&["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"]), &[Operator],
        "no program serves its webhooks, so only whether they are reachable is simulated"),
    entry(Kinds(&["MutatingAdmissionPolicyBinding"]), &[Unless::SecondEdition],
        "the run key is from a release that did not apply MutatingAdmissionPolicies"),
    entry(InitialObjectsOfPolicies, &[StandIns, Holds(|it| it.start_time.is_some())],
        "a MutatingAdmissionPolicy does not change what is under `objects`; create it in a step"),
    entry(Kinds(&["DeviceClass", "DeviceTaintRule", "ResourceClaim", "ResourceClaimTemplate", "ResourceSlice"]),
        &[Real(Scheduler), Real(ControllerManager)], NO_DRA),
    entry(Kinds(&["CompositePodGroup", "PodGroup", "Workload"]), &[Real(Scheduler)], NO_GROUPS),
    entry(Kinds(&["CertificateSigningRequest", "PodCertificateRequest"]), &[Operator], "no signer runs"),
    entry(Kinds(&["EvictionRequest", "LeaseCandidate", "ResourcePoolStatusRequest", "StorageVersionMigration"]),
        &[Real(ControllerManager)], NO_CONTROLLER),
    entry(Kinds(&["IPAddress", "ServiceCIDR"]), &[], "the addresses of Services come from one fixed range"),
    entry(Kinds(&["Endpoints"]), &[Real(ControllerManager), StandIns], "it is not mirrored into an EndpointSlice"),
    entry(Kinds(&["VolumeAttributesClass"]), &[Operator], "the simulated storage driver does not modify volumes"),

    // Kinds whose controller the scenario turns off.
    entry(Kinds(&["CronJob"]), &[Controller("cronjob-controller")], TURNED_OFF),
    entry(Kinds(&["DaemonSet"]), &[Controller("daemonset-controller")], TURNED_OFF),
    entry(Kinds(&["Deployment"]), &[Controller("deployment-controller")], TURNED_OFF),
    entry(Kinds(&["HorizontalPodAutoscaler"]), &[Controller("horizontal-pod-autoscaler-controller")], TURNED_OFF),
    entry(Kinds(&["Job"]), &[Controller("job-controller")], TURNED_OFF),
    entry(Kinds(&["PodDisruptionBudget"]), &[Controller("disruption-controller")], TURNED_OFF),
    entry(Kinds(&["ReplicaSet"]), &[Controller("replicaset-controller")], TURNED_OFF),
    entry(Kinds(&["ReplicationController"]), &[Controller("replicationcontroller-controller")], TURNED_OFF),
    entry(Kinds(&["ResourceQuota"]), &[Controller("resourcequota-controller")], TURNED_OFF),
    entry(Kinds(&["StatefulSet"]), &[Controller("statefulset-controller")], TURNED_OFF),

    // Fields of pods and pod templates.
    entry(Field("Pod", "spec.schedulerName!=default-scheduler"), &[Operator, StandIns], "no scheduler of that name runs"),
    entry(Field("Pod", "spec.resourceClaims"), &[Real(Scheduler), Real(ControllerManager)], NO_DRA),
    entry(Field("Pod", "spec.schedulingGroup|workloadRef"), &[Real(Scheduler)], NO_GROUPS),
    entry(Field("Pod", "spec.volumes.*.ephemeral"), &[Real(ControllerManager), StandIns],
        "no simulated controller creates the PVC of an ephemeral volume"),
    entry(Field("Pod", "spec.containers|initContainers.*.startupProbe"), &[NoKubelets],
        "simulated kubelets run no startup probes; set `readyAfter` under `behaviours`"),
    entry(Field("Pod", "spec.containers|initContainers.*.lifecycle.postStart"), &[NoKubelets],
        "simulated kubelets run no postStart hooks"),
    entry(Field("Pod", "spec.containers|initContainers.*.lifecycle.preStop.httpGet"), &[NoKubelets],
        "a preStop hook that sends a request takes no time; set `stopsAfter` under `behaviours`"),
    entry(Field("Pod", "spec.containers|initContainers.*.restartPolicyRules"), &[NoKubelets],
        "simulated kubelets restart containers by the pod's restartPolicy"),
    entry(Patched("Pod", "spec.containers.*.resources"), &[NoKubelets], "simulated kubelets do not resize running containers"),
    entry(Patched("Pod", "spec.containers.*.image"), &[NoKubelets], "simulated kubelets do not restart a container whose image changes"),
    entry(Missing("ConfigMap", &[
            "spec.volumes.*.configMap", "spec.volumes.*.projected.sources.*.configMap",
            "spec.containers|initContainers.*.envFrom.*.configMapRef",
            "spec.containers|initContainers.*.env.*.valueFrom.configMapKeyRef",
        ]), &[NoKubelets, Operator, StandIns], STARTS_ANYWAY),
    entry(Missing("Secret", &[
            "spec.volumes.*.secret", "spec.volumes.*.projected.sources.*.secret",
            "spec.containers|initContainers.*.envFrom.*.secretRef",
            "spec.containers|initContainers.*.env.*.valueFrom.secretKeyRef",
        ]), &[NoKubelets, Operator, StandIns], STARTS_ANYWAY),

    // Fields of other kinds.
    entry(Field("CustomResourceDefinition", "spec.conversion.strategy=Webhook"), &[Operator, Holds(has_conversion_cost)],
        "no program serves its conversion webhook"),
    entry(Field("HorizontalPodAutoscaler", "spec.metrics.*.external|object"), &[StandIns],
        "only the metrics of pods and containers are simulated"),
    entry(Field("PersistentVolume", "spec.persistentVolumeReclaimPolicy=Recycle"), &[], "recycling always fails"),
    entry(Field("PersistentVolumeClaim", "spec.dataSource|dataSourceRef"), &[Operator],
        "the simulated provisioner does not wait for a snapshot or a clone"),
    entry(Patched("PersistentVolumeClaim", "spec.resources.requests.storage"), &[Operator, Holds(|it| it.topology.volume_expansion)],
        "volumes are expanded only with `topology.volumeExpansion`"),
    entry(Field("Secret", "type=kubernetes.io/service-account-token"), &[], "no simulated controller adds the token"),
    entry(Field("Service", "spec.type=LoadBalancer"), &[Operator, StandIns], "no cloud provider gives it an address"),
    entry(Field("Service", "spec.trafficDistribution"), &[Real(ControllerManager)], "simulated EndpointSlices have no hints"),

    // Names that match nothing.
    entry(Unmatched(unmatched::fields), &[], "this Kubernetes version has no such field"),
    entry(Unmatched(unmatched::behaviours), &[NoKubelets, Operator, StandIns, Unless::Kind("MutatingAdmissionPolicy")],
        "it selects no container of the scenario"),
    entry(Unmatched(unmatched::namespaces), &[Operator], "the scenario has no such namespace"),
    entry(Unmatched(unmatched::resources), &[Operator], "no resource has that name; write it as in pods or deployments.apps"),
    entry(Unmatched(unmatched::counters), &[Operator, Real(ControllerManager), Real(Scheduler)],
        "no simulated component has that counter"),

    // Feature gates.
    entry(Gates(controlplane::is_capacity_gate), &[Capacity], "it has an effect only in the capacity model, `topology.costs.apiserver`"),
    entry(Gates(|name| name == "AtomicFIFO"), &[Real(ControllerManager), Real(Scheduler)], "only real components have it"),
    entry(Gates(|name| name == "ConcurrentWatchObjectDecode"), &[Holds(has_conversion_cost)],
        "it has an effect only with `topology.costs.conversion`"),
    entry(Gates(|name| name.contains("DaemonSet")), &[Controller("daemonset-controller")], TURNED_OFF),
    entry(Gates(|name| name.contains("Job")), &[Controller("job-controller")], TURNED_OFF),
    entry(Gates(|name| name.contains("Namespace")), &[Controller("namespace-controller")], TURNED_OFF),
    entry(Gates(|name| name.contains("NodeController")), &[Controller("node-lifecycle-controller")], TURNED_OFF),
    entry(Gates(|name| name.contains("ReplicaSet")), &[Controller("replicaset-controller")], TURNED_OFF),
    entry(Gates(|name| name.contains("StatefulSet")), &[Controller("statefulset-controller")], TURNED_OFF),

    // Other settings.
    entry(Setting("behaviours", |it| !it.behaviours.is_empty() && !it.topology.kubelets), &[], "no kubelets run"),
    entry(Setting("topology.nodes", |it| !it.topology.nodes.is_empty() && !it.topology.kubelets), &[],
        "no kubelets run, so the Nodes are never created"),
    entry(Setting("topology.staleRetry", |it| it.topology.stale_retry.is_some() && super::is_real(it, ControllerManager)), &[],
        "it applies only to simulated controllers"),
    entry(Setting("topology.costs.conversion", has_conversion_cost), &[Unless::Kind("CustomResourceDefinition")],
        "the scenario has no custom resources"),
    entry(Input::ClientsWithoutBackground, &[],
        "it selects no background object; set `namespaces` or `labels` under `topology.costs.objects`"),
    entry(Setting("the other watches of kubelets", |it| it.topology.capacity.is_some() && !it.topology.nodes.is_empty()),
        &[NoKubelets, Holds(|it| it.topology.nodes_rest)],
        "real kubelets also watch their Node, Services, Secrets and ConfigMaps"),
];

fn has_conversion_cost(scenario: &crate::Scenario) -> bool {
    scenario.topology.costs.is_some_and(|costs| !costs.conversion.is_zero())
}
