//! Checks custom resources against their CRD on an in-memory API server.

use super::Change;
use apiserver::{MemoryDriver, PatchType, Request, Server, ServerOptions};
use object::{GroupVersionResource, ObjectExt, Time, Value, value};
use schema::KubernetesVersion;

/// The namespace of all checked objects.
const NAMESPACE: &str = "default";

/// The API server rejected a CRD or a custom resource.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Rejected {
    pub message: String,
}

/// An API server that serves one version of one CRD, without webhooks.
pub struct Validator {
    server: Server,
    driver: MemoryDriver,
    resource: GroupVersionResource,
    namespace: &'static str,
}

fn version_of<'a>(crd: &'a Value, api_version: &str) -> &'a Value {
    let (_, name) = schema::split_api_version(api_version);
    crd["spec"]["versions"].items().iter().find(|version| version["name"] == *name).unwrap_or(&Value::Null)
}

/// Returns the OpenAPI schema of one version of a CRD, or null.
pub fn schema_of<'a>(crd: &'a Value, api_version: &str) -> &'a Value {
    &version_of(crd, api_version)["schema"]["openAPIV3Schema"]
}

impl Validator {
    pub fn new(crd: &Value, api_version: &str) -> Result<Self, Rejected> {
        let (group, version) = schema::split_api_version(api_version);
        let validator = Self {
            server: Server::new(KubernetesVersion::LATEST).with_options(ServerOptions::for_models()),
            driver: MemoryDriver::new(Time::from_unix_seconds(0)),
            resource: GroupVersionResource::new(group, version, crd["spec"]["names"]["plural"].str()),
            namespace: if crd["spec"]["scope"] == "Cluster" { "" } else { NAMESPACE },
        };
        // With a single version, no conversion webhook is needed.
        let mut spec = crd["spec"]
            .clone()
            .with(&["versions"], vec![version_of(crd, api_version).clone().with(&["storage"], true)]);
        spec.remove(&["conversion"]);
        let metadata = value!({"name": crd.name(), "annotations": &crd["metadata"]["annotations"]});
        let crds = GroupVersionResource::new("apiextensions.k8s.io", "v1", "customresourcedefinitions");
        validator.send(Request::create(&crds, value!({"metadata": metadata, "spec": spec})))?;
        let namespaces = GroupVersionResource::new("", "v1", "namespaces");
        validator.send(Request::create(&namespaces, value!({"metadata": {"name": NAMESPACE}})))?;
        Ok(validator)
    }

    /// Returns why the API server would reject an object. Nothing is stored.
    pub fn check(&self, object: &Value) -> Result<(), Rejected> {
        self.send(dry_run(self.creation(object))).map(drop)
    }

    /// Stores an object, and returns it with its defaults.
    pub(super) fn create(&self, object: &Value) -> Result<Value, Rejected> {
        self.send(self.creation(object))
    }

    /// Returns whether a change of the stored object is accepted and has an effect.
    pub(super) fn allows(&self, stored: &Value, change: &Change) -> bool {
        let patch = change.field.replace(&Value::map(), &change.to);
        let request = Request::patch(&self.resource, self.namespace, stored.name(), PatchType::Merge, patch);
        self.send(dry_run(request))
            .is_ok_and(|changed| change.field.get(&changed) != change.field.get(stored))
    }

    fn creation(&self, object: &Value) -> Request {
        let mut object = object.clone();
        object.set_or_omit(&["metadata", "namespace"], self.namespace);
        Request::create(&self.resource, object)
    }

    fn send(&self, request: Request) -> Result<Value, Rejected> {
        let response = self.driver.handle(&self.server, request);
        if response.is_success() {
            Ok(response.value().clone())
        } else {
            Err(Rejected { message: response.value()["message"].str().to_owned() })
        }
    }
}

fn dry_run(request: Request) -> Request {
    request.with(|options| options.dry_run = vec!["All".into()])
}
