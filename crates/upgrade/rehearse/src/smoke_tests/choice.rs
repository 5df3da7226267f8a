//! Chooses the Deployment and the image of the default smoke tests.

use object::{ObjectExt, Selector, Value, value};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use view::View;

/// The maximum size of the Deployment.
const REPLICAS_MAX: i64 = 20;
/// The default namespaces of common add-ons, besides those that [`is_system_namespace`] recognizes by a pattern.
const ADD_ON_NAMESPACES: [&str; 17] = [
    "argocd",
    "cert-manager",
    "external-dns",
    "external-secrets",
    "ingress-nginx",
    "karpenter",
    "keda",
    "kurl",
    "kyverno",
    "linkerd",
    "local-path-storage",
    "monitoring",
    "openebs",
    "projectcontour",
    "rook-ceph",
    "traefik",
    "velero",
];
/// The images of DNS servers and of the CSI sidecars, which add-ons run in any namespace.
const ADD_ON_IMAGES: [&str; 6] =
    ["coredns", "csi-attacher", "csi-provisioner", "csi-resizer", "csi-snapshotter", "snapshot-controller"];
/// The images that are known to have the command `true`.
const BASE_IMAGES: [&str; 4] = ["alpine", "busybox", "debian", "ubuntu"];

pub(super) fn replicas(deployment: &Value) -> i64 {
    deployment["spec"]["replicas"].as_i64().unwrap_or(1)
}

/// Returns a healthy Deployment of an application, preferably one that a restart and a scale-up do not disturb.
pub(crate) fn deployment(view: &View) -> Option<&Value> {
    let is_healthy = |of: &&Value| {
        (1..=REPLICAS_MAX).contains(&replicas(of))
            && of["status"]["readyReplicas"].int() == replicas(of)
            && of["spec"]["paused"] != true
            && !of.is_deleting()
    };
    let bindings = view.list("clusterrolebindings.rbac.authorization.k8s.io");
    let subjects =
        bindings.flat_map(|binding| binding["subjects"].items()).filter(|of| of["kind"] == "ServiceAccount");
    let with_cluster_role: BTreeSet<(&str, &str)> =
        subjects.map(|of| (of["namespace"].str(), of["name"].str())).collect();
    let extensions = api_extensions(view);
    let autoscalers = view.list("horizontalpodautoscalers.autoscaling");
    let autoscaled: BTreeSet<(&str, &str)> =
        autoscalers.map(|hpa| (hpa.namespace(), hpa["spec"]["scaleTargetRef"]["name"].str())).collect();

    let preference = |of: &&Value| {
        let pod = &of["spec"]["template"]["spec"];
        let is_controller = with_cluster_role.contains(&(of.namespace(), pod["serviceAccountName"].str()));
        let has_claim =
            pod["volumes"].items().iter().any(|volume| !volume["persistentVolumeClaim"].is_null());
        let restarts_with_downtime = has_claim || of["spec"]["strategy"]["type"] == "Recreate";
        // An HPA or an operator would undo the changes of the tests.
        let is_managed = of.controller_of().is_some() || autoscaled.contains(&(of.namespace(), of.name()));
        (!is_controller, !restarts_with_downtime, !is_managed, replicas(of), Reverse(of.full_name()))
    };
    view.list("deployments.apps")
        .filter(is_healthy)
        .filter(|of| !is_add_on(of, &extensions))
        .max_by_key(preference)
}

fn is_system_namespace(name: &str) -> bool {
    ["kube-", "openshift", "gke-"].iter().any(|start| name.starts_with(start))
        || ["-system", "-operator"].iter().any(|end| name.ends_with(end))
        || ADD_ON_NAMESPACES.contains(&name)
}

/// Returns the Services that the API server calls: those of admission webhooks and APIServices.
pub(crate) fn api_extensions(view: &View) -> Vec<&Value> {
    let configurations = [
        "validatingwebhookconfigurations.admissionregistration.k8s.io",
        "mutatingwebhookconfigurations.admissionregistration.k8s.io",
    ];
    let webhooks = configurations
        .into_iter()
        .flat_map(|resource| view.list(resource))
        .flat_map(|of| of["webhooks"].items());
    let api_services = view.list("apiservices.apiregistration.k8s.io").map(|of| &of["spec"]["service"]);
    let references = webhooks.map(|webhook| &webhook["clientConfig"]["service"]).chain(api_services);
    references.filter_map(|of| view.get("services", of["namespace"].str(), of["name"].str())).collect()
}

/// Returns whether the cluster itself depends on a Deployment, so that a test must not restart it.
pub(crate) fn is_add_on(deployment: &Value, api_extensions: &[&Value]) -> bool {
    let template = &deployment["spec"]["template"];
    let selects_it = |service: &&Value| {
        let selector = &service["spec"]["selector"];
        service.namespace() == deployment.namespace()
            && !selector.is_empty()
            && Selector::from_map(selector).matches(template.labels())
    };
    let has_add_on_image =
        |container: &Value| ADD_ON_IMAGES.iter().any(|name| image_name(container).ends_with(name));
    is_system_namespace(deployment.namespace())
        || template["spec"]["priorityClassName"].str().starts_with("system-")
        || template["spec"]["containers"].items().iter().any(has_add_on_image)
        || api_extensions.iter().any(selects_it)
}

/// Returns the name of a container's image, without its registry, path, tag and digest.
fn image_name(container: &Value) -> &str {
    let image = container["image"].str().split('@').next().unwrap_or_default();
    image.rsplit('/').next().and_then(|name| name.split(':').next()).unwrap_or_default()
}

/// Returns an image that the cluster already runs, and a command that exits at once in that image.
pub(super) fn image_and_command<'a>(view: &'a View, deployment: &'a Value) -> (&'a str, Value) {
    let own = &deployment["spec"]["template"]["spec"];
    // The Job has only the pull secrets of the Deployment.
    let can_pull = |pod: &&Value| {
        let secrets = &pod["spec"]["imagePullSecrets"];
        secrets.is_empty() || pod.namespace() == deployment.namespace() && *secrets == own["imagePullSecrets"]
    };
    let pods = view.list("pods").filter(|pod| pod.phase() == "Running" && pod.is_ready());
    let specs = [own].into_iter().chain(pods.filter(can_pull).map(|pod| &pod["spec"]));
    let containers =
        specs.flat_map(|spec| ["containers", "initContainers"].map(|list| spec[list].items())).flatten();
    let containers: Vec<&Value> = containers.collect();
    let with_true = containers.iter().find(|container| BASE_IMAGES.contains(&image_name(container)));
    let with_shell = containers
        .iter()
        .find(|container| matches!(container["command"][0].str().rsplit('/').next(), Some("sh" | "bash")));
    match (with_true, with_shell) {
        (Some(container), _) => (container["image"].str(), value!(["true"])),
        (None, Some(container)) => {
            (container["image"].str(), value!([container["command"][0].str(), "-c", "exit 0"]))
        }
        (None, None) => (own["containers"][0]["image"].str(), value!(["true"])),
    }
}
