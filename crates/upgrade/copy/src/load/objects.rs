//! Decides which objects of a copy are loaded, in which order, and which of their fields are removed.

use object::{GroupResource, Key, ObjectExt, Value};
use view::View;
use view::cron_job::{NOT_SUSPENDED, ORIGINAL_SETTING};

/// The phases in which objects are created, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CreationPhase {
    Crds,
    Namespaces,
    /// Objects that others reference: classes, roles, ServiceAccounts, ConfigMaps and Secrets.
    Configuration,
    Claims,
    Pods,
    /// ReplicaSets and ControllerRevisions.
    Sets,
    Workloads,
    Others,
    /// LimitRanges and ResourceQuotas, which could reject objects of earlier phases.
    Limits,
    /// Webhook configurations and APIServices, which call a Service.
    Webhooks,
}

impl CreationPhase {
    /// Returns the progress message of the phase.
    pub(super) fn description(self) -> &'static str {
        match self {
            Self::Crds => "CRDs",
            Self::Namespaces => "namespaces",
            Self::Configuration => "configuration and RBAC objects",
            Self::Claims => "PVCs",
            Self::Pods => "pods",
            Self::Sets | Self::Workloads => "workloads",
            Self::Others => "other objects",
            Self::Limits => "LimitRanges and ResourceQuotas",
            Self::Webhooks => "webhooks and APIServices",
        }
    }
}

/// The phase of each resource that is not in [`CreationPhase::Others`].
const PHASES: &[(&str, CreationPhase)] = &[
    ("customresourcedefinitions.apiextensions.k8s.io", CreationPhase::Crds),
    ("namespaces", CreationPhase::Namespaces),
    ("clusterroles.rbac.authorization.k8s.io", CreationPhase::Configuration),
    ("configmaps", CreationPhase::Configuration),
    ("ingressclasses.networking.k8s.io", CreationPhase::Configuration),
    ("priorityclasses.scheduling.k8s.io", CreationPhase::Configuration),
    ("roles.rbac.authorization.k8s.io", CreationPhase::Configuration),
    ("runtimeclasses.node.k8s.io", CreationPhase::Configuration),
    ("secrets", CreationPhase::Configuration),
    ("serviceaccounts", CreationPhase::Configuration),
    ("storageclasses.storage.k8s.io", CreationPhase::Configuration),
    ("persistentvolumeclaims", CreationPhase::Claims),
    ("pods", CreationPhase::Pods),
    ("controllerrevisions.apps", CreationPhase::Sets),
    ("replicasets.apps", CreationPhase::Sets),
    ("daemonsets.apps", CreationPhase::Workloads),
    ("deployments.apps", CreationPhase::Workloads),
    ("statefulsets.apps", CreationPhase::Workloads),
    ("limitranges", CreationPhase::Limits),
    ("resourcequotas", CreationPhase::Limits),
    ("apiservices.apiregistration.k8s.io", CreationPhase::Webhooks),
    ("mutatingwebhookconfigurations.admissionregistration.k8s.io", CreationPhase::Webhooks),
    ("validatingwebhookconfigurations.admissionregistration.k8s.io", CreationPhase::Webhooks),
];

/// Resources that are specific to one cluster, each with the reason why it is skipped.
const SKIPPED: &[(&str, &str)] = &[
    ("certificatesigningrequests.certificates.k8s.io", "CSRs and bootstrap tokens"),
    ("csinodes.storage.k8s.io", "Nodes and per-node objects"),
    ("csistoragecapacities.storage.k8s.io", "Nodes and per-node objects"),
    ("endpoints", "objects that controllers recreate"),
    ("endpointslices.discovery.k8s.io", "objects that controllers recreate"),
    ("events", "Events"),
    ("ipaddresses.networking.k8s.io", "objects that controllers recreate"),
    ("leases.coordination.k8s.io", "objects that controllers recreate"),
    ("nodes", "Nodes and per-node objects"),
    ("persistentvolumes", "volumes of the source cluster"),
    ("resourceslices.resource.k8s.io", "Nodes and per-node objects"),
    ("servicecidrs.networking.k8s.io", "ServiceCIDRs"),
    ("servicenetworkendpointgroups.networking.gke.io", "load balancers of the source cluster"),
    ("targetgroupbindings.eks.amazonaws.com", "load balancers of the source cluster"),
    ("targetgroupbindings.elbv2.k8s.aws", "load balancers of the source cluster"),
    ("volumeattachments.storage.k8s.io", "volumes of the source cluster"),
    ("volumesnapshotcontents.snapshot.storage.k8s.io", "volumes of the source cluster"),
];

