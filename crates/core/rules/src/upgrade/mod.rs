//! Upgrade readiness: what the next Kubernetes version would reject, drop or stop reporting.
//!
//! The APIs, gates and metrics of each version come from the tables of `schema`, which are generated from
//! upstream.

mod apis;
mod components;
mod helm;
mod objects;
mod removed;

pub use objects::guards_pods;
pub use schema::ClusterVersion;

use object::{ObjectExt, Value};
use report::Code;
use schema::{KubernetesVersion, VersionError};
use view::View;

use crate::check::{Check, Layer, Stage};
use crate::context::CheckContext;
use crate::parameters::{Parameter, ParameterType};
use report::Rule;

pub(crate) const CHECK: Check = Check {
    name: "upgrade-readiness",
    source: "https://kubernetes.io/docs/tasks/administer-cluster/cluster-upgrade/",
    layer: Layer::Dependencies,
    stages: &[Stage::PostUpgrade],
    description: "the next release of Kubernetes serves what clients use, knows what components are told, and reads what is stored",
    parameters: &[TARGET],
    reads: &[
        "clusterroles.rbac.authorization.k8s.io",
        "configmaps",
        "customresourcedefinitions.apiextensions.k8s.io",
        "mutatingwebhookconfigurations.admissionregistration.k8s.io",
        "nodes",
        "pods",
        "prometheusrules.monitoring.coreos.com",
        "roles.rbac.authorization.k8s.io",
        "secrets",
        "services",
        "validatingwebhookconfigurations.admissionregistration.k8s.io",
        // Kinds that lose an API version between the supported versions.
        "clustertrustbundles.certificates.k8s.io",
        "deviceclasses.resource.k8s.io",
        "flowschemas.flowcontrol.apiserver.k8s.io",
        "ipaddresses.networking.k8s.io",
        "podcertificaterequests.certificates.k8s.io",
        "podgroups.scheduling.k8s.io",
        "prioritylevelconfigurations.flowcontrol.apiserver.k8s.io",
        "resourceclaims.resource.k8s.io",
        "resourceclaimtemplates.resource.k8s.io",
        "resourceslices.resource.k8s.io",
        "servicecidrs.networking.k8s.io",
        "storageversionmigrations.storagemigration.k8s.io",
        "validatingadmissionpolicies.admissionregistration.k8s.io",
        "validatingadmissionpolicybindings.admissionregistration.k8s.io",
        "volumeattributesclasses.storage.k8s.io",
        "workloads.scheduling.k8s.io",
        "*.*",
    ],
    explains: &[],
    rules: &[
        Rule::new(Code::UPGRADE_API_REMOVED)
            .see("reference/using-api/deprecation-guide")
            .matters(
                "the object stays, and whoever writes it this way is refused after the upgrade",
                &["write it in a version that both releases serve, before the upgrade"],
            ),
        Rule::new(Code::UPGRADE_GATE_REFUSED)
            .see("reference/command-line-tools-reference/feature-gates")
            .matters("it does not start with it", &["take the gate out of its configuration, before the upgrade"]),
        Rule::new(Code::UPGRADE_KUBELET_TOO_OLD)
            .see("https://kubernetes.io/releases/version-skew-policy/")
            .matters(
                "Kubernetes does not support it: the node may be lost",
                &["upgrade the node first, to a release that today's API server has or is newer than"],
            ),
        Rule::new(Code::UPGRADE_METRIC_GONE)
            .see("reference/instrumentation/metrics")
            .matters(
                "the alert never fires again, and nobody is told",
                &["ask for the metric that took its place: see the release's notes"],
            ),
        Rule::new(Code::UPGRADE_OBJECTS_LOST)
            .see("reference/using-api/deprecation-guide")
            .matters(
                "nobody can read or delete them after the upgrade",
                &["delete them before the upgrade, and make them anew in a version that stays"],
            ),
        Rule::new(Code::UPGRADE_RELEASE_BROKEN)
            .see("https://helm.sh/docs/topics/kubernetes_apis/")
            .matters(
                "the cluster is fine, and the next helm upgrade of the release fails, even one that removes the object",
                &["helm mapkubeapis {name} --namespace {namespace}, before the upgrade"],
            ),
        Rule::new(Code::UPGRADE_RIGHTS_SHRINK)
            .see("reference/access-authn-authz/authorization")
            .matters(
                "since 1.35 kubectl exec, attach and port-forward need the right to create, where get was enough \
                 (kubernetes#134577)",
                &["add the verb create for these sub-resources"],
            ),
        Rule::new(Code::UPGRADE_STATIC_POD_REFUSED)
            .see("tasks/configure-pod-container/static-pod")
            .matters(
                "kubelets refuse it since 1.34, and without a way out since 1.37 (kubernetes#131837, #140226)",
                &["put what it reads into files of its node"],
            ),
        Rule::new(Code::UPGRADE_VERSION_STORED)
            .see("tasks/extend-kubernetes/custom-resources/custom-resource-definition-versioning")
            .matters(
                "an add-on whose new release drops the old version cannot be upgraded: its definition is refused",
                &[
                    "write every object anew: kubectl get {name} -A -o json | kubectl replace -f -",
                    "take the old version out of status.storedVersions",
                ],
            ),
        Rule::new(Code::UPGRADE_WEBHOOK_ALONE)
            .see("reference/access-authn-authz/extensible-admission-controllers")
            .matters(
                "while that node is emptied nobody answers, and no pod can be made; if its own are among them, it does not \
                 come back",
                &[
                    "run two replicas on different nodes, with a disruption budget",
                    "leave its own namespace out by a namespaceSelector",
                ],
            ),
    ],
    evaluate,
};

