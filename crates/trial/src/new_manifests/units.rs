//! Which tool applies the manifests of a unit, and with which options.
//!
//! Upstream: "Controlling the apply behavior of resources" in Flux's page on Kustomizations, and Argo CD's "Sync Options".

use super::helm::{self, Release};
use super::kinds::Kinds;
use super::requests::CRD;
use super::{ChangeUnit, Tool, hooks};
use object::{ObjectExt, Value};
use view::View;
use view::managed_by::{Deployer, deployer};

const FLUX: &str = "kustomize.toolkit.fluxcd.io/";
const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";

/// A unit of a change, with what the cluster has of it.
#[derive(Clone)]
pub(super) struct Unit<'a> {
    pub(super) source: &'a ChangeUnit,
    pub(super) tool: Tool,
    /// The release that the user has named.
    pub(super) release: Option<Release<'a>>,
    /// That release, or else the installed one from whose chart the manifests seem to be.
    pub(super) likely_release: Option<Release<'a>>,
    pub(super) is_upgrade: bool,
    /// The objects of `crds/` and then the others, with their namespaces.
    pub(super) manifests: Vec<Value>,
    /// The manifests of the base, with their namespaces.
    pub(super) previous: Vec<Value>,
    /// The objects of the cluster that either revision names, apart from Namespaces and CRDs, which often exist earlier.
    pub(super) existing: Vec<&'a Value>,
}

impl<'a> Unit<'a> {
    pub(super) fn new(source: &'a ChangeUnit, cluster: &'a View, kinds: &Kinds<'_>) -> Self {
        let has_base = source.previous.is_some();
        let manifests = kinds.completed(source.with_crds(), &source.namespace, has_base);
        let namespace = source.previous_namespace.as_ref().unwrap_or(&source.namespace);
        let previous = kinds.completed(source.previous.iter().flatten(), namespace, has_base);

        let mut existing = Vec::new();
        for manifest in manifests.iter().chain(&previous).filter(|it| !matches!(it.kind(), "Namespace" | CRD))
        {
            if let Ok(resource) = kinds.resource(manifest) {
                existing.extend(cluster.get(
                    &resource.group_resource(),
                    manifest.namespace(),
                    manifest.name(),
                ));
            }
        }

        let release = source.release.as_ref().map(|it| Release::find(cluster, &source.namespace, &it.name));
        let tool = match source.tool {
            Tool::Kubectl if release.is_some() => Tool::Helm,
            Tool::Kubectl => likely_tool(&[&manifests[..], &previous[..]].concat(), &existing),
            tool => tool,
        };
        let likely_release =
            release.or_else(|| likely_release(cluster, &manifests, &existing).filter(|_| tool.is_helm()));

        let is_base_installed = !previous.is_empty() && existing.iter().any(|it| !apiserver::was_stored(it));
        let is_upgrade = match release {
            Some(release) => release.is_installed() || is_base_installed,
            None => likely_release.is_some() || !existing.is_empty(),
        };
        Self { source, tool, release, likely_release, is_upgrade, manifests, previous, existing }
    }

    /// Returns the field manager, if the tool uses server-side apply for an object.
    pub(super) fn server_side_manager(&self, object: &Value) -> Option<&'static str> {
        // Helm 4 installs with server-side apply, and upgrades a release in the way in which it was installed.
        let was_server_side = || self.existing.iter().any(|live| is_applied_by(live, "helm"));
        let is_new = || !self.is_upgrade || !self.existing.iter().any(|live| apiserver::was_stored(live));