/// Prefixes of the annotations by which an object would use the DNS names, cloud roles, load balancers or addresses of the cluster
/// that was copied.
const EXTERNAL: &[&str] = &[
    "alb.ingress.kubernetes.io/",
    "appgw.ingress.kubernetes.io/",
    "azure.workload.identity/",
    "cloud.google.com/",
    "eks.amazonaws.com/",
    "external-dns.alpha.kubernetes.io/",
    "external-dns.kubernetes.io/",
    "iam.amazonaws.com/",
    "iam.gke.io/",
    "ingress.gcp.kubernetes.io/",
    "ingress.kubernetes.io/backends",
    "ingress.kubernetes.io/forwarding-rule",
    "ingress.kubernetes.io/https-",
    "ingress.kubernetes.io/ssl-cert",
    "ingress.kubernetes.io/static-ip",
    "ingress.kubernetes.io/target-proxy",
    "ingress.kubernetes.io/url-map",
    "io.cilium/lb-ipam-",
    "kube-vip.io/",
    "kubernetes.digitalocean.com/",
    "kubernetes.io/elb.",
    "kubernetes.io/ingress.global-static-ip-name",
    "kubernetes.io/ingress.regional-static-ip-name",
    "lbipam.cilium.io/",
    "load-balancer.hetzner.cloud/",
    "loadbalancer.openstack.org/",
    "metallb.io/",
    "metallb.universe.tf/",
    "networking.gke.io/",
    "oci-network-load-balancer.oraclecloud.com/",
    "oci.oraclecloud.com/",
    "pv.kubernetes.io/",
    "service.beta.kubernetes.io/",
];
/// Annotations that tools write, and that have no meaning in another cluster.
const CLUSTER_SPECIFIC: [&str; 5] = [
    super::volumes::STATE_ANNOTATION,
    "volume.kubernetes.io/selected-node",
    "volume.kubernetes.io/storage-provisioner",
    "volume.beta.kubernetes.io/storage-provisioner",
    "kubectl.kubernetes.io/last-applied-configuration",
];

/// Returns whether a copy was taken from the cluster that has this namespace `kube-system`.
pub(super) fn is_taken_from(copy: &View, live: &Value) -> bool {
    let Some(copied) = copy.get("namespaces", "", "kube-system") else { return false };

    // Anonymizing keeps times, but replaces all digits of a UID, including the version of the UUID, which is always 4.
    let is_replaced = |uid: &str| uid.split('-').nth(2).is_some_and(|group| !group.starts_with('4'));
    let is_anonymized = copy.list("namespaces").any(|namespace| is_replaced(namespace.uid()));

    let created = |object: &Value| object["metadata"]["creationTimestamp"].as_time();
    copied.uid() == live.uid()
        || is_anonymized && created(copied).is_some() && created(copied) == created(live)
}

/// Returns whether each cluster populates a namespace itself.
pub(super) fn is_system_namespace(namespace: &str) -> bool {
    matches!(namespace, "kube-system" | "kube-public" | "kube-node-lease")
}

/// Returns whether a resource is custom. Built-in groups have no dot, or end in `.k8s.io`.
pub(super) fn is_custom(resource: &GroupResource) -> bool {
    let group = &*resource.group;
    group.contains('.') && !group.ends_with(".k8s.io")
}

pub(super) fn phase_of(resource: &GroupResource) -> CreationPhase {
    let name = resource.to_string();
    PHASES.iter().find(|(known, _)| *known == name).map_or(CreationPhase::Others, |(_, place)| *place)
}