const TARGET: Parameter = Parameter {
    name: "target",
    of: ParameterType::Text,
    default: "",
    meaning: "the release to upgrade to, such as 1.37; by default the one after the cluster's",
};

/// The source and target versions. Either may be older than the simulated versions.
#[derive(Clone, Copy)]
struct Upgrade {
    from: ClusterVersion,
    to: ClusterVersion,
}

impl Upgrade {
    /// Returns whether the upgrade crosses from `minor - 1` to `minor`.
    fn reaches(self, minor: u32) -> bool {
        self.from.minor < minor && minor <= self.to.minor
    }

    /// Returns the two versions whose tables are compared, unless the target is older than all tables.
    fn tables(self) -> Option<(KubernetesVersion, KubernetesVersion)> {
        Some((self.from.nearest_supported(), self.to.supported()?))
    }
}

/// Returns a cluster's version, from its API server or a copy's record, or else from its newest kubelet.
pub fn cluster_version(view: &View) -> Option<ClusterVersion> {
    ClusterVersion::of(view.kubernetes_version(), view.list("nodes"))
}

/// Returns a cluster's version, if it is known and can be simulated.
pub fn release_of(view: &View) -> Option<KubernetesVersion> {
    cluster_version(view)?.supported()
}

/// Returns whether a check or a code needs Helm releases, which sources read only on request.
pub fn needs_releases(name: &str) -> bool {
    name == CHECK.name || name == Code::UPGRADE_RELEASE_BROKEN.as_str()
}

fn evaluate(context: &mut CheckContext<'_>) {
    let Some(from) = cluster_version(context.view()) else {
        return context
            .skip("the cluster's version is not known: neither the API server nor a Node reports it");
    };
    let latest = ClusterVersion::from(KubernetesVersion::LATEST);
    let to = match context.text(&TARGET).as_str() {
        "" if from.minor == latest.minor => {
            return context.skip(&format!("no release after {from} is known"));
        }
        "" if from.minor > latest.minor => {
            return context.skip(&format!("the cluster runs {from}, and no release after {latest} is known"));
        }
        "" => ClusterVersion { minor: from.minor + 1, from_kubelets: false },
        target => match KubernetesVersion::parse(target) {
            Ok(to) => to.into(),
            Err(VersionError::Unknown(minor)) if minor < latest.minor => {
                ClusterVersion { minor, from_kubelets: false }
            }
            Err(error) => return context.error(format!("the target: {error}")),
        },
    };
    if to.minor < from.minor {
        return context
            .error(format!("the cluster runs {from}, which is newer than {to}: an upgrade leads forward"));
    }
    if from.supported().is_none() {
        let oldest = KubernetesVersion::OLDEST_SUPPORTED;
        context.note(format!(
            "upgrade from {from} to {to}: feature gates, metrics and alpha APIs that were removed in {oldest} or earlier were not checked"
        ));
    }
    let upgrade = Upgrade { from, to };
    context.subjects("pods");
    apis::judge(context, upgrade);
    helm::judge(context, upgrade);
    components::judge(context, upgrade);
    objects::judge(context, upgrade);
}

fn is_static(pod: &Value) -> bool {
    pod.annotation("kubernetes.io/config.mirror").is_some()
}
