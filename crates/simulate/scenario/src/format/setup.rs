//! Completes the initial objects of a scenario with what the API server would have added on creation.

use apiserver::{AdmissionPlugin, Body, Driver, MemoryDriver, Request, RestoreError, Server, ServerOptions};
use object::{GroupVersionResource, ObjectExt, OrderBy, Time, Value, value};
use schema::{KubernetesVersion, Verb};
use std::collections::BTreeSet;

/// The creation time of a scenario's own objects, which is also the wall-clock time at which a run starts.
const CREATED: i64 = 1_767_225_600;

/// An API server would not store an object. `object` is its kind and name.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ObjectError {
    #[error("unknown kind {kind}")]
    UnknownKind { kind: String },
    #[error("the API server does not support the verb `create` for this kind of object")]
    NeverStored,
    /// The message omits the object's name, because it applies to all objects of the kind.
    #[error(transparent)]
    NotServed(RestoreError),
    #[error("{object}: {source}")]
    Restore { object: String, source: RestoreError },
    #[error("{object}: {message}")]
    Rejected { object: String, message: String },
    #[error("cannot set up {object}: the simulated API server sent an unexpected response")]
    UnexpectedResponse { object: String },
}

/// Returns the objects that every cluster has and a file may omit: the namespaces in use, the default roles,
/// and a default StorageClass with its CSI driver.
pub(crate) fn default_objects<'a>(
    objects: &'a [Value],
    used: impl Iterator<Item = &'a str>,
    allows_expansion: bool,
) -> Vec<Value> {
    const DRIVER: &str = "disk.csi.example";
    let is_given = |kind: &str, name: &str| {
        objects.iter().any(|object| object.kind() == kind && (name.is_empty() || object.name() == name))
    };

    let accounts: Vec<&str> = used.collect();
    let used: BTreeSet<&str> =
        objects.iter().map(ObjectExt::namespace).chain(accounts.iter().copied()).collect();
    let is_missing = |name: &&str| {
        !name.is_empty() && !controlplane::SYSTEM_NAMESPACES.contains(name) && !is_given("Namespace", name)
    };
    let namespace = |name| value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    let mut added: Vec<Value> = used.into_iter().filter(is_missing).map(namespace).collect();

    if !accounts.is_empty() {
        // A program that runs as a ServiceAccount is authorized by RBAC, and may rely on the default roles.
        let initial = apiserver::initial_objects(Time::from_unix_seconds(CREATED)).into_iter();
        let is_role = |object: &Value| {
            object.api_version().starts_with("rbac.") && !is_given(object.kind(), object.name())
        };
        added.extend(initial.filter(is_role));
    }

    if !is_given("StorageClass", "") {
        let default = value!({"storageclass.kubernetes.io/is-default-class": "true"});
        let mut class = value!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
            "metadata": {"name": "standard", "annotations": default},
            "provisioner": DRIVER, "volumeBindingMode": "WaitForFirstConsumer",
        });
        if allows_expansion {
            class.set(&["allowVolumeExpansion"], true);
        }
        added.extend([
            value!({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": DRIVER}}),
            class,
        ]);
    }

    added
}

/// Creates objects on an in-memory API server and returns them as stored. An object with a UID counts as
/// already created. CRDs are established first, wherever they are in the list.
pub(crate) fn complete(
    version: KubernetesVersion,
    mut objects: Vec<Value>,
) -> Result<Vec<Value>, ObjectError> {
    objects.order_by_key(|object| object.kind() != DEFINITION);
    let mut importer = ObjectImporter::new(version, Time::from_unix_seconds(CREATED));
    // Nothing is running yet that could serve a webhook.
    let mut options = importer.server.options().clone();
    options
        .without_plugins
        .extend([AdmissionPlugin::MutatingAdmissionWebhook, AdmissionPlugin::ValidatingAdmissionWebhook]);
    importer.server = importer.server.with_options(options);
    let made = objects.into_iter().map(|object| importer.complete(object)).collect::<Result<Vec<_>, _>>()?;
    Ok(made.into_iter().map(|object| importer.established(object)).collect())
}

const DEFINITION: &str = "CustomResourceDefinition";

/// An in-memory API server that defaults and validates objects.
pub(crate) struct ObjectImporter {
    server: Server,
    driver: MemoryDriver,
    namespaces: BTreeSet<String>,
    /// The last restored object. The next one often shares most of its fields, which need no second check.
    previous: Value,
}

impl ObjectImporter {
    pub(crate) fn new(version: KubernetesVersion, now: Time) -> Self {
        // The objects exist from the start, so their order must not decide which of them a policy mutates.
        let without_plugins = [AdmissionPlugin::MutatingAdmissionPolicy].into();
        let server = Server::new(version)
            .with_options(ServerOptions { without_plugins, ..ServerOptions::for_models() });
        Self { server, driver: MemoryDriver::new(now), namespaces: BTreeSet::new(), previous: Value::Null }
    }