/// Returns the reason to skip an object, if there is one.
pub(super) fn skipped(view: &View, resource: &GroupResource, object: &Value) -> Option<&'static str> {
    let name = resource.to_string();
    if let Some((_, reason)) = SKIPPED.iter().find(|(known, _)| *known == name) {
        return Some(reason);
    }

    let label = |key: &str| object.label(key);
    let owner = object.controller_of();
    let owner = owner.as_ref().map(|owner| owner.kind);
    let is_local = object["spec"]["service"].is_empty();
    let namespace = if name == "namespaces" { object.name() } else { object.namespace() };

    match name.as_str() {
        _ if is_system_namespace(namespace) => Some("system objects"),
        _ if label("kubernetes.io/bootstrapping").is_some() => Some("system objects"),
        "apiservices.apiregistration.k8s.io" if is_local => Some("system objects"),
        "flowschemas.flowcontrol.apiserver.k8s.io"
        | "prioritylevelconfigurations.flowcontrol.apiserver.k8s.io"
            if object.annotation("apf.kubernetes.io/autoupdate-spec").is_some() =>
        {
            Some("system objects")
        }
        "priorityclasses.scheduling.k8s.io" if object.name().starts_with("system-") => Some("system objects"),
        "configmaps" if object.name() == "kube-root-ca.crt" => Some("objects that controllers recreate"),
        "services" if (object.namespace(), object.name()) == ("default", "kubernetes") => {
            Some("system objects")
        }
        "secrets" if object["type"] == "kubernetes.io/service-account-token" => {
            Some("objects that controllers recreate")
        }
        "secrets" if object["type"] == "bootstrap.kubernetes.io/token" => Some("CSRs and bootstrap tokens"),
        "pods" if label(super::consumer::TASK_LABEL).is_some() => Some("temporary pods of another copy"),
        "pods" if object.is_finished() => Some("finished pods"),
        "jobs.batch"
            if owner.is_some()
                || !object["spec"]["suspend"].bool()
                || !object.conditions().iter().all(|it| it["type"] == "Suspended") =>
        {
            Some("Jobs, which must not run twice")
        }
        // Their controllers immediately create new pods for the target's nodes.
        "pods" if matches!(owner, Some("DaemonSet" | "Job" | "Node")) => {
            Some("objects that controllers recreate")
        }
        "pods" | "replicasets.apps" if owner.is_some_and(|_| !has_owner(view, object)) => {
            Some("objects whose owner is not in the archive")
        }
        _ => None,
    }
}

fn has_owner(view: &View, object: &Value) -> bool {
    object.controller_of().is_some_and(|owner| {
        let resources =
            ["replicasets.apps", "statefulsets.apps", "deployments.apps", "replicationcontrollers"];
        resources.iter().any(|resource| view.get(*resource, object.namespace(), owner.name).is_some())
            || !["ReplicaSet", "StatefulSet", "Deployment", "ReplicationController"].contains(&owner.kind)
    })
}

/// Returns the object to create: without cluster-specific fields, and without effects outside the cluster.
pub(super) fn sanitize(resource: &GroupResource, object: &Value) -> Value {
    let mut new = object.clone();
    let metadata = ["name", "namespace", "labels", "annotations"];
    let kept = metadata.iter().filter(|field| !object["metadata"][**field].is_null());
    new.set(
        &["metadata"],
        kept.map(|field| (Key::from(*field), object["metadata"][*field].clone())).collect::<Value>(),
    );

    let annotations: Vec<String> =
        object["metadata"]["annotations"].entries().map(|(key, _)| key.as_str().to_owned()).collect();
    for key in annotations {
        if CLUSTER_SPECIFIC.contains(&key.as_str()) || is_external(&key) {
            new.remove(&["metadata", "annotations", &key]);
        }
    }

    if source::is_custom_group(&resource.group) && !object["spec"].is_null() {
        new.set(&["spec"], without_external_annotations(&object["spec"], ""));
    }
    if !is_custom(resource) {
        new.remove(&["status"]);
    }

    // The annotation records the settings that are changed below.
    let mut record_original =
        |original: &str| new.set(&["metadata", "annotations", ORIGINAL_SETTING], original);
    match resource.to_string().as_str() {
        "services" if object["spec"]["type"] == "LoadBalancer" => record_original("type: LoadBalancer"),
        "cronjobs.batch" if !object["spec"]["suspend"].bool() => record_original(NOT_SUSPENDED),
        _ => {}
    }

    match resource.to_string().as_str() {
        "namespaces" => drop(new.remove(&["spec"])),
        "pods" => pod(&mut new),
        "services" => service(&mut new),
        "cronjobs.batch" => new.set(&["spec", "suspend"], true),
        "persistentvolumeclaims" => drop(new.remove(&["spec", "volumeName"])),
        "jobs.batch" => {
            new.remove(&["spec", "selector"]);
            for label in [
                "controller-uid",
                "batch.kubernetes.io/controller-uid",
                "job-name",
                "batch.kubernetes.io/job-name",
            ] {
                new.remove(&["spec", "template", "metadata", "labels", label]);
            }
        }
        // The placeholder is not JSON, so the API server would reject it.
        "secrets"
            if object["type"] == "kubernetes.io/dockerconfigjson"
                && object["data"][DOCKER] == source::redact::REDACTED_DATA =>
        {
            new.set(&["data", DOCKER], "eyJhdXRocyI6e319");
        }
        "secrets"
            if object["type"] == "kubernetes.io/dockercfg"
                && object["data"][".dockercfg"] == source::redact::REDACTED_DATA =>
        {
            new.set(&["data", ".dockercfg"], "e30=");
        }
        "ingressclassparams.elbv2.k8s.aws" | "ingressclassparams.eks.amazonaws.com" => {
            drop(new.remove(&["spec", "group"]))
        }
        "gateways.gateway.networking.k8s.io" => drop(new.remove(&["spec", "addresses"])),
        "serviceaccounts" => drop(new.remove(&["secrets"])),
        _ => {}
    }

    new
}

