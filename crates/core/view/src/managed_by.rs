//! What manages an object, and would undo a patch of it.

use std::fmt;

use object::{ObjectExt, Value};

use crate::externally_managed::on_cordon;
use crate::managers::writers;
use crate::provider::Provider;

/// The prefixes of the labels with which Flux marks its objects, and the kinds that they name (fluxcd.io, "Kustomization" and
/// "HelmRelease").
const FLUX: [(&str, &str); 2] =
    [("helm.toolkit.fluxcd.io", "HelmRelease"), ("kustomize.toolkit.fluxcd.io", "Kustomization")];

/// The prefixes of the labels and annotations with which kOps and OpenShift mark their own objects.
const PLATFORM_KEYS: [&str; 3] =
    ["addon.kops.k8s.io/", "include.release.openshift.io/", "operator.openshift.io/"];

const PLATFORM_NAMESPACES: [&str; 4] = ["kube-system", "openshift", "openshift-*", "gke-managed-*"];

/// A Helm release or a GitOps object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deployer<'a> {
    Flux {
        kind: &'static str,
        namespace: Option<&'a str>,
        name: &'a str,
    },
    ArgoCd {
        application: &'a str,
    },
    /// The output of `helm template` has no `namespace`.
    Helm {
        namespace: Option<&'a str>,
        name: &'a str,
    },
}

impl fmt::Display for Deployer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Flux { kind, namespace, name } => write!(f, "Flux {kind} {}", qualified(namespace, name)),
            Self::ArgoCd { application } => {
                write!(f, "Argo CD Application {}", application.replace('_', "/"))
            }
            Self::Helm { namespace, name } => write!(f, "Helm release {}", qualified(namespace, name)),
        }
    }
}

/// Returns the Helm release or the GitOps object that deploys an object.
pub fn deployer(object: &Value) -> Option<Deployer<'_>> {
    flux(object).or_else(|| argo_cd(object)).or_else(|| helm(object))
}

fn flux(object: &Value) -> Option<Deployer<'_>> {
    FLUX.iter().find_map(|(prefix, kind)| {
        let name = object.label(&format!("{prefix}/name"))?;
        Some(Deployer::Flux { kind, namespace: object.label(&format!("{prefix}/namespace")), name })
    })
}

/// Argo CD marks an object with an annotation or with a label (argo-cd.readthedocs.io, "Resource Tracking").
fn argo_cd(object: &Value) -> Option<Deployer<'_>> {
    let tracked = object.annotation("argocd.argoproj.io/tracking-id").and_then(|id| id.split(':').next());

    // Helm charts set this label too.
    let is_writer = writers(object).any(|writer| writer.name().starts_with("argocd"));
    let instance = object.label("app.kubernetes.io/instance").filter(|_| is_writer);

    let name = tracked.or(object.label("argocd.argoproj.io/instance")).or(instance)?;
    Some(Deployer::ArgoCd { application: name })
}

fn helm(object: &Value) -> Option<Deployer<'_>> {
    let is_rendered = object.label("app.kubernetes.io/managed-by") == Some("Helm");
    let instance = object.label("app.kubernetes.io/instance").filter(|_| is_rendered);

    let name = object.annotation("meta.helm.sh/release-name").or(instance)?;
    Some(Deployer::Helm { namespace: object.annotation("meta.helm.sh/release-namespace"), name })
}

fn qualified(namespace: Option<&str>, name: &str) -> String {
    namespace.map_or_else(|| name.to_owned(), |namespace| format!("{namespace}/{name}"))
}

/// Returns the operator or other controller that maintains an object.
pub fn operator(object: &Value) -> Option<String> {
    // The garbage collector also follows references to built-in objects that do not manage their dependents.
    let owner = object.owners().find(|owner| owner.controller || owner.api_version.contains('.'));
    if let Some(owner) = owner {
        return Some(format!("{} {}", owner.kind, owner.name));
    }

    if object.label("addonmanager.kubernetes.io/mode") == Some("Reconcile") {
        return Some("the add-on manager".to_owned());
    }
    if object.kind() == "PodDisruptionBudget" && on_cordon(object).is_some() {
        return Some("an operator".to_owned());
    }

    let labeled = object.label("app.kubernetes.io/managed-by").filter(|name| name.ends_with("operator"));
    if let Some(name) = labeled.or(object.label("olm.owner")) {
        return Some(name.to_owned());
    }

    // A webhook server often registers itself, under any name and without an owner reference. `unknown` is the manager of a
    // client that sends no name.
    let is_webhook = object.kind().ends_with("WebhookConfiguration");
    let is_controller = |name: &str| {
        is_webhook && name != "unknown" || ["operator", "controller"].iter().any(|word| name.contains(word))
    };

    let is_deployed = deployer(object).is_some() || writers(object).any(|writer| writer.is_user());
    let controller = writers(object).find(|writer| !writer.is_kubernetes() && is_controller(writer.name()));
    controller.filter(|_| !is_deployed).map(|controller| controller.name().to_owned())
}

