//! Converts declared objects to their stored form with an in-memory API server: with defaults, with canonical
//! quantities, and in the API version of the running object.

use apiserver::{
    AdmissionPlugin, Driver, MemoryDriver, PatchType, Request, Server, ServerOptions, was_stored,
};
use object::{GroupVersionResource, ObjectExt, Value, value};
use schema::{ClusterVersion, KubernetesVersion, Schema, split_api_version};
use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeSet;
use view::View;

use crate::declared::desired_state;

const CRDS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// An API server that has the CRDs of a cluster, and none of its other objects.
#[derive(Debug)]
pub(crate) struct Normalizer {
    server: Server,
    driver: MemoryDriver,
    namespaces: RefCell<BTreeSet<String>>,
}

/// Why a declared object cannot be normalized.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NormalizeError {
    /// The API server rejected it with this message.
    #[error("{message}")]
    Rejected { message: String },
    #[error("the object cannot be converted to {api_version}")]
    NotConvertible { api_version: String },
}

/// The resource and scope of a kind.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ResourceInfo {
    pub(crate) resource: GroupVersionResource,
    pub(crate) is_namespaced: bool,
}

/// Finds the resource of an object among the built-in kinds and the cluster's CRDs.
pub(crate) fn resource_of(view: &View, object: &Value) -> Option<ResourceInfo> {
    let (group, version) = split_api_version(object.api_version());
    let schema = Schema::for_version(version_of(view));
    if let Some(resource) = schema.resource_for_kind(group, version, object.kind()) {
        let name = GroupVersionResource::new(group, version, &resource.plural);
        return Some(ResourceInfo { resource: name, is_namespaced: resource.namespaced });
    }
    let is_its = |definition: &&Value| {
        definition["spec"]["group"] == group && definition["spec"]["names"]["kind"] == object.kind()
    };
    let spec = &view.list(CRDS).find(is_its)?["spec"];
    let resource = GroupVersionResource::new(group, version, spec["names"]["plural"].str());
    Some(ResourceInfo { resource, is_namespaced: spec["scope"] == "Namespaced" })
}

/// Returns the supported version nearest to the cluster's, or the latest if the cluster's is unknown.
fn version_of(view: &View) -> KubernetesVersion {
    let version = ClusterVersion::of(view.kubernetes_version(), view.list("nodes"));
    version.map_or(KubernetesVersion::LATEST, ClusterVersion::nearest_supported)
}

impl Normalizer {
    /// Creates a server with the version and the CRDs of a cluster.
    pub(crate) fn of(view: &View) -> Self {
        // Fields that admission adds depend on other objects in the cluster, and are not declared.
        let options = ServerOptions {
            without_plugins: AdmissionPlugin::ALL.into_iter().collect(),
            ..ServerOptions::default()
        };
        let server = Server::new(version_of(view)).with_options(options);
        let driver = MemoryDriver::new(view.now());
        let definitions =
            GroupVersionResource::new("apiextensions.k8s.io", "v1", "customresourcedefinitions");
        for definition in view.list(CRDS) {
            driver.handle(&server, Request::create(&definitions, desired_state(definition)));
        }
        Self { server, driver, namespaces: RefCell::default() }
    }

    /// Normalizes a running object if it comes from a manifest and was never stored in a cluster.
    pub(crate) fn normalize_running<'a>(&self, running: &'a Value) -> Cow<'a, Value> {
        let normalize_running =
            (!was_stored(running)).then(|| self.server.restored(running.clone(), self.driver.now()));
        normalize_running.and_then(Result::ok).map_or(Cow::Borrowed(running), Cow::Owned)
    }

    /// Returns a declared object in its stored form, in the API version of the running one.
    pub(crate) fn stored(
        &self,
        declared: &Value,
        kind: &ResourceInfo,
        running: &Value,
    ) -> Result<Value, NormalizeError> {
        let namespace = declared.namespace();
        let name = declared.name();
        if !namespace.is_empty() && self.namespaces.borrow_mut().insert(namespace.to_owned()) {
            let namespaces = GroupVersionResource::new("", "v1", "namespaces");
            let made = value!({"metadata": {"name": namespace}});
            self.driver.handle(&self.server, Request::create(&namespaces, made));
        }
        let apply = Request::patch(&kind.resource, namespace, name, PatchType::Apply, declared.clone());
        let apply = apply.with(|options| {
            options.field_manager = "seaworthy".into();
            options.force = Some(true);
        });
        let (group, version) = split_api_version(running.api_version());
        let shown = GroupVersionResource::new(group, version, &kind.resource.resource);
        for request in [apply, Request::get(&shown, namespace, name)] {
            let answer = self.driver.handle(&self.server, request);
            if answer.code >= 300 {
                return Err(NormalizeError::Rejected { message: answer.value()["message"].str().to_owned() });
            }
            if answer.value()["apiVersion"] == running["apiVersion"] {
                return Ok(answer.value().clone());
            }
        }
        Err(NormalizeError::NotConvertible { api_version: running.api_version().to_owned() })
    }
}
