//! One request being handled: what it is about, and the reads that all verbs share.

mod admission_request;
mod conversion;
mod custom;
mod decode;
mod decode_patched;

pub(crate) use admission_request::{AdmissionRequest, Operation};
pub(crate) use decode::{BodyError, FieldValidation, check_delete_options};

use crate::custom::CustomResource;
use crate::driver::{CommitError, Driver, ReadAt, ReadError};
use crate::kinds::{Strategy, stored_resource};
use crate::registry::strategy;
use crate::resource_traits::ResourceTraits;
use crate::server::Server;
use crate::status::StatusError;
use crate::watch::in_version;
use api::Request;
use object::{GroupKind, GroupResource, Text, Value};
use schema::{Resource, TypeRef};
use std::cell::RefCell;
use std::sync::Arc;
use store::Snapshot;

/// A request with all that its verb needs.
pub(crate) struct Call<'a, D> {
    pub server: &'a Server,
    pub driver: &'a D,
    pub request: &'a Request,
    pub resource: &'a Resource,
    /// The type of the resource's objects; none where nothing is known of it.
    pub object_type: Option<TypeRef<'a>>,
    /// What a definition says of the resource; none if it is built in.
    pub custom: Option<&'a Arc<CustomResource>>,
    /// Where the objects are stored, and what messages call them.
    pub storage: GroupResource,
    /// The `apiVersion` asked for.
    pub api_version: Text,
    pub traits: ResourceTraits,
    pub strategy: &'a dyn Strategy,
    /// What the client is told beside the answer.
    warnings: RefCell<Vec<String>>,
}

impl<'a, D: Driver> Call<'a, D> {
    /// Handles a request for a resource that is built in.
    pub fn built_in(server: &'a Server, driver: &'a D, request: &'a Request, resource: &'a Resource) -> Self {
        let object_type = server.schema().type_for_kind(&resource.group, &resource.version, &resource.kind);
        let strategy = strategy(&resource.group_resource());
        Self::new(server, driver, request, resource, object_type, strategy)
    }

    /// Handles a request for a resource that a definition describes.
    pub fn custom(
        server: &'a Server,
        driver: &'a D,
        request: &'a Request,
        custom: &'a Arc<CustomResource>,
    ) -> Self {
        let object_type = Some(custom.object_type());
        let call = Self::new(server, driver, request, &custom.resource, object_type, &**custom);
        Self { custom: Some(custom), traits: ResourceTraits::custom(&custom.resource), ..call }
    }

    fn new(
        server: &'a Server,
        driver: &'a D,
        request: &'a Request,
        resource: &'a Resource,
        object_type: Option<TypeRef<'a>>,
        strategy: &'a dyn Strategy,
    ) -> Self {
        let storage = stored_resource(resource.group_resource());
        let api_version = resource.api_version().into();
        Self {
            server,
            driver,
            request,
            resource,
            object_type,
            custom: None,
            storage,
            api_version,
            traits: ResourceTraits::of(resource, server.version()),
            strategy,
            warnings: RefCell::default(),
        }
    }

    /// Tells the client something beside the answer; the same text only once.
    pub fn warn(&self, text: String) {
        let mut warnings = self.warnings.borrow_mut();
        if !warnings.contains(&text) {
            warnings.push(text);
        }
    }

    /// Takes what the client is to be told beside the answer.
    pub fn take_warnings(&self) -> Vec<String> {
        self.warnings.take()
    }

    /// Gives the kind as messages about invalid objects name it.
    pub fn group_kind(&self) -> GroupKind {
        GroupKind { group: self.storage.group.clone(), kind: self.resource.kind.clone() }
    }

    /// Gives an object in the version asked for.
    pub fn shown(&self, object: Value) -> Value {
        let object = in_version(object, &self.api_version, &self.resource.kind);
        self.custom.map_or_else(|| object.clone(), |custom| custom.completed(&object))
    }

    /// Says that the object asked for is not there.
    pub fn not_found(&self) -> StatusError {
        StatusError::not_found(&self.storage, &self.request.name)
    }

    /// Reads the object that the request names.
    pub async fn read(&self, at: ReadAt) -> Result<Option<Value>, StatusError> {
        self.read_named(&self.request.name, at).await
    }

    /// Reads the object that the request names, which must be there.
    pub async fn read_present(&self, at: ReadAt) -> Result<Value, StatusError> {
        self.read(at).await?.ok_or_else(|| self.not_found())
    }

    /// Reads the object of a name in the request's namespace.
    pub async fn read_named(&self, name: &str, at: ReadAt) -> Result<Option<Value>, StatusError> {
        let found = self.driver.get(&self.storage, &self.request.namespace, name, at).await;
        let mut found = found.map_err(|error| read_error_status(error, at))?;
        self.convert(found.as_mut_slice()).await?;
        Ok(found)
    }

    /// Reads an object of another resource.
    pub async fn read_other(
        &self,
        resource: &GroupResource,
        namespace: &str,
        name: &str,
        at: ReadAt,
    ) -> Result<Option<Value>, StatusError> {
        self.driver.get(resource, namespace, name, at).await.map_err(|error| read_error_status(error, at))
    }

    /// Reads all objects of another resource.
    pub async fn list_other(&self, resource: &GroupResource, at: ReadAt) -> Result<Snapshot, StatusError> {
        self.driver.list(resource, at).await.map_err(|error| read_error_status(error, at))
    }
}

/// Words a failed read.
pub(crate) fn read_error_status(error: ReadError, at: ReadAt) -> StatusError {
    match (error, at) {
        (ReadError::Future { current }, ReadAt::NotOlderThan(asked) | ReadAt::Exact(asked)) => {
            StatusError::future_revision(asked, current)
        }
        (ReadError::Future { current }, _) => StatusError::future_revision(current, current),
        (ReadError::Compacted { .. }, _) => {
            StatusError::expired("The resourceVersion for the provided list is too old.")
        }
        (ReadError::Unavailable(message), _) => StatusError::internal(message),
    }
}

/// Words a failed write; a conflict is for the verb to word, this is for where none can be.
pub(crate) fn commit_error_status(error: CommitError) -> StatusError {
    match error {
        CommitError::Conflict(conflict) => {
            StatusError::conflict(&conflict.resource, &conflict.name, &conflict.unmet.to_string())
        }
        CommitError::TooLarge { .. } => StatusError::internal("etcdserver: request is too large"),
        CommitError::Unavailable(message) => StatusError::internal(message),
        CommitError::UnknownOutcome => StatusError::timeout(
            "request did not complete within requested timeout - context deadline exceeded",
            0,
        ),
    }
}

/// Gives the key under which the real server keeps an object in etcd: some of its messages show it.
///
/// Upstream: `SpecialDefaultResourcePrefixes` in `pkg/kubeapiserver/default_storage_factory_builder.go`.
pub(crate) fn etcd_key(resource: &GroupResource, namespace: &str, name: &str) -> String {
    let prefix = match &*resource.resource {
        "nodes" => "minions",
        "services" => "services/specs",
        "endpoints" => "services/endpoints",
        "replicationcontrollers" => "controllers",
        "ingresses" => "ingress",
        other => other,
    };
    let slash = if namespace.is_empty() { "" } else { "/" };
    format!("/registry/{prefix}/{namespace}{slash}{name}")
}