fn is_external(annotation: &str) -> bool {
    EXTERNAL.iter().any(|prefix| annotation.starts_with(prefix))
}

/// Removes those annotations from fields such as `serviceAnnotations`, which an operator passes on to its objects.
fn without_external_annotations(value: &Value, field: &str) -> Value {
    if value.as_list().is_some() {
        return value.items().iter().map(|item| without_external_annotations(item, field)).collect();
    }

    let has_annotations = field.to_lowercase().ends_with("annotations");
    let mut new = value.clone();
    for (key, child) in value.entries() {
        let key = key.as_str();

        if has_annotations && is_external(key) {
            new.remove(&[key]);
        } else if child.as_map().is_some() || child.as_list().is_some() {
            new.set(&[key], without_external_annotations(child, key));
        }
    }
    new
}

const DOCKER: &str = ".dockerconfigjson";

/// Removes the fields that the scheduler and admission plugins set.
fn pod(pod: &mut Value) {
    for field in ["nodeName", "priority", "ephemeralContainers"] {
        pod.remove(&["spec", field]);
    }
    let is_token = |name: &Value| name.str().starts_with("kube-api-access-");
    let without = |list: &Value| -> Value {
        list.items().iter().filter(|item| !is_token(&item["name"])).cloned().collect()
    };
    let volumes = without(&pod["spec"]["volumes"]);
    pod.set(&["spec", "volumes"], volumes);
    for field in ["containers", "initContainers"] {
        let containers = pod["spec"][field].items().iter().map(|container| {
            let mounts = without(&container["volumeMounts"]);
            container.clone().with(&["volumeMounts"], mounts)
        });
        let containers: Value = containers.collect();
        if !containers.is_empty() {
            pod.set(&["spec", field], containers);
        }
    }
}

/// Removes the cluster IPs, node ports and external addresses of a Service.
fn service(service: &mut Value) {
    if service["spec"]["clusterIP"] != "None" {
        service.remove(&["spec", "clusterIP"]);
        service.remove(&["spec", "clusterIPs"]);
    }
    for field in [
        "loadBalancerIP",
        "externalIPs",
        "healthCheckNodePort",
        "loadBalancerClass",
        "allocateLoadBalancerNodePorts",
    ] {
        service.remove(&["spec", field]);
    }
    let ports: Value = service["spec"]["ports"]
        .items()
        .iter()
        .map(|port| {
            let mut port = port.clone();
            port.remove(&["nodePort"]);
            port
        })
        .collect();
    service.set(&["spec", "ports"], ports);
    if service["spec"]["type"] == "LoadBalancer" {
        service.set(&["spec", "type"], "ClusterIP");
        for field in ["externalTrafficPolicy", "loadBalancerSourceRanges"] {
            service.remove(&["spec", field]);
        }
    }
}