    /// Imports an object from a view: restores it if it was stored in a cluster, and creates it otherwise.
    pub(crate) fn take(&mut self, object: Value) -> Result<Value, ObjectError> {
        let (group, version) = schema::split_api_version(object.api_version());
        let resource = self.server.schema().resource_for_kind(group, version, object.kind());
        if resource.is_some_and(|resource| !resource.verbs.contains(Verb::Create)) {
            return Err(ObjectError::NeverStored);
        }
        let is_served = resource.is_some();
        // Removed API versions cannot be created, but their objects can be converted to the current version.
        if is_served && !apiserver::was_stored(&object) {
            self.complete(object)
        } else {
            self.restore(&object)
        }
    }

    /// Returns an object from a cluster as it was stored there.
    fn restore(&mut self, object: &Value) -> Result<Value, ObjectError> {
        let restored = self.server.restored_after(object.clone(), &self.previous, self.driver.now());
        self.previous = restored.map_err(|error| match error {
            RestoreError::NotServed(_) => ObjectError::NotServed(error),
            _ => ObjectError::Restore {
                object: format!("{} {}", object.kind(), object.full_name()),
                source: error,
            },
        })?;
        Ok(self.previous.clone())
    }

    /// Returns the fields of an object that this release would drop.
    pub(crate) fn unknown_fields(&self, object: &Value) -> Vec<String> {
        self.server.unknown_fields(object)
    }

    /// Returns a CRD with the status that it has once it is established, and any other object unchanged.
    fn established(&self, object: Value) -> Value {
        if object.kind() != DEFINITION {
            return object;
        }
        let kept = self.driver.snapshot();
        let kept = kept.get("customresourcedefinitions.apiextensions.k8s.io", "", object.name()).cloned();
        let mut kept = kept.unwrap_or(object);
        kept.remove(&["metadata", "resourceVersion"]);
        kept
    }

    /// Creates an object, or restores it if it has a UID.
    pub(crate) fn complete(&mut self, object: Value) -> Result<Value, ObjectError> {
        if !object.uid().is_empty() {
            return self.restore(&object);
        }
        let namespace = object.namespace().to_owned();
        if !namespace.is_empty() && self.namespaces.insert(namespace.clone()) {
            let namespace =
                value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
            // The namespace may exist already.
            let _ = store_object(&self.server, &self.driver, Request::create, namespace);
        }
        let status = object["status"].clone();
        // The namespace may have been created implicitly for an earlier object.
        let is_made = object.kind() == "Namespace" && !self.namespaces.insert(object.name().to_owned());
        let request = if is_made { Request::update } else { Request::create };
        let mut created = store_object(&self.server, &self.driver, request, object)?;
        created.remove(&["metadata", "resourceVersion"]);
        if !status.is_null() {
            created.set(&["status"], status);
        }
        Ok(created)
    }
}

/// Sends a create or update request, and returns the stored object.
fn store_object(
    server: &Server,
    driver: &MemoryDriver,
    request: fn(&GroupVersionResource, Value) -> Request,
    object: Value,
) -> Result<Value, ObjectError> {
    let resource = resource_of(server, driver, &object);
    let resource = resource.ok_or_else(|| ObjectError::UnknownKind { kind: object.kind().to_owned() })?;
    let what = format!("{} {}", object.kind(), object.full_name());
    let response = driver.handle(server, request(&resource, object));
    match response.body {
        Body::Object(object) if response.code < 400 => Ok(object),
        Body::Object(status) => {
            Err(ObjectError::Rejected { object: what, message: status["message"].str().to_owned() })
        }
        Body::List(_) | Body::Text(_) | Body::Watch(_) | Body::Container(_) => {
            Err(ObjectError::UnexpectedResponse { object: what })
        }
    }
}

/// Returns the resource of an object, using its CRD if it is a custom resource.
fn resource_of(server: &Server, driver: &MemoryDriver, object: &Value) -> Option<GroupVersionResource> {
    let (group, version) = schema::split_api_version(object.api_version());
    if let Some(resource) = server.schema().resource_for_kind(group, version, object.kind()) {
        return Some(resource.group_version_resource());
    }
    let kept = driver.snapshot();
    let customs =
        kept.list("customresourcedefinitions.apiextensions.k8s.io", None).flat_map(steps::crd_resources);
    let has_kind = |custom: &schema::Resource| {
        (&*custom.group, &*custom.version, &*custom.kind) == (group, version, object.kind())
    };
    customs.into_iter().find(has_kind).map(|custom| custom.group_version_resource())
}