/// Returns whether GKE, AKS or RKE2 ships the workload, and so upgrades it with the control plane.
pub fn is_upgraded_by_provider(provider: Option<Provider>, workload: &Value) -> bool {
    // On EKS, users upgrade the add-ons.
    provider.is_some_and(|provider| provider != Provider::Eks && provider.owns(workload))
        || is_of_rke2(workload)
}

fn is_of_rke2(object: &Value) -> bool {
    object.annotation("meta.helm.sh/release-name").is_some_and(|name| name.starts_with("rke2-"))
}

pub(crate) fn is_stored(object: &Value) -> bool {
    !object.uid().is_empty() || !object["metadata"]["creationTimestamp"].is_empty()
}

/// Returns whether an object may be part of the Kubernetes distribution or of the managed service. That includes whatever
/// [`Provider::owns`], and is enough to withhold a patch, but not to excuse a finding.
///
/// Platforms leave many of their objects unmarked. In their namespaces, an object is therefore the user's only if it is a
/// manifest, or if Helm or a GitOps tool deploys it.
pub fn is_of_platform(object: &Value) -> bool {
    let metadata = &object["metadata"];
    let mut keys = metadata["labels"].entries().chain(metadata["annotations"].entries());
    let is_marked = keys.any(|(key, _)| PLATFORM_KEYS.iter().any(|start| key.as_str().starts_with(start)));
    if is_marked || is_of_rke2(object) || Provider::ALL.iter().any(|provider| provider.owns(object)) {
        return true;
    }

    let is_reserved =
        PLATFORM_NAMESPACES.iter().any(|pattern| object::name_fits(pattern, object.namespace()));
    is_reserved && is_stored(object) && deployer(object).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(kind: &str, metadata: &str) -> Value {
        object::yaml::parse(&format!("{{kind: {kind}, metadata: {{{metadata}}}}}")).expect("YAML")
    }

    #[test]
    fn the_release_or_gitops_object_is_named() {
        let check = |metadata: &str| deployer(&object("Deployment", metadata)).map(|it| it.to_string());

        let flux = "labels: {helm.toolkit.fluxcd.io/name: shop, helm.toolkit.fluxcd.io/namespace: flux}";
        let helm = "annotations: {meta.helm.sh/release-name: shop}";
        let argo_cd = "annotations: {argocd.argoproj.io/tracking-id: 'team_shop:apps/Deployment:shop/web'}";

        assert_eq!(check(helm).as_deref(), Some("Helm release shop"));
        assert_eq!(check(&format!("{flux}, {helm}")).as_deref(), Some("Flux HelmRelease flux/shop"));
        assert_eq!(check(argo_cd).as_deref(), Some("Argo CD Application team/shop"));
        assert_eq!(check("labels: {app.kubernetes.io/instance: shop}"), None);
    }

    #[test]
    fn an_object_in_a_namespace_of_the_platform_needs_a_sign_of_the_user() {
        let check = |metadata: &str| is_of_platform(&object("Deployment", metadata));

        assert!(check("uid: a, namespace: openshift-console"));
        assert!(check(
            "uid: a, namespace: kube-system, annotations: {meta.helm.sh/release-name: rke2-coredns}"
        ));
        assert!(check("uid: a, namespace: amazon-cloudwatch, managedFields: [{manager: eks}]"));

        assert!(!check("uid: a, namespace: dns, labels: {eks.amazonaws.com/component: coredns}"));
        assert!(!check("uid: a, namespace: kube-system, annotations: {meta.helm.sh/release-name: reloader}"));
        assert!(!check("namespace: kube-system"));
        assert!(!check("uid: a, namespace: shop"));
    }

    #[test]
    fn a_provider_does_not_upgrade_a_copy_of_its_add_on() {
        let check = |namespace: &str| {
            let metadata =
                format!("uid: a, namespace: {namespace}, labels: {{kubernetes.azure.com/managedby: aks}}");
            is_upgraded_by_provider(Some(Provider::Aks), &object("Deployment", &metadata))
        };

        assert!(check("kube-system"));
        assert!(!check("shop"));
    }

    #[test]
    fn only_an_owner_or_a_controller_counts_as_an_operator() {
        let written_by = |kind: &str, name: &str| {
            operator(&object(kind, &format!("managedFields: [{{manager: {name}}}]")))
        };
        let owned =
            object("Service", "ownerReferences: [{apiVersion: example.com/v1, kind: Queue, name: jobs}]");

        assert_eq!(operator(&owned).as_deref(), Some("Queue jobs"));
        assert_eq!(written_by("Service", "queue-operator").as_deref(), Some("queue-operator"));
        assert_eq!(written_by("ValidatingWebhookConfiguration", "kyverno").as_deref(), Some("kyverno"));
        assert_eq!(written_by("ValidatingWebhookConfiguration", "kubectl-create"), None);
        assert_eq!(written_by("Service", "unknown"), None);
        assert_eq!(written_by("Service", "kube-controller-manager"), None);
    }
}