/// Returns the namespace and name of each Service that a webhook configuration or APIService calls.
pub(super) fn called_services(object: &Value) -> Vec<(String, String)> {
    let webhooks = object["webhooks"].items().iter().map(|webhook| &webhook["clientConfig"]["service"]);
    let services = webhooks.chain([&object["spec"]["service"]]).filter(|service| !service.is_empty());
    services
        .map(|service| (service["namespace"].str().to_owned(), service["name"].str().to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{Time, value, yaml};

    fn made(text: &str) -> Option<Value> {
        let object = yaml::parse_all(text).expect("YAML").remove(0);
        let view = View::from_objects([object], Time::from_unix_seconds(0));
        let (resource, object) = view.snapshot().iter().next().expect("an object");
        skipped(&view, resource, object).is_none().then(|| sanitize(resource, object))
    }

    #[test]
    fn loaded_objects_take_over_no_external_resource() {
        let service = made("{apiVersion: v1, kind: Service, metadata: {name: a, namespace: b, uid: x, annotations: {external-dns.alpha.kubernetes.io/hostname: a.b, alb.ingress.kubernetes.io/group.name: prod, team: c}}, \
            spec: {type: LoadBalancer, clusterIP: 10.0.0.1, clusterIPs: [10.0.0.1], loadBalancerIP: 1.2.3.4, externalTrafficPolicy: Local, ports: [{port: 80, nodePort: 30000}]}}").expect("it is created");
        let expected = value!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"name": "a", "namespace": "b", "annotations": {"team": "c", ORIGINAL_SETTING: "type: LoadBalancer"}},
            "spec": {"type": "ClusterIP", "ports": [{"port": 80}]},
        });
        assert_eq!(service, expected);
        let job = made("{apiVersion: batch/v1, kind: CronJob, metadata: {name: a, namespace: b}, spec: {schedule: '* * * * *'}}").expect("it is created");
        assert_eq!(job["spec"]["suspend"], true);
        for text in [
            "{apiVersion: v1, kind: PersistentVolume, metadata: {name: a}, spec: {csi: {volumeHandle: vol-1}}}",
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: kube-system}}",
            "{apiVersion: v1, kind: Pod, metadata: {name: a, namespace: b}, status: {phase: Succeeded}}",
            "{apiVersion: batch/v1, kind: Job, metadata: {name: a, namespace: b}, status: {active: 1}}",
            "{apiVersion: batch/v1, kind: Job, metadata: {name: a, namespace: b}, status: {failed: 1}}",
            "{apiVersion: elbv2.k8s.aws/v1beta1, kind: TargetGroupBinding, metadata: {name: a, namespace: b}}",
            "{apiVersion: v1, kind: Secret, metadata: {name: a, namespace: b}, type: kubernetes.io/service-account-token}",
        ] {
            assert_eq!(made(text), None, "{text}");
        }
    }

    #[test]
    fn a_custom_resource_loses_the_cloud_annotations_of_its_pods_but_keeps_its_node_selector() {
        let pool = |annotations: Value| value!({"pools": [{"podAnnotations": annotations, "nodeSelector": {"eks.amazonaws.com/nodegroup": "db"}}]});
        let object = value!({"spec": pool(value!({"team": "a", "eks.amazonaws.com/role-arn": "prod"}))});

        let new = sanitize(&GroupResource::new("example.com", "databases"), &object);
        assert_eq!(new["spec"], pool(value!({"team": "a"})));
    }

    #[test]
    fn an_anonymized_copy_is_recognized_by_its_creation_time() {
        let namespace = |uid: &str, seconds: i64| {
            let created = Time::from_unix_seconds(seconds).rfc3339();
            let metadata = value!({"name": "kube-system", "uid": uid, "creationTimestamp": created});
            value!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
        };
        let is_own = |copied: Value| {
            is_taken_from(&View::from_objects([copied], Time::default()), &namespace("a-b-4c", 60))
        };

        assert!(is_own(namespace("d-e-7f", 60)));
        assert!(!is_own(namespace("d-e-7f", 61)));
        assert!(!is_own(namespace("d-e-4f", 60)), "another cluster of the same age");
    }
}