        match self.tool {
            Tool::Kubectl | Tool::Helm3 => None,
            Tool::Helm => (self.release.is_some() && was_server_side()).then_some("helm"),
            Tool::Helm4 => (is_new() || was_server_side()).then_some("helm"),
            Tool::Flux => Some("kustomize-controller"),
            Tool::ArgoCd => (self.has_option(object, "ServerSideApply", "true")
                && !self.has_option(object, "Replace", "true"))
            .then_some("argocd-controller"),
        }
    }

    /// Returns whether the tool lets the API server drop unknown fields.
    pub(super) fn is_lenient(&self, object: &Value) -> bool {
        (matches!(self.tool, Tool::Helm3 | Tool::Helm4) || self.has_option(object, "Validate", "false"))
            && self.server_side_manager(object).is_none()
    }

    /// Returns whether the tool deletes an object and creates it again if an update is invalid.
    pub(super) fn forces(&self, object: &Value) -> bool {
        self.source.replaces
            || self.has_policy(object, "force", "enabled")
            || self.has_option(object, "Force", "true")
    }

    /// Returns whether the tool does so without trying an update.
    pub(super) fn always_replaces(&self, object: &Value) -> bool {
        self.has_option(object, "Force", "true")
            && self.has_option(object, "Replace", "true")
            && !matches!(object.kind(), "Namespace" | CRD)
    }

    /// Returns why the tool does not apply a manifest.
    pub(super) fn reason_to_skip(&self, manifest: &Value, live: Option<&Value>) -> Option<&'static str> {
        if self.ignores(manifest) || live.is_some_and(|it| apiserver::was_stored(it) && self.ignores(it)) {
            Some("it is annotated so that Flux does not reconcile it")
        } else if live.is_some() && self.has_policy(manifest, "ssa", "IfNotPresent") {
            Some("it is annotated so that Flux creates it, but does not update it")
        } else {
            None
        }
    }

    /// Returns whether an object is protected from pruning.
    pub(super) fn keeps(&self, live: &Value) -> bool {
        let is_held = |option| ["false", "confirm"].iter().any(|value| self.has_option(live, option, value));

        match self.tool {
            Tool::Kubectl => false,
            Tool::Helm | Tool::Helm3 | Tool::Helm4 => helm::is_kept(live),
            Tool::Flux => self.has_policy(live, "prune", "disabled") || self.ignores(live),
            // The deletion of a whole Application has its own option.
            Tool::ArgoCd if self.manifests.is_empty() => is_held("Delete") || helm::is_kept(live),
            Tool::ArgoCd => is_held("Prune"),
        }
    }

    /// Returns whether an object is pruned before the others are applied.
    pub(super) fn prunes_first(&self, live: &Value) -> bool {
        self.tool == Tool::ArgoCd && !self.has_option(live, "PruneLast", "true")
    }

    pub(super) fn creates_namespace(&self, name: &str) -> bool {
        self.source.namespace == name && self.has_option(&Value::Null, "CreateNamespace", "true")
    }

    fn ignores(&self, object: &Value) -> bool {
        self.has_policy(object, "ssa", "Ignore") || self.has_policy(object, "reconcile", "disabled")
    }

    /// Flux reads a policy from an annotation or a label.
    fn has_policy(&self, object: &Value, name: &str, value: &str) -> bool {
        let key = format!("{FLUX}{name}");
        let given = object.annotation(&key).or(object.label(&key));

        self.tool == Tool::Flux && given.is_some_and(|given| given.eq_ignore_ascii_case(value))
    }

    /// The sync option of an object overrides that of its Application.
    fn has_option(&self, object: &Value, name: &str, value: &str) -> bool {
        let own = object.annotation(SYNC_OPTIONS).unwrap_or_default().split(',');
        let mut options = own.chain(self.source.sync_options.iter().map(String::as_str));
        let given = options.find_map(|option| option.trim().strip_prefix(name)?.strip_prefix('='));

        self.tool == Tool::ArgoCd && given == Some(value)
    }
}

/// Returns whether a field manager has written an object with server-side apply.
pub(super) fn is_applied_by(object: &Value, manager: &str) -> bool {
    let mut entries = object["metadata"]["managedFields"].items().iter();
    entries.any(|entry| entry["manager"] == manager && entry["operation"] == "Apply")
}

/// Returns the GitOps controller that applies an object itself, rather than through Helm.
pub(super) fn controller_of(object: &Value) -> Option<Tool> {
    match deployer(object)? {
        Deployer::Flux { kind: "Kustomization", .. } => Some(Tool::Flux),
        Deployer::ArgoCd { .. } => Some(Tool::ArgoCd),
        _ => None,
    }
}

fn likely_tool(manifests: &[Value], existing: &[&Value]) -> Tool {
    if let Some(tool) = existing.iter().find_map(|live| controller_of(live)) {
        return tool;
    }

    let has_annotation = |prefix: &str| {
        let mut annotations = manifests.iter().flat_map(|it| it["metadata"]["annotations"].entries());
        annotations.any(|(key, _)| key.as_str().starts_with(prefix))
    };
    // Many charts annotate their hooks for both tools.
    let needs_argo_cd =
        |it: &Value| it.annotation(hooks::ARGO_HOOK).is_some() && it.annotation(helm::HOOK).is_none();

    if manifests.iter().any(helm::is_from_chart) && !manifests.iter().any(needs_argo_cd) {
        Tool::Helm
    } else if has_annotation("argocd.argoproj.io/") {
        Tool::ArgoCd
    } else if has_annotation(FLUX) {
        Tool::Flux
    } else {
        Tool::Kubectl
    }
}

fn likely_release<'a>(cluster: &'a View, manifests: &[Value], existing: &[&'a Value]) -> Option<Release<'a>> {
    let annotated = existing.iter().find_map(|&live| Release::of(cluster, live));

    annotated.or_else(|| {
        let labeled = helm::installed_releases(cluster).find(|release| {
            manifests.iter().any(|manifest| {
                manifest.namespace() == release.namespace
                    && manifest.label("app.kubernetes.io/instance") == Some(release.name)
            })
        })?;
        Some(Release::find(cluster, labeled.namespace, labeled.name))
    })
}
